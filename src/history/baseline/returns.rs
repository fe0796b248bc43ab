//! Tells a lost item that has returned from one whose place other data has taken.
//!
//! Enough new files or rows end the warning about a loss, and are then tracked under its name. The loss is then
//! *superseded*. Its last copy stays protected, unless the old data is shown to be back.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::acceptance::ItemChoices;
use super::comparison::Baseline;
use super::loss::{Loss, Sighting};
use super::scrambled_siblings::ScrambledSiblings;
use super::severity::LossCause;
use super::tracked::Tracked;
use crate::census::{Census, Item, ItemKind, inside};
use crate::size::is_nearly_all;

/// A loss whose name other data has taken. It is only reported if its files were scrambled.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct SupersededLoss {
    pub(super) loss: Loss,
    /// The item in the last backup that had it.
    pub(super) item: Item,
}

impl Baseline {
    /// Updates the superseded losses with the next `census`, before the items are.
    pub(super) fn find_superseded(
        &mut self,
        census: &Census,
        siblings: &ScrambledSiblings,
        previous: &Sighting,
        choices: &ItemChoices,
    ) {
        let mut superseded = std::mem::take(&mut self.superseded);
        superseded.extend(self.losses.iter().filter_map(|loss| self.superseded_now(loss, census, siblings, previous)));
        let just_lost: BTreeSet<&String> =
            superseded.iter().filter(|found| found.loss.last == *previous).map(|found| &found.loss.name).collect();
        let replaced: Vec<SupersededLoss> = self
            .items
            .iter()
            .filter_map(|(name, tracked)| self.replaced(name, tracked, census, previous, &just_lost))
            .collect();
        superseded.extend(replaced);
        superseded.retain(|SupersededLoss { loss, item }| {
            let has_returned = census.items.get(&loss.name).is_some_and(|now| has_same_files(item, now));
            // The acceptance of a later loss in the same place does not cover this one.
            let mut accepted = choices.accepted.iter().filter(|accepted| !accepted.is_after(loss.began()));
            !has_returned && !accepted.any(|accepted| self.covers(accepted, loss))
        });

        // An item that is lost again and again must not fill the disk, so only its largest loss is exempt from limits.
        superseded.sort_by_key(|SupersededLoss { loss, .. }| (Reverse(loss.bytes), loss.last.sequence));
        let mut exempt = BTreeSet::new();
        for SupersededLoss { loss, .. } in &mut superseded {
            if loss.is_always_protected() && !loss.is_reported && !exempt.insert(loss.name.clone()) {
                (loss.is_severe, loss.is_named) = (false, false);
            }
        }
        self.superseded = superseded;
    }

    /// Returns what the tracking of a lost item would overlook in this backup: the loss itself if it ends without a
    /// return, or else the loss of the data that has arrived in its place.
    fn superseded_now(
        &self,
        loss: &Loss,
        census: &Census,
        siblings: &ScrambledSiblings,
        previous: &Sighting,
    ) -> Option<SupersededLoss> {
        let tracked = self.items.get(&loss.name).filter(|tracked| tracked.last.as_ref() == Some(&loss.last))?;
        let now = census.items.get(&loss.name).filter(|now| now.amount() > 0);
        let is_size_known = !census.is_incremental;
        let unreported = Loss { is_reported: false, ..loss.clone() };
        if let Some(now) = now.filter(|now| !tracked.has_collapsed(now, is_size_known)) {
            let has_returned = !loss.has_rest && self.is_same_database_or_file(loss, &tracked.item, now, census);
            return (!has_returned).then_some(SupersededLoss { loss: unreported, item: tracked.item });
        }

        let of_newcomer = |newcomer: Tracked, loss: Loss| {
            let (Item { count, bytes, .. }, since) = (newcomer.item, Some(self.latest().time));
            let loss = Loss { count, bytes, last: previous.clone(), since, is_protected: true, ..loss };
            SupersededLoss { loss, item: newcomer.item }
        };
        if let Some(newcomer) = now.and_then(|now| tracked.scrambled_newcomer(now)) {
            let cause = Some(LossCause::Scrambled);
            return Some(of_newcomer(
                newcomer,
                Loss { cause, is_severe: true, is_reported: true, is_accepted: false, ..unreported },
            ));
        }

        let newcomer = tracked.newcomer(siblings.may_have_replaced(&loss.name, tracked.known_files().readable, now))?;
        let is_lost = match now {
            Some(now) => newcomer.has_collapsed(now, is_size_known),
            None => census.proves_absence(&loss.name, &newcomer.item, tracked.key()),
        };
        is_lost.then(|| of_newcomer(newcomer, unreported))
    }

    /// Returns the loss of a directory that was emptied and partly refilled between two backups. It is not reported,
    /// because the few sampled files may also have gone with a clean-up. `just_lost` names the lost items whose new
    /// data has gone as well.
    fn replaced(
        &self,
        name: &str,
        tracked: &Tracked,
        census: &Census,
        previous: &Sighting,
        just_lost: &BTreeSet<&String>,
    ) -> Option<SupersededLoss> {
        let is_size_known = !census.is_incremental;
        let now = census.items.get(name)?;
        if !tracked.is_replaced_by(now) || tracked.has_collapsed(now, is_size_known) {
            return None;
        }
        // A subdirectory that explains the change is judged by itself.
        let has_changed = |(inner, tracked): (&String, &Tracked)| {
            let has_halved = census.items.get(inner).is_none_or(|now| now.amount() <= tracked.item.amount() / 2);
            just_lost.contains(inner) || (tracked.last.is_none() && has_halved)
        };
        if inside(&self.items, name).any(has_changed) {
            return None;
        }
        let (last, since) = (previous.clone(), Some(self.latest().time));
        let loss = Loss { last, since, has_rest: true, is_reported: false, ..self.loss(name, tracked) };
        Some(SupersededLoss { loss, item: tracked.item })
    }

    /// Whether an absent database or named file is back with about its old size, and its tables with their old rows.
    fn is_same_database_or_file(&self, loss: &Loss, before: &Item, now: &Item, census: &Census) -> bool {
        let mut tables = inside(&self.items, &loss.name)
            .filter(|(_, table)| !table.item.is_volatile && table.last.as_ref() == Some(&loss.last));
        matches!(before.kind, ItemKind::Database | ItemKind::File)
            && has_as_much(before, now)
            && tables.all(|(name, table)| {
                let now = census.items.get(name);
                now.is_some_and(|now| is_nearly_all(now.amount(), table.item.amount()))
            })
    }
}

fn has_as_much(before: &Item, now: &Item) -> bool {
    before.kind == now.kind
        && is_nearly_all(now.amount(), before.amount())
        && is_nearly_all(now.bytes, before.bytes)
        && is_nearly_all(now.readable_files(), before.readable_files())
}

fn has_same_files(before: &Item, now: &Item) -> bool {
    match before.kind {
        ItemKind::Database | ItemKind::Table | ItemKind::Unread => false,
        // Named files, inner archives and the receipts of earlier releases have no fingerprint.
        _ if before.fingerprint.is_empty() => {
            (before.kind, before.count, before.bytes, before.names) == (now.kind, now.count, now.bytes, now.names)
        }
        _ => has_as_much(before, now) && before.fingerprint.is_found_in(now.fingerprint),
    }
}
