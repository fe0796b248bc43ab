//! Defines the result of a backup.

use std::path::PathBuf;

use veritar_history::document::Receipt;
use veritar_history::judgement::Objection;
use veritar_verify::Outcome;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::publish::{Expired, PublishedArchive, WrittenArchive};
use crate::receipt::{EarlierWarnings, RecordRun as _};

/// The result of a backup.
#[derive(Debug)]
pub struct BackupResult {
    /// The receipt, which describes the run whether it succeeded or not.
    pub receipt: Receipt,
    /// The result of the verifier, or `None` if the run ended before there was one.
    pub outcome: Option<Outcome>,
    /// The archive, if it was published.
    pub published: Option<PublishedArchive>,
    /// The failed archive, or its report if there is no archive.
    pub failed_file: Option<PathBuf>,
    /// The archives that the [retention policy](super::BackupOptions::retention) deleted.
    pub expired: Expired,
    /// The older failed archives and reports that [`KeepNewest`](super::OnFailure::KeepNewest) deleted.
    pub expired_failed: Expired,
    /// All errors in order. If an archive was published, it is good despite these errors.
    pub errors: Vec<BackupError>,
    /// The reasons why the published backup is not ready to restore from.
    pub objections: Vec<Objection>,
    /// Present if retention waits for the user to state the level. It says how.
    pub level_advice: Option<String>,
    /// Whether the archive file is complete.
    pub(super) is_complete: bool,
    pub(super) earlier_warnings: EarlierWarnings,
}

impl BackupResult {
    pub(super) fn new(receipt: Receipt) -> Self {
        Self {
            receipt,
            outcome: None,
            published: None,
            failed_file: None,
            expired: Expired::default(),
            expired_failed: Expired::default(),
            errors: Vec::new(),
            objections: Vec::new(),
            level_advice: None,
            is_complete: false,
            earlier_warnings: EarlierWarnings::default(),
        }
    }

    /// Returns whether the run was a success, and nothing about it needs the user.
    pub fn is_flawless(&self) -> bool {
        self.is_success() && self.objections.is_empty() && self.level_advice.is_none()
    }

    /// Returns whether the archive was published and nothing else failed.
    pub fn is_success(&self) -> bool {
        self.published.is_some() && self.errors.is_empty()
    }

    /// Returns whether any error says that the disk is full or the quota is exceeded. That error need not be the first,
    /// because the product's own errors, such as a failed cleanup, are listed before it.
    pub(super) fn is_out_of_space(&self) -> bool {
        self.errors.iter().any(BackupError::is_target_full)
    }

    /// Records a round of deletions. A run can have two: one to make room, and one after the backup. The deleted
    /// archives of both rounds are listed. Everything else, such as the kept archives, comes from the later round.
    pub(super) fn add_expired(&mut self, mut later: Expired) {
        let mut deleted = std::mem::take(&mut self.expired.archives);
        deleted.append(&mut later.archives);
        later.archives = deleted;
        self.expired = later;
    }

    pub(super) fn set_written(&mut self, written: &WrittenArchive) {
        self.is_complete = true;
        self.receipt.set_written(written);
    }

    /// Writes the result so far into the receipt. An incomplete archive gets no verdict, because it can look valid.
    pub(super) fn finish_receipt(&mut self, context: &BackupContext) {
        let outcome = self.outcome.as_ref();
        let verdict = if self.is_complete { outcome.map(|outcome| outcome.verdict) } else { None };
        self.receipt.finish(&context.commands(), &self.errors, verdict, outcome, &self.earlier_warnings);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::publish::PublishError;

    #[test]
    fn a_full_disk_is_noticed_after_a_failed_cleanup() {
        let mut result = BackupResult::new(Receipt::new("command", jiff::Timestamp::UNIX_EPOCH));
        result.errors.push(BackupError::Refused("the cleanup failed".to_owned()));
        assert!(!result.is_out_of_space());
        result.errors.push(PublishError::NoSpace { folder: "backups".into(), free: 0, required: 1 }.into());
        assert!(result.is_out_of_space());
    }
}
