//! Finds records after the apparent end of a WAL file.
//!
//! Docker takes a length of zero for the end of the log. A single zeroed sector at the start of a record therefore
//! hides all later records, and Docker overwrites them when it starts. All records start at multiples of 8 bytes, so
//! the search tries each such position.
//!
//! A WAL (write-ahead log) file is a sequence of records, each preceded by its length. A record holds either a numbered
//! log *entry*, or the Raft *state*. The state includes the *commit index*, the number of the last entry that is final.

use veritar_core::to_usize;

use super::frames::{ENTRY, RecordHeader, STATE, split_length};
use super::protobuf::{FieldValue, ProtobufFields};

const ALIGNMENT: u64 = 8;
/// A position is only tried once this many bytes follow it. They suffice for a length field, the header of a record,
/// and the fields that are read from an entry or a state.
const WINDOW_BYTES: usize = 96;

/// Searches the data after the end of the log.
#[derive(Debug)]
pub(super) struct HiddenRecords {
    /// The offset of the first non-zero byte after the end of the log.
    pub(super) offset: u64,
    /// The highest index among the hidden log entries, or 0 if none was found.
    pub(super) last_index: u64,
    /// The highest commit index among the hidden records, or 0 if none was found.
    pub(super) commit: u64,
    /// Data that was not searched yet. It starts at a multiple of 8 bytes.
    pending: Vec<u8>,
}

impl HiddenRecords {
    pub(super) fn new(offset: u64) -> Self {
        // The bytes before the offset are zeros.
        let zeros = usize::try_from(offset % ALIGNMENT).unwrap_or_default();
        Self { offset, last_index: 0, commit: 0, pending: vec![0; zeros] }
    }

    pub(super) fn feed(&mut self, bytes: &[u8]) {
        self.pending.extend_from_slice(bytes);
        let searched = self.search(WINDOW_BYTES);
        self.pending.drain(..searched);
    }

    pub(super) fn finish(&mut self) {
        self.search(0);
        self.pending = Vec::new();
    }

    /// Tries every position that is followed by at least `min_bytes`. Returns the number of bytes that were searched.
    fn search(&mut self, min_bytes: usize) -> usize {
        let mut rest = self.pending.as_slice();
        while let Some((length, after)) = rest.split_first_chunk::<8>()
            && rest.len() >= min_bytes
        {
            if *length != [0; 8]
                && let Some(record) = HiddenRecord::parse(u64::from_le_bytes(*length), after)
            {
                match record {
                    HiddenRecord::Entry(index) => self.last_index = self.last_index.max(index),
                    HiddenRecord::State(commit) => self.commit = self.commit.max(commit),
                }
            }
            rest = after;
        }
        self.pending.len().saturating_sub(rest.len())
    }
}

enum HiddenRecord {
    /// Index of the entry.
    Entry(u64),
    /// Commit index.
    State(u64),
}

impl HiddenRecord {
    /// Parses a record, and rejects data with inconsistent lengths.
    fn parse(length_field: u64, bytes: &[u8]) -> Option<Self> {
        let (length, _) = split_length(length_field)?;
        let end = to_usize(length).min(bytes.len());
        let record = bytes.get(..end)?;
        let header = RecordHeader::parse(record).filter(|header| header.record_bytes() == length)?;
        let mut fields = ProtobufFields(record.get(header.data_offset..)?);
        let mut number = |field| match fields.next() {
            Ok(Some((found, FieldValue::Number(number)))) if found == field => Some(number),
            _ => None,
        };
        match header.record_type {
            ENTRY => {
                // Raft has three types of entry, numbered from 0.
                let _entry_type = number(1).filter(|entry_type| *entry_type <= 2)?;
                let _term = number(2)?;
                let index = number(3)?;
                Some(Self::Entry(index))
            }
            STATE => {
                let _term = number(1)?;
                let _vote = number(2)?;
                let commit = number(3)?;
                Some(Self::State(commit))
            }
            _ => None,
        }
    }
}
