//! Decides which archives of a series can be deleted. The same plan is used after a backup, to free space before a
//! backup, in dry runs, and by `prune`.
//!
//! Every archive is kept unless the retention policy lets it expire **and** it has a [`Witness`]. This module does no
//! I/O. When it needs to know whether an archive is intact, it lists the archive in [`DeletionPlan::to_check`], and the
//! caller checks it.
//!
//! If an incremental archive is kept, so are all archives that it needs, back to the last full backup.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use veritar_history::document::{Receipt, SeriesDecisions, SeriesId};

use super::chains::{Chain, chains, needed_by};
use super::job_policy::{JobSelection, keep_by_job};
use super::keep::{KeepReason, Retention};
use super::readiness::{partners, ready_backups};
use super::witness::{Witness, WitnessConditions, WitnessSearch};

/// The state of an archive file, as far as this run has checked it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoredFileState {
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
    pub condition: StoredFileState,
    /// Whether the user has put a hold on the archive, which protects it from deletion.
    pub is_held: bool,
}

impl StoredArchive {
    /// Returns whether the policy counts this archive as a backup. Only such an archive is ever deleted.
    fn is_counted(&self) -> bool {
        use StoredFileState::{Intact, NotWritten, Unchecked};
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
    /// Archives that are gone, although a held archive builds on them.
    pub missing_bases: Vec<&'i Receipt>,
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
    let ready = ready_backups(&archives);
    let partners = partners(&ready, inventory);
    let conditions = WitnessConditions::new(&archives, &ready, &inventory.decisions, series);
    let counted: Vec<&StoredArchive> = archives.iter().copied().filter(|archive| archive.is_counted()).collect();
    let receipts: Vec<&Receipt> = counted.iter().map(|archive| &archive.receipt).collect();
    let by_policy = keep_by_job(&receipts, &conditions.jobs, &inventory.decisions, policy, selection);

    // The loop runs from the newest archive to the oldest, so that it already knows which newer archives are kept.
    let mut survivors: Vec<&StoredArchive> = Vec::new();
    let mut named_as_base: BTreeSet<&String> = BTreeSet::new();
    let chains = chains_of_counted(&archives);
    for ((archive, chain), mut reasons) in counted.into_iter().zip(chains).zip(by_policy).rev() {
        if archive.condition == StoredFileState::NotWritten {
            continue;
        }
        if archive.is_held {
            reasons.push(KeepReason::Held);
        }

        let is_given_up = inventory.decisions.archives.is_expired(&archive.receipt.archive, archive.receipt.created);
        if reasons.is_empty() && partners.contains(archive.receipt.archive.as_str()) && !is_given_up {
            reasons.push(KeepReason::Partner);
        }
        // An incremental archive needs its predecessor, which in turn needs its own unless it is a full backup.
        if reasons.is_empty() && survivors.last().is_some_and(|next| next.receipt.may_need_predecessor()) {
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
        named_as_base.extend(archive.receipt.builds_on());
        plan.kept.push((&archive.receipt, reasons));
    }
    plan.deletions.reverse();
    let needed_by_holds = needed_by_holds(&archives);
    plan.keep_bases(&needed_by_holds);
    keep_chains_of_joined_series(&mut plan);
    plan.kept.sort_by_key(|(receipt, _)| receipt.order_in_series());

    add_suspect_and_obsolete(&mut plan, archives, &needed_by_holds);
    plan
}

impl DeletionPlan<'_> {
    fn keep_bases(&mut self, needed: &BTreeSet<&str>) {
        let cancelled = self.deletions.extract_if(.., |deletion| needed.contains(deletion.receipt.archive.as_str()));
        self.kept.extend(cancelled.map(|deletion| (deletion.receipt, vec![KeepReason::NeededByIncremental])));
    }
}

/// Returns the archives that the held ones build on. The state of the files does not matter, because one that is
/// missing may be in a safe place, and a damaged one may be repaired.
fn needed_by_holds<'i>(archives: &[&'i StoredArchive]) -> BTreeSet<&'i str> {
    let held: BTreeSet<&str> =
        archives.iter().filter(|archive| archive.is_held).map(|archive| archive.receipt.archive.as_str()).collect();
    if held.is_empty() {
        return BTreeSet::new();
    }
    let passed: Vec<&Receipt> =
        archives.iter().map(|archive| &archive.receipt).filter(|receipt| receipt.has_passed()).collect();
    needed_by(&held, &passed)
}

