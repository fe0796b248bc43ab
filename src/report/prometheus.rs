//! Writes metrics in the text format of Prometheus, for the textfile collector of the node exporter.
//!
//! Times are absolute, so an alert on their age also fires if the file is no longer being written. The collector reads
//! all files in a directory, and refuses them if two have the same metric with the same labels. [`with_run_label`]
//! therefore gives each file a label of its own.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt::{Display, Write as _};
use std::io::{self, BufRead, Write};

use veritar_verify::document::{ArchiveRecord, Overall};

use crate::earlier::starts_with;
use crate::pipeline::{PrintableRecord as _, ReportedArchives, VerificationRun};

const PREFIX: &str = "veritar_";

/// If a run has more archives than this, only those that do not pass get their own metrics. The reason is that every
/// archive adds one time series to each metric.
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
    /// Begins a gauge. `name` ends with its unit.
    pub fn gauge(&mut self, name: &str, help: &str) -> Metric<'_> {
        let name = format!("{PREFIX}{name}");
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} gauge");
        Metric { text: &mut self.0, name }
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

/// Escapes the value of a label as the format requires.
fn escaped_label(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

/// The name, the help text and the value function of a metric that every archive has. The function receives the archive
/// and the end of the run as a Unix timestamp.
type ArchiveMetric = (&'static str, &'static str, fn(&ArchiveRecord, i64) -> Option<f64>);

const ARCHIVE_METRICS: &[ArchiveMetric] = &[
    (
        "archive_verdict",
        "Verdict on the archive, as the exit code: 0 pass, 1 fail, 3 inconclusive, 4 error.",
        |archive, _| match archive.verdict {
            Overall::Pass => Some(0.0),
            Overall::Fail => Some(1.0),
            Overall::Inconclusive => Some(3.0),
            Overall::Error => Some(4.0),
        },
    ),
    (
        "archive_last_success_timestamp_seconds",
        "When the archive passed, in seconds since 1970; 0 if it did not pass in the last run.",
        |archive, now| Some(if archive.verdict == Overall::Pass { seconds(now) } else { 0.0 }),
    ),
    (
        "archive_backup_timestamp_seconds",
        "When the backup was taken, or else the time of its newest member, in seconds since 1970.",
        |archive, _| Some(seconds(archive.made.or(archive.newest_member)?.as_second())),
    ),
    (
        "archive_modified_timestamp_seconds",
        "When the archive file was last modified, in seconds since 1970.",
        |archive, _| Some(seconds(archive.modified?.as_second())),
    ),
    ("archive_entries", "Number of members in the archive.", |archive, _| {
        archive.error.is_none().then(|| count(archive.entries))
    }),
    ("archive_size_bytes", "Size of the archive file.", |archive, _| {
        archive.error.is_none().then(|| count(archive.bytes))
    }),
    ("archive_verification_seconds", "How long the verification of the archive took.", |archive, _| {
        Some(archive.seconds.unwrap_or_default())
    }),
];

/// Writes metrics about the run and its archives.
///
/// # Errors
/// The output could not be written, or the archives could not be read.
pub fn write_prometheus(
    out: &mut dyn Write,
    archives: ReportedArchives<'_>,
    run: &VerificationRun<'_>,
) -> io::Result<()> {
    let summary = run.summary;
    // The archives are keyed by name, so that one that is given twice does not produce duplicate samples.
    let mut shown = BTreeMap::new();
    for archive in archives {
        let mut archive = archive?;
        archive.findings.clear();
        let is_shown = summary.archives() <= MAX_ARCHIVES || archive.verdict != Overall::Pass;
        if is_shown && shown.len() < MAX_ARCHIVES {
            match shown.entry(archive.name()) {
                Entry::Vacant(vacant) => {
                    vacant.insert(archive);
                }
                // Different names that are not UTF-8 can look the same. An archive that did not pass takes precedence.
                Entry::Occupied(mut other) if other.get().verdict == Overall::Pass => {
                    other.insert(archive);
                }
                Entry::Occupied(_) => {}
            }
        }
    }

    let mut metrics = Metrics::default();
    let mut counts = metrics.gauge("archives", "Number of verified archives by verdict.");
    for verdict in Overall::ALL {
        counts.sample(&[("verdict", verdict.as_str())], summary.count(verdict));
    }
    let now = run.finished.as_second();
    metrics.gauge("run_end_timestamp_seconds", "When the last run ended, in seconds since 1970.").sample(&[], now);
    let duration = run.finished.duration_since(run.started).as_secs_f64();
    metrics.gauge("run_duration_seconds", "How long the last run took.").sample(&[], duration);

    for (name, help, value) in ARCHIVE_METRICS {
        let mut metric = metrics.gauge(name, help);
        for (archive, record) in &shown {
            let Some(value) = value(record, now) else { continue };
            match archive.rsplit_once('/') {
                Some((directory, _)) => {
                    let directory = if directory.is_empty() { "/" } else { directory };
                    metric.sample(&[("archive", archive), ("directory", directory)], value);
                }
                None => metric.sample(&[("archive", archive)], value),
            }
        }
    }
    out.write_all(metrics.into_text().as_bytes())
}

/// Adds the label `run` to every sample in the output of [`write_prometheus`].
pub fn with_run_label(metrics: &str, run: &str) -> String {
    let run = format!("run=\"{}\"", escaped_label(run));
    let labelled = |line: &str| match (line.rsplit_once('}'), line.rsplit_once(' ')) {
        _ if line.starts_with('#') => format!("{line}\n"),
        (Some((sample, value)), _) => format!("{sample},{run}}}{value}\n"),
        (None, Some((sample, value))) => format!("{sample}{{{run}}} {value}\n"),
        (None, None) => format!("{line}\n"),
    };
    metrics.lines().map(labelled).collect()
}

#[expect(clippy::cast_precision_loss, reason = "exact up to 2^53, and Prometheus stores the same type")]
fn count(number: u64) -> f64 {
    number as f64
}

#[expect(clippy::cast_precision_loss, reason = "exact up to 2^53, and Prometheus stores the same type")]
fn seconds(number: i64) -> f64 {
    number as f64
}

/// Whether `input` begins like metrics by veritar.
pub(crate) fn is_metrics(input: &mut dyn BufRead) -> io::Result<bool> {
    starts_with(input, "# HELP veritar_")
}
