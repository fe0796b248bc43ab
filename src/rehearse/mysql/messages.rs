//! Interprets the messages of the client. Their texts quote rows, so only their numbers and lines are reported.
//!
//! The numbers are listed in MySQL's "Server Error Message Reference". MariaDB shares those below 1900.

use std::collections::BTreeMap;

use veritar_core::{code, counted, escaped_short};
use veritar_probe::ClientOutline;

use crate::confinement::LineReader;
use crate::plan::{MysqlPlan, Script};
use crate::{Failure, Rehearsal, not_possible};

/// This follows the dump. Its answer shows that the client has read everything. It takes the delimiter twice.
pub(super) const END_QUERY: &str = "{}\nSELECT CONCAT('end of ', 'the rehearsed dump'){}\n";
const END_ANSWER: &[u8] = b"end of the rehearsed dump";

const NO_SUCH_DATABASE: u32 = 1049;
const SYNTAX_ERROR: u32 = 1064;
const NO_SUCH_TABLE: u32 = 1146;
const TRUNCATED_VALUE: u32 = 1265;
/// Dumps switch strict mode off, so the server only warns if it changes a value.
const CHANGED_VALUE: [u32; 6] = [1048, 1263, 1264, TRUNCATED_VALUE, 1366, 1406];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Dump,
    /// The dump is at fault, unless the server has another version than the original one.
    DumpOrVersion,
    Machine,
    FullDisk,
}

fn meaning(number: u32, is_about_constraint: bool) -> (&'static str, Cause) {
    match number {
        1007 | 1050 | 1304 | 1359 => ("the object already exists", Cause::Dump),
        1008 | 1051 => ("an object that it drops does not exist", Cause::Dump),
        1048 => ("a value is NULL, which its column forbids", Cause::Dump),
        1062 => ("two rows have the same key", Cause::Dump),
        1136 => ("a row has the wrong number of values", Cause::Dump),
        1216 | 1452 => ("a row violates a foreign key", Cause::Dump),
        NO_SUCH_DATABASE | NO_SUCH_TABLE => ("a table or database does not exist", Cause::Dump),
        1100 => ("it uses a table or sequence that the dump has not locked; dump with `--skip-add-locks`", Cause::Dump),
        3552 => ("it drops the system database; dump without `--add-drop-database`", Cause::Dump),
        1054 => ("a column does not exist", Cause::DumpOrVersion),
        1005 | 1215 | 1822 | 1824 | 3780 | 6125 => {
            ("a foreign key or an option of the table is invalid", Cause::DumpOrVersion)
        }
        SYNTAX_ERROR => ("syntax error", Cause::DumpOrVersion),
        1067 | 1101 => ("a default value is invalid", Cause::DumpOrVersion),
        1071 | 1118 | 1709 => ("a row or key is too wide for InnoDB's strict mode", Cause::DumpOrVersion),
        1193 | 1231 => ("a setting is invalid", Cause::DumpOrVersion),
        1264 | TRUNCATED_VALUE | 1292 | 1366 | 1406 => ("a value does not fit its column", Cause::DumpOrVersion),
        1305 | 1630 => ("a function does not exist, as in a dump without `--routines`", Cause::DumpOrVersion),
        1356 => ("the view uses a missing table, column or function", Cause::DumpOrVersion),
        3105 => ("a row has a value for a generated column", Cause::DumpOrVersion),
        3510 => ("a tablespace does not exist", Cause::Machine),
        1418 => ("the binary log forbids a function, unless log_bin_trust_function_creators is on", Cause::Machine),
        // MySQL uses 4025 for an invalid `AUTOEXTEND_SIZE`, with another SQLSTATE.
        4025 if !is_about_constraint => ("an option of the table is invalid", Cause::DumpOrVersion),
        3819 | 4025 => ("a row violates a check constraint", Cause::DumpOrVersion),
        1115 | 1273 => ("the server lacks a character set or collation", Cause::Machine),
        1126 | 1286 | 1524 | 3185 => {
            ("the server lacks a storage engine, a plugin or an encryption key", Cause::Machine)
        }
        1298 => ("the server has no time zone tables", Cause::Machine),
        1045 | 1449 => ("an account is missing", Cause::Machine),
        1 | 2 | 13 | 29 | 1290 | 1429 => {
            ("it needs a file or another server, which the sandbox does not have", Cause::Machine)
        }
        5 | 1037 | 1038 | 1041 | 1053 | 1317 | 1927 | 2000..=2999 => {
            ("the server ran out of memory or was interrupted", Cause::Machine)
        }
        1021 => ("the disk is full", Cause::FullDisk),
        1114 => ("the table is full, which depends on the settings of the server", Cause::Machine),
        _ => ("the server reported an error", Cause::DumpOrVersion),
    }
}

/// A message such as `ERROR 1062 (23000) at line 40: …`.
#[derive(Clone)]
pub(super) struct ClientError {
    /// The database of the table that does not exist, if that is the error.
    missing_in: Option<String>,
    /// The number is missing if the client itself refused a command.
    number: Option<u32>,
    /// Whether the SQLSTATE is that of a violated constraint.
    is_about_constraint: bool,
    pub(super) line: u64,
}

