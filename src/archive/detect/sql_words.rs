//! The words that begin statements. A program that restores a dump stops at any other, or skips what follows up to a semicolon.

use super::SqlProgram;

/// All of PostgreSQL 7 to 19. `END` and `RETURN` begin parts of functions that are not in quotes.
const POSTGRES: &[&str] = &[
    "INSERT",
    "ALTER",
    "CREATE",
    "SET",
    "SELECT",
    "COPY",
    "COMMENT",
    "GRANT",
    "REVOKE",
    "DROP",
    "ABORT",
    "ANALYSE",
    "ANALYZE",
    "BEGIN",
    "CALL",
    "CHECKPOINT",
    "CLOSE",
    "CLUSTER",
    "COMMIT",
    "DEALLOCATE",
    "DECLARE",
    "DELETE",
    "DISCARD",
    "DO",
    "END",
    "EXECUTE",
    "EXPLAIN",
    "FETCH",
    "IMPORT",
    "LISTEN",
    "LOAD",
    "LOCK",
    "MERGE",
    "MOVE",
    "NOTIFY",
    "PREPARE",
    "REASSIGN",
    "REFRESH",
    "REINDEX",
    "RELEASE",
    "REPACK",
    "RESET",
    "RETURN",
    "ROLLBACK",
    "SAVEPOINT",
    "SECURITY",
    "SHOW",
    "START",
    "TABLE",
    "TRUNCATE",
    "UNLISTEN",
    "UPDATE",
    "VACUUM",
    "VALUES",
    "WAIT",
    "WITH",
];

/// All of SQLite 3.
const SQLITE: &[&str] = &[
    "INSERT",
    "CREATE",
    "PRAGMA",
    "ALTER",
    "ANALYZE",
    "ATTACH",
    "BEGIN",
    "COMMIT",
    "DELETE",
    "DETACH",
    "DROP",
    "END",
    "EXPLAIN",
    "REINDEX",
    "RELEASE",
    "REPLACE",
    "ROLLBACK",
    "SAVEPOINT",
    "SELECT",
    "UPDATE",
    "VACUUM",
    "VALUES",
    "WITH",
];

/// All of MySQL 5 to 9 and MariaDB 5 to 12.
const MYSQL: &[&str] = &[
    "INSERT",
    "SET",
    "CREATE",
    "DROP",
    "LOCK",
    "UNLOCK",
    "ALTER",
    "ANALYZE",
    "BACKUP",
    "BEGIN",
    "BINLOG",
    "CACHE",
    "CALL",
    "CASE",
    "CHANGE",
    "CHECK",
    "CHECKSUM",
    "CLONE",
    "COMMIT",
    "DEALLOCATE",
    "DECLARE",
    "DELETE",
    "DESC",
    "DESCRIBE",
    "DO",
    "END",
    "EXECUTE",
    "EXPLAIN",
    "FLUSH",
    "FOR",
    "GET",
    "GRANT",
    "HANDLER",
    "HELP",
    "IF",
    "IMPORT",
    "INSTALL",
    "KILL",
    "LOAD",
    "LOOP",
    "OPTIMIZE",
    "PREPARE",
    "PURGE",
    "RELEASE",
    "RENAME",
    "REPAIR",
    "REPEAT",
    "REPLACE",
    "RESET",
    "RESIGNAL",
    "RESTART",
    "REVOKE",
    "ROLLBACK",
    "SAVEPOINT",
    "SELECT",
    "SHOW",
    "SHUTDOWN",
    "SIGNAL",
    "SLAVE",
    "START",
    "STOP",
    "TABLE",
    "TRUNCATE",
    "UNINSTALL",
    "UPDATE",
    "USE",
    "VALUES",
    "WHILE",
    "WITH",
    "XA",
];

/// Commands of the client `mysql`.
const MYSQL_CLIENT: &[&str] = &[
    "CHARSET",
    "CLEAR",
    "CONNECT",
    "DELIMITER",
    "EDIT",
    "EGO",
    "EXIT",
    "GO",
    "NOPAGER",
    "NOTEE",
    "NOWARNING",
    "PAGER",
    "PRINT",
    "PROMPT",
    "QUERY_ATTRIBUTES",
    "QUIT",
    "REHASH",
    "RESETCONNECTION",
    "SANDBOX",
    "SOURCE",
    "STATUS",
    "SYSTEM",
    "TEE",
    "WARNINGS",
];

impl SqlProgram {
    /// Whether a statement or a command may begin with `text` in dumps by this program. Text in quotes may be missing in it.
    pub fn begins_statement(self, text: &[u8]) -> bool {
        // Most statements of many dumps.
        if text.starts_with(b"INSERT INTO ") {
            return true;
        }
        let lists: &[&[&str]] = match self {
            Self::PgDump | Self::PgDumpAll => &[POSTGRES],
            Self::Sqlite => &[SQLITE],
            Self::MysqlDump | Self::MariadbDump | Self::MysqlPump | Self::PhpMyAdmin => &[MYSQL, MYSQL_CLIENT],
            Self::Unknown => return true,
        };
        let text = text.trim_ascii_start();
        let word_bytes = text.iter().take_while(|byte| byte.is_ascii_alphabetic() || **byte == b'_').count();
        let (word, rest) = text.split_at_checked(word_bytes).unwrap_or((text, &[]));
        if word.is_empty() {
            // A query in brackets, a command, or the byte order mark of a dump that was appended.
            return matches!(rest, [] | [b'(' | b'.' | 0xEF, ..] | [b'\\', b'a'..=b'z' | b'A'..=b'Z' | b'.' | b'-', ..]);
        }
        let is_word_end =
            !matches!(rest.first(), Some(b'0'..=b'9' | b':' | b',' | b'.' | b'=' | b')' | b']' | b'!' | b'?'));
        is_word_end && lists.iter().copied().flatten().any(|known| word.eq_ignore_ascii_case(known.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_and_rows_begin_no_statement() {
        for (program, text, expected) in [
            (SqlProgram::PgDump, "create table x", true),
            (SqlProgram::PgDump, "SELECT(1)", true),
            (SqlProgram::PgDump, "(SELECT 1)", true),
            (SqlProgram::PgDump, "", true),
            (SqlProgram::PgDump, "1\tbread", false),
            (SqlProgram::PgDump, "set: command failed", false),
            (SqlProgram::PgDump, "PRAGMA x", false),
            (SqlProgram::Sqlite, "PRAGMA x", true),
            (SqlProgram::MysqlDump, "bash: warning: setlocale", false),
            (SqlProgram::MysqlDump, "Connection reset by peer", false),
            (SqlProgram::MysqlDump, "\\- enable", true),
            (SqlProgram::MysqlDump, "\\,1),(2", false),
            (SqlProgram::MysqlDump, "/usr/bin/mysqldump: x", false),
            (SqlProgram::Unknown, "Connection reset by peer", true),
        ] {
            assert_eq!(program.begins_statement(text.as_bytes()), expected, "{text}");
        }
    }
}
