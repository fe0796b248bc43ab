//! Decides for which losses retention keeps the last copy: each lost database and named path, and the five newest and
//! three largest other losses, until the user gives it up. The losses of one night share an archive, and count as one.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use veritar_core::{base_name, parent_path};

use super::comparison::Baseline;
use super::loss::{Loss, Sighting};
use crate::census::{joined, stable_file_name, stable_path};

const NEWEST_LOSSES: usize = 5;
const LARGEST_LOSSES: usize = 3;

/// A baseline remembers the accepted losses of this many databases.
const MAX_ACCEPTED_DATABASES: usize = 1 << 15;

impl Baseline {
    /// Ends the protection of the losses whose last archive the user has let expire. A database or a named path is
    /// still reported, because the backups still lack it.
    pub fn give_up(&mut self, is_expired: &dyn Fn(&Sighting) -> bool) {
        for joined in &mut self.joined {
            joined.give_up(is_expired);
        }
        self.superseded.retain(|superseded| !is_expired(&superseded.loss.last));
        self.items.retain(|_, tracked| {
            let is_given_up = tracked.is_lost() && tracked.last.as_ref().is_some_and(is_expired);
            !is_given_up || tracked.is_severe() || tracked.is_still_named()
        });
        for loss in self.losses.iter_mut().filter(|loss| is_expired(&loss.last)) {
            loss.is_protected = false;
        }
    }

    /// Returns the archive that retention gives up if another table or directory is lost.
    pub fn next_to_release(&self) -> Option<&Sighting> {
        displaced(&self.losses, NEWEST_LOSSES - 1).first().map(|loss| &loss.last)
    }

    /// Replaces the list of losses. Returns the largest loss of each archive that the limit has displaced.
    pub(super) fn protect(&mut self, mut losses: Vec<Loss>) -> Vec<Loss> {
        // A protection that has ended does not come back, because its archive is probably gone.
        let ended = self.losses.iter().filter(|earlier| !earlier.is_protected);
        let ended: BTreeSet<_> = ended.map(|earlier| (&earlier.last, earlier.is_always_protected())).collect();
        for (last, was_permanent) in ended {
            for loss in losses.iter_mut().filter(|loss| loss.last == *last) {
                let is_newly_permanent = loss.is_always_protected() && !was_permanent;
                if !is_newly_permanent {
                    loss.is_protected = false;
                }
            }
        }
        let displaced: Vec<Loss> = displaced(&losses, NEWEST_LOSSES).into_iter().cloned().collect();
        for loss in losses.iter_mut().filter(|loss| !loss.is_always_protected()) {
            if displaced.iter().any(|other| other.last == loss.last) {
                loss.is_protected = false;
            }
        }

        let protected: BTreeSet<(&String, &Sighting)> =
            losses.iter().filter(|loss| loss.is_protected).map(|loss| (&loss.name, &loss.last)).collect();
        self.superseded.retain(|superseded| protected.contains(&(&superseded.loss.name, &superseded.loss.last)));
        losses.sort_by_key(|loss| Reverse((loss.is_severe, loss.last.sequence, loss.bytes)));
        self.losses = losses;
        displaced
    }

    /// Remembers that the user has accepted the loss of a database, which was last in the backup `last`.
    pub(super) fn add_accepted_database(&mut self, name: &str, last: &Sighting) {
        self.accepted_databases.insert(name.to_owned(), last.time);
        if self.accepted_databases.len() > MAX_ACCEPTED_DATABASES {
            let oldest = self.accepted_databases.values().min().copied();
            self.accepted_databases.retain(|_, time| Some(*time) != oldest);
        }
    }

    /// Whether the user has accepted the loss of the dump at the path `member`, as the backup of this `time` has it.
    pub fn has_accepted_dump(&self, member: &[u8], time: jiff::Timestamp) -> bool {
        if self.accepted_databases.is_empty() {
            return false;
        }
        let file_name = String::from_utf8_lossy(base_name(member));
        let name = joined(&stable_path(parent_path(member)), &stable_file_name(&file_name));
        self.accepted_databases.get(self.stored_name(&name).as_ref()).is_some_and(|last| time <= *last)
    }
}

/// Returns one loss for each archive that is neither among this many `newest` ones, nor among the largest of the rest.
fn displaced(losses: &[Loss], newest: usize) -> Vec<&Loss> {
    let mut limited: Vec<&Loss> =
        losses.iter().filter(|loss| loss.is_protected && !loss.is_always_protected()).collect();
    limited.sort_by_key(|loss| Reverse((loss.last.sequence, loss.last.time, loss.bytes)));
    limited.dedup_by(|one, other| one.last == other.last);

    let mut older: Vec<&Loss> = limited.into_iter().skip(newest).collect();
    older.sort_by_key(|loss| Reverse(loss.bytes));
    older.into_iter().skip(LARGEST_LOSSES).collect()
}
