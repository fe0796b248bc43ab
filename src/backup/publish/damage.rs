//! Records the archives that a run has found damaged, so that `status` knows it without reading them.

use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_history::document::{ArchiveDecisions, KnownDamage, Receipt};
use veritar_io::ArchivePath;

use super::deletion_plan::StoredFileState;
use super::storage::Storage;
use super::{PublishError, receipts};

/// Whether the archive of `receipt` was found damaged, and its file has not changed since.
pub(super) fn is_known_damaged(files: &Storage, decisions: &ArchiveDecisions, receipt: &Receipt) -> bool {
    let damage = decisions.damaged.get(&receipt.archive);
    damage.is_some_and(|damage| damage.applies_to(receipt.bytes, modified(files, &receipt.archive)))
}

/// Stores the results of the `checked` archives, and forgets those that are gone.
pub(super) fn record(files: &Storage, checked: &BTreeMap<String, StoredFileState>) -> Result<(), PublishError> {
    let stored = receipts::decisions(files)?.archives;
    let mut decisions = stored.clone();
    decisions
        .damaged
        .retain(|name, _| receipts::is_file(files, name) && checked.get(name) != Some(&StoredFileState::Intact));

    for (name, _) in checked.iter().filter(|(_, state)| **state == StoredFileState::Damaged) {
        let (bytes, modified) = (path_of(files, name).bytes().unwrap_or_default(), modified(files, name));
        if !decisions.damaged.get(name).is_some_and(|known| known.applies_to(bytes, modified)) {
            let damage = KnownDamage { bytes, modified, found: Timestamp::now() };
            decisions.damaged.insert(name.clone(), damage);
        }
    }
    if decisions == stored { Ok(()) } else { write(files, &decisions) }
}

pub(super) fn write(files: &Storage, decisions: &ArchiveDecisions) -> Result<(), PublishError> {
    // Serializing cannot fail, because all map keys are strings.
    files.write(ArchiveDecisions::FILE, &serde_json::to_vec_pretty(decisions).unwrap_or_default())
}

fn path_of(files: &Storage, name: &str) -> ArchivePath {
    let path = files.path_of(name);
    if path.exists() { ArchivePath::File(path) } else { ArchivePath::from_report_source(&path.to_string_lossy()) }
}

fn modified(files: &Storage, name: &str) -> Option<Timestamp> {
    path_of(files, name).modified()?.try_into().ok()
}
