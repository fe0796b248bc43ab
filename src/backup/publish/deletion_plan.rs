//! Decides which archives of a series can be deleted. The same plan is used after a backup, to free space before a
//! backup, in dry runs, and by `prune`.
//!
//! Every archive is kept unless the retention policy lets it expire **and** it has a [`Witness`]: a newer archive that
//! is kept, is intact now, backs up the same thing with no narrower scope, opens with the same secret, is not much
//! smaller, and has no new sign of lost data. This module does no I/O. When it needs to know whether an archive is
//! intact, it lists the archive in [`DeletionPlan::to_check`], and the caller checks it.
//!
//! An incremental archive is never a witness. If it is kept, so are all archives back to its *base*, which is the last
//! full backup before it.
//!
//! The *secret* of an archive is the passphrase or key that decrypts it. The user's *decisions* are made with `veritar
//! series`, for example to accept a new host name or a new secret.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use veritar_history::Loss;
use veritar_history::document::{Jobs, Receipt, SeriesDecisions, SeriesId, is_much_smaller, last_without_baseline};

use super::chains::{Chain, chains, needed_by};
use super::job_policy::{JobSelection, keep_by_job};
use super::keep::{KeepReason, Retention};

/// The state of an archive file, as far as this run has checked it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ArchiveCondition {
    /// The file has the size that its receipt states, and has not been read.
    Unchecked,
    /// This run either wrote and verified the file, or read it and found that its digest matches the receipt.
    Intact,
    /// The file has the size that its receipt states, but a different digest.
    Damaged,
    /// The file has a different size, or is not a regular file.
    Mismatched,
    /// The digest could not be compared, for this reason.
    Unverifiable(String),
    /// The file is gone, and only its receipt exists.
    Missing,
    /// The archive is about to be written. It takes up a place in the retention policy, such as one of `--keep-last 3`,
    /// but it cannot be a witness.
    NotWritten,
}

/// An archive that has a receipt.
#[derive(Debug, Clone)]
pub struct StoredArchive {
    /// The receipt of the archive.
    pub receipt: Receipt,
    /// The condition of the archive file.
    pub condition: ArchiveCondition,
    /// Whether the user has put a hold on the archive, which protects it from deletion.
    pub is_held: bool,
}

impl StoredArchive {
    /// Returns whether the policy counts this archive as a backup. Only such an archive is ever deleted.
    fn is_counted(&self) -> bool {
        use ArchiveCondition::{Intact, NotWritten, Unchecked};
        self.receipt.has_passed() && matches!(self.condition, Unchecked | Intact | NotWritten)
    }
}

/// Everything that the plan needs to know about a target directory.
#[derive(Debug, Clone, Default)]
pub struct Inventory {
    /// The archives of all series.
    pub archives: Vec<StoredArchive>,
    /// The user's decisions about the series.
    pub decisions: SeriesDecisions,
}

impl Inventory {
    /// Returns the series of the archive with this name.
    pub fn series_of(&self, archive: &str) -> Option<SeriesId> {
        let position = self.archives.iter().position(|stored| stored.receipt.archive == archive)?;
        self.ids().into_iter().nth(position)
    }

    /// Returns the series of each archive, in the order of `archives`.
    fn ids(&self) -> Vec<SeriesId> {
        self.decisions.ids(self.archives.iter().map(|stored| &stored.receipt))
    }

    /// Returns the positions in `archives` of each series, oldest first. Archives of other machines, of clones and of
    /// other entries of a backup plan belong to other series, so they cannot be witnesses for each other.
    pub(super) fn positions(&self) -> BTreeMap<SeriesId, Vec<usize>> {
        let mut all: Vec<_> = self.archives.iter().enumerate().zip(self.ids()).collect();
        all.sort_by_key(|((_, archive), _)| archive.receipt.order_in_series());
        let mut positions: BTreeMap<SeriesId, Vec<usize>> = BTreeMap::new();
        for ((position, _), series) in all {
            positions.entry(series).or_default().push(position);
        }
        positions
    }
}

/// A newer archive that meets all conditions for replacing an older one. Only [`plan_deletions`] can create it.
#[derive(Debug, Clone, Copy)]
pub struct Witness<'i>(&'i Receipt);

