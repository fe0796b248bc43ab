//! Has the ways in which the series of a cluster's part is checked differently from any other.
//!
//! Most are exceptions for things that healthy products do, such as collecting garbage.

use std::ops::Range;

use jiff::Timestamp;
use veritar_core::Finding;
use veritar_core::code::{self, Code, Severity};
use veritar_history::cluster::PartKind;
use veritar_history::document::routine;
use veritar_history::{AgeOrigin, BackupTime, Loss};

use super::{Backup, Checks, Condition, finding};
use crate::losses::Censuses;
use crate::older::unchecked_note;
use crate::policy::exceeded_age_rules;
use crate::series::trends::{self, Declines};

/// Each code of a series that a part reports under another code, with that code.
const CODES_OF_PARTS: [(&Code, &Code); 3] = [
    (&code::AUDIT_NEWEST_FAILED, &code::AUDIT_NEWER_DAMAGED),
    (&code::AUDIT_NEWEST_UNCHECKED, &code::AUDIT_NEWER_UNDECIDED),
    (&code::AUDIT_NEWEST_SHRUNK, &code::AUDIT_SHRUNK),
];

/// The facts about the rest of the cluster that the checks of a part's series need.
#[derive(Clone, Copy)]
pub(crate) struct PartContext<'a> {
    pub(crate) kind: PartKind,
    /// The times at which other jobs have backed up the part.
    pub(crate) other_runs: &'a [Timestamp],
    /// Whether the newest backup is storage without a date, which is as recent as the metadata whose images it has.
    pub(crate) is_timeless: bool,
    /// Whether the newest backup has all the images of metadata that has not shrunk.
    pub(crate) has_needed_images: bool,
    /// Says whether the other half of the registry has gained images within a period.
    pub(crate) has_gained_images: &'a dyn Fn(Range<Timestamp>) -> bool,
}

impl<'a> Checks<'a> {
    pub(super) fn is_part(&self, kind: PartKind) -> bool {
        self.group.part == Some(kind)
    }

