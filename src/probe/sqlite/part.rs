//! Defines the evidence that the probe `sqlite` keeps of a database or a log, so that the two can be checked together
//! later.
//!
//! A *log* is a sidecar file, `DATABASE-wal` or `DATABASE-journal`, with pages that SQLite applies when it opens the
//! database.

use veritar_core::Limits;

use super::SqliteProbe;
use super::log::{DatabaseLog, LogKind, LogReader, LogTooLarge};
use crate::evidence::Evidence;
use crate::kind::Probe;
use crate::result::ProbeResult;

/// A database or one of its logs.
pub enum DatabasePart {
    /// The structure of a database. It is kept even if it is intact, because applying a mismatched log would damage it.
    Database(Box<SqliteProbe>),
    /// A log that SQLite would apply.
    Log(LogKind, Result<DatabaseLog, LogTooLarge>),
}

impl DatabasePart {
    pub(super) fn of(result: &ProbeResult) -> Option<&Self> {
        result.evidence.iter().find_map(|evidence| match evidence {
            Evidence::DatabasePart(part) => Some(part),
            _ => None,
        })
    }

    /// The approximate memory use in bytes.
    pub(super) fn held_bytes(&self) -> u64 {
        match self {
            Self::Database(database) => database.reader.held_bytes(),
            Self::Log(_, log) => log.as_ref().map_or(0, DatabaseLog::held_bytes),
        }
    }
}

impl std::fmt::Debug for DatabasePart {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Database(_) => f.write_str("Database"),
            Self::Log(kind, _) => write!(f, "Log({kind:?})"),
        }
    }
}

/// The probe for a member that has the name of a log.
pub(super) struct LogProbe {
    kind: LogKind,
    reader: LogReader,
}

impl LogProbe {
    pub(super) fn new(kind: LogKind, limits: &Limits) -> Self {
        Self { kind, reader: LogReader::new(kind, limits) }
    }
}

impl Probe for LogProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.reader.feed(bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if let Some(log) = self.reader.finish().transpose() {
            result.evidence.push(Evidence::DatabasePart(DatabasePart::Log(self.kind, log)));
        }
        result
    }
}
