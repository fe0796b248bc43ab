//! Follows one item through the backups of a series.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::loss::Sighting;
use super::refills::LargestRefill;
use super::severity::{LossCause, is_substantial};
use crate::census::{Census, Item, ItemKey, ItemKind, LOST_FACTOR, Naming, Rank, Sketch, is_zero};

/// An item is expected once it had data in this many backups in a row.
const MIN_STREAK: u64 = 3;

/// A file that a glob no longer names is expected only if it was named in at least this many backups in a row.
const MIN_NAMED_STREAK: u64 = 2;

/// A directory with fewer files is not reported, unless the user has named it.
const MIN_FILES: u64 = 3;

/// A directory with more files is not taken for an empty mount point.
const MAX_MARKER_FILES: u64 = 2;

/// An item is volatile once it has been emptied and refilled this often.
const VOLATILE_REFILLS: u64 = 2;

/// A warning ends after this time and this many backups.
const WARNING_TIME: SignedDuration = SignedDuration::from_hours(30 * 24);
const WARNING_BACKUPS: u64 = 5;

/// An item of the baseline.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Tracked {
    /// The item in the last backup that had it.
    pub(super) item: Item,
    rank: Rank,
    /// A hash of the last component of its path.
    #[serde(skip_serializing_if = "Option::is_none")]
    name_hash: Option<u32>,
    /// Its count or size in the backup before that, if that was lower.
    #[serde(skip_serializing_if = "Option::is_none")]
    before: Option<u64>,
    /// The number of backups in a row that had it.
    pub(super) streak: u64,
    /// How often it has returned.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) refills: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) largest_refill: Option<LargestRefill>,
    /// Whether it has ever halved in normal use, so that it may also be emptied.
    #[serde(rename = "halved", skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_halved: bool,
    /// The files that are known not to look encrypted. A full backup only records them if there are enough to watch.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) readable: u64,
    /// Whether its files have stayed the same from the backup before that.
    #[serde(rename = "lasting", skip_serializing_if = "std::ops::Not::not")]
    has_lasting_files: bool,
    /// The last backup that had it, unless that is the latest one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) last: Option<Sighting>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) absence: Option<Box<Absence>>,
}

/// The time for which an item has been missing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct Absence {
    /// The time of the first backup without it (RFC 3339).
    #[schemars(with = "String")]
    pub(super) since: Timestamp,
    /// The number of backups without it.
    pub(super) backups: u64,
    /// Whether the item was expected.
    #[serde(rename = "loss")]
    pub(super) is_loss: bool,
    /// Present if the loss of a directory or table is severe.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cause: Option<LossCause>,
    /// Whether the product has removed the item itself, as in an upgrade.
    #[serde(rename = "routine", skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_routine: bool,
    /// Whether the data in `left` has been counted as a refill.
    #[serde(rename = "refilled", skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_refilled: bool,
    /// Whether a small or empty rest is left.
    #[serde(rename = "rest")]
    pub(super) has_rest: bool,
    /// Whether a member that veritar cannot read has taken its place.
    #[serde(rename = "unreadable", skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_unreadable: bool,
    /// Whether the user still names the path.
    #[serde(rename = "named", skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_named: bool,
    /// What the latest backup has of a named directory, if that is more than the marker of a mount point.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) remainder: Option<Item>,
    /// The data that the latest backup has in its place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) left: Option<Item>,
    /// The files in `left` that are known not to look encrypted.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) readable: u64,
    /// A summary of the names in the last data that was in its place.
    #[serde(skip_serializing_if = "Sketch::is_empty")]
    pub(super) last_names: Sketch,
    /// Whether it began with a narrower scope that does not explain it.
    #[serde(rename = "in_scope", skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_in_scope: bool,
}

/// Whether `now` counts as an [`Absence::remainder`].
pub(super) fn is_remainder(now: &Item) -> bool {
    now.naming == Naming::Path && now.kind == ItemKind::Directory && now.amount() > MAX_MARKER_FILES && now.bytes > 0
}

