//! Says how a user can accept a finding, and what a finding of an audit is about.

use crate::code::{self, Code, Severity};
use crate::{normalized, shell_quoted};

/// The codes whose advice offers a lower severity.
const OFFERED_SEVERITIES: [(&Code, Severity); 17] = [
    (&code::SALVAGE_UNPROVED, Severity::Warning),
    (&code::POSTGRES_WAL_MISSING, Severity::Warning),
    (&code::SOURCE_UNPROVED, Severity::Warning),
    (&code::SOURCE_REJECTED, Severity::Info),
    (&code::LIMIT_SKIPPED, Severity::Info),
    (&code::LIMIT_ITEMS, Severity::Info),
    (&code::RULE_PARENT_DIRECTORY, Severity::Info),
    (&code::RULE_SHRUNK, Severity::Warning),
    (&code::PROBE_HARD_LINK, Severity::Warning),
    (&code::PROBE_NOT_RUN, Severity::Info),
    (&code::DUMP_NO_TABLE, Severity::Info),
    (&code::DUMP_NO_DEFINITIONS, Severity::Info),
    (&code::DUMP_NO_ROWS, Severity::Info),
    (&code::SQL_OVERWRITTEN, Severity::Warning),
    (&code::AUDIT_NO_TABLE, Severity::Info),
    (&code::LOSS_NOT_COMPARED, Severity::Info),
    (&code::EXTRACT_CHAIN_GAP, Severity::Warning),
];

/// The setting that accepts a finding, if the user knows that it does no harm.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remedy {
    /// A lower severity for this code.
    Severity(&'static Code, Severity),
    /// No check of the content of the member with this path.
    SkipContent(Vec<u8>),
    /// The acceptance of one loss, with the value for `--accept-loss`.
    AcceptLoss(String),
}

impl Remedy {
    /// Returns the remedy that the advice of `code` offers.
    #[doc(hidden)]
    #[must_use]
    pub fn of_code(code: &Code) -> Option<Self> {
        let (code, severity) = OFFERED_SEVERITIES.into_iter().find(|(offering, _)| *offering == code)?;
        Some(Self::Severity(code, severity))
    }

    /// Returns the option for the command line, quoted for a shell.
    #[must_use]
    pub fn option(&self) -> String {
        match self {
            Self::Severity(code, severity) => format!("--severity {}={}", code.id, severity.as_str()),
            // The pattern `a.sql` would match that name in every directory, whereas `./a.sql` matches only at the top
            // level. The prefix also keeps a name such as `-a.sql` from being parsed as an option.
            Self::SkipContent(path) => {
                let literal = globset::escape(&String::from_utf8_lossy(&normalized(path))).replace('\\', "\\\\");
                format!("--skip-content {}", shell_quoted(&format!("./{literal}")))
            }
            Self::AcceptLoss(value) => {
                let separator = if value.starts_with('-') { "=" } else { " " };
                format!("--accept-loss{separator}{}", shell_quoted(value))
            }
        }
    }
}

/// The thing that a finding of an audit is about.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Subject {
    /// One archive, by its path.
    Archive(String),
    /// A series, by its name.
    Series(String),
    /// A part of a cluster, by its name in `--parts`.
    Part(&'static str),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_has_a_remedy_if_its_advice_lowers_its_severity() {
        for code in code::ALL {
            let options = ["info", "warning"].map(|severity| format!("--severity {}={severity}", code.id));
            let advised = options.into_iter().find(|option| code.fix.contains(option));
            assert_eq!(Remedy::of_code(code).map(|remedy| remedy.option()), advised, "{}", code.id);
        }
    }
}
