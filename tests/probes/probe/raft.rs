//! Checks over all Raft files of a node: those of real Swarms, and logs that are built here.

use support::raft::{AUTOLOCK, Files, UNLOCK_KEY, UNLOCKED, swarm_files};
use support::{by_tier, corpus, used_bytes};
use veritar_core::{Limits, Secret};
use veritar_probe::{
    ContentFault, Evidence, Leftover, NodeFiles, NodeReport, ProbeInput, ProbeSettings, RaftSnapshot, SwarmKeyFile,
    WalFile, check_node, find_probe,
};
use veritar_testkit::raft::{Wal, bytes, clear, key_file, number, sealed, snapshot};

const KEY: [u8; 32] = [9; 32];

#[derive(Debug, Default)]
pub struct Node {
    wal_files: Vec<(usize, WalFile)>,
    snapshots: Vec<(usize, RaftSnapshot)>,
    key_files: Vec<(usize, SwarmKeyFile)>,
    leftovers: Vec<Leftover>,
    /// For etcd, the member with the database, and the last entry that it includes.
    applied: Option<(usize, u64)>,
    /// Codes of the faults that the probes reported.
    pub probe_faults: Vec<String>,
    /// Paths by member number.
    paths: Vec<String>,
}

impl Node {
    /// Runs the probes that a rule set would request.
    pub fn read(files: &Files) -> Self {
        Self::read_within(files, &Limits::default())
    }

    pub fn read_within(files: &Files, limits: &Limits) -> Self {
        let mut node = Self::default();
        for (path, content) in files {
            node.add(path, content, content.len() as u64, limits);
        }
        node
    }

    /// Adds a file that has `size` bytes, of which `content` may leave out some.
    fn add(&mut self, path: &str, content: &[u8], size: u64, limits: &Limits) {
        let probe = match path {
            path if path.ends_with('/') => return,
            path if path.contains("/wal-v3-encrypted/") => "raft-log",
            path if path.contains(".snap") => "raft-snapshot",
            path if path.ends_with("swarm-node.key") => "swarm-key",
            _ => return,
        };
        let settings = ProbeSettings::new();
        let input = ProbeInput { path: path.as_bytes(), size, settings: &settings, limits, restore_time: None };
        let mut probe = (find_probe(probe).unwrap().start)(&input);
        probe.update(content);
        let result = probe.finish();
        self.probe_faults.extend(result.faults().iter().map(|fault| fault.code.id.to_owned()));
        let member = self.paths.len();
        self.paths.push(path.to_owned());
        for evidence in result.evidence {
            match evidence {
                Evidence::RaftLog(file) => self.wal_files.push((member, *file)),
                Evidence::RaftLeftover(leftover) => self.leftovers.push(leftover),
                Evidence::RaftSnapshot(snapshot) => self.snapshots.push((member, *snapshot)),
                Evidence::SwarmKey(file) => self.key_files.push((member, *file)),
                other => panic!("{other:?}"),
            }
        }
    }

    pub fn check(&self, unlock_keys: &[&str]) -> NodeReport<usize> {
        let files = NodeFiles {
            applied: self.applied,
            logs: self.wal_files.iter().map(|(member, file)| (*member, file)).collect(),
            snapshots: self.snapshots.iter().map(|(member, snapshot)| (*member, snapshot)).collect(),
            keys: self.key_files.iter().map(|(member, file)| (*member, file)).collect(),
            leftovers: Some(self.leftovers.clone()),
        };
        let unlock_keys: Vec<_> = unlock_keys.iter().map(|key| Secret::new(key.as_bytes().to_vec())).collect();
        check_node(&files, &unlock_keys)
    }

    /// Codes of the faults, each with the name of the file concerned.
    pub fn faults(&self, unlock_keys: &[&str]) -> Vec<(&'static str, &str)> {
        let name = |member: Option<usize>| member.map_or("", |member| self.paths[member].rsplit('/').next().unwrap());
        self.check(unlock_keys).faults.into_iter().map(|(member, fault)| (fault.code.id, name(member))).collect()
    }