impl ClientError {
    pub(super) fn parse(line: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(line.strip_prefix(b"ERROR ")?);
        let (start, message) = text.split_once(": ")?;
        let (number, line) = (start.split(' ').next()?.parse().ok(), start.split_once("at line ")?.1.parse().ok()?);
        let missing =
            message.split(['\'', '.']).nth(1).filter(|_| matches!(number, Some(NO_SUCH_DATABASE | NO_SUCH_TABLE)));
        Some(Self {
            missing_in: missing.map(str::to_owned),
            number,
            is_about_constraint: start.contains("(23000)"),
            line,
        })
    }

    /// Explains the error at which the client has stopped loading the `script`.
    pub(super) fn explain(self, script: &Script, plan: &MysqlPlan<'_>, is_original_version: bool) -> Failure {
        if let Some(message) = script.requirement_at(self.line) {
            return not_possible(message);
        }
        let outline = plan.outline;
        let is_other_database = |name: &&[u8]| outline.qualifiers.contains(*name) && !plan.databases().contains(name);
        if let Some(name) = self.missing_in.as_deref().map(str::as_bytes).filter(is_other_database) {
            return not_possible(format!(
                "the dump uses the database {}, which it does not contain; restore that one first, or \
                     dump both together",
                escaped_short(name)
            ));
        }
        if self.number == Some(NO_SUCH_TABLE) && outline.tables.is_empty() {
            return not_possible("the dump creates no tables, so rehearse a dump that has the definitions too");
        }
        let line = script.line_in_dump(self.line);
        let subject = match outline.subjects.range(..=line).next_back() {
            _ if line == 0 => return self.about("preparing the server", false),
            Some((_, Some(name))) => format!("the statement for {} in line {line}", escaped_short(name)),
            _ => format!("the statement in line {line}"),
        };
        // Rows have the same syntax in all versions.
        let is_in_rows = outline.inserts_rows.range(..=line).next_back().is_some_and(|(_, inserts)| *inserts);
        let is_broken_row = is_in_rows && self.number == Some(SYNTAX_ERROR);
        self.about(&subject, is_original_version || is_broken_row)
    }

    pub(super) fn about(self, subject: &str, is_original_version: bool) -> Failure {
        let Some(number) = self.number else {
            return Failure::Finding(&code::REHEARSE_UNCONFIRMED, format!("the client could not run {subject}"));
        };
        let (meaning, cause) = meaning(number, self.is_about_constraint);
        let message = format!("{subject} failed: {meaning} (error {number})");
        match cause {
            Cause::FullDisk => Failure::InputOutput("the work directory is full; choose another --work-dir".to_owned()),
            Cause::Machine | Cause::DumpOrVersion if !is_original_version => {
                not_possible(format!("{message}; install the version of the server that wrote the dump"))
            }
            Cause::Machine => not_possible(message),
            Cause::Dump | Cause::DumpOrVersion => Failure::Finding(&code::REHEARSE_SQL_ERROR, message),
        }
    }
}

#[derive(Default)]
pub(super) struct FirstError(pub(super) Option<ClientError>);

impl LineReader for FirstError {
    fn add_line(&mut self, line: &[u8]) {
        self.0 = self.0.take().or_else(|| ClientError::parse(line));
    }
}

/// Reads warnings such as `Warning (Code 1366): …`, and the answer to [`END_QUERY`].
pub(super) struct ClientOutput<'o> {
    outline: &'o ClientOutline,
    has_ended: bool,
    /// How often each warning about a changed value occurred.
    changes: BTreeMap<u32, u64>,
}

impl<'o> ClientOutput<'o> {
    pub(super) fn new(outline: &'o ClientOutline) -> Self {
        Self { outline, has_ended: false, changes: BTreeMap::new() }
    }

    pub(super) fn report(self, exit_code: i32, rehearsal: &mut Rehearsal) -> Result<(), Failure> {
        for (number, count) in self.changes {
            let message = format!(
                "the server changed at least {} that did not fit the column (warning {number})",
                counted(count, "value")
            );
            rehearsal.add(&code::REHEARSE_DIFFERENT, message);
        }
        if self.has_ended && exit_code == 0 {
            return Ok(());
        }
        Err(Failure::Finding(
            &code::REHEARSE_UNCONFIRMED,
            format!("the client ended before the end of the dump, with exit code {exit_code}"),
        ))
    }
}

impl LineReader for ClientOutput<'_> {
    fn add_line(&mut self, line: &[u8]) {
        self.has_ended |= line == END_ANSWER;
        let number =
            line.strip_prefix(b"Warning (Code ").and_then(|rest| str::from_utf8(rest.get(..4)?).ok()?.parse().ok());
        let Some(number) = number.filter(|number| CHANGED_VALUE.contains(number)) else { return };
        // An `enum` can hold the invalid value '', which is restored unchanged, but with this warning.
        let column = line.split(|byte| *byte == b'\'').nth(1).unwrap_or_default();
        if number != TRUNCATED_VALUE || !self.outline.enum_columns.contains(column) {
            *self.changes.entry(number).or_default() += 1;
        }
    }
}
