//! Separates the *condition* of an archive from *policy*.
//!
//! The condition says whether the archive is intact, authentic and complete. Policy is what the user demands beyond
//! that: `--fail-on`, raised severities, their own rules, and age. The verdict of a record includes both.

use veritar_core::Policy;
use veritar_core::code::{self, OnError, Severity};

use super::{ArchiveRecord, Finding, Overall};

impl Finding {
    /// Whether it is an error that does not come from policy.
    pub fn is_defect(&self) -> bool {
        self.severity == Severity::Error && self.policy.is_none() && self.code != code::RULE_TOO_OLD.id
    }

    /// Whether it is an error despite which the archive can have been published.
    pub fn is_nonblocking_fault(&self) -> bool {
        self.severity == Severity::Error && code::find(&self.code).is_some_and(|code| code.is_nonblocking_fault())
    }

    /// Whether it only says that a signature which the user demands has not been found.
    pub fn doubts_only_origin(&self) -> bool {
        self.is_defect() && [code::OPENPGP_UNSIGNED.id, code::AUDIT_NOT_APPLIED.id].contains(&&*self.code)
    }

    /// Whether a rule of the user asks for members that this archive lacks.
    pub fn is_about_presence(&self) -> bool {
        matches!(self.policy, Some(Policy::Missing | Policy::Deleted))
    }
}

impl ArchiveRecord {
    /// Returns the verdict without policy.
    pub fn condition(&self) -> Overall {
        self.verdict_by(Finding::is_defect)
    }

    /// Returns the verdict that follows from the errors that `counts` selects.
    pub fn verdict_by(&self, counts: impl Fn(&Finding) -> bool) -> Overall {
        let errors = || self.findings.iter().filter(|finding| finding.severity == Severity::Error);
        let has_warnings = self.findings.iter().any(|finding| finding.severity == Severity::Warning);
        let fails_on_warnings = self.verdict == Overall::Fail && has_warnings && errors().next().is_none();
        if self.error.is_some() || (errors().all(&counts) && !fails_on_warnings) {
            return self.verdict;
        }

        let mut verdict = Overall::Pass;
        for error in errors().filter(|error| counts(error)) {
            match code::find(&error.code).map(|code| code.on_error) {
                Some(OnError::Inconclusive) => verdict = Overall::Inconclusive,
                _ => return Overall::Fail,
            }
        }
        verdict
    }
}
