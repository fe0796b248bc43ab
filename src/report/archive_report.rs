//! Defines [`ArchiveReport`], the result for one archive from which every report format is written.

use veritar_history::document::Overall;
use veritar_io::ObjectUrl;
use veritar_verify::Outcome;

/// The report for one archive.
#[derive(Debug)]
pub enum ArchiveReport {
    /// The archive was verified, with this outcome.
    Outcome(Box<Outcome>),
    /// The archive could not be read.
    Unreadable {
        /// The archive's name.
        source: String,
        /// The error.
        message: String,
    },
    /// A directory contains no archives. It may be the wrong directory, or not be mounted.
    EmptyDirectory {
        /// The name of the directory.
        source: String,
    },
}

impl ArchiveReport {
    /// Returns the name of the archive or directory.
    pub fn source(&self) -> &str {
        match self {
            Self::Outcome(outcome) => &outcome.source,
            Self::Unreadable { source, .. } | Self::EmptyDirectory { source } => source,
        }
    }

    /// The verdict on the archive.
    pub fn verdict(&self) -> Overall {
        match self {
            Self::Unreadable { .. } => Overall::Error,
            Self::EmptyDirectory { .. } => Overall::Inconclusive,
            Self::Outcome(outcome) => outcome.verdict.into(),
        }
    }

    /// Returns the reason why there is no outcome.
    pub(crate) fn error(&self) -> Option<&str> {
        match self {
            Self::Outcome(_) => None,
            Self::Unreadable { message, .. } => Some(message),
            Self::EmptyDirectory { source } => Some(empty_directory(source)),
        }
    }
}

/// Returns the message for a directory or URL that contains no archives.
pub fn empty_directory(name: &str) -> &'static str {
    if ObjectUrl::parse(name).is_some() {
        "no archive was found at this URL; check the bucket and the path"
    } else {
        "no archive was found in this directory; its files may have unknown formats; if it is empty, check the path and \
         that the disk is mounted"
    }
}
