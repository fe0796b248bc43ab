//! Keeps the items with the lowest ranks. An item that was dropped never returns, so all kept totals are exact.

use std::collections::BTreeMap;

use super::items::{Item, Rank};

/// Items with longer paths are not recorded.
pub(super) const MAX_NAME_BYTES: usize = 240;

#[derive(Debug, Default)]
pub(super) struct Selection<const LIMIT: usize> {
    items: BTreeMap<(Rank, String), Item>,
    /// The lowest rank that was dropped.
    pub(super) cut: Option<Rank>,
}

impl<const LIMIT: usize> Selection<LIMIT> {
    /// Adds `item` to the totals for `name`. Returns whether it may have been recorded.
    pub(super) fn add(&mut self, name: &str, item: Item) -> bool {
        let rank = Rank::of(name);
        if name.len() > MAX_NAME_BYTES || self.cut.is_some_and(|cut| rank >= cut) {
            return false;
        }
        self.items.entry((rank, name.to_owned())).and_modify(|total| total.add(&item)).or_insert(item);
        if self.items.len() > LIMIT {
            let dropped = self.items.pop_last().map(|((rank, _), _)| rank);
            self.cut_at(dropped);
        }
        true
    }

    pub(super) fn cut_at(&mut self, rank: Option<Rank>) {
        self.cut = self.cut.into_iter().chain(rank).min();
        if let Some(cut) = self.cut {
            drop(self.items.split_off(&(cut, String::new())));
        }
    }

    /// Removes the item `name` and all items below it.
    pub(super) fn remove(&mut self, name: &str) {
        self.items.retain(|(_, own), _| {
            !own.strip_prefix(name).is_some_and(|rest| name.is_empty() || rest.is_empty() || rest.starts_with('/'))
        });
    }

    pub(super) fn into_items(self) -> impl Iterator<Item = (String, Item)> {
        self.items.into_iter().map(|((_, name), item)| (name, item))
    }
}
