//! Remembers the readable files that increments without listings have brought since the last full backup.
//!
//! Such an increment does not say which files are gone, so it proves no loss. But if the next full backup has scrambled
//! files in the place of these *arrivals*, the increments have the only readable copy. Arrivals serve no other purpose:
//! an increment may have a layout of its own, as binary logs do, so their absence means nothing.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::comparison::Baseline;
use super::loss::{Loss, Sighting};
use super::readable::is_watched;
use super::returns::SupersededLoss;
use super::scrambled_siblings::ScrambledSiblings;
use super::severity::LossCause;
use super::tracked::Tracked;
use crate::census::{Census, Item, ItemKey, Sketch, ancestors, is_zero};

/// A baseline has the arrivals of at most this many directories. Further ones only count for their parents.
const MAX_DIRECTORIES: usize = 1 << 16;

/// A directory remembers this many hashes of names. It then only counts files with lower ones as new.
const MAX_NAME_HASHES: usize = 32;

/// An alarm needs scrambled files in the place of at least one in this many readable ones.
const ALARM_FACTOR: u64 = 4;

/// A directory with the files that increments without listings have added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct Arrivals {
    /// The directory, with a low estimate of its files.
    item: Item,
    /// A hash of the last component of its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    name_hash: Option<u32>,
    /// The readable files that were known before the increments.
    #[serde(skip_serializing_if = "is_zero")]
    known: u64,
    /// The files in the increments that look encrypted.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) scrambled: u64,
    /// Some hashes of the names that were counted.
    name_hashes: BTreeSet<u16>,
    /// The last backup that has added files before many were scrambled.
    last: Sighting,
}

impl Arrivals {
    /// Starts with what the `latest` compared backup had under the name of `tracked`.
    fn new(tracked: Option<&Tracked>, key: ItemKey, latest: &Sighting) -> Self {
        let files = tracked.map(Tracked::known_files).unwrap_or_default();
        let present = tracked.and_then(Tracked::present_item).unwrap_or_default();
        let count = Some(files.readable.saturating_add(files.scrambled));
        Self {
            item: Item { count, scrambled: files.scrambled, ..present },
            name_hash: key.name_hash,
            known: files.readable,
            scrambled: 0,
            name_hashes: present.names.hashes().collect(),
            last: latest.clone(),
        }
    }

    /// Adds what `increment` has of the directory. `readable` of these `changes` do not look encrypted.
    fn add(&mut self, changes: &Item, readable: u64, increment: &Sighting) {
        // A job that encrypts its own files also brings readable ones, and deletes them later.
        let surplus = readable.saturating_sub(changes.scrambled);
        let at_least = surplus.saturating_sub(self.item.readable_files());
        let new_files = self.count_new(surplus, changes.names).max(at_least);
        self.scrambled = self.scrambled.saturating_add(changes.scrambled);
        if new_files == 0 {
            return;
        }

        let average_bytes = changes.bytes.checked_div(changes.amount()).unwrap_or_default();
        let bytes = average_bytes.saturating_mul(new_files);
        self.item.add(&Item { count: Some(new_files), bytes, scrambled: 0, ..*changes });
        if self.scrambled.saturating_mul(ALARM_FACTOR) < self.item.readable_files() {
            self.last.clone_from(increment);
        }
    }

    /// Estimates from their `names` how many of these `files` were not counted before.
    fn count_new(&mut self, files: u64, names: Sketch) -> u64 {
        let (mut sampled, mut new) = (0, 0);
        for hash in names.hashes().filter(|_| files > 0) {
            let is_unknown = self.name_hashes.insert(hash);
            let is_dropped = self.name_hashes.len() > MAX_NAME_HASHES && self.name_hashes.pop_last() == Some(hash);
            sampled += 1;
            new += u64::from(is_unknown && !is_dropped);
        }
        files.saturating_mul(new).checked_div(sampled).unwrap_or_default()
    }

    fn is_empty(&self) -> bool {
        self.item.readable_files() == self.known && self.scrambled == 0
    }

    pub(super) fn readable(&self) -> u64 {
        // The estimate is too high if files come and go, so it must not let the usual encrypted files raise an alarm.
        self.item.readable_files().saturating_sub(self.item.scrambled).max(self.known)
    }

    /// Returns the directory as it was after the increments, if it is scrambled in `now`.
    fn scrambled_in(&self, now: &Item, key: ItemKey) -> Option<Tracked> {
        let Item { count, bytes, scrambled, names, fingerprint, .. } = self.item;
        let item = Item { count, bytes, scrambled, names, fingerprint, ..*now };
        let tracked = Tracked::last_seen_in(self.last.clone(), item, key, self.readable());
        tracked.is_scrambled_in(now).then_some(tracked)
    }
}

