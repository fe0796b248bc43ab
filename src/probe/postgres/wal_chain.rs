//! Follows the chain of records in a WAL segment.
//!
//! Each record's header has its length, the position of the previous record, and a CRC. A record can span pages and
//! segments. Segments are read independently, so the two parts of such a record are kept as an [`OpenRecord`] and a
//! [`RecordTail`], and are joined later.
//!
//! The WAL is PostgreSQL's write-ahead log, a *segment* is one of its files, and a *position* is an offset in the whole
//! log.

use veritar_core::{bytes_at, keep_head, to_u64, to_usize};

use super::lsn;
use crate::crc32c;

/// The size of a record header (`XLogRecord`).
const HEADER_BYTES: usize = 24;
/// The offset of the CRC in the header. The CRC covers the record's content, followed by the header up to this offset.
const CRC_AT: usize = 20;
/// Records begin at multiples of this.
const ALIGNMENT: u64 = 8;
/// The content of an end-of-backup record consists of a two-byte prefix and the position at which the backup started.
const BACKUP_END_BYTES: usize = 10;
/// The number of end-of-backup records that are kept for a segment. PostgreSQL switches to a new segment after a
/// backup, so there are few.
const MAX_BACKUPS: usize = 16;
/// At most this many bytes of a header can be in the next segment. Because of the alignment, the first eight are always
/// in the segment in which the record starts.
const MAX_SPLIT_HEADER: usize = 16;

/// The type of a record that ends its segment early.
const XLOG_SWITCH: u8 = 0x40;
/// The type of a record that marks the end of a backup.
const XLOG_BACKUP_END: u8 = 0x50;

/// Follows the records of a segment.
#[derive(Default)]
pub(super) struct RecordChain {
    state: State,
    tail: RecordTail,
    record: OpenRecord,
    /// The position of the current record.
    record_start: u64,
    /// The position of the previous record.
    previous_start: Option<u64>,
    /// The start of the newest record, up to which the segment is known to be valid. It is 0 before the first record.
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
    /// Inside a record that began in an earlier segment, of which this many bytes remain.
    Tail(u32),
    Record,
    /// After a switch record, which ends the segment early.
    Switched,
}

/// A record that has not been read to its end.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct OpenRecord {
    header: Vec<u8>,
    /// CRC of the content so far.
    crc: u32,
    /// The length of the content so far.
    bytes: u64,
}

/// The rest of a record that begins in an earlier segment. Its first bytes may belong to the header.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct RecordTail {
    /// The first bytes of the tail, up to [`MAX_SPLIT_HEADER`]. They are kept as they are, because only the previous
    /// segment shows how many of them belong to the header.
    first: Vec<u8>,
    /// The CRC of the bytes after `first`.
    crc: u32,
    /// The length of the tail, including `first`.
    bytes: u64,
    /// The number of bytes of the record that follow in the next segment.
    pub(super) missing: u32,
    /// Whether the record was abandoned after a crash, so that the segment starts with a new record instead.
    pub(super) is_replaced: bool,
}

/// The result of following the records of a segment. [`WalSegment`](super::WalSegment) describes the fields.
pub(super) struct ChainResult {
    pub(super) valid_to: u64,
    pub(super) problem: Option<String>,
    pub(super) tail: RecordTail,
    pub(super) open: Option<OpenRecord>,
    pub(super) ended_backups: Vec<u64>,
}

impl OpenRecord {
    fn total_bytes(&self) -> Option<u32> {
        bytes_at(&self.header, 0).map(u32::from_le_bytes)
    }

    /// The number of bytes of the record that are still to be read. The header of the next page must state the same
    /// number.
    fn missing(&self) -> u32 {
        let read = self.bytes.saturating_add(to_u64(self.header.len()));
        let missing = u64::from(self.total_bytes().unwrap_or_default()).saturating_sub(read);
        u32::try_from(missing).unwrap_or(u32::MAX)
    }

    fn add(&mut self, content: &[u8]) {
        self.crc = crc32c::append(self.crc, content);
        self.bytes = self.bytes.saturating_add(to_u64(content.len()));
    }

