//! Turns the outline of a dump into the plan of its restore.
//!
//! ```text
//! outline ──► plan ──► preamble + edited dump + epilogue ──┬─► a temporary server     (veritar rehearse)
//!                                                          └─► standard output        (veritar restore-script)
//! ```
//! The script depends only on the dump. Whatever depends on the server is decided by SQL in the script, so veritar
//! never connects to a user's server, and a rehearsal runs the same statements as a real restore.
//!
//! The preamble checks all *requirements* before it changes anything. A rehearsal changes a default setting of its
//! server only to meet one of them, and reports that setting.

mod editor;
mod mysql;
mod mysql_definers;
mod postgres;
mod postgres_requirements;
mod sql;

use std::io::{self, Write};
use std::ops::{Range, RangeInclusive};

use editor::Edit;

pub(crate) use editor::Editor;
pub(crate) use mysql::MysqlPlan;
pub(crate) use mysql_definers::account_name;
pub(crate) use postgres::PostgresPlan;
pub(crate) use sql::{backquoted, filled, postgres_text, quoted_name, quoted_text};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Restore,
    /// The script keeps the shell commands of the dump, because they run in a sandbox. For PostgreSQL, it continues
    /// after an error of the dump, so that the report of the failure is complete. It also never uses the directories
    /// of tablespaces, which belong to this machine.
    Rehearsal,
}

/// The statements around a dump, and the changes to it.
#[derive(Default)]
pub(crate) struct Script {
    preamble: Vec<u8>,
    /// The lines of the preamble that check each requirement, and its message.
    requirements: Vec<(RangeInclusive<u64>, String)>,
    /// The edits by their positions in the dump, in order. None changes the number of lines.
    edits: Vec<(Range<u64>, Edit)>,
    /// The outline reader appends this text to the dump to complete its last statement. The edits also apply to it.
    ending: &'static [u8],
    epilogue: Vec<u8>,
}

impl Script {
    /// Writes the script to `out`. `write_dump` must write the dump from which the plan was derived.
    ///
    /// If `out` fails, the rest is discarded, and the inner result has the error.
    pub(crate) fn write<E>(
        &self,
        out: &mut (dyn Write + Send),
        write_dump: impl FnOnce(&mut Editor<'_>) -> Result<(), E>,
    ) -> Result<io::Result<()>, E> {
        let mut editor = Editor::new(&self.edits, out);
        editor.emit(&self.preamble);
        write_dump(&mut editor)?;
        Ok(editor.finish(self.ending, &self.epilogue))
    }

    /// Converts the number of a line in the script to its number in the dump. The result is 0 for the preamble.
    pub(crate) fn line_in_dump(&self, line: u64) -> u64 {
        line.saturating_sub(self.preamble_lines())
    }

    /// Returns the message of the requirement that this line of the script checks.
    pub(crate) fn requirement_at(&self, line: u64) -> Option<&str> {
        self.requirements.iter().find(|(lines, _)| lines.contains(&line)).map(|(_, message)| message.as_str())
    }

    /// Adds the `statements` that stop the script with `message`.
    fn add_requirement(&mut self, statements: &[u8], message: String) {
        let first = self.preamble_lines() + 1;
        self.preamble.extend(statements);
        self.requirements.push((first..=self.preamble_lines(), message));
    }

    fn preamble_lines(&self) -> u64 {
        veritar_core::to_u64(memchr::memchr_iter(b'\n', &self.preamble).count())
    }
}
