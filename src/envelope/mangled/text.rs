//! Recognises text in place of an archive: logs, web pages, API messages, and archives that were converted to text.
//!
//! A message quotes at most one line of up to 60 bytes, with escapes. To keep secrets out of reports, it never quotes
//! text that could be the content of a backup.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use veritar_core::{MAX_MESSAGE_LINES, before_secret, code, escaped};

use super::{BLOCK_BYTES, Cause, Format, IsHeader, archive_format, find_headers, other_formats, sniff};

const MAX_QUOTED_BYTES: usize = 60;

/// An archive after text is searched for within this many bytes.
const MAX_TEXT_BYTES: usize = 64 << 10;

/// Shorter text before an archive may be random data.
const MIN_TEXT_BYTES: usize = 16;

/// Recognises an archive as text: in base64, in UTF-16, or in UTF-8 with other bytes replaced.
pub(super) fn diagnose_encoding(head: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    diagnose_base64(head, is_header)
        .or_else(|| diagnose_utf_16(head))
        .or_else(|| diagnose_latin_1(head))
        .or_else(|| diagnose_replacements(head))
}

fn diagnose_base64(head: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    /// This many base64 digits are decoded, which is enough for one tar block.
    const DIGITS: usize = 1024;
    let is_line_end = |byte: &u8| matches!(byte, b'\r' | b'\n');
    let is_digit = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/');
    let digits: Vec<u8> =
        head.iter().copied().filter(|byte| !is_line_end(byte)).take(DIGITS).take_while(is_digit).collect();
    let length = digits.len().saturating_sub(digits.len().checked_rem(4).unwrap_or(0));
    let decoded = STANDARD_NO_PAD.decode(digits.get(..length)?).ok()?;
    // One in four random bytes is a base64 digit. 18 decoded bytes with a valid gzip header are no coincidence.
    if decoded.len() < 18 {
        return None;
    }
    let format = archive_format(&decoded, is_header)?;
    Some(Cause::new(&code::MANGLED_BASE64, format!("base64 of {format}; `base64 --decode` restores it")))
}

/// Recognises UTF-16 as Windows PowerShell 5 writes redirected output: each byte became a character of two bytes.
fn diagnose_utf_16(head: &[u8]) -> Option<Cause> {
    /// Random data of this many characters passes the test below once in 10^23 times.
    const MIN_CHARACTERS: usize = 16;
    let (text, is_little_endian) = match head {
        [0xFF, 0xFE, rest @ ..] => (rest, true),
        [0xFE, 0xFF, rest @ ..] => (rest, false),
        _ => return None,
    };
    let characters = text.chunks_exact(2).filter_map(|pair| match *pair {
        [low, high] if is_little_endian => Some((low, high)),
        [high, low] => Some((low, high)),
        _ => None,
    });
    let characters: Vec<(u8, u8)> = characters.take(BLOCK_BYTES).collect();
    // The characters of all single-byte code pages are in these rows of Unicode.
    let is_in_code_page = |(_, high): &(u8, u8)| matches!(high, 0..=4 | 0x20..=0x23 | 0x25);
    let latin_count = characters.iter().filter(|(_, high)| *high == 0).count();
    let is_utf_16 = characters.len() >= MIN_CHARACTERS
        && characters.iter().all(is_in_code_page)
        && latin_count.saturating_mul(4) >= characters.len();
    if !is_utf_16 {
        return None;
    }
    let low_bytes: Vec<u8> = characters.iter().map(|(low, _)| *low).collect();
    let original = if low_bytes.starts_with(b"\x1F") && characters.get(2) == Some(&(8, 0)) {
        "; it was gzip and cannot be restored"
    } else if low_bytes.get(257..262) == Some(b"ustar") {
        "; it was a tar, whose bytes above 127 and line ends cannot be restored exactly"
    } else if low_bytes.starts_with(b"-----BEGIN PGP") {
        "; `iconv --from-code=UTF-16 --to-code=UTF-8` restores the ASCII armor"
    } else if characters.iter().all(|(low, high)| *high > 0 || !low.is_ascii_control() || low.is_ascii_whitespace()) {
        "; if it is SQL, unpack it, and `iconv --from-code=UTF-16 --to-code=UTF-8 FILE > NEW_FILE` restores it, but check binary values \
 and letters outside of ASCII"
    } else {
        ""
    };
    Some(Cause::new(&code::MANGLED_ENCODING, format!("UTF-16 text with a byte order mark{original}")))
}

