//! Reads a rollback journal, `DATABASE-journal`, which holds the original pages of an unfinished transaction.
//!
//! A journal consists of segments. Each has a header that is padded to a full sector, followed by records with a page
//! number, the page's content and a checksum.

use std::collections::BTreeMap;

use veritar_core::{bytes_at, to_u64, to_usize};

use super::log::{DatabaseLog, LogKind, LogTooLarge};

pub(super) const MAGIC: &[u8] = b"\xd9\xd5\x05\xf9\x20\xa1\x63\xd7";
/// A segment with this page count extends to the end of the file.
const UNKNOWN_COUNT: u32 = u32::MAX;
/// The checksum of a page only samples bytes at this distance.
const CHECKSUM_STEP: usize = 200;

/// Buffers a journal until it is complete.
pub(super) struct JournalReader {
    max_bytes: u64,
    content: Result<Vec<u8>, LogTooLarge>,
}

impl JournalReader {
    pub(super) fn new(max_bytes: u64) -> Self {
        Self { max_bytes, content: Ok(Vec::new()) }
    }

    pub(super) fn feed(&mut self, bytes: &[u8]) {
        let Ok(content) = &mut self.content else { return };
        let missing_magic = MAGIC.len().saturating_sub(content.len()).min(bytes.len());
        let (start, rest) = bytes.split_at_checked(missing_magic).unwrap_or_default();
        content.extend_from_slice(start);

        // With `journal_mode = PERSIST`, SQLite ends a transaction by erasing the header and leaves the rest of the
        // file. That rest is irrelevant and can be large, so it is not buffered.
        if !content.starts_with(MAGIC) {
            return;
        }
        if to_u64(content.len().saturating_add(rest.len())) > self.max_bytes {
            self.content = Err(LogTooLarge);
        } else {
            content.extend_from_slice(rest);
        }
    }

    /// Returns `None` for a journal that SQLite ignores, because its transaction has ended.
    pub(super) fn finish(self) -> Result<Option<DatabaseLog>, LogTooLarge> {
        self.content.map(|content| parse(&content))
    }
}

/// The header of one segment of a journal.
struct SegmentHeader {
    /// The number of page records in the segment, or [`UNKNOWN_COUNT`].
    records: u32,
    /// The initial value of each page's checksum.
    nonce: u32,
    /// The number of pages that the database had before the transaction.
    page_count: u32,
    sector_bytes: usize,
    page_bytes: usize,
}

impl SegmentHeader {
    /// Returns `None` if `bytes` does not start with a valid header.
    fn parse(bytes: &[u8]) -> Option<Self> {
        let fields = bytes.strip_prefix(MAGIC)?;
        let number = |at: usize| bytes_at(fields, at).map(u32::from_be_bytes);
        let header = Self {
            records: number(0)?,
            nonce: number(4)?,
            page_count: number(8)?,
            sector_bytes: to_usize(number(12)?),
            page_bytes: to_usize(number(16)?),
        };
        let is_valid = (512..=65_536).contains(&header.page_bytes) && (32..=65_536).contains(&header.sector_bytes);
        is_valid.then_some(header)
    }
}

/// Reads a journal as `pager_playback` does in SQLite's `src/pager.c`.
fn parse(bytes: &[u8]) -> Option<DatabaseLog> {
    let number = |at: usize| bytes_at(bytes, at).map(u32::from_be_bytes);
    let mut journal = None;
    let mut at = 0_usize;
    while let Some(header) = bytes.get(at..).and_then(SegmentHeader::parse) {
        let SegmentHeader { records, nonce, page_count, sector_bytes, page_bytes } = header;
        let log = journal.get_or_insert_with(|| DatabaseLog {
            kind: LogKind::Journal,
            pages: BTreeMap::new(),
            page_bytes,
            page_count,
        });
        at = at.saturating_add(sector_bytes);

        // The first truncated or invalid record ends the journal.
        let mut left = records;
        while left > 0 {
            let start = at.saturating_add(4);
            let end = start.saturating_add(log.page_bytes);
            let (Some(page_number), Some(content), Some(checksum)) = (number(at), bytes.get(start..end), number(end))
            else {
                return journal;
            };
            if page_number == 0 || checksum != page_checksum(content, nonce) {
                return journal;
            }
            // If a page occurs twice, the first copy is the original.
            log.pages.entry(page_number).or_insert_with(|| content.to_vec());
            at = end.saturating_add(4);
            if records != UNKNOWN_COUNT {
                left = left.saturating_sub(1);
            }
        }
        at = at.checked_next_multiple_of(sector_bytes)?;
    }
    journal
}

/// Adds every 200th byte of the page to `nonce`, going backwards from the end.
fn page_checksum(page: &[u8], nonce: u32) -> u32 {
    let highest_offset = page.len().saturating_sub(CHECKSUM_STEP);
    let bytes = page.iter().take(highest_offset.saturating_add(1)).rev().step_by(CHECKSUM_STEP);
    // SQLite stops before it reaches offset 0.
    let count = highest_offset.div_ceil(CHECKSUM_STEP);
    bytes.take(count).fold(nonce, |sum, byte| sum.wrapping_add(u32::from(*byte)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_beyond_the_limit_is_not_buffered() {
        let mut reader = JournalReader::new(20);
        reader.feed(MAGIC);
        reader.feed(&[0; 20]);
        assert!(reader.finish().is_err());
    }
}
