//! Writes an audit as text: the verdict, the parts and findings of each cluster, the restore steps, and the series.
//!
//! A *set* has one archive for each *part* of a cluster, such as Swarm. A *record* is the JSON report on an archive.

use std::collections::BTreeSet;
use std::io;

use veritar_core::code::Severity;
use veritar_core::{
    counted, counted_as, escaped, escaped_message, escaped_path_text, escaped_short, human_bytes, human_duration,
};
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Unverified};
use veritar_report::{DIMMED, GREEN, RED, TextWriter, YELLOW, explain_finding, write_message};

use super::points::PointSummary;
use super::series_text::write_series;
use crate::alarms::warns_of_loss;
use crate::assessment::Audit;
use crate::cluster::BackupSet;
use crate::older::is_about_older_backup;
use crate::points::LaterArchives;
use crate::readiness::Readiness;
use crate::render::RestoreStep;
use crate::render::failed_cluster::{reason_of_failure, write_failed_cluster, write_warning_lines};
use crate::render::parts::{TIME_FORMAT, write_parts, write_vendor_checks};

/// The report names at most this many archives whose verification crashed, and as many that have no result yet.
const MAX_UNVERIFIED: usize = 20;

/// The summary line names at most this many series with each verdict.
const MAX_NAMED_SERIES: usize = 5;

/// The `why` and `fix` texts that the report has already printed. Clusters often share them, so each is printed once.
pub(crate) type Explained<'a> = BTreeSet<(&'a str, &'a str)>;

/// Selects what the text report of an audit contains.
#[derive(Debug, Clone, Copy)]
pub struct AuditTextOptions {
    /// Whether to write the restore steps.
    pub has_steps: bool,
    /// Whether a terminal gets all details. Other destinations always do.
    pub is_verbose: bool,
    /// Whether to suggest options that `veritar audit` has, but `veritar restore` lacks.
    pub has_audit_hints: bool,
    /// Whether to write only the clusters, series and findings that need attention.
    pub is_quiet: bool,
}

impl AuditTextOptions {
    pub(crate) fn has_steps_for(&self, verdict: Readiness) -> bool {
        self.has_steps && !(self.is_quiet && verdict == Readiness::Ready)
    }

    pub(crate) fn is_brief(&self, out: &dyn TextWriter) -> bool {
        !self.is_verbose && out.is_short()
    }
}

/// Writes the complete report for an `audit` of `records`.
///
/// # Errors
/// The output could not be written.
pub fn write_audit(out: &mut dyn TextWriter, audit: &Audit, records: &[ArchiveRecord]) -> io::Result<()> {
    let options = AuditTextOptions { has_steps: true, is_verbose: true, has_audit_hints: true, is_quiet: false };
    write_audit_with(out, audit, records, options)
}

/// Like [`write_audit`], but writes only what `options` select.
///
/// # Errors
/// The output could not be written.
pub fn write_audit_with(
    out: &mut dyn TextWriter,
    audit: &Audit,
    records: &[ArchiveRecord],
    options: AuditTextOptions,
) -> io::Result<()> {
    let total = total_line(audit, records);
    // Scripts may read either the first or the last line. On a terminal, only the last line is sure to stay visible.
    let is_short = out.is_short();
    if !is_short {
        writeln!(out, "{total}\n")?;
    }

    match &audit.sets[..] {
        [] => {}
        sets if options.is_quiet && sets.iter().all(|set| set.verdict == Readiness::Ready && !set.has_alarm()) => {}
        [set] if set.verdict != Readiness::Ready && options.is_brief(out) => {
            write_failed_cluster(out, set, audit, records, options)?;
        }
        [set] => write_only_cluster(out, set, audit, records, options)?,
        _ => write_clusters(out, audit, records, options)?,
    }
    write_series(out, audit, records, options)?;

    for unread in &audit.unread {
        writeln!(out, "  failed to read {}; the audit lacks what it holds", escaped_message(unread))?;
    }
    write_unverified(out, records)?;
    write_unidentified(out, audit, records)?;
    if !options.is_quiet {
        write_ignored(out, audit)?;
        write_later_archives(out, audit)?;
    }

    if options.has_audit_hints && !options.is_quiet {
        audit.not_checked().iter().try_for_each(|sentence| out.prose("", sentence))?;
    }
    match &audit.sets[..] {
        [set] if is_short && set.verdict == audit.verdict && audit.series.counted().is_empty() => {
            if audit.verdict != Readiness::Ready {
                return out.headline(&format!("{}: ", styled(audit.verdict)), &reason_of_failure(set, records));
            }
            let age = describe_age(set, audit, records).map(|age| format!(": {age}")).unwrap_or_default();
            out.headline("", &format!("{} 1 cluster{age}{}", styled(audit.verdict), problems(audit)))
        }
        [] if is_short && let Some((name, cause)) = only_failed_series(audit) => {
            out.headline(&format!("{} {}: ", styled(audit.verdict), escaped_path_text(name)), &escaped_message(cause))
        }
        _ => out.headline("", &total),
    }
}