/// Recognises binary data that a program read as Latin-1 or Windows-1252 and wrote as UTF-8: each byte above 127 became
/// several.
fn diagnose_latin_1(head: &[u8]) -> Option<Cause> {
    /// Random data of this length is valid UTF-8 less than once in 10^30 times.
    const MIN_CHARACTERS: usize = 256;
    /// The characters of Windows-1252 that Latin-1 does not have.
    const WINDOWS_1252: &str = "€‚ƒ„…†‡ˆ‰Š‹ŒŽ‘’“”•–—˜™š›œžŸ";
    let text = match std::str::from_utf8(head) {
        Ok(text) => text,
        // The last character may be truncated.
        Err(error) if error.error_len().is_none() => std::str::from_utf8(head.get(..error.valid_up_to())?).ok()?,
        Err(_) => return None,
    };
    // The tests below recognise random bytes. Half of those are above 127, and at least an eighth become control
    // characters, whereas real text has almost no control characters.
    let characters = text.chars().count();
    let count = |is_counted: fn(char) -> bool| text.chars().filter(|character| is_counted(*character)).count();
    let controls = count(|character| character.is_control() && !character.is_whitespace() && character != '\0');
    let is_converted = characters >= MIN_CHARACTERS
        && controls.saturating_mul(16) >= characters
        && count(|character| !character.is_ascii()).saturating_mul(4) >= characters
        && count(|character| u32::from(character) > 0xFF && !WINDOWS_1252.contains(character)) == 0;
    if !is_converted {
        return None;
    }
    let bytes: Vec<u8> = text.chars().map_while(|character| u8::try_from(character).ok()).collect();
    let format = sniff(&bytes).map_or("binary data", Format::as_str);
    let undo = if bytes.len() == characters {
        "`iconv --from-code=UTF-8 --to-code=ISO-8859-1` restores it"
    } else {
        "they cannot be restored exactly"
    };
    let message = format!("it was {format}; its bytes above 127 were converted to UTF-8; {undo}");
    Some(Cause::new(&code::MANGLED_ENCODING, message))
}

/// Recognises binary data that a program read as UTF-8, with U+FFFD in place of every invalid byte.
fn diagnose_replacements(head: &[u8]) -> Option<Cause> {
    const REPLACEMENT: &[u8] = b"\xEF\xBF\xBD";
    let format = match head {
        [0x1F, 0xEF, 0xBF, 0xBD, 0x08, ..] => "gzip",
        [0x28, 0xEF, 0xBF, 0xBD, 0x2F, 0xEF, 0xBF, 0xBD, ..] => "zstd",
        [0xEF, 0xBF, 0xBD, b'7', b'z', b'X', b'Z', ..] => "xz",
        _ => {
            // In an OpenPGP message, the first byte and many bytes of the encrypted data are invalid as UTF-8.
            let count = head.get(..256)?.windows(3).filter(|bytes| *bytes == REPLACEMENT).count();
            if count < 32 || !head.starts_with(REPLACEMENT) {
                return None;
            }
            "binary data"
        }
    };
    let message = format!("it was {format}; bytes that are not UTF-8 were replaced by U+FFFD and cannot be restored");
    Some(Cause::new(&code::MANGLED_ENCODING, message))
}

/// Recognises text by its beginning.
pub(super) fn diagnose(head: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    let text = head.trim_ascii_start();
    let text = text.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(text).trim_ascii_start();
    let line = quoted_first_line(text);
    if text.starts_with(b"HTTP/1.") || text.starts_with(b"HTTP/2 ") {
        return Some(describe_http(text, head.len().saturating_sub(text.len()), is_header));
    }
    if text.starts_with(b"version https://git-lfs.github.com/spec/") {
        return Some(Cause::new(&code::MANGLED_POINTER, format!("Git LFS pointer{}", describe_lfs_target(text))));
    }
    if starts_with_any(text, &[b"<!doctype html", b"<html", b"<head", b"<body"]) {
        return Some(Cause::new(&code::MANGLED_PAGE, format!("starts with {line}")));
    }
    if starts_with_any(text, &[b"<?xml", b"<error>", b"<!doctype"]) && other_formats::recognise(head).is_none() {
        let error = quoted_between(text, b"<Code>", b"</Code>");
        let error = error.map_or_else(String::new, |error| format!("; error code {error}"));
        return Some(Cause::new(&code::MANGLED_PAGE, format!("starts with {line}{error}")));
    }
    if is_json(text) {
        return Some(describe_json(text, &line));
    }
    if is_checksum_list(text) {
        return Some(Cause::new(
            &code::SOURCE_NO_ARCHIVE,
            format!("the file is a list of checksums, starting with {line}"),
        ));
    }
    if is_log(text) || is_shell_error(text) {
        let archive = find_archive_after_text(head, is_header);
        let archive = archive.map_or_else(String::new, |(offset, format)| extraction_hint(offset, format));
        return Some(Cause::new(&code::MANGLED_LOG, format!("starts with {line}{archive}")));
    }
    None
}

