//! Salvages a damaged tar by looking ahead in the whole rest of the input.
//!
//! This detects two kinds of damage that a streaming parser cannot see: zeros that have replaced a header and look like
//! the end of the archive, and members that are shorter than their header says.

use veritar_core::{to_u64, to_usize};

use super::{AnomalyKind, BLOCK_BYTES, Parser, RawHeader, State};
use crate::tar::header::{find_header, has_ustar_magic};

impl Parser {
    /// Like [`Self::salvaging`], but also looks ahead. [`Self::step`] must always receive the whole rest of the input.
    pub(crate) fn salvaging_whole_input(self) -> Self {
        Self { has_whole_input: true, ..self.salvaging() }
    }

    /// Remembers the name in `header` if it belongs to the first member. [`find_restart`] needs that name.
    pub(super) fn remember_first_name(&mut self, header: RawHeader<'_>) {
        if self.byte_counts.members == 1 {
            self.first_name = header.name().to_vec();
        }
    }

    /// Shortens the current member if the next header comes too early, which means that bytes are lost. `input` starts
    /// at the member's header.
    pub(super) fn end_at_early_header(&mut self, input: &[u8]) {
        let State::AwaitingPayload { remaining: size } = self.state else { return };
        // A sparse member is not shortened, because its map would no longer match its payload.
        if self.is_sparse {
            return;
        }

        let payload = input.get(BLOCK_BYTES..).unwrap_or_default();
        let early_header = find_early_header(payload, to_usize(size))
            .or_else(|| find_restart(payload, to_usize(size), &self.first_name));
        let Some(bytes_to_header) = early_header.map(to_u64) else { return };

        // The header usually lies inside the stated payload, and no padding precedes it. If only a few bytes are lost,
        // it may lie inside the padding instead.
        let present = size.min(bytes_to_header);
        let padding = bytes_to_header.saturating_sub(size);
        self.report(self.offset.saturating_add(bytes_to_header), AnomalyKind::ShortMember { size, present });
        self.state = State::AwaitingPayload { remaining: present };

        // The parser computes the padding from `payload_bytes`, so that field gets a made-up size with the right
        // padding. For example, a size of 500 makes the parser skip 12 bytes, and a size of 512 makes it skip none.
        self.payload_bytes = to_u64(BLOCK_BYTES).saturating_sub(padding);
        self.is_damaged = true;
        self.is_member_damaged = true;
        self.has_salvaged = true;
        self.alternate = None;
    }
}

/// Whether the zeros at the start of `input` have replaced a header. That is assumed if more members follow.
///
/// The exception is a header directly after whole blocks of zeros, which is the start of a second archive.
pub(super) fn is_zeroed_header(input: &[u8]) -> bool {
    let Some(zeros) = input.iter().position(|byte| *byte != 0) else { return false };
    let rest = input.get(zeros..).unwrap_or_default();
    let is_second_archive = zeros.is_multiple_of(BLOCK_BYTES) && RawHeader::is_header(rest);
    !is_second_archive && find_header(rest, 0).is_some()
}

/// Returns the index of the next member's header, if it comes before the end of a payload of `size`. `payload` extends
/// to the end of the input.
fn find_early_header(payload: &[u8], size: usize) -> Option<usize> {
    let expected = size.checked_next_multiple_of(BLOCK_BYTES)?;
    let is_next_header_in_place = match payload.get(expected..) {
        Some(rest) => RawHeader::is_header(rest) || is_end_of_archive(rest),
        None => false,
    };
    // A payload that starts with a header is an inner tar, whose headers are only content.
    if is_next_header_in_place || RawHeader::is_header(payload) {
        return None;
    }

    let searched = payload.get(..expected.saturating_add(BLOCK_BYTES - 1)).unwrap_or(payload);
    let mut from = 0;
    loop {
        let first = next_header(searched, from)?;
        match follow_headers(payload, first, expected)? {
            HeaderChain::OuterArchive => return Some(first),
            HeaderChain::Content { last_header } => from = last_header.saturating_add(BLOCK_BYTES),
        }
    }
}

/// Whether the rest of the input consists of whole blocks of zeros.
fn is_end_of_archive(rest: &[u8]) -> bool {
    rest.len().is_multiple_of(BLOCK_BYTES) && rest.iter().all(|byte| *byte == 0)
}

/// The origin of consecutive headers that were found inside a payload.
enum HeaderChain {
    /// The headers continue past the stated end of the payload, or up to the end of the input.
    OuterArchive,
    /// The headers stop early, so they are only content of the member.
    Content { last_header: usize },
}

/// Follows the headers in `payload` from the index `first`. The stated end of the payload is at `expected`.
fn follow_headers(payload: &[u8], first: usize, expected: usize) -> Option<HeaderChain> {
    let mut current = first;
    loop {
        let header = RawHeader::first(payload.get(current..)?)?;
        let size = header.size().ok().and_then(|size| size.unsigned()).unwrap_or(0);
        let padded_size = to_usize(size).checked_next_multiple_of(BLOCK_BYTES).unwrap_or(usize::MAX);
        let next = current.saturating_add(BLOCK_BYTES).saturating_add(padded_size);

        let rest = payload.get(next..).unwrap_or_default();
        let is_header = RawHeader::is_header(rest);
        if (is_header && next >= expected) || rest.iter().all(|byte| *byte == 0) {
            return Some(HeaderChain::OuterArchive);
        }
        if !is_header {
            return Some(HeaderChain::Content { last_header: current });
        }
        current = next;
    }
}

/// Returns the index at which a second run of a backup begins, if the first run was killed inside this payload of
/// `size`.
///
/// This happens if both runs append to the same file, as with `tar -c … >> backup.tar`. The second run then takes the
/// place of the rest of the payload. If one of its headers happens to lie at the stated end of that payload, the member
/// looks complete. The second run is recognised by a chain of members that leads exactly to that header, without an
/// end-of-archive marker.
///
/// A member can look the same if its content is the first part of a tar that was cut by `split`. Such a part consists
/// of whole blocks. So if `size` is a multiple of the block size, one more condition applies: the second run must start
/// with `first_name`, the name of the first member of the first run.
fn find_restart(payload: &[u8], size: usize, first_name: &[u8]) -> Option<usize> {
    let expected = size.checked_next_multiple_of(BLOCK_BYTES)?;
    let required_name = size.is_multiple_of(BLOCK_BYTES).then_some(first_name);
    let mut blocks = payload.get(..expected)?.chunks(BLOCK_BYTES);
    let start_block = blocks.position(|block| may_start_run(block, required_name))?;
    let start = start_block.checked_mul(BLOCK_BYTES)?;

    let mut next = start;
    while next < expected {
        let header = RawHeader::first(payload.get(next..)?).filter(|header| header.is_valid())?;
        let bytes = to_usize(header.size().ok()?.unsigned()?).checked_next_multiple_of(BLOCK_BYTES)?;
        next = next.checked_add(BLOCK_BYTES)?.checked_add(bytes)?;
    }
    (next == expected).then_some(start)
}

/// Whether `block` is a valid header with a magic. If a name is required, the header must also have that name.
fn may_start_run(block: &[u8], required_name: Option<&[u8]>) -> bool {
    let Some(header) = RawHeader::first(block) else { return false };
    has_ustar_magic(block) && required_name.is_none_or(|name| header.name() == name) && header.is_valid()
}

fn next_header(input: &[u8], from: usize) -> Option<usize> {
    Some(from.saturating_add(find_header(input.get(from..)?, to_u64(from))?))
}
