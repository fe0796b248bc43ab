//! Writes the series of an audit as text: their newest backups, their findings and their restore steps.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;

use veritar_core::code::Severity;
use veritar_core::{
    Area, FindingKind, counted, escaped_message, escaped_path_text, human_bytes, parent_path_str, shell_quoted,
};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_report::{GREEN, RED, TextWriter, YELLOW, explain_finding, write_message};
use veritar_steps::DatabaseNames;

use super::points::PointSummary;
use super::{AuditTextOptions, Explained, styled, word, write_restore_step};
use crate::alarms::warns_of_loss;
use crate::assessment::Audit;
use crate::readiness::Readiness;
use crate::series::{Backup, Condition, Series};

/// On a terminal, the report lists at most this many series that do not count, unless it is verbose.
const MAX_UNCOUNTED: usize = 5;

/// A quiet audit is read as a mail, so it omits restore steps that are longer than this.
const MAX_QUIET_STEP_LINES: usize = 14;

/// Writes everything about the series of an audit.
pub(crate) fn write_series(
    out: &mut dyn TextWriter,
    audit: &Audit,
    records: &[ArchiveRecord],
    options: AuditTextOptions,
) -> io::Result<()> {
    let mut shown: Vec<&Series> = audit.series.counted().iter().collect();
    if options.is_quiet {
        shown.retain(|series| series.verdict != Readiness::Ready || series.alarms().next().is_some());
        shown.sort_by_key(|series| Reverse((series.verdict, series.alarms().any(warns_of_loss))));
    }
    let mut explained = Explained::new();
    for series in &shown {
        write_status(out, series, audit, records)?;
        if !options.is_quiet && !series.ready.is_empty() {
            out.prose("  ", &PointSummary::of_series(series, records, audit.options.restore_time).describe())?;
        }
        write_findings(out, series, options, &mut explained)?;
        if let Some(draft) = &series.draft {
            out.prose("  ", "To state what you expect, adjust this table and add it to /etc/veritar/veritar.toml:")?;
            draft.to_string().lines().try_for_each(|line| writeln!(out, "    {line}"))?;
        }
        if let Some(loss) = series.loss(records, &audit.options) {
            out.headline(&format!("{YELLOW}A restore loses{YELLOW:#} "), &format!("{}.", escaped_message(&loss)))?;
        }
        writeln!(out)?;
    }
    shown.retain(|series| options.has_steps_for(series.verdict));
    let write_all_steps = |out: &mut dyn TextWriter| {
        let mut names = DatabaseNames::default();
        shown.iter().try_for_each(|series| write_steps(out, series, audit, records, &mut names))
    };
    let mut trial = Vec::<u8>::new();
    if options.is_quiet {
        write_all_steps(&mut trial)?;
    }
    if String::from_utf8_lossy(&trial).lines().count() > MAX_QUIET_STEP_LINES {
        out.prose("", "Run the audit without --quiet to get the restore steps.")?;
    } else {
        write_all_steps(out)?;
    }
    if options.is_quiet && audit.series.guessed_clusters.is_empty() {
        return Ok(());
    }

    write_uncounted(out, audit.series.uncounted(), options)?;
    for (name, reason) in &audit.series.left_out {
        out.headline(&format!("  ignored series {}: ", escaped_path_text(name)), reason)?;
    }
    if options.has_audit_hints {
        write_other_files(out, &audit.series.other_files, options)?;
        write_hints(out, audit, options)?;
    }
    Ok(())
}

