//! Updates the baseline of a series with the census of its next backup.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::borrow::Cow;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::acceptance::ItemChoices;
use super::ancestry::Ancestry;
use super::arrivals::Arrivals;
use super::loss::{Loss, Sighting};
use super::moves::{Move, Moves};
use super::returns::SupersededLoss;
use super::scrambled_siblings::ScrambledSiblings;
use super::sealing::{seal_keys, sealed};
use super::severity::{LossCause, is_substantial};
use super::tracked::{Absence, Tracked, is_remainder};
use crate::census::{Census, Item, ItemKey, ItemKind, Naming, ancestors, inside, is_zero};

/// The baseline remembers at most this many items that are not in the latest census, apart from lost databases and
/// named paths. That is more than one census has.
const MAX_ABSENT_ITEMS: usize = 1 << 17;

/// Earlier releases record at most 128 databases and unread members, so a baseline with this many may lack some.
const SAMPLED_DATABASES: usize = 100;

const WRITER_DIGITS: usize = 16;

/// What the backups of a series have contained so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Baseline {
    /// The salt of the hashes that take the place of names, if an archive of the series is encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) salt: Option<String>,
    /// The time of the first backup that was compared (RFC 3339).
    #[schemars(with = "String")]
    pub since: Timestamp,
    /// The number of backups that were compared.
    backups: u64,
    /// The number of those in which the objects of a swarm or a registry were counted.
    #[serde(skip_serializing_if = "is_zero")]
    backups_with_objects: u64,
    latest: Sighting,
    /// The lost items, the most severe first. Those inside a lost item are left out, unless they are databases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<Loss>,
    /// The known items, by their paths.
    pub(crate) items: BTreeMap<String, Tracked>,
    /// Earlier releases have the directories of years and months here.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) periods: BTreeMap<String, Tracked>,
    /// Earlier releases have the tables of a swarm and the repositories of DTR here.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) objects: BTreeMap<String, Tracked>,
    /// If there are many items, this has them as JSON in gzip and base64, and `items` is empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) packed_items: Option<String>,
    /// Earlier releases pack the objects of products separately.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) packed_objects: Option<String>,
    /// The directories to which increments without listings have added files since the latest compared backup.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) arrivals: BTreeMap<String, Arrivals>,
    /// If there are many of those, this has them like `packed_items`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) packed_arrivals: Option<String>,
    /// The losses whose place other data has taken.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) superseded: Vec<SupersededLoss>,
    /// The databases whose loss was accepted, each with the time of its last backup (RFC 3339).
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, String>")]
    pub(super) accepted_databases: BTreeMap<String, Timestamp>,
    /// The latest severe losses that were accepted after a backup had reported them, each with the time of the last
    /// backup that had the item (RFC 3339).
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, String>")]
    pub(super) accepted_later: BTreeMap<String, Timestamp>,
    /// The losses that were accepted since the latest compared backup, each with its start (RFC 3339).
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(with = "Vec<(String, String)>")]
    pub(super) postponed: BTreeSet<(String, Timestamp)>,
    ancestry: Ancestry,
    /// The baselines of joined series, with the items that no later backup has had. They stay separate because their
    /// names can have another salt.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) joined: Vec<Baseline>,
    /// The archives of earlier releases that were read for the comparison, because their receipts have no baseline.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub read_archives: BTreeSet<String>,
    /// Keeps the answer of [`Self::may_lack_databases`] when the items are forgotten.
    #[serde(skip)]
    had_sampled_databases: bool,
}