/// Cancels the deletion of each archive that a kept one needs, although their sequence numbers are not adjacent.
fn keep_chains_of_joined_series(plan: &mut DeletionPlan<'_>) {
    let mut receipts: Vec<&Receipt> = plan.kept.iter().map(|(receipt, _)| *receipt).collect();
    let kept = receipts.iter().map(|receipt| receipt.archive.as_str()).collect();
    receipts.extend(plan.deletions.iter().map(|deletion| deletion.receipt));
    plan.keep_bases(&needed_by(&kept, &receipts));
}

/// Returns the chain of each counted archive. A full backup that is missing or damaged still begins a chain, because
/// its incremental backups do not belong to the chain before it.
fn chains_of_counted<'i>(archives: &[&'i StoredArchive]) -> Vec<Rc<Chain<'i>>> {
    let passed = || archives.iter().copied().filter(|archive| archive.receipt.has_passed());
    let chains = chains(passed().map(|archive| &archive.receipt));
    passed().zip(chains).filter(|(archive, _)| archive.is_counted()).map(|(_, chain)| chain).collect()
}

/// Adds the archives whose files are suspect or missing to `plan`. Its list of kept archives must be complete.
fn add_suspect_and_obsolete<'i>(
    plan: &mut DeletionPlan<'i>,
    archives: Vec<&'i StoredArchive>,
    needed_by_holds: &BTreeSet<&str>,
) {
    let oldest_kept = plan.kept.first().map(|(receipt, _)| receipt.order_in_series());
    for archive in archives {
        match archive.condition {
            StoredFileState::Damaged | StoredFileState::Mismatched | StoredFileState::Unverifiable(_) => {
                plan.suspect.push(archive);
            }
            StoredFileState::Missing if needed_by_holds.contains(archive.receipt.archive.as_str()) => {
                plan.missing_bases.push(&archive.receipt);
            }
            StoredFileState::Missing => {
                let is_older = oldest_kept.is_some_and(|oldest| archive.receipt.order_in_series() < oldest);
                if is_older && !archive.is_held {
                    plan.obsolete_receipts.push(&archive.receipt);
                }
            }
            StoredFileState::Unchecked | StoredFileState::Intact | StoredFileState::NotWritten => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use veritar_history::document::{ChainPosition, LevelBasis, Overall};

    fn stored(sequence: u64, chain: Option<ChainPosition>) -> StoredArchive {
        let mut receipt = Receipt::new("command", jiff::Timestamp::from_second(sequence.cast_signed()).unwrap());
        receipt.archive = sequence.to_string();
        receipt.sequence = sequence;
        receipt.verdict = Overall::Pass;
        receipt.level = Some(LevelBasis::Proved);
        receipt.chain = chain;
        StoredArchive { is_held: receipt.chain.is_some(), receipt, condition: StoredFileState::Unchecked }
    }

    fn plan_for<'i>(inventory: &'i Inventory, policy: &Retention) -> DeletionPlan<'i> {
        plan_deletions(inventory, &inventory.series_of("1").unwrap(), policy, JobSelection::All)
    }

    #[test]
    fn nothing_expires_without_a_policy() {
        let inventory = Inventory { archives: vec![stored(1, None), stored(2, None)], ..Inventory::default() };
        assert_eq!(plan_for(&inventory, &Retention { last: 1, ..Retention::default() }).to_check.len(), 1);
        let plan = plan_for(&inventory, &Retention::default());
        assert!(plan.deletions.is_empty() && plan.to_check.is_empty());
    }

    #[test]
    fn the_receipt_of_a_missing_archive_is_only_obsolete_without_a_hold() {
        for (is_held, obsolete) in [(false, 1), (true, 0)] {
            let missing = StoredArchive { is_held, condition: StoredFileState::Missing, ..stored(1, None) };
            let inventory = Inventory { archives: vec![missing, stored(2, None)], ..Inventory::default() };
            let plan = plan_for(&inventory, &Retention { last: 1, ..Retention::default() });
            assert_eq!(plan.obsolete_receipts.len(), obsolete);
        }
    }

    #[test]
    fn no_replacement_is_sought_for_the_base_of_a_held_increment() {
        let increment = ChainPosition { is_incremental: true, ..ChainPosition::default() };
        let differential =
            ChainPosition { builds_on: vec!["1".to_owned()], skips_predecessor: true, ..increment.clone() };
        for chain in [increment, differential] {
            let archives = vec![stored(1, None), stored(2, Some(chain)), stored(3, None)];
            let inventory = Inventory { archives, ..Inventory::default() };
            let plan = plan_for(&inventory, &Retention { last: 1, ..Retention::default() });
            assert_eq!(plan.kept[0].1, [KeepReason::NeededByIncremental]);
            assert!(plan.deletions.is_empty() && plan.to_check.is_empty());
        }
    }
}
