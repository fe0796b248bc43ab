//! Salvages zstd by decoding each frame separately, so that damage only costs the rest of one frame.
//!
//! A frame consists of a header, blocks and an optional checksum. A *skippable frame* holds metadata instead of
//! content.

use std::io;

use bytes::Bytes;
use memchr::memmem;
use veritar_core::code::{self, Severity};
use veritar_core::{Condition, Depth, Limits, bytes_at, to_u64, to_usize};
use veritar_io::{MemorySource, Source, leading_zeros};

use super::effort::{DECODER_SETUP_WORK, Effort};
use super::{Salvage, SalvageContext, end_of_intact_data};
use crate::layer::Layer;
use crate::layer_report::Integrity;
use crate::salvaged::{Collector, Salvaged};
use crate::zstd;

const MAGIC: &[u8] = b"\x28\xB5\x2F\xFD";

/// The largest block. If input bytes are missing, the last block of a frame can reach this far into the next frame.
const MAX_BLOCK_BYTES: usize = 128 << 10;

/// The search for the last frame tries this many candidates, because that frame can contain zstd files in uncompressed
/// blocks.
const MAX_STORED_FRAMES: usize = 1000;

/// The work for each byte of a frame that fails. It may consist of tiny blocks, and is decoded up to three times.
const FAILED_FRAME_WORK: u64 = 16;

pub(super) struct Zstd;

impl Salvage for Zstd {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        // The magic number also occurs by chance every few gigabytes, so the block headers after it must be valid.
        let effort = Effort::for_detection(input);
        let mut starts = memmem::find_iter(input, MAGIC).take_while(|_| effort.may_attempt(1));
        starts.find(|start| charged_frame_end(input, *start, &effort).is_some())
    }

    fn is_end(&self, input: &[u8]) -> bool {
        let effort = Effort::for_detection(input);
        let mut starts = memmem::rfind_iter(input, MAGIC).take(MAX_STORED_FRAMES).take_while(|_| effort.may_attempt(1));
        starts.any(|start| charged_frame_end(input, start, &effort) == Some(input.len()))
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let bytes = &*input.bytes;
        let mut content = Collector::new(input);
        // The end of the last frame that was decoded completely, with the skippable frames after it.
        let mut decoded_end = after_skippable_frames(bytes, 0);
        content.account_up_to(decoded_end);
        // Frames before this offset are known to belong to the layer, and not to a file inside the archive.
        let mut known_until = 0;
        let mut at = decoded_end;
        while let Some(skipped) = bytes.get(at..).and_then(|rest| memmem::find(rest, MAGIC))
            && context.effort.may_attempt(DECODER_SETUP_WORK)
        {
            at = at.saturating_add(skipped);
            if at != decoded_end && at >= known_until {
                let end = end_of_adjacent_frames(bytes, at, &context.effort);
                let rest = bytes.get(end..).unwrap_or_default();
                // If zeros and then more data follow, these frames are a zstd file inside the archive, with the padding
                // of tar after it. They do not belong to the layer.
                if rest.starts_with(&[0; 8]) && leading_zeros(rest) < rest.len() {
                    at = end.max(at.saturating_add(1));
                    continue;
                }
                known_until = end;
            }

            content.begin_frame(input, at);
            let frame = input.slice(at..charged_frame_end(bytes, at, &context.effort).unwrap_or(bytes.len()));
            match decode_frame(&frame, &context.limits, &mut content)? {
                FrameEnd::Reached => {
                    decoded_end = after_skippable_frames(bytes, at.saturating_add(frame.bytes.len()));
                    content.account_up_to(decoded_end);
                    at = decoded_end;
                }
                FrameEnd::ErrorAt(offset) => {
                    context.effort.charge(to_u64(offset).saturating_mul(FAILED_FRAME_WORK));
                    at = at.saturating_add(offset.saturating_sub(MAX_BLOCK_BYTES).max(1));
                }
            }
        }
        content.finish_layer(input)
    }
}

enum FrameEnd {
    /// All blocks were decoded, although the checksum may be wrong.
    Reached,
    /// Decoding failed at this offset in the frame.
    ErrorAt(usize),
}

