//! Reads a deflate stream once, and keeps enough to read any piece of it again.
//!
//! - A *token* is a literal byte, a copy of earlier output, or the end of a block.
//! - A *piece* is a deflate block, or a part of a very long one.
//! - A *segment* is a run of pieces with about 2 MiB of output. The output just before it, its *history*, is saved so
//!   that decoding can restart there.
//! - An *oddity* is a copy that could have been longer. Compressors produce few or none, but damage produces many.

use std::io::{self, Write as _};
use std::ops::Range;

use bytes::Bytes;
use flate2::Crc;
use veritar_core::le_u32;
use veritar_envelope::{BlockCodes, DEFLATE_WINDOW, DeflateBits, DeflateBlock, DeflateToken, MAX_DEFLATE_COPY};
use veritar_io::{Scratch, leading_zeros};

use super::crc;

/// The size of a history. A copy token can refer back by one deflate window. A second window is kept because a flipped
/// bit can shift the output by up to that much.
pub(super) const HISTORY: usize = 2 * DEFLATE_WINDOW;

/// The maximum number of tokens in a piece. Some compressors write a single huge block, and the search needs memory
/// for each bit of a piece.
const MAX_TOKENS: usize = 64 << 10;

/// The output size after which a new segment begins.
const SEGMENT_BYTES: usize = 2 << 20;

/// The first three bytes of a gzip member, as a little-endian number.
const GZIP_MAGIC: u32 = 0x08_8B1F;

/// A deflate block, or a part of a long one.
#[derive(Debug, Clone)]
pub(super) struct Piece {
    /// The bit position of the header of the block.
    pub(super) header: usize,
    /// The bit positions of the tokens, excluding the end-of-block token, or those of the stored bytes.
    pub(super) bits: Range<usize>,
    /// The number of output bytes before the piece.
    pub(super) offset: u64,
    pub(super) is_stored: bool,
    /// The number of copies in the piece that could have been longer.
    pub(super) oddities: u32,
}

/// A token, with its bit position in the input (`bit`) and its byte offset in the output (`at`).
#[derive(Debug, Clone, Copy)]
pub(super) struct LocatedToken {
    pub(super) bit: usize,
    pub(super) at: usize,
    pub(super) token: DeflateToken,
}

/// The gzip trailer, which follows the last block.
#[derive(Debug, Clone, Copy)]
pub(super) struct Trailer {
    /// The byte offset of the trailer in the file.
    pub(super) offset: usize,
    pub(super) crc: u32,
    /// The length of the output, modulo 2³².
    pub(super) length: u32,
}

impl Trailer {
    /// Reads the trailer after the last block. Returns `None` unless it is followed by another gzip member, by zeros
    /// or by the end of the file.
    pub(super) fn at(bits: DeflateBits<'_>) -> Option<Self> {
        let (input, offset) = (bits.input, bits.position.div_ceil(8));
        let rest = input.get(offset + 8..)?;
        // The magic of the next gzip member may contain the flipped bit, so one wrong bit is accepted.
        let magic = le_u32(rest, 0) & 0xFF_FFFF;
        let is_member = (magic ^ GZIP_MAGIC).count_ones() <= 1;
        let trailer = Self { offset, crc: le_u32(input, offset), length: le_u32(input, offset + 4) };
        (is_member || leading_zeros(rest) == rest.len()).then_some(trailer)
    }
}

/// An index of one deflate stream.
pub(super) struct Stream<'a> {
    pub(super) input: &'a [u8],
    pub(super) pieces: Vec<Piece>,
    /// The index of the first piece of each segment.
    pub(super) segments: Vec<usize>,
    /// The histories of all segments, concatenated.
    histories: Bytes,
    /// The total size of the output.
    pub(super) bytes: u64,
    /// The last bytes of the output.
    tail: Vec<u8>,
    crc_before_tail: u32,
    /// The trailer. If decoding failed, this is the bit position of the block in which it failed.
    pub(super) end: Result<Trailer, usize>,
}

impl<'a> Stream<'a> {
    /// Reads the stream that begins at `bits`.
    pub(super) fn read(mut bits: DeflateBits<'a>) -> io::Result<Self> {
        let mut pieces = Vec::new();
        let mut segments = Vec::new();
        let mut histories = Scratch::default();
        let mut tokens = Vec::new();
        let mut crc = Crc::new();
        let mut bytes = 0_u64;
        // The first segment gets a history of zeros, which are not part of the real output. `filler_bytes` says how
        // many of them are still at the start of `output`.
        let mut output = vec![0; HISTORY];
        let mut filler_bytes = HISTORY;

        let end = 'blocks: loop {
            let header = bits.position;
            let Some((block, is_last)) = DeflateBlock::read(&mut bits) else { break Err(header) };
            loop {
                if segments.is_empty() || output.len() > SEGMENT_BYTES {
                    // A new segment begins, so everything but its history is added to the CRC and dropped.
                    let old = output.len() - HISTORY;
                    crc.update(&output[filler_bytes.min(old)..old]);
                    filler_bytes = filler_bytes.saturating_sub(old);
                    output.drain(..old);
                    histories.write_all(&output)?;
                    segments.push(pieces.len());
                }

                let (start, known) = (bits.position, output.len());
                let end = read_piece(&block, &mut bits, &mut tokens, &mut output);
                let is_stored = matches!(block, DeflateBlock::Stored(_));
                let last = tokens.last().map_or(bits.position, |last| last.bit);
                let oddities = count_oddities(&tokens, &output);
                pieces.push(Piece { header, bits: start..last, offset: bytes, is_stored, oddities });
                bytes += (output.len() - known) as u64;

                match end {
                    PieceEnd::Piece => {}
                    PieceEnd::Block if is_last => break 'blocks Trailer::at(bits).ok_or(header),
                    PieceEnd::Block => break,
                    PieceEnd::Damage => break 'blocks Err(header),
                }
            }
        };