/// Recognises any short text. It is probably a message from the program that should have written the archive.
pub(super) fn diagnose_message(head: &[u8]) -> Option<Cause> {
    /// The limit is large enough for the usage text of a program.
    const MAX_MESSAGE_BYTES: usize = 64 << 10;
    /// Fewer bytes of other data may be text by chance.
    const MIN_MESSAGE_BYTES: usize = 6;
    if head.len() > MAX_MESSAGE_BYTES {
        return None;
    }
    let text = std::str::from_utf8(head).ok()?;
    let is_control =
        |letter: char| letter.is_control() && !letter.is_whitespace() && !matches!(letter, '\u{8}' | '\u{1b}');
    let is_message = text.len() >= MIN_MESSAGE_BYTES && (text.contains(' ') || text.ends_with('\n'));
    // A line that ends with a semicolon suggests SQL statements, which may be a real dump from a person or an unknown
    // program.
    let has_statement = text.lines().any(|line| line.trim_end().ends_with(';'));
    if !is_message || has_statement || text.lines().count() > MAX_MESSAGE_LINES || text.contains(is_control) {
        return None;
    }
    let message = format!(
        "the file is only a short text, such as a message from a program: {}",
        quoted_first_line(head.trim_ascii_start())
    );
    Some(Cause::new(&code::SOURCE_NO_ARCHIVE, message))
}

/// Recognises any other text before an archive, such as a progress bar. Self-extracting programs also begin with text,
/// so they are excluded.
pub(super) fn diagnose_leading(head: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    let (offset, format) =
        find_archive_after_text(head, is_header).filter(|(offset, _)| begins_with_text(head, *offset))?;
    let is_program = head.starts_with(b"#!") || head.starts_with(b"<?");
    let message =
        format!("starts with {}{}", quoted_first_line(head.trim_ascii_start()), extraction_hint(offset, format));
    if is_program { None } else { Some(Cause::new(&code::MANGLED_LOG, message)) }
}

/// Recognises text that was inserted directly before a member header. If the previous member is not intact, only log
/// text counts, because other text may be the end of that member.
pub(super) fn diagnose_missing_header(window: &[u8], is_intact: bool, is_header: IsHeader<'_>) -> Option<Cause> {
    let (length, _) = find_archive_after_text(window, is_header).filter(|(_, format)| *format == "tar")?;
    let kind = if is_log(window) {
        "log text"
    } else if is_intact && begins_with_text(window, length) {
        "text"
    } else {
        return None;
    };
    let line = quoted_first_line(window.trim_ascii_start());
    let message = format!("{length} bytes of {kind} before the next member header, starting with {line}");
    Some(Cause::new(&code::MANGLED_LOG, message))
}

/// Whether the first `length` bytes are lines or words, and not random data.
fn begins_with_text(bytes: &[u8], length: usize) -> bool {
    let text = bytes.get(..length).and_then(|text| std::str::from_utf8(text).ok());
    text.is_some_and(|text| text.ends_with('\n') || length >= MIN_TEXT_BYTES && text.contains(' '))
}

/// Builds the part of a message that tells how to extract an archive of `format` that begins at `offset`.
fn extraction_hint(offset: usize, format: &str) -> String {
    let first = offset.saturating_add(1);
    format!("; {format} begins at byte {offset}: `tail --bytes=+{first}` extracts it if no more text follows")
}

/// The offset and format of an archive that begins after text.
fn find_archive_after_text(head: &[u8], is_header: IsHeader<'_>) -> Option<(usize, &'static str)> {
    let is_text = |byte: &&u8| matches!(**byte, 0x08 | b'\t' | b'\r' | b'\n' | 0x1B | b' '..=b'~' | 0x80..);
    let text_bytes = head.iter().take(MAX_TEXT_BYTES).take_while(is_text).count();
    let searched = head.get(..text_bytes.saturating_add(BLOCK_BYTES)).unwrap_or(head);
    let magics = Format::SEARCHED.iter().filter_map(|format| format.compression()?.magic);
    let layers = magics.flat_map(|magic| memchr::memmem::find_iter(searched, magic));
    let lines = possible_message_starts(head.get(..text_bytes).unwrap_or(head));
    let offsets = layers.chain(lines).chain(find_headers(searched, is_header).next());
    let offsets = offsets.filter(|offset| *offset <= text_bytes);
    let archives = offsets.filter_map(|offset| Some((offset, archive_format(head.get(offset..)?, is_header)?)));
    archives.min_by_key(|(offset, _)| *offset)
}

