//! The probe `raft-log` checks one write-ahead log (WAL) file of a Raft log.
//!
//! `frames` splits the file into records. This module checks their content, and summarizes the file for `node`.
//!
//! A Raft log is a sequence of *entries*, numbered by their *index*. Besides entries, a file has records for its
//! metadata, for each *snapshot* (a separate file with the state up to one entry), and for the *hard state*. The hard
//! state holds the current *term*, which numbers the period of one leader, and the index of the last *committed*
//! (final) entry.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};

use sha2::{Digest as _, Sha256};
use veritar_core::{code, to_u64};

use super::encryption::MaybeEncrypted;
use super::file_name::{self, SnapshotName, WalName};
use super::frames::{CHECKSUM, ENTRY, FileEnd, FrameReader, METADATA, RecordHandler, SNAPSHOT, STATE, WalRecord};
use super::hidden_records::HiddenRecords;
use super::leftover::Leftover;
use super::lock;
use super::protobuf::{FieldValue, ProtobufFields};
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;

/// The catalog entry.
pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "raft-log",
    about: "checks one file of a Raft log, in which Docker Swarm and etcd record their changes. These files are named \
            `<sequence>-<index>.wal`, where `wal` stands for write-ahead log. The checksums in the file must be \
            correct, no log entries may be missing, and the file must end properly",
    facts: &[
        ("sequence", "sequence number of the file, from its name"),
        ("entries", "number of log entries"),
        ("first-index", "index of the first entry"),
        ("last-index", "index of the last entry"),
        ("term", "latest Raft term"),
        ("commit", "index of the last committed entry"),
        ("node", "ID of the Swarm node that wrote the file"),
    ],
    ..ProbeKind::new(|input| {
        if let Some(leftover) = Leftover::parse(input.path) {
            return Box::new(leftover);
        }
        let content = WalContent { file: WalFile::new(input), records: 0 };
        Box::new(WalProbe { frames: FrameReader::new(input), content })
    })
};

/// The most gaps, and the most snapshot records, that are kept for one file.
const MAX_KEPT: usize = 256;

/// One WAL file, as [`check_node`](super::check_node) needs it.
#[derive(Debug, Default)]
pub struct WalFile {
    pub(super) name: Option<WalName>,
    pub(super) size: u64,
    pub(super) end: FileEnd,
    /// The running checksum at the start and at the end of the file.
    pub(super) checksums: Option<Checksums>,
    /// SHA-256 of the metadata, which names the node that wrote the file.
    pub(super) metadata: Option<[u8; 32]>,
    pub(super) entries: u64,
    /// Index of the last entry that adds or removes a manager; 0 if there is none.
    pub(super) last_membership_change: u64,
    pub(super) first: Option<u64>,
    /// The index of the last entry. If the file has none, it is the index of the last entry before the file.
    pub(super) last: u64,
    pub(super) gaps: VecDeque<Gap>,
    /// The snapshots that the log records.
    pub(super) snapshots: VecDeque<SnapshotName>,
    pub(super) state: Option<HardState>,
    /// The mutex allows the entries to be shrunk later, when all files together hold too much memory.
    encrypted: Mutex<EncryptedEntries>,
    max_held_bytes: u64,
    pub(super) plain_entries: Option<PlainEntries>,
    is_encrypted: bool,
    newest_snapshot: u64,
    node: Option<String>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Checksums {
    pub(super) at_start: u32,
    pub(super) at_end: u32,
}

/// A jump in the indexes of the entries. It occurs when a manager that has fallen behind receives a snapshot instead of
/// the entries that it missed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gap {
    /// The index of the last entry before the gap.
    pub(super) before: u64,
    /// The index of the first entry after the gap.
    pub(super) next: u64,
}

/// The unencrypted entries in a log that should be encrypted.
#[derive(Debug, Clone, Copy)]
pub(super) struct PlainEntries {
    pub(super) first_index: u64,
    pub(super) count: u64,
}

/// The state that Raft stores durably (its "hard state"), except for the node's vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct HardState {
    pub(super) term: u64,
    pub(super) commit: u64,
}

