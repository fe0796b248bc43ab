//! The built-in rule sets: the archives that they recognise, an archive that breaks each rule, and their coverage. The
//! archives are generated, and the expectations do not come from the rule files.

use std::collections::BTreeSet;

use support::members::{add, each, put, rename, verify, without};
use support::products::{GOOD, Good, custom_dump};
use support::{is_nightly, options, secrets, verify_file, verify_source, whole};
use veritar_core::code::Severity;
use veritar_rule::{CoverageStatus, built_in_rules, find_built_in};
use veritar_testkit::gzip;
use veritar_testkit::products::{
    self, Member, containers, databases, dtr, duplicity, images, pack, successors, swarm, ucp,
};
use veritar_testkit::raft::{Wal, snapshot};
use veritar_verify::{Archive, Outcome, Verdict};

/// Sets with `declines`, and a member that they recognise.
const DECLINING: &[(&str, &str)] = &[
    ("barman", "main/base/20261223T025040/backup.info"),
    ("barman", "meta/20261223T025040-backup.info"),
    ("duplicati", "duplicati-20261223T025040Z.dlist.zip.aes"),
    ("pgbackrest", "archive/main/archive.info"),
    ("pgbackrest", "var/lib/pgbackrest/backup/main/backup.info"),
];

fn above_info(outcome: &Outcome) -> Vec<(&str, Option<&str>)> {
    let findings = outcome.findings.iter().filter(|finding| finding.severity > Severity::Info);
    findings.map(|finding| (finding.code.id, finding.rule.as_deref())).collect()
}

#[test]
fn each_good_archive_is_recognised_by_one_set() {
    let mut recognised = BTreeSet::new();
    for (set, good) in GOOD.iter().copied() {
        let outcome = verify(&good());
        // There may be several folders.
        let sets: BTreeSet<&str> = outcome.rules.iter().map(|set| set.id.as_str()).collect();
        assert_eq!(sets, BTreeSet::from([set]));
        // A folder without a database is that of k3s, too.
        let is_special = outcome.findings.iter().any(|finding| finding.code.id == "rules/several-fit");
        // The rules for PostgreSQL recognise the database of Harbor, and those for Velero its backups of Harbor.
        assert_eq!(is_special, ["k3s-snapshots", "msr-4", "msr-4-velero"].contains(&set), "{set}");
        recognised.insert(set);
        let mut left = above_info(&outcome);
        // The generated archives are not encrypted.
        left.retain(|(code, _)| *code != "rule/not-encrypted");
        let expected: &[_] = if set == "swarm-worker" { &[("rule/missing", Some("swarm-worker#raft"))] } else { &[] };
        assert_eq!(left, expected, "{set}: {:#?}", outcome.findings);
    }
    for (set, member) in DECLINING.iter().copied() {
        let outcome = verify(&[Member {
            name: member.to_owned(),
            content: Some(b"kind: ClusterConfig\n".to_vec()),
            mode: 0o600,
            mtime: products::TIME,
            owner: "",
        }]);
        assert_eq!(outcome.verdict.to_string(), "inconclusive", "{member}");
        assert_eq!(above_info(&outcome), [("rules/declined", Some(format!("{set}#declines").as_str()))]);
        recognised.insert(set);
    }
    for protected in [containers::home_assistant(true), containers::home_assistant_partial(true)] {
        let outcome = verify(&protected);
        assert_eq!(above_info(&outcome), [("rules/declined", Some("home-assistant-protected#declines"))]);
    }
    recognised.insert("home-assistant-protected");
    // No good archive has an unknown version.
    recognised.insert("ucp-unknown");
    // The list is complete.
    let all: BTreeSet<&str> = built_in_rules().iter().filter(|set| set.is_detectable()).map(|set| set.id()).collect();
    assert_eq!(recognised, all);
}

/// As by `tar -C FOLDER -c .`, with and without compression.
#[test]
#[ignore = "nightly: tries many combinations"]
fn repacked_backups_are_judged_like_the_original() {
    for (set, good) in GOOD.iter().copied() {
        let mut members = good();
        // Longer names would need another format.
        if members.iter().any(|member| member.name.len() > 98) {
            continue;
        }
        let original = verify(&members);
        members.iter_mut().filter(|member| !member.name.starts_with("./")).for_each(|member| {
            member.name.insert_str(0, "./");
        });
        add(&mut members, "./", b"");
        members.rotate_right(1);
        let packed = pack(&members);
        for repacked in [gzip(&packed), packed] {
            let outcome = verify_source("builtin", whole(&repacked), 1);
            let sets = |outcome: &Outcome| outcome.rules.iter().map(|set| set.id.clone()).collect::<Vec<_>>();
            assert_eq!((outcome.verdict, sets(&outcome)), (original.verdict, sets(&original)), "{set}");
        }
    }
}

#[test]
fn an_added_member_does_not_select_less_strict_rules() {
    for (set, essential) in
        [("ucp-3.2", "ucp-controller-server-certs/key.pem"), ("dtr-2.9", "/rethink/properties/"), ("swarm", "/raft/")]
    {
        let (_, good) = GOOD.iter().copied().find(|(known, _)| *known == set).unwrap();
        let mut broken = good();
        broken.retain(|member| !member.name.contains(essential));
        assert_eq!(verify(&broken).verdict.to_string(), "fail", "{set}");
        for added in [
            &["k0s.yaml"][..],
            &["core_samba.tar"],
            &["oci-layout"],
            &["toc.dat", "restore.sql"],
            &["meta.json", "state.bin"],
            &["PG_VERSION", "global/pg_control", "backup_label"],
            &["backup_information.yml", "db/database.sql.gz"],
            &["ucp-node-certs/x", "metadata/version"],
            &["server/db/etcd/x", "server/db/snapshots/x", "server/tls/server-ca.crt"],
        ] {
            let mut members = broken.clone();
            members.extend(added.iter().map(|name| Member {
                name: (*name).to_owned(),
                content: Some(b"x".to_vec()),
                mode: 0o600,
                mtime: products::TIME,
                owner: "",
            }));
            let outcome = verify(&members);
            assert_ne!(outcome.verdict.to_string(), "pass", "{set} with {added:?}: {:?}", outcome.rules);
        }
    }
}

#[test]
fn files_before_the_recognition_are_compared() {
    let mut members = databases::postgres_data();
    members.iter_mut().for_each(|member| member.name.insert_str(0, "var/lib/postgresql/15/main/"));
    // The label is the first that tells what the archive is.
    members.rotate_left(1);
    let outcome = verify(&members);
    assert_eq!(above_info(&outcome), [("rule/not-encrypted", Some("postgres-data#archive.encryption"))]);
    put(&mut members, "base/5/16385", &[9; 8_192]);
    assert!(above_info(&verify(&members)).contains(&("checksum/mismatch", Some("postgres-data#files"))));
}

/// Home Assistant decrypts a backup for a download, and fills it with zeros up to the size that it had.
#[test]
fn decrypted_backups_of_home_assistant_end_with_zeros() {
    let padded = [&pack(&containers::home_assistant(false))[..], &[0; 400 * 512]].concat();
    let outcome = verify_source("backup", whole(&padded), 1);
    assert_eq!(above_info(&outcome), [("rule/not-encrypted", Some("home-assistant#archive.encryption"))]);
}

#[test]
fn mke_needs_no_node_certificates_and_no_client_authority() {
    let members = products::mke();
    assert!(members.iter().all(|member| !member.name.contains("ucp-node-certs")));
    assert!(members.iter().any(|member| member.name.ends_with("client_ca.pem") && member.content == Some(Vec::new())));
    assert_eq!(verify(&members).verdict.to_string(), "pass");
}

// --- an archive that breaks each rule ---

/// A change that breaks a rule, and the code of the finding.
struct Case {
    /// Rule sets; a `*` at the end matches any suffix.
    sets: &'static [&'static str],
    rule: &'static str,
    code: &'static str,
    change: fn(&mut Vec<Member>),
}

impl Case {
    fn is_of(&self, set: &str, rule: &str) -> bool {
        let of = |pattern: &&str| pattern.strip_suffix('*').map_or(set == *pattern, |start| set.starts_with(start));
        self.rule == rule && self.sets.iter().any(of)
    }
}

const fn case(
    sets: &'static [&'static str],
    rule: &'static str,
    code: &'static str,
    change: fn(&mut Vec<Member>),
) -> Case {
    Case { sets, rule, code, change }
}

fn edit(members: &mut [Member], end: &str, from: &str, to: &str) {
    each(members, end, |member| {
        let text = String::from_utf8(member.content.take().unwrap()).unwrap();
        assert!(text.contains(from), "{end} does not contain {from}");
        member.content = Some(text.replace(from, to).into_bytes());
    });
}

const UCP: &[&str] = &["ucp*"];
const VOLUMES: &[&str] = &["ucp-1.1", "ucp-2*", "ucp-3.0"];
const ROWS: &[&str] = &["dtr-2.*", "msr-3"];
const TABLES: &[&str] = &["dtr-2.2", "dtr-2.9", "dtr-2.10", "msr-3"];
const IMAGES: &[&str] = &["dtr-images*"];
const SWARM: &[&str] = &["swarm*"];
const MANAGER: &[&str] = &["swarm", "swarm-legacy"];

const VELERO: &[&str] = &["velero", "msr-4-velero"];

