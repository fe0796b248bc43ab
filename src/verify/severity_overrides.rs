//! Lets the user override the severity that a finding gets from its code or rule.

use veritar_core::Finding;
use veritar_core::code::{self, Code, Severity};

/// The severities that the user has set for finding codes. If a code is set twice, the last setting applies.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SeverityOverrides(Vec<(&'static Code, Severity)>);

/// The error for an attempt to lower the severity of a code that reports damage or unread bytes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} cannot be lowered, because an archive that is damaged or was not read must never pass", .0.id)]
pub struct SeverityLocked(pub &'static Code);

impl SeverityOverrides {
    /// Sets the severity of `code`.
    ///
    /// # Errors
    /// Returns [`SeverityLocked`] if the code must remain an error. See [`Code::is_fixed`].
    pub fn set(&mut self, code: &'static Code, severity: Severity) -> Result<(), SeverityLocked> {
        let must_remain_error = code.is_fixed() && code.severity == Severity::Error;
        if must_remain_error && severity < Severity::Error {
            return Err(SeverityLocked(code));
        }
        self.0.push((code, severity));
        Ok(())
    }

    /// Returns these settings followed by `further` ones, apart from those that [`Self::set`] refuses.
    #[doc(hidden)]
    #[must_use]
    pub fn with(&self, further: &[(&'static Code, Severity)]) -> Self {
        let mut all = self.clone();
        for (code, severity) in further {
            let _ = all.set(code, *severity);
        }
        all
    }

    /// Returns the settings that give a code a severity below error.
    pub(crate) fn without_errors(&self) -> Self {
        let is_kept = |(code, _): &&(&'static Code, Severity)| self.get(code) != Some(Severity::Error);
        Self(self.0.iter().filter(is_kept).copied().collect())
    }

    /// Returns all settings, in the order in which they were made.
    #[doc(hidden)]
    #[must_use]
    pub fn settings(&self) -> &[(&'static Code, Severity)] {
        &self.0
    }

    /// Returns the severity that was set for `code`, if any.
    #[must_use]
    pub fn get(&self, code: &'static Code) -> Option<Severity> {
        self.0.iter().rev().find(|(known, _)| std::ptr::eq(*known, code)).map(|(_, severity)| *severity)
    }

    /// Gives `finding` the severity that was set for its code, if any.
    #[must_use]
    pub fn apply(&self, finding: Finding) -> Finding {
        match self.get(finding.code) {
            // A rejected archive can be intact, and only the user knows whether the failure of its backup matters.
            Some(severity) if finding.code == &code::SOURCE_REJECTED => finding.with_severity(severity),
            // A *fixed* code reports damage or unread bytes, and its errors are never lowered. `set` refuses to lower a
            // fixed code that is an error by default. The check here covers the fixed codes that are warnings by
            // default, and become errors only in certain cases.
            Some(_) if finding.code.is_fixed() && finding.severity == Severity::Error => finding,
            Some(severity) => finding.with_severity(severity),
            None => finding,
        }
    }
}
