//! The bits of deflate (RFC 1951), its Huffman codes and the headers of its blocks.

use veritar_core::{bytes_at, to_u64, to_usize};

use crate::deflate_blocks::{STORED_START_BIT, dynamic_block_starts, stored_block_length};

/// A position in the input, by bits.
#[derive(Debug, Clone, Copy)]
pub struct DeflateBits<'a> {
    /// All of the stream.
    pub input: &'a [u8],
    /// The next bit.
    pub position: usize,
    /// A bit that is read the other way round, or [`NO_BIT`].
    pub flipped: usize,
}

/// A bit that no input has.
pub(crate) const NO_BIT: usize = usize::MAX >> 1;

impl<'a> DeflateBits<'a> {
    /// At bit `position`.
    #[must_use]
    pub fn new(input: &'a [u8], position: usize) -> Self {
        Self { input, position, flipped: NO_BIT }
    }

    /// The next 57 bits or more, the first one lowest. Zeros follow the end.
    #[inline]
    fn peek(self) -> u64 {
        let word = padded_bytes(self.input, self.position >> 3);
        let ahead = self.flipped.wrapping_sub(self.position);
        u64::from_le_bytes(word) >> (self.position & 7) ^ if ahead < 64 { 1 << ahead } else { 0 }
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

    /// The number of all bits.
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

/// The bytes from `start` on. Zeros follow the end of the input.
#[inline]
fn padded_bytes<const LENGTH: usize>(input: &[u8], start: usize) -> [u8; LENGTH] {
    bytes_at(input, start).unwrap_or_else(|| {
        let mut last = [0; LENGTH];
        last.iter_mut().zip(input.get(start..).unwrap_or_default()).for_each(|(to, from)| *to = *from);
        last
    })
}

/// Looks up the symbol that the next bits stand for.
#[derive(Debug, Clone)]
struct Code {
    mask: u64,
    /// The symbol and, in the lowest four bits, the length of its code. 0 where no code is.
    entries: Vec<u16>,
}

impl Code {
    /// From the length of the code for each symbol.
    fn new(lengths: &[u8]) -> Self {
        let max_bits = lengths.iter().copied().max().unwrap_or(0);
        let mut entries = vec![0_u16; 1 << max_bits];
        let mut code = 0_u32;
        for length in 1..=max_bits {
            code <<= 1;
            for (symbol, _) in (0_u16..).zip(lengths).filter(|(_, symbol_length)| **symbol_length == length) {
                let first = to_usize(code.reverse_bits() >> 32_u8.saturating_sub(length));
                let slots = entries.iter_mut().skip(first).step_by(1 << length);
                slots.for_each(|entry| *entry = symbol << 4 | u16::from(length));
                code = code.saturating_add(1);
            }
        }
        Self { mask: !(u64::MAX << max_bits), entries }
    }

    /// The symbol at the start of `word`, and the length of its code. `None` if no symbol has this code.
    #[inline]
    fn symbol(&self, word: u64) -> Option<(usize, usize)> {
        let entry = *self.entries.get(to_usize(word & self.mask))?;
        (entry != 0).then_some((usize::from(entry >> 4), usize::from(entry & 15)))
    }
}

/// The longest copy.
pub const MAX_DEFLATE_COPY: usize = 258;

/// What a compressed block consists of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeflateToken {
    /// A byte.
    Literal(u8),
    /// Bytes that came before.
    Copy {
        /// How many.
        length: u16,
        /// How far back they begin.
        distance: u16,
    },
    /// The end of the block.
    End,
}

impl DeflateToken {
    /// How many bytes it stands for.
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
    literals: Code,
    distances: Code,
}

impl BlockCodes {
    fn fixed() -> Self {
        let lengths: Vec<u8> = [(144, 8), (112, 9), (24, 7), (8, 8)]
            .iter()
            .flat_map(|(count, length)| std::iter::repeat_n(*length, *count))
            .collect();
        Self { literals: Code::new(&lengths), distances: Code::new(&[5; 30]) }
    }

    fn dynamic(bits: &mut DeflateBits<'_>) -> Option<Self> {
        let lengths = CodeLengths::read(bits)?;
        Some(Self { literals: Code::new(lengths.literals()), distances: Code::new(lengths.distances()) })
    }

