//! The sidecar files that SQLite applies when it opens a database: the rollback journal and the write-ahead log.

use std::collections::BTreeMap;

use veritar_core::{Limits, to_u64};

use super::header;
use super::journal::JournalReader;
use super::wal::WalReader;

/// The two kinds of log, in the order in which SQLite applies them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogKind {
    /// `DATABASE-journal` has the original content of the pages that an unfinished transaction changed.
    Journal,
    /// `DATABASE-wal` has the pages of the last transactions.
    WriteAhead,
}

impl LogKind {
    /// Both kinds, in the order in which they are applied.
    pub const ALL: [Self; 2] = [Self::Journal, Self::WriteAhead];

    /// The suffix that SQLite appends to the name of the database.
    pub fn suffix(self) -> &'static str {
        match self {
            Self::Journal => "-journal",
            Self::WriteAhead => "-wal",
        }
    }

    pub(super) fn of_path(path: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| path.ends_with(kind.suffix().as_bytes()))
    }
}

/// The changes that a log makes to its database.
#[derive(Debug, PartialEq, Eq)]
pub struct DatabaseLog {
    pub(super) kind: LogKind,
    /// The pages to replace, by number.
    pub(super) pages: BTreeMap<u32, Vec<u8>>,
    pub(super) page_bytes: usize,
    pub(super) page_count: u32,
}

impl DatabaseLog {
    /// Which file the changes come from.
    pub fn kind(&self) -> LogKind {
        self.kind
    }

    /// The new content of a page, or `None` if the log does not change it.
    pub fn page(&self, number: u32) -> Option<&[u8]> {
        self.pages.get(&number).map(Vec::as_slice)
    }

    /// The size of a page.
    pub fn page_bytes(&self) -> usize {
        self.page_bytes
    }

    /// The number of pages in the database after the log is applied.
    pub fn page_count(&self) -> u32 {
        self.page_count
    }

    /// The page that SQLite reserves for file locks. A log never contains it, even if the database grows past it.
    pub fn lock_page(&self) -> u32 {
        header::lock_page(self.page_bytes)
    }

    /// Whether a database that begins with `header` has pages of the same size.
    pub fn has_page_size_of(&self, header: &[u8]) -> bool {
        header::parse(header).is_ok_and(|header| header.page_bytes == self.page_bytes)
    }

    pub(super) fn held_bytes(&self) -> u64 {
        to_u64(self.pages.len()).saturating_mul(to_u64(self.page_bytes))
    }
}

/// The changes in a log exceed [`Limits::sqlite_log_bytes`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogTooLarge;

/// Collects the changes in a log as it streams by. A damaged end is not a fault, because SQLite ignores it.
pub struct LogReader(Reader);

enum Reader {
    Journal(JournalReader),
    WriteAhead(WalReader),
}

impl LogReader {
    /// Starts at the beginning of the file.
    pub fn new(kind: LogKind, limits: &Limits) -> Self {
        let max_bytes = max_bytes(limits);
        Self(match kind {
            LogKind::Journal => Reader::Journal(JournalReader::new(max_bytes)),
            LogKind::WriteAhead => Reader::WriteAhead(WalReader::new(max_bytes)),
        })
    }

    /// Takes the next piece of the file.
    pub fn feed(&mut self, bytes: &[u8]) {
        match &mut self.0 {
            Reader::Journal(reader) => reader.feed(bytes),
            Reader::WriteAhead(reader) => reader.feed(bytes),
        }
    }

    /// Returns the changes, or `None` if SQLite would ignore the file.
    ///
    /// # Errors
    /// The changes do not fit into the memory that the limits allow.
    pub fn finish(self) -> Result<Option<DatabaseLog>, LogTooLarge> {
        match self.0 {
            Reader::Journal(reader) => reader.finish(),
            Reader::WriteAhead(reader) => reader.finish(),
        }
    }
}

/// The memory limit for one log: the larger of `sqlite-log-bytes` and `probe-bytes`.
pub(super) fn max_bytes(limits: &Limits) -> u64 {
    limits.sqlite_log_bytes.max(limits.probe_bytes)
}
