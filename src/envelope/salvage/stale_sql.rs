//! Finds the end of a dump in SQL that has overwritten a longer one, without truncating the file.

use bytes::Bytes;
use memchr::memmem::find;

use super::SalvageContext;

/// For each kind of dump, a text in its header, and the start of its last comment or statement.
const BOUNDARIES: [(&str, &str); 5] = [
    ("-- PostgreSQL database cluster dump\n", "\n-- PostgreSQL database cluster dump complete"),
    ("-- PostgreSQL database dump\n", "\n-- PostgreSQL database dump complete"),
    ("-- MySQL dump ", "\n-- Dump completed"),
    ("-- MariaDB dump ", "\n-- Dump completed"),
    ("\nBEGIN TRANSACTION;", "\nCOMMIT;"),
];

impl SalvageContext<'_> {
    /// Returns the length of a complete dump, if the rest of `input` has the end of another one but not its start.
    pub(super) fn end_before_stale_sql(&self, input: &Bytes) -> Option<usize> {
        let head = input.get(..super::HEAD_BYTES).unwrap_or(input);
        let (header, marker) = BOUNDARIES.into_iter().find(|(header, _)| find(head, header.as_bytes()).is_some())?;
        let mut rest = after_line(input.get(find(input, marker.as_bytes())?.saturating_add(1)..)?)?;
        rest = rest.strip_prefix(b"--\n\n").unwrap_or(rest);
        if rest.starts_with(b"\\unrestrict ") {
            rest = after_line(rest)?.strip_prefix(b"\n")?;
        }
        let end = input.len().saturating_sub(rest.len());
        let is_stale = find(rest, marker.as_bytes()).is_some() && find(rest, header.as_bytes()).is_none();
        let is_complete = |bytes: &Bytes| (self.is_complete_backup)(bytes, &self.limits);
        (is_stale && is_complete(&input.slice(..end)) && !is_complete(input)).then_some(end)
    }
}

fn after_line(text: &[u8]) -> Option<&[u8]> {
    text.get(memchr::memchr(b'\n', text)?.saturating_add(1)..)
}
