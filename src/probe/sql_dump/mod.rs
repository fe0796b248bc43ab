//! The probe `sql-dump` checks a database dump in SQL. A complete dump has the *end marker* of the program that wrote
//! it, a fixed last line such as `-- Dump completed`.
//!
//! ```text
//!   first lines ──► program ──┬─ PostgreSQL, SQLite ─► StatementReader ─┐
//!                             └─ MySQL, MariaDB ─┬───► LineReader ──────┼─► DumpContents ──► faults, facts
//!                                                └───► StatementReader ─┘
//! ```
//! SQL of any other writer goes to the `LineReader` and the [`ScriptReader`].
//!
//! SQL has no checksum, so changed bytes are found only where they break this structure.
//!
//! A dump can also contain *messages*: errors or warnings that got into it because stderr was redirected to the file.

mod charset;
mod client;
mod comments;
mod contents;
mod copy;
mod cutoff;
mod definitions;
mod header_values;
mod dialect;
mod dollar_quotes;
mod end_marker;
mod generated;
mod lines;
mod message_finder;
mod outline;
mod old_writers;
mod overwritten;
mod plain_rows;
mod psql_command;
mod script;
mod shell_commands;
mod statements;
mod stream_finder;
mod syntax;
mod table_meter;
mod tokens;
mod values;

use veritar_archive::{SQL_HEAD_BYTES, SqlEngine, SqlProgram, detect_sql_dump};
use veritar_core::code::{self, Severity};
use veritar_core::known::rule_set;
use veritar_core::{Area, TextDecoder, Utf8Check, escaped, keep_tail, to_u64};

use crate::kind::{DatabaseFormat, Probe, ProbeKind, ProbeSettings};
use crate::result::{ContentFault, ProbeResult, SqlTraits};
use crate::settings::{has_word, parse_setting};
use contents::DumpContents;
use cutoff::Cutoff;
use lines::LineReader;
use script::ScriptReader;
use statements::StatementReader;

pub use client::{Account, ClientOutline, ClientOutlineReader, ClientTable};
pub use end_marker::has_dump_end_marker;
pub use outline::{
    Adjustment, CreatedDatabase, CreatedTablespace, DumpOutline, DumpedDatabase, DumpedTable, OutlineReader,
    SqlStatement, TableName,
};
pub(crate) use shell_commands::ShellCommands;
pub(crate) use stream_finder::StreamFinder;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "sql-dump",
    about: "checks an SQL dump written by pg_dump, pg_dumpall, mysqldump, mariadb-dump, mysqlpump, phpMyAdmin or \
            sqlite3. Each of these programs finishes a complete dump with a fixed text, the *end marker*. The dump \
            must end with that marker. All rows of a table must have the same number of columns. SQL of any other \
            writer must not end inside a statement. SQL dumps have no \
            checksum, so the probe cannot detect changed values",
    settings: &[
        (
            "end-marker",
            "`none` accepts a dump without an end marker, and also an empty file. Use this setting for programs that \
             write no end marker, such as mydumper",
        ),
        (
            "database",
            "name of a database that must be in the dump. Use this for dumps written by `pg_dumpall`, which contain \
             several databases",
        ),
    ],
    facts: &[
        ("program", "the program that wrote the dump, such as `pg_dump`; missing if it is unknown"),
        ("server-version", "version of the database server; missing for SQLite"),
        (
            "database",
            "name of the database; missing if the dump contains several databases, or does not state the name",
        ),
        ("tables", "number of tables that the dump creates"),
        ("rows", "number of rows in the `COPY` statements of a PostgreSQL dump"),
    ],
    digest: None,
    reports_layers: false,
    check_settings: |settings| {
        has_word(settings, "end-marker", "none").and_then(|_| required_database(settings)).map(drop)
    },
    start: |input| {
        let is_one_of_several_files = input.settings.contains_key("end-marker");
        // The settings were checked with the rule.
        let required_database = required_database(input.settings).unwrap_or_default();
        Box::new(SqlDumpProbe { is_one_of_several_files, required_database, ..SqlDumpProbe::default() })
    },
};

