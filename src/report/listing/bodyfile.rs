//! Writes a listing as a body file of The Sleuth Kit 3 and later, from which `mactime` makes a timeline.
//!
//! Each line is `MD5|name|inode|mode|UID|GID|size|atime|mtime|ctime|crtime`, with 0 for unknown fields. The offset of
//! the member's first header serves as its inode, because it is unique. Names are escaped as in the text listing. In
//! addition, `%` and `|` become `%25` and `%7C`, which `mactime` decodes.

use std::io::{self, Write};

use veritar_core::{Entry, EntryKind, escaped, known_size};

use super::{ListedMemberResult, ListingExtras, ListingLine, ListingWriter, has_file_content, permissions};

pub(super) struct BodyfileWriter;

impl ListingWriter for BodyfileWriter {
    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        self.line_with(entry, &ListingExtras::default())
    }

    fn line_with(&mut self, entry: &Entry<'_>, extras: &ListingExtras<'_>) -> ListingLine {
        let entry = &extras.with_decoded_names(entry);
        let [atime, ctime] = [extras.times.atime, extras.times.ctime].map(|time| time.unwrap_or_default().seconds);
        let source = extras.source.map(|source| escape_field(source.as_bytes()) + "!").unwrap_or_default();
        let mut head = Vec::new();
        let mut name = escape_field(entry.path);
        match entry.kind {
            EntryKind::Symlink => name.push_str(&format!(" -> {}", escape_field(entry.link))),
            EntryKind::Hardlink => name.push_str(&format!(" link to {}", escape_field(entry.link))),
            _ => {}
        }
        let (kind, permissions) = (kind_letter(entry.kind), permissions(entry.mode));
        // Writing to memory cannot fail.
        let _ = write!(
            head,
            "|{source}{name}|{}|{kind}/{kind}{permissions}|{}|{}|{}|{atime}|{}|{ctime}|0",
            entry.offset,
            entry.uid,
            entry.gid,
            known_size(entry.size).unwrap_or_default(),
            entry.mtime.seconds
        );
        ListingLine { head, has_file_content: has_file_content(entry), ..ListingLine::default() }
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
        let md5 = match result.legacy.iter().find(|(name, _)| *name == "md5") {
            Some((_, digest)) if line.has_file_content => digest.as_str(),
            _ => "0",
        };
        out.write_all(md5.as_bytes())?;
        out.write_all(&line.head)?;
        out.write_all(b"\n")
    }
}

fn escape_field(bytes: &[u8]) -> String {
    escaped(bytes).to_string().replace('%', "%25").replace('|', "%7C")
}

/// Returns The Sleuth Kit's letter for a kind of member. A hard link counts as a regular file.
fn kind_letter(kind: EntryKind) -> char {
    match kind {
        EntryKind::File | EntryKind::Sparse | EntryKind::Contiguous | EntryKind::Hardlink => 'r',
        EntryKind::Directory => 'd',
        EntryKind::Symlink => 'l',
        EntryKind::Character => 'c',
        EntryKind::Block => 'b',
        EntryKind::Fifo => 'p',
        EntryKind::Other => '-',
    }
}
