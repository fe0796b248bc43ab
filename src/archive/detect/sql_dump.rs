//! Recognises SQL dumps, and the program that wrote them, by their first lines.
//!
//! A dump may be preceded by error messages, because backup scripts often redirect both outputs into the same file.

use std::ops::ControlFlow;

/// The program that wrote an SQL dump.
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

    /// Returns the program that wrote a message such as `pg_dump: error: …`, which begins with the program's name.
    pub fn from_message(line: &[u8]) -> Option<Self> {
        let programs = [Self::PgDump, Self::PgDumpAll, Self::MysqlDump, Self::MariadbDump, Self::MysqlPump];
        let writes = |program: &Self| {
            line.strip_prefix(program.as_str().as_bytes()).is_some_and(|message| message.starts_with(b": "))
        };
        programs.into_iter().find(writes)
    }

    /// Returns the program whose dumps begin with this line.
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

/// Whether the line starts a statement that is common at the start of dumps. Keywords that could also start a shell
/// script or a sentence must be in upper case.
fn is_statement(line: &[u8]) -> bool {
    const CHANGES: [&[u8]; 3] = [b"CREATE ", b"DROP ", b"ALTER "];
    const OBJECTS: [&[u8]; 12] = [
        b"TABLE",
        b"DATABASE",
        b"SCHEMA",
        b"SEQUENCE",
        b"EXTENSION",
        b"OR REPLACE",
        b"ROLE",
        b"USER",
        b"TYPE",
        b"VIEW",
        b"FUNCTION",
        b"INDEX",
    ];
    let is_object = |rest: &[u8]| OBJECTS.iter().any(|object| rest.trim_ascii_start().starts_with(object));
    if CHANGES.iter().filter_map(|word| line.strip_prefix(*word)).any(is_object) {
        return true;
    }
    let any_case: [&[u8]; 9] = [
        b"CREATE TABLE ",
        b"CREATE DATABASE ",
        b"DROP TABLE ",
        b"DROP DATABASE ",
        b"INSERT INTO ",
        b"INSERT  INTO ",
        b"REPLACE INTO ",
        b"LOCK TABLES ",
        b"SET NAMES ",
    ];
    let upper_case: [&[u8]; 7] =
        [b"SET ", b"USE ", b"BEGIN;", b"START TRANSACTION;", b"PRAGMA ", b"INSERT ", b"TRUNCATE "];
    if line.starts_with(b"COPY ") && line.ends_with(b" FROM stdin;") {
        return true;
    }
    let starts = |start: &&[u8]| line.get(..start.len()).is_some_and(|word| word.eq_ignore_ascii_case(start));
    any_case.iter().any(starts) || upper_case.iter().any(|start| line.starts_with(start))
}

/// Whether the line may be a message from some program. It must be text, and must not look like the start of a script,
/// markup or JSON.
fn is_message(line: &[u8]) -> bool {
    let is_text = std::str::from_utf8(line)
        .is_ok_and(|text| !text.contains(|c: char| c.is_control() && !matches!(c, '\t' | '\u{1b}')));
    is_text && !matches!(line, [b'#', b'!', ..] | [b'<' | b'{' | b'`', ..])
}

/// Describes the beginning of an SQL dump.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SqlStart<'a> {
    /// The program that wrote the dump.
    pub program: SqlProgram,
    /// The first message before the dump, if error output was written into the same file.
    pub message: Option<&'a [u8]>,
    /// The offset of the dump after such messages, or `None` if the file has only messages.
    pub offset: Option<usize>,
}

/// A dump must start within this many bytes.
pub const SQL_HEAD_BYTES: usize = 16 << 10;

const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// The beginnings of the line with which MariaDB enables its sandbox mode, before the usual first line of a dump.
const SANDBOX_PREFIXES: [&[u8]; 2] = [b"/*M!999999\\-", b"/*!999999\\-"];

/// Whether the first line may start a dump. This is a quick test for files whose name does not suggest a dump. It
/// accepts no text before the dump, except for messages from a dump program.
pub fn may_start_sql_dump(head: &[u8]) -> bool {
    let head = head.strip_prefix(BYTE_ORDER_MARK).unwrap_or(head).trim_ascii_start();
    // Most files can be rejected by their first byte. These are the first bytes of the usual lines that match below.
    if !matches!(head, [b'-' | b'/' | b'P' | b'B' | b'p' | b'm' | b'C' | b'D' | b'I' | b'S' | b'U' | b'A', ..]) {
        return false;
    }
    let line = head.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii_end();
    line.starts_with(b"--")
        || line.starts_with(b"/*!")
        || line.starts_with(b"/*M!")
        || SqlProgram::of_first_line(line).is_some()
        || SqlProgram::from_message(line).is_some()
        || is_statement(line)
}

