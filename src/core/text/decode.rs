//! Decodes text files as editors and shells save them. A file may have a byte order mark, be in UTF-16 as PowerShell
//! writes it, or end its lines with a carriage return as on classic Mac OS.

use std::borrow::Cow;
use std::io::{self, Read};

/// How the bytes of a text file stand for characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Encoding {
    /// UTF-8, or another encoding whose bytes are kept.
    Bytes,
    Utf16 {
        is_big_endian: bool,
    },
}

/// The number of bytes that are needed to detect the encoding.
const HEAD_BYTES: usize = 4;

/// The encoding of a file that begins with `head`, and the length of its byte order mark.
fn detect_encoding(head: &[u8]) -> (Encoding, usize) {
    match head {
        [0xEF, 0xBB, 0xBF, ..] => (Encoding::Bytes, 3),
        [0xFF, 0xFE, ..] => (Encoding::Utf16 { is_big_endian: false }, 2),
        [0xFE, 0xFF, ..] => (Encoding::Utf16 { is_big_endian: true }, 2),
        // Without a byte order mark, UTF-16 is recognised by two ASCII characters.
        [1..=0x7F, 0, 1..=0x7F, 0, ..] => (Encoding::Utf16 { is_big_endian: false }, 0),
        [0, 1..=0x7F, 0, 1..=0x7F, ..] => (Encoding::Utf16 { is_big_endian: true }, 0),
        _ => (Encoding::Bytes, 0),
    }
}

/// Converts a file to UTF-8 without a byte order mark. A file that is neither UTF-8 nor UTF-16 is returned unchanged,
/// so that binary keys can be read with the same function.
pub fn decode_text(file: &[u8]) -> Cow<'_, [u8]> {
    let (encoding, mark_bytes) = detect_encoding(file);
    let text = file.get(mark_bytes..).unwrap_or_default();
    let Encoding::Utf16 { is_big_endian } = encoding else { return Cow::Borrowed(text) };

    // Two bytes of UTF-16 become at most three of UTF-8. The buffer must never be reallocated, because that would leave
    // copies of secrets in memory.
    let mut decoded = Vec::with_capacity(text.len().saturating_mul(2));
    let incomplete_bytes = decode_utf16(text, is_big_endian, &mut decoded);
    if incomplete_bytes > 0 {
        push(char::REPLACEMENT_CHARACTER, &mut decoded);
    }
    Cow::Owned(decoded)
}

/// Decodes a file for a parser that needs valid UTF-8 and line feeds.
///
/// # Errors
/// The file is neither UTF-8 nor UTF-16. The error is a lower-case phrase for use in a message.
pub fn decode_utf8(file: &[u8]) -> Result<String, String> {
    let text = decode_text(file);
    match std::str::from_utf8(&text) {
        Ok(text) if text.contains('\n') => Ok(text.to_owned()),
        // A file without line feeds may end its lines with carriage returns.
        Ok(text) => Ok(text.replace('\r', "\n")),
        Err(error) => {
            let before = text.get(..error.valid_up_to()).unwrap_or_default();
            let line = before.iter().filter(|byte| **byte == b'\n').count().saturating_add(1);
            // Decoded UTF-16 is always valid, so `text` is the file without its byte order mark.
            let (_, mark_bytes) = detect_encoding(file);
            let at = mark_bytes.saturating_add(before.len());
            Err(format!("not valid UTF-8 at byte {at}, in line {line}; save the file as UTF-8"))
        }
    }
}

/// The streaming form of [`decode_text`].
#[derive(Debug, Default)]
pub struct TextDecoder {
    encoding: Option<Encoding>,
    /// Bytes that are held back until they complete a character, or until the encoding is known.
    pending: Vec<u8>,
}

impl TextDecoder {
    /// Decodes the next piece, and appends its text to `out`.
    pub fn update(&mut self, bytes: &[u8], out: &mut Vec<u8>) {
        if self.encoding == Some(Encoding::Bytes) {
            out.extend_from_slice(bytes);
            return;
        }
        self.pending.extend_from_slice(bytes);
        if self.encoding.is_some() || self.pending.len() >= HEAD_BYTES {
            self.decode_pending(out);
        }
    }

    /// Appends the rest of the text.
    pub fn finish(&mut self, out: &mut Vec<u8>) {
        self.decode_pending(out);
        if !self.pending.is_empty() {
            push(char::REPLACEMENT_CHARACTER, out);
            self.pending.clear();
        }
    }

