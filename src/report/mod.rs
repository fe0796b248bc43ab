//! Reports: outcomes as text and HTML for people, as JSON and in the formats of pipelines for programs, and listings of members.
//!
//! Every byte from an archive is escaped. JSON documents are versioned and have their own types.

mod diff;
mod earlier;
mod evidence;
mod found;
mod frame;
mod github;
mod html;
pub mod json;
mod junit;
mod layers;
mod lines;
pub mod listing;
mod pipeline;
mod prometheus;
mod prose;
mod sarif;
pub mod schema;
mod summary;
mod text;

pub use diff::{Compared, ComparedSides, DiffResult, diff};
pub use earlier::is_report;
pub use evidence::{Claim, SigningKey, evidence};
pub use found::{FoundMember, found, found_lines};
pub use frame::{Frame, frame};
pub use github::{github, github_summary};
pub use html::{Headline, html};
pub use junit::junit;
pub use layers::layers;
pub use lines::{archive_lines, summary_line};
pub use pipeline::{ReportedArchives, Run};
#[cfg(feature = "backup")]
pub(crate) use prometheus::Metrics;
pub use prometheus::{prometheus, with_run_label};
pub use prose::{TextOutput, TextWriter};
pub use sarif::sarif;
pub use summary::Summary;
pub use text::{DIMMED, GREEN, RED, YELLOW, explain, explain_finding, text, verdict, write_message};

pub use crate::document::Overall;
use crate::source::ObjectUrl;
use crate::verify::Outcome;

/// What is reported on one archive.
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
    fn error(&self) -> Option<&str> {
        match self {
            Self::Outcome(_) => None,
            Self::Unreadable { message, .. } => Some(message),
            Self::EmptyFolder { source } => Some(empty_folder(source)),
        }
    }
}

/// The message about a folder without archives.
pub(crate) fn empty_folder(name: &str) -> &'static str {
    if ObjectUrl::parse(name).is_some() {
        "no archive below this URL; check the bucket and the folder"
    } else {
        "no archive in this folder; check that it is the right one, and mounted"
    }
}
