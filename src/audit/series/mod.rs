//! Checks series of backups, such as the nightly tars of a directory. A cluster takes the series of its parts from
//! `parts`, and has them checked here too.
//!
//! ```text
//! records ──► grouping ──► joins ──► jobs ──► copies, cluster_signs ──► backup ──► checks ──► across, runs
//!                                                                         ▲          ▲
//!                                                             levels, links          chain_gaps, mounts, trends,
//!                                                                                    frozen, lost_files
//! ```
//! The crate `history` defines [series and records](veritar_history#terms). A record is referred to by its index.

mod across;
mod backup;
mod chain_gaps;
mod checks;
mod cluster_signs;
mod contents;
mod copies;
mod differentials;
mod dispensable;
mod draft_index;
mod drafts;
mod expected;
mod failed_files;
mod frozen;
mod grouping;
mod jobs;
mod joins;
mod levels;
mod links;
mod lost_files;
mod last_resort;
mod mounts;
mod newest;
mod parts;
mod points;
mod runs;
mod series_details;
mod series_finding;
pub(crate) mod stale;
mod steps;
mod trends;
mod unread;
mod unseen;

pub(crate) use dispensable::dispensable_records;
pub use drafts::Draft;
pub(crate) use expected::overlap;
pub use failed_files::include_failed_backups;
pub(crate) use lost_files::COMPARED_BACKUPS;
pub(crate) use newest::ChainSearch;
pub use newest::NewestChain;
pub(crate) use unread::may_be_backup;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use tracing::{Level, debug};
use veritar_core::Finding;
use veritar_core::code::{self, Severity};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{AgeLimit, AgeOrigin, Loss, SeriesTable, date_in};

use crate::alarms::warns_of_loss;
use crate::details::Details;
use crate::losses::{Censuses, HiddenLoss};
use crate::observations::Observations;
use crate::options::AuditOptions;
use crate::readiness::{Readiness, readiness_of};
use checks::Role;
use cluster_signs::ClusterSign;
use series_finding::SeriesFinding;

pub(crate) use backup::{Backup, Condition};
pub(crate) use checks::{PartContext, how_to_ignore, is_in_future};
pub(crate) use contents::SeriesContents;
pub(crate) use grouping::{Group, Member};
pub(crate) use parts::PartJob;
pub(crate) use runs::{MAX_RUN_DURATION, report_incomplete};

/// The part of an audit that is about series.
#[derive(Debug, Default)]
pub struct SeriesAudit {
    /// The series that were checked, in the order of their names. Those that must be restored first come first.
    pub listed: Vec<Series>,
    /// The number of listed series that count for the verdict of the audit. They come first.
    counted: usize,
    /// The proposed tables, if the options ask for them.
    pub drafts: Vec<Draft>,
    /// The warnings about values of `--group` and tables that seem to be wrong.
    pub warnings: Vec<String>,
    /// The values of `--series` that match no series.
    pub unknown_selections: Vec<String>,
    /// The record indexes of the archives that `--series` leaves out.
    unselected: BTreeSet<usize>,
    /// The names in [`SeriesOptions`](crate::SeriesOptions) that match no series.
    pub unknown_names: Vec<String>,
    /// The values of `--full` that match neither a series nor an archive.
    pub unknown_full: Vec<String>,
    /// The values of `--watch-item` that no backup has.
    pub unknown_items: Vec<String>,
    /// The files that are not backups, and belong to no series.
    pub(crate) other_files: Vec<String>,
    /// The names of the series that were not checked, each with the reason.
    pub(crate) left_out: Vec<(String, &'static str)>,
    /// The series whose unreadable archives were taken for a cluster, although only their names suggest one.
    pub(crate) guessed_clusters: Vec<String>,
    /// The record indexes of the counted archives that pass although no rules match them.
    accepted: BTreeSet<usize>,
}

impl SeriesAudit {
    /// Returns the series that count for the verdict.
    pub fn counted(&self) -> &[Series] {
        &self.listed[..self.counted]
    }

    pub(crate) fn uncounted(&self) -> &[Series] {
        &self.listed[self.counted..]
    }

    /// Whether the record at `index` is of a series that the user has selected.
    pub fn is_selected(&self, index: usize) -> bool {
        !self.unselected.contains(&index)
    }