/// Writes the name of a series, its newest backup and, if a restore needs another one, that backup.
fn write_status(out: &mut dyn TextWriter, series: &Series, audit: &Audit, records: &[ArchiveRecord]) -> io::Result<()> {
    // On a terminal, the last line of the report gives the verdict on an only series.
    let is_alone = audit.sets.is_empty() && audit.series.listed.len() == 1 && out.is_short();
    let verdict = if is_alone { String::new() } else { format!("{} ", styled(series.verdict)) };
    out.headline(&format!("{verdict}series {}: ", escaped_path_text(&series.name)), &describe_history(series))?;

    let database_of = |backup: &Backup| records.get(backup.record?)?.receipt.as_ref()?.job.as_ref()?.database.as_ref();
    // A series with increments is not divided into its jobs.
    let databases: BTreeSet<&String> = series.backups.iter().filter_map(database_of).collect();
    for database in databases {
        writeln!(out, "  {:<10} {database}", "dumps of")?;
    }
    if let Some(newest) = series.newest() {
        write_backup(out, "newest", newest)?;
    }
    if let Some(fallback) = series.fallback() {
        write_backup(out, "last good", fallback)?;
    }

    let rehearsals = series.backups.iter().filter_map(|backup| records.get(backup.record?)?.rehearsed.as_ref());
    if let Some(last) =
        rehearsals.max_by_key(|rehearsal| rehearsal.started).filter(|last| last.verdict == Overall::Pass)
    {
        let date = last.started.strftime("%Y-%m-%d");
        writeln!(out, "  {:<10} restored in {:.1} s on {date}", "rehearsal", last.recovery_seconds)?;
    }
    Ok(())
}

/// Says how many archives a series has, where they are, and how often they are made.
fn describe_history(series: &Series) -> String {
    if series.backups.is_empty() && series.verdict == Readiness::Undecided {
        return "not checked".to_owned();
    }
    let mut text = counted(series.existing().count(), "archive");
    let directories: BTreeSet<&str> = series.existing().map(|backup| parent_path_str(&backup.path)).collect();
    if directories.len() > 1 {
        text += &format!(" in {} directories", directories.len());
    }
    match series.interval_days {
        None => {}
        Some(1) => text += ", made daily",
        Some(days) => text += &format!(", made every {days} days"),
    }
    for condition in ["failed", "unchecked"] {
        let count = series.existing().filter(|backup| backup.condition.as_str() == condition).count();
        if count > 0 {
            text += &format!(", {count} {condition}");
        }
    }
    text
}

/// Writes the row for one backup. It is never word-wrapped, but the path gets a line of its own if the row is too long.
fn write_backup(out: &mut dyn TextWriter, label: &str, backup: &Backup) -> io::Result<()> {
    let (style, condition) = match &backup.condition {
        Condition::Intact if !backup.passes() => (RED, "not passed"),
        Condition::Intact if backup.doubt == Some(FindingKind::Damaged) => (YELLOW, "possibly damaged"),
        Condition::Intact if backup.doubt.is_some() => (YELLOW, "possibly incomplete"),
        condition @ Condition::Intact => (GREEN, condition.as_str()),
        condition @ Condition::Failed(_) => (RED, condition.as_str()),
        condition @ Condition::Unchecked(_) => (YELLOW, condition.as_str()),
    };
    let path = escaped_path_text(&backup.path);
    let label = format!("  {label:<10} ");
    let facts = format!(", {}, {}", backup.time_text(), human_bytes(backup.bytes));

    let columns = label.len() + condition.len() + facts.len() + "  ".len() + path.chars().count();
    let fits = out.width().is_none_or(|width| columns <= width);
    let separator = if fits { "  ".to_owned() } else { format!("\n{}", " ".repeat(label.len())) };
    writeln!(out, "{label}{style}{condition}{style:#}{facts}{separator}{path}")
}

fn write_findings<'a>(
    out: &mut dyn TextWriter,
    series: &'a Series,
    options: AuditTextOptions,
    explained: &mut Explained<'a>,
) -> io::Result<()> {
    let is_brief = options.is_brief(out) && !options.is_quiet;
    let mut findings: Vec<_> = if options.is_quiet { series.alarms().collect() } else { series.findings().collect() };
    findings.sort_by_key(|finding| finding.precedence());
    for finding in findings {
        write_message(out, finding)?;
        // The audit's own warnings are rare and need action. Those of an archive tend to recur every night.
        let is_important = finding.severity == Severity::Error
            || (finding.severity == Severity::Warning && Area::of(finding.code).is_about_several_backups());
        if (is_important || !is_brief) && explained.insert((finding.why(), finding.fix())) {
            explain_finding(out, finding, "")?;
        }
    }
    Ok(())
}

