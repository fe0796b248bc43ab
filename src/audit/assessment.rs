//! Runs an audit, and defines its result.
//!
//! The input is a list of *records*, which are the JSON reports on verified archives. Results refer to an archive by
//! its index in that list. The list can include deleted archives, whose records an earlier audit has stored.

use std::collections::BTreeSet;

use veritar_core::code;
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Unverified};

use crate::cluster::{BackupSet, Cluster, check_clusters, clusters};
use crate::details::Details;
use crate::observations::Observations;
use crate::options::AuditOptions;
use crate::points::LaterArchives;
use crate::readiness::Readiness;
use crate::series::{AllSeries, Series, SeriesAudit};

/// The result of an audit.
#[derive(Debug)]
pub struct Audit {
    /// The worst verdict of all sets and counted series. It is undecided if there are none.
    pub verdict: Readiness,
    /// The newest backup set of each cluster.
    pub sets: Vec<BackupSet>,
    /// The series of backups that belong to no cluster.
    pub series: SeriesAudit,
    /// The record indexes of the archives whose part is unknown because they are damaged or encrypted. Each may be the
    /// backup of a missing part, so they keep the verdict from being ready.
    pub unidentified: Vec<usize>,
    /// Files and directories that could not be read, each with the reason.
    pub unread: Vec<String>,
    /// The identifiers of all clusters that were left out, either with `--ignore-cluster` or because they have ended.
    pub ignored: Vec<String>,
    /// The identifiers in `ignored` that were left out only because the user has ended all series of the cluster.
    pub ended: Vec<String>,
    /// The archives that [`AuditOptions::before`] has left out.
    pub(crate) later_archives: LaterArchives,
    /// The requirements that were checked.
    pub options: AuditOptions,
}

impl Audit {
    /// Returns the record indexes of the newest archives and of those that a restore would use.
    pub(crate) fn chosen(&self) -> BTreeSet<usize> {
        let parts = self
            .sets
            .iter()
            .flat_map(|set| set.parts.iter().chain(set.earlier.iter().flatten()).chain(&set.to_restore));
        parts.filter_map(|part| part.archive).chain(self.series.listed.iter().flat_map(Series::selected)).collect()
    }

    /// Describes what the audit of the clusters did not check because an option was not given.
    pub(crate) fn not_checked(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if let [set] = &self.sets[..]
            && self.options.parts.is_empty()
            && set.parts.len() < PartKind::ALL.len()
        {
            let titles: Vec<&str> = set.parts.iter().map(|part| part.kind.title()).collect();
            let titles = titles.join(" and ");
            sentences.push(format!("The cluster was assumed to have only {titles}; use --parts if it has more."));
        }
        let reports_age =
            |set: &BackupSet| set.findings.iter().any(|finding| *finding.code == code::AUDIT_TIME_UNKNOWN);
        if self.sets.iter().any(|set| set.scheduled_parts < set.parts.len() && !reports_age(set))
            && self.options.max_age.is_none()
        {
            let backups =
                if self.sets.iter().any(|set| set.scheduled_parts > 0) { "some parts" } else { "the backups" };
            sentences.push(format!("The age of {backups} was not checked; use --max-age to set a limit."));
        }
        sentences
    }

    /// Iterates over the selected archives that have not been deleted, with their record indexes.
    pub fn selected_archives<'a>(
        &'a self,
        records: &'a [ArchiveRecord],
    ) -> impl Iterator<Item = (usize, &'a ArchiveRecord)> {
        records.iter().enumerate().filter(|(index, record)| !record.is_deleted && self.series.is_selected(*index))
    }

    /// Whether there is a warning that someone should see even if the audit is ready.
    pub fn needs_attention(&self) -> bool {
        self.series.needs_attention() || self.sets.iter().any(BackupSet::has_alarm)
    }

    /// Adds files and directories that could not be read. They might contain any archive, so the verdict can no longer
    /// be ready.
    pub(crate) fn add_unread(&mut self, unread: impl IntoIterator<Item = String>) {
        self.unread.extend(unread);
        if !self.unread.is_empty() {
            self.verdict = self.verdict.max(Readiness::Undecided);
        }
    }
}

