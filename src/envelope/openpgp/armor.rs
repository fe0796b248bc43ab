//! Decodes ASCII armor (RFC 9580, section 6.2) as a stream.
//!
//! ```text
//! text ─ BEGIN line ─► headers ─ empty line ─► data ─ "=" ─► checksum ─► END line ─► trailing text
//! ```
//!
//! Armor is the base64 text form of a message. The decoder accepts CR LF, lines of any length, armor headers and a
//! missing checksum. Its errors carry offsets in the armored text, whereas all other offsets in the message count
//! decoded bytes.

use std::io;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use crc_fast::{CrcParams, Digest};
use memchr::memmem::Finder;
use veritar_core::{code, to_u64};
use veritar_io::CHUNK_BYTES;

use super::context::{MessageContext, NextBytes, StreamEnd, StreamError};
use crate::layer::Layer;

const BEGIN: &[u8] = b"-----BEGIN PGP MESSAGE-----";
const END: &[u8] = b"-----END PGP MESSAGE-----";
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The start of the first line of any kind of armor.
const ANY_BEGIN: &[u8] = b"-----BEGIN PGP ";

static ANY_BEGIN_FINDER: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(ANY_BEGIN));

/// Armor must begin within this many bytes.
pub(super) const MAX_PREAMBLE_BYTES: usize = 4 << 10;

/// At most this many bytes are kept of a line outside the data. Any BEGIN, END or checksum line is shorter.
const MAX_LINE_BYTES: usize = 256;

/// Bytes of leading text to quote.
const MAX_LEADING_BYTES: usize = 60;

/// This decoder expects no padding, because the scanner removes it. It ignores the unused bits of the last digit, in
/// which some writers leave arbitrary values.
const BASE64: GeneralPurpose = GeneralPurpose::new(&STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

/// Bytes kept of trailing text, to identify it.
const MAX_TRAILING_BYTES: usize = 512;

/// Whether an armored message starts in `head`, the first bytes of a stream. Only text may precede it.
pub(super) fn is_armored_message(head: &[u8]) -> bool {
    first_begin_line(head) == Some(BEGIN)
}

/// The type of the armor that starts in `head`: the words after `BEGIN PGP`.
pub(super) fn label(head: &[u8]) -> Option<&[u8]> {
    first_begin_line(head)?.strip_prefix(ANY_BEGIN)?.strip_suffix(b"-----")
}

/// The first BEGIN line in `head`, if only text comes before it.
fn first_begin_line(head: &[u8]) -> Option<&[u8]> {
    let head = head.get(..MAX_PREAMBLE_BYTES).unwrap_or(head);
    // Every member of an archive is tested, and this search is many times faster than examining each line.
    ANY_BEGIN_FINDER.find(head)?;

    let is_text = |byte: &u8| !matches!(byte, 0..=8 | 14..=26 | 28..=31 | 127);
    let lines = head.split_inclusive(|byte| *byte == b'\n').take_while(|line| line.iter().all(is_text));
    let mut lines = lines.map(|line| line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line).trim_ascii());
    lines.find(|line| line.starts_with(ANY_BEGIN))
}

/// Irregularities of armored text that do not stop decoding.
pub(super) struct ArmorNotes {
    /// Expected and actual checksum, if they differ.
    pub(super) checksum_mismatch: Option<(u32, u32)>,
    /// Whether the data ends with neither a checksum nor padding.
    pub(super) has_no_checksum: bool,
    /// Text after the END line, with its offset.
    pub(super) trailing: Option<(u64, Vec<u8>)>,
    /// First line of text before the BEGIN line, with its offset.
    pub(super) leading: Option<(u64, Vec<u8>)>,
}

