//! Defines the exit codes, and the errors that end a command without a verdict.
//!
//! | code | meaning |
//! |---|---|
//! | 0 | pass: every byte was read and every check passed |
//! | 1 | fail: an archive is damaged, tampered with or truncated, or breaks a rule |
//! | 2 | usage error: invalid options, or an unreadable or invalid rule file or secret |
//! | 3 | inconclusive: missing or wrong passphrase, unsupported format, no matching rule set, a limit was reached |
//! | 4 | input or output error: something could not be read or written; the only code worth a retry |
//! | 129, 130, 131, 143 | SIGHUP, SIGINT, SIGQUIT, SIGTERM: a backup was cancelled and cleaned up |
//!
//! Code 1 also means that `cat` or `find` found no member, or that `diff` found differences.
//!
//! With several archives, 1 takes precedence over 4, 4 over 3, and 3 over 0.

use std::process::ExitCode;
use std::{fmt, io};

use veritar_audit::AuditError;
use veritar_backup::PublishError;
use veritar_core::code::OnError;
use veritar_core::{ArchiveCondition, Finding, escaped_message, without_url_secrets};
use veritar_history::document::Overall;
use veritar_report::{Completeness, DiffResult};
use veritar_rule::RuleErrors;
use veritar_verify::{Certainty, Error};

use super::output;

/// An exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Exit code 0.
    Pass,
    /// Exit code 1.
    Fail,
    /// Exit code 2.
    Usage,
    /// Exit code 3.
    Inconclusive,
    /// Exit code 4.
    InputOutput,
    /// The exit code is 128 plus the number of the signal that cancelled the work.
    Signal(u8),
}

impl Exit {
    /// Returns the number that the process exits with.
    pub fn number(self) -> u8 {
        match self {
            Self::Pass => 0,
            Self::Fail => 1,
            Self::Usage => 2,
            Self::Inconclusive => 3,
            Self::InputOutput => 4,
            Self::Signal(number) => number.saturating_add(128),
        }
    }

    /// Returns the code for these findings.
    pub(crate) fn of<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Self {
        ArchiveCondition::of(findings).into()
    }

    /// Returns the code that takes precedence.
    #[must_use]
    pub(crate) fn worse(self, other: impl Into<Self>) -> Self {
        let rank = |exit: Self| match exit {
            Self::Pass => 0,
            Self::Inconclusive => 1,
            Self::InputOutput => 2,
            Self::Usage => 3,
            Self::Fail => 4,
            Self::Signal(_) => 5,
        };
        let other = other.into();
        if rank(other) > rank(self) { other } else { self }
    }

    /// Returns the code if a wanted member was not found. That is only certain if everything could be read.
    #[must_use]
    pub(crate) fn or_not_found(self) -> Self {
        if self == Self::Pass { Self::Fail } else { self }
    }

    /// Returns the verdict that the code stands for.
    pub(crate) fn verdict(self) -> Overall {
        match self {
            Self::Pass => Overall::Pass,
            Self::Fail => Overall::Fail,
            Self::Inconclusive => Overall::Inconclusive,
            Self::Usage | Self::InputOutput | Self::Signal(_) => Overall::Error,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.number())
    }
}

impl From<Overall> for Exit {
    fn from(overall: Overall) -> Self {
        match overall {
            Overall::Pass => Self::Pass,
            Overall::Fail => Self::Fail,
            Overall::Inconclusive => Self::Inconclusive,
            Overall::Error => Self::InputOutput,
        }
    }
}

impl From<ArchiveCondition> for Exit {
    fn from(condition: ArchiveCondition) -> Self {
        match condition {
            ArchiveCondition::Intact | ArchiveCondition::PossiblyDamaged => Self::Pass,
            ArchiveCondition::Unchecked => Self::Inconclusive,
            ArchiveCondition::Failed | ArchiveCondition::Damaged => Self::Fail,
        }
    }
}

impl From<Certainty> for Exit {
    fn from(certainty: Certainty) -> Self {
        match certainty {
            Certainty::Proved => Self::Pass,
            Certainty::Probable => Self::Inconclusive,
            Certainty::Partial => Self::Fail,
        }
    }
}

impl From<DiffResult> for Exit {
    fn from(result: DiffResult) -> Self {
        match result {
            DiffResult::Same => Self::Pass,
            DiffResult::Undecided => Self::Inconclusive,
            DiffResult::Different => Self::Fail,
        }
    }
}

impl From<Completeness> for Exit {
    fn from(result: Completeness) -> Self {
        match result {
            Completeness::Complete => Self::Pass,
            Completeness::Undecided => Self::Inconclusive,
            Completeness::Incomplete => Self::Fail,
        }
    }
}

impl From<OnError> for Exit {
    fn from(effect: OnError) -> Self {
        match effect {
            OnError::Inconclusive => Self::Inconclusive,
            OnError::Fail => Self::Fail,
        }
    }
}

impl From<PublishError> for CliError {
    fn from(error: PublishError) -> Self {
        Self::InputOutput(escaped_message(&error.to_string()))
    }
}

impl From<AuditError> for CliError {
    fn from(error: AuditError) -> Self {
        match error {
            AuditError::Usage(message) => Self::Usage(message),
            AuditError::InputOutput(message) => Self::InputOutput(message),
        }
    }
}

/// An error that ends a command without a verdict.
#[derive(Debug)]
pub(crate) enum CliError {
    /// An option, or a file that an option names, is invalid.
    Usage(String),
    /// A rule file is invalid.
    Rules(RuleErrors),
    /// Reading or writing failed.
    InputOutput(String),
    /// The reader of the output closed it.
    ClosedPipe,
    /// Standard error is redirected into an input file, which a message would damage.
    Unprintable,
}

impl CliError {
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Usage(_) | Self::Rules(_) | Self::Unprintable => Exit::Usage,
            Self::InputOutput(_) | Self::ClosedPipe => Exit::InputOutput,
        }
    }

    /// Returns the error as text, for receipts and notifications.
    pub(crate) fn message(&self) -> String {
        match self {
            Self::Usage(message) | Self::InputOutput(message) => without_url_secrets(message),
            Self::Rules(errors) => errors.to_string(),
            Self::ClosedPipe | Self::Unprintable => "output could not be written".to_owned(),
        }
    }

    /// Prints the error on standard error.
    pub(crate) fn print(&self) {
        match self {
            Self::Usage(_) | Self::InputOutput(_) => output::print_error(&self.message()),
            Self::Rules(errors) => output::print_rule_errors(errors),
            Self::ClosedPipe | Self::Unprintable => {}
        }
    }

    /// Converts an error from writing to standard output.
    pub(crate) fn output(error: &io::Error) -> Self {
        if error.kind() == io::ErrorKind::BrokenPipe {
            Self::ClosedPipe
        } else {
            Self::InputOutput(format!("failed to write the output: {error}"))
        }
    }
}

impl From<Error> for CliError {
    fn from(error: Error) -> Self {
        let message = escaped_message(&error.to_string());
        match error {
            Error::Secret(_) => Self::Usage(message),
            _ => Self::InputOutput(message),
        }
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}
