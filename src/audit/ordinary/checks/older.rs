//! Reports the older backups of a series that do not pass.
//!
//! A run that failed was reported while it was the newest, and is only a note now. An archive that has decayed since
//! it was written is news, and causes a warning.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, FindingKind, base_name_str, escaped_short, parent_path_str};
use veritar_history::document::Overall;
use veritar_history::{OlderChainFault, intended_path};

use super::{Checks, finding};
use crate::ordinary::backup::{Backup, Condition};
use crate::readiness::MAX_REPEATED;
use crate::record::{decay_warning, has_decayed};

impl Checks<'_> {
    pub(super) fn report_older_failures(&mut self, newest: usize) {
        let older = self.backups.iter().enumerate().take(newest).rev().filter(|(_, backup)| !backup.is_deleted);
        let mut findings: Vec<Finding> =
            older.filter_map(|(position, backup)| self.failure_of(backup, position, newest)).collect();
        findings.sort_by_key(Finding::precedence);
        if findings.len() > MAX_REPEATED + 1 {
            let more = findings.len() - MAX_REPEATED;
            findings.truncate(MAX_REPEATED + 1);
            findings[MAX_REPEATED].message = format!("{more} more archives do not pass; `veritar verify` lists them");
        }
        for finding in findings {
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
            return None;
        }

        let (path, reason) = (escaped_short(backup.path.as_bytes()), &problem.reason);
        let failure = match problem.kind {
            FindingKind::Unchecked => {
                finding(&code::AUDIT_OLDER_UNCHECKED, format!("{path} could not be checked: {reason}"))
            }
            _ => finding(&code::AUDIT_OLDER_DAMAGED, format!("{path} does not pass: {reason}")),
        };
        // A second file of the newest run, such as its copy in `weekly`, is not old. A repeated attempt is.
        let is_of_newest_run = position + 1 == newest
            && backup.start() == self.backups.get(newest)?.start()
            && intended_path(&backup.path) == backup.path;
        Some(if is_of_newest_run { failure.with_severity(Severity::Warning) } else { failure })
    }

    /// Whether the file is left over from a split archive that was intact, and has lost its first part.
    fn was_part_of_intact(&self, backup: &Backup) -> bool {
        let (directory, name) = (parent_path_str(&backup.path), base_name_str(&backup.path));
        let mut gone = self.records.iter().filter(|record| record.is_deleted && record.condition() != Overall::Fail);
        gone.any(|record| record.parts.iter().skip(1).any(|part| part == name) && record.directory() == directory)
    }
}
