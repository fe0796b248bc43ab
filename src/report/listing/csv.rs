//! Writes a listing as comma-separated values (RFC 4180): a header row, then one row per member, each ended by CR LF.
//!
//! Text is escaped as in the text listing. The first visible character of a cell is also escaped if it would make a
//! spreadsheet evaluate the cell as a formula. Decoding the escapes gives the original name.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::{self, Write};

use veritar_core::{Condition, Entry, escaped, known_size};

use super::{ArchiveFile, ListedMemberResult, ListingColumns, ListingExtras, ListingLine, ListingWriter, rfc3339};

pub(super) struct CsvWriter {
    pub(super) columns: ListingColumns,
}

impl CsvWriter {
    /// The names of the digest columns.
    fn digest_columns(&self) -> impl Iterator<Item = &'static str> {
        let ListingColumns { hashes, legacy, .. } = self.columns;
        let columns =
            [("sha256", hashes.sha256), ("blake3", hashes.blake3), ("md5", legacy.md5), ("sha1", legacy.sha1)];
        columns.into_iter().filter_map(|(name, is_selected)| is_selected.then_some(name))
    }

    /// Writes the digest columns. A column is empty if `digests` has no value for it.
    fn write_digests(&self, out: &mut dyn Write, digests: &[(&str, String)]) -> io::Result<()> {
        for column in self.digest_columns() {
            match digests.iter().find(|(name, _)| *name == column) {
                Some((_, digest)) => write!(out, ",{digest}")?,
                None => write!(out, ",")?,
            }
        }
        Ok(())
    }

    fn end_row(&self, out: &mut dyn Write, condition: Option<Condition>, last_cells: &str) -> io::Result<()> {
        if self.columns.has_condition {
            write!(out, ",{}", condition.map_or("", Condition::as_str))?;
        }
        write!(out, "{last_cells}\r\n")
    }

    /// Formats the optional cells for decoded names and file offsets. Each is preceded by a comma.
    fn extra_cells(&self, extras: &ListingExtras<'_>) -> String {
        let text = |text: Option<&str>| cell(text.unwrap_or_default().as_bytes());
        let mut cells = String::new();
        // Writing to a string cannot fail.
        if self.columns.has_charset {
            if let Some(names) = &extras.decoded {
                let (path, link) = (text(names.path.as_deref()), text(names.link.as_deref()));
                let _ = write!(cells, ",{path},{link},{},{}", names.charset, names.guessed);
            } else {
                cells.push_str(",,,,");
            }
        }
        if self.columns.has_file_offsets {
            if let Some(file) = extras.file {
                let _ = write!(cells, ",{},{},{}", text(file.volume), file.offset, file.precision.name());
            } else {
                cells.push_str(",,,");
            }
        }
        cells
    }

    /// Formats the optional cells for the other times and the name of the archive. Each is preceded by a comma.
    fn last_cells(&self, extras: &ListingExtras<'_>) -> String {
        let mut cells = String::new();
        // Writing to a string cannot fail.
        if self.columns.has_times {
            for time in [extras.times.atime, extras.times.ctime] {
                let _ = write!(cells, ",{}", cell(time.map(rfc3339).unwrap_or_default().as_bytes()));
            }
        }
        if self.columns.has_source {
            let _ = write!(cells, ",{}", cell(extras.source.unwrap_or_default().as_bytes()));
        }
        cells
    }
}

