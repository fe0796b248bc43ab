//! Judges the archives that were selected for one cluster.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_backup::CLOCK_TOLERANCE;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, Location, escaped_short, human_duration};
use veritar_verify::document::{ArchiveRecord, Overall, Unverified};

use crate::assessment::{AuditOptions, BackupSet, Part, PartKind, PartStatus, Readiness};
use crate::clusters::Cluster;
use crate::history::History;
use crate::record::{AuditedArchive as _, StatedTime};
use crate::selection::{self, Candidates};
use crate::{images, registries, restore};

/// With these errors, parts that passed alone do not fit together.
const MISFITS: [&Code; 4] = [
    &code::AUDIT_OTHER_CLUSTER,
    &code::AUDIT_IMAGES_INCOMPLETE,
    &code::AUDIT_BLOBS_CHANGED,
    &code::AUDIT_IMAGES_DELETED,
];

/// Findings of each severity that are repeated for an archive. Its own report has all of them.
pub(crate) const MAX_REPEATED: usize = 5;

pub(crate) fn judge(records: &[ArchiveRecord], cluster: &Cluster, options: &AuditOptions) -> BackupSet {
    let candidates = Candidates::new(records, &cluster.archives, options);
    let kinds = expected_parts(records, cluster, options);
    let parts = candidates.newest_set(&kinds);
    let times = selection::times(records, &cluster.archives, options.restore_time);
    let history = History::new(records, &cluster.archives, &times);
    let rehearsed = last_rehearsed(records, &cluster.archives);
    let mut checks = SetChecks { history: &history, records, parts: &parts, options, findings: Vec::new() };
    for part in &parts {
        checks.check_status(part);
        for failure in candidates.newer_failures(part) {
            let (failed, selected) = (name(failure), checks.name_of(part));
            let failed = if failed == selected { escaped_short(failure.source.as_bytes()) } else { failed };
            let (code, state) = match failure.verdict.as_str() {
                "fail" => (&code::AUDIT_NEWER_DAMAGED, "does not pass"),
                _ => (&code::AUDIT_NEWER_UNDECIDED, "could not be judged"),
            };
            checks.add(code, format!("{failed} is newer than {selected}, but {state}"));
        }
        checks.repeat_findings(part);
        checks.check_age(part);
        checks.check_version(part);
        if let Some(message) = history.shrinkage(part) {
            checks.add(&code::AUDIT_SHRUNK, message);
        }
        checks.check_rehearsal(part, &rehearsed);
    }
    checks.check_cluster();
    checks.check_order();
    checks.check_replica();
    checks.findings.extend(images::check(&parts, records, options));
    let apply =
        |finding: Finding| if finding.code.area() == "audit" { options.severities.apply(finding) } else { finding };
    let findings: Vec<Finding> = checks.findings.into_iter().map(apply).collect();
    let verdict = Readiness::of(&findings, options.fail_on_warning);
    let is_misfit = |finding: &Finding| finding.severity == Severity::Error && MISFITS.contains(&finding.code);
    let fits = !findings.iter().any(is_misfit);
    let is_whole = parts.iter().all(|part| part.status == PartStatus::Present);
    let earlier = if fits && is_whole { None } else { candidates.earlier_set(&kinds) };
    let earlier = earlier.filter(|parts| of_one_cluster(parts.clone(), records).len() == parts.len());
    // Backups that are only too old, or have warnings, are still the best ones. One part that is missing does not send the others back in time.
    let mut to_restore = match &earlier {
        _ if fits && is_whole => parts.clone(),
        Some(earlier) if !fits => earlier.clone(),
        _ => candidates.whatever_passed(&kinds),
    };
    if !fits {
        to_restore = of_one_cluster(to_restore, records);
    }
    let mut archives = cluster.archives.clone();
    archives.sort_by_cached_key(|index| times.get(index).copied());
    BackupSet {
        verdict,
        cluster: cluster.id.clone(),
        parts,
        findings,
        earlier,
        to_restore,
        rehearsed,
        history: archives,
    }
}

/// The parts without those of another cluster than the first: no steps may mix two.
fn of_one_cluster(mut parts: Vec<Part>, records: &[ArchiveRecord]) -> Vec<Part> {
    let record = |part: &Part| records.get(part.archive?);
    let first = parts.iter().filter_map(record).find(|record| record.cluster().is_some());
    parts.retain(|part| !first.zip(record(part)).is_some_and(|(first, other)| is_other_cluster(first, other)));
    parts
}

