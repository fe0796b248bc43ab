//! Compares a backup with the earlier ones of the same part.

use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_core::human_bytes;
use veritar_verify::document::{ArchiveRecord, Overall};

use crate::assessment::{Part, PartKind};
use crate::record::AuditedArchive as _;

/// Earlier archives to compare with.
const MAX_COMPARED: usize = 9;
/// A backup with less than this part of what is usual lost something.
const SHRUNK_PERCENT: u64 = 50;

/// The archives of one cluster that passed, also those that were deleted, oldest first.
pub(crate) struct History<'a> {
    records: &'a [ArchiveRecord],
    passed: Vec<&'a ArchiveRecord>,
}

/// What is compared, with its name and unit.
type Measure = (&'static str, fn(&ArchiveRecord) -> Option<u64>, fn(u64) -> String);

const MEASURES: [Measure; 3] = [
    ("size", |record| Some(record.bytes), human_bytes),
    ("members", |record| Some(record.entries), |number| number.to_string()),
    ("etcd keys", |record| record.captured("etcd_keys")?.parse().ok(), |number| number.to_string()),
];

impl<'a> History<'a> {
    pub(crate) fn new(
        records: &'a [ArchiveRecord],
        archives: &[usize],
        times: &BTreeMap<usize, Option<Timestamp>>,
    ) -> Self {
        let mut archives = archives.to_vec();
        archives.sort_by_key(|index| times.get(index));
        let passed = archives.into_iter().filter_map(|index| records.get(index));
        Self { records, passed: passed.filter(|record| record.verdict == Overall::Pass).collect() }
    }

    /// The newest archive of a part, even if it was deleted.
    pub(crate) fn last(&self, kind: PartKind) -> Option<&'a ArchiveRecord> {
        self.passed.iter().rev().find(|record| record.part() == Some(kind)).copied()
    }

    /// What the archive of `part` has much less of than the earlier ones.
    pub(crate) fn shrinkage(&self, part: &Part) -> Option<String> {
        let record = self.records.get(part.archive?)?;
        let position = self.passed.iter().position(|passed| std::ptr::eq(*passed, record));
        let before = self.passed.get(..position.unwrap_or(self.passed.len())).unwrap_or_default();
        let earlier = before
            .iter()
            .filter(|earlier| earlier.part() == Some(part.kind) && earlier.captured("node") == record.captured("node"));
        let earlier: Vec<_> = earlier.rev().take(MAX_COMPARED).collect();
        let shrunk = MEASURES.iter().filter_map(|(name, measure, show)| {
            let mut usual: Vec<u64> = earlier.iter().filter_map(|record| measure(record)).collect();
            usual.sort_unstable();
            let (now, usual) = (measure(record)?, *usual.get(usual.len() / 2)?);
            (now.saturating_mul(100) < usual.saturating_mul(SHRUNK_PERCENT))
                .then(|| format!("{name} {}, usually {}", show(now), show(usual)))
        });
        let shrunk: Vec<String> = shrunk.collect();
        (!shrunk.is_empty()).then(|| format!("{}: {}: {}", part.kind.title(), record.file_name(), shrunk.join("; ")))
    }
}
