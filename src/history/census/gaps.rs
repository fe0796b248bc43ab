//! Describes the items that a census leaves out, so that an unrecorded item is not taken for a lost one.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{SkippedCheck, base_name_str, counted_as};

use super::items::{Census, Item, ItemKind, LOST_FACTOR, Rank};
use super::paths::{inside, with_parents};
use super::sketch::long_hash;

/// The items that share one limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ItemClass {
    Tables,
    Directories,
    Unread,
    Databases,
    Periods,
    Named,
}

impl ItemClass {
    pub(super) fn of(item: &Item) -> Self {
        match item.kind {
            _ if item.period.is_some() => Self::Periods,
            ItemKind::Directory | ItemKind::Archive | ItemKind::File => Self::Directories,
            ItemKind::Database => Self::Databases,
            ItemKind::Unread => Self::Unread,
            ItemKind::Table => Self::Tables,
        }
    }

    /// Returns the number of such items that a census records. Each takes about 600 bytes during a comparison.
    pub(super) fn limit(self) -> usize {
        match self {
            Self::Tables => 65_536,
            Self::Directories | Self::Databases | Self::Named => 16_384,
            Self::Unread | Self::Periods => 4_096,
        }
    }
}

/// The items that were left out in one directory or database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Gap {
    pub(super) names: GapNames,
    /// The number of those that the user is warned about.
    pub(super) unwatched: u64,
    /// None of them has more files or rows.
    max_count: u64,
    /// None of them is larger.
    max_bytes: u64,
}

/// The names in a gap.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum GapNames {
    /// Everything inside only counts for the totals.
    All,
    /// The hashes of the names, in base64.
    Hashed(#[schemars(with = "String")] NameHashes),
    /// Neither the names nor the sizes are known.
    #[default]
    Unknown,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct NameHashes(pub(super) BTreeSet<u32>);

/// The values by which an item is looked up in a census, even if its name is sealed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ItemKey {
    pub(crate) rank: Rank,
    /// The baselines of earlier releases lack it.
    pub(crate) name_hash: Option<u32>,
}

impl ItemKey {
    pub(crate) fn of(name: &str) -> Self {
        Self { rank: Rank::of(name), name_hash: Some(name_hash(name)) }
    }
}

/// Hashes the last component of a path.
pub(super) fn name_hash(path: &str) -> u32 {
    (long_hash(0, base_name_str(path).as_bytes()) >> u32::BITS) as u32
}

impl Gap {
    pub(super) fn with_names(names: GapNames) -> Self {
        Self { names, ..Self::default() }
    }

    /// Returns a gap about which nothing is known, and about which the user is warned.
    pub(super) fn unknown() -> Self {
        Self { unwatched: 1, ..Self::with_names(GapNames::Unknown) }
    }

    /// Whether `child`, which lies directly in the place of the gap, is known to be left out.
    pub(super) fn has(&self, child: &str) -> bool {
        match &self.names {
            GapNames::All => true,
            GapNames::Hashed(hashes) => hashes.0.contains(&name_hash(child)),
            GapNames::Unknown => false,
        }
    }

    /// Takes in an item that was recorded so far.
    pub(super) fn include(&mut self, item: &Item) {
        self.max_count = self.max_count.max(item.count.unwrap_or_default());
        self.max_bytes = self.max_bytes.max(item.bytes);
    }

    /// Takes in further content of an item that was left out.
    pub(super) fn grow(&mut self, content: &Item) {
        self.max_count = self.max_count.saturating_add(content.count.unwrap_or_default());
        self.max_bytes = self.max_bytes.saturating_add(content.bytes);
    }

    /// Returns an item that is at least as large as all in the gap.
    pub(super) fn upper_bound(&self) -> Item {
        Item { count: Some(self.max_count), bytes: self.max_bytes, ..Item::default() }
    }

    /// Whether `item` would count as lost, even if it were in the gap.
    fn is_too_small_for(&self, item: &Item) -> bool {
        let has_fewer = item.count.is_none_or(|count| self.max_count.saturating_mul(LOST_FACTOR) <= count);
        let is_smaller = self.max_bytes.saturating_mul(LOST_FACTOR) <= item.bytes;
        self.names != GapNames::Unknown && has_fewer && (is_smaller || (item.count.is_some() && self.max_count > 0))
    }
}

impl Census {
    /// Whether an item that the census lacks may be in a gap of this `class`.
    pub(super) fn may_be_in_gap(&self, class: ItemClass, name: &str, item: &Item, key: ItemKey) -> bool {
        let Some(gaps) = self.gaps.get(&class) else { return false };
        // A database is only lost if it is empty, and an increment lacks the sizes of unchanged files.
        let does_size_count = matches!(class, ItemClass::Tables | ItemClass::Directories) && !self.is_incremental;
        with_parents(name).any(|(child, parent)| {
            let Some(gap) = gaps.get(parent) else { return false };
            let may_have_name = match (&gap.names, key.name_hash) {
                (GapNames::Hashed(hashes), Some(hash)) if child == name => hashes.0.contains(&hash),
                (GapNames::Hashed(hashes), _) => !hashes.0.is_empty() && !self.items.contains_key(child),
                (GapNames::All | GapNames::Unknown, _) => true,
            };
            may_have_name && !(does_size_count && gap.is_too_small_for(item))
        })
    }

    /// Whether an item may still be in the backup, but is no longer among the recorded ones.
    pub(crate) fn has_left_out(&self, name: &str, item: &Item, key: ItemKey) -> bool {
        self.may_be_in_gap(self.class_of(item), name, item, key)
    }

    /// Whether items like this one were left out at or below `place`.
    pub(crate) fn has_gap_within(&self, place: &str, item: &Item) -> bool {
        let gaps = self.gaps.get(&ItemClass::of(item));
        gaps.is_some_and(|gaps| gaps.contains_key(place) || inside(gaps, place).next().is_some())
    }

    /// Returns a warning for each limit that keeps important items from being watched.
    pub fn skipped_checks(&self) -> Vec<SkippedCheck> {
        let mut skipped = Vec::new();
        for (class, gaps) in &self.gaps {
            let (singular, plural) = match class {
                ItemClass::Tables => ("table", "tables"),
                ItemClass::Directories => ("directory", "directories"),
                ItemClass::Databases => ("database", "databases"),
                ItemClass::Named => ("named path", "named paths"),
                ItemClass::Unread | ItemClass::Periods => continue,
            };
            let count = gaps.values().map(|gap| gap.unwatched).fold(0, u64::saturating_add);
            let is_exact = gaps.values().all(|gap| gap.names != GapNames::Unknown);
            let items = if is_exact { counted_as(count, singular, plural) } else { format!("some {plural}") };
            if count > 0 {
                let reason = format!("at most {} are watched, beginning with the largest", class.limit());
                skipped.push(SkippedCheck::unwatched(&items, reason));
            }
        }
        skipped
    }
}

impl From<NameHashes> for String {
    fn from(hashes: NameHashes) -> Self {
        BASE64_STANDARD.encode(hashes.0.into_iter().flat_map(u32::to_be_bytes).collect::<Vec<u8>>())
    }
}

impl TryFrom<String> for NameHashes {
    type Error = base64::DecodeError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Ok(Self(BASE64_STANDARD.decode(text)?.as_chunks().0.iter().copied().map(u32::from_be_bytes).collect()))
    }
}