/// Returns the name and the main problem of the only series of an audit, if it is not ready.
fn only_failed_series(audit: &Audit) -> Option<(&str, &str)> {
    let [series] = audit.series.counted() else { return None };
    let cause = series.findings().min_by_key(|finding| finding.precedence())?;
    (series.verdict == audit.verdict && series.verdict != Readiness::Ready).then_some((&series.name, &cause.message))
}

/// Says how old the oldest archive of a set is at the time of the restore.
fn describe_age(set: &BackupSet, audit: &Audit, records: &[ArchiveRecord]) -> Option<String> {
    let (oldest, newest) = set.period(records);
    let seconds = audit.options.restore_time.duration_since(oldest?).as_secs();
    let subject = if oldest == newest { "its backup" } else { "the backup of its oldest part" };
    let age = human_duration(seconds);
    (seconds >= 0).then(|| match audit.options.before {
        Some(_) => format!("{subject} was {age} old at that time"),
        None => format!("{subject} is {age} old"),
    })
}

/// Writes the parts, errors, restore steps and warnings of the only cluster of an audit.
fn write_only_cluster(
    out: &mut dyn TextWriter,
    set: &BackupSet,
    audit: &Audit,
    records: &[ArchiveRecord],
    options: AuditTextOptions,
) -> io::Result<()> {
    let mut explained = Explained::new();
    // On a terminal, the last line of the report gives the verdict.
    let verdict = if out.is_short() { None } else { Some(set.verdict) };
    write_header(out, verdict, set, records)?;
    write_set(out, set, records, &mut explained)?;
    write_points(out, set, audit, records)?;
    writeln!(out)?;

    let can_restore = !set.to_restore.is_empty();
    let has_steps = can_restore && options.has_steps_for(set.verdict);
    let losses = if can_restore || set.verdict == Readiness::NotReady { set.losses(records) } else { Vec::new() };
    write_restore_losses(out, &losses)?;
    if has_steps && options.is_brief(out) {
        write_step_titles(out, set, records)?;
    } else if has_steps {
        write_steps(out, set, records)?;
    }
    if has_steps || !losses.is_empty() {
        writeln!(out)?;
    }

    let has_warnings = set.findings_of(Severity::Warning).next().is_some();
    let omits_explanations = options.is_brief(out) && has_warnings;
    if omits_explanations {
        write_warning_lines(out, set)?;
    } else {
        write_findings(out, set, Severity::Warning, &mut explained)?;
    }
    let notes: Vec<_> =
        set.findings_of(Severity::Info).filter(|note| is_about_older_backup(note) && !options.is_quiet).collect();
    notes.iter().try_for_each(|note| write_message(out, note))?;
    if has_warnings || !notes.is_empty() {
        writeln!(out)?;
    }

    if omits_explanations { out.prose("", "Use --verbose to explain the warnings.") } else { Ok(()) }
}