/// Recognises an SQL dump by its first [`SQL_HEAD_BYTES`].
pub fn detect_sql_dump(head: &[u8]) -> Option<SqlStart<'_>> {
    let head = head.get(..SQL_HEAD_BYTES).unwrap_or(head);
    let text_offset = if head.starts_with(BYTE_ORDER_MARK) { BYTE_ORDER_MARK.len() } else { 0 };

    let mut preamble = Preamble::default();
    let mut next_offset = text_offset;
    for line in head.get(text_offset..).unwrap_or_default().split_inclusive(|byte| *byte == b'\n') {
        let offset = next_offset;
        next_offset = next_offset.saturating_add(line.len());
        let line = line.trim_ascii();

        // A tar begins with the name of a member, which can look like a statement, but NULs follow that name.
        if line.contains(&0) {
            break;
        }
        if preamble.skip_comment(line) {
            continue;
        }
        if let Some(program) = SqlProgram::of_first_line(line) {
            if is_script_for_sqlite(head.get(offset..).unwrap_or_default()) {
                return Some(SqlStart { program: SqlProgram::Unknown, message: None, offset: Some(offset) });
            }
            return Some(preamble.start_at_first_line(program, offset));
        }
        if let Some(start) = preamble.start_at_statement(line, offset) {
            // People add statements before a dump, such as one that creates a user.
            let comments = head.split(|byte| *byte == b'\n').filter(|line| line.starts_with(b"-- "));
            let later = comments.map(<[u8]>::trim_ascii).find_map(SqlProgram::of_first_line);
            return Some(SqlStart { program: later.unwrap_or(start.program), ..start });
        }
        if preamble.add_line(line, offset).is_break() {
            break;
        }
    }
    preamble.start_without_dump(text_offset).or_else(|| start_after_warning(head))
}

/// Recognises SQL of an unknown writer after a few lines with a warning, such as PHP or kubectl write them.
fn start_after_warning(head: &[u8]) -> Option<SqlStart<'_>> {
    const MAX_LINES: usize = 8;
    const WARNINGS: [&str; 6] =
        ["warning", "notice", "deprecated", "php ", "defaulted container", "unable to use a tty"];

    let is_warning = |line: &[u8]| {
        let line = line.strip_prefix(b"<b>").unwrap_or(line).to_ascii_lowercase();
        WARNINGS.iter().any(|warning| line.starts_with(warning.as_bytes()))
    };
    let mut message = None;
    let mut offset = 0_usize;
    for line in head.split_inclusive(|byte| *byte == b'\n').take(MAX_LINES) {
        match line.trim_ascii() {
            b"" | b"<br />" => {}
            line if is_warning(line) => message = message.or(Some(line)),
            _ if message.is_none() => return None,
            _ => {
                let program = detect_sql_dump(head.get(offset..)?)?.program;
                return Some(SqlStart { program, message, offset: Some(offset) });
            }
        }
        offset = offset.saturating_add(line.len());
    }
    None
}

/// Whether `text` has the first line of a dump by `sqlite3`, but not the `BEGIN TRANSACTION` that follows in a dump.
fn is_script_for_sqlite(text: &[u8]) -> bool {
    let rest = text.strip_prefix(b"PRAGMA foreign_keys=OFF;").unwrap_or_default();
    rest.contains(&b';') && memchr::memmem::find(rest, b"BEGIN TRANSACTION;").is_none()
}

/// Whether the comments at the start of SQL say that a program has exported it.
pub(super) fn has_export_header(head: &[u8]) -> bool {
    const WORDS: [&str; 8] =
        ["dump", "export", "backup", "data transfer", "heidisql", "sqlyog", "tableplus", "sqlitestudio"];
    let comments = detect_sql_dump(head).and_then(|start| head.get(..start.offset?)).unwrap_or_default();
    let comments = String::from_utf8_lossy(comments).to_ascii_lowercase();
    WORDS.iter().any(|word| comments.contains(word))
}

