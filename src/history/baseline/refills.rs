//! Recognises an item as temporary once it has twice been emptied and refilled with other files or rows.
//!
//! Its earlier losses then end. The exception is a loss that was much larger than each refill, such as that of a volume
//! whose mount point is used as a spool.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::acceptance::ItemChoices;
use super::comparison::Baseline;
use super::severity::LossCause;
use super::tracked::Tracked;
use crate::census::{Item, ItemKind, Naming};
use crate::size::is_much_smaller;

/// The most that an item has held since it was first refilled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct LargestRefill {
    /// The files or rows.
    amount: u64,
    /// The size.
    bytes: u64,
}

impl LargestRefill {
    fn is_comparable_with(self, lost: &Item) -> bool {
        !is_much_smaller(self.amount, lost.amount()) && !is_much_smaller(self.bytes, lost.bytes)
    }
}

impl Tracked {
    pub(super) fn add_refill(&mut self, now: &Item) {
        let largest = self.largest_refill.get_or_insert_default();
        *largest = LargestRefill { amount: largest.amount.max(now.amount()), bytes: largest.bytes.max(now.bytes) };
    }

    /// Follows the data in the place of a lost item. `was_empty` says that the previous backup had none.
    pub(super) fn follow_refills(&mut self, was_empty: bool) {
        let Some(absence) = self.absence.as_mut().filter(|absence| absence.is_loss) else { return };
        let Some(left) = absence.left else {
            absence.is_refilled = false;
            return;
        };
        let is_same_data = left.kind != ItemKind::Table && absence.last_names.resembles(left.names);
        absence.last_names = left.names;
        if was_empty {
            absence.is_refilled = true;
            self.refills = self.refills.saturating_add((!is_same_data).into());
        }
        if self.refills > 0 {
            self.add_refill(&left);
        }
    }

    /// Whether the loss of what the item was as `lost` has turned out to be the normal use of a spool.
    fn explains_loss_of(&self, lost: &Item) -> bool {
        let can_be_spool = matches!(lost.kind, ItemKind::Directory | ItemKind::Table) && lost.naming != Naming::Path;
        let is_comparable = self.largest_refill.is_some_and(|largest| largest.is_comparable_with(lost));
        can_be_spool && self.is_often_refilled() && is_comparable
    }
}

impl Baseline {
    /// Ends the losses of the items that have become temporary.
    pub(super) fn end_losses_of_spools(&mut self, choices: &ItemChoices) {
        let is_explained = |name: &str, lost: &Item, cause: Option<LossCause>| {
            let is_spool = self.items.get(name).is_some_and(|tracked| tracked.explains_loss_of(lost));
            is_spool && cause != Some(LossCause::Scrambled) && !self.is_named_in(name, &choices.watched)
        };

        let mut superseded = self.superseded.clone();
        superseded.retain(|found| !is_explained(&found.loss.name, &found.item, found.loss.cause));
        let is_ended = |(name, tracked): &(&String, &Tracked)| {
            tracked.is_lost() && is_explained(name, &tracked.item, tracked.cause())
        };
        let ended: Vec<String> = self.items.iter().filter(is_ended).map(|(name, _)| name.clone()).collect();

        self.superseded = superseded;
        for name in ended {
            if let Some(absence) = self.items.get_mut(&name).and_then(|tracked| tracked.absence.as_mut()) {
                absence.is_loss = false;
            }
        }
    }
}