pub(crate) static FORMAT: DatabaseFormat = DatabaseFormat {
    file: veritar_archive::SingleFile::SqlDump,
    probes: &[&KIND],
    rule_sets: &[rule_set::SQL_DUMP],
    areas: &[Area::Sql],
    truncated: Some(&code::SQL_TRUNCATED),
};

fn required_database(settings: &ProbeSettings) -> Result<Option<String>, String> {
    parse_setting(settings, "database", "one name")
}

/// This many bytes at the end of the dump are searched for a final error message.
const TAIL_BYTES: usize = 512;

/// A larger file with the header of a dump is not taken for a script of an application.
const MAX_SCRIPT_BYTES: u64 = 1 << 20;

/// Bytes of a message that are quoted.
const MAX_QUOTED_BYTES: usize = 100;

#[derive(Default)]
pub(crate) struct SqlDumpProbe {
    /// Whether the file is one part of a dump in several files. Such parts have no end marker.
    is_one_of_several_files: bool,
    required_database: Option<String>,
    bytes: u64,
    /// The offset of the first NUL byte, which never occurs in a valid dump.
    nul_offset: Option<u64>,
    /// The last [`TAIL_BYTES`] of the input so far.
    tail: Vec<u8>,
    /// The first bytes, until they are enough to recognise the program.
    head: Vec<u8>,
    dump: Option<Dump>,
    is_unrecognised: bool,
    /// Whether the file may be a script of an application although it begins like a dump.
    may_be_script: bool,
    exported_from: Option<SqlEngine>,
    /// The tools of SQL Server write scripts in UTF-16. A dump in that encoding is damaged, and has no decoder.
    decoder: Option<TextDecoder>,
}

/// A dump whose program is known.
struct Dump {
    reader: DumpReader,
    contents: DumpContents,
    /// Messages of the program before the dump.
    messages: Option<LeadingMessages>,
    /// Checks the encoding of a PostgreSQL dump that declares UTF-8, because the server refuses invalid bytes. MySQL
    /// dumps are not checked, because they contain binary values unencoded.
    utf8: Option<Utf8Check>,
    shell_commands: ShellCommands,
    script: Option<ScriptReader>,
}

/// A PostgreSQL dump declares UTF-8 with this setting.
const UTF8_SETTING: &[u8] = b"client_encoding = 'UTF8'";

/// mydumper writes this setting before each routine.
const ROUTINE_SETTING: &[u8] = b"SET @PREV_CHARACTER_SET_CLIENT=";

enum DumpReader {
    Statements(Box<StatementReader>),
    /// A MySQL dump is read by lines. It is also split into statements if its syntax is known well enough.
    Lines(LineReader, Option<Box<StatementReader>>),
}

/// The messages that come before the start of the dump.
struct LeadingMessages {
    first: String,
    is_from_dump_program: bool,
    /// Finds further messages of `pg_dump` in the dump itself.
    finder: StreamFinder,
    /// Whether messages also interrupt the dump itself.
    interrupt_dump: bool,
}

impl SqlDumpProbe {
    /// Creates a probe for one file of a dump that consists of several files.
    pub(crate) fn for_part() -> Self {
        Self { is_one_of_several_files: true, ..Self::default() }
    }

    /// Creates a probe for a member that no rule describes. Its result has [`SqlTraits`] unless it is a large dump.
    pub(crate) fn for_member() -> Self {
        Self { may_be_script: true, decoder: Some(TextDecoder::of_utf16()), ..Self::default() }
    }

