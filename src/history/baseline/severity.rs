//! Decides which losses of directories and tables make a backup not ready.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::tracked::Tracked;
use crate::census::{Census, Item, ItemKind, Naming, ObjectKind};

/// Smaller directories and tables are emptied in everyday use.
pub(super) const MIN_FILES: u64 = 10;
const MIN_ROWS: u64 = 100;

/// A swarm can lose all objects of one kind when a stack is removed, but hardly this many.
const MIN_SWARM_OBJECTS: u64 = 10;

/// A directory whose files are smaller on average holds markers or references, such as Git's `refs`.
const MIN_AVERAGE_BYTES: u64 = 100;

/// The reason why the loss of a directory or table is severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LossCause {
    /// Data that looks encrypted has replaced half of its files.
    Scrambled,
    /// It is still there, but empty.
    #[serde(other)]
    Emptied,
}

/// Whether an item is so large that it is not expected to be emptied.
pub(super) fn is_substantial(item: &Item) -> bool {
    let count = item.count.unwrap_or_default();
    match item.kind {
        ItemKind::Directory if item.naming == Naming::Path => true,
        ItemKind::Directory => count >= MIN_FILES && item.bytes / count >= MIN_AVERAGE_BYTES,
        ItemKind::Table => count >= MIN_ROWS && item.object.is_none(),
        _ => false,
    }
}

impl Tracked {
    /// Returns why it is severe that `census` is the first to lack this item. `now` is what it has under that `name`.
    pub(super) fn cause_of_loss(&self, name: &str, now: Option<&Item>, census: &Census) -> Option<LossCause> {
        if now.is_some_and(|now| self.is_scrambled_in(now)) {
            return Some(LossCause::Scrambled);
        }
        let is_emptied = match self.item.object {
            Some(kind) if kind.is_of_swarm() => {
                let is_wiped = kind != ObjectKind::Networks && census.has_swarm_without_workload(name);
                now.is_some_and(|now| now.amount() == 0) && (is_wiped || self.item.amount() >= MIN_SWARM_OBJECTS)
            }
            Some(_) => false,
            None => is_substantial(&self.item) && !self.has_halved && census.has_emptied(name),
        };
        is_emptied.then_some(LossCause::Emptied)
    }

    /// Whether the readable files have halved, and scrambled ones have taken their place.
    pub(super) fn is_scrambled_in(&self, now: &Item) -> bool {
        let fall = self.readable.saturating_sub(now.readable_files());
        let growth = now.scrambled.saturating_sub(self.item.scrambled);
        fall >= MIN_FILES && !self.is_half_readable_in(now) && growth.saturating_mul(2) >= fall
    }

    /// Whether `now` has more than half as many readable files as this item had.
    pub(super) fn is_half_readable_in(&self, now: &Item) -> bool {
        now.readable_files().saturating_mul(2) > self.readable
    }
}
