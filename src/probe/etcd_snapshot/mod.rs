//! The probe `etcd-snapshot` checks a snapshot of etcd, which is a bbolt database followed by its SHA-256.
//!
//! The probe makes the same checks as `etcdutl snapshot restore`, and reports the same figures as `etcdctl snapshot
//! status`. A correct digest does not prove that the database was intact when the snapshot was taken, so
//! [`consistency`] also checks the content of its buckets (bbolt's tables).

mod alarm;
mod change;
mod consistency;
mod history;
mod increment;
mod keys;
mod kubernetes;
mod revisions;
mod trailer;

use veritar_core::known::{probed, rule_set};
use veritar_core::{Area, code, to_u64};

use crate::bbolt::{Database, DatabaseReader, TrackedNames, check_database};
use crate::evidence::Evidence;
use crate::kind::{DatabaseFormat, DigestScope, Probe, ProbeInput, ProbeKind, ProbeSettings};
use crate::result::{ContentFault, ExpectedDigest, ProbeResult};
use crate::settings::{has_word, parse_setting};
use history::History;
use revisions::Revisions;

pub use keys::{EtcdChange, etcd_check, for_each_change, has_etcd_keys, has_snapshot_size};
pub(crate) use trailer::TrailerProbe;

/// Bytes of the SHA-256 at the end.
const DIGEST_BYTES: u64 = 32;
/// The size of a database is a multiple of this. If a file is 32 bytes longer than such a multiple, etcd concludes that
/// a digest is appended.
pub(crate) const SECTOR_BYTES: u64 = 512;

/// etcd creates these buckets whenever it starts. The constants below are bucket IDs: positions in this list, counted
/// from 1.
const BUCKETS: &[&[u8]] = &[
    b"key",
    b"meta",
    b"cluster",
    b"members",
    b"members_removed",
    b"lease",
    b"alarm",
    b"auth",
    b"authUsers",
    b"authRoles",
];
const KEY: u8 = 1;
const META: u8 = 2;
const CLUSTER: u8 = 3;
const MEMBERS: u8 = 4;
const ALARM: u8 = 7;

/// Indexes of the keys in [`TRACKED`].
const CONSISTENT_INDEX: usize = 0;
const TERM: usize = 1;
const STORAGE_VERSION: usize = 2;
const CLUSTER_VERSION: usize = 3;
const SCHEDULED_COMPACTION: usize = 4;
const FINISHED_COMPACTION: usize = 5;

const TRACKED: TrackedNames = TrackedNames {
    buckets: BUCKETS,
    keys: &[
        b"consistent_index",
        b"term",
        b"storageVersion",
        b"clusterVersion",
        b"scheduledCompactRev",
        b"finishedCompactRev",
    ],
};

pub(crate) const INCREMENT: ProbeKind = increment::KIND;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "etcd-snapshot",
    about: "checks an etcd snapshot, which consists of a bbolt database followed by its SHA-256. The database must be \
            intact, and it must match the SHA-256",
    settings: &[
        (
            "digest",
            "`none` accepts a file that has no SHA-256 at its end. Use this for the file `member/snap/db` in \
             etcd's data directory. That file is a database without a SHA-256",
        ),
        ("min-keys", "minimum number of keys, not counting deleted keys"),
    ],
    facts: &[
        ("writer", "normally `etcd`; `other` if the file is an intact bbolt database of another program"),
        ("revision", "latest revision, as in `etcdctl snapshot status`"),
        ("keys", "number of records, including old revisions and etcd's internal keys"),
        (
            "encryption-key",
            "each provider and key with which Kubernetes has encrypted values, such as `aescbc:v1:key1`",
        ),
        ("live-keys", "number of keys that are not deleted"),
        ("size", "size of the database in bytes, as in `etcdctl snapshot status`"),
        ("txid", "ID of the last transaction"),
        (
            "members",
            "number of etcd servers in the cluster. Before etcd 3.5, the number can be too high if the cluster was \
             once restored from a backup. It then also includes the servers that the cluster had before the restore",
        ),
        ("membership", "checksum of the IDs of these servers; missing if there is only one"),
        ("consistent-index", "index of the last Raft entry that was applied"),
        ("term", "Raft term of the last entry that was applied; missing before etcd 3.5"),
        ("cluster-version", "etcd version of the cluster"),
        ("storage-version", "version of the storage format; missing before etcd 3.6"),
    ],
    digest: Some(DigestScope::WithoutTrailer(DIGEST_BYTES)),
    reports_layers: false,
    check_settings: |settings| has_word(settings, "digest", "none").and_then(|_| min_keys(settings)).map(drop),
    start: |input: &ProbeInput<'_>| {
        Box::new(EtcdSnapshotProbe {
            reader: DatabaseReader::new(TRACKED, input.limits),
            end: LastBytes::default(),
            // The settings were checked with the rule.
            has_digest: !input.settings.contains_key("digest"),
            min_keys: min_keys(input.settings).unwrap_or_default(),
        })
    },
};

