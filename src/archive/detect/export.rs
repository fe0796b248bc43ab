//! Tells an export in JSON, JSON Lines, XML or CSV from the error message that a server sent in its place.

use super::name::{ExpectedContent, FileName};
use super::treatment::ContentOrigin;

/// The path of the only member, if an export is read like an archive.
pub(crate) const EXPORT_PATH: &[u8] = b"data.export";

/// Shorter JSON or XML is a status message, whatever it says.
const MIN_BYTES: usize = 128;

/// Longer JSON or XML is data, even if it mentions errors.
const MAX_MESSAGE_BYTES: usize = 4096;

const MESSAGE_WORDS: [&str; 8] =
    ["\"error", "\"message\"", "\"detail", "\"msg\"", "\"reason\"", "error>", "fault>", "<error"];

/// These texts are near the start of web pages, and of documents that only describe or wrap a backup.
const OTHER_DOCUMENTS: [&str; 8] = [
    "<!doctype html",
    "<html",
    "<head>",
    "<body",
    "<svg",
    "\"veritar\"",
    "\"postgresql-backup-manifest",
    "\"remaining_bytes\"",
];
const DOCUMENT_START_BYTES: usize = 256;

pub(super) fn is_export(name: FileName<'_>, head: &[u8], origin: ContentOrigin) -> bool {
    let has_suffix = || name.has_inner_suffix(&["json", "jsonl", "ndjson", "xml"]);
    match origin {
        // Reports and settings lie beside backups.
        ContentOrigin::Found => return false,
        ContentOrigin::Member if name.is(EXPORT_PATH) => return true,
        ContentOrigin::Member if !matches!(head, [b'{' | b'[' | b'<' | 0xEF, ..]) => return false,
        ContentOrigin::Member if !has_suffix() || !name.suggests_export() => return false,
        _ if name.promise() == ExpectedContent::Archive || name.is_zip() => return false,
        _ if name.has_inner_suffix(&["sql", "sqlite", "sqlite3", "db", "rdb", "pgdump"]) => return false,
        _ => {}
    }
    if head.contains(&0) {
        return false;
    }

    let text = head.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(head).trim_ascii_start().to_ascii_lowercase();
    let mentions =
        |text: &[u8], words: &[&str]| words.iter().any(|word| memchr::memmem::find(text, word.as_bytes()).is_some());
    let start = text.get(..DOCUMENT_START_BYTES).unwrap_or(&text);
    let is_structured = match text.as_slice() {
        [b'{' | b'[', rest @ ..] => matches!(rest.trim_ascii_start(), [b'"' | b'{' | b'[', ..]),
        [b'<', ..] => has_suffix() || text.starts_with(b"<?xml"),
        _ => return name.has_inner_suffix(&["csv", "tsv"]) && is_table(&text),
    };
    let is_message = match text.len() {
        ..MIN_BYTES => true,
        MIN_BYTES..=MAX_MESSAGE_BYTES => !has_suffix() || (!text.starts_with(b"[") && mentions(&text, &MESSAGE_WORDS)),
        // A program's log in JSON Lines can have any length.
        _ => !has_suffix() && mentions(start, &["\"level\""]),
    };
    is_structured && !is_message && !mentions(start, &OTHER_DOCUMENTS)
}

/// Whether the first two lines have a separator in common, and the first is no message such as `psql: error: …`.
fn is_table(text: &[u8]) -> bool {
    let mut lines = text.split(|byte| *byte == b'\n');
    let (header, row) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    let has_columns = b",;\t|".iter().any(|separator| header.contains(separator) && row.contains(separator));
    let is_message = memchr::memmem::find(header, b": ").is_some();
    text.len() > MAX_MESSAGE_BYTES || (has_columns && !is_message)
}
