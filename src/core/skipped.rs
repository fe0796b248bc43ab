//! Reports a check that did not run, so that it does not look passed.

use crate::code::{self, Code};
use crate::finding::Finding;
use crate::location::Location;

/// The codes that say that a limit or a read error has prevented a check.
const SKIPPED_CODES: [&Code; 6] = [
    &code::LIMIT_REACHED,
    &code::LIMIT_SKIPPED,
    &code::LIMIT_ITEMS,
    &code::IMAGE_NOT_UNPACKED,
    &code::PROBE_NOT_RUN,
    &code::SOURCE_NOT_COMPARED,
];

/// Whether a finding with this code is about a skipped check. Quiet runs print such a warning. With any severity, the
/// finding keeps a report from saying that no problems were found.
#[must_use]
pub fn is_skipped_check(code: &Code) -> bool {
    SKIPPED_CODES.contains(&code)
}

/// A check that a limit has stopped, while the verification went on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedCheck {
    /// The code of the warning.
    pub code: &'static Code,
    check: String,
    reason: String,
    /// The name for `--limit`, if the user can raise the limit.
    limit: Option<&'static str>,
}

impl SkippedCheck {
    /// Describes a skipped search for damage. `check` is a noun phrase, and `reason` is a clause.
    pub fn new(check: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { code: &code::LIMIT_SKIPPED, check: check.into(), reason: reason.into(), limit: None }
    }

    /// Says that later backups are not checked for the loss of these `items`.
    pub fn unwatched(items: &str, reason: impl Into<String>) -> Self {
        Self { code: &code::LIMIT_ITEMS, ..Self::new(format!("the check for the loss of {items}"), reason) }
    }

    /// Adds the limit that the user can raise.
    #[must_use]
    pub fn with_limit(self, name: &'static str) -> Self {
        Self { limit: Some(name), ..self }
    }

    /// Returns the message of the warning.
    #[must_use]
    pub fn message(&self) -> String {
        let remedy = self.limit.map(|name| format!("; raise --limit {name}=N")).unwrap_or_default();
        format!("skipped {}: {}{remedy}", self.check, self.reason)
    }

    /// Returns a warning about the whole archive.
    #[must_use]
    pub fn finding(&self) -> Finding {
        Finding::new(self.code, Location::whole(), self.message())
    }
}
