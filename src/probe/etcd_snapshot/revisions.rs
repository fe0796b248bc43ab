//! Finds gaps in the bucket `key`. Its keys are revisions: each write transaction of etcd takes the next main revision,
//! and numbers its changes from 0. Gaps are only legitimate after a compaction, which removes old changes up to a given
//! revision.
//!
//! Two kinds of loss go unnoticed. If the very last changes are lost, they leave no gap. If a key was last changed
//! before the last compaction, its loss leaves a gap that looks legitimate.
//!
//! A *bucket* is a table of etcd's bbolt database. While a page streams past, its bucket is still unknown. So the keys
//! of every page are summarised in the same way, and the summary also covers the buckets `alarm` and `members`.

use super::alarm::Alarms;
use super::change::{KeyChange, Revision};
use crate::bbolt::KeySummary;

/// Parses a revision that is stored as a value in the bucket `meta`, and returns its main part.
pub(super) fn main_revision(value: &[u8]) -> Option<u64> {
    Revision::parse(value).map(|(revision, _)| revision.main)
}

/// A summary of consecutive records. The bbolt reader keeps one for every page, and joins them in key order.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Revisions {
    /// The first revision. This and `last` are zero if there are no records.
    first: Revision,
    last: Revision,
    /// The last main revision between `first` and `last` that lacks a change, or 0 if there is no gap.
    missing: u64,
    /// Main revision of the first damaged record; 0 if there is none.
    damaged: u64,
    /// Whether any key is not a revision.
    has_other_keys: bool,
    /// The alarms found in keys that are not revisions. This is only meaningful for the bucket `alarm`.
    alarms: Alarms,
    /// The sum of the keys that are hexadecimal numbers. In the bucket `members`, these are the IDs of the servers.
    id_sum: u64,
}

impl KeySummary for Revisions {
    /// This is enough for the name of an etcd key and the three numbers after it. Records with longer names are not
    /// checked.
    const VALUE_BYTES: u64 = 512;

    fn add(&mut self, key: &[u8], value_start: &[u8], value_bytes: u64, records: &mut Vec<u8>) {
        let Some((revision, is_deletion)) = Revision::parse(key) else {
            self.has_other_keys = true;
            self.alarms = self.alarms.or(Alarms::parse(key));
            let id = str::from_utf8(key).ok().and_then(|digits| u64::from_str_radix(digits, 16).ok());
            self.id_sum = self.id_sum.wrapping_add(id.unwrap_or_default());
            return;
        };
        let change = KeyChange::parse(revision, is_deletion, value_start, value_bytes);
        let damaged = if change.is_none() { revision.main } else { 0 };
        self.append(Self { first: revision, last: revision, damaged, ..Self::default() });
        // An empty record only raises the revision, and changes no key.
        if let Some(change) = change.filter(|_| value_bytes > 0) {
            change.write(records);
        }
    }

    fn append(&mut self, next: Self) {
        // These are combined first, because `*self = next` below would overwrite them.
        let has_other_keys = self.has_other_keys || next.has_other_keys;
        let alarms = self.alarms.or(next.alarms);
        let id_sum = self.id_sum.wrapping_add(next.id_sum);
        if self.is_empty() {
            *self = next;
        } else if !next.is_empty() {
            self.missing = self.missing.max(self.last.missing_before(next.first)).max(next.missing);
            self.last = next.last;
            if self.damaged == 0 {
                self.damaged = next.damaged;
            }
        }
        self.has_other_keys = has_other_keys;
        self.alarms = alarms;
        self.id_sum = id_sum;
    }
}

impl Revisions {
    fn is_empty(&self) -> bool {
        self.last == Revision::default()
    }

    /// Returns the last revision. Both of its numbers are zero if there are no records.
    pub(super) fn last(&self) -> Revision {
        self.last
    }

    /// Main revision of the first damaged record.
    pub(super) fn damaged(&self) -> Option<u64> {
        (self.damaged > 0).then_some(self.damaged)
    }

    pub(super) fn has_other_keys(&self) -> bool {
        self.has_other_keys
    }

    pub(super) fn id_sum(&self) -> u64 {
        self.id_sum
    }

    pub(super) fn alarms(&self) -> Alarms {
        self.alarms
    }

    /// The last main revision with a missing change, if it is later than the last compaction.
    pub(super) fn missing_after(&self, compacted: u64) -> Option<u64> {
        let missing_before_first = if self.is_empty() { 0 } else { Revision::START.missing_before(self.first) };
        let missing = self.missing.max(missing_before_first);
        (missing > compacted).then_some(missing)
    }
}
