//! Describes how much data the tables of a database have.

/// A list keeps at most this many tables, which take about 35 MiB.
const MAX_TABLES: usize = 1 << 18;

/// Longer names are clipped. PostgreSQL and MySQL allow 64 characters for a schema and for a table.
const MAX_NAME_BYTES: usize = 160;

/// One table of a dump or database.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TableSize {
    /// The database that the table is in, if the dump selects one.
    pub database: String,
    /// The name, with its schema unless that is the default.
    pub name: String,
    /// The number of rows, if they were counted.
    pub rows: Option<u64>,
    /// The bytes that the rows take in the dump, or 0 for a database file.
    pub bytes: u64,
    /// The name of the file with the rows, if the dump is a directory. Its size takes the place of `bytes`.
    pub file: Option<String>,
}

impl TableSize {
    /// Creates a table without data.
    #[must_use]
    pub fn named(schema: &[u8], name: &[u8]) -> Self {
        let name = if matches!(schema, b"" | b"public") { name.to_vec() } else { [schema, b".", name].concat() };
        Self {
            name: String::from_utf8_lossy(name.get(..MAX_NAME_BYTES).unwrap_or(&name)).into_owned(),
            ..Self::default()
        }
    }
}

/// The tables of a dump or database. A table can occur more than once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TableSizes {
    /// The first tables.
    pub listed: Vec<TableSize>,
    /// Whether there are further tables.
    pub is_incomplete: bool,
}

impl TableSizes {
    /// Adds a table, unless the list is full.
    pub fn add(&mut self, table: TableSize) {
        if self.listed.len() < MAX_TABLES {
            self.listed.push(table);
        } else {
            self.is_incomplete = true;
        }
    }
}
