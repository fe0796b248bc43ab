//! Probe `etcd-snapshot`: compared with etcd and etcdctl, and with damaged snapshots.

use support::etcd::{Server, etcdctl, fact, has_valid_digest, pages_of_etcd, probe_once, with_digest};
use support::launch::tool;
use support::{by_tier, is_nightly, program, root};
use veritar_probe::{ProbeResult, ProbeSettings};
use veritar_testkit::bbolt::{PAGE, database, sample};

use super::{codes, run_probe};

pub fn probe_all_cuts(content: &[u8]) -> ProbeResult {
    run_probe("etcd-snapshot", "db", content, &ProbeSettings::default(), None)
}

fn kept_snapshot() -> Vec<u8> {
    std::fs::read(root().join("tests/data/parts/etcd.backup.db")).unwrap()
}

#[test]
fn snapshot_of_etcd_3_4_is_valid() {
    let snapshot = kept_snapshot();
    let result = probe_all_cuts(&snapshot);
    assert_eq!(result.faults(), []);
    assert!(has_valid_digest(&snapshot, &result));
    assert_eq!(fact(&result, "size"), Some("24576"));
    assert_eq!(fact(&result, "cluster-version"), Some("3.4.0"));
    assert_eq!(fact(&result, "members"), Some("1"));
}

fn database_of_etcd() -> Vec<u8> {
    database(3, 2, &pages_of_etcd())
}

#[test]
fn facts_are_read_from_the_buckets() {
    let snapshot = with_digest(&database_of_etcd());
    let result = probe_all_cuts(&snapshot);
    assert_eq!(result.faults(), []);
    assert!(has_valid_digest(&snapshot, &result));
    let facts: Vec<_> = result.facts().iter().map(|(name, value)| (name.as_ref(), value.as_str())).collect();
    let expected = [
        ("writer", "etcd"),
        ("size", "40960"),
        ("txid", "8"),
        ("revision", "320"),
        // 2 of cluster, 40 revisions, 3 members, 6 of meta.
        ("keys", "51"),
        ("members", "3"),
        // The sum of the IDs 1, 2 and 3.
        ("membership", "0000000000000006"),
        ("consistent-index", "77"),
        ("term", "5"),
        ("cluster-version", "3.6.0"),
        ("storage-version", "3.6.0"),
        // The last revision deletes the only key.
        ("live-keys", "0"),
    ];
    assert_eq!(facts, expected);
}

#[test]
fn missing_or_incomplete_digest() {
    let copied = probe_once(&database_of_etcd());
    assert_eq!(codes(&copied), ["etcd/no-digest"]);
    assert_eq!(copied.expected_digest, None);
    assert_eq!(fact(&copied, "revision"), Some("320"));
    let snapshot = with_digest(&database_of_etcd());
    // With a truncated digest, or with trailing data.
    for change in [snapshot[..snapshot.len() - 15].to_vec(), [&snapshot[..], &[0; 5]].concat()] {
        let result = probe_all_cuts(&change);
        assert_eq!(codes(&result), ["etcd/digest"]);
        assert_eq!(result.expected_digest, None);
    }
    // With trailing data of whole sectors: etcd takes its last 32 bytes for the digest.
    let longer = [&snapshot[..], &[0; 512]].concat();
    let result = probe_all_cuts(&longer);
    assert_eq!(result.faults(), []);
    assert!(!has_valid_digest(&longer, &result));
}

#[test]
fn other_files_are_not_snapshots() {
    assert_eq!(codes(&probe_all_cuts(b"")), ["bbolt/meta"]);
    assert_eq!(codes(&probe_all_cuts(&[0; 31])), ["bbolt/meta"]);
    assert_eq!(codes(&probe_all_cuts(&[b'{'; 4096])), ["bbolt/meta"]);
    let other = probe_all_cuts(&with_digest(&sample()));
    assert_eq!(codes(&other), ["etcd/no-keys"]);
    assert_eq!(fact(&other, "revision"), None);
}

