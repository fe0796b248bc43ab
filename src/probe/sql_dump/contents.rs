//! Interprets the comments and statements of a dump, to find out whether it is complete and what it restores.
//!
//! Most dump programs open a dump with a fixed line and close it with another one, the *end marker*. A dump whose end
//! marker is missing is truncated.
//!
//! A *message* is an error or warning of the dump program that ended up in the dump. A *routine* is a stored procedure,
//! function or trigger of MySQL. A *cluster* is a whole PostgreSQL server with all its databases.

use memchr::memmem;
use veritar_archive::SqlProgram;
use veritar_core::code::{self, Severity};
use veritar_core::{escaped_short, known::probed};

use super::charset::CharsetCheck;
use super::cutoff::Cutoff;
use super::end_marker::EndMarker;
use super::generated::GeneratedValues;
use super::header_values::{MAX_NAME_BYTES, first_word, is_rest_of_name, set_once};
use super::lines::text_after;
use super::old_writers::{is_comment_of_old_pg_dump, is_old_mysqldump};
use super::quoted;
use super::statements::DumpPart;
use super::syntax::SyntaxCheck;
use super::table_meter::TableMeter;
use super::values::Flaw;
use crate::restored::DumpObjects;
use crate::result::ProbeResult;

/// The variables that dumps by `mysqldump` and phpMyAdmin save at the start, each with the line that restores it.
const SAVED_VARIABLES: [(&str, &str); 2] = [
    ("@OLD_SQL_NOTES", "/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;"),
    ("@OLD_COLLATION_CONNECTION", "/*!40101 SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION */;"),
];

pub(super) struct DumpContents {
    program: SqlProgram,
    /// The end markers that are still missing.
    missing_markers: Vec<EndMarker>,
    /// Whether the dump has opened with a line that requires an end marker.
    expects_marker: bool,
    /// Whether the writer may save the collation without restoring it, as phpMyAdmin did before version 3.5.
    may_keep_collation: bool,
    /// Whether the dump contains a PostgreSQL database. The output of `pg_dumpall --globals-only` does not.
    has_database: bool,
    /// Offset of the last end marker.
    ended_at: Option<u64>,
    has_statement: bool,
    /// Whether a MySQL dump has the comment that introduces the rows of a table, even if no rows follow.
    has_data_part: bool,
    has_mysql_accounts: bool,
    /// Whether the dump has more than the statements that `sqlite3` writes for an empty database.
    has_content: bool,
    /// The key of a `\restrict` command that has not been lifted yet. A complete dump ends with the matching
    /// `\unrestrict`.
    restriction: Option<Vec<u8>>,
    /// Whether the current lines are those of a routine or trigger of MySQL or SQLite.
    is_in_routine: bool,
    /// Whether the last line has stated the name of the database, which may continue.
    is_after_database_name: bool,
    /// Whether the current statements may be the body of a PostgreSQL routine, `BEGIN ATOMIC … END`.
    may_be_in_body: bool,
    /// The offset at which another dump begins although the previous one has not ended.
    restarted_at: Option<u64>,
    /// The offset of a `LOCK TABLES` whose `UNLOCK TABLES` has not been seen yet. The two enclose the rows of a table,
    /// unless the dump was written without locks.
    locked_at: Option<u64>,
    /// The offset of the first table whose rows ended early. `mysqldump --force` then continues with the next table.
    rows_truncated_at: Option<u64>,
    /// The offset and the text of the first error message that the program wrote into the dump.
    first_message: Option<(u64, String)>,
    /// Offset and description of the first row with a wrong number of columns.
    wrong_row: Option<(u64, String)>,
    syntax: SyntaxCheck,
    server_version: Option<String>,
    database: Option<String>,
    /// The database that a dump of a cluster is required to contain. It becomes `None` when it is found.
    pub(super) missing_database: Option<String>,
    restored: DumpObjects,
    /// The schema of the next definition; empty if it is not known.
    schema: Vec<u8>,
    rows: Option<u64>,
    characters: CharsetCheck,
    generated: GeneratedValues,
    pub(super) meter: TableMeter,
}