/// Decodes the armored text of a layer.
pub(super) struct ArmorReader {
    layer: Box<dyn Layer>,
    state: State,
    /// The current line, outside the data.
    line: Vec<u8>,
    line_offset: u64,
    /// Base64 digits of an incomplete group.
    digits: Vec<u8>,
    at_line_start: bool,
    crc: Crc24,
    expected_crc: Option<u32>,
    has_no_checksum: bool,
    trailing: Option<(u64, Vec<u8>)>,
    leading: Option<(u64, Vec<u8>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Preamble,
    Headers,
    Data,
    /// Padding, checksum and END line.
    Footer,
    AfterEnd,
    Finished(StreamEnd),
}

impl ArmorReader {
    pub(super) fn new(layer: Box<dyn Layer>) -> Self {
        Self {
            layer,
            state: State::Preamble,
            line: Vec::new(),
            line_offset: 0,
            digits: Vec::new(),
            at_line_start: true,
            crc: Crc24::new(),
            expected_crc: None,
            has_no_checksum: false,
            trailing: None,
            leading: None,
        }
    }

    /// Returns the input layer and the notes about the armor. The notes are only complete if the text was read to its
    /// end.
    pub(super) fn into_parts(self) -> (Box<dyn Layer>, ArmorNotes) {
        let computed = self.crc.value();
        let checksum_mismatch = self.expected_crc.filter(|crc| *crc != computed).map(|crc| (crc, computed));
        let Self { layer, has_no_checksum, trailing, leading, .. } = self;
        (layer, ArmorNotes { checksum_mismatch, has_no_checksum, trailing, leading })
    }

    /// Returns the next decoded bytes.
    pub(super) fn next(&mut self, context: &mut MessageContext) -> io::Result<NextBytes> {
        loop {
            if let State::Finished(end) = self.state {
                return Ok(Err(end));
            }
            let Some(chunk) = self.layer.take(CHUNK_BYTES)? else {
                let end = self.end_of_text(context);
                self.state = State::Finished(end);
                continue;
            };
            let mut digits = std::mem::take(&mut self.digits);
            digits.reserve(chunk.bytes.len());
            let scanned = self.scan(chunk.offset, &chunk.bytes, &mut digits);
            if scanned.is_err() || self.state == State::Data {
                // Base64 is decoded in groups of four digits, so an incomplete group waits for the next chunk.
                self.digits = digits.split_off(digits.len() & !3);
            }
            let mut data = context.buffers.buffer();
            let decoded = BASE64.decode_slice(&digits, data.free());
            data.advance(*decoded.as_ref().unwrap_or(&0));
            self.crc.update(data.as_ref());
            let decoded = decoded.map_err(|_| malformed(chunk.offset, "incomplete base64 group in the ASCII armor"));
            if let Err(error) = scanned.and(decoded) {
                context.input_error.get_or_insert(error);
                self.state = State::Finished(StreamEnd::Failed);
            }
            if data.used() > 0 {
                return Ok(Ok(data.freeze()));
            }
        }
    }

    /// Scans a piece of the text and appends its base64 digits to `digits`.
    fn scan(&mut self, offset: u64, text: &[u8], digits: &mut Vec<u8>) -> Result<(), StreamError> {
        let (mut offset, mut rest) = (offset, text);
        while !rest.is_empty() {
            let used = match self.state {
                State::Data => self.scan_data(offset, rest, digits)?,
                _ => self.scan_line(offset, rest)?,
            };
            offset = advance(offset, used);
            rest = rest.get(used..).unwrap_or_default();
        }
        Ok(())
    }

    /// Collects digits up to the end of the data or the text, and returns the number of bytes used.
    fn scan_data(&mut self, offset: u64, text: &[u8], digits: &mut Vec<u8>) -> Result<usize, StreamError> {
        let mut rest = text;
        loop {
            let run = rest.iter().position(|byte| !is_digit(*byte)).unwrap_or(rest.len());
            let (run, other) = rest.split_at(run);
            digits.extend_from_slice(run);
            self.at_line_start = self.at_line_start && run.is_empty();
            let used = text.len().saturating_sub(other.len());
            match other.split_first() {
                None => return Ok(used),
                Some((b'=', _)) => {
                    self.state = State::Footer;
                    return Ok(used);
                }
                Some((b'-', _)) if self.at_line_start => {
                    self.has_no_checksum = true;
                    self.state = State::Footer;
                    return Ok(used);
                }
                Some((byte @ (b' ' | b'\t' | b'\r' | b'\n'), next)) => {
                    self.at_line_start = self.at_line_start || *byte == b'\n';
                    rest = next;
                }
                Some((byte, _)) => {
                    let message = format!("invalid byte {byte:#04x} in the ASCII armor");
                    return Err(malformed(advance(offset, used), message));
                }
            }
        }
    }

