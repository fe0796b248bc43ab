//! Defines the file that holds the result for one path.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use veritar_history::document::{ArchiveRecord, Unverified};
use veritar_history::{RequestedFiles, Schema, Stored, VerifiedSets};
use veritar_io::ArchivePath;

use super::decay::IntactFile;
use super::{MAX_ATTEMPTS, entry_name, unverified, write_stamp};

/// The content of the result file for one archive.
#[derive(Serialize, Deserialize)]
pub(super) struct ResultEntry {
    #[serde(default)]
    pub(super) schema: Schema,
    /// The absolute path or URL of the archive.
    pub(super) path: String,
    /// A digest that changes when the archive or its sidecar files change.
    pub(super) version: String,
    /// The digest of the settings that the verdict depends on.
    pub(super) settings: String,
    /// When the verification ended or, without a report, when it started.
    pub(super) time: Timestamp,
    /// The number of verifications that started but did not finish.
    pub(super) attempts: u32,
    /// The run that started the verification.
    pub(super) run: String,
    /// The partition of that run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) partition: Option<usize>,
    /// The report on the archive, as `verify` writes it. It is absent until the verification has finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) archive: Option<ArchiveRecord>,
    /// Whether any report is also in the history. That is never so for the entries of earlier releases.
    #[serde(default)]
    pub(super) has_history: bool,
    /// Whether the report is a read error with which a merging run has already ended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_reported: bool,
    /// The last intact file at this path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) intact: Option<IntactFile>,
    /// The intact sets in a directory of duplicity.
    #[serde(default, skip_serializing_if = "VerifiedSets::is_empty")]
    pub(super) verified_sets: VerifiedSets,
    /// The sidecar files that the report depends on because of the rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) requested_files: Option<RequestedFiles>,
}

impl Stored for ResultEntry {
    fn migrate(&mut self) {
        if let Some(archive) = &mut self.archive {
            archive.migrate();
        }
    }
}

impl ResultEntry {
    /// Returns the last intact file at the path. The entries of earlier releases only have its report.
    pub(super) fn intact_file(&self, archive: &ArchivePath, version: &str) -> Option<IntactFile> {
        if self.intact.is_some() {
            return self.intact.clone();
        }
        let report = self.archive.as_ref()?;
        let modified = archive.modified().and_then(|time| Timestamp::try_from(time).ok());
        let has_same_time = modified.map(Timestamp::as_second) == report.modified.map(Timestamp::as_second);
        let stamp = if self.version == version || has_same_time { write_stamp(archive) } else { None };
        IntactFile::of(report, self.time, stamp)
    }

    /// Returns the age of the entry. It is an absolute value, because the clocks of two machines may differ.
    pub(super) fn age(&self) -> SignedDuration {
        Timestamp::now().duration_since(self.time).abs()
    }

    /// Returns the report on `archive`, or `None` if its verification may still finish. For an archive that was given
    /// up, the report says so.
    pub(super) fn into_report(self, archive: &ArchivePath) -> Option<ArchiveRecord> {
        let Some(report) = self.archive else {
            if self.attempts < MAX_ATTEMPTS {
                return None;
            }
            let reason = format!(
                "its verification crashed {} times, most recently in a run that started at {}; allow more memory or \
                 check the archive with `veritar verify`, then delete {}",
                self.attempts,
                self.time,
                entry_name(archive)
            );
            return Some(unverified(archive, Unverified::Failed, reason));
        };
        Some(ArchiveRecord { source: archive.name(), verified: Some(self.time), ..report })
    }
}
