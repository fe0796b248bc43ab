//! Finds missing changes that leave no gap in the revisions, because a compaction may have removed them.

use veritar_core::{code, to_u64};

use super::change::{Change, Revision};
use super::kubernetes::Namespaces;
use super::revisions::Revisions;
use crate::bbolt::Database;
use crate::result::ProbeResult;

/// Bytes of the records whose changes are compared at once. They take twice as much then, whatever the size of the database.
const BYTES_AT_ONCE: u64 = 2 << 20;

/// What the changes in use show.
#[derive(Debug, Default)]
pub(super) struct History {
    /// Number of keys that are not deleted.
    pub(super) live_keys: u64,
    namespaces: Namespaces,
    /// The first change that needs an earlier version of its key which is missing.
    without_previous: Option<Revision>,
}

impl History {
    /// Compares the changes of each key. Up to the main revision `compacted`, only the latest one is kept, and none of a deleted key. `None`
    /// if there are too many to tell.
    pub(super) fn read(database: &Database<'_, Revisions>, compacted: u64) -> Option<Self> {
        if database.has_dropped_records() {
            return None;
        }
        let bytes: usize = database.records().map(<[u8]>::len).sum();
        let parts = to_u64(bytes).div_ceil(BYTES_AT_ONCE).max(1);
        let (mut history, mut changes) = (Self::default(), Vec::new());
        for part in 0..parts {
            let is_in_part = |change: &Change| change.key.checked_rem(parts) == Some(part);
            changes.clear();
            changes.extend(database.records().flat_map(Change::read_all).filter(is_in_part));
            changes.sort_unstable_by_key(|change| (change.key, change.revision()));
            changes.chunk_by(|one, other| one.key == other.key).for_each(|changes| history.add(changes, compacted));
        }
        Some(history)
    }

    /// Adds all changes of one key, in their order.
    fn add(&mut self, changes: &[Change], compacted: u64) {
        let Some(last) = changes.last() else { return };
        if last.key == 0 {
            // A change of an unknown key may be its only one.
            self.live_keys = self.live_keys.saturating_add(to_u64(changes.len()));
            return;
        }
        let mut previous = 0;
        for change in changes {
            let revision = change.revision();
            // A new key has version 1, and a deletion has none.
            let follows = previous > 0 && (change.version == 0 || change.version.checked_sub(1) == Some(previous));
            if !follows && change.version != 1 && revision.main > compacted {
                self.without_previous = self.without_previous.into_iter().chain([revision]).min();
            }
            previous = change.version;
        }
        if last.version > 0 {
            self.live_keys = self.live_keys.saturating_add(1);
            self.namespaces = self.namespaces.or(last.namespaces);
        }
    }
}

/// Checks the changes in use against each other. `compacted` is as in [`History::read`].
pub(super) fn check_versions(database: &Database<'_, Revisions>, compacted: u64, result: &mut ProbeResult) {
    let Some(history) = History::read(database, compacted) else { return };
    if let Some(revision) = history.without_previous {
        let message = format!(
            "changes are missing: revision {} changes or deletes a key whose previous version is not there",
            revision.main
        );
        return result.add_fault(&code::ETCD_REVISIONS, None, message);
    }
    if let Some(name) = history.namespaces.missing() {
        let message = format!("changes are missing: there is no Kubernetes namespace {name}, but it has objects");
        result.add_fault(&code::ETCD_REVISIONS, None, message);
    }
}