    /// Reads a line outside the data, or the part of it that `text` has, and returns the number of bytes used.
    fn scan_line(&mut self, offset: u64, text: &[u8]) -> Result<usize, StreamError> {
        let part = text.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
        if self.state == State::AfterEnd {
            self.note_trailing_text(offset, part);
            return Ok(part.len());
        }
        if self.line.is_empty() {
            self.line_offset = offset;
        }
        let free = MAX_LINE_BYTES.saturating_sub(self.line.len());
        self.line.extend(part.iter().take(free));
        if part.ends_with(b"\n") {
            self.finish_line()?;
        }
        Ok(part.len())
    }

    /// Keeps the start of the text after the END line, without leading whitespace. `part` is its next piece.
    fn note_trailing_text(&mut self, offset: u64, part: &[u8]) {
        let mut rest = part;
        if self.trailing.is_none()
            && let Some(first) = part.iter().position(|byte| !byte.is_ascii_whitespace())
        {
            self.trailing = Some((advance(offset, first), Vec::new()));
            rest = part.get(first..).unwrap_or_default();
        }
        if let Some((_, head)) = &mut self.trailing {
            head.extend(rest.iter().take(MAX_TRAILING_BYTES.saturating_sub(head.len())));
        }
    }

    /// Interprets a complete line outside the data.
    fn finish_line(&mut self) -> Result<(), StreamError> {
        let offset = self.line_offset;
        let raw = std::mem::take(&mut self.line);
        let raw = raw.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&raw);
        let line = raw.trim_ascii();
        match self.state {
            State::Preamble => {
                // Spaces before the dashes count as leading text: gpg does not accept armor after them.
                let is_begin = line == BEGIN;
                if self.leading.is_none() && !line.is_empty() && !(is_begin && raw.starts_with(BEGIN)) {
                    let text = raw.trim_ascii_end();
                    self.leading = Some((offset, text.get(..MAX_LEADING_BYTES).unwrap_or(text).to_vec()));
                }
                if is_begin {
                    self.state = State::Headers;
                }
            }
            State::Headers if line.is_empty() => self.state = State::Data,
            // The line is not a "Key: value" header. Some writers omit the empty line and start the data at once.
            State::Headers if !line.contains(&b':') => {
                return Err(malformed(offset, "ASCII armor lacks the empty line between headers and data"));
            }
            State::Footer if is_end_line(line) => self.state = State::AfterEnd,
            State::Footer => match line {
                [] | [b'='] | [b'=', b'='] => {}
                [b'=', checksum @ ..] if self.expected_crc.is_none() => {
                    self.expected_crc = Some(parse_crc(checksum, offset)?);
                }
                _ => return Err(malformed(offset, "expected the END line of the ASCII armor, found other text")),
            },
            _ => {}
        }
        Ok(())
    }

    fn end_of_text(&mut self, context: &mut MessageContext) -> StreamEnd {
        if !self.line.is_empty() && self.finish_line().is_err() {
            self.line.clear();
        }
        if self.state == State::AfterEnd {
            return StreamEnd::Complete;
        }
        let message = "ASCII armor is truncated: END line missing";
        let error = StreamError::new(&code::OPENPGP_TRUNCATED, self.layer.position(), message);
        context.input_error.get_or_insert(error);
        StreamEnd::Failed
    }
}

fn malformed(offset: u64, message: impl Into<String>) -> StreamError {
    StreamError::new(&code::OPENPGP_MALFORMED, offset, message)
}

