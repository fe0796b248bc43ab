//! Snapshots that were damaged before their digest was computed.

use support::etcd::{etcd_buckets, pages_of_etcd, probe_once, put, revision, with_digest};
use veritar_testkit::bbolt::{Element, Meta, PAGE, branch, database, leaf, meta, pair};

use super::codes;
use super::etcd_snapshot::probe_all_cuts;

type Change = fn(&mut Vec<Vec<u8>>);

/// Changes to [`pages_of_etcd`], with the expected fault. Page 5 holds revisions 1 to 19, page 6 those from 300 on, and
/// everything up to 300 was compacted.
const CASES: &[(&str, Change, &str)] = &[
    ("a lost change", |p| p[4] = leaf(6, &[put(300, 0), put(302, 0)]), "up to revision 301 are missing"),
    ("the first of two changes", |p| p[4] = leaf(6, &[put(300, 0), put(301, 1)]), "up to revision 301 are missing"),
    ("the second of three", |p| p[4] = leaf(6, &[put(300, 0), put(301, 0), put(301, 2)]), "up to revision 301"),
    ("no compaction", |p| p[6] = leaf(8, &[index(77)]), "up to revision 299 are missing, but nothing was compacted"),
    ("lost from the start", |p| p[2] = branch(4, &[(&revision(300, 0), 6)]), ""),
    ("a later change written during the snapshot", |p| p[7] = leaf(9, &[index(78), put(321, 0)]), ""),
    ("unused pages with later changes, as after a restore", |p| p.push(leaf(10, &[put(290, 0), put(321, 0)])), ""),
    ("a lost version", |p| p[4] = leaf(6, &[put(300, 0), version(301, "/a", 2)]), "revision 301 changes or deletes"),
    ("a lost key", |p| p[4] = leaf(6, &[put(300, 0), deletion(301, "/a")]), "revision 301 changes or deletes"),
    ("a version before the last", |p| p[3] = leaf(5, &[put(1, 0), version(2, "/a", 5)]), ""),
    (
        "successive versions",
        |p| p[4] = leaf(6, &[version(300, "/a", 2), version(301, "/a", 3), deletion(302, "/a"), version(303, "/a", 1)]),
        "",
    ),
    ("a Kubernetes cluster", |p| p[4] = leaf(6, &kubernetes(&["default", "kube-public", "kube-system", "web"])), ""),
    ("objects that outlived their namespace", |p| p[4] = leaf(6, &kubernetes(&["default", "kube-system"])), ""),
    ("no namespaces at all", |p| p[4] = leaf(6, &kubernetes(&[])), ""),
    (
        "a lost namespace that is never deleted",
        |p| p[4] = leaf(6, &kubernetes(&["kube-system", "web"])),
        "namespace default has objects",
    ),
    ("another key", |p| p[4] = leaf(6, &[put(300, 0), pair(b"other", b"")]), "not a revision"),
    ("a deletion mark", |p| p[4] = leaf(6, &[put(300, 0), marked(301, b"x")]), "not a revision"),
    ("zeros", |p| p[4] = leaf(6, &[put(300, 0), pair(&revision(301, 0), &[0; 50])]), "revision 301 is damaged"),
    ("another record", |p| p[4] = leaf(6, &[put(300, 0), of_other(301)]), "revision 301 is damaged"),
    ("a truncated record", |p| p[4] = leaf(6, &[put(300, 0), truncated(301)]), "revision 301 is damaged"),
    ("an empty record", |p| p[4] = leaf(6, &[put(300, 0), pair(&revision(301, 0), b"")]), ""),
    ("a long key", |p| p[4] = leaf(6, &[put(300, 0), with_long_key(301)]), ""),
    (
        "no index",
        |p| p[6] = leaf(8, &[pair(b"finishedCompactRev", &revision(300, 0))]),
        "`consistent_index` is missing",
    ),
    ("no leases", |p| p[1] = leaf(3, &without(b"lease")), "bucket `lease` is missing"),
    ("no users", |p| p[1] = leaf(3, &without(b"authUsers")), "bucket `authUsers` is missing"),
    ("no keys", |p| p[1] = leaf(3, &without(b"key")), "bucket `key` is missing"),
];

fn index(number: u64) -> Element {
    pair(b"consistent_index", &number.to_be_bytes())
}

/// A change that leaves `key` with this version.
fn version(main: u64, key: &str, version: u8) -> Element {
    let number = put(main, 0).value[5..7].to_vec();
    let name = [&[0x0A, u8::try_from(key.len()).unwrap()], key.as_bytes()].concat();
    pair(&revision(main, 0), &[&name[..], b"\x10\x01\x18", &number, &[0x20, version], b"\x2A\x05value"].concat())
}

fn deletion(main: u64, key: &str) -> Element {
    let name = [&[0x0A, u8::try_from(key.len()).unwrap()], key.as_bytes()].concat();
    pair(&[&revision(main, 0)[..], b"t"].concat(), &name)
}

/// A pod in each of two namespaces, and these namespaces.
fn kubernetes(namespaces: &[&str]) -> Vec<Element> {
    let pods = ["pods/web/one", "pods/default/two"].map(str::to_owned);
    let keys = pods.into_iter().chain(namespaces.iter().map(|name| format!("namespaces/{name}")));
    (300..).zip(keys).map(|(main, key)| version(main, &format!("/registry/{key}"), 1)).collect()
}

fn marked(main: u64, mark: &[u8]) -> Element {
    pair(&[&revision(main, 0)[..], mark].concat(), b"\x0A\x02/k")
}

fn of_other(main: u64) -> Element {
    Element { value: put(main - 1, 0).value, ..put(main, 0) }
}

fn truncated(main: u64) -> Element {
    let mut element = put(main, 0);
    element.value.pop();
    element
}

/// A key name of 600 bytes, so that the numbers after it are not read.
fn with_long_key(main: u64) -> Element {
    pair(&revision(main, 0), &[&b"\x0A\xD8\x04"[..], &[b'k'; 600], b"\x10"].concat())
}

fn without(name: &[u8]) -> Vec<Element> {
    etcd_buckets().into_iter().filter(|bucket| bucket.key != name).collect()
}

#[test]
fn inconsistent_buckets_are_reported() {
    for (name, change, message) in CASES {
        let mut pages = pages_of_etcd();
        // No freelist, as in a snapshot: a page without a reference may be free.
        change(&mut pages);
        let result = probe_all_cuts(&with_digest(&database(3, u64::MAX, &pages)));
        let messages: Vec<&str> = result.faults().iter().map(|fault| fault.message.as_str()).collect();
        if message.is_empty() {
            assert_eq!(messages, [""; 0], "{name}");
        } else {
            assert!(messages.iter().any(|found| found.contains(message)), "{name}: {messages:?}");
        }
    }
}

#[test]
fn meta_pages_of_a_snapshot_are_equal() {
    let pages = pages_of_etcd().concat();
    let fields = |root, txid| Meta { page_size: PAGE as u32, root, freelist: u64::MAX, pages: 10, txid };
    let file = [meta(0, fields(3, 9)), meta(1, fields(4, 8)), pages].concat();
    assert_eq!(codes(&probe_once(&with_digest(&file))), ["etcd/inconsistent"]);
    // The two differ in a data directory.
    assert_eq!(codes(&probe_once(&file)), ["etcd/no-digest"]);
}
