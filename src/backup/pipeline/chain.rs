//! Collects the evidence for the [level](crate::level) of a backup while it runs, and warns about its chain.

use jiff::{SignedDuration, Timestamp};
use veritar_core::{Container, counted_as, shell_quoted};
use veritar_history::DatedSample;
use veritar_history::document::{ChainPosition, Receipt};
use veritar_verify::Verification;

use super::snapshot::SnapshotFile;
use crate::level::{EarlierBackups, IncrementalMode, LevelEvidence, SourceTree, may_be_incremental, record_level};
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
    /// See [`LevelEvidence::cutoff`].
    cutoff: Option<Timestamp>,
    source: SourceTree,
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
        let cutoff = inspection.newer_than.as_ref().and_then(|date| newer_than.or_else(|| start_of_day(date)));
        let source = inspection.source.clone();
        let mut watch =
            Self { mode, snapshot, newer_than, cutoff, source, marked_archive: None, follows_failed_run: false };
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
        let is_own_tar = !is_packed && verified.packaging().container == Some(Container::Tar);
        let sample = if is_own_tar { verified.facts.paths.as_deref() } else { None };
        let evidence = LevelEvidence {
            files: sample.map(|sample| DatedSample { sample, time: receipt.created.as_second() }),
            content_bytes: verified.totals.map_or(0, |totals| totals.payload_bytes),
            mode: self.mode.as_ref(),
            snapshot: snapshot.as_ref(),
            period: self.newer_than.map(|start| (start, receipt.created)),
            cutoff: self.cutoff,
            missing_files: &|newest, earlier| self.source.missing_files(newest, earlier),
            facts: &verified.facts,
            has_own_directories: !is_packed && verified.inventory.directories > 0,
            follows_failed_run: self.follows_failed_run,
        };
        let load = |archive: &str| directory.full_receipt(archive);
        let earlier = EarlierBackups { of_job: &series.peers(receipt), of_series: &series.receipts, load: &load };
        let level = record_level(receipt, &evidence, &earlier);

        if let Some(gap) = receipt.chain.as_ref().and_then(ChainPosition::describe_gap) {
            receipt.add_warning(format!("{gap}; make a full backup: {START_CHAIN}"));
        }
        if receipt.looks_incremental() {
            receipt.add_warning(format!(
                "this archive lacks the old files of the last full backup, so it does not replace that one; check \
                 that the source is mounted; if the job makes increments, put tar's --newer into the command; {}",
                confirmation(receipt, directory)
            ));
        } else if level.is_in_doubt {
            receipt.add_warning(format!(
                "this archive has mostly old files, but counts as an increment because it may lack others; {}",
                confirmation(receipt, directory)
            ));
        }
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
pub(super) fn report_waiting_archives(
    receipt: &mut Receipt,
    expired: &Expired,
    series: &JoinedSeries,
    directory: &TargetDirectory,
) {
    let waiting = expired.kept_for_increments();
    if waiting == 0 {
        return;
    }
    let archives = counted_as(waiting, "expired archive waits", "expired archives wait");
    let peers = series.peers(receipt);
    let last_full = peers.iter().rfind(|earlier| !earlier.may_be_incremental());
    let is_waiting = |full: &&Receipt| expired.beyond_policy.iter().any(|kept| kept.archive == full.archive);
    let needs_full_backup = receipt.may_be_incremental() && last_full.is_none_or(is_waiting);
    let event = if needs_full_backup { "a newer full backup" } else { "the rest of the chain to go" };
    receipt.add_fact(Receipt::RETENTION_FACT, format!("{archives} for {event}"));
    if !receipt.may_be_incremental() {
        return;
    }

    if last_full.is_none_or(|full| receipt.created.duration_since(full.created) > MAX_USUAL_CHAIN) {
        receipt.add_warning(format!(
            "no archive is deleted, because the series has no recent full backup; {START_CHAIN}; if you know that an \
             archive is full, run `veritar series {} --full ARCHIVE`",
            shell_quoted(&directory.path().to_string_lossy())
        ));
    }
}

/// Says how the user can state that the archive of `receipt` is a full backup.
fn confirmation(receipt: &Receipt, directory: &TargetDirectory) -> String {
    let [directory, archive] = [&*directory.path().to_string_lossy(), &receipt.archive].map(shell_quoted);
    format!("if it is a full backup, run `veritar series {directory} --full {archive}`")
}

fn start_of_day(date: &str) -> Option<Timestamp> {
    jiff::tz::Offset::UTC.to_timestamp(date.parse::<jiff::civil::Date>().ok()?.into()).ok()
}
