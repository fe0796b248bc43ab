//! Decides by which date the certificates of each archive in a run are judged.
//!
//! A stored record has no findings about their expiry. The audit first judges all records by the restore date, so that
//! it never offers a backup without saying that its certificate has expired. Afterwards, the older backups that it has
//! not chosen are judged by the day on which they were made.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::{ArchiveRecord, Certificate, ExpiryDates};

use veritar_history::{BackupFile, BackupTime, Grouping};
use veritar_io::ArchivePath;
use veritar_verify::{Outcome, VerifyOptions};

use crate::options::AuditOptions;
use crate::receipts::in_series;

/// Removes the certificates that an audit at `now` does not need from the summary of a cluster's archive. UCP has
/// dozens, and thousands of summaries are in memory at once.
pub(crate) fn keep_deciding_certificates(summary: &mut ArchiveRecord, now: Timestamp) {
    if summary.part().is_none() {
        return;
    }
    let mut lacks_first_blocking = true;
    // The list is sorted by expiry.
    summary.certificates.retain(|certificate| {
        let is_first_blocking = certificate.blocks_restore && std::mem::take(&mut lacks_first_blocking);
        is_first_blocking || is_expiring(certificate, now)
    });
    summary.certificates.shrink_to_fit();
}

fn is_expiring(certificate: &Certificate, now: Timestamp) -> bool {
    certificate.validity().check_expiry(now.as_second()).is_some()
}

/// Judges all records by the restore date. Returns the names of those that are not the newest of their series.
pub(crate) fn judge_for_restore(records: &mut [ArchiveRecord], options: &AuditOptions) -> BTreeSet<String> {
    let now = options.restore_time;
    let is_affected = |record: &ArchiveRecord| record.certificates.iter().any(|own| is_expiring(own, now));
    let mut older = BTreeSet::new();
    if !records.iter().any(is_affected) {
        return older;
    }

    let files: Vec<BackupFile<'_>> = records.iter().map(BackupFile::from).collect();
    for series in options.grouping.series(&files, now) {
        let newest = series.backups.iter().map(|backup| backup.index).rfind(|index| !records[*index].is_deleted);
        for backup in &series.backups {
            let record = &mut records[backup.index];
            if !is_affected(record) {
                continue;
            }
            let made = backup.time.map(|time| time.start.as_second());
            record.judge_expiry(ExpiryDates { restore: now.as_second(), made, is_superseded: false });
            if newest != Some(backup.index) {
                older.insert(record.source.clone());
            }
        }
    }
    older
}

/// Judges the `older` records by their own day, except for those at the `chosen` indexes.
pub(crate) fn excuse_older(records: &mut [ArchiveRecord], older: &BTreeSet<String>, chosen: &BTreeSet<usize>) {
    for (index, record) in records.iter_mut().enumerate() {
        if let Some(dates) = record.expiry_dates
            && older.contains(&record.source)
            && !chosen.contains(&index)
        {
            record.judge_expiry(ExpiryDates { is_superseded: true, ..dates });
        }
    }
}

/// Excuses the expired certificates of the older archives that `veritar verify` reads.
pub struct OlderArchives {
    archives: Vec<ArchivePath>,
    grouping: Grouping,
    /// The time of each archive that is not the newest of its series. Most runs never need it.
    times: OnceCell<BTreeMap<ArchivePath, Option<BackupTime>>>,
}

impl OlderArchives {
    /// `archives` are all archives of the run.
    pub fn new(archives: &[ArchivePath], grouping: &Grouping) -> Self {
        Self { archives: archives.to_vec(), grouping: grouping.clone(), times: OnceCell::new() }
    }

    /// Judges the certificates of the archive at `path` by its own day, unless it is the newest of its series.
    pub fn judge(&self, path: &ArchivePath, outcome: &mut Outcome, options: &VerifyOptions) {
        let Some(restore) = options.read.effective_restore_time() else { return };
        if !outcome.certificates.iter().any(|certificate| certificate.validity().check_expiry(restore).is_some()) {
            return;
        }
        let Some(time) = self.times.get_or_init(|| self.find_times()).get(path) else { return };
        let made = outcome.backup_time().or(time.map(|time| time.start.as_second()));
        outcome.judge_expiry(Some(ExpiryDates { restore, made, is_superseded: true }), options);
    }

    fn find_times(&self) -> BTreeMap<ArchivePath, Option<BackupTime>> {
        let mut times = BTreeMap::new();
        for mut series in in_series(&self.archives, &self.grouping, |_| None) {
            series.pop();
            times.extend(series.into_iter().map(|older| (older.archive.clone(), older.time)));
        }
        times
    }
}
