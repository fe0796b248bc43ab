//! Finds the rehearsals of a series.

use veritar_history::document::Overall;

use super::{Backup, Checks};
use crate::rehearsal_check::{Rehearsed, check_rehearsals};

impl<'a> Checks<'a> {
    fn rehearsed(&self, backup: &Backup) -> Option<Rehearsed<'a>> {
        let rehearsal = self.record(backup)?.rehearsed.as_ref()?;
        Some(Rehearsed { name: backup.name(), rehearsal })
    }

    pub(super) fn has_failed_rehearsal(&self, backup: &Backup) -> bool {
        self.rehearsed(backup).is_some_and(|rehearsed| rehearsed.rehearsal.verdict != Overall::Pass)
    }

    pub(super) fn check_rehearsals(&mut self, newest: &Backup) {
        let rehearsed = self.backups.iter().filter_map(|backup| self.rehearsed(backup));
        let last = rehearsed.max_by_key(|rehearsed| rehearsed.rehearsal.started);
        if let Some(finding) = check_rehearsals(self.rehearsed(newest), last, self.options) {
            self.add(finding);
        }
    }
}