impl DumpContents {
    pub(super) fn new(program: SqlProgram) -> Self {
        Self {
            program,
            missing_markers: Vec::new(),
            expects_marker: false,
            may_keep_collation: program == SqlProgram::Unknown,
            has_database: false,
            ended_at: None,
            has_statement: false,
            has_data_part: false,
            has_mysql_accounts: false,
            has_content: false,
            restriction: None,
            is_in_routine: false,
            is_after_database_name: false,
            may_be_in_body: false,
            restarted_at: None,
            locked_at: None,
            rows_truncated_at: None,
            first_message: None,
            wrong_row: None,
            syntax: SyntaxCheck::default(),
            server_version: None,
            database: None,
            missing_database: None,
            restored: DumpObjects::default(),
            schema: Vec::new(),
            rows: None,
            characters: CharsetCheck::default(),
            generated: GeneratedValues::default(),
            meter: TableMeter::default(),
        }
    }

    pub(super) fn program(&self) -> SqlProgram {
        self.program
    }

    pub(super) fn set_rows(&mut self, rows: u64) {
        self.rows = (self.program != SqlProgram::Sqlite).then_some(rows);
        self.restored.has_rows |= rows > 0;
    }

    /// Handles a line that opens a dump. If its marker is still missing from an earlier dump, that dump is truncated.
    fn expect_marker(&mut self, marker: EndMarker, offset: u64) {
        self.expects_marker = true;
        if self.missing_markers.contains(&marker) {
            self.restarted_at.get_or_insert(offset);
        } else {
            self.missing_markers.push(marker);
        }
    }

    fn add_marker(&mut self, marker: EndMarker, offset: u64) {
        self.ended_at = Some(offset);
        if marker != EndMarker::Commit {
            self.meter.end_dump();
        }
        self.missing_markers.retain(|missing| *missing != marker);
    }

    /// Adds a part of a dump by PostgreSQL or SQLite.
    pub(super) fn add_part(&mut self, part: &DumpPart<'_>, offset: u64) {
        let is_in_body = self.track_routine_body(part);
        if !is_in_body {
            self.meter.add_part(part, offset);
        }
        match part {
            DumpPart::Comment(text) if self.program != SqlProgram::Sqlite => {
                self.add_postgres_comment(text.trim_ascii(), offset)
            }
            DumpPart::Comment(_) | DumpPart::Tokens(..) | DumpPart::CopiedRows(_) => {}
            DumpPart::Semicolon | DumpPart::EmptyStatement | DumpPart::EndOfRows => {}
            DumpPart::Command(command) => {
                self.syntax.add_command(command, self.restriction.is_some(), offset);
                self.add_command(command.text.trim_ascii());
            }
            DumpPart::Unfinished(start) if start.ends_with(b"\n") && self.is_commit(start) => {
                self.add_marker(EndMarker::Commit, offset);
            }
            DumpPart::Unfinished(start) => {
                self.find_message(start, offset);
                self.syntax.add_unfinished(self.program, start, offset);
            }
            DumpPart::Statement(start) => {
                self.syntax.add_statement(self.program, start, offset);
                self.has_statement = true;
                self.find_message(start, offset);
                if !is_in_body {
                    self.add_definition(start);
                }
                match start.trim_ascii_end() {
                    b"BEGIN TRANSACTION" if self.program == SqlProgram::Sqlite => {
                        self.expect_marker(EndMarker::Commit, offset)
                    }
                    start if start.eq_ignore_ascii_case(b"END") && self.is_in_routine => self.is_in_routine = false,
                    start if self.is_commit(start) => self.add_marker(EndMarker::Commit, offset),
                    b"ROLLBACK" if self.program == SqlProgram::Sqlite => {
                        self.add_marker(EndMarker::Commit, offset);
                        // `sqlite3` ends a dump with this line instead of `COMMIT` if it could not read the database.
                        self.first_message.get_or_insert_with(|| (offset, quoted(b"ROLLBACK; -- due to errors")));
                    }
                    start => {
                        self.has_content |= !start.starts_with(b"PRAGMA ");
                        self.is_in_routine |= start.starts_with(b"CREATE TRIGGER");
                    }
                }
            }
            DumpPart::DumpInRows => {
                self.restarted_at.get_or_insert(offset);
            }
            DumpPart::WrongRow(statement, row) => {
                self.wrong_row.get_or_insert_with(|| (offset, format!("{}: {row}", describe_table(statement))));
            }
            DumpPart::Flawed(statement, flaw) => self.add_flaw(statement, offset, *flaw),
        }
    }

