//! Defines a backup set, which has one archive for each part of a cluster.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_core::code::Severity;
use veritar_core::{Finding, escaped_short};
use veritar_history::document::{ArchiveRecord, Overall};

use crate::alarms::is_alarming_in_cluster;
use crate::options::AuditOptions;
use crate::part::{Part, PartKind, PartStatus};
use crate::readiness::Readiness;
use crate::record::AuditedArchive as _;
use crate::restore::{ClusterRestore, PlannedRestoreStep, RestoreTarget};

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
    /// The newest earlier set in which every part passed. It is looked for only if `parts` cannot be restored together.
    pub earlier: Option<Vec<Part>>,
    /// The best archives to restore after a disaster, whether or not the set is ready. These are `parts` if all of them
    /// passed and fit together. Otherwise they are the `earlier` set or the newest passing archive of each part.
    pub to_restore: Vec<Part>,
    /// The record index of the most recently rehearsed archive of each part that has been rehearsed.
    pub rehearsed: Vec<usize>,
    /// The record indexes of all archives of the cluster, including deleted ones, oldest first.
    pub history: Vec<usize>,
    /// Whether each part was backed up on several days, so that its age could be checked without a limit.
    pub has_schedules: bool,
}

impl BackupSet {
    /// Whether a quiet audit prints the set even if it is ready.
    pub(crate) fn has_alarm(&self, options: &AuditOptions) -> bool {
        self.findings.iter().any(|finding| is_alarming_in_cluster(finding, &options.lowered))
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

    /// Returns the steps that restore this set if it is ready, and otherwise those for the `earlier` set. The list is
    /// empty if that set is needed but does not exist.
    pub fn steps(&self, records: &[ArchiveRecord]) -> Vec<PlannedRestoreStep> {
        let parts = if self.verdict == Readiness::Ready { Some(&self.parts) } else { self.earlier.as_ref() };
        parts.map(|parts| ClusterRestore::new(parts, records, &RestoreTarget::default()).steps()).unwrap_or_default()
    }

    /// Returns the steps that restore as much of the cluster as possible. [`Self::losses`] says what they cannot
    /// restore. The list is empty if no archive passed.
    pub fn lossy_steps(&self, records: &[ArchiveRecord]) -> Vec<PlannedRestoreStep> {
        ClusterRestore::new(&self.to_restore, records, &RestoreTarget::default()).steps()
    }

    /// Describes the data that a restore would lose. The list is empty if the set is ready and no newer backup has
    /// failed.
    pub fn losses(&self, records: &[ArchiveRecord]) -> Vec<String> {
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

        let failure_note = failure_note.unwrap_or_default();
        let Some(record) = restored.and_then(|index| records.get(index)) else {
            // A passing archive is only left out of a restore if it comes from another cluster.
            let reason = match self.newest_passing(part.kind, records) {
                Some(other) => format!("{} comes from another cluster", escaped_short(other.file_name().as_bytes())),
                None if part.status == PartStatus::Missing => "there is no backup".to_owned(),
                None => "no backup passes".to_owned(),
            };
            return Some(format!("{title}: everything, because {reason}{failure_note}"));
        };
        Some(match record.taken() {
            None => format!("{title}: all changes since the backup, whose time is unknown{failure_note}"),
            Some(taken) => {
                format!("{title}: all changes after {}{failure_note}", taken.strftime("%Y-%m-%d %H:%M UTC"))
            }
        })
    }

    /// Returns the newest archive of a part that still exists and has passed.
    fn newest_passing<'a>(&self, kind: PartKind, records: &'a [ArchiveRecord]) -> Option<&'a ArchiveRecord> {
        let mut archives = self.history.iter().filter_map(|index| records.get(*index));
        archives.rfind(|record| record.part() == Some(kind) && !record.is_deleted && record.verdict == Overall::Pass)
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
        if Some(index) == restored || newest.verdict == Overall::Pass {
            return None;
        }

        let reason = newest.failure().unwrap_or_else(|| "it does not pass".to_owned());
        Some(format!("; the newest backup, {}, cannot be used: {reason}", newest.source))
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
        let hosts: BTreeSet<&str> = archives().filter_map(|record| record.recorded("host")).collect();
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
