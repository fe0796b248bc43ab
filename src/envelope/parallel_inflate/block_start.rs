//! Chooses the places in a section of deflate data from which a worker tries to decode.

use veritar_core::{bytes_at, to_u64, to_usize};

use crate::deflate_blocks::{STORED_START_BIT, dynamic_block_starts, stored_block_length};

/// A stored block is not longer, so that data without a header of one in this range begins in another kind of block.
const STORED_SEARCH_BYTES: usize = (64 << 10) + 8;

/// The usual compressors begin a block more often.
const DYNAMIC_SEARCH_BYTES: usize = 256 << 10;

/// The start of a block. zlib-rs only tells how many bytes it has read, but in both cases that leaves one possible bit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BlockStart {
    /// It follows a stored block, which ends at this offset.
    AfterStored(u64),
    /// It has codes of its own, and the block before it ends in the byte before this offset.
    Dynamic(u64),
}

/// Possible starts with their bit in `section`, which is at `offset` in the input.
///
/// Stored blocks come first: they often hold compressed files, whose blocks look just as real.
pub(super) fn candidates(section: &[u8], offset: u64) -> impl Iterator<Item = (BlockStart, usize)> {
    let absolute = move |index: usize| offset.saturating_add(to_u64(index));
    let stored = section.array_windows().take(STORED_SEARCH_BYTES).enumerate().filter_map(move |(index, header)| {
        let length = stored_block_length(*header)?;
        let [kind, ..] = *header;
        let is_last = kind >> STORED_START_BIT != 0;
        let end = index.saturating_add(header.len()).saturating_add(length.into());
        (!is_last).then(|| (BlockStart::AfterStored(absolute(end)), end.saturating_mul(8)))
    });
    let dynamic = (1..section.len().min(DYNAMIC_SEARCH_BYTES)).filter_map(move |index| {
        let read_bits = dynamic_header(u128::from_le_bytes(bytes_at(section, index.saturating_sub(1))?))?;
        Some((
            BlockStart::Dynamic(absolute(index)),
            index.saturating_sub(1).saturating_mul(8).saturating_add(read_bits),
        ))
    });
    stored.chain(dynamic)
}

/// After how many of `bits`, 1 to 8, a block with codes of its own can begin. `None` unless there is exactly one such place.
#[inline]
fn dynamic_header(bits: u128) -> Option<usize> {
    let starts = dynamic_block_starts(bits, 0x1FE);
    starts.is_power_of_two().then(|| to_usize(starts.trailing_zeros()))
}
