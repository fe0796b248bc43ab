//! Applies a retention policy to a directory: collects the facts for the [deletion plan](super::deletion_plan), reads
//! the archives that the plan asks for, and deletes what the plan allows.
//!
//! Archives are found by their receipts, so a file without a receipt is never touched. If one archive cannot be read or
//! deleted, the others are still processed.
//!
//! PAR2 files hold recovery data for an archive, and are deleted with it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use tracing::debug;
use veritar_core::{counted_as, escaped, escaped_path};
use veritar_history::document::{ArchiveDecisions, KeptArchive, Receipt, RunFinding, SeriesId};

use super::deletion_plan::{DeletionPlan, Inventory, StoredArchive, StoredFileState, plan_at};
use super::job_policy::JobSelection;
use super::keep::{KeepReason, Retention};
use super::receipts::{ArchiveState, StoredReceipts, archive_state, is_file};
use super::storage::Storage;
use super::{PublishError, Target, TargetDirectory, damage, holds, names, recheck};

/// The placeholder name of an archive that is not published yet. The real name is not used, because an existing archive
/// may have it. No archive can have the placeholder name, because it starts with a dot.
const NEXT_ARCHIVE: &str = ".next";

/// The result of applying a retention policy. All lists have the oldest archive first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Expired {
    /// Archives that were deleted together with their receipts and PAR2 files, or would be in a dry run. This
    /// includes archives that were already gone, and whose remaining files were deleted.
    pub archives: Vec<PathBuf>,
    /// Archives that are kept because their size differs from their receipt.
    pub mismatched: Vec<PathBuf>,
    /// Whether one of those is newer than all good archives.
    pub is_newest_mismatched: bool,
    /// Archives that are kept because their digest differs from their receipt.
    pub damaged: Vec<PathBuf>,
    /// Good archives that are kept, with the reasons.
    pub kept: Vec<(PathBuf, Vec<KeepReason>)>,
    /// The kept archives that no `--keep` option keeps.
    pub beyond_policy: Vec<KeptArchive>,
    /// Messages about all other problems: a directory that cannot be read or trusted, an archive that could not be
    /// checked or deleted, or an archive that is only kept because the newer ones may have lost data.
    pub warnings: Vec<RunFinding>,
}

impl Expired {
    /// Reports why the policy could not be applied.
    fn nothing(reason: &str) -> Self {
        let warning =
            RunFinding::retention(RunFinding::stable_words(reason), format!("no archive was deleted: {reason}"));
        Self { warnings: vec![warning], ..Self::default() }
    }

    /// Returns the number of archives that have expired, and are kept only for this `reason`.
    pub(crate) fn kept_for(&self, reason: KeepReason) -> usize {
        self.kept.iter().filter(|(_, reasons)| reasons[..] == [reason]).count()
    }

    /// Returns a warning if expired archives of `series` are kept only because the level of the newer ones is unknown.
    pub fn level_warning(&self, series: &str) -> Option<RunFinding> {
        let waiting = self.kept_for(KeepReason::LevelUnknown);
        let message = format!(
            "{} not deleted from {}, because nothing shows that the newer ones are full; give the backup job `--level \
             full` if it always writes all data, and `--level incremental` for the runs that do not",
            counted_as(waiting, "expired archive was", "expired archives were"),
            escaped(series.as_bytes())
        );
        (waiting > 0).then(|| RunFinding::retention("level", message))
    }

    /// Returns [`Self::warnings`], plus a warning for each mismatched or damaged archive.
    pub fn all_warnings(&self) -> Vec<RunFinding> {
        let damaged = self.damaged.iter().map(|path| damage_warning(path));
        let mismatched = self.mismatched.iter().map(|path| {
            let state =
                "does not match its receipt, so it is neither counted nor deleted; check it with `veritar verify`";
            file_warning("mismatched", path, state)
        });
        damaged.chain(mismatched).chain(self.warnings.iter().cloned()).collect()
    }
}

/// Says what is wrong with a file. The `kind` of problem and the path identify the warning.
pub(super) fn file_warning(kind: &str, path: &Path, state: &str) -> RunFinding {
    let path = escaped_path(path);
    RunFinding::retention(format!("{kind} {path}"), format!("{path} {state}"))
}

