//! Adds the condition of the archive to the last line of a JSON Lines listing, unless the archive is intact.
//!
//! A line of its own would break the scripts that expect a member in each line. The condition is only known at the end,
//! so the output always lags one line behind.

use std::cell::RefCell;
use std::io::{self, Write};
use std::rc::Rc;

use veritar_core::ArchiveCondition;

use crate::cli::terminal::output;

/// Writes to standard output, but holds back the last line.
#[derive(Clone, Default)]
pub(super) struct LastLine(Rc<RefCell<HeldLine>>);

#[derive(Default)]
struct HeldLine(Vec<u8>);

impl LastLine {
    pub(super) fn finish(self, condition: ArchiveCondition) -> io::Result<()> {
        self.0.borrow_mut().release(condition)
    }
}

impl Write for LastLine {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some((_, before_last)) = bytes.split_last() else { return Ok(0) };
        let HeldLine(held) = &mut *self.0.borrow_mut();
        let line_start = before_last.iter().rposition(|byte| *byte == b'\n').map_or(0, |newline| newline + 1);
        let (complete, last) = bytes.split_at(line_start);
        if !complete.is_empty() || held.ends_with(b"\n") {
            let mut out = output::raw();
            out.write_all(&std::mem::take(held))?;
            out.write_all(complete)?;
        }
        held.extend_from_slice(last);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        output::raw().flush()
    }
}

impl HeldLine {
    fn release(&mut self, condition: ArchiveCondition) -> io::Result<()> {
        let mut line = std::mem::take(&mut self.0);
        if condition != ArchiveCondition::Intact
            && let Some(fields) = line.strip_suffix(b"}\n")
        {
            line.truncate(fields.len());
            writeln!(line, ",\"archive_condition\":\"{}\"}}", condition.as_str())?;
        }
        let mut out = output::raw();
        out.write_all(&line)?;
        out.flush()
    }
}

impl Drop for HeldLine {
    /// A line is only left if an error has ended the reading. That error is reported instead of one from writing.
    fn drop(&mut self) {
        let _ = self.release(ArchiveCondition::Unchecked);
    }
}
