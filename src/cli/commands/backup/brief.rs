//! Prints the short result of a backup that a terminal shows without `--verbose`.

use std::io;

use anstream::adapter::strip_str;
use veritar_backup::{BackupError, BackupResult, CommandError, CommandFailure, PublishedArchive};
use veritar_core::code::Severity;
use veritar_core::{counted, escaped_message, escaped_path, human_bytes};
use veritar_history::document::{Receipt, VerifiedBytes};
use veritar_report::{
    ArchiveReport, TextOutput, TextWriter, row_label, styled_verdict, write_problems, write_row, write_text,
};
use veritar_rule::ARCHIVE_ONLY;
use veritar_verify::{Outcome, Verdict};

use super::show::{failed_file_label, is_among_problems, is_receipt, overall, problems_of_published, summary};

/// The number of terminal rows for a successful backup. Warnings that do not fit are only counted.
const MAX_ROWS: usize = 6;

const WARNING_LABEL: &str = "warning: ";

/// Writes the result for a terminal with `width` columns, whose last progress message was `last_message`.
pub(super) fn write_result(
    out: &mut dyn TextWriter,
    result: &BackupResult,
    width: usize,
    last_message: Option<&str>,
) -> io::Result<()> {
    match &result.published {
        Some(published) if result.is_flawless() => {
            let mut text = Vec::new();
            write_success(&mut TextOutput::new(&mut text, Some(width)), result, published)?;
            out.write_all(&text)?;

            let free_rows = MAX_ROWS.saturating_sub(rows(&String::from_utf8_lossy(&text), width));
            write_warnings(out, &result.receipt, free_rows, width)?;
        }
        _ => write_failure(out, result, last_message)?,
    }
    out.flush()
}

fn write_success(out: &mut dyn TextWriter, result: &BackupResult, published: &PublishedArchive) -> io::Result<()> {
    let subject = format!("{} {}: ", styled_verdict(overall(result)), escaped_path(&published.archive));
    let par2 = result.receipt.redundancy.as_ref().map(|par2| format!(", with {}% PAR2 data", par2.percent));
    out.headline(&subject, &format!("published, {}{}", human_bytes(published.bytes), par2.unwrap_or_default()))?;

    if let Some(outcome) = &result.outcome {
        out.prose(&row_label("checked"), &describe_checks(outcome, &result.receipt))?;
    }
    write_deleted(out, result)
}

fn describe_checks(outcome: &Outcome, receipt: &Receipt) -> String {
    let mut rule_sets: Vec<&str> =
        outcome.rules.iter().map(|rules| rules.id.as_str()).filter(|id| *id != ARCHIVE_ONLY).collect();
    rule_sets.dedup();

    let members = counted(outcome.inventory.entries, "member");
    let when = if receipt.verified == Some(VerifiedBytes::BeforeEncryption) { " before encryption" } else { "" };
    if rule_sets.is_empty() {
        format!("{members} for damage{when}, but not for completeness")
    } else {
        format!("{members} for damage{when}, and against the rules {}", escaped_message(&rule_sets.join(", ")))
    }
}

fn write_deleted(out: &mut dyn TextWriter, result: &BackupResult) -> io::Result<()> {
    let deleted: Vec<_> = result.expired.archives.iter().chain(&result.expired_failed.archives).collect();
    match deleted[..] {
        [] => Ok(()),
        [path] => write_row(out, "deleted", escaped_path(path.file_name().unwrap_or_default().as_ref())),
        _ => write_row(out, "deleted", format!("{} older archives", deleted.len())),
    }
}

