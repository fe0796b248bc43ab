//! Compares a backup with earlier backups of the same part, to notice when it has shrunk or lost an item.
//!
//! A *part* is a component of a cluster that is backed up separately, such as Swarm.
//! A *record* is the JSON report on a verified archive.

use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_core::{Finding, escaped_short, human_bytes};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{ItemChoices, is_much_smaller, usual_size};

use crate::losses::{self, Censuses};
use crate::part::Part;

/// The maximum number of earlier archives to compare with.
const MAX_COMPARED: usize = 9;

/// The passing archives of one cluster, including deleted ones, oldest first.
pub(crate) struct ClusterHistory<'a> {
    records: &'a [ArchiveRecord],
    passed: Vec<&'a ArchiveRecord>,
    /// The record index of each of `passed`.
    indexes: Vec<usize>,
}

/// A quantity that should not shrink much from one backup to the next.
struct Measure {
    name: &'static str,
    read: fn(&ArchiveRecord) -> Option<u64>,
    format: fn(u64) -> String,
}

/// The size of the file says more than that of its content, because a Swarm's log is mostly preallocated zeros.
const FILE_SIZE: Measure = Measure { name: "size", read: |record| Some(record.bytes), format: human_bytes };

/// Files with different layers can only be compared by their content. gpg, for example, also compresses.
const CONTENT_SIZE: Measure =
    Measure { name: "content", read: |record| Some(record.accounts?.payload_bytes), format: human_bytes };

const COUNTS: [Measure; 2] = [
    Measure { name: "members", read: |record| Some(record.entries), format: |number| number.to_string() },
    Measure {
        name: "etcd keys",
        read: |record| record.captured("etcd_keys")?.parse().ok(),
        format: |number| number.to_string(),
    },
];

impl Measure {
    /// Describes the drop if the value of `record` is far below the median of the `earlier` archives.
    fn shrinkage(&self, record: &ArchiveRecord, earlier: &[&ArchiveRecord]) -> Option<String> {
        let values: Vec<u64> = earlier.iter().filter_map(|record| (self.read)(record)).collect();
        let (current, median) = ((self.read)(record)?, usual_size(&values)?);
        if !is_much_smaller(current, median) {
            return None;
        }
        Some(format!("{} {}, usually {}", self.name, (self.format)(current), (self.format)(median)))
    }
}

impl<'a> ClusterHistory<'a> {
    /// Creates the history of `archives`, which are indexes into `records`. `times` has the time for each index.
    pub(crate) fn new(
        records: &'a [ArchiveRecord],
        archives: &[usize],
        times: &BTreeMap<usize, Option<Timestamp>>,
    ) -> Self {
        let mut archives = archives.to_vec();
        archives.sort_by_key(|index| times.get(index));
        let archives = archives.into_iter().filter_map(|index| Some((index, records.get(index)?)));
        let (indexes, passed) = archives.filter(|(_, record)| record.is_comparable()).unzip();
        Self { records, passed, indexes }
    }

    /// Reports what the archive of `part` lacks. Only one node and one version are compared, because the products
    /// change their layouts.
    pub(crate) fn losses(&self, part: &Part, censuses: Censuses<'_>, choices: &ItemChoices) -> Vec<Finding> {
        let Some(position) = self.indexes.iter().position(|index| Some(*index) == part.archive) else {
            return Vec::new();
        };
        let Some(record) = self.passed.get(position) else { return Vec::new() };
        let origin = |record: &'a ArchiveRecord| {
            (record.part(), record.captured("node"), record.version(), record.rules.first().map(|rules| &rules.id))
        };
        let comparable = self
            .indexes
            .iter()
            .zip(&self.passed)
            .take(position + 1)
            .filter(|(_, other)| origin(other) == origin(record));
        let backups: Vec<_> = comparable.map(|(index, other)| (*index, other.taken())).collect();
        let series = part.kind.as_str();
        let choices = choices.for_series(|name| name == series || record.is_of(name));
        let losses = losses::find(&backups, self.records, censuses, &choices);
        let mut findings =
            losses::findings(&losses, &escaped_short(record.file_name().as_bytes()), series, self.records);
        let hidden = losses::hidden(&backups, self.records, censuses, &choices, series);
        findings.extend(hidden.into_iter().filter(|hidden| hidden.is_new).map(|hidden| hidden.warning));
        findings
    }

    /// Returns the newest passing archive of a part, even if it has been deleted.
    pub(crate) fn last(&self, kind: PartKind) -> Option<&'a ArchiveRecord> {
        self.passed.iter().rev().find(|record| record.part() == Some(kind)).copied()
    }

    /// Returns a message if the archive of `part` is much smaller than earlier ones from the same node.
    pub(crate) fn shrinkage(&self, part: &Part) -> Option<String> {
        let record = self.records.get(part.archive?)?;
        // The figures of an archive that could not be read, such as for lack of its passphrase, are incomplete.
        if !record.is_comparable() && record.condition() != Overall::Fail {
            return None;
        }

        // The older archives are those before `record` in `passed`. Both refer into `records`, so `record` is found by
        // its address. If it did not pass, it is not in the list, and all passing archives count as older.
        let older = match self.passed.iter().position(|passed| std::ptr::eq(*passed, record)) {
            Some(position) => self.passed.get(..position).unwrap_or_default(),
            None => &self.passed,
        };
        let is_comparable = |other: &&ArchiveRecord| {
            other.part() == Some(part.kind) && other.captured("node") == record.captured("node")
        };
        let earlier: Vec<&ArchiveRecord> =
            older.iter().rev().copied().filter(is_comparable).take(MAX_COMPARED).collect();

        let formats = |archive: &'a ArchiveRecord| archive.layers.iter().map(|layer| &layer.format);
        let have_same_layers = earlier.iter().all(|other| formats(other).eq(formats(record)));
        let measures = [if have_same_layers { FILE_SIZE } else { CONTENT_SIZE }].into_iter().chain(COUNTS);
        let shrunk: Vec<String> = measures.filter_map(|measure| measure.shrinkage(record, &earlier)).collect();
        if shrunk.is_empty() {
            return None;
        }
        Some(format!(
            "{}: {} is much smaller than earlier backups ({})",
            part.kind.title(),
            record.file_name(),
            shrunk.join("; ")
        ))
    }
}
