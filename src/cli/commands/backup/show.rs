//! Prints the result of a backup, or the preview of one.
//!
//! The errors and warnings of a backup contain commands and the output of other programs, so they are never wrapped.

use std::io::Write;
use std::path::Path;

use veritar_backup::{BackupError, BackupOptions, BackupResult, Expired, PlannedStep, Preview, Target};
use veritar_core::{Area, escaped_message, escaped_path, human_bytes, human_duration};
use veritar_history::Readiness;
use veritar_history::document::{Overall, Receipt, VerifiedBytes};
use veritar_report::{
    ArchiveReport, TextOutput, TextWriter, deciding_finding, styled_verdict, write_row, write_text,
    write_text_without_verdict,
};
use veritar_verify::Verdict;

use super::args::CommonArgs;
use super::brief;
use crate::cli::args::BackupFormat;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// Shorter lines of a program's output occur in any message by chance.
const MIN_QUOTED_BYTES: usize = 4;

/// Prints the result. With `--quiet`, a successful backup shows only its new warnings.
///
/// `last_message` is the last progress message on the terminal, which is not repeated.
pub(super) fn result(result: &BackupResult, common: &CommonArgs, last_message: Option<&str>) -> Result<(), CliError> {
    let written = match common.format {
        format if format.is_text() && common.effort.quiet && result.is_flawless() => {
            match &result.receipt.new_warnings[..] {
                [] => Ok(()),
                _ => new_warnings(&mut output::standard(), result),
            }
        }
        BackupFormat::Text | BackupFormat::Short => {
            let mut out = output::text_or_short(common.format == BackupFormat::Short);
            result_text(&mut out, result, common.verbose, last_message)
        }
        BackupFormat::Json | BackupFormat::Jsonl => {
            output::print_json(&*result.receipt.within_limit(), common.format.json_layout())
        }
    };
    written.map_err(|error| CliError::output(&error))
}

/// Writes the result as text. A terminal gets the short form, unless `verbose` is set. In the long form, the verdict is
/// printed before and after the details, if there are any.
pub(super) fn result_text(
    out: &mut dyn TextWriter,
    result: &BackupResult,
    verbose: bool,
    last_message: Option<&str>,
) -> std::io::Result<()> {
    if !verbose && let Some(width) = out.width() {
        return brief::write_result(out, result, width, last_message);
    }

    let verdict = format!("{} {}", styled_verdict(overall(result)), escaped_message(&summary(result)));
    let mut details = Vec::new();
    write_details(&mut TextOutput::new(&mut details, out.width()), result, verbose)?;
    writeln!(out, "{verdict}")?;
    if !details.is_empty() {
        out.write_all(&details)?;
        writeln!(out, "{verdict}")?;
    }
    out.flush()
}

/// Writes the new warnings of a successful backup, which are shown even with `--quiet`.
pub(super) fn new_warnings(out: &mut dyn Write, result: &BackupResult) -> std::io::Result<()> {
    writeln!(out, "{} {}", styled_verdict(overall(result)), escaped_message(&summary(result)))?;
    // The summary already contains the first warning.
    for warning in result.receipt.new_warnings.iter().skip(1) {
        writeln!(out, "warning: {}", escaped_message(warning))?;
    }
    out.flush()
}

fn write_details(out: &mut dyn TextWriter, result: &BackupResult, verbose: bool) -> std::io::Result<()> {
    for (name, value) in &result.receipt.facts {
        write_row(out, name, value)?;
    }
    if let Some(published) = &result.published {
        write_row(out, "receipt", escaped_path(&published.receipt))?;
        // The receipt describes the PAR2 files even if they were not completed, because they are written after it.
        let may_lack_par2 =
            result.errors.iter().any(|error| matches!(error, BackupError::Parity(_)) || error.is_stopped());
        if let Some(par2) = &result.receipt.redundancy
            && !may_lack_par2
        {
            let (replaced, blocks, size) = (par2.recovery_blocks, par2.blocks, human_bytes(par2.block_bytes));
            let value = format!("{}%: can replace {replaced} of {blocks} blocks of {size}", par2.percent);
            write_row(out, "par2", value)?;
        }
    }
    if let Some(path) = &result.failed_file {
        write_row(out, failed_file_label(path), escaped_path(path))?;
    }
    if result.receipt.verified == Some(VerifiedBytes::BeforeEncryption) {
        write_row(out, "verified", "the data before encryption, because no key to decrypt the archive was given")?;
    }
    for path in result.expired.archives.iter().chain(&result.expired_failed.archives) {
        write_row(out, "deleted", escaped_path(path))?;
    }

    for warning in result.receipt.warnings.iter().filter(|warning| !is_among_problems(result, warning)) {
        writeln!(out, "warning: {}", escaped_message(warning))?;
    }
    for problem in problems_of_published(result).skip(result.errors.is_empty().into()) {
        writeln!(out, "error: {}", escaped_message(&problem))?;
    }
    // The summary always contains the first error. Without an archive, that error is not repeated here. With a
    // published archive, all errors are listed, so the first one appears in both places.
    let skipped_errors = if result.published.is_some() { 0 } else { 1 };
    for error in result.errors.iter().skip(skipped_errors) {
        writeln!(out, "error: {}", escaped_message(&error.to_string()))?;
    }
    // An interrupted run leaves a truncated archive, whose findings would say nothing new.
    let is_stopped = result.published.is_none() && result.errors.iter().any(BackupError::is_stopped);
    if !is_stopped && let Some(outcome) = &result.outcome {
        writeln!(out)?;
        if outcome.verdict == Verdict::Pass {
            write_text_without_verdict(out, outcome, verbose)?;
        } else {
            write_text(out, &[ArchiveReport::Outcome(Box::new(outcome.clone()))], verbose)?;
        }
        writeln!(out)?;
    }
    Ok(())
}

