//! What the comments and statements of a dump say: where it begins and ends, and facts about it.

use memchr::memmem;
use veritar_archive::SqlProgram;
use veritar_core::code::{self, Severity};
use veritar_core::escaped_short;

use super::quoted;
use super::statements::Part;
use super::syntax::SyntaxCheck;
use super::values::Flaw;
use crate::restored::Restored;
use crate::result::ProbeResult;

/// What a program writes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EndMarker {
    Database,
    Cluster,
    Mysql,
    MysqlPump,
    /// The statement that restores a variable, where comments are left out. phpMyAdmin has no other end.
    Variable(&'static str),
    Commit,
}

impl EndMarker {
    fn as_str(self) -> &'static str {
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

/// Variables that dumps by `mysqldump` and phpMyAdmin save at their start, and the lines that restore them at their end.
const SAVED_VARIABLES: [(&str, &str); 2] = [
    ("@OLD_SQL_NOTES", "/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;"),
    ("@OLD_COLLATION_CONNECTION", "/*!40101 SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION */;"),
];

pub(super) struct Contents {
    program: SqlProgram,
    /// The end markers that are still missing.
    missing: Vec<EndMarker>,
    has_marker: bool,
    /// Whether a database of PostgreSQL begins in it. `pg_dumpall --globals-only` writes none.
    has_database: bool,
    /// Offset of the last end marker.
    ended_at: Option<u64>,
    has_statement: bool,
    /// Whether a program for MySQL says that rows follow, even if there are none.
    has_data_part: bool,
    /// Whether there is more than what `sqlite3` writes for an empty database.
    has_content: bool,
    /// The key of a `\restrict` that must be lifted again.
    restriction: Option<Vec<u8>>,
    /// Whether the current lines are those of a routine or trigger of MySQL.
    is_in_routine: bool,
    /// Where another dump begins before the last one ended.
    restarted_at: Option<u64>,
    /// Where the rows of a table begin that have not ended yet. Without locks in the dump, that is not known.
    locked_at: Option<u64>,
    /// Where the rows of a table ended early: `mysqldump --force` continues with the next one.
    cut_at: Option<u64>,
    /// Offset and text of a message of the program.
    message: Option<(u64, String)>,
    /// Offset and description of the first row with a wrong number of columns.
    wrong_row: Option<(u64, String)>,
    syntax: SyntaxCheck,
    server_version: Option<String>,
    database: Option<String>,
    /// A database that a dump of a cluster must have, until it is found.
    pub(super) missing_database: Option<String>,
    restored: Restored,
    /// The schema of the next definition; empty if it is not known.
    schema: Vec<u8>,
    rows: Option<u64>,
    characters: Characters,
}

impl Contents {
    pub(super) fn new(program: SqlProgram) -> Self {
        Self {
            program,
            missing: Vec::new(),
            has_marker: false,
            has_database: false,
            ended_at: None,
            has_statement: false,
            has_data_part: false,
            has_content: false,
            restriction: None,
            is_in_routine: false,
            restarted_at: None,
            locked_at: None,
            cut_at: None,
            message: None,
            wrong_row: None,
            syntax: SyntaxCheck::default(),
            server_version: None,
            database: None,
            missing_database: None,
            restored: Restored::default(),
            schema: Vec::new(),
            rows: None,
            characters: Characters::default(),
        }
    }

    pub(super) fn program(&self) -> SqlProgram {
        self.program
    }

    pub(super) fn set_rows(&mut self, rows: u64) {
        self.rows = (self.program != SqlProgram::Sqlite).then_some(rows);
        self.restored.has_rows |= rows > 0;
    }

    fn begin(&mut self, marker: EndMarker, offset: u64) {
        self.has_marker = true;
        if self.missing.contains(&marker) {
            self.restarted_at.get_or_insert(offset);
        } else {
            self.missing.push(marker);
        }
    }

    fn end(&mut self, marker: EndMarker, offset: u64) {
        self.ended_at = Some(offset);
        self.missing.retain(|missing| *missing != marker);
    }