/// Writes an overview of several clusters. There can be dozens, so those that are ready get only their alarms.
fn write_clusters(
    out: &mut dyn TextWriter,
    audit: &Audit,
    records: &[ArchiveRecord],
    options: AuditTextOptions,
) -> io::Result<()> {
    let sets = &audit.sets;
    let mut explained = Explained::new();
    for set in sets {
        write_header(out, Some(set.verdict), set, records)?;
        if set.verdict != Readiness::Ready {
            write_set(out, set, records, &mut explained)?;
        }
        if !options.is_quiet {
            write_points(out, set, audit, records)?;
        }
        // `write_set` has printed the errors.
        let mut alarms = set.alarms().filter(|alarm| alarm.severity != Severity::Error);
        alarms.try_for_each(|alarm| write_message(out, alarm))?;
    }

    writeln!(out, "\nTo see the warnings and restore steps of one cluster: --cluster ID")?;
    if options.has_audit_hints && sets.iter().any(|set| set.verdict != Readiness::Ready && set.cluster.is_some()) {
        writeln!(out, "To leave out a cluster that no longer exists: --ignore-cluster ID")?;
    }
    writeln!(out)
}

pub(super) fn write_points(
    out: &mut dyn TextWriter,
    set: &BackupSet,
    audit: &Audit,
    records: &[ArchiveRecord],
) -> io::Result<()> {
    if set.points.is_empty() {
        return Ok(());
    }
    out.prose("  ", &PointSummary::of_set(set, records, audit.options.restore_time).describe())
}

fn write_later_archives(out: &mut dyn TextWriter, audit: &Audit) -> io::Result<()> {
    const MAX_NAMES: usize = 4;

    let LaterArchives { count, passed_over } = &audit.later_archives;
    let Some(before) = audit.options.before.filter(|_| *count > 0) else { return Ok(()) };
    let later = counted_as(*count, "archive after that point was", "archives after that point were");
    out.prose("", &format!("This is the last point before {}; {later} ignored.", before.strftime(TIME_FORMAT)))?;
    if passed_over.is_empty() {
        return Ok(());
    }
    let names = passed_over[..passed_over.len().min(MAX_NAMES)].join(", ");
    let more = if passed_over.len() > MAX_NAMES { ", …" } else { "" };
    let subject = counted_as(passed_over.len(), "of them is", "of them are");
    out.prose("", &format!("{subject} from before that time, but damaged, incomplete or without a set: {names}{more}"))
}

/// Writes the clusters that were left out.
fn write_ignored(out: &mut dyn TextWriter, audit: &Audit) -> io::Result<()> {
    for cluster in &audit.ignored {
        let reason = if audit.ended.contains(cluster) {
            "its series were ended with `series --end`"
        } else {
            "left out with --ignore-cluster"
        };
        out.headline(&format!("  ignored cluster {}: ", escaped(cluster.as_bytes())), reason)?;
    }
    Ok(())
}

/// Writes which archives could not be recognised, and what to do.
fn write_unidentified(out: &mut dyn TextWriter, audit: &Audit, records: &[ArchiveRecord]) -> io::Result<()> {
    for record in audit.unidentified.iter().filter_map(|index| records.get(*index)) {
        let reason = &record.failure().unwrap_or_default();
        let source = escaped_path_text(&record.source);
        out.headline(&format!("  unidentified {source}: "), &escaped_message(reason))?;
    }
    if !audit.unidentified.is_empty() {
        out.prose("     why ", "An unidentified archive may be the only backup of a part.")?;
        out.prose(
            "     fix ",
            "Make the archive readable, move it elsewhere, or list the parts of the cluster with --parts.",
        )?;
    }
    Ok(())
}

/// Writes which archives have no verdict, and why. The list is capped, because it can have thousands of items.
fn write_unverified(out: &mut dyn TextWriter, records: &[ArchiveRecord]) -> io::Result<()> {
    let in_state = |state| records.iter().filter(move |record| record.unverified == Some(state));
    let (failed, missing) = (in_state(Unverified::Failed).count(), in_state(Unverified::Missing).count());
    if failed + missing == 0 {
        return Ok(());
    }

    for (state, word) in [(Unverified::Failed, "failed"), (Unverified::Missing, "missing")] {
        for record in in_state(state).take(MAX_UNVERIFIED) {
            let reason = escaped_message(record.error.as_deref().unwrap_or_default());
            out.headline(&format!("  {word} {}: ", escaped_path_text(&record.source)), &reason)?;
        }
        let more = in_state(state).skip(MAX_UNVERIFIED).count();
        if more > 0 {
            writeln!(out, "  {word} {more} more; --format json lists all")?;
        }
    }

    let planned = records.iter().filter(|record| !record.is_deleted).count();
    let done = planned - failed - missing;
    writeln!(out, "  {planned} archives: {done} verified, {failed} failed, {missing} missing\n")
}

