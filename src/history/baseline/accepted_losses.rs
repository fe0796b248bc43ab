//! Matches the user's acceptances with the items of a baseline, whose names may be hashed.

use jiff::Timestamp;

use super::acceptance::{AcceptedLoss, ItemChoices};
use super::comparison::Baseline;
use super::loss::{Loss, Sighting};
use super::sealing::sealed;
use super::tracked::Tracked;
use crate::census::{ItemKind, ancestors};

/// Each receipt of a series repeats this many of the losses that were accepted later.
const MAX_ACCEPTED_LATER: usize = 256;

impl Baseline {
    /// Remembers which severe losses of the latest backup the next one accepts.
    pub(super) fn remember_accepted(&mut self, choices: &ItemChoices) {
        let accepted = self.losses.iter().filter(|loss| loss.is_severe && self.is_covered(loss, choices));
        let accepted: Vec<_> = accepted.map(|loss| (loss.name.clone(), loss.last.time)).collect();
        if accepted.is_empty() {
            return;
        }
        let mut earlier: Vec<_> = std::mem::take(&mut self.accepted_later).into_iter().collect();
        earlier.sort_by_key(|(_, last)| *last);
        let excess = (earlier.len() + accepted.len()).saturating_sub(MAX_ACCEPTED_LATER);
        self.accepted_later = earlier.into_iter().chain(accepted).skip(excess).collect();
    }

    /// Whether this backup or one before it has accepted a `loss` that an earlier backup reported.
    pub fn has_accepted(&self, loss: &Loss) -> bool {
        let name = if loss.is_sealed { loss.name.as_str().into() } else { self.stored_name(&loss.name) };
        self.accepted_later.get(name.as_ref()) == Some(&loss.last.time)
    }

    /// Applies the `choices` of a backup that is not compared, such as an increment without listings. The next
    /// comparison completes that, because only a census shows what has become of the items.
    pub(crate) fn postpone_accepted(&mut self, choices: &ItemChoices) {
        self.remember_accepted(choices);
        let accepted = self.losses.iter().filter(|loss| self.is_covered(loss, choices));
        let accepted: Vec<_> = accepted.map(|loss| (loss.name.clone(), loss.began())).collect();
        self.postponed.extend(accepted);
        self.hide_losses(&self.postponed_acceptances());
    }

    /// Returns `choices` together with the postponed acceptances, and forgets those.
    pub(super) fn take_postponed(&mut self, choices: &ItemChoices) -> ItemChoices {
        let mut choices = choices.clone();
        choices.accepted.extend(self.postponed_acceptances());
        self.postponed.clear();
        choices
    }

    fn postponed_acceptances(&self) -> Vec<AcceptedLoss> {
        let acceptance = |(name, since): &(String, Timestamp)| {
            AcceptedLoss::exact(if name.is_empty() { "." } else { name }, *since, "")
        };
        self.postponed.iter().map(acceptance).collect()
    }

    /// Removes the `accepted` items from the list of losses, as the next backup will.
    pub fn hide_losses(&mut self, accepted: &[AcceptedLoss]) {
        let mut losses = std::mem::take(&mut self.losses);
        let is_accepted = |loss: &mut Loss| accepted.iter().any(|accepted| self.covers(accepted, loss));
        let hidden: Vec<Loss> = losses.extract_if(.., is_accepted).collect();
        for loss in hidden.iter().filter(|loss| loss.kind == ItemKind::Database) {
            self.add_accepted_database(&loss.name, &loss.last);
        }
        self.losses = losses;
    }

    /// Marks the losses that the job's settings accept. Their last copies stay protected.
    pub(crate) fn mark_accepted(&mut self, silenced: &[AcceptedLoss]) {
        let mut losses = std::mem::take(&mut self.losses);
        for loss in &mut losses {
            if silenced.iter().any(|accepted| self.covers(accepted, loss)) {
                loss.is_accepted = true;
                self.items.entry(loss.name.clone()).and_modify(|tracked| tracked.has_halved = true);
            }
        }
        self.losses = losses;
    }

    /// Marks those losses that the latest backup is the first to show, and that `is_routine` selects. They stay marked.
    pub(crate) fn mark_routine(&mut self, is_routine: impl Fn(&Loss) -> bool) {
        let now = self.latest().time;
        for loss in self.losses.iter_mut().filter(|loss| loss.since == Some(now) && is_routine(loss)) {
            loss.is_accepted = true;
            if let Some(absence) = self.items.get_mut(&loss.name).and_then(|tracked| tracked.absence.as_mut()) {
                absence.is_routine = true;
            }
        }
    }

    /// Whether an acceptance covers one of the losses of this baseline.
    pub fn covers(&self, accepted: &AcceptedLoss, loss: &Loss) -> bool {
        // An audit reveals the name of a loss for which `backup` and `status` have printed the sealed one.
        let has_sealed_name = || self.salts().any(|salt| self.applies_to(accepted, &sealed(&loss.name, salt)));
        (self.applies_to(accepted, &loss.name) || (!loss.is_sealed && has_sealed_name()))
            && accepted.covers_period(loss.last.time, loss.began())
    }

    /// Whether any of the accepted `choices` covers one of the losses of this baseline.
    pub fn is_covered(&self, loss: &Loss, choices: &ItemChoices) -> bool {
        choices.accepted.iter().any(|accepted| self.covers(accepted, loss))
    }

    fn applies_to(&self, accepted: &AcceptedLoss, name: &str) -> bool {
        accepted.is_for_all_items() || self.is_named_by(name, &accepted.item)
    }

    /// Whether one of `choices` names the item or one of its parents, in plain or in sealed form.
    pub fn is_named_in(&self, name: &str, choices: &[String]) -> bool {
        choices.iter().any(|choice| self.is_named_by(name, choice))
    }

    fn is_named_by(&self, name: &str, choice: &str) -> bool {
        let path = if choice == "." { "" } else { choice.trim_start_matches("./").trim_matches('/') };
        let is_within = |parent: &str| ancestors(name).chain([name]).any(|path| path == parent);
        !choice.is_empty() && (is_within(path) || self.salts().any(|salt| is_within(&sealed(path, salt))))
    }

    /// Whether the user has accepted that an item is not in the latest backup. `previous` is the backup before that.
    pub(super) fn is_accepted(
        &self,
        name: &str,
        tracked: &Tracked,
        previous: &Sighting,
        choices: &ItemChoices,
    ) -> bool {
        let last_seen = tracked.last.as_ref().unwrap_or(previous).time;
        let since = tracked.absence.as_ref().map_or(self.latest().time, |absence| absence.since);
        let covers =
            |accepted: &AcceptedLoss| self.applies_to(accepted, name) && accepted.covers_period(last_seen, since);
        choices.accepted.iter().any(covers)
    }
}
