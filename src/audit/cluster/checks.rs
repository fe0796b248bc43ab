//! Builds the backup set of a cluster from the checked series of its parts, and checks that the parts fit together.
//!
//! A *backup set* has one archive for each *part* of the cluster: Swarm, its management layer UCP, the metadata of the
//! registry DTR, and its images.
//!
//! A *record* is the JSON report on a verified archive. Archives are referred to by the index of their record.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, Code, Severity};
use veritar_core::known::capture;
use veritar_core::{Finding, Location, escaped_short, human_duration};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{BackupTime, TimeSource};

use super::archives::{check_rehearsal, last_rehearsed, name, repeat_findings};
use super::clusters::Cluster;
use super::copies::{AllCopies, prefer_intact_copies};
use super::findings::SetFindings;
use super::images;
use super::parts::{CheckedPart, PartChecker, SpareRole};
use super::points::{cutoff, restore_points};
use super::restore::{Fit, RestoreChoice, choose_restore, is_other_cluster};
use super::selection::Candidates;
use super::spares::report_series;
use crate::acceptance::Acceptances;
use crate::alarms::is_alarming_in_audit;
use crate::cluster::BackupSet;
use crate::details::Details;
use crate::options::AuditOptions;
use crate::part::{Part, PartStatus};
use crate::points::{may_hide_point, no_point};
use crate::readiness::readiness_of;
use crate::run_warnings::run_warnings;
use crate::series::{AllSeries, PartJob};

/// No time zone is further from UTC than this.
const MAX_ZONE_OFFSET: SignedDuration = SignedDuration::from_hours(14);

/// Checks each of the `clusters`, whose archives are among `all_series`.
pub(crate) fn check_clusters(
    clusters: &[Cluster],
    all_series: &AllSeries<'_>,
    records: &[ArchiveRecord],
    options: &AuditOptions,
    details: &dyn Details,
) -> Vec<BackupSet> {
    let mut positions = BTreeMap::new();
    for (position, cluster) in clusters.iter().enumerate() {
        positions.extend(cluster.archives.iter().map(|index| (*index, position)));
    }
    let mut jobs = vec![BTreeMap::new(); clusters.len()];
    for ((position, kind), of_part) in all_series.jobs_of_parts(&positions) {
        jobs[position].insert(kind, of_part);
    }

    let checker = PartChecker { all_series, records, options, details };
    clusters.iter().zip(jobs).map(|(cluster, jobs)| check_cluster(cluster, jobs, &checker)).collect()
}

/// Selects the newest backup set of a cluster, checks it, and determines what to restore.
fn check_cluster(
    cluster: &Cluster,
    mut jobs: BTreeMap<PartKind, Vec<PartJob<'_>>>,
    checker: &PartChecker<'_>,
) -> BackupSet {
    let PartChecker { records, options, details, .. } = *checker;
    let history = oldest_first(&cluster.archives, &jobs, records);
    let kinds = cluster.expected_parts(records, options);
    let copies = AllCopies::new(&cluster.archives, records);
    jobs.retain(|kind, _| kinds.contains(kind));
    for of_part in jobs.values_mut() {
        for job in of_part.iter_mut() {
            copies.remove_damaged(job);
            prefer_intact_copies(job);
        }
        of_part.retain(|job| !job.group.members.is_empty());
    }

    let checked = checker.check(jobs, &kinds);
    let candidates = Candidates::new(records, &checked, &kinds, options);
    let mut fit = Fit::new(records, options, details);
    let points = restore_points(&candidates, &mut fit, options);
    let asked_point = options.before.and(points.last()).map(|point| candidates.parts_of(&point.archives));
    let parts = asked_point.clone().unwrap_or_else(|| candidates.newest_set());
    let rehearsed = last_rehearsed(records, &cluster.archives);

    let mut checks = SetChecks { records, parts: &parts, checked: &checked, options, findings: SetFindings::default() };
    for part in &parts {
        checks.check_part(part, &candidates, &history, &rehearsed);
    }
    checks.findings.add(copies.findings(&parts, records), options);
    checks.check_same_cluster();
    checks.check_order();
    checks.check_replica();
    checks.report_interlock();
    checks.refuse_vendor_check();
    checks.findings.add(images::check(&parts, records, options, details), options);

    let RestoreChoice { earlier, to_restore } = match options.before {
        Some(_) => RestoreChoice { earlier: None, to_restore: asked_point.clone().unwrap_or_default() },
        None => choose_restore(&parts, &candidates, &mut fit),
    };
    checks.repeat_run_warnings(parts.iter().chain(&to_restore).chain(earlier.iter().flatten()));
    if let (Some(before), None) = (options.before, &asked_point) {
        checks.report_no_point(before, &history);
    }
    let SetFindings { all: findings, alarms } = checks.findings.without_staleness_beside_faults();

    BackupSet {
        verdict: readiness_of(&findings, options.fail_on_warning),
        cluster: cluster.id.clone(),
        cutoff: options.before.map(|before| cutoff(asked_point.as_deref(), &checked, before)).unwrap_or_default(),
        lacks_asked_point: options.before.is_some() && asked_point.is_none(),
        points,
        parts,
        findings,
        alarms,
        earlier,
        to_restore,
        avoided: checked.iter().flat_map(|part| &part.leading.doubtful).copied().collect(),
        newest_failures: checked.iter().filter_map(CheckedPart::newest_failure).collect(),
        rehearsed,
        history,
        scheduled_parts: checked.iter().filter(|part| part.leading.age_limit.is_some()).count(),
        repeated: options.series.repeated.clone(),
    }
}

