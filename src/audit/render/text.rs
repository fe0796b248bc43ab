//! Writes an audit as text: the verdict, the parts and findings of each cluster, and the restore steps.
//!
//! A *set* has one archive for each *part* of a cluster, such as Swarm. A *record* is the JSON report on an archive.

use std::collections::BTreeSet;
use std::io;

use veritar_core::code::Severity;
use veritar_core::{counted, counted_as, escaped, escaped_message, human_bytes};
use veritar_report::{DIMMED, GREEN, RED, TextWriter, YELLOW, explain_finding, write_message};
use veritar_verify::document::{ArchiveRecord, Unverified};

use crate::assessment::{Audit, BackupSet, Part, PartStatus, Readiness};
use crate::record::AuditedArchive as _;
use crate::render::RestoreStep;

/// The report names at most this many archives whose verification crashed, and as many that have no result yet.
const MAX_UNVERIFIED: usize = 20;

/// The `why` and `fix` texts that the report has already printed. Clusters often share them, so each is printed once.
type Explained<'a> = BTreeSet<(&'a str, &'a str)>;

const TIME_FORMAT: &str = "%Y-%m-%d %H:%M UTC";

/// Writes the report for an `audit` of `records`.
///
/// # Errors
/// The output could not be written.
pub fn write_audit(out: &mut dyn TextWriter, audit: &Audit, records: &[ArchiveRecord]) -> io::Result<()> {
    let total = total_line(audit, records);
    out.headline("", &total)?;
    writeln!(out)?;

    let mut explained = Explained::new();
    match &audit.sets[..] {
        [] => {}
        [set] => {
            write_set(out, set, records, &mut explained)?;
            writeln!(out)?;
            write_steps(out, set, records)?;
            write_findings(out, set, Severity::Warning, &mut explained)?;
            writeln!(out)?;
        }
        sets => {
            // There can be dozens of clusters, so those that are ready get only one line.
            for set in sets {
                if set.verdict == Readiness::Ready {
                    write_header(out, set, records)?;
                } else {
                    write_set(out, set, records, &mut explained)?;
                }
            }
            writeln!(out, "\nWarnings and the steps of a restore are shown for one cluster: --cluster ID")?;
            if sets.iter().any(|set| set.verdict != Readiness::Ready && set.cluster.is_some()) {
                writeln!(out, "To leave out a cluster that no longer exists: --ignore ID")?;
            }
            writeln!(out)?;
        }
    }

    for unread in &audit.unread {
        writeln!(out, "  failed to read {}; its archives are unknown", escaped_message(unread))?;
    }
    write_unverified(out, records)?;
    write_unidentified(out, audit, records)?;
    for cluster in &audit.ignored {
        let has_ended = audit.ended.contains(cluster);
        let reason =
            if has_ended { "its series were ended with `veritar series --end`" } else { "left out with --ignore" };
        writeln!(out, "  ignored cluster {}: {reason}", escaped(cluster.as_bytes()))?;
    }
    for record in audit.unassigned.iter().filter_map(|index| records.get(*index)) {
        writeln!(out, "  ignored {}: belongs to no part of a cluster", escaped(record.source.as_bytes()))?;
    }
    out.headline("", &total)
}

/// Writes which archives could not be recognised, and what to do.
fn write_unidentified(out: &mut dyn TextWriter, audit: &Audit, records: &[ArchiveRecord]) -> io::Result<()> {
    for record in audit.unidentified.iter().filter_map(|index| records.get(*index)) {
        let finding = record.findings.iter().find(|finding| finding.severity == Severity::Error);
        let reason = record.error.as_deref().or(finding.map(|finding| &*finding.message)).unwrap_or_default();
        let source = escaped(record.source.as_bytes());
        out.headline(&format!("  unidentified {source}: "), &escaped_message(reason))?;
    }
    if !audit.unidentified.is_empty() {
        out.prose("     why ", "it may be a backup of a part that is missing here")?;
        out.prose("     fix ", "make it readable, or move it away; or name the parts of the cluster with --parts")?;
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
            out.headline(&format!("  {word} {}: ", escaped(record.source.as_bytes())), &reason)?;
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
    let count = |verdict| audit.sets.iter().filter(|set| set.verdict == verdict).count();
    let counts: Vec<String> = [Readiness::Ready, Readiness::NotReady, Readiness::Undecided]
        .into_iter()
        .filter(|verdict| count(*verdict) > 0)
        .map(|verdict| format!("{} {}", count(verdict), word(verdict)))
        .collect();
    let counts = if counts.is_empty() { "no backups to judge".to_owned() } else { counts.join(", ") };
    let clusters = counted(audit.sets.len(), "cluster");
    let reason = why_undecided(audit, records).map(|reason| format!(", but {reason}")).unwrap_or_default();
    format!("{} {clusters}: {counts}{reason}", styled(audit.verdict))
}

/// Explains an undecided audit whose cause lies outside its clusters, such as an archive that has no result yet.
/// Returns `None` in all other cases.
fn why_undecided(audit: &Audit, records: &[ArchiveRecord]) -> Option<String> {
    let worst = audit.sets.iter().map(|set| set.verdict).max()?;
    if audit.verdict != Readiness::Undecided || worst == Readiness::Undecided {
        return None;
    }
    let in_state = |state| records.iter().filter(move |record| record.unverified == Some(state)).count();
    let describe = |count: usize, singular, plural| (count > 0).then(|| counted_as(count, singular, plural));
    let reasons = [
        describe(in_state(Unverified::Missing), "archive has no result yet", "archives have no result yet"),
        describe(in_state(Unverified::Failed), "archive could not be verified", "archives could not be verified"),
        describe(audit.unread.len(), "file or folder could not be read", "files or folders could not be read"),
        describe(audit.unidentified.len(), "archive could not be recognised", "archives could not be recognised"),
    ];
    reasons.into_iter().flatten().next()
}

/// Writes a line for each archive, including those that belong to no set.
///
/// # Errors
/// The output could not be written.
pub fn write_audited_archives(out: &mut dyn TextWriter, records: &[ArchiveRecord]) -> io::Result<()> {
    writeln!(out, "\narchives")?;
    for record in records.iter().filter(|record| !record.is_deleted) {
        let verdict = record.verdict.as_str();
        writeln!(out, "  {verdict:<12} {:>10}  {}", human_bytes(record.bytes), escaped(record.source.as_bytes()))?;
    }
    Ok(())
}

fn word(verdict: Readiness) -> &'static str {
    match verdict {
        Readiness::Ready => "ready",
        Readiness::NotReady => "not ready",
        Readiness::Undecided => "undecided",
    }
}

