//! bzip2: each block begins with a magic, at any bit, and has a CRC of its own.

use std::io;

use bzip2::{Decompress, Status};
use crc_fast::{CrcAlgorithm, checksum};
use veritar_core::{Condition, bytes_at, to_u64, to_usize};

use super::effort::{ATTEMPT, Effort};
use super::{Salvage, SalvageContext};
use crate::salvaged::{Collector, Salvaged};

/// Pi and its square root, which begin a block and end a stream.
const BLOCK: u64 = 0x3141_5926_5359;
const END: u64 = 0x1772_4538_5090;
const MAGIC_BITS: u64 = 48;
const CRC_BITS: u64 = 32;
/// `BZh` and the size of the blocks.
const STREAM_HEADER_BYTES: usize = 4;

/// The decoder clears tables of several megabytes for each block.
const BLOCK_SETUP_WORK: u64 = 4 * ATTEMPT;

/// bzip2 decodes several times more slowly than the formats that the work is measured in.
const WORK_PER_DISCARDED_BYTE: u64 = 8;

/// The largest block of any stream.
const BLOCK_BYTES: usize = 900_000;
/// No compressor makes a block twice as large.
const MAX_BLOCK_BITS: u64 = 2 * 900_000 * 8;

pub(super) struct Bzip2;

impl Salvage for Bzip2 {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        magics(input).find(|(_, is_block)| *is_block).map(|(bit, _)| to_usize(bit >> 3))
    }

    fn is_end(&self, input: &[u8]) -> bool {
        input.last_chunk::<11>().is_some_and(|end| magics(end).any(|(_, is_block)| !is_block))
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut content = Collector::new(input);
        let mut magics = magics(&input.bytes).peekable();
        // The first block of a stream follows its header. The others follow each other without a gap.
        let mut is_in_stream = false;
        while let Some((start, is_block)) = magics.next() {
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
            let next = magics.peek().map_or(to_u64(input.bytes.len()).saturating_mul(8), |(next, _)| *next);
            let end = next.min(start.saturating_add(MAX_BLOCK_BITS));
            let (bytes, reaches_end) = decode(&input.bytes, start, end, &context.effort).unwrap_or_default();
            content.add(&bytes, Condition::Proved)?;
            context.effort.add_proved_frame(0, to_u64(bytes.len()));
            if reaches_end && magics.peek().is_some() {
                content.account_up_to(to_usize(end >> 3));
            }
        }
        content.finish_layer(input)
    }
}

/// The bits at which a magic begins, and whether it is that of a block.
fn magics(input: &[u8]) -> impl Iterator<Item = (u64, bool)> {
    let windows = (0..input.len()).map_while(|at| Some((at, u64::from_be_bytes(bytes_at(input, at)?))));
    windows.flat_map(|(at, window)| {
        (0..8_u32).filter_map(move |shift| {
            let bits = window >> 16_u32.saturating_sub(shift) & 0xFFFF_FFFF_FFFF;
            let start = to_u64(at).saturating_mul(8).saturating_add(shift.into());
            matches!(bits, BLOCK | END).then_some((start, bits == BLOCK))
        })
    })
}

/// Decodes the block that begins at a bit, and returns whether it reaches the bit `end`, too. `None` if its CRC is wrong.
fn decode(input: &[u8], start: u64, end: u64, effort: &Effort) -> Option<(Vec<u8>, bool)> {
    let mut stream = BitWriter { bytes: b"BZh9".to_vec(), pending: 0, count: 0 };
    let crc = bits(input, start.saturating_add(MAGIC_BITS), 32)?;
    let mut at = start;
    while at < end {
        let count = end.saturating_sub(at).min(32);
        stream.add(bits(input, at, count)?, count);
        at = at.saturating_add(count);
    }
    stream.add(END >> 16, CRC_BITS);
    stream.add(END & 0xFFFF, 16);
    stream.add(crc, CRC_BITS);
    stream.add(0, 7);
    let mut content = Vec::with_capacity(BLOCK_BYTES);
    let mut decoder = Decompress::new(false);
    loop {
        let read = to_usize(decoder.total_in());
        match decoder.decompress_vec(stream.bytes.get(read..)?, &mut content) {
            Ok(Status::StreamEnd) => return Some((content, true)),
            // Runs make more of a block than its size.
            Ok(_) if content.len() == content.capacity() => content.reserve(BLOCK_BYTES),
            // The magic after it can be the damaged one.
            _ if checksum(CrcAlgorithm::Crc32Bzip2, &content) == crc => return Some((content, false)),
            _ => {
                effort.charge(to_u64(content.len()).saturating_mul(WORK_PER_DISCARDED_BYTE));
                return None;
            }
        }
    }
}

/// Up to 32 bits of `input`, the first one highest.
fn bits(input: &[u8], at: u64, count: u64) -> Option<u64> {
    let start = to_usize(at >> 3);
    let mut window = [0; 8];
    let rest = input.get(start..)?;
    window.iter_mut().zip(rest).for_each(|(to, from)| *to = *from);
    let shifted = u64::from_be_bytes(window) << (at & 7);
    shifted.checked_shr(u32::try_from(64_u64.saturating_sub(count)).ok()?)
}

struct BitWriter {
    bytes: Vec<u8>,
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