impl<'i> Witness<'i> {
    /// The receipt of the newer archive.
    pub fn receipt(&self) -> &'i Receipt {
        self.0
    }
}

/// An archive that can be deleted, with the evidence for that.
#[derive(Debug, Clone, Copy)]
pub struct Deletion<'i> {
    /// The receipt of the archive.
    pub receipt: &'i Receipt,
    /// The archive that replaces it.
    pub witness: Witness<'i>,
}

/// The archives of a series to delete and to keep. All lists have the oldest archive first.
#[derive(Debug, Default)]
pub struct DeletionPlan<'i> {
    /// The archives to delete.
    pub deletions: Vec<Deletion<'i>>,
    /// The good archives to keep, with the reasons.
    pub kept: Vec<(&'i Receipt, Vec<KeepReason>)>,
    /// Archives that would be witnesses if they were intact. The caller checks them, and plans again.
    pub to_check: Vec<&'i Receipt>,
    /// Receipts whose archive is gone. Only receipts that are older than every kept archive are listed.
    pub obsolete_receipts: Vec<&'i Receipt>,
    /// Archives that differ from their receipts or cannot be read. They are neither counted nor deleted.
    pub suspect: Vec<&'i StoredArchive>,
}

/// Plans which archives of `series` to delete under `policy`.
pub fn plan_deletions<'i>(
    inventory: &'i Inventory,
    series: &SeriesId,
    policy: &Retention,
    selection: JobSelection,
) -> DeletionPlan<'i> {
    plan_at(inventory, series, &inventory.positions().remove(series).unwrap_or_default(), policy, selection)
}

/// Like [`plan_deletions`], for a caller that has the [`Inventory::positions`] of the series.
pub(super) fn plan_at<'i>(
    inventory: &'i Inventory,
    series: &SeriesId,
    positions: &[usize],
    policy: &Retention,
    selection: JobSelection,
) -> DeletionPlan<'i> {
    let mut plan = DeletionPlan::default();
    if *policy == Retention::default() {
        return plan;
    }

    let archives: Vec<_> = positions.iter().filter_map(|position| inventory.archives.get(*position)).collect();
    let conditions = WitnessConditions::new(&archives, &inventory.decisions, series);
    let counted: Vec<&StoredArchive> = archives.iter().copied().filter(|archive| archive.is_counted()).collect();
    let receipts: Vec<&Receipt> = counted.iter().map(|archive| &archive.receipt).collect();
    let by_policy = keep_by_job(&receipts, &conditions.jobs, &inventory.decisions, policy, selection);

    // The loop runs from the newest archive to the oldest, so that it already knows which newer archives are kept.
    let mut survivors: Vec<&StoredArchive> = Vec::new();
    let mut named_as_base: BTreeSet<&String> = BTreeSet::new();
    let chains = chains_of_counted(&archives);
    for ((archive, chain), mut reasons) in counted.into_iter().zip(chains).zip(by_policy).rev() {
        if archive.condition == ArchiveCondition::NotWritten {
            continue;
        }
        if archive.is_held {
            reasons.push(KeepReason::Held);
        }
        // An incremental archive needs its predecessor, which in turn needs its own unless it is a full backup.
        if reasons.is_empty() && survivors.last().is_some_and(|next| next.receipt.may_be_incremental()) {
            reasons.push(KeepReason::NeededByIncremental);
        }
        if reasons.is_empty() && named_as_base.contains(&archive.receipt.archive) {
            reasons.push(KeepReason::NeededByIncremental);
        }
        if reasons.is_empty() {
            match conditions.find_witness(&archive.receipt, &chain, &survivors) {
                WitnessSearch::Found(witness) => {
                    plan.deletions.push(Deletion { receipt: &archive.receipt, witness });
                    continue;
                }
                WitnessSearch::NeedsCheck(candidate) => {
                    if !plan.to_check.iter().any(|known| known.archive == candidate.archive) {
                        plan.to_check.push(candidate);
                    }
                    reasons.push(KeepReason::NoIntactSuccessor);
                }
                WitnessSearch::NotFound(reason) => reasons.push(reason),
            }
        }
        survivors.push(archive);
        named_as_base.extend(archive.receipt.chain.iter().flat_map(|chain| &chain.builds_on));
        plan.kept.push((&archive.receipt, reasons));
    }
    plan.deletions.reverse();
    keep_chains_of_joined_series(&mut plan);
    plan.kept.sort_by_key(|(receipt, _)| receipt.order_in_series());

    add_suspect_and_obsolete(&mut plan, archives);
    plan
}