    fn decode_pending(&mut self, out: &mut Vec<u8>) {
        let encoding = self.encoding.unwrap_or_else(|| {
            let (encoding, mark_bytes) = detect_encoding(&self.pending);
            self.pending.drain(..mark_bytes);
            encoding
        });
        self.encoding = Some(encoding);

        let incomplete_bytes = match encoding {
            Encoding::Bytes => {
                out.extend_from_slice(&self.pending);
                0
            }
            Encoding::Utf16 { is_big_endian } => decode_utf16(&self.pending, is_big_endian, out),
        };
        self.pending.drain(..self.pending.len().saturating_sub(incomplete_bytes));
    }
}

/// Wraps a reader, and decodes its bytes with a [`TextDecoder`].
pub struct TextReader<R> {
    input: R,
    decoder: TextDecoder,
    text: Vec<u8>,
    /// The number of bytes of `text` that have already been returned.
    position: usize,
}

impl<R> TextReader<R> {
    /// A reader of the text in `input`.
    pub fn new(input: R) -> Self {
        Self { input, decoder: TextDecoder::default(), text: Vec::new(), position: 0 }
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let mut piece = [0; 8 << 10];
        while self.position == self.text.len() {
            self.text.clear();
            self.position = 0;
            let bytes = self.input.read(&mut piece)?;
            self.decoder.update(piece.get(..bytes).unwrap_or_default(), &mut self.text);
            if bytes == 0 {
                self.decoder.finish(&mut self.text);
                break;
            }
        }
        let bytes = self.text.get(self.position..).unwrap_or_default().read(out)?;
        self.position = self.position.saturating_add(bytes);
        Ok(bytes)
    }
}

/// Appends the decoded characters to `out`. Returns the number of bytes at the end that form an incomplete character.
fn decode_utf16(bytes: &[u8], is_big_endian: bool, out: &mut Vec<u8>) -> usize {
    let unit = |pair: &[u8; 2]| if is_big_endian { u16::from_be_bytes(*pair) } else { u16::from_le_bytes(*pair) };
    let (pairs, odd_byte) = bytes.as_chunks::<2>();
    let (complete_pairs, surrogate_bytes) = match pairs.split_last() {
        // A high surrogate is only the first half of a character.
        Some((last, before)) if (0xD800..0xDC00).contains(&unit(last)) => (before, 2),
        _ => (pairs, 0),
    };
    for character in char::decode_utf16(complete_pairs.iter().map(unit)) {
        push(character.unwrap_or(char::REPLACEMENT_CHARACTER), out);
    }
    odd_byte.len().saturating_add(surrogate_bytes)
}

fn push(character: char, out: &mut Vec<u8>) {
    out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn files_of_every_system_have_the_same_text() {
        for text in ["", "a", "id = 1\r\n", "Müller 日本 🔑\n", "🔑"] {
            let mut files = vec![text.as_bytes().to_vec(), ["\u{feff}", text].concat().into_bytes()];
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                files.push(utf16(&["\u{feff}", text].concat(), unit));
                if text.is_ascii() && text.len() > 1 {
                    files.push(utf16(text, unit));
                }
            }
            for file in files {
                assert_eq!(decode_text(&file), text.as_bytes(), "{file:?}");
                assert_eq!(io::read_to_string(TextReader::new(&*file)).unwrap(), text);
                for length in 1..=5 {
                    let (mut decoder, mut out) = (TextDecoder::default(), Vec::new());
                    for piece in file.chunks(length) {
                        decoder.update(piece, &mut out);
                    }
                    decoder.finish(&mut out);
                    assert_eq!(out, text.as_bytes(), "{file:?} in pieces of {length}");
                }
            }
        }
    }

    #[test]
    fn other_bytes_are_kept_or_named() {
        assert_eq!(decode_text(b"\x99\x01\x0d\x04"), &b"\x99\x01\x0d\x04"[..]);
        assert_eq!(decode_text(b"\xff\xfea\0b"), "a\u{fffd}".as_bytes());
        assert_eq!(decode_utf8(b"a = 1\rb = 2\r").unwrap(), "a = 1\nb = 2\n");
        assert_eq!(decode_utf8(b"a\r\nb").unwrap(), "a\r\nb");
        let error = decode_utf8(b"\xef\xbb\xbfa\nM\xfcller").unwrap_err();
        assert_eq!(error, "not valid UTF-8 at byte 6, in line 2; save the file as UTF-8");
    }
}