/// Adds the content of `frame` to `content`, and marks it as proved or suspect where there is evidence.
fn decode_frame(frame: &Salvaged, limits: &Limits, content: &mut Collector) -> io::Result<FrameEnd> {
    let start = content.bytes();
    let reports = content.add_layer(open(frame.bytes.clone(), limits))?;
    let Some(report) = reports.last() else { return Ok(FrameEnd::ErrorAt(0)) };
    let is_intact = end_of_intact_data(report).is_some();
    if is_intact && report.integrity == Integrity::Verified {
        content.mark_since(start, Condition::Proved);
        return Ok(FrameEnd::Reached);
    }

    // The decoder only gets past damage that lies in uncompressed blocks, and such damage does not spread. So only the
    // content from the first to the last damaged input byte is suspect.
    let first_damage = frame.first_damage(1..frame.bytes.len());
    let damage = std::iter::successors(first_damage, |last| frame.first_damage(to_usize(last.end)..frame.bytes.len()));
    if let Some(damage) = damage.reduce(|first, last| first.start..last.end) {
        let content_offset = |offset: u64| {
            let bytes = open(frame.bytes.slice(..to_usize(offset)), limits).skip(u64::MAX)?;
            Ok::<_, io::Error>(start.saturating_add(bytes).min(content.bytes()))
        };
        let (first, last) = (content_offset(damage.start)?, content_offset(damage.end)?);
        let end = if last > first { last } else { content.bytes() };
        content.mark(first..end, Condition::Suspect);
    }

    let mut errors = report.findings.iter().filter(|finding| finding.severity == Severity::Error);
    if is_intact || errors.all(|finding| finding.code == &code::COMPRESSED_CHECKSUM) {
        return Ok(FrameEnd::Reached);
    }
    let error = report.findings.iter().filter_map(|finding| finding.location.offset).max();
    Ok(FrameEnd::ErrorAt(to_usize(error.unwrap_or(0))))
}

fn open(frame: Bytes, limits: &Limits) -> Box<dyn Layer> {
    let source: Box<dyn Source> = Box::new(MemorySource::new(frame));
    zstd::open_zstd(Box::new(source), Depth::default(), limits)
}

/// The offset after the skippable frames that begin at `at`.
fn after_skippable_frames(input: &[u8], mut at: usize) -> usize {
    while let Some([0x50..=0x5F, 0x2A, 0x4D, 0x18, ..]) = input.get(at..)
        && let Some(end) = frame_end(input, at)
    {
        at = end;
    }
    at
}

/// Follows the frames that come directly after each other from `at` on, and returns the end of the last one.
fn end_of_adjacent_frames(input: &[u8], mut at: usize, effort: &Effort) -> usize {
    while let Some(end) = charged_frame_end(input, at, effort) {
        at = end;
    }
    at
}

/// Finds the end of the frame at `at` from the lengths of its blocks, without decoding it. It may be a skippable frame.
fn frame_end(input: &[u8], at: usize) -> Option<usize> {
    let bytes = zstd_safe::find_frame_compressed_size(input.get(at..)?).ok()?;
    if bytes == 0 { None } else { at.checked_add(bytes) }
}

/// Calls [`frame_end`] and charges `effort` for the bytes that it covered. Even a failed call may have read the rest of
/// the input.
fn charged_frame_end(input: &[u8], at: usize, effort: &Effort) -> Option<usize> {
    let end = frame_end(input, at);
    let is_frame = input.get(at..).is_some_and(|rest| rest.starts_with(MAGIC));
    if is_frame {
        let searched_until = end.unwrap_or_else(|| valid_blocks_end(input, at));
        effort.charge(to_u64(searched_until.saturating_sub(at)));
    }
    end
}

/// The offset up to which the headers of the blocks of a frame are valid.
fn valid_blocks_end(input: &[u8], frame: usize) -> usize {
    const RUN_OF_ONE_BYTE: u32 = 1;
    const RESERVED: u32 = 3;
    let Some(header_bytes) = input.get(frame..).and_then(zstd::frame_header_bytes) else { return frame };
    let mut at = frame.saturating_add(header_bytes);
    while let Some([low, middle, high]) = bytes_at(input, at) {
        let header = u32::from_le_bytes([low, middle, high, 0]);
        let is_last = header & 1 == 1;
        let kind = (header >> 1) & 3;
        let data_bytes = if kind == RUN_OF_ONE_BYTE { 1 } else { to_usize(header >> 3) };
        let next = at.saturating_add(3).saturating_add(data_bytes);
        if is_last || kind == RESERVED || next > input.len() {
            break;
        }
        at = next;
    }
    at
}
