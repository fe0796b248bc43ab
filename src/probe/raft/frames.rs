//! Splits a write-ahead log (WAL) file of etcd or Docker Swarm into records, and verifies their checksums. In the
//! diagram, 08, 10 and 1A are the protobuf tags of a record's three fields.
//!
//! ```text
//! 8 bytes: length (56 bits), padding │ 08 type 10 checksum 1A length data │ padding to 8 │ … │ zeros
//! ```
//! The checksum of a record is the CRC-32C over the data of all records up to it, including those in earlier files.
//! Each file therefore starts with the last checksum of the previous file. A length of zero ends the log, and the
//! preallocated rest of the file is zeros. Reading stops at the first damaged record, because nothing after it can be
//! verified. A *torn* record is a last record that was only partly written, for example because of a power failure.

use veritar_core::code::{self, Code};
use veritar_core::{to_u64, to_usize};
use zeroize::Zeroizing;

use super::extend;
use super::hidden_records::HiddenRecords;
use super::protobuf::{FieldValue, ProtobufFields};
use crate::crc32c;
use crate::kind::ProbeInput;
use crate::result::ContentFault;

/// Disks write whole sectors, so a partly written record has a sector of zeros.
const SECTOR_BYTES: u64 = 512;
/// Upper bound of a record's fields before its data.
const MAX_HEADER_BYTES: usize = 28;
const LENGTH_BYTES: u64 = 8;
/// The protobuf tag of field 3 of a record, which holds its data.
const DATA_TAG: u8 = 0x1A;

/// Record types of etcd's `walpb`.
pub(super) const METADATA: u64 = 1;
pub(super) const ENTRY: u64 = 2;
pub(super) const STATE: u64 = 3;
/// Repeats the last checksum of the previous file.
pub(super) const CHECKSUM: u64 = 4;
pub(super) const SNAPSHOT: u64 = 5;

/// A record with a valid checksum.
pub(super) struct WalRecord<'a> {
    pub(super) record_type: u64,
    pub(super) data: &'a [u8],
}

pub(super) trait RecordHandler {
    /// Handles the next record. An error gives the reason why its content is invalid.
    fn handle(&mut self, record: &WalRecord<'_>) -> Result<(), String>;
}

/// How a WAL file ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum FileEnd {
    /// The file ends after a complete record. `has_free_space` says whether preallocated space follows.
    Clean { has_free_space: bool },
    /// The file ends with a partly written record at this offset.
    Torn(u64),
    /// Reading stopped at a damaged record, so the rest of the file is unknown.
    #[default]
    Damaged,
}

pub(super) struct FrameReader {
    state: State,
    /// Bytes read so far.
    offset: u64,
    max_record_bytes: u64,
    checksum: u32,
    /// The checksum that the file starts with.
    pub(super) initial_checksum: Option<u32>,
    /// Data after the end of the log.
    pub(super) hidden: Option<HiddenRecords>,
    pub(super) faults: Vec<ContentFault>,
}

enum State {
    Length {
        bytes: [u8; 8],
        filled: usize,
    },
    Record {
        start: u64,
        length: u64,
        padding: u64,
        buffer: Zeroizing<Vec<u8>>,
    },
    /// The reader is in the zeros after the last record.
    FreeSpace,
    /// The last record looked partly written. Only zeros may follow it.
    Torn {
        start: u64,
        reason: &'static str,
    },
    /// The reader has found unexpected data in the free space.
    Hidden,
    /// The reader has stopped at a damaged record.
    Stopped,
}

impl FrameReader {
    pub(super) fn new(input: &ProbeInput<'_>) -> Self {
        Self {
            state: State::Length { bytes: [0; 8], filled: 0 },
            offset: 0,
            max_record_bytes: input.limits.probe_bytes,
            checksum: 0,
            initial_checksum: None,
            hidden: None,
            faults: Vec::new(),
        }
    }

    /// The checksum over all records so far, with which the next file must start.
    pub(super) fn checksum(&self) -> u32 {
        self.checksum
    }