        let tail = output.split_off(filler_bytes);
        let histories = histories.into_bytes()?;
        Ok(Self { input: bits.input, pieces, segments, histories, bytes, tail, crc_before_tail: crc.sum(), end })
    }

    /// Returns the CRC of the output after appending `more_bytes` zeros. A negative number removes bytes from the end
    /// instead, at most one window.
    pub(super) fn crc(&self, more_bytes: isize) -> u32 {
        let padded_tail = self.tail.iter().copied().chain(std::iter::repeat(0));
        crc::extended(self.crc_before_tail, padded_tail.take(self.tail.len().saturating_add_signed(more_bytes)))
    }

    /// Whether the trailer confirms the output.
    pub(super) fn is_intact(&self) -> bool {
        self.end.is_ok_and(|trailer| trailer.length == self.bytes as u32 && trailer.crc == self.crc(0))
    }

    pub(super) fn oddities(&self) -> u64 {
        self.pieces.iter().map(|piece| u64::from(piece.oddities)).sum()
    }

    /// Returns the output just before a segment.
    pub(super) fn history(&self, segment: usize) -> &[u8] {
        &self.histories[segment * HISTORY..][..HISTORY]
    }

    /// Returns the Huffman codes of a piece, or `None` if the piece is stored without compression.
    pub(super) fn codes(&self, piece: &Piece) -> Option<BlockCodes> {
        match DeflateBlock::read(&mut DeflateBits::new(self.input, piece.header))? {
            (DeflateBlock::Compressed(codes), _) => Some(codes),
            (DeflateBlock::Stored(_), _) => None,
        }
    }

    /// Appends the bytes of a piece to `output`, and returns its tokens.
    pub(super) fn read_again(&self, piece: &Piece, output: &mut Vec<u8>) -> Vec<LocatedToken> {
        let block = self.codes(piece).map_or(DeflateBlock::Stored(piece.bits.len() / 8), DeflateBlock::Compressed);
        let mut tokens = Vec::new();
        read_piece(&block, &mut DeflateBits::new(self.input, piece.bits.start), &mut tokens, output);
        tokens
    }
}

/// The reason why a piece ends.
enum PieceEnd {
    /// The piece has the maximum number of tokens, and the block continues in the next piece.
    Piece,
    /// The block has ended.
    Block,
    /// The input cannot be decoded.
    Damage,
}

/// Decodes the next piece of `block`, appends its bytes to `output`, and replaces `tokens` with its tokens.
///
/// The last element of `tokens` is always an `End` token, which gives the position after the real tokens. A *stored*
/// block holds uncompressed bytes, and has no tokens.
fn read_piece(
    block: &DeflateBlock,
    bits: &mut DeflateBits<'_>,
    tokens: &mut Vec<LocatedToken>,
    output: &mut Vec<u8>,
) -> PieceEnd {
    tokens.clear();
    let codes = match block {
        DeflateBlock::Compressed(codes) => codes,
        DeflateBlock::Stored(length) => {
            let (start, known) = (bits.position, output.len());
            let Some(stored) = bits.input.get(start / 8..start / 8 + length) else { return PieceEnd::Damage };
            output.extend_from_slice(stored);
            bits.position += length * 8;
            if (start..bits.position).contains(&bits.flipped) {
                output[known + (bits.flipped - start) / 8] ^= 1 << (bits.flipped % 8);
            }
            return PieceEnd::Block;
        }
    };

    loop {
        let end_marker = LocatedToken { bit: bits.position, at: output.len(), token: DeflateToken::End };
        if tokens.len() >= MAX_TOKENS {
            tokens.push(end_marker);
            return PieceEnd::Piece;
        }
        let token = match codes.token(bits) {
            Some(token) if !bits.is_at_end() => token,
            _ => {
                tokens.push(end_marker);
                return PieceEnd::Damage;
            }
        };

        tokens.push(LocatedToken { token, ..end_marker });
        match token {
            DeflateToken::End => return PieceEnd::Block,
            DeflateToken::Literal(byte) => output.push(byte),
            DeflateToken::Copy { length, distance } => {
                let (from, mut left) = (output.len() - usize::from(distance), usize::from(length));
                while left > 0 {
                    let count = left.min(output.len() - from);
                    output.extend_from_within(from..from + count);
                    left -= count;
                }
            }
        }
    }
}

/// Counts the copies that end although the next byte of the output would also have matched.
fn count_oddities(tokens: &[LocatedToken], output: &[u8]) -> u32 {
    let is_odd = |located: &&LocatedToken| {
        let DeflateToken::Copy { length, distance } = located.token else { return false };
        let next = located.at + usize::from(length);
        usize::from(length) < MAX_DEFLATE_COPY && output.get(next) == Some(&output[next - usize::from(distance)])
    };
    tokens.iter().filter(is_odd).count() as u32
}