impl ListingWriter for CsvWriter {
    fn begin(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(
            b"path,kind,size,stored_size,mode,uid,gid,uname,gname,mtime,link,device_major,device_minor,offset,archive",
        )?;
        for name in self.digest_columns() {
            write!(out, ",{name}")?;
        }
        let names = if self.columns.has_charset { ",decoded_path,decoded_link,charset,charset_guessed" } else { "" };
        let file = if self.columns.has_file_offsets { ",volume,file_offset,file_offset_precision" } else { "" };
        let condition = if self.columns.has_condition { ",condition" } else { "" };
        let times = if self.columns.has_times { ",atime,ctime" } else { "" };
        let source = if self.columns.has_source { ",source" } else { "" };
        write!(out, ",salvage,anomalies{names}{file}{condition}{times}{source}\r\n")
    }

    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        let mut head = Vec::new();
        let (major, minor) = match entry.device {
            Some((major, minor)) => (major.to_string(), minor.to_string()),
            None => (String::new(), String::new()),
        };
        let size = |size| known_size(size).map_or_else(String::new, |size| size.to_string());
        // Writing to memory cannot fail.
        let _ = write!(
            head,
            "{},{},{},{},{:04o},{},{},{},{},{},{},{major},{minor},{},{}",
            cell(entry.path),
            entry.kind.as_str(),
            size(entry.size),
            size(entry.stored_size),
            entry.mode,
            entry.uid,
            entry.gid,
            cell(entry.uname),
            cell(entry.gname),
            cell(rfc3339(entry.mtime).as_bytes()),
            cell(entry.link),
            entry.offset,
            entry.archive.saturating_add(1)
        );
        let last_cells = self.last_cells(&ListingExtras::default());
        ListingLine { head, last_cells, salvaged: entry.salvaged, ..ListingLine::default() }
    }

    fn line_with(&mut self, entry: &Entry<'_>, extras: &ListingExtras<'_>) -> ListingLine {
        let last_cells = self.last_cells(extras);
        ListingLine { last_cells, tail: self.extra_cells(extras).into_bytes(), ..self.line(entry) }
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
        out.write_all(&line.head)?;
        self.write_digests(out, &result.named_digests().collect::<Vec<_>>())?;
        let salvage = line.salvage_status(result).unwrap_or_default();
        write!(out, ",{salvage},{}", result.anomalies.join(" "))?;
        out.write_all(&line.tail)?;
        self.end_row(out, result.content(), &line.last_cells)
    }

    fn archive_file(&self, out: &mut dyn Write, file: &ArchiveFile) -> io::Result<()> {
        write!(out, "{},archive-file,{},,,,,,,,,,,,", cell(file.source.as_bytes()), file.bytes)?;
        self.write_digests(out, &file.digests)?;
        write!(out, ",,{}", self.extra_cells(&ListingExtras::default()))?;
        self.end_row(out, None, &self.last_cells(&ListingExtras::default()))
    }
}

/// Formats one cell: escapes unprintable bytes and the start of a formula, and adds quotes if they are needed.
fn cell(bytes: &[u8]) -> String {
    let mut text = escaped(bytes).to_string();
    // Spreadsheets may remove leading white space before they look for a formula.
    let first_visible = text.char_indices().find(|(_, character)| !character.is_whitespace());
    if let Some((offset, first)) = first_visible
        && starts_formula(first)
    {
        let number = u32::from(first);
        let escape = if first.is_ascii() { format!("\\x{number:02x}") } else { format!("\\u{{{number:x}}}") };
        text.replace_range(offset..offset + first.len_utf8(), &escape);
    }
    quote_if_needed(&text).into_owned()
}

/// Whether a spreadsheet reads a cell with this first character as a formula. Includes the full-width forms.
fn starts_formula(first: char) -> bool {
    matches!(first, '=' | '+' | '-' | '@' | '＝' | '＋' | '－' | '＠')
}

/// Adds quotes if RFC 4180 requires them, or if spaces at either end would be lost.
fn quote_if_needed(text: &str) -> Cow<'_, str> {
    let is_plain = !text.contains([',', '"', ';']) && text.trim().len() == text.len();
    if is_plain { Cow::Borrowed(text) } else { Cow::Owned(format!("\"{}\"", text.replace('"', "\"\""))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_and_separators_are_escaped() {
        for (bytes, shown) in [
            (&b"plain name"[..], "plain name"),
            (b"=1+1", "\\x3d1+1"),
            (b"+x", "\\x2bx"),
            (b"-rf", "\\x2drf"),
            (b"@SUM(A1)", "\\x40SUM(A1)"),
            ("＝1".as_bytes(), "\\u{ff1d}1"),
            (b"\t=1", "\\t=1"),
            (b"\r=1", "\\r=1"),
            (b"=\"a\",b", "\"\\x3d\"\"a\"\",b\""),
            (b"  =1", "\"  \\x3d1\""),
            (b"a\nb", "a\\nb"),
            (b" a", "\" a\""),
            (b"\\x3d", "\\\\x3d"),
            (b"\xff", "\\xff"),
            (b"", ""),
        ] {
            assert_eq!(cell(bytes), shown);
        }
    }
}
