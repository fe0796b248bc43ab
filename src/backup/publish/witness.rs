//! Looks for the *witness* of an expired archive: a newer archive that is kept, is intact now, is known to be full,
//! backs up the same thing with no narrower scope, opens with the same secret, is not much smaller, and has no new sign
//! of lost data. The witness of a ready backup must be ready too. After `series --expire`, any newer and intact archive
//! will do that is no increment.
//!
//! The *secret* of an archive is the passphrase or key that decrypts it. The user's *decisions* are made with `veritar
//! series`, for example to accept a new host name or a new secret.

use std::collections::{BTreeMap, BTreeSet};

use veritar_history::document::{
    Jobs, LevelBasis, Receipt, SeriesDecisions, SeriesId, is_generic_rule_set, last_without_baseline,
};
use veritar_history::{Baseline, Loss, SizeChange};
use veritar_verify::is_built_in_product;

use super::chains::Chain;
use super::deletion_plan::{StoredArchive, StoredFileState};
use super::keep::KeepReason;

/// A newer archive that meets all conditions for replacing an older one. Only this module can create it.
#[derive(Debug, Clone, Copy)]
pub struct Witness<'i>(&'i Receipt);

impl<'i> Witness<'i> {
    /// The receipt of the newer archive.
    pub fn receipt(&self) -> &'i Receipt {
        self.0
    }
}

/// The result of looking for a witness.
pub(super) enum WitnessSearch<'i> {
    Found(Witness<'i>),
    /// This archive meets the other conditions, but has not been read.
    NeedsCheck(&'i Receipt),
    NotFound(KeepReason),
}

/// The conditions that a witness must meet within one series.
pub(super) struct WitnessConditions<'a> {
    decisions: &'a SeriesDecisions,
    pub(super) jobs: Jobs<'a>,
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
    /// The names of the backups that are ready to restore from.
    ready: BTreeSet<&'a str>,
    /// The last backup of each job whose level a version before 0.2.0 has doubted, unless a stated level has followed.
    doubted: Vec<&'a Receipt>,
}