pub(crate) static FORMAT: DatabaseFormat = DatabaseFormat {
    file: veritar_archive::SingleFile::EtcdSnapshot,
    probes: &[&KIND, &crate::bbolt::KIND],
    rule_sets: &[rule_set::ETCD_SNAPSHOT, rule_set::BBOLT],
    areas: &[Area::Etcd, Area::Bbolt],
    truncated: None,
};

fn min_keys(settings: &ProbeSettings) -> Result<u64, String> {
    parse_setting(settings, "min-keys", "a number").map(Option::unwrap_or_default)
}

/// Keeps the last 32 bytes of a stream, which are the SHA-256 of a snapshot.
#[derive(Default)]
struct LastBytes {
    digest: [u8; 32],
    /// Length of the snapshot.
    bytes: u64,
}

impl LastBytes {
    fn update(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        if let Some(last) = bytes.last_chunk() {
            self.digest = *last;
        } else {
            // The piece is shorter than a digest. Move the kept bytes to the front, and put the piece at the end.
            self.digest.rotate_left(bytes.len());
            for (to, from) in self.digest.iter_mut().rev().zip(bytes.iter().rev()) {
                *to = *from;
            }
        }
    }

    fn expected_digest(&self) -> ExpectedDigest {
        let on_mismatch = ContentFault {
            code: &code::ETCD_DIGEST,
            severity: None,
            message: "the SHA-256 at the end does not match the content before it".to_owned(),
            offset: Some(self.bytes.saturating_sub(DIGEST_BYTES)),
        };
        ExpectedDigest { sha256: self.digest, on_mismatch }
    }
}

struct EtcdSnapshotProbe {
    reader: DatabaseReader<Revisions>,
    end: LastBytes,
    has_digest: bool,
    min_keys: u64,
}

impl Probe for EtcdSnapshotProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.reader.feed(bytes);
        self.end.update(bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        let size = self.reader.bytes();
        let database = check_database(&self.reader, &mut result);

        let has_no_buckets_of_etcd = |database: &Database<'_, Revisions>| {
            database.is_complete && [KEY, MEMBERS, CLUSTER].into_iter().all(|id| database.bucket(id).is_none())
        };
        let is_intact_without_digest = result.faults().is_empty() && size.is_multiple_of(SECTOR_BYTES);
        let is_from_other_program = is_intact_without_digest && database.as_ref().is_some_and(has_no_buckets_of_etcd);
        result.add_fact(probed::WRITER, if is_from_other_program { "other" } else { "etcd" });

        if self.has_digest && size > 0 {
            self.check_trailer(size, database.is_some(), &mut result);
        }
        if let Some(database) = database {
            add_facts(&database, &mut result);
            let is_snapshot = result.expected_digest.is_some();
            consistency::check(&database, is_snapshot, &mut result);
            self.check_keys(&database, &mut result);
        }
        result
    }
}

