//! Helpers for text: escaping, quoting and hexadecimal digits. The submodules handle sizes, durations, text files, and
//! names in legacy character sets.
//!
//! Names and messages can contain arbitrary bytes from an archive. Once escaped, they cannot move the cursor, change
//! colours, break a line or reverse the direction of text. [`unescaped`] restores the original bytes.

mod charset;
mod code_pages;
mod decode;
mod duration;
mod log_commands;
mod paths;
mod quoting;
mod size;
mod unescape;
mod url_secrets;

use std::borrow::Cow;
use std::fmt;
use std::io::Write as _;
use std::path::Path;
use unicode_normalization::{IsNormalized, UnicodeNormalization as _, is_nfc_quick};

pub use charset::{Charset, CharsetGuesser, ContentDecoder};
pub use decode::{TextDecoder, decode_text, decode_utf8, text_reader};
pub use duration::{DurationError, DurationKind, human_duration, parse_duration};
pub use log_commands::{LogFilter, is_before_marker_bracket, with_marker_brackets_as};
pub use paths::{escaped_path_text, path_from_text, path_text};
pub use quoting::{postgres_name, shell_quoted, shell_quoted_bytes, shell_quoted_path, toml_quoted};
pub use size::{SizeError, human_bytes, parse_size};
pub use unescape::{read_escape, unescaped};
pub use url_secrets::without_url_secrets;

/// Escapes everything in `bytes` that is not plain text: invalid UTF-8, control and formatting characters, backslashes.
pub fn escaped(bytes: &[u8]) -> Escaped<'_> {
    Escaped(bytes)
}

/// Escapes a path.
pub fn escaped_path(path: &Path) -> Escaped<'_> {
    escaped(path.as_os_str().as_encoded_bytes())
}

/// Escapes a message for output. Backslashes are kept, because the names in a message were already escaped when the
/// message was built.
pub fn escaped_message(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        if is_plain(character) || character == '\\' {
            shown.push(character);
        } else if let Some(byte) = paths::byte_of_stand_in(character) {
            shown.push_str(&escaped(&[byte]).to_string());
        } else {
            // Writing to a string cannot fail.
            let _ = write_escaped(&mut shown, character);
        }
    }
    shown
}

/// Escapes a name or the result of [`path_text`], and truncates it if it is too long for a message.
pub fn escaped_short(bytes: &[u8]) -> String {
    const MAX_BYTES: usize = 512;
    let path = str::from_utf8(bytes).ok().map(path_from_text);
    let bytes = path.as_ref().map_or(bytes, |path| path.as_os_str().as_encoded_bytes());
    match bytes.get(..MAX_BYTES) {
        Some(start) if bytes.len() > MAX_BYTES => format!("{}… ({} bytes)", escaped(start), bytes.len()),
        _ => escaped(bytes).to_string(),
    }
}

/// Composes the accents in a text (Unicode NFC). macOS writes `é` in file names as two characters, and other systems
/// write it as one.
pub fn composed_text(text: &str) -> Cow<'_, str> {
    let is_composed = text.is_ascii() || is_nfc_quick(text.chars()) == IsNormalized::Yes;
    if is_composed { Cow::Borrowed(text) } else { Cow::Owned(text.nfc().collect()) }
}

/// Like [`composed_text`], but for a name in raw bytes. Bytes that are not UTF-8 are kept.
pub fn composed(name: &[u8]) -> Cow<'_, [u8]> {
    if name.is_ascii() || name.utf8_chunks().all(|chunk| is_nfc_quick(chunk.valid().chars()) == IsNormalized::Yes) {
        return Cow::Borrowed(name);
    }
    let mut bytes = Vec::with_capacity(name.len());
    for chunk in name.utf8_chunks() {
        bytes.extend(composed_text(chunk.valid()).bytes());
        bytes.extend(chunk.invalid());
    }
    Cow::Owned(bytes)
}

/// Percent-encodes every byte except the unreserved characters of RFC 3986, so the result fits any part of a URL.
pub fn percent_encoded(bytes: &[u8]) -> String {
    // The bytes may be a secret. A string that had to grow would leave copies of it in freed memory.
    let mut encoded = String::with_capacity(3 * bytes.len());
    for &byte in bytes {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push('%');
            encoded.extend(hex_digits(byte).map(|digit| char::from(digit.to_ascii_uppercase())));
        }
    }
    encoded
}

