//! UCP and MKE backups with valid members that are empty or from different clusters.

use std::io::Write as _;

use support::etcd::{etcd_buckets, pages_of_etcd, put as change, with_digest};
use support::members::{add, put, rename, verify, without};
use veritar_core::Finding;
use veritar_core::code::Severity;
use veritar_testkit::bbolt::{Element, database, freelist, inline_bucket, leaf, pair};
use veritar_testkit::products::{self, Member, ucp};
use veritar_verify::Verdict;

/// Codes of all findings except `rule/not-encrypted`.
pub fn codes(members: &[Member]) -> Vec<&'static str> {
    let findings = verify(members).findings;
    let codes = findings.iter().filter(|finding| finding.severity > Severity::Info).map(|finding| finding.code.id);
    codes.filter(|code| *code != "rule/not-encrypted").collect()
}

fn swap(members: &mut [Member], one: &str, other: &str) {
    rename(members, one, "\0");
    rename(members, other, one);
    rename(members, "\0", other);
}

/// An auth store whose only member has this content.
fn auth_store(content: &str) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.set_size(content.len() as u64);
    header.set_mode(0o644);
    let mut tar = tar::Builder::new(Vec::new());
    tar.append_data(&mut header, "enzi/accounts.json", content.as_bytes()).unwrap();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    gzip.write_all(&tar.into_inner().unwrap()).unwrap();
    gzip.finish().unwrap()
}

/// A snapshot of an etcd that was never written to.
pub fn empty_snapshot() -> Vec<u8> {
    let mut buckets = etcd_buckets();
    buckets.iter_mut().for_each(|bucket| *bucket = inline_bucket(&bucket.key, &[]));
    with_digest(&database(3, u64::MAX, &[freelist(2, &[]), leaf(3, &buckets)]))
}

/// A snapshot of an etcd whose only key was deleted.
fn emptied_snapshot(alarms: &[Element]) -> Vec<u8> {
    let mut buckets = etcd_buckets();
    buckets[0] = inline_bucket(b"alarm", alarms);
    let mut pages = pages_of_etcd();
    pages[1] = leaf(3, &buckets);
    with_digest(&database(3, u64::MAX, &pages))
}

#[test]
fn parts_of_other_clusters_are_reported() {
    type Change = fn(&mut Vec<Member>);
    let (fail, pass) = (Verdict::Fail, Verdict::Pass);
    let cases: [(&str, Change, &str, Verdict); 15] = [
        (
            "authorities swapped",
            |m| swap(m, "ucp-client-root-ca", "ucp-cluster-root-ca"),
            "certificate/not-issued",
            fail,
        ),
        ("authority of another cluster", |m| put_authority(m, ucp::OTHER_CLUSTER), "certificate/not-issued", fail),
        ("unrelated authority", |m| put_authority(m, ucp::OTHER), "certificate/not-issued", fail),
        ("no row in the auth store", |m| put(m, "auth-store.tar.gz", &auth_store("[\n]\n")), "nested/incomplete", fail),
        ("server in place of an authority", |m| server_as_authority(m), "certificate/no-authority", fail),
        (
            "rows without values",
            |m| put(m, "auth-store.tar.gz", &auth_store("[null,\nnull]")),
            "nested/incomplete",
            fail,
        ),
        (
            "half of a table",
            |m| put(m, "auth-store.tar.gz", &auth_store("[\n{\"name\":\"admin\"},\n")),
            "json/malformed",
            fail,
        ),
        ("half of a row", |m| put(m, "auth-store.tar.gz", &auth_store("{\"name\":\"adm")), "json/malformed", fail),
        ("no auth store", |m| rename(m, "auth-store.tar.gz", "other.tar.gz"), "rule/missing", fail),
        ("empty etcd", |m| put(m, "etcd.backup.db", &empty_snapshot()), "etcd/few-keys", fail),
        ("deleted keys", |m| put(m, "etcd.backup.db", &emptied_snapshot(&[])), "etcd/few-keys", fail),
        // An `AlarmMember` message: alarm 2 of member 1.
        (
            "a corrupt etcd",
            |m| put(m, "etcd.backup.db", &emptied_snapshot(&[pair(b"\x08\x01\x10\x02", b"")])),
            "etcd/alarm",
            fail,
        ),
        // It is a guess that the restore needs this dump.
        ("a dump of a needed container", |m| without(m, "/ucp-kv.json"), "rule/missing", pass),
        ("certificate without key", |m| without(m, "cluster-root-ca/key.pem"), "certificate/unpaired", fail),
        ("key without certificate", |m| without(m, "cluster-root-ca/cert.pem"), "certificate/unpaired", fail),
    ];
    for (name, change, code, verdict) in cases {
        let mut members = products::mke();
        assert_eq!(codes(&members), [""; 0]);
        let count = members.len();
        change(&mut members);
        // The number of entries alone would fail the archive.
        while members.len() < count {
            add(&mut members, "./ucp-more.txt", b"x");
        }
        let found = codes(&members);
        assert!(found.contains(&code), "{name}: {found:?}");
        assert_eq!(verify(&members).verdict, verdict, "{name}: {found:?}");
    }
    let mut members = products::mke();
    put(&mut members, "auth-store.tar.gz", &auth_store("[\n{\"name\":\"admin\"}\n]\n"));
    assert_eq!(codes(&members), [""; 0]);
}

