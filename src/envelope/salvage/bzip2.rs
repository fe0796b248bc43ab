//! Salvages bzip2 block by block.
//!
//! Each block begins with a 48-bit magic number and the CRC of its content. Another magic number ends the stream.
//! Blocks are not aligned to bytes, so the search tests every bit position.

use std::io;

use bzip2::{Decompress, Status};
use crc_fast::{CrcAlgorithm, checksum};
use veritar_core::{Condition, bytes_at, to_u64, to_usize};

use super::effort::{DECODER_SETUP_WORK, Effort};
use super::{Salvage, SalvageContext};
use crate::salvaged::{Collector, Salvaged};

/// The magic number that begins a block (the digits of pi).
const BLOCK_MAGIC: u64 = 0x3141_5926_5359;
/// The magic number that ends a stream (the digits of the square root of pi).
const END_MAGIC: u64 = 0x1772_4538_5090;
const MAGIC_BITS: u64 = 48;
const CRC_BITS: u64 = 32;
/// A stream begins with `BZh` and a digit for the block size.
const STREAM_HEADER_BYTES: usize = 4;

/// The decoder clears tables of several megabytes for each block.
const BLOCK_SETUP_WORK: u64 = 4 * DECODER_SETUP_WORK;

/// bzip2 decodes several times more slowly than the formats that the work is measured in.
const WORK_PER_DISCARDED_BYTE: u64 = 8;

/// The largest block of any stream.
const BLOCK_BYTES: usize = 900_000;
/// No compressor expands a block to twice its size, so a compressed block has at most this many bits.
const MAX_BLOCK_BITS: u64 = 2 * 900_000 * 8;

pub(super) struct Bzip2;

impl Salvage for Bzip2 {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        let magic = magics(input).find(|magic| magic.is_block)?;
        Some(to_usize(magic.start_bit >> 3))
    }

    fn is_end(&self, input: &[u8]) -> bool {
        // The end magic, the CRC of the stream and the padding after them fit into 11 bytes.
        input.last_chunk::<11>().is_some_and(|end| magics(end).any(|magic| !magic.is_block))
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut content = Collector::new(input);
        let mut magics = magics(&input.bytes).peekable();
        // The first block of a stream follows its header. The others follow each other without a gap.
        let mut is_in_stream = false;
        while let Some(Magic { start_bit: start, is_block }) = magics.next() {
            let header_bytes = if is_in_stream { 0 } else { STREAM_HEADER_BYTES };
            content.begin_frame(input, to_usize(start >> 3).saturating_sub(header_bytes));
            is_in_stream = is_block;
            if !is_block {
                let end = start.saturating_add(MAGIC_BITS + CRC_BITS);
                content.account_up_to(to_usize(end.div_ceil(8)));
                continue;
            }

            if !context.effort.may_attempt(BLOCK_SETUP_WORK) {
                break;
            }
            let input_bits = to_u64(input.bytes.len()).saturating_mul(8);
            let next = magics.peek().map_or(input_bits, |magic| magic.start_bit);
            let end = next.min(start.saturating_add(MAX_BLOCK_BITS));
            let block = decode_block(&input.bytes, start, end, &context.effort).unwrap_or_default();
            content.add(&block.content, Condition::Proved)?;
            context.effort.add_proved_frame(0, to_u64(block.content.len()));
            if block.reaches_end && magics.peek().is_some() {
                content.account_up_to(to_usize(end >> 3));
            }
        }
        content.finish_layer(input)
    }
}

/// A magic number that was found in the input.
struct Magic {
    start_bit: u64,
    /// Whether it begins a block. Otherwise, it ends a stream.
    is_block: bool,
}

/// Finds all magic numbers, at any bit position.
fn magics(input: &[u8]) -> impl Iterator<Item = Magic> {
    let windows = (0..input.len()).map_while(|at| Some((at, u64::from_be_bytes(bytes_at(input, at)?))));
    windows.flat_map(|(at, window)| {
        (0..8_u32).filter_map(move |shift| {
            let bits = window >> 16_u32.saturating_sub(shift) & 0xFFFF_FFFF_FFFF;
            let start = to_u64(at).saturating_mul(8).saturating_add(shift.into());
            matches!(bits, BLOCK_MAGIC | END_MAGIC).then_some(Magic { start_bit: start, is_block: bits == BLOCK_MAGIC })
        })
    })
}

/// A block whose CRC is correct.
#[derive(Default)]
struct DecodedBlock {
    content: Vec<u8>,
    /// Whether the block ends exactly where the next magic number begins, so that no input is lost between them.
    reaches_end: bool,
}

/// Builds a complete stream around the block between the bits `start` and `end`, because the library only decodes
/// streams. `crc` is the CRC of the block, which is also the CRC of a stream with only that block.
fn single_block_stream(input: &[u8], start: u64, end: u64, crc: u64) -> Option<Vec<u8>> {
    let mut stream = BitWriter { bytes: b"BZh9".to_vec(), pending: 0, count: 0 };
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

/// Decodes the block between the bits `start` and `end`. Returns `None` if its CRC is wrong.
fn decode_block(input: &[u8], start: u64, end: u64, effort: &Effort) -> Option<DecodedBlock> {
    let crc = bits(input, start.saturating_add(MAGIC_BITS), CRC_BITS)?;
    let stream = single_block_stream(input, start, end, crc)?;

    let mut content = Vec::with_capacity(BLOCK_BYTES);
    let mut decoder = Decompress::new(false);
    loop {
        let read = to_usize(decoder.total_in());
        match decoder.decompress_vec(stream.get(read..)?, &mut content) {
            Ok(Status::StreamEnd) => return Some(DecodedBlock { content, reaches_end: true }),
            // Run-length encoding lets the content be larger than the block size.
            Ok(_) if content.len() == content.capacity() => content.reserve(BLOCK_BYTES),
            // The block itself can be intact although decoding failed, if the damage is in the magic number after it.
            _ if checksum(CrcAlgorithm::Crc32Bzip2, &content) == crc => {
                return Some(DecodedBlock { content, reaches_end: false });
            }
            _ => {
                effort.charge(to_u64(content.len()).saturating_mul(WORK_PER_DISCARDED_BYTE));
                return None;
            }
        }
    }
}

/// Reads `count` bits, at most 32, from the bit position `at`. The first bit becomes the most significant one.
fn bits(input: &[u8], at: u64, count: u64) -> Option<u64> {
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