    /// Adds a part of a dump by PostgreSQL or SQLite.
    pub(super) fn add_part(&mut self, part: &Part<'_>, offset: u64) {
        match part {
            Part::Comment(text) if self.program != SqlProgram::Sqlite => {
                self.add_postgres_comment(text.trim_ascii(), offset)
            }
            Part::Comment(_) => {}
            Part::Command(text) => {
                self.syntax.add_command(text, offset);
                self.add_command(text.trim_ascii());
            }
            Part::Unfinished(start) => {
                self.find_message(start, offset);
                self.syntax.add_start(self.program, start, offset, true);
            }
            Part::Statement(start) => {
                self.syntax.add_start(self.program, start, offset, false);
                self.has_statement = true;
                self.find_message(start, offset);
                self.add_definition(start);
                match start.trim_ascii_end() {
                    b"BEGIN TRANSACTION" if self.program == SqlProgram::Sqlite => self.begin(EndMarker::Commit, offset),
                    b"COMMIT" => self.end(EndMarker::Commit, offset),
                    b"ROLLBACK" if self.program == SqlProgram::Sqlite => {
                        self.end(EndMarker::Commit, offset);
                        self.message.get_or_insert_with(|| (offset, quoted(b"ROLLBACK; -- due to errors")));
                    }
                    start => self.has_content |= !start.starts_with(b"PRAGMA "),
                }
            }
            Part::DumpInRows => {
                self.restarted_at.get_or_insert(offset);
            }
            Part::WrongRow(statement, row) => {
                self.wrong_row.get_or_insert_with(|| (offset, format!("{}: {row}", table(statement))));
            }
            Part::Flawed(statement, flaw) => self.add_flaw(statement, offset, *flaw),
        }
    }

    /// Adds a part of a dump by MySQL, MariaDB or phpMyAdmin. Only its syntax counts: the rest is known from its lines.
    pub(super) fn add_mysql_part(&mut self, part: &Part<'_>, offset: u64) {
        match part {
            Part::Statement(start) => self.syntax.add_start(self.program, start, offset, false),
            Part::Unfinished(start) => self.syntax.add_start(self.program, start, offset, true),
            Part::Flawed(statement, flaw) => self.add_flaw(statement, offset, *flaw),
            _ => {}
        }
    }

    fn add_flaw(&mut self, statement: &[u8], offset: u64, flaw: Flaw) {
        let table = table(statement);
        let problem = match flaw {
            Flaw::Values { values, expected } => format!("a row has {values} values, expected {expected}"),
            Flaw::LineEnd => "a row has no end".to_owned(),
            Flaw::AfterRow | Flaw::Brackets | Flaw::Definition => {
                return self.syntax.add_flaw(statement, &table, offset, flaw);
            }
        };
        self.wrong_row.get_or_insert_with(|| (offset, format!("{table}: {problem}")));
    }

    fn add_postgres_comment(&mut self, text: &[u8], offset: u64) {
        match text {
            b"PostgreSQL database dump" => {
                self.has_database = true;
                self.begin(EndMarker::Database, offset);
            }
            b"PostgreSQL database cluster dump" => self.begin(EndMarker::Cluster, offset),
            b"PostgreSQL database dump complete" => self.end(EndMarker::Database, offset),
            b"PostgreSQL database cluster dump complete" => self.end(EndMarker::Cluster, offset),
            _ => {
                if let Some(version) = text.strip_prefix(b"Dumped from database version ") {
                    set_once(&mut self.server_version, first_word(version));
                } else if let Some(name) = text.strip_prefix(b"Name: ") {
                    self.add_title(name);
                }
            }
        }
    }

    /// Adds the comment before a definition, such as `Name: users; Type: TABLE; Schema: public; Owner: app`. Names have no quotes here.
    fn add_title(&mut self, name: &[u8]) {
        let Some(at) = memmem::rfind(name, b"; Type: ") else { return };
        let (name, rest) = name.split_at(at);
        if rest.starts_with(b"; Type: SCHEMA;") {
            self.restored.add_schema(name);
        }
        let schema = memmem::find(rest, b"; Schema: ").and_then(|at| rest.get(at.saturating_add(10)..));
        let schema = schema.unwrap_or_default();
        self.schema = schema.get(..memmem::find(schema, b"; Owner: ").unwrap_or_default()).unwrap_or_default().to_vec();
    }

