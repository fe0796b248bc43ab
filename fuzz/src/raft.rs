//! Probes of Raft logs, snapshots and key files, and the comparison of their results.

use veritar_core::{Limits, Secret};
use veritar_probe::{Evidence, NodeFiles, ProbeInput, ProbeResult, ProbeSettings, check_node, find_probe};

use crate::pieces::Random;
use crate::seeds::{self, Seeds};

const LOG: &str = "raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal";
const SNAPSHOT: &str = "raft/snap-v3-encrypted/0000000000000001-0000000000000001.snap";
const KEY: &str = "certificates/swarm-node.key";
const UNLOCK: &str = "SWMKEY-1-Hq1TLyTxex4kwbp0TIQduzr40OtMifPuUK1JkB7pNig";

/// Probes the input as a log, a snapshot and a key file, unchanged or as records with valid checksums. The results must
/// not depend on the sizes of the pieces, no valid checksum may be reported, and comparing the results must not panic.
pub(crate) fn probe_raft(data: &[u8]) {
    let (framed, content) = data.split_last().map_or((false, data), |(mode, data)| (mode & 1 == 1, data));
    let (log, snapshot) = if framed { frame(content) } else { (content.to_vec(), content.to_vec()) };
    let results = [
        run_probe("raft-log", LOG, &log),
        run_probe("raft-snapshot", SNAPSHOT, &snapshot),
        run_probe("swarm-key", KEY, content),
    ];
    if framed {
        // The records may be invalid, but not their checksums.
        assert!(results[0].faults().iter().all(|fault| !fault.message.contains("checksum of the record")));
    }
    let (mut logs, mut snapshots, mut keys) = (Vec::new(), Vec::new(), Vec::new());
    for evidence in results.iter().flat_map(|result| &result.evidence) {
        match evidence {
            Evidence::RaftLog(log) => logs.push((0, &**log)),
            Evidence::RaftSnapshot(snapshot) => snapshots.push((1, &**snapshot)),
            Evidence::SwarmKey(key) => keys.push((2, &**key)),
            other => panic!("{other:?}"),
        }
    }
    let unlock = [Secret::new(UNLOCK.as_bytes().to_vec())];
    let files = |logs, snapshots, keys| NodeFiles { logs, snapshots, keys, leftovers: Some(Vec::new()), applied: None };
    check_node(&files(logs.clone(), Vec::new(), keys.clone()), &[]);
    check_node(&files(Vec::new(), snapshots.clone(), keys.clone()), &unlock);
    let comparison = check_node(&files(logs, snapshots, keys), &unlock);
    assert!(comparison.faults.iter().all(|(_, fault)| !fault.message.is_empty()));
}

pub(crate) fn seeds() -> Seeds {
    let mut files = Vec::new();
    for archive in seeds::files("corpus/good", &[".tgz"]) {
        files.extend(seeds::members(flate2::read::GzDecoder::new(archive.as_slice()), &[".wal", ".snap", ".key"]));
    }
    seeds::with_endings(&files, &[[0], [1]])
}

fn run_probe(name: &str, path: &str, content: &[u8]) -> ProbeResult {
    let mut limits = Limits::default();
    limits.probe_bytes = 1 << 16;
    limits.raft_held_bytes = 1 << 12;
    let kind = find_probe(name).expect("the probe exists");
    let run = |size: usize| {
        let settings = ProbeSettings::new();
        let input = ProbeInput {
            path: path.as_bytes(),
            size: content.len() as u64,
            settings: &settings,
            limits: &limits,
            restore_time: None,
        };
        let mut probe = (kind.start)(&input);
        content.chunks(size).for_each(|piece| probe.update(piece));
        probe.finish()
    };
    let whole = run(content.len().max(1));
    for size in [1, 7, 4093] {
        let again = run(size);
        assert_eq!(again.faults(), whole.faults(), "{name} in pieces of {size}");
        assert_eq!(again.facts(), whole.facts(), "{name} in pieces of {size}");
        assert_eq!(again.evidence.len(), whole.evidence.len(), "{name} in pieces of {size}");
    }
    whole
}

/// A log with the input as its records, and a snapshot with the input as its data, both with valid checksums.
fn frame(data: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let mut random = Random::from(data);
    let mut log = Vec::new();
    let mut checksum = 0;
    record(&mut log, 4, 0, None);
    let mut rest = data;
    let mut kind = 1;
    while !rest.is_empty() {
        let (part, after) = rest.split_at(1 + random.below(rest.len()));
        if kind == 4 {
            record(&mut log, kind, checksum, None);
        } else {
            checksum = crc32c(checksum, part);
            record(&mut log, kind, checksum, Some(part));
        }
        kind = [1, 2, 2, 2, 3, 4, 5][random.below(7)];
        rest = after;
    }
    log.resize(log.len().next_multiple_of(512), 0);
    let mut snapshot = vec![8];
    number(&mut snapshot, u64::from(crc32c(0, data)));
    snapshot.push(0x12);
    number(&mut snapshot, data.len() as u64);
    snapshot.extend_from_slice(data);
    (log, snapshot)
}

fn record(log: &mut Vec<u8>, kind: u8, checksum: u32, data: Option<&[u8]>) {
    let mut record = vec![8, kind, 0x10];
    number(&mut record, u64::from(checksum));
    if let Some(data) = data {
        record.push(0x1A);
        number(&mut record, data.len() as u64);
        record.extend_from_slice(data);
    }
    let padding = record.len().wrapping_neg() & 7;
    let top = if padding == 0 { 0 } else { 0x80 | padding as u64 };
    log.extend_from_slice(&(record.len() as u64 | top << 56).to_le_bytes());
    record.resize(record.len() + padding, 0);
    log.extend_from_slice(&record);
}

fn number(bytes: &mut Vec<u8>, mut number: u64) {
    while number > 0x7F {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

/// CRC-32C by its polynomial.
fn crc32c(before: u32, bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!before, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| (crc >> 1) ^ (0x82F6_3B78 & (crc & 1).wrapping_neg()))
    })
}