const CASES: &[Case] = &[
    // UCP and MKE.
    case(UCP, "inspect-dumps", "rule/size", |members| put(members, "ucp-controller.json", b"")),
    case(UCP, "keys", "rule/size", |members| put(members, "server-certs/key.pem", b"")),
    case(UCP, "keys", "rule/mode", |members| each(members, "server-certs/key.pem", |key| key.mode = 0o644)),
    case(UCP, "keys", "rule/kind", |members| each(members, "server-certs/key.pem", |key| key.content = None)),
    case(UCP, "certificates", "rule/size", |members| put(members, "server-certs/cert.pem", b"")),
    case(UCP, "authorities", "rule/size", |members| put(members, "server-certs/ca.pem", b"")),
    case(VOLUMES, "client-root-ca", "rule/missing", |members| without(members, "/ucp-client-root-ca/")),
    case(VOLUMES, "cluster-root-ca", "rule/missing", |members| without(members, "/ucp-cluster-root-ca/")),
    case(VOLUMES, "controller-server-certs", "rule/missing", |members| without(members, "/ucp-controller-server-")),
    case(VOLUMES, "node-certs", "rule/missing", |members| without(members, "/ucp-node-certs/")),
    case(VOLUMES, "kv-store", "rule/missing", |members| without(members, "/ucp-kv/")),
    case(VOLUMES, "auth-store", "rule/missing", |members| without(members, "/ucp-auth-store-data/")),
    case(VOLUMES, "controller-client-certs", "rule/missing", |members| {
        without(members, "/ucp-controller-client-certs/")
    }),
    case(VOLUMES, "kv-certs", "rule/missing", |members| without(members, "/ucp-kv-certs/")),
    case(VOLUMES, "auth-store-certs", "rule/missing", |members| without(members, "/ucp-auth-store-certs/")),
    case(VOLUMES, "auth-api-certs", "rule/missing", |members| without(members, "/ucp-auth-api-certs/")),
    case(VOLUMES, "auth-worker-certs", "rule/missing", |members| without(members, "/ucp-auth-worker-certs/")),
    case(&["ucp-1.1"], "client-root-ca-files", "rule/missing", |members| {
        without(members, "client-root-ca/config.json")
    }),
    case(&["ucp-2*"], "node-key", "rule/missing", |members| without(members, "ucp-node-certs/key.pem")),
    case(&["ucp-1.1", "ucp-2.1"], "node-certs-key", "rule/missing", |members| {
        members.retain(|member| !member.name.ends_with(".json") || member.name.contains("-ca/"));
        without(members, "ucp-node-certs/key.pem");
    }),
    case(UCP, "controller-key", "rule/missing", |members| without(members, "server-certs/key.pem")),
    case(&["ucp-3.2"], "controller-certificate", "rule/missing", |members| without(members, "server-certs/cert.pem")),
    case(&["ucp-3.2"], "controller-ca", "rule/missing", |members| without(members, "server-certs/ca.pem")),
    case(&["ucp-3.2"], "controller-client-ca", "rule/kind", |members| {
        each(members, "client_ca.pem", |member| member.content = None);
    }),
    case(&["ucp-3.2"], "client-root-ca", "rule/missing", |members| without(members, "client-root-ca/cert.pem")),
    case(&["ucp-3.2"], "cluster-root-ca", "rule/missing", |members| without(members, "cluster-root-ca/cert.pem")),
    case(&["ucp-3.2"], "root-ca-keys", "rule/missing", |members| without(members, "cluster-root-ca/key.pem")),
    case(&["ucp-3.2"], "etcd-snapshot", "rule/missing", |members| without(members, "etcd.backup.db")),
    case(&["ucp-3.2"], "auth-store", "rule/missing", |members| without(members, "auth-store.tar.gz")),
    case(&["ucp-3.2"], "backup-time", "rule/capture-conflict", |members| {
        add(members, "./ucp-backup/1631549599999/", b"");
    }),
    case(&["ucp-3.2"], "node", "rule/capture-conflict", |members| {
        let mut other = members.iter().find(|member| member.name.contains("manager-agent")).unwrap().clone();
        other.name = other.name.replace("k3xq0v9p2m7c5w8t1z6r4y0b3", "z9z9z9z9z9z9z9z9z9z9z9z9z");
        members.push(other);
    }),
    case(UCP, "inspect-dumps", "inspect/malformed", |members| put(members, "ucp-controller.json", b"{")),
    case(UCP, "keys", "key/none", |members| put(members, "server-certs/key.pem", b"no key\n")),
    case(UCP, "certificates", "certificate/none", |members| put(members, "server-certs/cert.pem", b"none\n")),
    case(UCP, "authorities", "certificate/none", |members| put(members, "server-certs/ca.pem", b"none\n")),
    case(UCP, "certified", "certificate/key-mismatch", |members| put(members, "server-certs/key.pem", ucp::OTHER.2)),
    case(UCP, "certified", "certificate/not-issued", |members| put(members, "server-certs/ca.pem", ucp::OTHER.1)),
    case(&["ucp-2.1", "ucp-3*"], "version", "rule/capture-conflict", |members| {
        edit(members, "/ucp-proxy.json", "com.docker.ucp.version\": \"", "com.docker.ucp.version\": \"1");
    }),
    case(UCP, "cluster", "rule/capture-conflict", |members| {
        edit(members, "/ucp-proxy.json", "com.docker.ucp.InstanceID\": \"", "com.docker.ucp.InstanceID\": \"x");
    }),
    case(UCP, "cluster-authority", "certificate/none", |members| put(members, "cluster-root-ca/cert.pem", b"none\n")),
    case(UCP, "client-authority", "certificate/none", |members| put(members, "client-root-ca/cert.pem", b"none\n")),
    case(UCP, "issued-by-cluster-authority", "certificate/not-issued", |members| {
        put(members, "cluster-root-ca/cert.pem", ucp::OTHER.1);
    }),
    case(UCP, "issued-by-client-authority", "certificate/not-issued", |members| {
        rename(members, "client-root-ca/", "x");
        rename(members, "cluster-root-ca/", "client-root-ca/");
        rename(members, "ucp-x", "ucp-cluster-root-ca/");
    }),
    case(VOLUMES, "volume-keys", "rule/missing", |members| without(members, "ucp-kv-certs/key.pem")),
    case(&["ucp-3.2"], "needed-dumps", "rule/missing", |members| without(members, "ucp-kv.json")),
    case(UCP, "cluster-ca", "rule/capture-conflict", |members| {
        each(members, "cluster-root-ca/cert.pem", |member| member.content.as_mut().unwrap().extend(ucp::OTHER.1));
    }),
    case(&["ucp-3.2"], "etcd-keys", "rule/capture-conflict", |members| {
        add(members, "ucp-backup/1/etcd.backup.db", &crate::rule::builtin::ucp::empty_snapshot());
    }),
    case(UCP, "address", "rule/capture-conflict", |members| edit(members, "/ucp-proxy.json", "10.0.0.11", "10.0.0.12")),
    case(&["ucp-3.2"], "controller-client-ca", "certificate/none", |members| put(members, "client_ca.pem", b"none\n")),
    case(&["ucp-3.2"], "etcd-snapshot", "etcd/digest", |members| {
        each(members, "etcd.backup.db", |member| member.content.as_mut().unwrap()[9_000] ^= 1);
    }),
    case(&["ucp-3.2"], "auth-store", "gzip/truncated", |members| {
        each(members, "auth-store.tar.gz", |member| member.content.as_mut().unwrap().truncate(100));
    }),
    case(&["ucp-3.2"], "volumes-never-came", "rule/forbidden", |members| {
        edit(members, ".json", "3.4.5", "3.0.2");
        without(members, "/ucp-backup/");
    }),
    // DTR and MSR.
    case(ROWS, "row-content", "json/malformed", |members| put(members, "rethink/properties/1", b"{")),
    case(ROWS, "row-content", "json/empty", |members| put(members, "rethink/properties/1", b"null")),
    case(ROWS, "different-rows", "reference/duplicate", |members| {
        each(members, "rethink/properties/1", |row| row.content = Some(b"{\"id\":\"properties-0\"}".to_vec()));
    }),
    case(TABLES, "tags", "json/member-missing", |members| put(members, "rethink/tags/0", b"{\"pk\":\"x\"}")),
    case(TABLES, "manifests", "json/member-missing", |members| put(members, "rethink/manifests/0", b"{}")),
    case(TABLES, "blobs", "json/member-missing", |members| put(members, "rethink/blobs/0", b"{}")),
    case(TABLES, "tag-manifests", "reference/missing", |members| {
        edit(members, "rethink/tags/0", "@sha256:", "@sha256:0");
    }),
    case(TABLES, "tag-manifests", "reference/missing", |members| without(members, "rethink/repositories/0")),
    case(TABLES, "manifest-repositories", "reference/missing", |members| without(members, "rethink/repositories/0")),
    case(TABLES, "repositories", "json/malformed", |members| put(members, "rethink/repositories/0", b"{")),
    case(TABLES, "manifests-of-repositories", "json/malformed", |members| put(members, "rethink/manifests/0", b"{")),
    case(ROWS, "data", "rule/missing", |members| {
        members.retain(|member| member.content.is_none() || member.name.contains("/properties/"));
    }),
    case(TABLES, "manifest-blobs", "reference/missing", |members| {
        members.retain(|member| !member.name.contains("rethink/blobs/") || member.content.is_none());
    }),
    case(ROWS, "properties", "rule/missing", |members| without(members, "rethink/properties/0")),
    case(ROWS, "rows", "rule/size", |members| put(members, "rethink/properties/1", b"")),
    case(ROWS, "root", "rule/too-many", |members| add(members, "other-backup-of-today/", b"")),
    case(ROWS, "table-repositories", "rule/missing", |members| without(members, "rethink/repositories/")),
    case(ROWS, "table-tags", "rule/missing", |members| without(members, "rethink/tags/")),
    case(ROWS, "table-manifests", "rule/missing", |members| without(members, "rethink/manifests/")),
    case(ROWS, "table-team-access", "rule/missing", |members| without(members, "_team_access/")),
    case(ROWS, "version", "rule/capture-conflict", |members| {
        // For example 2.0.3 and 2.0.30, so that the same set applies.
        let mut other = members.last().unwrap().clone();
        let root = other.name.split('/').next().unwrap().to_owned();
        other.name = other.name.replace(&root, &format!("{}0", root.trim_end_matches("-offline")));
        members.push(other);
    }),
    case(ROWS, "numbers", "rule/gap", |members| without(members, "rethink/properties/1")),
    case(ROWS, "numbers", "rule/missing", |members| {
        members.retain(|member| !member.name.contains("rethink/properties/") || member.content.is_none());
    }),
    case(&["dtr-2.0", "dtr-2.1"], "etcd", "rule/missing", |members| without(members, "etcd/hub.yml")),
    case(&["dtr-2.0", "dtr-2.1"], "etcd-json", "rule/size", |members| put(members, "etcd/ha.json", b"")),
    case(&["dtr-2.0", "dtr-2.1"], "etcd-yaml", "rule/size", |members| put(members, "etcd/hub.yml", b"")),
    case(&["dtr-2.2"], "restore-erases-tags", "rule/forbidden", |members| rename(members, "2.5.3", "2.6.0")),
    case(&["dtr-2.2"], "restore-erases-tags", "rule/forbidden", |members| rename(members, "2.5.3", "2.6.3")),
    case(&["dtr-2.9"], "tables", "rule/missing", |members| without(members, "rethink/crons/")),
    case(TABLES, "repositories-of-tags", "rule/missing", |members| without(members, "rethink/repositories/")),
    case(TABLES, "repositories-of-manifests", "rule/missing", |members| {
        without(members, "rethink/repositories/");
        without(members, "rethink/tags/");
    }),
    case(TABLES, "manifests-of-tags", "rule/missing", |members| without(members, "rethink/manifests/")),
    case(&["dtr-2.9"], "tables-of-images", "rule/missing", |members| without(members, "rethink/blob_links/")),
    case(&["msr-3"], "content", "rule/missing", |members| members.retain(|member| member.content.is_none())),
    case(&["msr-4"], "dump-for-hollow-directory", "rule/missing", |members| without(members, "xact")),
    case(&["docker-save"], "any-list", "rule/missing", |members| {
        without(members, "manifest.json");
        without(members, "repositories");
    }),
    case(&["k3s*"], "token-of-whole-directory", "rule/missing", |members| without(members, "/token")),
    case(&["k3s*"], "content", "rule/missing", |members| put(members, "", b"")),
    case(&["mydumper"], "databases", "rule/missing", |members| without(members, "-schema-create")),
    // Image content.
    case(IMAGES, "blobs", "rule/missing", |members| without(members, "/data")),
    case(&["dtr-images-id"], "blob-content", "rule/size", |members| put(members, "/data", b"")),
    case(IMAGES, "uploads", "rule/forbidden", |members| {
        add(
            members,
            "dtr-registry-1a2b3c4d5e6f/_data/docker/registry/v2/repositories/library/web/_uploads/1-2-3/",
            b"",
        );
    }),
    case(IMAGES, "nested-by-the-restore", "rule/forbidden", |members| {
        members.iter_mut().for_each(|member| member.name = format!("var/lib/docker/volumes/{}", member.name));
    }),
    case(&["dtr-images"], "repositories", "rule/missing", |members| without(members, "/repositories/")),
    case(&["dtr-images"], "tag-links", "rule/size", |members| put(members, "current/link", b"sha256:1e93")),
    case(&["dtr-images"], "revision-links", "rule/size", |members| {
        let links = members.iter_mut().filter(|member| member.name.contains("_manifests/revisions/"));
        links.filter(|member| member.content.is_some()).for_each(|member| member.content = Some(b"sha256:".to_vec()));
    }),
    case(&["dtr-images"], "layer-links", "rule/size", |members| {
        let links = members.iter_mut().filter(|member| member.name.contains("_layers/"));
        links.filter(|member| member.content.is_some()).for_each(|member| member.content = Some(b"sha256:".to_vec()));
    }),
    case(&["dtr-images"], "blobs", "registry/blob-digest", |members| {
        each(members, "/data", |member| member.content.as_mut().unwrap().push(b' '));
    }),
    case(&["dtr-images"], "tag-links", "registry/link-malformed", |members| put(members, "current/link", &[b'x'; 71])),
    case(&["dtr-images"], "revision-links", "registry/link-malformed", |members| {
        let links = members.iter_mut().filter(|member| member.name.contains("_manifests/revisions/"));
        links.filter(|member| member.content.is_some()).for_each(|member| member.content = Some(vec![b'x'; 71]));
    }),
    case(&["dtr-images"], "layer-links", "registry/link-malformed", |members| {
        let links = members.iter_mut().filter(|member| member.name.contains("_layers/"));
        links.filter(|member| member.content.is_some()).for_each(|member| member.content = Some(vec![b'x'; 71]));
    }),
    case(&["dtr-images"], "images", "reference/missing", |members| {
        put(members, "current/link", format!("sha256:{}", "0".repeat(64)).as_bytes());
    }),
    case(&["dtr-images"], "images", "reference/incomplete", |members| {
        let config = images::all()[0].config.hex.clone();
        without(members, &format!("/blobs/sha256/{}/{config}", &config[..2]));
    }),
    // An empty folder does not show that blobs are stored by id.
    case(&["dtr-images"], "images", "reference/incomplete", |members| {
        let config = images::all()[0].config.hex.clone();
        without(members, &format!("/blobs/sha256/{}/{config}", &config[..2]));
        add(members, "dtr-registry-1a2b3c4d5e6f/_data/docker/registry/v2/blobs/id/", b"");
    }),
    case(&["dtr-images"], "tags-of-images", "rule/missing", |members| without(members, "/_manifests/tags/")),
    case(&["dtr-images"], "tags", "rule/kind", |members| {
        let tags = "dtr-registry-1a2b3c4d5e6f/_data/docker/registry/v2/repositories/library/web/_manifests/tags";
        add(members, &format!("{tags}/file"), b"x");
    }),
    case(&["dtr-images"], "tag-history", "registry/link-malformed", |members| {
        let links = members.iter_mut().filter(|member| member.name.contains("/index/sha256/"));
        links.filter(|member| member.content.is_some()).for_each(|member| member.content = Some(vec![b'x'; 71]));
    }),
    case(&["dtr-images-id"], "blobs-by-id", "registry/blob-empty", |members| put(members, "/data", b"")),
    case(IMAGES, "cache-schedule", "json/malformed", |members| {
        add(members, &format!("{}scheduler-state.json", images::VOLUME), b"");
    }),
    case(&["dtr-images-id"], "layers-of-images", "image/layers", |members| {
        // Another layer under the same ID.
        let blobs = images::all();
        put(members, &format!("{}/data", blobs[0].layers[0].id), &blobs[1].layers[1].content);
        let manifest = &blobs[0].manifest;
        let (from, to) = (&blobs[0].layers[0].hex, &blobs[1].layers[1].hex);
        edit(members, &format!("{}/data", manifest.id), from, to);
    }),
    case(&["dtr-images-id"], "blobs-by-digest", "registry/blob-digest", |members| {
        let root = "dtr-registry-1a2b3c4d5e6f/_data/docker/registry/v2/blobs/sha256/00";
        add(members, &format!("{root}/{}/data", "0".repeat(64)), b"something else");
    }),
    // Swarm.
    case(SWARM, "root-ca", "certificate/none", |members| put(members, "swarm-root-ca.crt", b"none\n")),
    case(SWARM, "node-certificate", "certificate/none", |members| put(members, "swarm-node.crt", b"none\n")),
    case(SWARM, "node-key", "swarm/key-damaged", |members| put(members, "swarm-node.key", b"none\n")),
    case(SWARM, "node-pair", "certificate/not-issued", |members| put(members, "swarm-root-ca.crt", ucp::OTHER.1)),
    case(SWARM, "docker-state", "swarm/state-damaged", |members| put(members, "docker-state.json", b"{")),
    case(SWARM, "peers-content", "swarm/state-damaged", |members| put(members, "swarm/state.json", b"{")),
    case(SWARM, "tasks", "bbolt/meta", |members| {
        each(members, "worker/tasks.db", |member| member.content.as_mut().unwrap()[..8_192].fill(0));
    }),
    case(MANAGER, "raft-log", "raft/log-damaged", |members| {
        each(members, ".wal", |member| member.content.as_mut().unwrap()[300] ^= 1);
    }),
    case(&["swarm"], "raft-snapshot", "raft/snapshot-damaged", |members| {
        add(members, "swarm/raft/snap-v3-encrypted/0000000000000002-0000000000000010.snap", b"\x08\x01\x12\x01x");
    }),
    case(&["swarm-legacy"], "raft-snapshot", "raft/snapshot-damaged", |members| {
        add(members, "swarm/raft/snap/0000000000000002-0000000000000010.snap", b"\x08\x01\x12\x01x");
    }),
    // Autolock changes the key after a snapshot. Without the snapshot, older entries cannot be decrypted.
    case(VOLUMES, "kv-database", "bbolt/meta", |members| add(members, "ucp-kv/datav3/member/snap/db", b"")),
    case(VOLUMES, "kv-log", "rule/missing", |members| add(members, "ucp-kv/member/snap/db", b"")),
    case(VOLUMES, "kv-snapshot", "raft/snapshot-damaged", |members| {
        add(members, "ucp-kv/member/snap/0000000000000002-0000000000000010.snap", b"\x08\x01\x12\x01x");
    }),
    case(VOLUMES, "kv-raft", "raft/snapshot-missing", |members| {
        let log = Wal::first("").entries(5, 6, &[0; 32]).spare();
        add(members, "ucp-kv/member/wal/0000000000000001-0000000000000005.wal", &log);
        add(members, "ucp-kv/member/snap/db", b"");
    }),
    case(&["ucp-3.0"], "volumes-of-another-version", "rule/forbidden", |members| {
        each(members, ".json", |dump| {
            let text = String::from_utf8(dump.content.take().unwrap()).unwrap();
            dump.content = Some(text.replace("3.1.", "3.2.").into_bytes());
        });
    }),
    case(TABLES, "tags-of-images", "rule/missing", |members| {
        members.retain(|member| !member.name.contains("rethink/tags/") || member.content.is_none());
    }),
    case(&["swarm"], "raft", "raft/not-authentic", |members| {
        let locked = swarm::locked();
        *members = locked.into_iter().filter(|member| !member.name.ends_with(".snap")).collect();
    }),
    case(SWARM, "root-ca", "rule/missing", |members| without(members, "swarm-root-ca.crt")),
    case(SWARM, "node-certificate", "rule/missing", |members| without(members, "swarm-node.crt")),
    case(SWARM, "node-key", "rule/missing", |members| without(members, "swarm-node.key")),
    case(SWARM, "node-key", "rule/mode", |members| each(members, "swarm-node.key", |key| key.mode = 0o640)),
    case(SWARM, "docker-state", "rule/missing", |members| without(members, "docker-state.json")),
    case(SWARM, "peers", "rule/missing", |members| without(members, "swarm/state.json")),
    case(SWARM, "docker-state-file", "rule/kind", |members| {
        each(members, "docker-state.json", |member| member.content = None);
    }),
    case(SWARM, "worker", "rule/kind", |members| {
        without(members, "swarm/worker");
        add(members, "swarm/worker", b"");
    }),
    case(SWARM, "tasks", "rule/kind", |members| each(members, "worker/tasks.db", |member| member.content = None)),
    case(&["swarm-worker"], "raft", "rule/missing", |_| {}),
    case(MANAGER, "raft-log", "rule/missing", |members| without(members, ".wal")),
    case(MANAGER, "certificate-of-a-worker", "rule/forbidden", |members| {
        each(&mut swarm::rotated("swarm-worker", 2040, 2040), "swarm-node.crt", |certificate| {
            put(members, "swarm-node.crt", certificate.content.as_ref().unwrap());
        });
    }),
    case(MANAGER, "broken-snapshot", "rule/forbidden", |members| {
        add(members, "swarm/raft/snap-x/0000000000000002-0000000000000010.snap.broken", b"");
    }),
    case(&["swarm"], "engine-was-running", "rule/forbidden", |members| {
        add(members, "swarm/raft/wal-v3-encrypted/0.tmp", b"");
    }),
    case(&["swarm-legacy"], "engine-was-running", "rule/forbidden", |members| {
        add(members, "swarm/raft/wal/0.tmp", b"");
    }),
    // Databases.
    case(&["hashicorp"], "meta", "rule/missing", |members| without(members, "meta.json")),
    case(&["hashicorp"], "meta", "json/member-missing", |members| put(members, "meta.json", b"{\"Term\":1}")),
    case(&["hashicorp"], "state", "rule/missing", |members| without(members, "state.bin")),
    case(&["hashicorp"], "sums", "checksum/damaged-list", |members| put(members, "SHA256SUMS", b"none\n")),
    case(&["hashicorp"], "sealed-sums", "rule/size", |members| put(members, ".sealed", b"")),
    case(&["hashicorp"], "checksums", "checksum/mismatch", |members| {
        each(members, "state.bin", |state| state.content.as_mut().unwrap()[99] ^= 1);
    }),
    case(&["hashicorp"], "checksums", "checksum/missing", |members| without(members, "state.bin")),
    case(&["hashicorp"], "checksums", "checksum/unlisted", |members| add(members, "more.bin", b"x")),
    case(&["hashicorp"], "checksums", "checksum/unlisted", |members| {
        // Nothing recognises the archive before the second member.
        add(members, "more.bin", b"x");
        members.rotate_right(1);
    }),
    case(&["hashicorp"], "checksums", "checksum/not-compared", |members| {
        put(members, "SHA256SUMS", b"#mtree\nmeta.json type=file\nstate.bin type=file\n");
    }),
    case(&["hashicorp"], "index", "rule/capture-conflict", |members| {
        add(members, "meta.json", b"{\"Index\":9,\"Term\":2}");
    }),
    case(&["hashicorp"], "term", "rule/capture-conflict", |members| {
        add(members, "meta.json", b"{\"Index\":9,\"Term\":3}");
    }),
    case(&["postgres"], "base", "rule/missing", |members| without(members, "base.tar")),
    case(&["postgres"], "base", "gzip/truncated", |members| {
        each(members, "base.tar.gz", |base| base.content.as_mut().unwrap().truncate(200));
    }),
    case(&["postgres"], "wal", "rule/size", |members| put(members, "pg_wal.tar.gz", b"")),
    case(&["postgres"], "tablespaces", "rule/size", |members| put(members, "16384.tar.gz", b"")),
    case(&["postgres"], "files", "checksum/missing", |members| without(members, "16384.tar")),
    case(&["postgres"], "files", "postgres/wal-missing", |members| without(members, "pg_wal.tar")),
    case(&["postgres", "postgres-data", "postgres-part"], "manifest", "rule/missing", |members| {
        without(members, "backup_manifest");
    }),
    case(&["postgres-data"], "control-file", "rule/missing", |members| without(members, "pg_control")),
    case(&["postgres-data"], "state", "rule/unmatched", |members| without(members, "pg_control")),
    case(&["postgres-data"], "page-checksums", "rule/unmatched", |members| without(members, "pg_control")),
    case(&["postgres-data"], "databases", "rule/missing", |members| without(members, "base/")),
    case(&["postgres-data"], "database-table", "rule/unmatched", |members| without(members, "pg_filenode.map")),
    case(&["postgres-data"], "settings", "rule/unmatched", |members| without(members, "postgresql.conf")),
    case(&["postgres-data"], "pages", "postgres/damaged-page", |members| {
        *members = databases::stopped_postgres();
        add(members, "base/5/16385", &[1; 8_192]);
    }),
    case(&["postgres-data"], "label", "postgres/control-file", |members| put(members, "backup_label", b"x")),
    case(&["postgres-data"], "version", "rule/missing", |members| without(members, "PG_VERSION")),
    case(&["postgres-data"], "files", "checksum/mismatch", |members| put(members, "5/16385", &[0; 8_192])),
    case(&["postgres-data", "postgres-part"], "wal", "postgres/wal-damaged", |members| {
        each(members, "0000030", |wal| wal.content.as_mut().unwrap()[0] ^= 1);
    }),
    case(&["postgres-data", "postgres-part"], "files", "postgres/wal-damaged", |members| {
        each(members, "0000030", |wal| wal.content.as_mut().unwrap()[66] ^= 1);
    }),
    case(&["postgres-part"], "tables", "rule/unmatched", |_| {}),
    case(&["postgres-dump"], "contents", "postgres/damaged-toc", |members| {
        each(members, "toc.dat", |toc| toc.content.as_mut().unwrap().truncate(100));
    }),
    // A folder by `pg_dump --format directory`.
    case(&["postgres-dump"], "contents", "rule/missing", |members| {
        without(members, "toc.dat");
        without(members, "restore.sql");
    }),
    case(&["postgres-dump"], "script", "rule/unmatched", |members| without(members, "restore.sql")),
    case(&["postgres-dump"], "data-files", "checksum/missing", |members| without(members, "3344.dat")),
    case(&["postgres-dump"], "data-files", "checksum/missing", |members| without(members, "blobs.toc")),
    case(&["postgres-dump"], "data-files", "checksum/missing", |members| without(members, "blob_16402.dat")),
    case(&["postgres-dump"], "data-files", "postgres/repacked-dump", |members| members.rotate_left(1)),
    case(&["postgres-dump"], "rows", "postgres/truncated-rows", |members| put(members, "3344.dat", b"1\tbread\n")),
    case(&["postgres-dump"], "rows", "sql/wrong-columns", |members| {
        put(members, "3344.dat", b"1\tbread\n2\n\\.\n\n\n");
    }),
    case(&["postgres-dump"], "compressed-rows", "postgres/truncated-rows", |members| {
        add(members, "3345.dat.gz", &gzip(b"1\tbread\n"));
    }),
    case(&["postgres-dump"], "compressed-large-objects", "gzip/truncated", |members| {
        add(members, "blob_1.dat.gz", &gzip(b"large")[..20]);
    }),
    case(&["postgres-dump"], "large-objects", "postgres/damaged-toc", |members| put(members, "blobs.toc", b"16402")),
    case(&["postgres-dump"], "database", "rule/capture-conflict", |members| {
        add(members, "toc.dat", &databases::toc("other"));
    }),
    case(&["swarm-legacy"], "plain-raft-log", "rule/forbidden", |_| {}),
    // Saved images.
    case(&["oci-layout"], "layout", "rule/missing", |members| without(members, "oci-layout")),
    case(&["oci-layout"], "index", "rule/missing", |members| without(members, "index.json")),
    case(&["oci-layout"], "blobs", "registry/blob-digest", |members| {
        let blob = members.iter_mut().find(|member| member.name.len() > 64).unwrap();
        blob.content.as_mut().unwrap()[20] ^= 1;
    }),
    case(&["oci-layout"], "images", "reference/missing", |members| {
        without(members, &images::all()[0].config.hex);
    }),
    case(&["oci-layout"], "blobs-with-other-digests", "rule/forbidden", |members| {
        members.push(Member::file(&format!("blobs/sha512/{}", "0".repeat(64)), "layer", 0o600, 0));
    }),
    case(&["oci-layout"], "names", "rule/forbidden", |members| without(members, "manifest.json")),
    case(&["oci-layout"], "docker-manifest", "json/malformed", |members| put(members, "manifest.json", b"[")),
    case(&["oci-layout"], "docker-images", "reference/missing", |members| {
        edit(members, "manifest.json", "blobs/sha256/", "blobs/sha256/0");
    }),
    case(&["docker-save"], "manifest", "rule/missing", |members| without(members, "manifest.json")),
    case(&["docker-save", "docker-archive"], "names", "json/member-missing", |members| {
        edit(members, "manifest.json", "\"RepoTags\":[", "\"RepoTags\":null,\"Names\":[");
    }),
    case(&["docker-save"], "configurations", "digest/mismatch", |members| {
        let config = members.iter_mut().find(|member| !member.name.contains('/')).unwrap();
        config.content.as_mut().unwrap().push(b' ');
    }),
    case(&["docker-save", "docker-archive"], "image-list", "json/member-missing", |members| {
        put(members, "manifest.json", b"[]");
    }),
    case(&["docker-archive"], "configurations", "digest/mismatch", |members| {
        members[0].content.as_mut().unwrap().push(b' ');
    }),
    case(&["docker-archive"], "configuration-syntax", "json/malformed", |members| {
        members.push(Member::file("config.json", b"{\"rootfs\":", 0o644, products::TIME));
    }),
    case(&["docker-archive"], "layers", "digest/mismatch", |members| {
        members[1].content = Some(gzip(&[0; 1024]));
    }),
    case(&["docker-archive"], "images", "reference/missing", |members| drop(members.remove(1))),
    case(&["oci-layout"], "index", "json/member-missing", |members| {
        put(members, "index.json", b"{\"schemaVersion\":2,\"manifests\":[]}");
    }),
    case(&["skopeo-dir"], "manifest", "rule/missing", |members| without(members, "/manifest.json")),
    case(&["skopeo-dir"], "platforms", "digest/mismatch", |members| {
        each(members, ".manifest.json", |manifest| manifest.content.as_mut().unwrap().push(b' '));
    }),
    case(&["skopeo-dir"], "platforms", "rule/unmatched", |members| without(members, "/all/")),
    case(&["skopeo-dir"], "blobs", "digest/mismatch", |members| put(members, &images::all()[1].config.hex, b"{}")),
    case(&["skopeo-dir"], "content", "reference/missing", |members| without(members, &images::all()[0].layers[1].hex)),
    case(&["skopeo-dir"], "content", "reference/missing", |members| without(members, &images::all()[1].manifest.hex)),
    case(&["skopeo-dir"], "signatures", "rule/unmatched", |_| {}),
    case(&["skopeo-dir"], "version", "rule/unmatched", |members| without(members, "/version")),
    case(&["docker-save"], "layers", "rule/kind", |members| each(members, "/layer.tar", |layer| layer.content = None)),
    case(&["docker-save"], "images", "image/layers", |members| {
        let layer = members.iter_mut().find(|member| member.name.ends_with("/layer.tar")).unwrap();
        layer.content.as_mut().unwrap()[520] ^= 1;
    }),
    // Kubernetes.
    case(&["etcd-data"], "database", "rule/missing", |members| without(members, "member/snap/db")),
    case(&["etcd-data"], "log", "raft/log-damaged", |members| put(members, ".wal", &[0; 100_000])),
    case(&["etcd-data"], "log-snapshot", "raft/snapshot-damaged", |members| {
        add(members, "default.etcd/member/snap/0000000000000002-0000000000000010.snap", &[0; 500]);
    }),
    case(&["etcd-data"], "raft", "raft/snapshot-missing", |members| {
        rename(members, "0000000000000000-0000000000000000.wal", "0000000000000001-0000000000000005.wal");
    }),
    case(&["etcd-backup-restore"], "full", "rule/missing", |members| without(members, "Full")),
    case(&["etcd-backup-restore"], "databases", "etcd/digest", |members| {
        members[0].content.as_mut().unwrap()[9000] ^= 1
    }),
    case(&["etcd-backup-restore"], "increments", "etcd/digest", |members| members[1].content.as_mut().unwrap()[9] ^= 1),
    case(&["etcd-backup-restore"], "compressed", "gzip/truncated", |members| {
        let compressed = gzip(&containers::etcd_increment());
        add(members, "v2/Incr-00000041-00000042-1720166801.gz", &compressed[..compressed.len() - 9]);
    }),
    case(&["etcd-backup-restore"], "previous-snapshots", "reference/missing", |members| {
        rename(members, "Incr-00000036", "Incr-00000037");
    }),
    case(&["openshift"], "snapshot", "rule/missing", |members| without(members, "snapshot_")),
    case(&["openshift"], "snapshot", "etcd/digest", |members| members[0].content.as_mut().unwrap()[9000] ^= 1),
    case(&["openshift"], "resources", "gzip/truncated", |members| {
        members[1].content.as_mut().unwrap().truncate(60);
    }),
    case(&["openshift"], "resources", "nested/incomplete", |members| {
        members[1].content = Some(gzip(&pack(&containers::velero())));
    }),
    case(&["openshift"], "same-backup", "rule/capture-conflict", |members| {
        rename(members, "snapshot_2026-12-22", "snapshot_2026-12-23");
    }),
    case(&["openshift"], "possibly-inconsistent", "rule/forbidden", |members| {
        rename(members, "_140740", "_140740__POSSIBLY_DIRTY__");
    }),
    case(&["openshift-resources"], "revision", "rule/capture-conflict", |members| {
        add(members, "static-pod-resources/kube-apiserver-pod-99/kube-apiserver-pod.yaml", b"x");
    }),
    case(&["openshift-resources"], "api-server", "rule/missing", |members| {
        rename(members, "kube-apiserver", "etcd");
    }),
    case(&["etcd-snapshot"], "snapshot", "etcd/digest", |members| damage_snapshot(members)),
    case(&["etcd-snapshot"], "keys", "rule/capture-conflict", |members| {
        add(members, "snapshot.db", &crate::rule::builtin::ucp::empty_snapshot());
    }),
    case(&["k0s"], "database", "rule/missing", |members| without(members, "etcd-snapshot.db")),
    case(&["k0s"], "etcd-snapshot", "etcd/digest", |members| damage_snapshot(members)),
    case(&["k0s"], "configuration", "rule/missing", |members| without(members, "k0s.yaml")),
    case(&["k0s"], "default-sqlite-of-cluster", "rule/missing", |members| {
        put(members, "k0s.yaml", b"spec: {storage: {type: kine}}");
    }),
    case(&["k0s"], "database-without-configuration", "rule/missing", |members| {
        without(members, "k0s.yaml");
        without(members, "etcd-snapshot.db");
    }),
    case(&["k0s"], "authority", "rule/missing", |members| without(members, "pki/ca.crt")),
    case(&["k0s"], "authority-key", "rule/missing", |members| without(members, "pki/ca.key")),
    case(&["k0s"], "authority-pair", "certificate/key-mismatch", |members| {
        put(members, "pki/ca.key", ucp::OTHER_CLUSTER.2);
    }),
    case(&["k0s"], "kine-database", "sqlite/truncated", |members| add(members, "kine-state-backup.db", b"x")),
    case(&["k0s"], "etcd-of-cluster", "rule/missing", |members| without(members, "etcd-snapshot.db")),
    case(&["k0s"], "sqlite-of-cluster", "rule/missing", |members| {
        put(members, "k0s.yaml", b"spec: {storage: {type: kine, kine: {dataSource: \"sqlite:///x?password=y\"}}}");
    }),
    case(&["mke-4"], "cluster", "rule/missing", |members| without(members, "k0s_backup")),
    case(&["mke-4"], "configuration", "json/malformed", |members| put(members, "mke4.yaml", b"spec: {")),
    case(&["harbor-settings"], "settings", "rule/missing", |members| without(members, "harbor.yml")),
    case(&["harbor-settings"], "settings-as-yaml", "json/member-missing", |members| {
        put(members, "harbor.yml", b"a: b")
    }),
    case(&["msr-4"], "secret-key", "rule/missing", |members| without(members, "secretkey")),
    case(&["msr-4"], "secret-key", "rule/size", |members| put(members, "secretkey", b"0123456789abcdef\n")),
    case(&["msr-4"], "token-pair", "rule/capture-conflict", |members| {
        put(members, "private_key.pem", ucp::OTHER_CLUSTER.2);
    }),
    case(&["msr-4"], "token-key", "rule/missing", |members| without(members, "private_key.pem")),
    case(&["msr-4"], "token-certificate", "rule/missing", |members| without(members, "root.crt")),
    case(&["msr-4"], "database", "rule/missing", |members| without(members, "database")),
    case(&["msr-4"], "database-state", "postgres/control-file", |members| put(members, "pg_control", b"text")),
    case(&["msr-4"], "state", "rule/unmatched", |members| without(members, "pg_control")),
    case(&["msr-4"], "dump-for-broken-directory", "rule/missing", |members| without(members, "global/pg_control")),
    case(&["msr-4"], "dump-without-directory", "sql/truncated-dump", |members| {
        without(members, "database/");
        add(members, "data/harbor-db-backup.sql", b"");
    }),
    case(&["msr-4"], "compressed-dump", "rule/size", |members| add(members, "data/harbor-db-backup.sql.gz", b"")),
    case(&["msr-4"], "database-dump", "rule/missing", |members| *members = successors::running_msr_4()),
    case(&["msr-4"], "images", "rule/missing", |members| without(members, "blobs")),
    case(&["msr-4"], "links", "rule/size", |members| put(members, "current/link", b"")),
    case(&["msr-4"], "manifests", "reference/missing", |members| {
        without(members, &format!("{}/data", images::all()[0].config.hex));
    }),
    case(&["msr-4-velero"], "secret-key", "rule/missing", |members| without(members, "/secrets/")),
    case(&["msr-4-velero"], "claims", "rule/missing", |members| without(members, "/persistentvolumeclaims/")),
    case(&["k3s", "k3s-snapshots"], "token", "rule/missing", |members| without(members, "server/token")),
    case(&["k3s"], "database", "rule/missing", |members| without(members, "server/db")),
    case(&["k3s", "k3s-snapshots"], "snapshots", "etcd/digest", |members| damage_snapshot(members)),
    case(&["k3s", "k3s-snapshots"], "compressed-snapshots", "source/other-archive", |members| {
        add(members, "k3s/server/db/snapshots/on-demand-node1-1631549520.zip", b"PK\x03\x04\x14\0\0\0\x08\0");
    }),
    case(&["k3s"], "etcd-database", "bbolt/meta", |members| put(members, "member/snap/db", &[0; 8_192])),
    case(&["k3s"], "etcd-database", "rule/missing", |members| without(members, "member/snap/db")),
    case(&["k3s"], "etcd-database", "etcd/few-keys", |members| {
        put(members, "member/snap/db", &crate::rule::builtin::ucp::empty_snapshot());
    }),
    case(&["k3s"], "etcd-log", "rule/missing", |members| without(members, ".wal")),
    // etcd panics: "cannot use none as id".
    case(&["k3s"], "etcd-log", "raft/log-damaged", |members| put(members, ".wal", &[0; 100_000])),
    case(&["k3s"], "etcd-log-snapshot", "raft/snapshot-damaged", |members| {
        add(members, "k3s/server/db/etcd/member/snap/0000000000000002-0000000000000010.snap", &[0; 500]);
    }),
    case(&["k3s"], "etcd-raft", "raft/snapshot-missing", |members| {
        rename(members, "0000000000000000-0000000000000000.wal", "0000000000000001-0000000000000005.wal");
    }),
    case(&["k3s"], "sqlite-database", "sqlite/missing-table", |members| add(members, "k3s/server/db/state.db", b"")),
    case(&["k3s"], "sqlite-log", "rule/size", |members| {
        add(members, "k3s/server/db/state.db", &databases::sqlite("kine", &["x"]));
        add(members, "k3s/server/db/state.db-wal", b"x");
    }),
    case(VELERO, "version", "rule/missing", |members| without(members, "metadata/version")),
    case(VELERO, "objects", "json/member-missing", |members| {
        put(members, "web.json", b"{\"kind\":\"Deployment\"}");
    }),
    case(VELERO, "state", "json/malformed", |members| add(members, "velero-backup.json", b"{")),
    case(VELERO, "state-in-bucket", "rule/missing", |members| {
        add(members, "shop-volumesnapshots.json.gz", &gzip(b"[]"));
    }),
    case(VELERO, "bucket-lists", "rule/unmatched", |members| add(members, "nginx-logs.gz", &gzip(b"x"))),
    case(VELERO, "partly-failed", "rule/forbidden", |members| {
        add(members, "velero-backup.json", b"{\"status\":{\"phase\":\"PartiallyFailed\"}}");
    }),
    case(VELERO, "waiting", "rule/forbidden", |members| {
        add(members, "velero-backup.json", b"{\"status\":{\"phase\":\"WaitingForPluginOperations\"}}");
    }),
    case(VELERO, "waiting-after-errors", "rule/forbidden", |members| {
        add(members, "velero-backup.json", b"{\"status\":{\"phase\":\"WaitingForPluginOperationsPartiallyFailed\"}}");
    }),
    case(VELERO, "finalizing", "rule/forbidden", |members| {
        add(members, "velero-backup.json", b"{\"status\":{\"phase\":\"Finalizing\"}}");
    }),
    case(VELERO, "finalizing-after-errors", "rule/forbidden", |members| {
        add(members, "velero-backup.json", b"{\"status\":{\"phase\":\"FinalizingPartiallyFailed\"}}");
    }),
    case(VELERO, "failed", "rule/forbidden", |members| {
        add(members, "velero-backup.json", b"{\"status\":{\"phase\":\"Failed\"}}");
    }),
    case(VELERO, "volumes", "gzip/truncated", |members| {
        add(members, "shop-podvolumebackups.json.gz", &gzip(b"[]")[..15]);
    }),
    // Others.
    case(&["duplicity"], "manifests", "rule/missing", |members| without(members, ".manifest")),
    case(&["duplicity"], "signatures", "rule/unmatched", |members| without(members, ".sigtar")),
    case(&["duplicity"], "chains", "reference/missing", |members| without(members, duplicity::FIRST_INCREMENT)),
    case(&["mydumper"], "not-empty", "rule/size", |members| put(members, "goods-schema.sql", b"")),
    case(&["duplicity"], "files", "reference/missing", |members| {
        *members = duplicity::set(duplicity::FULL, &[duplicity::volume("snapshot/empty", b"")]);
    }),
    case(&["gitlab-settings"], "secrets", "rule/missing", |members| without(members, "secrets")),
    case(&["gitlab-settings"], "settings", "rule/missing", |members| without(members, "gitlab.rb")),
    case(&["gitlab"], "information", "rule/missing", |members| without(members, "backup_information.yml")),
    case(&["gitlab"], "database", "gzip/checksum", |members| {
        each(members, "database.sql.gz", |dump| *dump.content.as_mut().unwrap().iter_mut().nth_back(7).unwrap() ^= 1);
    }),
    case(&["gitlab"], "database", "sql/truncated-dump", |members| {
        let dump = databases::SQL_DUMP.split_once("2\t").unwrap().0;
        put(members, "database.sql.gz", &gzip(dump.as_bytes()));
    }),
    case(&["mydumper"], "metadata", "rule/missing", |members| without(members, "metadata")),
    case(&["mydumper"], "unfinished", "rule/forbidden", |members| rename(members, "metadata", "metadata.partial")),
    case(&["mydumper"], "tables", "sql/truncated-dump", |members| {
        each(members, "00000.sql", |rows| rows.content.as_mut().unwrap().truncate(110));
    }),
    case(&["mydumper"], "compressed-tables", "sql/truncated-dump", |members| {
        add(
            members,
            "export/shop.more.sql.gz",
            &gzip(b"/*!40101 SET NAMES binary*/;\nINSERT INTO `more` VALUES\n(1),"),
        );
    }),
    case(&["mydumper"], "definitions", "reference/missing", |members| without(members, "goods-schema.sql")),
    case(&["mydumper"], "routines", "rule/unmatched", |members| without(members, "-schema-triggers")),
    case(&["mydumper"], "data", "rule/unmatched", |_| {}),
    case(&["sql-dump"], "dump", "sql/truncated-dump", |members| put(members, ".sql", b"-- MySQL dump 10.13\n")),
    case(&["sql-dump"], "program", "rule/capture-conflict", |members| {
        add(members, "database-dump.sql", databases::SQL_DUMP.as_bytes());
    }),
    case(&["sql-dump"], "database", "rule/capture-conflict", |members| {
        add(members, "database-dump.sql", databases::mysql_dump("garden", "8.0.36").as_bytes());
    }),
    case(&["sql-dump"], "server-version", "rule/capture-conflict", |members| {
        add(members, "database-dump.sql", databases::mysql_dump("shop", "8.4.0").as_bytes());
    }),
    case(&["postgres-custom"], "dump", "postgres/damaged-dump", |members| {
        each(members, "database.pgdump", |dump| dump.content.as_mut().unwrap().truncate(1_900));
    }),
    case(&["postgres-custom"], "database", "rule/capture-conflict", |members| {
        members.append(&mut custom_dump("shoe", "15.18"));
    }),
    case(&["postgres-custom"], "server-version", "rule/capture-conflict", |members| {
        members.append(&mut custom_dump("shop", "15.17"));
    }),
    case(&["git-bundle"], "bundle", "git/damaged-bundle", |members| {
        each(members, "git-repository.bundle", |bundle| bundle.content.as_mut().unwrap().truncate(150));
    }),
    case(&["git-bundle"], "prerequisites", "rule/capture-conflict", |members| {
        add(members, "git-repository.bundle", &containers::incremental_git_bundle());
    }),
    case(&["redis"], "snapshot", "redis/truncated", |members| {
        each(members, "database.rdb", |snapshot| snapshot.content.as_mut().unwrap().truncate(15));
    }),
    case(&["redis"], "format-version", "rule/capture-conflict", |members| {
        add(members, "database.rdb", &databases::redis_snapshot_of_version(10));
    }),
    case(&["sqlite"], "database", "sqlite/damaged-pages", |members| {
        each(members, "database.sqlite", |database| database.content.as_mut().unwrap()[512..].fill(0));
    }),
    case(&["sqlite"], "tables", "rule/capture-conflict", |members| {
        let database = databases::sqlite("sqlite_x", &["bread", "salt"]);
        add(members, "database.sqlite", &database);
    }),
    case(&["sqlite"], "rows", "rule/capture-conflict", |members| {
        add(members, "database.sqlite", &databases::sqlite("goods", &["bread"]));
    }),
    case(&["gitlab"], "repositories", "rule/missing", |members| without(members, "repositories/")),
    case(&["gitlab"], "bundles", "git/damaged-bundle", |members| {
        each(members, "6b86.bundle", |bundle| *bundle.content.as_mut().unwrap().iter_mut().nth_back(40).unwrap() ^= 1);
    }),
    case(&["gitlab"], "previous-bundles", "reference/missing", |members| {
        add(members, "repositories/@hashed/6b/86/6b86/17/002.bundle", &containers::incremental_git_bundle());
    }),
    case(&["gitlab"], "uploads", "rule/missing", |members| without(members, "uploads")),
    case(&["gitlab"], "builds", "rule/missing", |members| without(members, "builds")),
    case(&["gitlab"], "artifacts", "rule/missing", |members| without(members, "artifacts")),
    case(&["gitlab"], "pages", "rule/missing", |members| without(members, "pages")),
    case(&["gitlab"], "lfs", "rule/missing", |members| without(members, "lfs")),
    case(&["gitlab"], "packages", "rule/missing", |members| without(members, "packages")),
    case(&["gitlab"], "terraform-state", "rule/missing", |members| without(members, "terraform_state")),
    case(&["gitlab"], "ci-secure-files", "rule/missing", |members| without(members, "ci_secure_files")),
    case(&["gitlab"], "hooks", "tar/truncated", |members| {
        each(members, "custom_hooks.tar", |hooks| hooks.content.as_mut().unwrap().truncate(520));
    }),
    case(&["gitlab"], "files", "gzip/truncated", |members| {
        each(members, "uploads.tar.gz", |part| part.content.as_mut().unwrap().truncate(60));
    }),
    case(&["home-assistant"], "description", "rule/missing", |members| without(members, "backup.json")),
    case(&["home-assistant"], "settings", "rule/missing", |members| without(members, "homeassistant.tar")),
    case(&["home-assistant"], "parts", "gzip/truncated", |members| {
        each(members, "homeassistant.tar.gz", |part| part.content.as_mut().unwrap().truncate(60));
    }),
    case(&["home-assistant-partial"], "description", "json/member-missing", |members| {
        edit(members, "backup.json", "\"type\":\"partial\",", "");
    }),
    case(&["home-assistant-partial"], "settings", "rule/missing", |members| {
        edit(members, "backup.json", "\"homeassistant\":null", "\"homeassistant\":{\"version\":\"2024.5.1\"}");
    }),
    case(&["home-assistant-partial"], "parts", "gzip/truncated", |members| {
        each(members, "share.tar.gz", |part| part.content.as_mut().unwrap().truncate(60));
    }),
    case(&["home-assistant", "home-assistant-partial"], "own-add-ons", "gzip/truncated", |members| {
        without(members, "share.tar.gz");
        add(members, "./addons_local.tar.gz", &gzip(&[0; 512])[..15]);
    }),
    case(&["home-assistant"], "named-parts", "reference/missing", |members| without(members, "core_ssh")),
    case(&["home-assistant"], "named-parts", "reference/missing", |members| without(members, "share")),
    case(&["home-assistant"], "named-parts", "reference/missing", |members| without(members, "addons_local")),
    case(&["home-assistant-partial"], "named-parts", "reference/missing", |members| without(members, "local_my.app")),
];

