//! Writes metrics in the text format of Prometheus, for the textfile collector of the node exporter.
//!
//! Times are absolute, so an alert on their age also fires if the file is no longer being written. The collector reads
//! all files in a directory, and refuses them if two have the same metric with the same labels. [`with_run_label`]
//! therefore gives each file a label of its own.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt::{Display, Write as _};
use std::io::{self, BufRead, Write};

use veritar_history::document::{ArchiveRecord, Overall};

use crate::earlier::starts_with;
use crate::pipeline::{PrintableRecord as _, ReportRow, ReportRows, RowRole, VerificationRun};

const PREFIX: &str = "veritar_";

/// If a run has more archives than this, only clusters, series and the archives that do not pass get their own
/// metrics. The reason is that every archive adds one time series to each metric.
const MAX_ARCHIVES: usize = 1000;

/// Text that contains metrics. Writing to it cannot fail.
#[derive(Debug, Default)]
pub struct Metrics(String);

/// A metric to which samples are added.
pub struct Metric<'m> {
    text: &'m mut String,
    name: String,
}

impl Metrics {
    /// Begins a gauge, which is a metric whose value can rise and fall. By convention, `name` ends with the unit.
    pub fn gauge(&mut self, name: &str, help: &str) -> Metric<'_> {
        let name = format!("{PREFIX}{name}");
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} gauge");
        Metric { text: &mut self.0, name }
    }

    /// Adds the verdict of the whole run, which has the same name for all commands.
    pub fn add_run_verdict(&mut self, labels: &[(&str, &str)], verdict: Overall) {
        let help = "Verdict of the last run, as the exit code: 0 pass, 1 fail, 3 inconclusive, 4 error.";
        self.gauge("run_verdict", help).sample(labels, exit_code(verdict));
    }

    /// Returns all metrics in the text format of Prometheus.
    pub fn into_text(self) -> String {
        self.0
    }
}

impl Metric<'_> {
    /// Adds a sample.
    pub fn sample(&mut self, labels: &[(&str, &str)], value: impl Display) {
        let labels: Vec<String> =
            labels.iter().map(|(name, value)| format!("{name}=\"{}\"", escaped_label(value))).collect();
        let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        let _ = writeln!(self.text, "{}{labels} {value}", self.name);
    }
}

fn exit_code(verdict: Overall) -> u8 {
    match verdict {
        Overall::Pass => 0,
        Overall::Fail => 1,
        Overall::Inconclusive => 3,
        Overall::Error => 4,
    }
}