    /// Recognises the program by the bytes in `head`, creates `self.dump` and passes these bytes to it. Returns false
    /// if they are not the start of a dump.
    fn start(&mut self) -> bool {
        let head = std::mem::take(&mut self.head);
        let Some(start) = detect_sql_dump(&head) else {
            self.is_unrecognised = true;
            return false;
        };
        // The dump itself begins after any messages. `start.offset` is `None` if they fill the whole head.
        let offset = start.offset.unwrap_or(head.len());
        let statements = StatementReader::new(start.program, to_u64(offset));
        let reader = match start.program {
            SqlProgram::PgDump | SqlProgram::PgDumpAll | SqlProgram::Sqlite => {
                DumpReader::Statements(Box::new(statements))
            }
            program => {
                // Routines (triggers and procedures) contain semicolons of their own. The program mydumper does not
                // mark where a routine ends, so a file with routines cannot be split into statements.
                let has_routines =
                    self.is_one_of_several_files && memchr::memmem::find(&head, ROUTINE_SETTING).is_some();
                let can_split_statements =
                    program != SqlProgram::Unknown && !has_ambiguous_bytes(&head) && !has_routines;
                DumpReader::Lines(
                    LineReader::starting_at(to_u64(offset)),
                    can_split_statements.then(|| Box::new(statements)),
                )
            }
        };
        let messages = start.message.map(|message| LeadingMessages {
            first: quoted(message),
            is_from_dump_program: SqlProgram::from_message(message).is_some(),
            finder: StreamFinder::new(b"pg_dump: "),
            interrupt_dump: start.offset.is_none(),
        });
        let is_utf8 = start.program == SqlProgram::PgDump && memchr::memmem::find(&head, UTF8_SETTING).is_some();
        let utf8 = is_utf8.then(|| Utf8Check::starting_at(to_u64(offset)));
        let contents = DumpContents::new(start.program);
        let is_unknown = start.program == SqlProgram::Unknown && !self.is_one_of_several_files;
        if is_unknown {
            self.exported_from = SqlEngine::of_export(&head);
        }
        let script = (is_unknown || self.may_be_script).then(ScriptReader::new);
        let mut dump = Dump { script, reader, contents, messages, utf8, shell_commands: ShellCommands::default() };
        if start.program == SqlProgram::PgDumpAll {
            dump.contents.missing_database = self.required_database.take();
        }
        dump.update(head.get(offset..).unwrap_or_default());
        self.dump = Some(dump);
        true
    }
}

impl Dump {
    fn drop_script_if_large(&mut self, bytes: u64) {
        if bytes > MAX_SCRIPT_BYTES && self.contents.program() != SqlProgram::Unknown {
            self.script = None;
        }
    }

    fn update(&mut self, bytes: &[u8]) {
        let Self { reader, contents, messages, utf8, shell_commands, script } = self;
        if let Some(script) = script {
            script.update(bytes);
        }
        if let Some(utf8) = utf8 {
            utf8.update(bytes);
        }
        match reader {
            DumpReader::Statements(reader) => reader.update(bytes, &mut |part, offset| {
                shell_commands.add_part(&part, Some(offset));
                contents.add_part(&part, offset);
            }),
            DumpReader::Lines(reader, statements) => {
                let start = reader.position();
                reader.update(bytes, |line, offset| contents.add_line(line, offset));
                contents.add_mysql_bytes(bytes, start);
                if let Some(statements) = statements {
                    statements.update(bytes, &mut |part, offset| contents.add_mysql_part(&part, offset));
                }
            }
        }
        if let Some(messages) = messages
            && !messages.interrupt_dump
        {
            messages.interrupt_dump = messages.finder.find(bytes).is_some();
        }
    }