/// Cancels the deletion of each archive that a kept one needs, although their sequence numbers are not adjacent.
fn keep_chains_of_joined_series(plan: &mut DeletionPlan<'_>) {
    let mut receipts: Vec<&Receipt> = plan.kept.iter().map(|(receipt, _)| *receipt).collect();
    let kept = receipts.iter().map(|receipt| receipt.archive.as_str()).collect();
    receipts.extend(plan.deletions.iter().map(|deletion| deletion.receipt));
    let needed = needed_by(&kept, &receipts);
    let cancelled = plan.deletions.extract_if(.., |deletion| needed.contains(deletion.receipt.archive.as_str()));
    plan.kept.extend(cancelled.map(|deletion| (deletion.receipt, vec![KeepReason::NeededByIncremental])));
}

/// Returns the chain of each counted archive. A full backup that is missing or damaged still begins a chain, because
/// its incremental backups do not belong to the chain before it.
fn chains_of_counted<'i>(archives: &[&'i StoredArchive]) -> Vec<Rc<Chain<'i>>> {
    let passed = || archives.iter().copied().filter(|archive| archive.receipt.has_passed());
    let chains = chains(passed().map(|archive| &archive.receipt));
    passed().zip(chains).filter(|(archive, _)| archive.is_counted()).map(|(_, chain)| chain).collect()
}

/// Adds the archives whose files are suspect or missing to `plan`. Its list of kept archives must be complete.
fn add_suspect_and_obsolete<'i>(plan: &mut DeletionPlan<'i>, archives: Vec<&'i StoredArchive>) {
    let oldest_kept = plan.kept.first().map(|(receipt, _)| receipt.order_in_series());
    for archive in archives {
        match archive.condition {
            ArchiveCondition::Damaged | ArchiveCondition::Mismatched | ArchiveCondition::Unverifiable(_) => {
                plan.suspect.push(archive);
            }
            ArchiveCondition::Missing => {
                let is_older = oldest_kept.is_some_and(|oldest| archive.receipt.order_in_series() < oldest);
                if is_older && !archive.is_held {
                    plan.obsolete_receipts.push(&archive.receipt);
                }
            }
            ArchiveCondition::Unchecked | ArchiveCondition::Intact | ArchiveCondition::NotWritten => {}
        }
    }
}

/// The result of looking for a witness.
enum WitnessSearch<'i> {
    Found(Witness<'i>),
    /// This archive meets the other conditions, but has not been read.
    NeedsCheck(&'i Receipt),
    NotFound(KeepReason),
}

/// The conditions that a witness must meet within one series.
struct WitnessConditions<'a> {
    decisions: &'a SeriesDecisions,
    jobs: Jobs<'a>,
    /// For each machine identifier, the host name before its last rename. The rename is only assumed, and the old name
    /// may belong to a clone that still exists. An archive under the new name must therefore not replace one under the
    /// old name.
    previous_hosts: BTreeMap<&'a str, &'a str>,
    /// This is set if the user accepted a change of secret with an earlier release of veritar.
    released: Option<ReleasedSecrets<'a>>,
    /// The receipts that have a baseline, oldest first.
    compared: Vec<&'a Receipt>,
    last_without_baseline: Vec<&'a Receipt>,
    has_intact_archive: bool,
}

