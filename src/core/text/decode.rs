//! Decodes text files as editors and shells save them: with a byte order mark, or in UTF-16 as PowerShell writes it.
//!
//! Text without a mark is never changed, so binary keys and names in old character sets can take the same way.

use std::borrow::Cow;
use std::io::Read;

use encoding_rs::{CoderResult, Decoder, Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;

/// The length of the longest byte order mark, which is that of UTF-8.
const MARK_BYTES: usize = 3;

/// Converts a file to UTF-8 without a byte order mark.
pub fn decode_text(file: &[u8]) -> Cow<'_, [u8]> {
    match Encoding::for_bom(file) {
        None => Cow::Borrowed(file),
        Some((encoding, mark_bytes)) if encoding == UTF_8 => Cow::Borrowed(file.get(mark_bytes..).unwrap_or_default()),
        Some((encoding, _)) => {
            // The text goes into one buffer that never grows, so that zeroing it leaves no copy of a secret.
            let mut decoder = encoding.new_decoder_with_bom_removal();
            let mut text = vec![0; decoder.max_utf8_buffer_length(file.len()).unwrap_or_default()];
            let (_, _, written, _) = decoder.decode_to_utf8(file, &mut text, true);
            text.truncate(written);
            Cow::Owned(text)
        }
    }
}

/// Decodes a file for a parser that needs valid UTF-8 and line feeds.
///
/// # Errors
/// The file is not text in one of the encodings. The error is a lower-case phrase for use in a message.
pub fn decode_utf8(file: &[u8]) -> Result<String, String> {
    let text = decode_text(file);
    let valid = text.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let (problem, before) = match valid.split_once('\0') {
        Some((before, _)) => ("a zero byte", before),
        None if valid.len() < text.len() => ("not valid UTF-8", valid),
        None if valid.contains('\n') => return Ok(valid.to_owned()),
        // Classic Mac OS ends its lines with carriage returns.
        None => return Ok(valid.replace('\r', "\n")),
    };
    let line = before.matches('\n').count().saturating_add(1);
    let at = file.len().saturating_sub(text.len()).min(MARK_BYTES).saturating_add(before.len());
    Err(format!("{problem} at byte {at}, in line {line}; save the file as UTF-8"))
}

/// Returns a reader that decodes `input` like [`decode_text`].
pub fn text_reader<R: Read>(input: R) -> impl Read + use<R> {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// Decodes a file that arrives in pieces, like [`decode_text`].
#[derive(Default)]
pub struct TextDecoder {
    state: State,
    keeps_utf8_mark: bool,
}

enum State {
    /// These first bytes are too few to tell whether there is a mark.
    Undecided(Vec<u8>),
    Unmarked,
    Utf8,
    Utf16(Box<Decoder>),
}

impl Default for State {
    fn default() -> Self {
        Self::Undecided(Vec::new())
    }
}

impl TextDecoder {
    /// Creates a decoder that only changes UTF-16, so that the offsets in any other file stay the same.
    #[must_use]
    pub fn of_utf16() -> Self {
        Self { keeps_utf8_mark: true, ..Self::default() }
    }

    /// Whether the file has begun with a byte order mark.
    #[must_use]
    pub fn has_mark(&self) -> bool {
        matches!(self.state, State::Utf8 | State::Utf16(_))
    }

    /// Whether the file is in UTF-16, so that its text has other offsets than its bytes.
    #[must_use]
    pub fn is_utf16(&self) -> bool {
        matches!(self.state, State::Utf16(_))
    }

    /// Decodes the next bytes, and passes their text to `receive` in pieces.
    pub fn update(&mut self, bytes: &[u8], receive: &mut dyn FnMut(&[u8])) {
        match &mut self.state {
            State::Unmarked | State::Utf8 => receive(bytes),
            State::Utf16(decoder) => decode_pieces(decoder, bytes, false, receive),
            State::Undecided(head) if head.is_empty() && bytes.len() >= MARK_BYTES => self.begin(bytes, receive),
            State::Undecided(head) => {
                head.extend_from_slice(bytes);
                if head.len() >= MARK_BYTES {
                    let head = std::mem::take(head);
                    self.begin(&head, receive);
                }
            }
        }
    }

    /// Passes on the rest of the text.
    pub fn finish(mut self, receive: &mut dyn FnMut(&[u8])) {
        if let State::Undecided(head) = &mut self.state {
            let head = std::mem::take(head);
            self.begin(&head, receive);
        }
        if let State::Utf16(decoder) = &mut self.state {
            decode_pieces(decoder, &[], true, receive);
        }
    }

    fn begin(&mut self, start: &[u8], receive: &mut dyn FnMut(&[u8])) {
        let skipped_bytes;
        (self.state, skipped_bytes) = match Encoding::for_bom(start) {
            None => (State::Unmarked, 0),
            Some((encoding, _)) if encoding != UTF_8 => {
                (State::Utf16(encoding.new_decoder_with_bom_removal().into()), 0)
            }
            Some((_, mark_bytes)) => (State::Utf8, if self.keeps_utf8_mark { 0 } else { mark_bytes }),
        };
        self.update(start.get(skipped_bytes..).unwrap_or_default(), receive);
    }
}

/// Passes the text of `bytes` to `receive`. `is_last` says that the file ends with them.
pub(super) fn decode_pieces(decoder: &mut Decoder, mut bytes: &[u8], is_last: bool, receive: &mut dyn FnMut(&[u8])) {
    let mut text = [0; 16 << 10];
    loop {
        let (result, read, written, _) = decoder.decode_to_utf8(bytes, &mut text, is_last);
        receive(text.get(..written).unwrap_or_default());
        bytes = bytes.get(read..).unwrap_or_default();
        if result == CoderResult::InputEmpty {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_every_system_have_the_same_text() {
        for text in ["", "a", "id = 1\r\n", "Müller 日本 🔑\n", "🔑"] {
            let marked = ["\u{feff}", text].concat();
            let utf16 = [u16::to_le_bytes, u16::to_be_bytes].map(|unit| marked.encode_utf16().flat_map(unit).collect());
            for file in [text.as_bytes().to_vec(), marked.into_bytes()].into_iter().chain(utf16) {
                assert_eq!(decode_text(&file), text.as_bytes(), "{file:?}");
                assert_eq!(std::io::read_to_string(text_reader(&*file)).unwrap(), text);
                for length in 1..=5 {
                    let (mut decoder, mut out) = (TextDecoder::default(), Vec::new());
                    for piece in file.chunks(length) {
                        decoder.update(piece, &mut |text| out.extend_from_slice(text));
                    }
                    decoder.finish(&mut |text| out.extend_from_slice(text));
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
        assert_eq!(decode_utf8(b"a\0=\0").unwrap_err(), "a zero byte at byte 1, in line 1; save the file as UTF-8");
    }
}
