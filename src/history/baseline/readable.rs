//! Counts the files of a directory that do not look encrypted, so that ransomware shows as a fall of that count.
//!
//! A full backup gives the exact count. An increment with listings names all files, but only has the content of those
//! that have changed, so it can only add to the count. [`super::arrivals`] handles the increments without listings.

use super::acceptance::ItemChoices;
use super::comparison::Baseline;
use super::loss::Sighting;
use super::severity::{LossCause, MIN_FILES};
use super::tracked::{Absence, Tracked};
use crate::census::{Census, Item, ItemKind};

/// Whether `item` is watched for ransomware.
pub(super) fn is_watched(item: &Item) -> bool {
    matches!(item.kind, ItemKind::Directory | ItemKind::Archive) && !item.is_volatile
}

/// Returns the readable files of an item in a full backup if there are enough for a comparison, and otherwise 0.
fn in_full_backup(item: &Item) -> u64 {
    Some(item.readable_files()).filter(|files| is_watched(item) && *files >= MIN_FILES).unwrap_or_default()
}

/// What is known about the files of a directory after one backup.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct KnownFiles {
    pub(super) all: u64,
    pub(super) readable: u64,
    pub(super) scrambled: u64,
}

impl KnownFiles {
    fn of(item: &Item, readable: u64) -> Self {
        Self { all: item.count.unwrap_or_default(), readable, scrambled: item.scrambled }
    }

    /// Returns what is known after the backup with this `census`, in which the directory is `now`.
    pub(super) fn after(self, now: &Item, census: &Census) -> Self {
        if !census.counts_scrambled || !is_watched(now) {
            return Self::of(now, 0);
        }
        if !census.is_incremental {
            return Self::of(now, in_full_backup(now));
        }
        let all = now.count.unwrap_or_default();
        let archived = census.archived_readable_files(now);
        let new_readable = all.saturating_sub(self.all).saturating_sub(now.scrambled).min(archived);

        // Scrambled files in a known directory are not added, because ransomware may need several nights.
        let scrambled = if self.all == 0 { now.scrambled } else { self.scrambled };
        let scrambled = scrambled.min(all - archived);
        Self { all, readable: self.readable.saturating_add(new_readable).clamp(archived, all - scrambled), scrambled }
    }
}

impl Absence {
    /// Returns what is known about the files in the place of the absent item.
    fn known_files(&self) -> KnownFiles {
        self.left.map(|left| KnownFiles::of(&left, self.readable)).unwrap_or_default()
    }

    /// Records the data that `census` has in the place of the item. `earlier` is what the previous backup had there.
    pub(super) fn set_left(&mut self, left: Option<&Item>, earlier: KnownFiles, census: &Census) {
        let files = left.map(|left| earlier.after(left, census)).unwrap_or_default();
        self.left = left.map(|left| Item { scrambled: files.scrambled, unchanged: 0, ..*left });
        self.readable = files.readable;
    }
}

impl Tracked {
    /// Returns what is known about the files that are under the name of this item.
    pub(super) fn known_files(&self) -> KnownFiles {
        self.absence.as_ref().map_or(KnownFiles::of(&self.item, self.readable), |absence| absence.known_files())
    }

    pub(super) fn set_known_files(&mut self, files: KnownFiles) {
        (self.readable, self.item.scrambled) = (files.readable, files.scrambled);
    }
}

impl Baseline {
    /// Continues the record of an item that has moved to `new_name`, where the latest `census` has just been seen.
    pub(super) fn follow_move(
        &mut self,
        new_name: String,
        before: Tracked,
        census: &Census,
        previous: &Sighting,
        choices: &ItemChoices,
    ) {
        let is_accepted = self.is_accepted(&new_name, &before, previous, choices);
        let since = self.latest().time;
        let (Some(now), Some(tracked)) = (census.items.get(&new_name), self.items.get_mut(&new_name)) else { return };
        let is_new_place = tracked.absence.is_none() && tracked.streak == 1;
        tracked.continue_streak(before.streak);
        if !is_new_place {
            return;
        }

        // Encrypted files can have the same names and sizes, which is all that shows a move.
        if before.is_scrambled_in(now) && !is_accepted {
            let cause = Some(LossCause::Scrambled);
            let absence = Absence { since, backups: 1, is_loss: true, cause, has_rest: true, ..Absence::default() };
            let last = before.last.unwrap_or_else(|| previous.clone());
            *tracked = Tracked::last_seen_in(last, before.item, tracked.key(), before.readable);
            tracked.absence = Some(Box::new(absence));
        } else if census.is_incremental && now.unchanged > 0 {
            // An increment only lists the files of a renamed directory.
            let moved = before.known_files();
            tracked.set_known_files(KnownFiles { all: now.unchanged, ..moved }.after(now, census));
        }
    }
}
