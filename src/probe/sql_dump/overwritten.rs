//! Finds a table that gets rows from one dump in a file, and that a later dump creates again.
//!
//! That happens after `for name in shop blog; do mysqldump $name; done > all.sql`, because such dumps do not select
//! their databases.

use std::collections::BTreeSet;

use veritar_core::{TableSize, code, escaped_short};

use crate::result::ProbeResult;

#[derive(Default)]
pub(super) struct OverwrittenTables {
    /// The tables with rows in the dumps that have ended, since a database was last selected.
    filled: BTreeSet<String>,
    /// The number of measured tables that have been considered.
    known_tables: usize,
    /// The offset and the name of the first table that is created again.
    first: Option<(u64, String)>,
}

impl OverwrittenTables {
    /// `measured` has all tables so far whose rows were read.
    pub(super) fn end_dump(&mut self, measured: &[TableSize]) {
        let new_tables = measured.iter().skip(self.known_tables).filter(|table| table.rows != Some(0));
        self.filled.extend(new_tables.map(|table| table.name.clone()));
        self.known_tables = measured.len();
    }

    pub(super) fn change_database(&mut self, measured: &[TableSize]) {
        self.filled.clear();
        self.known_tables = measured.len();
    }

    pub(super) fn is_after_dump(&self) -> bool {
        !self.filled.is_empty()
    }

    pub(super) fn create_table(&mut self, table: TableSize, offset: u64) {
        if self.filled.contains(&table.name) {
            self.first.get_or_insert((offset, table.name));
        }
    }

    pub(super) fn report(&self, result: &mut ProbeResult) {
        if let Some((offset, name)) = &self.first {
            let name = escaped_short(name.as_bytes());
            let message =
                format!("a later dump in the file replaces the table {name}, which has rows in an earlier one");
            result.add_fault(&code::SQL_OVERWRITTEN, *offset, message);
        }
    }
}
