//! Recognises database dumps as SQL by their first lines.

/// The program that wrote a dump as SQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SqlProgram {
    /// `pg_dump` of PostgreSQL.
    PgDump,
    /// `pg_dumpall` of PostgreSQL.
    PgDumpAll,
    /// `mysqldump`.
    MysqlDump,
    /// `mariadb-dump`.
    MariadbDump,
    /// `mysqlpump`.
    MysqlPump,
    /// An export of phpMyAdmin.
    PhpMyAdmin,
    /// `.dump` of `sqlite3`, or `iterdump` of Python.
    Sqlite,
    /// Any other program, or a person.
    Unknown,
}

impl SqlProgram {
    /// The name of the program.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::PgDump => "pg_dump",
            Self::PgDumpAll => "pg_dumpall",
            Self::MysqlDump => "mysqldump",
            Self::MariadbDump => "mariadb-dump",
            Self::MysqlPump => "mysqlpump",
            Self::PhpMyAdmin => "phpMyAdmin",
            Self::Sqlite => "sqlite3",
            Self::Unknown => "an unknown program",
        }
    }

    /// The program that starts its messages with its name, as in `pg_dump: error: …`.
    pub fn of_message(line: &[u8]) -> Option<Self> {
        let programs = [Self::PgDump, Self::PgDumpAll, Self::MysqlDump, Self::MariadbDump, Self::MysqlPump];
        let writes = |program: &Self| {
            line.strip_prefix(program.as_str().as_bytes()).is_some_and(|message| message.starts_with(b": "))
        };
        programs.into_iter().find(writes)
    }

    /// The program that starts a dump with this line, which is not a message.
    fn of_first_line(line: &[u8]) -> Option<Self> {
        const FIRST_LINES: &[(&[u8], SqlProgram)] = &[
            // Some servers write the next statements on the same line.
            (b"PRAGMA foreign_keys=OFF;", SqlProgram::Sqlite),
            (b"BEGIN TRANSACTION;", SqlProgram::Sqlite),
            (b"-- MySQL dump ", SqlProgram::MysqlDump),
            (b"-- MariaDB dump ", SqlProgram::MariadbDump),
            (b"-- Dump created by MySQL pump utility", SqlProgram::MysqlPump),
            (b"-- phpMyAdmin SQL Dump", SqlProgram::PhpMyAdmin),
        ];
        match line {
            b"-- PostgreSQL database dump" => Some(Self::PgDump),
            b"-- PostgreSQL database cluster dump" => Some(Self::PgDumpAll),
            _ => FIRST_LINES.iter().find(|(start, _)| line.starts_with(start)).map(|(_, program)| *program),
        }
    }
}

/// Whether the line sets a variable like the first statement of `mysqldump`: `/*!40101 SET …`.
fn is_mysql_setting(line: &[u8]) -> bool {
    matches!(line, [b'/', b'*', b'!', b'0'..=b'9', _, _, _, _, b' ', b'S', b'E', b'T', b' ', ..])
}

/// Whether the line starts a statement that is common at the start of dumps. Words that also start shell scripts or sentences must be in
/// upper case.
fn is_statement(line: &[u8]) -> bool {
    let any_case: [&[u8]; 5] =
        [b"CREATE TABLE ", b"CREATE DATABASE ", b"DROP TABLE ", b"DROP DATABASE ", b"INSERT INTO "];
    let upper_case: [&[u8]; 5] = [b"SET ", b"USE ", b"BEGIN;", b"START TRANSACTION;", b"ALTER TABLE "];
    let starts = |start: &&[u8]| line.get(..start.len()).is_some_and(|word| word.eq_ignore_ascii_case(start));
    any_case.iter().any(starts) || upper_case.iter().any(|start| line.starts_with(start))
}

/// Whether the line may be a message of any program: text that begins no script or document.
fn is_message(line: &[u8]) -> bool {
    let is_text = std::str::from_utf8(line)
        .is_ok_and(|text| !text.contains(|c: char| c.is_control() && !matches!(c, '\t' | '\u{1b}')));
    is_text && !matches!(line, [b'#', b'!', ..] | [b'<' | b'{' | b'`', ..])
}

/// How a dump as SQL starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SqlStart<'a> {
    /// The program that wrote it.
    pub program: SqlProgram,
    /// The first message of the program or another one, if error output is in the file, too.
    pub message: Option<&'a [u8]>,
    /// Offset of the dump after such messages; `None` if there are only messages.
    pub offset: Option<usize>,
}

/// Bytes in which a dump must start.
pub const SQL_HEAD_BYTES: usize = 16 << 10;

/// Whether the first line may start a dump: a quick look, for files that nobody calls a dump. Text before a dump is not accepted, except for
/// messages of the program that wrote it.
pub fn may_start_sql_dump(head: &[u8]) -> bool {
    let head = head.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(head).trim_ascii_start();
    if !matches!(head, [b'-' | b'/' | b'P' | b'B' | b'p' | b'm' | b'C' | b'D' | b'I' | b'S' | b'U' | b'A', ..]) {
        return false;
    }
    let line = head.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii_end();
    line.starts_with(b"--")
        || line.starts_with(b"/*!")
        || line.starts_with(b"/*M!")
        || SqlProgram::of_first_line(line).is_some()
        || SqlProgram::of_message(line).is_some()
        || is_statement(line)
}