/// Returns the summary line that opens and closes the report.
fn total_line(audit: &Audit, records: &[ArchiveRecord]) -> String {
    let of_sets: Vec<Readiness> = audit.sets.iter().map(|set| set.verdict).collect();
    let of_series: Vec<Readiness> = audit.series.counted().iter().map(|series| series.verdict).collect();

    let mut totals = Vec::new();
    if !of_sets.is_empty() {
        totals.push(format!("{}: {}", counted(of_sets.len(), "cluster"), count_verdicts(&of_sets)));
    } else if audit.options.requires_cluster()
        || (of_series.is_empty() && !(audit.ignored.is_empty() && audit.series.uncounted().is_empty()))
    {
        totals.push("0 clusters: no cluster backups found".to_owned());
    }
    if !of_series.is_empty() {
        totals.push(format!("{} series: {}", of_series.len(), count_verdicts(&of_series)));
    }
    if totals.is_empty() {
        totals.push("0 clusters or series: no backups to audit".to_owned());
    }

    let worst = of_sets.iter().chain(&of_series).copied().max();
    let reason = worst.and_then(|worst| why_undecided(audit, worst, records));
    let reason = reason.map(|reason| format!(", but {reason}")).unwrap_or_default();
    format!("{} {}{reason}{}", styled(audit.verdict), totals.join("; "), problems(audit))
}

/// Returns the end of the summary line, which has the worst finding about a cluster, names the series that are not
/// ready, and counts the losses.
fn problems(audit: &Audit) -> String {
    let mut text = String::new();
    let failing = audit.sets.iter().filter(|set| set.verdict != Readiness::Ready);
    if let Some(cause) = failing.flat_map(|set| &set.findings).min_by_key(|finding| finding.precedence()) {
        text += &format!("; {}", escaped_message(&cause.message));
    }
    let all_series = audit.series.counted();
    for verdict in [Readiness::NotReady, Readiness::Undecided] {
        let affected = || all_series.iter().filter(|series| series.verdict == verdict);
        let names: Vec<_> =
            affected().take(MAX_NAMED_SERIES).map(|series| escaped_short(series.name.as_bytes())).collect();
        match affected().count() - names.len() {
            _ if names.is_empty() => {}
            0 => text += &format!("; {}: {}", word(verdict), names.join(", ")),
            more => text += &format!("; {}: {} and {more} more", word(verdict), names.join(", ")),
        }
    }
    let of_series = all_series.iter().flat_map(|series| series.findings());
    let findings = audit.sets.iter().flat_map(|set| &set.findings).chain(of_series);
    let unnamed = all_series.iter().flat_map(|series| series.losses.iter().skip(crate::losses::MAX_NAMED));
    match findings.filter(|finding| warns_of_loss(finding)).count() + unnamed.filter(|loss| !loss.is_severe).count() {
        0 => text,
        count => format!("{text}; {} about lost data", counted(count, "warning")),
    }
}

/// Counts each verdict, as in `2 ready, 1 not ready`.
fn count_verdicts(verdicts: &[Readiness]) -> String {
    let count = |verdict| verdicts.iter().filter(|other| **other == verdict).count();
    let counts: Vec<String> = [Readiness::Ready, Readiness::NotReady, Readiness::Undecided]
        .into_iter()
        .filter(|verdict| count(*verdict) > 0)
        .map(|verdict| format!("{} {}", count(verdict), word(verdict)))
        .collect();
    counts.join(", ")
}

/// Explains an undecided audit whose cause lies outside its clusters and series, such as an archive that has no result
/// yet. `worst` is the worst verdict among those. Returns `None` in all other cases.
fn why_undecided(audit: &Audit, worst: Readiness, records: &[ArchiveRecord]) -> Option<String> {
    if audit.verdict != Readiness::Undecided || worst == Readiness::Undecided {
        return None;
    }
    let in_state = |state| records.iter().filter(move |record| record.unverified == Some(state)).count();
    let describe = |count: usize, singular, plural| (count > 0).then(|| counted_as(count, singular, plural));
    let reasons = [
        describe(in_state(Unverified::Missing), "archive has no result yet", "archives have no result yet"),
        describe(in_state(Unverified::Failed), "archive could not be verified", "archives could not be verified"),
        describe(audit.unread.len(), "file or directory could not be read", "files or directories could not be read"),
        describe(audit.unidentified.len(), "archive could not be recognised", "archives could not be recognised"),
    ];
    reasons.into_iter().flatten().next()
}