    /// Returns the verdict that the audit gives the record at `index`.
    pub fn verdict_of(&self, index: usize, record: &ArchiveRecord) -> Overall {
        if self.accepted.contains(&index) {
            Overall::Pass
        } else if record.is_cold {
            Overall::Inconclusive
        } else {
            record.verdict
        }
    }

    /// Returns the record at `index` as reports show it. An archive of a series needs no rules to pass.
    pub fn as_reported(&self, index: usize, mut record: ArchiveRecord) -> ArchiveRecord {
        record.verdict = self.verdict_of(index, &record);
        if self.accepted.contains(&index) {
            for finding in &mut record.findings {
                if finding.severity == Severity::Error || veritar_history::cluster::doubts_only_completeness(finding) {
                    finding.severity = Severity::Info;
                }
            }
        }
        record
    }

    /// Whether a counted series has a warning that someone should see even if the audit is ready.
    pub(crate) fn needs_attention(&self) -> bool {
        self.counted().iter().any(|series| series.alarms().next().is_some())
    }

    /// Whether there is any series, even if it was not checked.
    pub fn has_series(&self) -> bool {
        !self.listed.is_empty() || !self.left_out.is_empty()
    }

    pub(crate) fn left_out(&self) -> impl Iterator<Item = &str> {
        self.left_out.iter().map(|(name, _)| &**name)
    }
}

/// The result for one series.
#[derive(Debug)]
pub struct Series {
    /// The name of the series in its receipts or its table, or else that of its files with `*` in place of the date.
    pub name: String,
    /// Whether the newest backup can be restored.
    pub verdict: Readiness,
    pub(crate) entries: Vec<SeriesFinding>,
    /// Whether the next backup seems to be running.
    is_being_written: bool,
    /// Whether `--before` has left out backups that were made in time.
    has_omitted_backups: bool,
    /// A short form of the name, which is safe to use in commands and differs between the series of an audit.
    label: String,
    /// All backups, including deleted ones, oldest first.
    pub(crate) backups: Vec<Backup>,
    /// The positions in `backups` of the archives to restore. There are several if the last one is incremental.
    pub(crate) to_restore: Vec<usize>,
    /// The positions in `backups` of the backups that are ready, oldest first.
    pub(crate) ready: Vec<usize>,
    /// Whether the audit is about a time before which there is no point.
    pub lacks_asked_point: bool,
    /// The part of a cluster that the series was checked as.
    part: Option<PartKind>,
    /// The record indexes of that part's archives that a restore should avoid, even if they pass.
    pub(crate) doubtful: BTreeSet<usize>,
    /// Whether the archives should be those of a cluster, which the steps for ordinary files would not restore.
    is_of_cluster: bool,
    /// The series that is restored in place of this one, because both are of the same etcd cluster.
    restored_with: Option<String>,
    /// The items of earlier backups that the newest intact one lacks.
    pub(crate) losses: Vec<Loss>,
    pub(crate) hidden_losses: Vec<HiddenLoss>,
    pub(crate) contents: Option<SeriesContents>,
    /// The usual number of days between two backups, if they follow a schedule.
    pub(crate) interval_days: Option<i64>,
    /// The age that the newest backup may have, or `None` if its age was not checked.
    pub(crate) age_limit: Option<AgeLimit>,
    pub(crate) table: Option<SeriesTable>,
    /// The table that would settle a finding which rests on a guess.
    pub(crate) draft: Option<Draft>,
}

impl Series {
    /// Returns a stated series of which nothing can be checked, because of `finding`.
    fn without_backups(table: &SeriesTable, finding: Finding, options: &AuditOptions) -> Self {
        let is_overlap = *finding.code == code::AUDIT_SERIES_OVERLAP;
        let finding = if is_overlap { finding } else { options.for_series(Some(table)).severities.apply(finding) };
        Self {
            name: table.name.clone(),
            verdict: readiness_of([&finding], options.fail_on_warning),
            entries: vec![finding.into()],
            table: Some(table.clone()),
            is_being_written: false,
            has_omitted_backups: false,
            label: String::new(),
            backups: Vec::new(),
            to_restore: Vec::new(),
            ready: Vec::new(),
            lacks_asked_point: false,
            part: None,
            doubtful: BTreeSet::new(),
            is_of_cluster: false,
            restored_with: None,
            losses: Vec::new(),
            hidden_losses: Vec::new(),
            contents: None,
            interval_days: None,
            age_limit: None,
            draft: None,
        }
    }

