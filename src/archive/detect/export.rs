//! Tells an export in JSON, JSON Lines, XML or CSV from the error message that a server sent in its place.

use super::SingleFile;
use super::content::ContentKind;
use super::name::{ExpectedContent, FileName};
use super::treatment::ContentOrigin;

/// The path of the only member, if an export is read like an archive.
pub(crate) const EXPORT_PATH: &[u8] = b"data.export";

/// Shorter JSON or XML is a status message, unless it is a list of records.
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

pub(super) fn detect_export(name: FileName<'_>, head: &[u8], origin: ContentOrigin) -> Option<ContentKind> {
    const EXPORT: ContentKind = ContentKind::File(SingleFile::Export);

    let has_suffix = || name.has_inner_suffix(&["json", "jsonl", "ndjson", "xml"]);
    match origin {
        // Reports and settings lie beside backups.
        ContentOrigin::Found => return None,
        ContentOrigin::Member if name.is(EXPORT_PATH) => return Some(EXPORT),
        ContentOrigin::Member if !matches!(head, [b'{' | b'[' | b'<' | 0xEF, ..]) => return None,
        ContentOrigin::Member if !has_suffix() || !name.suggests_export() => return None,
        _ if name.promise() == ExpectedContent::Archive || name.is_zip() => return None,
        _ if name.has_inner_suffix(&["sql", "sqlite", "sqlite3", "db", "rdb", "pgdump"]) => return None,
        _ => {}
    }
    if head.contains(&0) {
        return None;
    }

    let text = head.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(head).trim_ascii_start().to_ascii_lowercase();
    let start = text.get(..DOCUMENT_START_BYTES).unwrap_or(&text);
    let is_structured = match text.as_slice() {
        [b'{' | b'[', rest @ ..] => matches!(rest.trim_ascii_start(), [b'"' | b'{' | b'[', ..]),
        [b'<', ..] => has_suffix() || text.starts_with(b"<?xml"),
        _ => return (name.has_inner_suffix(&["csv", "tsv"]) && is_table(&text)).then_some(EXPORT),
    };
    if is_error_answer(&text) {
        return (origin == ContentOrigin::Member).then_some(ContentKind::FailedExport);
    }
    let is_message = match text.len() {
        ..MIN_BYTES => !has_suffix() || !text.starts_with(b"[") || mentions(&text, &MESSAGE_WORDS),
        MIN_BYTES..=MAX_MESSAGE_BYTES => !has_suffix() || (!text.starts_with(b"[") && mentions(&text, &MESSAGE_WORDS)),
        // A program's log in JSON Lines can have any length.
        _ => !has_suffix() && mentions(start, &["\"level\""]),
    };
    (is_structured && !is_message && !mentions(start, &OTHER_DOCUMENTS)).then_some(EXPORT)
}

/// Whether `text` is a web page, or a single document that begins with an error. A stack trace can make it long.
pub(super) fn is_error_answer(text: &[u8]) -> bool {
    let start: Vec<u8> =
        text.iter().take(DOCUMENT_START_BYTES).copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let Some(fields) = start.strip_prefix(b"{") else {
        return start.starts_with(b"<") && mentions(&start, &["<!doctypehtml", "<html", "?><error>"]);
    };
    let outer_fields = fields.split_inclusive(|byte| *byte == b'{').next().unwrap_or_default();
    let has_error = mentions(outer_fields, &[r#""error":""#, r#""error":{"#, r#""errors":[{"#]);
    has_error && !mentions(outer_fields, &[r#""error":"""#]) && !mentions(text, &["\n{"])
}

fn mentions(text: &[u8], words: &[&str]) -> bool {
    words.iter().any(|word| memchr::memmem::find(text, word.as_bytes()).is_some())
}

/// Whether the first two lines have a separator in common, and the first is no message such as `psql: error: …`.
fn is_table(text: &[u8]) -> bool {
    let mut lines = text.split(|byte| *byte == b'\n');
    let (header, row) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    let has_columns = b",;\t|".iter().any(|separator| header.contains(separator) && row.contains(separator));
    // A column can have a title such as `Q1: name`, but then all rows have as many columns.
    let is_rectangular = |separator: &u8| {
        let count = |line: &[u8]| memchr::memchr_iter(*separator, line).count();
        count(header) > 0 && text.trim_ascii_end().split(|byte| *byte == b'\n').all(|line| count(line) == count(header))
    };
    let complains =
        mentions(&header.to_ascii_lowercase(), &["error", "fatal", "fail", "denied", "warning", "usage", "not "]);
    let is_message =
        mentions(header, &[": "]) && (complains || mentions(row, &[": "]) || !b",;\t|".iter().any(is_rectangular));
    text.len() > MAX_MESSAGE_BYTES || (has_columns && !is_message)
}
