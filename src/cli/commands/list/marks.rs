//! Marks the lines of a JSON Lines listing, so that a reader can tell whether it has all members.
//!
//! A line of its own would break the scripts that expect a member in each line. The marks for the end of an archive
//! and of the listing are therefore added to the last member, and the output lags one member behind.

use std::cell::RefCell;
use std::io::{self, BufRead as _, Write};
use std::rc::Rc;

use veritar_core::ArchiveCondition;

use super::{List, ListFormat};
use crate::cli::terminal::output;

/// Any other line describes an archive file.
const MEMBER_START: &[u8] = b"{\"path\":";

/// Writes to standard output, and adds the marks.
#[derive(Clone)]
pub(super) struct MarkedLines(Rc<RefCell<HeldLines>>);

#[derive(Default)]
struct HeldLines {
    is_filtered: bool,
    is_nested: bool,
    /// The line of the last member, without its closing brace.
    member: Vec<u8>,
    /// The complete lines after it.
    following: Vec<u8>,
    unfinished_line: Vec<u8>,
    /// The number of members of the current archive so far.
    members: u64,
}

impl MarkedLines {
    /// Returns `None` unless the command writes a listing that veritar can read again.
    pub(super) fn of(args: &List) -> Option<Self> {
        let mut held = HeldLines::default();
        (held.is_filtered, held.is_nested) = (!args.only.is_empty(), args.nested);
        (args.format == ListFormat::Jsonl && !args.anomalies).then(|| Self(Rc::new(RefCell::new(held))))
    }

    pub(super) fn end_archive(&self, condition: ArchiveCondition) {
        self.0.borrow_mut().end_archive(condition);
    }

    /// Writes the remaining lines. `has_all_archives` is false if an archive could not be listed.
    pub(super) fn end_listing(self, has_all_archives: bool) -> io::Result<()> {
        let held = &mut *self.0.borrow_mut();
        if has_all_archives && !held.member.is_empty() {
            held.member.extend_from_slice(b",\"ends_listing\":true");
        }
        held.write_remaining()
    }
}

impl Write for MarkedLines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let held = &mut *self.0.borrow_mut();
        let mut released = Vec::with_capacity(bytes.len() + bytes.len() / 8);
        let mut rest = bytes;
        while rest.read_until(b'\n', &mut held.unfinished_line)? > 0 {
            if held.unfinished_line.ends_with(b"\n") {
                held.end_line(&mut released);
            }
        }
        output::raw().write_all(&released)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        output::raw().flush()
    }
}

impl HeldLines {
    fn end_line(&mut self, released: &mut Vec<u8>) {
        if self.unfinished_line.starts_with(MEMBER_START) {
            self.release(released);
            std::mem::swap(&mut self.member, &mut self.unfinished_line);
            self.member.truncate(self.member.len().saturating_sub(b"}\n".len()));
            let mark: &[u8] = if self.is_filtered { b",\"filtered\":true" } else { b",\"filtered\":false" };
            self.member.extend_from_slice(mark);
            self.members += 1;
        } else {
            self.following.append(&mut self.unfinished_line);
        }
    }

    fn release(&mut self, released: &mut Vec<u8>) {
        if !self.member.is_empty() {
            released.append(&mut self.member);
            released.extend_from_slice(b"}\n");
        }
        released.append(&mut self.following);
    }

    fn end_archive(&mut self, condition: ArchiveCondition) {
        let members = std::mem::take(&mut self.members);
        if members == 0 {
            return;
        }
        let mut marks = format!(",\"archive_members\":{members}");
        if self.is_nested {
            marks += ",\"nested\":true";
        }
        if condition != ArchiveCondition::Intact {
            marks += &format!(",\"archive_condition\":\"{}\"", condition.as_str());
        }
        self.member.extend_from_slice(marks.as_bytes());
    }

    fn write_remaining(&mut self) -> io::Result<()> {
        let mut released = Vec::new();
        self.release(&mut released);
        let mut out = output::raw();
        out.write_all(&released)?;
        out.flush()
    }
}

impl Drop for HeldLines {
    /// Lines are only left if an error has ended the reading. That error is reported instead of one from writing.
    fn drop(&mut self) {
        self.end_archive(ArchiveCondition::Unchecked);
        let _ = self.write_remaining();
    }
}