/// Returns the label for the file that a failed run left, which is either the archive or only its report.
pub(super) fn failed_file_label(path: &Path) -> &'static str {
    if is_receipt(path) { "receipt" } else { "kept as" }
}

pub(super) fn is_receipt(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "json")
}

pub(super) fn overall(result: &BackupResult) -> Overall {
    if !result.errors.is_empty() {
        return Overall::Error;
    }
    if result.published.is_some() {
        return match (result.objections.iter().map(|objection| objection.readiness).max(), &result.level_advice) {
            (Some(Readiness::NotReady), _) => Overall::Fail,
            (_, Some(_)) => Overall::Error,
            (Some(_), None) => Overall::Inconclusive,
            (None, None) => Overall::Pass,
        };
    }
    match result.outcome.as_ref().map(|outcome| outcome.verdict) {
        Some(Verdict::Fail) => Overall::Fail,
        Some(Verdict::Inconclusive) => Overall::Inconclusive,
        _ => Overall::Error,
    }
}

pub(super) fn summary(result: &BackupResult) -> String {
    match &result.published {
        Some(published) if result.is_flawless() => {
            let warning = result.receipt.new_warnings.first();
            let warning = warning.map_or_else(String::new, |warning| format!("; new warning: {warning}"));
            format!("{}: verified and published, {} bytes{warning}", escaped_path(&published.archive), published.bytes)
        }
        Some(published) => {
            format!("{}: verified and published, but {}", escaped_path(&published.archive), reason(result))
        }
        None if result.receipt.archive.is_empty() => match result.receipt.family.as_str() {
            "" => format!("no backup: {}", reason(result)),
            series => format!("no backup: {} (series {series})", reason(result)),
        },
        None => format!("{}: not published: {}", result.receipt.archive, reason(result)),
    }
}

/// Returns what the user must see to although the archive was published.
pub(super) fn problems_of_published(result: &BackupResult) -> impl Iterator<Item = String> {
    /// The receipt and `veritar status` list all lost items.
    const MAX_OBJECTIONS: usize = 10;
    let objections = result.objections.iter().take(MAX_OBJECTIONS);
    let problems = objections.map(|objection| match objection.readiness {
        Readiness::NotReady => format!("not ready to restore: {}", objection.message),
        _ => format!("not checked completely: {}", objection.message),
    });
    problems.chain(result.level_advice.clone()).filter(|_| result.published.is_some())
}

/// Whether one of those problems already says what `warning` does, or offers the same option.
pub(super) fn is_among_problems(result: &BackupResult, warning: &str) -> bool {
    let option = warning.split('`').find(|text| text.starts_with("--accept-loss"));
    problems_of_published(result).any(|problem| problem.contains(option.unwrap_or(warning)))
}

/// Like [`reason`], but without anything that a program has written, which may be secret.
pub(super) fn public_reason(result: &BackupResult) -> String {
    let mut reason = match (result.errors.first(), result.outcome.as_ref().and_then(deciding_finding)) {
        (Some(BackupError::Command(error)), _) => format!("`{}` {}", error.command, error.cause),
        // Except for those about names and counts, a finding can quote the data.
        (None, Some(finding)) if result.published.is_none() && Area::of(finding.code) != Area::Rule => {
            format!("verification did not pass: {} ({})", finding.code.title, finding.code.id)
        }
        _ => reason(result),
    };
    // The messages about a product can quote what its programs have said.
    let said = result.receipt.ran.iter().flat_map(|command| &command.said).map(|line| line.trim());
    for line in said.filter(|line| line.len() >= MIN_QUOTED_BYTES) {
        reason = reason.replace(line, "[output]");
    }
    escaped_message(&reason)
}

/// Returns the one line that a monitoring service receives about a run that has not passed.
pub(super) fn public_summary(result: &BackupResult) -> String {
    let Receipt { archive, family, .. } = &result.receipt;
    let subject = match (&result.published, archive.is_empty()) {
        (Some(_), _) => format!("{archive}: verified and published, but"),
        (None, false) => format!("{archive}: not published:"),
        (None, true) if family.is_empty() => "no backup:".to_owned(),
        (None, true) => format!("no backup of the series {family}:"),
    };
    format!("{} {} {}\n", styled_verdict(overall(result)), escaped_message(&subject), public_reason(result))
}