    pub(super) fn feed(&mut self, mut bytes: &[u8], handler: &mut impl RecordHandler) {
        while !bytes.is_empty() {
            let taken = match &mut self.state {
                State::Length { bytes: length, filled } => {
                    let taken = fill(length, *filled, bytes);
                    *filled = filled.saturating_add(taken);
                    taken
                }
                State::Record { length, padding, buffer, .. } => {
                    let missing = length.saturating_add(*padding).saturating_sub(to_u64(buffer.len()));
                    let missing = to_usize(missing);
                    // The header is checked before more is buffered.
                    let missing_header = MAX_HEADER_BYTES.saturating_sub(buffer.len());
                    let wanted = if missing_header == 0 { missing } else { missing.min(missing_header) };
                    let taken = bytes.len().min(wanted);
                    extend(buffer, bytes.get(..taken).unwrap_or_default());
                    taken
                }
                State::FreeSpace | State::Torn { .. } | State::Hidden | State::Stopped => bytes.len(),
            };
            let (now, later) = bytes.split_at_checked(taken).unwrap_or((bytes, &[]));
            // `check_free_space` needs the offset before these bytes, and `advance` needs the offset after them.
            self.check_free_space(now);
            self.offset = self.offset.saturating_add(to_u64(taken));
            self.advance(handler);
            bytes = later;
        }
    }

    /// After the last record, only zeros may follow.
    fn check_free_space(&mut self, bytes: &[u8]) {
        match self.state {
            State::FreeSpace => {
                let Some(index) = find_non_zero(bytes) else { return };
                let mut hidden = HiddenRecords::new(self.offset.saturating_add(to_u64(index)));
                hidden.feed(bytes.get(index..).unwrap_or_default());
                self.hidden = Some(hidden);
                self.state = State::Hidden;
            }
            State::Hidden => {
                if let Some(hidden) = &mut self.hidden {
                    hidden.feed(bytes);
                }
            }
            State::Torn { start, reason } if find_non_zero(bytes).is_some() => {
                self.stop(&code::RAFT_LOG_DAMAGED, start, format!("{reason}, but it is not the last record"));
            }
            _ => {}
        }
    }

    /// Processes the current length field or record, if enough of it has arrived.
    fn advance(&mut self, handler: &mut impl RecordHandler) {
        match &self.state {
            State::Length { bytes, filled: 8 } => self.start_record(u64::from_le_bytes(*bytes)),
            State::Record { start, length, padding, buffer } => {
                let (start, length, filled) = (*start, *length, buffer.len());
                let is_complete = to_u64(filled) == length.saturating_add(*padding);
                // `feed` pauses at exactly `MAX_HEADER_BYTES`, so this is true once for each record.
                let has_header_just_arrived = filled == MAX_HEADER_BYTES || (is_complete && filled < MAX_HEADER_BYTES);
                if has_header_just_arrived {
                    self.check_header(start, length);
                }
                if is_complete && let State::Record { buffer, .. } = &mut self.state {
                    let buffer = std::mem::take(buffer);
                    self.finish_record(start, length, &buffer, handler);
                }
            }
            _ => {}
        }
    }

    fn start_record(&mut self, length_field: u64) {
        let start = self.offset.saturating_sub(LENGTH_BYTES);
        if length_field == 0 {
            self.state = State::FreeSpace;
            return;
        }
        let Some((length, padding)) = split_length(length_field) else {
            let message = format!("record at byte {start} has an invalid length: {length_field:#018x}");
            self.stop(&code::RAFT_LOG_DAMAGED, start, message);
            return;
        };
        let expected_top_byte = if padding == 0 { 0 } else { 0x80 | padding };
        if length_field >> 56 != expected_top_byte {
            let message = format!("length of the record at byte {start} has unused bits set");
            self.faults.push(fault(&code::RAFT_STRAY_BYTES, start, message));
        }
        self.state = State::Record { start, length, padding, buffer: Zeroizing::new(Vec::new()) };
    }