/// The checksum line for `crc`.
pub(super) fn checksum_line(crc: u32) -> String {
    let [_, bytes @ ..] = crc.to_be_bytes();
    format!("={}", BASE64.encode(bytes))
}

fn parse_crc(checksum: &[u8], offset: u64) -> Result<u32, StreamError> {
    match BASE64.decode(checksum).as_deref() {
        Ok([a, b, c]) => Ok(u32::from(*a) << 16 | u32::from(*b) << 8 | u32::from(*c)),
        _ => Err(malformed(offset, "checksum of the ASCII armor is not four base64 digits")),
    }
}

/// Whether this is the END line; some writers add dashes.
fn is_end_line(line: &[u8]) -> bool {
    line.strip_prefix(END).is_some_and(|dashes| dashes.iter().all(|byte| *byte == b'-'))
}

fn advance(offset: u64, bytes: usize) -> u64 {
    offset.saturating_add(to_u64(bytes))
}

fn is_digit(byte: u8) -> bool {
    DIGITS.get(usize::from(byte)).copied().unwrap_or(false)
}

/// The CRC-24 of RFC 9580, section 6.1.1.
///
/// crc-fast has no width of 24 bits. A CRC-32 whose parameters are shifted left by eight bits gives the same checksum
/// in its upper 24 bits.
struct Crc24(Digest);

impl Crc24 {
    const POLYNOMIAL: u64 = 0x86_4CFB;
    const START: u64 = 0xB7_04CE;
    /// The checksum of the text `123456789`.
    const CHECK: u64 = 0x21_CF02;

    fn new() -> Self {
        let (polynomial, start, check) = (Self::POLYNOMIAL << 8, Self::START << 8, Self::CHECK << 8);
        let (is_reflected, final_xor) = (false, 0);
        let parameters = CrcParams::new("CRC-24/OPENPGP", 32, polynomial, start, is_reflected, final_xor, check);
        Self(Digest::new_with_params(parameters))
    }

    fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn value(&self) -> u32 {
        u32::try_from(self.0.finalize() >> 8).unwrap_or_default()
    }
}

static DIGITS: [bool; 256] = digits();

#[expect(
    clippy::indexing_slicing,
    clippy::arithmetic_side_effects,
    clippy::as_conversions,
    reason = "evaluated by the compiler, which refuses a wrong index"
)]
const fn digits() -> [bool; 256] {
    let mut table = [false; 256];
    let mut byte = 0;
    while byte < 256 {
        table[byte] = (byte as u8).is_ascii_alphanumeric() || byte == b'+' as usize || byte == b'/' as usize;
        byte += 1;
    }
    table
}

#[cfg(test)]
mod tests {
    #![expect(clippy::as_conversions, reason = "test data is made, not read")]
    use super::*;

    /// The algorithm of the RFC, one bit at a time.
    fn crc24_bitwise(bytes: &[u8]) -> u32 {
        bytes.iter().fold(0xb7_04ce, |crc, byte| {
            (0..8).fold(crc ^ u32::from(*byte) << 16, |crc, _| {
                if crc & 0x80_0000 == 0 { crc << 1 } else { (crc << 1 ^ 0x0186_4cfb) & 0x00ff_ffff }
            })
        })
    }

    #[test]
    fn crc24_matches_the_bitwise_algorithm() {
        assert_eq!(u64::from(crc24_bitwise(b"123456789")), Crc24::CHECK);
        let bytes: Vec<u8> = (0..10_000_u32).map(|i| ((i * i) >> 3) as u8).collect();
        // crc-fast has different code for short and long input.
        for length in (0..600).chain([999, 4096, 10_000]) {
            for split in [0, length / 3] {
                let (first, rest) = bytes[..length].split_at(split);
                let mut crc = Crc24::new();
                crc.update(first);
                crc.update(rest);
                assert_eq!(crc.value(), crc24_bitwise(&bytes[..length]), "{length} bytes, split at {split}");
            }
        }
    }
}