/// The newest encrypted entries, held until the key is known.
#[derive(Debug, Default)]
pub(super) struct EncryptedEntries {
    pub(super) entries: VecDeque<EncryptedEntry>,
    /// The number of entries at the front that have been *shortened*. Such an entry keeps only its first bytes, which
    /// are enough to test a key.
    shortened: usize,
    bytes: u64,
    /// The highest index among the entries that were dropped to save memory.
    pub(super) last_dropped: Option<u64>,
}

#[derive(Debug)]
pub(super) struct EncryptedEntry {
    pub(super) index: u64,
    pub(super) content: MaybeEncrypted,
}

struct WalProbe {
    frames: FrameReader,
    content: WalContent,
}

/// Receives the records of a file and builds its summary.
struct WalContent {
    file: WalFile,
    records: u64,
}

impl WalFile {
    fn new(input: &ProbeInput<'_>) -> Self {
        let name = file_name::parse_wal(input.path);
        Self {
            name,
            size: input.size,
            last: name.map_or(0, |name| name.index.saturating_sub(1)),
            max_held_bytes: input.limits.raft_held_bytes,
            is_encrypted: file_name::is_encrypted(input.path),
            ..Self::default()
        }
    }

    pub(super) fn encrypted_entries(&self) -> MutexGuard<'_, EncryptedEntries> {
        lock(&self.encrypted)
    }

    /// Memory used for encrypted entries.
    pub fn held_bytes(&self) -> u64 {
        self.encrypted_entries().bytes
    }

    /// Keeps only the start of the oldest encrypted entries, until all use at most `max_bytes`.
    pub fn shorten_to(&self, max_bytes: u64) {
        self.encrypted_entries().shorten_to(max_bytes);
    }

    /// Shortens the oldest encrypted entries, and then drops them, until they use at most `max_bytes`.
    pub fn shrink_to(&self, max_bytes: u64) {
        self.encrypted_entries().shrink_to(max_bytes);
    }

    fn add_metadata(&mut self, data: &[u8]) -> Result<(), String> {
        let metadata = Sha256::digest(data).into();
        if self.metadata.is_some_and(|known| known != metadata) {
            return Err("metadata differs from the metadata at the start of the file".to_owned());
        }
        self.metadata = Some(metadata);
        let mut fields = ProtobufFields(data);
        while let Ok(Some((field, value))) = fields.next() {
            // Field 2 holds the ID of the node. It is only used for a fact, so an implausible value is ignored.
            if let (2, FieldValue::Bytes(node)) = (field, value)
                && let Ok(node) = std::str::from_utf8(node)
                && node.len() <= 64
            {
                self.node = Some(node.to_owned());
            }
        }
        Ok(())
    }

    fn add_entry(&mut self, data: &[u8]) -> Result<(), String> {
        let (mut entry_type, mut index, mut content) = (0, 0, &[][..]);
        let mut fields = ProtobufFields(data);
        while let Some((field, value)) = fields.next().map_err(|_| "malformed entry")? {
            match (field, value) {
                (1, FieldValue::Number(number)) => entry_type = number,
                (3, FieldValue::Number(number)) => index = number,
                (4, FieldValue::Bytes(bytes)) => content = bytes,
                (1 | 3 | 4, _) => return Err("malformed entry".to_owned()),
                _ => {}
            }
        }
        // Type 0 is a normal entry, and types 1 and 2 are configuration changes. Only normal entries may be empty, so
        // an empty configuration change is a record whose type was altered.
        let is_valid_type = entry_type == 0 || (entry_type <= 2 && !content.is_empty());
        if index == 0 || !is_valid_type {
            return Err("invalid entry: no index, no content, or an unknown type".to_owned());
        }

        let previous = self.last.max(self.newest_snapshot);
        if self.name.is_some() && index > previous.saturating_add(1) {
            return Err(format!("entry {index} follows entry {previous}; those between them are missing"));
        }
        if index > self.last.saturating_add(1) {
            push_newest(&mut self.gaps, Gap { before: self.last, next: index });
        }

        self.first = self.first.or(Some(index));
        self.last = index;
        self.entries = self.entries.saturating_add(1);
        if entry_type > 0 {
            self.last_membership_change = index;
        }
        if self.is_encrypted && !content.is_empty() {
            self.add_encrypted(index, content)?;
        }
        Ok(())
    }

    fn add_encrypted(&mut self, index: u64, content: &[u8]) -> Result<(), String> {
        match MaybeEncrypted::parse(content) {
            None => return Err(format!("content of entry {index} is not an encrypted record")),
            Some(MaybeEncrypted::Plain(_)) => {
                let plain = self.plain_entries.get_or_insert(PlainEntries { first_index: index, count: 0 });
                plain.count = plain.count.saturating_add(1);
            }
            Some(content) => {
                let mut entries = self.encrypted_entries();
                entries.push(EncryptedEntry { index, content });
                entries.shrink_to(self.max_held_bytes);
            }
        }
        Ok(())
    }

    fn add_state(&mut self, data: &[u8]) -> Result<(), String> {
        let (mut term, mut commit) = (0, 0);
        let mut fields = ProtobufFields(data);
        while let Some((field, value)) = fields.next().map_err(|_| "malformed hard state")? {
            match (field, value) {
                (1, FieldValue::Number(number)) => term = number,
                // Field 2 is the vote.
                (2, FieldValue::Number(_)) => {}
                (3, FieldValue::Number(number)) => commit = number,
                _ => return Err("malformed hard state".to_owned()),
            }
        }
        let went_back = self.state.is_some_and(|known| term < known.term || commit < known.commit);
        if went_back || term == 0 {
            return Err("invalid hard state: its term is 0, or its term or commit index decreased".to_owned());
        }
        self.state = Some(HardState { term, commit });
        Ok(())
    }

    fn add_snapshot(&mut self, data: &[u8]) -> Result<(), String> {
        let (mut index, mut term) = (0, 0);
        let mut fields = ProtobufFields(data);
        while let Some((field, value)) = fields.next().map_err(|_| "malformed snapshot record")? {
            match (field, value) {
                (1, FieldValue::Number(number)) => index = number,
                (2, FieldValue::Number(number)) => term = number,
                (1 | 2, _) => return Err("malformed snapshot record".to_owned()),
                _ => {}
            }
        }
        self.newest_snapshot = self.newest_snapshot.max(index);
        push_newest(&mut self.snapshots, SnapshotName { term, index });
        Ok(())
    }

    /// Reports data after the zeros that end the log. If that data shows that entries were lost, `self.end` is
    /// corrected.
    fn check_hidden(&mut self, hidden: &HiddenRecords, result: &mut ProbeResult) {
        let last = self.last.max(self.newest_snapshot);
        let HiddenRecords { offset, last_index, commit, .. } = *hidden;
        let (code, message) = if commit > last {
            self.end = FileEnd::Damaged;
            let message = format!(
                "zeros before byte {offset} end the log after entry {last}, but entries up to {commit} were committed"
            );
            (&code::RAFT_LOG_DAMAGED, message)
        } else if last_index > last {
            self.end = FileEnd::Torn(offset);
            let message = format!(
                "zeros before byte {offset} end the log after entry {last}, but entries up to {last_index} follow"
            );
            (&code::RAFT_LOG_TORN, message)
        } else {
            let message = format!("data at byte {offset}, after the end of the log; the engine never reads it");
            (&code::RAFT_STRAY_BYTES, message)
        };
        result.add_fault(code, offset, message);
    }

    fn check_name(&self, initial_checksum: Option<u32>, result: &mut ProbeResult) {
        let Some(name) = self.name else {
            let message = "not a valid WAL file name; the file is ignored when the log is read";
            result.add_fault(&code::RAFT_WRONG_NAME, None, message);
            return;
        };
        if name.sequence == 0 && initial_checksum.is_some_and(|checksum| checksum != 0) {
            let message = "the file is named like the first file of the log, but continues an earlier file";
            result.add_fault(&code::RAFT_WRONG_NAME, None, message);
        }
        if (name.sequence == 0) != (name.index == 0) {
            result.add_fault(&code::RAFT_WRONG_NAME, None, "invalid file name: only one of its two numbers is 0");
        }
    }

    fn add_facts(&self, result: &mut ProbeResult) {
        if let Some(name) = self.name {
            result.add_fact("sequence", name.sequence.to_string());
        }
        result.add_fact("entries", self.entries.to_string());
        if let Some(first) = self.first {
            result.add_fact("first-index", first.to_string());
            result.add_fact("last-index", self.last.to_string());
        }
        if let Some(state) = self.state {
            result.add_fact("term", state.term.to_string());
            result.add_fact("commit", state.commit.to_string());
        }
        if let Some(node) = &self.node {
            result.add_fact("node", node.clone());
        }
    }
}