impl EtcdSnapshotProbe {
    /// Uses the size of the file to decide whether it ends with a digest. A missing digest is only reported if the file
    /// is a database at all.
    fn check_trailer(&self, size: u64, is_database: bool, result: &mut ProbeResult) {
        match size % SECTOR_BYTES {
            DIGEST_BYTES => result.expected_digest = Some(self.end.expected_digest().into()),
            0 if is_database => {
                let message = "the snapshot has no SHA-256 at its end, so `etcdutl snapshot restore` refuses it \
                    without `--skip-hash-check`";
                result.add_fault(&code::ETCD_NO_DIGEST, size, message);
            }
            extra if is_database => {
                let message = format!("{extra} bytes after the last 512-byte block, expected a SHA-256 of 32 bytes");
                result.add_fault(&code::ETCD_DIGEST, size.saturating_sub(extra), message);
            }
            _ => {}
        }
    }

    /// Counts the keys that are not deleted, and enforces the setting `min-keys`.
    fn check_keys(&self, database: &Database<'_, Revisions>, result: &mut ProbeResult) {
        let can_count_keys = database.is_complete && database.bucket(KEY).is_some();
        if !can_count_keys {
            return;
        }
        // The second argument only affects the search for missing changes, whose result is not used here.
        let Some(History { live_keys: keys, encryptions, .. }) = History::read(database, u64::MAX) else { return };
        result.add_fact(probed::LIVE_KEYS, keys.to_string());
        for encryption in encryptions {
            let message = format!("Kubernetes needs its key {encryption} to read the values that it has encrypted");
            result.add_fault(&code::ETCD_ENCRYPTED, None, message);
            result.add_fact(probed::ENCRYPTION_KEY, encryption);
        }
        if keys < self.min_keys {
            let message = format!("snapshot has {keys} keys that are not deleted, expected at least {}", self.min_keys);
            result.add_fault(&code::ETCD_FEW_KEYS, None, message);
        }
    }
}

/// Adds the facts about the database. Most of them are only available if its structure is intact.
fn add_facts(database: &Database<'_, Revisions>, result: &mut ProbeResult) {
    result.add_fact("size", database.page_count.saturating_mul(database.page_size).to_string());
    result.add_fact("txid", database.txid.to_string());
    if !database.is_complete {
        return;
    }
    let Some(keys) = database.bucket(KEY) else { return };
    result.add_fact(probed::REVISION, keys.summary.last().main.to_string());
    result.add_fact("keys", database.root_bucket_keys.to_string());
    if let Some(members) = database.bucket(MEMBERS) {
        result.add_fact("members", members.keys.to_string());
        // All single servers with default settings have the same ID.
        if members.keys > 1 {
            result.add_fact(probed::MEMBERSHIP, format!("{:016x}", members.summary.id_sum()));
        }
    }
    for (fact, key) in [("consistent-index", CONSISTENT_INDEX), ("term", TERM)] {
        if let Some(number) = database.value(META, key).and_then(number) {
            result.add_fact(fact, number.to_string());
            if key == CONSISTENT_INDEX {
                result.evidence.push(Evidence::RaftApplied(number));
            }
        }
    }
    if let Some(version) = database.value(CLUSTER, CLUSTER_VERSION).and_then(version) {
        result.add_fact("cluster-version", version);
    }
    if let Some(version) = database.value(META, STORAGE_VERSION).and_then(version) {
        result.add_fact("storage-version", version);
    }
}

/// Decodes a number that etcd has stored as eight big-endian bytes.
fn number(value: &[u8]) -> Option<u64> {
    value.try_into().ok().map(u64::from_be_bytes)
}

/// Returns the value as text if it looks like a version, such as `3.5.0`.
fn version(value: &[u8]) -> Option<&str> {
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b".-+".contains(byte);
    let is_version = !value.is_empty() && value.iter().all(is_allowed);
    if is_version { std::str::from_utf8(value).ok() } else { None }
}