impl<'a> WitnessConditions<'a> {
    fn new(archives: &[&'a StoredArchive], decisions: &'a SeriesDecisions, series: &SeriesId) -> Self {
        // The archive that is about to be written is ignored, because its run may still fail.
        let published = archives.iter().filter(|archive| archive.condition != ArchiveCondition::NotWritten);

        // The user can join several machines in one series. A backup by one of them says nothing about the renames of
        // another, so each machine has its own current and previous name.
        let mut current_hosts = BTreeMap::new();
        let mut previous_hosts = BTreeMap::new();
        for archive in published.rev() {
            let receipt = &archive.receipt;
            let Some((machine, host)) = receipt.machine.as_ref().zip(decisions.host_of(receipt)) else { continue };
            let current_host = *current_hosts.entry(machine.id.as_str()).or_insert(host);
            if host != current_host {
                previous_hosts.entry(machine.id.as_str()).or_insert(host);
            }
        }

        let compared = archives.iter().map(|archive| &archive.receipt).filter(|receipt| receipt.baseline.is_some());
        let released = ReleasedSecrets::new(archives, decisions, series);
        let last_without_baseline = last_without_baseline(archives.iter().map(|archive| &archive.receipt));
        let jobs = Jobs::of(archives.iter().map(|archive| &archive.receipt));
        let has_intact_archive = archives.iter().any(|archive| archive.condition == ArchiveCondition::Intact);
        let compared = compared.collect();
        Self { decisions, jobs, previous_hosts, released, compared, last_without_baseline, has_intact_archive }
    }

    /// Returns the receipt that lists what `backup` lacks. An earlier release lists nothing, so its backups are assumed
    /// to lack what their predecessor did.
    fn with_losses(&self, backup: &'a Receipt) -> &'a Receipt {
        if backup.baseline.is_some() {
            return backup;
        }
        let is_earlier = |other: &&Receipt| other.order_in_series() < backup.order_in_series();
        self.compared.iter().copied().rfind(is_earlier).unwrap_or(backup)
    }

    /// Looks for a witness for `old` among `survivors`, which are the newer archives that are kept, newest first.
    /// `chain` is the chain that `old` belongs to, which shows which data a witness must have.
    fn find_witness<'i>(&self, old: &Receipt, chain: &Chain<'_>, survivors: &[&'i StoredArchive]) -> WitnessSearch<'i> {
        // The newest archive usually is a witness, so the others need not be compared with every old one. Until it is
        // read, only the intact ones could do better.
        let newest = self.search(old, chain, survivors.get(..1).unwrap_or_default());
        match newest {
            WitnessSearch::Found(_) => newest,
            WitnessSearch::NeedsCheck(_) if !self.has_intact_archive => newest,
            _ => self.search(old, chain, survivors),
        }
    }

    fn search<'i>(&self, old: &Receipt, chain: &Chain<'_>, survivors: &[&'i StoredArchive]) -> WitnessSearch<'i> {
        let mut candidates = survivors.to_vec();

        // All survivors are newer than `old` by their sequence numbers. A witness must also be newer by its time,
        // because otherwise the order is in doubt. It must be a full backup, too.
        candidates.retain(|newer| newer.receipt.created >= old.created && !newer.receipt.may_be_incremental());
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::NoIntactSuccessor);
        }

        candidates.retain(|newer| self.backs_up_the_same(&newer.receipt, old));
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::PreviousHost);
        }

        candidates.retain(|newer| self.may_replace_machine(&newer.receipt, old));
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::OtherMachine);
        }

        candidates.retain(|newer| self.has_the_same_secret(&newer.receipt, old));
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::Secret);
        }

        candidates.retain(|newer| self.may_replace_scope(&newer.receipt, old));
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::WiderScope);
        }

        // A narrower backup is expected to have less. If the job has also moved, that may be a loss all the same.
        let is_narrowed = |newer: &StoredArchive| !newer.receipt.covers(old) && newer.receipt.has_same_writer(old);
        let is_smaller =
            |newer: &Receipt| has_shrunk(newer, old) || has_shrunk(newer, chain.base) || chain.has_outgrown(old, newer);
        candidates.retain(|newer| is_narrowed(newer) || !is_smaller(&newer.receipt));
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::Larger);
        }

        // A warning that both archives have does not count. Otherwise, a harmless one would stop all deletions.
        candidates
            .retain(|newer| is_narrowed(newer) || newer.receipt.loss_evidence().further_loss(&chain.losses).is_none());
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::PossibleLoss);
        }

        // An accepted scope does not replace this comparison: a path that both jobs name may be empty in the newer one.
        candidates.retain(|newer| was_compared_with(self.with_losses(&newer.receipt), old));
        candidates.retain(|newer| !self.is_unread(self.with_losses(&newer.receipt), old));
        if candidates.is_empty() {
            return WitnessSearch::NotFound(KeepReason::NotCompared);
        }

        let latest = candidates.first().copied().filter(|latest| latest.condition == ArchiveCondition::Intact);
        candidates.retain(|newer| !self.lacks_item(&newer.receipt, old, latest.map(|latest| &latest.receipt)));
        if old.protected_losses().next().is_some() {
            // The losses would be forgotten with this receipt, unless a newer one carries them on.
            candidates.retain(|newer| self.with_losses(&newer.receipt).archive != old.archive);
        }
        let intact = candidates.iter().find(|newer| newer.condition == ArchiveCondition::Intact);
        match (intact, candidates.first()) {
            (Some(intact), _) => WitnessSearch::Found(Witness(&intact.receipt)),
            (None, Some(unchecked)) => WitnessSearch::NeedsCheck(&unchecked.receipt),
            (None, None) => WitnessSearch::NotFound(KeepReason::LastCopy),
        }
    }

    /// Returns whether two archives of this series certainly hold the same host's data. The only doubtful case is a
    /// recent rename. If `web1` seems to have become `web2`, then `web2` may really be a clone, and its archives must
    /// not replace those of `web1`.
    fn backs_up_the_same(&self, newer: &Receipt, old: &Receipt) -> bool {
        let Some((new_machine, old_machine)) = newer.machine.as_ref().zip(old.machine.as_ref()) else { return true };
        // Different machine identifiers in one series mean that the user has declared them to be the same host.
        if new_machine.id != old_machine.id {
            return true;
        }

        let old_host = self.decisions.host_of(old);
        let previous_host = self.previous_hosts.get(old_machine.id.as_str()).copied();
        let spans_last_rename = old_host == previous_host && old_host != self.decisions.host_of(newer);
        !spans_last_rename
    }

    /// Returns whether both archives are from one machine, or the user has accepted that `old` is replaced. A forgotten
    /// timer on a replaced machine must not delete the archives of its successor.
    fn may_replace_machine(&self, newer: &Receipt, old: &Receipt) -> bool {
        !newer.is_from_other_machine(old) || self.decisions.acceptance_of(old).is_some()
    }

    /// Returns whether `newer` includes all that `old` does, or the user has accepted that it does not. Only the heir
    /// of a job can replace its archives, because the losses of any other job say nothing about them.
    fn may_replace_scope(&self, newer: &Receipt, old: &Receipt) -> bool {
        if newer.is_of_job(old) || newer.job.is_none() || old.job.is_none() {
            return true;
        }
        let is_by_heir = self.jobs.heir(old).is_some_and(|heir| heir.is_of_job(newer));
        // A narrower heir may have forgotten a loss while the wider job still ran. Both the last copy and the receipt
        // that names it must then stay.
        let own_last = self.jobs.last_backups().iter().find(|last| last.is_of_job(old));
        let guards_loss = own_last.is_some_and(|last| {
            let mut losses = last.protected_losses().filter(|loss| loss.is_always_protected());
            losses.any(|loss| loss.last.archive == old.archive || last.archive == old.archive)
        });
        is_by_heir && (newer.covers(old) || (self.decisions.acceptance_of_scope(newer, old).is_some() && !guards_loss))
    }

    /// Returns whether `old` is the last backup of a joined series, and `newer` knows nothing about its contents.
    fn is_unread(&self, newer: &Receipt, old: &Receipt) -> bool {
        let was_read = newer.baseline.as_ref().is_some_and(|baseline| baseline.read_archives.contains(&old.archive));
        !was_read && self.last_without_baseline.iter().any(|last| last.archive == old.archive)
    }

    /// Returns whether `newer` lacks an item that `old` may be the last to have. A loss no longer counts if the intact
    /// `latest` backup does not list it, because it was accepted, was displaced by later losses, or has ended.
    fn lacks_item(&self, newer: &'a Receipt, old: &Receipt, latest: Option<&Receipt>) -> bool {
        let latest = latest.filter(|latest| latest.baseline.is_some());
        let still_counts = |loss: &Loss| {
            let is_same = |later: &Loss| later.last == loss.last || later.name == loss.name;
            latest.is_none_or(|latest| latest.protected_losses().any(is_same))
        };
        // Each of two joined series has its own losses, which say nothing about the archives of the other.
        let is_in_same_history = |loss: &Loss| {
            let last = self.compared.iter().find(|receipt| receipt.archive == loss.last.archive);
            last.is_none_or(|last| was_compared_with(last, old))
        };
        let is_accepted_omission = |loss: &&Loss| {
            let acceptance = self.decisions.acceptance_of_scope(newer, old);
            loss.since.is_some_and(|since| newer.narrowed_at() == Some(since))
                && acceptance.is_some_and(|acceptance| acceptance.covers_omission(loss))
        };
        let mut losses = self.with_losses(newer).protected_losses().filter(|loss| !is_accepted_omission(loss));
        let may_have_item = |loss: &Loss| {
            // Another job may have backed up the item after this one last did.
            let is_in_between = loss.last.time < old.created && loss.since.is_some_and(|since| old.created < since);
            let is_of_other_job = old.job.is_some() && !newer.is_of_job(old);
            (old.sequence <= loss.last.sequence && is_in_same_history(loss)) || (is_in_between && is_of_other_job)
        };
        losses.any(|loss| may_have_item(loss) && still_counts(loss))
    }

    /// Returns whether the secret of `newer` opens `old`, or the user has accepted the change between their secrets.
    fn has_the_same_secret(&self, newer: &Receipt, old: &Receipt) -> bool {
        let is_accepted =
            self.decisions.acceptance_of(old).is_some_and(|accepted| accepted.secret == newer.secret_id());
        let is_released = self.released.as_ref().is_some_and(|released| released.allows(newer, old));
        newer.secret_opens(old) || is_accepted || is_released
    }
}

