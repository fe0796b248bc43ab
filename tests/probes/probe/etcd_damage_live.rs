//! Damages snapshots of a real etcd before their digest is computed, restores them, and compares the verdict with the
//! keys that come back.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use support::etcd::{Server, probe_once, restored, with_digest};
use support::launch::{tool, veritar};
use support::members::{add, put, verify};
use support::{by_tier, program, used_bytes, with_programs};
use veritar_core::code::Severity;
use veritar_testkit::bbolt::{Element, PAGE, branch, inline_bucket, leaf, pair};
use veritar_testkit::products::{self, Member, containers};
use veritar_verify::Verdict;

/// A snapshot of one etcd server, whose pages can be changed.
#[derive(Clone)]
struct Pages(Vec<u8>);

fn number(bytes: &[u8]) -> usize {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte))
}

impl Pages {
    fn page(&self, index: usize) -> &[u8] {
        &self.0[index * PAGE..][..PAGE]
    }

    fn put(&mut self, index: usize, page: &[u8]) {
        self.0[index * PAGE..][..PAGE].copy_from_slice(page);
        self.0[index * PAGE..][..8].copy_from_slice(&(index as u64).to_le_bytes());
    }

    /// Keys and values of a leaf; keys and page numbers of a branch.
    fn elements(&self, index: usize) -> Vec<Element> {
        let page = self.page(index);
        let rows = (0..number(&page[10..12])).map(|row| &page[16 + 16 * row..]);
        let elements = rows.map(|row| {
            if page[8] == 1 {
                let key = &row[number(&row[..4])..][..number(&row[4..8])];
                return pair(key, &row[8..16]);
            }
            let [flags, start, key, value] = [0, 4, 8, 12].map(|at| number(&row[at..at + 4]));
            let bytes = &row[start..][..key + value];
            Element { is_bucket: flags == 1, ..pair(&bytes[..key], &bytes[key..]) }
        });
        elements.collect()
    }

    /// The page of the root bucket.
    fn root(&self) -> usize {
        number(&self.0[32..40])
    }

    /// The root page of the bucket `key`, a branch, and its children.
    fn key_tree(&self) -> (usize, Vec<Element>) {
        let keys = self.elements(self.root()).into_iter().find(|bucket| bucket.key == b"key").unwrap();
        let root = number(&keys.value[..8]);
        assert_eq!(self.page(root)[8], 1, "the bucket `key` has one page");
        (root, self.elements(root))
    }

    /// The leaf with this index.
    fn leaf(&self, index: usize) -> usize {
        number(&self.key_tree().1[index].value)
    }

    fn put_children(&mut self, children: &[Element]) {
        let (root, _) = self.key_tree();
        let children: Vec<_> = children.iter().map(|child| (&child.key[..], number(&child.value) as u64)).collect();
        self.put(root, &branch(root as u64, &children));
    }
}

type Damage = fn(&mut Pages);

/// Damage that leaves every page well-formed. If the latest changes are missing, nothing in the store shows it.
const DAMAGES: &[(&str, Damage)] = &[
    ("a leaf without reference", |pages| {
        let mut children = pages.key_tree().1;
        children.remove(4);
        pages.put_children(&children);
    }),
    ("half a leaf", |pages| {
        let index = pages.leaf(5);
        let elements = pages.elements(index);
        pages.put(index, &leaf(index as u64, &elements[..elements.len() / 2]));
    }),
    ("an empty bucket", |pages| {
        let empty = |bucket: Element| if bucket.key == b"key" { inline_bucket(b"key", &[]) } else { bucket };
        let buckets: Vec<_> = pages.elements(pages.root()).into_iter().map(empty).collect();
        let root = pages.root();
        pages.put(root, &leaf(root as u64, &buckets));
    }),
];

/// The damages that lose only changes before a compaction. Nothing else in the store refers to them, unless their keys
/// were changed since.
const EARLIER: [&str; 2] = ["a leaf without reference", "half a leaf"];

/// All keys and values.
fn content(server: &Server) -> String {
    server.run(&["get", "", "--prefix"], b"")
}

