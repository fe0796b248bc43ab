//! Feeds hash functions in small pieces that are "warm", which means already in the processor's cache.
//!
//! The hardware prefetcher stops at the end of each 4 KiB page, so a hash function stalls at the start of the next one.
//! Prefetching that page in software makes SHA-256 of a mapped file 1.5 times as fast (`cargo bench --bench whole`).

use super::guarded_map::prefetch;

/// The number of bytes that are hashed, and prefetched, at a time.
pub(crate) const WARM_PIECE_BYTES: usize = 4 << 10;

/// The distance between the end of the current piece and the prefetched bytes. It is long enough for them to arrive in
/// time, and short enough for them to stay in the cache.
const LEAD_BYTES: usize = 2 << 10;

/// Prefetches a piece near the start of `rest`, which holds all bytes after the current piece.
pub(crate) fn prefetch_next_piece(rest: &[u8]) {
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
