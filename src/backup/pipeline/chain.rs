//! Collects the evidence for the [level](crate::level) of a backup while it runs, and warns about its chain.

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, Severity};
use veritar_core::known::recorded;
use veritar_core::{Container, Policy, PrintedCommand, counted_as};
use veritar_history::document::{ChainPosition, LevelBasis, Receipt, RunFinding};
use veritar_history::{ArchivedFiles, ChainLink, Level, MemberHashes};
use veritar_verify::Outcome;

use super::BackupOptions;
use super::snapshot::SnapshotFile;
use crate::level::{EarlierBackups, IncrementalMode, LevelEvidence, SourceTree, may_be_incremental, record_level};
use crate::product::Inspection;
use crate::publish::{Expired, KeepReason, PublishError, Retention, TargetDirectory};
use crate::series::JoinedSeries;

/// A chain that is older than this has missed even a monthly full backup.
const MAX_USUAL_CHAIN: SignedDuration = SignedDuration::from_hours(35 * 24);

/// The advice for a job that needs a new chain.
const START_CHAIN: &str = "delete tar's snapshot file, or run the backup once without --newer or --level incremental";

/// The advice for a script that makes both kinds of backups.
const STATE_LEVEL: &str =
    "use two calls with one --name, first one with `--level full` and then one with `--level incremental`";

/// The advice for a job whose level is unknown.
pub(super) const STATE_UNKNOWN_LEVEL: &str =
    "add `--level full` if the command always writes all data, and `--level incremental` to the runs that do not";

/// The state of an incremental job before its command runs.
pub(super) struct ChainWatch {
    mode: Option<IncrementalMode>,
    snapshot: Option<SnapshotFile>,
    /// The time of the file that `tar --newer` is given.
    newer_than: Option<Timestamp>,
    may_select_changes: bool,
    always_uses_newer: bool,
    stated: Option<Level>,
    has_retention: bool,
    source: SourceTree,
    /// The archive whose marker this run removes if it succeeds.
    marked_archive: Option<String>,
    follows_failed_run: bool,
}

/// Whether the census of a backup shows which files its source has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CensusUse {
    Compare,
    /// It may only have the files that have changed.
    AddChanges,
}