    pub fn fact(&self, unlock_keys: &[&str], name: &str) -> Option<u64> {
        let facts = self.check(unlock_keys).facts;
        facts.iter().find(|(known, _)| *known == name).map(|(_, value)| value.parse().unwrap())
    }
}

fn wal(sequence: u64, index: u64) -> String {
    format!("raft/wal-v3-encrypted/{sequence:016x}-{index:016x}.wal")
}

fn snap(term: u64, index: u64) -> String {
    format!("raft/snap-v3-encrypted/{term:016x}-{index:016x}.snap")
}

const NODE_KEY: &str = "certificates/swarm-node.key";

/// A log of three files with entries up to 9, and a snapshot at entry 5. Up to there the log has another key.
fn node_files() -> Files {
    let old_key = [3; 32];
    let first = Wal::first("node").entries(1, 3, &old_key).state(2, 3);
    let second =
        Wal::new(first.crc, "node").state(2, 3).entries(4, 5, &old_key).state(2, 5).snapshot(5, 2).entries(6, 6, &KEY);
    let third = Wal::new(second.crc, "node").state(2, 5).entries(7, 9, &KEY).state(2, 9);
    [
        (wal(0, 0), first.bytes),
        (wal(1, 4), second.bytes),
        (wal(2, 7), third.spare()),
        (snap(2, 5), snapshot(2, 5, &sealed(&KEY, 50, b"everything"))),
        (NODE_KEY.to_owned(), key_file("PRIVATE KEY", &[("raft-dek", clear(&KEY))]).into_bytes()),
    ]
    .into()
}

/// Codes and file names of the faults in [`node_files`] after a change.
fn faults_after(change: impl FnOnce(&mut Files)) -> Vec<(String, String)> {
    let mut files = node_files();
    change(&mut files);
    let node = Node::read(&files);
    node.faults(&[]).into_iter().map(|(code, name)| (code.to_owned(), name.to_owned())).collect()
}

#[test]
fn swarms_of_docker_are_valid() {
    let unlocked = Node::read(&swarm_files(UNLOCKED));
    assert_eq!(unlocked.probe_faults, ["swarm/key-in-clear"]);
    assert_eq!(unlocked.faults(&[]), []);
    assert!(unlocked.fact(&[], "opened").unwrap() > 3);
    let locked = Node::read(&swarm_files(AUTOLOCK));
    assert_eq!(locked.probe_faults, ["swarm/autolocked"]);
    assert_eq!(locked.faults(&[UNLOCK_KEY]), []);
    assert_eq!(locked.faults(&["SWMKEY-1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA", UNLOCK_KEY]), []);
    assert_eq!(locked.fact(&[UNLOCK_KEY], "snapshot-index"), Some(0x10));
    assert!(locked.fact(&[UNLOCK_KEY], "opened").unwrap() >= 1);
}

#[test]
fn unlock_keys_are_verified() {
    let locked = Node::read(&swarm_files(AUTOLOCK));
    assert_eq!(locked.faults(&[]), [("swarm/unlock-key-needed", "swarm-node.key")]);
    let mut wrong = UNLOCK_KEY.to_owned();
    wrong.replace_range(12..13, if &UNLOCK_KEY[12..13] == "A" { "B" } else { "A" });
    for wrong in [wrong.as_str(), "SWMKEY-1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"] {
        assert_eq!(locked.faults(&[wrong]), [("swarm/unlock-key-wrong", "swarm-node.key")]);
    }
    // The key file of one Swarm with the log of another.
    let mut mixed = swarm_files(AUTOLOCK);
    mixed.insert(NODE_KEY.to_owned(), swarm_files(UNLOCKED)[NODE_KEY].clone());
    let codes: Vec<_> = Node::read(&mixed).faults(&[]).into_iter().map(|(code, _)| code).collect();
    assert!(!codes.is_empty() && codes.iter().all(|code| *code == "raft/not-authentic"), "{codes:?}");
}

