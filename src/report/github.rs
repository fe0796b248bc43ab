//! Writes reports for GitHub Actions: annotations, which a step prints as `::error …` commands, and the step summary.

use std::io::{self, BufRead, Write};

use veritar_core::code::Severity;
use veritar_core::{escaped, human_bytes};
use veritar_history::document::Overall;

use crate::pipeline::{PrintableFinding as _, PrintableRecord as _, ReportRow, ReportRows, RowRole, VerificationRun};
use crate::summary::Summary;
use crate::text::count_archives;

/// GitHub shows at most this many errors for one step, and the same number of warnings.
const MAX_ANNOTATIONS: usize = 10;

/// The size limit for the table rows of the step summary. GitHub drops a summary that is larger than 1 MiB.
const MAX_SUMMARY_BYTES: usize = 900 << 10;

/// The start of the last command, which gives the verdict on all archives.
const TOTAL_COMMAND: &str = "::notice title=veritar::";

/// Writes the first errors and warnings as annotations, then the verdict.
///
/// # Errors
/// The output could not be written, or the archives could not be read.
pub fn write_github(out: &mut dyn Write, rows: ReportRows<'_>, run: &VerificationRun<'_>) -> io::Result<()> {
    let (mut errors, mut warnings) = (Annotations::new("error"), Annotations::new("warning"));
    for row in rows {
        let ReportRow { archive, role } = row?;
        let path = run.path_in_directory(&archive.source);
        let name = archive.name();
        if archive.error.is_some()
            && let Some((title, error)) = archive.reason()
        {
            let annotations = if role == RowRole::Uncounted { &mut warnings } else { &mut errors };
            annotations.add(path.as_deref(), title, &format!("{name}: {error}"));
        }
        for finding in archive.problems() {
            let annotations = if role.shown(finding.severity) == Severity::Error { &mut errors } else { &mut warnings };
            annotations.add(
                path.as_deref(),
                &finding.code,
                &format!("{name}: {}\nfix: {}", finding.message(), finding.fix()),
            );
        }
    }
    errors.write(out)?;
    warnings.write(out)?;
    writeln!(out, "{TOTAL_COMMAND}{}", escape_message(&total(run.summary)))
}

/// The annotations of one kind, which is either `error` or `warning`.
struct Annotations {
    kind: &'static str,
    /// The number of annotations that were added, including those beyond the limit.
    count: usize,
    /// The commands for the first [`MAX_ANNOTATIONS`] annotations.
    commands: Vec<String>,
}

impl Annotations {
    fn new(kind: &'static str) -> Self {
        Self { kind, count: 0, commands: Vec::new() }
    }

    fn add(&mut self, file: Option<&str>, title: &str, message: &str) {
        self.count += 1;
        if self.commands.len() >= MAX_ANNOTATIONS {
            return;
        }
        let file_property = match file {
            Some(file) => format!("file={},", escape_property(&escaped(file.as_bytes()).to_string())),
            None => String::new(),
        };
        let (title, message) = (escape_property(title), escape_message(message));
        self.commands.push(format!("::{} {file_property}title={title}::{message}", self.kind));
    }

    fn write(mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.count > MAX_ANNOTATIONS {
            // The last annotation that GitHub shows is replaced by one that says how many are missing.
            self.commands.truncate(MAX_ANNOTATIONS - 1);
            let (kind, more) = (self.kind, self.count - self.commands.len());
            self.commands.push(format!("::{kind} title=veritar::{more} more {kind}s; the summary lists the archives"));
        }
        self.commands.iter().try_for_each(|command| writeln!(out, "{command}"))
    }
}

/// Escapes the message of a command.
fn escape_message(text: &str) -> String {
    let text = veritar_core::with_marker_brackets_as(text, "\\x5b");
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes the value of a property.
fn escape_property(text: &str) -> String {
    escape_message(text).replace(':', "%3A").replace(',', "%2C")
}

/// The verdict on all archives.
fn total(summary: &Summary) -> String {
    format!("{} {}", summary.overall().as_str().to_uppercase(), count_archives(summary))
}

/// Writes the step summary, with the archives that do not pass first. The table is in HTML, so that names cannot be
/// interpreted as Markdown.
///
/// # Errors
/// The output could not be written, or the archives could not be read.
pub fn write_github_summary(out: &mut dyn Write, rows: ReportRows<'_>, run: &VerificationRun<'_>) -> io::Result<()> {
    let (mut failed, mut passed) = (String::new(), String::new());
    let mut omitted = 0_usize;
    for row in rows {
        let ReportRow { archive, role } = row?;
        let remark = if role == RowRole::Uncounted { " (does not count)" } else { "" };
        let reason = archive.reason().map(|(code, message)| format!("{code}: {message}")).unwrap_or_default();
        let row = format!(
            "<tr><td>{}{remark}</td><td><code>{}</code></td><td>{}</td><td>{}</td><td>{}</td></tr>\n",
            archive.verdict.as_str(),
            escape_html(&archive.name()),
            archive.entries,
            human_bytes(archive.bytes),
            escape_html(&reason)
        );
        let rows = if archive.verdict == Overall::Pass { &mut passed } else { &mut failed };
        // Each of the two groups may use half of the limit, which is enough for thousands of archives.
        if rows.len() + row.len() > MAX_SUMMARY_BYTES / 2 {
            omitted += 1;
        } else {
            rows.push_str(&row);
        }
    }
    writeln!(out, "<h3>veritar: {}</h3>\n<table>", escape_html(&total(run.summary)))?;
    writeln!(out, "<tr><th>verdict</th><th>archive</th><th>entries</th><th>size</th><th>first problem</th></tr>")?;
    write!(out, "{failed}{passed}")?;
    if omitted > 0 {
        writeln!(out, "<tr><td colspan=\"5\">{omitted} more archives</td></tr>")?;
    }
    writeln!(out, "</table>\n")
}

fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Whether `input` is the complete output of [`write_github`]. Every line must be a command, and the last one must
/// give the verdict on all archives.
pub(crate) fn is_github(input: &mut dyn BufRead) -> io::Result<bool> {
    let mut line = Vec::new();
    let mut ends_with_total = false;
    while input.read_until(b'\n', &mut line)? > 0 {
        if !(line.starts_with(b"::") && line.ends_with(b"\n")) {
            return Ok(false);
        }
        ends_with_total = line.starts_with(TOTAL_COMMAND.as_bytes());
        line.clear();
    }
    Ok(ends_with_total)
}
