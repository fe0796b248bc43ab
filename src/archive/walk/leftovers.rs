//! Recognises what old tar programs left in their last record.
//!
//! They never cleared their buffer, so the rest of the record after the end-of-archive marker repeats the record that
//! was in the buffer before. That need not be the previous one, because BSD writes whole records of a large file past
//! the buffer. The size of a record is not stored, and ranges from 2 to 512 blocks.

use bytes::Bytes;
use veritar_core::{Entry, Finding, code, to_u64, to_usize};
use veritar_io::{MemorySource, leading_zeros};

use super::sink::{MemberAction, Sink};
use super::tar_walk::{WalkOptions, walk_tar};
use crate::tar::{BLOCK_BYTES, RawHeader};

/// The largest record, and the furthest distance at which its earlier content is looked for.
pub(super) const MAX_RECORD_BYTES: usize = 256 << 10;

/// [`RecentBytes::leftovers`] needs this many bytes after the marker.
pub(super) const LOOKAHEAD_BYTES: usize = MAX_RECORD_BYTES + 2 * BLOCK_BYTES;

/// After a file of this size, the record in which it began may no longer be among the last bytes.
pub(super) const LARGE_FILE_BYTES: u64 = 128 << 10;

/// A file can hold any number of archives, so only this many searches may be in vain.
const MAX_FAILED_SEARCHES: u32 = 8;

/// The last bytes of a tar. Keeping them costs a copy, so the walk only does so for an old program's archive.
#[derive(Default)]
pub(super) struct RecentBytes {
    bytes: Vec<u8>,
    /// The bytes around the start of the last large file, and the offset of their end.
    large_start: (Vec<u8>, u64),
    failed_searches: u32,
}

impl RecentBytes {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        if self.bytes.len() > 4 * MAX_RECORD_BYTES {
            self.bytes.drain(..self.bytes.len() - MAX_RECORD_BYTES);
        }
        self.bytes.extend_from_slice(last_record(bytes));
    }

    /// Keeps the record in which a large file begins, at `offset` in its archive.
    pub(super) fn begin_large_file(&mut self, offset: u64, content: &[u8]) {
        let content = content.get(..MAX_RECORD_BYTES).unwrap_or(content);
        self.large_start = ([last_record(&self.bytes), content].concat(), offset + to_u64(content.len()));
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
            let (large, large_end) = &self.large_start;
            let excess = (to_usize(large_end % to_u64(record_bytes)) + record_bytes - written) % record_bytes;
            let large = large.get(..large.len().saturating_sub(excess))?;
            let mut records = earlier.rchunks_exact(record_bytes).chain(large.rchunks_exact(record_bytes));
            records.any(|record| record.starts_with(unwritten)).then_some(end)
        };
        let longest = (2 * BLOCK_BYTES..=MAX_RECORD_BYTES).step_by(BLOCK_BYTES).filter_map(with_record_size).max();
        self.failed_searches += u32::from(longest.is_none());
        longest
    }
}

fn last_record(bytes: &[u8]) -> &[u8] {
    bytes.get(bytes.len().saturating_sub(MAX_RECORD_BYTES)..).unwrap_or_default()
}

/// Whether all members of `tar` can be read, and nothing but leftovers follows them.
pub(super) fn is_intact_with_leftovers(tar: Bytes, options: WalkOptions<'_>) -> bool {
    struct EndsWithLeftovers(bool);

    impl Sink for EndsWithLeftovers {
        fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
            MemberAction::Skip
        }

        fn finding(&mut self, finding: &Finding) {
            self.0 = finding.code == &code::TAR_LEFTOVERS;
        }
    }

    let mut sink = EndsWithLeftovers(false);
    let summary = walk_tar(&mut MemorySource::new(tar), WalkOptions { salvage: false, ..options }, &mut sink);
    sink.0 && summary.is_ok_and(|summary| summary.is_complete && summary.counts.further_archives == 0)
}
