//! Tracks which objects a database dump would restore.
//!
//! A complete dump can still be useless. It may have no tables because the wrong database was dumped, or it may lack
//! the schema that its tables belong to.

use std::collections::BTreeSet;

use veritar_core::{code, counted, escaped_short};

use crate::result::ProbeResult;

/// The number of schema names that are kept. If a dump has more, missing schemas are no longer reported.
const MAX_SCHEMAS: usize = 1 << 16;

/// A summary of the objects that a dump creates.
#[derive(Default)]
pub(crate) struct DumpObjects {
    pub(crate) tables: u64,
    pub(crate) has_rows: bool,
    /// Whether the dump creates objects other than tables, such as views or functions.
    pub(crate) has_others: bool,
    /// The schemas that the dump creates.
    schemas: BTreeSet<Vec<u8>>,
    /// Whether the dump installs an extension. An extension can create schemas that the dump does not mention.
    has_extension: bool,
    /// The first schema that a table used before the dump had created it.
    missing_schema: Option<Vec<u8>>,
}

impl DumpObjects {
    /// Adds a table. `schema` is empty if it is not known.
    pub(crate) fn add_table(&mut self, schema: &[u8]) {
        self.tables = self.tables.saturating_add(1);
        let is_known = schema.is_empty() || schema == b"public" || self.schemas.contains(schema);
        let has_kept_all_schemas = self.schemas.len() < MAX_SCHEMAS;
        let is_missing = !is_known && has_kept_all_schemas;
        if is_missing && self.missing_schema.is_none() {
            self.missing_schema = Some(schema.to_vec());
        }
    }

    pub(crate) fn add_schema(&mut self, name: &[u8]) {
        if self.schemas.len() < MAX_SCHEMAS {
            self.schemas.insert(name.to_vec());
        }
    }

    pub(crate) fn add_extension(&mut self) {
        self.has_extension = true;
    }

    /// Warns if the dump restores less than a user would expect. A damaged dump gets no such warning, because the
    /// damage already explains what is missing.
    pub(crate) fn report(&self, result: &mut ProbeResult) {
        if !result.faults().is_empty() {
            return;
        }
        match (self.tables, self.has_rows) {
            (0, false) if !self.has_others => {
                result.add_fault(&code::DUMP_NO_TABLE, None, "the dump is complete, but contains no tables")
            }
            (1.., false) => {
                result.add_fault(&code::DUMP_NO_ROWS, None, no_rows(self.tables));
            }
            // An extension such as PostGIS creates its own tables.
            (0, true) if !self.has_extension => result.lacks_definitions = true,
            _ => {}
        }
        if !self.has_extension
            && let Some(schema) = &self.missing_schema
        {
            let message =
                format!("the dump has tables in the schema {}, but does not create that schema", escaped_short(schema));
            result.add_fault(&code::DUMP_NO_SCHEMA, None, message);
        }
    }
}

/// The message about a dump whose tables are all empty.
pub(crate) fn no_rows(tables: u64) -> String {
    format!("the dump creates {}, but contains no rows", counted(tables, "table"))
}

/// The message about a dump that has only data.
pub const NO_DEFINITIONS: &str = "the dump has rows, but creates none of their tables";
