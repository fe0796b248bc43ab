//! Defines the errors that prevent an archive from being read.
//!
//! A verification does not report damage as an error. It returns an [`Outcome`](crate::Outcome) with findings instead.

use std::{fmt, io};

use veritar_core::code::{OnError, Severity};
use veritar_core::{Finding, escaped, escaped_message};

use crate::queue::HashingPanicked;

/// The reason why an archive could not be read.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Reading the archive failed, or it changed while it was read.
    #[error("failed to read {archive}: {error}")]
    Input {
        /// The archive's name.
        archive: String,
        /// The error that the operating system or the object store reported.
        #[source]
        error: io::Error,
    },
    /// A passphrase or key could not be fetched.
    #[error("failed to fetch a secret: {0}")]
    Secret(#[source] io::Error),
    /// The reader did not account for every byte. This is a bug in veritar, and the findings cannot be trusted.
    #[error("internal error: {read} bytes of {archive} read, {counted} accounted for; please report this")]
    Unaccounted {
        /// The archive's name.
        archive: String,
        /// The number of bytes that were read.
        read: u64,
        /// The number of bytes that were accounted for.
        counted: u64,
    },
    /// A worker thread panicked. This is a bug in veritar.
    #[error("internal error: {0}")]
    Panicked(#[from] HashingPanicked),
    /// The caller of [`read_members`](crate::read_members) failed to process a member.
    #[error("failed to process a member: {0}")]
    Receiver(#[source] io::Error),
    /// The archive is damaged, and the caller asked for an intact one.
    #[error(transparent)]
    Damaged(#[from] Damaged),
}

/// Writes the same text as `Display`, because Rust prints the `Debug` form of an error that `main` returns.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The error for an archive that is damaged or incomplete, or that could not be read because a secret is missing.
/// Nothing that was read from the archive can be relied on.
#[derive(Clone, PartialEq, Eq)]
pub struct Damaged {
    /// The archive's name.
    pub archive: String,
    /// All findings about the archive, including those about a truncation. The list is empty if the caller's
    /// [`Sink`](veritar_archive::Sink) stopped the walk early, because the layers were then never checked.
    pub findings: Vec<Finding>,
}

impl fmt::Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let archive = escaped(self.archive.as_bytes());
        // The most severe finding is shown. If several are equally severe, the one in the outermost layer is chosen,
        // because damage there causes the findings in the inner layers.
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
    /// Whether the archive may be intact, and only a missing passphrase, a missing key or a limit prevented reading it.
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