fn write_steps(
    out: &mut dyn TextWriter,
    series: &Series,
    audit: &Audit,
    records: &[ArchiveRecord],
    names: &mut DatabaseNames,
) -> io::Result<()> {
    let steps = series.steps(records, &audit.options.series, names);
    if steps.is_empty() {
        return Ok(());
    }
    let subject = format!("How to restore {} ", escaped_path_text(&series.name));
    out.headline(&subject, "(in bash; stop if a step fails):")?;
    for (step, number) in steps.into_iter().zip(1..) {
        write_restore_step(out, number, &step.into())?;
    }
    writeln!(out)
}

/// Writes a line for each series that does not count for the verdict.
fn write_uncounted(out: &mut dyn TextWriter, listed: &[Series], options: AuditTextOptions) -> io::Result<()> {
    let shown = if options.is_brief(out) { MAX_UNCOUNTED } else { listed.len() };
    for series in listed.iter().take(shown) {
        let error = series.findings().find(|finding| finding.severity == Severity::Error);
        let detail = match (error, series.newest()) {
            (Some(error), _) => format!("; {}", escaped_message(&error.message)),
            (None, Some(newest)) => format!("; the newest archive is {}", escaped_path_text(&newest.path)),
            (None, None) => String::new(),
        };
        let subject = format!("  other series {}: ", escaped_path_text(&series.name));
        out.headline(&subject, &format!("{}{detail}", word(series.verdict)))?;
    }
    let more = listed.len().saturating_sub(shown);
    if more > 0 {
        writeln!(out, "  {more} more other series; --verbose lists all")?;
    }
    if !listed.is_empty() && options.has_audit_hints {
        out.prose("", "Other series do not count for the verdict on a cluster; use --all-series to include them.")?;
    }
    Ok(())
}

fn write_other_files(out: &mut dyn TextWriter, files: &[String], options: AuditTextOptions) -> io::Result<()> {
    if options.is_verbose {
        for file in files {
            writeln!(out, "  ignored file {}: it does not look like a backup", escaped_path_text(file))?;
        }
    }
    let advice = if options.is_verbose { "" } else { "; --verbose gives the names" };
    match files.len() {
        0 => Ok(()),
        1 => out.prose("", &format!("1 other file does not look like a backup and was ignored{advice}.")),
        count => out.prose("", &format!("{count} other files do not look like backups and were ignored{advice}.")),
    }
}

/// Writes what the audit has assumed, and the options that change it.
fn write_hints(out: &mut dyn TextWriter, audit: &Audit, options: AuditTextOptions) -> io::Result<()> {
    for name in audit.series.guessed_clusters.iter().take(MAX_UNCOUNTED) {
        let text = format!(
            "Only its name suggests that {} belongs to a cluster. If it does not, add `--not-cluster {}`.",
            escaped_path_text(name),
            shell_quoted(name)
        );
        out.prose("", &text)?;
    }

    let counted = audit.series.counted();
    if audit.options.max_age.is_none() {
        let has_no_limit = |series: &&Series| series.table.as_ref().is_none_or(|table| table.max_age.is_none());
        let ready = || counted.iter().filter(|series| series.verdict == Readiness::Ready).filter(has_no_limit);
        for series in ready().filter(|series| series.age_limit.is_none()).take(MAX_UNCOUNTED) {
            let name = escaped_path_text(&series.name);
            out.prose("", &format!("The age of {name} was not checked, because it has no schedule yet."))?;
        }
        if ready().next().is_some() {
            out.prose("", "Use --max-age to limit the age, or --print-config to state each schedule.")?;
        }
    }
    if options.has_steps && options.is_brief(out) && counted.iter().any(|series| !series.to_restore.is_empty()) {
        out.prose("", "Use --no-steps to omit the restore steps.")?;
    }
    Ok(())
}
