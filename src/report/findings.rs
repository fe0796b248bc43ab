//! Writes a single finding as text: its message, its place and its explanation.

use std::io;

use anstyle::{AnsiColor, Style};
use veritar_core::code::{Code, OnError, Severity};
use veritar_core::{Area, Finding, escaped_message, escaped_short};
use veritar_verify::Outcome;

use crate::prose::TextWriter;
use crate::text::{DIMMED, RED, YELLOW};

const CYAN: Style = AnsiColor::Cyan.on_default();

/// The `fix` of a finding that needs none. It is not shown.
pub(crate) const NO_FIX: &str = "No action is needed.";

/// The member and the offset of a finding.
pub(crate) fn location(finding: &Finding, outcome: &Outcome) -> String {
    let is_directory = outcome.packaging().is_directory();
    let mut location = Vec::new();
    if let Some(entry) = &finding.location.entry {
        location.push(format!("{} {}", if is_directory { "file" } else { "member" }, escaped_short(entry)));
    } else if let Some(root) = finding.root.as_ref().filter(|root| !root.is_empty()) {
        location.push(format!("directory {}", escaped_short(root)));
    }
    if let Some(offset) = finding.location.offset {
        let stream = match outcome.layers.get(usize::from(finding.location.depth.0)) {
            Some(_) if is_directory => "of the directory's content".to_owned(),
            Some(layer) => format!("of the {} data", layer.format),
            None => "of the content".to_owned(),
        };
        location.push(format!("byte {offset} {stream}"));
    }
    location.join(", ")
}

/// Writes a finding with its explanation. `location` may be empty.
pub(crate) fn write_finding_at(out: &mut dyn TextWriter, finding: &Finding, location: &str) -> io::Result<()> {
    write_message(out, finding)?;
    explain_finding(out, finding, location)
}

/// Writes a finding without its explanation.
pub fn write_message(out: &mut dyn TextWriter, finding: &Finding) -> io::Result<()> {
    write_headline(out, finding, &finding.message)
}

/// Writes the severity and the code of a finding, followed by `text`.
///
/// # Errors
/// The output could not be written.
pub fn write_headline(out: &mut dyn TextWriter, finding: &Finding, text: &str) -> io::Result<()> {
    let style = match finding.severity {
        Severity::Error => RED,
        Severity::Warning => YELLOW,
        Severity::Info => CYAN,
    };
    let (severity, id) = (finding.severity.as_str(), finding.code.id);
    out.headline(&format!("{style}{severity}[{id}]{style:#} "), &escaped_message(text))
}

/// Writes where a finding is, why it matters and what to do.
pub fn explain_finding(out: &mut dyn TextWriter, finding: &Finding, location: &str) -> io::Result<()> {
    write_location(out, location)?;
    write_explanation(out, finding)
}

pub(crate) fn write_location(out: &mut dyn TextWriter, location: &str) -> io::Result<()> {
    if location.is_empty() { Ok(()) } else { out.prose(&label("at"), location) }
}

pub(crate) fn write_explanation(out: &mut dyn TextWriter, finding: &Finding) -> io::Result<()> {
    if let Some(rule) = &finding.rule {
        writeln!(out, "{}{}", label("rule"), escaped_message(rule))?;
    }
    out.prose(&label("why"), &escaped_message(finding.why()))?;
    if finding.fix() != NO_FIX {
        out.prose(&label("fix"), &escaped_message(finding.fix()))?;
    }
    Ok(())
}

pub(crate) fn label(name: &str) -> String {
    format!("    {DIMMED}{name:>4}{DIMMED:#} ")
}

/// Writes the description of `code`.
///
/// # Errors
/// The output could not be written.
pub fn write_code(out: &mut dyn TextWriter, code: &Code) -> io::Result<()> {
    let effect = match (Area::of(code), code.on_error) {
        (Area::Audit, OnError::Fail) => "the cluster is not ready (exit code 1)",
        (Area::Audit, OnError::Inconclusive) => "the audit is undecided (exit code 3)",
        (Area::Rehearse, OnError::Fail) => "the rehearsal fails (exit code 1)",
        (_, OnError::Fail) => "the archive fails (exit code 1)",
        (_, OnError::Inconclusive) => "the verdict is inconclusive (exit code 3)",
    };
    let fixed = if code.is_fixed() { "; the severity cannot be lowered" } else { "" };
    writeln!(out, "{}: {}\n", code.id, code.title)?;
    let severity = code.severity.as_str();
    if code.severity == Severity::Error {
        out.prose("severity  ", &format!("error: {effect}{fixed}"))?;
    } else {
        out.prose("severity  ", &format!("{severity}; if set to error, {effect}"))?;
    }
    out.prose("kind      ", code.kind().as_str())?;
    out.prose("why       ", code.why)?;
    out.prose("fix       ", code.fix)?;
    if code.severity == Severity::Warning || (code.severity == Severity::Error && !code.is_fixed()) {
        let id = code.id;
        let advice =
            format!("Add `--severity {id}=info`, or `\"{id}\" = \"info\"` under `[severity]` in the configuration.");
        out.prose("silence   ", &advice)?;
    }
    Ok(())
}
