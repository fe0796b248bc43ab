//! Selects the backup set of one cluster, and checks whether the cluster can be restored from it.
//!
//! A *backup set* has one archive for each *part* of the cluster: Swarm, its management layer UCP, the metadata of the
//! registry DTR, and its images. A *rehearsal* is a trial restore by `veritar rehearse`.
//!
//! A *record* is the JSON report on a verified archive. Archives are referred to by the index of their record.

use std::collections::BTreeSet;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Area, Finding, Location, escaped_short, human_duration};
use veritar_history::cluster::{AuditedArchive as _, PartKind, registry_origin};
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_history::{BackupTime, TimeSource};

use super::clusters::Cluster;
use super::copies::AllCopies;
use super::expectations::Expectations;
use super::history::ClusterHistory;
use super::images;
use super::misfits::Misfit;
use super::older::older_failures;
use super::selection::{self, Candidates};
use crate::acceptance::Acceptances;
use crate::cluster::BackupSet;
use crate::losses::Censuses;
use crate::older::{is_about_older_backup, most_serious};
use crate::options::AuditOptions;
use crate::part::{Part, PartStatus};
use crate::readiness::{Readiness, is_repeated, repeated};
use crate::run_warnings::run_warnings;

/// Errors with these codes mean that parts which passed individually do not fit together.
const MISMATCH_CODES: [&Code; 4] = [
    &code::AUDIT_OTHER_CLUSTER,
    &code::AUDIT_IMAGES_INCOMPLETE,
    &code::AUDIT_BLOBS_CHANGED,
    &code::AUDIT_IMAGES_DELETED,
];