    /// Compares the length of the record with that in its header, before more memory is used for it.
    fn check_header(&mut self, start: u64, length: u64) {
        let State::Record { buffer, .. } = &self.state else { return };
        let end = to_usize(length).min(buffer.len());
        let header = buffer.get(..end).unwrap_or_default();
        if RecordHeader::parse(header).is_some_and(|header| header.record_bytes() == length) {
            if length > self.max_record_bytes {
                let message = format!(
                    "record at byte {start} not checked: larger than {} bytes; raise --limit probe-bytes=N",
                    self.max_record_bytes
                );
                self.stop(&code::PROBE_TOO_LARGE, start, message);
            }
            return;
        }

        // The record is torn if its header reaches into a sector that was never written.
        let bytes_to_next_sector = to_usize(bytes_to_multiple(start.saturating_add(LENGTH_BYTES), SECTOR_BYTES));
        if header.get(bytes_to_next_sector..).is_some_and(is_unwritten) {
            self.state = State::Torn { start, reason: "header of the record is partly zeros" };
            return;
        }
        let message = format!("record at byte {start} has no valid header for its length of {length} bytes");
        self.stop(&code::RAFT_LOG_DAMAGED, start, message);
    }

    fn finish_record(&mut self, start: u64, length: u64, buffer: &[u8], handler: &mut impl RecordHandler) {
        let length = to_usize(length);
        let (record, padding) = buffer.split_at_checked(length).unwrap_or((buffer, &[]));
        let Some(header) = RecordHeader::parse(record) else {
            self.stop(&code::RAFT_LOG_DAMAGED, start, format!("record at byte {start} has no valid header"));
            return;
        };
        let data = record.get(header.data_offset..).unwrap_or_default();

        let is_checksum = header.record_type == CHECKSUM;
        let expected = match (is_checksum, self.initial_checksum) {
            // The first checksum record continues the previous file, so any value is accepted here.
            (true, None) => header.checksum,
            (true, Some(_)) => self.checksum,
            (false, _) => crc32c::append(self.checksum, data),
        };
        if expected != header.checksum {
            if has_empty_sector(start.saturating_add(LENGTH_BYTES), record) {
                self.state = State::Torn { start, reason: "checksum of the record does not match" };
            } else {
                let message = format!("checksum of the record at bytes {start} to {} does not match", self.offset);
                self.stop(&code::RAFT_LOG_DAMAGED, start, message);
            }
            return;
        }

        self.checksum = expected;
        if is_checksum && self.initial_checksum.is_none() {
            self.initial_checksum = Some(header.checksum);
        } else if self.initial_checksum.is_none() {
            self.stop(&code::RAFT_LOG_DAMAGED, start, "file does not start with a checksum record".to_owned());
            return;
        }
        if let Err(message) = handler.handle(&WalRecord { record_type: header.record_type, data }) {
            self.stop(&code::RAFT_LOG_DAMAGED, start, format!("record at byte {start}: {message}"));
            return;
        }
        if let Some(index) = find_non_zero(padding) {
            let offset = self.offset.saturating_sub(to_u64(padding.len())).saturating_add(to_u64(index));
            let message = format!("padding of the record at byte {start} is not zero");
            self.faults.push(fault(&code::RAFT_STRAY_BYTES, offset, message));
        }
        self.state = State::Length { bytes: [0; 8], filled: 0 };
    }

    /// Reports an incomplete last record, and returns how the file ends.
    pub(super) fn finish(&mut self) -> FileEnd {
        if let Some(hidden) = &mut self.hidden {
            hidden.finish();
        }
        let start = match &self.state {
            // The file ends within a length field whose bytes so far are not all zeros.
            State::Length { bytes, filled }
                if bytes.get(..*filled).is_none_or(|filled| find_non_zero(filled).is_some()) =>
            {
                self.offset.saturating_sub(to_u64(*filled))
            }
            State::Length { filled, .. } => return FileEnd::Clean { has_free_space: *filled > 0 },
            State::FreeSpace | State::Hidden => return FileEnd::Clean { has_free_space: true },
            State::Torn { start, .. } => {
                let start = *start;
                let message = format!("last record, at byte {start}, was only partly written");
                self.faults.push(fault(&code::RAFT_LOG_TORN, start, message));
                return FileEnd::Torn(start);
            }
            State::Record { start, .. } => *start,
            State::Stopped => return FileEnd::Damaged,
        };
        self.stop(&code::RAFT_LOG_CUT, start, format!("truncated inside the record at byte {start}"));
        FileEnd::Damaged
    }