impl EncryptedEntries {
    /// Whether the file has entries that need a key, even if none is held any more.
    pub(super) fn need_key(&self) -> bool {
        self.last_dropped.is_some() || !self.entries.is_empty()
    }

    fn push(&mut self, entry: EncryptedEntry) {
        self.bytes = self.bytes.saturating_add(to_u64(entry.content.memory_bytes()));
        self.entries.push_back(entry);
    }

    fn shorten_to(&mut self, max_bytes: u64) {
        while self.bytes > max_bytes
            && let Some(entry) = self.entries.get_mut(self.shortened)
        {
            let before = entry.content.memory_bytes();
            entry.content.shorten();
            self.bytes = self.bytes.saturating_sub(to_u64(before.saturating_sub(entry.content.memory_bytes())));
            self.shortened = self.shortened.saturating_add(1);
        }
    }

    fn shrink_to(&mut self, max_bytes: u64) {
        self.shorten_to(max_bytes);
        while self.bytes > max_bytes {
            let Some(oldest) = self.entries.pop_front() else { break };
            self.bytes = self.bytes.saturating_sub(to_u64(oldest.content.memory_bytes()));
            self.shortened = self.shortened.saturating_sub(1);
            self.last_dropped = self.last_dropped.max(Some(oldest.index));
        }
    }
}

