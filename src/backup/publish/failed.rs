//! Deletes older failed archives and their reports, for `--keep-failed`.
//!
//! A failed run leaves its archive as `NAME.failed`, and a report as `NAME.failed.json`. The report has the same format
//! as the receipt of a good archive. The limit applies separately to each series.

use std::num::NonZeroUsize;
use std::path::Path;

use veritar_history::document::{Receipt, SeriesId};

use super::receipts::{self, ArchiveState, StoredReceipts, archive_state};
use super::retention::{Expired, delete, deletion_warning};
use super::storage::Storage;
use super::{PublishError, Target, TargetDirectory, names};

/// Returns the failed archives that [`TargetDirectory::delete_expired_failed`] would delete. Takes no lock.
///
/// # Errors
/// Fails if the directory cannot be opened.
pub fn expired_failed(target: &Target, max_count: NonZeroUsize, series: &SeriesId) -> Result<Expired, PublishError> {
    Ok(expire(&Storage::open(target)?, max_count, series, None, |_| Ok(())))
}

impl TargetDirectory {
    /// Returns the highest sequence number in the readable failure reports of `series`, or 0 if there are none.
    pub(crate) fn last_failed_sequence(&self, series: &SeriesId) -> u64 {
        let runs = failed_runs(&self.files, series).unwrap_or_default();
        runs.iter().map(|run| run.receipt.sequence).max().unwrap_or(0)
    }

    /// Deletes all but the newest `max_count` failed archives of `series`. `current` is the file that this run left,
    /// which always counts as the newest.
    pub fn delete_expired_failed(&self, max_count: NonZeroUsize, series: &SeriesId, current: Option<&Path>) -> Expired {
        expire(&self.files, max_count, series, current, |run| {
            let contents: &[&str] = if run.state == ArchiveState::Present { &[&run.archive] } else { &[] };
            delete(&self.files, contents, &run.report)
        })
    }
}

/// The files that a failed run left.
struct FailedRun {
    archive: String,
    report: String,
    /// The number in the file names, as in `NAME.failed.2`. It distinguishes runs whose archives have the same name.
    number: u32,
    state: ArchiveState,
    receipt: Receipt,
}

/// The key that sorts failed runs from oldest to newest. The fields are compared in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RunOrder {
    is_current: bool,
    sequence: u64,
    created: jiff::Timestamp,
    number: u32,
    archive: String,
}

/// Calls `delete` for all but the newest `max_count` failed runs of `series`.
fn expire(
    files: &Storage,
    max_count: NonZeroUsize,
    series: &SeriesId,
    current: Option<&Path>,
    delete: impl Fn(&FailedRun) -> Result<(), PublishError>,
) -> Expired {
    let mut expired = Expired::default();
    let mut runs = failed_runs(files, series).unwrap_or_else(|error| {
        expired.warnings.push(deletion_warning(files.path(), &error));
        Vec::new()
    });

    // Only a published archive advances the sequence number, so consecutive failures are ordered by their times. The
    // current run is sorted last explicitly, in case the clock was set back.
    let current = current.and_then(Path::file_name);
    runs.sort_by_cached_key(|run| RunOrder {
        is_current: current.is_some_and(|name| name == run.archive.as_str() || name == run.report.as_str()),
        sequence: run.receipt.sequence,
        created: run.receipt.created,
        number: run.number,
        archive: run.archive.clone(),
    });
    // The newest runs are kept, so they are taken off the list.
    runs.truncate(runs.len().saturating_sub(max_count.get()));

    for run in runs {
        let path = files.path_of(if run.state == ArchiveState::Missing { &run.report } else { &run.archive });
        if run.state == ArchiveState::Mismatched {
            expired.mismatched.push(path);
            continue;
        }
        match delete(&run) {
            Ok(()) => expired.archives.push(path),
            Err(error) => expired.warnings.push(deletion_warning(&path, &error)),
        }
    }
    expired
}

/// Returns the failed runs of `series`, except for those that the user has put a hold on.
fn failed_runs(files: &Storage, series: &SeriesId) -> Result<Vec<FailedRun>, PublishError> {
    // The name is empty if the run failed before its series was known.
    if series.name.is_empty() {
        return Ok(Vec::new());
    }

    let history = StoredReceipts::of(files)?.with_decisions()?;
    let mut runs = Vec::new();
    for report in &history.names {
        let Some((name, number)) = names::failed_of(report) else { continue };
        let Ok(receipt) = receipts::read(files, report, name) else { continue };
        let archive = names::failed(name, number);
        // The report of an incomplete archive has no size.
        let expected_bytes = if receipt.bytes > 0 { Some(receipt.bytes) } else { None };
        let state = archive_state(files, &archive, expected_bytes);
        runs.push(FailedRun { archive, report: report.clone(), number, state, receipt: receipt.without_details() });
    }

    // `ids` returns the series of each document. It needs the receipts of the good archives as context, for example to
    // recognise a renamed host. Only the first results, which belong to `runs`, are used.
    let ids = history.decisions.ids(runs.iter().map(|run| &run.receipt).chain(&history.receipts));
    let mut selected = Vec::new();
    for (run, id) in runs.into_iter().zip(ids) {
        if series.may_include(&id) && !history.is_held(&run.archive) {
            selected.push(run);
        }
    }
    Ok(selected)
}
