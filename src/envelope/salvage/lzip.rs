//! Salvages lzip by decoding each member separately, so that damage only costs the rest of one member.
//!
//! An lzip member consists of a header, an LZMA stream and a trailer that begins with the CRC-32 of the content.

use std::io;

use flate2::Crc;
use lzma_rust2::{Action, LzmaStream, Status};
use memchr::memmem;
use veritar_core::{Condition, bytes_at, to_u64, to_usize};

use super::effort::DECODER_SETUP_WORK;
use super::{Salvage, SalvageContext};
use crate::lzip::{HEADER_BYTES, PROPERTIES, dictionary_size};
use crate::salvaged::{Collector, Salvaged};

/// The bytes that are decoded in one step. Steps are short, because the decoder drops the output of a step that fails.
pub(super) const STEP_BYTES: usize = 512;

/// The work for setting up a decoder of LZMA with a dictionary of this size.
pub(super) fn lzma_setup_work(dictionary_bytes: u32) -> u64 {
    DECODER_SETUP_WORK.saturating_add(u64::from(dictionary_bytes >> 8))
}

/// The work for decoding this many bytes of LZMA, which is slow.
pub(super) fn lzma_work(input_bytes: usize) -> u64 {
    to_u64(input_bytes).saturating_mul(16)
}

pub(super) struct Lzip;

impl Salvage for Lzip {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        find_members(input).next().map(|(start, _)| start)
    }

    /// An lzip file ends with the size of its last member, which must lead back to a magic number.
    fn is_end(&self, input: &[u8]) -> bool {
        let Some(size) = input.last_chunk() else { return false };
        let member_bytes = to_usize(u64::from_le_bytes(*size));
        let Some(start) = input.len().checked_sub(member_bytes) else { return false };
        bytes_at(input, start) == Some(*b"LZIP")
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut content = Collector::new(input);
        let mut end = 0;
        for (start, dictionary) in find_members(&input.bytes) {
            // A magic number inside an intact member is only data.
            if start < end {
                continue;
            }
            if !context.effort.may_attempt(lzma_setup_work(dictionary)) {
                break;
            }
            content.begin_frame(input, start);
            if let Some(member_end) = decode_member(input, start, dictionary, context, &mut content)? {
                end = member_end;
                content.account_up_to(end);
            }
        }
        content.finish_layer(input)
    }
}

/// Finds the member headers of versions 0 and 1, and returns the offset and the dictionary size of each.
fn find_members(input: &[u8]) -> impl Iterator<Item = (usize, u32)> {
    memmem::find_iter(input, b"LZIP").filter_map(|start| match bytes_at(input, start)? {
        [_, _, _, _, 0 | 1, size] => Some((start, dictionary_size(size)?)),
        _ => None,
    })
}

/// Decodes the member at `member_start` of `input`, and returns its end if it is intact.
fn decode_member(
    input: &Salvaged,
    member_start: usize,
    dictionary: u32,
    context: &SalvageContext<'_>,
    content: &mut Collector,
) -> io::Result<Option<usize>> {
    if u64::from(dictionary) > context.limits.decoder_memory {
        return Ok(None);
    }
    let Ok(mut decoder) = LzmaStream::new_with_props(u64::MAX, PROPERTIES, dictionary, None) else { return Ok(None) };

    let start = content.bytes();
    let mut crc = Crc::new();
    let mut output = [0; STEP_BYTES];
    let input_offset =
        |decoder: &LzmaStream| to_usize(decoder.total_in()).saturating_add(member_start).saturating_add(HEADER_BYTES);
    let is_complete = loop {
        let read_before = decoder.total_in();
        let written_before = decoder.total_out();
        let step_start = input_offset(&decoder);
        let rest = input.bytes.get(step_start..).unwrap_or_default();
        let action = if rest.is_empty() { Action::Finish } else { Action::Run };
        let status = decoder.process(rest.get(..STEP_BYTES).unwrap_or(rest), &mut output, action);
        let written = output.get(..to_usize(decoder.total_out().saturating_sub(written_before))).unwrap_or_default();
        crc.update(written);
        content.add(written, input.decoded_condition(step_start..input_offset(&decoder)))?;

        let has_progress = decoder.total_in() != read_before || decoder.total_out() != written_before;
        match status.map(|result| result.status) {
            Ok(Status::StreamEnd) => break true,
            Ok(Status::Ok) if has_progress => {}
            _ => break false,
        }
    };

    let trailer = input_offset(&decoder).saturating_sub(decoder.unused_input().len());
    if !is_complete || bytes_at(&input.bytes, trailer) != Some(crc.sum().to_le_bytes()) {
        context.effort.charge(lzma_work(trailer.saturating_sub(member_start)));
        return Ok(None);
    }

    content.mark_since(start, Condition::Proved);
    // The trailer of version 0 lacks the eight bytes of the member size.
    let trailer_bytes = if input.bytes.get(member_start.saturating_add(4)) == Some(&0) { 12 } else { 20 };
    Ok(Some(trailer.saturating_add(trailer_bytes)))
}
