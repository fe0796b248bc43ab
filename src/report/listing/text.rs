//! Writes a listing like `tar --list --verbose`, with any digests before the name. Times are in UTC.

use std::io::{self, Write};

use veritar_core::{Condition, Entry, EntryKind, Finding, Timestamp, UNKNOWN_SIZE, escaped, escaped_message};

use super::{ArchiveFile, FilePosition, ListedMemberResult, ListingExtras, ListingLine, ListingWriter, permissions};

/// The owner and the size share a column of this width, as in GNU tar.
const OWNER_AND_SIZE_WIDTH: usize = 19;

#[derive(Default)]
pub(super) struct TextListingWriter {
    /// The number of the current archive: a file may contain several.
    archive: u64,
}

impl ListingWriter for TextListingWriter {
    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        self.line_at(entry, None)
    }

    fn line_with(&mut self, entry: &Entry<'_>, extras: &ListingExtras<'_>) -> ListingLine {
        let mut line = self.line_at(&extras.with_decoded_names(entry), extras.file.as_ref());
        if let Some(names) = &extras.decoded {
            line.tail.extend_from_slice(names.mark().as_bytes());
        }
        line
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
        out.write_all(&line.head)?;
        for (_, digest) in result.named_digests() {
            write!(out, "{digest} ")?;
        }
        out.write_all(&line.tail)?;
        match describe_content(line, result) {
            Some(content) if line.salvaged => writeln!(out, "  (recovered after damage, {content})"),
            Some(content) => writeln!(out, "  ({content})"),
            None => out.write_all(b"\n"),
        }
    }

    fn finding(&self, out: &mut dyn Write, finding: &Finding) -> io::Result<()> {
        let indent = if finding.location.entry.is_some() { "  " } else { "" };
        let offset = finding.location.offset.map_or_else(String::new, |offset| format!(" at byte {offset}"));
        let (severity, code) = (finding.severity.as_str(), finding.code.id);
        let message = escaped_message(&finding.message);
        writeln!(out, "{indent}{severity} {code}{offset}: {message}")
    }

    fn archive_file(&self, out: &mut dyn Write, file: &ArchiveFile) -> io::Result<()> {
        file.write_tagged(out, "")
    }
}

impl TextListingWriter {
    fn line_at(&mut self, entry: &Entry<'_>, position: Option<&FilePosition<'_>>) -> ListingLine {
        let (mut head, mut tail) = (Vec::new(), Vec::new());
        // Writing to memory cannot fail.
        let _ = self.write_archive_heading(&mut head, entry);
        if let Some(position) = position {
            let _ = write_offsets(&mut head, entry, position);
        }
        let _ = write_columns(&mut head, entry);
        let _ = write_name(&mut tail, entry);
        ListingLine { head, tail, salvaged: entry.salvaged, ..ListingLine::default() }
    }

    /// Writes a heading if `entry` begins a second or later archive in the same file.
    fn write_archive_heading(&mut self, out: &mut dyn Write, entry: &Entry<'_>) -> io::Result<()> {
        if entry.archive == self.archive {
            return Ok(());
        }
        self.archive = entry.archive;
        writeln!(out, "archive {} of this file, which most programs ignore:", entry.archive.saturating_add(1))
    }
}

/// Describes the state of a member's content. Returns `None` if the member is not affected by any damage.
fn describe_content(line: &ListingLine, result: &ListedMemberResult) -> Option<&'static str> {
    if result.is_partial() {
        return Some("partial");
    }
    match result.condition {
        Some(Condition::Damaged) => Some("full length, content damaged"),
        Some(Condition::Suspect) => Some("full length, content probably damaged"),
        Some(Condition::Unproved) => Some("full length, content unproved"),
        Some(Condition::Proved) | None if line.salvaged => Some("complete"),
        Some(Condition::Proved) | None => None,
    }
}

/// Writes the offset of a member in the decoded archive, and its offset in the file on disk.
fn write_offsets(out: &mut dyn Write, entry: &Entry<'_>, position: &FilePosition<'_>) -> io::Result<()> {
    let volume = position.volume.map_or_else(String::new, |name| format!("{}:", escaped(name.as_bytes())));
    let in_file = format!("{volume}{}{}", position.precision.symbol(), position.offset);
    write!(out, "{:>10} {in_file:>width$} ", entry.offset, width = volume.len() + 12)
}

fn write_columns(out: &mut dyn Write, entry: &Entry<'_>) -> io::Result<()> {
    let name_or_id = |name: &[u8], id: u64| if name.is_empty() { id.to_string() } else { escaped(name).to_string() };
    let owner = format!("{}/{}", name_or_id(entry.uname, entry.uid), name_or_id(entry.gname, entry.gid));
    let size = match entry.device {
        Some((major, minor)) => format!("{major},{minor}"),
        None if entry.size == UNKNOWN_SIZE => "?".to_owned(),
        None => entry.size.to_string(),
    };
    let width = OWNER_AND_SIZE_WIDTH.saturating_sub(owner.len() + 1).max(size.len());
    let (kind, permissions) = (kind_letter(entry.kind), permissions(entry.mode));
    write!(out, "{kind}{permissions} {owner} {size:>width$} {} ", format_minute(entry.mtime))
}

fn write_name(out: &mut dyn Write, entry: &Entry<'_>) -> io::Result<()> {
    write!(out, "{}", escaped(entry.path))?;
    match entry.kind {
        EntryKind::Symlink => write!(out, " -> {}", escaped(entry.link)),
        EntryKind::Hardlink => write!(out, " link to {}", escaped(entry.link)),
        EntryKind::Other => write!(out, " (unknown kind)"),
        _ => Ok(()),
    }
}

fn kind_letter(kind: EntryKind) -> char {
    match kind {
        EntryKind::File | EntryKind::Sparse => '-',
        EntryKind::Directory => 'd',
        EntryKind::Symlink => 'l',
        EntryKind::Hardlink => 'h',
        EntryKind::Character => 'c',
        EntryKind::Block => 'b',
        EntryKind::Fifo => 'p',
        EntryKind::Contiguous => 'C',
        EntryKind::Other => '?',
    }
}

/// The zone follows without a space, so that scripts can count the columns as in the output of tar.
pub(crate) fn format_minute(time: Timestamp) -> String {
    match jiff::Timestamp::new(time.seconds, 0) {
        Ok(at) => at.strftime("%Y-%m-%d %H:%MZ").to_string(),
        Err(_) => format!("@{}", time.seconds),
    }
}