/// Selects the newest backup set of a cluster, checks it, and determines what to restore.
pub(crate) fn check_cluster(
    records: &[ArchiveRecord],
    cluster: &Cluster,
    misfits: &[Misfit<'_>],
    options: &AuditOptions,
    censuses: Censuses<'_>,
) -> BackupSet {
    let copies = AllCopies::new(&cluster.archives, records);
    let candidates = Candidates::new(records, &copies.without_damaged(&cluster.archives), options);
    let kinds = expected_parts(records, cluster, options);
    let parts = candidates.newest_set(&kinds);
    let times = selection::times(records, &cluster.archives, options.restore_time);
    let history = ClusterHistory::new(records, &cluster.archives, &times);
    let rehearsed = last_rehearsed(records, &cluster.archives);
    let mut archives = cluster.archives.clone();
    // Of several files of one run, one that passes stands for the run.
    let in_run = |record: &ArchiveRecord| {
        (record.receipt.as_ref().map(|receipt| receipt.sequence), record.verdict == Overall::Pass)
    };
    archives.sort_by_cached_key(|index| (times.get(index).copied(), records.get(*index).map(in_run)));

    let mut checks = SetChecks { history: &history, records, parts: &parts, options, findings: Vec::new() };
    let expectations = Expectations { records, parts: &parts, options };
    let mut scheduled_parts = 0;
    for part in &parts {
        let schedule = selection::schedule(part.kind, records, &times, options.restore_time);
        scheduled_parts += usize::from(schedule.is_some());
        checks.check_status(part, candidates.newest_stated(&kinds));
        checks.report_newer_failures(part, &candidates);
        checks.repeat_findings(part);
        checks.findings.extend(expectations.check(part, schedule.as_ref(), &candidates));
        checks.check_version(part);
        if let Some(message) = history.shrinkage(part) {
            checks.add(&code::AUDIT_SHRUNK, message);
        }
        checks.findings.extend(history.losses(part, censuses, &options.items));
        checks.check_rehearsal(part, &rehearsed);
    }
    let own_misfits = misfits.iter().rev().filter(|misfit| times.contains_key(&misfit.last_backup));
    let of_misfits = own_misfits.filter_map(|misfit| misfit.finding(&parts, records));
    let (mut older, newer): (Vec<Finding>, Vec<Finding>) =
        of_misfits.chain(copies.findings(&parts, records)).partition(is_about_older_backup);
    older.extend(older_failures(&archives, &parts, &candidates, records));
    checks.findings.extend(newer.into_iter().chain(most_serious(older)));
    checks.check_same_cluster();
    checks.check_order();
    checks.check_replica();
    checks.report_interlock();
    checks.findings.extend(images::check(&parts, records, options));

    // The user's overrides apply only to the audit's own findings. Those that were copied from an archive keep the
    // severity that its verification gave them.
    let override_severity = |finding: Finding| {
        if Area::of(finding.code).is_about_several_backups() { options.severities.apply(finding) } else { finding }
    };
    let mut findings: Vec<Finding> = checks.findings.into_iter().map(override_severity).collect();
    let RestoreChoice { earlier, to_restore } = choose_restore(&parts, &findings, &candidates, &kinds, records);

    let offered_parts = parts.iter().chain(&to_restore).chain(earlier.iter().flatten());
    let offered: BTreeSet<usize> = offered_parts.filter_map(|part| part.archive).collect();
    let warnings = |part| run_warnings(part, records, &Acceptances::of_part(part, options));
    findings.extend(offered.iter().filter_map(|index| records.get(*index)).flat_map(warnings).map(override_severity));
    let verdict = Readiness::of(&findings, options.fail_on_warning);

    BackupSet {
        verdict,
        cluster: cluster.id.clone(),
        parts,
        findings,
        earlier,
        to_restore,
        rehearsed,
        history: archives,
        scheduled_parts,
        repeated: options.series.repeated.clone(),
    }
}

/// The values for [`BackupSet::earlier`] and [`BackupSet::to_restore`].
struct RestoreChoice {
    earlier: Option<Vec<Part>>,
    to_restore: Vec<Part>,
}

/// Chooses the archives to restore. If the newest set, `parts`, cannot be restored, it falls back to older archives.
fn choose_restore(
    parts: &[Part],
    findings: &[Finding],
    candidates: &Candidates<'_>,
    kinds: &[PartKind],
    records: &[ArchiveRecord],
) -> RestoreChoice {
    let is_mismatch = |finding: &Finding| finding.severity == Severity::Error && MISMATCH_CODES.contains(&finding.code);
    let fit_together = !findings.iter().any(is_mismatch);
    let all_passed = parts.iter().all(|part| part.status == PartStatus::Present);
    if fit_together && all_passed {
        // Even if these backups are too old or have warnings, there are no better ones.
        return RestoreChoice { earlier: None, to_restore: parts.to_vec() };
    }

    // A set comes from one cluster if `keep_first_cluster` removes nothing from it.
    let is_from_one_cluster = |set: &Vec<Part>| keep_first_cluster(set.clone(), records).len() == set.len();
    let earlier = candidates.earlier_set(kinds).filter(is_from_one_cluster);
    let to_restore = if fit_together {
        // One missing or damaged part is no reason to restore older backups of the other parts.
        candidates.newest_restorable(kinds)
    } else {
        let fallback = earlier.clone().unwrap_or_else(|| candidates.newest_restorable(kinds));
        keep_first_cluster(fallback, records)
    };
    RestoreChoice { earlier, to_restore }
}

/// Keeps only the parts of one cluster, because a restore must never mix clusters. The first archive that states its
/// cluster decides which one is kept.
fn keep_first_cluster(mut parts: Vec<Part>, records: &[ArchiveRecord]) -> Vec<Part> {
    let record = |part: &Part| records.get(part.archive?);
    let first = parts.iter().filter_map(record).find(|record| record.cluster().is_some());
    if let Some(first) = first {
        parts.retain(|part| record(part).is_none_or(|other| !is_other_cluster(first, other)));
    }
    parts
}

/// Returns the most recently rehearsed archive of each part. The DTR metadata is left out, because it is rehearsed
/// together with the images.
///
/// A rehearsal of an older backup also counts, because it shows whether such backups can be restored and how long that
/// takes.
fn last_rehearsed(records: &[ArchiveRecord], archives: &[usize]) -> Vec<usize> {
    let started = |index: &usize| Some(records.get(*index)?.rehearsed.as_ref()?.started);
    let last = |kind| {
        let of_part = |index: &&usize| records.get(**index).and_then(ArchiveRecord::part) == Some(kind);
        archives.iter().filter(of_part).filter(|index| started(index).is_some()).max_by_key(|index| started(index))
    };
    PartKind::ALL.into_iter().filter(|kind| *kind != PartKind::Dtr).filter_map(last).copied().collect()
}

/// Returns the parts that the cluster must have.
///
/// Each part implies those it depends on: UCP runs on Swarm, DTR runs on UCP, and DTR needs both its metadata and its
/// images. A plain Docker registry depends on nothing else.
fn expected_parts(records: &[ArchiveRecord], cluster: &Cluster, options: &AuditOptions) -> Vec<PartKind> {
    if cluster.is_registry {
        return vec![PartKind::Images];
    }
    if !options.parts.is_empty() {
        return PartKind::ALL.into_iter().filter(|kind| options.parts.contains(kind)).collect();
    }

    // Deleted archives count: a part does not become optional because its backups are gone.
    let archives = || cluster.archives.iter().filter_map(|index| records.get(*index));
    let mut known: BTreeSet<PartKind> = archives().filter_map(ArchiveRecord::part).collect();
    // MKE 4 and MSR 4, the successors of UCP and DTR, are each restored from a single backup.
    if archives().any(veritar_steps::is_successor) {
        return known.into_iter().collect();
    }
    // MSR 3 has its own users, so it can be restored into any cluster.
    if archives().any(registry_origin::belongs_to_msr_3) {
        known.extend([PartKind::Dtr, PartKind::Images]);
        if known.contains(&PartKind::Ucp) {
            known.insert(PartKind::Swarm);
        }
        return known.into_iter().collect();
    }
    let has_dtr_images = archives().any(registry_origin::belongs_to_dtr);
    let has_ucp_or_dtr = has_dtr_images || known.contains(&PartKind::Ucp) || known.contains(&PartKind::Dtr);
    let has_plain_registry = known.contains(&PartKind::Images) && !has_ucp_or_dtr;
    if has_plain_registry {
        return known.into_iter().collect();
    }

    // `PartKind` is ordered by dependency, so all parts up to the last known one are required.
    let last_required = match known.last() {
        None => return Vec::new(),
        // The DTR metadata also needs the images, which come after it.
        Some(PartKind::Dtr) => PartKind::Images,
        Some(kind) => *kind,
    };
    PartKind::ALL.into_iter().filter(|kind| *kind <= last_required).collect()
}

/// Returns whether two archives come from different clusters.
///
/// Different identifiers do not prove that, because UCP can have one of its own. Archives with the same
/// certificate authority therefore count as one cluster.
fn is_other_cluster(first: &ArchiveRecord, other: &ArchiveRecord) -> bool {
    let has_other_id = first.cluster().zip(other.cluster()).is_some_and(|(first, other)| first != other);
    let authority = first.captured("cluster_ca");
    let has_same_authority = authority.is_some() && authority == other.captured("cluster_ca");
    has_other_id && !has_same_authority
}

/// Collects the findings about one backup set.
struct SetChecks<'a> {
    history: &'a ClusterHistory<'a>,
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

    /// Reports a part that is missing, is much older than the `newest` archive, or failed without stating an error.
    fn check_status(&mut self, part: &Part, newest: Option<&ArchiveRecord>) {
        let title = part.kind.title();
        let Some(record) = self.record(part) else {
            let note = if let Some(last) = self.history.last(part.kind)
                && let Some(time) = last.taken()
            {
                format!("; the last one, {}, was taken on {}", name(last), time.strftime("%Y-%m-%d"))
            } else {
                String::new()
            };
            let message = format!("{title}: no archive found{note}");
            let mut finding = Finding::new(&code::AUDIT_PART_MISSING, Location::whole(), message);
            finding.why = Some(why_needed(part.kind).to_owned());
            return self.findings.push(finding);
        };
        let name = name(record);
        match part.status {
            PartStatus::Present | PartStatus::Missing => {}
            PartStatus::Stale => {
                let older = match (newest.and_then(ArchiveRecord::taken), record.taken()) {
                    (Some(newest), Some(taken)) => human_duration(newest.duration_since(taken).as_secs()),
                    _ => "an unknown time".to_owned(),
                };
                let newest = newest.map(|newest| format!(", {}", self::name(newest))).unwrap_or_default();
                let message = format!("{title}: {name} is {older} older than the newest part{newest}");
                self.add(&code::AUDIT_PART_STALE, message);
            }
            PartStatus::Damaged | PartStatus::Undecided if record.error.is_none() && !has_errors(record) => {
                self.add(&code::AUDIT_PART_DAMAGED, format!("{title}: {name} does not pass"));
            }
            // `repeat_findings` reports the archive's own errors.
            PartStatus::Damaged | PartStatus::Undecided => {}
        }
    }

    /// Reports archives of a part that are newer than the selected one but did not pass.
    fn report_newer_failures(&mut self, part: &Part, candidates: &Candidates<'_>) {
        for failure in candidates.newer_failures(part) {
            if self.record(part).is_some_and(|selected| is_encrypted_copy(failure, selected)) {
                continue;
            }
            let selected = self.name_of(part);
            let mut failed = name(failure);
            if failed == selected {
                // The file names are equal, so only the full path identifies the archive.
                failed = escaped_short(failure.source.as_bytes());
            }
            let (code, state) = match failure.verdict {
                Overall::Fail => (&code::AUDIT_NEWER_DAMAGED, "does not pass"),
                _ => (&code::AUDIT_NEWER_UNDECIDED, "could not be checked"),
            };
            self.add(code, format!("{failed} is newer than {selected}, but {state}"));
        }
    }

    /// Copies the errors and warnings of the part's archive into the findings of the set.
    fn repeat_findings(&mut self, part: &Part) {
        let Some(record) = self.record(part) else { return };
        let (title, name) = (part.kind.title(), name(record));
        if let Some(error) = &record.error {
            self.add(&code::AUDIT_PART_UNREADABLE, format!("{title}: {error}"));
            if record.unverified == Some(Unverified::Missing)
                && let Some(finding) = self.findings.last_mut()
            {
                finding.fix = Some(
                    "Verify the archives first. Run the same command without --merge, or replace --merge with \
                     --partition N/M on each machine. If such a run is still in progress, add --merge-timeout DURATION."
                        .to_owned(),
                );
            }
        }

        let first_repeated = self.findings.len();
        for severity in [Severity::Error, Severity::Warning] {
            let findings = record.problems().filter(|finding| finding.severity == severity);
            let subject = format!("{title}: {name}");
            let mut codes = BTreeSet::new();
            let shown = findings.enumerate().filter(|(count, finding)| is_repeated(finding, *count, &mut codes));
            self.findings.extend(shown.map(|(_, finding)| repeated(finding, &subject)));
        }

        if let Some(copy) = self.records.iter().find(|other| is_encrypted_copy(other, record)) {
            let is_about_encryption = |finding: &&mut Finding| {
                *finding.code == code::RULE_NOT_ENCRYPTED && finding.severity == Severity::Warning
            };
            for finding in self.findings.iter_mut().skip(first_repeated).filter(is_about_encryption) {
                finding.severity = Severity::Info;
                finding.fix =
                    Some(format!("Verify the encrypted copy, {}, and then delete this file.", self::name(copy)));
            }
        }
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
    fn check_version(&mut self, part: &Part) {
        let Some(record) = self.record(part) else { return };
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
                self.add(&code::AUDIT_WRONG_VERSION, message);
            }
            // Nothing inside a locked or damaged archive could be read.
            (None, _) if part.status == PartStatus::Undecided || part.status == PartStatus::Damaged => {}
            (None, _) if needs_version => {
                self.add(&code::AUDIT_VERSION_UNKNOWN, format!("{title}: {} does not state its version", name(record)));
            }
            _ => {}
        }
    }

    /// Checks that the last rehearsal of a part passed and is recent. `rehearsed` comes from [`last_rehearsed`].
    fn check_rehearsal(&mut self, part: &Part, rehearsed: &[usize]) {
        let title = part.kind.title();
        let of_part = |index: &&usize| self.records.get(**index).and_then(ArchiveRecord::part) == Some(part.kind);
        let rehearsed_archive = rehearsed.iter().find(of_part);
        let record = rehearsed_archive.and_then(|index| self.records.get(*index));
        let rehearsal = record.and_then(|record| record.rehearsed.as_ref());
        let (Some(record), Some(rehearsal)) = (record, rehearsal) else {
            // The DTR metadata has no rehearsal of its own, because it is rehearsed together with the images.
            let can_be_rehearsed = part.archive.is_some() && part.kind != PartKind::Dtr;
            if can_be_rehearsed && self.options.max_rehearsal_age.is_some() {
                self.add(&code::AUDIT_NOT_REHEARSED, format!("{title}: no backup was restored in a rehearsal"));
            }
            return;
        };

        let age = self.options.restore_time.duration_since(rehearsal.started);
        if rehearsal.verdict != Overall::Pass {
            let date = rehearsal.started.strftime("%Y-%m-%d");
            let message = format!("{title}: the rehearsal of {} on {date} failed", name(record));
            let mut finding = Finding::new(&code::AUDIT_REHEARSAL_FAILED, Location::whole(), message);
            // The failure is only a warning if the rehearsal used another backup than the one in this set.
            if part.archive.as_ref() != rehearsed_archive {
                finding.severity = Severity::Warning;
                finding.why = Some("The backup that would be restored now may have the same defect.".to_owned());
            }
            self.findings.push(finding);
        } else if self.options.max_rehearsal_age.is_some_and(|max_age| age > max_age) {
            let message = format!("{title}: the last rehearsal was {} ago", human_duration(age.as_secs()));
            self.add(&code::AUDIT_REHEARSAL_OLD, message);
        }
    }

    /// Checks that the parts were backed up in the order of [`PartKind`]. The images may come at any time: the manual
    /// backs them up before the metadata, and [`images::check`] finds out whether that has lost an image.
    fn check_order(&mut self) {
        let current =
            || self.parts.iter().filter(|part| part.status != PartStatus::Stale && part.kind != PartKind::Images);
        let taken: Vec<(&Part, BackupTime)> =
            current().filter_map(|part| Some((part, self.record(part)?.stated_time()?))).collect();
        let has_zone = |time: &BackupTime| time.source == TimeSource::Stated;
        for [(part, time), (next_part, next_time)] in taken.array_windows() {
            // A time without a zone cannot be compared with one that has a zone.
            if time.start > next_time.end && has_zone(time) == has_zone(next_time) {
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
            self.record(part)?.captured("replica")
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

/// Whether `copy` is what `gpg --symmetric` writes next to `original`, and is not known to be damaged. The manual of
/// DTR encrypts its backups in this way.
fn is_encrypted_copy(copy: &ArchiveRecord, original: &ArchiveRecord) -> bool {
    let is_named_so = matches!(copy.source.strip_prefix(&original.source), Some(".gpg" | ".asc"));
    is_named_so && !copy.is_deleted && matches!(copy.verdict, Overall::Pass | Overall::Inconclusive)
}

fn has_errors(record: &ArchiveRecord) -> bool {
    record.findings.iter().any(|finding| finding.severity == Severity::Error)
}

pub(super) fn name(record: &ArchiveRecord) -> String {
    escaped_short(record.file_name().as_bytes())
}

/// Whether the version `target` is the release that has `written` a backup, or a later patch release of it.
fn can_restore(target: &str, written: &str) -> bool {
    let patch = |version: &str| {
        version.split('.').nth(2)?.split(|letter: char| !letter.is_ascii_digit()).next()?.parse::<u32>().ok()
    };
    let is_same_series = target.split('.').take(2).eq(written.split('.').take(2));
    is_same_series && patch(target).zip(patch(written)).is_none_or(|(target, written)| target >= written)
}
