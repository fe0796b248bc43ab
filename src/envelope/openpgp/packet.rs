//! Packet framing (RFC 9580, section 4.2): parses packet headers and finds the end of each body.
//!
//! ```text
//! header ── definite ────────► body ──────────────────────────► end
//!        ├─ partial ─────────► chunk ► length ► chunk … ► last ► end
//!        └─ indeterminate ───► body until the stream ends
//! ```
//!
//! The parser works on slices, allocates nothing, and gives the same result however the input is split.

use veritar_core::{to_u64, to_usize};

/// Packet tags that occur in messages (RFC 9580, section 5).
pub(super) mod tag {
    pub(crate) const PKESK: u8 = 1;
    pub(crate) const SIGNATURE: u8 = 2;
    pub(crate) const SKESK: u8 = 3;
    pub(crate) const ONE_PASS_SIGNATURE: u8 = 4;
    pub(crate) const SECRET_KEY: u8 = 5;
    pub(crate) const PUBLIC_KEY: u8 = 6;
    pub(crate) const COMPRESSED: u8 = 8;
    /// Symmetrically encrypted data without integrity protection.
    pub(crate) const SED: u8 = 9;
    pub(crate) const MARKER: u8 = 10;
    pub(crate) const LITERAL: u8 = 11;
    pub(crate) const SEIPD: u8 = 18;
    /// GnuPG's AEAD packet of RFC 4880bis, which was never standardised.
    pub(crate) const GNUPG_AEAD: u8 = 20;
    pub(crate) const PADDING: u8 = 21;

    /// Whether the packet can be the first one inside an encrypted packet.
    pub(crate) fn can_start_content(tag: u8) -> bool {
        matches!(tag, SIGNATURE | ONE_PASS_SIGNATURE | COMPRESSED | LITERAL | MARKER | PADDING)
    }

