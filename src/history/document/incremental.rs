//! Recognises an incremental backup of GNU tar by its report.

use veritar_core::code::{self, Severity};

use super::{ArchiveRecord, Finding, Receipt};

/// The entry in [`ArchiveRecord::relaxed`] of an incremental backup whose warning the user has lowered to a note.
const WARNING_LOWERED: &str = "tar/incremental lowered to info";

/// Whether `finding` says that some files are only in earlier archives. The full backup at the start of a chain has a
/// note with the same code.
pub(super) fn marks_incremental_backup(finding: &Finding) -> bool {
    finding.code == code::TAR_INCREMENTAL.id && finding.severity > Severity::Info
}

impl ArchiveRecord {
    /// Whether a restore of the archive also needs earlier archives.
    #[must_use]
    pub fn is_incremental(&self) -> bool {
        self.relaxed.iter().any(|setting| setting == WARNING_LOWERED)
            || self.findings.iter().any(marks_incremental_backup)
    }
}

impl Receipt {
    /// Whether a restore of the archive also needs earlier archives.
    pub fn is_incremental(&self) -> bool {
        self.archive_report().is_some_and(ArchiveRecord::is_incremental)
    }

    /// Whether the archive is incremental, or the receipt cannot rule that out.
    pub fn may_be_incremental(&self) -> bool {
        // If a rule file lowers the warning, the list says so whether or not the warning occurred.
        let mut relaxed = self.archive_report().into_iter().flat_map(|archive| &archive.relaxed);
        let may_be_hidden = relaxed.any(|setting| setting.starts_with(code::TAR_INCREMENTAL.id));
        self.is_incremental() || may_be_hidden || self.is_report_omitted()
    }
}