/// Writes a line for each archive, including those that belong to no set.
///
/// # Errors
/// The output could not be written.
pub fn write_audited_archives(out: &mut dyn TextWriter, audit: &Audit, records: &[ArchiveRecord]) -> io::Result<()> {
    writeln!(out, "\narchives")?;
    for (index, record) in records.iter().enumerate().filter(|(_, record)| !record.is_deleted) {
        let verdict = audit.series.verdict_of(index, record).as_str();
        writeln!(out, "  {verdict:<12} {:>10}  {}", human_bytes(record.bytes), escaped_path_text(&record.source))?;
    }
    Ok(())
}

pub(crate) fn word(verdict: Readiness) -> &'static str {
    match verdict {
        Readiness::Ready => "ready",
        Readiness::NotReady => "not ready",
        _ => "undecided",
    }
}

pub(crate) fn styled(verdict: Readiness) -> String {
    let style = match verdict {
        Readiness::Ready => GREEN,
        Readiness::NotReady => RED,
        _ => YELLOW,
    };
    format!("{style}{}{style:#}", word(verdict).to_uppercase())
}

/// Writes the `verdict`, if given, the cluster, its hosts and directories, and the time of its newest archive.
pub(super) fn write_header(
    out: &mut dyn TextWriter,
    verdict: Option<Readiness>,
    set: &BackupSet,
    records: &[ArchiveRecord],
) -> io::Result<()> {
    let cluster = match &set.cluster {
        Some(id) => format!("cluster {}", escaped(id.as_bytes())),
        None => "cluster without identifier".to_owned(),
    };
    let origin = set.origin(records);
    let newest = match set.period(records) {
        (_, Some(time)) => format!(", backed up {}", time.strftime(TIME_FORMAT)),
        (_, None) => String::new(),
    };
    let verdict = verdict.map(|verdict| format!("{} ", styled(verdict))).unwrap_or_default();
    if origin.is_empty() {
        writeln!(out, "{verdict}{cluster}{newest}")
    } else if out.is_short() {
        writeln!(out, "{verdict}{cluster}{newest}\n  archives {}", set.explicit_origin(records))
    } else {
        writeln!(out, "{verdict}{cluster} {origin}{newest}")
    }
}

/// Writes the parts, rehearsals and errors of a set, which follow its header.
fn write_set<'a>(
    out: &mut dyn TextWriter,
    set: &'a BackupSet,
    records: &[ArchiveRecord],
    explained: &mut Explained<'a>,
) -> io::Result<()> {
    write_parts(out, set, &set.parts, records, set.earlier.is_none())?;
    write_rehearsals(out, set, records)?;
    write_findings(out, set, Severity::Error, explained)?;
    write_vendor_checks(out, set, records)?;
    if let Some(earlier) = &set.earlier {
        writeln!(out, "  an earlier set passed, and can be restored instead:")?;
        write_parts(out, set, earlier, records, false)?;
    }
    Ok(())
}

fn write_findings<'a>(
    out: &mut dyn TextWriter,
    set: &'a BackupSet,
    severity: Severity,
    explained: &mut Explained<'a>,
) -> io::Result<()> {
    for finding in set.findings_of(severity) {
        write_message(out, finding)?;
        let is_new = explained.insert((finding.why(), finding.fix()));
        if is_new {
            explain_finding(out, finding, "")?;
        }
    }
    Ok(())
}

/// Writes the steps that restore the cluster after a disaster.
fn write_steps(out: &mut dyn TextWriter, set: &BackupSet, records: &[ArchiveRecord]) -> io::Result<()> {
    writeln!(out, "How to restore it (run the commands as root in bash, and stop if a step fails):")?;
    for (step, number) in set.lossy_steps(records).into_iter().zip(1..) {
        write_restore_step(out, number, &step.into())?;
    }
    Ok(())
}

