//! The state of backups for people. The first and the last line are the verdict.

use std::io::{self, Write};

use veritar_core::{counted, counted_as, human_bytes};
use veritar_report::styled_verdict;
use veritar_verify::document::Overall;

use super::{Series, Status};

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Writes the state as text. It contains styles, which the caller strips if the output is no terminal.
///
/// # Errors
/// The output could not be written.
pub fn write_status(out: &mut dyn Write, status: &Status) -> io::Result<()> {
    let good = status.series.iter().filter(|series| series.overall == Overall::Pass).count();
    let total = status.series.len();
    let verdict = format!("{} {total} series of backups: {good} good", styled_verdict(status.overall));
    writeln!(out, "{verdict}\n")?;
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
    let mut rows = Vec::new();
    if let Some(run) = last_good {
        let folder = series.folder.trim_end_matches('/');
        rows.push(("archive", format!("{folder}/{}, {}", run.archive, human_bytes(run.bytes))));
        rows.extend(run.redundancy_percent.map(|percent| match &run.missing_par2_files[..] {
            [] => ("par2", format!("{percent}%")),
            missing => ("par2", format!("missing: {}", missing.join(", "))),
        }));
        rows.extend(run.error.clone().map(|error| ("error", error)));
        rows.extend(run.new_warnings.iter().map(|warning| ("warning", warning.clone())));
    }
    rows.extend(series.host.clone().map(|host| ("host", host)));
    rows.extend(series.machine.clone().filter(|_| has_namesake).map(|machine| ("machine", machine)));
    rows.extend(series.cluster.clone().map(|cluster| ("cluster", cluster)));
    rows.extend(series.ended.clone().map(|time| ("ended", time)));
    rows.extend(series.secret_changed.as_ref().map(|time| {
        let archives_need = counted_as(series.unopened_archives, "archive needs", "archives need");
        ("secret", format!("changed at {time}; {archives_need} an earlier one"))
    }));
    rows.extend(series.shrank.as_ref().map(|shrinkage| ("size", shrinkage.to_string())));
    rows.push(("kept", counted(series.good_archives, "good archive")));
    if let Some(last) = &series.last_lost {
        let lost = series.lost_archives;
        let newest = if lost > 1 { "the newest is " } else { "" };
        rows.push((
            "lost",
            format!("{} missing, or of another size than its receipt says: {newest}{last}", counted(lost, "archive")),
        ));
    }
    if let Some(run) = &series.last_failure {
        let error = run.error.as_deref().unwrap_or("reason unknown");
        let since =
            if series.failures_since > 1 { format!(" ({} since then)", series.failures_since) } else { String::new() };
        rows.push(("failed", format!("{}{since}: {error}", ago(run.age_seconds))));
    }
    for (name, value) in rows {
        writeln!(out, "  {name:<9} {value}")?;
    }
    Ok(())
}

fn ago(seconds: i64) -> String {
    if seconds < 0 { format!("{} in the future", duration(-seconds)) } else { format!("{} ago", duration(seconds)) }
}

/// A duration in the largest unit of which it has at least two; days only from the fourth on, because limits such as 26 hours
/// are common.
pub(super) fn duration(seconds: i64) -> String {
    let (count, unit) = match seconds {
        0..120 => (seconds, "second"),
        120..7200 => (seconds / MINUTE, "minute"),
        7200..259_200 => (seconds / HOUR, "hour"),
        _ => (seconds / DAY, "day"),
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
