//! Finds missing changes by following the history of each key.
//!
//! etcd numbers all changes with a global *revision*, and the changes of each key with a *version*. A *compaction*
//! removes old changes, so gaps in the revisions before it prove nothing. However, it keeps the latest version of every
//! live key. So if a change after the compaction writes version 5 of a key, version 4 must still exist.

use std::collections::BTreeSet;

use veritar_core::{SkippedCheck, code, to_u64};

use super::change::{KeyChange, Revision};
use super::kubernetes::Namespaces;
use super::revisions::Revisions;
use crate::bbolt::Database;
use crate::result::ProbeResult;

/// The changes are processed in batches of about this many encoded bytes. Decoded, a batch takes twice as much memory,
/// regardless of the size of the database.
const BYTES_AT_ONCE: u64 = 2 << 20;

/// A cluster has two keys while it rotates them, and rarely more.
const MAX_ENCRYPTIONS: usize = 16;

/// A summary of the histories of all keys.
#[derive(Debug, Default)]
pub(super) struct History {
    /// Number of keys that are not deleted.
    pub(super) live_keys: u64,
    namespaces: Namespaces,
    /// The providers and keys with which the values of live keys are encrypted.
    pub(super) encryptions: BTreeSet<String>,
    /// The earliest change whose key lacks the previous version.
    without_previous: Option<Revision>,
}

impl History {
    /// Compares the changes of each key. Returns `None` if the database had too many changes to keep them all.
    ///
    /// `compacted` is the main revision of the last compaction. Up to that revision, etcd keeps only the latest change
    /// of each key, and nothing of a deleted key.
    pub(super) fn read(database: &Database<'_, Revisions>, compacted: u64) -> Option<Self> {
        if database.has_dropped_records() {
            return None;
        }

        // The batches are chosen by the hash of the key, so that all changes of a key are in the same batch.
        let bytes: usize = database.records().map(<[u8]>::len).sum();
        let batches = to_u64(bytes).div_ceil(BYTES_AT_ONCE).max(1);
        let (mut history, mut changes) = (Self::default(), Vec::new());
        for batch in 0..batches {
            let is_in_batch = |change: &KeyChange<'_>| change.key.checked_rem(batches) == Some(batch);
            changes.clear();
            changes.extend(database.records().flat_map(KeyChange::read_all).filter(is_in_batch));
            changes.sort_unstable_by_key(|change| (change.key, change.revision()));
            for changes_of_key in changes.chunk_by(|left, right| left.key == right.key) {
                history.add(changes_of_key, compacted);
            }
        }
        Some(history)
    }

    /// Adds all changes of one key, in their order.
    fn add(&mut self, changes: &[KeyChange<'_>], compacted: u64) {
        let Some(last) = changes.last() else { return };
        if last.key == 0 {
            // The keys of these changes are unknown, so each change is counted as a separate key.
            self.live_keys = self.live_keys.saturating_add(to_u64(changes.len()));
            return;
        }
        let mut previous_version = 0;
        for change in changes {
            let revision = change.revision();
            // A key starts at version 1, and each put increments it. A deletion has version 0.
            let is_creation = change.version == 1;
            let is_deletion = change.version == 0;
            let is_next_version = change.version.checked_sub(1) == Some(previous_version);
            let key_exists = previous_version > 0;
            let has_previous = key_exists && (is_deletion || is_next_version);
            let needs_previous = !is_creation && revision.main > compacted;
            if needs_previous && !has_previous {
                let earliest = self.without_previous.unwrap_or(revision).min(revision);
                self.without_previous = Some(earliest);
            }
            previous_version = change.version;
        }
        if last.version > 0 {
            self.live_keys = self.live_keys.saturating_add(1);
            self.namespaces = self.namespaces.or(last.namespaces);
            if !last.encryption.is_empty() && self.encryptions.len() < MAX_ENCRYPTIONS {
                self.encryptions.insert(String::from_utf8_lossy(last.encryption).into_owned());
            }
        }
    }
}

/// Reports missing versions of keys and missing Kubernetes namespaces. See [`History::read`] for `compacted`.
pub(super) fn check_versions(database: &Database<'_, Revisions>, compacted: u64, result: &mut ProbeResult) {
    let Some(history) = History::read(database, compacted) else {
        return result.add_skipped(&SkippedCheck::new("the search for missing keys", "etcd has too many revisions"));
    };
    if let Some(revision) = history.without_previous {
        let message = format!(
            "changes are missing: revision {} changes or deletes a key whose previous version is not in the snapshot",
            revision.main
        );
        return result.add_fault(&code::ETCD_REVISIONS, None, message);
    }
    if let Some(name) = history.namespaces.missing() {
        let message =
            format!("changes are missing: the Kubernetes namespace {name} has objects, but does not exist itself");
        result.add_fault(&code::ETCD_REVISIONS, None, message);
    }
}
