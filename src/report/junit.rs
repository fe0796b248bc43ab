//! Writes test results in the XML format of JUnit, which Jenkins, GitLab and others can show. Each archive is one test.
//!
//! An archive that fails is a JUnit failure. An unreadable or inconclusive archive is a JUnit error. One that does
//! not count for an audit is skipped. The output is valid according to the schemas of both Ant and Jenkins.

use std::fmt::Write as _;
use std::io::{self, BufRead, Write};

use veritar_core::code::Severity;
use veritar_history::document::Overall;

use crate::earlier::starts_with;
use crate::pipeline::{PrintableFinding as _, PrintableRecord as _, ReportRow, ReportRows, RowRole, VerificationRun};

const START: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n<testsuite name=\"veritar\"";
const END: &str = "</testsuites>";

/// The most findings that are listed for one archive.
const MAX_FINDINGS: usize = 100;

/// Writes the test results.
///
/// # Errors
/// The output could not be written, or the archives could not be read.
pub fn write_junit(out: &mut dyn Write, rows: ReportRows<'_>, run: &VerificationRun<'_>) -> io::Result<()> {
    let summary = run.summary;
    let failures = summary.count(Overall::Fail);
    let errors = summary.archives() - summary.count(Overall::Pass) - failures;
    let seconds = run.finished.duration_since(run.started).as_secs_f64();
    write!(out, "{START} id=\"0\" package=\"veritar\" hostname=\"localhost\"")?;
    write!(out, " timestamp=\"{}\"", run.started.strftime("%Y-%m-%dT%H:%M:%S"))?;
    let skipped = run.uncounted.archives();
    write!(out, " tests=\"{}\" failures=\"{failures}\" errors=\"{errors}\"", summary.archives() + skipped)?;
    if skipped > 0 {
        write!(out, " skipped=\"{skipped}\"")?;
    }
    writeln!(out, " time=\"{seconds:.3}\">")?;
    writeln!(out, "<properties><property name=\"version\" value=\"{}\"/></properties>", env!("CARGO_PKG_VERSION"))?;
    for row in rows {
        write_test_case(out, &row?)?;
    }
    let interrupted =
        if summary.unverified > 0 { "the run was interrupted, so some archives were not verified" } else { "" };
    writeln!(out, "<system-out></system-out>\n<system-err>{interrupted}</system-err>\n</testsuite>\n{END}")
}

fn write_test_case(out: &mut dyn Write, ReportRow { archive, role }: &ReportRow) -> io::Result<()> {
    let name = escaped(&archive.name());
    let seconds = archive.seconds.unwrap_or_default();
    write!(out, "<testcase name=\"{name}\" classname=\"veritar.archives\" time=\"{seconds:.3}\"")?;
    if archive.verdict == Overall::Pass {
        return writeln!(out, "/>");
    }

    let (code, message) = archive.reason().unwrap_or_default();
    if *role == RowRole::Uncounted {
        let message = escaped(&format!("does not count for the verdict: {message} ({code})"));
        return writeln!(out, ">\n<skipped message=\"{message}\"/>\n</testcase>");
    }

    let element = if archive.verdict == Overall::Fail { "failure" } else { "error" };
    let mut details = String::new();
    for finding in archive.problems().take(MAX_FINDINGS) {
        // Writing to a string cannot fail.
        let _ = writeln!(details, "{}", finding.explained());
    }
    let problems = archive.count_findings(Severity::Error).saturating_add(archive.count_findings(Severity::Warning));
    if problems > veritar_core::to_u64(archive.problems().take(MAX_FINDINGS).count()) {
        let _ = writeln!(details, "The archive has {problems} errors and warnings in all.");
    }
    let (code, message, details) = (escaped(code), escaped(&message), escaped(&details));
    writeln!(out, ">\n<{element} type=\"{code}\" message=\"{message}\">{details}</{element}>\n</testcase>")
}

/// Escapes the characters that are markup in XML. The caller must already have escaped control characters, which XML
/// forbids.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            _ => escaped.push(character),
        }
    }
    veritar_core::with_marker_brackets_as(&escaped, "&#91;").replace("::", ":&#58;")
}

/// Whether `input` is a complete document that [`write_junit`] wrote.
pub(crate) fn is_junit(input: &mut dyn BufRead) -> io::Result<bool> {
    if !starts_with(input, START)? {
        return Ok(false);
    }
    let mut rest = Vec::new();
    input.read_to_end(&mut rest)?;
    Ok(rest.trim_ascii_end().ends_with(END.as_bytes()))
}
