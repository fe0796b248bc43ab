//! Writes the status of the backups as text for people.
//!
//! Scripts get the verdict in both the first and the last line. A terminal shows it once.

use std::io::{self, Write};

use veritar_core::{PrintedCommand, counted, counted_as, escaped_short, human_bytes};
use veritar_history::document::Overall;
use veritar_report::{TextWriter, styled_verdict, write_row};

use super::jobs::WiderArchive;
use super::{Series, Status};

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Writes the status as text. The text contains terminal styles, which the caller strips if the output is not a
/// terminal.
///
/// # Errors
/// Fails if the output cannot be written.
pub fn write_status(out: &mut dyn TextWriter, status: &Status) -> io::Result<()> {
    let is_terminal = out.width().is_some();
    if let [series] = &status.series[..]
        && is_terminal
        && series.overall == status.overall
        && status.problems.is_empty()
    {
        write_series(out, series, false)?;
        return out.flush();
    }

    let good = status.series.iter().filter(|series| series.overall == Overall::Pass).count();
    let total = status.series.len();
    let verdict = format!("{} {total} series of backups: {good} good", styled_verdict(status.overall));
    if !is_terminal {
        writeln!(out, "{verdict}\n")?;
    }
    for series in &status.series {
        write_series(out, series, status.has_namesake(series))?;
        writeln!(out)?;
    }
    for problem in &status.problems {
        writeln!(out, "error: {problem}")?;
    }
    if !status.problems.is_empty() {
        writeln!(out)?;
    }
    writeln!(out, "{verdict}")?;
    out.flush()
}

/// Writes one series of backups. `has_namesake` says whether another machine writes a series with the same name.
fn write_series(out: &mut dyn Write, series: &Series, has_namesake: bool) -> io::Result<()> {
    let verdict = styled_verdict(series.overall);
    let last_good = series.last_good.as_ref();
    write!(out, "{verdict} {}", series.name)?;
    if let Some(run) = last_good {
        write!(out, ": last good backup {}", ago(run.age_seconds))?;
    }
    match &series.problem {
        Some(problem) => writeln!(out, ": {problem}")?,
        None => writeln!(out)?,
    }

    for (name, value) in detail_rows(series, has_namesake) {
        write_row(out, name, value)?;
    }
    Ok(())
}