impl RecordHandler for WalContent {
    fn handle(&mut self, record: &WalRecord<'_>) -> Result<(), String> {
        self.records = self.records.saturating_add(1);
        match record.record_type {
            CHECKSUM if record.data.is_empty() => Ok(()),
            METADATA => self.file.add_metadata(record.data),
            _ if self.records == 2 => Err("the second record of a file must be its metadata".to_owned()),
            ENTRY => self.file.add_entry(record.data),
            STATE => self.file.add_state(record.data),
            SNAPSHOT => self.file.add_snapshot(record.data),
            other => Err(format!("unexpected record of type {other}")),
        }
    }
}

impl Probe for WalProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.frames.feed(bytes, &mut self.content);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let Self { mut frames, content: WalContent { mut file, .. } } = *self;
        let mut result = ProbeResult::default();
        file.end = frames.finish();
        let initial_checksum = frames.initial_checksum;
        result.extend_faults(frames.faults.drain(..));
        if let Some(hidden) = &frames.hidden {
            file.check_hidden(hidden, &mut result);
        }
        if file.end != FileEnd::Damaged {
            if file.metadata.is_none() {
                file.end = FileEnd::Damaged;
                result.add_fault(&code::RAFT_LOG_DAMAGED, 0, "metadata record at the start of the file is missing");
            }
            file.checksums = initial_checksum.map(|initial| Checksums { at_start: initial, at_end: frames.checksum() });
        }
        file.check_name(initial_checksum, &mut result);
        file.add_facts(&mut result);
        result.evidence.push(Evidence::RaftLog(Box::new(file)));
        result
    }
}

/// Appends to the list, and drops its oldest item when it is full.
fn push_newest<T>(list: &mut VecDeque<T>, item: T) {
    if list.len() >= MAX_KEPT {
        list.pop_front();
    }
    list.push_back(item);
}
