//! Writes a listing as one JSON document. The members are written as they are read, one on each line.
//!
//! ```json
//! {"schema":1,"tool":{"name":"veritar","version":"…"},"members":[
//! {"path":"…", …}
//! ],"findings":[ … ],"archive_files":[ … ]}
//! ```
//!
//! The members are the same objects as in JSON Lines. The findings come last, because they are only known at the end.

use std::cell::Cell;
use std::io::{self, Write};

use veritar_core::{Entry, Finding};
use veritar_history::document::{self, Tool};

use super::jsonl::{JsonlWriter, file_object, write_member};
use super::{ArchiveFile, ListedMemberResult, ListingExtras, ListingLine, ListingWriter};
use crate::json::write_json;

/// The main array of a JSON document, whose elements are written one at a time.
#[derive(Debug, Default)]
pub struct StreamedArray {
    has_elements: Cell<bool>,
}

impl StreamedArray {
    /// Writes the start of a document, up to the opening bracket of the array in `field`.
    ///
    /// # Errors
    /// The output could not be written.
    pub fn begin_document(out: &mut dyn Write, field: &str) -> io::Result<()> {
        out.write_all(b"{\"schema\":1,\"tool\":")?;
        write_json(out, &Tool::default())?;
        write!(out, ",\"{field}\":[")
    }

    /// Writes the separator that precedes an element.
    ///
    /// # Errors
    /// The output could not be written.
    pub fn begin_element(&self, out: &mut dyn Write) -> io::Result<()> {
        let is_first = !self.has_elements.replace(true);
        out.write_all(if is_first { b"\n" } else { b",\n" })
    }

    /// Ends the array, and completes the document with the findings and any digests of the archive files.
    ///
    /// # Errors
    /// The output could not be written.
    pub fn end_document(out: &mut dyn Write, findings: &[Finding], files: &[ArchiveFile]) -> io::Result<()> {
        out.write_all(b"\n],\"findings\":")?;
        write_json(out, &findings.iter().map(document::Finding::from).collect::<Vec<_>>())?;
        if !files.is_empty() {
            out.write_all(b",\"archive_files\":")?;
            write_json(out, &files.iter().map(file_object).collect::<Vec<_>>())?;
        }
        out.write_all(b"}\n")
    }
}

/// Whether a file that begins with `start` is a listing in this format.
pub fn is_json_listing(start: &[u8]) -> bool {
    let first_line = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
    first_line.starts_with(b"{\"schema\":") && first_line.ends_with(b",\"members\":[")
}

#[derive(Default)]
pub(super) struct JsonWriter {
    members: StreamedArray,
}

impl ListingWriter for JsonWriter {
    fn begin(&self, out: &mut dyn Write) -> io::Result<()> {
        StreamedArray::begin_document(out, "members")
    }

    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        JsonlWriter.line(entry)
    }

    fn line_with(&mut self, entry: &Entry<'_>, extras: &ListingExtras<'_>) -> ListingLine {
        JsonlWriter.line_with(entry, extras)
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
        self.members.begin_element(out)?;
        write_member(out, line, result)
    }

    fn end(&self, out: &mut dyn Write, findings: &[Finding], files: &[ArchiveFile]) -> io::Result<()> {
        StreamedArray::end_document(out, findings, files)
    }
}
