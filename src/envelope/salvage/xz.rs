//! Salvages xz block by block.
//!
//! An xz stream consists of a header, blocks, an index of the blocks and a footer. Each block has a header with a
//! CRC-32, by which it can be found after damage, and ends with a *check* (a checksum) of its content.
//!
//! The [`Collector`] calls each independently decoded part of its input a *frame*, and records a gap wherever a frame
//! does not begin at the end of the previous one. In xz, a frame is a block. The first frame of a stream also includes
//! the bytes between two streams: the previous index, footer and padding, and the new stream header.

use std::io;

use memchr::memmem;
use veritar_core::{Condition, bytes_at, le_u32, to_u64, to_usize};
use veritar_io::leading_zeros;

use super::effort::Effort;
use super::lzip::{STEP_BYTES, lzma_setup_work, lzma_work};
use super::{Salvage, SalvageContext};
use crate::salvaged::{Collector, Salvaged};
use crate::xz::block::{Block, Progress};
use crate::xz::check::CheckType;
use crate::xz::header::{BlockHeader, StreamFlags};
use crate::xz::{HEADER_BYTES, MAGIC};

/// The length of a block header with all optional sizes and filters is at most this.
const MAX_HEADER_BYTES: usize = 64;

/// Up to this many zeros between two streams are padding, because a stream with content would be longer.
const MAX_PADDING_BYTES: usize = 48;

/// The bits in the flags of a block header that must be zero.
const RESERVED_BLOCK_FLAGS: u8 = 0x3C;

pub(super) struct Xz;

impl Salvage for Xz {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        find_block(input, 0).map(|(start, _)| start)
    }

    fn is_end(&self, input: &[u8]) -> bool {
        footer_check_type(input).is_some()
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let bytes = &*input.bytes;
        let mut content = Collector::new(input);
        // Without a footer, the default of the xz program is assumed. A wrong guess only leaves the blocks unproved.
        let mut check_type = footer_check_type(bytes).unwrap_or(CheckType::Crc64);
        let mut search_from = 0_usize;
        while let Some((block_start, header)) = find_block(bytes, search_from)
            && context.effort.may_attempt(lzma_setup_work(header.dictionary_size))
        {
            // If a stream header directly precedes the block, the block is the first one of a stream.
            let stream_start = block_start.saturating_sub(HEADER_BYTES);
            if let Some(stream_check) = header_check_type(bytes, stream_start) {
                // A stream of this layer is either the first one, or follows the index, footer and padding of another.
                // Any other stream may be an xz file inside the archive, which is skipped.
                let boundary = stream_boundary(bytes.get(..stream_start).unwrap_or_default());
                if boundary.is_none()
                    && let Some(end) = stored_file_end(bytes, block_start, &context.effort)
                {
                    search_from = end;
                    continue;
                }
                if input.has_gap_at(stream_start) {
                    content.add_gap();
                }
                check_type = stream_check;
                content.begin_frame(input, boundary.unwrap_or(stream_start));
            } else {
                content.begin_frame(input, block_start);
            }

            let data_start = block_start.saturating_add(header.header_bytes);
            search_from = data_start;
            if u64::from(header.dictionary_size) <= context.limits.decoder_memory
                && let Some(block) = Block::new(header, 0, 0, check_type)
            {
                search_from = decode_block(block, input, data_start, check_type, &context.effort, &mut content)?;
            }
        }

        if let Some(boundary) = stream_boundary(bytes) {
            content.begin_frame(input, boundary);
            content.account_up_to(bytes.len());
        }
        content.finish_layer(input)
    }
}

/// Checks whether the stream whose first block is at `start` is only an xz file stored inside the archive, and if so
/// returns the offset where the search for blocks continues.
///
/// A stream belongs to the layer itself if another stream or the end of the input follows its footer and padding.
/// The result for such a stream is `None`.
fn stored_file_end(input: &[u8], start: usize, effort: &Effort) -> Option<usize> {
    let rest = input.get(start..)?;
    let mut ends = memmem::find_iter(rest, b"YZ").map(|magic| magic.saturating_add(2));
    let end = ends.find(|end| rest.get(..*end).and_then(footer_check_type).is_some());
    effort.charge(to_u64(end.unwrap_or(rest.len())));
    let Some(end) = end else { return Some(start.saturating_add(1)) };
    let after = rest.get(end..)?;
    let zeros = leading_zeros(after);
    effort.charge(to_u64(zeros));

    let belongs_to_layer = match after.get(zeros..)? {
        // A tar fills the last block of a member with zeros, and a truncated layer can end within those. Many zeros at
        // the end of the input are therefore no evidence of padding.
        [] => zeros <= MAX_PADDING_BYTES,
        next => next.starts_with(&MAGIC),
    };
    // The format only allows padding in multiples of four bytes.
    if belongs_to_layer && zeros.is_multiple_of(4) { None } else { Some(start.saturating_add(end)) }
}

