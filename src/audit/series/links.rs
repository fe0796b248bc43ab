//! Links each incremental backup to the backup that it builds on.

use std::collections::BTreeMap;

use veritar_core::base_name_str;
use veritar_history::document::ArchiveRecord;

use super::backup::Backup;
use super::differentials::{has_only_sample, skip_superseded};
use super::levels::is_labelled;

/// Sets the predecessor of each incremental backup. `records` has the record of each backup.
///
/// tar keeps its snapshot file on the machine that it runs on, so the backups of other machines are skipped. Only the
/// first backup of a machine can continue the chain of another.
pub(super) fn link_increments(backups: &mut [Backup], records: &[Option<&ArchiveRecord>]) {
    let mut last_by_machine = BTreeMap::new();
    let mut last_by_name = BTreeMap::<String, usize>::new();
    let mut last = None;
    for (position, (backup, record)) in backups.iter_mut().zip(records).enumerate() {
        // A job that overwrites an increment makes differential backups. If it does not, the listings show the gap.
        let is_superseded = backup.is_replaced && backup.is_incremental && !has_only_sample(*record);
        if is_superseded || backup.is_copy {
            continue;
        }
        let last_of_any = last.replace(position);
        let last_unattributed = last_by_machine.get(&None).copied();
        let last_own = last_by_machine.insert(backup.machine.clone(), position);
        if backup.is_incremental {
            let has_own = backup.machine.is_some() && last_own.is_some();
            let previous = if has_own { last_own.max(last_unattributed) } else { last_of_any };
            let named = |base: &str| {
                let (name, position) = last_by_name.range(base.to_owned()..).next()?;
                is_labelled(name, base).then_some(*position)
            };
            backup.predecessor = backup.confirmed_base().and_then(named).or(previous);
        }
        last_by_name.insert(base_name_str(&backup.path).to_owned(), position);
    }
    for position in 0..backups.len() {
        if backups[position].is_incremental {
            skip_superseded(backups, records, position);
        } else if has_only_sample(records[position]) {
            let later = backups[position + 1..].iter().take_while(|later| later.is_incremental);
            backups[position].unlisted_increments = later.count();
        }
    }
}
