//! Says why each archive is kept beyond the retention policy, and which option of `veritar series` lets it go.

use tracing::debug;
use veritar_core::counted;
use veritar_history::document::{KeptArchive, Receipt};
use veritar_history::{Loss, SizeChange};

use super::chains::chains;
use super::deletion_plan::DeletionPlan;
use super::keep::KeepReason;
use super::witness::is_just_before;

/// A reason names at most this many lost items.
const MAX_NAMED_LOSSES: usize = 3;

impl DeletionPlan<'_> {
    /// Writes each decision to the debug log. Lost items are not named, because they are content.
    pub(super) fn log(&self) {
        for (receipt, reasons) in &self.kept {
            let reasons: Vec<&str> = reasons.iter().copied().map(logged_reason).collect();
            debug!("{}: kept: {}", receipt.archive, reasons.join(", "));
        }
        for stored in &self.suspect {
            debug!("{}: kept: it differs from its receipt, or cannot be read", stored.receipt.archive);
        }
        for deletion in &self.deletions {
            let (archive, witness) = (&deletion.receipt.archive, &deletion.witness.receipt().archive);
            debug!("{archive}: to be deleted: no --keep option keeps it, and {witness} replaces it");
        }
    }

    /// Returns the archives that no `--keep` option keeps, oldest first.
    pub fn beyond_policy(&self) -> Vec<(KeepReason, KeptArchive)> {
        let explain = |(receipt, reasons): &(&Receipt, Vec<KeepReason>)| {
            let kind = *reasons.first()?;
            let option = match kind {
                KeepReason::NeededByIncremental | KeepReason::NoIntactSuccessor | KeepReason::LevelUnknown => None,
                KeepReason::Held => Some("--release".to_owned()),
                _ => Some("--expire".to_owned()),
            };
            let mut reason = self.describe(receipt, kind)?;
            // The user must know all that the command gives up.
            if option.is_some()
                && let Some(items) = self.last_copies_in(receipt)
            {
                reason = match kind {
                    KeepReason::LastCopy => format!("it has the last copy of {items}"),
                    _ => format!("{reason}, and it has the last copy of {items}"),
                };
            }
            Some((kind, KeptArchive { archive: receipt.archive.clone(), reason, option }))
        };
        self.kept.iter().filter_map(explain).collect()
    }

    /// Returns `None` for a reason that comes from a `--keep` option.
    fn describe(&self, receipt: &Receipt, reason: KeepReason) -> Option<String> {
        use KeepReason::{Daily, Last, Monthly, Newest, OtherJob, Weekly, Within, Yearly};
        let text = match reason {
            Newest | Last | Daily | Weekly | Monthly | Yearly | Within | OtherJob => return None,
            KeepReason::LevelUnknown => {
                "the newer archives may be increments; give their job --level, or give one to `veritar series` with --full"
            }
            KeepReason::LastReady => "it is the last backup that is ready to restore from",
            KeepReason::Partner => "it belongs with the newest ready backup of another part of its cluster",
            KeepReason::Held => "it is on hold",
            KeepReason::NeededByIncremental => "a kept archive may build on it, and it goes with that one",
            KeepReason::NoIntactSuccessor => "no newer full backup is known to be intact",
            KeepReason::PreviousHost => "it is the last archive under an earlier host name",
            KeepReason::OtherMachine => "it is the last archive of its machine",
            KeepReason::Secret => "it is the last archive with an earlier passphrase or key",
            KeepReason::OtherDatabase => "the newer archives are dumps of another database",
            KeepReason::FullyChecked => "the newer archives were not checked with the rules of their product",
            KeepReason::WiderScope => "the newer archives leave out something that it includes",
            KeepReason::NotCompared => "no newer backup was compared with it",
            KeepReason::LastCopy => "it may have the last copy of lost data",
            KeepReason::Larger if self.has_only_more_temporary_data(receipt) => {
                "all newer archives contain less than half as much data, although only caches, logs or other \
                 temporary files seem to be gone"
            }
            KeepReason::Larger => "all newer archives contain less than half as much data",
            KeepReason::PossibleLoss => {
                let example = self.possible_loss(receipt).map(|loss| format!(" ({loss})")).unwrap_or_default();
                return Some(format!("the newer archives may have lost data{example}"));
            }
        };
        Some(text.to_owned())
    }

    fn kept_receipts(&self) -> impl DoubleEndedIterator<Item = &Receipt> {
        self.kept.iter().map(|(receipt, _)| *receipt)
    }

    fn has_only_more_temporary_data(&self, receipt: &Receipt) -> bool {
        let newest_full = self.kept_receipts().rfind(|kept| !kept.may_be_incremental());
        newest_full.is_some_and(|newest| newest.size_change_since(receipt) == SizeChange::OnlyTemporaryDataGone)
    }

    /// Describes a loss of the newest full backup, compared with the archive of `receipt`.
    fn possible_loss(&self, receipt: &Receipt) -> Option<String> {
        let chains = chains(self.kept_receipts());
        let own = chains.get(self.kept_receipts().position(|kept| kept.archive == receipt.archive)?)?;
        chains.last()?.base.loss_evidence().further_loss(&own.losses)
    }

    /// Names the lost items that the archive of `receipt` is the last to have.
    fn last_copies_in(&self, receipt: &Receipt) -> Option<String> {
        let newest = self.kept_receipts().rfind(|newer| newer.is_of_job(receipt) && newer.archive != receipt.archive);
        let candidates = self.kept_receipts().next_back().into_iter().chain(newest);
        let has_item = |loss: &&Loss| {
            loss.last.archive == receipt.archive || (receipt.is_incremental() && is_just_before(receipt, loss))
        };
        let lost_items =
            |newer: &Receipt| -> Vec<String> { newer.protected_losses().filter(has_item).map(Loss::subject).collect() };
        let mut items = candidates.map(lost_items).find(|items| !items.is_empty())?;
        if items.len() > MAX_NAMED_LOSSES {
            let more = items.split_off(MAX_NAMED_LOSSES).len();
            items.push(counted(more, "other item"));
        }
        Some(items.join(" and "))
    }
}

fn logged_reason(reason: KeepReason) -> &'static str {
    match reason {
        KeepReason::Newest => "newest good archive",
        KeepReason::Larger => "all newer archives have less than half of its data",
        _ => reason.as_str(),
    }
}