/// The archive of each part that was rehearsed last, except for the metadata of DTR, which is rehearsed with the images. A rehearsal of an
/// earlier backup counts, too: it shows whether these backups can be restored, and how long that takes.
fn last_rehearsed(records: &[ArchiveRecord], archives: &[usize]) -> Vec<usize> {
    let started = |index: &usize| Some(records.get(*index)?.rehearsed.as_ref()?.started);
    let last = |kind| {
        let of_part = |index: &&usize| records.get(**index).and_then(ArchiveRecord::part) == Some(kind);
        archives.iter().filter(of_part).filter(|index| started(index).is_some()).max_by_key(|index| started(index))
    };
    PartKind::ALL.into_iter().filter(|kind| *kind != PartKind::Dtr).filter_map(last).copied().collect()
}

/// The parts that the cluster must have. UCP runs on Swarm, DTR on UCP, and DTR needs its metadata and images. A registry of Docker alone
/// needs nothing else.
fn expected_parts(records: &[ArchiveRecord], cluster: &Cluster, options: &AuditOptions) -> Vec<PartKind> {
    if cluster.is_registry {
        return vec![PartKind::Images];
    }
    if !options.parts.is_empty() {
        return PartKind::ALL.into_iter().filter(|kind| options.parts.contains(kind)).collect();
    }
    // Deleted archives count: a part does not become optional because its backups are gone.
    let archives = || cluster.archives.iter().filter_map(|index| records.get(*index));
    let known: BTreeSet<PartKind> = archives().filter_map(ArchiveRecord::part).collect();
    // Neither MKE 4 nor MSR 4 needs another part.
    if archives().any(restore::is_successor) {
        return known.into_iter().collect();
    }
    let has_dtr = archives().any(registries::is_of_dtr);
    let has_plain_registry = known.contains(&PartKind::Images)
        && !has_dtr
        && !known.contains(&PartKind::Ucp)
        && !known.contains(&PartKind::Dtr);
    if has_plain_registry {
        return known.into_iter().collect();
    }
    let last = known.last().copied();
    let last = if last == Some(PartKind::Dtr) { Some(PartKind::Images) } else { last };
    PartKind::ALL.into_iter().filter(|kind| Some(*kind) <= last).collect()
}

/// UCP uses the identifier and the certificate authority of its Swarm. One of them is enough: a restored Swarm has a new identifier.
fn is_other_cluster(one: &ArchiveRecord, other: &ArchiveRecord) -> bool {
    let authority = |record: &ArchiveRecord| record.captured("cluster_ca").map(str::to_owned);
    let has_other_id = one.cluster().zip(other.cluster()).is_some_and(|(one, other)| one != other);
    has_other_id && (authority(one).is_none() || authority(one) != authority(other))
}

struct SetChecks<'a> {
    history: &'a History<'a>,
    records: &'a [ArchiveRecord],
    parts: &'a [Part],
    options: &'a AuditOptions,
    findings: Vec<Finding>,
}

impl<'a> SetChecks<'a> {
    fn add(&mut self, code: &'static Code, message: String) {
        self.findings.push(Finding::new(code, Location::whole(), message));
    }

