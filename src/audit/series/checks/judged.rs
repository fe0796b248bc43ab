//! Gives the [judgement](veritar_history::judgement) the evidence of an audit, and reports the faults that it names.

use veritar_core::code::{self, Severity};
use veritar_core::{PrintedCommand, escaped_message, parent_path_str};
use veritar_history::judgement::{ArchiveState, Base, Deadline, Fault, Judgement, Quantity, Run, is_ready, judge};
use veritar_history::{AgeLimit, AgeOrigin};

use super::{Backup, Checks, Condition, finding};

impl Checks<'_> {
    /// Describes the backup at `position`. Its losses follow later, because finding them takes all censuses.
    pub(super) fn run_at(&self, position: usize) -> Run {
        let backup = &self.backups[position];
        let state = match backup.condition {
            _ if backup.is_deleted => ArchiveState::Unusable,
            Condition::Intact => ArchiveState::Present,
            Condition::Failed(_) => ArchiveState::Unusable,
            Condition::Unchecked(_) => ArchiveState::Unchecked,
        };
        let is_limit_stated = self.age_limit.is_some_and(|limit| limit.origin != AgeOrigin::Schedule);
        let time = if is_limit_stated { backup.cautious_time() } else { backup.time };

        Run {
            name: backup.name(),
            made: backup.start().zip(time).map(|(start, time)| start..time.end),
            state,
            base: self.base_of(position, backup),
            faults: self.faults_of(position, backup),
        }
    }

    fn base_of(&self, position: usize, backup: &Backup) -> Base {
        if !backup.is_incremental {
            return Base::None;
        }
        let is_lowered = self.options.severities.get(&code::AUDIT_CHAIN_GAP).is_some_and(|set| set < Severity::Error);
        match self.gaps.get(&position).filter(|gap| gap.is_error && !is_lowered) {
            Some(gap) => Base::Gap(gap.message.clone()),
            None => backup.predecessor.map_or(Base::NoFullBackup, Base::At),
        }
    }

    fn faults_of(&self, position: usize, backup: &Backup) -> Vec<Fault> {
        let mut faults = Vec::new();
        if !self.may_shrink() {
            faults.extend(self.shrinkage(position).map(|shrinkage| Fault::Shrunk(Quantity::Bytes, shrinkage)));
        }
        faults.extend(self.key_shrinkage(position).map(|shrinkage| Fault::Shrunk(Quantity::EtcdKeys, shrinkage)));

        let findings = self.receipt(backup).into_iter().flat_map(|receipt| &receipt.data_findings);
        let torn = findings.filter(|finding| finding.is_unaccepted_tear(&self.accepted.choices));
        faults.extend(torn.map(|finding| Fault::Torn(escaped_message(finding.subject()))));
        faults
    }

    /// Checks the series as if the backup at `position` were its newest.
    pub(super) fn judge(&self, position: usize) -> Judgement {
        let limit = self.age_limit.or(self.lacks_recent_backup.then_some(AgeLimit::WITHOUT_SCHEDULE));
        let deadline = Deadline { limit, now: self.options.restore_time, zone: &self.options.grouping.zone };
        judge(&self.runs[..=position], Some(deadline))
    }

    /// Reports a run after the `newest` backup that has failed without leaving an archive.
    pub(super) fn check_last_run(&mut self, newest: &Backup) {
        let Some(failed) = self.receipt(newest).and_then(|receipt| receipt.failed_successor) else { return };
        let status = PrintedCommand::new("status").path(parent_path_str(&newest.path));
        let message = format!("the last run failed at {}", failed.strftime("%Y-%m-%d %H:%M UTC"));
        self.add(
            finding(&code::AUDIT_NEWEST_FAILED, message)
                .with_fix(format!("Run `{status}` to see why, and then run the backup again.")),
        );
    }

    /// Reports a newer backup of which only the receipt is left.
    pub(super) fn check_successor(&mut self, newest: &Backup) {
        let Some(vanished) = self.receipt(newest).and_then(|receipt| receipt.vanished_successor.as_deref()) else {
            return;
        };
        let (directory, name) = (parent_path_str(&newest.path), escaped_message(vanished));
        let expire = PrintedCommand::new("series").path(directory).option("--expire", vanished);
        self.add(
            finding(&code::AUDIT_NEWEST_FAILED, format!("the newest archive, {name}, is gone"))
                .with_why("Its receipt is still there, so veritar has not deleted it.")
                .with_fix(format!(
                    "Put it back, or run the backup again. If it was removed on purpose, run `{expire}`."
                )),
        );
    }

    /// Reports the files that were rewritten while the backup at `position` read them.
    pub(super) fn report_torn_files(&mut self, position: usize, judgement: &Judgement) {
        let torn = judgement.faults.iter().map(|(_, fault)| fault).filter(|fault| matches!(fault, Fault::Torn(_)));
        let consistent = torn.clone().next().and_then(|_| (0..position).rfind(|older| is_ready(&self.runs, *older)));
        let alternative = consistent.map(|older| format!("; the last consistent copy is in {}", self.runs[older].name));

        for fault in torn.take(crate::readiness::MAX_REPEATED) {
            let name = &self.runs[position].name;
            let message = format!("{name}: {}{}", fault.describe(name), alternative.as_deref().unwrap_or_default());
            let fix = format!(
                "Stop the program that writes the file during the backup, or back up a snapshot or a dump. If a mixed \
                 copy does no harm, add `{}` to the backup job.",
                fault.option(self.accepted.series)
            );
            self.add(finding(fault.code(), message).with_fix(fix).with_severity(Severity::Error));
        }
    }
}