impl Tracked {
    /// Returns an item with this many `readable` files, which only the backups up to `last` are known to have.
    pub(super) fn last_seen_in(last: Sighting, item: Item, key: ItemKey, readable: u64) -> Self {
        let ItemKey { rank, name_hash } = key;
        Self { item, rank, name_hash, streak: 1, readable, last: Some(last), ..Self::default() }
    }

    /// Returns the item, or the data that is in its place.
    pub(super) fn present_item(&self) -> Option<Item> {
        self.absence.as_ref().map_or(Some(self.item), |absence| absence.left)
    }

    pub(super) fn key(&self) -> ItemKey {
        ItemKey { rank: self.rank, name_hash: self.name_hash }
    }

    /// Records that the latest backup, whose `census` is given, has the item.
    pub(super) fn see(&mut self, item: Item, key: ItemKey, census: &Census) {
        let files = self.known_files().after(&item, census);
        if let Some(absence) = self.absence.take() {
            // A cache is refilled with other files. If the same ones return, their disk was not mounted.
            let was_outage = item.kind != ItemKind::Table && self.item.names.resembles(item.names);
            if was_outage {
                (self.refills, self.largest_refill) = (0, None);
            } else if !absence.is_refilled {
                self.refills = self.refills.saturating_add(1);
            }
            // A table that was emptied by mistake and then restored looks like one that was refilled.
            let may_be_restored = item.kind == ItemKind::Table && absence.is_loss && !absence.has_rest;
            self.has_halved |= !was_outage && !may_be_restored && is_substantial(&self.item);
            // An item that was expected stays so.
            self.streak = if absence.is_loss { MIN_STREAK - 1 } else { 0 };
        } else if is_substantial(&self.item) && item.count.is_some() {
            self.has_halved |= item.amount().saturating_mul(2) <= self.item.amount();
        }
        if self.refills > 0 {
            self.add_refill(&item);
        }
        self.has_lasting_files = self.item.fingerprint.is_found_in(item.fingerprint);
        let is_comparable = self.streak > 0 && self.item.count.is_some() == item.count.is_some();
        self.before = Some(self.item.amount()).filter(|before| is_comparable && *before < item.amount());
        let bytes = if census.is_incremental { item.bytes.max(self.item.bytes) } else { item.bytes };
        self.item = Item { bytes, unchanged: 0, ..item };
        self.set_known_files(files);
        (self.rank, self.name_hash) = (key.rank, key.name_hash);
        self.streak = self.streak.saturating_add(1);
        self.last = None;
    }

    /// Returns what is remembered of an emptied item once its loss is accepted, so that it may be emptied again.
    pub(super) fn after_acceptance(&self, previous: &Sighting, now: Timestamp) -> Self {
        let since = self.absence.as_ref().map_or(now, |absence| absence.since);
        let absence = Absence { since, is_named: self.item.naming == Naming::Path, ..Absence::default() };
        let last = self.last.as_ref().unwrap_or(previous).clone();
        Self { has_halved: true, last: Some(last), absence: Some(Box::new(absence)), ..self.clone() }
    }

    /// Returns the item that is left once its loss is accepted.
    pub(super) fn remainder(&self) -> Option<Self> {
        let item = self.absence.as_ref()?.remainder?;
        Some(Self { item, rank: self.rank, name_hash: self.name_hash, streak: 1, ..Self::default() })
    }

    /// Returns the data that is in the place of a lost item, once it would be expected as an item of its own.
    pub(super) fn newcomer(&self, may_be_scrambled: bool) -> Option<Self> {
        let is_watched = self.cause() != Some(LossCause::Scrambled) && !self.is_often_refilled();
        let is_expected = |absence: &Absence| may_be_scrambled || absence.backups >= MIN_STREAK;
        let absence = self.absence.as_deref().filter(|absence| is_watched && is_expected(absence))?;
        let item = absence.left.filter(|left| left.amount() >= MIN_FILES && left.bytes > 0)?;
        Some(Self { item, ..Self::default() })
    }

