//! Chooses the places in a section of deflate data from which a worker tries to decode.

use veritar_core::{bytes_at, to_u64, to_usize};

use crate::deflate_blocks::{STORED_START_BIT, dynamic_block_starts, stored_block_length};

/// A stored (uncompressed) block is at most this long. If this range has no stored header, the section begins in
/// another kind of block.
const STORED_SEARCH_BYTES: usize = (64 << 10) + 8;

/// The range that is searched for a dynamic block. The usual compressors write shorter blocks than this.
const DYNAMIC_SEARCH_BYTES: usize = 256 << 10;

/// Identifies the start of a block by a byte offset, because zlib-rs only tells how many bytes it has read. That is
/// unambiguous: a stored block ends at a byte boundary, and a dynamic block is only a candidate if it can begin at
/// exactly one bit of the byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BlockStart {
    /// The block follows a stored block that ends at this offset.
    AfterStored(u64),
    /// The block is dynamic (it defines its own Huffman codes), and the previous block ends in the byte before this
    /// offset.
    Dynamic(u64),
}

/// Lists the possible block starts in `section`, each with its bit position there. `offset` is the position of the
/// section in the input.
///
/// Stored blocks come first, because they often hold compressed files, whose blocks could be mistaken for those of the
/// stream.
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

/// Returns the bit position from 1 to 8 at which a dynamic block can begin in `bits`, or `None` unless there is exactly
/// one.
#[inline]
fn dynamic_header(bits: u128) -> Option<usize> {
    let starts = dynamic_block_starts(bits, 0x1FE);
    starts.is_power_of_two().then(|| to_usize(starts.trailing_zeros()))
}
