//! Reads the elements of deflate (RFC 1951): bits, Huffman codes, block headers and tokens.
//!
//! A block is either *stored* without compression, or consists of tokens in Huffman codes. A *fixed* block uses
//! predefined codes, and a *dynamic* block defines its codes in its header. A token is a literal byte, a copy of
//! earlier output, or the end of the block.

use veritar_core::{bytes_at, to_u64, to_usize};

use crate::deflate_blocks::{STORED_START_BIT, dynamic_block_starts, stored_block_length};

/// Reads a deflate stream bit by bit.
#[derive(Debug, Clone, Copy)]
pub struct DeflateBits<'a> {
    /// The complete input, including the bits that were already read.
    pub input: &'a [u8],
    /// The index of the next bit to read.
    pub position: usize,
    /// The index of a bit that is inverted when it is read, or [`NO_BIT`]. A repair uses this to try out a correction.
    pub flipped: usize,
}

/// A bit index beyond the end of any input.
pub(crate) const NO_BIT: usize = usize::MAX >> 1;

impl<'a> DeflateBits<'a> {
    /// Creates a reader that starts at the bit `position`.
    #[must_use]
    pub fn new(input: &'a [u8], position: usize) -> Self {
        Self { input, position, flipped: NO_BIT }
    }

    /// Returns at least the next 57 bits, with the first one as the least significant. Bits beyond the end are zeros.
    #[inline]
    fn peek(self) -> u64 {
        let word = padded_bytes(self.input, self.position >> 3);
        let ahead = self.flipped.wrapping_sub(self.position);
        let flip_mask = if ahead < 64 { 1 << ahead } else { 0 };
        (u64::from_le_bytes(word) >> (self.position & 7)) ^ flip_mask
    }

    #[inline]
    pub(super) fn skip(&mut self, count: usize) {
        self.position = self.position.saturating_add(count);
    }

    #[inline]
    fn take(&mut self, count: usize) -> usize {
        let value = self.peek() & !(u64::MAX << count);
        self.skip(count);
        to_usize(value)
    }

    /// The length of the input in bits.
    #[must_use]
    pub fn end(self) -> usize {
        self.input.len().saturating_mul(8)
    }

    /// Whether no bit is left.
    #[must_use]
    pub fn is_at_end(self) -> bool {
        self.position >= self.end()
    }
}

/// Returns `LENGTH` bytes from `start` on, padded with zeros beyond the end of the input.
#[inline]
fn padded_bytes<const LENGTH: usize>(input: &[u8], start: usize) -> [u8; LENGTH] {
    bytes_at(input, start).unwrap_or_else(|| {
        let mut last = [0; LENGTH];
        for (target, byte) in last.iter_mut().zip(input.get(start..).unwrap_or_default()) {
            *target = *byte;
        }
        last
    })
}

/// A lookup table from the next bits of the input to the symbol whose Huffman code they begin with.
#[derive(Debug, Clone)]
struct HuffmanTable {
    mask: u64,
    /// Each entry holds the length of the code in its lowest four bits, and the symbol above them. An entry is 0 if no
    /// code matches.
    entries: Vec<u16>,
}

impl HuffmanTable {
    /// Builds the table for the canonical Huffman code in which symbol `i` has a code of `lengths[i]` bits.
    fn new(lengths: &[u8]) -> Self {
        let max_bits = lengths.iter().copied().max().unwrap_or(0);
        let mut entries = vec![0_u16; 1 << max_bits];
        let mut code = 0_u32;
        for length in 1..=max_bits {
            code <<= 1;
            for (symbol, _) in (0_u16..).zip(lengths).filter(|(_, symbol_length)| **symbol_length == length) {
                // Codes are stored with their highest bit first. Every index that begins with the code gets an entry.
                let first = to_usize(code.reverse_bits() >> 32_u8.saturating_sub(length));
                let slots = entries.iter_mut().skip(first).step_by(1 << length);
                for entry in slots {
                    *entry = (symbol << 4) | u16::from(length);
                }
                code = code.saturating_add(1);
            }
        }
        Self { mask: !(u64::MAX << max_bits), entries }
    }