#[test]
fn a_store_without_data_fails() {
    for good in [ucp::ucp_1_1, ucp::ucp_2_0, products::ucp_2_2, ucp::ucp_3_1] {
        for store in ["./ucp-kv/", "./ucp-auth-store-data/"] {
            let mut members = good();
            for member in members.iter_mut().filter(|member| member.name.starts_with(store)) {
                member.content.iter_mut().for_each(Vec::clear);
            }
            add(&mut members, &format!("{store}member/"), b"");
            assert_eq!(verify(&members).verdict, Verdict::Fail, "{store}");
        }
    }
}

#[test]
fn fewer_than_27_members_need_a_complete_cluster_without_kubernetes() {
    let mut complete = products::mke();
    without(&mut complete, "/ucp-kube");
    assert_eq!(codes(&complete), [""; 0]);

    for lost in [".json", "/ucp-controller.json", "/ucp-kv.json", "/ucp-auth-store.json", "/ca.pem"] {
        let mut members = complete.clone();
        without(&mut members, lost);
        assert!(codes(&members).contains(&"rule/entries"), "{lost}");
    }
}

/// One listing of 3.4.5 does not show what other releases write.
#[test]
fn further_certificates_do_not_make_mke_an_older_version() {
    for volume in ["ucp-kv-certs", "ucp-auth-store-certs", "ucp-node-certs"] {
        let mut members = products::mke();
        let mut certificates = members.clone();
        certificates.retain(|member| member.name.contains("ucp-controller-server-certs/"));
        rename(&mut certificates, "ucp-controller-server-certs", volume);
        members.extend(certificates);
        assert_eq!(codes(&members), [""; 0], "{volume}");
    }
}

/// In backups with volumes, certificates of all services come from the authority of the cluster.
#[test]
fn authorities_of_volumes_are_compared() {
    let (fail, pass) = (Verdict::Fail, Verdict::Pass);
    // A controller of 1.1 may have authorities that did not issue its certificates.
    for (good, verdict) in
        [(ucp::ucp_1_1 as fn() -> _, pass), (ucp::ucp_2_0, fail), (products::ucp_2_2, fail), (ucp::ucp_3_1, fail)]
    {
        let mut swapped = good();
        swap(&mut swapped, "ucp-client-root-ca", "ucp-cluster-root-ca");
        let mut replaced = good();
        let (_, certificate, key) = ucp::OTHER;
        put(&mut replaced, "cluster-root-ca/cert.pem", certificate);
        put(&mut replaced, "cluster-root-ca/key.pem", key);
        for members in [swapped, replaced] {
            assert!(codes(&members).contains(&"certificate/not-issued"));
            assert_eq!(verify(&members).verdict, verdict);
        }
    }
}

/// During a rotation, each file with the cluster's authority has its old and its new certificate.
#[test]
fn rotated_authorities_pass() {
    let mut members = products::ucp_2_2();
    for end in ["cluster-root-ca/cert.pem", "/ca.pem"] {
        for member in members.iter_mut().filter(|member| member.name.ends_with(end)) {
            member.content.as_mut().unwrap().extend_from_slice(ucp::OTHER.1);
        }
    }
    assert_eq!(codes(&members), [""; 0]);
}

/// Replaces the authority for users with the key and the certificate of the controller, which match each other.
fn server_as_authority(members: &mut [Member]) {
    for file in ["cert.pem", "key.pem"] {
        let server = members.iter().find(|member| member.name.ends_with(&format!("server-certs/{file}"))).unwrap();
        let content = server.content.clone().unwrap();
        put(members, &format!("client-root-ca/{file}"), &content);
    }
}

fn put_authority(members: &mut [Member], (_, certificate, key): (&str, &[u8], &[u8])) {
    put(members, "cluster-root-ca/cert.pem", certificate);
    put(members, "cluster-root-ca/key.pem", key);
}

/// Each volume whose key is gone is named, and the archive fails.
#[test]
fn missing_keys_of_volumes_are_reported() {
    for good in [ucp::ucp_1_1, ucp::ucp_2_0, products::ucp_2_2, ucp::ucp_3_1] {
        let mut members = good();
        assert_eq!(codes(&members), [""; 0]);
        members.retain(|member| !member.name.ends_with("/key.pem") || member.name.contains("ucp-node-certs"));
        let found = codes(&members);
        assert_eq!(found.iter().filter(|code| **code == "certificate/unpaired").count(), 8, "{found:?}");
        assert_eq!(verify(&members).verdict, Verdict::Fail);
        // A missing volume is reported, too.
        let mut members = good();
        without(&mut members, "/ucp-auth-api-certs/");
        assert!(codes(&members).contains(&"rule/missing"));
    }
}

/// The data directory of etcd is in a volume. Its database has no digest.
#[test]
fn lost_keys_of_an_etcd_in_a_volume_are_a_failure() {
    let healthy = database(3, 2, &pages_of_etcd());
    let mut pages = pages_of_etcd();
    pages[4] = leaf(6, &[change(300, 0), change(302, 0)]);
    let damaged = database(3, u64::MAX, &pages);
    for good in [ucp::ucp_1_1, ucp::ucp_2_0, products::ucp_2_2, ucp::ucp_3_1] {
        let with = |database: &[u8]| {
            let mut members = good();
            add(&mut members, "ucp-kv/datav3/member/snap/db", database);
            verify(&members)
        };
        let outcome = with(&healthy);
        assert_eq!(outcome.verdict, Verdict::Pass, "{:?}", outcome.findings);
        let codes = |finding: &Finding| finding.code.id.starts_with("etcd/");
        assert!(!outcome.findings.iter().any(codes), "{:?}", outcome.findings);
        let outcome = with(&damaged);
        assert_eq!(outcome.verdict, Verdict::Fail);
        assert!(outcome.findings.iter().any(|finding| finding.code.id == "etcd/missing-revisions"));
    }
}
