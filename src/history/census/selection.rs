//! Keeps the largest items of each class. An item that was left out does not return, so all kept totals are exact.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Bound;

use veritar_core::parent_path_str;

use super::gaps::{Gap, GapNames, ItemClass, NameHashes, name_hash};
use super::items::{Census, Item, ItemKind};
use super::paths::inside;
use super::place::joined;
use super::summary::summarize_directories;

/// Items with longer paths are not recorded.
pub(super) const MAX_NAME_BYTES: usize = 1024;

/// The gaps of one class have at most this many hashes.
const MAX_HASHES: usize = 1 << 18;

/// With more gaps than this, no absence can be proved.
const MAX_GAPS: usize = 1 << 17;

/// A class is reduced to its limit whenever it has this many further items.
const SPARE_ITEMS: usize = 1 << 15;

/// The items of one class.
#[derive(Debug, Default)]
pub(super) struct Selection {
    pub(super) items: BTreeMap<String, Item>,
    pub(super) gaps: BTreeMap<String, Gap>,
    hashes: usize,
}

impl Selection {
    /// Returns the place of the outermost gap that has `name`, or a directory around it.
    pub(super) fn gap_around<'n>(&self, name: &'n str) -> Option<&'n str> {
        let mut outermost = None;
        let mut child = name;
        // Looking up each ancestor would take time that grows with the square of the depth. An ancestor sorts before
        // its children, so the last gap up to the parent shows how many ancestors have none.
        while !child.is_empty() {
            let parent = parent_path_str(child);
            let up_to_parent = (Bound::Unbounded, Bound::Included(parent));
            let Some((place, gap)) = self.gaps.range::<str, _>(up_to_parent).next_back() else { break };
            if place == parent && gap.has(child) {
                outermost = Some(parent);
            }
            let shared_bytes = place.bytes().zip(parent.bytes()).take_while(|(left, right)| left == right).count();
            let next_slash = parent.bytes().skip(shared_bytes + 1).position(|byte| byte == b'/');
            child = next_slash.map_or(parent, |slash| &parent[..shared_bytes + 1 + slash]);
        }
        outermost
    }

    pub(super) fn gap_in(&mut self, place: &str) -> &mut Gap {
        self.gaps.entry(place.to_owned()).or_insert_with(|| Gap::with_names(GapNames::Hashed(NameHashes::default())))
    }

    /// Moves an item into the gap of its parent, and returns that gap.
    pub(super) fn leave_out(&mut self, name: &str) -> &mut Gap {
        let item = self.items.remove(name).unwrap_or_default();
        self.hashes += 1;
        let has_room = self.hashes <= MAX_HASHES;
        let gap = self.gap_in(parent_path_str(name));
        gap.include(&item);
        match &mut gap.names {
            GapNames::Hashed(hashes) if has_room => _ = hashes.0.insert(name_hash(name)),
            names => *names = GapNames::Unknown,
        }
        gap
    }

    fn keep_largest(&mut self, limit: usize) {
        if self.items.len() <= limit {
            return;
        }
        let mut by_size: Vec<(&String, &Item)> = self.items.iter().collect();
        by_size.sort_by_key(|(name, item)| Reverse((name.is_empty(), matters(item), item.bytes, item.count)));
        let smallest: Vec<_> = by_size.drain(limit..).map(|(name, item)| (name.clone(), matters(item))).collect();
        for (name, matters) in smallest {
            self.leave_out(&name).unwatched += u64::from(matters);
        }
    }

    fn reduce(&mut self, class: ItemClass, open_directories: &[&str]) {
        match class {
            ItemClass::Directories => summarize_directories(self, open_directories),
            _ => self.keep_largest(class.limit()),
        }
        if self.gaps.len() > MAX_GAPS {
            self.gaps.clear();
            self.add_unknown_gap("");
        }
    }

    fn add_unknown_gap(&mut self, place: &str) {
        let gap = self.gap_in(place);
        gap.names = GapNames::Unknown;
        gap.unwatched += 1;
    }
}

/// Whether the loss of an item would be more than a minor one.
fn matters(item: &Item) -> bool {
    !item.is_volatile && !item.is_minor && (item.kind != ItemKind::Unread || item.unreadable.is_some())
}

/// The items of all classes.
#[derive(Debug, Default)]
pub(super) struct Selections(BTreeMap<ItemClass, Selection>);

impl Selections {
    /// Adds `item` to the totals for `name`. Returns whether it was recorded.
    pub(super) fn add(&mut self, name: &str, item: Item) -> bool {
        self.add_to(ItemClass::of(&item), name, item)
    }