    fn record(&self, part: &Part) -> Option<&'a ArchiveRecord> {
        self.records.get(part.archive?)
    }

    fn name_of(&self, part: &Part) -> String {
        self.record(part).map_or_else(String::new, name)
    }

    fn check_status(&mut self, part: &Part) {
        let title = part.kind.title();
        let Some(record) = self.record(part) else {
            let last = self.history.last(part.kind).and_then(|last| Some((name(last), last.taken()?)));
            let last = last.map_or_else(String::new, |(name, time)| {
                format!("; the last one, {name}, was taken on {}", time.strftime("%Y-%m-%d"))
            });
            return self.add(&code::AUDIT_PART_MISSING, format!("{title}: no archive found{last}"));
        };
        let name = name(record);
        match part.status {
            PartStatus::Present | PartStatus::Missing => {}
            PartStatus::Stale => {
                let newest =
                    self.parts.iter().filter_map(|part| Some(self.record(part)?.stated_time()?.earliest)).max();
                let older = newest
                    .zip(record.taken())
                    .map(|(newest, taken)| human_duration(newest.duration_since(taken).as_secs()));
                let older = older.unwrap_or_else(|| "an unknown time".to_owned());
                self.add(&code::AUDIT_PART_STALE, format!("{title}: {name} is {older} older than the newest part"));
            }
            PartStatus::Damaged | PartStatus::Undecided if record.error.is_none() && !has_errors(record) => {
                self.add(&code::AUDIT_PART_DAMAGED, format!("{title}: {name} does not pass"));
            }
            PartStatus::Damaged | PartStatus::Undecided => {}
        }
    }

    /// Repeats the errors and warnings of the archive.
    fn repeat_findings(&mut self, part: &Part) {
        let Some(record) = self.record(part) else { return };
        let (title, name) = (part.kind.title(), name(record));
        if let Some(error) = &record.error {
            self.add(&code::AUDIT_PART_UNREADABLE, format!("{title}: {error}"));
            if let Some(finding) = self.findings.last_mut().filter(|_| record.unverified == Some(Unverified::Missing)) {
                finding.fix = Some(
                    "verify the archives first: run the same command without --merge, or on each machine with --partition N/M instead; if \
                     such a run has not ended, add --wait TIME"
                        .to_owned(),
                );
            }
        }
        for severity in [Severity::Error, Severity::Warning] {
            let findings = record.findings.iter().filter(|finding| finding.severity == severity);
            for finding in findings.take(MAX_REPEATED) {
                // A newer veritar may have codes that this one does not know.
                let code = code::find(&finding.code).unwrap_or(&code::AUDIT_PART_DAMAGED);
                let mut repeated =
                    Finding::new(code, Location::whole(), format!("{title}: {name}: {}", finding.message));
                repeated.severity = severity;
                repeated.why = Some(finding.why.to_string()).filter(|why| !why.is_empty());
                repeated.fix = Some(finding.help.to_string()).filter(|help| !help.is_empty());
                self.findings.push(repeated);
            }
        }
    }

    fn check_cluster(&mut self) {
        let states_cluster = |record: &&ArchiveRecord| record.cluster().is_some();
        let known: Vec<_> = self.parts.iter().filter_map(|part| self.record(part)).filter(states_cluster).collect();
        let Some((first, others)) = known.split_first() else { return };
        for other in others.iter().filter(|other| is_other_cluster(first, other)) {
            let id = |record: &ArchiveRecord| escaped_short(record.cluster().unwrap_or_default().as_bytes());
            let message =
                format!("{} comes from cluster {}, {} from cluster {}", name(first), id(first), name(other), id(other));
            self.add(&code::AUDIT_OTHER_CLUSTER, message);
        }
    }

    fn check_age(&mut self, part: &Part) {
        let Some(record) = self.record(part) else { return };
        let Some(taken) = record.taken() else {
            return self
                .add(&code::AUDIT_TIME_UNKNOWN, format!("{}: no time found for {}", part.kind.title(), name(record)));
        };
        if taken > self.options.restore_time.saturating_add(CLOCK_TOLERANCE).unwrap_or(Timestamp::MAX) {
            let message = format!("{}: {} is dated in the future", part.kind.title(), name(record));
            // A wrong date must not pass for a new backup.
            let is_limited = self.options.max_age.is_some();
            self.add(if is_limited { &code::AUDIT_TOO_OLD } else { &code::AUDIT_TIME_UNKNOWN }, message);
            if let Some(finding) = self.findings.last_mut() {
                finding.why =
                    Some("its age is unknown: a clock was wrong when it was made, or is wrong here".to_owned());
                finding.fix = Some("check the clocks of this machine and of the one that made it".to_owned());
            }
        }
        let latest = record.stated_time().map_or(taken, |time| time.latest);
        let age = self.options.restore_time.duration_since(latest);
        if self.options.max_age.is_some_and(|max_age| age > max_age) {
            let message = format!("{}: {} is {} old", part.kind.title(), name(record), human_duration(age.as_secs()));
            self.add(&code::AUDIT_TOO_OLD, message);
        }
    }

    /// UCP and DTR restore only backups of the same major and minor version, Swarm those of the same engine.
    fn check_version(&mut self, part: &Part) {
        let Some(record) = self.record(part) else { return };
        let wanted = self.options.target_versions.iter().find(|(kind, _)| *kind == part.kind).map(|(_, wanted)| wanted);
        let version = record.version();
        let title = part.kind.title();
        match (version, wanted) {
            (Some(version), Some(wanted)) if major_minor(version) != major_minor(wanted) => {
                let message = format!(
                    "{title}: {} was written by {}, not {wanted}",
                    name(record),
                    escaped_short(version.as_bytes())
                );
                self.add(&code::AUDIT_WRONG_VERSION, message);
            }
            // Images do not depend on the version, and a Swarm directory does not state it.
            // Nothing inside a locked or damaged archive could be read.
            (None, _) if part.status == PartStatus::Undecided || part.status == PartStatus::Damaged => {}
            (None, wanted) if part.kind != PartKind::Images && (wanted.is_some() || part.kind != PartKind::Swarm) => {
                self.add(&code::AUDIT_VERSION_UNKNOWN, format!("{title}: {} does not state its version", name(record)));
            }
            _ => {}
        }
    }

    fn check_rehearsal(&mut self, part: &Part, rehearsed: &[usize]) {
        let title = part.kind.title();
        let of_part = |index: &&usize| self.records.get(**index).and_then(ArchiveRecord::part) == Some(part.kind);
        let last = rehearsed.iter().find(of_part);
        let Some((record, rehearsal)) = last.and_then(|index| {
            let record = self.records.get(*index)?;
            Some((record, record.rehearsed.as_ref()?))
        }) else {
            if self.options.max_rehearsal_age.is_some() && part.archive.is_some() && part.kind != PartKind::Dtr {
                self.add(&code::AUDIT_NOT_REHEARSED, format!("{title}: no backup was restored in a rehearsal"));
            }
            return;
        };
        let age = self.options.restore_time.duration_since(rehearsal.started);
        if rehearsal.verdict != Overall::Pass {
            let date = rehearsal.started.strftime("%Y-%m-%d");
            let message = format!("{title}: the rehearsal of {} on {date} failed", name(record));
            let mut finding = Finding::new(&code::AUDIT_REHEARSAL_FAILED, Location::whole(), message);
            if part.archive.as_ref() != last {
                finding.severity = Severity::Warning;
                finding.why = Some("the backup that would be restored now may have the same defect".to_owned());
            }
            self.findings.push(finding);
        } else if self.options.max_rehearsal_age.is_some_and(|max_age| age > max_age) {
            let message = format!("{title}: the last rehearsal was {} ago", human_duration(age.as_secs()));
            self.add(&code::AUDIT_REHEARSAL_OLD, message);
        }
    }

    fn check_order(&mut self) {
        let current = || self.parts.iter().filter(|part| part.status != PartStatus::Stale);
        let taken: Vec<(&Part, StatedTime)> =
            current().filter_map(|part| Some((part, self.record(part)?.stated_time()?))).collect();
        for [(before, earlier), (after, later)] in taken.array_windows() {
            if earlier.earliest > later.latest && earlier.has_zone == later.has_zone {
                let message = format!(
                    "{} was backed up {} after {}",
                    before.kind.title(),
                    human_duration(earlier.earliest.duration_since(later.earliest).as_secs()),
                    after.kind.title()
                );
                self.add(&code::AUDIT_WRONG_ORDER, message);
            }
        }
    }

    fn check_replica(&mut self) {
        let replica = |kind| {
            let part = self.parts.iter().find(|part| part.kind == kind)?;
            self.record(part)?.captured("replica")
        };
        if let (Some(metadata), Some(images)) = (replica(PartKind::Dtr), replica(PartKind::Images))
            && metadata != images
        {
            let message = format!(
                "metadata of replica {}, images of replica {}",
                escaped_short(metadata.as_bytes()),
                escaped_short(images.as_bytes())
            );
            self.add(&code::AUDIT_OTHER_REPLICA, message);
        }
    }
}

fn has_errors(record: &ArchiveRecord) -> bool {
    record.findings.iter().any(|finding| finding.severity == Severity::Error)
}

fn name(record: &ArchiveRecord) -> String {
    escaped_short(record.file_name().as_bytes())
}

fn major_minor(version: &str) -> Vec<&str> {
    version.split('.').take(2).collect()
}