    /// Returns the data that was in the place of a lost item, if it is scrambled in `now`.
    pub(super) fn scrambled_newcomer(&self, now: &Item) -> Option<Self> {
        let absence = self.absence.as_ref().filter(|_| self.cause() != Some(LossCause::Scrambled))?;
        let newcomer = Self { item: absence.left?, readable: absence.readable, ..Self::default() };
        newcomer.is_scrambled_in(now).then_some(newcomer)
    }

    /// Treats a present item as if enough backups in a row had had it. A database is expected without that.
    pub(super) fn establish(&mut self) {
        if self.absence.is_none() && !self.is_severe() {
            self.streak = self.streak.max(MIN_STREAK);
        }
    }

    /// Continues the record of an item that has moved here, and that was in `streak` backups in a row.
    pub(super) fn continue_streak(&mut self, streak: u64) {
        if self.absence.is_none() {
            self.streak = self.streak.max(streak.saturating_add(1));
        }
    }

    /// Whether `now`, which has the name of this item, can stand for it.
    pub(super) fn is_comparable_with(&self, now: &Item) -> bool {
        match (self.item.kind, now.kind) {
            // Earlier releases record no size for such a member, and neither does a run that skips it.
            (ItemKind::Unread, ItemKind::Unread) => now.unreadable.is_some() || now.bytes > 0,
            (_, ItemKind::Unread) => false,
            // A directory that takes the name of a database does not replace it.
            (ItemKind::Database, kind) => kind == ItemKind::Database,
            _ => true,
        }
    }

    /// Whether too little is left in `now`. The smaller of the last two amounts counts, which ignores a peak.
    pub(super) fn has_collapsed(&self, now: &Item, is_size_known: bool) -> bool {
        // Ciphertext can have the names and the sizes of the files, and an increment does not show all content.
        if self.cause() == Some(LossCause::Scrambled) {
            return !is_size_known || !self.is_half_readable_in(now);
        }
        // Another kind of key can be much smaller.
        if now.is_key {
            return false;
        }
        if self.is_scrambled_in(now) || (self.is_lost() && !self.has_returned(now)) {
            return true;
        }
        if now.kind == ItemKind::Unread && now.bytes == 0 {
            return false;
        }
        // A named directory counts its volatile files only if it has no others.
        if now.naming == Naming::Path && now.is_volatile != self.item.is_volatile {
            return now.is_volatile || now.amount() == 0;
        }
        if now.kind == ItemKind::Directory && now.count.is_none() && !is_size_known {
            return false;
        }
        // The days of a month may be thinned out to one.
        if now.kind == ItemKind::Database || now.period.is_some() || now.count.is_some() != self.item.count.is_some() {
            return now.amount() == 0;
        }
        let has_only_empty_files =
            is_size_known && now.kind != ItemKind::Table && now.bytes == 0 && self.item.bytes > 0;
        let has_little_left = now.amount().saturating_mul(LOST_FACTOR) <= self.before.unwrap_or(self.item.amount());
        has_only_empty_files || has_little_left || self.is_replaced_by_marker(now)
    }

    /// Whether lasting files have given way to at most half as many other ones.
    pub(super) fn is_replaced_by(&self, now: &Item) -> bool {
        let has_halved = now.amount().saturating_mul(2) <= self.item.amount();
        let is_lasting =
            self.has_lasting_files && self.last.is_none() && !self.item.is_volatile && now.period.is_none();
        // Only the files of a Git repository are not counted, and `git gc` replaces them all.
        let is_repacked = self.item.kind == ItemKind::Directory && self.item.count.is_none();
        is_lasting && has_halved && !is_repacked && self.item.fingerprint.is_absent_from(now.fingerprint)
    }

    /// Whether a named directory has other files than before, and at most half as much. An empty mount point often has
    /// a marker, which is more than a tenth of a small directory.
    fn is_replaced_by_marker(&self, now: &Item) -> bool {
        let is_named_directory = now.naming == Naming::Path && now.kind == ItemKind::Directory;
        let has_only_new_files = !now.names.may_be_in(self.item.names);
        let has_halved = now.bytes.saturating_mul(2) < self.item.bytes
            || (has_only_new_files && now.amount().saturating_mul(2) <= self.item.amount());
        is_named_directory && now.amount() <= MAX_MARKER_FILES && has_halved && !self.item.names.may_be_in(now.names)
    }