impl ChainWatch {
    /// Records that the run begins, if its job may be incremental.
    pub(super) fn begin(
        receipt: &Receipt,
        inspection: &Inspection,
        series: &JoinedSeries,
        directory: &TargetDirectory,
        options: &BackupOptions,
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
        let mut watch = Self {
            mode,
            snapshot,
            newer_than,
            always_uses_newer: inspection.newer_than.is_some(),
            may_select_changes: inspection.may_select_changes,
            stated: options.level,
            has_retention: options.retention != Retention::default(),
            source: inspection.source.clone(),
            marked_archive: None,
            follows_failed_run: false,
        };
        let previous = series.peers(receipt).pop();
        if let Some(previous) =
            previous.filter(|previous| options.level.is_some() || may_be_incremental(watch.mode.as_ref(), previous))
        {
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
        verified: &Outcome,
        is_packed: bool,
        series: &JoinedSeries,
        directory: &TargetDirectory,
        read_again: &dyn Fn(&Receipt) -> Option<Outcome>,
    ) -> CensusUse {
        // The other products have their own formats, and no increments.
        if receipt.scope.is_none() {
            receipt.level = Some(LevelBasis::Proved);
            return CensusUse::Compare;
        }
        let snapshot = self.snapshot.as_ref().and_then(SnapshotFile::after_run);
        let evidence = LevelEvidence {
            stated: self.stated,
            may_select_changes: self.may_select_changes,
            files: written_files(verified, is_packed),
            mode: self.mode.as_ref(),
            snapshot: snapshot.as_ref(),
            period: self.newer_than.map(|start| (start, receipt.created)),
            always_uses_newer: self.always_uses_newer,
            source: &self.source,
            facts: &verified.facts,
            has_own_directories: !is_packed && verified.inventory.directories > 0,
            follows_failed_run: self.follows_failed_run,
        };
        let earlier = EarlierBackups {
            of_job: &series.peers(receipt),
            of_series: &series.receipts,
            load: &|archive| directory.full_receipt(archive),
            read_members: &|receipt| members_of(&read_again(receipt)?, is_packed),
            are_all_known: directory.read_error().is_none(),
        };
        let level = record_level(receipt, &evidence, &earlier);

        if let Some(gap) = receipt.chain.as_ref().and_then(ChainPosition::describe_gap) {
            let after = receipt.chain.as_ref().and_then(|chain| chain.gap_after.as_deref());
            let subject = format!("gap after {}", after.unwrap_or_default());
            receipt.add_warning(RunFinding::retention(subject, format!("{gap}; make a full backup: {START_CHAIN}")));
        }
        let confirmation = confirmation(receipt, directory);
        if level.is_unproved {
            let message = format!(
                "this archive counts as an increment, because the command has --newer, and the files of its chain \
                 could not be compared with the source; to state the level, {STATE_LEVEL}, and give --newer only to \
                 the second; {confirmation}"
            );
            receipt.add_warning(RunFinding::retention("--newer", message).unless_full(&receipt.archive));
        } else if level.may_exclude_files && self.has_retention {
            let message = format!(
                "this archive has most old files, but counts as an increment, because it lacks some that still exist; \
                 that is right after chmod or chown, and wrong after a new exclusion; {confirmation}"
            );
            receipt.add_warning(RunFinding::retention("exclusion", message).unless_full(&receipt.archive));
        } else if self.stated == Some(Level::Full) && receipt.is_incremental() {
            receipt.add_warning(RunFinding::retention(
                "--level full",
                "despite --level full, tar has written an increment".to_owned(),
            ));
        }
        if level.may_omit_unlisted_files { CensusUse::AddChanges } else { CensusUse::Compare }
    }

    /// Lets a certain increment lack the members that the user's rules require. A stated one may have none at all.
    pub(super) fn excuse_unchanged_files(&self, verified: &mut Outcome) {
        let is_stated = self.stated == Some(Level::Incremental);
        let continues_snapshot = || {
            let snapshot = self.snapshot.as_ref().and_then(SnapshotFile::after_run);
            verified.facts.link == ChainLink::Incremental && snapshot.is_some_and(|snapshot| snapshot.before.is_some())
        };
        if !is_stated && !continues_snapshot() {
            return;
        }
        for finding in &mut verified.findings {
            let is_about_emptiness = is_stated && [&code::TAR_NO_MEMBERS, &code::RULE_ENTRIES].contains(&finding.code);
            if is_about_emptiness || finding.policy == Some(Policy::Missing) {
                finding.severity = Severity::Info;
            }
        }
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
    let waiting = expired.kept_for(KeepReason::NeededByIncremental);
    if waiting == 0 {
        return;
    }
    let archives = counted_as(waiting, "expired archive waits", "expired archives wait");
    let peers = series.peers(receipt);
    let last_full = peers.iter().rfind(|earlier| !earlier.may_be_incremental());
    let is_waiting = |full: &&Receipt| expired.beyond_policy.iter().any(|kept| kept.archive == full.archive);
    let needs_full_backup = receipt.may_be_incremental() && last_full.is_none_or(is_waiting);
    let event = if needs_full_backup { "a newer full backup" } else { "the rest of the chain to go" };
    receipt.add_fact(recorded::RETENTION, format!("{archives} for {event}"));
    if !receipt.may_be_incremental() {
        return;
    }

    if last_full.is_none_or(|full| receipt.created.duration_since(full.created) > MAX_USUAL_CHAIN) {
        receipt.add_warning(
            RunFinding::retention(
                "no full backup",
                format!(
                    "no archive is deleted, because the series has no recent full backup; {START_CHAIN}; {}",
                    confirmation(receipt, directory)
                ),
            )
            .unless_full(&receipt.archive),
        );
    }
}

/// Returns the advice for a job whose expired archives are kept only because the level of `receipt` is not stated.
pub(super) fn advice_on_level(receipt: &Receipt, expired: &Expired) -> Option<String> {
    let waiting = expired.kept_for(KeepReason::LevelUnknown);
    let needs_statement = receipt.level != Some(LevelBasis::Stated) && !receipt.is_incremental();
    (waiting > 0 && needs_statement).then(|| {
        let archives = counted_as(waiting, "expired archive was", "expired archives were");
        format!("{archives} not deleted, because nothing shows that this backup is full; {STATE_UNKNOWN_LEVEL}")
    })
}

/// Says how the user can state that the archive of `receipt` is a full backup.
fn confirmation(receipt: &Receipt, directory: &TargetDirectory) -> String {
    let command = PrintedCommand::new("series").path(directory.path()).option("--full", &receipt.archive);
    format!("if this archive is a full backup, run `{command}`")
}

/// Returns the files of the tars that the command has written. If veritar has packed the archive, those are members.
fn written_files(verified: &Outcome, is_packed: bool) -> Option<&ArchivedFiles> {
    match verified.packaging().container? {
        Container::Tar if is_packed => verified.facts.inner_paths.as_deref(),
        Container::Tar => verified.facts.paths.as_deref(),
        _ => None,
    }
}

fn members_of(verified: &Outcome, is_packed: bool) -> Option<MemberHashes> {
    // Only an archive that was read to its end has a census.
    verified.facts.census.as_ref()?;
    written_files(verified, is_packed)?.members().cloned()
}

/// Returns the time from which a file may have been written by the run of `receipt`. The clock of the file system lags
/// a little.
pub(super) fn start_on_disk(receipt: &Receipt) -> i64 {
    receipt.created.as_second() - 1
}
