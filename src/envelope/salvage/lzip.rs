//! lzip: each member is decoded alone and has a CRC-32 of its own, so that damage costs the rest of one member.

use std::io;

use flate2::Crc;
use lzma_rust2::{Action, LzmaStream, Status};
use memchr::memmem;
use veritar_core::{Condition, bytes_at, to_u64, to_usize};

use super::effort::ATTEMPT;
use super::{Salvage, SalvageContext};
use crate::lzip::{HEADER_BYTES, PROPERTIES, dictionary_size};
use crate::salvaged::{Collector, Salvaged};

/// The decoder drops the output of a step that meets damage, so steps are short.
pub(super) const STEP_BYTES: usize = 512;

/// The work for setting up a decoder of LZMA with a dictionary of this size.
pub(super) fn lzma_setup_work(dictionary_bytes: u32) -> u64 {
    ATTEMPT.saturating_add(u64::from(dictionary_bytes >> 8))
}

/// The work for decoding this many bytes of LZMA, which is slow.
pub(super) fn lzma_work(input_bytes: usize) -> u64 {
    to_u64(input_bytes).saturating_mul(16)
}

pub(super) struct Lzip;

impl Salvage for Lzip {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        members(input).next().map(|(start, _)| start)
    }

    /// The last bytes are the size of the last member.
    fn is_end(&self, input: &[u8]) -> bool {
        let start = input.last_chunk().and_then(|size| input.len().checked_sub(to_usize(u64::from_le_bytes(*size))));
        start.and_then(|start| bytes_at(input, start)) == Some(*b"LZIP")
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut content = Collector::new(input);
        let mut end = 0;
        for (start, dictionary) in members(&input.bytes) {
            // A magic inside an intact member starts no other one.
            if start < end {
                continue;
            }
            if !context.effort.may_attempt(lzma_setup_work(dictionary)) {
                break;
            }
            content.begin_frame(input, start);
            if let Some(member_end) = decode(input, start, dictionary, context, &mut content)? {
                end = member_end;
                content.account_up_to(end);
            }
        }
        content.finish_layer(input)
    }
}

/// Where members begin, and the sizes of their dictionaries.
fn members(input: &[u8]) -> impl Iterator<Item = (usize, u32)> {
    memmem::find_iter(input, b"LZIP").filter_map(|start| match bytes_at(input, start)? {
        [_, _, _, _, 0 | 1, size] => Some((start, dictionary_size(size)?)),
        _ => None,
    })
}

/// Decodes the member at `member_start` of `input`, and returns its end if it is intact.
fn decode(
    input: &Salvaged,
    member_start: usize,
    dictionary: u32,
    context: &SalvageContext<'_>,
    content: &mut Collector,
) -> io::Result<Option<usize>> {
    let is_allowed = u64::from(dictionary) <= context.limits.decoder_memory;
    let decoder = is_allowed.then(|| LzmaStream::new_with_props(u64::MAX, PROPERTIES, dictionary, None).ok());
    let Some(mut decoder) = decoder.flatten() else { return Ok(None) };
    let (start, mut crc, mut output) = (content.bytes(), Crc::new(), [0; STEP_BYTES]);
    let read =
        |decoder: &LzmaStream| to_usize(decoder.total_in()).saturating_add(member_start).saturating_add(HEADER_BYTES);
    let is_complete = loop {
        let before = (decoder.total_in(), decoder.total_out());
        let step_start = read(&decoder);
        let rest = input.bytes.get(step_start..).unwrap_or_default();
        let action = if rest.is_empty() { Action::Finish } else { Action::Run };
        let status = decoder.process(rest.get(..STEP_BYTES).unwrap_or(rest), &mut output, action);
        let written = output.get(..to_usize(decoder.total_out().saturating_sub(before.1))).unwrap_or_default();
        crc.update(written);
        content.add(written, input.decoded_condition(step_start..read(&decoder)))?;
        match status.map(|result| result.status) {
            Ok(Status::StreamEnd) => break true,
            Ok(Status::Ok) if before != (decoder.total_in(), decoder.total_out()) => {}
            _ => break false,
        }
    };
    let trailer = read(&decoder).saturating_sub(decoder.unused_input().len());
    if !is_complete || bytes_at(&input.bytes, trailer) != Some(crc.sum().to_le_bytes()) {
        context.effort.charge(lzma_work(trailer.saturating_sub(member_start)));
        return Ok(None);
    }

    content.mark_since(start, Condition::Proved);
    // Version 0 has no member size.
    let trailer_bytes = if input.bytes.get(member_start.saturating_add(4)) == Some(&0) { 12 } else { 20 };
    Ok(Some(trailer.saturating_add(trailer_bytes)))
}