    /// Whether readers must skip the packet without looking at it (RFC 9580, section 4.3).
    pub(crate) fn is_ignorable(tag: u8) -> bool {
        matches!(tag, MARKER | PADDING | 40..=63)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyLength {
    Definite(u32),
    /// The length of the first chunk; further lengths and chunks follow.
    Partial(u32),
    /// The body ends with the stream.
    Indeterminate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PacketHeader {
    pub(super) tag: u8,
    pub(super) length: BodyLength,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ParsedHeader {
    /// The header takes the first `used` bytes.
    Complete { header: PacketHeader, used: usize },
    /// At least this many bytes are needed.
    Incomplete(usize),
    /// No packet starts with this byte.
    Invalid(u8),
}

/// Parses the packet header at the start of `input`.
pub(super) fn parse_header(input: &[u8]) -> ParsedHeader {
    let Some((&first, rest)) = input.split_first() else { return ParsedHeader::Incomplete(1) };
    if first & 0x80 == 0 {
        return ParsedHeader::Invalid(first);
    }
    let (tag, length) = if first & 0x40 == 0 {
        // In the legacy format, the two lowest bits select the size of the length field.
        let bytes = match first & 0x03 {
            0 => 1,
            1 => 2,
            2 => 4,
            _ => 0,
        };
        let length = if bytes == 0 {
            Some(BodyLength::Indeterminate)
        } else {
            big_endian(rest, bytes).map(BodyLength::Definite)
        };
        ((first >> 2) & 0x0f, length.map(|length| (length, bytes)).ok_or(bytes))
    } else {
        (first & 0x3f, parse_length(rest))
    };
    match (tag, length) {
        (0, _) => ParsedHeader::Invalid(first),
        (_, Err(needed)) => ParsedHeader::Incomplete(needed.saturating_add(1)),
        (tag, Ok((length, used))) => {
            ParsedHeader::Complete { header: PacketHeader { tag, length }, used: used.saturating_add(1) }
        }
    }
}

/// Parses a length in the current format, and returns it with the size of its encoding. If `input` is too short, the
/// error is the number of bytes needed.
pub(super) fn parse_length(input: &[u8]) -> Result<(BodyLength, usize), usize> {
    let Some(&first) = input.first() else { return Err(1) };
    match first {
        0..=191 => Ok((BodyLength::Definite(u32::from(first)), 1)),
        192..=223 => {
            let low = input.get(1).ok_or(2_usize)?;
            let high = u32::from(first).saturating_sub(192) << 8;
            Ok((BodyLength::Definite(high.saturating_add(u32::from(*low)).saturating_add(192)), 2))
        }
        224..=254 => Ok((BodyLength::Partial(1 << (first & 0x1f)), 1)),
        255 => {
            let length = input.get(1..).and_then(|rest| big_endian(rest, 4)).ok_or(5_usize)?;
            Ok((BodyLength::Definite(length), 5))
        }
    }
}

fn big_endian(input: &[u8], bytes: usize) -> Option<u32> {
    Some(input.get(..bytes)?.iter().fold(0, |value, byte| value << 8 | u32::from(*byte)))
}

/// Tracks the position in a packet body.
#[derive(Debug, Clone)]
pub(super) struct BodyCursor {
    /// The length of the current chunk. A body of definite length counts as one chunk.
    chunk_bytes: u64,
    /// The bytes left in the current chunk. It stays at `u64::MAX` if the length is indeterminate.
    remaining: u64,
    after_chunk: AfterChunk,
    consumed: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AfterChunk {
    BodyEnd,
    NextLength,
    StreamEnd,
}

/// The next element of a packet body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyStep {
    /// This many bytes of data, at least one; the caller passes what it used to [`BodyCursor::consume`].
    Data(usize),
    /// A partial body length of this many bytes, to be skipped.
    Length(usize),
    /// At least this many bytes are needed.
    Incomplete(usize),
    End,
}

/// The place in a body where the stream is truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Truncation {
    /// In a body of definite length.
    Body { expected: u64, actual: u64 },
    /// In a chunk of a partial-length body.
    Chunk { expected: u64, actual: u64 },
    /// Before the next partial body length.
    Length,
}

impl BodyCursor {
    pub(super) fn new(length: BodyLength) -> Self {
        let mut cursor = Self { chunk_bytes: 0, remaining: 0, after_chunk: AfterChunk::BodyEnd, consumed: 0 };
        cursor.start_chunk(length);
        cursor
    }

    /// Looks at the next bytes of the stream.
    pub(super) fn step(&mut self, input: &[u8]) -> BodyStep {
        if self.remaining > 0 {
            let count = to_usize(self.remaining).min(input.len());
            return if count == 0 { BodyStep::Incomplete(1) } else { BodyStep::Data(count) };
        }
        if self.after_chunk != AfterChunk::NextLength {
            return BodyStep::End;
        }
        match parse_length(input) {
            Err(needed) => BodyStep::Incomplete(needed),
            Ok((length, used)) => {
                self.start_chunk(length);
                BodyStep::Length(used)
            }
        }
    }

    pub(super) fn consume(&mut self, bytes: usize) {
        let bytes = to_u64(bytes);
        self.consumed = self.consumed.saturating_add(bytes);
        if self.after_chunk != AfterChunk::StreamEnd {
            self.remaining = self.remaining.saturating_sub(bytes);
        }
    }

    pub(super) fn consumed(&self) -> u64 {
        self.consumed
    }

    /// How the body is truncated if the stream ends here. Returns `None` if it may end here.
    pub(super) fn truncation(&self) -> Option<Truncation> {
        if self.after_chunk == AfterChunk::StreamEnd {
            return None;
        }
        if self.remaining == 0 {
            return (self.after_chunk == AfterChunk::NextLength).then_some(Truncation::Length);
        }
        let (expected, actual) = (self.chunk_bytes, self.chunk_bytes.saturating_sub(self.remaining));
        // The last chunk of a partial-length body also has a definite length, so `consumed` is needed to tell the two
        // apart.
        Some(if self.after_chunk == AfterChunk::BodyEnd && self.consumed == actual {
            Truncation::Body { expected, actual }
        } else {
            Truncation::Chunk { expected, actual }
        })
    }

    fn start_chunk(&mut self, length: BodyLength) {
        let (chunk_bytes, after_chunk) = match length {
            BodyLength::Definite(bytes) => (u64::from(bytes), AfterChunk::BodyEnd),
            BodyLength::Partial(bytes) => (u64::from(bytes), AfterChunk::NextLength),
            BodyLength::Indeterminate => (u64::MAX, AfterChunk::StreamEnd),
        };
        self.chunk_bytes = chunk_bytes;
        self.after_chunk = after_chunk;
        self.remaining = chunk_bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_length_examples_of_the_rfc() {
        // RFC 9580, 4.2.1.5: 100, 1723 and 100000, and the partial lengths 32768 + 2 + 1 + 65536 + 1693.
        assert_eq!(parse_length(&[0x64]), Ok((BodyLength::Definite(100), 1)));
        assert_eq!(parse_length(&[0xc5, 0xfb]), Ok((BodyLength::Definite(1723), 2)));
        assert_eq!(parse_length(&[0xff, 0, 1, 0x86, 0xa0]), Ok((BodyLength::Definite(100_000), 5)));
        let octets: [&[u8]; 5] = [&[0xef], &[0xe1], &[0xe0], &[0xf0], &[0xc5, 0xdd]];
        let lengths: Vec<_> = octets.iter().map(|octets| parse_length(octets).expect("a length").0).collect();
        assert_eq!(
            lengths,
            [
                BodyLength::Partial(32_768),
                BodyLength::Partial(2),
                BodyLength::Partial(1),
                BodyLength::Partial(65_536),
                BodyLength::Definite(1_693)
            ]
        );
        assert_eq!(parse_length(&[0xfe]), Ok((BodyLength::Partial(1 << 30), 1)));
    }

    #[test]
    fn parses_headers_of_both_formats() {
        let parse = |bytes: &[u8]| match parse_header(bytes) {
            ParsedHeader::Complete { header, used } => (header.tag, header.length, used),
            other => panic!("{other:?}"),
        };
        assert_eq!(parse(&[0x8c, 13]), (3, BodyLength::Definite(13), 2));
        assert_eq!(parse(&[0x85, 1, 12]), (1, BodyLength::Definite(268), 3));
        assert_eq!(parse(&[0x86, 0, 1, 0, 0]), (1, BodyLength::Definite(65_536), 5));
        assert_eq!(parse(&[0xa3]), (8, BodyLength::Indeterminate, 1));
        assert_eq!(parse(&[0xd2, 0xed]), (18, BodyLength::Partial(8_192), 2));
        assert_eq!(parse_header(&[0x85, 1]), ParsedHeader::Incomplete(3));
        assert_eq!(parse_header(&[0xd2]), ParsedHeader::Incomplete(2));
        assert_eq!(parse_header(&[0xd2, 0xc0]), ParsedHeader::Incomplete(3));
        assert_eq!(parse_header(&[0x80, 0]), ParsedHeader::Invalid(0x80));
        assert_eq!(parse_header(b"tar"), ParsedHeader::Invalid(b't'));
    }

    /// Reads a body from `stream` in pieces of `size`, and returns it with the bytes left over and the truncation.
    fn read_body(length: BodyLength, stream: &[u8], size: usize) -> (Vec<u8>, usize, Option<Truncation>) {
        let (mut cursor, mut body, mut rest) = (BodyCursor::new(length), Vec::new(), stream);
        let mut window = size;
        loop {
            match cursor.step(&rest[..window.min(rest.len())]) {
                BodyStep::Data(count) => {
                    body.extend_from_slice(&rest[..count]);
                    cursor.consume(count);
                    (rest, window) = (&rest[count..], size);
                }
                BodyStep::Length(count) => (rest, window) = (&rest[count..], size),
                BodyStep::Incomplete(count) if count > rest.len() => return (body, rest.len(), cursor.truncation()),
                BodyStep::Incomplete(count) => window = count,
                BodyStep::End => return (body, rest.len(), None),
            }
        }
    }

    #[test]
    fn body_does_not_depend_on_how_the_input_is_split() {
        let mut stream = b"abcd".to_vec();
        stream.extend_from_slice(&[0xe0, b'e', 0xe1, b'f', b'g', 0xc0, 0x00]);
        stream.extend_from_slice(&[b'h'; 192]);
        stream.extend_from_slice(b"next packet");
        let mut expected = b"abcdefg".to_vec();
        expected.extend_from_slice(&[b'h'; 192]);
        for size in [1, 2, 3, 5, 7, 64, 1_000] {
            assert_eq!(read_body(BodyLength::Partial(4), &stream, size), (expected.clone(), 11, None), "size {size}");
        }
    }

    #[test]
    fn last_chunk_may_be_empty() {
        assert_eq!(read_body(BodyLength::Partial(2), &[1, 2, 0], 1), (vec![1, 2], 0, None));
    }

    #[test]
    fn truncation_has_the_expected_and_actual_length() {
        let truncated = |body: &[u8], truncation| (body.to_vec(), 0, Some(truncation));
        assert_eq!(
            read_body(BodyLength::Definite(5), b"abc", 1),
            truncated(b"abc", Truncation::Body { expected: 5, actual: 3 })
        );
        assert_eq!(
            read_body(BodyLength::Partial(4), b"abc", 2),
            truncated(b"abc", Truncation::Chunk { expected: 4, actual: 3 })
        );
        assert_eq!(read_body(BodyLength::Partial(2), b"ab", 2), truncated(b"ab", Truncation::Length));
        assert_eq!(read_body(BodyLength::Partial(2), b"ab\xc0", 1).2, Some(Truncation::Length));
        assert_eq!(
            read_body(BodyLength::Partial(2), b"ab\x05cde", 9),
            truncated(b"abcde", Truncation::Chunk { expected: 5, actual: 3 })
        );
        assert_eq!(read_body(BodyLength::Indeterminate, b"abc", 2), (b"abc".to_vec(), 0, None));
    }
}
