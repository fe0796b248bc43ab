//! xz: each block has a header with a CRC-32, by which it is found, and a check of its content.

use std::io;

use memchr::memmem;
use veritar_core::{Condition, bytes_at, le_u32, to_usize};

use super::lzip::STEP_BYTES;
use super::{Salvage, SalvageContext};
use crate::salvaged::{Collector, Salvaged};
use crate::xz::block::{Block, Progress};
use crate::xz::check::CheckType;
use crate::xz::header::{BlockHeader, StreamFlags};
use crate::xz::{HEADER_BYTES, MAGIC};

/// With all sizes and filters, a block header is no longer.
const MAX_HEADER_BYTES: usize = 64;

/// Programs that pad streams fill a block of a tape.
const MAX_PADDING_BYTES: usize = 512;

pub(super) struct Xz;

impl Salvage for Xz {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        find_block(input, 0).map(|(start, _)| start)
    }

    fn is_end(&self, input: &[u8]) -> bool {
        footer(input).is_some()
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let input = &*input.bytes;
        let mut content = Collector::new(input, context.limits);
        // The default of xz. A wrong guess proves nothing.
        let mut check_type = footer(input).unwrap_or(CheckType::Crc64);
        let mut at = 0_usize;
        while let Some((start, header)) = find_block(input, at) {
            let stream = start.checked_sub(HEADER_BYTES).and_then(|stream| stream_header(input, stream));
            // Before a stream: nothing, or the index and the footer of the last one, and padding.
            let before = stream.and(input.get(..start.saturating_sub(HEADER_BYTES)));
            let index = before.map(index_start);
            if index == Some(None) {
                // A file that is stored in a block is no part of this archive.
                let rest = input.get(start..).unwrap_or_default();
                let end = memmem::find_iter(rest, b"YZ")
                    .find(|end| footer(rest.get(..end.saturating_add(2)).unwrap_or_default()).is_some());
                content.add_gap();
                at = start.saturating_add(end.unwrap_or(1));
                continue;
            }
            check_type = stream.unwrap_or(check_type);
            if index.flatten().unwrap_or(start) != at {
                content.add_gap();
            }
            at = start.saturating_add(header.header_bytes);
            if u64::from(header.dictionary_size) <= context.limits.decoder_memory
                && let Some(block) = Block::new(header, 0, 0, check_type)
            {
                let data = input.get(at..).unwrap_or_default();
                at = at.saturating_add(decode(block, data, check_type, &mut content)?);
            } else {
                content.add_gap();
            }
        }
        content.finish()
    }
}

/// Where the index begins of the stream with which `input` ends, or 0 if it is empty. Much padding counts as lost blocks.
fn index_start(input: &[u8]) -> Option<usize> {
    let end = input.iter().rposition(|byte| *byte != 0).map_or(0, |last| last.saturating_add(1));
    let stream = input.get(..end)?;
    if stream.is_empty() || input.len().saturating_sub(end) > MAX_PADDING_BYTES {
        return footer(stream).map(|_| end).or(stream.is_empty().then_some(input.len()));
    }
    let index_bytes = to_usize(le_u32(stream, end.checked_sub(8)?)).saturating_add(1).saturating_mul(4);
    footer(stream).and(end.checked_sub(HEADER_BYTES)?.checked_sub(index_bytes))
}

fn footer(input: &[u8]) -> Option<CheckType> {
    let [.., 0, id @ 0..=15, b'Y', b'Z'] = input else { return None };
    Some(CheckType::from_id(*id))
}

fn stream_header(input: &[u8], at: usize) -> Option<CheckType> {
    let [first, second, crc @ ..] = bytes_at::<6>(input.get(at..)?.strip_prefix(&MAGIC)?, 0)?;
    Some(StreamFlags::parse([first, second], u32::from_le_bytes(crc)).ok()?.check_type)
}

fn find_block(input: &[u8], from: usize) -> Option<(usize, BlockHeader)> {
    (from..input.len()).find_map(|start| {
        let [size, flags] = bytes_at(input, start)?;
        let bytes = usize::from(size).saturating_add(1).saturating_mul(4);
        let is_possible = size > 1 && bytes <= MAX_HEADER_BYTES && flags & 0x3C == 0;
        let header = input.get(start..)?.get(..bytes).filter(|_| is_possible)?;
        Some((start, BlockHeader::parse(header).ok()?))
    })
}

/// Decodes a block from its data on, and returns how many bytes surely belong to it.
fn decode(mut block: Block, data: &[u8], check_type: CheckType, content: &mut Collector) -> io::Result<usize> {
    let (start, mut read, mut output) = (content.bytes(), 0_usize, [0; STEP_BYTES]);
    let is_complete = loop {
        let rest = data.get(read..).unwrap_or_default();
        let step = block.step(rest.get(..STEP_BYTES).unwrap_or(rest), &mut output);
        read = read.saturating_add(step.consumed);
        content.add(output.get(..step.written).unwrap_or_default(), Condition::Unproved)?;
        if step.progress != Progress::InData {
            break step.progress == Progress::EndOfData;
        }
    };
    let check = read.next_multiple_of(4);
    let end = check.saturating_add(check_type.bytes());
    let is_checked = matches!(check_type, CheckType::Crc32 | CheckType::Crc64 | CheckType::Sha256);
    let is_right = |stored| block.summary().is_some_and(|summary| summary.check.matches(stored));
    content.end_block(start, is_complete && is_checked && data.get(check..end).is_some_and(is_right), !is_complete);
    // Where bytes are lost, the last chunk of LZMA2 reaches into the next block.
    Ok(if is_complete { end } else { read.saturating_sub(to_usize(u16::MAX)) })
}