/// Audits the clusters and the other series of backups that `records` describe.
pub fn audit(records: &[ArchiveRecord], options: &AuditOptions) -> Audit {
    audit_with(records, &Observations::default(), options, &records)
}

/// Like [`audit`], for summaries of records.
pub(crate) fn audit_with(
    records: &[ArchiveRecord],
    observed: &Observations,
    options: &AuditOptions,
    details: &dyn Details,
) -> Audit {
    let censuses = &|index| details.census(index);
    let all_series = AllSeries::new(records, observed, options, censuses);
    all_series.log();
    let (outside, neighbours) = (all_series.outside_clusters(), all_series.neighbours_with_cluster());
    let (mut clusters, mut unassigned) = clusters(records, options, &outside, &neighbours);
    let series = all_series.audit(!clusters.is_empty(), details);

    if !options.clusters.is_empty() {
        clusters.retain(|cluster| cluster.is_named_in(&options.clusters, records));
    }
    if !options.series.selected.is_empty() {
        clusters.retain(|cluster| cluster.archives.iter().any(|index| series.is_selected(*index)));
    }
    let is_ignored = |cluster: &Cluster| cluster.is_named_in(&options.ignored, records);
    let left_out: Vec<Cluster> =
        clusters.extract_if(.., |cluster| is_ignored(cluster) || cluster.has_ended(records)).collect();
    let ignored = left_out.iter().filter_map(|cluster| cluster.id.clone()).collect();
    let ended = left_out.into_iter().filter(|cluster| !is_ignored(cluster)).filter_map(|cluster| cluster.id).collect();

    let sets = check_clusters(&clusters, &all_series, records, options, details);
    let verdicts = sets.iter().map(|set| set.verdict).chain(series.counted().iter().map(|series| series.verdict));
    let mut verdict = verdicts.max().unwrap_or(Readiness::Undecided);
    // No other series can stand in for a cluster that the user has asked for.
    if options.requires_cluster() && sets.is_empty() {
        verdict = verdict.max(Readiness::Undecided);
    }

    // A mistake in a table switches its checks off.
    if options.fail_on_warning && !series.warnings.is_empty() {
        verdict = verdict.max(Readiness::NotReady);
    }

    let mut unidentified = Vec::new();
    // Without `--parts`, the required parts are inferred from the backups. A damaged archive may be the only backup of,
    // say, UCP. If it were ignored, UCP would not be required, and the cluster would seem ready.
    let may_lack_part = sets.iter().any(|set| !set.has_all_parts());
    if options.parts.is_empty() && may_lack_part {
        let retired = all_series.older_cold_archives();
        let is_unidentified = |index: &mut usize| {
            !retired.contains(index) && records.get(*index).is_some_and(ArchiveRecord::is_unidentified)
        };
        unidentified.extend(unassigned.extract_if(.., is_unidentified));
    }
    if !unidentified.is_empty() {
        verdict = verdict.max(Readiness::Undecided);
    }

    // `Missing` sorts after `Failed`, so it decides if both occur.
    match records.iter().filter_map(|record| record.unverified).max() {
        // A result that is still missing could change the verdict in either direction.
        Some(Unverified::Missing) => verdict = Readiness::Undecided,
        // The verification kept crashing, so no result will come. A cluster that is not ready stays so.
        Some(Unverified::Failed) => verdict = verdict.max(Readiness::Undecided),
        None => {}
    }
    Audit {
        verdict,
        sets,
        series,
        unidentified,
        unread: Vec::new(),
        ignored,
        ended,
        later_archives: LaterArchives::default(),
        options: options.clone(),
    }
}