#[test]
fn flipped_bits_in_files_of_docker_are_found() {
    let mut files = swarm_files(AUTOLOCK);
    let log = wal(0, 0);
    let end = used_bytes(&files[&log]);
    files.retain(|path, _| path.starts_with("raft/"));
    for path in [log, snap(2, 16)] {
        let bytes = files[&path].len();
        for bit in (0..(end + 64).min(bytes) * 8).step_by(by_tier(5, 1) * if path.ends_with(".wal") { 61 } else { 7 }) {
            let mut bad = files.clone();
            bad.get_mut(&path).unwrap()[bit / 8] ^= 1 << (bit % 8);
            let node = Node::read(&bad);
            assert!(!node.probe_faults.is_empty(), "{path}: bit {} of byte {}", bit % 8, bit / 8);
        }
    }
}

#[test]
fn order_of_members_does_not_matter() {
    assert_eq!(faults_after(|_| {}), []);
    let node = Node::read(&node_files());
    assert_eq!(node.probe_faults, ["swarm/key-in-clear"]);
    // The snapshot and entries 6 to 9. Earlier entries are not needed.
    assert_eq!(node.fact(&[], "opened"), Some(5));
    assert_eq!(node.fact(&[], "last-index"), Some(9));
    let mut reversed = Node::read(&node_files());
    reversed.wal_files.reverse();
    assert_eq!(reversed.faults(&[]), []);
}

fn expected(code: &str, name: &str) -> Vec<(String, String)> {
    vec![(code.to_owned(), name.rsplit('/').next().unwrap().to_owned())]
}

#[test]
fn etcd_gets_a_warning_if_only_its_database_has_the_state_of_the_snapshot() {
    let mut files = node_files();
    files.remove(&snap(2, 5));
    let report = Node { applied: Some((0, 5)), ..Node::read(&files) }.check(&[]);
    assert!(report.faults.iter().any(|(_, fault)| fault.message.contains("etcd before version 3.7")), "{report:?}");
}

#[test]
fn missing_files_are_reported() {
    let remove = |path: String| move |files: &mut Files| assert!(files.remove(&path).is_some());
    // All entries of the first file are in the snapshot.
    assert_eq!(faults_after(remove(wal(0, 0))), []);
    assert_eq!(faults_after(remove(wal(1, 4))), expected("raft/log-missing", &wal(2, 7)), "entry 6 is missing");
    // Without the last file, only the missing free space shows that the log ends early.
    assert_eq!(faults_after(remove(wal(2, 7))), expected("raft/log-short", &wal(1, 4)));
    let without = faults_after(remove(snap(2, 5)));
    assert_eq!(without[0].0, "raft/not-authentic", "{without:?}");
    let no_start = faults_after(|files| {
        files.remove(&snap(2, 5));
        files.remove(&wal(0, 0));
    });
    assert_eq!(no_start[0], expected("raft/snapshot-missing", &wal(1, 4))[0]);
    let late = faults_after(|files| {
        files.remove(&wal(0, 0));
        files.remove(&wal(1, 4));
    });
    assert_eq!(late[0], ("raft/log-missing".to_owned(), String::new()));
    // One gap before the files that are needed, and one that is needed.
    let early = faults_after(|files| {
        let fourth = Wal::new(7, "node").state(2, 9).entries(10, 10, &KEY).snapshot(10, 2).state(2, 10);
        files.insert(wal(9, 10), fourth.spare());
        files.insert(snap(2, 10), snapshot(2, 10, &sealed(&KEY, 1, b"more")));
        files.remove(&wal(1, 4));
    });
    assert_eq!(early.iter().map(|(code, _)| code.as_str()).collect::<Vec<_>>(), ["raft/log-missing"; 2]);
}

