//! Writes the status of the backups as Prometheus metrics.

use std::io::{self, Write};

use veritar_report::Metrics;

use super::{Series, Status};

/// A metric that is reported for each series. It consists of its name, its help text, and a function that returns its
/// value.
type Metric = (&'static str, &'static str, fn(&Series) -> Option<i64>);

const METRICS: &[Metric] = &[
    (
        "backup_last_success_timestamp_seconds",
        "Start of the last good backup whose archive still exists, in seconds since 1970; 0 if there is none.",
        |series| Some(series.last_good.as_ref().map_or(0, |run| run.created_seconds)),
    ),
    ("backup_last_success_size_bytes", "Size of the archive of the last good backup.", |series| {
        i64::try_from(series.last_good.as_ref()?.bytes).ok()
    }),
    ("backup_good_archives", "Number of archives that passed and still exist.", |series| {
        i64::try_from(series.good_archives).ok()
    }),
    (
        "backup_failures_since_success",
        "Number of failed runs after the last good backup that left a report.",
        |series| i64::try_from(series.failures_since).ok(),
    ),
];

/// Writes the state as metrics.
///
/// # Errors
/// Fails if the output cannot be written.
pub fn write_status_metrics(out: &mut dyn Write, status: &Status) -> io::Result<()> {
    let mut metrics = Metrics::default();
    for (name, help, value) in METRICS {
        let mut metric = metrics.gauge(name, help);
        for series in &status.series {
            let Some(value) = value(series) else { continue };
            let mut labels =
                vec![("folder", &*series.folder), ("product", &*series.product), ("series", &*series.name)];
            // Prometheus rejects two samples with the same labels, so series with the same name need more labels.
            if status.has_namesake(series) {
                labels.push(("machine", series.machine.as_deref().unwrap_or("none")));
            }
            if series.is_clone
                && let Some(host) = &series.host
            {
                labels.push(("host", host));
            }
            metric.sample(&labels, value);
        }
    }

    let help = "Number of series of backups in a folder; 0 if it is empty or cannot be read.";
    let mut metric = metrics.gauge("backup_series", help);
    for directory in &status.folders {
        metric.sample(&[("folder", &directory.path)], directory.series);
    }

    out.write_all(metrics.into_text().as_bytes())?;
    out.flush()
}