/// Changes a byte at the end of a snapshot, which only its digest shows.
fn damage_snapshot(members: &mut [Member]) {
    let snapshot = members.iter_mut().find(|member| member.name.contains("etcd-snapshot")).unwrap();
    *snapshot.content.as_mut().unwrap().iter_mut().nth_back(32).unwrap() ^= 1;
}

/// Rules that no content can break: the archive has one file name, with two versions ucp-2.1 is selected instead of
/// ucp-2.0, the files beside a Raft log may be missing or hold anything, a table has one name, only `pg_dump` writes
/// the version of the server, and a folder has one certificate and one path.
const UNBREAKABLE: &[(&[&str], &str)] = &[
    (&["duplicati"], "volumes"),
    (SWARM, "file-name"),
    (SWARM, "cluster"),
    (SWARM, "node"),
    (SWARM, "cluster-ca"),
    (SWARM, "address"),
    (SWARM, "listen-address"),
    (SWARM, "manager-addresses"),
    (SWARM, "data-path-address"),
    (SWARM, "data-path-port"),
    (SWARM, "address-pools"),
    (SWARM, "subnet-size"),
    (SWARM, "locked"),
    (SWARM, "role"),
    (&["ucp-3.2"], "orchestrator"),
    (SWARM, "certificates"),
    (IMAGES, "replica"),
    (&["dtr-images"], "blob-content"),
    (&["mydumper"], "table-files"),
    (&["mydumper"], "table-list"),
    // An archive without volumes is not recognised; see `probe::duplicity`.
    (&["duplicity"], "volumes"),
    (&["duplicity"], "contents"),
    (&["oci-layout"], "first-reference"),
    (&["oci-layout"], "first-name"),
    (&["oci-layout"], "first-tag"),
    (IMAGES, "upload-content"),
    (IMAGES, "storage"),
    (ROWS, "file-name"),
    (&["ucp-2.0"], "version"),
    (&["swarm"], "raft-leftover"),
    (&["dtr-2.2", "dtr-2.10"], "blob-table"),
    (TABLES, "image-table"),
    (TABLES, "tag-table"),
    (&["msr-3"], "row-layout"),
    (&["msr-4"], "database-transactions"),
    (UCP, "kv-layout"),
    (&["k3s"], "etcd"),
    (&["k3s*"], "certificates"),
    // An archive without SQL is not recognised; `incomplete.rs` names the rule set.
    (&["mydumper"], "content"),
    (&["velero", "msr-4-velero"], "phase"),
    (&["velero", "msr-4-velero"], "logs"),
    (&["sqlite"], "log"),
    // Only one member has these facts, so they cannot conflict.
    (&["ucp*"], "node-volume"),
    (&["ucp*"], "ucp-port"),
    (&["ucp*"], "ucp-image"),
    (&["etcd-snapshot", "gitlab", "k0s"], "file-name"),
    (&["gitlab", "home-assistant", "home-assistant-partial"], "version"),
    (&["gitlab"], "skipped"),
    (&["gitlab"], "installation"),
    (&["home-assistant*"], "protected"),
    // A set that declines applies no rules.
    (&["home-assistant-protected"], "description"),
    (&["postgres-dump"], "server-version"),
    (&["k0s"], "kind"),
    (&["k0s"], "storage"),
    (&["k0s"], "external-etcd"),
    (&["k0s"], "kine"),
    (&["mke-4"], "version"),
    (&["postgres-data"], "server-version"),
    // Only the name of the archive tells; see `the_parts_of_harbor_belong_together`.
    (&["mke-4", "msr-4"], "file-name"),
    (&["mke-4"], "snapshot-before-upgrade"),
    (&["msr-4"], "settings"),
    (&["msr-4"], "database-directory"),
    // These rules only tell a database of etcd from that of another program; see `bbolt_of_another_program_passes`.
    (&["bbolt", "etcd-snapshot"], "writer"),
    (&["bbolt"], "database"),
    (&["bbolt"], "structure"),
    (&["bbolt"], "file-name"),
    (&["bbolt"], "named-like-etcd"),
];

