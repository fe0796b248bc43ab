//! Lists the keywords that can begin a statement in each SQL dialect.
//!
//! If a statement begins with any other word, a restore either stops or skips everything up to the next semicolon.

use super::SqlProgram;

/// The first keywords of all statements in PostgreSQL 7 to 19. `END` and `RETURN` occur in function bodies that are not
/// quoted.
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

/// The first keywords of all statements in SQLite 3.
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

/// The first keywords of all statements in MySQL 5 to 9 and MariaDB 5 to 12.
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

/// The commands of the `mysql` client.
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
    /// Whether `text` can begin a statement or a client command in a dump by this program. The caller may have removed
    /// quoted strings from `text`.
    pub fn begins_statement(self, text: &[u8]) -> bool {
        // This is a fast path, because most statements in a dump are inserts.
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
            // Without a keyword, the text may be a query in parentheses, a client command that starts with a dot or a
            // backslash, or the byte order mark of an appended dump.
            return matches!(rest, [] | [b'(' | b'.' | 0xEF, ..] | [b'\\', b'a'..=b'z' | b'A'..=b'Z' | b'.' | b'-', ..]);
        }

        // These characters do not follow a keyword, but they occur in messages such as `set: command failed`.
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