/// A summary of the lines before the start of a dump.
#[derive(Default)]
struct Preamble<'a> {
    /// The first message from a dump program, and that program.
    program_message: Option<(SqlProgram, &'a [u8])>,
    /// The offset and text of the first line that is not a comment, a known statement or such a message.
    other_line: Option<(usize, &'a [u8])>,
    has_sandbox: bool,
    has_comments: bool,
    /// Whether a comment that began with `/*` is still open.
    is_in_comment: bool,
    /// Whether a known statement has followed `other_line`.
    has_later_statement: bool,
}

impl<'a> Preamble<'a> {
    /// Returns whether `line` belongs to a comment between `/*` and `*/` that MySQL does not execute.
    fn skip_comment(&mut self, line: &[u8]) -> bool {
        let begins = line.starts_with(b"/*") && !line.starts_with(b"/*!") && !line.starts_with(b"/*M!");
        if !begins && !self.is_in_comment {
            return false;
        }
        self.has_comments = true;
        self.is_in_comment = memchr::memmem::find(line, b"*/").is_none();
        true
    }

    /// Describes a dump that has the usual first line of `program` at `offset`.
    fn start_at_first_line(&self, program: SqlProgram, offset: usize) -> SqlStart<'a> {
        let program = if self.has_sandbox { SqlProgram::MariadbDump } else { program };
        match (self.program_message, self.other_line) {
            (Some((_, message)), _) => SqlStart { program, message: Some(message), offset: Some(offset) },
            (None, Some((line_offset, line))) if program.begins_statement(line) => {
                SqlStart { program, message: None, offset: Some(line_offset) }
            }
            (None, Some((_, line))) => SqlStart { program, message: Some(line), offset: Some(offset) },
            (None, None) => SqlStart { program, message: None, offset: Some(offset) },
        }
    }

    /// Describes a dump that begins directly with a statement, if `line` is one and no message precedes it.
    fn start_at_statement(&self, line: &[u8], offset: usize) -> Option<SqlStart<'a>> {
        if self.program_message.is_some() || self.other_line.is_some() {
            return None;
        }
        let is_setting = is_mysql_setting(line);
        if !is_setting && !is_statement(line) {
            return None;
        }

        // Other programs write the same settings as mysqldump, but put comments of their own before them.
        let is_from_mysql_tool = is_setting && !self.has_comments;
        let program = if !is_from_mysql_tool {
            SqlProgram::Unknown
        } else if self.has_sandbox {
            SqlProgram::MariadbDump
        } else {
            SqlProgram::MysqlDump
        };
        Some(SqlStart { program, message: None, offset: Some(offset) })
    }

    /// Records a line that does not start a dump. Breaks if the line shows that no dump can follow.
    fn add_line(&mut self, line: &'a [u8], offset: usize) -> ControlFlow<()> {
        if SANDBOX_PREFIXES.iter().any(|prefix| line.starts_with(prefix)) {
            self.has_sandbox = true;
        } else if let Some(program) = SqlProgram::from_message(line) {
            self.program_message.get_or_insert((program, line));
        } else if line.starts_with(b"--") || (line.starts_with(b"#") && !line.starts_with(b"#!")) {
            self.has_comments |= line != b"--";
        } else if self.program_message.is_none() && !line.is_empty() {
            self.has_later_statement |= is_statement(line);
            if !is_message(line) {
                return ControlFlow::Break(());
            }
            self.other_line.get_or_insert((offset, line));
        }
        ControlFlow::Continue(())
    }

    /// Describes a file in which no dump starts, if its lines still show that a dump program wrote it.
    fn start_without_dump(&self, text_offset: usize) -> Option<SqlStart<'a>> {
        if let Some((program, message)) = self.program_message {
            return Some(SqlStart { program, message: Some(message), offset: None });
        }
        if self.has_sandbox {
            return Some(SqlStart { program: SqlProgram::MariadbDump, message: None, offset: Some(text_offset) });
        }
        // A script can begin with any statement. A more usual one must follow, because prose can begin alike.
        let (offset, line) = self.other_line?;
        if !self.has_later_statement {
            return None;
        }
        let dialects = [SqlProgram::PgDump, SqlProgram::MysqlDump, SqlProgram::Sqlite];
        let is_sql = line.starts_with(b"/*!") || dialects.iter().any(|dialect| dialect.begins_statement(line));
        is_sql.then_some(SqlStart { program: SqlProgram::Unknown, message: None, offset: Some(offset) })
    }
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