pub(super) fn deletion_warning(path: &Path, error: &PublishError) -> RunFinding {
    RunFinding::retention(format!("undeleted {}", escaped_path(path)), error.to_string())
}

fn damage_warning(path: &Path) -> RunFinding {
    let state = "is damaged (its digest differs from its receipt), so it does not count as a backup; check the disk or the store, \
        and then repair or delete the file";
    file_warning("damaged", path, state)
}

/// Applies one retention policy to one directory. It remembers which archives it has read, so that a run reads each at
/// most once.
#[derive(Debug)]
pub struct Pruner {
    files: Storage,
    policy: Retention,
    mode: Mode,
    /// The condition of each archive that this run has read or written, by name.
    checked: BTreeMap<String, StoredFileState>,
    /// Whether an archive was read since the damage was last recorded.
    has_new_checks: bool,
    stop: Arc<AtomicBool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Delete,
    DryRun,
}

impl Pruner {
    /// Creates a pruner for a directory that this run has opened for writing. Setting `stop` interrupts the reading of
    /// archives.
    pub fn new(directory: &TargetDirectory, policy: Retention, stop: Arc<AtomicBool>) -> Self {
        Self {
            files: directory.files.clone(),
            policy,
            mode: Mode::Delete,
            checked: BTreeMap::new(),
            has_new_checks: false,
            stop,
        }
    }

    /// Creates a pruner that reports what it would delete, takes no lock and changes nothing.
    ///
    /// # Errors
    /// Fails if the directory cannot be opened.
    pub fn dry_run(target: &Target, policy: Retention, stop: Arc<AtomicBool>) -> Result<Self, PublishError> {
        let files = Storage::open(target)?;
        Ok(Self { files, policy, mode: Mode::DryRun, checked: BTreeMap::new(), has_new_checks: false, stop })
    }

    /// Deletes the expired archives of `series`.
    pub fn prune(&mut self, series: &SeriesId) -> Expired {
        self.run(self.mode, None, JobSelection::All, |_| Some(series.clone()))
    }

    /// Like [`Self::prune`] for one series after another. The receipts are read again only once that takes a small part
    /// of the time, because an object store has no lock, and may change while large archives are checked.
    pub fn prune_each<'a>(&'a mut self, series: &'a [SeriesId]) -> impl Iterator<Item = Expired> + 'a {
        /// The receipts are used for this many times as long as it took to read them.
        const REUSE_FACTOR: u32 = 10;

        let mut known: Option<(Instant, BTreeMap<SeriesId, Vec<usize>>, Inventory)> = None;
        series.iter().map(move |series| {
            let now = Instant::now();
            if known.as_ref().is_none_or(|(expiry, ..)| now > *expiry) {
                let inventory = self.inventory(self.mode).ok();
                known = inventory.map(|all| (now + now.elapsed() * REUSE_FACTOR, all.positions(), all));
            }
            let Some((_, positions, inventory)) = &mut known else { return self.prune(series) };
            self.settle(inventory, series, &positions.remove(series).unwrap_or_default(), JobSelection::All, self.mode)
        })
    }

    /// Deletes the expired archives in the series of `published`, which this run has written and verified.
    pub(crate) fn prune_after(&mut self, published: &Receipt) -> Expired {
        self.checked.insert(published.archive.clone(), StoredFileState::Intact);
        let mut expired =
            self.run(self.mode, None, JobSelection::Newest, |inventory| inventory.series_of(&published.archive));
        expired.warnings.extend(self.record_damage());
        expired
    }

    /// Reports what [`Self::prune_after`] will do once `next` is published.
    pub(crate) fn predict_after(&mut self, next: &Receipt) -> Expired {
        let mut expired = self.run_with_next(Mode::DryRun, next, StoredFileState::Intact);
        let next_path = self.files.path_of(NEXT_ARCHIVE);
        expired.kept.retain(|(path, _)| *path != next_path);
        expired
    }