    /// Reads the next token. `None` where the bits make no sense; then nothing is read.
    #[inline]
    pub fn token(&self, bits: &mut DeflateBits<'_>) -> Option<DeflateToken> {
        // A token has at most 48 bits.
        let word = bits.peek();
        let (symbol, mut used) = self.literals.symbol(word)?;
        let Some(symbol) = symbol.checked_sub(257) else {
            bits.skip(used);
            return Some(u8::try_from(symbol).map_or(DeflateToken::End, DeflateToken::Literal));
        };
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
        let (length, distance) = (length.saturating_add(3), distance.saturating_add(1));
        Some(DeflateToken::Copy { length: length.try_into().ok()?, distance: distance.try_into().ok()? })
    }
}

/// A block, as its header describes it.
#[derive(Debug, Clone)]
pub enum DeflateBlock {
    /// So many bytes follow as they are.
    Stored(usize),
    /// Tokens follow.
    Compressed(BlockCodes),
}

impl DeflateBlock {
    /// Reads the header of a block, and returns whether it is the last one, too. `None` if it is invalid.
    pub fn read(bits: &mut DeflateBits<'_>) -> Option<(Self, bool)> {
        let is_last = bits.take(1) == 1;
        let block = match bits.take(2) {
            0 => {
                bits.position = bits.position.next_multiple_of(8);
                Self::Stored(stored_length(bits)?)
            }
            1 => Self::Compressed(BlockCodes::fixed()),
            2 => Self::Compressed(BlockCodes::dynamic(bits)?),
            _ => return None,
        };
        Some((block, is_last))
    }
}

/// The header of a block with codes of its own.
struct CodeLengths {
    lengths: Vec<u8>,
    literals: usize,
}

impl CodeLengths {
    /// `None` if anything in it is impossible, which is what tells such a header from other bits.
    fn read(bits: &mut DeflateBits<'_>) -> Option<Self> {
        const ORDER: [usize; 19] = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];
        let literals = bits.take(5).saturating_add(257);
        let all = literals.saturating_add(bits.take(5)).saturating_add(1);
        let count = bits.take(4).saturating_add(4);
        if literals > 286 || all.saturating_sub(literals) > 30 {
            return None;
        }
        let mut own = [0_u8; 19];
        let mut word = bits.peek();
        let mut used = 0_u32;
        for symbol in ORDER.iter().take(count) {
            let [length, ..] = (word & 7).to_le_bytes();
            *own.get_mut(*symbol)? = length;
            word >>= 3;
            used = used.saturating_add(if length == 0 { 0 } else { 128 >> length });
        }
        if used != 128 {
            return None;
        }
        bits.skip(count.saturating_mul(3));
        let code = Code::new(&own);
        let mut lengths = Vec::with_capacity(all);
        while lengths.len() < all {
            let (symbol, used) = code.symbol(bits.peek())?;
            bits.skip(used);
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
        let codes = found.distances().iter().filter(|length| **length > 0).count();
        let is_valid = found.lengths.len() == all
            && has_end
            && is_complete(found.literals())
            && (codes <= 1 || is_complete(found.distances()))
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
    lengths.iter().filter(|length| **length > 0).map(|length| to_u64(1 << 15_u8.saturating_sub(*length))).sum::<u64>()
        == 1 << 15
}

/// Bits before the end in which no further block is searched: a header and an end are longer.
const MIN_BLOCK_BITS: usize = 100;
/// Stored blocks have a weak header, so that others must follow them.
const FOLLOWING_BLOCKS: u32 = 3;

/// Where the next block begins, from bit `from` on. The header of a block with codes of its own, which hardly any other bits look like, or
/// that of a stored one.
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

fn is_block(mut bits: DeflateBits<'_>, following: u32) -> bool {
    let is_last = bits.take(1) == 1;
    match bits.take(2) {
        2 => CodeLengths::read(&mut bits).is_some(),
        0 => {
            let padding = bits.position.next_multiple_of(8).saturating_sub(bits.position);
            let Some(length) = (bits.take(padding) == 0).then(|| stored_length(&mut bits)).flatten() else {
                return false;
            };
            bits.skip(length.saturating_mul(8));
            let is_end = is_last && bits.position.saturating_add(64) == bits.end();
            bits.position <= bits.end() && (following == 0 || is_end || is_block(bits, following.saturating_sub(1)))
        }
        _ => false,
    }
}

/// The length of a stored block, whose complement follows it.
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
                (0..200).for_each(|line| writeln!(encoder, "{}", block.pow(3).saturating_mul(line)).unwrap());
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