    /// Adds a command of `psql`. Since 2025, a dump forbids further commands at its start, and allows them at its end.
    fn add_command(&mut self, text: &[u8]) {
        if let Some(key) = text.strip_prefix(b"restrict ") {
            // The script in a dump by `--format tar` never lifts it, and has no key.
            self.restriction = Some(key.to_vec()).filter(|key| key != b"(null)");
        } else if let Some(key) = text.strip_prefix(b"unrestrict ") {
            self.restriction.take_if(|known| known == key);
        } else if let Some(name) = text.strip_prefix(b"connect ") {
            // A name that needs quotes comes as a connection string.
            let quoted = name.strip_prefix(b"-reuse-previous=on \"dbname='").and_then(|name| name.strip_suffix(b"'\""));
            self.missing_database.take_if(|required| required.as_bytes() == quoted.unwrap_or(name));
            if self.program == SqlProgram::PgDump && !name.contains(&b' ') {
                set_once(&mut self.database, name);
            }
        }
    }

    /// Adds a line of a dump by MySQL, MariaDB or phpMyAdmin.
    pub(super) fn add_line(&mut self, line: &[u8], offset: u64) {
        let line = line.trim_ascii_end();
        if let Some(delimiter) = line.strip_prefix(b"DELIMITER ") {
            self.is_in_routine = delimiter != b";";
            return;
        }
        if line.is_empty() || self.is_in_routine {
            return;
        }
        // A row of a statement above, which most lines are.
        if line.starts_with(b"(") {
            self.has_statement = true;
            return;
        }
        if let Some(text) = line.strip_prefix(b"--") {
            self.add_mysql_comment(text.trim_ascii(), offset);
        } else {
            let is_setting = [&b"/*"[..], b"SET ", b"START TRANSACTION;"].iter().any(|start| line.starts_with(start));
            self.has_statement |= !is_setting;
            self.find_message(line, offset);
            self.add_definition(line);
            self.characters.add_line(line);
            if line.starts_with(b"LOCK TABLES ") {
                self.cut_at = self.cut_at.or(self.locked_at.replace(offset));
            } else if line.starts_with(b"UNLOCK TABLES") {
                self.locked_at = None;
            }
            for (name, last_line) in SAVED_VARIABLES.iter().filter(|_| is_setting) {
                let Some(at) = memmem::find(line, name.as_bytes()) else { continue };
                let marker = EndMarker::Variable(last_line);
                if line.get(at.saturating_add(name.len())..).is_some_and(|rest| rest.starts_with(b"=@@")) {
                    self.begin(marker, offset);
                } else {
                    self.end(marker, offset);
                }
            }
        }
    }

    fn add_mysql_comment(&mut self, text: &[u8], offset: u64) {
        if text.starts_with(b"MySQL dump ") || text.starts_with(b"MariaDB dump ") {
            self.begin(EndMarker::Mysql, offset);
        } else if text.starts_with(b"Dump created by MySQL pump utility") {
            self.begin(EndMarker::MysqlPump, offset);
        } else if text.starts_with(b"Dump completed") {
            self.end(EndMarker::Mysql, offset);
        } else if text.starts_with(b"Dump end time") {
            self.end(EndMarker::MysqlPump, offset);
        } else if text.starts_with(b"Dumping data for table") {
            self.has_data_part = true;
        } else if text.starts_with(b"failed on view") {
            self.message.get_or_insert_with(|| (offset, quoted(text)));
        } else if let Some(version) = text.strip_prefix(b"Server version") {
            set_once(&mut self.server_version, first_word(version.strip_prefix(b":").unwrap_or(version)));
        } else if text.starts_with(b"Host: ") || text.starts_with(b"Database: ") {
            let name = memmem::find(text, b"Database: ").and_then(|at| text.get(at.saturating_add(10)..));
            let name = name.unwrap_or_default().trim_ascii();
            set_once(
                &mut self.database,
                name.strip_prefix(b"`").and_then(|name| name.strip_suffix(b"`")).unwrap_or(name),
            );
        }
    }

    fn find_message(&mut self, line: &[u8], offset: u64) {
        if self.message.is_none() && SqlProgram::of_message(line).is_some() {
            let line = line.split(|byte| *byte == b'\n').next().unwrap_or_default();
            self.message = Some((offset, quoted(line)));
        }
    }