/// An engine that stops normally removes `*.tmp`, completes its last record and leaves free space after it.
#[test]
fn end_of_the_log_is_judged_by_how_the_engine_stopped() {
    // The first entry adds the only manager.
    let change = [number(1, 1), number(2, 1), number(3, 1), bytes(4, &sealed(&KEY, 1, b"manager"))].concat();
    let log = Wal::first("node").record(2, &change).state(1, 1).entries(2, 3, &KEY).state(2, 3);
    let check = |content: Vec<u8>, leftover: Option<&str>| {
        let mut files: Files = [(wal(0, 0), content)].into();
        if let Some(name) = leftover {
            files.insert(format!("raft/wal-v3-encrypted/{name}"), vec![0; 512]);
        }
        let report = Node::read(&files).check(&[]);
        let severity = |fault: &ContentFault| fault.severity.unwrap_or(fault.code.severity).as_str();
        report.faults.iter().map(|(_, fault)| (fault.code.id, severity(fault))).collect::<Vec<_>>()
    };
    assert_eq!(check(log.clone().spare(), None), []);
    // The record that commits the last entry is missing.
    let uncommitted = log.clone().entries(4, 4, &KEY);
    assert_eq!(check(uncommitted.clone().spare(), None), [("raft/log-cut", "error")]);
    assert_eq!(check(uncommitted.clone().spare(), Some("0.tmp")), []);
    // With more managers, an entry may wait for the others.
    let change = [number(1, 1), number(2, 2), number(3, 4), bytes(4, &sealed(&KEY, 4, b"another"))].concat();
    let two = log.clone().record(2, &change).state(2, 4).entries(5, 5, &KEY);
    assert_eq!(check(two.spare(), None), []);
    // The last record is incomplete.
    let mut torn = log.clone().entry(4, 2, &sealed(&KEY, 4, &[1; 1500])).spare();
    torn[log.bytes.len().next_multiple_of(512)..].fill(0);
    assert_eq!(check(torn.clone(), None), [("raft/log-damaged", "error")]);
    assert_eq!(check(torn, Some("1.tmp")), []);
    // The file ends with its last record.
    assert_eq!(check(log.bytes.clone(), None), [("raft/log-short", "error")]);
    let copy = format!("{}.broken", wal(0, 0).rsplit('/').next().unwrap());
    assert_eq!(check(log.bytes.clone(), Some(&copy)), [("raft/log-short", "info")]);
    // The file is full, so the engine started another one.
    let mut full = Node::default();
    full.add(&wal(0, 0), &log.bytes, 64_000_000, &Limits::default());
    assert_eq!(full.faults(&[]), expected_str("raft/log-missing", "0000000000000000-0000000000000000.wal"));
}

#[test]
fn files_of_different_logs_are_reported() {
    let other = |node: &str, state: u64| Wal::new(77, node).state(2, state).entries(7, 9, &KEY).state(2, 9).spare();
    assert_eq!(
        faults_after(|files| drop(files.insert(wal(2, 7), other("node", 5)))),
        expected("raft/log-mixed", &wal(2, 7))
    );
    let twice = faults_after(|files| {
        let copy = files[&wal(1, 4)].clone();
        files.insert(wal(1, 5), copy);
    });
    assert!(twice.iter().any(|(code, _)| code == "raft/log-mixed"), "{twice:?}");
    // The checksum matches, but another node wrote the file.
    let foreign = faults_after(|files| {
        let first = Wal::first("node").entries(1, 3, &KEY).state(2, 3);
        let second = Wal::new(first.crc, "stranger").entries(4, 4, &KEY).state(2, 4);
        *files = [(wal(0, 0), first.bytes), (wal(1, 4), second.spare())].into();
    });
    assert_eq!(foreign, expected("raft/log-mixed", &wal(1, 4)));
    // Two files with swapped names.
    let swapped = faults_after(|files| {
        let (one, two) = (files[&wal(0, 0)].clone(), files[&wal(1, 4)].clone());
        files.insert(wal(0, 0), two);
        files.insert(wal(1, 4), one);
    });
    assert!(swapped.iter().any(|(code, _)| code == "raft/log-mixed"), "{swapped:?}");
    // The second file is truncated between two records.
    let cut = faults_after(|files| {
        let second = files.get_mut(&wal(1, 4)).unwrap();
        let node = Wal::first("node").entries(1, 3, &[3; 32]).state(2, 3);
        let same = Wal::new(node.crc, "node").state(2, 3).entries(4, 5, &[3; 32]).state(2, 5).snapshot(5, 2);
        assert!(second.starts_with(&same.bytes));
        second.truncate(same.bytes.len());
    });
    assert_eq!(cut, expected("raft/log-mixed", &wal(2, 7)));
    // The second file ends with a torn record, but another one follows.
    let torn = faults_after(|files| {
        let first = Wal::first("node").entries(1, 3, &[3; 32]).state(2, 3);
        let second = Wal::new(first.crc, "node").entries(4, 5, &[3; 32]).snapshot(5, 2);
        let mut second = second.entry(6, 2, &sealed(&KEY, 6, &[1; 1500]));
        let edge = (second.records.last().unwrap() + 40).next_multiple_of(512);
        second.bytes[edge..].fill(0);
        files.insert(wal(1, 4), second.bytes);
    });
    assert_eq!(torn[0], expected("raft/log-damaged", &wal(1, 4))[0]);
}

