//! Finds the places where a PostgreSQL dump runs a command of the operating system.
//!
//! `\!` and some other commands of `psql` run it on the client, and `COPY … PROGRAM` runs it on the server. The bodies
//! of functions are not searched, so this check cannot prove that a dump is harmless.

use memchr::memmem;
use veritar_archive::SqlProgram;
use veritar_core::{code, counted};

use super::psql_command::PsqlCommand;
use super::statements::{DumpPart, StatementReader};
use super::tokens::Token;
use crate::result::ProbeResult;

/// The commands of `psql` that send their output to a program if their argument begins with `|`.
const PIPING_COMMANDS: [&[u8]; 6] = [b"o", b"out", b"g", b"gx", b"w", b"write"];

#[derive(Default)]
pub(crate) struct ShellCommands {
    count: u64,
    /// The syntax of the first command, and its offset if that is known.
    first: Option<(&'static str, Option<u64>)>,
}

impl ShellCommands {
    pub(super) fn add_part(&mut self, part: &DumpPart<'_>, offset: Option<u64>) {
        if let Some(syntax) = syntax_of(part) {
            self.count = self.count.saturating_add(1);
            self.first.get_or_insert((syntax, offset));
        }
    }

    /// Searches statements from the table of contents of a dump.
    pub(crate) fn add_statements(&mut self, statements: &[u8]) {
        // Few statements pass this test, so that a dump with many objects is not slowed down.
        let is_program = |word: &[u8]| word.eq_ignore_ascii_case(b"program");
        if !statements.contains(&b'\\') && !statements.windows("program".len()).any(is_program) {
            return;
        }
        let mut reader = StatementReader::new(SqlProgram::PgDump, 0);
        for piece in [statements, b"\n;"] {
            reader.update(piece, &mut |part, _| self.add_part(&part, None));
        }
    }

    /// Adds the warning. It does not quote the command, which may contain a password.
    pub(crate) fn report(&self, result: &mut ProbeResult) {
        if let Some((syntax, offset)) = self.first {
            let commands = counted(self.count, "command");
            let first = if self.count == 1 { "" } else { ", the first" };
            let message = format!("SQL dump runs {commands} of the operating system{first} with {syntax}");
            result.add_fault(&code::SQL_RUNS_COMMANDS, offset, message);
        }
    }
}

/// If `part` runs a program, returns the syntax with which it does so.
pub(super) fn syntax_of(part: &DumpPart<'_>) -> Option<&'static str> {
    match part {
        DumpPart::Command(command) => shell_syntax(command),
        DumpPart::Tokens(tokens, _) if copies_with_program(tokens) => Some("`COPY … PROGRAM`"),
        _ => None,
    }
}

/// Whether a statement is `COPY … FROM PROGRAM '…'` or `COPY … TO PROGRAM '…'`.
fn copies_with_program(tokens: &[Token]) -> bool {
    let names_program = |words: &[Token]| match words {
        [direction, program, Token::Text(_)] => (direction.is("from") || direction.is("to")) && program.is("program"),
        _ => false,
    };
    tokens.first().is_some_and(|first| first.is("copy")) && tokens.windows(3).any(names_program)
}

/// If a command of `psql` runs a program, returns the syntax with which it does so.
pub(super) fn shell_syntax(command: &PsqlCommand<'_>) -> Option<&'static str> {
    let unquoted = command.without_quoted_text().to_ascii_lowercase();
    let mut words = unquoted.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let name = words.next()?;
    if command.is_shell() || memmem::find(&unquoted, b"\\!").is_some() {
        Some("`\\!`")
    } else if name == b"copy" {
        let words: Vec<&[u8]> = words.collect();
        let names_program = words.windows(2).any(|pair| matches!(pair, [b"from" | b"to", b"program"]));
        names_program.then_some("`\\copy … PROGRAM`")
    } else if unquoted.contains(&b'`') {
        Some("backquotes in a command of psql")
    } else {
        let is_piped = PIPING_COMMANDS.contains(&name) && words.any(|word| word.starts_with(b"|"));
        is_piped.then_some("`|` in a command of psql")
    }
}
