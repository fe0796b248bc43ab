//! Defines the lines with which dump programs say that they have finished.

/// The line with which a program ends a complete dump.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EndMarker {
    Database,
    Cluster,
    Mysql,
    MysqlPump,
    /// A statement that restores a variable. It is the only end marker of phpMyAdmin, and of dumps without comments.
    Variable(&'static str),
    Commit,
}

impl EndMarker {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Database => "-- PostgreSQL database dump complete",
            Self::Cluster => "-- PostgreSQL database cluster dump complete",
            Self::Mysql => "-- Dump completed",
            Self::MysqlPump => "-- Dump end time",
            Self::Variable(line) => line,
            Self::Commit => "COMMIT;",
        }
    }
}

/// Whether `text` has a line that only the end of an SQL dump has. Only comments count, because scripts may have
/// the same statements.
pub fn has_dump_end_marker(text: &[u8]) -> bool {
    let comments = [EndMarker::Database, EndMarker::Cluster, EndMarker::Mysql, EndMarker::MysqlPump];
    let is_marker = |line: &[u8]| comments.iter().any(|marker| line.starts_with(marker.as_str().as_bytes()));
    text.split(|byte| *byte == b'\n').any(is_marker)
}