impl<'a> WitnessConditions<'a> {
    pub(super) fn new(
        archives: &[&'a StoredArchive],
        ready: &[&'a Receipt],
        decisions: &'a SeriesDecisions,
        series: &SeriesId,
    ) -> Self {
        // The archive that is about to be written is ignored, because its run may still fail.
        let published = archives.iter().filter(|archive| archive.condition != StoredFileState::NotWritten);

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
        let has_intact_archive = archives.iter().any(|archive| archive.condition == StoredFileState::Intact);
        let compared = compared.collect();
        let ready = ready.iter().map(|receipt| receipt.archive.as_str()).collect();
        let doubted = last_doubted(archives);
        Self {
            decisions,
            jobs,
            previous_hosts,
            released,
            compared,
            last_without_baseline,
            has_intact_archive,
            ready,
            doubted,
        }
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
    pub(super) fn find_witness<'i>(
        &self,
        old: &Receipt,
        chain: &Chain<'_>,
        survivors: &[&'i StoredArchive],
    ) -> WitnessSearch<'i> {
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
        // because otherwise the order is in doubt.
        let has_all_files = |newer: &Receipt| !newer.may_be_incremental() || repeats(newer, old);
        candidates.retain(|newer| newer.receipt.created >= old.created && has_all_files(&newer.receipt));
        if !candidates.is_empty()
            && !self.decisions.archives.is_expired(&old.archive, old.created)
            && let Err(reason) = self.retain_replacements(&mut candidates, old, chain)
        {
            return WitnessSearch::NotFound(reason);
        }

        let intact = candidates.iter().find(|newer| newer.condition == StoredFileState::Intact);
        match (intact, candidates.first()) {
            (Some(intact), _) => WitnessSearch::Found(Witness(&intact.receipt)),
            (None, Some(unchecked)) => WitnessSearch::NeedsCheck(&unchecked.receipt),
            (None, None) => WitnessSearch::NotFound(KeepReason::NoIntactSuccessor),
        }
    }

    /// Keeps the `candidates` that have all that `old` has. If none is left, returns why the last ones were dropped.
    fn retain_replacements(
        &self,
        candidates: &mut Vec<&StoredArchive>,
        old: &Receipt,
        chain: &Chain<'_>,
    ) -> Result<(), KeepReason> {
        require(candidates, KeepReason::LevelUnknown, |newer| self.is_known_full(newer, old) || repeats(newer, old))?;
        require(candidates, KeepReason::PreviousHost, |newer| self.backs_up_the_same(newer, old))?;
        require(candidates, KeepReason::OtherMachine, |newer| self.may_replace_machine(newer, old))?;
        require(candidates, KeepReason::Secret, |newer| self.has_the_same_secret(newer, old))?;
        require(candidates, KeepReason::OtherDatabase, |newer| {
            !newer.is_of_other_database(old) || self.decisions.acceptance_of_scope(newer, old).is_some()
        })?;
        require(candidates, KeepReason::WiderScope, |newer| self.may_replace_scope(newer, old))?;
        require(candidates, KeepReason::FullyChecked, |newer| !was_checked_less(newer, old))?;

        // That data is temporary is only a guess, so the larger archive stays in that case too.
        require(candidates, KeepReason::Larger, |newer| {
            let is_as_large = |earlier: &Receipt| newer.size_change_since(earlier) == SizeChange::Usual;
            let replaces_chain = is_as_large(chain.base) && !chain.has_outgrown(old, newer);
            is_narrowed(newer, old) || (is_as_large(old) && (replaces_chain || repeats(newer, old)))
        })?;
        require(candidates, KeepReason::PossibleLoss, |newer| !self.has_further_loss(newer, old, chain))?;
        // An accepted scope does not replace this comparison: a path that both jobs name may be empty in the newer one.
        require(candidates, KeepReason::NotCompared, |newer| self.knows_items_of(newer, old))?;

        let latest = candidates.first().copied().filter(|latest| latest.condition == StoredFileState::Intact);
        require(candidates, KeepReason::LastCopy, |newer| {
            // The losses would be forgotten with this receipt, unless a newer one carries them on.
            let forgets_losses =
                old.protected_losses().next().is_some() && self.with_losses(newer).archive == old.archive;
            !forgets_losses && !self.lacks_item(newer, old, latest.map(|latest| &latest.receipt))
        })?;

        let is_ready = |receipt: &Receipt| self.ready.contains(receipt.archive.as_str());
        require(candidates, KeepReason::LastReady, |newer| is_ready(newer) || !is_ready(old))
    }

    /// Whether the evidence that `newer` is a full backup suffices to delete `old`.
    fn is_known_full(&self, newer: &Receipt, old: &Receipt) -> bool {
        let is_in_doubt = |last: &&Receipt| {
            (last.is_of_job(old) || last.follows(old)) && old.order_in_series() <= last.order_in_series()
        };
        match newer.level {
            Some(LevelBasis::Stated) => true,
            Some(LevelBasis::Proved) => !self.doubted.iter().any(is_in_doubt),
            Some(LevelBasis::Unknown) | None => false,
        }
    }

    /// Returns whether `newer` has a sign of lost data that the chain of `old` has not. A warning that both have does
    /// not count, because a harmless one would otherwise stop all deletions.
    fn has_further_loss(&self, newer: &Receipt, old: &Receipt, chain: &Chain<'_>) -> bool {
        let last_of_job = self.compared.iter().rfind(|last| last.job.is_none() || last.is_of_job(newer));
        let baseline = last_of_job.and_then(|last| last.baseline.as_ref());
        let is_narrowed = is_narrowed(newer, old);
        let is_given_up =
            |dump: &[u8]| is_narrowed || baseline.is_some_and(|baseline| baseline.has_accepted_dump(dump, old.created));
        let earlier = if repeats(newer, old) { old.loss_evidence() } else { chain.losses.clone() };
        newer.loss_evidence().ignoring(&is_given_up).further_loss(&earlier.ignoring(&is_given_up)).is_some()
    }

    /// Returns whether the losses of `newer` take the items of `old` into account.
    fn knows_items_of(&self, newer: &'a Receipt, old: &Receipt) -> bool {
        // The census of what was taken for an increment is not in its baseline.
        let lacks_own_census = self.decisions.archives.is_full(newer)
            && newer.baseline.as_ref().is_some_and(|own| !own.is_empty() && own.latest().sequence != newer.sequence);
        let was_compared = newer.was_compared();
        let newer = self.with_losses(newer);
        let may_miss_loss = lacks_own_census || self.is_unread(newer, old) || self.has_unwatched_databases(newer);
        was_compared && was_compared_with(newer, old) && !may_miss_loss
    }

    /// Returns whether an earlier release has watched only some databases in the job of `backup`. The next backup then
    /// reads the archives to find the losses that were missed.
    fn has_unwatched_databases(&self, backup: &Receipt) -> bool {
        let last = self.compared.iter().rfind(|last| last.job.is_none() || last.is_of_job(backup));
        last.and_then(|last| last.baseline.as_ref()).is_some_and(Baseline::may_lack_databases)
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
        let listing = self.with_losses(newer);
        let baselines = listing.baseline.as_ref().zip(latest.and_then(|latest| latest.baseline.as_ref()));
        let has_same_names = baselines.is_none_or(|(earlier, later)| earlier.has_same_names_as(later));
        let still_counts = |loss: &Loss| {
            let is_same = |later: &Loss| {
                // A database that has returned and was lost again may have no intact copy in between.
                let may_be_renamed = !has_same_names && later.last.sequence > listing.sequence;
                let may_be_same_item = later.name == loss.name || (may_be_renamed && later.kind == loss.kind);
                later.last == loss.last || (may_be_same_item && loss.is_reported && later.is_always_protected())
            };
            let is_given_up = self.decisions.archives.is_expired(&loss.last.archive, loss.last.time)
                || self.is_chain_given_up(loss, newer);
            !is_given_up && latest.is_none_or(|latest| latest.protected_losses().any(is_same))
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
        // A backup may lack an item without listing it: an earlier release has missed some databases, and a narrower
        // job leaves the losses of its first night to a wider one for as long as that runs.
        let later = self
            .compared
            .last()
            .filter(|last| last.is_of_job(newer))
            .into_iter()
            .flat_map(|last| last.protected_losses());
        let found_later = later.filter(|loss| loss.last.archive == old.archive && loss.began() <= newer.created);
        let mut losses = listing.protected_losses().chain(found_later).filter(|loss| !is_accepted_omission(loss));
        let may_have_item = |loss: &Loss| {
            // Another job, or an increment without a census, may have backed up the item after it was last seen.
            let is_of_other_job = old.job.is_some() && !newer.is_of_job(old);
            let may_have_later_copy =
                is_just_before(old, loss) && (is_of_other_job || (old.is_incremental() && newer.is_of_job(old)));
            (old.sequence <= loss.last.sequence && is_in_same_history(loss)) || may_have_later_copy
        };
        losses.any(|loss| may_have_item(loss) && still_counts(loss))
    }

    /// Returns whether the user has let the last increment before a loss expire, in the job of `newer`.
    fn is_chain_given_up(&self, loss: &Loss, newer: &Receipt) -> bool {
        let expired = &self.decisions.archives;
        let mut of_job = self.compared.iter().filter(|receipt| receipt.is_of_job(newer));
        let last = of_job.rfind(|receipt| is_just_before(receipt, loss) && receipt.is_incremental());
        last.is_some_and(|last| expired.is_expired(&last.archive, last.created))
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

fn last_doubted<'a>(archives: &[&'a StoredArchive]) -> Vec<&'a Receipt> {
    let mut last_by_job = BTreeMap::new();
    for receipt in archives.iter().map(|archive| &archive.receipt) {
        if receipt.has_open_doubt() || receipt.level == Some(LevelBasis::Stated) {
            last_by_job.insert(receipt.job.as_ref().map(|job| &job.id), receipt);
        }
    }
    last_by_job.into_values().filter(|last| last.has_open_doubt()).collect()
}

/// Returns whether a backup was made after a lost item was last seen, and before it was missed.
pub(super) fn is_just_before(receipt: &Receipt, loss: &Loss) -> bool {
    loss.last.time < receipt.created && loss.since.is_some_and(|since| receipt.created < since)
}

/// Keeps the `candidates` that meet a `condition`. Fails with `reason` if none does.
fn require(
    candidates: &mut Vec<&StoredArchive>,
    reason: KeepReason,
    condition: impl Fn(&Receipt) -> bool,
) -> Result<(), KeepReason> {
    candidates.retain(|newer| condition(&newer.receipt));
    if candidates.is_empty() { Err(reason) } else { Ok(()) }
}

/// Returns whether `newer` has all files of `old`, and takes its place in their chain.
fn repeats(newer: &Receipt, old: &Receipt) -> bool {
    let skips_predecessor = newer.any_chain().is_some_and(|chain| chain.skips_predecessor);
    skips_predecessor && old.may_be_incremental() && newer.is_of_job(old) && newer.builds_on() == old.builds_on()
}

/// Whether `old` has passed the rules of its product, and the user has chosen other rules for `newer`.
fn was_checked_less(newer: &Receipt, old: &Receipt) -> bool {
    let facts = newer.archive_facts();
    if facts.has_only_vendor_check {
        return !old.archive_facts().has_only_vendor_check;
    }
    let mut old_rules = old.archive_report().into_iter().flat_map(|report| &report.rules);
    facts.skips_product_rules
        && old_rules.any(|rules| is_built_in_product(&rules.id) && !is_generic_rule_set(&rules.id))
}

/// A narrower backup is expected to have less. If the job has also moved, that may be a loss all the same.
fn is_narrowed(newer: &Receipt, old: &Receipt) -> bool {
    !newer.covers(old) && newer.has_same_writer(old)
}

/// Returns whether the losses of `newer` take the items of `old` into account. They do not if the two backups were made
/// in separate series, which the user has joined later.
fn was_compared_with(newer: &Receipt, old: &Receipt) -> bool {
    newer.baseline.as_ref().zip(old.baseline.as_ref()).is_none_or(|(newer, old)| newer.has_seen(old))
}