    /// Adds what a statement restores. `statement` lacks names in quotes.
    fn add_definition(&mut self, statement: &[u8]) {
        let after = |starts: &[&[u8]]| starts.iter().find_map(|start| statement.strip_prefix(*start));
        if after(&[b"CREATE TABLE ", b"CREATE UNLOGGED TABLE ", b"CREATE FOREIGN TABLE "]).is_some() {
            self.restored.add_table(&std::mem::take(&mut self.schema));
            // Its rows are in another database.
            self.restored.has_rows |= statement.starts_with(b"CREATE FOREIGN ");
        } else if statement.starts_with(b"CREATE EXTENSION ") {
            self.restored.add_extension();
        } else if after(&[b"INSERT ", b"REPLACE "]).is_some()
            // The script of `pg_dump --format tar` names a file, which is in quotes.
            || statement.starts_with(b"COPY ") && statement.trim_ascii_end().ends_with(b" FROM")
        {
            self.restored.has_rows = true;
        } else {
            // Programs for MySQL write versions before some statements.
            let statement = statement.strip_prefix(b"/*!").and_then(|rest| rest.get(6..)).unwrap_or(statement);
            let is_frame = [&b"CREATE DATABASE "[..], b"CREATE ROLE "].iter().any(|start| statement.starts_with(start));
            let has_object = statement.starts_with(b"CREATE ") || statement.starts_with(b"SELECT pg_catalog.lo_create");
            self.restored.has_others |= has_object && !is_frame;
        }
    }

    pub(super) fn add_bytes(&mut self, bytes: &[u8]) {
        self.characters.find_replacement(bytes);
    }

    /// In what a dump by MySQL ends, if not after a statement. `tail` is the end of the dump.
    pub(super) fn unfinished_line(&self, tail: &[u8]) -> Option<&'static str> {
        let tail = tail.trim_ascii_end();
        let last_line = tail.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
        if self.is_in_routine {
            Some("inside a routine")
        } else if !self.has_statement && !self.has_marker {
            Some("before its first statement")
        } else {
            (!tail.ends_with(b";") && !last_line.starts_with(b"--")).then_some("inside a statement")
        }
    }

    /// Reports a dump without its end. `end` says in what it ends, and `message` is the last line if the program wrote a message there.
    pub(super) fn report_end(&self, end: Option<&'static str>, message: Option<String>, result: &mut ProbeResult) {
        let mut add = |problem: &str| {
            let message = message.as_ref().map_or_else(String::new, |message| format!("; it ends with {message}"));
            result.add_fault(&code::SQL_TRUNCATED, None, format!("SQL dump is truncated: {problem}{message}"));
        };
        let is_unknown = self.program == SqlProgram::Unknown;
        let has_no_marker = !self.has_marker && end.is_none() && self.program != SqlProgram::Sqlite;
        if has_no_marker || is_unknown && !(self.has_marker && self.missing.is_empty()) {
            let message = format!("SQL dump by {} has no end marker, so it may be truncated", self.program.as_str());
            result.add_fault(&code::SQL_NO_END, None, message);
            return;
        }
        let place = end.map_or_else(String::new, |end| format!(" {end},"));
        if let Some(offset) = self.restarted_at {
            add(&format!("another dump begins before it ends, after offset {offset}"));
        } else if let Some(marker) = self.missing.first() {
            add(&format!("it ends{place} without the line `{}`", marker.as_str()));
        } else if let Some(offset) = self.cut_at.or(self.locked_at) {
            add(&format!(
                "the rows of the table at offset {offset} have no end, `UNLOCK TABLES`; mysqldump could not read it"
            ));
        } else if self.restriction.is_some() {
            add(&format!("it ends{place} without the line `\\unrestrict`"));
        } else if let Some(end) = end.filter(|end| !self.has_marker || *end != "inside a statement") {
            add(&format!("it ends {end}"));
        } else if !self.has_marker {
            add("it ends before its first statement");
        }
    }

    /// Whether the last bytes have an end marker that was taken for a part of a wrong statement.
    pub(super) fn hides_end(&self, tail: &[u8], tail_offset: u64) -> bool {
        !self.missing.is_empty() && self.restarted_at.is_none() && self.syntax.hides_end(tail, tail_offset)
    }

    /// Reports a syntax error, unless the start of another dump or a message explains it.
    pub(super) fn report_syntax(&self, is_end_hidden: bool, result: &mut ProbeResult) {
        if self.message.is_none() && self.restarted_at.is_none() {
            self.syntax.report(self.ended_at.filter(|_| self.missing.is_empty()), is_end_hidden, result);
        }
    }

