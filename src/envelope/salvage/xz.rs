//! xz: each block has a header with a CRC-32, by which it is found, and a check of its content.

use std::io;

use memchr::memmem;
use veritar_core::{Condition, bytes_at, le_u32, to_u64, to_usize};

use super::effort::Effort;
use super::lzip::{STEP_BYTES, lzma_setup_work, lzma_work};
use super::{Salvage, SalvageContext};
use crate::salvaged::{Collector, Salvaged};
use crate::xz::block::{Block, Progress};
use crate::xz::check::CheckType;
use crate::xz::header::{BlockHeader, StreamFlags};
use crate::xz::{HEADER_BYTES, MAGIC};

/// With all sizes and filters, a block header is no longer.
const MAX_HEADER_BYTES: usize = 64;

/// Fewer zeros between two streams cannot have replaced a stream with content.
const MAX_PADDING_BYTES: usize = 48;

pub(super) struct Xz;

impl Salvage for Xz {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        find_block(input, 0).map(|(start, _)| start)
    }

    fn is_end(&self, input: &[u8]) -> bool {
        footer(input).is_some()
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let bytes = &*input.bytes;
        let mut content = Collector::new(input);
        // The default of xz. A wrong guess proves nothing.
        let mut check_type = footer(bytes).unwrap_or(CheckType::Crc64);
        let mut at = 0_usize;
        while let Some((start, header)) = find_block(bytes, at)
            && context.effort.may_attempt(lzma_setup_work(header.dictionary_size))
        {
            let stream_start = start.saturating_sub(HEADER_BYTES);
            let mut frame_start = start;
            if let Some(stream_check) = stream_header(bytes, stream_start) {
                // Before a stream there is nothing, or the index and the footer of the previous one, and padding.
                let previous_index = index_start(bytes.get(..stream_start).unwrap_or_default());
                if previous_index.is_none()
                    && let Some(end) = stored_file_end(bytes, start, &context.effort)
                {
                    at = end;
                    continue;
                }
                if input.has_gap_at(stream_start) {
                    content.add_gap();
                }
                check_type = stream_check;
                frame_start = previous_index.unwrap_or(stream_start);
            }
            content.begin_frame(input, frame_start);

            at = start.saturating_add(header.header_bytes);
            if u64::from(header.dictionary_size) <= context.limits.decoder_memory
                && let Some(block) = Block::new(header, 0, 0, check_type)
            {
                at = decode(block, input, at, check_type, &context.effort, &mut content)?;
            }
        }

        if let Some(index) = index_start(bytes) {
            content.begin_frame(input, index);
            content.account_up_to(bytes.len());
        }
        content.finish_layer(input)
    }
}

/// The end of the stream whose first block is at `start`, if that stream is a file that is stored in a block of the
/// archive. The streams of the archive itself are followed by another stream or by the end of the input.
fn stored_file_end(input: &[u8], start: usize, effort: &Effort) -> Option<usize> {
    let rest = input.get(start..)?;
    let mut ends = memmem::find_iter(rest, b"YZ").map(|magic| magic.saturating_add(2));
    let end = ends.find(|end| rest.get(..*end).and_then(footer).is_some());
    effort.charge(to_u64(end.unwrap_or(rest.len())));
    let Some(end) = end else { return Some(start.saturating_add(1)) };
    let after = rest.get(end..)?;
    (!after.is_empty() && !after.starts_with(&MAGIC)).then_some(start.saturating_add(end))
}

/// The start of the index of the stream with which `input` ends, or 0 if `input` is empty. More than a little padding
/// may have replaced blocks, so the result is then the end of `input`.
fn index_start(input: &[u8]) -> Option<usize> {
    let end = input.iter().rposition(|byte| *byte != 0).map_or(0, |last| last.saturating_add(1));
    let stream = input.get(..end)?;
    if stream.is_empty() {
        return Some(input.len());
    }
    footer(stream)?;
    if input.len().saturating_sub(end) > MAX_PADDING_BYTES {
        return Some(input.len());
    }
    let index_bytes = to_usize(le_u32(stream, end.checked_sub(8)?)).saturating_add(1).saturating_mul(4);
    end.checked_sub(HEADER_BYTES)?.checked_sub(index_bytes)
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

/// Decodes a block whose data is at `data_start` of `input`, and returns the offset up to which the input surely
/// belongs to it.
fn decode(
    mut block: Block,
    input: &Salvaged,
    data_start: usize,
    check_type: CheckType,
    effort: &Effort,
    content: &mut Collector,
) -> io::Result<usize> {
    let (start, mut at, mut output) = (content.bytes(), data_start, [0; STEP_BYTES]);
    let progress = loop {
        let rest = input.bytes.get(at..).unwrap_or_default();
        let step = block.step(rest.get(..STEP_BYTES).unwrap_or(rest), &mut output);
        // The decoder may return the content of a step with a later one.
        let recent_input = at.saturating_sub(STEP_BYTES).max(data_start)..at.saturating_add(step.consumed);
        at = recent_input.end;
        content.add(output.get(..step.written).unwrap_or_default(), input.decoded_condition(recent_input))?;
        if step.progress != Progress::InData {
            break step.progress;
        }
    };
    if progress != Progress::EndOfData {
        effort.charge(lzma_work(at.saturating_sub(data_start)));
        // Where bytes are lost, the last chunk of LZMA2 reaches into the next block.
        return Ok(at.saturating_sub(to_usize(u16::MAX)).max(data_start));
    }

    let check = data_start.saturating_add(at.saturating_sub(data_start).next_multiple_of(4));
    let end = check.saturating_add(check_type.bytes());
    let is_checked = matches!(check_type, CheckType::Crc32 | CheckType::Crc64 | CheckType::Sha256);
    let is_right = |stored| block.summary().is_some_and(|summary| summary.check.matches(stored));
    let is_proved = is_checked && input.bytes.get(check..end).is_some_and(is_right);
    content.mark_since(start, Condition::proved_if(is_proved));
    if is_proved {
        effort.add_proved_frame(to_u64(end.saturating_sub(data_start)), content.bytes().saturating_sub(start));
    }
    content.account_up_to(end);
    Ok(end)
}