    /// Returns the findings about the series, such as a missing backup.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> + Clone {
        self.entries.iter().map(|entry| &entry.finding)
    }

    /// Returns the record indexes of the newest archive and of the archives to restore.
    pub fn selected(&self) -> BTreeSet<usize> {
        self.newest().into_iter().chain(self.best_chain()).filter_map(|backup| backup.record).collect()
    }

    /// Presents the series as an archive with the findings of the audit, for report formats that know only archives.
    pub fn as_record(&self) -> ArchiveRecord {
        ArchiveRecord {
            source: format!("series {}", self.name),
            verdict: self.verdict.into(),
            findings: self.findings().map(Into::into).collect(),
            // Monitoring alerts on this time, so it must be that of a backup which can be restored.
            made: self.restored().last().and_then(Backup::start),
            bytes: self.newest().map_or(0, |newest| newest.bytes),
            ..ArchiveRecord::default()
        }
    }

    /// Whether the next backup may take the path of the newest one, because that has no date.
    pub fn may_be_overwritten(&self) -> bool {
        self.newest().is_some_and(|newest| date_in(&newest.path).is_none())
    }

    /// Returns the findings that a quiet audit prints.
    pub(crate) fn alarms(&self) -> impl Iterator<Item = &Finding> {
        let has_errors = self.findings().any(|finding| finding.severity == Severity::Error);
        let fails_on_warnings = self.verdict != Readiness::Ready && !has_errors;
        let is_printed = move |entry: &&SeriesFinding| match entry.finding.severity {
            Severity::Error => true,
            Severity::Warning => fails_on_warnings || !entry.is_muted,
            Severity::Info => false,
        };
        self.entries.iter().filter(is_printed).map(|entry| &entry.finding)
    }

    /// Returns each warning that may be postponed, with a text that is the same while it lasts.
    pub(crate) fn lasting_warnings(&mut self) -> Vec<(&mut SeriesFinding, String)> {
        let newest = self.newest().map(Backup::name).unwrap_or_default();
        let mut warnings = Vec::new();
        for entry in &mut self.entries {
            let finding = &entry.finding;
            if finding.severity != Severity::Warning || entry.is_muted || warns_of_loss(finding) {
                continue;
            }
            // This message has an age, and any other change of a message is news.
            let detail = if *finding.code == code::AUDIT_REHEARSAL_OLD { "" } else { &finding.message };
            let description = format!("{} {} {}", self.name, finding.code.id, detail.replace(&newest, ""));
            warnings.push((entry, description));
        }
        warnings
    }

    /// Adds a finding that comes from a comparison with other series.
    fn add(&mut self, finding: Finding, options: &AuditOptions) {
        self.entries.push(options.for_series(self.table.as_ref()).severities.apply(finding).into());
        self.verdict = self.verdict.max(readiness_of(self.findings(), options.fail_on_warning));
    }

    pub(crate) fn existing(&self) -> impl DoubleEndedIterator<Item = &Backup> {
        self.backups.iter().filter(|backup| !backup.is_deleted)
    }

    pub(crate) fn newest(&self) -> Option<&Backup> {
        self.existing().next_back()
    }

    pub(crate) fn restored(&self) -> impl Iterator<Item = &Backup> {
        self.to_restore.iter().filter_map(|position| self.backups.get(*position))
    }

    /// Returns the archive that a restore uses in place of the newest one, if it cannot use that.
    pub(crate) fn fallback(&self) -> Option<&Backup> {
        self.restored().last().filter(|restored| self.newest().is_some_and(|newest| newest.path != restored.path))
    }

    /// Returns the longest time for which a restore at `now` can lose changes.
    pub(crate) fn lost_time(&self, now: Timestamp) -> Option<SignedDuration> {
        let start = self.restored().last()?.start()?;
        Some(now.duration_since(start)).filter(|lost| !lost.is_negative())
    }

    /// Returns the losses that the archives to restore also have.
    fn unrestored_losses(&self) -> impl Iterator<Item = &Loss> {
        let position = |loss: &Loss| self.backups.iter().position(|backup| backup.path == loss.last.archive);
        self.losses.iter().filter(move |loss| position(loss) < self.to_restore.last().copied())
    }
}

