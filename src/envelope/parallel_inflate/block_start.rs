//! Searches deflate data for places where a block may begin (RFC 1951, section 3.2).

use veritar_core::{bytes_at, le_u16, to_u64, to_usize};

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
        let [kind, low, high, not_low, not_high] = *header;
        let is_header = low == !not_low && high == !not_high && kind >> 5 == 0;
        let end = || index.saturating_add(header.len()).saturating_add(le_u16(header, 1).into());
        is_header.then(|| (BlockStart::AfterStored(absolute(end())), end().saturating_mul(8)))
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
    // For all places at once: the type is 2, and the numbers of literal and distance codes are not 30 or 31.
    let low = u64::try_from(bits & u128::from(u64::MAX)).ok()?;
    let four_ones = low & low >> 1 & low >> 2 & low >> 3;
    let mut places = !low >> 1 & low >> 2 & !four_ones >> 4 & !four_ones >> 9 & 0x1FE;
    let mut found = None;
    while places != 0 {
        let place = places.trailing_zeros();
        places ^= 1 << place;
        if has_complete_code(bits >> place) && found.replace(place).is_some() {
            return None;
        }
    }
    usize::try_from(found?).ok()
}

/// Whether the code for code lengths in this header uses all sequences of bits, as zlib demands.
#[inline]
fn has_complete_code(header: u128) -> bool {
    /// For four lengths of 3 bits: how many of the 128 sequences of 7 bits they use.
    #[expect(clippy::indexing_slicing, reason = "evaluated by the compiler")]
    static USED: [u16; 4096] = {
        let (mut used, mut lengths) = ([0; 4096], 1);
        while lengths < used.len() {
            used[lengths] = used[lengths >> 3] + if lengths & 7 == 0 { 0 } else { 128 >> (lengths & 7) };
            lengths += 1;
        }
        used
    };
    let count = (header >> 13 & 15).wrapping_add(4);
    let lengths = u64::try_from(header >> 17 & u128::from(!(u64::MAX << count.wrapping_mul(3)))).unwrap_or_default();
    let used = |shift: &u32| USED.get(to_usize(lengths >> shift & 0xFFF)).copied();
    [0, 12, 24, 36, 48].iter().filter_map(used).sum::<u16>() == 128
}