/// A change of secret that the user accepted with an earlier release of veritar. That release stored the identifiers of
/// the old ("released") secrets, but not of the new one. veritar therefore looks for the oldest archive without a
/// released secret, and assumes that this archive has the new secret.
struct ReleasedSecrets<'a> {
    ids: &'a BTreeSet<String>,
    /// The oldest archive whose secret is not in `ids`.
    successor: &'a Receipt,
}

impl<'a> ReleasedSecrets<'a> {
    fn new(archives: &[&'a StoredArchive], decisions: &'a SeriesDecisions, series: &SeriesId) -> Option<Self> {
        // If `accepted` is set, the decision has the current format, which names the new secret.
        let decision = decisions.series.get(&series.name).filter(|decision| decision.accepted.is_none())?;
        let ids = &decision.released_secrets;
        let successor = archives.iter().find(|archive| !ids.contains(archive.receipt.stored_secret_id()))?;
        Some(Self { ids, successor: &successor.receipt })
    }

    /// Returns whether `old` is from before the accepted change, and `newer` has the secret from after it.
    fn allows(&self, newer: &Receipt, old: &Receipt) -> bool {
        let existed_before = old.order_in_series() < self.successor.order_in_series();
        let has_old_secret = existed_before && self.ids.contains(old.stored_secret_id());
        has_old_secret && newer.secret_opens(self.successor)
    }
}

/// Returns whether `newer` holds less than half as much data as `old`. If either content size is unknown, the file
/// sizes are compared instead.
fn has_shrunk(newer: &Receipt, old: &Receipt) -> bool {
    let (new_bytes, old_bytes) = match (newer.content_size(), old.content_size()) {
        (Some(new_content), Some(old_content)) => (new_content, old_content),
        _ => (newer.bytes, old.bytes),
    };
    is_much_smaller(new_bytes, old_bytes)
}

/// Returns whether the losses of `newer` take the items of `old` into account. They do not if the two backups were made
/// in separate series, which the user has joined later.
fn was_compared_with(newer: &Receipt, old: &Receipt) -> bool {
    newer.baseline.as_ref().zip(old.baseline.as_ref()).is_none_or(|(newer, old)| newer.has_seen(old))
}