impl Baseline {
    /// Returns a baseline that has seen all `stored` backups, which are archive names with baselines, newest first.
    /// `whole_series` also has the baselines of other jobs. `load` returns the baseline of an archive with its items,
    /// and is normally called only for the newest one.
    pub fn of_series<'a>(
        stored: &[(&str, &Self)],
        whole_series: impl Iterator<Item = &'a Self>,
        mut load: impl FnMut(&str) -> Option<Self>,
    ) -> Self {
        let mut stored_with_census = stored.iter().filter(|(_, baseline)| !baseline.is_empty());
        let mut combined = stored_with_census.find_map(|(archive, _)| load(archive)).unwrap_or_default();
        for (archive, baseline) in stored_with_census {
            if !combined.has_seen(baseline)
                && let Some(complete) = load(archive)
            {
                combined.join(complete);
            }
        }
        combined.ancestry.retain_writers_of(whole_series.map(|baseline| &baseline.ancestry));
        combined
    }

    /// Adds the baseline of another series. Data is easily left behind when a job moves, so the next backup must have
    /// even those items that are too recent to be expected otherwise.
    pub fn join(&mut self, mut other: Self) {
        for tracked in self.items.values_mut().chain(other.items.values_mut()) {
            tracked.establish();
        }
        self.read_archives.append(&mut other.read_archives);
        self.since = self.since.min(other.since);
        self.ancestry.merge(&std::mem::take(&mut other.ancestry));
        self.losses.extend(other.losses.iter().cloned());
        self.joined.append(&mut other.joined);
        self.joined.push(other);
    }

    /// Returns the latest backup that was compared.
    pub fn latest(&self) -> &Sighting {
        &self.latest
    }

    /// Whether `census` has an item for a named path that this baseline has never seen.
    pub fn lacks_named_items_of(&self, census: &Census) -> bool {
        census.items.iter().any(|(name, item)| item.naming != Naming::None && !self.knows(name))
    }

    /// Whether `census` has the objects of a product, and those of the earlier backups were never counted.
    pub fn lacks_objects_of(&self, census: &Census) -> bool {
        self.backups_with_objects == 0 && !census.objects.is_empty()
    }

    /// Whether an earlier release has left this baseline, and may have recorded only some of the databases.
    pub fn may_lack_databases(&self) -> bool {
        self.had_sampled_databases || self.may_lack_databases_of(&Census::default())
    }

    /// Like [`Self::may_lack_databases`], but also considers the number of databases in the next backup.
    pub fn may_lack_databases_of(&self, census: &Census) -> bool {
        let is_database = |item: &&Item| item.kind == ItemKind::Database;
        let known = self.items.values().map(|tracked| &tracked.item).filter(is_database).count();
        let is_from_earlier_release = self.items.values().all(|tracked| tracked.key().name_hash.is_none());
        is_from_earlier_release && known.max(census.items.values().filter(is_database).count()) >= SAMPLED_DATABASES
    }

    /// Adds the named paths, databases and tables that only another census of the latest backup has.
    pub fn add_missing_items(&mut self, census: &Census) {
        for (name, item) in census.items.iter().chain(&census.objects).filter(|(_, item)| item.amount() > 0) {
            let is_data = matches!(item.kind, ItemKind::Database | ItemKind::Table);
            if (is_data || item.naming != Naming::None) && !self.knows(name) {
                let tracked = self.items.entry(self.stored_name(name).into_owned()).or_default();
                tracked.see(*item, ItemKey::of(name), census);
                tracked.establish();
            }
        }
    }

    /// Adds the lost databases that only a `complete` comparison of the same backups has found.
    pub fn add_missed_losses(&mut self, complete: Self) {
        for (name, tracked) in complete.items {
            let name = self.stored_name(&name).into_owned();
            if tracked.is_lost() && tracked.is_severe() && !self.accepted_databases.contains_key(&name) {
                self.items.entry(name).or_insert(tracked);
            }
        }
    }

    /// Whether no backup was compared yet.
    pub fn is_empty(&self) -> bool {
        self.backups == 0
    }

    /// Whether this baseline has seen the latest backup of `other`. Only then do its losses show which items of that
    /// backup are missing.
    pub fn has_seen(&self, other: &Self) -> bool {
        self.ancestry.includes(&other.ancestry)
    }

    /// Whether an item has the same name in the losses of both baselines. Hashed names depend on the salt.
    pub fn has_same_names_as(&self, other: &Self) -> bool {
        self.salt == other.salt && self.joined.is_empty() && other.joined.is_empty()
    }

    /// Records the job and the host that wrote the latest backup.
    pub(crate) fn set_writer(&mut self, description: &str) {
        // A job that has started a second baseline, because its receipts were unreadable, counts as another writer.
        let digest = blake3::hash(format!("{description} {}", self.since).as_bytes()).to_hex();
        self.ancestry.add(digest.chars().take(WRITER_DIGITS).collect(), self.latest.sequence);
    }

    /// Replaces all names with hashes, now and in later backups.
    pub fn seal(&mut self, salt: &str) {
        for joined in &mut self.joined {
            joined.seal(salt);
        }
        if self.salt.is_none() {
            seal_keys(&mut self.items, salt);
            seal_keys(&mut self.arrivals, salt);
            seal_keys(&mut self.accepted_databases, salt);
            seal_keys(&mut self.accepted_later, salt);
            self.postponed = self.postponed.iter().map(|(name, since)| (sealed(name, salt), *since)).collect();
            for SupersededLoss { loss, .. } in &mut self.superseded {
                loss.name = sealed(&loss.name, salt);
                loss.is_sealed = true;
            }
            self.salt = Some(salt.to_owned());
        }
        self.list_losses();
    }

    /// Gives the sealed losses their names, as far as they are among the `known` ones.
    pub fn reveal<'n>(&mut self, known: impl Iterator<Item = &'n String> + Clone) {
        if !self.losses.iter().any(|loss| loss.is_sealed) {
            return;
        }
        let mut names = BTreeMap::new();
        for salt in self.salts() {
            names.extend(known.clone().map(|name| (sealed(name, salt), name)));
        }
        for loss in self.losses.iter_mut().filter(|loss| loss.is_sealed) {
            if let Some(name) = names.get(&loss.name) {
                loss.name.clone_from(name);
                loss.is_sealed = false;
            }
        }
    }

    /// Keeps only the losses, to save memory. No census can be added afterwards.
    pub fn forget_items(&mut self) {
        self.had_sampled_databases = self.may_lack_databases();
        self.items.clear();
        self.arrivals.clear();
        (self.packed_items, self.packed_objects, self.packed_arrivals) = (None, None, None);
        for joined in &mut self.joined {
            joined.forget_items();
        }
    }

    /// Forgets the items that have been absent since the backup at `since`, if `is_intended` says so.
    pub fn forget_absent_since(&mut self, since: Timestamp, is_intended: impl Fn(&Loss) -> bool) {
        let mut items = std::mem::take(&mut self.items);
        items.retain(|name, tracked| {
            let began_then = tracked.absence.as_ref().is_some_and(|absence| absence.since == since);
            !(began_then && is_intended(&self.loss(name, tracked)))
        });
        self.items = items;
        self.superseded.retain(|SupersededLoss { loss, .. }| loss.since != Some(since) || !is_intended(loss));
        self.list_losses();
    }

    /// Returns the losses that are still reported.
    pub fn reported(&self) -> impl Iterator<Item = &Loss> {
        self.losses.iter().filter(|loss| loss.is_reported)
    }

    pub(super) fn salts(&self) -> impl Iterator<Item = &str> {
        self.joined.iter().chain([self]).filter_map(|baseline| baseline.salt.as_deref())
    }

    fn knows(&self, name: &str) -> bool {
        self.items.contains_key(self.stored_name(name).as_ref())
    }

    pub(super) fn stored_name<'n>(&self, name: &'n str) -> Cow<'n, str> {
        self.salt.as_ref().map_or(Cow::Borrowed(name), |salt| Cow::Owned(sealed(name, salt)))
    }

    /// Compares the census of the next intact backup with the baseline, and updates [`Self::losses`]. Returns the
    /// largest loss of each archive that is no longer protected because of newer ones.
    pub fn add(&mut self, census: &Census, backup: Sighting, choices: &ItemChoices) -> Vec<Loss> {
        debug_assert!(self.packed_items.is_none());
        let census = &*census.with_all_items();
        let choices = &self.take_postponed(choices);
        let is_in_joined = |name: &&String| self.joined.iter().any(|joined| joined.knows(name));
        let taken_over: BTreeSet<&String> = census.items.keys().filter(is_in_joined).collect();
        self.remember_accepted(choices);
        self.add_to_joined(census, &backup, choices);

        let mut stored = Cow::Borrowed(census);
        if self.salt.is_some() {
            stored.to_mut().items =
                census.items.iter().map(|(name, item)| (self.stored_name(name).into_owned(), *item)).collect();
            stored.to_mut().empty = census.empty.iter().map(|name| self.stored_name(name).into_owned()).collect();
            for gaps in stored.to_mut().gaps.values_mut() {
                *gaps = gaps.iter().map(|(place, gap)| (self.stored_name(place).into_owned(), gap.clone())).collect();
            }
        }
        if self.backups == 0 {
            self.since = backup.time;
        }
        let previous = std::mem::replace(&mut self.latest, backup);
        self.forget_recounted(&stored);
        self.keep_remainders(&previous, choices);
        let siblings = ScrambledSiblings::new(self, &stored);
        self.track_scrambled_arrivals(census, &siblings);
        self.find_superseded(&stored, &siblings, &previous, choices);

        self.forget_new_mail(census);
        let renamed = self.find_absences(&stored, &siblings, &previous, choices);
        self.find_replaced_keys(&stored);
        self.end_losses_of_spools(choices);

        let is_size_known = !census.is_incremental;
        for (name, item) in census.items.iter().filter(|(_, item)| item.amount() > 0) {
            let tracked = match self.items.entry(self.stored_name(name).into_owned()) {
                Entry::Occupied(known) if item.kind == ItemKind::Unread && known.get().item.kind != item.kind => {
                    continue;
                }
                entry => entry.or_default(),
            };
            if !tracked.is_lost() || !tracked.has_collapsed(item, is_size_known) {
                // A database that is the whole backup matters, however small it is.
                tracked.see(Item { is_minor: item.is_minor && !name.is_empty(), ..*item }, ItemKey::of(name), census);
                if taken_over.contains(name) {
                    tracked.establish();
                }
            }
        }
        for (new_name, before) in renamed {
            self.follow_move(new_name, before, &stored, &previous, choices);
        }
        self.end_losses_of_spools(choices);
        self.backups = self.backups.saturating_add(1);
        self.backups_with_objects = self.backups_with_objects.saturating_add((!census.objects.is_empty()).into());
        let displaced = self.list_losses();
        self.forget_old_items();
        displaced
    }

    /// Compares the census with the baselines of joined series. This baseline takes over each item that the census has.
    fn add_to_joined(&mut self, census: &Census, backup: &Sighting, choices: &ItemChoices) {
        for joined in &mut self.joined {
            joined.add(census, backup.clone(), choices);
            joined.items.retain(|_, tracked| tracked.is_lost() || tracked.is_unconfirmed());
        }
        self.joined.retain(|joined| !joined.items.is_empty() || !joined.superseded.is_empty());
    }

    /// Forgets the counts that include rows which the census leaves out, because the difference is no loss.
    fn forget_recounted(&mut self, census: &Census) {
        for (name, _) in census.items.iter().filter(|(_, item)| item.is_recounted) {
            if self.items.get(name).is_some_and(|tracked| !tracked.item.is_recounted && !tracked.is_lost()) {
                self.items.remove(name);
            }
        }
    }

    /// In a Maildir, mail moves from `new` to `cur` when it is read. Its files still count for the mailbox.
    fn forget_new_mail(&mut self, census: &Census) {
        for mailbox in census.items.keys().filter_map(|name| name.strip_suffix("cur")) {
            if mailbox.is_empty() || mailbox.ends_with('/') {
                let name = self.stored_name(&format!("{mailbox}new")).into_owned();
                if self.items.get(&name).is_some_and(|new| !new.is_lost() && new.item.naming != Naming::Path) {
                    self.items.remove(&name);
                }
            }
        }
    }

    /// Accepting a loss does not give up the files that were still there, even if they vanish in the same night.
    fn keep_remainders(&mut self, previous: &Sighting, choices: &ItemChoices) {
        let mut items = std::mem::take(&mut self.items);
        for (name, tracked) in &mut items {
            if let Some(remainder) = tracked.remainder()
                && self.is_accepted(name, tracked, previous, choices)
            {
                *tracked = remainder;
            }
        }
        self.items = items;
    }

    /// Returns the items that have moved, each with its new name.
    fn find_absences(
        &mut self,
        census: &Census,
        siblings: &ScrambledSiblings,
        previous: &Sighting,
        choices: &ItemChoices,
    ) -> Vec<(String, Tracked)> {
        // In a backup of logs, nothing is volatile.
        let is_all_volatile =
            self.items.values().all(|tracked| tracked.item.is_volatile || tracked.item.naming != Naming::None);
        // Most backups lack nothing, and need no search.
        let mut moves = None;
        let new_moves = || Moves::new(&self.items, census, self.backups == 1);
        let (mut changed, mut accepted_databases, mut renamed) = (Vec::new(), Vec::new(), Vec::new());
        for (name, tracked) in &self.items {
            let now = census.items.get(name).filter(|now| tracked.is_comparable_with(now));
            let is_replaced = siblings.may_have_replaced(name, tracked.readable, now);
            if !is_replaced && now.is_some_and(|now| !tracked.has_collapsed(now, !census.is_incremental)) {
                continue;
            }
            let is_absent = now.is_some() || census.proves_absence(name, &tracked.item, tracked.key());
            // If the user still names the path, its data is expected there.
            let is_named = census.items.get(name).is_some_and(|now| now.naming == Naming::Path);
            let is_new_absence = is_absent && tracked.absence.is_none();
            let cause = if is_new_absence { tracked.cause_of_loss(name, now, census) } else { None };
            let is_scrambled = cause == Some(LossCause::Scrambled);
            let may_have_moved = is_new_absence && !is_scrambled && (!is_named || name.is_empty());
            let moved = if may_have_moved { moves.get_or_insert_with(new_moves).find(name, tracked) } else { None };
            // The parent counts the ciphertext, and has never counted what only increments without listings had.
            let moved = moved.filter(|_| !is_replaced || moves.as_ref().is_none_or(|moves| !moves.has_moved_up(name)));
            let is_accepted = self.is_accepted(name, tracked, previous, choices)
                || now.is_some_and(|now| self.is_thinned_by_accepted(name, &tracked.item, now, previous, choices));
            if is_accepted && tracked.item.kind == ItemKind::Database {
                accepted_databases.push((name.clone(), tracked.last.as_ref().unwrap_or(previous).clone()));
            }
            let is_rotated = is_new_absence && !is_scrambled && census.has_rotated_away(name, &tracked.item);
            let is_unwatched =
                !is_absent && !tracked.is_lost() && census.has_left_out(name, &tracked.item, tracked.key());
            if moved == Some(Move::Certain) && !tracked.is_volatile() {
                let new_name = moves.as_ref().and_then(|moves| moves.new_name(name));
                renamed.extend(new_name.map(|new_name| (new_name.to_owned(), tracked.clone())));
            }
            if is_accepted && is_substantial(&tracked.item) && census.has_emptied(name) {
                changed.push((name.clone(), Some(tracked.after_acceptance(previous, self.latest.time))));
                continue;
            }
            if moved == Some(Move::Certain) || is_accepted || is_rotated || is_unwatched {
                changed.push((name.clone(), None));
                continue;
            }

            let mut tracked = tracked.clone();
            tracked.last.get_or_insert_with(|| previous.clone());
            if is_absent || tracked.absence.is_some() {
                let is_watched = (is_all_volatile && tracked.item.naming == Naming::None)
                    || is_named
                    || self.is_named_in(name, &choices.watched);
                let backups = if tracked.item.object.is_some() { self.backups_with_objects } else { self.backups };
                let is_loss = is_scrambled || is_replaced || tracked.is_expected(backups, is_watched);
                let was_empty = tracked.absence.as_ref().is_some_and(|absence| absence.left.is_none());
                let known_files = tracked.known_files();
                let new_absence =
                    || Box::new(Absence { since: self.latest.time, is_loss, cause, ..Absence::default() });
                let absence = tracked.absence.get_or_insert_with(new_absence);
                absence.backups = absence.backups.saturating_add(1);
                let can_be_hollow = |now: &Item| now.kind != ItemKind::Directory && now.object.is_none();
                absence.has_rest = now.is_some_and(|now| now.amount() > 0 || can_be_hollow(now) || name.is_empty());
                // A path that was left out for a while is expected again once it is named again.
                absence.is_loss |= is_named && !absence.is_named && tracked.item.naming == Naming::Path;
                absence.is_named = is_named;
                absence.remainder = now.copied().filter(is_remainder);
                absence.set_left(now.filter(|now| now.amount() > 0), known_files, census);
                absence.is_unreadable = census.is_unreadable(name) || (absence.is_unreadable && !is_absent);
                tracked.item.is_minor |= moved == Some(Move::Possible);
                tracked.follow_refills(was_empty);
            } else if census.is_incremental {
                // The item is unchanged.
                tracked.streak = tracked.streak.saturating_add(1);
            }
            changed.push((name.clone(), Some(tracked)));
        }
        for (name, last) in accepted_databases {
            self.add_accepted_database(&name, &last);
        }
        for (name, tracked) in changed {
            match tracked {
                Some(tracked) => self.items.insert(name, tracked),
                None => self.items.remove(&name),
            };
        }
        renamed
    }

    /// Whether the directory `name` has shrunk only because it has lost subdirectories, and those losses are accepted.
    fn is_thinned_by_accepted(
        &self,
        name: &str,
        before: &Item,
        now: &Item,
        previous: &Sighting,
        choices: &ItemChoices,
    ) -> bool {
        let mut accepted_files: u64 = 0;
        for (inner, tracked) in inside(&self.items, name) {
            let is_accepted = |path: &str| self.is_accepted(path, tracked, previous, choices);
            if tracked.item.kind == ItemKind::Directory && is_accepted(inner) && !ancestors(inner).any(is_accepted) {
                accepted_files = accepted_files.saturating_add(tracked.item.amount());
            }
        }
        let Some(other_files) = before.amount().checked_sub(accepted_files) else { return false };
        let has_content = now.bytes > 0 || other_files == 0;
        accepted_files > 0 && has_content && now.amount().saturating_mul(2) >= other_files
    }

    /// Updates [`Self::losses`], and returns those that were [displaced](Self::protect).
    pub(super) fn list_losses(&mut self) -> Vec<Loss> {
        let mut losses: Vec<Loss> = self.superseded.iter().map(|superseded| superseded.loss.clone()).collect();
        for (name, tracked) in self.items.iter().filter(|(_, tracked)| tracked.is_lost()) {
            let covers = |parent: &Tracked| {
                let is_as_protected = parent.is_severe() || !(tracked.is_severe() || tracked.is_still_named());
                parent.is_lost() && parent.is_lost_together_with(tracked) && is_as_protected
            };
            let is_covered = ancestors(name)
                .filter_map(|parent| self.items.get(parent))
                .any(|parent| covers(parent) && !parent.is_only_thinned());
            let is_explained = tracked.is_only_thinned()
                && inside(&self.items, name).any(|(_, inner)| {
                    inner.is_lost() && inner.last == tracked.last && inner.item.kind == ItemKind::Directory
                });
            if !is_covered && !is_explained {
                // A lost subdirectory stands for the named path that it has emptied.
                let mut around = ancestors(name).filter_map(|parent| self.items.get(parent));
                let is_named =
                    tracked.is_still_named() || around.any(|parent| parent.is_lost() && parent.is_still_named());
                losses.push(Loss { is_named, ..self.loss(name, tracked) });
            }
        }

        let mut known: BTreeSet<_> = losses.iter().map(|loss| (loss.name.clone(), loss.last.clone())).collect();
        for loss in self.joined.iter().flat_map(|joined| &joined.losses) {
            // A clone and its original both know the losses from before the cloning.
            if known.insert((loss.name.clone(), loss.last.clone())) {
                losses.push(loss.clone());
            }
        }

        self.protect(losses)
    }

    pub(super) fn loss(&self, name: &str, tracked: &Tracked) -> Loss {
        Loss {
            name: name.to_owned(),
            is_sealed: self.salt.is_some(),
            kind: tracked.item.kind,
            object: tracked.item.object,
            is_severe: tracked.is_severe(),
            cause: tracked.cause(),
            is_accepted: tracked.absence.as_ref().is_some_and(|absence| absence.is_routine),
            count: tracked.item.count,
            bytes: tracked.item.bytes,
            has_rest: tracked.absence.as_ref().is_some_and(|absence| absence.has_rest),
            is_unreadable: tracked.absence.as_ref().is_some_and(|absence| absence.is_unreadable),
            earlier_copy: None,
            backups: tracked.streak,
            last: tracked.last.clone().unwrap_or_default(),
            since: tracked.absence.as_ref().map(|absence| absence.since),
            is_named: tracked.is_still_named(),
            is_in_scope: tracked.absence.as_ref().is_some_and(|absence| absence.is_in_scope),
            is_reported: !tracked.is_long_gone(self.latest.time),
            is_protected: true,
        }
    }

    fn forget_old_items(&mut self) {
        let protected: BTreeSet<&String> =
            self.losses.iter().filter(|loss| loss.is_protected).map(|loss| &loss.name).collect();
        self.items.retain(|name, tracked| !tracked.is_long_gone(self.latest.time) || protected.contains(name));

        let may_go = |(_, tracked): &(&String, &Tracked)| {
            !((tracked.is_severe() || tracked.is_still_named()) && tracked.is_lost())
        };
        let importance = |(name, tracked): (&String, &Tracked)| {
            Some((protected.contains(name), tracked.is_severe(), tracked.last.as_ref()?.sequence, name.clone()))
        };
        let mut absent: Vec<_> = self.items.iter().filter(may_go).filter_map(importance).collect();
        absent.sort_unstable();
        for (.., name) in absent.iter().rev().skip(MAX_ABSENT_ITEMS) {
            self.items.remove(name);
        }
    }
}