/// Encodes one byte as two lower-case hexadecimal digits.
#[inline]
pub fn hex_digits(byte: u8) -> [u8; 2] {
    // Unlike a look-up in a table, this arithmetic can be done for many bytes at once.
    let digit = |value: u8| if value < 10 { b'0' + value } else { b'a' - 10 + value };
    [digit(byte >> 4), digit(byte & 15)]
}

/// Encodes bytes as lower-case hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    let mut text = vec![0; 2 * bytes.len()];
    for (digits, byte) in text.as_chunks_mut().0.iter_mut().zip(bytes) {
        *digits = hex_digits(*byte);
    }
    // Hexadecimal digits are valid UTF-8.
    String::from_utf8(text).unwrap_or_default()
}

/// Whether all bytes are lower-case hexadecimal digits. The loop has no branches, which a digest would mispredict.
pub fn is_lower_hex(text: &[u8]) -> bool {
    text.iter().fold(true, |is_hex, byte| is_hex & (byte.is_ascii_digit() | (b'a'..=b'f').contains(byte)))
}

/// Decodes exactly `LENGTH` bytes from hexadecimal digits.
pub fn from_hex<const LENGTH: usize>(digits: &[u8]) -> Option<[u8; LENGTH]> {
    let mut bytes = [0; LENGTH];
    decode_hex(digits, &mut bytes)?;
    Some(bytes)
}

/// Decodes any even number of hexadecimal digits.
pub fn bytes_from_hex(digits: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = vec![0; digits.len() / 2];
    decode_hex(digits, &mut bytes)?;
    Some(bytes)
}

/// Fills `bytes`. Returns `None` unless there are exactly two hexadecimal digits for each byte.
fn decode_hex(digits: &[u8], bytes: &mut [u8]) -> Option<()> {
    if digits.len() != 2 * bytes.len() {
        return None;
    }
    let value = |digit: u8| char::from(digit).to_digit(16).and_then(|value| u8::try_from(value).ok());
    for (byte, [high, low]) in bytes.iter_mut().zip(digits.as_chunks().0) {
        *byte = value(*high)? << 4 | value(*low)?;
    }
    Some(())
}

/// Formats a count with a noun whose plural ends in `s`, such as `1 file` or `2 files`.
pub fn counted<N: fmt::Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    counted_as(count, noun, &format!("{noun}s"))
}

/// Formats a count with the singular or the plural, such as `1 entry` or `2 entries`.
pub fn counted_as<N: fmt::Display + PartialEq + From<u8>>(count: N, singular: &str, plural: &str) -> String {
    let words = if count == N::from(1) { singular } else { plural };
    format!("{count} {words}")
}

/// The result of [`escaped`].
#[derive(Debug, Clone, Copy)]
pub struct Escaped<'a>(&'a [u8]);

impl Escaped<'_> {
    /// Appends the text to `out`.
    pub fn append_to(self, out: &mut Vec<u8>) {
        if is_plain_ascii(self.0) {
            out.extend_from_slice(self.0);
        } else {
            // Writing to memory cannot fail.
            let _ = write!(out, "{self}");
        }
    }
}

/// Whether all bytes are printable ASCII other than the backslash, as in nearly every name. Checks eight bytes at a
/// time.
fn is_plain_ascii(bytes: &[u8]) -> bool {
    const ONES: u64 = 0x0101_0101_0101_0101;
    const SPACES: u64 = ONES * 0x20;
    const BACKSLASHES: u64 = ONES * 0x5C;
    const HIGH_BITS: u64 = ONES * 0x80;

    // The three masks use the "haszero" and "hasless" tricks from Bit Twiddling Hacks. If any byte of the word is of
    // the kind that a mask is named after, some byte of that mask has its high bit set.
    let is_plain_word = |chunk: &[u8; 8]| {
        let word = u64::from_le_bytes(*chunk);
        let below_space = word.wrapping_sub(SPACES) & !word;
        let above_tilde = word.wrapping_add(ONES) | word;
        let backslashes_as_zeros = word ^ BACKSLASHES;
        let backslash = backslashes_as_zeros.wrapping_sub(ONES) & !backslashes_as_zeros;
        (below_space | above_tilde | backslash) & HIGH_BITS == 0
    };
    match bytes.last_chunk() {
        // The last eight bytes cover the remainder if the length is not a multiple of eight.
        Some(last) => is_plain_word(last) && bytes.as_chunks().0.iter().all(is_plain_word),
        None => bytes.iter().all(|byte| (b' '..=b'~').contains(byte) && *byte != b'\\'),
    }
}

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if is_plain_ascii(self.0)
            && let Ok(text) = std::str::from_utf8(self.0)
        {
            return f.write_str(text);
        }
        for chunk in self.0.utf8_chunks() {
            let text = chunk.valid();
            if text.chars().all(is_plain) {
                f.write_str(text)?;
            } else {
                for character in text.chars() {
                    write_escaped(f, character)?;
                }
            }
            for byte in chunk.invalid() {
                write!(f, "\\x{byte:02x}")?;
            }
        }
        Ok(())
    }
}