impl Baseline {
    /// Adds the `census` of an increment that does not list its unchanged files. The losses stay as they are.
    pub fn add_changes(&mut self, census: &Census, increment: &Sighting) {
        debug_assert!(self.packed_items.is_none());
        if self.is_empty() || !census.counts_scrambled {
            return;
        }
        for (name, changes) in census.with_all_items().items.iter().filter(|(_, item)| is_watched(item)) {
            let key = ItemKey::of(name);
            let name = self.stored_name(name).into_owned();
            let known = self.arrivals.remove(&name);
            let mut arrivals = known.unwrap_or_else(|| Arrivals::new(self.items.get(&name), key, self.latest()));
            arrivals.add(changes, census.archived_readable_files(changes), increment);
            if !arrivals.is_empty() && self.arrivals.len() < MAX_DIRECTORIES {
                self.arrivals.insert(name, arrivals);
            }
        }
    }

    /// Ends the arrivals. Those that may be scrambled in `census` become items, whose loss the comparison then finds.
    pub(super) fn track_scrambled_arrivals(&mut self, census: &Census, siblings: &ScrambledSiblings) {
        let arrivals = std::mem::take(&mut self.arrivals);
        if arrivals.is_empty() {
            return;
        }
        let watched = census.items.iter().filter(|(_, item)| is_watched(item) && item.amount() > 0);
        let present: BTreeMap<String, (ItemKey, &Item)> =
            watched.map(|(name, item)| (self.stored_name(name).into_owned(), (ItemKey::of(name), item))).collect();
        // A directory that is gone may have been renamed, which the names of its files then show.
        let mut gone_by_hash = BTreeMap::new();
        for (_, gone) in arrivals.iter().filter(|(name, _)| !present.contains_key(*name)) {
            gone_by_hash.extend(gone.item.names.hashes().map(|hash| (hash, gone)));
        }
        for (name, earlier) in &arrivals {
            let now = present.get(name).map(|(_, now)| *now);
            let is_scrambled = present.get(name).is_some_and(|(key, now)| earlier.scrambled_in(now, *key).is_some());
            if !is_scrambled && siblings.may_have_replaced(name, earlier.readable(), now) {
                self.track_replaced(name, earlier);
            }
        }

        let mut superseded = BTreeSet::new();
        for (name, (key, now)) in present {
            let mut gone = now.names.hashes().filter_map(|hash| gone_by_hash.get(&hash).copied());
            let renamed = gone.find(|gone| gone.item.names.resembles(now.names) && !self.items.contains_key(&name));
            let mut earlier = arrivals.get(&name).into_iter().chain(renamed);
            let Some(before) = earlier.find_map(|arrivals| arrivals.scrambled_in(now, key)) else { continue };
            match self.items.get(&name) {
                // The name still stands for an earlier loss, whose last copy must stay protected.
                Some(lost) if lost.is_lost() => {
                    let is_noticed = lost.cause() == Some(LossCause::Scrambled)
                        || lost.scrambled_newcomer(now).is_some()
                        || ancestors(&name).any(|parent| superseded.contains(parent));
                    if !is_noticed {
                        self.add_scrambled_newcomer(&name, &before);
                    }
                    superseded.insert(name);
                }
                Some(known) if known.absence.is_none() && known.is_scrambled_in(now) => {}
                _ => _ = self.items.insert(name, before),
            }
        }
    }

    fn track_replaced(&mut self, name: &str, gone: &Arrivals) {
        let key = ItemKey { name_hash: gone.name_hash, ..ItemKey::of(name) };
        let before = Tracked::last_seen_in(gone.last.clone(), gone.item, key, gone.readable());
        if self.items.get(name).is_some_and(Tracked::is_lost) {
            let loss = Loss { since: Some(self.latest().time), is_reported: false, ..self.loss(name, &before) };
            self.superseded.push(SupersededLoss { loss, item: before.item });
        } else {
            self.items.insert(name.to_owned(), before);
        }
    }

    fn add_scrambled_newcomer(&mut self, name: &str, before: &Tracked) {
        let (cause, since) = (Some(LossCause::Scrambled), Some(self.latest().time));
        let loss = Loss { cause, since, is_severe: true, has_rest: true, ..self.loss(name, before) };
        self.superseded.push(SupersededLoss { loss, item: before.item });
    }
}
