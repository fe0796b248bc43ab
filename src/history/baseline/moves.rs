//! Tells an item that was moved or renamed from one that was lost.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{base_name_str, parent_path_str};

use super::tracked::Tracked;
use crate::census::{Census, Item, ItemKind, Naming, ancestors, inside, is_inside, joined};

/// Two amounts are alike if they differ by at most this fraction.
const TOLERANCE_DIVISOR: u64 = 5;

/// The evidence that an item lives on under another name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    Certain,
    /// A similar database has appeared, but so would that of a new tenant.
    Possible,
}

/// The new databases, tables or unread members among which a successor is searched.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Candidates<'a> {
    Namesakes(ItemKind, &'a str),
    TablesOf(&'a str),
    Databases,
    Unread { bytes: u64 },
}

impl<'a> Candidates<'a> {
    /// Returns the candidates with the same name, and those that may have been renamed.
    fn around(name: &'a str, kind: ItemKind) -> [Self; 2] {
        let others = if kind == ItemKind::Table { Self::TablesOf(parent_path_str(name)) } else { Self::Databases };
        [Self::Namesakes(kind, base_name_str(name)), others]
    }
}

/// A directory into which files may have moved.
#[derive(Clone, Copy)]
struct Destination<'a> {
    name: &'a str,
    item: &'a Item,
    previous_files: u64,
    previous_bytes: u64,
}

/// Compares the state before a backup with its census.
pub(super) struct Moves<'a> {
    before: &'a BTreeMap<String, Tracked>,
    census: &'a Census,
    /// Whether `before` comes from a single backup.
    is_second_backup: bool,
    /// The new databases and tables, unless they are `taken`.
    new_data: BTreeMap<Candidates<'a>, BTreeMap<&'a str, &'a Item>>,
    /// The databases and tables that already explain the absence of another.
    taken: BTreeSet<&'a str>,
    remaining_databases: Vec<(&'a str, &'a Item)>,
    grown_directories: Vec<Destination<'a>>,
    /// The new place of each item that has moved.
    moved: BTreeMap<&'a str, &'a str>,
}

fn are_alike(amount: u64, other: u64) -> bool {
    amount.abs_diff(other).saturating_mul(TOLERANCE_DIVISOR) <= amount
}

fn is_container(item: &Item) -> bool {
    matches!(item.kind, ItemKind::Directory | ItemKind::Archive)
}

impl<'a> Moves<'a> {
    pub(super) fn new(before: &'a BTreeMap<String, Tracked>, census: &'a Census, is_second_backup: bool) -> Self {
        let mut moves = Self {
            before,
            census,
            is_second_backup,
            new_data: BTreeMap::new(),
            taken: BTreeSet::new(),
            remaining_databases: Vec::new(),
            grown_directories: Vec::new(),
            moved: BTreeMap::new(),
        };
        for (name, item) in &census.items {
            match item.kind {
                _ if item.object.is_some() => {}
                ItemKind::Database | ItemKind::Table if item.amount() > 0 => moves.add_data(name, item),
                ItemKind::Unread if moves.previous(name).is_none() => {
                    moves.new_data.entry(Candidates::Unread { bytes: item.bytes }).or_default().insert(name, item);
                }
                _ => moves.grown_directories.extend(moves.destination(name).filter(|directory| {
                    item.amount() > directory.previous_files || item.bytes > directory.previous_bytes
                })),
            }
        }
        moves
    }

    fn add_data(&mut self, name: &'a str, item: &'a Item) {
        if !self.before.get(name).is_some_and(|known| known.absence.is_none() || known.is_lost()) {
            for candidates in Candidates::around(name, item.kind) {
                self.new_data.entry(candidates).or_default().insert(name, item);
            }
        } else if item.kind == ItemKind::Database && self.previous(name).is_some() {
            self.remaining_databases.push((name, item));
        }
    }

