//! Why an archive could not be read at all. A damaged archive is no error but an [`Outcome`](crate::Outcome).

use std::{fmt, io};

use veritar_core::code::{OnError, Severity};
use veritar_core::{Finding, escaped, escaped_message};

use crate::digest::HashingPanicked;

/// Why an archive could not be read at all.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Reading the archive failed, or it changed while it was read.
    #[error("failed to read {archive}: {error}")]
    Input {
        /// The archive's name.
        archive: String,
        /// The error of the system.
        #[source]
        error: io::Error,
    },
    /// A passphrase or key could not be fetched.
    #[error("failed to fetch a secret: {0}")]
    Secret(#[source] io::Error),
    /// The reader did not account for every byte, a defect of veritar: its findings cannot be trusted.
    #[error("internal error: {read} bytes of {archive} read, {counted} accounted for; please report this")]
    Unaccounted {
        /// The archive's name.
        archive: String,
        /// Bytes read.
        read: u64,
        /// Bytes accounted for.
        counted: u64,
    },
    /// A worker thread panicked, a defect of veritar.
    #[error("internal error: {0}")]
    Panicked(#[from] HashingPanicked),
    /// The caller of [`read_members`](crate::read_members) failed to process a member.
    #[error("failed to process a member: {0}")]
    Receiver(#[source] io::Error),
    /// The archive is damaged, and the caller asked for an intact one.
    #[error(transparent)]
    Damaged(#[from] Damaged),
}

/// The same text as `Display`: it is what a program prints that returns this error from `main`.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The archive is damaged or incomplete, or could not be read for want of a secret, so that nothing read from it is to be relied on.
#[derive(Clone, PartialEq, Eq)]
pub struct Damaged {
    /// The archive's name.
    pub archive: String,
    /// All findings about the archive; empty if its end was never reached.
    pub findings: Vec<Finding>,
}

impl fmt::Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let archive = escaped(self.archive.as_bytes());
        let worst =
            self.findings.iter().max_by_key(|finding| (finding.severity, std::cmp::Reverse(finding.location.depth)));
        match worst {
            Some(Finding { code, message, .. }) => {
                let state = if self.is_undecided() { "could not be read" } else { "is damaged or incomplete" };
                write!(f, "{archive} {state}: {}: {}", code.id, escaped_message(message))
            }
            None => write!(f, "{archive} was not read to its end"),
        }
    }
}

impl Damaged {
    /// Whether nothing says that the archive is damaged: a passphrase, a key or a limit kept it from being read.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        let mut errors = self.findings.iter().filter(|finding| finding.severity == Severity::Error).peekable();
        errors.peek().is_some() && errors.all(|finding| finding.code.on_error == OnError::Inconclusive)
    }
}

impl fmt::Debug for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Damaged {}
