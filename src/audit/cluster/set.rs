//! Defines a backup set, which has one archive for each part of a cluster.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_core::code::{self, Severity};
use veritar_core::known::recorded;
use veritar_core::{CertificateTime, Finding, escaped_short};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_steps::{ClusterRestore, RestoreTarget, Step, UserOptions, flaws, rescue};

use crate::part::Part;
use crate::points::{Cutoff, RestorePoint, end_of_set};
use crate::readiness::Readiness;
use crate::record::{RestoreLoss, describe_flaws, offer_flawed};

/// The maximum number of hosts, and of directories, that a report names for a cluster.
const MAX_NAMED: usize = 3;

/// The backups that a cluster would be restored from.
#[derive(Debug)]
pub struct BackupSet {
    /// Whether the cluster can be restored from this set.
    pub verdict: Readiness,
    /// The cluster's identifier, if an archive states it.
    pub cluster: Option<String>,
    /// The expected parts, including missing ones, in restore order.
    pub parts: Vec<Part>,
    /// The findings about the set, such as a missing part.
    pub findings: Vec<Finding>,
    /// The positions in `findings` of the warnings that a quiet audit prints.
    pub(super) alarms: BTreeSet<usize>,
    /// The newest earlier set in which every part passed. It is looked for only if `parts` cannot be restored together.
    pub earlier: Option<Vec<Part>>,
    /// The best archives to restore after a disaster, whether or not the set is ready. These are `parts` if all of them
    /// passed and fit together. Otherwise they are the `earlier` set or the best archive of each part, which may be
    /// flawed.
    pub to_restore: Vec<Part>,
    /// The restore points, oldest first.
    pub(crate) points: Vec<RestorePoint>,
    /// Whether the audit is about a time before which there is no point.
    pub lacks_asked_point: bool,
    /// The backups after the last point, if the audit is about an earlier time.
    pub(crate) cutoff: Cutoff,
    /// The record indexes of the intact archives that a restore avoids, such as those that have shrunk.
    pub(super) avoided: BTreeSet<usize>,
    /// The newest backup of each part whose leading series ends with a failure. `parts` may have an earlier one.
    pub(crate) newest_failures: Vec<Part>,
    /// The record index of the most recently rehearsed archive of each part that has been rehearsed.
    pub rehearsed: Vec<usize>,
    /// The record indexes of all archives of the cluster, including deleted ones, oldest first.
    pub history: Vec<usize>,
    /// The number of parts whose age was checked, against a limit or against their schedule.
    pub(crate) scheduled_parts: usize,
    /// The options with which the archives were verified.
    pub(super) repeated: UserOptions,
}

impl BackupSet {
    /// Whether a quiet audit prints the set even if it is ready.
    pub(crate) fn has_alarm(&self) -> bool {
        !self.alarms.is_empty()
    }

    pub(crate) fn alarms(&self) -> impl Iterator<Item = &Finding> {
        self.alarms.iter().filter_map(|position| self.findings.get(*position))
    }

    /// Returns the findings of one severity, the most serious first.
    pub(crate) fn findings_of(&self, severity: Severity) -> impl Iterator<Item = &Finding> {
        let mut findings: Vec<&Finding> = self.findings.iter().filter(|finding| finding.severity == severity).collect();
        findings.sort_by_key(|finding| finding.precedence());
        findings.into_iter()
    }

    pub(crate) fn has_all_parts(&self) -> bool {
        self.parts.iter().filter(|part| part.archive.is_some()).count() == PartKind::ALL.len()
    }

    /// Returns the times of the oldest and the newest archive in the set.
    pub fn period(&self, records: &[ArchiveRecord]) -> (Option<Timestamp>, Option<Timestamp>) {
        let taken = || self.parts.iter().filter_map(|part| records.get(part.archive?)?.taken());
        (taken().min(), taken().max())
    }

    /// Returns the time after which a certificate prevents the restore of [`Self::to_restore`].
    pub fn restorable_until(&self, records: &[ArchiveRecord]) -> Option<CertificateTime> {
        end_of_set(self.to_restore.iter().filter_map(|part| part.archive), records)
    }

    /// Returns the steps that restore this set if it is ready, and otherwise those for the `earlier` set. The list is
    /// empty if that set is needed but does not exist.
    pub fn steps(&self, records: &[ArchiveRecord]) -> Vec<Step> {
        let parts = if self.verdict == Readiness::Ready { Some(&self.parts) } else { self.earlier.as_ref() };
        parts.map(|parts| self.restore_of(parts, records, &RestoreTarget::default()).steps()).unwrap_or_default()
    }

    /// Returns the steps that restore as much of the cluster as possible. [`Self::losses`] says what they cannot
    /// restore. The list is empty if no archive can be restored.
    pub fn lossy_steps(&self, records: &[ArchiveRecord]) -> Vec<Step> {
        self.restore(records, &RestoreTarget::default()).steps()
    }

