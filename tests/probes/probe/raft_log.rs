//! Probe `raft-log`: WAL files built by etcd's definition, one written by etcd, and every kind of damage.

use std::process::Stdio;

use support::launch::{send_signal, tool};
use support::program;
use veritar_core::Limits;
use veritar_probe::{ProbeInput, ProbeResult, ProbeSettings, find_probe};
use veritar_testkit::raft::{FILE_BYTES, Wal, clear, crc32c, sealed};

use super::{codes, fact, run_probe};

const FIRST: &str = "swarm/raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal";
const SECOND: &str = "swarm/raft/wal-v3-encrypted/0000000000000001-0000000000000005.wal";
const KEY: [u8; 32] = [9; 32];

fn read(path: &str, content: &[u8]) -> ProbeResult {
    run_probe("raft-log", path, content, &ProbeSettings::new(), None)
}

/// Like [`read`], but in one piece only, for files of 64 MB.
fn read_once(path: &str, content: &[u8]) -> ProbeResult {
    let kind = find_probe("raft-log").unwrap();
    let (settings, limits) = (ProbeSettings::new(), Limits::default());
    let size = content.len() as u64;
    let input = ProbeInput { path: path.as_bytes(), size, settings: &settings, limits: &limits, restore_time: None };
    let mut probe = (kind.start)(&input);
    probe.update(content);
    probe.finish()
}

fn good() -> Wal {
    Wal::first("node").entries(1, 3, &KEY).state(2, 2).entries(4, 4, &KEY).state(2, 4)
}

#[test]
fn valid_wal_files() {
    // The published check value of CRC-32C.
    assert_eq!(crc32c(0, b"123456789"), 0xE306_9283);
    for content in [good().bytes, good().spare()] {
        let result = read(FIRST, &content);
        assert_eq!(codes(&result), [""; 0]);
        assert_eq!(fact(&result, "entries"), ["4"]);
        assert_eq!(fact(&result, "sequence"), ["0"]);
        assert_eq!(fact(&result, "first-index"), ["1"]);
        assert_eq!(fact(&result, "last-index"), ["4"]);
        assert_eq!(fact(&result, "term"), ["2"]);
        assert_eq!(fact(&result, "commit"), ["4"]);
        assert_eq!(fact(&result, "node"), ["node"]);
    }
    let full = read_once(FIRST, &good().full());
    assert_eq!((codes(&full), fact(&full, "entries")), (vec![], vec!["4"]));
    // The second file continues the checksum, and a new leader replaces entry 6.
    let first = good();
    let second = Wal::new(first.crc, "node").state(2, 4).entries(5, 6, &KEY).entry(6, 3, b"").state(3, 6);
    let result = read(SECOND, &second.spare());
    assert_eq!(codes(&result), ["raft/log-damaged"; 0]);
    assert_eq!(fact(&result, "last-index"), ["6"]);
    assert_eq!(fact(&result, "entries"), ["3"]);
}

#[test]
fn every_flipped_bit_is_found() {
    let good = good();
    let end = good.bytes.len();
    let content = good.spare();
    let mut named = std::collections::BTreeMap::<&str, usize>::new();
    for bit in (0..end * 8).chain((end * 8..content.len() * 8).step_by(97)) {
        let mut bad = content.clone();
        bad[bit / 8] ^= 1 << (bit % 8);
        let result = read_once(FIRST, &bad);
        let found = codes(&result);
        assert!(!found.is_empty(), "bit {} of byte {} was not found", bit % 8, bit / 8);
        // Bits after the end, in padding and unused bits of a length are never read, so they are only stray bytes.
        let expected = match bit / 8 {
            // The length of zero that ends the log: now a record of zeros seems to start there.
            at if (end..end + 8).contains(&at) => &["raft/log-damaged", "raft/log-torn"][..],
            at if at > end => &["raft/stray-bytes"],
            _ => &["raft/log-damaged", "raft/stray-bytes"],
        };
        assert!(expected.contains(&found[0]), "bit {} of byte {}: {found:?}", bit % 8, bit / 8);
        *named.entry(found[0]).or_default() += 1;
    }
    // Only a few bytes of each record are padding, and four bits of its length are unused.
    assert!(named["raft/log-damaged"] > end * 6, "{named:?}");
}

#[test]
fn truncation_inside_a_record_is_found() {
    let good = good();
    let ends: Vec<usize> = good.records.iter().copied().chain([good.bytes.len()]).collect();
    for cut in 0..good.bytes.len() {
        let result = read_once(FIRST, &good.bytes[..cut]);
        let expected = match ends.iter().position(|end| *end == cut) {
            // A WAL file has at least two records.
            Some(0 | 1) => vec!["raft/log-damaged"],
            Some(_) => vec![],
            None => vec!["raft/log-cut"],
        };
        assert_eq!(codes(&result), expected, "cut at {cut}");
    }
}