    fn destination(&self, name: &'a str) -> Option<Destination<'a>> {
        let item = self.census.items.get(name).filter(|item| is_container(item) && !item.is_volatile)?;
        let (previous_files, previous_bytes) = self.previous(name).map_or((0, 0), |old| (old.amount(), old.bytes));
        Some(Destination { name, item, previous_files, previous_bytes })
    }

    /// Searches for an item. Its parents must have been searched before.
    pub(super) fn find(&mut self, name: &'a str, gone: &Tracked) -> Option<Move> {
        // DTR cannot rename a repository, and a new one with as many tags holds other images.
        if gone.item.object.is_some() {
            return None;
        }
        if self.is_repacked(name, gone) {
            return Some(Move::Certain);
        }
        let found = match gone.item.kind {
            ItemKind::Database | ItemKind::Table if self.census.items.contains_key(name) && !name.is_empty() => None,
            ItemKind::Database | ItemKind::Table => self.find_successor(name, gone),
            ItemKind::File => self.has_key_moved(name, &gone.item).then_some(Move::Certain),
            ItemKind::Unread => self.find_unread(name, &gone.item),
            _ => self.find_files(name, &gone.item),
        };
        found.or_else(|| self.has_moved_into_gap(name, &gone.item).then_some(Move::Certain))
    }

    /// Returns the new name of an item that [`Self::find`] has found.
    pub(super) fn new_name(&self, name: &str) -> Option<&'a str> {
        self.moved.get(name).copied()
    }

    /// Whether [`Self::find`] has found the files of a directory in one of its parents.
    pub(super) fn has_moved_up(&self, name: &str) -> bool {
        self.new_name(name).is_some_and(|place| is_inside(name, place))
    }

    /// Whether a key is in the new place of a directory around it.
    fn has_key_moved(&self, name: &str, old: &Item) -> bool {
        let is_same_key = |(other, item): (&String, &Item)| {
            item.is_key
                && item.bytes == old.bytes
                && base_name_str(other) == base_name_str(name)
                && self.previous(other).is_none()
        };
        let mut places = ancestors(name).filter_map(|parent| self.moved.get(parent));
        old.is_key && places.any(|place| inside(&self.census.items, place).any(is_same_key))
    }

    /// Only its exact size identifies a member that veritar cannot read.
    fn find_unread(&mut self, name: &'a str, old: &Item) -> Option<Move> {
        let successor = self.first_new(&Candidates::Unread { bytes: old.bytes }, |_| true)?;
        self.new_data.get_mut(&Candidates::Unread { bytes: old.bytes })?.remove(successor);
        self.moved.insert(name, successor);
        Some(Move::Certain)
    }

    /// Whether a parent of the item has moved to a place where such items are not all recorded.
    fn has_moved_into_gap(&self, name: &str, item: &Item) -> bool {
        let destination = ancestors(name).find_map(|parent| self.moved.get(parent));
        destination.is_some_and(|place| self.census.has_gap_within(place, item))
    }

