//! Finds gaps in the bucket `key`. Its keys are revisions: each write transaction of etcd takes the next main
//! revision, and numbers its changes from 0. Only a compaction leaves gaps, and only up to the revision it names.

use super::alarm::Alarms;
use super::change::{Change, Revision};
use crate::bbolt::KeySummary;

/// The main revision in a value of the bucket `meta`.
pub(super) fn main_revision(value: &[u8]) -> Option<u64> {
    Revision::parse(value).map(|(revision, _)| revision.main)
}

/// Summary of successive records, kept for every page.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Revisions {
    /// Zeros if there is no record.
    first: Revision,
    last: Revision,
    /// The last main revision with a missing change between them; 0 if there is none.
    missing: u64,
    /// Main revision of the first damaged record; 0 if there is none.
    damaged: u64,
    has_other_keys: bool,
    /// Alarms in keys that are no revisions.
    alarms: Alarms,
}

impl KeySummary for Revisions {
    /// Enough for the name of the key and the three numbers after it. Longer names are not checked.
    const VALUE_BYTES: u64 = 512;

    fn add(&mut self, key: &[u8], value_start: &[u8], value_bytes: u64, records: &mut Vec<u8>) {
        let Some((revision, is_deletion)) = Revision::parse(key) else {
            self.has_other_keys = true;
            self.alarms = self.alarms.or(Alarms::parse(key));
            return;
        };
        let change = Change::parse(revision, is_deletion, value_start, value_bytes);
        let damaged = if change.is_none() { revision.main } else { 0 };
        self.append(Self { first: revision, last: revision, damaged, ..Self::default() });
        change.iter().for_each(|change| change.write(records));
    }

    fn append(&mut self, next: Self) {
        let has_other_keys = self.has_other_keys || next.has_other_keys;
        let alarms = self.alarms.or(next.alarms);
        if self.is_empty() {
            *self = next;
        } else if !next.is_empty() {
            self.missing = self.missing.max(self.last.missing_before(next.first)).max(next.missing);
            self.last = next.last;
            self.damaged = if self.damaged > 0 { self.damaged } else { next.damaged };
        }
        (self.has_other_keys, self.alarms) = (has_other_keys, alarms);
    }
}

impl Revisions {
    fn is_empty(&self) -> bool {
        self.last == Revision::default()
    }

    /// The last revision; zeros without records.
    pub(super) fn last(&self) -> Revision {
        self.last
    }

    /// Main revision of the first damaged record.
    pub(super) fn damaged(&self) -> Option<u64> {
        Some(self.damaged).filter(|main| *main > 0)
    }

    pub(super) fn has_other_keys(&self) -> bool {
        self.has_other_keys
    }

    pub(super) fn alarms(&self) -> Alarms {
        self.alarms
    }

    /// The last main revision with a missing change, if it is later than the last compaction.
    pub(super) fn missing_after(&self, compacted: u64) -> Option<u64> {
        let before = if self.is_empty() { 0 } else { Revision::START.missing_before(self.first) };
        Some(self.missing.max(before)).filter(|main| *main > compacted)
    }
}
