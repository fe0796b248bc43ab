//! Chooses the directories that a census records. The others only count for their parents.
//!
//! Users delete small, deep directories all the time, so watching all would raise an alarm every night. The
//! subdirectories of one parent, its *children*, are chosen together:
//!
//! 1. A parent is *important* if it has many children, like `/home`, or a large share of the backup. So are the
//!    directories around it. Their children are recorded up to the limit of the class.
//! 2. The children of other parents are recorded from the top down, until there are enough.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use veritar_core::parent_path_str;

use super::gaps::{GapNames, ItemClass};
use super::items::Item;
use super::paths::ancestors;
use super::selection::Selection;

/// This many directories are recorded, even if their parents are not important.
const ORDINARY_DIRECTORIES: usize = 1024;

/// A parent with more children is important. Stores that spread their files by a hash have at most this many.
const MANY_CHILDREN: usize = 256;

/// A parent is important if it has at least this fraction of the backup.
const IMPORTANT_SHARE_DIVISOR: u64 = 20;

struct Siblings {
    parent: String,
    /// The path and the weight of each child.
    children: Vec<(String, u64)>,
    weight: u64,
}

/// Leaves out the directories that are not chosen. The `open_directories` count as important.
pub(super) fn summarize_directories(selection: &mut Selection, open_directories: &[&str]) {
    if selection.items.len() <= ORDINARY_DIRECTORIES {
        return;
    }
    let groups = groups_from_top(&selection.items);
    let important = important_parents(&groups, open_directories);

    let mut room = ItemClass::Directories.limit();
    let mut ordinary = 0;
    for Siblings { parent, mut children, .. } in groups {
        if selection.gap_around(&parent).is_some() {
            continue;
        }
        if important.contains(&parent) {
            children.sort_by_cached_key(|(name, weight)| Reverse((important.contains(name), *weight)));
            let is_reported = children.len() > ORDINARY_DIRECTORIES;
            for (name, _) in children.iter().skip(room) {
                selection.leave_out(name).unwatched += u64::from(is_reported);
            }
            room = room.saturating_sub(children.len());
        } else if ordinary < ORDINARY_DIRECTORIES {
            ordinary += children.len();
        } else {
            selection.gap_in(&parent).names = GapNames::All;
        }
    }
    move_content_into_gaps(selection);
}

/// Groups the directories by their parents, and sorts the groups by depth and then by weight.
fn groups_from_top(items: &BTreeMap<String, Item>) -> Vec<Siblings> {
    // A directory can be large by its bytes or by its files, so each file weighs at least as much as an average one.
    let whole = items.get("").copied().unwrap_or_default();
    let file_bytes = whole.bytes.checked_div(whole.amount()).unwrap_or_default().max(1);
    let mut by_parent = BTreeMap::<&str, Vec<(String, u64)>>::new();
    for (name, item) in items.iter().filter(|(name, _)| !name.is_empty()) {
        let weight = item.bytes.max(item.count.unwrap_or_default().saturating_mul(file_bytes));
        by_parent.entry(parent_path_str(name)).or_default().push((name.clone(), weight));
    }

    let mut groups = Vec::new();
    for (parent, children) in by_parent {
        let weight = children.iter().map(|(_, weight)| *weight).fold(0, u64::saturating_add);
        groups.push(Siblings { parent: parent.to_owned(), children, weight });
    }
    groups.sort_by_cached_key(|group| (depth(&group.parent), Reverse(group.weight)));
    groups
}

fn depth(directory: &str) -> usize {
    directory.matches('/').count() + usize::from(!directory.is_empty())
}

fn important_parents(groups: &[Siblings], open_directories: &[&str]) -> BTreeSet<String> {
    let total = groups.iter().map(|group| group.weight).max().unwrap_or_default();
    let is_important =
        |group: &&Siblings| group.children.len() > MANY_CHILDREN || group.weight >= total / IMPORTANT_SHARE_DIVISOR;
    let parents =
        groups.iter().filter(is_important).map(|group| group.parent.as_str()).chain(open_directories.iter().copied());
    let mut important = BTreeSet::new();
    for parent in parents {
        // The ancestors of a known directory are known too.
        for directory in std::iter::once(parent).chain(ancestors(parent)) {
            if !important.insert(directory.to_owned()) {
                break;
            }
        }
    }
    important
}

/// Removes the items and the gaps that lie inside a gap.
fn move_content_into_gaps(selection: &mut Selection) {
    for (name, item) in std::mem::take(&mut selection.items) {
        match selection.gap_around(&name) {
            Some(place) => selection.gap_in(place).include(&item),
            None => _ = selection.items.insert(name, item),
        }
    }
    let places: Vec<String> = selection.gaps.keys().cloned().collect();
    for place in places {
        if let Some(outer) = selection.gap_around(&place)
            && let Some(inner) = selection.gaps.remove(&place)
        {
            let outer = selection.gap_in(outer);
            outer.include(&inner.upper_bound());
            outer.unwatched += inner.unwatched;
        }
    }
}