/// Sorts `archives` by their times in the series of `jobs`.
fn oldest_first(
    archives: &[usize],
    jobs: &BTreeMap<PartKind, Vec<PartJob<'_>>>,
    records: &[ArchiveRecord],
) -> Vec<usize> {
    let members = jobs.values().flatten().flat_map(|job| &job.group.members);
    let times: BTreeMap<usize, _> =
        members.filter_map(|member| Some((member.file.index()?, member.start()?))).collect();
    let mut archives = archives.to_vec();
    archives.sort_by_cached_key(|index| {
        let record = records.get(*index)?;
        let time = record.taken().map(|taken| times.get(index).copied().unwrap_or(taken));
        // Of several files of one run, one that passes stands for the run.
        Some((time, record.receipt.as_ref().map(|receipt| receipt.sequence), record.verdict == Overall::Pass))
    });
    archives
}

/// Collects the findings about one backup set.
struct SetChecks<'a> {
    records: &'a [ArchiveRecord],
    parts: &'a [Part],
    checked: &'a [CheckedPart],
    options: &'a AuditOptions,
    findings: SetFindings,
}

impl<'a> SetChecks<'a> {
    fn add(&mut self, code: &'static Code, message: String) {
        self.findings.add([finding(code, message)], self.options);
    }

    fn record(&self, part: &Part) -> Option<&'a ArchiveRecord> {
        self.records.get(part.archive?)
    }

    fn checked(&self, kind: PartKind) -> Option<&'a CheckedPart> {
        self.checked.iter().find(|checked| checked.kind == kind)
    }

    /// Returns the options with the severities in the table of a part.
    fn options_for(&self, kind: PartKind) -> Cow<'a, AuditOptions> {
        self.options.for_series(self.checked(kind).and_then(|checked| checked.leading.table.as_ref()))
    }

    /// Reports on one part. `history` has the cluster's archives, oldest first, and `rehearsed` has the ones that were
    /// rehearsed last.
    fn check_part(&mut self, part: &Part, candidates: &Candidates<'_>, history: &[usize], rehearsed: &[usize]) {
        let options = &self.options_for(part.kind);
        match self.record(part) {
            Some(record) => {
                self.findings.add(describe_status(part, record, candidates.newest_stated()), options);
                self.findings.add(repeat_findings(part.kind, record, self.records), options);
            }
            None => self.findings.add([self.describe_absence(part.kind, history)], options),
        }
        if let Some(checked) = self.checked(part.kind) {
            report_series(checked, part, self.options, &mut self.findings);
        }

        // The newest archive of each series may be needed one day, even if the set has another.
        for record in self.unselected(part) {
            let mut warnings = repeat_findings(part.kind, record, self.records);
            warnings.retain(|warning| is_alarming_in_audit(warning, &options.lowered));
            warnings.retain(|warning| self.findings.all.iter().all(|known| known.message != warning.message));
            self.findings.add(warnings, options);
        }
        self.findings.add(self.check_version(part), options);
        self.findings.add(check_rehearsal(part, rehearsed, self.records, options), options);
    }

    /// Returns the newest archive of each series of a part, if it passes and the set does not have it.
    fn unselected(&self, part: &Part) -> Vec<&'a ArchiveRecord> {
        let Some(checked) = self.checked(part.kind) else { return Vec::new() };
        let spares = checked.spares.iter().filter(|spare| spare.standing != SpareRole::Retired);
        let series = spares.map(|spare| &spare.series).chain([&checked.leading]);
        let newest = series.filter_map(|series| series.newest()).filter(|newest| newest.passes());
        let others = newest.filter_map(|newest| newest.record).filter(|index| Some(*index) != part.archive);
        others.filter_map(|index| self.records.get(index)).collect()
    }

    fn describe_absence(&self, kind: PartKind, history: &[usize]) -> Finding {
        let mut message = format!("{}: no archive found", kind.title());
        let mut newest_first = history.iter().rev().filter_map(|index| self.records.get(*index));
        if let Some(last) = newest_first.find(|record| record.part() == Some(kind) && record.is_comparable())
            && let Some(time) = last.taken()
        {
            message += &format!("; the last one, {}, was taken on {}", name(last), time.strftime("%Y-%m-%d"));
        }
        finding(&code::AUDIT_PART_MISSING, message)
            .with_why(why_needed(kind))
            .about(veritar_core::Subject::Part(kind.as_str()))
    }

    /// Repeats the warnings in the receipts of the `offered` archives, and in those of the newest ones.
    fn repeat_run_warnings<'p>(&mut self, offered: impl Iterator<Item = &'p Part>) {
        let offered: BTreeSet<usize> = offered.filter_map(|part| part.archive).collect();
        let mut archives: Vec<&ArchiveRecord> = offered.iter().filter_map(|index| self.records.get(*index)).collect();
        archives.extend(self.parts.iter().flat_map(|part| self.unselected(part)));
        for record in archives {
            let options = record.part().map_or(Cow::Borrowed(self.options), |kind| self.options_for(kind));
            let mut warnings = run_warnings(record, self.records, &Acceptances::of_part(record, &options));
            warnings.retain(|warning| self.findings.all.iter().all(|known| known.message != warning.message));
            self.findings.add(warnings, &options);
        }
    }

    /// Replaces the findings about the newest set, which is of no use for a restore to the time `before`.
    fn report_no_point(&mut self, before: Timestamp, history: &[usize]) {
        let existing = || history.iter().filter_map(|index| self.records.get(*index)).filter(|own| !own.is_deleted);
        let is_undecided = existing().any(|record| {
            matches!(record.verdict, Overall::Inconclusive | Overall::Error) && record.taken() < Some(before)
        });
        let mut all = std::mem::take(&mut self.findings.all);
        all.retain(|finding| is_undecided && may_hide_point(finding));
        if all.is_empty() {
            all.push(no_point(before, existing().find_map(ArchiveRecord::taken)));
        }
        self.findings = SetFindings { all, alarms: BTreeSet::new() };
    }

    fn refuse_vendor_check(&mut self) {
        let Some(check) = &self.options.vendor_check else { return };
        let message = format!("the vendor's check ({check}) cannot make a cluster ready");
        let fix = format!("Run the audit without `--rules {check}`.");
        self.findings.push(finding(&code::RULES_ONLY_VENDOR_CHECK, message).with_fix(fix), false);
    }

    /// Checks that all archives of the set that state a cluster come from the same one.
    fn check_same_cluster(&mut self) {
        let states_cluster = |record: &&ArchiveRecord| record.cluster().is_some();
        let known: Vec<_> = self.parts.iter().filter_map(|part| self.record(part)).filter(states_cluster).collect();
        let Some((first, others)) = known.split_first() else { return };
        for other in others.iter().filter(|other| is_other_cluster(first, other)) {
            let id = |record: &ArchiveRecord| escaped_short(record.cluster().unwrap_or_default().as_bytes());
            let message = format!(
                "{} comes from cluster {}, but {} comes from cluster {}",
                name(first),
                id(first),
                name(other),
                id(other)
            );
            self.add(&code::AUDIT_OTHER_CLUSTER, message);
        }
    }

    /// Compares the version of a backup with the target version. UCP and DTR restore only backups of the same major and
    /// minor version, and Swarm needs the same engine version.
    fn check_version(&self, part: &Part) -> Option<Finding> {
        let record = self.record(part)?;
        let wanted = self.options.target_versions.iter().find(|(kind, _)| *kind == part.kind).map(|(_, wanted)| wanted);
        let version = record.version();
        let title = part.kind.title();
        let needs_version = match part.kind {
            PartKind::Images => false,
            // A Swarm directory does not usually state a version, which matters only if a target version is given.
            PartKind::Swarm => wanted.is_some(),
            PartKind::Ucp | PartKind::Dtr => true,
        };

        match (version, wanted) {
            (Some(version), Some(wanted)) if !can_restore(wanted, version) => {
                let message = format!(
                    "{title}: {} was written by {}, not {wanted}",
                    name(record),
                    escaped_short(version.as_bytes())
                );
                Some(finding(&code::AUDIT_WRONG_VERSION, message))
            }
            // Nothing inside a locked or damaged archive could be read.
            (None, _) if part.status == PartStatus::Undecided || part.status == PartStatus::Damaged => None,
            (None, _) if needs_version => Some(finding(
                &code::AUDIT_VERSION_UNKNOWN,
                format!("{title}: {} does not state its version", name(record)),
            )),
            _ => None,
        }
    }

    /// Checks that the parts were backed up in the order of [`PartKind`]. The images may come at any time: the manual
    /// backs them up before the metadata, and [`images::check`] finds out whether that has lost an image.
    fn check_order(&mut self) {
        let is_awaited = |part: &Part| self.checked(part.kind).is_some_and(|checked| checked.is_awaited);
        let is_current = |part: &&Part| part.status != PartStatus::Stale && !is_awaited(part);
        let current = self.parts.iter().filter(|part| part.kind != PartKind::Images).filter(is_current);
        let taken: Vec<(&Part, BackupTime)> =
            current.filter_map(|part| Some((part, self.record(part)?.stated_time()?))).collect();
        let has_zone = |time: &BackupTime| time.source == TimeSource::Stated;
        for [(part, time), (next_part, next_time)] in taken.array_windows() {
            // Two times without a zone are taken to be in the same one.
            let tolerance = if has_zone(time) == has_zone(next_time) { SignedDuration::ZERO } else { MAX_ZONE_OFFSET };
            if time.start.duration_since(next_time.end) > tolerance {
                let message = format!(
                    "{} was backed up {} after {}",
                    part.kind.title(),
                    human_duration(time.start.duration_since(next_time.start).as_secs()),
                    next_part.kind.title()
                );
                self.add(&code::AUDIT_WRONG_ORDER, message);
            }
        }
    }

    fn report_interlock(&mut self) {
        let configs = |part| self.record(part)?.facts.as_ref()?.interlock_configs.as_ref();
        if let Some(names) = self.parts.iter().find_map(configs).filter(|names| !names.is_empty()) {
            self.add(&code::AUDIT_INTERLOCK, format!("{}: {}", code::AUDIT_INTERLOCK.title, names.join(", ")));
        }
    }

    /// Checks that the DTR metadata and the images come from the same replica, which is one of the servers of DTR.
    fn check_replica(&mut self) {
        let replica = |kind| {
            let part = self.parts.iter().find(|part| part.kind == kind)?;
            self.record(part)?.captured(capture::REPLICA)
        };
        if let (Some(metadata), Some(images)) = (replica(PartKind::Dtr), replica(PartKind::Images))
            && metadata != images
        {
            let message = format!(
                "the metadata comes from replica {}, but the images come from replica {}",
                escaped_short(metadata.as_bytes()),
                escaped_short(images.as_bytes())
            );
            self.add(&code::AUDIT_OTHER_REPLICA, message);
        }
    }
}

