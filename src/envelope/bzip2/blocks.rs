//! Finds the blocks of bzip2 without decoding them.
//!
//! Each block begins with a 48-bit magic number and the CRC of its content. Another magic number ends the stream.
//! Blocks are not aligned to bytes, so the search tests every bit position. Compressed data can contain either number
//! by chance.

use std::ops::Range;
use std::sync::LazyLock;

use veritar_core::{bytes_at, to_u64, to_usize};

/// The magic number that begins a block (the digits of pi).
const BLOCK_MAGIC: u64 = 0x3141_5926_5359;
/// The magic number that ends a stream (the digits of the square root of pi).
pub(crate) const END_MAGIC: u64 = 0x1772_4538_5090;
pub(crate) const MAGIC_BITS: u64 = 48;
pub(crate) const CRC_BITS: u64 = 32;
/// A stream begins with `BZh` and a digit for the block size.
pub(crate) const STREAM_HEADER_BYTES: usize = 4;

/// No compressor expands a block to twice its size, so a compressed block has at most this many bits.
pub(crate) const MAX_BLOCK_BITS: u64 = 2 * 900_000 * 8;

/// Says for each pair of bytes whether it can be the second and third byte that a magic number touches.
static POSSIBLE_PAIRS: LazyLock<Vec<bool>> = LazyLock::new(|| {
    let mut pairs = vec![false; 1 << u16::BITS];
    for shift in 0..8 {
        for magic in [BLOCK_MAGIC, END_MAGIC] {
            if let Some(pair) = pairs.get_mut(second_and_third_byte(magic << 16 >> shift)) {
                *pair = true;
            }
        }
    }
    pairs
});

fn second_and_third_byte(window: u64) -> usize {
    to_usize(window >> 40 & 0xFFFF)
}

/// A magic number that was found in the input.
pub(crate) struct Magic {
    pub(crate) start_bit: u64,
    /// Whether it begins a block. Otherwise, it ends a stream.
    pub(crate) is_block: bool,
}

/// Finds all magic numbers, at any bit position.
pub(crate) fn magics(input: &[u8]) -> impl Iterator<Item = Magic> {
    let possible_pairs = POSSIBLE_PAIRS.as_slice();
    let windows = (0..input.len()).map_while(|at| Some((at, u64::from_be_bytes(bytes_at(input, at)?))));
    let windows = windows.filter(|(_, window)| possible_pairs.get(second_and_third_byte(*window)) == Some(&true));
    windows.flat_map(|(at, window)| {
        (0..8_u32).filter_map(move |shift| {
            let bits = window >> 16_u32.saturating_sub(shift) & 0xFFFF_FFFF_FFFF;
            let start = to_u64(at).saturating_mul(8).saturating_add(shift.into());
            matches!(bits, BLOCK_MAGIC | END_MAGIC).then_some(Magic { start_bit: start, is_block: bits == BLOCK_MAGIC })
        })
    })
}

/// Builds a complete stream around the block between the bits `start` and `end`, because the library only decodes
/// streams. `level` is the digit that states the block size.
pub(crate) fn single_block_stream(input: &[u8], Range { start, end }: Range<u64>, level: u8) -> Option<Vec<u8>> {
    // The CRC of a stream with one block is that of the block.
    let crc = bits(input, start.saturating_add(MAGIC_BITS), CRC_BITS)?;
    let mut stream = BitWriter { bytes: vec![b'B', b'Z', b'h', level], pending: 0, count: 0 };
    let mut at = start;
    while at < end {
        let count = end.saturating_sub(at).min(32);
        stream.add(bits(input, at, count)?, count);
        at = at.saturating_add(count);
    }
    stream.add(END_MAGIC >> 16, CRC_BITS);
    stream.add(END_MAGIC & 0xFFFF, 16);
    stream.add(crc, CRC_BITS);
    // Padding flushes the last partial byte.
    stream.add(0, 7);
    Some(stream.bytes)
}

/// Reads `count` bits, at most 56, from the bit position `at`. The first bit becomes the most significant one.
pub(crate) fn bits(input: &[u8], at: u64, count: u64) -> Option<u64> {
    let start = to_usize(at >> 3);
    let mut window = [0; 8];
    let rest = input.get(start..)?;
    for (target, byte) in window.iter_mut().zip(rest) {
        *target = *byte;
    }
    let shifted = u64::from_be_bytes(window) << (at & 7);
    shifted.checked_shr(u32::try_from(64_u64.saturating_sub(count)).ok()?)
}

/// Packs bits into bytes, most significant bit first.
struct BitWriter {
    bytes: Vec<u8>,
    /// The lowest `count` bits of this value have not been written yet.
    pending: u64,
    count: u64,
}

impl BitWriter {
    /// Adds the lowest `count` bits of `value`, at most 32.
    fn add(&mut self, value: u64, count: u64) {
        self.pending = self.pending << count | value;
        self.count = self.count.saturating_add(count);
        while let Some(left) = self.count.checked_sub(8) {
            let [.., byte] = (self.pending >> left).to_be_bytes();
            self.bytes.push(byte);
            self.count = left;
        }
    }
}
