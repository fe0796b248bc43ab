//! Finds the first syntax error at which a restore would stop. The usual causes are a message that another program
//! wrote into the dump, and a lost part of the dump.
//!
//! The *end marker* is the comment with which a program ends a complete dump.

use memchr::{memchr, memmem};
use veritar_archive::SqlProgram;
use veritar_core::code::{self, Severity};
use veritar_core::{escaped, to_u64};

use super::psql_command::PsqlCommand;
use super::quoted;
use super::shell_commands::shell_syntax;
use super::values::Flaw;
use crate::result::{ContentFault, ProbeResult};

#[derive(Default)]
pub(super) struct SyntaxCheck {
    error: Option<SyntaxError>,
}

struct SyntaxError {
    offset: u64,
    problem: String,
    /// Whether the statement has no semicolon, in which case the dump may simply be truncated there.
    is_unfinished: bool,
}

impl SyntaxCheck {
    /// Checks how a complete statement starts.
    pub(super) fn add_statement(&mut self, program: SqlProgram, start: &[u8], offset: u64) {
        self.check_start(program, start, offset, false);
    }

    /// Checks how a last statement without a semicolon starts.
    pub(super) fn add_unfinished(&mut self, program: SqlProgram, start: &[u8], offset: u64) {
        // The dump may be truncated after the first character of a comment.
        let is_truncated_comment = matches!(start, b"-" | b"/");
        if !is_truncated_comment {
            self.check_start(program, start, offset, true);
        }
    }

    fn check_start(&mut self, program: SqlProgram, start: &[u8], offset: u64, is_unfinished: bool) {
        if self.error.is_none() && !program.begins_statement(start) {
            self.error = Some(SyntaxError { offset, problem: describe(start), is_unfinished });
        }
    }

    /// Checks a `psql` command. The rows of `COPY` contain `\N` for null and end with `\.`. Either one appearing as a
    /// command shows that the `COPY` statement before the rows is lost. `is_restricted` says that `\restrict` applies.
    pub(super) fn add_command(&mut self, command: &PsqlCommand<'_>, is_restricted: bool, offset: u64) {
        // A restore leaves out the commands that run a program.
        let is_refused = is_restricted && !command.changes_restriction() && shell_syntax(command).is_none();
        if matches!(command.text, [b'.' | b'N', ..]) {
            self.add(offset, || ROWS_OUTSIDE_COPY.to_owned());
        } else if command.is_stray() {
            self.add(offset, || "a statement has a backslash outside of quotes".to_owned());
        } else if is_refused {
            self.add(offset, || "psql refuses a command between `\\restrict` and `\\unrestrict`".to_owned());
        }
    }

    /// Records a flaw in the syntax of a statement. A row with the wrong number of values is reported elsewhere.
    pub(super) fn add_flaw(&mut self, statement: &[u8], table: &str, offset: u64, flaw: Flaw) {
        self.add(offset, || match flaw {
            Flaw::Definition => "a line of a `CREATE TABLE` statement is not a definition".to_owned(),
            Flaw::AfterRow => format!("a row of {table} is followed by neither another row nor a semicolon"),
            Flaw::Message => "an `INSERT` statement is interrupted by the message of a program".to_owned(),
            _ => {
                let words = statement.split(u8::is_ascii_whitespace).take(2);
                let words: Vec<&[u8]> = words.take_while(|word| word.iter().all(u8::is_ascii_uppercase)).collect();
                format!("brackets do not match in a statement `{}`", escaped(&words.join(&b' ')))
            }
        });
    }

    fn add(&mut self, offset: u64, problem: impl FnOnce() -> String) {
        if self.error.is_none() {
            self.error = Some(SyntaxError { offset, problem: problem(), is_unfinished: false });
        }
    }

    /// Whether PostgreSQL's end marker is in `tail` but comes after the error, so that it was read as part of the
    /// invalid statement.
    pub(super) fn hides_end(&self, tail: &[u8], tail_offset: u64) -> bool {
        let marker = memmem::rfind(tail, b" dump complete").map(|at| tail_offset.saturating_add(to_u64(at)));
        self.error.as_ref().zip(marker).is_some_and(|(error, marker)| error.offset < marker)
    }

    /// Reports the error. `end` is the offset of the end marker if the dump is complete, and `is_end_hidden` is the
    /// result of [`Self::hides_end`]. An error after the end marker is only a warning, because that text is not part of
    /// the dump.
    pub(super) fn report(&self, end: Option<u64>, is_end_hidden: bool, result: &mut ProbeResult) {
        let Some(error) = &self.error else { return };
        let is_after_end = end.is_some_and(|end| error.offset > end);
        let reaches_end_marker = end.is_some() || is_end_hidden;
        // Without an end marker, an unfinished statement only shows that the dump is truncated.
        let is_only_truncation = error.is_unfinished && !reaches_end_marker;
        if !is_only_truncation {
            result.push_fault(ContentFault {
                code: &code::SQL_SYNTAX,
                severity: is_after_end.then_some(Severity::Warning),
                message: format!("SQL dump has a syntax error: {}", error.problem),
                offset: Some(error.offset),
            });
        }
    }
}

const ROWS_OUTSIDE_COPY: &str = "rows of a table are outside of a `COPY` statement";

/// Describes text that does not begin a statement. The text is only quoted if it looks like an error message, because
/// the data in rows must not appear in reports.
fn describe(start: &[u8]) -> String {
    let line = memchr(b'\n', start).and_then(|end| start.get(..end)).unwrap_or(start).trim_ascii();
    if line.contains(&b'\t') {
        ROWS_OUTSIDE_COPY.to_owned()
    } else if memmem::find(line, b": ").is_some() {
        format!("the text {} is not a statement", quoted(line))
    } else {
        "text that is not a statement".to_owned()
    }
}
