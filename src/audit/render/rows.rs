//! Presents an audit as rows, for the formats that know only archives: JUnit, SARIF, annotations and metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use jiff::Timestamp;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Finding, Overall};
use veritar_report::{ReportRow, RowRole, Summary};

use crate::assessment::Audit;
use crate::packed::PackedRecords;
use crate::readiness::Readiness;

/// A row for each cluster, each counted series and each archive of an audit.
pub struct AuditRows<'a> {
    audit: &'a Audit,
    records: &'a [ArchiveRecord],
    packed: &'a PackedRecords,
    /// The record indexes of the archives that are a reason why the audit is not ready.
    deciding: BTreeSet<usize>,
    /// The times that the series have found for their archives, by record index.
    times: BTreeMap<usize, Timestamp>,
}

impl<'a> AuditRows<'a> {
    /// `records` are the summaries of the `packed` records.
    pub fn new(audit: &'a Audit, records: &'a [ArchiveRecord], packed: &'a PackedRecords) -> Self {
        let mut deciding = BTreeSet::from_iter(audit.unidentified.iter().copied());
        for set in audit.sets.iter().filter(|set| set.verdict != Readiness::Ready) {
            deciding.extend(set.parts.iter().chain(&set.newest_failures).filter_map(|part| part.archive));
        }
        for series in audit.series.counted().iter().filter(|series| series.verdict != Readiness::Ready) {
            deciding.extend(series.chain_to(series.newest()).iter().filter_map(|link| link.record));
        }
        if audit.verdict != Readiness::Ready {
            deciding.extend((0..records.len()).filter(|index| records[*index].error.is_some()));
        }

        let backups = audit.series.listed.iter().flat_map(|series| &series.backups);
        let times = backups.filter_map(|backup| Some((backup.record?, backup.start()?))).collect();
        Self { audit, records, packed, deciding, times }
    }

    /// Counts the verdicts of the rows that count, and of those that do not.
    pub fn summaries(&self) -> (Summary, Summary) {
        let (mut counted, mut uncounted) = (Summary::default(), Summary::default());
        for subject in self.subjects() {
            counted.add(&subject.archive.source, subject.archive.verdict);
        }
        for (index, record) in self.audit.selected_archives(self.records) {
            let summary = if self.role_of(index, record) == RowRole::Uncounted { &mut uncounted } else { &mut counted };
            summary.add(&record.source, self.audit.series.verdict_of(index, record));
        }
        (counted, uncounted)
    }

    /// Returns the clusters and series, and then the archives, which it unpacks one at a time.
    pub fn rows(&self) -> impl Iterator<Item = io::Result<ReportRow>> {
        let archives = self.audit.selected_archives(self.records).map(|(index, record)| {
            let whole = self.audit.series.as_reported(index, self.packed.whole(index, record)?);
            let made = self.times.get(&index).copied().or(record.part().and_then(|_| record.taken())).or(whole.made);
            Ok(ReportRow { archive: ArchiveRecord { made, ..whole }, role: self.role_of(index, record) })
        });
        self.subjects().map(Ok).chain(archives)
    }

    fn role_of(&self, index: usize, record: &ArchiveRecord) -> RowRole {
        let has_passed = self.audit.series.verdict_of(index, record) == Overall::Pass;
        if has_passed || self.deciding.contains(&index) { RowRole::Archive } else { RowRole::Uncounted }
    }

    fn subjects(&self) -> impl Iterator<Item = ReportRow> {
        let clusters = self.audit.sets.iter().map(|set| ReportRow {
            archive: ArchiveRecord {
                source: set.cluster.as_deref().map_or_else(|| "cluster".to_owned(), |id| format!("cluster {id}")),
                verdict: set.verdict.into(),
                findings: set.findings.iter().map(Finding::from).collect(),
                ..ArchiveRecord::default()
            },
            role: RowRole::Subject { restorable_until: set.restorable_until(self.records) },
        });
        let series = self.audit.series.counted().iter().map(|series| ReportRow {
            archive: series.as_record(),
            role: RowRole::Subject { restorable_until: series.restorable_until(self.records) },
        });
        clusters.chain(series)
    }
}