    /// Ends the readers. Returns where the dump breaks off, or `None` if it ends between statements.
    fn finish_reading(&mut self, tail: &[u8], result: &mut ProbeResult) -> Option<Cutoff> {
        let contents = &mut self.contents;
        match &mut self.reader {
            DumpReader::Statements(reader) => {
                let cutoff = reader.finish(&mut |part, offset| {
                    self.shell_commands.add_part(&part, Some(offset));
                    contents.add_part(&part, offset);
                });
                contents.set_rows(reader.rows());
                if let Some(offset) = reader.changed_value() {
                    let message = "line feeds were converted to CR LF, including those inside values, so a restore \
                        changes these values";
                    result.push_fault(ContentFault {
                        code: &code::MANGLED_NEWLINES,
                        severity: Some(Severity::Warning),
                        message: message.to_owned(),
                        offset: Some(offset),
                    });
                }
                cutoff
            }
            DumpReader::Lines(reader, statements) => {
                let cutoff = statements
                    .as_mut()
                    .and_then(|reader| reader.finish(&mut |part, offset| contents.add_mysql_part(&part, offset)));
                if let Some((line, offset)) = reader.finish() {
                    contents.add_line(line, offset);
                }
                contents.mysql_cutoff(tail, cutoff.filter(|cutoff| *cutoff == Cutoff::InQuotes))
            }
        }
    }

    /// Reports the messages before the dump. A restore with `mysql` stops at such a message, which is an error. `psql`
    /// and `sqlite3` take the message for a part of the first statement and skip both. That statement is only a
    /// setting, so the fault is a warning, unless further messages interrupt the dump.
    fn report_messages(&self, result: &mut ProbeResult) {
        let Some(messages) = &self.messages else { return };
        let writer = if messages.is_from_dump_program { "the program that wrote it" } else { "another program" };
        let skips_setting =
            matches!(self.contents.program(), SqlProgram::PgDump | SqlProgram::PgDumpAll | SqlProgram::Sqlite);
        result.push_fault(ContentFault {
            code: &code::SQL_MESSAGE,
            severity: (skips_setting && !messages.interrupt_dump).then_some(Severity::Warning),
            message: format!("SQL dump starts with a message from {writer}: {}", messages.first),
            offset: Some(0),
        });
    }
}

impl SqlDumpProbe {
    fn add_text(&mut self, bytes: &[u8]) {
        if self.nul_offset.is_none() {
            self.nul_offset = memchr::memchr(0, bytes).map(|at| self.bytes.saturating_add(to_u64(at)));
        }
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        keep_tail(&mut self.tail, bytes, TAIL_BYTES);

        if let Some(dump) = &mut self.dump {
            dump.drop_script_if_large(self.bytes);
            return dump.update(bytes);
        }
        if self.is_unrecognised {
            return;
        }
        let missing = SQL_HEAD_BYTES.saturating_sub(self.head.len());
        let (head, rest) = bytes.split_at_checked(missing).unwrap_or((bytes, &[]));
        self.head.extend_from_slice(head);
        if self.head.len() >= SQL_HEAD_BYTES
            && self.start()
            && let Some(dump) = &mut self.dump
        {
            dump.drop_script_if_large(self.bytes);
            dump.update(rest);
        }
    }
}

impl Probe for SqlDumpProbe {
    fn update(&mut self, bytes: &[u8]) {
        let Some(mut decoder) = self.decoder.take() else { return self.add_text(bytes) };
        decoder.update(bytes, &mut |text| self.add_text(text));
        self.decoder = Some(decoder);
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        let is_utf16 = self.decoder.as_ref().is_some_and(TextDecoder::is_utf16);
        if let Some(decoder) = self.decoder.take() {
            decoder.finish(&mut |text| self.add_text(text));
        }
        let mut result = self.report(is_utf16);
        if is_utf16 {
            // The readers have counted the bytes of the decoded text, which would name a wrong place in the file.
            result.forget_offsets();
        }
        result
    }
}