    /// Prepares the restore of [`Self::to_restore`].
    pub fn restore<'a>(&'a self, records: &'a [ArchiveRecord], target: &'a RestoreTarget) -> ClusterRestore<'a> {
        self.restore_of(&self.to_restore, records, target)
    }

    fn restore_of<'a>(
        &'a self,
        parts: &[Part],
        records: &'a [ArchiveRecord],
        target: &'a RestoreTarget,
    ) -> ClusterRestore<'a> {
        let archives: Vec<&ArchiveRecord> = parts.iter().filter_map(|part| records.get(part.archive?)).collect();
        ClusterRestore::new(&archives, target, &self.repeated)
    }

    /// Describes the data that a restore would lose. The list is empty if the set is ready and no newer backup has
    /// failed.
    pub fn losses(&self, records: &[ArchiveRecord]) -> Vec<String> {
        if self.lacks_asked_point {
            return Vec::new();
        }
        self.parts.iter().filter_map(|part| self.loss(part, records)).collect()
    }

    /// Describes the data of one part that a restore would lose.
    fn loss(&self, part: &Part, records: &[ArchiveRecord]) -> Option<String> {
        let title = part.kind.title();
        let restored = self.to_restore.iter().find(|restored| restored.kind == part.kind).and_then(|part| part.archive);
        let failure_note = self.describe_newest_failure(part.kind, restored, records);
        if self.verdict == Readiness::Ready && failure_note.is_none() {
            return None;
        }

        let record = restored.and_then(|index| records.get(index));
        let lost = match record.map(ArchiveRecord::taken) {
            None => self.loss_without_archive(part.kind, records),
            Some(None) => "all changes since the backup, whose time is unknown".to_owned(),
            Some(Some(taken)) => format!("all changes after {}", taken.strftime("%Y-%m-%d %H:%M UTC")),
        };
        let remarks = record.and_then(describe_flaws).into_iter().chain(failure_note).collect();
        Some(format!("{title}: {}", RestoreLoss { lost, remarks }))
    }

    /// Describes the loss of a part that the steps do not restore.
    fn loss_without_archive(&self, kind: PartKind, records: &[ArchiveRecord]) -> String {
        let archives = self.history.iter().rev().filter_map(|index| records.get(*index));
        let archives: Vec<&ArchiveRecord> =
            archives.filter(|record| record.part() == Some(kind) && !record.is_deleted).collect();
        let name = |record: &ArchiveRecord| escaped_short(record.file_name().as_bytes());
        let has_passed =
            |record: &ArchiveRecord| record.verdict == Overall::Pass && !record.has_problem(&code::SOURCE_REJECTED);
        let is_unchecked = |record: &ArchiveRecord| matches!(record.verdict, Overall::Inconclusive | Overall::Error);
        // A restorable archive is only left out if it comes from another cluster.
        if let Some(other) = archives.iter().find(|record| has_passed(record) || flaws(record).is_some()) {
            format!("everything, because {} comes from another cluster", name(other))
        } else if let Some(unchecked) = archives.iter().find(|record| is_unchecked(record)) {
            format!("unknown, because {} could not be checked", name(unchecked))
        } else if let Some(rescue) = archives.iter().find_map(|record| rescue(record, &self.repeated)) {
            format!("what cannot be saved by hand, because no backup passes; {rescue}")
        } else if archives.is_empty() {
            "everything, because there is no backup".to_owned()
        } else {
            "everything, because no backup has any data".to_owned()
        }
    }

    /// Returns a clause that explains why the newest archive of a part cannot be used. Returns `None` if that archive
    /// passed, or if it is the one that will be `restored`.
    fn describe_newest_failure(
        &self,
        kind: PartKind,
        restored: Option<usize>,
        records: &[ArchiveRecord],
    ) -> Option<String> {
        let is_existing_backup = |record: &ArchiveRecord| record.part() == Some(kind) && !record.is_deleted;
        // The history is sorted oldest first.
        let index = *self.history.iter().rfind(|index| records.get(**index).is_some_and(is_existing_backup))?;
        let newest = records.get(index)?;
        if Some(index) == restored {
            return None;
        }
        if newest.verdict == Overall::Pass {
            return self.avoided.contains(&index).then(|| {
                format!("The newest backup, {}, is intact, but is not used because of its error", newest.source)
            });
        }

        if let Some(offer) = offer_flawed(newest) {
            return Some(offer);
        }
        let reason = newest.failure().unwrap_or_else(|| "it does not pass".to_owned());
        Some(format!("The newest backup, {}, cannot be used: {reason}", newest.source))
    }

    /// Describes where the archives come from, in the form "of HOSTS in DIRECTORIES".
    pub fn origin(&self, records: &[ArchiveRecord]) -> String {
        self.origin_with(records, |_| "in")
    }

    /// Like [`Self::origin`], but calls the directories by that word, because their names can be any word.
    pub(crate) fn explicit_origin(&self, records: &[ArchiveRecord]) -> String {
        self.origin_with(records, |count| if count == 1 { "in the directory" } else { "in the directories" })
    }

    /// `introduction` returns the words that precede a given number of directories.
    fn origin_with(&self, records: &[ArchiveRecord], introduction: fn(usize) -> &'static str) -> String {
        let archives =
            || self.history.iter().filter_map(|index| records.get(*index)).filter(|record| !record.is_deleted);
        let hosts: BTreeSet<&str> = archives().filter_map(|record| record.recorded(recorded::HOST)).collect();
        let directories: BTreeSet<&str> =
            archives().map(ArchiveRecord::directory).filter(|directory| !directory.is_empty()).collect();
        let list = |names: &BTreeSet<&str>| {
            let shown: Vec<String> = names.iter().take(MAX_NAMED).map(|name| escaped_short(name.as_bytes())).collect();
            let more = names.len().saturating_sub(MAX_NAMED);
            if more > 0 { format!("{} and {more} more", shown.join(", ")) } else { shown.join(", ") }
        };

        let mut phrases = Vec::new();
        if !hosts.is_empty() {
            phrases.push(format!("of {}", list(&hosts)));
        }
        if !directories.is_empty() {
            phrases.push(format!("{} {}", introduction(directories.len()), list(&directories)));
        }
        phrases.join(" ")
    }
}
