//! Collects the evidence for the [level](crate::level) of a backup while it runs, and warns about its chain.

use jiff::{SignedDuration, Timestamp};
use veritar_core::counted_as;
use veritar_history::document::Receipt;
use veritar_verify::Verification;

use super::snapshot::SnapshotFile;
use crate::level::{EarlierBackups, IncrementalMode, LevelEvidence, find_level, may_be_incremental};
use crate::product::Inspection;
use crate::publish::{Expired, PublishError, TargetDirectory};
use crate::series::JoinedSeries;

/// A chain that is older than this has missed even a monthly full backup.
const MAX_USUAL_CHAIN: SignedDuration = SignedDuration::from_hours(35 * 24);

/// The advice for a job that needs a new chain.
const START_CHAIN: &str = "delete tar's snapshot file, or run the backup once without --newer";

/// The state of an incremental job before its command runs.
pub(super) struct ChainWatch {
    mode: Option<IncrementalMode>,
    snapshot: Option<SnapshotFile>,
    /// The time of the file that `tar --newer` is given.
    newer_than: Option<Timestamp>,
    /// The archive whose marker this run removes if it succeeds.
    marked_archive: Option<String>,
    follows_failed_run: bool,
}

/// Whether the census of a backup shows which files its source has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CensusUse {
    Compare,
    Ignore,
}

impl ChainWatch {
    /// Records that the run begins, if its job may be incremental.
    pub(super) fn begin(
        receipt: &Receipt,
        inspection: &Inspection,
        series: &JoinedSeries,
        directory: &TargetDirectory,
    ) -> Result<Self, PublishError> {
        let mode = inspection.incremental_mode.clone();
        let snapshot = match &mode {
            Some(IncrementalMode::Snapshot(Some(path))) => SnapshotFile::before_run(path),
            _ => None,
        };
        let newer_than = match &mode {
            Some(IncrementalMode::Newer(Some(path))) => {
                path.metadata().and_then(|metadata| metadata.modified()).ok().and_then(|time| time.try_into().ok())
            }
            _ => None,
        };
        let mut watch = Self { mode, snapshot, newer_than, marked_archive: None, follows_failed_run: false };
        let previous = series.peers(receipt).pop();
        if let Some(previous) = previous.filter(|previous| may_be_incremental(watch.mode.as_ref(), previous)) {
            watch.follows_failed_run = directory.mark_run_after(&previous.archive)?;
            // If another job has failed, its own next run must still learn of that.
            let is_own_marker = !watch.follows_failed_run || !receipt.follows(previous);
            watch.marked_archive = is_own_marker.then(|| previous.archive.clone());
        }
        Ok(watch)
    }

    /// Records the level of a good archive in its receipt. `is_packed` says that veritar has packed it from files.
    pub(super) fn record_level(
        &self,
        receipt: &mut Receipt,
        verified: &Verification,
        is_packed: bool,
        series: &JoinedSeries,
        directory: &TargetDirectory,
    ) -> CensusUse {
        // The other products have their own formats, and no increments.
        if receipt.scope.is_none() {
            return CensusUse::Compare;
        }
        let snapshot = self.snapshot.as_ref().and_then(SnapshotFile::after_run);
        let evidence = LevelEvidence {
            mode: self.mode.as_ref(),
            snapshot: snapshot.as_ref(),
            period: self.newer_than.map(|start| (start, receipt.created)),
            facts: &verified.facts,
            has_own_directories: !is_packed && verified.inventory.directories > 0,
            follows_failed_run: self.follows_failed_run,
        };
        let load = |archive: &str| directory.full_receipt(archive);
        let earlier = EarlierBackups { of_job: &series.peers(receipt), of_series: &series.receipts, load: &load };
        let Some(level) = find_level(&evidence, &earlier) else { return CensusUse::Compare };

        if let Some(gap) = level.position.describe_gap() {
            receipt.add_warning(format!("{gap}; make a full backup: {START_CHAIN}"));
        }
        receipt.chain = Some(level.position);
        if level.may_omit_unlisted_files { CensusUse::Ignore } else { CensusUse::Compare }
    }

    /// Records that the run has published its archive.
    pub(super) fn finish(&self, directory: &TargetDirectory) {
        if let Some(archive) = &self.marked_archive {
            directory.unmark_run_after(archive);
        }
    }
}

/// Says in `receipt` that archives have expired, and wait for the next full backup. That is normal within a chain, so
/// it is only a warning if the last full backup is old, or if there is none.
pub(super) fn report_waiting_archives(receipt: &mut Receipt, expired: &Expired, series: &JoinedSeries) {
    let waiting = expired.kept_for_increments();
    if waiting == 0 || !receipt.is_incremental() {
        return;
    }
    let archives = counted_as(waiting, "expired archive waits", "expired archives wait");
    receipt.add_fact(Receipt::RETENTION_FACT, format!("{archives} for a newer full backup"));

    let peers = series.peers(receipt);
    let last_full = peers.iter().rfind(|earlier| !earlier.may_be_incremental());
    if last_full.is_none_or(|full| receipt.created.duration_since(full.created) > MAX_USUAL_CHAIN) {
        let begins_chain = |receipt: &Receipt| receipt.chain.as_ref().is_some_and(|chain| !chain.is_incremental);
        let has_exclusions = peers.iter().any(|earlier| begins_chain(earlier) && earlier.is_incremental());
        receipt.add_warning(if has_exclusions || begins_chain(receipt) {
            "no archive is deleted, because tar lists excluded files as unchanged even in a full backup; delete old \
             chains and their receipts yourself"
                .to_owned()
        } else {
            format!("no archive is deleted, because the series has no recent full backup; {START_CHAIN}")
        });
    }
}