    /// The symbol at the start of `word`, and the length of its code. Returns `None` if no symbol has this code.
    #[inline]
    fn symbol(&self, word: u64) -> Option<(usize, usize)> {
        let entry = *self.entries.get(to_usize(word & self.mask))?;
        (entry != 0).then_some((usize::from(entry >> 4), usize::from(entry & 15)))
    }
}

/// The maximum length of a copy, in bytes.
pub const MAX_DEFLATE_COPY: usize = 258;

/// One element of a compressed block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeflateToken {
    /// A byte that is added to the output as it is.
    Literal(u8),
    /// A repetition of earlier output.
    Copy {
        /// The number of bytes to copy.
        length: u16,
        /// The distance from the end of the output back to the first byte to copy.
        distance: u16,
    },
    /// The end of the block.
    End,
}

impl DeflateToken {
    /// The number of bytes that the token adds to the output.
    #[inline]
    #[must_use]
    pub fn bytes(self) -> usize {
        match self {
            Self::Literal(_) => 1,
            Self::Copy { length, .. } => length.into(),
            Self::End => 0,
        }
    }
}

/// The codes of a compressed block.
#[derive(Debug, Clone)]
pub struct BlockCodes {
    literals: HuffmanTable,
    distances: HuffmanTable,
}

impl BlockCodes {
    fn fixed() -> Self {
        // Each pair is a number of consecutive symbols and the length of their codes (RFC 1951, section 3.2.6).
        let lengths: Vec<u8> = [(144, 8), (112, 9), (24, 7), (8, 8)]
            .iter()
            .flat_map(|(count, length)| std::iter::repeat_n(*length, *count))
            .collect();
        Self { literals: HuffmanTable::new(&lengths), distances: HuffmanTable::new(&[5; 30]) }
    }

    fn dynamic(bits: &mut DeflateBits<'_>) -> Option<Self> {
        let lengths = CodeLengths::read(bits)?;
        Some(Self {
            literals: HuffmanTable::new(lengths.literals()),
            distances: HuffmanTable::new(lengths.distances()),
        })
    }

    /// Reads the next token. Returns `None` and consumes nothing if the bits are not a valid token.
    #[inline]
    pub fn token(&self, bits: &mut DeflateBits<'_>) -> Option<DeflateToken> {
        // A token has at most 48 bits.
        let word = bits.peek();
        let (symbol, mut used) = self.literals.symbol(word)?;
        // The symbols below 256 are literals, 256 ends the block, and the higher ones begin a copy.
        let Some(symbol) = symbol.checked_sub(257) else {
            bits.skip(used);
            return Some(u8::try_from(symbol).map_or(DeflateToken::End, DeflateToken::Literal));
        };

        // For larger lengths and distances, the symbol gives the high bits, and extra bits follow (section 3.2.5).
        let with_extra_bits = |base: usize, count: usize, used: &mut usize| {
            let extra = to_usize(word >> *used & !(u64::MAX << count));
            *used = used.saturating_add(count);
            base << count | extra
        };
        let length = match symbol {
            0..=7 => symbol,
            8..=27 => with_extra_bits(symbol & 3 | 4, (symbol >> 2).saturating_sub(1), &mut used),
            28 => MAX_DEFLATE_COPY - 3,
            _ => return None,
        };
        let (symbol, code_bits) = self.distances.symbol(word >> used)?;
        used = used.saturating_add(code_bits);
        let distance = match symbol {
            0..=3 => symbol,
            _ => with_extra_bits(symbol & 1 | 2, (symbol >> 1).saturating_sub(1), &mut used),
        };
        bits.skip(used);

        // Both values are stored relative to their minimum.
        let length = length.saturating_add(3);
        let distance = distance.saturating_add(1);
        Some(DeflateToken::Copy { length: length.try_into().ok()?, distance: distance.try_into().ok()? })
    }
}

// The values of the two type bits in a block header.
const STORED_BLOCK: usize = 0;
const FIXED_BLOCK: usize = 1;
const DYNAMIC_BLOCK: usize = 2;

