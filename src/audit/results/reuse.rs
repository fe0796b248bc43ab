//! Decides whether the stored result for an unchanged archive is final, or whether the archive is read again.

use tracing::debug;
use veritar_core::code;
use veritar_history::VerifiedSets;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_io::ArchivePath;

use super::{MAX_ATTEMPTS, MAX_RUN, ResultEntry, Results, Role, Stored};
use crate::record::is_other_file;

/// Returns the sets of duplicity that the next audit need not read. It must repeat any problem, so it then reads all.
pub(super) fn sets_to_keep(report: &ArchiveRecord) -> VerifiedSets {
    let chain = report.duplicity().filter(|_| report.is_intact() && report.problems().next().is_none());
    chain.map(|chain| chain.verified_sets.clone()).unwrap_or_default()
}

impl Results {
    /// Returns the intact sets of duplicity in a directory that this run has started to verify.
    pub fn verified_sets(&self, archive: &ArchivePath) -> VerifiedSets {
        self.started().get(archive).map(|entry| entry.verified_sets.clone()).unwrap_or_default()
    }

    pub(super) fn reusable_sets(&self, archive: &ArchivePath, stored: &Stored) -> VerifiedSets {
        match stored {
            Stored::Outdated(_, Some(entry)) if entry.settings == self.settings_for(archive) => {
                entry.verified_sets.clone()
            }
            _ => VerifiedSets::new(),
        }
    }

    /// Returns whether an entry is final, so that its archive need not be verified again now.
    pub(super) fn is_settled(&self, entry: &ResultEntry) -> bool {
        self.why_unsettled(entry).is_none()
    }

    fn why_unsettled(&self, entry: &ResultEntry) -> Option<&'static str> {
        let Some(archive) = &entry.archive else {
            // The verification never finished. That is final once the archive has been given up.
            return (entry.attempts < MAX_ATTEMPTS).then_some("an earlier verification has not finished");
        };
        let lacks_watched = archive.profile().is_some_and(|profile| !profile.essentials.has_watched(&self.watched));
        if lacks_watched && self.role != Role::Merge {
            return Some("its result lacks a watched item");
        }
        let is_encrypted = archive.secrets.as_ref().is_some_and(|secrets| secrets.encrypted);
        // A recent result of a shared audit is reused even if it would otherwise be verified again.
        let is_of_this_audit = self.role != Role::Alone && entry.age() < MAX_RUN;
        // Reading an intact archive again would not make it meet or match any rules.
        let verdict = if archive.is_intact() || is_other_file(archive) { Overall::Pass } else { archive.verdict };
        let has_unread_sidecar = archive.findings.iter().any(|finding| finding.code == code::SOURCE_NOT_COMPARED.id);
        let census = archive.facts.as_ref().and_then(|facts| facts.census.as_deref());
        match verdict {
            // Another machine may be able to read the archive, so only the merging run accepts a read error.
            Overall::Error if !is_of_this_audit || self.role != Role::Merge => Some("it could not be read"),
            _ if is_of_this_audit => None,
            Overall::Pass if has_unread_sidecar => Some("a sidecar file was not compared"),
            Overall::Pass if census.is_some_and(|census| census.is_only_sample()) => Some("its result lacks tables"),
            // An earlier pass does not show that today's passphrase opens the archive.
            Overall::Pass if is_encrypted && self.has_changing_secret => Some("the passphrase may have changed"),
            Overall::Pass => None,
            Overall::Fail | Overall::Inconclusive | Overall::Error => Some("it did not pass"),
        }
    }

    pub(super) fn log_decision(&self, archive: &ArchivePath, stored: &Stored) {
        match stored {
            Stored::Nothing => debug!("{archive}: it has no stored result"),
            Stored::Outdated(reason, _) => debug!("{archive}: read again: {reason}"),
            Stored::Current(entry) => match self.why_unsettled(entry) {
                Some(reason) => debug!("{archive}: read again: {reason}"),
                None => debug!("{archive}: its stored result of {:.0} applies", entry.time),
            },
        }
    }
}