fn styled(verdict: Readiness) -> String {
    let style = match verdict {
        Readiness::Ready => GREEN,
        Readiness::NotReady => RED,
        Readiness::Undecided => YELLOW,
    };
    format!("{style}{}{style:#}", word(verdict).to_uppercase())
}

/// Writes one line with the verdict, the cluster and the time of its newest archive.
fn write_header(out: &mut dyn TextWriter, set: &BackupSet, records: &[ArchiveRecord]) -> io::Result<()> {
    let cluster = match &set.cluster {
        Some(id) => format!("cluster {}", escaped(id.as_bytes())),
        None => "cluster without identifier".to_owned(),
    };
    let origin = set.origin(records);
    let cluster = if origin.is_empty() { cluster } else { format!("{cluster} {origin}") };
    let newest = match set.period(records) {
        (_, Some(time)) => format!(", backed up {}", time.strftime(TIME_FORMAT)),
        (_, None) => String::new(),
    };
    writeln!(out, "{} {cluster}{newest}", styled(set.verdict))
}

fn write_set<'a>(
    out: &mut dyn TextWriter,
    set: &'a BackupSet,
    records: &[ArchiveRecord],
    explained: &mut Explained<'a>,
) -> io::Result<()> {
    write_header(out, set, records)?;
    set.parts.iter().try_for_each(|part| write_part(out, part, records))?;
    write_rehearsals(out, set, records)?;
    write_findings(out, set, Severity::Error, explained)?;
    if let Some(earlier) = &set.earlier {
        writeln!(out, "  an earlier set passed, and can be restored instead:")?;
        earlier.iter().try_for_each(|part| write_part(out, part, records))?;
    }
    Ok(())
}

fn write_findings<'a>(
    out: &mut dyn TextWriter,
    set: &'a BackupSet,
    severity: Severity,
    explained: &mut Explained<'a>,
) -> io::Result<()> {
    for finding in set.findings.iter().filter(|finding| finding.severity == severity) {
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
    let steps = set.lossy_steps(records);
    if steps.is_empty() {
        return Ok(());
    }
    write_restore_losses(out, &set.losses(records))?;
    writeln!(out, "How to restore it, as root with bash; stop if a step fails:")?;
    for (step, number) in steps.into_iter().zip(1..) {
        write_restore_step(out, number, &step.into())?;
    }
    writeln!(out)
}

/// Writes the list of data that a restore would lose.
///
/// # Errors
/// The output could not be written.
pub fn write_restore_losses(out: &mut dyn TextWriter, losses: &[String]) -> io::Result<()> {
    if !losses.is_empty() {
        writeln!(out, "{YELLOW}This restore loses:{YELLOW:#}")?;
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

fn write_part(out: &mut dyn TextWriter, part: &Part, records: &[ArchiveRecord]) -> io::Result<()> {
    let style = if part.status == PartStatus::Present { GREEN } else { RED };
    write!(out, "  {:<12} {style}{:<9}{style:#}", part.kind.title(), part.status.as_str())?;
    if let Some(record) = part.archive.and_then(|index| records.get(index)) {
        let taken = match record.taken() {
            Some(time) => time.strftime(TIME_FORMAT).to_string(),
            None => "time unknown".to_owned(),
        };
        let time_note = if record.stated_time().is_none() { " (time of the file)" } else { "" };
        write!(out, " {taken}{time_note}  {}", escaped(record.source.as_bytes()))?;
        if let Some(version) = record.version() {
            write!(out, ", version {}", escaped_message(version))?;
        }
    }
    writeln!(out)
}

#[cfg(test)]
mod tests {
    use veritar_verify::document::{ReceiptSummary, Rule};

    use super::*;
    use crate::assessment::{AuditOptions, audit};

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
        let ended = "ended: its series were ended with `veritar series --end`";
        assert_eq!(lines, ["both: left out with --ignore", ended, "named: left out with --ignore"]);
    }
}