/// Changes 80 of the 400 keys one by one, in an order that spreads any part of them over all leaves.
fn change_keys(server: &Server, first: usize) {
    for key in (0..80).map(|index| (index * 185 + first) % 400) {
        server.run(&["put", &format!("/things/{}/{}", key / 40, key % 40), &format!("changed {first}")], b"");
    }
}

fn compact(server: &Server, revisions_before_the_last: u64) {
    let status = server.run(&["endpoint", "status", "-w", "json"], b"");
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    let last = status[0]["Status"]["header"]["revision"].as_u64().unwrap();
    server.run(&["compaction", "--physical", &(last - revisions_before_the_last).to_string()], b"");
}

#[test]
#[ignore = "nightly: starts etcd"]
fn damage_that_costs_keys_is_a_failure() {
    if !program("etcd") || !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path());
    for batch in 0..10 {
        let puts = (0..40).map(|key| format!("put /things/{batch}/{key} {}\n", "value".repeat(key + 1)));
        server.run(&["txn"], format!("\n{}\n\n", puts.collect::<String>()).as_bytes());
    }
    change_keys(&server, 0);
    // `snapshot` checks that nothing is reported for a healthy store.
    let mut states = vec![("never compacted", server.snapshot("new"))];
    server.run(&["defrag"], b"");
    states.push(("defragmented", server.snapshot("defragmented")));
    change_keys(&server, 2);
    compact(&server, 40);
    states.push(("compacted", server.snapshot("compacted")));
    server.run(&["defrag"], b"");
    states.push(("compacted and defragmented", server.snapshot("both")));
    compact(&server, 2);
    states.push(("compacted near the end", server.snapshot("end")));
    drop(server);

    for (state, snapshot) in states.iter().step_by(by_tier(4, 1)) {
        let healthy = content(&restored(&folder.path().join(format!("{state}, healthy")), snapshot));
        assert_eq!(verdict(snapshot), Verdict::Pass, "{state}");
        for (name, damage) in DAMAGES.iter().step_by(by_tier(2, 1)) {
            let mut pages = Pages(snapshot[..snapshot.len() - 32].to_vec());
            damage(&mut pages);
            let damaged = with_digest(&pages.0);
            let restored = content(&restored(&folder.path().join(format!("{state}, {name}")), &damaged));
            assert_ne!(restored, healthy, "{state}, {name}");
            let is_provable = *state != "compacted near the end" || !EARLIER.contains(name);
            let result = probe_once(&damaged);
            let expected = if is_provable { Verdict::Fail } else { Verdict::Pass };
            assert_eq!(verdict(&damaged), expected, "{state}, {name}: {:?}", result.faults());
        }
    }
}

/// The verdict on an MKE backup with this snapshot.
fn verdict(snapshot: &[u8]) -> Verdict {
    let mut members = products::mke();
    put(&mut members, "etcd.backup.db", snapshot);
    let outcome = verify(&members);
    let is_warning = outcome
        .findings
        .iter()
        .any(|finding| finding.severity == Severity::Warning && finding.code.id.starts_with("etcd/"));
    assert!(!is_warning, "{:?}", outcome.findings);
    outcome.verdict
}

/// Snapshots of a store that is written to while they are taken, also after a restore.
#[test]
#[ignore = "nightly: starts a real etcd"]
fn snapshots_of_a_busy_store_are_valid() {
    if !program("etcd") || !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path());
    let first = busy_snapshots(&server, "first");
    drop(server);
    let server = restored(&folder.path().join("restored"), &first);
    // Unused pages of the snapshot are still there.
    server.snapshot("new");
    server.run(&["put", "/new", "value"], b"");
    compact(&server, 0);
    server.snapshot("compacted");
    busy_snapshots(&server, "second");
    server.run(&["defrag"], b"");
    server.snapshot("defragmented");
}

