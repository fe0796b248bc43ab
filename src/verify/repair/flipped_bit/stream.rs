//! Reads a deflate stream once, and keeps enough to read any piece of it again.

use std::io::{self, Write as _};
use std::ops::Range;

use bytes::Bytes;
use flate2::Crc;
use veritar_core::le_u32;
use veritar_envelope::{BlockCodes, DEFLATE_WINDOW, DeflateBits, DeflateBlock, DeflateToken, MAX_DEFLATE_COPY};
use veritar_io::{Scratch, leading_zeros};

use super::crc;

/// Output that is kept before a segment: what a copy can reach, and as much again for output that has moved.
pub(super) const HISTORY: usize = 2 * DEFLATE_WINDOW;

/// Some compressors write a single block. The search needs memory for each bit of a piece.
const MAX_TOKENS: usize = 64 << 10;

/// Output between two places where the history is kept.
const SEGMENT_BYTES: usize = 2 << 20;

/// A block, or a part of a long one. Positions count bits.
#[derive(Debug, Clone)]
pub(super) struct Piece {
    /// Where the header of its block begins.
    pub(super) header: usize,
    /// Its tokens without the end of the block, or its stored bytes.
    pub(super) bits: Range<usize>,
    /// Bytes of output before it.
    pub(super) offset: u64,
    pub(super) is_stored: bool,
    /// Copies that could have been longer. Compressors leave few or none, and damage many.
    pub(super) oddities: u32,
}

/// A token, with the bit and the byte of the output at which it begins.
#[derive(Debug, Clone, Copy)]
pub(super) struct Located {
    pub(super) bit: usize,
    pub(super) at: usize,
    pub(super) token: DeflateToken,
}

/// What follows the last block.
#[derive(Debug, Clone, Copy)]
pub(super) struct Trailer {
    /// In bytes.
    pub(super) offset: usize,
    pub(super) crc: u32,
    /// Modulo 2³².
    pub(super) length: u32,
}

impl Trailer {
    /// The trailer after a last block, if the file ends with it or goes on with another member.
    pub(super) fn at(bits: DeflateBits<'_>) -> Option<Self> {
        let (input, offset) = (bits.input, bits.position.div_ceil(8));
        let rest = input.get(offset + 8..)?;
        // The flipped bit can be in the magic.
        let is_member = (le_u32(rest, 0) & 0xFF_FFFF ^ 0x08_8B1F).count_ones() <= 1;
        let trailer = Self { offset, crc: le_u32(input, offset), length: le_u32(input, offset + 4) };
        (is_member || leading_zeros(rest) == rest.len()).then_some(trailer)
    }
}

pub(super) struct Stream<'a> {
    pub(super) input: &'a [u8],
    pub(super) pieces: Vec<Piece>,
    /// The first piece of each segment.
    pub(super) segments: Vec<usize>,
    /// The history of each segment.
    histories: Bytes,
    /// Bytes of output.
    pub(super) bytes: u64,
    /// The end of the output, and the CRC of what comes before it.
    tail: (Vec<u8>, u32),
    /// The trailer or, if decoding failed, the header of the block in which it did.
    pub(super) end: Result<Trailer, usize>,
}

impl<'a> Stream<'a> {
    /// Reads the stream that begins at `bits`.
    pub(super) fn read(mut bits: DeflateBits<'a>) -> io::Result<Self> {
        let (mut pieces, mut segments, mut histories) = (Vec::new(), Vec::new(), Scratch::default());
        let (mut output, mut tokens, mut crc, mut bytes) = (vec![0; HISTORY], Vec::new(), Crc::new(), 0_u64);
        let mut before_start = HISTORY;
        let end = 'blocks: loop {
            let header = bits.position;
            let Some((block, is_last)) = DeflateBlock::read(&mut bits) else { break Err(header) };
            loop {
                if segments.is_empty() || output.len() > SEGMENT_BYTES {
                    let old = output.len() - HISTORY;
                    crc.update(&output[before_start.min(old)..old]);
                    before_start = before_start.saturating_sub(old);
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
        let tail = (output.split_off(before_start), crc.sum());
        Ok(Self { input: bits.input, pieces, segments, histories: histories.into_bytes()?, bytes, tail, end })
    }

    /// The CRC of the output, made longer with zeros or shorter by at most a window.
    pub(super) fn crc(&self, more_bytes: isize) -> u32 {
        let (tail, crc) = &self.tail;
        let bytes = tail.iter().copied().chain(std::iter::repeat(0));
        crc::extended(*crc, bytes.take(tail.len().saturating_add_signed(more_bytes)))
    }

    /// Whether the trailer confirms the output.
    pub(super) fn is_whole(&self) -> bool {
        self.end.is_ok_and(|trailer| trailer.length == self.bytes as u32 && trailer.crc == self.crc(0))
    }

    pub(super) fn oddities(&self) -> u64 {
        self.pieces.iter().map(|piece| u64::from(piece.oddities)).sum()
    }

    /// The output before a segment.
    pub(super) fn history(&self, segment: usize) -> &[u8] {
        &self.histories[segment * HISTORY..][..HISTORY]
    }

    /// The codes of a piece; `None` if it is stored.
    pub(super) fn codes(&self, piece: &Piece) -> Option<BlockCodes> {
        match DeflateBlock::read(&mut DeflateBits::new(self.input, piece.header))? {
            (DeflateBlock::Compressed(codes), _) => Some(codes),
            (DeflateBlock::Stored(_), _) => None,
        }
    }

    /// Appends the bytes of a piece to `output`, and returns its tokens.
    pub(super) fn read_again(&self, piece: &Piece, output: &mut Vec<u8>) -> Vec<Located> {
        let block = self.codes(piece).map_or(DeflateBlock::Stored(piece.bits.len() / 8), DeflateBlock::Compressed);
        let mut tokens = Vec::new();
        read_piece(&block, &mut DeflateBits::new(self.input, piece.bits.start), &mut tokens, output);
        tokens
    }
}

enum PieceEnd {
    Piece,
    Block,
    Damage,
}

/// Appends the next piece of `block` to `output`. The last of the `tokens` only marks where the others end; stored blocks have none.
fn read_piece(
    block: &DeflateBlock,
    bits: &mut DeflateBits<'_>,
    tokens: &mut Vec<Located>,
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
        let mut located = Located { bit: bits.position, at: output.len(), token: DeflateToken::End };
        let token = (tokens.len() < MAX_TOKENS).then(|| codes.token(bits).filter(|_| !bits.is_at_end()));
        located.token = token.flatten().unwrap_or(DeflateToken::End);
        tokens.push(located);
        match token {
            None => return PieceEnd::Piece,
            Some(None) => return PieceEnd::Damage,
            Some(Some(DeflateToken::End)) => return PieceEnd::Block,
            Some(Some(DeflateToken::Literal(byte))) => output.push(byte),
            Some(Some(DeflateToken::Copy { length, distance })) => {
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

fn count_oddities(tokens: &[Located], output: &[u8]) -> u32 {
    let is_odd = |located: &&Located| {
        let DeflateToken::Copy { length, distance } = located.token else { return false };
        let next = located.at + usize::from(length);
        usize::from(length) < MAX_DEFLATE_COPY && output.get(next) == Some(&output[next - usize::from(distance)])
    };
    tokens.iter().filter(is_odd).count() as u32
}