    /// Frees space before `next` is written. The policy counts `next` when it decides which archives have expired. An
    /// expired archive is still only deleted if a newer, intact archive already exists to replace it.
    pub(crate) fn make_room(&mut self, next: &Receipt) -> Expired {
        self.run_with_next(self.mode, next, StoredFileState::NotWritten)
    }

    /// Reads an archive and compares it with its receipt, unless this run has done so already.
    pub(crate) fn check(&mut self, receipt: &Receipt) -> &StoredFileState {
        self.has_new_checks |= !self.checked.contains_key(&receipt.archive);
        let checked = self.checked.entry(receipt.archive.clone());
        checked.or_insert_with(|| recheck::compare_with_receipt(&self.files, receipt, &self.stop))
    }

    /// Returns whether the archive of `receipt` exists with the right size.
    pub(crate) fn is_present(&self, receipt: &Receipt) -> bool {
        archive_state(&self.files, &receipt.archive, Some(receipt.bytes)) == ArchiveState::Present
    }

    /// Whether the archive of `receipt` has the wrong size, or this run or an earlier one has found it damaged.
    pub(crate) fn knows_damage(&self, receipt: &Receipt, decisions: &ArchiveDecisions) -> bool {
        match self.checked.get(&receipt.archive) {
            Some(StoredFileState::Intact) => false,
            Some(StoredFileState::Damaged) => true,
            _ => {
                archive_state(&self.files, &receipt.archive, Some(receipt.bytes)) == ArchiveState::Mismatched
                    || damage::is_known_damaged(&self.files, decisions, receipt)
            }
        }
    }

