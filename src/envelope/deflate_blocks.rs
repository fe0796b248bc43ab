//! Finds the places in deflate data where a block may begin (RFC 1951, section 3.2).
//!
//! These tests are quick, and other bits can pass them. Parallel inflation confirms a place by decoding from it, and
//! salvage confirms it by reading the whole header.

use veritar_core::to_usize;

/// Returns the length of a stored (uncompressed) block if `header` can be the header of one: a byte with the block
/// type, the length, and the one's complement of the length.
///
/// The type is followed by zero bits up to the end of its byte. The type is also zero, so the bit at which the block
/// begins is unknown. The block is assumed to begin at the last possible bit, [`STORED_START_BIT`].
#[inline]
pub(crate) fn stored_block_length(header: [u8; 5]) -> Option<u16> {
    let [kind, low, high, not_low, not_high] = header;
    let is_header = low == !not_low && high == !not_high && kind >> 6 == 0;
    is_header.then_some(u16::from_le_bytes([low, high]))
}

/// The bit in the first byte of a stored block's header that says whether it is the last block.
pub(crate) const STORED_START_BIT: u32 = 5;

/// Finds the bit positions in `bits` where a dynamic block, which defines its own Huffman codes, can begin. `wanted`
/// has a bit set for each of the first 16 positions that should be tested, and the result has one for each that passed.
#[inline]
pub(crate) fn dynamic_block_starts(bits: u128, wanted: u16) -> u64 {
    // Each bit of these masks stands for one position. A position passes if its block type is 2 (dynamic), and if
    // neither of its two five-bit code counts has the invalid value 30 or 31, whose upper four bits are all ones.
    let low = u64::try_from(bits & u128::from(u64::MAX)).unwrap_or_default();
    let four_ones = low & low >> 1 & low >> 2 & low >> 3;
    let has_dynamic_type = (!low >> 1) & (low >> 2);
    let has_valid_counts = (!four_ones >> 4) & (!four_ones >> 9);
    let mut places = has_dynamic_type & has_valid_counts & u64::from(wanted);

    let mut found = 0;
    while places != 0 {
        let place = places.trailing_zeros();
        places ^= 1 << place;
        if has_complete_code(bits >> place) {
            found |= 1 << place;
        }
    }
    found
}

/// Whether the first Huffman code in a dynamic `header`, which encodes the lengths of the other codes, is complete.
/// zlib rejects a code that leaves any sequence of bits undefined.
#[inline]
fn has_complete_code(header: u128) -> bool {
    /// Maps four code lengths of three bits each to the number of 7-bit sequences that their codes cover. A complete
    /// code covers all 128.
    #[expect(clippy::indexing_slicing, reason = "evaluated by the compiler")]
    static USED: [u16; 4096] = {
        let (mut used, mut lengths) = ([0; 4096], 1);
        while lengths < used.len() {
            used[lengths] = used[lengths >> 3] + if lengths & 7 == 0 { 0 } else { 128 >> (lengths & 7) };
            lengths += 1;
        }
        used
    };
    // Bits 13 to 16 hold the number of lengths minus four, and the lengths follow from bit 17 on.
    let count = (header >> 13 & 15).wrapping_add(4);
    let lengths = u64::try_from(header >> 17 & u128::from(!(u64::MAX << count.wrapping_mul(3)))).unwrap_or_default();
    let used = |shift: &u32| USED.get(to_usize(lengths >> shift & 0xFFF)).copied();
    [0, 12, 24, 36, 48].iter().filter_map(used).sum::<u16>() == 128
}
