//! Finds the backups of a series that are ready, each as if it were the newest.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_core::code;
use veritar_history::Loss;
use veritar_history::judgement::judge;

use super::{Backup, Checks, Condition};
use crate::points::{may_hide_point, no_point};

/// What the comparison of the backups has shown about their content.
pub(super) struct IncompleteBackups<'a> {
    /// The backups whose censuses were compared, oldest first.
    pub(super) compared: &'a [&'a Backup],
    /// The record indexes of those among them that had a severe loss.
    pub(super) with_losses: BTreeSet<usize>,
    /// The positions of the backups that do not restore all that their table requires.
    pub(super) without_required: BTreeSet<usize>,
    /// The time of the first backup with a loss that only the chain of the newest one shows.
    pub(super) incomplete_since: Option<Timestamp>,
}

impl Checks<'_> {
    /// Whether a loss makes a backup of this series not ready.
    pub(super) fn is_severe_loss(&self, loss: &Loss) -> bool {
        loss.is_fault() && self.is_error(loss.code()) && !self.is_routine_loss(loss)
    }

    /// Returns the positions of the ready backups, oldest first. Their age does not matter, and neither does a
    /// certificate that has expired since they were made.
    pub(super) fn ready_backups(&self, incomplete: &IncompleteBackups<'_>) -> Vec<usize> {
        let compared: BTreeSet<usize> = incomplete.compared.iter().filter_map(|backup| backup.record).collect();
        let mut ready = Vec::new();
        let mut has_loss = false;
        for (position, backup) in self.backups.iter().enumerate() {
            // An increment without a census is assumed to lack what its predecessor did.
            if let Some(index) = backup.record.filter(|index| compared.contains(index)) {
                has_loss = incomplete.with_losses.contains(&index);
            }
            let is_incomplete = has_loss
                || incomplete.without_required.contains(&position)
                || incomplete.incomplete_since.is_some_and(|since| backup.start() >= Some(since));
            if !is_incomplete && self.is_sound(position, backup) {
                ready.push(position);
            }
        }
        ready
    }

    fn is_sound(&self, position: usize, backup: &Backup) -> bool {
        let is_rejected = self.record(backup).is_none_or(|record| record.has_problem(&code::SOURCE_REJECTED));
        if backup.is_copy || backup.time.is_none() || is_rejected || !backup.passes_on_own_day() {
            return false;
        }
        let Ok(full) = self.chain(position) else { return false };
        let faults = judge(&self.runs[..=position], None).faults;
        !self.is_doubtful(position, full) && !faults.iter().any(|(_, fault)| self.is_error(fault.code()))
    }

    /// Replaces the findings about the newest backup, which is of no use for a restore to the time `before`.
    pub(super) fn report_no_point(&mut self, before: Timestamp) {
        let existing = || self.backups.iter().filter(|backup| !backup.is_deleted);
        let is_undecided = existing()
            .any(|backup| backup.is_before(Some(before)) && matches!(backup.condition, Condition::Unchecked(_)));
        self.findings.retain(|entry| is_undecided && may_hide_point(&entry.finding));
        if self.findings.is_empty() {
            self.findings.push(no_point(before, existing().find_map(Backup::start)).into());
        }
    }
}