/// Recognises a dump as SQL by its first [`SQL_HEAD_BYTES`].
pub fn detect_sql_dump(head: &[u8]) -> Option<SqlStart<'_>> {
    /// The first line of a dump by MariaDB, for clients that do not know the sandbox mode.
    const SANDBOX: [&[u8]; 2] = [b"/*M!999999\\-", b"/*!999999\\-"];
    let head = head.get(..SQL_HEAD_BYTES).unwrap_or(head);
    let head_start = if head.starts_with(b"\xEF\xBB\xBF") { 3 } else { 0 };
    let (mut message, mut has_sandbox, mut has_comments) = (None, false, false);
    // The first line that is neither a comment nor a known statement, and its offset.
    let mut other_line: Option<(usize, &[u8])> = None;
    let mut next = head_start;
    for line in head.get(head_start..).unwrap_or_default().split_inclusive(|byte| *byte == b'\n') {
        let start = next;
        next = next.saturating_add(line.len());
        let line = line.trim_ascii();
        // The first name in a tar can be that of a statement.
        if line.contains(&0) {
            break;
        }
        if let Some(program) = SqlProgram::of_first_line(line) {
            let program = if has_sandbox { SqlProgram::MariadbDump } else { program };
            if let Some((other_start, text)) = other_line.filter(|_| message.is_none()) {
                // People write statements before a dump, such as one that creates a user.
                return Some(match program.begins_statement(text) {
                    true => SqlStart { program, message: None, offset: Some(other_start) },
                    false => SqlStart { program, message: Some(text), offset: Some(start) },
                });
            }
            let message = message.map(|(_, message)| message);
            return Some(SqlStart { program, message, offset: Some(start) });
        }
        let is_setting = is_mysql_setting(line);
        if message.is_none() && other_line.is_none() && (is_setting || is_statement(line)) {
            let program = match (is_setting && !has_comments, has_sandbox) {
                (true, true) => SqlProgram::MariadbDump,
                (true, false) => SqlProgram::MysqlDump,
                _ => SqlProgram::Unknown,
            };
            return Some(SqlStart { program, message: None, offset: Some(start) });
        }
        if SANDBOX.iter().any(|start| line.starts_with(start)) {
            has_sandbox = true;
        } else if let Some(program) = SqlProgram::of_message(line) {
            message.get_or_insert((program, line));
        } else if line.starts_with(b"--") || line.starts_with(b"# ") {
            has_comments |= line != b"--";
        } else if message.is_none() && !line.is_empty() {
            if !is_message(line) || line == b"BEGIN TRANSACTION;" {
                break;
            }
            other_line.get_or_insert((start, line));
        }
    }
    let only_messages = message.map(|(program, message)| SqlStart { program, message: Some(message), offset: None });
    let only_sandbox = SqlStart { program: SqlProgram::MariadbDump, message: None, offset: Some(head_start) };
    only_messages.or_else(|| has_sandbox.then_some(only_sandbox))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_recognised_by_their_first_lines() {
        for (head, program, offset) in [
            ("--\n-- PostgreSQL database dump\n--\n", SqlProgram::PgDump, Some(3)),
            ("--\r\n-- PostgreSQL database cluster dump\r\n--\r\n", SqlProgram::PgDumpAll, Some(4)),
            ("\u{feff}-- MySQL dump 10.13  Distrib 8.0.36\n", SqlProgram::MysqlDump, Some(3)),
            ("/*M!999999\\- enable the sandbox mode */ \n-- MariaDB dump 10.19\n", SqlProgram::MariadbDump, Some(41)),
            ("/*!40101 SET @saved_cs_client = @@character_set_client */;\n", SqlProgram::MysqlDump, Some(0)),
            ("-- HeidiSQL\n/*!40101 SET NAMES utf8 */;\n", SqlProgram::Unknown, Some(12)),
            ("# notes\n\ncreate table x (y int);\n", SqlProgram::Unknown, Some(9)),
            ("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n", SqlProgram::Sqlite, Some(0)),
            ("mysqldump: [Warning] x\n-- MySQL dump 10.13\n", SqlProgram::MysqlDump, Some(23)),
            ("PRAGMA foreign_keys=OFF;BEGIN TRANSACTION;CREATE TABLE x(y);\n", SqlProgram::Sqlite, Some(0)),
            ("pg_dump: error: x\nDETAIL: y\n", SqlProgram::PgDump, None),
            ("Welcome to db1\n--\n-- PostgreSQL database dump\n--\n", SqlProgram::PgDump, Some(18)),
            ("/usr/bin/mysqldump: x\n/*M!999999\\- x */\n-- MariaDB dump 10.19\n", SqlProgram::MariadbDump, Some(40)),
            ("CREATE USER x;\n--\n-- PostgreSQL database dump\n--\n", SqlProgram::PgDump, Some(0)),
        ] {
            let start = detect_sql_dump(head.as_bytes()).unwrap();
            assert_eq!((start.program, start.offset), (program, offset), "{head}");
            let has_message = head.contains("dump: ") || head.starts_with("Welcome");
            assert_eq!(start.message.is_some(), has_message, "{head}");
        }
        for head in [
            "",
            "--\n",
            "-- PostgreSQL database dump complete\n",
            "-- module\nimport x\n",
            "set -e\n",
            "#!/bin/sh\ncat << END\n-- MySQL dump 10.13\n",
            "Welcome\nSET x = 1;\n",
            "SET 1/a.txt\0\0\n",
        ] {
            assert_eq!(detect_sql_dump(head.as_bytes()), None, "{head}");
        }
    }
}
