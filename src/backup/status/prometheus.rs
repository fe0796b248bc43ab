//! Writes the status of the backups as Prometheus metrics.
//!
//! Most metrics have one sample for each series of backups.

use std::io::{self, Write};

use veritar_report::Metrics;

use super::{Series, Status};

/// A metric that is reported for each series.
struct Metric {
    name: &'static str,
    help: &'static str,
    /// Returns the value, or `None` if the series has no sample for this metric.
    value: fn(&Series) -> Option<i64>,
}

const METRICS: &[Metric] = &[
    Metric {
        name: "backup_last_success_timestamp_seconds",
        help: "Start time of the last good backup whose archive still exists, in seconds since 1970; 0 if \
            there is none.",
        value: |series| Some(series.last_good.as_ref().map_or(0, |run| run.created_seconds)),
    },
    Metric {
        name: "backup_last_success_size_bytes",
        help: "Size of the archive of the last good backup.",
        value: |series| i64::try_from(series.last_good.as_ref()?.bytes).ok(),
    },
    Metric {
        name: "backup_good_archives",
        help: "Number of archives that passed and still exist.",
        value: |series| i64::try_from(series.good_archives).ok(),
    },
    Metric {
        name: "backup_failures_since_success",
        help: "Number of failed runs after the last good backup that left a report.",
        value: |series| i64::try_from(series.failures_since).ok(),
    },
];

/// Writes the state as metrics. `run` tells the verdict from that in other files of the same collector.
///
/// # Errors
/// Fails if the output cannot be written.
pub fn write_status_metrics(out: &mut dyn Write, status: &Status, run: Option<&str>) -> io::Result<()> {
    let mut metrics = Metrics::default();
    for Metric { name, help, value } in METRICS {
        let mut metric = metrics.gauge(name, help);
        for series in &status.series {
            let Some(value) = value(series) else { continue };
            let mut labels =
                vec![("folder", &*series.folder), ("product", &*series.product), ("series", &*series.name)];
            // Prometheus rejects two samples with the same labels, so series with the same name need more labels.
            if status.has_namesake(series) {
                labels.push(("machine", series.machine.as_deref().unwrap_or("none")));
            }
            // Cloned hosts share their machine identifier, so only the host name tells them apart.
            if series.is_clone
                && let Some(host) = &series.host
            {
                labels.push(("host", host));
            }
            metric.sample(&labels, value);
        }
    }

    let help = "Number of series of backups in a directory; 0 if it is empty or cannot be read.";
    let mut metric = metrics.gauge("backup_series", help);
    for directory in &status.folders {
        metric.sample(&[("folder", &directory.path)], directory.series);
    }

    metrics.add_run_verdict(run.map(|run| ("run", run)).as_slice(), status.overall);

    out.write_all(metrics.into_text().as_bytes())?;
    out.flush()
}