    /// Returns whether `part` is an `INSERT` in the body of a PostgreSQL routine, which restores no rows.
    fn track_routine_body(&mut self, part: &DumpPart<'_>) -> bool {
        match part {
            DumpPart::Comment(_) => self.may_be_in_body = false,
            DumpPart::Statement(start) if start.starts_with(b"INSERT ") => return self.may_be_in_body,
            DumpPart::Statement(start) if start.starts_with(b"CREATE ") || start.starts_with(b"END") => {
                self.may_be_in_body = start.starts_with(b"CREATE FUNCTION ") || start.starts_with(b"CREATE PROCEDURE ");
            }
            _ => {}
        }
        false
    }

    fn is_commit(&self, statement: &[u8]) -> bool {
        let is = |words: &&str| statement.trim_ascii_end().eq_ignore_ascii_case(words.as_bytes());
        let is_bare_end = self.program == SqlProgram::Sqlite && !self.is_in_routine && is(&"END");
        is_bare_end || ["COMMIT", "COMMIT TRANSACTION", "END TRANSACTION"].iter().any(is)
    }

    /// Adds a part of a dump by MySQL, MariaDB or phpMyAdmin. It is only checked for syntax errors, because everything
    /// else is taken from the lines in [`add_line`](Self::add_line).
    pub(super) fn add_mysql_part(&mut self, part: &DumpPart<'_>, offset: u64) {
        match part {
            DumpPart::Statement(start) => self.syntax.add_statement(self.program, start, offset),
            DumpPart::Unfinished(start) => self.syntax.add_unfinished(self.program, start, offset),
            DumpPart::Flawed(statement, flaw) => self.add_flaw(statement, offset, *flaw),
            _ => {}
        }
    }

    fn add_flaw(&mut self, statement: &[u8], offset: u64, flaw: Flaw) {
        let table = describe_table(statement);
        let problem = match flaw {
            Flaw::Values { values, expected } => format!("a row has {values} values, expected {expected}"),
            Flaw::LineEnd => "a row has no end".to_owned(),
            Flaw::AfterRow | Flaw::Message | Flaw::Brackets | Flaw::Definition => {
                return self.syntax.add_flaw(statement, &table, offset, flaw);
            }
        };
        self.wrong_row.get_or_insert_with(|| (offset, format!("{table}: {problem}")));
    }

    fn add_postgres_comment(&mut self, text: &[u8], offset: u64) {
        match text {
            b"PostgreSQL database dump" => {
                self.has_database = true;
                self.expect_marker(EndMarker::Database, offset);
            }
            b"PostgreSQL database cluster dump" => self.expect_marker(EndMarker::Cluster, offset),
            b"PostgreSQL database dump complete" => self.add_marker(EndMarker::Database, offset),
            b"PostgreSQL database cluster dump complete" => self.add_marker(EndMarker::Cluster, offset),
            _ if is_comment_of_old_pg_dump(text) && self.server_version.is_none() => {
                (self.missing_markers, self.expects_marker, self.restarted_at) = (Vec::new(), false, None);
            }
            _ => {
                if let Some(version) = text.strip_prefix(b"Dumped from database version ") {
                    set_once(&mut self.server_version, first_word(version));
                } else if let Some(name) = text.strip_prefix(b"Name: ") {
                    self.add_title(name);
                }
            }
        }
    }