    fn previous(&self, name: &str) -> Option<&'a Item> {
        self.before.get(name).filter(|tracked| tracked.absence.is_none()).map(|tracked| &tracked.item)
    }

    /// Returns false if the item already explains another absence.
    fn take(&mut self, name: &'a str, kind: ItemKind) -> bool {
        for candidates in Candidates::around(name, kind) {
            if let Some(items) = self.new_data.get_mut(&candidates) {
                items.remove(name);
            }
        }
        self.taken.insert(name)
    }

    /// Whether a database or one of its tables has another name only because its zip file has gained or lost other
    /// members. A zip file with nothing but a snapshot of etcd is that database, and any other one contains it.
    fn is_repacked(&mut self, name: &str, gone: &Tracked) -> bool {
        let (database, table) = match gone.item.kind {
            ItemKind::Database => (name, None),
            ItemKind::Table => (parent_path_str(name), Some(base_name_str(name))),
            _ => return false,
        };
        let Some(old) = self.previous(database) else { return false };
        let items = &self.census.items;
        let containers = ancestors(database).filter(|outer| self.previous(outer).is_some_and(is_container));
        let moved_out = containers.filter_map(|outer| items.get_key_value(outer));
        let moved_in = items.get(database).is_some_and(is_container).then(|| inside(items, database));
        let is_same_database =
            |(_, item): &(&String, &Item)| item.kind == ItemKind::Database && old.names.resembles(item.names);
        let Some((successor, _)) = moved_out.chain(moved_in.into_iter().flatten()).find(is_same_database) else {
            return false;
        };
        match table {
            Some(table) => items.get(&joined(successor, table)).is_some_and(|now| !gone.has_collapsed(now, true)),
            None => self.take(successor, ItemKind::Database),
        }
    }

    fn first_new(&self, candidates: &Candidates<'a>, fits: impl Fn(&Item) -> bool) -> Option<&'a str> {
        self.new_data.get(candidates)?.iter().find(|(_, item)| fits(item)).map(|(name, _)| *name)
    }

    fn find_successor(&mut self, name: &'a str, gone: &Tracked) -> Option<Move> {
        let old = &gone.item;
        let is_table = old.kind == ItemKind::Table;
        let is_unharmed =
            |item: &Item| !gone.has_collapsed(item, true) && (is_table || old.names.resembles(item.names));
        let has_same_data = |item: &Item| match is_table {
            true => are_alike(old.amount(), item.amount()) && are_alike(old.bytes, item.bytes),
            false => old.names.resembles(item.names) && item.bytes.abs_diff(old.bytes) <= item.bytes.min(old.bytes),
        };
        let [namesakes, others] = Candidates::around(name, old.kind);
        let successor = self.first_new(&namesakes, is_unharmed).or_else(|| self.first_new(&others, has_same_data))?;
        self.take(successor, old.kind);
        self.moved.insert(name, successor);
        if is_table {
            return Some(Move::Certain);
        }

        let mut remaining = self.remaining_databases.iter();
        let has_twin =
            remaining.any(|(other, item)| old.names.resembles(item.names) && *other != name && !is_inside(name, other));
        let letters = |name: &str| name.replace(|letter: char| letter.is_ascii_digit(), "");
        let is_numbered = letters(name) == letters(successor);
        // A name that was in only one backup may be new in each.
        let is_doubtful = if gone.streak > 1 { has_twin || is_numbered } else { has_twin && self.is_second_backup };
        Some(if is_doubtful { Move::Possible } else { Move::Certain })
    }

    /// Whether another directory inside `parent` explains its growth. That directory is judged by itself.
    fn has_grown_below(&self, parent: &str, gone: &str, old: &Item) -> bool {
        self.grown_directories.iter().any(|Destination { name, item, previous_files, .. }| {
            item.kind == ItemKind::Directory
                && are_alike(old.amount(), item.amount().saturating_sub(*previous_files))
                && *name != gone
                && is_inside(name, parent)
        })
    }

    /// Whether `place` has grown because a lost directory, at least half as large as `old`, has its own files back.
    fn has_return_within(&self, place: &str, old: &Item) -> bool {
        self.grown_directories.iter().any(|Destination { name, item, .. }| {
            let is_same = |lost: &Tracked| lost.is_lost() && lost.item.names.resembles(item.names);
            (*name == place || is_inside(name, place))
                && item.amount().saturating_mul(2) >= old.amount()
                && self.before.get(*name).is_some_and(is_same)
        })
    }

    fn find_files(&mut self, name: &'a str, old: &Item) -> Option<Move> {
        let parents = ancestors(name).filter_map(|parent| self.destination(parent));
        let mut destinations = self.grown_directories.iter().copied().chain(parents);
        let destination = destinations.find(|other| self.has_received(other, name, old) && other.name != name)?.name;
        drop(destinations);
        self.moved.insert(name, destination);
        Some(Move::Certain)
    }

    /// Whether `destination` seems to have the files of the directory `name`.
    fn has_received(&self, destination: &Destination<'_>, name: &str, old: &Item) -> bool {
        let Destination { name: other, item, previous_files: mut files, previous_bytes: mut bytes } = *destination;
        let is_parent = is_inside(name, other);
        if is_parent {
            // The files inside an archive do not count for the directories around it.
            let is_archive = |path: &str| self.previous(path).is_some_and(|item| item.kind == ItemKind::Archive);
            if is_archive(name)
                || ancestors(name).take_while(|parent| *parent != other).any(is_archive)
                || old.is_volatile
                || (old.naming != Naming::None && item.naming == Naming::None)
            {
                return false;
            }
            (files, bytes) = (files.saturating_sub(old.amount()), bytes.saturating_sub(old.bytes));
        }
        let (more_files, more_bytes) = (item.amount().saturating_sub(files), item.bytes.saturating_sub(bytes));
        // A directory from the same template has the same names too.
        let has_same_size = self.census.is_incremental || are_alike(old.bytes, more_bytes);
        let has_same_names = !is_parent
            && has_same_size
            && old.names.resembles(item.names)
            && more_files.saturating_mul(2) >= old.amount();
        // Files that have moved up, or into a larger directory, do not determine its smallest hashes.
        let is_merged = (files > 0 || is_parent)
            && old.names.may_be_in(item.names)
            && old.amount().abs_diff(more_files) <= 1
            && are_alike(old.bytes, more_bytes);
        let is_similar = has_same_names || (is_merged && !self.has_grown_below(other, name, old));
        is_similar && !self.has_return_within(other, old)
    }
}
