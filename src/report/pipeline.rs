//! Holds the code that the formats for CI pipelines and monitoring share: GitHub, JUnit, SARIF and Prometheus.
//!
//! These formats are written from the records of the JSON report, which they read one at a time.

use std::io;
use std::path::{Component, Path};

use jiff::Timestamp;
use veritar_core::code::Severity;
use veritar_core::{CertificateTime, escaped_message, escaped_path_text, escaped_short};
use veritar_history::document::{ArchiveRecord, Finding};
use veritar_io::ObjectUrl;

use crate::summary::Summary;

/// The information about a whole run that these formats show in addition to the archives.
#[derive(Clone, Copy)]
pub struct VerificationRun<'a> {
    /// The verdicts of the rows that count.
    pub summary: &'a Summary,
    /// The verdicts of the rows that [do not](RowRole::Uncounted).
    pub uncounted: &'a Summary,
    /// When the verification started.
    pub started: Timestamp,
    /// When the verification ended.
    pub finished: Timestamp,
    /// The current directory. Pipelines name files relative to it.
    pub directory: &'a Path,
}

/// The rows of a run, in order.
pub type ReportRows<'a> = &'a mut dyn Iterator<Item = io::Result<ReportRow>>;

/// An archive, or something that is presented as one.
pub struct ReportRow {
    /// The name, the verdict and the findings.
    pub archive: ArchiveRecord,
    /// What it stands for.
    pub role: RowRole,
}

/// Says what a row stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowRole {
    /// An archive.
    Archive,
    /// An archive that does not pass, but is no reason for the verdict of an audit, such as an older backup.
    Uncounted,
    /// A cluster or a series of an audit.
    Subject {
        /// The time after which a certificate prevents its restore.
        restorable_until: Option<CertificateTime>,
    },
}

impl From<ArchiveRecord> for ReportRow {
    fn from(archive: ArchiveRecord) -> Self {
        Self { archive, role: RowRole::Archive }
    }
}

impl RowRole {
    /// Returns the severity with which a finding of such a row is shown.
    pub fn shown(self, severity: Severity) -> Severity {
        if self == Self::Uncounted { severity.min(Severity::Warning) } else { severity }
    }
}

/// The parts of an archive record that the formats for pipelines print.
pub(crate) trait PrintableRecord {
    /// Returns the code and message of the first problem, or of the read error. Returns `None` if there is neither.
    fn reason(&self) -> Option<(&str, String)>;

    /// Returns the name of the archive, with unprintable characters escaped.
    fn name(&self) -> String;
}

impl PrintableRecord for ArchiveRecord {
    fn reason(&self) -> Option<(&str, String)> {
        match &self.error {
            Some(error) => Some(("unreadable", escaped_message(error))),
            None => self.problems().next().map(|finding| (&*finding.code, escaped_message(&finding.summary()))),
        }
    }

    fn name(&self) -> String {
        escaped_path_text(&self.source)
    }
}

/// The parts of a finding, escaped for printing.
pub(crate) trait PrintableFinding {
    /// The message, with unprintable characters escaped.
    fn message(&self) -> String;

    /// The next step that the user should take.
    fn fix(&self) -> String;

    /// The path of the member, escaped.
    fn escaped_member(&self) -> Option<String>;

    /// The finding as lines of text.
    fn explained(&self) -> String;
}

impl PrintableFinding for Finding {
    fn message(&self) -> String {
        escaped_message(&self.message)
    }

    fn fix(&self) -> String {
        escaped_message(&self.help)
    }

    fn escaped_member(&self) -> Option<String> {
        let path = self.entry.clone()?.into_bytes().unwrap_or_default();
        Some(escaped_short(&path))
    }

    fn explained(&self) -> String {
        let Self { code, severity, .. } = self;
        let member = self.escaped_member().map(|member| format!("\n  at   member {member}")).unwrap_or_default();
        let why = escaped_message(&self.why);
        format!("{severity}[{code}] {}{member}\n  why  {why}\n  fix  {}", self.message(), self.fix())
    }
}

impl VerificationRun<'_> {
    /// Returns the path of an archive relative to the current directory. Returns `None` if the archive is outside that
    /// directory or is not a file.
    pub(crate) fn path_in_directory(&self, source: &str) -> Option<String> {
        // As a path, `s3://bucket/x` would be the relative path `s3:/bucket/x`.
        if ObjectUrl::parse(source).is_some() {
            return None;
        }

        let path = Path::new(source);
        let relative = if path.is_absolute() { path.strip_prefix(self.directory).ok()? } else { path };
        let mut names = Vec::new();
        for component in relative.components() {
            match component {
                Component::Normal(name) => names.push(name.to_str()?),
                Component::CurDir => {}
                _ => return None,
            }
        }
        if names.is_empty() || source == "standard input" {
            return None;
        }
        Some(names.join("/"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_not_a_path_in_the_directory() {
        let (summary, now) = (Summary::default(), Timestamp::UNIX_EPOCH);
        let run = VerificationRun {
            summary: &summary,
            uncounted: &summary,
            started: now,
            finished: now,
            directory: Path::new("/work"),
        };

        assert_eq!(run.path_in_directory("s3://bucket/x"), None);
        assert_eq!(run.path_in_directory("https://example.org/x"), None);
        assert_eq!(run.path_in_directory("./s3://x").as_deref(), Some("s3:/x"));
        assert_eq!(run.path_in_directory("/work/a/x").as_deref(), Some("a/x"));
    }
}
