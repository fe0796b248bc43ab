//! The probe `raft-snapshot` checks one snapshot of a Raft log.
//!
//! A snapshot file is a protobuf message with two fields: a CRC-32C, and the content that it covers.
//!
//! A Raft log is a sequence of entries, numbered by their *index*. A snapshot holds the state up to one of them. A
//! *term* numbers the period of one leader. The *voting members* are the managers of the Swarm.

use std::sync::Mutex;

use veritar_core::{base_name, code, to_u64};
use zeroize::Zeroizing;

use super::encryption::MaybeEncrypted;
use super::file_name::{self, SnapshotName};
use super::lock;
use super::protobuf::{FieldValue, ProtobufFields};
use super::snapshot_content::{ContentCollector, SnapshotMessage};
use crate::crc32c;
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;

/// The catalog entry.
pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "raft-snapshot",
    about: "checks a snapshot of a Raft log, in a file named `<term>-<index>.snap`. The checksum must be correct. The \
            term and index in the file name must match those in the content",
    facts: &[
        ("index", "index of the last entry in the snapshot"),
        ("term", "term of the last entry in the snapshot"),
        ("managers", "number of servers that have a vote in the Raft cluster"),
    ],
    ..ProbeKind::new(|input| Box::new(SnapshotProbe::new(input)))
};

/// Upper bound of the fields before the content: a tag, the checksum, a tag, the length.
const MAX_HEADER_BYTES: usize = 17;
/// The protobuf tag of field 2, which holds the content.
const CONTENT_TAG: u8 = 0x12;

/// A valid snapshot, as [`check_node`](super::check_node) needs it.
#[derive(Debug)]
pub struct RaftSnapshot {
    pub(super) name: SnapshotName,
    /// Number of voting members.
    pub(super) voters: u64,
    pub(super) content: SnapshotContent,
}

#[derive(Debug)]
pub(super) enum SnapshotContent {
    /// The content is not encrypted, as expected in a log without encryption.
    Plain,
    /// The content is not encrypted, although its directory is for encrypted files.
    UnexpectedPlain,
    /// The content is kept until its key is known. If all files together hold too much memory, it is cut down to its
    /// start. That happens through a shared reference, hence the mutex.
    Encrypted(Mutex<MaybeEncrypted>),
}

impl RaftSnapshot {
    /// Memory used for the encrypted content.
    pub fn held_bytes(&self) -> u64 {
        match &self.content {
            SnapshotContent::Encrypted(record) => to_u64(lock(record).memory_bytes()),
            _ => 0,
        }
    }

    /// Keeps only the start of the encrypted content if it uses more than `max_bytes`.
    pub fn shorten_to(&self, max_bytes: u64) {
        if self.held_bytes() > max_bytes
            && let SnapshotContent::Encrypted(record) = &self.content
        {
            lock(record).shorten();
        }
    }
}

struct SnapshotProbe {
    name: Option<SnapshotName>,
    is_encrypted: bool,
    /// Docker renames a damaged snapshot to `.broken`.
    is_renamed: bool,
    partial_header: Zeroizing<Vec<u8>>,
    header: Option<SnapshotHeader>,
    checksum: u32,
    content: ContentCollector,
}

#[derive(Clone, Copy)]
struct SnapshotHeader {
    checksum: u32,
    content_bytes: u64,
}

impl SnapshotProbe {
    fn new(input: &ProbeInput<'_>) -> Self {
        Self {
            name: file_name::parse_snapshot(input.path),
            is_encrypted: file_name::is_encrypted(input.path),
            is_renamed: base_name(input.path).ends_with(b".broken"),
            partial_header: Zeroizing::new(Vec::with_capacity(MAX_HEADER_BYTES)),
            header: None,
            checksum: 0,
            content: ContentCollector::new(input.limits.raft_held_bytes),
        }
    }

    /// Parses `partial_header`, and passes any bytes after the header on as content. If the header is invalid,
    /// `self.header` stays `None`.
    fn parse_header(&mut self) {
        let mut fields = ProtobufFields(&self.partial_header);
        let Ok(Some((1, FieldValue::Number(checksum)))) = fields.next() else { return };
        let Ok(checksum) = u32::try_from(checksum) else { return };
        let Some(rest) = fields.0.strip_prefix(&[CONTENT_TAG]) else { return };
        fields = ProtobufFields(rest);
        let Ok(content_bytes) = fields.varint() else { return };
        self.header = Some(SnapshotHeader { checksum, content_bytes });
        let content = Zeroizing::new(fields.0.to_vec());
        self.add_content(&content);
    }

    fn add_content(&mut self, bytes: &[u8]) {
        self.checksum = crc32c::append(self.checksum, bytes);
        self.content.add(bytes);
    }

    /// Checks length and checksum.
    fn check_header(&self) -> Result<(), String> {
        let Some(header) = self.header else {
            return Err("not a Raft snapshot".to_owned());
        };
        if header.content_bytes != self.content.bytes {
            return Err(format!("content has {} bytes, expected {}", self.content.bytes, header.content_bytes));
        }
        if header.checksum == 0 || header.content_bytes == 0 {
            return Err("snapshot is empty".to_owned());
        }
        if header.checksum != self.checksum {
            return Err(format!("checksum is {:08x}, expected {:08x}", self.checksum, header.checksum));
        }
        Ok(())
    }

    fn check_message(&self, message: SnapshotMessage, result: &mut ProbeResult) {
        let name = SnapshotName { term: message.term, index: message.index };
        result.add_fact("index", name.index.to_string());
        result.add_fact("term", name.term.to_string());
        result.add_fact("managers", message.voters.to_string());
        if self.name != Some(name) {
            let message = format!("file name must be {:016x}-{:016x}.snap to match the content", name.term, name.index);
            result.add_fault(&code::RAFT_WRONG_NAME, None, message);
        }
        let content = match message.record {
            _ if !self.is_encrypted => SnapshotContent::Plain,
            None | Some(MaybeEncrypted::Plain(_)) => SnapshotContent::UnexpectedPlain,
            Some(record) => SnapshotContent::Encrypted(Mutex::new(record)),
        };
        let snapshot = RaftSnapshot { name, voters: message.voters, content };
        result.evidence.push(Evidence::RaftSnapshot(Box::new(snapshot)));
    }
}

impl Probe for SnapshotProbe {
    fn update(&mut self, bytes: &[u8]) {
        if self.header.is_some() {
            self.add_content(bytes);
            return;
        }
        let missing = MAX_HEADER_BYTES.saturating_sub(self.partial_header.len());
        if missing == 0 {
            return;
        }
        let (header, rest) = bytes.split_at_checked(missing).unwrap_or((bytes, &[]));
        self.partial_header.extend_from_slice(header);
        if self.partial_header.len() == MAX_HEADER_BYTES {
            self.parse_header();
            if self.header.is_some() {
                self.add_content(rest);
            }
        }
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if self.is_renamed {
            let message = "Docker found this snapshot damaged at an earlier start and renamed it";
            result.add_fault(&code::RAFT_SNAPSHOT_BROKEN, None, message);
            return result;
        }
        if self.partial_header.len() < MAX_HEADER_BYTES {
            self.parse_header();
        }
        if let Err(message) = self.check_header() {
            result.add_fault(&code::RAFT_SNAPSHOT_DAMAGED, None, message);
            return result;
        }
        match self.content.parse() {
            Some(message) => self.check_message(message, &mut result),
            None => {
                let message = "checksum matches, but the content is not a snapshot";
                result.add_fault(&code::RAFT_SNAPSHOT_DAMAGED, None, message);
            }
        }
        result
    }
}