/// tar reads the log before the database, so one lacks what the other has.
#[test]
#[ignore = "nightly: starts etcd"]
fn folders_of_a_running_etcd_fail() {
    if !program("etcd") || !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let copy = |name: &str, parts: &[&str]| {
        for part in parts {
            let to = folder.path().join(name).join("member").join(part);
            fs::create_dir_all(to.parent().unwrap()).unwrap();
            let from = folder.path().join("data/member").join(part);
            assert!(tool("cp").arg("-r").args([from, to]).status().unwrap().success());
        }
    };
    let verdict = |name: &str| {
        let mut command = veritar();
        let output = command.arg("verify").arg(folder.path().join(name)).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let server = Server::start(folder.path());
    server.run(&["put", "/first", "value"], b"");
    copy("running", &["wal"]);
    for number in 0..50 {
        server.run(&["put", "/key", &number.to_string()], b"");
    }
    // The database is written with each defragmentation.
    server.run(&["defrag"], b"");
    copy("running", &["snap"]);
    drop(server);
    copy("stopped", &["wal", "snap"]);
    let (code, text) = verdict("stopped");
    assert_eq!(code, Some(0), "{text}");
    let (code, text) = verdict("running");
    assert!(code == Some(1) && text.contains("etcd will ignore new changes"), "{text}");
    // etcd 3.4 reads the first keys, and accepts no more. Later versions do not begin to serve.
    fs::rename(folder.path().join("running"), folder.path().join("data-of-copy")).unwrap();
    fs::create_dir(folder.path().join("restored")).unwrap();
    fs::rename(folder.path().join("data-of-copy"), folder.path().join("restored/data")).unwrap();
    let accepts_changes = |data: &str| {
        let server = Server::try_start(&folder.path().join(data), &["--force-new-cluster"]);
        server.is_some_and(|it| it.call(&["--command-timeout", "2s", "put", "/new", "value"], b"").status.success())
    };
    assert!(!accepts_changes("restored"));
    assert!(accepts_changes("."), "the directory of the stopped server");
}

/// An etcd that is full refuses writes, also after its snapshot was restored.
#[test]
fn alarms_last_until_they_are_disarmed() {
    if !program("etcd") || !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start_with(folder.path(), &["--quota-backend-bytes", "200000"]);
    let is_refused = |server: &Server, reason: &str| {
        let output = server.call(&["put", "/large"], &[b'x'; 300_000]);
        !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(reason)
    };
    server.run(&["put", "/small", "value"], b"");
    assert!(is_refused(&server, "database space exceeded"));
    let path = folder.path().join("full");
    server.run(&["snapshot", "save", path.to_str().unwrap()], b"");
    drop(server);
    let full = fs::read(path).unwrap();
    // The same alarm of the same member, but CORRUPT instead of NOSPACE.
    let mut corrupt = full[..full.len() - 32].to_vec();
    let pages = Pages(full.clone());
    let alarm = pages.elements(pages.root()).into_iter().find(|bucket| bucket.key == b"alarm").unwrap();
    // Headers of the bucket, its page and its only element come first.
    let alarm = &alarm.value[48..];
    assert!(alarm.starts_with(b"\x08") && alarm.ends_with(b"\x10\x01"), "{alarm:?}");
    for start in 0..corrupt.len() - alarm.len() {
        if corrupt[start..].starts_with(alarm) {
            corrupt[start + alarm.len() - 1] = 2;
        }
    }
    let cases = [
        (full, "database space exceeded", Severity::Warning, Verdict::Pass),
        (with_digest(&corrupt), "corrupt cluster", Severity::Error, Verdict::Fail),
    ];
    for (snapshot, reason, severity, verdict) in cases {
        let server = restored(&folder.path().join(reason), &snapshot);
        assert!(is_refused(&server, reason), "{reason}");
        server.run(&["alarm", "disarm"], b"");
        assert!(!is_refused(&server, ""), "{reason}");
        let mut members = products::mke();
        put(&mut members, "etcd.backup.db", &snapshot);
        let outcome = verify(&members);
        let alarms: Vec<_> = outcome.findings.iter().filter(|finding| finding.code.id.starts_with("etcd/")).collect();
        assert!(matches!(alarms[..], [alarm] if alarm.code.id == "etcd/alarm" && alarm.severity == severity));
        assert_eq!(outcome.verdict, verdict);
    }
}

/// Takes snapshots during writes, with compactions in between. Returns the last.
fn busy_snapshots(server: &Server, name: &str) -> Vec<u8> {
    let is_done = AtomicBool::new(false);
    let write = || {
        // Bounded, so that the writers also end if a snapshot is not as expected.
        for round in (0..1000).take_while(|_| !is_done.load(Ordering::Relaxed)) {
            let puts = (0..50).map(|key| format!("put /busy/{} {}\n", round * 7 % 90 + key, "value".repeat(200 + key)));
            server.run(&["txn"], format!("\n{}\n\n", puts.collect::<String>()).as_bytes());
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(with_programs(write));
        scope.spawn(with_programs(write));
        let mut last = Vec::new();
        for index in 0..by_tier(4, 12) {
            if index % 4 == 3 {
                compact(server, 5);
            }
            last = server.snapshot(&format!("{name}-{index}"));
        }
        is_done.store(true, Ordering::Relaxed);
        last
    })
}

/// The folder of a k3s server with the data directory `data` of etcd.
fn k3s(data: &Path) -> Vec<Member> {
    let mut members = containers::k3s();
    members.retain(|member| !member.name.contains("/etcd/"));
    for folder in ["snap", "wal"] {
        for file in fs::read_dir(data.join("member").join(folder)).into_iter().flatten() {
            let path = file.unwrap().path();
            let mut content = fs::read(&path).unwrap();
            if folder == "wal" {
                // Mostly zeros.
                let used = used_bytes(&content);
                content.truncate(used + 4096);
            }
            let name = path.file_name().unwrap().to_str().unwrap();
            add(&mut members, &format!("k3s/server/db/etcd/member/{folder}/{name}"), &content);
        }
    }
    members
}

/// A change of etcd's data directory.
type Change = fn(&Path);

const LOG: &str = "member/wal/0000000000000000-0000000000000000.wal";

/// The snapshots of the log.
fn snapshots(data: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(data.join("member/snap")).unwrap().map(|file| file.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|end| end == "snap")).collect()
}