/// Says why a backup has failed, or needs attention.
pub(super) fn reason(result: &BackupResult) -> String {
    if let Some(error) = result.errors.first() {
        return error.to_string();
    }
    if let Some(problem) = problems_of_published(result).next() {
        return problem;
    }
    let worst = result.outcome.as_ref().and_then(deciding_finding);
    format!("verification did not pass{}", worst.map(|finding| format!(": {}", finding.message)).unwrap_or_default())
}

/// Prints the generic steps of a backup, for a dry run in which the product could not be queried.
pub(super) fn outline(steps: &[PlannedStep]) -> Result<(), CliError> {
    let write = |out: &mut dyn Write| {
        writeln!(out, "nothing was changed; after you fix this error, the backup will")?;
        for (index, step) in steps.iter().enumerate() {
            writeln!(out, "{:>3}. {}", index + 1, escaped_message(&step.to_string()))?;
        }
        writeln!(
            out,
            "{:>3}. verify the archive while it is written, and publish it only if it passes",
            steps.len() + 1
        )?;
        out.flush()
    };
    write(&mut output::standard()).map_err(|error| CliError::output(&error))
}

pub(super) fn preview(preview: &Preview, options: &BackupOptions, format: BackupFormat) -> Result<(), CliError> {
    let written = match format {
        BackupFormat::Text | BackupFormat::Short => preview_text(&mut output::standard(), preview, options),
        BackupFormat::Json | BackupFormat::Jsonl => output::print_json(&preview_json(preview), format.json_layout()),
    };
    written.map_err(|error| CliError::output(&error))
}

/// Describes the steps that a backup would take, in order.
fn preview_steps(preview: &Preview, options: &BackupOptions) -> Vec<String> {
    let target = escaped_path(&options.target.path()).to_string();
    let mut steps = vec![match options.target {
        Target::Directory(_) => format!("lock {target}, and check that the name is free and the disk has space"),
        Target::Objects(_) => format!("check that the name is free in {target}, and start an upload"),
    }];
    steps.extend(preview.steps.iter().map(PlannedStep::to_string));
    steps.push("verify the archive while it is written, and publish it only if it passes".to_owned());

    if options.read_back {
        steps.push("read the archive again before writing its receipt".to_owned());
    }
    if let Some(lock) = options.object_lock {
        let duration = human_duration(i64::try_from(lock.duration.as_secs()).unwrap_or(i64::MAX));
        steps.push(format!("lock the archive and its receipt for {duration} ({})", lock.mode.as_str()));
    }
    if let Some(percent) = options.redundancy {
        steps.push(format!("write PAR2 files with {percent} redundancy next to the archive"));
    }

    let expired = preview.expired.archives.iter().chain(&preview.expired_failed.archives);
    steps.extend(expired.map(|path| format!("delete {}", escaped_path(path))));
    steps
}

fn preview_text(out: &mut dyn Write, preview: &Preview, options: &BackupOptions) -> std::io::Result<()> {
    writeln!(out, "would write {} and its receipt in these steps:", escaped_path(&preview.archive))?;
    for (index, step) in preview_steps(preview, options).iter().enumerate() {
        writeln!(out, "{:>3}. {}", index + 1, escaped_message(step))?;
    }

    for (path, reasons) in &preview.expired.kept {
        let reasons: Vec<&str> = reasons.iter().map(|reason| reason.as_str()).collect();
        write_row(out, "keeps", format!("{} ({})", escaped_path(path), reasons.join(", ")))?;
    }
    for (name, value) in &preview.inspection.facts {
        write_row(out, name, value)?;
    }
    for warning in &preview.warnings {
        writeln!(out, "warning: {}", escaped_message(warning))?;
    }
    if !preview.expired.archives.is_empty() {
        writeln!(out, "the deletions assume that the new archive passes and is as large as the latest one")?;
    }
    if preview.depends_on_level {
        writeln!(out, "some deletions happen only if the new archive is a full backup")?;
    }

    let queries = if preview.commands.is_empty() { "" } else { "; these queries were run:" };
    writeln!(out, "nothing was changed{queries}")?;
    for query in &preview.commands {
        writeln!(out, "  {}: {}", query.action, query.command)?;
    }
    out.flush()
}

fn preview_json(preview: &Preview) -> serde_json::Value {
    let steps = preview.steps.iter().map(|step| serde_json::json!({ "action": step.action, "command": step.command }));
    let queries =
        preview.commands.iter().map(|query| serde_json::json!({ "action": query.action, "command": query.command }));
    let facts: serde_json::Map<_, _> =
        preview.inspection.facts.iter().map(|(name, value)| ((*name).to_owned(), value.clone().into())).collect();
    let paths =
        |expired: &Expired| expired.archives.iter().map(|path| escaped_path(path).to_string()).collect::<Vec<_>>();
    serde_json::json!({
        "schema": 1,
        "archive": escaped_path(&preview.archive).to_string(),
        "family": preview.inspection.family,
        "facts": facts,
        "warnings": preview.warnings,
        "queries": queries.collect::<Vec<_>>(),
        "steps": steps.collect::<Vec<_>>(),
        "expired": paths(&preview.expired),
        "depends_on_level": preview.depends_on_level,
        "expired_failed": paths(&preview.expired_failed),
    })
}