/// All files of an audit, sorted into series. This includes the backups of clusters.
pub(crate) struct AllSeries<'a> {
    records: &'a [ArchiveRecord],
    observed: &'a Observations,
    options: &'a AuditOptions,
    groups: Vec<(Group<'a>, Option<ClusterSign>)>,
    /// The record indexes of the archives that the user has declared not to be the backups of a cluster.
    not_clusters: BTreeSet<usize>,
    /// The error for each table that shares a file with another, by its name.
    overlaps: BTreeMap<&'a str, Finding>,
    /// The directories in which nothing has a schedule or is recent.
    stale_directories: Vec<String>,
}

impl<'a> AllSeries<'a> {
    pub(crate) fn new(
        records: &'a [ArchiveRecord],
        observed: &'a Observations,
        options: &'a AuditOptions,
        censuses: Censuses<'_>,
    ) -> Self {
        let with_sign = |group| {
            let sign = cluster_signs::find(&group);
            (group, sign)
        };
        let mut groups: Vec<_> =
            grouping::group(records, observed, options, censuses).into_iter().flat_map(jobs::divide).collect();
        let overlaps = expected::overlaps(&groups, &options.grouping.tables);
        copies::exempt_occasional(&mut groups, observed, options);
        let mut groups: Vec<_> = groups.into_iter().map(with_sign).collect();
        groups.sort_by(|(first, _), (second, _)| first.name.cmp(&second.name));
        let is_overruled = |group: &Group<'_>| options.series.not_clusters.iter().any(|name| group.is_meant_by(name));
        let is_about_cluster = options.requires_cluster()
            || groups.iter().any(|(group, sign)| {
                sign.is_some_and(|sign| cluster_signs::is_convincing(group, sign)) && !is_overruled(group)
            });

        let mut not_clusters = BTreeSet::new();
        for (group, sign) in &mut groups {
            // The user can overrule a name, but neither the content of an archive nor its receipt.
            if matches!(sign, Some(ClusterSign::Name(_))) && (!is_about_cluster || is_overruled(group)) {
                not_clusters.extend(group.records().map(|(index, _)| index));
                *sign = None;
            }
        }
        let stale_directories = stale::directories(groups.iter().map(|(group, _)| group), observed, options);
        Self { records, observed, options, groups, not_clusters, overlaps, stale_directories }
    }

    /// Returns the record indexes of the archives in cold storage whose series has a newer one outside of it.
    pub(crate) fn older_cold_archives(&self) -> BTreeSet<usize> {
        let groups = self.groups.iter().map(|(group, _)| group);
        let continued = groups.filter(|group| group.records().last().is_some_and(|(_, newest)| !newest.is_cold));
        continued.flat_map(Group::records).filter(|(_, record)| record.is_cold).map(|(index, _)| index).collect()
    }

    /// Checks one job of a cluster's part.
    pub(crate) fn check_part(
        &self,
        group: &Group<'_>,
        context: PartContext<'_>,
        details: &dyn Details,
    ) -> Option<Series> {
        self.check(group, Role::Part(context), details)
    }

    fn check(&self, group: &Group<'_>, role: Role<'_>, details: &dyn Details) -> Option<Series> {
        checks::check_series(group, role, self.records, self.observed, &self.stale_directories, self.options, details)
    }

    /// Returns the record indexes of the archives that no cluster uses: those that the user has declared to be
    /// something else, those that a job is still writing to follow an earlier archive, and links to other archives.
    pub(crate) fn outside_clusters(&self) -> BTreeSet<usize> {
        let later_files = self.groups.iter().flat_map(|(group, _)| group.members.iter().skip(1));
        let unfinished = later_files.filter(|member| member.file.is_being_written(self.options.restore_time));
        let is_link = |index: &usize| self.observed.links.contains(self.records[*index].path());
        let links = self.aliases().into_keys().filter(is_link);
        unfinished
            .filter_map(|member| member.file.index())
            .chain(self.not_clusters.iter().copied())
            .chain(links)
            .collect()
    }

    pub(crate) fn log(&self) {
        if tracing::enabled!(Level::DEBUG) {
            for (group, _) in &self.groups {
                group.log(&self.options.grouping);
            }
        }
    }

