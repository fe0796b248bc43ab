//! Severities that the user sets for finding codes, instead of those of the code or rule.

use veritar_core::Finding;
use veritar_core::code::{Code, Severity};

/// Severities set for codes; if one is set twice, the last counts.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SeverityOverrides(Vec<(&'static Code, Severity)>);

/// The code reports damage or unread bytes, and its severity cannot be lowered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} cannot be lowered: an archive that is damaged or was not read never passes", .0.id)]
pub struct SeverityLocked(pub &'static Code);

impl SeverityOverrides {
    /// Sets the severity of `code`.
    ///
    /// # Errors
    /// [`SeverityLocked`] if the code must stay an error; see [`Code::is_fixed`].
    pub fn set(&mut self, code: &'static Code, severity: Severity) -> Result<(), SeverityLocked> {
        if code.is_fixed() && code.severity == Severity::Error && severity < Severity::Error {
            return Err(SeverityLocked(code));
        }
        self.0.push((code, severity));
        Ok(())
    }

    /// All settings, in the order in which they were made.
    #[doc(hidden)]
    #[must_use]
    pub fn settings(&self) -> &[(&'static Code, Severity)] {
        &self.0
    }

    /// The severity set for `code`.
    #[must_use]
    pub fn get(&self, code: &'static Code) -> Option<Severity> {
        self.0.iter().rev().find(|(known, _)| std::ptr::eq(*known, code)).map(|(_, severity)| *severity)
    }

    /// The finding with the severity set for its code.
    #[must_use]
    pub fn apply(&self, finding: Finding) -> Finding {
        match self.get(finding.code) {
            // A code that is a warning by default can be reported as an error, which then stays one.
            Some(_) if finding.code.is_fixed() && finding.severity == Severity::Error => finding,
            Some(severity) => finding.with_severity(severity),
            None => finding,
        }
    }
}