/// The verdict is a failure if etcd does not start from the data directory of k3s, or accepts no changes.
#[test]
#[ignore = "nightly: starts etcd"]
fn data_directory_without_its_log_is_a_failure() {
    if !program("etcd") || !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start_with(folder.path(), &["--snapshot-count", "20"]);
    (0..80).for_each(|key| drop(server.run(&["put", &format!("/registry/{key}"), "value"], b"")));
    drop(server);
    let cases: [(&str, Change, bool); 6] = [
        ("healthy", |_| {}, true),
        ("damaged snapshots", |data| snapshots(data).iter().for_each(|file| fs::write(file, [0; 500]).unwrap()), true),
        ("no snapshots", |data| snapshots(data).iter().for_each(|file| fs::remove_file(file).unwrap()), true),
        ("no log", |data| fs::remove_dir_all(data.join("member/wal")).unwrap(), false),
        (
            "zeros in the log",
            |data| fs::File::options().write(true).open(data.join(LOG)).unwrap().write_all_at(&[0; 5000], 0).unwrap(),
            false,
        ),
        ("no database", |data| fs::remove_file(data.join("member/snap/db")).unwrap(), false),
    ];
    for (name, change, works) in cases {
        let copy = folder.path().join(name);
        fs::create_dir(&copy).unwrap();
        let mut cp = tool("cp");
        cp.args(["-a", "--sparse=always"]).arg(folder.path().join("data")).arg(copy.join("data"));
        assert!(cp.status().unwrap().success());
        change(&copy.join("data"));
        let outcome = verify(&k3s(&copy.join("data")));
        let expected = if works { Verdict::Pass } else { Verdict::Fail };
        assert_eq!(outcome.verdict, expected, "{name}: {:?}", outcome.findings);
        let server = Server::try_start(&copy, &[]);
        let accepts = |server: Server| server.call(&["put", "/new", "value"], b"").status.success();
        assert_eq!(server.is_some_and(accepts), works, "{name}");
    }
}
