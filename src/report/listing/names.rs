//! Names only, like `tar --list`, escaped as in the text listing.

use std::io::{self, Write};

use veritar_core::{Entry, escaped};

use super::{EntryResult, ListingLine, ListingWriter};

#[derive(Default)]
pub(super) struct NamesWriter {
    /// The memory of a written line, for the next one.
    spare: Vec<u8>,
}

impl ListingWriter for NamesWriter {
    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        let mut name = std::mem::take(&mut self.spare);
        name.clear();
        escaped(entry.path).append_to(&mut name);
        name.push(b'\n');
        ListingLine { name, ..ListingLine::default() }
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, _result: &EntryResult) -> io::Result<()> {
        out.write_all(&line.name)
    }

    fn reuse(&mut self, line: ListingLine) {
        self.spare = line.name;
    }
}
