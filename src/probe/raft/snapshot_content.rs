//! Collects the content of a snapshot. Only the start and the end of a large one are kept, because the rest is ciphertext.

use veritar_core::{to_u64, to_usize};
use zeroize::Zeroizing;

use super::encryption::MaybeEncrypted;
use super::extend;
use super::protobuf::{FieldValue, Fields};

/// Enough for the fields before the ciphertext and its start, and for the nonce and the metadata after it.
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
pub(super) struct Message {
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
            let mut end = std::mem::take(&mut self.start);
            extend(&mut self.start, end.get(..EXCERPT_BYTES).unwrap_or_default());
            keep_end(&mut end);
            self.end = Some(end);
        }
    }

    pub(super) fn parse(&self) -> Option<Message> {
        let mut message = Message::default();
        let rest = match &self.end {
            None => self.start.as_slice(),
            Some(end) => {
                let (record, rest) = parse_excerpt(&self.start, end, self.bytes)?;
                message.record = record;
                rest
            }
        };
        let mut fields = Fields(rest);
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

/// Drops all but the last bytes if there are many.
fn keep_end(bytes: &mut Zeroizing<Vec<u8>>) {
    if bytes.len() > 8 * EXCERPT_BYTES {
        let mut end = Zeroizing::new(Vec::new());
        extend(&mut end, bytes.get(bytes.len().saturating_sub(EXCERPT_BYTES)..).unwrap_or_default());
        *bytes = end;
    }
}

/// Parses the record in the first field from the start and the end of the content. Returns the record and the fields after it.
fn parse_excerpt<'a>(start: &[u8], end: &'a [u8], content_bytes: u64) -> Option<(Option<MaybeEncrypted>, &'a [u8])> {
    let end_offset = content_bytes.checked_sub(to_u64(end.len()))?;
    let from = |offset: u64| end.get(usize::try_from(offset.checked_sub(end_offset)?).ok()?..);
    let mut fields = Fields(start.strip_prefix(&[0x0A])?);
    let record_bytes = fields.varint().ok()?;
    let record_offset = to_u64(start.len().checked_sub(fields.0.len())?);
    let rest = from(record_offset.checked_add(record_bytes)?)?;
    let mut record = || {
        let mut algorithm = 0;
        if let Some(after) = fields.0.strip_prefix(&[0x08]) {
            fields = Fields(after);
            algorithm = fields.varint().ok()?;
        }
        fields = Fields(fields.0.strip_prefix(&[0x12])?);
        let data_bytes = fields.varint().ok()?;
        let data_offset = to_u64(start.len().checked_sub(fields.0.len())?);
        let after = from(data_offset.checked_add(data_bytes)?)?;
        let after = after.get(..after.len().checked_sub(rest.len())?)?;
        let nonce = match Fields(after).next().ok()? {
            Some((3, FieldValue::Bytes(nonce))) => nonce,
            _ => &[],
        };
        let known_bytes = to_usize(data_bytes).min(fields.0.len());
        MaybeEncrypted::new(algorithm, fields.0.get(..known_bytes)?, nonce).map(MaybeEncrypted::shortened)
    };
    Some((record(), rest))
}

impl Message {
    fn parse_metadata(&mut self, bytes: &[u8]) -> Option<()> {
        let mut fields = Fields(bytes);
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

/// Counts a repeated number, which may be one field each or packed into one.
fn count_voters(members: &[u8]) -> Option<u64> {
    let mut count: u64 = 0;
    let mut fields = Fields(members);
    while let Some((field, value)) = fields.next().ok()? {
        match (field, value) {
            (1, FieldValue::Number(_)) => count = count.saturating_add(1),
            (1, FieldValue::Bytes(packed)) => {
                let numbers = packed.iter().filter(|byte| **byte & 0x80 == 0).count();
                count = count.saturating_add(to_u64(numbers));
            }
            _ => {}
        }
    }
    Some(count)
}