/// Writes the warnings, beginning with the new ones. If they need more than `free_rows`, a last row refers to the
/// receipt for the others.
fn write_warnings(out: &mut dyn TextWriter, receipt: &Receipt, free_rows: usize, width: usize) -> io::Result<()> {
    let known = receipt.warnings.iter().filter(|warning| !receipt.new_warnings.contains(warning));
    let warnings = receipt.new_warnings.iter().chain(known);
    let mut lines: Vec<String> =
        warnings.map(|warning| format!("{WARNING_LABEL}{}", escaped_message(warning))).collect();

    // Warnings of the verifier are only "new" once, and are otherwise stored in the report inside the receipt.
    let findings = receipt.archive_report().into_iter().flat_map(|archive| archive.problems());
    for finding in findings.filter(|finding| finding.severity == Severity::Warning) {
        let start = format!("{WARNING_LABEL}{}: ", finding.code);
        if !lines.iter().any(|line| line.starts_with(&start)) {
            lines.push(format!("{start}{}", escaped_message(&finding.summary())));
        }
    }

    if rows(&lines.join("\n"), width) <= free_rows {
        return lines.iter().try_for_each(|line| writeln!(out, "{line}"));
    }
    // A new warning that ends with a command is never left out.
    let mut shown = receipt.new_warnings.iter().rposition(|warning| warning.contains('`')).map_or(0, |last| last + 1);
    while shown < lines.len() && rows(&lines[..=shown].join("\n"), width) < free_rows {
        shown += 1;
    }
    for line in &lines[..shown] {
        out.prose(WARNING_LABEL, line.trim_start_matches(WARNING_LABEL))?;
    }
    if shown == lines.len() {
        return Ok(());
    }
    writeln!(out, "see the receipt (ARCHIVE.manifest.json) for {} in all", counted(lines.len(), "warning"))
}

/// Writes the cause of a failure with its next step, and the files that the run left.
fn write_failure(out: &mut dyn TextWriter, result: &BackupResult, last_message: Option<&str>) -> io::Result<()> {
    match (result.errors.first(), &result.outcome) {
        (Some(BackupError::Command(error)), _) if result.published.is_none() && !error.may_be_running() => {
            write_command_failure(out, result, error, last_message)?;
        }
        (None, Some(outcome)) if result.published.is_none() => {
            // The suggested commands must name the file that exists.
            let mut outcome = outcome.clone();
            if let Some(kept) = result.failed_file.as_ref().filter(|path| !is_receipt(path)) {
                outcome.source = escaped_path(kept).to_string();
            }
            if outcome.verdict == Verdict::Fail {
                write_problems(out, &outcome)?;
            } else {
                write_text(out, &[ArchiveReport::Outcome(Box::new(outcome))], false)?;
            }
            writeln!(out, "The archive was not published.")?;
        }
        // After an error such as a failed command, the findings only say that the archive is incomplete.
        _ => writeln!(out, "{} {}", styled_verdict(overall(result)), escaped_message(&summary(result)))?,
    }
    for problem in problems_of_published(result).skip(result.errors.is_empty().into()) {
        writeln!(out, "error: {}", escaped_message(&problem))?;
    }
    for error in result.errors.iter().skip(1) {
        writeln!(out, "error: {}", escaped_message(&error.to_string()))?;
    }

    if let Some(path) = &result.failed_file {
        write_row(out, failed_file_label(path), escaped_path(path))?;
    }
    write_deleted(out, result)?;
    let mut warnings = result.receipt.warnings.iter().filter(|warning| !is_among_problems(result, warning));
    warnings.try_for_each(|warning| writeln!(out, "{WARNING_LABEL}{}", escaped_message(warning)))
}

/// Writes how a command failed. The end of its standard error is left out if the terminal has just shown it.
fn write_command_failure(
    out: &mut dyn TextWriter,
    result: &BackupResult,
    error: &CommandError,
    last_message: Option<&str>,
) -> io::Result<()> {
    let problem = format!("no backup was published, because the command {}", error.cause);
    out.headline(&format!("{} ", styled_verdict(overall(result))), &escaped_message(&problem))?;
    write_row(out, "command", escaped_message(&error.command))?;

    let lines = error.last_stderr_lines();
    if lines.last().map(String::as_str) != last_message {
        lines.iter().try_for_each(|line| write_row(out, "stderr", line))?;
    }
    // For an exit code, only the command's own output can say what to do.
    match error.cause {
        CommandFailure::Exit(_) if lines.is_empty() => write_row(out, "stderr", "no output"),
        CommandFailure::Exit(_) => Ok(()),
        _ => out.prose(&row_label("fix"), error.cause.next_step()),
    }
}

/// Counts the rows that `text` fills on a terminal, which breaks long lines itself.
fn rows(text: &str, width: usize) -> usize {
    let plain = strip_str(text).to_string();
    plain.lines().map(|line| line.chars().count().div_ceil(width.max(1))).sum()
}

/// Shortens `line` to `width` characters.
pub(super) fn shortened(line: &str, width: usize) -> String {
    if line.chars().count() <= width {
        return line.to_owned();
    }
    line.chars().take(width.saturating_sub(1)).chain(['…']).collect()
}
