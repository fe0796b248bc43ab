//! The records of a WAL segment: each has its length, the position of the one before it, and a CRC.

use veritar_core::{bytes_at, to_u64, to_usize};

use super::lsn;
use crate::crc32c;

/// Length, transaction, previous record, type and CRC (`XLogRecord`).
const HEADER_BYTES: usize = 24;
/// The CRC covers the content, then the header up to the CRC itself.
const CRC_AT: usize = 20;
/// Records begin at multiples of this.
const ALIGNMENT: u64 = 8;
/// The content of a record that ends a backup: where the backup starts, after two bytes.
const BACKUP_END_BYTES: usize = 10;
/// Backups that can end in one segment: the next one begins after that.
const MAX_BACKUPS: usize = 16;
/// Bytes of a header that can be in the next segment: at least its length is in the first.
const MAX_SPLIT_HEADER: usize = 16;

/// Follows the records of a segment.
#[derive(Default)]
pub(super) struct RecordChain {
    state: State,
    tail: RecordTail,
    record: OpenRecord,
    /// Where the current record begins, and the one before it.
    start: u64,
    previous: Option<u64>,
    valid_to: u64,
    problem: Option<String>,
    /// The content of a record that ends a backup.
    backup_end: Vec<u8>,
    ended_backups: Vec<u64>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Between two records.
    #[default]
    Between,
    /// In a record of an earlier segment; this many bytes are missing.
    Tail(u32),
    Record,
    /// After a record that ends the segment early.
    Switched,
}

/// A record whose end is missing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct OpenRecord {
    header: Vec<u8>,
    /// CRC of the content so far.
    crc: u32,
    /// Bytes of the content so far.
    bytes: u64,
}

/// The rest of a record that begins in an earlier segment. Its first bytes may belong to the header.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct RecordTail {
    first: Vec<u8>,
    crc: u32,
    bytes: u64,
    /// Bytes that follow in the next segment.
    pub(super) missing: u32,
    /// Whether another record follows instead, because a crash left that one incomplete.
    pub(super) is_replaced: bool,
}

/// What the records of a segment are.
pub(super) struct ChainResult {
    pub(super) valid_to: u64,
    pub(super) problem: Option<String>,
    pub(super) tail: RecordTail,
    pub(super) open: Option<OpenRecord>,
    /// Where the backups start that end here.
    pub(super) ended_backups: Vec<u64>,
}

impl OpenRecord {
    fn total_bytes(&self) -> Option<u32> {
        bytes_at(&self.header, 0).map(u32::from_le_bytes)
    }

    /// Bytes that are missing of the whole record, as the next page must say.
    fn missing(&self) -> u32 {
        let read = self.bytes.saturating_add(to_u64(self.header.len()));
        let missing = u64::from(self.total_bytes().unwrap_or_default()).saturating_sub(read);
        u32::try_from(missing).unwrap_or(u32::MAX)
    }

    fn add(&mut self, content: &[u8]) {
        self.crc = crc32c::append(self.crc, content);
        self.bytes = self.bytes.saturating_add(to_u64(content.len()));
    }

    /// Adds the part in the next segment. Returns whether the record is valid, once it is complete.
    pub(super) fn continue_with(&mut self, tail: &RecordTail) -> Option<bool> {
        let missing_header = HEADER_BYTES.saturating_sub(self.header.len());
        let (header, content) = tail.first.split_at_checked(missing_header).unwrap_or((&tail.first, &[]));
        self.header.extend_from_slice(header);
        self.add(content);
        let after = tail.bytes.saturating_sub(to_u64(tail.first.len()));
        self.crc = crc32c::combine(self.crc, tail.crc, after);
        self.bytes = self.bytes.saturating_add(after);
        (tail.missing == 0).then(|| tail.is_replaced || self.missing() == 0 && self.has_valid_crc())
    }

    fn has_valid_crc(&self) -> bool {
        let Some((covered, crc)) = self.header.split_at_checked(CRC_AT) else { return false };
        crc == crc32c::append(self.crc, covered).to_le_bytes()
    }

    /// Whether the rest of the segment is unused (`XLOG_SWITCH`).
    fn is_switch(&self) -> bool {
        matches!(self.header.get(16..18), Some([info, 0]) if info & 0xf0 == 0x40)
    }

    /// Whether it is an `XLOG_BACKUP_END`.
    pub(super) fn is_backup_end(&self) -> bool {
        matches!(self.header.get(16..18), Some([info, 0]) if info & 0xf0 == 0x50)
    }

    fn previous(&self) -> Option<u64> {
        bytes_at(&self.header, 8).map(u64::from_le_bytes)
    }
}

impl RecordChain {
    /// Starts a segment with the rest of an earlier record.
    pub(super) fn begin(&mut self, continued: u32) {
        self.state = if continued == 0 { State::Between } else { State::Tail(continued) };
    }