    /// Appends the part of the record that is in the next segment. Returns whether the record is valid, or `None` if it
    /// continues in yet another segment.
    pub(super) fn continue_with(&mut self, tail: &RecordTail) -> Option<bool> {
        let missing_header = HEADER_BYTES.saturating_sub(self.header.len());
        let (header, content) = tail.first.split_at_checked(missing_header).unwrap_or((&tail.first, &[]));
        self.header.extend_from_slice(header);
        self.add(content);

        // The CRC of the tail covers only the bytes after `tail.first`.
        let remaining_bytes = tail.bytes.saturating_sub(to_u64(tail.first.len()));
        self.crc = crc32c::combine(self.crc, tail.crc, remaining_bytes);
        self.bytes = self.bytes.saturating_add(remaining_bytes);

        if tail.missing > 0 {
            return None;
        }
        // The server skips a record that was abandoned after a crash, so such a record need not be intact.
        let is_intact = self.missing() == 0 && self.has_valid_crc();
        Some(is_intact || tail.is_replaced)
    }

    fn has_valid_crc(&self) -> bool {
        let Some((covered, crc)) = self.header.split_at_checked(CRC_AT) else { return false };
        crc == crc32c::append(self.crc, covered).to_le_bytes()
    }

    /// Whether the rest of the segment is unused (`XLOG_SWITCH`).
    fn is_switch(&self) -> bool {
        self.xlog_type() == Some(XLOG_SWITCH)
    }

    pub(super) fn is_backup_end(&self) -> bool {
        self.xlog_type() == Some(XLOG_BACKUP_END)
    }

    /// Returns the type of a record that manages the WAL itself, or `None` for any other record. The header names the
    /// responsible part of the server (its *resource manager*), which is 0 for the WAL.
    fn xlog_type(&self) -> Option<u8> {
        let [info, resource_manager] = bytes_at(&self.header, 16)?;
        (resource_manager == 0).then_some(info & 0xf0)
    }

    /// The position of the previous record, according to this record's header.
    fn previous(&self) -> Option<u64> {
        bytes_at(&self.header, 8).map(u64::from_le_bytes)
    }
}

impl RecordChain {
    /// Starts a segment whose first `continued` bytes belong to a record from an earlier segment.
    pub(super) fn begin(&mut self, continued: u32) {
        self.state = if continued == 0 { State::Between } else { State::Tail(continued) };
    }

    /// Whether `bytes`, the remaining length that a page header states, matches the current record.
    pub(super) fn continues_with(&self, bytes: u32) -> bool {
        let expected = match self.state {
            State::Between | State::Switched => 0,
            State::Tail(missing) => missing,
            State::Record => self.record.missing(),
        };
        bytes == expected
    }

    /// Forgets the current record, which a crash left incomplete.
    pub(super) fn drop_record(&mut self) {
        self.state = State::Between;
        self.previous_start = None;

        // If no record has started in this segment yet, the abandoned record is the one from the previous segment.
        self.tail.is_replaced |= self.valid_to == 0;
    }

    /// Stops reading because of a problem at `position`. Only the first problem is kept.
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
                    // Skip the padding up to the next multiple of eight, where the next record starts.
                    let padding = ALIGNMENT.saturating_sub(position & 7) & 7;
                    if padding == 0 {
                        self.state = State::Record;
                        self.record = OpenRecord::default();
                        self.record_start = position;
                        self.valid_to = position;
                    }
                    usize::try_from(padding).unwrap_or_default().min(rest.len())
                }
            };
            position = position.saturating_add(to_u64(used));
            rest = rest.get(used..).unwrap_or_default();
        }
    }

    /// Reads part of the record from the previous segment. Returns the number of bytes consumed.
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

    /// Reads part of the current record's header or content. Returns the number of bytes consumed.
    fn read_record(&mut self, bytes: &[u8]) -> usize {
        let missing_header = HEADER_BYTES.saturating_sub(self.record.header.len());
        if missing_header > 0 {
            let (now, _) = bytes.split_at_checked(missing_header).unwrap_or((bytes, &[]));
            self.record.header.extend_from_slice(now);
            let total = self.record.total_bytes().unwrap_or_default();
            if to_usize(total) < HEADER_BYTES {
                self.end(self.record_start, format!("no record at {}", lsn(self.record_start)));
            } else if now.len() == missing_header {
                let previous = self.record.previous();
                if self.previous_start.is_some_and(|expected| previous != Some(expected)) {
                    self.end(
                        self.record_start,
                        format!("record at {} does not follow the one before it", lsn(self.record_start)),
                    );
                }
                self.finish_record();
            }
            return now.len();
        }

        let used = bytes.len().min(to_usize(self.record.missing()));
        let content = bytes.get(..used).unwrap_or_default();
        self.record.add(content);
        if self.record.is_backup_end() {
            keep_head(&mut self.backup_end, content, BACKUP_END_BYTES);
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
            return self.end(self.record_start, format!("record at {} has a wrong CRC", lsn(self.record_start)));
        }

        self.previous_start = Some(self.record_start);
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