    /// New uploads also arrive while a volume is not mounted, so some data in the same place is not enough.
    fn has_returned(&self, now: &Item) -> bool {
        let has_half =
            now.count.is_some() != self.item.count.is_some() || now.amount().saturating_mul(2) >= self.item.amount();
        // Otherwise, the marker of an empty mount point would keep the real files from being tracked.
        let was_marker =
            self.item.kind == ItemKind::Directory && self.item.bytes == 0 && self.item.amount() <= MAX_MARKER_FILES;
        has_half && (self.item.names.may_be_in(now.names) || (was_marker && now.bytes > 0))
    }

    pub(super) fn is_volatile(&self) -> bool {
        self.item.is_volatile || self.is_often_refilled()
    }

    pub(super) fn is_often_refilled(&self) -> bool {
        self.refills >= VOLATILE_REFILLS
    }

    /// Returns why the loss of a directory or table is severe, if it is.
    pub(super) fn cause(&self) -> Option<LossCause> {
        self.absence.as_ref().filter(|absence| absence.is_loss)?.cause
    }

    pub(super) fn is_severe(&self) -> bool {
        (self.item.kind == ItemKind::Database && !self.item.is_minor) || self.cause().is_some()
    }

    /// Whether the item should be in the next backup, if the series has had this many `backups`.
    pub(super) fn is_expected(&self, backups: u64, is_watched: bool) -> bool {
        let is_too_small = self.item.kind == ItemKind::Directory && self.item.amount() < MIN_FILES;
        let was_named = self.item.naming == Naming::Path && self.streak >= MIN_NAMED_STREAK;
        let is_ordinary_file = self.item.kind == ItemKind::File && !self.item.is_key;
        let is_data = was_named || !(self.is_volatile() || is_too_small || is_ordinary_file);
        // A directory may be on a disk that is only attached now and then.
        let is_named_directory = self.item.naming == Naming::Path && self.item.kind == ItemKind::Directory;
        // A key cannot be made again, however young it is.
        let is_key = self.item.is_key && is_data;
        self.is_severe()
            || is_watched
            || is_named_directory
            || is_key
            || (self.streak >= MIN_STREAK.min(backups) && is_data)
    }

    /// Whether the item is absent, although the user still names its path.
    pub(super) fn is_still_named(&self) -> bool {
        self.absence.as_ref().is_some_and(|absence| absence.is_named)
    }

    pub(super) fn is_lost(&self) -> bool {
        self.absence.as_ref().is_some_and(|absence| absence.is_loss)
    }

    /// Whether one event explains the absence of both items. An increment can be the last backup of only one of them.
    pub(super) fn is_lost_together_with(&self, other: &Self) -> bool {
        let scrambled_since = |tracked: &Self| {
            let absence = tracked.absence.as_ref().filter(|absence| absence.cause == Some(LossCause::Scrambled));
            absence.map(|absence| absence.since)
        };
        self.last == other.last || scrambled_since(self).is_some_and(|since| scrambled_since(other) == Some(since))
    }

    /// Whether the latest census neither has the item nor proves its absence.
    pub(super) fn is_unconfirmed(&self) -> bool {
        self.last.is_some() && self.absence.is_none()
    }

    /// Whether the item is a directory that still has some files. A lost subdirectory then says more.
    pub(super) fn is_only_thinned(&self) -> bool {
        matches!(self.item.kind, ItemKind::Directory | ItemKind::Archive)
            && self.absence.as_ref().is_some_and(|absence| absence.has_rest)
            && self.cause().is_none()
    }

    /// Whether the item has been absent for so long that no warning is due.
    pub(super) fn is_long_gone(&self, now: Timestamp) -> bool {
        let has_lasted =
            |absence: &Absence| absence.backups >= WARNING_BACKUPS && now.duration_since(absence.since) >= WARNING_TIME;
        !self.is_severe() && !self.is_still_named() && self.absence.as_deref().is_some_and(has_lasted)
    }
}