/// Checks whether `input` ends at a place where a new stream can begin. If so, returns the offset from which the rest
/// of `input` is known to hold no blocks.
///
/// - If `input` is empty, as it is before the first stream, the result is 0.
/// - If `input` ends with a footer and optional padding, the result is the offset of the index before that footer.
/// - If `input` has only zeros, or too many zeros after the footer, the zeros may have overwritten blocks. The result
///   is then the length of `input`. No decoded block ends there, so the caller records a gap.
/// - Otherwise, the result is `None`.
fn stream_boundary(input: &[u8]) -> Option<usize> {
    let end = input.iter().rposition(|byte| *byte != 0).map_or(0, |last| last.saturating_add(1));
    let stream = input.get(..end)?;
    if stream.is_empty() {
        return Some(input.len());
    }
    footer_check_type(stream)?;
    if input.len().saturating_sub(end) > MAX_PADDING_BYTES {
        return Some(input.len());
    }
    // The footer stores the size of the index in units of four bytes, minus one.
    let index_bytes = to_usize(le_u32(stream, end.checked_sub(8)?)).saturating_add(1).saturating_mul(4);
    end.checked_sub(HEADER_BYTES)?.checked_sub(index_bytes)
}

/// Returns the check type from the stream footer that `input` ends with, if there is one.
fn footer_check_type(input: &[u8]) -> Option<CheckType> {
    let [.., 0, id @ 0..=15, b'Y', b'Z'] = input else { return None };
    Some(CheckType::from_id(*id))
}

/// Returns the check type from the stream header at offset `at`, if there is a valid one.
fn header_check_type(input: &[u8], at: usize) -> Option<CheckType> {
    let [first, second, crc @ ..] = bytes_at::<6>(input.get(at..)?.strip_prefix(&MAGIC)?, 0)?;
    Some(StreamFlags::parse([first, second], u32::from_le_bytes(crc)).ok()?.check_type)
}

/// Finds the first valid block header at or after `from`, and returns it with its offset.
fn find_block(input: &[u8], from: usize) -> Option<(usize, BlockHeader)> {
    (from..input.len()).find_map(|start| {
        let [size, flags] = bytes_at(input, start)?;
        let bytes = usize::from(size).saturating_add(1).saturating_mul(4);
        if size <= 1 || bytes > MAX_HEADER_BYTES || flags & RESERVED_BLOCK_FLAGS != 0 {
            return None;
        }
        let header = input.get(start..)?.get(..bytes)?;
        Some((start, BlockHeader::parse(header).ok()?))
    })
}

/// Decodes a block whose data is at `data_start` of `input`, and returns the offset up to which the input surely
/// belongs to it.
fn decode_block(
    mut block: Block,
    input: &Salvaged,
    data_start: usize,
    check_type: CheckType,
    effort: &Effort,
    content: &mut Collector,
) -> io::Result<usize> {
    let start = content.bytes();
    let mut at = data_start;
    let mut output = [0; STEP_BYTES];
    let progress = loop {
        let rest = input.bytes.get(at..).unwrap_or_default();
        let step = block.step(rest.get(..STEP_BYTES).unwrap_or(rest), &mut output);
        // The decoder may delay its output, so these bytes can also come from the input of the previous step.
        let recent_input = at.saturating_sub(STEP_BYTES).max(data_start)..at.saturating_add(step.consumed);
        at = recent_input.end;
        content.add(output.get(..step.written).unwrap_or_default(), input.decoded_condition(recent_input))?;
        if step.progress != Progress::InData {
            break step.progress;
        }
    };
    if progress != Progress::EndOfData {
        effort.charge(lzma_work(at.saturating_sub(data_start)));
        // If input bytes are missing, the last LZMA2 chunk (up to 64 KiB) has consumed the start of the next block. The
        // search therefore resumes that far back.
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

#[cfg(test)]
mod tests {
    use super::*;

    /// The output of `printf a | xz --check=crc32`.
    const STREAM: &[u8] = b"\xFD\x37\x7A\x58\x5A\x00\x00\x01\x69\x22\xDE\x36\x02\x00\x21\x01\x16\x00\x00\x00\
        \x74\x2F\xE5\xA3\x01\x00\x00\x61\x00\x00\x00\x00\x43\xBE\xB7\xE8\x00\x01\x15\x01\
        \xA9\x63\x34\x60\x90\x42\x99\x0D\x01\x00\x00\x00\x00\x01\x59\x5A";

    /// Applies [`stored_file_end`] to a stream that is followed by this many `zeros`, and then by `next`.
    fn end_before(zeros: usize, next: &[u8]) -> Option<usize> {
        let input = [STREAM, &vec![0; zeros], next].concat();
        stored_file_end(&input, HEADER_BYTES, &Effort::for_detection(&input))
    }

    #[test]
    fn a_stream_with_padding_belongs_to_the_layer() {
        for zeros in [0, 4, 48] {
            assert_eq!(end_before(zeros, b""), None, "{zeros}");
            assert_eq!(end_before(zeros, STREAM), None, "{zeros}");
        }
        assert_eq!(end_before(512, STREAM), None);
    }

    #[test]
    fn a_stream_in_a_tar_is_skipped() {
        assert_eq!(end_before(4, b"next-member.txt"), Some(STREAM.len()));
        assert_eq!(end_before(3, b""), Some(STREAM.len()));
        assert_eq!(end_before(400, b""), Some(STREAM.len()));
    }
}
