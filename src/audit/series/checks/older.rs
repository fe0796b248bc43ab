//! Reports the older backups of a series that do not pass.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, FindingKind, base_name_str, parent_path_str};
use veritar_history::document::Overall;
use veritar_history::{OlderChainFault, intended_path};

use super::{Checks, finding};
use crate::older::{copy_warning, decay_warning, failure_note, has_decayed, most_serious, unchecked_note};
use crate::series::backup::{Backup, Condition};

impl Checks<'_> {
    pub(super) fn report_older_failures(&mut self, newest: usize) {
        let older = self.backups.iter().enumerate().take(newest).rev().filter(|(_, backup)| !backup.is_deleted);
        let findings = older.filter_map(|(position, backup)| self.failure_of(backup, position, newest)).collect();
        for finding in most_serious(findings) {
            self.add(finding);
        }
    }

    /// Reports the chains that precede the newest one in a directory of duplicity.
    pub(super) fn report_older_chains(&mut self, newest: &Backup) {
        let chains = self.record(newest).and_then(|record| record.duplicity()).map(|chain| &chain.older_faults);
        for OlderChainFault { time, reason, is_damaged, has_decayed } in chains.into_iter().flatten() {
            let day = jiff::Timestamp::from_second(*time).unwrap_or_default().strftime("%F");
            let (code, state) = match is_damaged {
                true => (&code::AUDIT_OLDER_DAMAGED, "does not pass"),
                false => (&code::AUDIT_OLDER_UNCHECKED, "could not be checked"),
            };
            let fault = finding(code, format!("the older chain of {day} in {} {state}: {reason}", newest.name()));
            self.add(if *has_decayed { fault.with_severity(Severity::Warning) } else { fault });
        }
    }

    fn failure_of(&self, backup: &Backup, position: usize, newest: usize) -> Option<Finding> {
        let (Condition::Failed(problem) | Condition::Unchecked(problem)) = &backup.condition else { return None };
        if let Some(record) = self.record(backup)
            && (has_decayed(record) || self.was_part_of_intact(backup))
        {
            return Some(decay_warning(record, &problem.reason));
        }
        if !matches!(backup.condition, Condition::Failed(_)) {
            return self.note_unchecked(backup);
        }

        // A second file of the newest run, such as its copy in `weekly`, is not old. A repeated attempt is.
        let is_of_newest_run = position + 1 == newest
            && backup.start() == self.backups.get(newest)?.start()
            && intended_path(&backup.path) == backup.path;
        let (path, reason) = (&backup.path, &problem.reason);
        Some(match problem.kind {
            FindingKind::Unchecked if is_of_newest_run => unchecked_note(path, reason).with_severity(Severity::Warning),
            FindingKind::Unchecked => unchecked_note(path, reason),
            _ if is_of_newest_run => copy_warning(path, reason),
            _ => failure_note(path, reason),
        })
    }

    /// Whether the file is left over from a split archive that was intact, and has lost its first part.
    fn was_part_of_intact(&self, backup: &Backup) -> bool {
        let (directory, name) = (parent_path_str(&backup.path), base_name_str(&backup.path));
        let mut gone = self.records.iter().filter(|record| record.is_deleted && record.condition() != Overall::Fail);
        gone.any(|record| record.parts.iter().skip(1).any(|part| part == name) && record.directory() == directory)
    }
}