fn write_escaped(f: &mut dyn fmt::Write, character: char) -> fmt::Result {
    match character {
        '\n' => f.write_str("\\n"),
        '\r' => f.write_str("\\r"),
        '\t' => f.write_str("\\t"),
        '\\' => f.write_str("\\\\"),
        _ if is_plain(character) => f.write_char(character),
        _ if u32::from(character) < 0x80 => write!(f, "\\x{:02x}", u32::from(character)),
        _ => write!(f, "\\u{{{:x}}}", u32::from(character)),
    }
}

/// Whether a character prints as itself and has no other effect.
pub fn is_plain(character: char) -> bool {
    match character {
        '\\' => false,
        // These characters change the direction of text, are invisible, or are Unicode noncharacters.
        '\u{200B}'..='\u{200F}' | '\u{2028}'..='\u{202E}' | '\u{2060}'..='\u{206F}' | '\u{FEFF}' | '\u{061C}' => false,
        '\u{FFF9}'..='\u{FFFF}' | '\u{E0000}'..='\u{E007F}' => false,
        _ => !character.is_control() && paths::byte_of_stand_in(character).is_none(),
    }
}

/// A text with more lines is data, such as an export, and not the message or usage text of a program.
pub const MAX_MESSAGE_LINES: usize = 199;

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected texts are those of Python's `urllib.parse.quote(bytes, safe="")`.
    #[test]
    fn only_unreserved_characters_are_not_percent_encoded() {
        assert_eq!(percent_encoded(b"AZaz09-._~"), "AZaz09-._~");
        assert_eq!(percent_encoded(b"a b/c%+@\0\xff"), "a%20b%2Fc%25%2B%40%00%FF");
        assert_eq!(percent_encoded("Öl".as_bytes()), "%C3%96l");
    }

    #[test]
    fn only_plain_characters_are_printed_as_they_are() {
        for (bytes, shown) in [
            (&b"plain/name.txt"[..], "plain/name.txt"),
            ("Öl/日本".as_bytes(), "Öl/日本"),
            (b"a\nb\rc\td", "a\\nb\\rc\\td"),
            (b"\x1b[31mred", "\\x1b[31mred"),
            (b"back\\slash", "back\\\\slash"),
            (b"\xff\xfe", "\\xff\\xfe"),
            ("a\u{202E}b".as_bytes(), "a\\u{202e}b"),
            ("a\u{9b}b".as_bytes(), "a\\u{9b}b"),
            (b"\0", "\\x00"),
            (b"\x7f", "\\x7f"),
        ] {
            assert_eq!(escaped(bytes).to_string(), shown);
            let mut out = b"> ".to_vec();
            escaped(bytes).append_to(&mut out);
            assert_eq!(out, [b"> ", shown.as_bytes()].concat());
        }
    }

    #[test]
    fn the_fast_check_agrees_with_a_check_of_each_byte() {
        for length in [1, 7, 8, 9, 15, 16, 17, 33] {
            for place in 0..length {
                for other in [b'a', b' ', b'~', b'\\', b'\0', 0x7f, 0x80, 0xff] {
                    for byte in 0..=255 {
                        let mut bytes = vec![b'['; length];
                        bytes[length / 2] = other;
                        bytes[place] = byte;
                        let each = bytes.iter().all(|byte| matches!(byte, b' '..=b'[' | b']'..=b'~'));
                        assert_eq!(is_plain_ascii(&bytes), each, "{}", bytes.escape_ascii());
                    }
                }
            }
        }
        assert!(is_plain_ascii(b""));
    }
}