    /// Adds the comment before a definition, such as `Name: users; Type: TABLE; Schema: public; Owner: app`. Unlike the
    /// definition itself, it has the names without quotes.
    fn add_title(&mut self, name: &[u8]) {
        let Some(at) = memmem::rfind(name, b"; Type: ") else { return };
        let (name, rest) = name.split_at(at);
        if rest.starts_with(b"; Type: SCHEMA;") {
            self.restored.add_schema(name);
        }

        let schema_and_rest = text_after(rest, b"; Schema: ").unwrap_or_default();
        let schema_bytes = memmem::find(schema_and_rest, b"; Owner: ").unwrap_or_default();
        self.schema = schema_and_rest.get(..schema_bytes).unwrap_or_default().to_vec();
    }

    /// Adds a `psql` command. Since 2025, a dump begins with `\restrict KEY`, which forbids further commands, and ends
    /// with `\unrestrict KEY`.
    fn add_command(&mut self, text: &[u8]) {
        if let Some(key) = text.strip_prefix(b"restrict ") {
            // The script in a dump by `--format tar` has the key `(null)`, and never lifts the restriction.
            self.restriction = if key == b"(null)" { None } else { Some(key.to_vec()) };
        } else if let Some(key) = text.strip_prefix(b"unrestrict ") {
            self.restriction.take_if(|known| known == key);
        } else if let Some(name) = text.strip_prefix(b"connect ") {
            // A name that needs quotes comes as a connection string.
            let quoted = name.strip_prefix(b"-reuse-previous=on \"dbname='").and_then(|name| name.strip_suffix(b"'\""));
            self.meter.select_database(quoted.unwrap_or(name));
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
        // Most lines are rows that continue an `INSERT`.
        if line.starts_with(b"(") {
            self.has_statement = true;
            return;
        }
        self.meter.add_statement(line, offset);
        self.generated.add_line(line, offset);
        let continues_name = std::mem::take(&mut self.is_after_database_name);
        if let Some(rest) = line.strip_prefix(b"-- ").filter(|rest| continues_name && is_rest_of_name(rest)) {
            self.database.iter_mut().for_each(|name| name.extend(["\n", &String::from_utf8_lossy(rest)]));
            self.is_after_database_name = self.database.as_ref().is_some_and(|name| name.len() < MAX_NAME_BYTES);
        } else if let Some(text) = line.strip_prefix(b"--") {
            self.add_mysql_comment(text.trim_ascii(), offset);
        } else {
            self.add_mysql_statement(line, offset);
        }
    }

    fn add_mysql_statement(&mut self, line: &[u8], offset: u64) {
        let is_setting = [&b"/*"[..], b"SET ", b"START TRANSACTION;"].iter().any(|start| line.starts_with(start));
        self.has_statement |= !is_setting;
        self.find_message(line, offset);
        self.add_definition(line);
        self.characters.add_line(line, offset);

        if line.starts_with(b"LOCK TABLES ") {
            // If the previous table is still locked, its rows did not end properly.
            let still_locked_at = self.locked_at.replace(offset);
            self.rows_truncated_at = self.rows_truncated_at.or(still_locked_at);
        } else if line.starts_with(b"UNLOCK TABLES") {
            self.locked_at = None;
        }

        if !is_setting {
            return;
        }
        for (name, last_line) in SAVED_VARIABLES {
            let Some(rest) = text_after(line, name.as_bytes()) else { continue };
            let marker = EndMarker::Variable(last_line);
            // `@OLD_X=@@X` saves the variable. Any other use of the name restores it.
            if rest.starts_with(b"=@@") {
                self.expect_marker(marker, offset);
            } else {
                self.add_marker(marker, offset);
            }
        }
    }

    fn add_mysql_comment(&mut self, text: &[u8], offset: u64) {
        // The programs state their version here. Other words are a comment by someone else.
        let version = text.strip_prefix(b"MySQL dump ").or_else(|| text.strip_prefix(b"MariaDB dump "));
        let version = version.filter(|version| !is_old_mysqldump(version));
        if version.is_some_and(|version| !version.first().is_some_and(u8::is_ascii_alphabetic)) {
            self.expect_marker(EndMarker::Mysql, offset);
        } else if text.starts_with(b"Dump created by MySQL pump utility") {
            self.expect_marker(EndMarker::MysqlPump, offset);
        } else if text.starts_with(b"Dump completed") {
            self.add_marker(EndMarker::Mysql, offset);
        } else if text.starts_with(b"Dump end time") {
            self.add_marker(EndMarker::MysqlPump, offset);
        } else if text.starts_with(b"PostgreSQL database ") {
            self.add_postgres_comment(text, offset);
        } else if let Some([b'2', b'.', ..] | [b'3', b'.', b'0'..=b'4', ..]) = text.strip_prefix(b"version ") {
            self.may_keep_collation |= self.program == SqlProgram::PhpMyAdmin;
        } else if text.starts_with(b"Current Database: `mysql`") {
            self.has_mysql_accounts = true;
        } else if text.starts_with(b"Dumping data for table") {
            self.has_data_part = true;
        } else if text.starts_with(b"failed on view") {
            self.first_message.get_or_insert_with(|| (offset, quoted(text)));
        } else if let Some(version) = text.strip_prefix(b"Server version") {
            set_once(&mut self.server_version, first_word(version.strip_prefix(b":").unwrap_or(version)));
        } else if text.starts_with(b"Host: ") || text.starts_with(b"Database: ") {
            let name = text_after(text, b"Database: ").unwrap_or_default().trim_ascii();
            let unquoted = name.strip_prefix(b"`").and_then(|name| name.strip_suffix(b"`"));
            self.is_after_database_name = self.database.is_none() && text.starts_with(b"Host: ");
            set_once(&mut self.database, unquoted.unwrap_or(name));
        }
    }

    fn find_message(&mut self, line: &[u8], offset: u64) {
        if self.first_message.is_none() && SqlProgram::from_message(line).is_some() {
            let line = line.split(|byte| *byte == b'\n').next().unwrap_or_default();
            self.first_message = Some((offset, quoted(line)));
        }
    }

    /// Records the object or the rows that a statement restores. Quoted text has been removed from `statement`.
    fn add_definition(&mut self, statement: &[u8]) {
        let starts_with_any = |starts: &[&[u8]]| starts.iter().any(|start| statement.starts_with(start));
        if starts_with_any(&[b"CREATE TABLE ", b"CREATE UNLOGGED TABLE ", b"CREATE FOREIGN TABLE "]) {
            self.restored.add_table(&std::mem::take(&mut self.schema));
            // The rows of a foreign table are in another database, so the dump is not expected to have them.
            self.restored.has_rows |= statement.starts_with(b"CREATE FOREIGN ");
        } else if statement.starts_with(b"CREATE EXTENSION ") {
            self.restored.add_extension();
        } else if starts_with_any(&[b"INSERT ", b"REPLACE "])
            // The script of `pg_dump --format tar` copies from a file. Its quoted name has been removed here.
            || (statement.starts_with(b"COPY ") && statement.trim_ascii_end().ends_with(b" FROM"))
        {
            self.restored.has_rows = true;
        } else {
            // MySQL wraps some statements in an executable comment. Skip its five-digit version and the space.
            let statement = statement.strip_prefix(b"/*!").and_then(|rest| rest.get(6..)).unwrap_or(statement);
            let is_container =
                [&b"CREATE DATABASE "[..], b"CREATE ROLE "].iter().any(|start| statement.starts_with(start));
            let has_object = statement.starts_with(b"CREATE ") || statement.starts_with(b"SELECT pg_catalog.lo_create");
            self.restored.has_others |= has_object && !is_container;
        }
    }

    /// Adds a piece of a MySQL dump that begins at `offset`, after its complete lines.
    pub(super) fn add_mysql_bytes(&mut self, bytes: &[u8], offset: u64) {
        self.characters.find_question_mark(bytes, offset);
    }

    /// Returns where a MySQL dump breaks off, or `None` if it ends after a statement. `tail` holds its last bytes, and
    /// `by_syntax` is the answer of the statement reader.
    pub(super) fn mysql_cutoff(&self, tail: &[u8], by_syntax: Option<Cutoff>) -> Option<Cutoff> {
        let tail = tail.trim_ascii_end();
        let last_line = tail.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
        if self.is_in_routine {
            Some(Cutoff::InRoutine)
        } else if !self.has_statement && !self.expects_marker {
            Some(Cutoff::BeforeFirstStatement)
        } else if tail.ends_with(b";") || last_line.starts_with(b"--") {
            if self.ended_at.is_none() { by_syntax } else { None }
        } else {
            Some(Cutoff::InStatement)
        }
    }

    /// Reports a dump that is truncated or has no end marker. `last_message` is the program's error message in the last
    /// line, if there is one.
    pub(super) fn report_end(&self, cutoff: Option<Cutoff>, last_message: Option<String>, result: &mut ProbeResult) {
        if self.is_end_uncertain(cutoff) {
            let message =
                format!("SQL dump written by {} has no end marker, so it may be truncated", self.program.as_str());
            result.add_fault(&code::SQL_NO_END, None, message);
            return;
        }

        let Some(problem) = self.describe_truncation(cutoff) else { return };
        let ending = last_message.map(|text| format!("; it ends with {text}")).unwrap_or_default();
        result.add_fault(&code::SQL_TRUNCATED, None, format!("SQL dump is truncated: {problem}{ending}"));
    }

    /// Whether it is impossible to tell if the dump is complete or truncated.
    fn is_end_uncertain(&self, cutoff: Option<Cutoff>) -> bool {
        match self.program {
            _ if self.may_keep_collation => {
                let [_, (_, collation)] = SAVED_VARIABLES;
                cutoff.is_none() && (!self.expects_marker || self.missing_markers == [EndMarker::Variable(collation)])
            }
            // `sqlite3` always writes its end marker, so a dump without one is certainly truncated.
            SqlProgram::Sqlite => false,
            // The other programs can omit the marker. Such a dump may have been truncated between two statements.
            _ => !self.expects_marker && cutoff.is_none(),
        }
    }

    /// Returns the best evidence that the dump is truncated, or `None` if it is complete.
    fn describe_truncation(&self, cutoff: Option<Cutoff>) -> Option<String> {
        let place = cutoff.map(|cutoff| format!(" {},", cutoff.as_str())).unwrap_or_default();
        if let Some(offset) = self.restarted_at {
            Some(format!("another dump begins before it ends, after offset {offset}"))
        } else if let Some(marker) = self.missing_markers.first() {
            Some(format!("it ends{place} without the line `{}`", marker.as_str()))
        } else if let Some(offset) = self.rows_truncated_at.or(self.locked_at) {
            Some(format!(
                "the rows of the table at offset {offset} do not end with `UNLOCK TABLES`, so mysqldump could not \
                 read the table"
            ))
        } else if self.restriction.is_some() {
            Some(format!("it ends{place} without the line `\\unrestrict`"))
        } else {
            self.describe_cutoff(cutoff)
        }
    }

    /// Describes where a dump breaks off although no expected line is missing. Returns `None` if it is complete.
    fn describe_cutoff(&self, cutoff: Option<Cutoff>) -> Option<String> {
        match cutoff {
            // An unfinished statement after the end marker is stray text, which the syntax check reports.
            Some(Cutoff::InStatement) if self.expects_marker && self.program != SqlProgram::Unknown => None,
            Some(cutoff) => Some(format!("it ends {}", cutoff.as_str())),
            None if self.expects_marker => None,
            // This is an SQLite dump that ends before `BEGIN TRANSACTION`. For any other program, `is_end_uncertain`
            // has already covered this case.
            None => Some("it ends before its first statement".to_owned()),
        }
    }

    /// Whether `tail` has an end marker that was missed, because a syntax error made it part of a statement.
    pub(super) fn hides_end(&self, tail: &[u8], tail_offset: u64) -> bool {
        !self.missing_markers.is_empty() && self.restarted_at.is_none() && self.syntax.hides_end(tail, tail_offset)
    }

    /// Reports a syntax error, unless the start of another dump or a message explains it.
    pub(super) fn report_syntax(&self, is_end_hidden: bool, result: &mut ProbeResult) {
        if self.first_message.is_none() && self.restarted_at.is_none() {
            let end_offset = if self.missing_markers.is_empty() { self.ended_at } else { None };
            self.syntax.report(end_offset, is_end_hidden, result);
        }
    }

    /// Reports a dump that is complete but wholly or partly useless, for example because it has no rows.
    pub(super) fn report_usefulness(&self, result: &mut ProbeResult) {
        let has_only_roles = self.program == SqlProgram::PgDumpAll && !self.has_database;
        let ends_cleanly = result.faults().iter().all(|fault| fault.code == &code::SQL_NO_END);
        if ends_cleanly && result.sql.is_some_and(|sql| !sql.has_known_header && sql.rows == 0) {
            result.add_fault(&code::DUMP_NO_ROWS, None, "the SQL contains no rows");
        }
        if self.program == SqlProgram::Unknown || has_only_roles {
            return;
        }
        if self.program == SqlProgram::Sqlite {
            // An SQLite dump without tables has a fault of its own.
            if self.restored.tables > 0 {
                self.restored.report(result);
            }
            return;
        }

        // `mysqldump --tab` writes one file for the definition of each table, and another for its rows. So a MySQL dump
        // with a single table and no section for rows is no reason to warn.
        let is_postgres = matches!(self.program, SqlProgram::PgDump | SqlProgram::PgDumpAll);
        let has_rows_elsewhere = !is_postgres && self.restored.tables == 1 && !self.has_data_part;
        if !has_rows_elsewhere {
            self.restored.report(result);
        }
        self.characters.report(result);
        self.generated.report(result);
    }

    /// Adds the remaining faults and the facts. `has_messages` says that messages before the dump have been reported,
    /// which makes a message within the dump redundant. Call this after `report_end` and `report_syntax`, because their
    /// faults suppress some of these.
    pub(super) fn report(&self, has_messages: bool, result: &mut ProbeResult) {
        if !has_messages && let Some((offset, message)) = &self.first_message {
            let message = format!("SQL dump contains a message from the program that wrote it: {message}");
            result.add_fault(&code::SQL_MESSAGE, *offset, message);
        }
        let is_empty_sqlite = self.program == SqlProgram::Sqlite && !self.has_content;
        if is_empty_sqlite && result.faults().is_empty() {
            let message = "the database is empty and has no tables; check its path, because sqlite3 creates an empty \
                database if the path is wrong";
            result.add_fault(&code::SQLITE_NO_TABLE, None, message);
        }

        // A row with the wrong number of columns is only reported if no other damage explains it.
        let is_explained = result.faults().iter().any(|fault| fault.severity != Some(Severity::Warning));
        if !is_explained && let Some((offset, problem)) = &self.wrong_row {
            result.add_fault(&code::SQL_COLUMNS, *offset, format!("wrong number of columns in {problem}"));
        }

        if self.program != SqlProgram::Unknown {
            result.add_fact(probed::PROGRAM, self.program.as_str());
        }
        for (name, value) in [(probed::SERVER_VERSION, &self.server_version), (probed::DATABASE, &self.database)] {
            if let Some(value) = value {
                result.add_fact(name, value);
            }
        }
        result.has_mysql_accounts = self.has_mysql_accounts;
        result.add_fact(probed::TABLES, self.restored.tables.to_string());
        if let Some(rows) = self.rows {
            result.add_fact(probed::ROWS, rows.to_string());
        }
    }
}

/// Describes the table of a `COPY` or `INSERT` for a message. Quoted text has been removed from `statement`, so a table
/// with a quoted name is just "a table".
fn describe_table(statement: &[u8]) -> String {
    let mut words = statement.split(|byte| byte.is_ascii_whitespace() || *byte == b'(').filter(|word| !word.is_empty());
    let name = words.find(|word| ![&b"COPY"[..], b"INSERT", b"REPLACE", b"IGNORE", b"INTO"].contains(word));
    // Removing a quoted name leaves only a part, as in `public.`, or the keyword that follows the name.
    let is_complete_name = |name: &[u8]| !name.starts_with(b".") && !name.ends_with(b".") && name != b"VALUES";
    match name {
        Some(name) if is_complete_name(name) => {
            format!("table {}", escaped_short(name))
        }
        _ => "a table".to_owned(),
    }
}