/// A block, as its header describes it.
#[derive(Debug, Clone)]
pub enum DeflateBlock {
    /// This many uncompressed bytes follow the header.
    Stored(usize),
    /// Tokens in these codes follow the header.
    Compressed(BlockCodes),
}

impl DeflateBlock {
    /// Reads the header of a block. Returns the block and whether it is the last one, or `None` if the header is
    /// invalid.
    pub fn read(bits: &mut DeflateBits<'_>) -> Option<(Self, bool)> {
        let is_last = bits.take(1) == 1;
        let block = match bits.take(2) {
            STORED_BLOCK => {
                bits.position = bits.position.next_multiple_of(8);
                Self::Stored(stored_length(bits)?)
            }
            FIXED_BLOCK => Self::Compressed(BlockCodes::fixed()),
            DYNAMIC_BLOCK => Self::Compressed(BlockCodes::dynamic(bits)?),
            _ => return None,
        };
        Some((block, is_last))
    }
}

/// The code lengths from the header of a dynamic block (RFC 1951, section 3.2.7).
struct CodeLengths {
    /// The lengths for the literal and length symbols, followed by those for the distance symbols.
    lengths: Vec<u8>,
    /// The number of literal and length symbols.
    literals: usize,
}

impl CodeLengths {
    /// Reads the header, and returns `None` if any part of it is invalid. These strict checks distinguish a real header
    /// from random bits.
    fn read(bits: &mut DeflateBits<'_>) -> Option<Self> {
        const ORDER: [usize; 19] = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];
        let literals = bits.take(5).saturating_add(257);
        let symbol_count = literals.saturating_add(bits.take(5)).saturating_add(1);
        let count = bits.take(4).saturating_add(4);
        if literals > 286 || symbol_count.saturating_sub(literals) > 30 {
            return None;
        }

        // The code lengths are themselves written in a Huffman code, which is given as `count` lengths of three bits.
        // That code must be complete, which means that it covers all 128 sequences of seven bits.
        let mut length_code_lengths = [0_u8; 19];
        let mut word = bits.peek();
        let mut used = 0_u32;
        for symbol in ORDER.iter().take(count) {
            let [length, ..] = (word & 7).to_le_bytes();
            *length_code_lengths.get_mut(*symbol)? = length;
            word >>= 3;
            used = used.saturating_add(if length == 0 { 0 } else { 128 >> length });
        }
        if used != 128 {
            return None;
        }
        bits.skip(count.saturating_mul(3));
        let code = HuffmanTable::new(&length_code_lengths);

        let mut lengths = Vec::with_capacity(symbol_count);
        while lengths.len() < symbol_count {
            let (symbol, used) = code.symbol(bits.peek())?;
            bits.skip(used);
            // Symbol 16 repeats the previous length, and 17 and 18 stand for runs of zeros.
            let (length, times) = match symbol {
                16 => (*lengths.last()?, bits.take(2).saturating_add(3)),
                17 => (0, bits.take(3).saturating_add(3)),
                18 => (0, bits.take(7).saturating_add(11)),
                length => (u8::try_from(length).ok()?, 1),
            };
            lengths.extend(std::iter::repeat_n(length, times));
        }

        let found = Self { lengths, literals };
        let has_end = found.lengths.get(256).is_some_and(|length| *length > 0);
        let distance_codes = found.distances().iter().filter(|length| **length > 0).count();
        let is_valid = found.lengths.len() == symbol_count
            && has_end
            && is_complete(found.literals())
            && (distance_codes <= 1 || is_complete(found.distances()))
            && bits.position <= bits.end();
        is_valid.then_some(found)
    }

    fn literals(&self) -> &[u8] {
        self.lengths.get(..self.literals).unwrap_or_default()
    }

    fn distances(&self) -> &[u8] {
        self.lengths.get(self.literals..).unwrap_or_default()
    }
}

