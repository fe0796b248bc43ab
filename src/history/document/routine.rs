//! Describes what healthy parts of a cluster do to their own data, so that no command takes it for a loss.

use veritar_core::known::capture;

use super::ArchiveRecord;
use crate::baseline::Loss;
use crate::census::Census;
use crate::part::PartKind;

/// The tables of DTR that `--ignore-scan-data` and `--ignore-events-table` leave empty.
const TEMPORARY_TABLES: [&str; 4] = ["scanned_images", "scanned_layers", "layer_vuln_overrides", "events"];

fn is_temporary_table(item: &str) -> bool {
    item.rsplit_once("rethink/").is_some_and(|(_, table)| TEMPORARY_TABLES.contains(&table))
}

/// Returns how much of a backup of DTR's metadata is in temporary tables.
pub fn temporary_bytes(census: &Census) -> u64 {
    let tables = census.items.iter().filter(|(name, item)| is_temporary_table(name) && !item.is_volatile);
    tables.fold(0, |sum, (_, item)| sum.saturating_add(item.bytes))
}

/// Whether two backups of a part come from different versions of the product.
pub fn is_upgrade(earlier: &ArchiveRecord, later: &ArchiveRecord) -> bool {
    let rule_set = |record: &ArchiveRecord| record.rules.first().map(|rules| rules.id.clone());
    earlier.version() != later.version() || rule_set(earlier) != rule_set(later)
}

/// Whether an item that a `part` has lost belongs to the product instead of its users, and is expected to go. The
/// products change their layouts between versions, so only their objects must outlast an upgrade.
pub fn is_routine_loss(part: PartKind, loss: &Loss, began_with_upgrade: bool) -> bool {
    (part == PartKind::Dtr && is_temporary_table(&loss.name)) || (began_with_upgrade && loss.object.is_none())
}

/// Returns the number of keys in the etcd of a backup of UCP.
pub fn etcd_keys(record: &ArchiveRecord) -> Option<u64> {
    record.captured(capture::ETCD_LIVE_KEYS)
}