    /// Returns the code under which this series reports `code`.
    pub(super) fn own_code(&self, code: &'static Code) -> &'static Code {
        let of_part = CODES_OF_PARTS.iter().find(|(of_series, _)| *of_series == code);
        match (self.part, of_part) {
            (Some(_), Some((_, of_part))) => of_part,
            _ => code,
        }
    }

    /// Returns `finding` with the code under which this series reports it. Its severity and its advice remain.
    pub(super) fn with_own_code(&self, finding: Finding) -> Finding {
        let code = self.own_code(finding.code);
        if code == finding.code {
            return finding;
        }
        let (why, fix) = (finding.why().to_owned(), finding.fix().to_owned());
        finding.with_code(code).with_why(why).with_fix(fix)
    }

    /// Checks the newest backup. The cluster adds the findings, the receipt and the rehearsals of the archive that it
    /// uses, which may be another one.
    pub(super) fn check_newest_of_part(&mut self, mut position: usize) {
        let backups = self.backups;
        self.report_unreadable(position);
        self.report_older_failures(position);

        self.check_successor(&backups[position]);
        let broken_chain = self.judge(position).broken_chain;
        let failure = self.describe_failure(position, broken_chain).or(backups[position].describe_breach());
        let is_lowered = failure.is_some_and(|failure| self.add(failure));
        if is_lowered {
            // The verdict then rests on an older backup, so that one must be recent and of the usual size.
            position = backups.iter().rposition(|backup| !backup.is_deleted && backup.passes()).unwrap_or(position);
        }

        let newest = &backups[position];
        let judgement = self.judge(position);
        self.check_size(position, &judgement);
        self.check_size_ratio(position);
        self.report_torn_files(position, &judgement);
        if self.check_age(newest, judgement.age).is_some() {
            self.report_missed();
        }
        self.report_other_machine(newest);
        if let Some(record) = self.record(newest) {
            self.check_compression(position, newest, record);
            self.report_links(newest, record);
            self.findings.extend(exceeded_age_rules(record, self.options).into_iter().map(Into::into));
        }
    }

    /// Whether healthy backups of this part can shrink at any time. Swarm replaces its log with a snapshot, and a
    /// registry collects its garbage.
    pub(super) fn may_shrink(&self) -> bool {
        self.part.is_some_and(|part| part.kind == PartKind::Swarm || part.has_needed_images)
    }

    /// Whether a smaller size at `position` is the usual one for the later backups, without the user's acceptance.
    pub(super) fn begins_new_size(&self, position: usize) -> bool {
        let has_successor = self.backups[position + 1..].iter().any(|later| later.is_comparable && !later.is_copy);
        // The versions of UCP differ in their layout. An upgrade does not excuse a registry, whose data stays the same.
        (self.may_shrink() && has_successor) || (self.is_part(PartKind::Ucp) && self.is_upgrade(position))
    }

    /// Whether the backup at `position` is the first of another version of the product.
    fn is_upgrade(&self, position: usize) -> bool {
        let previous = self.backups[..position].iter().rfind(|backup| backup.is_comparable);
        let records = previous.and_then(|previous| self.record(previous)).zip(self.record(&self.backups[position]));
        records.is_some_and(|(earlier, later)| routine::is_upgrade(earlier, later))
    }

    /// Whether an item that is gone belongs to the product instead of its users, and is expected to go.
    pub(super) fn is_routine_loss(&self, loss: &Loss) -> bool {
        let Some(part) = self.group.part else { return false };
        let is_first_without = |backup: &Backup| backup.is_comparable && backup.start() > Some(loss.last.time);
        let first_without = self.backups.iter().position(is_first_without);
        routine::is_routine_loss(part, loss, first_without.is_some_and(|position| self.is_upgrade(position)))
    }

    /// Follows the number of keys in UCP's etcd, whose file keeps its size when keys are deleted.
    pub(super) fn follow_keys(&self, is_accepted: trends::AcceptedDrops<'_>) -> Declines {
        let keys = |backup: &Backup| routine::etcd_keys(self.record(backup)?);
        if self.is_part(PartKind::Ucp) { trends::counts(self.backups, &keys, is_accepted) } else { Declines::default() }
    }

    /// Reports a shrinkage that healthy backups can have too. It never changes the choice of the archive.
    pub(super) fn warn_of_shrinkage(&mut self, message: String) {
        let mut warning = finding(&code::AUDIT_SHRUNK, message);
        if self.is_part(PartKind::Swarm) {
            warning.why = Some("Data may be missing, unless Swarm has replaced its log with a snapshot.".to_owned());
            self.add(warning);
        } else {
            warning.why = Some("The backup has all images of the metadata, so the rest was garbage.".to_owned());
            warning.fix = Some("No action is needed.".to_owned());
            self.add_routine(warning);
        }
    }

    /// Reports an unknown time. It is only an error if the user has limited the age.
    pub(super) fn report_unknown_time(&mut self, finding: Finding) {
        self.add(finding.with_severity(if self.has_stated_limit() { Severity::Error } else { Severity::Warning }));
    }

    /// Reports a date in the future. The real age is unknown, so the backup counts as too old if that is limited.
    pub(super) fn report_future_time(&mut self, finding: Finding, time: BackupTime) {
        if self.has_stated_limit() {
            self.add(finding.with_code(&code::AUDIT_TOO_OLD).with_severity(Severity::Error));
            return;
        }
        // The time of a file may be that of a copy, which can be later than the time of the restore in `--at`.
        let is_error = time.is_stated() && !self.options.accepts_any_age();
        self.add(finding.with_severity(if is_error { Severity::Error } else { Severity::Warning }));
    }

    fn has_stated_limit(&self) -> bool {
        !self.options.accepts_any_age() && self.age_limit.is_some_and(|limit| limit.origin != AgeOrigin::Schedule)
    }

    /// Notes an older archive that could not be opened. One that could not be read at all has its own error.
    pub(super) fn note_unchecked(&self, backup: &Backup) -> Option<Finding> {
        let Condition::Unchecked(problem) = &backup.condition else { return None };
        let is_readable = self.record(backup).is_some_and(|record| record.error.is_none());
        (self.part.is_some() && is_readable).then(|| unchecked_note(&backup.path, &problem.reason))
    }
}

/// Records how much of each backup of DTR's metadata is in temporary tables.
pub(super) fn measure_temporary_tables(backups: &mut [Backup], censuses: Censuses<'_>) {
    for backup in backups.iter_mut().filter(|backup| backup.is_comparable) {
        let Some(census) = backup.record.and_then(censuses) else { continue };
        backup.temporary_bytes = routine::temporary_bytes(&census);
    }
}