/// Returns the lines below the heading of a series, each as a label and a value.
fn detail_rows(series: &Series, has_namesake: bool) -> Vec<(&'static str, String)> {
    let mut rows = Vec::new();
    if let Some(run) = &series.last_good {
        let directory = series.folder.trim_end_matches('/');
        rows.push(("archive", format!("{directory}/{}, {}", run.archive, human_bytes(run.bytes))));
        if let Some(percent) = run.redundancy_percent {
            rows.push(match &run.missing_par2_files[..] {
                [] => ("par2", format!("{percent}%")),
                missing => ("par2", format!("missing: {}", missing.join(", "))),
            });
        }
        if let Some(error) = &run.error {
            rows.push(("error", error.clone()));
        }
        for warning in run.new_warnings.iter().filter(|warning| !repeats_problem(series, warning)) {
            rows.push(("warning", warning.clone()));
        }
    }

    if let Some(host) = &series.host {
        rows.push(("host", host.clone()));
    }
    if has_namesake && let Some(machine) = &series.machine {
        rows.push(("machine", machine.clone()));
    }
    if let Some(cluster) = &series.cluster {
        rows.push(("cluster", cluster.clone()));
    }
    if let Some(time) = &series.ended {
        rows.push(("ended", time.clone()));
    }
    if let Some(time) = &series.secret_changed {
        let archives_need = counted_as(series.unopened_archives, "archive needs", "archives need");
        rows.push(("secret", format!("changed at {time}; {archives_need} an earlier one")));
    }
    if let Some(shrinkage) = &series.shrank {
        rows.push(("size", shrinkage.to_string()));
    }
    for warning in series.losses.iter().map(|loss| loss.warning(&series.name)) {
        if !repeats_problem(series, &warning) && !rows.iter().any(|(_, text)| text.contains(&warning)) {
            rows.push(("warning", warning));
        }
    }
    let jobs = &series.jobs;
    if !jobs.changed_files.is_empty() {
        rows.push((
            "changed",
            format!("{} changed while being read, and may be inconsistent", jobs.changed_files.join(", ")),
        ));
    }
    rows.extend(jobs.may_be_incomplete.iter().map(|warning| ("warning", warning.clone())));
    rows.extend(jobs.chain_gap.clone().map(|gap| ("chain", gap)));
    for archive in &jobs.other_jobs {
        rows.push(("other job", format!("last wrote {archive}")));
    }
    for WiderArchive { archive, omissions } in &jobs.wider_archives {
        let accept = PrintedCommand::new("series").path(&series.folder).option("--accept", &series.name);
        rows.push((
            "wider",
            format!(
                "{archive} is kept, because newer backups leave out {omissions}; if that is intended, run `{accept}`"
            ),
        ));
    }

    rows.push(("kept", counted(series.good_archives, "good archive")));
    for kept in &jobs.kept_beyond_policy {
        let archive = escaped_short(kept.archive.as_bytes());
        rows.push(("retention", format!("{archive} was kept because {}", kept.explain(&series.folder))));
    }
    rows.extend(jobs.retention.clone().map(|text| ("retention", text)));
    if let Some(last) = &series.last_lost {
        let lost = series.lost_archives;
        let newest = if lost > 1 { "the newest is " } else { "" };
        rows.push((
            "lost",
            format!("{} missing, damaged or not of the size in the receipt: {newest}{last}", counted(lost, "archive")),
        ));
    }
    if let Some(run) = &series.last_failure {
        let error = run.error.as_deref().unwrap_or("reason unknown");
        let since =
            if series.failures_since > 1 { format!(" ({} since then)", series.failures_since) } else { String::new() };
        rows.push(("failed", format!("{}{since}: {error}", ago(run.age_seconds))));
        if series.last_good.is_none() && series.ended.is_none() {
            let end = PrintedCommand::new("series").path(&series.folder).option("--end", &series.name);
            rows.push(("next", format!("if this job was a mistake, run `{end}`")));
        }
    }
    rows
}

/// Whether `warning` is about the loss that the heading of the series already reports.
fn repeats_problem(series: &Series, warning: &str) -> bool {
    let Some(problem) = &series.problem else { return false };
    let mut options = series.losses.iter().map(|loss| loss.option(&series.name));
    options.any(|option| problem.contains(&option) && warning.contains(&option))
}

fn ago(seconds: i64) -> String {
    if seconds < 0 { format!("{} in the future", duration(-seconds)) } else { format!("{} ago", duration(seconds)) }
}

/// Formats a duration in the largest unit that gives a count of at least two. Days are only used from three days on,
/// because limits such as 26 hours are common.
fn duration(seconds: i64) -> String {
    let (count, unit) = if (0..2 * MINUTE).contains(&seconds) {
        (seconds, "second")
    } else if (2 * MINUTE..2 * HOUR).contains(&seconds) {
        (seconds / MINUTE, "minute")
    } else if (2 * HOUR..3 * DAY).contains(&seconds) {
        (seconds / HOUR, "hour")
    } else {
        (seconds / DAY, "day")
    };
    counted(count, unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_have_a_readable_unit() {
        for (seconds, expected) in [
            (0, "0 seconds ago"),
            (1, "1 second ago"),
            (119, "119 seconds ago"),
            (7199, "119 minutes ago"),
            (26 * HOUR + 59 * MINUTE, "26 hours ago"),
            (3 * DAY, "3 days ago"),
            (-2 * HOUR, "2 hours in the future"),
        ] {
            assert_eq!(ago(seconds), expected);
        }
    }
}
