//! Classifies the content of a file or member, and decides how to treat it.
//!
//! The decision depends on the kind of the content, on what the name promises (`site.tar` promises an archive), and on
//! the origin, which says how veritar came across the file.
//!
//! ```text
//! name ────────► FileName ─────────────────┐
//!                   │                      ├─► treatment ──► check, fail, warn, cannot check, or skip
//! first bytes ──► classify ─► ContentKind ─┘        ▲
//!                                             ContentOrigin
//! ```
//! Named files, directory searches and members all use [`classify`] and [`treatment()`].

mod content;
mod export;
mod name;
mod redis;
mod sql_dump;
mod sql_engine;
mod sql_words;
mod treatment;

use veritar_envelope::is_bbolt;

pub use content::{ContentKind, HEAD_BYTES, classify};
pub(crate) use export::EXPORT_PATH;
pub use name::{ExpectedContent, FileName};
pub use redis::{RDB_HEADER_BYTES, rdb_version};
pub use sql_dump::{SQL_HEAD_BYTES, SqlProgram, detect_sql_dump, may_start_sql_dump};
pub use sql_engine::SqlEngine;
pub use treatment::{ContentOrigin, Treatment, treatment};

/// A backup that is a single file instead of an archive.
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
    /// A snapshot of Redis or Valkey.
    RedisSnapshot,
    /// A bundle with the history of a Git repository.
    GitBundle,
    /// Data in JSON, JSON Lines, XML or CSV.
    Export,
}

impl SingleFile {
    /// Recognises the file by its first [`SQL_HEAD_BYTES`].
    #[must_use]
    pub fn from_head(head: &[u8]) -> Option<Self> {
        Self::of_magic(head).or_else(|| detect_sql_dump(head).map(|_| Self::SqlDump))
    }

    /// Returns the name that messages use, in the singular.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::EtcdSnapshot => "etcd database",
            Self::SqlDump => "SQL dump",
            Self::Sqlite => "SQLite database",
            Self::PostgresDump => "PostgreSQL dump",
            Self::RedisSnapshot => "Redis snapshot",
            Self::GitBundle => "Git bundle",
            Self::Export => "export",
        }
    }

    fn of_magic(head: &[u8]) -> Option<Self> {
        if is_bbolt(head) {
            Some(Self::EtcdSnapshot)
        } else if is_sqlite(head) {
            Some(Self::Sqlite)
        } else if is_postgres_dump(head) {
            Some(Self::PostgresDump)
        } else if redis::is_redis_snapshot(head) {
            Some(Self::RedisSnapshot)
        } else if head.starts_with(b"# v2 git bundle\n") || head.starts_with(b"# v3 git bundle\n") {
            Some(Self::GitBundle)
        } else {
            None
        }
    }
}

/// Whether `head` starts an SQLite database.
pub fn is_sqlite(head: &[u8]) -> bool {
    head.starts_with(b"SQLite format 3\0")
}

/// Whether `head` starts a dump by `pg_dump --format custom`. The formats `tar` and `directory` have the same magic, so
/// the format field is also checked.
pub fn is_postgres_dump(head: &[u8]) -> bool {
    const FORMAT_OFFSET: usize = 10;
    const CUSTOM_FORMAT: u8 = 1;

    head.starts_with(b"PGDMP\x01") && head.get(FORMAT_OFFSET) == Some(&CUSTOM_FORMAT)
}
