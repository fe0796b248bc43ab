//! The probe `redis-rdb` checks a snapshot of Redis or Valkey, which is called an RDB file.
//!
//! ```text
//! REDIS0011 │ settings, keys and values │ 0xFF │ CRC-64 of all earlier bytes
//! ```
//! The checksum covers the entire file, so the keys are not parsed. The source of these facts is `src/rdb.c` of Redis.

use crc_fast::{CrcAlgorithm, Digest};
use veritar_archive::{RDB_HEADER_BYTES, rdb_version};
use veritar_core::code::{self, Severity};
use veritar_core::known::rule_set;
use veritar_core::{Area, base_name, hold_back, keep_head, to_u64};

use crate::kind::{DatabaseFormat, Probe, ProbeKind};
use crate::result::{ContentFault, ProbeResult};

const END_MARKER: u8 = 0xFF;
const CHECKSUM_BYTES: usize = 8;
/// Earlier versions of the format end with the end marker.
const FIRST_VERSION_WITH_CHECKSUM: u16 = 5;

/// A server ends the transfer of a snapshot with this many hexadecimal digits. `redis-cli --rdb -` cannot remove them
/// from its output, and Redis ignores them when it loads the file.
const TRANSFER_MARK_BYTES: usize = 40;

/// The number of bytes at the end that are kept out of the checksum, and searched for the end of the snapshot. Redis
/// ignores what follows a snapshot, and this leaves room for a transfer mark and a line of text.
const TAIL_BYTES: usize = 256;

/// The first bytes of a snapshot.
const MAGICS: [&[u8; MAGIC_BYTES]; 2] = [b"REDIS0", b"VALKEY"];
const MAGIC_BYTES: usize = 6;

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
            second_snapshot: None,
        })
    })
};

pub(crate) static FORMAT: DatabaseFormat = DatabaseFormat {
    file: veritar_archive::SingleFile::RedisSnapshot,
    probes: &[&KIND],
    rule_sets: &[rule_set::REDIS],
    areas: &[Area::Redis],
    truncated: Some(&code::REDIS_TRUNCATED),
};

struct Snapshot {
    /// Whether the file has the name that Redis uses until it has finished writing. Redis never loads such a file.
    is_temporary: bool,
    header: Vec<u8>,
    tail: Vec<u8>,
    before_tail: Digest,
    bytes: u64,
    /// The offset of a snapshot that follows the first one. The checksum at the end of the file cannot show this,
    /// because the CRC of a snapshot together with its checksum is zero.
    second_snapshot: Option<u64>,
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

    /// Examines the end of a file whose last bytes are `tail`.
    fn best_ending(&self, tail: &[u8], version: u16) -> Ending {
        // Only a checksum can confirm that the snapshot ends before other data.
        let mut earlier_ends = (0..tail.len()).filter_map(|end| tail.get(..end));
        if earlier_ends.any(|tail| self.ending(tail, version) == Ending::Confirmed) {
            return Ending::Confirmed;
        }
        let at_end = self.ending(tail, version);
        match tail.split_last_chunk::<TRANSFER_MARK_BYTES>() {
            Some((before, mark)) if mark.iter().all(u8::is_ascii_hexdigit) => at_end.min(self.ending(before, version)),
            _ => at_end,
        }
    }

    /// Adds `bytes` to the tail, and notes a second snapshot if they end with its magic.
    fn push(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        keep_head(&mut self.header, bytes, RDB_HEADER_BYTES);
        hold_back(&mut self.tail, bytes, TAIL_BYTES, |older| self.before_tail.update(older));

        if let Some((before, magic)) = self.tail.split_last_chunk::<MAGIC_BYTES>()
            && MAGICS.contains(&magic)
            && self.second_snapshot.is_none()
            && rdb_version(&self.header)
                .is_some_and(|version| self.best_ending(before, version) <= Ending::WithoutChecksum)
        {
            self.second_snapshot = Some(self.bytes.saturating_sub(to_u64(MAGIC_BYTES)));
        }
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
        // The input is divided wherever a magic may end. One that began in the previous piece ends in the first bytes.
        let starts = MAGICS.into_iter().flat_map(|magic| memchr::memmem::find_iter(bytes, magic));
        let mut ends: Vec<usize> = starts.map(|start| start.saturating_add(MAGIC_BYTES)).collect();
        ends.extend((1..MAGIC_BYTES.min(bytes.len())).chain([bytes.len()]));
        ends.sort_unstable();

        let mut start = 0;
        for end in ends {
            self.push(bytes.get(start..end).unwrap_or_default());
            start = end;
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        let Some(version) = rdb_version(&self.header) else {
            result.add_fault(&code::REDIS_HEADER, 0, "Redis snapshot has no valid header");
            return result;
        };
        result.add_fact("version", version.to_string());

        match self.second_snapshot {
            Some(offset) => {
                result.add_fault(&code::REDIS_APPENDED, offset, "a second Redis snapshot follows the first")
            }
            None => result.extend_faults(self.fault(self.best_ending(&self.tail, version))),
        }
        result
    }
}
