//! Recognises backups that are single files instead of archives: databases and their dumps.

mod sql_dump;
mod sql_words;

use std::io;

use veritar_envelope::is_bbolt;
use veritar_io::Source;

pub use sql_dump::{SQL_HEAD_BYTES, SqlProgram, detect_sql_dump, may_start_sql_dump};

/// A file that is no archive, but a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SingleFile {
    /// A bbolt database, such as a snapshot of etcd.
    EtcdSnapshot,
    /// A database dump as SQL.
    SqlDump,
    /// An SQLite database.
    Sqlite,
    /// A dump by `pg_dump --format custom`.
    PostgresDump,
}

impl SingleFile {
    /// Recognises the file by its first bytes.
    ///
    /// # Errors
    /// The source could not be read.
    pub fn detect(source: &mut dyn Source) -> io::Result<Option<Self>> {
        if let Some(file) = Self::of_magic(source.peek(64)?) {
            return Ok(Some(file));
        }
        Ok(Self::of_head(source.peek(SQL_HEAD_BYTES)?))
    }

    /// Recognises the file by its first [`SQL_HEAD_BYTES`].
    #[must_use]
    pub fn of_head(head: &[u8]) -> Option<Self> {
        Self::of_magic(head).or_else(|| detect_sql_dump(head).map(|_| Self::SqlDump))
    }

    /// Its name in messages, in the singular.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::EtcdSnapshot => "etcd database",
            Self::SqlDump => "SQL dump",
            Self::Sqlite => "SQLite database",
            Self::PostgresDump => "PostgreSQL dump",
        }
    }

    /// The same for a file that nobody calls a backup. Text of other kinds costs a look at its first line.
    #[must_use]
    pub fn of_any_head(head: &[u8]) -> Option<Self> {
        Self::of_magic(head).or_else(|| may_start_sql_dump(head).then(|| Self::of_head(head)).flatten())
    }

    fn of_magic(head: &[u8]) -> Option<Self> {
        match head {
            _ if is_bbolt(head) => Some(Self::EtcdSnapshot),
            _ if is_sqlite(head) => Some(Self::Sqlite),
            _ if is_postgres_dump(head) => Some(Self::PostgresDump),
            _ => None,
        }
    }
}

/// Whether `head` starts an SQLite database.
pub fn is_sqlite(head: &[u8]) -> bool {
    head.starts_with(b"SQLite format 3\0")
}

/// Whether `head` starts a dump by `pg_dump --format custom`. The formats tar and directory have the same magic.
pub fn is_postgres_dump(head: &[u8]) -> bool {
    head.starts_with(b"PGDMP\x01") && head.get(10) == Some(&1)
}
