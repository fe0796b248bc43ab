//! Defines the parts of a record that say what a verification has left out.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::code::Severity;

use super::ArchiveRecord;

/// A check that did not run, because of a limit or a read error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Skipped {
    /// The code of its finding.
    pub code: String,
    /// The check, the member and the reason.
    pub message: String,
}

/// The findings with one code and severity that were only counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnlistedFindings {
    /// Their code.
    pub code: String,
    /// Their severity.
    pub severity: Severity,
    /// Their number.
    pub count: u64,
}

impl ArchiveRecord {
    /// Returns the number of the findings with this severity that `findings` lacks.
    pub fn count_unlisted(&self, severity: Severity) -> u64 {
        let alike = self.unlisted_findings.iter().filter(|unlisted| unlisted.severity == severity);
        alike.map(|unlisted| unlisted.count).fold(0, u64::saturating_add)
    }

    /// Returns the number of all findings with this severity.
    pub fn count_findings(&self, severity: Severity) -> u64 {
        let listed = self.findings.iter().filter(|finding| finding.severity == severity).count();
        self.count_unlisted(severity).saturating_add(veritar_core::to_u64(listed))
    }

    /// Counts a finding that was removed from `findings`.
    pub fn add_unlisted(&mut self, code: String, severity: Severity) {
        match self.unlisted_findings.iter_mut().find(|known| known.code == code && known.severity == severity) {
            Some(known) => known.count = known.count.saturating_add(1),
            None => self.unlisted_findings.push(UnlistedFindings { code, severity, count: 1 }),
        }
    }
}