    pub(super) fn add_to(&mut self, class: ItemClass, name: &str, item: Item) -> bool {
        let selection = self.0.entry(class).or_default();
        if let Some(total) = selection.items.get_mut(name) {
            total.add(&item);
            return true;
        }
        if let Some(place) = selection.gap_around(name) {
            selection.gap_in(place).grow(&item);
            return false;
        }
        if name.len() > MAX_NAME_BYTES {
            // A directory still counts for those around it.
            if class != ItemClass::Directories && matters(&item) {
                selection.gap_in("").unwatched += 1;
            }
            return false;
        }
        selection.items.insert(name.to_owned(), item);
        true
    }

    /// Says that `place` has further items of this class, about which nothing is known.
    pub(super) fn add_unknown_gap(&mut self, class: ItemClass, place: &str) {
        self.0.entry(class).or_default().add_unknown_gap(place);
    }

    /// Adds the gaps of the census of a member.
    pub(super) fn add_gaps_below(&mut self, member: &str, inner: &Census) {
        for (class, gaps) in &inner.gaps {
            let selection = self.0.entry(*class).or_default();
            for (place, gap) in gaps {
                let mut gap = gap.clone();
                if let GapNames::Hashed(hashes) = &gap.names {
                    selection.hashes += hashes.0.len();
                    if selection.hashes > MAX_HASHES {
                        gap.names = GapNames::Unknown;
                    }
                }
                selection.gaps.insert(joined(member, place), gap);
            }
        }
    }

    /// Removes the item `name` and all items below it.
    pub(super) fn remove(&mut self, name: &str) {
        for selection in self.0.values_mut() {
            remove_tree(&mut selection.items, name);
            remove_tree(&mut selection.gaps, name);
        }
    }

    /// Whether [`Self::make_room`] is due.
    pub(super) fn is_crowded(&self) -> bool {
        self.0.iter().any(|(class, selection)| is_crowded(*class, selection))
    }

    /// Bounds the memory. The `open_directories` may get further files, so their sizes do not count yet.
    pub(super) fn make_room(&mut self, open_directories: &[&str]) {
        for (class, selection) in &mut self.0 {
            if is_crowded(*class, selection) {
                selection.reduce(*class, open_directories);
            }
        }
    }

    pub(super) fn into_census(self) -> Census {
        let mut census = Census::default();
        for (class, mut selection) in self.0 {
            selection.reduce(class, &[]);
            census.objects.extend(selection.items.extract_if(.., |_, item| item.object.is_some()));
            let items = if class == ItemClass::Periods { &mut census.periods } else { &mut census.items };
            items.append(&mut selection.items);
            census.add_gaps(class, selection.gaps);
        }
        census
    }
}

impl Census {
    pub(super) fn add_gaps(&mut self, class: ItemClass, mut gaps: BTreeMap<String, Gap>) {
        if gaps.is_empty() {
            return;
        }
        let known = self.gaps.entry(class).or_default();
        for (_, gap) in gaps.iter_mut().filter(|(place, _)| known.contains_key(*place)) {
            gap.names = GapNames::Unknown;
        }
        known.append(&mut gaps);
    }
}

fn is_crowded(class: ItemClass, selection: &Selection) -> bool {
    selection.items.len() > class.limit() + SPARE_ITEMS || selection.gaps.len() > MAX_GAPS
}

fn remove_tree<T>(map: &mut BTreeMap<String, T>, top: &str) {
    let names: Vec<String> = inside(map, top).map(|(name, _)| name.clone()).collect();
    for name in names {
        map.remove(&name);
    }
    map.remove(top);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(kind: ItemKind, size: u64) -> Item {
        Item { kind, count: Some(size), bytes: size, ..Item::default() }
    }

    #[test]
    fn an_item_that_was_left_out_is_unknown_and_any_other_is_absent() {
        for kind in [ItemKind::Database, ItemKind::Directory] {
            let mut items = Selections::default();
            for size in 1..=16_400 {
                items.add(&format!("item{size}"), item(kind, size));
            }
            let census: Census = serde_json::from_slice(&serde_json::to_vec(&items.into_census()).unwrap()).unwrap();
            let amount = |name: &str, before| census.state_of(name, &item(kind, before)).map(|now| now.amount());
            assert_eq!([amount("item17", 17), amount("item16", 16), amount("other", 16)], [Some(17), None, Some(0)]);
            // A directory that has shrunk to a tenth is lost, but a database is not.
            assert_eq!(amount("item16", 160), (kind == ItemKind::Directory).then_some(0));

            let [skipped] = &census.skipped_checks()[..] else { panic!("{kind:?}") };
            assert!(skipped.code.id == "limit/items" && skipped.message().contains(" 16 "), "{skipped:?}");
        }
    }
}