    /// Checks each series that is not just the backups of a cluster. `has_cluster` says whether the audit has found
    /// one.
    pub(crate) fn audit(&self, has_cluster: bool, details: &dyn Details) -> SeriesAudit {
        let options = self.options;
        let mut audit = SeriesAudit { warnings: self.unused_statements(), ..SeriesAudit::default() };
        let mut own_groups = Vec::new();
        let is_cluster_certain = self.groups.iter().any(|(_, sign)| matches!(sign, Some(ClusterSign::Proof(_))));
        let aliases = self.aliases();
        for (group, sign) in &self.groups {
            if !self.is_selected(group) {
                audit.unselected.extend(group.records().map(|(index, _)| index));
                continue;
            }
            let is_in_cluster = |(index, record): (usize, &ArchiveRecord)| self.is_in_cluster(index, record);
            if !is_cluster_certain && group.records().any(is_in_cluster) {
                audit.guessed_clusters.push(group.name.clone());
            }
            let has_overlap = group.table.is_some_and(|table| self.overlaps.contains_key(&*table.name));
            if has_overlap || !self.has_own_backups(group, sign.filter(|_| has_cluster)) {
                continue;
            }
            let is_alias = group.records().any(|(index, _)| aliases.contains_key(&index));
            if !is_alias {
                own_groups.push(group);
            }
            match self.why_left_out(group).or(is_alias.then_some("it is a link to another archive, or a copy of it")) {
                Some(reason) => {
                    debug!("the series {} is left out: {reason}", group.series_name());
                    audit.left_out.push((group.name.clone(), reason));
                }
                None => match self.check(group, Role::Ordinary(*sign), details) {
                    Some(series) if group.is_unread && series.verdict == Readiness::Ready => {
                        let failures = series.findings().filter(|finding| *finding.code == code::AUDIT_OLDER_DAMAGED);
                        audit.warnings.extend(failures.map(|finding| finding.message.clone()));
                        audit.left_out.push((
                            series.name,
                            "veritar cannot read its format; its age and size are within the limits",
                        ));
                    }
                    series => audit.listed.extend(series),
                },
            }
        }
        audit.listed.extend(self.unusable_tables(&audit.listed));
        audit.listed.sort_by(|first, second| first.name.cmp(&second.name));
        self.compare_series(&mut audit.listed, details);
        self.add_advice(&mut audit.listed);
        for series in &audit.listed {
            backup::log_history(&series.backups);
        }
        if options.series.wants_drafts {
            audit.drafts = self.drafts(&own_groups);
        }
        steps::coordinate(&mut audit.listed, self.records);
        audit.listed.sort_by_key(|series| !self.is_counted(series, has_cluster));
        audit.counted = audit.listed.partition_point(|series| self.is_counted(series, has_cluster));

        self.add_leftovers(&mut audit, aliases);
        self.add_unknown_names(&mut audit);
        audit.unknown_items = lost_files::never_seen(&options.items.watched, self.records.len(), details);
        audit
    }

    fn is_selected(&self, group: &Group<'_>) -> bool {
        let selected = &self.options.series.selected;
        selected.is_empty() || selected.iter().any(|name| group.is_meant_by(name))
    }

    /// Next to a cluster, a lone archive only counts if it is damaged. A restore of a cluster needs no other series.
    fn is_counted(&self, series: &Series, has_cluster: bool) -> bool {
        let options = self.options;
        let is_requested = options.series.counts_all || !options.series.selected.is_empty();
        if is_requested || !(has_cluster || options.requires_cluster()) {
            return true;
        }
        let is_damaged = series.newest().is_some_and(|newest| matches!(newest.condition, Condition::Failed(_)));
        let is_of_job =
            series.backups.len() > 1 || series.age_limit.is_some_and(|limit| limit.origin == AgeOrigin::Schedule);
        let has_receipt = series.newest().is_some_and(|newest| newest.sequence.is_some());
        let needs_watching = (is_of_job || has_receipt || is_damaged) && !options.accepts_any_age();
        options.clusters.is_empty() && (series.table.is_some() || needs_watching)
    }

