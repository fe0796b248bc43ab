//! The input of all reports on archives.

use veritar_io::ObjectUrl;
use veritar_verify::Outcome;
use veritar_verify::document::Overall;

/// The report for one archive.
#[derive(Debug)]
pub enum ArchiveReport {
    /// The outcome of its verification.
    Outcome(Box<Outcome>),
    /// It could not be read.
    Unreadable {
        /// The archive's name.
        source: String,
        /// The error.
        message: String,
    },
    /// A folder without archives, which may be the wrong one, or not mounted.
    EmptyFolder {
        /// The folder's name.
        source: String,
    },
}

impl ArchiveReport {
    /// The name of the archive or folder.
    pub fn source(&self) -> &str {
        match self {
            Self::Outcome(outcome) => &outcome.source,
            Self::Unreadable { source, .. } | Self::EmptyFolder { source } => source,
        }
    }

    /// The verdict on the archive.
    pub fn verdict(&self) -> Overall {
        match self {
            Self::Unreadable { .. } => Overall::Error,
            Self::EmptyFolder { .. } => Overall::Inconclusive,
            Self::Outcome(outcome) => outcome.verdict.into(),
        }
    }

    /// Why nothing is known about it.
    pub(crate) fn error(&self) -> Option<&str> {
        match self {
            Self::Outcome(_) => None,
            Self::Unreadable { message, .. } => Some(message),
            Self::EmptyFolder { source } => Some(empty_folder(source)),
        }
    }
}

/// The message about a folder without archives.
pub fn empty_folder(name: &str) -> &'static str {
    if ObjectUrl::parse(name).is_some() {
        "no archive below this URL; check the bucket and the folder"
    } else {
        "no archive in this folder; check that it is the right one, and mounted"
    }
}
