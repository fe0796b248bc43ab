//! Writes a listing with only the names, like `tar --list`. They are escaped as in the text listing.

use std::io::{self, Write};

use veritar_core::Entry;

use super::{ListedMemberResult, ListingLine, ListingWriter};

#[derive(Default)]
pub(super) struct NamesWriter {
    /// The buffer of a line that has been written, which the next line reuses.
    spare: Vec<u8>,
}

impl ListingWriter for NamesWriter {
    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        let mut tail = std::mem::take(&mut self.spare);
        tail.clear();
        veritar_core::escaped(entry.path).append_to(&mut tail);
        tail.push(b'\n');
        ListingLine { tail, ..ListingLine::default() }
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, _result: &ListedMemberResult) -> io::Result<()> {
        out.write_all(&line.tail)
    }

    fn reuse(&mut self, line: ListingLine) {
        self.spare = line.tail;
    }
}