    /// Adds the files that belong to no series, and the archives that pass without rules.
    fn add_leftovers(&self, audit: &mut SeriesAudit, aliases: BTreeMap<usize, usize>) {
        let files = self.groups.iter().flat_map(|(group, _)| &group.members).map(|member| member.file);
        let in_series: BTreeSet<&str> =
            files.filter(|file| file.record().is_none()).map(grouping::File::path).collect();
        let skipped = self.observed.skipped.iter().map(|file| &file.path);
        audit.other_files = skipped.filter(|path| !in_series.contains(path.as_str())).cloned().collect();

        let passed =
            audit.counted().iter().flat_map(|series| series.backups.iter().filter(|own| series.has_passed(own)));
        audit.accepted = passed.filter_map(|backup| backup.record).collect();
        for (alias, original) in aliases {
            if audit.accepted.contains(&original) {
                audit.accepted.insert(alias);
            }
        }
    }

    fn add_unknown_names(&self, audit: &mut SeriesAudit) {
        let options = self.options;
        let is_unknown = |name: &&String| !self.groups.iter().any(|(group, _)| group.is_meant_by(name));
        let is_unlisted = |name: &&String| audit.listed.iter().all(|series| series.name != **name);
        audit.unknown_selections =
            options.series.selected.iter().filter(is_unknown).filter(is_unlisted).cloned().collect();

        let names = options.series.ignored.iter().chain(&options.series.not_clusters);
        let has_no_table = |name: &&String| options.grouping.tables.iter().all(|table| table.name != **name);
        audit.unknown_names = names.filter(is_unknown).filter(has_no_table).cloned().collect();
        let is_unused = |name: &&String| !self.groups.iter().any(|(group, _)| group.matches(name));
        audit.unknown_names.extend(options.series.incremental.iter().filter(is_unused).cloned());
        let is_no_archive = |name: &&String| self.records.iter().all(|record| record.file_name() != *name);
        audit.unknown_full = options.series.full.iter().filter(is_unused).filter(is_no_archive).cloned().collect();
    }

    /// Returns the record index of each link or copy that is no series of its own, with that of its original.
    fn aliases(&self) -> BTreeMap<usize, usize> {
        let audited = self.groups.iter().map(|(group, _)| group).filter(|group| self.why_left_out(group).is_none());
        copies::aliases(&audited.collect::<Vec<_>>(), &self.observed.links)
    }

    fn is_in_cluster(&self, index: usize, record: &ArchiveRecord) -> bool {
        record.part().is_some() && !self.not_clusters.contains(&index)
    }

    /// Whether a series has files that the audit of the clusters does not cover. `sign` shows that the series belongs
    /// to a cluster that was found. That cluster then also stands for its deleted and rejected files.
    fn has_own_backups(&self, group: &Group<'_>, sign: Option<ClusterSign>) -> bool {
        let is_in_cluster = |(index, record): &(usize, &ArchiveRecord)| self.is_in_cluster(*index, record);
        match sign {
            None => true,
            // The cluster reports the files with other content as failed backups of the part.
            Some(ClusterSign::Proof(_)) if group.records().any(|record| is_in_cluster(&record)) => false,
            Some(_) => {
                let mut own = group.records().filter(|record| !is_in_cluster(record));
                own.any(|(_, record)| !record.is_deleted && record.unverified.is_none())
            }
        }
    }

    fn why_left_out(&self, group: &Group<'_>) -> Option<&'static str> {
        let records = || group.records().map(|(_, record)| record);
        if group.is_ignored_by_table() {
            return Some("its table has `ignore = true`");
        }
        if group.is_named_in(&self.options.series.ignored) {
            return Some("left out with --ignore-series");
        }
        if self.options.ignored.iter().any(|name| records().any(|record| record.is_of(name))) {
            return Some("left out with --ignore-cluster");
        }
        let mut existing = records().filter(|record| !record.is_deleted).peekable();
        let is_ended = |record: &ArchiveRecord| record.receipt.as_ref().is_some_and(|receipt| receipt.ended);
        let has_ended = match existing.peek() {
            Some(_) => existing.all(is_ended),
            None => group.members.iter().all(|member| self.observed.ended.contains(member.file.path())),
        };
        has_ended.then_some("it was ended with `series --end`")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_in_cold_storage_is_no_read_error() {
        let record = ArchiveRecord { verdict: Overall::Error, is_cold: true, ..ArchiveRecord::default() };
        assert_eq!(SeriesAudit::default().verdict_of(0, &record), Overall::Inconclusive);
    }
}
