//! Writes the compact text report for many archives.
//!
//! Each archive gets one line as soon as it has been verified, followed by details if it does not pass. A summary line
//! ends the report.

use std::io::{self, BufRead};

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, counted};
use veritar_verify::document::Overall;

use crate::archive_report::ArchiveReport;
use crate::prose::TextWriter;
use crate::summary::Summary;
use crate::text::{
    self, count_problems, deciding_finding, explain_finding, lacks_only_rules, location, subject, verdict_reason,
    write_finding_at, write_report,
};

/// The most findings that are explained for one archive, in addition to the one that decided the verdict.
const MAX_FINDINGS: usize = 9;

/// Writes the line for an archive, and the reasons if it does not pass. With `verbose`, it writes the same full report
/// as [`write_text`](crate::write_text).
///
/// # Errors
/// The output could not be written.
pub fn write_archive_lines(out: &mut dyn TextWriter, report: &ArchiveReport, verbose: bool) -> io::Result<()> {
    let ArchiveReport::Outcome(outcome) = report else { return write_report(out, report, verbose) };
    if verbose {
        return write_report(out, report, verbose);
    }
    let overall = report.verdict();
    let subject = subject(report);
    if lacks_only_rules(outcome) {
        return out.headline(&subject, &count_problems(outcome));
    }

    let warning_count = outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning).count();
    let warnings = if overall == Overall::Pass && warning_count > 0 {
        format!(", {}", counted(warning_count, "warning"))
    } else {
        String::new()
    };
    out.headline(&subject, &format!("{}{warnings}", verdict_reason(outcome)))?;

    let Some(deciding) = deciding_finding(outcome) else { return Ok(()) };
    explain_finding(out, deciding, &location(deciding, outcome))?;

    let is_other = |finding: &&Finding| finding.severity == deciding.severity && !std::ptr::eq(*finding, deciding);
    let others = || outcome.findings.iter().filter(is_other);
    for finding in others().take(MAX_FINDINGS) {
        write_finding_at(out, finding, &location(finding, outcome))?;
    }
    match others().count().saturating_sub(MAX_FINDINGS) {
        0 => {}
        more => writeln!(out, "{more} more are shown if this archive is verified alone")?,
    }

    // Findings on whether a repair is possible are less severe, but they tell the user what to do next.
    for finding in &outcome.findings {
        let is_about_repair = [&code::SOURCE_REPAIRABLE, &code::SOURCE_NOT_REPAIRABLE].contains(&finding.code);
        if is_about_repair && finding.severity < deciding.severity {
            write_finding_at(out, finding, &location(finding, outcome))?;
        }
    }
    Ok(())
}

/// Writes the kinds of warnings, if there were any, and then the summary line. That line has the overall verdict, the
/// number of archives with each verdict, and the names of the first archives that did not pass.
///
/// # Errors
/// The output could not be written.
pub fn write_summary_line(out: &mut dyn TextWriter, summary: &Summary) -> io::Result<()> {
    if !summary.warnings.is_empty() {
        let warnings = summary.warnings.iter().map(|(title, archives)| format!("{title}: {archives}"));
        out.prose("warnings: ", &warnings.collect::<Vec<_>>().join(", "))?;
    }
    writeln!(out, "{}", text::summary_line(summary))
}

/// Whether `input` is one complete report on several archives, without styles. Its first line must begin with a
/// verdict, and its last line must be the only summary line.
pub(crate) fn is_lines(input: impl BufRead) -> io::Result<bool> {
    let (mut totals, mut last) = (0, String::new());
    for (number, line) in input.lines().enumerate() {
        last = match line {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Ok(false),
            line => line?,
        };
        if number == 0 && after_verdict(&last).is_none() {
            return Ok(false);
        }
        totals += usize::from(is_summary(&last));
    }
    Ok(totals == 1 && is_summary(&last))
}

/// The rest of a line that begins with a verdict.
fn after_verdict(line: &str) -> Option<&str> {
    let (word, rest) = line.split_once(' ')?;
    Overall::ALL.iter().any(|verdict| verdict.as_str().to_uppercase() == word).then_some(rest)
}

/// Whether `line` is a summary line, such as `FAIL 3 of 12 archives: 2 pass, 1 fail (…)`.
fn is_summary(line: &str) -> bool {
    let Some((counted, verdicts)) = after_verdict(line).and_then(|rest| rest.split_once(": ")) else { return false };
    let mut words = counted.split(' ');
    let has_number = |word: Option<&str>| word.is_some_and(|word| word.parse::<usize>().is_ok());
    has_number(words.next())
        && matches!(words.next_back(), Some("archive" | "archives"))
        && (verdicts == "none verified" || has_number(verdicts.split(' ').next()))
}