fn write_step_titles(out: &mut dyn TextWriter, set: &BackupSet, records: &[ArchiveRecord]) -> io::Result<()> {
    writeln!(out, "How to restore it (--verbose prints the commands):")?;
    for (step, number) in set.lossy_steps(records).into_iter().zip(1..) {
        out.prose(&format!("  {number:>2}. "), &escaped_message(&step.action))?;
    }
    Ok(())
}

/// Writes the list of data that a restore would lose.
///
/// # Errors
/// The output could not be written.
pub fn write_restore_losses(out: &mut dyn TextWriter, losses: &[String]) -> io::Result<()> {
    if !losses.is_empty() {
        writeln!(out, "{YELLOW}A restore loses:{YELLOW:#}")?;
    }
    losses.iter().try_for_each(|loss| out.prose("  - ", &escaped_message(loss)))
}

/// Writes a step of a restore. Its commands are indented but otherwise unchanged, so that they can be copied.
///
/// # Errors
/// The output could not be written.
pub fn write_restore_step(out: &mut dyn TextWriter, number: usize, step: &RestoreStep) -> io::Result<()> {
    out.prose(&format!("  {number:>2}. "), &escaped_message(&step.action))?;
    if let Some(warning) = &step.warning {
        out.prose(&format!("      {YELLOW}warning{YELLOW:#} "), &escaped_message(warning))?;
    }
    // In a step without a command, the needs are a checklist, so they are written as bullet points.
    let label = if step.command.is_none() { "-" } else { "needs" };
    for need in &step.needs {
        out.prose(&format!("      {DIMMED}{label}{DIMMED:#} "), &escaped_message(need))?;
    }
    for line in step.command.iter().flat_map(|script| script.lines()) {
        writeln!(out, "        {}", escaped_message(line))?;
    }
    if let Some(check) = &step.check {
        out.prose(&format!("      {DIMMED}check{DIMMED:#} "), &escaped_message(check))?;
    }
    Ok(())
}

/// Writes the result of the last rehearsal of each part.
fn write_rehearsals(out: &mut dyn TextWriter, set: &BackupSet, records: &[ArchiveRecord]) -> io::Result<()> {
    let describe = |index: &usize| {
        let record = records.get(*index)?;
        let (part, rehearsal) = (record.part()?.title(), record.rehearsed.as_ref()?);
        let date = rehearsal.started.strftime("%Y-%m-%d");
        Some(match rehearsal.verdict.as_str() {
            "pass" => format!("{part} restored in {:.1} s on {date}", rehearsal.recovery_seconds),
            _ => format!("{part} failed on {date}"),
        })
    };
    let rehearsals: Vec<String> = set.rehearsed.iter().filter_map(describe).collect();
    if rehearsals.is_empty() { Ok(()) } else { out.prose("  rehearsals: ", &rehearsals.join(", ")) }
}

#[cfg(test)]
mod tests {
    use veritar_history::document::{ReceiptSummary, Rule};

    use super::*;
    use crate::assessment::audit;
    use crate::options::AuditOptions;

    fn swarm(cluster: &str, ended: bool) -> ArchiveRecord {
        let captures = [("cluster".into(), cluster.into())].into();
        ArchiveRecord {
            source: format!("{cluster}/swarm.tar"),
            rules: vec![Rule { product: "swarm".into(), captures, ..Rule::default() }],
            receipt: Some(ReceiptSummary { ended, ..ReceiptSummary::default() }),
            ..ArchiveRecord::default()
        }
    }

    #[test]
    fn the_report_says_why_a_cluster_was_left_out() {
        let records = [swarm("both", true), swarm("ended", true), swarm("named", false)];
        let mut options = AuditOptions::at(jiff::Timestamp::UNIX_EPOCH);
        options.ignored = vec!["both".into(), "named".into()];
        let audit = audit(&records, &options);
        assert_eq!(audit.ignored, ["both", "ended", "named"]);

        let mut report = Vec::new();
        write_audit(&mut report, &audit, &records).unwrap();
        let report = String::from_utf8(report).unwrap();
        let lines: Vec<&str> = report.lines().filter_map(|line| line.strip_prefix("  ignored cluster ")).collect();
        let ended = "ended: its series were ended with `series --end`";
        assert_eq!(lines, ["both: left out with --ignore-cluster", ended, "named: left out with --ignore-cluster"]);
    }
}