    fn stop(&mut self, code: &'static Code, offset: u64, message: String) {
        self.faults.push(fault(code, offset, message));
        self.state = State::Stopped;
    }
}

fn fault(code: &'static Code, offset: u64, message: String) -> ContentFault {
    ContentFault { code, severity: None, message, offset: Some(offset) }
}

/// Splits the length field of a record into the length and the padding that aligns the record to 8 bytes. The top byte
/// is 0x80 plus the padding, or 0 if there is no padding. Returns `None` if length and padding are inconsistent.
pub(super) fn split_length(field: u64) -> Option<(u64, u64)> {
    let (length, top_byte) = (field & 0x00FF_FFFF_FFFF_FFFF, field >> 56);
    let padding = if top_byte & 0x80 == 0 { 0 } else { top_byte & 7 };
    let needed_padding = bytes_to_multiple(length, 8);
    (length > 0 && padding == needed_padding).then_some((length, padding))
}

/// The fields of a record before its data.
pub(super) struct RecordHeader {
    pub(super) record_type: u64,
    checksum: u32,
    pub(super) data_offset: usize,
    data_bytes: u64,
}

impl RecordHeader {
    /// Accepts only the order of fields that etcd writes. The data may be incomplete.
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let mut fields = ProtobufFields(bytes);
        let (1, FieldValue::Number(record_type)) = fields.next().ok()?? else { return None };
        let (2, FieldValue::Number(checksum)) = fields.next().ok()?? else { return None };
        let checksum = u32::try_from(checksum).ok()?;
        let mut data_bytes = 0;
        if let Some((&DATA_TAG, rest)) = fields.0.split_first() {
            fields = ProtobufFields(rest);
            data_bytes = fields.varint().ok()?;
        } else if !fields.0.is_empty() {
            return None;
        }
        Some(Self { record_type, checksum, data_offset: bytes.len().saturating_sub(fields.0.len()), data_bytes })
    }

    pub(super) fn record_bytes(&self) -> u64 {
        to_u64(self.data_offset).saturating_add(self.data_bytes)
    }
}

/// Whether the part of `bytes` in any one sector is all zeros. `bytes` start at `offset` in the file.
fn has_empty_sector(offset: u64, bytes: &[u8]) -> bool {
    let first = to_usize(SECTOR_BYTES.saturating_sub(offset & (SECTOR_BYTES - 1)));
    let (first, rest) = bytes.split_at_checked(first.min(bytes.len())).unwrap_or((bytes, &[]));
    let sector_bytes = to_usize(SECTOR_BYTES);
    std::iter::once(first).chain(rest.chunks(sector_bytes)).any(is_unwritten)
}

/// Whether `bytes` consists of one or more zeros, as space does that was never written.
fn is_unwritten(bytes: &[u8]) -> bool {
    !bytes.is_empty() && find_non_zero(bytes).is_none()
}

/// Returns the distance from `offset` up to the next multiple of `unit`, or 0 if it is one. `unit` is a power of two.
fn bytes_to_multiple(offset: u64, unit: u64) -> u64 {
    offset.wrapping_neg() & unit.saturating_sub(1)
}

/// Returns the index of the first non-zero byte. It compares large chunks, because a WAL file is mostly zeros.
fn find_non_zero(bytes: &[u8]) -> Option<usize> {
    const ZEROS: [u8; 1024] = [0; 1024];
    let (chunks, _) = bytes.as_chunks::<1024>();
    let zeros = chunks.iter().take_while(|chunk| **chunk == ZEROS).count();
    let from = zeros.saturating_mul(ZEROS.len());
    bytes.get(from..)?.iter().position(|byte| *byte != 0).map(|index| from.saturating_add(index))
}

/// Copies `bytes` after the filled part of `buffer`. Returns how many fit.
fn fill(buffer: &mut [u8; 8], filled: usize, bytes: &[u8]) -> usize {
    let free = buffer.get_mut(filled..).unwrap_or_default();
    let taken = free.len().min(bytes.len());
    for (to, from) in free.iter_mut().zip(bytes) {
        *to = *from;
    }
    taken
}
