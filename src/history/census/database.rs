//! Takes the census of one dump or database.

use std::collections::BTreeSet;

use veritar_core::TableSizes;

use super::gaps::ItemClass;
use super::items::{Census, Item, ItemKind};
use super::names::{stable_name, stable_table_name};
use super::place::joined;
use super::roles::is_volatile_table;
use super::selection::Selections;
use super::sketch::short_hash;
use super::taker::MAX_EMPTY_ITEMS;

/// An SQLite file below this size may be unimportant.
const SMALL_FILE_BYTES: u64 = 1 << 20;

/// A dump or database, as a probe has seen it.
#[derive(Debug, Clone, Copy)]
pub struct DatabaseSize<'a> {
    /// Its tables.
    pub tables: &'a TableSizes,
    /// The size of its content.
    pub bytes: u64,
    /// Whether it is the file of a running program, as opposed to a dump.
    pub is_live_file: bool,
}

impl DatabaseSize<'_> {
    /// Returns a census in which the empty path is the database, and the bytes of its volatile tables.
    pub fn census(self) -> (Census, u64) {
        let mut items = Selections::default();
        let empty = Item { kind: ItemKind::Database, count: Some(0), ..Item::default() };
        let mut whole = Item { is_minor: self.is_live_file && self.bytes < SMALL_FILE_BYTES, ..empty };
        let mut volatile_bytes = 0_u64;
        let mut empty_tables = BTreeSet::new();

        // MySQL keeps its own tables in the database `mysql`.
        for table in self.tables.listed.iter().filter(|table| table.database != "mysql") {
            let (database, name) = (stable_name(&table.database).replace('/', "_"), stable_table_name(&table.name));
            let is_volatile = is_volatile_table(&name);
            let item =
                Item { kind: ItemKind::Table, count: table.rows, bytes: table.bytes, is_volatile, ..Item::default() };
            if item.amount() > 0 && !name.is_empty() {
                items.add(&joined(&database, &name), item);
            } else if table.rows == Some(0) && !is_volatile && empty_tables.len() < MAX_EMPTY_ITEMS {
                empty_tables.insert(joined(&database, &name));
            }
            if is_volatile {
                volatile_bytes = volatile_bytes.saturating_add(table.bytes);
            } else if item.amount() > 0 {
                let mut share = Item { count: Some(1), bytes: table.bytes, ..empty };
                share.names.add(short_hash(name.as_bytes()));
                whole.add(&share);
                if !database.is_empty() {
                    items.add(&database, share);
                }
            }
        }
        items.add("", Item { bytes: self.bytes.saturating_sub(volatile_bytes), ..whole });
        if self.tables.is_incomplete {
            items.add_unknown_gap(ItemClass::Tables, "");
            if self.tables.listed.iter().any(|table| !table.database.is_empty()) {
                items.add_unknown_gap(ItemClass::Databases, "");
            }
        }
        (Census { empty: empty_tables, ..items.into_census() }, volatile_bytes)
    }
}
