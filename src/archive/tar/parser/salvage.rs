//! What only a look at the whole rest of a damaged tar shows: zeros that are no end, and members that are shorter than their header says.

use veritar_core::{to_u64, to_usize};

use super::{AnomalyKind, BLOCK_BYTES, Parser, RawHeader, State};
use crate::tar::header::find_header;

impl Parser {
    /// The same as [`Self::salvaging`], if [`Self::step`] always gets all the rest of the input.
    pub(crate) fn salvaging_whole_input(self) -> Self {
        Self { has_whole_input: true, ..self.salvaging() }
    }

    /// Ends the member whose header starts `input` early if the next header lies inside it, because bytes are lost.
    pub(super) fn end_at_early_header(&mut self, input: &[u8]) {
        if self.byte_counts.members == 1 {
            self.first_name = RawHeader::first(input).map(RawHeader::name).unwrap_or_default().to_vec();
        }
        let State::AwaitingPayload { remaining } = self.state else { return };
        let payload = input.get(BLOCK_BYTES..).unwrap_or_default();
        let size = to_usize(remaining);
        let next = early_header(payload, size).or_else(|| restart(payload, size, &self.first_name));
        let Some(next) = next.filter(|_| !self.is_sparse) else { return };
        let (present, padding) = (remaining.min(to_u64(next)), to_u64(next).saturating_sub(remaining));
        self.report(self.offset.saturating_add(to_u64(next)), AnomalyKind::ShortMember { size: remaining, present });
        self.state = State::AwaitingPayload { remaining: present };
        // The padding is computed from it.
        self.payload_bytes = to_u64(BLOCK_BYTES).saturating_sub(padding);
        (self.is_damaged, self.is_member_damaged, self.has_salvaged, self.alternate) = (true, true, true, None);
    }
}

/// Whether the zeros at the start of `input` have replaced a header: members follow, but not as those of a second archive do.
pub(super) fn is_zeroed_header(input: &[u8]) -> bool {
    let Some(data) = input.iter().position(|byte| *byte != 0) else { return false };
    let rest = input.get(data..).unwrap_or_default();
    !(data.is_multiple_of(BLOCK_BYTES) && RawHeader::is_header(rest)) && find_header(rest, 0).is_some()
}

/// Where the next header is, if it comes before the end of a payload of `size`.
fn early_header(payload: &[u8], size: usize) -> Option<usize> {
    let expected = size.checked_next_multiple_of(BLOCK_BYTES)?;
    let is_in_place = payload.get(expected..).is_some_and(|rest| {
        RawHeader::is_header(rest) || rest.len().is_multiple_of(BLOCK_BYTES) && rest.iter().all(|byte| *byte == 0)
    });
    // The headers of a tar in the tar are content.
    if is_in_place || RawHeader::is_header(payload) {
        return None;
    }
    let searched = payload.get(..expected.saturating_add(BLOCK_BYTES - 1)).unwrap_or(payload);
    let mut from = 0;
    loop {
        let first = next_header(searched, from)?;
        // The members of the archive itself go on past the place where the next one was expected.
        let mut last = first;
        loop {
            let header = RawHeader::first(payload.get(last..)?)?;
            let size = header.size().ok().and_then(|size| size.unsigned()).unwrap_or(0);
            let bytes = to_usize(size).checked_next_multiple_of(BLOCK_BYTES).unwrap_or(usize::MAX);
            let next = last.saturating_add(BLOCK_BYTES).saturating_add(bytes);
            let rest = payload.get(next..).unwrap_or_default();
            let is_header = RawHeader::is_header(rest);
            if is_header && next >= expected || rest.iter().all(|byte| *byte == 0) {
                return Some(first);
            }
            if !is_header {
                break;
            }
            last = next;
        }
        from = last.saturating_add(BLOCK_BYTES);
    }
}

/// Where a second run of a backup begins in a payload of `size`, after the first run was killed there. The end of the
/// payload can then meet a header of the second run by chance, so that the member looks complete. But the members of
/// the second run lead up to that header without an end-of-archive marker.
///
/// A part of a tar that `split` has cut can look the same. It consists of whole blocks, so in a payload of such a size,
/// the second run must start with the `first_name` again.
fn restart(payload: &[u8], size: usize, first_name: &[u8]) -> Option<usize> {
    let expected = size.checked_next_multiple_of(BLOCK_BYTES)?;
    let is_restart = |block: &[u8]| {
        let has_fitting_name = |header: RawHeader<'_>| size != expected || header.name() == first_name;
        let has_magic = block.get(257..262) == Some(b"ustar");
        has_magic && RawHeader::first(block).is_some_and(|header| has_fitting_name(header) && header.is_valid())
    };
    let start = payload.get(..expected)?.chunks(BLOCK_BYTES).position(is_restart)?.checked_mul(BLOCK_BYTES)?;

    let mut next = start;
    while next < expected {
        let header = RawHeader::first(payload.get(next..)?).filter(|header| header.is_valid())?;
        let bytes = to_usize(header.size().ok()?.unsigned()?).checked_next_multiple_of(BLOCK_BYTES)?;
        next = next.checked_add(BLOCK_BYTES)?.checked_add(bytes)?;
    }
    (next == expected).then_some(start)
}

fn next_header(input: &[u8], from: usize) -> Option<usize> {
    Some(from.saturating_add(find_header(input.get(from..)?, to_u64(from))?))
}
