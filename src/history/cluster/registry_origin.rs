//! Tells which registry a backup comes from.

use veritar_core::base_name_str;
use veritar_core::known::{Producer, capture, recorded, rule_set};

use super::{AuditedArchive as _, PartKind};
use crate::document::ArchiveRecord;

/// Returns whether an archive holds the images of DTR, which can only be restored together with the DTR metadata
/// and the cluster.
pub fn belongs_to_dtr(record: &ArchiveRecord) -> bool {
    let replica = record.captured(capture::REPLICA).or_else(|| record.recorded(recorded::REPLICA));
    replica.is_some() || record.captured(capture::STORAGE).is_some_and(|directory| directory.contains("dtr-"))
}

/// Returns whether an archive holds the metadata or the images of MSR 3, which need each other but no cluster.
pub fn belongs_to_msr_3(record: &ArchiveRecord) -> bool {
    let has_receipt = record.receipt.as_ref().is_some_and(|receipt| receipt.product == Producer::Msr.as_str());
    has_receipt || record.rules.iter().any(|rules| rules.id == rule_set::MSR_3) || msr_stack(record).is_some()
}

/// Returns the name of the stack, if the archive is known to come from MSR 3 on Swarm.
pub fn msr_stack(record: &ArchiveRecord) -> Option<&str> {
    record.recorded(recorded::STACK).or_else(|| archived_volume(record)?.strip_suffix("_msr-storage"))
}

/// Returns the Docker volume that the paths in a backup of images name. A volume keeps its content in `NAME/_data`.
pub fn archived_volume(images: &ArchiveRecord) -> Option<&str> {
    images.captured(capture::STORAGE)?.strip_suffix("/_data/docker").map(base_name_str)
}

/// Returns the word of a file name that has the form of the ID of a replica.
pub fn replica_in_name(record: &ArchiveRecord) -> Option<&str> {
    const REPLICA_ID_CHARS: usize = 12;
    let is_id = |word: &&str| word.len() == REPLICA_ID_CHARS && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    record.file_name().split(['-', '.']).filter(is_id).find(|word| word.contains(char::is_alphabetic))
}

/// Returns whether a backup of images is the registry's storage, or a copy of it, in a directory or a bucket.
pub fn is_storage(record: &ArchiveRecord) -> bool {
    record.part() == Some(PartKind::Images) && record.packaging().is_directory()
}

/// Returns whether storage has no date. It is then as recent as the metadata whose images it has.
pub fn is_undated_storage(record: &ArchiveRecord) -> bool {
    is_storage(record) && record.stated_time().is_none()
}
