//! Feeds hash functions with bytes that are already in the cache of the processor.
//!
//! The processor fetches memory ahead, but not across the end of a page of 4 KiB, so a hash waits at the start of each. Asking
//! for the next page while one is hashed makes SHA-256 of a mapped file half as fast again (`cargo bench --bench whole`).

use super::guarded_map::prefetch;

/// Bytes passed on at once, and asked for at once.
pub const WARM_PIECE_BYTES: usize = 4 << 10;

/// How far ahead of a piece the bytes are asked for: early enough to arrive in time, and late enough to be still in the cache.
const LEAD_BYTES: usize = 2 << 10;

/// Asks for the bytes that are needed after the next ones, of which `rest` are all.
pub fn prefetch_next_piece(rest: &[u8]) {
    prefetch::<WARM_PIECE_BYTES>(rest.get(LEAD_BYTES..).unwrap_or_default());
}

/// Calls `update` with all `bytes`, in order and in pieces.
pub fn for_each_warm_piece(bytes: &[u8], mut update: impl FnMut(&[u8])) {
    let mut rest = bytes;
    while !rest.is_empty() {
        let (piece, next) = rest.split_at(rest.len().min(WARM_PIECE_BYTES));
        prefetch_next_piece(next);
        update(piece);
        rest = next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_all_bytes_in_order() {
        let bytes: Vec<u8> = (0..40_000_u32).map(|index| (index % 251) as u8).collect();
        for length in [0, 1, 63, 4095, 4096, 4097, 6144, 8192, 8193, 40_000] {
            let mut seen = Vec::new();
            for_each_warm_piece(&bytes[..length], |piece| seen.extend_from_slice(piece));
            assert_eq!(seen, bytes[..length], "{length}");
        }
    }
}