#[test]
fn only_the_last_record_may_be_torn() {
    // The last record spans three sectors, of which one or two were not written.
    let before = good().entry(5, 2, &sealed(&KEY, 5, &[1; 1200]));
    let last = *before.records.last().unwrap();
    let edges: Vec<usize> = (last..before.bytes.len()).filter(|at| at % 512 == 0).collect();
    assert!(edges.len() >= 2, "{last} to {}", before.bytes.len());
    for (from, to) in [(edges[0], edges[1]), (edges[1], before.bytes.len()), (edges[0], before.bytes.len())] {
        let mut torn = before.clone();
        torn.bytes[from..to].fill(0);
        let result = read(FIRST, &torn.clone().spare());
        assert_eq!(codes(&result), ["raft/log-torn"], "{from} to {to}");
        assert_eq!(result.faults()[0].offset, Some(last as u64));
        assert_eq!(fact(&result, "last-index"), ["4"]);
        // Followed by other data, it is damaged.
        let mut more = torn.spare();
        let place = more.len() - 1;
        more[place] = 1;
        assert_eq!(codes(&read(FIRST, &more)), ["raft/log-damaged"], "{from} to {to}");
    }
    // Zeros in only a part of a sector are damage.
    let mut bad = before.clone();
    bad.bytes[edges[0]..edges[0] + 100].fill(0);
    assert_eq!(codes(&read(FIRST, &bad.spare())), ["raft/log-damaged"]);
}

/// The engine takes a length of zero for the end of the log, and drops the records after it.
#[test]
fn zeros_do_not_hide_committed_entries() {
    // Like an engine with one manager: each entry is committed by the next record.
    let committed = |wal: Wal, index| wal.entry(index, 2, &sealed(&KEY, index, &[7; 700])).state(2, index);
    let wal = (1..=12).fold(Wal::first("node"), committed);
    let end = wal.bytes.len();
    for start in &wal.records[3..wal.records.len() - 2] {
        for length in [8, 512, 4096] {
            let mut bad = wal.clone();
            bad.bytes[*start..(start + length).min(end - 40)].fill(0);
            assert_eq!(codes(&read(FIRST, &bad.spare())), ["raft/log-damaged"], "{length} bytes at {start}");
        }
    }
    for sector in (512..end - 512).step_by(512) {
        let mut bad = wal.clone();
        bad.bytes[sector..sector + 512].fill(0);
        assert_eq!(codes(&read(FIRST, &bad.spare())), ["raft/log-damaged"], "sector at {sector}");
    }
    // An entry that was not committed yet: a crash during a write does the same.
    let mut torn = wal.clone().entries(13, 14, &KEY);
    torn.bytes[end..*torn.records.last().unwrap()].fill(0);
    assert_eq!(codes(&read(FIRST, &torn.spare())), ["raft/log-torn"]);
    // A copy of earlier records is no loss.
    let mut copy = wal.clone().spare();
    let free = end.next_multiple_of(512) + 512;
    copy.copy_within(1024..1536, free);
    assert_eq!(codes(&read(FIRST, &copy)), ["raft/stray-bytes"]);
}

#[test]
fn record_with_an_unwritten_header_is_torn() {
    // The size of the first entry puts the header of the last record at the start of a sector, or across it.
    for over in [0, 8, 16, 24] {
        let base = Wal::first("node");
        let filled = (1..2000).map(|size| base.clone().entry(1, 2, &clear(&vec![3; size])));
        let wal = filled.into_iter().find(|wal| (wal.bytes.len() + 8 + over) % 512 == 0).unwrap();
        let mut torn = wal.entry(2, 2, &clear(&[4; 600]));
        let last = *torn.records.last().unwrap();
        torn.bytes[last + 8 + over..].fill(0);
        let result = read("wal/0000000000000000-0000000000000000.wal", &torn.spare());
        assert_eq!(codes(&result), ["raft/log-torn"], "{over}");
        assert_eq!(result.faults()[0].offset, Some(last as u64));
    }
}

#[test]
fn missing_entries_are_found() {
    let gap = Wal::first("node").entries(1, 2, &KEY).entries(4, 4, &KEY);
    assert_eq!(codes(&read(FIRST, &gap.spare())), ["raft/log-damaged"]);
    // A snapshot from the leader may replace them.
    let with_snapshot = Wal::first("node").entries(1, 2, &KEY).snapshot(9, 2).entries(10, 10, &KEY);
    assert_eq!(codes(&read(FIRST, &with_snapshot.spare())), [""; 0]);
    // By its name, this file starts with entry 5.
    let late = Wal::new(1, "node").entries(6, 6, &KEY);
    assert_eq!(codes(&read(SECOND, &late.spare())), ["raft/log-damaged"]);
}