/// Whether each sequence of bits begins with exactly one code.
fn is_complete(lengths: &[u8]) -> bool {
    // A code of `length` bits covers 2^(15 - length) of all sequences of 15 bits.
    let used_lengths = lengths.iter().filter(|length| **length > 0);
    let covered: u64 = used_lengths.map(|length| to_u64(1 << 15_u8.saturating_sub(*length))).sum();
    covered == 1 << 15
}

/// The search ignores this many bits at the end of the input, because a block would not fit into them.
const MIN_BLOCK_BITS: usize = 100;
/// Random bits can look like the header of a stored block, so up to this many further blocks must confirm it.
const FOLLOWING_BLOCKS: u32 = 3;

/// Finds the first dynamic or stored block that begins at or after the bit `from`. Fixed blocks cannot be found,
/// because their header has only three bits.
pub(super) fn find_block(input: &[u8], from: usize) -> Option<usize> {
    let end = input.len().saturating_mul(8).saturating_sub(MIN_BLOCK_BITS);
    for index in from >> 3..end.div_ceil(8) {
        let mut starts = dynamic_block_starts(u128::from_le_bytes(padded_bytes(input, index)), 0xFF);
        if stored_block_length(padded_bytes(input, index)).is_some() {
            starts |= 1 << STORED_START_BIT;
        }
        while starts != 0 {
            let place = starts.trailing_zeros();
            starts ^= 1 << place;
            let position = index.saturating_mul(8).saturating_add(to_usize(place));
            if (from..end).contains(&position) && is_block(DeflateBits::new(input, position), FOLLOWING_BLOCKS) {
                return Some(position);
            }
        }
    }
    None
}

/// Whether a dynamic block begins at `bits`, or a stored block that is confirmed by the `following` blocks or by the
/// end of the stream.
fn is_block(mut bits: DeflateBits<'_>, following: u32) -> bool {
    let is_last = bits.take(1) == 1;
    match bits.take(2) {
        DYNAMIC_BLOCK => CodeLengths::read(&mut bits).is_some(),
        STORED_BLOCK => {
            let padding = bits.position.next_multiple_of(8).saturating_sub(bits.position);
            if bits.take(padding) != 0 {
                return false;
            }
            let Some(length) = stored_length(&mut bits) else { return false };
            bits.skip(length.saturating_mul(8));
            // Only the 64 bits of the gzip trailer follow the last block.
            let is_end = is_last && bits.position.saturating_add(64) == bits.end();
            bits.position <= bits.end() && (following == 0 || is_end || is_block(bits, following.saturating_sub(1)))
        }
        _ => false,
    }
}

/// Reads the length of a stored block. Returns `None` unless its one's complement follows it.
fn stored_length(bits: &mut DeflateBits<'_>) -> Option<usize> {
    let (length, complement) = (bits.take(16), bits.take(16));
    (length ^ complement == 0xFFFF).then_some(length)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::DeflateEncoder;

    use super::*;

    #[test]
    fn the_search_finds_the_same_blocks_as_a_test_of_every_bit() {
        let mut input = Vec::new();
        for level in [Compression::best(), Compression::none()] {
            let mut encoder = DeflateEncoder::new(&mut input, level);
            for block in 0..12_u32 {
                for line in 0..200 {
                    writeln!(encoder, "{}", block.pow(3).saturating_mul(line)).unwrap();
                }
                encoder.flush().unwrap();
            }
            encoder.finish().unwrap();
        }

        let is_start = |position: &usize| {
            let bits = DeflateBits::new(&input, *position);
            let is_stored = bits.peek() & 6 == 0;
            (!is_stored || position & 7 == 5) && is_block(bits, FOLLOWING_BLOCKS)
        };
        let end = input.len().saturating_mul(8).saturating_sub(MIN_BLOCK_BITS);
        let expected: Vec<usize> = (0..end).filter(is_start).collect();
        let next = |position: &usize| find_block(&input, position.saturating_add(1));
        let found: Vec<usize> = std::iter::successors(find_block(&input, 0), next).collect();

        assert!(expected.len() > 24, "{expected:?}");
        assert_eq!(found, expected);
    }
}
