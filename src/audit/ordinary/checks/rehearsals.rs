//! Checks the rehearsals of a series.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, human_duration};
use veritar_history::document::{LastRehearsal, Overall};

use super::{Backup, Checks, finding};

impl<'a> Checks<'a> {
    fn rehearsal(&self, backup: &Backup) -> Option<&'a LastRehearsal> {
        self.record(backup)?.rehearsed.as_ref()
    }

    pub(super) fn has_failed_rehearsal(&self, backup: &Backup) -> bool {
        self.rehearsal(backup).is_some_and(|rehearsal| rehearsal.verdict != Overall::Pass)
    }

    /// Checks the rehearsal of the newest archive, and the most recent rehearsal of any archive.
    pub(super) fn check_rehearsals(&mut self, newest: &Backup) {
        let failure = |backup: &Backup, rehearsal: &LastRehearsal| {
            let date = rehearsal.started.strftime("%Y-%m-%d");
            finding(&code::AUDIT_REHEARSAL_FAILED, format!("the rehearsal of {} on {date} failed", backup.name()))
        };
        if let Some(rehearsal) = self.rehearsal(newest)
            && self.has_failed_rehearsal(newest)
        {
            self.add(failure(newest, rehearsal));
            return;
        }

        let rehearsed = self.backups.iter().filter_map(|backup| Some((backup, self.rehearsal(backup)?)));
        let Some((backup, last)) = rehearsed.max_by_key(|(_, rehearsal)| rehearsal.started) else {
            if self.options.max_rehearsal_age.is_some() {
                self.add(finding(&code::AUDIT_NOT_REHEARSED, "no backup was restored in a rehearsal".to_owned()));
            }
            return;
        };
        let age = self.options.restore_time.duration_since(last.started);
        if last.verdict != Overall::Pass {
            let why = Some("The backup that would be restored now may have the same defect.".to_owned());
            self.add(Finding { why, ..failure(backup, last).with_severity(Severity::Warning) });
        } else if self.options.max_rehearsal_age.is_some_and(|max_age| age > max_age) {
            let message = format!("the last rehearsal was {} ago", human_duration(age.as_secs()));
            self.add(finding(&code::AUDIT_REHEARSAL_OLD, message));
        }
    }
}