#[test]
fn invalid_records_are_damage() {
    let codes_of = |wal: Wal| codes(&read(FIRST, &wal.spare()));
    let damaged = ["raft/log-damaged"];
    let empty = || Wal { bytes: Vec::new(), crc: 0, records: Vec::new() };
    assert_eq!(codes_of(empty()), damaged, "nothing");
    assert_eq!(codes_of(empty().record(1, b"")), damaged, "no checksum record first");
    assert_eq!(codes_of(good().record(6, b"")), damaged, "an unknown type");
    assert_eq!(codes_of(good().record(1, b"\x08\x01")), damaged, "metadata of another node");
    assert_eq!(codes_of(good().state(1, 4)), damaged, "a lower term");
    assert_eq!(codes_of(good().state(2, 3)), damaged, "a lower commit index");
    assert_eq!(codes_of(good().record(2, b"\x08\x02\x10\x02\x18\x05")), damaged, "an empty configuration change");
    assert_eq!(codes_of(good().entry(5, 2, b"not a record")), damaged, "content that is not a record");
    // In a folder of unencrypted files, entries may hold anything.
    let plain = good().entry(5, 2, b"not a record");
    assert_eq!(codes(&read("wal/0000000000000000-0000000000000000.wal", &plain.spare())), [""; 0]);
}

#[test]
fn file_names_must_match_the_content() {
    let first = good();
    let wrong = ["raft/wrong-name"];
    for name in ["0.wal", "0000000000000000-0000000000000000.WAL", "000000000000000A-0000000000000001.wal"] {
        assert_eq!(codes(&read(name, &first.clone().spare())), wrong, "{name}");
    }
    assert_eq!(codes(&read("0000000000000000-0000000000000005.wal", &first.clone().spare())), wrong);
    let second = Wal::new(first.crc, "node").entries(5, 5, &KEY);
    assert_eq!(codes(&read(FIRST, &second.spare()))[..1], ["raft/log-damaged"], "entry 5 cannot be the first");
    let second = Wal::new(first.crc, "node").state(2, 4);
    assert_eq!(codes(&read(FIRST, &second.spare())), wrong);
}

#[test]
fn false_length_allocates_no_memory() {
    // 2^40 bytes, with a header that agrees.
    let mut wal = good();
    let head = [&[8, 2, 16, 1, 0x1A][..], &veritar_testkit::raft::varint((1 << 40) - 11)].concat();
    assert_eq!(head.len(), 11);
    wal.bytes.extend_from_slice(&(1_u64 << 40).to_le_bytes());
    wal.bytes.extend_from_slice(&head);
    assert_eq!(codes(&read(FIRST, &wal.spare())), ["probe/too-large"]);
}

/// etcd uses the same format without encryption.
#[test]
fn log_of_etcd_is_valid() {
    if !program("etcd") || !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let [client, peer] = [(); 2].map(|()| format!("http://127.0.0.1:{}", support::ports::port()));
    let mut etcd = tool("etcd")
        .arg("--data-dir")
        .arg(folder.path().join("data"))
        .args(["--listen-client-urls", &client, "--advertise-client-urls", &client, "--listen-peer-urls", &peer])
        .args(["--initial-advertise-peer-urls", &peer, "--initial-cluster", &format!("default={peer}")])
        .args(["--snapshot-count", "20"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let put = |key: &str| {
        let mut put = tool("etcdctl");
        put.env("ETCDCTL_API", "3").args([
            "--endpoints",
            &client,
            "--command-timeout=20s",
            "put",
            key,
            &"v".repeat(3000),
        ]);
        put.stdout(Stdio::null()).stderr(Stdio::null()).status().unwrap().success()
    };
    let mut puts = 0;
    for attempt in 0..60 {
        if put(&format!("key{attempt}")) {
            puts += 1;
        } else {
            std::thread::sleep(std::time::Duration::from_millis(200));
        }
    }
    assert!(send_signal("TERM", etcd.id()));
    etcd.wait().unwrap();
    assert!(puts > 25, "{puts} puts only");
    let wal = folder.path().join("data/member/wal/0000000000000000-0000000000000000.wal");
    let content = std::fs::read(wal).unwrap();
    assert_eq!(content.len(), FILE_BYTES);
    let result = read_once("member/wal/0000000000000000-0000000000000000.wal", &content);
    assert_eq!(codes(&result), [""; 0], "{:?}", result.faults());
    let entries: u64 = fact(&result, "entries")[0].parse().unwrap();
    assert!(entries > puts, "{entries} entries of {puts} puts");
    let mut snapshots = 0;
    for entry in std::fs::read_dir(folder.path().join("data/member/snap")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "snap") {
            let result = super::raft_snapshot::read(path.to_str().unwrap(), &std::fs::read(&path).unwrap());
            assert_eq!(codes(&result), [""; 0], "{:?}", result.faults());
            assert_eq!(fact(&result, "managers"), ["1"]);
            snapshots += 1;
        }
    }
    assert!(snapshots > 0);
}