#[test]
fn every_rule_can_be_broken() {
    let mut wrong = Vec::new();
    let mut tried = BTreeSet::new();
    // `ucp-unknown` has no good archive to break, and only inherited rules.
    for set in built_in_rules().iter().filter(|set| set.is_detectable() && set.id() != "ucp-unknown") {
        for rule in set.rule_ids() {
            let unbreakable = UNBREAKABLE.iter().any(|(sets, id)| case(sets, id, "", |_| {}).is_of(set.id(), rule));
            let cases: Vec<&Case> = CASES.iter().filter(|case| case.is_of(set.id(), rule)).collect();
            if cases.is_empty() && !unbreakable {
                wrong.push(format!("{}#{rule}: no case", set.id()));
            }
            for case in cases {
                // Sets for several versions of a product share most rules. Every day, one of the sets is enough.
                if !tried.insert(std::ptr::from_ref(case)) && !is_nightly() {
                    continue;
                }
                let (_, good) = GOOD.iter().find(|(id, _)| *id == set.id()).unwrap();
                let mut members = good();
                (case.change)(&mut members);
                let outcome = verify(&members);
                let id = format!("{}#{rule}", set.id());
                let found = outcome.findings.iter().any(|f| f.rule.as_deref() == Some(&id) && f.code.id == case.code);
                if !found {
                    let all: Vec<_> = outcome.findings.iter().map(|f| (f.code.id, &f.rule, &f.message)).collect();
                    wrong.push(format!("{id}: {} was not found among {all:#?}", case.code));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_parts_of_harbor_belong_together() {
    let verdict = |missing: &str| {
        let folder = tempfile::tempdir().unwrap();
        for (name, content) in successors::msr_4_set().iter().filter(|(name, _)| *name != missing) {
            std::fs::write(folder.path().join(name), content).unwrap();
        }
        let outcome = verify_file(&folder.path().join("harbor-registry-backup.tar.gz"), 1);
        let problems = above_info(&outcome).into_iter().filter(|(code, _)| *code != "rule/not-encrypted");
        let problems = problems.map(|(code, rule)| (code.to_owned(), rule.unwrap_or_default().to_owned()));
        let problems: Vec<(String, String)> = problems.collect();
        (outcome.verdict.to_string(), problems)
    };
    let one = |verdict: &str, rule: &str| (verdict.to_owned(), vec![("rule/missing".to_owned(), rule.to_owned())]);
    assert_eq!(verdict(""), ("pass".to_owned(), Vec::new()));
    assert_eq!(verdict("harbor-db-backup.sql"), one("fail", "msr-4#database-dump"));
    assert_eq!(verdict("harbor-config-backup.tar.gz"), one("pass", "msr-4#settings"));
}

#[test]
fn the_dump_of_harbor_needs_its_database() {
    for (database, verdict) in
        [("registry", Verdict::Pass), ("registry_old", Verdict::Fail), ("postgres", Verdict::Fail)]
    {
        let title = |text: &str| format!("--\n-- PostgreSQL database cluster dump{text}\n--\n\n");
        let dump = format!("{}\\connect {database}\n\n{}{}", title(""), databases::SQL_DUMP, title(" complete"));
        let mut members = successors::running_msr_4();
        add(&mut members, "data/harbor-db-backup.sql", dump.as_bytes());
        let outcome = verify(&members);
        assert_eq!(outcome.verdict, verdict, "{database}: {:?}", outcome.findings);
        let is_missed = outcome.findings.iter().any(|finding| finding.code.id == "sql/database-missing");
        assert_eq!(is_missed, verdict == Verdict::Fail, "{database}");
    }
}

#[test]
fn deployments_that_are_only_named_like_those_of_harbor_pass() {
    let mut members = successors::msr_4_velero();
    without(&mut members, "/secrets/");
    assert_eq!(verify(&members).verdict, Verdict::Fail);
    rename(&mut members, "msr-harbor-", "billing-");
    assert_eq!(verify(&members).verdict, Verdict::Pass);
}

#[test]
fn the_files_of_a_job_are_not_taken_for_the_snapshot_that_it_takes() {
    let text = b"#!/bin/sh\netcdctl snapshot save /backups/etcd-snapshot-$(date +%s)\n";
    let job_files = ["sh", "service", "timer", "yaml", "log"].map(|suffix| format!("etcd-snapshot.{suffix}"));
    let with_job_files = |mut members: Vec<Member>| {
        for name in &job_files {
            add(&mut members, name, text);
        }
        members
    };
    assert_eq!(above_info(&verify(&with_job_files(Vec::new()))), [("rules/none-fit", None)]);

    for ending in ["", "-node1-1631549510", "-2026-12-01", "-20261201T0304Z", ".db", ".snap", "-latest"] {
        let mut members = containers::etcd_snapshot();
        rename(&mut members, "-node1-1631549510", ending);
        assert_eq!(verify(&with_job_files(members.clone())).verdict, Verdict::Pass, "{ending}");
        damage_snapshot(&mut members);
        assert_eq!(verify(&with_job_files(members)).verdict, Verdict::Fail, "{ending}");
    }
}

#[test]
fn attribute_files_of_macos_are_not_taken_for_blobs() {
    let mut members = containers::oci_layout();
    add(&mut members, &format!("blobs/sha256/._{}", "0".repeat(64)), b"Mac OS X");
    assert_eq!(verify(&members).verdict, Verdict::Pass);
}

#[test]
fn k0s_may_have_no_configuration_or_one_with_another_name() {
    let mut members = containers::k0s();
    rename(&mut members, "k0s.yaml", "cluster.yml");
    assert_eq!(above_info(&verify(&members)), [("rule/not-encrypted", Some("k0s#archive.encryption"))]);
    without(&mut members, "cluster.yml");
    assert_eq!(verify(&members).verdict, Verdict::Pass);
}

/// Several of them match the same rule.
#[test]
fn each_file_beside_a_backup_of_velero_is_read() {
    let folder = tempfile::tempdir().unwrap();
    let archive = folder.path().join("shop.tar.gz");
    std::fs::write(&archive, gzip(&pack(&containers::velero()))).unwrap();
    let volumes = ["podvolumebackups", "volumesnapshots", "csi-volumesnapshots"];
    let volumes = volumes.map(|name| folder.path().join(format!("shop-{name}.json.gz")));
    volumes.iter().for_each(|path| std::fs::write(path, gzip(b"[]")).unwrap());
    assert_eq!(verify_file(&archive, 1).verdict, Verdict::Fail, "velero-backup.json is missing");
    std::fs::write(folder.path().join("velero-backup.json"), r#"{"status":{"phase":"Completed"}}"#).unwrap();
    assert_eq!(verify_file(&archive, 1).verdict, Verdict::Pass);
    for path in &volumes {
        let whole = std::fs::read(path).unwrap();
        std::fs::write(path, &whole[..whole.len() - 8]).unwrap();
        assert_eq!(verify_file(&archive, 1).verdict, Verdict::Fail, "{}", path.display());
        std::fs::write(path, whole).unwrap();
    }
}

/// The archive of k0s is judged wherever it is. Nothing restores the snapshots that an upgrade makes.
#[test]
fn backups_of_mke_4_need_what_k0s_needs() {
    let verdict = |name: &str, change: fn(&mut Vec<Member>)| {
        let mut cluster = containers::k0s();
        change(&mut cluster);
        let mut members = successors::mke_4();
        put(&mut members, "k0s_backup_1759308808.tar.gz", &gzip(&pack(&cluster)));
        rename(&mut members, "k0s_backup", "deep/in/k0s_backup");
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(name), pack(&members)).unwrap();
        verify_file(&folder.path().join(name), 1).verdict.to_string()
    };
    assert_eq!(verdict("backup.tar", |_| {}), "pass");
    assert_eq!(verdict("backup.tar", |cluster| without(cluster, "etcd-snapshot.db")), "fail");
    assert_eq!(verdict("mke4preupgradesnapshot1759308808.tar", |_| {}), "fail");
}

/// An etcd that is killed may have written a snapshot without a record in its log.
#[test]
fn etcd_reads_only_the_snapshots_that_its_log_records() {
    let mut members = containers::k3s();
    let name = "k3s/server/db/etcd/member/snap/0000000000000002-0000000000000002.snap";
    add(&mut members, name, &snapshot(2, 2, b"{}"));
    assert_eq!(above_info(&verify(&members)), [("rule/not-encrypted", Some("k3s#archive.encryption"))]);
}

/// Only the content of a layer tells whether it is the one that the configuration names.
#[test]
fn images_whose_layers_are_not_read_are_inconclusive() {
    let mut options = options(1);
    options.read.limits.nested_archives = 0;
    let archive = Archive::from_source("image", whole(&pack(&containers::docker_archive())));
    let outcome = veritar_verify::verify(archive, &options, &mut secrets()).unwrap();
    assert_eq!(outcome.verdict.to_string(), "inconclusive", "{:#?}", outcome.findings);
}

#[test]
fn gitlab_restores_without_the_parts_that_were_skipped() {
    let verdict = |information: &[(&str, &str)]| {
        let mut members = containers::gitlab();
        without(&mut members, "uploads");
        information.iter().for_each(|(from, to)| edit(&mut members, "backup_information.yml", from, to));
        verify(&members).verdict.to_string()
    };
    assert_eq!(verdict(&[(":skipped: registry", ":skipped: registry,uploads")]), "pass");
    assert_eq!(verdict(&[(":skipped: registry", ":skipped: ")]), "fail");
    // Other programs make these backups.
    assert_eq!(verdict(&[("gitlab-omnibus-package", "gitlab-helm-chart")]), "pass");
}

#[test]
fn gitlab_fails_if_it_was_packed_one_directory_too_deep() {
    let mut members = containers::gitlab();
    without(&mut members, "uploads");
    edit(&mut members, "backup_information.yml", ":skipped: registry", ":skipped: registry,uploads");
    assert_eq!(verify(&members).verdict, Verdict::Pass);
    members.iter_mut().for_each(|member| member.name.insert_str(0, "b/"));
    let outcome = verify(&members);
    assert_eq!((outcome.verdict, outcome.rules[0].id.as_str()), (Verdict::Fail, "gitlab"));
}

#[test]
fn k0s_fails_if_it_was_packed_one_directory_too_deep() {
    let mut members = containers::k0s();
    members.iter_mut().for_each(|member| member.name.insert_str(0, "b/"));
    assert_eq!(verify(&members).verdict, Verdict::Fail);
}

#[test]
fn a_system_backup_is_not_taken_for_the_settings_of_gitlab() {
    for other in ["etc/passwd", "var/log/syslog"] {
        let mut members = containers::gitlab_settings();
        add(&mut members, other, b"text\n");
        assert_eq!(verify(&members).verdict, Verdict::Inconclusive, "{other}");
    }
}

#[test]
fn harbor_without_its_secrets_is_not_taken_for_plain_postgresql() {
    let mut members = successors::msr_4();
    members.retain(|member| !["secret", "ca_download", "trivy"].iter().any(|name| member.name.contains(name)));
    let outcome = verify(&members);
    assert!(above_info(&outcome).contains(&("rule/missing", Some("msr-4#secret-key"))), "{:#?}", outcome.findings);

    let shell = support::shell::Shell::new("true");
    shell.write("data.tar", &pack(&members));
    let (exit_code, report, _) = shell.run("tar -xf data.tar; veritar verify data");
    assert!(exit_code == 1 && report.contains("secretkey"), "{report}");
}

#[test]
fn incremental_bundles_of_gitlab_need_those_before_them() {
    let (complete, incremental) = (containers::git_bundle(), containers::incremental_git_bundle());
    let findings = |bundles: &[&str]| {
        let mut members = containers::gitlab();
        for path in bundles {
            let bundle = if path.ends_with("001.bundle") { &complete } else { &incremental };
            add(&mut members, &format!("repositories/default/@hashed/6b/86/6b86.git/{path}"), bundle);
        }
        let findings = verify(&members).findings.into_iter().filter(|finding| finding.severity > Severity::Info);
        findings.map(|finding| (finding.code.id, finding.severity, finding.message)).collect::<Vec<_>>()
    };
    let as_they_are = findings(&[]);
    let added = |bundles: &[&str]| {
        let all = findings(bundles);
        all.into_iter().filter(|finding| !as_they_are.contains(finding)).collect::<Vec<_>>()
    };
    assert_eq!(added(&["17/001.bundle", "17/002.bundle", "17/003.bundle"]), []);
    // Each backup can have its own folder.
    assert_eq!(added(&["17/001.bundle", "18/002.bundle", "19/003.bundle"]), []);
    let missing = |severity, name| vec![("reference/missing", severity, format!("previous bundle not found: {name}"))];
    assert_eq!(added(&["17/002.bundle"]), missing(Severity::Warning, "001.bundle"));
    assert_eq!(added(&["17/001.bundle", "17/002.bundle", "17/004.bundle"]), missing(Severity::Error, "003.bundle"));
    assert_eq!(added(&["17/backup.bundle"])[0].0, "git/incremental-bundle");
}

#[test]
fn every_case_belongs_to_a_rule() {
    for case in CASES {
        let sets = || built_in_rules().iter().filter(|set| set.is_detectable());
        let exists = sets().any(|set| set.rule_ids().any(|rule| case.is_of(set.id(), rule)));
        assert!(exists, "{:?} have no rule {}", case.sets, case.rule);
    }
}

// --- [archive] ---

#[test]
fn every_set_has_all_policies() {
    for (set, good) in GOOD.iter().copied().step_by(support::by_tier(5, 1)) {
        let members = good();
        let packed = pack(&members);
        let without_end = packed[..packed.len() - 1024].to_vec();
        let with_more = [&packed[..], b"INFO[0003] Operation completed"].concat();
        // A folder may be repeated.
        let last_file = members.iter().rfind(|member| member.content.is_some()).unwrap();
        let twice = pack(&[&members[..], std::slice::from_ref(last_file)].concat());
        let outside = {
            let mut members = members.clone();
            add(&mut members, "../outside", b"x");
            pack(&members)
        };
        let is_strict = set == "ucp-3.2" || set.starts_with("swarm");
        let strict = if is_strict { Severity::Error } else { Severity::Warning };
        for (bytes, key, code, severity) in [
            (without_end, "end-marker", "rule/archive-form", Severity::Error),
            (with_more, "trailing-data", "rule/archive-form", Severity::Error),
            (twice, "unique", "entry/duplicate", strict),
            (outside, "paths", "entry/unsafe-path", Severity::Error),
            (packed, "encryption", "rule/not-encrypted", Severity::Warning),
        ] {
            // Images need no encryption.
            if key == "encryption"
                && (set.starts_with("dtr-images")
                    || ["docker-archive", "docker-save", "oci-layout", "skopeo-dir"].contains(&set))
            {
                continue;
            }
            // duplicity encrypts its own files, and `gitlab-ctl backup-etc` stores absolute paths.
            if [("duplicity", "encryption"), ("gitlab-settings", "paths")].contains(&(set, key)) {
                continue;
            }
            let outcome = verify_source("builtin", whole(&bytes), 1);
            let id = format!("{set}#archive.{key}");
            let found = outcome.findings.iter().find(|f| f.rule.as_deref() == Some(&id) && f.code.id == code);
            assert_eq!(found.map(|finding| finding.severity), Some(severity), "{id}: {:#?}", outcome.findings);
        }
    }
}

#[test]
fn minimum_entries_are_those_of_the_manuals() {
    // 2.1 and 2.2: "over 100 files"; 3.2 and later: "27 or more"; no number for the others.
    for (set, good, min) in [
        ("ucp-2.1", products::ucp_2_2 as Good, Some(101)),
        ("ucp-3.2", products::mke, Some(27)),
        ("ucp-1.1", ucp::ucp_1_1, None),
        ("ucp-2.0", ucp::ucp_2_0, None),
        ("ucp-3.0", ucp::ucp_3_1, None),
    ] {
        let mut members = good();
        let id = format!("{set}#archive.entries");
        let fails = |members: &[Member]| {
            verify(members).findings.iter().any(|f| f.code.id == "rule/entries" && f.rule.as_deref() == Some(&id))
        };
        // Add files that no rule requires.
        while members.len() < min.unwrap_or(0) {
            let name = format!("./ucp-kv/more-{}", members.len());
            add(&mut members, &name, b"x");
        }
        members.truncate(min.unwrap_or(members.len()));
        assert!(!fails(&members), "{set} with {} entries", members.len());
        members.pop();
        assert_eq!(fails(&members), min.is_some(), "{set} with {} entries", members.len());
    }
}

// --- [[coverage]]: the tables of the manuals ---

const IN: CoverageStatus = CoverageStatus::Included;
const NOT: CoverageStatus = CoverageStatus::AbsentByDesign;

/// UCP and MKE: "data managed by UCP", with its notes. The table contradicts itself about metrics data.
const UCP_TABLE: [(&str, CoverageStatus); 11] = [
    ("configurations (licence, Swarm and client certificate authorities)", IN),
    ("access control", IN),
    ("certificates and keys", IN),
    ("organisations", IN),
    ("metrics data", IN),
    ("volume ucp-metrics-data", NOT),
    ("volume ucp-node-certs", NOT),
    ("overlay networks", NOT),
    ("configs and secrets", NOT),
    ("services and stacks", NOT),
    ("routing mesh and Interlock settings", NOT),
];

/// Additional data from 3.0 on, with Kubernetes.
const KUBERNETES_TABLE: [(&str, CoverageStatus); 2] =
    [("Kubernetes declarative objects, secrets included", IN), ("Kubernetes volumes and node labels", NOT)];

/// DTR and MSR: "data managed by DTR".
const DTR_TABLE: [(&str, CoverageStatus); 8] = [
    ("configurations", IN),
    ("repository metadata", IN),
    ("access control to repositories", IN),
    ("Notary data", IN),
    ("scan results", IN),
    ("certificates and keys", IN),
    ("image content", NOT),
    ("vulnerability database", NOT),
];

/// The Swarm directory.
const SWARM_TABLE: [(&str, CoverageStatus); 6] = [
    ("raft keys", IN),
    ("membership", IN),
    ("services", IN),
    ("overlay networks", IN),
    ("configs and secrets", IN),
    ("unlock key of an autolocked swarm", NOT),
];

#[test]
fn coverage_is_that_of_the_manuals() {
    let users = "users, organisations and teams";
    // Other manuals have no such table.
    let is_documented = |set: &str| ["ucp", "dtr", "msr", "swarm"].iter().any(|product| set.starts_with(product));
    for (set, good) in GOOD.iter().copied().filter(|(set, _)| is_documented(set)) {
        let expected: BTreeSet<(&str, bool)> = match set {
            "ucp-3.0" | "ucp-3.2" => [&UCP_TABLE[..], &KUBERNETES_TABLE].concat(),
            "ucp-1.1" | "ucp-2.0" | "ucp-2.1" => UCP_TABLE.to_vec(),
            // MSR 3 has its own users, MSR 2 those of UCP.
            "msr-3" => [&DTR_TABLE[..], &[(users, IN)]].concat(),
            "dtr-2.0" | "dtr-2.1" | "dtr-2.2" | "dtr-2.9" | "dtr-2.10" => [&DTR_TABLE[..], &[(users, NOT)]].concat(),
            "dtr-images" | "dtr-images-id" => {
                vec![("image content", IN), ("repository metadata, access control, Notary data and scan results", NOT)]
            }
            "swarm" | "swarm-legacy" => SWARM_TABLE.to_vec(),
            "hashicorp" => vec![
                ("data of the cluster", IN),
                ("configuration files, TLS certificates and gossip keys of the servers", NOT),
            ],
            "postgres" => {
                vec![("databases, roles and tablespaces", IN), ("configuration files outside the data directory", NOT)]
            }
            "postgres-data" => {
                vec![("databases and roles", IN), ("configuration files outside the data directory", NOT)]
            }
            "postgres-dump" => vec![("one database", IN), ("roles, tablespaces and other databases", NOT)],
            "postgres-part" => {
                vec![("WAL, or the tables of a tablespace", IN), ("other files of the databases", NOT)]
            }
            "msr-4" => vec![("images, keys and the folder of the database", IN)],
            "msr-4-velero" => vec![("objects of Kubernetes", IN), ("persistent volumes", NOT)],
            _ => vec![("membership, services, networks, configs and secrets", NOT)],
        }
        .into_iter()
        // Before 3.2, the manual excludes a volume that its own check needs.
        .map(|(data, status)| (data, status == IN || (data == "volume ucp-node-certs" && set != "ucp-3.2")))
        .collect();
        let outcome = verify(&good());
        let found: BTreeSet<(&str, bool)> =
            outcome.coverage.iter().map(|line| (line.data.as_str(), line.status == IN)).collect();
        assert_eq!(found, expected, "{set}");
        assert_eq!(outcome.coverage.len(), expected.len(), "{set} has a duplicate line");
        for line in &outcome.coverage {
            // Contradictions in the manual are noted.
            if ["metrics data", "volume ucp-metrics-data"].contains(&line.data.as_str()) {
                assert!(line.note.as_deref().is_some_and(|note| note.contains("vendor's manual")), "{set}");
            }
            if line.data == "volume ucp-node-certs" && set != "ucp-3.2" {
                assert!(line.note.as_deref().is_some_and(|note| note.contains("also expects")), "{set}");
            }
            // Every other backup that is named has a rule set.
            if let Some(other) = &line.covered_by {
                assert!(find_built_in(other).is_some_and(|set| set.is_detectable()), "{set}: {other}");
            }
        }
    }
}

#[test]
fn empty_dtr_tables_are_accepted() {
    let members = dtr::full();
    for table in ["events", "scanned_images", "scanned_layers", "layer_vuln_overrides"] {
        let inside = format!("/rethink/{table}/");
        assert_eq!(members.iter().filter(|member| member.name.contains(&inside)).count(), 1, "only the folder");
    }
    assert_eq!(verify(&members).verdict.to_string(), "pass");
}
