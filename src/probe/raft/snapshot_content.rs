//! Collects and parses the content of a snapshot. Of a large snapshot, only the start and the end are kept, because
//! everything between them is ciphertext.
//!
//! The content is a protobuf message with two fields. The first is an encrypted *record* with the state of a Docker
//! Swarm. The second is the metadata, which names the last log entry in the snapshot by its index and term, and lists
//! the voting members.

use veritar_core::{to_u64, to_usize};
use zeroize::Zeroizing;

use super::encryption::MaybeEncrypted;
use super::extend;
use super::protobuf::{FieldValue, ProtobufFields};

/// The size of the kept start and end. The start must cover the first bytes of the ciphertext, and the fields before
/// them. The end must cover the nonce and the metadata.
const EXCERPT_BYTES: usize = 16 << 10;

pub(super) struct ContentCollector {
    /// The whole content, or its start if it is large.
    start: Zeroizing<Vec<u8>>,
    /// The end of the content if it is large.
    end: Option<Zeroizing<Vec<u8>>>,
    /// Length of the whole content.
    pub(super) bytes: u64,
    max_bytes: u64,
}

/// The fields of etcd's `raftpb.Snapshot`.
#[derive(Default)]
pub(super) struct SnapshotMessage {
    /// The state of the swarm. `None` if it is not a record of SwarmKit.
    pub(super) record: Option<MaybeEncrypted>,
    pub(super) index: u64,
    pub(super) term: u64,
    pub(super) voters: u64,
}

impl ContentCollector {
    pub(super) fn new(max_bytes: u64) -> Self {
        let max_bytes = max_bytes.max(to_u64(2 * EXCERPT_BYTES));
        Self { start: Zeroizing::new(Vec::new()), end: None, bytes: 0, max_bytes }
    }

    pub(super) fn add(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        match &mut self.end {
            Some(end) => {
                extend(end, bytes);
                keep_end(end);
            }
            None => extend(&mut self.start, bytes),
        }
        if self.end.is_none() && self.bytes > self.max_bytes {
            // The content has just become too large. From now on, only its start and its end are kept.
            let mut end = std::mem::take(&mut self.start);
            extend(&mut self.start, end.get(..EXCERPT_BYTES).unwrap_or_default());
            keep_end(&mut end);
            self.end = Some(end);
        }
    }

    pub(super) fn parse(&self) -> Option<SnapshotMessage> {
        let mut message = SnapshotMessage::default();
        let rest = match &self.end {
            None => self.start.as_slice(),
            Some(end) => {
                let (record, rest) = parse_excerpt(&self.start, end, self.bytes)?;
                message.record = record;
                rest
            }
        };
        let mut fields = ProtobufFields(rest);
        while let Some((field, value)) = fields.next().ok()? {
            match (field, value) {
                (1, FieldValue::Bytes(data)) => message.record = MaybeEncrypted::parse(data),
                (2, FieldValue::Bytes(metadata)) => message.parse_metadata(metadata)?,
                _ => return None,
            }
        }
        (message.index > 0).then_some(message)
    }
}

/// Drops all but the last `EXCERPT_BYTES`. It waits until the buffer is much larger, so that it rarely has to copy.
fn keep_end(bytes: &mut Zeroizing<Vec<u8>>) {
    if bytes.len() > 8 * EXCERPT_BYTES {
        let mut end = Zeroizing::new(Vec::new());
        extend(&mut end, bytes.get(bytes.len().saturating_sub(EXCERPT_BYTES)..).unwrap_or_default());
        *bytes = end;
    }
}

/// Parses the encrypted record in field 1 of a large snapshot, given only the `start` and the `end` of the content.
/// Returns the shortened record, if it is valid, and the fields that follow it.
fn parse_excerpt<'a>(start: &[u8], end: &'a [u8], content_bytes: u64) -> Option<(Option<MaybeEncrypted>, &'a [u8])> {
    let end_offset = content_bytes.checked_sub(to_u64(end.len()))?;
    // Returns the rest of the content from an offset that must lie within `end`.
    let end_from = |offset: u64| end.get(usize::try_from(offset.checked_sub(end_offset)?).ok()?..);

    // 0x0A is the tag of field 1.
    let mut fields = ProtobufFields(start.strip_prefix(&[0x0A])?);
    let record_bytes = fields.varint().ok()?;
    let record_offset = to_u64(start.len().checked_sub(fields.0.len())?);
    let rest = end_from(record_offset.checked_add(record_bytes)?)?;

    // The record has an optional algorithm (tag 0x08), the data (tag 0x12) and a nonce (field 3).
    let mut record = || {
        let mut algorithm = 0;
        if let Some(after) = fields.0.strip_prefix(&[0x08]) {
            fields = ProtobufFields(after);
            algorithm = fields.varint().ok()?;
        }
        fields = ProtobufFields(fields.0.strip_prefix(&[0x12])?);
        let data_bytes = fields.varint().ok()?;
        let data_offset = to_u64(start.len().checked_sub(fields.0.len())?);
        let after = end_from(data_offset.checked_add(data_bytes)?)?;
        // Keep only the part of the record after its data, by removing the fields that follow the record.
        let after = after.get(..after.len().checked_sub(rest.len())?)?;
        let nonce = match ProtobufFields(after).next().ok()? {
            Some((3, FieldValue::Bytes(nonce))) => nonce,
            _ => &[],
        };
        let known_bytes = to_usize(data_bytes).min(fields.0.len());
        MaybeEncrypted::new(algorithm, fields.0.get(..known_bytes)?, nonce).map(MaybeEncrypted::shortened)
    };
    Some((record(), rest))
}

impl SnapshotMessage {
    fn parse_metadata(&mut self, bytes: &[u8]) -> Option<()> {
        let mut fields = ProtobufFields(bytes);
        while let Some((field, value)) = fields.next().ok()? {
            match (field, value) {
                (1, FieldValue::Bytes(members)) => self.voters = count_voters(members)?,
                (2, FieldValue::Number(index)) => self.index = index,
                (3, FieldValue::Number(term)) => self.term = term,
                (1..=3, _) => return None,
                _ => {}
            }
        }
        Some(())
    }
}

/// Counts the IDs of the voting members. Protobuf stores them either in one field each, or packed into a single field.
fn count_voters(members: &[u8]) -> Option<u64> {
    let mut count: u64 = 0;
    let mut fields = ProtobufFields(members);
    while let Some((field, value)) = fields.next().ok()? {
        match (field, value) {
            (1, FieldValue::Number(_)) => count = count.saturating_add(1),
            (1, FieldValue::Bytes(packed)) => {
                // Only the last byte of a number has its top bit clear, so counting these bytes counts the numbers.
                let numbers = packed.iter().filter(|byte| **byte & 0x80 == 0).count();
                count = count.saturating_add(to_u64(numbers));
            }
            _ => {}
        }
    }
    Some(count)
}