/// The starts of lines in `text` at which an OpenPGP message may begin. Such a message has no magic number to search
/// for.
///
/// Trying every line would take quadratic time, because each try searches the following lines for ASCII armor.
fn possible_message_starts(text: &[u8]) -> impl Iterator<Item = usize> {
    /// A binary message ends the text within a few bytes, so it can only begin in one of the last lines.
    const LAST_LINES: usize = 32;
    let line_start = |offset: usize| offset.saturating_add(1);
    let binary = memchr::memrchr_iter(b'\n', text).take(LAST_LINES).map(line_start);
    binary.chain(memchr::memmem::find_iter(text, b"\n-----BEGIN PGP ").map(line_start))
}

/// The cause for an HTTP response that begins at `offset` of the stream.
fn describe_http(text: &[u8], offset: usize, is_header: IsHeader<'_>) -> Cause {
    let line = quoted_first_line(text);
    let header_end = text.windows(4).position(|bytes| bytes == b"\r\n\r\n").map(|end| end.saturating_add(4));
    let header = header_end.and_then(|end| text.get(..end)).unwrap_or_default().to_ascii_lowercase();
    let is_chunked = header.windows(26).any(|window| window == b"transfer-encoding: chunked");
    let body = header_end.and_then(|end| text.get(end..)).unwrap_or_default();
    let archive = match (archive_format(body, is_header), header_end) {
        (Some(format), Some(end)) if !is_chunked => {
            let first = offset.saturating_add(end).saturating_add(1);
            format!("; {format} begins after the header: `tail --bytes=+{first}` extracts it")
        }
        _ => String::new(),
    };
    Cause::new(&code::MANGLED_HTTP, format!("starts with {line}{archive}"))
}

/// Whether `text` begins with a line of `sha256sum` or a similar program: a digest, a space, a mode and a file name.
fn is_checksum_list(text: &[u8]) -> bool {
    let digits = text.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
    // MD5, SHA-1, and the lengths of SHA-2.
    matches!(digits, 32 | 40 | 56 | 64 | 96 | 128) && matches!(text.get(digits..), Some([b' ', b' ' | b'*', _, ..]))
}

/// Distinguishes the message of an API from other documents.
fn describe_json(text: &[u8], line: &str) -> Cause {
    /// Messages of APIs are short.
    const MAX_MESSAGE_BYTES: usize = 4096;
    /// The keys under which APIs explain errors.
    const MESSAGE_KEYS: [&[u8]; 7] =
        [b"\"message\"", b"\"error\"", b"\"errors\"", b"\"detail\"", b"\"details\"", b"\"msg\"", b"\"reason\""];
    let start = text.get(..MAX_MESSAGE_BYTES).unwrap_or(text);
    let contains = |word: &[u8]| start.windows(word.len()).any(|window| window.eq_ignore_ascii_case(word));
    let document = if contains(b"\"PostgreSQL-Backup-Manifest-Version\"") {
        "the manifest of a PostgreSQL backup, whose data is in other files".to_owned()
    } else if contains(b"\"remaining_bytes\"") && contains(b"\"blob\"") {
        let message = "an etcd snapshot in pieces, as the HTTP API of etcd sends it; `jq --raw-output .result.blob FILE | \
            while read -r piece; do echo \"$piece\" | base64 --decode; done > snapshot.db` restores it";
        return Cause::new(&code::MANGLED_BASE64, message);
    } else if contains(b"\"veritar\"") {
        "a veritar receipt or report; the archive is the file without `.manifest.json`".to_owned()
    } else if text.len() <= MAX_MESSAGE_BYTES && MESSAGE_KEYS.iter().any(|key| contains(key)) {
        return Cause::new(&code::MANGLED_JSON, format!("starts with {line}"));
    } else {
        format!("a JSON document, starting with {line}")
    };
    Cause::new(&code::SOURCE_NO_ARCHIVE, format!("the file is {document}"))
}

fn describe_lfs_target(text: &[u8]) -> String {
    let size = text.split(|byte| *byte == b'\n').find_map(|line| line.strip_prefix(b"size "));
    size.map_or_else(String::new, |size| format!(" to a file of {} bytes", escaped_start(size.trim_ascii())))
}