    /// Reads the receipts in the directory.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    pub fn history(&self) -> Result<StoredReceipts, PublishError> {
        StoredReceipts::of(&self.files)
    }

    /// Stores which of the archives that this run has read are damaged. Returns a warning if that fails.
    fn record_damage(&mut self) -> Option<RunFinding> {
        if self.mode == Mode::DryRun || !std::mem::take(&mut self.has_new_checks) {
            return None;
        }
        let error = damage::record(&self.files, &self.checked).err()?;
        Some(RunFinding::retention("record of damage", format!("`veritar status` may not know of damage: {error}")))
    }

    /// Returns a warning for each archive that [`Self::check`] found damaged.
    pub(crate) fn damage_warnings(&self) -> Vec<RunFinding> {
        let damaged = self.checked.iter().filter(|(_, condition)| **condition == StoredFileState::Damaged);
        damaged.map(|(name, _)| damage_warning(&self.files.path_of(name))).collect()
    }

    /// Applies the policy as if `next` already existed with this condition.
    fn run_with_next(&mut self, mode: Mode, next: &Receipt, condition: StoredFileState) -> Expired {
        let mut receipt = next.clone();
        NEXT_ARCHIVE.clone_into(&mut receipt.archive);
        let next = StoredArchive { receipt, condition, is_held: false };
        self.run(mode, Some(next), JobSelection::Newest, |inventory| inventory.series_of(NEXT_ARCHIVE))
    }

    /// Applies the policy to the series that `select` chooses.
    fn run(
        &mut self,
        mode: Mode,
        next: Option<StoredArchive>,
        jobs: JobSelection,
        select: impl Fn(&Inventory) -> Option<SeriesId>,
    ) -> Expired {
        if self.policy == Retention::default() {
            return Expired::default();
        }
        let mut inventory = match self.inventory(mode) {
            Ok(inventory) => inventory,
            Err(reason) => return Expired::nothing(&reason),
        };
        inventory.archives.extend(next);
        let Some(series) = select(&inventory) else { return Expired::default() };
        let positions = inventory.positions().remove(&series).unwrap_or_default();
        self.settle(&mut inventory, &series, &positions, jobs, mode)
    }

    /// Reads archives until the plan for a series needs no more checks, and applies it.
    fn settle(
        &mut self,
        inventory: &mut Inventory,
        series: &SeriesId,
        positions: &[usize],
        jobs: JobSelection,
        mode: Mode,
    ) -> Expired {
        // An archive that was damaged is read again, because the user may have replaced it with a good copy.
        for position in positions {
            if let Some(stored) = inventory.archives.get_mut(*position)
                && stored.condition == StoredFileState::Unchecked
                && inventory.decisions.archives.damaged.contains_key(&stored.receipt.archive)
            {
                stored.condition = self.check(&stored.receipt).clone();
            }
        }

        // Each round settles the condition of one archive, or finds its hold, so the loop ends.
        loop {
            let plan = plan_at(inventory, series, positions, &self.policy, jobs);
            let Some(receipt) = plan.to_check.first() else {
                let held = match self.newly_held(&plan) {
                    Ok(Some(name)) => name,
                    Ok(None) => {
                        let mut expired = self.apply(&plan, mode);
                        expired.warnings.extend(self.record_damage());
                        return expired;
                    }
                    Err(error) => return Expired::nothing(&error.to_string()),
                };
                for stored in inventory.archives.iter_mut().filter(|stored| stored.receipt.archive == held) {
                    stored.is_held = true;
                }
                continue;
            };

            let name = receipt.archive.clone();
            let condition = self.check(receipt).clone();
            for stored in inventory.archives.iter_mut().filter(|stored| stored.receipt.archive == name) {
                stored.condition = condition.clone();
            }
        }
    }

    /// Returns an archive that `plan` would delete, but that has been held since the inventory was taken. Checking the
    /// archives can take hours, and neither an object store nor a user who copies a hold file waits for a lock.
    fn newly_held(&self, plan: &DeletionPlan<'_>) -> Result<Option<String>, PublishError> {
        for deletion in &plan.deletions {
            if holds::has_hold_file(&self.files, &deletion.receipt.archive)? {
                return Ok(Some(deletion.receipt.archive.clone()));
            }
        }
        Ok(None)
    }

    /// Collects the facts about the directory, or returns the reason why they cannot be trusted.
    fn inventory(&self, mode: Mode) -> Result<Inventory, String> {
        let files = &self.files;
        let is_writable_by_all = files.is_writable_by_all().map_err(PublishError::io("stat", files.path().to_owned()));
        if is_writable_by_all.map_err(|error| error.to_string())? {
            return Err(format!(
                "all users can write to {}, and could forge receipts; run `chmod o-w` on it",
                escaped_path(files.path())
            ));
        }

        let history =
            StoredReceipts::of(files).and_then(StoredReceipts::with_decisions).map_err(|error| error.to_string())?;
        if let Some(reason) = history.unknown_held_chain(files.path()) {
            return Err(reason);
        }
        if mode == Mode::Delete {
            holds::add_missing_files(files, &history);
        }

        let mut archives = Vec::new();
        for receipt in &history.receipts {
            let condition = match archive_state(files, &receipt.archive, Some(receipt.bytes)) {
                ArchiveState::Missing => StoredFileState::Missing,
                ArchiveState::Mismatched => StoredFileState::Mismatched,
                ArchiveState::Present => {
                    self.checked.get(&receipt.archive).cloned().unwrap_or(StoredFileState::Unchecked)
                }
            };
            let is_held = history.is_held(&receipt.archive);
            archives.push(StoredArchive { receipt: receipt.clone(), condition, is_held });
        }
        if let Some(error) = files.receipts().error() {
            return Err(error);
        }
        Ok(Inventory { archives, decisions: history.decisions })
    }

    /// Does what [`delete`] does for each removal, but waits for the disk only once.
    fn delete_all<'r>(
        &self,
        removals: &[(&'r Receipt, Option<&String>)],
    ) -> Vec<(&'r Receipt, Result<(), PublishError>)> {
        let mut results = Vec::new();
        for (receipt, archive) in removals {
            let parity_files = names::parity(receipt).filter(|file| is_file(&self.files, file));
            let deleted = archive.iter().copied().chain(parity_files).try_for_each(|name| remove(&self.files, name));
            results.push((*receipt, deleted));
        }

        let mut is_synced = false;
        for (receipt, result) in results.iter_mut().filter(|(_, result)| result.is_ok()) {
            if !is_synced {
                *result = self.files.sync();
                is_synced = result.is_ok();
            }
            if is_synced {
                *result = remove(&self.files, &names::receipt(&receipt.archive));
            }
        }
        results
    }

    /// Deletes what `plan` allows, unless this is a dry run, and reports what was deleted and what was kept.
    fn apply(&self, plan: &DeletionPlan<'_>, mode: Mode) -> Expired {
        let path_of = |receipt: &Receipt| self.files.path_of(&receipt.archive);
        let mut expired = Expired::default();
        // A prediction would repeat the lines of the real run.
        if mode == self.mode {
            plan.log();
        }

        // Each removal is a receipt, together with the name of its archive if that still exists.
        let archives = plan.deletions.iter().map(|deletion| (deletion.receipt, Some(&deletion.receipt.archive)));
        let receipts_only = plan.obsolete_receipts.iter().map(|receipt| (*receipt, None));
        let mut removals: Vec<(&Receipt, Option<&String>)> = archives.chain(receipts_only).collect();
        removals.sort_by_key(|(receipt, _)| receipt.order_in_series());
        let receipts = match mode {
            Mode::Delete => self.delete_all(&removals),
            Mode::DryRun => removals.iter().map(|(receipt, _)| (*receipt, Ok(()))).collect(),
        };
        for (receipt, deleted) in receipts {
            match deleted {
                Ok(()) => expired.archives.push(path_of(receipt)),
                Err(error) => expired.warnings.push(deletion_warning(&path_of(receipt), &error)),
            }
        }

        expired.kept = plan.kept.iter().map(|(receipt, reasons)| (path_of(receipt), reasons.clone())).collect();
        for (reason, kept) in plan.beyond_policy() {
            // The backup that gave rise to any other reason has warned about it.
            if matches!(reason, KeepReason::Larger | KeepReason::PossibleLoss) {
                let cause = kept.explain(&self.files.path().to_string_lossy());
                let state = format!("is kept although it has expired, because {cause}");
                expired.warnings.push(file_warning("kept", &self.files.path_of(&kept.archive), &state));
            }
            expired.beyond_policy.push(kept);
        }

        for receipt in &plan.missing_bases {
            let state = "is missing, but an archive on hold builds on it; put it back, or end the hold";
            expired.warnings.push(file_warning("missing", &path_of(receipt), state));
        }
        for archive in &plan.suspect {
            let path = path_of(&archive.receipt);
            match &archive.condition {
                StoredFileState::Damaged => expired.damaged.push(path),
                StoredFileState::Unverifiable(reason) => {
                    let state = format!("could not be checked, so it does not replace older archives: {reason}");
                    expired.warnings.push(file_warning("unchecked", &path, &state));
                }
                _ => {
                    let order = archive.receipt.order_in_series();
                    if plan.kept.iter().all(|(good, _)| good.order_in_series() < order) {
                        expired.is_newest_mismatched = true;
                    }
                    expired.mismatched.push(path);
                }
            }
        }
        expired
    }
}

