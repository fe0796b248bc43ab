//! Any number of archives as text: a line for each, written as it ends, details for those that do not pass, and a last line that counts.

use std::io::{self, BufRead};

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, counted};
use veritar_verify::document::Overall;

use crate::archive_report::ArchiveReport;
use crate::prose::TextWriter;
use crate::summary::Summary;
use crate::text::{
    self, count_problems, deciding_finding, explain_finding, is_only_unjudged, location, subject, verdict_reason,
    write_finding_at, write_report,
};

/// Findings that are explained for each archive, besides the one that decided the verdict.
const MAX_FINDINGS: usize = 9;

/// Writes the line on an archive and, if it does not pass, why. With `verbose`, writes the same as [`write_text`](crate::write_text).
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
    if is_only_unjudged(outcome) {
        return out.headline(&subject, &count_problems(outcome));
    }
    let count = |severity| outcome.findings.iter().filter(|finding| finding.severity == severity).count();
    let warnings = match count(Severity::Warning) {
        _ if overall != Overall::Pass => String::new(),
        0 => String::new(),
        warnings => format!(", {}", counted(warnings, "warning")),
    };
    out.headline(&subject, &format!("{}{warnings}", verdict_reason(outcome)))?;
    let Some(deciding) = deciding_finding(outcome) else { return Ok(()) };
    explain_finding(out, deciding, &location(deciding, outcome))?;
    let is_other = |finding: &&Finding| finding.severity == deciding.severity && !std::ptr::eq(*finding, deciding);
    let others = || outcome.findings.iter().filter(is_other);
    others().take(MAX_FINDINGS).try_for_each(|finding| write_finding_at(out, finding, &location(finding, outcome)))?;
    match others().count().saturating_sub(MAX_FINDINGS) {
        0 => {}
        more => writeln!(out, "{more} more are shown if this archive is verified alone")?,
    }
    // Only warnings, but they decide what to do next.
    let is_on_repair = |finding: &&Finding| {
        [&code::SOURCE_REPAIRABLE, &code::SOURCE_NOT_REPAIRABLE].contains(&finding.code)
            && finding.severity < deciding.severity
    };
    let mut on_repair = outcome.findings.iter().filter(is_on_repair);
    on_repair.try_for_each(|finding| write_finding_at(out, finding, &location(finding, outcome)))
}

/// Writes which warnings there were, if any, and the last line: the verdict on all archives, counts, and the names of the first that did not pass.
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

/// Whether `input` is one complete report on several archives, without styles: its first line is a verdict, and its last line, as no
/// other, the one that counts.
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

/// Whether a line counts archives, as in `FAIL 3 of 12 archives: 2 pass, 1 fail (…)`.
fn is_summary(line: &str) -> bool {
    let Some((counted, verdicts)) = after_verdict(line).and_then(|rest| rest.split_once(": ")) else { return false };
    let mut words = counted.split(' ');
    let has_number = |word: Option<&str>| word.is_some_and(|word| word.parse::<usize>().is_ok());
    has_number(words.next())
        && matches!(words.next_back(), Some("archive" | "archives"))
        && (verdicts == "none verified" || has_number(verdicts.split(' ').next()))
}
