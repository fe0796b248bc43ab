//! Salvages bzip2 block by block.

use std::io;

use bzip2::{Decompress, Status};
use crc_fast::{CrcAlgorithm, checksum};
use veritar_core::{Condition, to_u64, to_usize};

use super::effort::{DECODER_SETUP_WORK, Effort};
use super::{Salvage, SalvageContext};
use crate::bzip2::blocks::{
    CRC_BITS, MAGIC_BITS, MAX_BLOCK_BITS, Magic, STREAM_HEADER_BYTES, bits, magics, single_block_stream,
};
use crate::salvaged::{Collector, Salvaged};

/// The decoder clears tables of several megabytes for each block.
const BLOCK_SETUP_WORK: u64 = 4 * DECODER_SETUP_WORK;

/// bzip2 decodes several times more slowly than the formats that the work is measured in.
const WORK_PER_DISCARDED_BYTE: u64 = 8;

/// The largest block of any stream.
const BLOCK_BYTES: usize = 900_000;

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

/// A block whose CRC is correct.
#[derive(Default)]
struct DecodedBlock {
    content: Vec<u8>,
    /// Whether the block ends exactly where the next magic number begins, so that no input is lost between them.
    reaches_end: bool,
}

/// Decodes the block between the bits `start` and `end`. Returns `None` if its CRC is wrong.
fn decode_block(input: &[u8], start: u64, end: u64, effort: &Effort) -> Option<DecodedBlock> {
    let crc = bits(input, start.saturating_add(MAGIC_BITS), CRC_BITS)?;
    let stream = single_block_stream(input, start..end, b'9')?;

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
