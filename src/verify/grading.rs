//! Decides the final severity of every finding.
//!
//! A finding starts with the severity of its code or rule. The user's settings replace that, and the circumstances of
//! the verification may then lower it to `Info`. No finding is ever removed.

use veritar_core::Finding;
use veritar_core::code::{self, Code, Severity};
use veritar_envelope::Format;

use crate::relaxed::RelaxedChecks;

/// The circumstances that make some findings irrelevant.
pub(crate) struct Grading {
    /// The format of the innermost content, such as tar, directory or single file. It is `None` if nothing was read.
    pub(crate) format: Option<Format>,
    /// Whether the archive was read to its end.
    pub(crate) is_complete: bool,
    /// Whether a program was writing to the directory that was read.
    pub(crate) is_in_use: bool,
    /// Whether extra zeros at the end are normal for the product that wrote the archive, according to its rule set.
    pub(crate) allows_zeros_at_end: bool,
    /// Whether a receipt proves that `veritar backup command` has verified and published these bytes. That command
    /// accepts an archive that no rules match.
    pub(crate) needs_no_rules: bool,
    /// Whether SQL is accepted if it ends cleanly, although it has no end marker.
    pub(crate) needs_no_end_marker: bool,
}

impl Grading {
    pub(crate) fn grade(&self, finding: Finding, relaxed_checks: &mut RelaxedChecks<'_>) -> Finding {
        let finding = relaxed_checks.apply_severity(finding);
        if self.is_irrelevant(finding.code) { finding.with_severity(Severity::Info) } else { finding }
    }

    fn is_irrelevant(&self, code: &'static Code) -> bool {
        // If a program was writing to the directory, any problem may just be a half-written file. Only the finding that
        // says so keeps its severity.
        if self.is_in_use && code != &code::SOURCE_CHANGED {
            return true;
        }

        if code == &code::ENTRY_LINK_OUTSIDE {
            // A directory is not extracted, so its links cannot lead anywhere unexpected.
            self.format == Some(Format::Folder)
        } else if [&code::SQL_TRUNCATED, &code::SQLITE_TRUNCATED, &code::REDIS_TRUNCATED, &code::EXPORT_TRUNCATED]
            .contains(&code)
        {
            // A truncated layer already explains why the dump inside it is truncated.
            self.format == Some(Format::File) && !self.is_complete
        } else if code == &code::SQL_NO_END {
            self.needs_no_end_marker
        } else if code == &code::RULES_NONE {
            self.needs_no_rules && self.is_complete
        } else {
            code == &code::TAR_ZEROS_AT_END && self.allows_zeros_at_end
        }
    }
}