#[test]
fn damage_shows_in_the_digest_and_in_the_pages() {
    let good = with_digest(&database_of_etcd());
    let mut broken = good.clone();
    // The size of the first key of page 5.
    broken[5 * PAGE + 24] ^= 4;
    let result = probe_all_cuts(&broken);
    assert!(!has_valid_digest(&broken, &result));
    assert_eq!(codes(&result), ["bbolt/tree"]);
    assert!(result.faults()[0].message.starts_with("leaf page 5"), "{:?}", result.faults());
    assert!(result.faults()[0].offset == Some(5 * PAGE as u64));
    assert_eq!(fact(&result, "revision"), None);
    // In a value, which only the digest covers.
    let mut broken = good.clone();
    broken[6 * PAGE - 1] ^= 4;
    let result = probe_all_cuts(&broken);
    assert_eq!(result.faults(), []);
    assert!(!has_valid_digest(&broken, &result));
    // In the digest.
    let mut broken = good.clone();
    *broken.last_mut().unwrap() ^= 1;
    assert!(!has_valid_digest(&broken, &probe_all_cuts(&broken)));
    // Truncated so that its size is still that of a snapshot with digest.
    let cut = &good[..7 * PAGE + 32];
    let result = probe_all_cuts(cut);
    assert_eq!(codes(&result), ["bbolt/truncated"]);
    assert!(!has_valid_digest(cut, &result));
    // In one meta page, then in both.
    let mut broken = good;
    broken[40] ^= 1;
    assert_eq!(codes(&probe_all_cuts(&broken)), ["bbolt/meta-copy"]);
    broken[PAGE + 40] ^= 1;
    let result = probe_all_cuts(&broken);
    assert_eq!(codes(&result), ["bbolt/meta"]);
    assert!(!has_valid_digest(&broken, &result));
}

#[test]
#[ignore = "nightly: starts etcd"]
fn facts_match_etcdctl() {
    if !program("etcd") || !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path());
    server.snapshot("young");

    let puts = |from: u32, value: &str| {
        let lines = (from..from + 3000).map(|key| format!("put /registry/things/{key:06} {value}{key}\n"));
        format!("\n{}\n\n", lines.collect::<String>())
    };
    server.run(&["txn"], puts(0, "first-").as_bytes());
    server.run(&["txn"], puts(2000, "second-").as_bytes());
    for size in [70_000, 400_000, 1_400_000, 1_300_000] {
        let value: Vec<u8> = (0..size).map(|at| b'a' + u8::try_from((at / 7 + at) % 26).unwrap()).collect();
        server.run(&["put", &format!("/large/{size}")], &value);
    }
    let lease = server.run(&["lease", "grant", "3600"], b"");
    let lease = lease.split_whitespace().nth(1).unwrap().to_owned();
    server.run(&["put", "--lease", &lease, "/leased", "for an hour"], b"");
    server.run(&["user", "add", "somebody:password"], b"");
    server.run(&["role", "add", "reader"], b"");
    let full = server.snapshot("full");
    assert_eq!(fact(&probe_once(&full), "members"), Some("1"));
    server.run(&["del", "--prefix", "/registry/things/0010"], b"");
    server.run(&["del", "/large/400000"], b"");
    server.snapshot("deleted");

    // Now most pages are free, and hold old data.
    let deleted = server.run(&["del", "--prefix", "/registry", "-w", "json"], b"");
    let deleted: serde_json::Value = serde_json::from_str(&deleted).unwrap();
    let revision = deleted["header"]["revision"].to_string();
    server.run(&["compaction", "--physical", &revision], b"");
    server.run(&["put", "/after", "compaction"], b"");
    for round in 0..20 {
        server.run(&["put", &format!("/again/{round}")], &[b'x'; 90_000]);
    }
    server.snapshot("compacted");
    server.run(&["defrag"], b"");
    let small = server.snapshot("defragmented");
    assert!(small.len() < full.len());

    // A copy from the data directory, taken after the server has stopped.
    drop(server);
    let copied = std::fs::read(folder.path().join("data/member/snap/db")).unwrap();
    let result = probe_once(&copied);
    assert_eq!(codes(&result), ["etcd/no-digest"]);
    let restored = etcdctl()
        .args(["snapshot", "restore", "--data-dir"])
        .args([&folder.path().join("restored"), &folder.path().join("data/member/snap/db")])
        .output()
        .unwrap();
    assert!(!restored.status.success() && String::from_utf8_lossy(&restored.stderr).contains("skip-hash-check"));

    // Bits in the header, the element table and a value of many pages. In free pages only the digest shows them.
    let mut broken = full.clone();
    let mut by_page = 0;
    for page in (0..full.len() / PAGE).filter(|page| *page < 12 || page % by_tier(970, 97) == 0) {
        let found = [0, 9, 10, 14, 20, 24, 28, 30].into_iter().filter(|byte| {
            broken[page * PAGE + byte] ^= 1;
            let result = probe_once(&broken);
            broken[page * PAGE + byte] ^= 1;
            !result.faults().is_empty()
        });
        // Every day, the first change that is found is enough for a page.
        by_page += usize::from(found.take(by_tier(1, 8)).count() > 0);
        broken[page * PAGE + 2000] ^= 1;
        assert!(!has_valid_digest(&broken, &probe_once(&broken)), "page {page}");
        broken[page * PAGE + 2000] ^= 1;
    }
    assert_eq!(broken, full);
    assert!(by_page > 10, "{by_page}");
    for pages in 0..full.len() / PAGE {
        if pages < by_tier(5, 20) || pages % by_tier(500, 50) == 0 {
            let result = probe_once(&full[..pages * PAGE]);
            let expected = if pages == 0 { vec!["bbolt/meta"] } else { vec!["bbolt/truncated", "etcd/no-digest"] };
            assert_eq!(codes(&result), expected, "{pages} pages");
        }
    }
}

