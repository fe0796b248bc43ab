//! Tells an item that was moved or renamed from one that was lost.

use std::collections::{BTreeMap, BTreeSet};

use super::tracked::Tracked;
use crate::census::{Census, Item, ItemKind, Naming, ancestors, joined};

/// Two amounts are alike if they differ by at most this fraction.
const TOLERANCE_DIVISOR: u64 = 5;

/// The evidence that an item lives on under another name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    Certain,
    /// A similar database has appeared, but so would that of a new tenant.
    Possible,
}

/// Compares the state before a backup with its census.
pub(super) struct Moves<'a> {
    pub(super) before: &'a BTreeMap<String, Tracked>,
    pub(super) census: &'a Census,
    /// Whether `before` comes from a single backup.
    pub(super) is_second_backup: bool,
    /// The new databases and tables that already explain the absence of another.
    pub(super) taken: BTreeSet<&'a str>,
}

fn are_alike(amount: u64, other: u64) -> bool {
    amount.abs_diff(other).saturating_mul(TOLERANCE_DIVISOR) <= amount
}

fn base_name(name: &str) -> Option<&str> {
    name.rsplit('/').next()
}

impl Moves<'_> {
    pub(super) fn find(&mut self, name: &str, gone: &Tracked) -> Option<Move> {
        if self.is_repacked(name, gone) {
            return Some(Move::Certain);
        }
        match gone.item.kind {
            ItemKind::Database | ItemKind::Table if self.census.items.contains_key(name) && !name.is_empty() => None,
            ItemKind::Database | ItemKind::Table => self.find_successor(name, gone),
            ItemKind::File => None,
            _ => self.have_files_moved(name, &gone.item).then_some(Move::Certain),
        }
    }

    fn previous(&self, name: &str) -> Option<&Item> {
        self.before.get(name).filter(|tracked| tracked.absence.is_none()).map(|tracked| &tracked.item)
    }

    /// Whether a database or one of its tables has another name only because its zip file has gained or lost other
    /// members. A zip file with nothing but a snapshot of etcd is that database, and any other one contains it.
    fn is_repacked(&mut self, name: &str, gone: &Tracked) -> bool {
        let (database, table) = match gone.item.kind {
            ItemKind::Database => (name, None),
            ItemKind::Table => (ancestors(name).next().unwrap_or_default(), base_name(name)),
            _ => return false,
        };
        let Some(old) = self.previous(database) else { return false };
        let is_container = |item: &Item| matches!(item.kind, ItemKind::Directory | ItemKind::Archive);
        let is_inside = |inner: &str, outer: &str| ancestors(inner).any(|parent| parent == outer);
        let has_become_container = self.census.items.get(database).is_some_and(is_container);
        let is_same_database = |(other, item): &(&String, &Item)| {
            let has_moved_in = has_become_container && is_inside(other, database);
            let has_moved_out = is_inside(database, other) && self.previous(other).is_some_and(is_container);
            item.kind == ItemKind::Database && (has_moved_in || has_moved_out) && old.names.resembles(item.names)
        };
        let Some((successor, _)) = self.census.items.iter().find(is_same_database) else { return false };
        match table {
            Some(table) => {
                self.census.items.get(&joined(successor, table)).is_some_and(|now| !gone.has_collapsed(now, true))
            }
            None => self.taken.insert(successor),
        }
    }

    fn find_successor(&mut self, name: &str, gone: &Tracked) -> Option<Move> {
        let old = &gone.item;
        let alike = || self.census.items.iter().filter(|(_, item)| item.kind == old.kind && item.amount() > 0);
        let new = || {
            alike().filter(|(other, _)| {
                !self.before.get(*other).is_some_and(|known| known.absence.is_none() || known.is_lost())
                    && !self.taken.contains(other.as_str())
            })
        };
        let is_namesake = |(other, item): &(&String, &Item)| {
            base_name(other) == base_name(name)
                && !gone.has_collapsed(item, true)
                && (old.kind == ItemKind::Table || old.names.resembles(item.names))
        };
        let has_same_data = |(other, item): &(&String, &Item)| match old.kind {
            ItemKind::Table => {
                ancestors(other).eq(ancestors(name))
                    && are_alike(old.amount(), item.amount())
                    && are_alike(old.bytes, item.bytes)
            }
            _ => old.names.resembles(item.names) && item.bytes.abs_diff(old.bytes) <= item.bytes.min(old.bytes),
        };
        let is_still_there = |other: &str| {
            other != name && !ancestors(name).any(|parent| parent == other) && self.previous(other).is_some()
        };
        let has_twin = alike().any(|(other, item)| is_still_there(other) && old.names.resembles(item.names));
        let (successor, _) = new().find(is_namesake).or_else(|| new().find(has_same_data))?;
        self.taken.insert(successor);
        let letters = |name: &str| name.replace(|letter: char| letter.is_ascii_digit(), "");
        let is_numbered = old.kind == ItemKind::Database && letters(name) == letters(successor);
        // A name that was in only one backup may be new in each.
        let is_doubtful = if gone.streak > 1 { has_twin || is_numbered } else { has_twin && self.is_second_backup };
        Some(if is_doubtful { Move::Possible } else { Move::Certain })
    }

    /// Whether another directory inside `parent` explains its growth. That directory is judged by itself.
    fn has_grown_below(&self, parent: &str, gone: &str, old: &Item) -> bool {
        let mut inside = self.census.items.iter().filter(|(name, item)| {
            item.kind == ItemKind::Directory
                && !item.is_volatile
                && *name != gone
                && ancestors(name).any(|own| own == parent)
        });
        inside.any(|(name, item)| {
            are_alike(old.amount(), item.amount().saturating_sub(self.previous(name).map_or(0, Item::amount)))
        })
    }

    fn have_files_moved(&self, name: &str, old: &Item) -> bool {
        let mut directories = self.census.items.iter().filter(|(other, item)| {
            *other != name && matches!(item.kind, ItemKind::Directory | ItemKind::Archive) && !item.is_volatile
        });
        directories.any(|(other, item)| {
            let (mut files, mut bytes) = self.previous(other).map_or((0, 0), |before| (before.amount(), before.bytes));
            let is_parent = ancestors(name).any(|parent| parent == other);
            if is_parent {
                // The files inside an archive do not count for the directories around it.
                let is_archive = |path: &str| self.previous(path).is_some_and(|item| item.kind == ItemKind::Archive);
                if is_archive(name)
                    || ancestors(name).take_while(|parent| parent != other).any(is_archive)
                    || old.is_volatile
                    || (old.naming != Naming::None && item.naming == Naming::None)
                {
                    return false;
                }
                (files, bytes) = (files.saturating_sub(old.amount()), bytes.saturating_sub(old.bytes));
            }
            let (more_files, more_bytes) = (item.amount().saturating_sub(files), item.bytes.saturating_sub(bytes));
            let has_room = self.census.is_incremental || more_bytes.saturating_mul(2) >= old.bytes;
            let has_same_names = !is_parent
                && has_room
                && old.names.resembles(item.names)
                && more_files.saturating_mul(2) >= old.amount();
            // Files that have moved up, or into a larger directory, do not determine its smallest hashes.
            let is_merged = (files > 0 || is_parent)
                && old.names.may_be_in(item.names)
                && old.amount().abs_diff(more_files) <= 1
                && are_alike(old.bytes, more_bytes);
            has_same_names || (is_merged && !self.has_grown_below(other, name, old))
        })
    }
}
