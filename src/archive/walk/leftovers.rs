//! Recognises what old tar programs left in their last record.
//!
//! They never cleared their buffer, so the rest of the record after the end-of-archive marker repeats the record that
//! was in the buffer before. That need not be the previous one, because BSD writes whole records of a large file past
//! the buffer. The size of a record is not stored, and ranges from 2 to 512 blocks.

use veritar_core::{to_u64, to_usize};
use veritar_io::leading_zeros;

use crate::tar::{BLOCK_BYTES, RawHeader};

/// The largest record, and the furthest distance at which its earlier content is looked for.
pub(super) const MAX_RECORD_BYTES: usize = 256 << 10;

/// [`RecentBytes::leftovers`] needs this many bytes after the marker.
pub(super) const LOOKAHEAD_BYTES: usize = MAX_RECORD_BYTES + 2 * BLOCK_BYTES;

/// A file can hold any number of archives, so only this many searches may be in vain.
const MAX_FAILED_SEARCHES: u32 = 8;

/// The last bytes of a tar. Keeping them costs a copy, so the walk only does so for an old program's archive.
#[derive(Default)]
pub(super) struct RecentBytes {
    bytes: Vec<u8>,
    failed_searches: u32,
}

impl RecentBytes {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        if self.bytes.len() > 4 * MAX_RECORD_BYTES {
            self.bytes.drain(..self.bytes.len() - MAX_RECORD_BYTES);
        }
        self.bytes.extend_from_slice(last_record(bytes));
    }

    /// Returns the length of the leftovers at the start of `trailer`, which follows the marker at `offset` in its
    /// archive.
    pub(super) fn leftovers(&mut self, offset: u64, trailer: &[u8]) -> Option<usize> {
        let trailer = trailer.get(..LOOKAHEAD_BYTES).unwrap_or(trailer);
        let zeros = leading_zeros(trailer);
        if zeros == trailer.len() || self.failed_searches >= MAX_FAILED_SEARCHES {
            return None;
        }

        // Some programs write a third block of zeros.
        let start = if zeros >= BLOCK_BYTES { BLOCK_BYTES } else { 0 };
        let earlier = [last_record(&self.bytes), trailer.get(..start)?].concat();
        let with_record_size = |record_bytes: usize| {
            let written = to_usize((offset + to_u64(start)) % to_u64(record_bytes));
            let end = start + record_bytes - written;
            let (unwritten, rest) = (trailer.get(start..end)?, trailer.get(end..)?);
            let ends_archive = rest.iter().take(BLOCK_BYTES).all(|byte| *byte == 0) || RawHeader::is_header(rest);
            if written == 0 || end <= zeros || !ends_archive {
                return None;
            }
            earlier.rchunks_exact(record_bytes).any(|record| record.starts_with(unwritten)).then_some(end)
        };
        let longest = (2 * BLOCK_BYTES..=MAX_RECORD_BYTES).step_by(BLOCK_BYTES).filter_map(with_record_size).max();
        self.failed_searches += u32::from(longest.is_none());
        longest
    }
}

fn last_record(bytes: &[u8]) -> &[u8] {
    bytes.get(bytes.len().saturating_sub(MAX_RECORD_BYTES)..).unwrap_or_default()
}