#[test]
fn snapshot_must_match_the_log() {
    let later = |term: u64, index: u64| {
        move |files: &mut Files| drop(files.insert(snap(term, index), snapshot(term, index, &sealed(&KEY, 1, b"all"))))
    };
    assert_eq!(faults_after(later(2, 8)), expected("raft/snapshot-unknown", &snap(2, 8)));
    assert_eq!(faults_after(later(3, 5)), expected("raft/snapshot-unknown", &snap(3, 5)));
    // Recorded in the log, but after the last committed entry.
    let ahead = faults_after(|files| {
        let third = Wal::first("node").entries(1, 2, &KEY).state(2, 2).snapshot(9, 2);
        *files = [(wal(0, 0), third.spare()), (snap(2, 9), snapshot(2, 9, &sealed(&KEY, 1, b"all")))].into();
    });
    assert_eq!(ahead, expected("raft/snapshot-unknown", &snap(2, 9)));
    // Committed entries are missing.
    let short = faults_after(|files| {
        let only = Wal::first("node").entries(1, 2, &KEY).state(2, 7);
        *files = [(wal(0, 0), only.spare())].into();
    });
    assert_eq!(short, expected("raft/entries-missing", &wal(0, 0)));
    // The log continues from a snapshot of the leader, which is missing.
    let gone = faults_after(|files| {
        let only = Wal::first("node").entries(1, 2, &KEY).snapshot(9, 2).entries(10, 11, &KEY).state(2, 11);
        files.retain(|path, _| path == NODE_KEY);
        files.insert(wal(0, 0), only.spare());
    });
    assert_eq!(gone, expected("raft/snapshot-missing", &wal(0, 0)));
}

#[test]
fn undecryptable_records_are_reported() {
    let changed = |key: &[u8]| {
        let only = Wal::first("node").entries(1, 2, key).entries(3, 3, &KEY).state(2, 3);
        let files = [
            (wal(0, 0), only.spare()),
            (NODE_KEY.to_owned(), key_file("PRIVATE KEY", &[("raft-dek", clear(&KEY))]).into_bytes()),
        ];
        Node::read(&files.into()).faults(&[]).into_iter().map(|(code, _)| code).collect::<Vec<_>>()
    };
    assert_eq!(changed(&KEY), [""; 0]);
    assert_eq!(changed(&[3; 32]), ["raft/not-authentic"]);
    // Entries that were replaced by later ones are not decrypted.
    let over = Wal::first("node").entries(1, 2, &[3; 32]).entries(1, 3, &KEY).state(2, 3);
    let key = key_file("PRIVATE KEY", &[("raft-dek", clear(&KEY))]).into_bytes();
    let files: Files = [(wal(0, 0), over.spare()), (NODE_KEY.to_owned(), key)].into();
    assert_eq!(Node::read(&files).faults(&[]), []);
    // During a key rotation, either key may fit.
    let two = Wal::first("node").entries(1, 2, &[3; 32]).entries(3, 3, &KEY).state(2, 3);
    let key = key_file("PRIVATE KEY", &[("raft-dek", clear(&[3; 32])), ("raft-dek-pending", clear(&KEY))]).into_bytes();
    let files: Files = [(wal(0, 0), two.spare()), (NODE_KEY.to_owned(), key)].into();
    assert_eq!(Node::read(&files).faults(&[]), []);
    // Not encrypted, which Docker refuses.
    let plain = faults_after(|files| {
        let first = Wal::first("node").entry(1, 2, &clear(b"in clear")).state(2, 1);
        files.retain(|path, _| path == NODE_KEY);
        files.insert(wal(0, 0), first.spare());
    });
    assert_eq!(plain, expected("raft/not-authentic", &wal(0, 0)));
    for content in [&clear(b"in clear")[..], b"no record of Swarm"] {
        let plain = faults_after(|files| drop(files.insert(snap(2, 5), snapshot(2, 5, content))));
        assert_eq!(plain, expected("raft/not-authentic", &snap(2, 5)));
        // The engine reads only the newest.
        let older = faults_after(|files| drop(files.insert(snap(2, 3), snapshot(2, 3, content))));
        assert_eq!(older, []);
    }
}