/// Deletes the files of a backup, and then its receipt. In the other order, a crash could leave files that no later run
/// deletes.
pub(super) fn delete(files: &Storage, contents: &[&str], receipt: &str) -> Result<(), PublishError> {
    contents.iter().try_for_each(|name| remove(files, name))?;
    if !contents.is_empty() {
        files.sync()?;
    }
    remove(files, receipt)
}

fn remove(files: &Storage, name: &str) -> Result<(), PublishError> {
    debug!("{name}: deleting");
    files.remove(name).map_err(PublishError::io("delete", files.path_of(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_read_stays_failed_and_stops_all_deletions() {
        let top = tempfile::tempdir().unwrap();
        let directory = TargetDirectory::open(&Target::Directory(top.path().to_owned())).unwrap();
        let pruner = Pruner::new(&directory, Retention::default(), Arc::default());
        let (files, link) = (&pruner.files, top.path().join("loop"));
        assert!(pruner.inventory(Mode::Delete).is_ok());

        std::os::unix::fs::symlink("loop", &link).unwrap();
        let error = files.receipts().summary(files, "loop/a.tar").unwrap_err();
        std::fs::remove_file(&link).unwrap();
        assert!(files.receipts().summary(files, "loop/a.tar").is_err());

        files.receipts().add_error(&PublishError::io("read", link)(error));
        assert!(pruner.inventory(Mode::Delete).is_err());
    }
}