    /// Reports a complete dump that is useless, or in part. What other programs and SQLite write is not known well enough.
    pub(super) fn report_use(&self, result: &mut ProbeResult) {
        let has_only_roles = self.program == SqlProgram::PgDumpAll && !self.has_database;
        if !matches!(self.program, SqlProgram::Sqlite | SqlProgram::Unknown) && !has_only_roles {
            // `mysqldump --tab` writes the rows of each table into another file.
            let is_definition = self.restored.tables == 1 && !self.has_data_part;
            let is_of_postgres = matches!(self.program, SqlProgram::PgDump | SqlProgram::PgDumpAll);
            if is_of_postgres || !is_definition {
                self.restored.report(result);
            }
            self.characters.report(result);
        }
    }

    /// Reports a message of the program in the dump, unless there are some before it, and facts.
    pub(super) fn report(&self, has_messages: bool, result: &mut ProbeResult) {
        if let Some((offset, message)) = self.message.as_ref().filter(|_| !has_messages) {
            let message = format!("SQL dump contains a message of the program that wrote it: {message}");
            result.add_fault(&code::SQL_MESSAGE, *offset, message);
        }
        if self.program == SqlProgram::Sqlite && !self.has_content && result.faults().is_empty() {
            let message = "no tables: the database is empty; sqlite3 makes an empty one if its path is wrong";
            result.add_fault(&code::SQLITE_NO_TABLE, None, message);
        }
        // Other damage explains such a row.
        let is_explained = result.faults().iter().any(|fault| fault.severity != Some(Severity::Warning));
        if let Some((offset, problem)) = self.wrong_row.as_ref().filter(|_| !is_explained) {
            result.add_fault(&code::SQL_COLUMNS, *offset, format!("wrong number of columns in {problem}"));
        }
        if self.program != SqlProgram::Unknown {
            result.add_fact("program", self.program.as_str());
        }
        for (name, value) in [("server-version", &self.server_version), ("database", &self.database)] {
            if let Some(value) = value {
                result.add_fact(name, value);
            }
        }
        result.add_fact("tables", self.restored.tables.to_string());
        if let Some(rows) = self.rows {
            result.add_fact("rows", rows.to_string());
        }
    }
}

/// Whether the dump is in a smaller character set than its tables, so that characters were replaced.
#[derive(Default)]
struct Characters {
    is_small: bool,
    has_large_table: bool,
    has_replacement: bool,
}

impl Characters {
    fn add_line(&mut self, line: &[u8]) {
        /// All characters of utf8mb4 are in these, too.
        const LARGE: [&[u8]; 3] = [b"utf8mb4", b"binary", b"gb18030"];
        if let Some(at) = memmem::find(line, b"SET NAMES ") {
            let set = line.get(at.saturating_add(10)..).unwrap_or_default().trim_ascii_start();
            let set = set.strip_prefix(b"'").unwrap_or(set);
            self.is_small |= !LARGE.iter().any(|large| set.starts_with(large));
        }
        self.has_large_table |= line.starts_with(b")") && memmem::find(line, b"CHARSET=utf8mb4").is_some();
    }

    fn find_replacement(&mut self, bytes: &[u8]) {
        self.has_replacement =
            self.has_replacement || self.is_small && self.has_large_table && memchr::memchr(b'?', bytes).is_some();
    }

    fn report(&self, result: &mut ProbeResult) {
        if self.has_replacement {
            let message = "its tables are in utf8mb4, and `SET NAMES` gives it a smaller character set";
            result.add_fault(&code::DUMP_CHARACTERS, None, message);
        }
    }
}

/// The table in the start of a `COPY` or `INSERT`, which lacks names in quotes.
fn table(statement: &[u8]) -> String {
    let mut words = statement.split(|byte| byte.is_ascii_whitespace() || *byte == b'(').filter(|word| !word.is_empty());
    let name = words.find(|word| ![&b"COPY"[..], b"INSERT", b"INTO"].contains(word));
    let name = name.filter(|name| !name.starts_with(b".") && !name.ends_with(b".") && *name != b"VALUES");
    name.map_or_else(|| "a table".to_owned(), |name| format!("table {}", escaped_short(name)))
}

fn first_word(text: &[u8]) -> &[u8] {
    text.split(|byte| byte.is_ascii_whitespace()).find(|word| !word.is_empty()).unwrap_or_default()
}

/// Keeps the first value that is not empty.
fn set_once(value: &mut Option<String>, text: &[u8]) {
    if value.is_none() && !text.is_empty() {
        *value = Some(String::from_utf8_lossy(text).into_owned());
    }
}