fn quoted_between(text: &[u8], start: &[u8], end: &[u8]) -> Option<String> {
    let text = text.get(..4096).unwrap_or(text);
    let from = text.windows(start.len()).position(|window| window == start)?.saturating_add(start.len());
    let rest = text.get(from..)?;
    let length = rest.windows(end.len()).position(|window| window == end)?;
    Some(format!("\"{}\"", escaped_start(rest.get(..length)?)))
}

fn is_json(text: &[u8]) -> bool {
    /// Random data of this length is text once in 10^17 times.
    const TEXT_BYTES: usize = 64;
    let start = text.get(..TEXT_BYTES).unwrap_or(text);
    // The last character may be truncated.
    let is_utf_8 = std::str::from_utf8(start).err().is_none_or(|error| error.error_len().is_none());
    if !is_utf_8 || start.iter().any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()) {
        return false;
    }
    let object = match text {
        [b'{', rest @ ..] => rest.trim_ascii_start(),
        [b'[', rest @ ..] => match rest.trim_ascii_start() {
            [b'{', rest @ ..] => rest.trim_ascii_start(),
            _ => return false,
        },
        _ => return false,
    };
    matches!(object.first(), Some(b'"' | b'}'))
}

/// Whether `text` begins with a log line of the programs that write backups.
pub(super) fn is_log(text: &[u8]) -> bool {
    let plain = without_colours(text.get(..256).unwrap_or(text));
    let starts = [
        &b"time=\""[..],
        b"level=",
        b"INFO[",
        b"WARN[",
        b"ERRO[",
        b"FATA[",
        b"DEBU[",
        b"PANI[",
        b"INFO:",
        b"WARNING:",
        b"ERROR:",
        b"Error: ",
        b"error: ",
        b"Error response from daemon",
        b"docker: ",
        b"Unable to find image ",
        b"panic: ",
        b"goroutine ",
        b"Traceback (most recent call last)",
        b"gpg: ",
        b"tar: ",
    ];
    starts.iter().any(|start| plain.starts_with(start)) || starts_with_time(&plain)
}

/// Whether a line begins with a time as Go's `log` writes it (`2021/09/13 16:11:50 `), or as RFC 3339 defines it.
fn starts_with_time(line: &[u8]) -> bool {
    let matches = |pattern: &[u8]| {
        let fits = |(byte, expected): (&u8, &u8)| {
            if *expected == b'0' { byte.is_ascii_digit() } else { byte == expected }
        };
        line.len() >= pattern.len() && line.iter().zip(pattern).all(fits)
    };
    matches(b"0000/00/00 00:00:00 ") || matches(b"0000-00-00T00:00:00")
}

fn is_shell_error(text: &[u8]) -> bool {
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii_end();
    let ends = [&b": command not found"[..], b": not found", b": No such file or directory", b": Permission denied"];
    line.len() <= 512
        && line.iter().all(|byte| matches!(byte, b'\t' | b' '..=b'~'))
        && ends.iter().any(|end| line.ends_with(end))
}

/// Removes the escape sequences that set colours.
fn without_colours(text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some((byte, after)) = rest.split_first() {
        rest = after;
        if let (0x1B, Some(sequence)) = (*byte, after.strip_prefix(b"[")) {
            let end =
                sequence.iter().position(u8::is_ascii_alphabetic).map_or(sequence.len(), |last| last.saturating_add(1));
            rest = sequence.get(end..).unwrap_or_default();
        } else {
            plain.push(*byte);
        }
    }
    plain
}

/// Whether `text` begins with one of `starts`, ignoring ASCII case.
fn starts_with_any(text: &[u8], starts: &[&[u8]]) -> bool {
    starts.iter().any(|start| text.get(..start.len()).is_some_and(|bytes| bytes.eq_ignore_ascii_case(start)))
}

/// The first line in quotes, escaped and shortened.
pub(crate) fn quoted_first_line(text: &[u8]) -> String {
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
    format!("\"{}\"", escaped_start(line))
}

fn escaped_start(text: &[u8]) -> String {
    escaped(before_secret(text.get(..MAX_QUOTED_BYTES).unwrap_or(text)).trim_ascii_end()).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_of_many_lines_are_tried_as_the_start_of_a_message() {
        let text = ["\n".repeat(30_000).as_str(), "-----BEGIN PGP MESSAGE-----", &"\na".repeat(10_000)].concat();
        let starts: Vec<usize> = possible_message_starts(text.as_bytes()).collect();
        assert!(starts.len() < 100 && starts.contains(&30_000) && starts.contains(&(text.len() - 1)), "{starts:?}");
    }
}
