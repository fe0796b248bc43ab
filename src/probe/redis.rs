//! The probe `redis-rdb` checks a snapshot of Redis or Valkey, which is called an RDB file.
//!
//! ```text
//! REDIS0011 │ settings, keys and values │ 0xFF │ CRC-64 of all earlier bytes
//! ```
//! The checksum covers the entire file, so the keys are not parsed. The source of these facts is `src/rdb.c` of Redis.

use crc_fast::{CrcAlgorithm, Digest};
use veritar_archive::{RDB_HEADER_BYTES, rdb_version};
use veritar_core::code::{self, Severity};
use veritar_core::{base_name, to_u64};

use crate::kind::{Probe, ProbeKind};
use crate::result::{ContentFault, ProbeResult};

const END_MARKER: u8 = 0xFF;
const CHECKSUM_BYTES: usize = 8;
/// Earlier versions of the format end with the end marker.
const FIRST_VERSION_WITH_CHECKSUM: u16 = 5;

/// A server ends the transfer of a snapshot with this many hexadecimal digits. `redis-cli --rdb -` cannot remove them
/// from its output, and Redis ignores them when it loads the file.
const TRANSFER_MARK_BYTES: usize = 40;

/// The number of bytes at the end that are kept out of the checksum until the file has ended.
const TAIL_BYTES: usize = 1 + CHECKSUM_BYTES + TRANSFER_MARK_BYTES;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "redis-rdb",
    about: "checks the header, the end marker and the CRC-64 of a snapshot of Redis or Valkey, such as `dump.rdb`",
    facts: &[("version", "version of the RDB format")],
    ..ProbeKind::new(|input| {
        Box::new(Snapshot {
            is_temporary: base_name(input.path).starts_with(b"temp-"),
            header: Vec::new(),
            tail: Vec::new(),
            before_tail: Digest::new(CrcAlgorithm::Crc64Redis),
            bytes: 0,
        })
    })
};

struct Snapshot {
    /// Whether the file has the name that Redis uses until it has finished writing. Redis never loads such a file.
    is_temporary: bool,
    header: Vec<u8>,
    tail: Vec<u8>,
    before_tail: Digest,
    bytes: u64,
}

/// The ways in which a snapshot can end, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Ending {
    Confirmed,
    WithoutChecksum,
    WrongChecksum,
    NoEndMarker,
}

impl Snapshot {
    /// Examines the end of the snapshot, assuming that `tail` is the part of the file's tail that belongs to it.
    fn ending(&self, tail: &[u8], version: u16) -> Ending {
        if version < FIRST_VERSION_WITH_CHECKSUM {
            return if tail.last() == Some(&END_MARKER) { Ending::WithoutChecksum } else { Ending::NoEndMarker };
        }
        let Some((covered, stored)) = tail.split_last_chunk::<CHECKSUM_BYTES>() else { return Ending::NoEndMarker };
        if covered.last() != Some(&END_MARKER) {
            return Ending::NoEndMarker;
        }

        let mut checksum = self.before_tail;
        checksum.update(covered);
        match u64::from_le_bytes(*stored) {
            0 => Ending::WithoutChecksum,
            stored if stored == checksum.finalize() => Ending::Confirmed,
            _ => Ending::WrongChecksum,
        }
    }

    fn tail_without_transfer_mark(&self) -> Option<&[u8]> {
        let (tail, mark) = self.tail.split_last_chunk::<TRANSFER_MARK_BYTES>()?;
        mark.iter().all(u8::is_ascii_hexdigit).then_some(tail)
    }

    fn fault(&self, ending: Ending) -> Option<ContentFault> {
        let (code, message) = match ending {
            Ending::Confirmed => return None,
            Ending::WithoutChecksum => {
                (&code::REDIS_NO_CHECKSUM, "Redis snapshot has no checksum, so changed bytes cannot be detected")
            }
            Ending::WrongChecksum => (&code::REDIS_CHECKSUM, "Redis snapshot does not match its checksum"),
            Ending::NoEndMarker => (&code::REDIS_TRUNCATED, "Redis snapshot is truncated: it has no end marker"),
        };
        let severity = self.is_temporary.then_some(Severity::Warning);
        Some(ContentFault { code, severity, message: message.to_owned(), offset: Some(self.bytes) })
    }
}

impl Probe for Snapshot {
    fn update(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        self.header.extend(bytes.iter().take(RDB_HEADER_BYTES.saturating_sub(self.header.len())));

        // The oldest bytes leave the tail first, and only then those that have just arrived.
        let excess = self.tail.len().saturating_add(bytes.len()).saturating_sub(TAIL_BYTES);
        let from_tail = excess.min(self.tail.len());
        self.before_tail.update(self.tail.drain(..from_tail).as_slice());
        let (older, newest) = bytes.split_at(excess.saturating_sub(from_tail));
        self.before_tail.update(older);
        self.tail.extend_from_slice(newest);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        let Some(version) = rdb_version(&self.header) else {
            result.add_fault(&code::REDIS_HEADER, 0, "Redis snapshot has no valid header");
            return result;
        };
        result.add_fact("version", version.to_string());

        let possible_tails = [Some(self.tail.as_slice()), self.tail_without_transfer_mark()];
        let best = possible_tails.into_iter().flatten().map(|tail| self.ending(tail, version)).min();
        result.extend_faults(self.fault(best.unwrap_or(Ending::NoEndMarker)));
        result
    }
}
