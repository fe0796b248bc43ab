//! Checks that keys are sorted, either within one page or across a whole tree.
//!
//! SQLite stores each table and index as a B-tree of pages. The key of a table is its row ID, an integer.

use std::cmp::Ordering;

/// Receives keys in the order in which they are stored, and checks each against the previous one.
#[derive(Debug)]
pub(super) struct KeyOrder {
    is_table: bool,
    previous: Option<i64>,
    /// The direction of an index, which is known from the first keys that differ.
    direction: Option<Ordering>,
}

impl KeyOrder {
    /// The row IDs of a table must ascend strictly. The keys of an index may ascend or descend. They may also repeat,
    /// because only their first column is compared.
    pub(super) fn new(is_table: bool) -> Self {
        Self { is_table, previous: None, direction: is_table.then_some(Ordering::Less) }
    }

    /// Returns whether `key` may follow the previous key, and remembers it for the next call.
    pub(super) fn accepts(&mut self, key: i64) -> bool {
        match self.previous.replace(key).map(|previous| previous.cmp(&key)) {
            None => true,
            Some(Ordering::Equal) => !self.is_table,
            Some(found) => *self.direction.get_or_insert(found) == found,
        }
    }

    /// Like [`Self::accepts`], but `key` may also equal the previous key. Use this for the upper bound of a page, which
    /// often repeats the last key in that page.
    pub(super) fn accepts_bound(&mut self, key: i64) -> bool {
        self.previous == Some(key) || self.accepts(key)
    }
}
