//! Finds out what a PostgreSQL dump in SQL restores, and what its restore needs.
//!
//! ```text
//! SQL ──► StatementReader ──► tokens ──► OutlineReader ──► DumpOutline: tables and their rows, roles, extensions, …
//! ```
//! The plan of a restore is derived from the outline, and a rehearsal compares the restored tables with it. The reader
//! understands the statements that `pg_dump`, `pg_dumpall` and `pg_restore` write. Names are kept as bytes, in the
//! encoding of the dump.

mod adjustment;
mod reader;
mod roles;
mod statement;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::ops::Range;

use crate::postgres::DumpVersions;

pub use adjustment::Adjustment;
pub use reader::OutlineReader;
pub use statement::SqlStatement;

/// A summary of a dump. It contains no data from rows.
#[derive(Debug, Default)]
pub struct DumpOutline {
    /// The versions that wrote the dump.
    pub versions: DumpVersions,
    /// The first encoding that the dump declares, such as `UTF8`.
    pub encoding: Option<String>,
    /// The content of each database, by name. The key `None` stands for the database in which the restore starts.
    pub databases: BTreeMap<Option<Vec<u8>>, DumpedDatabase>,
    /// The databases that the dump creates, by name.
    pub created_databases: BTreeMap<Vec<u8>, CreatedDatabase>,
    /// The roles that own objects, or that privileges and policies refer to.
    pub used_roles: BTreeSet<Vec<u8>>,
    /// The roles that the dump creates with attributes. A bare `CREATE ROLE` only counts as a use.
    pub created_roles: BTreeSet<Vec<u8>>,
    /// The roles of a bare `CREATE ROLE`, as `pg_dumpall` writes it.
    pub declared_roles: BTreeSet<Vec<u8>>,
    /// The owners of objects that only a superuser may own, such as event triggers.
    pub privileged_owners: BTreeSet<Vec<u8>>,
    /// The number of tables that each role owns.
    pub table_owners: BTreeMap<Vec<u8>, u64>,
    /// The roles whose own privileges apply during the restore, such as the owners of materialized views.
    pub acting_roles: BTreeSet<Vec<u8>>,
    /// Whether the dump changes roles or settings of the whole server.
    pub changes_server: bool,
    /// Whether `pg_dumpall` wrote the dump.
    pub is_of_server: bool,
    /// The positions of the statements that a restore cannot always run as they are, in order.
    pub adjustments: Vec<(Range<u64>, Adjustment)>,
    /// Whether a definition before the first `\connect` has a string that is not UTF-8.
    pub starts_with_other_text: bool,
    /// Whether the dump uses the command `\restrict`.
    pub is_restricted: bool,
    /// The first table that the dump creates again after it has loaded rows into it.
    pub overwritten_table: Option<Vec<u8>>,
    /// The tablespaces in which the dump stores objects.
    pub used_tablespaces: BTreeSet<Vec<u8>>,
    /// The tablespaces that the dump creates, by name.
    pub created_tablespaces: BTreeMap<Vec<u8>, CreatedTablespace>,
    /// The extensions that the dump installs.
    pub extensions: BTreeSet<Vec<u8>>,
    /// Whether the dump has anything to restore, apart from settings and empty databases.
    pub has_content: bool,
    /// Whether a statement changes what the server writes to its log.
    pub changes_logging: bool,
    /// Whether the dump has more objects than an outline can hold, so that the outline is incomplete.
    pub is_too_large: bool,
    /// The offset of a command of `psql` that cannot be separated from the text around it, and the reason. It could
    /// hide a statement that needs an adjustment, so the outline ends there. `pg_dump` never writes such a command.
    pub entangled_command: Option<(u64, &'static str)>,
    /// The hashes of the keywords and names in definitions.
    words: HashSet<u64>,
}

/// The content of one database of a dump.
#[derive(Debug, Default)]
pub struct DumpedDatabase {
    /// Whether the dump creates any object in this database, or loads data into it.
    pub has_content: bool,
    /// The encoding of the names in this database.
    pub encoding: Option<String>,
    /// The tables that the dump creates or loads rows into. Foreign tables are left out.
    pub tables: BTreeMap<TableName, DumpedTable>,
    /// The foreign tables that the dump creates, each with whether the dump has rows for it.
    pub foreign_tables: BTreeMap<TableName, bool>,
    /// Whether the dump creates the extension TimescaleDB.
    pub has_timescale: bool,
    /// The number of large objects.
    pub large_objects: u64,
    /// Whether the dump creates an event trigger, which may add rows during the restore.
    pub has_event_trigger: bool,
}

/// The settings of a `CREATE DATABASE`.
#[derive(Debug, Default)]
pub struct CreatedDatabase {
    /// The locales of the operating system that the database uses, such as `en_US.UTF-8`.
    pub locales: BTreeSet<Vec<u8>>,
    /// The options that concern the locale, with their values.
    pub locale_options: Vec<(Vec<u8>, Vec<u8>)>,
    /// The encoding in which the server stores text.
    pub encoding: Option<Vec<u8>>,
    /// The owner, unless a later statement sets it.
    pub owner: Option<Vec<u8>>,
    /// The tablespace, unless it is the default one.
    pub tablespace: Option<Vec<u8>>,
}

/// The settings of a `CREATE TABLESPACE`.
#[derive(Debug)]
pub struct CreatedTablespace {
    /// The directory on the server.
    pub location: Vec<u8>,
    /// The owner, if the statement names one.
    pub owner: Option<Vec<u8>>,
}

/// The name of a table within its database.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableName {
    /// The name of the schema.
    pub schema: Vec<u8>,
    /// The name of the table in that schema.
    pub table: Vec<u8>,
}

/// A table of a dump.
#[derive(Debug, Default)]
pub struct DumpedTable {
    /// Whether the dump creates the table. Otherwise, it belongs to an extension, or the dump has only data.
    pub is_created: bool,
    /// Whether the table stores its rows in partitions.
    pub is_partitioned: bool,
    /// The table of which this one is a partition.
    pub parent: Option<TableName>,
    /// The number of rows that the dump loads into the table under this name.
    pub rows: u64,
    /// Whether the dump also loads rows that cannot be counted, as with `INSERT … SELECT`.
    pub has_uncounted_rows: bool,
}

impl DumpOutline {
    /// Whether `word` is a keyword or a name in the definitions of the dump. Printing such a word reveals no row.
    pub fn has_word(&self, word: &[u8]) -> bool {
        self.words.contains(&hash_of(word))
    }
}

fn hash_of<T: Hash>(items: &[T]) -> u64 {
    let mut hasher = DefaultHasher::new();
    items.hash(&mut hasher);
    hasher.finish()
}
