//! Turns the outline of a dump into the plan of its restore.
//!
//! ```text
//! outline ──► plan ──► preamble + edited dump + epilogue ──┬─► a temporary server     (veritar rehearse)
//!                                                          └─► standard output        (veritar restore-script)
//! ```
//! The script depends only on the dump. Whatever depends on the server is decided by SQL in the script, so veritar
//! never connects to a user's server, and a rehearsal runs the same statements as a real restore.

mod editor;
mod mysql;
mod postgres;
mod sql;

use std::io::{self, Write};
use std::ops::Range;

use editor::Edit;

pub(crate) use editor::Editor;
pub(crate) use mysql::MysqlPlan;
pub(crate) use postgres::{PostgresPlan, Purpose};
pub(crate) use sql::{backquoted, filled, quoted_name, quoted_text};

/// The statements around a dump, and the changes to it.
#[derive(Default)]
pub(crate) struct Script {
    preamble: Vec<u8>,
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
        line.saturating_sub(veritar_core::to_u64(memchr::memchr_iter(b'\n', &self.preamble).count()))
    }
}
