//! Writes the compact text report for many archives.
//!
//! Each archive gets one line as soon as it has been verified, followed by details if it does not pass. A summary line
//! ends the report.

use std::io::{self, BufRead};

use veritar_core::code::Severity;
use veritar_core::{Finding, counted};
use veritar_history::document::Overall;
use veritar_verify::Outcome;

use crate::archive_report::ArchiveReport;
use crate::cause::{deciding_finding, ranked};
use crate::findings::{location, write_finding_at};
use crate::missing::write_missing_parts;
use crate::prose::TextWriter;
use crate::summary::Summary;
use crate::terminal::{is_about_repair, is_short, unknown_result, write_pass_line, write_problems};
use crate::text::{self, count_problems, doubting_warning, lacks_only_rules, subject, verdict_reason, write_report};
use crate::vendor::write_vendor_check;

/// The most findings that are explained for one archive.
const MAX_FINDINGS: usize = 10;

/// Writes the line for an archive, and the reasons if it does not pass. With `verbose`, it writes the same full report
/// as [`write_text`](crate::write_text).
///
/// # Errors
/// The output could not be written.
pub fn write_archive_lines(out: &mut dyn TextWriter, report: &ArchiveReport, verbose: bool) -> io::Result<()> {
    let outcome = match report {
        ArchiveReport::Outcome(outcome) if !verbose => outcome,
        _ => return write_report(out, report, verbose),
    };
    let subject = subject(report);
    let is_short = is_short(out, verbose);
    if lacks_only_rules(outcome) {
        let result = if is_short { unknown_result(outcome) } else { count_problems(outcome) };
        return out.headline(&subject, &result);
    }
    if is_short {
        let is_pass = report.verdict() == Overall::Pass;
        return if is_pass { write_pass_line(out, outcome) } else { write_problems(out, outcome) };
    }

    let warning_count = outcome.count_findings(Severity::Warning);
    let warnings = if report.verdict() == Overall::Pass && warning_count > 0 {
        format!(", {}", counted(warning_count, "warning"))
    } else {
        String::new()
    };
    out.headline(&subject, &format!("{}{warnings}", verdict_reason(outcome)))?;

    let Some(deciding) = deciding_finding(outcome) else { return Ok(()) };
    write_equally_severe_findings(out, outcome, deciding)?;
    // Before the user accepts an inconclusive archive, they must see any warning that suggests damage.
    if report.verdict() == Overall::Inconclusive
        && let Some(warning) = doubting_warning(outcome).filter(|warning| !is_about_repair(warning))
    {
        write_finding_at(out, warning, &location(warning, outcome))?;
    }
    write_repair_advice(out, outcome, deciding)?;
    write_vendor_check(out, outcome)
}

/// Writes the findings that have the same severity as the `deciding` one, up to [`MAX_FINDINGS`].
fn write_equally_severe_findings(out: &mut dyn TextWriter, outcome: &Outcome, deciding: &Finding) -> io::Result<()> {
    let mut findings: Vec<&Finding> = ranked(outcome).into_iter().map(|(finding, _)| finding).collect();
    findings.retain(|finding| finding.severity == deciding.severity);
    write_missing_parts(out, &mut findings, outcome)?;
    let mut others = findings.into_iter();
    for finding in others.by_ref().take(MAX_FINDINGS) {
        write_finding_at(out, finding, &location(finding, outcome))?;
    }

    let more = others.count();
    if more > 0 {
        writeln!(out, "{more} more findings are shown with --verbose")?;
    }
    Ok(())
}

/// Writes the findings that say whether the archive can be repaired, because they tell the user what to do next. The
/// compact report leaves out all other findings that are less severe than the `deciding` one.
fn write_repair_advice(out: &mut dyn TextWriter, outcome: &Outcome, deciding: &Finding) -> io::Result<()> {
    for finding in &outcome.findings {
        if is_about_repair(finding) && finding.severity < deciding.severity {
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
        let is_short = out.is_short();
        let warnings = summary.warnings.iter().map(|((_, title, code), archives)| match is_short {
            true => format!("{title} ({archives}) [{code}]"),
            false => format!("{title} ({archives})"),
        });
        out.prose("warnings: ", &warnings.collect::<Vec<_>>().join(", "))?;
    }
    out.headline(&format!("{} ", text::styled_verdict(summary.overall())), &text::count_archives(summary))
}

/// In a short report, tells the user how to accept intact archives that no rules match, if there were any. `command` is
/// the command line that does this.
///
/// # Errors
/// The output could not be written.
pub fn write_step_for_unknown(out: &mut dyn TextWriter, summary: &Summary, command: &str) -> io::Result<()> {
    if summary.unknown == 0 || !out.is_short() {
        return Ok(());
    }
    out.prose("", "Name the files that it needs with `--require PATTERN`, or accept it as it is:")?;
    writeln!(out, "  {command}")
}

/// Whether `input` is one complete report on several archives, without styles. Its first line must begin with a
/// verdict, and its last line must be the only summary line.
pub(crate) fn is_lines(input: impl BufRead) -> io::Result<bool> {
    let mut summary_lines = 0;
    let mut ends_with_summary = false;
    for (index, line) in input.lines().enumerate() {
        let line = match line {
            Ok(line) => line,
            // The file is not UTF-8.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Ok(false),
            Err(error) => return Err(error),
        };
        if index == 0 && after_verdict(&line).is_none() {
            return Ok(false);
        }
        ends_with_summary = is_summary(&line);
        if ends_with_summary {
            summary_lines += 1_usize;
        }
    }
    Ok(summary_lines == 1 && ends_with_summary)
}

/// Returns the text after the verdict that begins `line`, or `None` if the line does not begin with a verdict.
fn after_verdict(line: &str) -> Option<&str> {
    let (word, rest) = line.split_once(' ')?;
    Overall::ALL.iter().any(|verdict| verdict.as_str().to_uppercase() == word).then_some(rest)
}

/// Whether `line` is a summary line, such as `FAIL 3 of 12 archives: 2 pass, 1 fail (…)`.
fn is_summary(line: &str) -> bool {
    let Some(rest) = after_verdict(line) else { return false };
    let Some((total, counts_by_verdict)) = rest.split_once(": ") else { return false };

    let is_total = starts_with_number(total) && (total.ends_with(" archive") || total.ends_with(" archives"));
    is_total && (counts_by_verdict == "none verified" || starts_with_number(counts_by_verdict))
}

fn starts_with_number(text: &str) -> bool {
    text.split(' ').next().is_some_and(|word| word.parse::<usize>().is_ok())
}