#[test]
fn key_files_without_a_usable_key() {
    let with = |file: String| faults_after(|files| drop(files.insert(NODE_KEY.to_owned(), file.into_bytes())));
    assert_eq!(with(key_file("PRIVATE KEY", &[])), expected("swarm/raft-key-missing", NODE_KEY));
    let unknown = [number(1, 9), clear(b"something")].concat();
    assert_eq!(
        with(key_file("ENCRYPTED PRIVATE KEY", &[("raft-dek", unknown)])),
        expected("swarm/cipher-unknown", NODE_KEY)
    );
    let cipher = faults_after(|files| {
        let unknown = [number(1, 9), clear(b"something")].concat();
        files.insert(snap(2, 5), snapshot(2, 5, &unknown));
    });
    assert_eq!(cipher, expected("swarm/cipher-unknown", &snap(2, 5)));
    // A missing key file is reported by another rule.
    assert_eq!(faults_after(|files| drop(files.remove(NODE_KEY))), []);
}

#[test]
fn oldest_entries_are_dropped_past_the_limit() {
    let mut limits = Limits::default();
    // An entry takes its content and about a hundred bytes. Four entries follow the snapshot.
    limits.raft_held_bytes = 1000;
    let node = Node::read_within(&node_files(), &limits);
    assert_eq!(node.probe_faults, ["swarm/key-in-clear"]);
    assert_eq!(node.faults(&[]), [], "three entries of a file fit");
    limits.raft_held_bytes = 300;
    let files = node_files();
    let node = Node::read_within(&files, &limits);
    assert_eq!(node.faults(&[]), expected_str("limit/reached", "0000000000000002-0000000000000007.wal"));
    // All files together, as a rule set limits them.
    let node = Node::read(&files);
    node.wal_files.iter().for_each(|(_, file)| file.shrink_to(0));
    assert!(node.wal_files.iter().all(|(_, file)| file.held_bytes() == 0));
    assert!(node.faults(&[]).iter().all(|(code, _)| *code == "limit/reached"));
    assert!(!node.faults(&[]).is_empty());
}

/// Only the start of large records is kept, which shows whether the key fits.
#[test]
fn large_records_need_little_memory() {
    let mut limits = Limits::default();
    limits.raft_held_bytes = 20_000;
    let state = [bytes(2, &bytes(1, b"a manager")), bytes(3, &[7; 100_000])].concat();
    let request =
        |size: usize| [number(1, 1 << 60), bytes(2, &[number(1, 1), bytes(7, &vec![7; size])].concat())].concat();
    let read = |snapshot_key: &[u8], entry_key: &[u8], size: usize| {
        let log = Wal::first("node").state(2, 1).snapshot(5, 2).state(2, 5);
        let log = (6..60).fold(log, |log, index| log.entry(index, 2, &sealed(entry_key, index, &request(size))));
        let files = [
            (wal(0, 0), log.state(2, 59).spare()),
            (snap(2, 5), snapshot(2, 5, &sealed(snapshot_key, 5, &state))),
            (NODE_KEY.to_owned(), key_file("PRIVATE KEY", &[("raft-dek", clear(&KEY))]).into_bytes()),
        ];
        let node = Node::read_within(&files.into(), &limits);
        assert_eq!(node.probe_faults, ["swarm/key-in-clear"]);
        assert!(node.wal_files[0].1.held_bytes() <= 20_000 && node.snapshots[0].1.held_bytes() < 1_000);
        let codes: Vec<_> = node.faults(&[]).into_iter().map(|(code, _)| code).collect();
        (codes, node.fact(&[], "opened"))
    };
    assert_eq!(read(&KEY, &KEY, 50_000), (vec![], Some(55)));
    assert_eq!(read(&KEY, &[3; 32], 50_000), (vec!["raft/not-authentic"], Some(1)));
    assert_eq!(read(&[3; 32], &KEY, 50_000), (vec!["raft/not-authentic"], Some(54)));
    // Small records are kept whole, and dropped if there are too many.
    assert_eq!(read(&KEY, &KEY, 900).0, ["limit/reached"]);
}

