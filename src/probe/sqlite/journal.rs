//! Reads a rollback journal, `DATABASE-journal`, which has the original pages of an unfinished transaction.

use std::collections::BTreeMap;

use veritar_core::{bytes_at, to_u64, to_usize};

use super::log::{DatabaseLog, LogKind, LogTooLarge};

pub(super) const MAGIC: &[u8] = b"\xd9\xd5\x05\xf9\x20\xa1\x63\xd7";
/// The number of pages in a part whose header was never completed.
const UNKNOWN_COUNT: u32 = u32::MAX;
/// Every so many bytes of a page count for its checksum.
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

        // With `journal_mode = PERSIST`, SQLite ends a transaction by erasing the header. The rest can be large.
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

/// Reads a journal as `pager_playback` does in SQLite's `src/pager.c`.
fn parse(bytes: &[u8]) -> Option<DatabaseLog> {
    let number = |at: usize| bytes_at(bytes, at).map(u32::from_be_bytes);
    let mut journal = None;
    let mut at = 0_usize;
    while bytes.get(at..).is_some_and(|rest| rest.starts_with(MAGIC)) {
        let field = |index: usize| number(at.saturating_add(8).saturating_add(index.saturating_mul(4)));
        let (Some(count), Some(nonce), Some(page_count), Some(sector), Some(page)) =
            (field(0), field(1), field(2), field(3), field(4))
        else {
            break;
        };
        let (sector_bytes, page_bytes) = (to_usize(sector), to_usize(page));
        if !(512..=65_536).contains(&page_bytes) || !(32..=65_536).contains(&sector_bytes) {
            break;
        }
        let known = journal.get_or_insert_with(|| DatabaseLog {
            kind: LogKind::Journal,
            pages: BTreeMap::new(),
            page_bytes,
            page_count,
        });
        at = at.saturating_add(sector_bytes);
        let mut left = count;
        while left > 0 {
            let start = at.saturating_add(4);
            let end = start.saturating_add(known.page_bytes);
            let (Some(page_number), Some(content), Some(checksum)) = (number(at), bytes.get(start..end), number(end))
            else {
                return journal;
            };
            if page_number == 0 || checksum != page_checksum(content, nonce) {
                return journal;
            }
            known.pages.entry(page_number).or_insert_with(|| content.to_vec());
            at = end.saturating_add(4);
            left = if count == UNKNOWN_COUNT { left } else { left.saturating_sub(1) };
        }
        at = at.checked_next_multiple_of(sector_bytes)?;
    }
    journal
}

fn page_checksum(page: &[u8], nonce: u32) -> u32 {
    let first = page.len().saturating_sub(CHECKSUM_STEP);
    let bytes = page.iter().take(first.saturating_add(1)).rev().step_by(CHECKSUM_STEP);
    // The first byte never counts.
    let count = first.div_ceil(CHECKSUM_STEP);
    bytes.take(count).fold(nonce, |sum, byte| sum.wrapping_add(u32::from(*byte)))
}