impl SqlDumpProbe {
    fn report(&mut self, is_utf16: bool) -> ProbeResult {
        let mut result = ProbeResult::default();
        if let Some(offset) = self.nul_offset {
            let place = if is_utf16 { String::new() } else { format!(", the first at offset {offset}") };
            result.add_fault(&code::SQL_NOT_TEXT, offset, format!("SQL dump contains NUL bytes{place}"));
        }
        if self.bytes == 0 {
            if !self.is_one_of_several_files {
                result.add_fault(&code::SQL_TRUNCATED, None, "SQL dump is truncated: it is empty");
            }
            return result;
        }
        if self.dump.is_none() && !self.is_unrecognised {
            self.start();
        }
        let Some(dump) = &mut self.dump else {
            if self.nul_offset.is_none() {
                result.add_fault(&code::SQL_UNKNOWN, None, "not an SQL dump: its first lines match no known format");
            }
            return result;
        };

        dump.report_messages(&mut result);
        if self.nul_offset.is_none()
            && let Some(offset) = dump.utf8.as_ref().and_then(Utf8Check::invalid)
        {
            let message = format!("SQL dump should be UTF-8 but contains invalid bytes, the first at offset {offset}");
            result.add_fault(&code::SQL_NOT_TEXT, offset, message);
        }

        let mut cutoff = dump.finish_reading(&self.tail, &mut result);
        dump.contents.meter.overwritten.report(&mut result);
        result.tables = Some(Box::new(std::mem::take(&mut dump.contents.meter).finish(self.bytes)));
        let has_known_header = dump.contents.program() != SqlProgram::Unknown;
        let script = dump.script.take().and_then(|script| script.finish(&self.tail));
        let has_rows_last = matches!(dump.contents.program(), SqlProgram::PgDump | SqlProgram::PgDumpAll);
        result.sql = script.as_ref().map(|script| SqlTraits {
            has_known_header,
            has_rows_last,
            exported_from: self.exported_from,
            ..script.traits
        });
        if !has_known_header {
            cutoff = script.as_ref().and_then(|script| script.cutoff);
            result.tables = script.map(|script| Box::new(script.tables)).or(result.tables);
        }
        let contents = &dump.contents;
        // NUL bytes and messages inside a dump break its structure, so the errors that follow from them are omitted.
        let is_explained =
            self.nul_offset.is_some() || dump.messages.as_ref().is_some_and(|messages| messages.interrupt_dump);
        if !is_explained {
            // A syntax error can swallow the end marker. The dump is then not truncated, although no marker was seen.
            let is_end_hidden = contents.hides_end(&self.tail, self.bytes.saturating_sub(to_u64(self.tail.len())));
            if !is_end_hidden {
                contents.report_end(cutoff, last_message(&self.tail), &mut result);
            }
            contents.report_syntax(is_end_hidden, &mut result);
        }

        contents.report(dump.messages.is_some(), &mut result);
        if result.faults().is_empty()
            && let Some(name) = &contents.missing_database
        {
            result.add_fault(&code::SQL_NO_DATABASE, None, format!("the dump does not contain the database {name}"));
        }
        if self.is_one_of_several_files {
            result.retain_faults(|fault| fault.code != &code::SQL_NO_END);
        } else {
            contents.report_usefulness(&mut result);
        }
        dump.shell_commands.report(&mut result);
        result
    }
}

/// Whether a MySQL dump uses a multi-byte character set such as Shift JIS. The last byte of such a character can equal
/// a backslash, which the statement reader would mistake for an escape.
fn has_ambiguous_bytes(head: &[u8]) -> bool {
    let sets: [&[u8]; 4] = [b" NAMES big5", b" NAMES cp932", b" NAMES gb", b" NAMES sjis"];
    sets.iter().any(|set| memchr::memmem::find(head, set).is_some())
}

/// Returns the error message in the last line of a dump, if there is one. It may begin in the middle of a row.
fn last_message(tail: &[u8]) -> Option<String> {
    let line = tail.trim_ascii_end().rsplit(|byte| *byte == b'\n').next()?;
    let mut suffixes = (0..line.len()).filter_map(|start| line.get(start..));
    suffixes.find(|text| SqlProgram::from_message(text).is_some()).map(quoted)
}

fn quoted(text: &[u8]) -> String {
    match text.get(..MAX_QUOTED_BYTES) {
        Some(start) if text.len() > MAX_QUOTED_BYTES => format!("\"{}…\"", escaped(start)),
        _ => format!("\"{}\"", escaped(text)),
    }
}