fn expected_str(code: &'static str, name: &'static str) -> Vec<(&'static str, &'static str)> {
    vec![(code, name)]
}

/// Runs the program with a rule set that checks the Raft log.
#[test]
fn unlock_key_is_verified_by_a_rule_set() {
    let folder = support::scratch();
    let put = |name: &str, text: &str| {
        use std::os::unix::fs::PermissionsExt;
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let rules = put("deep.toml", DEEP);
    let (right, wrong) = (put("right", &format!("{UNLOCK_KEY}\n")), put("wrong", &UNLOCK_KEY.replace("Hq1", "Hq2")));
    let verify = |archive: &str, more: &[&str]| {
        let archive = corpus().join("kept").join(archive).to_str().unwrap().to_owned();
        support::launch::run(&[&["verify", &archive, "--rules", &rules, "--verbose"], more].concat())
    };
    let (code, out, error) = verify(AUTOLOCK, &["--unlock-key-file", &right]);
    assert_eq!(code, 0, "{out}{error}");
    assert!(
        !out.replace("[swarm/autolocked]", "").contains("[swarm/")
            && !out.contains("[raft/")
            && !error.contains("can be read by other users"),
        "{out}{error}"
    );
    let (code, out, _) = verify(AUTOLOCK, &[]);
    assert!(code == 3 && out.contains("swarm/unlock-key-needed"), "{out}");
    let (code, out, _) = verify(AUTOLOCK, &["--unlock-key-file", &wrong]);
    assert!(code == 3 && out.contains("swarm/unlock-key-wrong"), "{out}");
    assert!(!out.contains("SWMKEY"), "{out}");
    let (code, out, _) = verify(AUTOLOCK, &["--unlock-key-file", &wrong, "--unlock-key-file", &right]);
    assert_eq!(code, 0, "{out}");
    let (code, out, _) = verify(AUTOLOCK, &["--unlock-key-file", &right, "--limit", "raft-held-bytes=100"]);
    assert!(code == 3 && out.contains("--limit raft-held-bytes"), "{out}");
    // An invalid unlock key is refused before the archive is opened, and never printed.
    let (code, _, error) = verify(AUTOLOCK, &["--unlock-key-file", &put("other", "hunter2\n")]);
    assert!(code == 2 && error.contains("contains no unlock key") && !error.contains("hunter2"), "{error}");
    let (code, out, _) = verify(UNLOCKED, &[]);
    assert!(code == 0 && out.contains("swarm/key-in-clear"), "{out}");
}

const DEEP: &str = r#"
schema = 1
id = "swarm-deep"
title = "Swarm manager directory with its Raft log"
product = "swarm"
versions = "as its base"
sources = ["this test"]
extends = "swarm"

[[entry]]
id = "node-key"
path = "**/certificates/swarm-node.key"
probe = "swarm-key"
why = "it holds the key of the Raft log"
fix = "take it again"

[[entry]]
id = "raft-log"
path = "**/raft/wal-v3-encrypted/*.wal"
probe = "raft-log"
why = "it is the log"
fix = "take it again"

[[entry]]
id = "raft-snapshot"
path = "**/raft/snap-v3-encrypted/*.snap"
count.min = 0
probe = "raft-snapshot"
why = "it is the snapshot"
fix = "take it again"

[[raft]]
id = "raft-together"
wal = "raft-log"
snapshot = "raft-snapshot"
key = "node-key"
"#;
