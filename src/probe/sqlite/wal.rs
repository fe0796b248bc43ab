//! Reads a write-ahead log as it streams by, as `walIndexRecover` does in SQLite's `src/wal.c`.
//!
//! The log has a header, followed by frames that each hold one page. Only the last version of each page is kept, so a
//! long log that rewrites the same pages needs little memory.
//!
//! The last frame of a transaction *commits* it. SQLite ignores the frames of a transaction that was not committed.

use std::collections::BTreeMap;

use veritar_core::{Pages, be_u32, to_u64, to_usize};

use super::log::{DatabaseLog, LogKind, LogTooLarge};

const HEADER_BYTES: usize = 32;
const FRAME_HEADER_BYTES: usize = 24;
const MAGIC_LITTLE_ENDIAN: u32 = 0x377f_0682;
const MAGIC_BIG_ENDIAN: u32 = 0x377f_0683;

type Checksum = (u32, u32);

enum State {
    Header,
    Frames(Format),
    /// An invalid header or frame has ended the log. Any further bytes are left over from an earlier use of the file.
    Ended,
}

#[derive(Clone, Copy)]
struct Format {
    page_bytes: usize,
    is_big_endian: bool,
    /// Two numbers that each frame repeats. They change whenever the log is reused, which invalidates old frames.
    salts: (u32, u32),
}

pub(super) struct WalReader {
    max_bytes: u64,
    state: State,
    /// The part of the header or of a frame that has arrived.
    partial: Pages,
    /// The running checksum of the header and all frames so far.
    checksum: Checksum,
    /// The combined changes of all committed transactions, or `Ok(None)` before the first commit.
    committed: Result<Option<DatabaseLog>, LogTooLarge>,
    /// The pages of the current transaction. Exceeding the limit only becomes an error if the transaction is committed.
    pending: Result<BTreeMap<u32, Vec<u8>>, LogTooLarge>,
}

impl WalReader {
    pub(super) fn new(max_bytes: u64) -> Self {
        Self {
            max_bytes,
            state: State::Header,
            partial: Pages::default(),
            checksum: (0, 0),
            committed: Ok(None),
            pending: Ok(BTreeMap::new()),
        }
    }

    pub(super) fn feed(&mut self, mut bytes: &[u8]) {
        let mut units = std::mem::take(&mut self.partial);
        loop {
            let needed = match self.state {
                State::Header => HEADER_BYTES,
                State::Frames(format) => FRAME_HEADER_BYTES.saturating_add(format.page_bytes),
                State::Ended => return,
            };
            let Some(unit) = units.next(&mut bytes, needed) else { break };
            let next_format = match self.state {
                State::Frames(format) => self.take_frame(unit, format),
                _ => self.take_header(unit),
            };
            self.state = next_format.map_or(State::Ended, State::Frames);
        }
        self.partial = units;
    }

    /// Returns `None` if no transaction in the log is complete.
    pub(super) fn finish(self) -> Result<Option<DatabaseLog>, LogTooLarge> {
        self.committed
    }

    /// Returns the format of the frames, or `None` if the header is invalid.
    fn take_header(&mut self, header: &[u8]) -> Option<Format> {
        let is_big_endian = match be_u32(header, 0) {
            MAGIC_LITTLE_ENDIAN => false,
            MAGIC_BIG_ENDIAN => true,
            _ => return None,
        };
        let page_bytes = to_usize(be_u32(header, 8));
        self.checksum = checksum((0, 0), header.get(..24)?, is_big_endian);

        let is_valid = (512..=65_536).contains(&page_bytes)
            && page_bytes.is_power_of_two()
            && self.checksum == (be_u32(header, 24), be_u32(header, 28));
        is_valid.then_some(Format { page_bytes, is_big_endian, salts: (be_u32(header, 16), be_u32(header, 20)) })
    }

    /// Returns the format of the next frame, or `None` if the log ends here.
    fn take_frame(&mut self, frame: &[u8], format: Format) -> Option<Format> {
        let (header, page) = frame.split_at_checked(FRAME_HEADER_BYTES)?;

        // A frame header has the page number, the size of the database, the two salts and the checksum.
        let (number, page_count) = (be_u32(header, 0), be_u32(header, 4));
        self.checksum = checksum(self.checksum, header.get(..8)?, format.is_big_endian);
        self.checksum = checksum(self.checksum, page, format.is_big_endian);

        let is_valid = number > 0
            && format.salts == (be_u32(header, 8), be_u32(header, 12))
            && self.checksum == (be_u32(header, 16), be_u32(header, 20));
        if !is_valid {
            return None;
        }

        self.add_page(number, page);
        // Only the last frame of a transaction states the size of the database.
        if page_count > 0 {
            self.commit(format.page_bytes, page_count);
        }
        // Once the committed pages exceed the limit, there is no point in reading on.
        self.committed.is_ok().then_some(format)
    }

    fn add_page(&mut self, number: u32, page: &[u8]) {
        let (Ok(pending), Ok(committed)) = (&mut self.pending, &self.committed) else { return };
        pending.insert(number, page.to_vec());

        let pages = committed.as_ref().map_or(0, |log| log.pages.len()).saturating_add(pending.len());
        if to_u64(pages).saturating_mul(to_u64(page.len())) > self.max_bytes {
            self.pending = Err(LogTooLarge);
        }
    }

    fn commit(&mut self, page_bytes: usize, page_count: u32) {
        let (Ok(pending), Ok(committed)) = (&mut self.pending, &mut self.committed) else {
            self.committed = Err(LogTooLarge);
            return;
        };
        let empty = || DatabaseLog { kind: LogKind::WriteAhead, pages: BTreeMap::new(), page_bytes, page_count };
        let log = committed.get_or_insert_with(empty);
        log.pages.extend(std::mem::take(pending));
        log.page_count = page_count;
    }
}

/// Extends SQLite's running checksum, which consumes two 32-bit words at a time.
fn checksum(start: Checksum, bytes: &[u8], is_big_endian: bool) -> Checksum {
    let word = |bytes: [u8; 4]| if is_big_endian { u32::from_be_bytes(bytes) } else { u32::from_le_bytes(bytes) };
    let words = bytes.as_chunks::<4>().0.as_chunks::<2>().0;

    let (mut first, mut second) = start;
    for [even, odd] in words {
        first = first.wrapping_add(word(*even)).wrapping_add(second);
        second = second.wrapping_add(word(*odd)).wrapping_add(first);
    }
    (first, second)
}