    /// Whether a page that continues a record by so many bytes fits.
    pub(super) fn continues_with(&self, bytes: u32) -> bool {
        bytes
            == match self.state {
                State::Between | State::Switched => 0,
                State::Tail(missing) => missing,
                State::Record => self.record.missing(),
            }
    }

    /// Forgets the current record, which a crash left incomplete.
    pub(super) fn drop_record(&mut self) {
        self.state = State::Between;
        self.previous = None;
        self.tail.is_replaced |= self.valid_to == 0;
    }

    pub(super) fn end(&mut self, position: u64, problem: String) {
        if self.valid_to == 0 {
            self.valid_to = position;
        }
        self.problem.get_or_insert(problem);
    }

    /// Whether a record has ended the segment early.
    pub(super) fn is_switched(&self) -> bool {
        self.state == State::Switched
    }

    pub(super) fn is_ended(&self) -> bool {
        self.problem.is_some()
    }

    pub(super) fn valid_to(&self) -> u64 {
        self.valid_to
    }

    /// Takes the content of a page, which begins at `position`.
    pub(super) fn update(&mut self, position: u64, content: &[u8]) {
        let (mut position, mut rest) = (position, content);
        while !rest.is_empty() && self.problem.is_none() {
            let used = match self.state {
                State::Switched => return,
                State::Tail(missing) => self.read_tail(missing, rest),
                State::Record => self.read_record(rest),
                State::Between => {
                    // Up to the next multiple of eight.
                    let padding = ALIGNMENT.saturating_sub(position & 7) & 7;
                    if padding == 0 {
                        self.state = State::Record;
                        self.record = OpenRecord::default();
                        self.start = position;
                        self.valid_to = position;
                    }
                    usize::try_from(padding).unwrap_or_default().min(rest.len())
                }
            };
            position = position.saturating_add(to_u64(used));
            rest = rest.get(used..).unwrap_or_default();
        }
    }

    fn read_tail(&mut self, missing: u32, bytes: &[u8]) -> usize {
        let used = bytes.len().min(to_usize(missing));
        let (now, _) = bytes.split_at_checked(used).unwrap_or((bytes, &[]));
        let free = MAX_SPLIT_HEADER.saturating_sub(self.tail.first.len());
        let (first, after) = now.split_at_checked(free).unwrap_or((now, &[]));
        self.tail.first.extend_from_slice(first);
        self.tail.crc = crc32c::append(self.tail.crc, after);
        self.tail.bytes = self.tail.bytes.saturating_add(to_u64(used));
        let missing = missing.saturating_sub(u32::try_from(used).unwrap_or(u32::MAX));
        self.state = if missing == 0 { State::Between } else { State::Tail(missing) };
        used
    }

    fn read_record(&mut self, bytes: &[u8]) -> usize {
        let missing_header = HEADER_BYTES.saturating_sub(self.record.header.len());
        if missing_header > 0 {
            let (now, _) = bytes.split_at_checked(missing_header).unwrap_or((bytes, &[]));
            self.record.header.extend_from_slice(now);
            let total = self.record.total_bytes().unwrap_or_default();
            if to_usize(total) < HEADER_BYTES {
                self.end(self.start, format!("no record at {}", lsn(self.start)));
            } else if now.len() == missing_header {
                let previous = self.record.previous();
                if self.previous.is_some_and(|expected| previous != Some(expected)) {
                    self.end(self.start, format!("record at {} does not follow the one before it", lsn(self.start)));
                }
                self.finish_record();
            }
            return now.len();
        }
        let used = bytes.len().min(to_usize(self.record.missing()));
        let content = bytes.get(..used).unwrap_or_default();
        self.record.add(content);
        if self.record.is_backup_end() {
            self.backup_end.extend(content.iter().take(BACKUP_END_BYTES.saturating_sub(self.backup_end.len())));
        }
        self.finish_record();
        used
    }

    /// Checks the current record if it is complete.
    fn finish_record(&mut self) {
        if self.record.missing() > 0 || self.problem.is_some() {
            return;
        }
        if !self.record.has_valid_crc() {
            return self.end(self.start, format!("record at {} has a wrong CRC", lsn(self.start)));
        }
        self.previous = Some(self.start);
        let backup = std::mem::take(&mut self.backup_end);
        if let Some(start) = bytes_at(&backup, 2)
            && self.ended_backups.len() < MAX_BACKUPS
        {
            self.ended_backups.push(u64::from_le_bytes(start));
        }
        self.state = if self.record.is_switch() { State::Switched } else { State::Between };
    }

    pub(super) fn finish(mut self) -> ChainResult {
        if let State::Tail(missing) = self.state {
            self.tail.missing = missing;
        }
        let record = std::mem::take(&mut self.record);
        let open = (self.state == State::Record && self.problem.is_none()).then_some(record);
        let Self { valid_to, problem, tail, ended_backups, .. } = self;
        ChainResult { valid_to, problem, tail, open, ended_backups }
    }
}