/// Explains what is lost if a part has no backup.
fn why_needed(kind: PartKind) -> &'static str {
    match kind {
        PartKind::Swarm => "Without a Swarm backup, services, networks, secrets and configs are lost.",
        PartKind::Ucp => "Without a UCP backup, users and access control are lost.",
        PartKind::Dtr => "Without a backup of the DTR metadata, the names of all images are lost.",
        PartKind::Images => "Without a backup of the images, all images in the registry are lost.",
    }
}

/// Reports a part that is much older than the `newest` archive, or that has failed without stating an error.
fn describe_status(part: &Part, record: &ArchiveRecord, newest: Option<&ArchiveRecord>) -> Option<Finding> {
    let subject = format!("{}: {}", part.kind.title(), name(record));
    let states_error = record.error.is_some() || record.findings.iter().any(|own| own.severity == Severity::Error);
    match part.status {
        PartStatus::Stale => {
            let older = match (newest.and_then(ArchiveRecord::taken), record.taken()) {
                (Some(newest), Some(taken)) => human_duration(newest.duration_since(taken).as_secs()),
                _ => "an unknown time".to_owned(),
            };
            let newest = newest.map(|newest| format!(", {}", name(newest))).unwrap_or_default();
            Some(finding(&code::AUDIT_PART_STALE, format!("{subject} is {older} older than the newest part{newest}")))
        }
        PartStatus::Damaged | PartStatus::Undecided if !states_error => {
            Some(finding(&code::AUDIT_PART_DAMAGED, format!("{subject} does not pass")))
        }
        PartStatus::Present | PartStatus::Missing | PartStatus::Damaged | PartStatus::Undecided => None,
    }
}

fn finding(code: &'static Code, message: String) -> Finding {
    Finding::new(code, Location::whole(), message)
}

/// Whether the version `target` is the release that has `written` a backup, or a later patch release of it.
fn can_restore(target: &str, written: &str) -> bool {
    let patch = |version: &str| {
        version.split('.').nth(2)?.split(|letter: char| !letter.is_ascii_digit()).next()?.parse::<u32>().ok()
    };
    let is_same_series = target.split('.').take(2).eq(written.split('.').take(2));
    is_same_series && patch(target).zip(patch(written)).is_none_or(|(target, written)| target >= written)
}