#[test]
fn any_changed_byte_is_detected() {
    let good = kept_snapshot();
    let mut broken = good.clone();
    let mut found = [0; 7];
    for byte in (0..good.len()).step_by(by_tier(13, 1)) {
        broken[byte] ^= 1 << (byte % 8);
        let result = probe_once(&broken);
        assert!(!has_valid_digest(&broken, &result), "byte {byte}");
        found[byte / PAGE] += usize::from(!result.faults().is_empty());
        broken[byte] = good[byte];
    }
    if !is_nightly() {
        return;
    }
    // All bytes of both meta pages, many of the pages in use, and none of the digest.
    assert!(found[0] == 80 && found[1] == 80 && found[6] == 0, "{found:?}");
    let in_use = found[2..6].iter().filter(|found| **found > 50).count();
    assert!(in_use >= 2, "{found:?}");
}

/// What etcdctl cannot read must be reported as damaged. etcdctl trusts all sizes in the file and may allocate all
/// memory, so it is limited to two gigabytes and five seconds.
#[test]
fn snapshots_that_etcdctl_rejects_are_damaged() {
    if !program("etcdctl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("db");
    let good = kept_snapshot();
    let is_accepted = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        let bounded = "ulimit -v 2000000; exec timeout -s KILL 5 etcdctl snapshot status \"$0\"";
        let mut command = tool("sh");
        command.args(["-c", bounded]).arg(&path).env("ETCDCTL_API", "3").output().unwrap().status.success()
    };
    assert!(is_accepted(&good));
    let mut refused = 0;
    for page in 2..6 {
        for byte in (8..12).chain(16..96).step_by(by_tier(8, 2)) {
            let mut broken = good.clone();
            // High bits only, so that no reference leads to a cycle.
            broken[page * PAGE + byte] ^= 0x60;
            if !is_accepted(&broken) {
                refused += 1;
                assert!(!probe_once(&broken).faults().is_empty(), "page {page}, byte {byte}");
            }
        }
    }
    assert!(refused > by_tier(2, 10), "{refused}");
}
