//! Chooses the archives from which a series is restored.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_core::code::{self, Code, Severity};
use veritar_history::judgement::Fault;

use super::{Backup, Checks, is_in_future};

impl Checks<'_> {
    /// Returns the positions of the archives that restore the newest good backup. `last_readable` is the time of the
    /// last backup before ransomware has encrypted everything.
    pub(super) fn choose_restore(&self, last_readable: Option<Timestamp>) -> Vec<usize> {
        let mut candidates = Vec::new();
        for (position, backup) in self.backups.iter().enumerate().rev() {
            let Ok(full) = self.chain(position) else { continue };
            let is_encrypted = last_readable.is_some() && backup.start() > last_readable;
            let is_doubtful = is_encrypted || self.is_doubtful(position, full);
            candidates.push(((is_doubtful, backup.breach.is_some()), position));
            if !is_doubtful && backup.breach.is_none() {
                break;
            }
        }
        // After a disaster, any backup is better than none. The findings say what is wrong with it.
        let best = candidates.into_iter().min_by_key(|(faults, _)| *faults).map(|(_, position)| position);
        self.chain_to(best)
    }

    /// Returns the positions of the archives that restore the backup at `last`, in their order.
    pub(super) fn chain_to(&self, last: Option<usize>) -> Vec<usize> {
        let mut chain: Vec<usize> = last.into_iter().flat_map(|last| self.links(last)).map(|(link, _)| link).collect();
        chain.reverse();
        chain
    }

    /// Returns the record indexes of the archives that a restore should avoid, in a series of full backups.
    ///
    /// `last_complete` is the time of the last backup before a loss that is an error. The objects of a cluster cannot
    /// be recovered one by one, so all later backups are avoided.
    pub(super) fn doubtful_records(&self, last_complete: Option<Timestamp>) -> BTreeSet<usize> {
        let has_loss = |backup: &Backup| last_complete.is_some() && backup.start() > last_complete;
        let existing = self.backups.iter().enumerate().filter(|(_, backup)| !backup.is_deleted);
        let doubtful = existing.filter(|(position, backup)| has_loss(backup) || self.is_doubtful(*position, *position));
        doubtful.filter_map(|(_, backup)| backup.record).collect()
    }

    /// Whether a restore should avoid the backup at `position`, whose chain begins at `full`, even if it is intact.
    pub(super) fn is_doubtful(&self, position: usize, full: usize) -> bool {
        let backup = &self.backups[position];
        let is_small = self.runs[full].faults.iter().any(|fault| matches!(fault, Fault::Shrunk(..)));
        let has_shrunk = is_small && self.is_error(&code::AUDIT_NEWEST_SHRUNK);
        let has_failed = self.is_error(&code::AUDIT_REHEARSAL_FAILED) && self.has_failed_rehearsal(backup);
        has_shrunk || has_failed || is_in_future(backup, self.options)
    }

    pub(super) fn is_error(&self, code: &'static Code) -> bool {
        self.options.severities.get(self.own_code(code)).is_none_or(|severity| severity == Severity::Error)
    }
}
