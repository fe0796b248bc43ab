//! What the formats for pipelines have in common. They read archives one after the other, as the JSON report has them.

use std::io;
use std::path::{Component, Path};

use jiff::Timestamp;
use veritar_core::code::Severity;
use veritar_core::{escaped, escaped_message, escaped_short};
use veritar_verify::document::{ArchiveRecord, Finding};

use crate::summary::Summary;

/// What these formats show besides the archives.
#[derive(Clone, Copy)]
pub struct VerificationRun<'a> {
    /// The verdict on all archives.
    pub summary: &'a Summary,
    /// When the verification started.
    pub started: Timestamp,
    /// When it ended.
    pub finished: Timestamp,
    /// The current folder. Pipelines name files relative to it.
    pub folder: &'a Path,
}

/// The archives of a run, in order.
pub type ReportedArchives<'a> = &'a mut dyn Iterator<Item = io::Result<ArchiveRecord>>;

/// The parts of an archive record that the formats for pipelines print.
pub(crate) trait PrintableRecord {
    /// Its errors and warnings, errors first.
    fn problems(&self) -> impl Iterator<Item = &Finding>;

    /// The code and message of the first problem, or why it could not be read. `None` if all is well.
    fn reason(&self) -> Option<(&str, String)>;

    /// Its name, escaped.
    fn name(&self) -> String;
}

impl PrintableRecord for ArchiveRecord {
    fn problems(&self) -> impl Iterator<Item = &Finding> {
        let of = |severity| self.findings.iter().filter(move |finding| finding.severity == severity);
        of(Severity::Error).chain(of(Severity::Warning))
    }

    fn reason(&self) -> Option<(&str, String)> {
        match &self.error {
            Some(error) => Some(("unreadable", escaped_message(error))),
            None => self.problems().next().map(|finding| (&*finding.code, finding.message())),
        }
    }

    fn name(&self) -> String {
        escaped(self.source.as_bytes()).to_string()
    }
}

/// The parts of a finding, escaped for printing.
pub(crate) trait PrintableFinding {
    /// What happened, in printable characters.
    fn message(&self) -> String;

    /// The next step that the user should take.
    fn fix(&self) -> String;

    /// The path of the member, escaped.
    fn member(&self) -> Option<String>;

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

    fn member(&self) -> Option<String> {
        Some(escaped_short(&self.entry.clone()?.into_bytes().unwrap_or_default()))
    }

    fn explained(&self) -> String {
        let Self { code, severity, .. } = self;
        let member = self.member().map(|member| format!("\n  at   member {member}")).unwrap_or_default();
        let why = escaped_message(&self.why);
        format!("{severity}[{code}] {}{member}\n  why  {why}\n  fix  {}", self.message(), self.fix())
    }
}

impl VerificationRun<'_> {
    /// The path of an archive below the current folder. `None` if it is elsewhere, or no file.
    pub(crate) fn path_in_folder(&self, source: &str) -> Option<String> {
        let path = Path::new(source);
        let below = if path.is_absolute() { path.strip_prefix(self.folder).ok()? } else { path };
        let mut names = Vec::new();
        for component in below.components() {
            match component {
                Component::Normal(name) => names.push(name.to_str()?),
                Component::CurDir => {}
                _ => return None,
            }
        }
        (!names.is_empty() && source != "standard input").then(|| names.join("/"))
    }
}