/// Escapes the value of a label as the format requires.
fn escaped_label(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

/// A metric that has one sample for each archive.
struct ArchiveMetric {
    name: &'static str,
    help: &'static str,
    /// Computes the sample, or returns `None` if the archive has none. `run_end` is a Unix timestamp.
    value: fn(archive: &ArchiveRecord, run_end: i64) -> Option<f64>,
}

const ARCHIVE_METRICS: &[ArchiveMetric] = &[
    ArchiveMetric {
        name: "archive_verdict",
        help: "Verdict on the archive, as the exit code: 0 pass, 1 fail, 3 inconclusive, 4 error.",
        value: |archive, _| Some(exit_code(archive.verdict).into()),
    },
    ArchiveMetric {
        name: "archive_last_success_timestamp_seconds",
        help: "When the archive passed, in seconds since 1970; 0 if it did not pass in the last run.",
        value: |archive, run_end| Some(if archive.verdict == Overall::Pass { seconds(run_end) } else { 0.0 }),
    },
    ArchiveMetric {
        name: "archive_backup_timestamp_seconds",
        help: "When the backup was taken, or else the time of its newest member, in seconds since 1970.",
        value: |archive, _| Some(seconds(archive.made.or(archive.newest_member)?.as_second())),
    },
    ArchiveMetric {
        name: "archive_modified_timestamp_seconds",
        help: "When the archive file was last modified, in seconds since 1970.",
        value: |archive, _| Some(seconds(archive.modified?.as_second())),
    },
    ArchiveMetric {
        name: "archive_entries",
        help: "Number of members in the archive.",
        value: |archive, _| archive.error.is_none().then(|| count(archive.entries)),
    },
    ArchiveMetric {
        name: "archive_size_bytes",
        help: "Size of the archive file.",
        value: |archive, _| archive.error.is_none().then(|| count(archive.bytes)),
    },
    ArchiveMetric {
        name: "archive_verification_seconds",
        help: "How long the verification of the archive took.",
        value: |archive, _| Some(archive.seconds.unwrap_or_default()),
    },
];

/// Writes metrics about the run and its archives.
///
/// # Errors
/// The output could not be written, or the archives could not be read.
pub fn write_prometheus(out: &mut dyn Write, rows: ReportRows<'_>, run: &VerificationRun<'_>) -> io::Result<()> {
    let selected = select_rows(rows, run.summary.archives() + run.uncounted.archives())?;

    let mut metrics = Metrics::default();
    add_run_metrics(&mut metrics, run);
    add_archive_metrics(&mut metrics, &selected, run.finished.as_second());
    out.write_all(metrics.into_text().as_bytes())
}

/// Selects the archives that get their own samples, at most [`MAX_ARCHIVES`].
///
/// The result is keyed by name, so that an archive that was given twice does not produce duplicate samples.
fn select_rows(rows: ReportRows<'_>, archive_count: usize) -> io::Result<BTreeMap<String, ReportRow>> {
    let mut selected = BTreeMap::<String, ReportRow>::new();
    for row in rows {
        let ReportRow { mut archive, role } = row?;
        // No metric uses the findings or the census, so they need not stay in memory.
        (archive.findings, archive.certificates) = (Vec::new(), Vec::new());
        if let Some(facts) = &mut archive.facts {
            (facts.census, facts.profile) = (None, None);
        }

        let is_subject = matches!(role, RowRole::Subject { .. });
        let is_wanted = is_subject || archive_count <= MAX_ARCHIVES || archive.verdict != Overall::Pass;
        if !is_wanted || selected.len() >= MAX_ARCHIVES {
            continue;
        }
        match selected.entry(archive.name()) {
            Entry::Vacant(vacant) => {
                vacant.insert(ReportRow { archive, role });
            }
            // Two different archives can have the same key if their names are not valid UTF-8. In that case, an
            // archive that passed must not hide one that did not.
            Entry::Occupied(mut earlier) => {
                if earlier.get().archive.verdict == Overall::Pass {
                    earlier.insert(ReportRow { archive, role });
                }
            }
        }
    }
    Ok(selected)
}

fn add_run_metrics(metrics: &mut Metrics, run: &VerificationRun<'_>) {
    let mut counts = metrics.gauge("archives", "Number of verified archives by verdict.");
    for verdict in Overall::ALL {
        counts.sample(&[("verdict", verdict.as_str())], run.summary.count(verdict) + run.uncounted.count(verdict));
    }

    let run_end = run.finished.as_second();
    metrics.gauge("run_end_timestamp_seconds", "When the last run ended, in seconds since 1970.").sample(&[], run_end);

    let duration = run.finished.duration_since(run.started).as_secs_f64();
    metrics.gauge("run_duration_seconds", "How long the last run took.").sample(&[], duration);
}

fn add_archive_metrics(metrics: &mut Metrics, rows: &BTreeMap<String, ReportRow>, run_end: i64) {
    for definition in ARCHIVE_METRICS {
        let mut metric = metrics.gauge(definition.name, definition.help);
        for (name, row) in rows {
            let Some(value) = (definition.value)(&row.archive, run_end) else { continue };
            match parent_directory(name) {
                Some(directory) => metric.sample(&[("archive", name), ("directory", directory)], value),
                None => metric.sample(&[("archive", name)], value),
            }
        }
    }

    let ends = rows.iter().filter_map(|(name, row)| match row.role {
        RowRole::Subject { restorable_until } => Some((name, restorable_until?)),
        RowRole::Archive | RowRole::Uncounted => None,
    });
    if ends.clone().next().is_some() {
        let help = "When a certificate expires that the restore of the cluster or series needs, in seconds since 1970.";
        let mut metric = metrics.gauge("archive_restorable_until_timestamp_seconds", help);
        ends.for_each(|(name, end)| metric.sample(&[("archive", name)], end.0));
    }
}

fn parent_directory(path: &str) -> Option<&str> {
    let (directory, _) = path.rsplit_once('/')?;
    Some(if directory.is_empty() { "/" } else { directory })
}

/// Adds the label `run` to every sample in the output of [`write_prometheus`].
pub fn with_run_label(metrics: &str, run: &str) -> String {
    let label = format!("run=\"{}\"", escaped_label(run));
    let mut labelled = String::new();
    for line in metrics.lines() {
        labelled.push_str(&add_label(line, &label));
        labelled.push('\n');
    }
    labelled
}

/// Adds `label` to a line that holds a sample. Other lines are returned unchanged.
fn add_label(line: &str, label: &str) -> String {
    if line.starts_with('#') {
        return line.to_owned();
    }
    // `name{other} value` becomes `name{other,label} value`.
    if let Some((name_and_labels, value)) = line.rsplit_once('}') {
        return format!("{name_and_labels},{label}}}{value}");
    }
    // `name value` becomes `name{label} value`.
    if let Some((name, value)) = line.rsplit_once(' ') {
        return format!("{name}{{{label}}} {value}");
    }
    line.to_owned()
}

#[expect(clippy::cast_precision_loss, reason = "exact up to 2^53, and Prometheus stores the same type")]
fn count(number: u64) -> f64 {
    number as f64
}

#[expect(clippy::cast_precision_loss, reason = "exact up to 2^53, and Prometheus stores the same type")]
fn seconds(number: i64) -> f64 {
    number as f64
}

/// Whether `input` begins like the metrics that veritar writes.
pub(crate) fn is_metrics(input: &mut dyn BufRead) -> io::Result<bool> {
    starts_with(input, "# HELP veritar_")
}
