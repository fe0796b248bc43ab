//! Finds out what a dump for the clients `mysql` or `sqlite3` restores, and which databases it can change.
//!
//! ```text
//! SQL ──► Splitter ──► statements ──► ClientOutlineReader ──► ClientOutline
//! ```
//! Unlike a verification, this follows the client through routines, other delimiters and its own commands. Names are
//! kept as bytes.

mod reader;
mod references;
mod splitter;
mod statement;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

pub use reader::ClientOutlineReader;

/// A summary of a dump. It contains no data from rows.
#[derive(Debug, Default)]
pub struct ClientOutline {
    /// The tables and views, by database and name. `None` stands for the database in which the restore starts.
    pub tables: BTreeMap<(Option<Vec<u8>>, Vec<u8>), ClientTable>,
    /// The databases that the dump selects, creates, drops or writes to.
    pub databases: BTreeSet<Vec<u8>>,
    /// The subset of the databases that must exist before the dump is loaded.
    pub expected_databases: BTreeSet<Vec<u8>>,
    /// Whether the dump writes to the database in which the restore starts.
    pub uses_initial_database: bool,
    /// The databases that qualify names in any statement. A name that may be an alias instead counts too.
    pub qualifiers: BTreeSet<Vec<u8>>,
    /// The subset of the qualifiers through which the dump, its triggers or its events can write.
    pub written_qualifiers: BTreeSet<Vec<u8>>,
    /// The subset of the qualifiers through which a routine can write when it is called.
    pub routine_qualifiers: BTreeSet<Vec<u8>>,
    /// The subset of the qualifiers that views name.
    pub view_qualifiers: BTreeSet<Vec<u8>>,
    /// The databases that foreign keys name. These do not count as qualifiers, because nothing is written there.
    pub parent_databases: BTreeSet<Vec<u8>>,
    /// Whether a routine or event runs a statement from a string, whose target cannot be read.
    pub has_dynamic_sql: bool,
    /// The positions of the statements that change the rows of [external](ClientTable::is_external) tables, in order.
    pub external_changes: Vec<Range<u64>>,
    /// Whether the dump changes accounts, or has a statement whose target cannot be read.
    pub may_change_anything: bool,
    /// The definers that the dump does not create.
    pub definers: BTreeSet<Account>,
    /// The definers whose privileges apply to views.
    pub view_definers: BTreeSet<Account>,
    /// The general tablespaces that tables use, and that the dump does not create.
    pub tablespaces: BTreeSet<Vec<u8>>,
    /// Whether a function declares none of `DETERMINISTIC`, `NO SQL` and `READS SQL DATA`.
    pub has_undeclared_function: bool,
    /// The length of the longest statement.
    pub max_statement_bytes: u64,
    /// The first table that the dump drops after it has loaded rows into it.
    pub overwritten_table: Option<Vec<u8>>,
    /// The text that ends a statement after the dump.
    pub delimiter: Vec<u8>,
    /// Whether the dump defines routines, whose parameters take the character set of the database.
    pub has_routines: bool,
    /// The positions of the statements that create events, in order.
    pub events: Vec<Range<u64>>,
    /// The character set of the first table that states one.
    pub charset: Option<String>,
    /// The names of the columns whose type is `enum`.
    pub enum_columns: BTreeSet<Vec<u8>>,
    /// Whether the dump loads rows while a trigger exists, which may add further ones.
    pub may_fire_triggers: bool,
    /// The positions of the statements that configure replication, in order.
    pub replication: Vec<Range<u64>>,
    /// The positions of `\!` and `system`, with which the client runs a command of the operating system.
    pub shell_commands: Vec<Range<u64>>,
    /// The table or view that the statements from each line on are about.
    pub subjects: BTreeMap<u64, Option<Vec<u8>>>,
    /// Whether the statements from each line on insert rows.
    pub inserts_rows: BTreeMap<u64, bool>,
    /// Whether the dump has more objects than an outline can hold, so that the outline is incomplete.
    pub is_too_large: bool,
}

impl ClientOutline {
    /// Returns the offset of the first shell command within a statement that creates an event.
    pub fn shell_command_in_event(&self) -> Option<u64> {
        self.shell_commands.iter().map(|command| command.start).find(|start| {
            let next_event = self.events.partition_point(|event| event.end <= *start);
            self.events.get(next_event).is_some_and(|event| event.contains(start))
        })
    }
}

/// A table or view that a dump creates.
#[derive(Debug, Default)]
pub struct ClientTable {
    /// Whether it only shows rows that are stored elsewhere.
    pub is_view: bool,
    /// Whether its storage engine passes changes on to other tables or to a file, as `FEDERATED` does.
    pub is_external: bool,
    /// Whether the dump has rows for an external table. They do not count as `rows`.
    pub has_external_rows: bool,
    /// Whether the table also keeps the earlier versions of its rows, as MariaDB can.
    pub is_versioned: bool,
    /// The number of rows that the dump loads.
    pub rows: u64,
    /// Whether the dump adds or deletes rows that cannot be counted, as with `INSERT … SELECT`.
    pub has_uncounted_rows: bool,
}

/// An account of MySQL.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Account {
    /// The name of the user.
    pub user: Vec<u8>,
    /// The pattern of the hosts from which the user may connect. A role of MariaDB has none.
    pub host: Option<Vec<u8>>,
}
