//! Properties of veritar that must hold for any input. Each fuzz target has one function, which takes the input and
//! panics if the property does not hold. Random numbers are derived from the input, so that crashes can be reproduced.

mod age;
mod batches;
mod bbolt;
mod checksums;
mod compressed;
mod cpio;
mod documents;
mod exports;
mod gzip;
mod listings;
mod member_lists;
mod nested;
mod objects;
mod openpgp;
mod openpgp_messages;
mod openpgp_salvage;
mod par2;
mod openssl;
mod pieces;
mod pki;
mod probe_catalog;
mod prober;
mod probes;
mod raft;
mod rules;
mod salvage;
mod search;
mod seeds;
mod sql;
mod tar_seeds;
mod tarball;
mod texts;
mod verify;
mod zip;

use sha1::{Digest as _, Sha1};
use veritar_core::{KnownSecrets, Limits, Secret, hex};

use crate::seeds::Seeds;

/// All fuzz targets. `fuzz/README.md` describes their inputs and properties.
pub const TARGETS: &[Target] = &[
    Target::new("tar_frames", tarball::tar_frames, tar_seeds::seeds),
    Target::new("tar_differential", tarball::tar_differential, tar_seeds::seeds),
    Target::new("cpio_frames", cpio::cpio_frames, cpio::seeds),
    Target::new("zip_members", zip::zip_members, zip::seeds),
    Target::new("gzip", gzip::gzip, gzip::seeds),
    Target::new("wrappers", compressed::wrappers, compressed::seeds),
    Target::new("bzip2_threads", compressed::bzip2_threads, compressed::bzip2_seeds),
    Target::new("openpgp", openpgp::openpgp, openpgp::seeds),
    Target::new("armor", openpgp::armor, openpgp::armor_seeds),
    Target::new("openpgp_salvage", openpgp_salvage::openpgp_salvage, openpgp_salvage::seeds),
    Target::new("openssl", openssl::openssl, openssl::seeds),
    Target::new("age", age::age, age::seeds),
    Target::new("verify_archive", verify::verify_archive, verify::seeds),
    Target::new("batches", batches::batches, batches::seeds),
    Target::new("salvage", salvage::salvage, seeds::whole_corpus),
    Target::new("par2", par2::par2, par2::seeds),
    Target::new("sql_dump", sql::sql_dump, sql::seeds),
    Target::new("exports", exports::exports, exports::seeds),
    Target::new("checksum_lists", checksums::checksum_lists, checksums::seeds),
    Target::new("probe_bbolt", bbolt::probe_bbolt, bbolt::seeds),
    Target::new("probe_database", probes::probe_database, probes::database_seeds),
    Target::new("probe_json", probes::probe_json, probes::json_seeds),
    Target::new("probe_nested", nested::probe_nested, seeds::whole_corpus),
    Target::new("probe_pki", pki::probe_pki, pki::seeds),
    Target::new("probe_raft", raft::probe_raft, raft::seeds),
    Target::new("probe_registry", probes::probe_registry, probes::registry_seeds),
    Target::new("probe_catalog", probe_catalog::probe_catalog, probe_catalog::seeds),
    Target::new("listings", listings::listings, listings::seeds),
    Target::new("member_lists", member_lists::member_lists, member_lists::seeds),
    Target::new("etcd_keys", objects::etcd_keys, bbolt::seeds),
    Target::new("swarm_objects", objects::swarm_objects, objects::swarm_seeds),
    Target::new("cluster_objects", objects::cluster_objects, objects::archive_seeds),
    Target::new("search", search::search, search::seeds),
    Target::new("documents", documents::documents, documents::seeds),
    Target::new("texts", texts::texts, texts::seeds),
    Target::new("rule_file", rules::rule_file, rules::seeds),
];

/// Larger seeds are left out, because they take too long. libFuzzer makes no input longer than the longest seed.
const MAX_SEED_BYTES: usize = 64 << 10;

/// The passphrase of the encrypted archives in the corpus.
const CORPUS_PASSPHRASE: &[u8] = include_bytes!("../../corpus/passphrase").as_slice().trim_ascii_end();

/// A property, and the inputs from which fuzzing starts.
pub struct Target {
    /// The name for `fuzz/run`.
    pub name: &'static str,
    /// Panics if the property does not hold for an input.
    pub property: fn(&[u8]),
    all_seeds: fn() -> Seeds,
}

impl Target {
    const fn new(name: &'static str, property: fn(&[u8]), all_seeds: fn() -> Seeds) -> Self {
        Self { name, property, all_seeds }
    }

    /// Finds a target by its name.
    pub fn named(name: &str) -> Option<&'static Self> {
        TARGETS.iter().find(|target| target.name == name)
    }

    /// Reads or generates the seeds.
    pub fn seeds(&self) -> Vec<Vec<u8>> {
        let mut seeds = (self.all_seeds)();
        seeds.retain(|seed| seed.len() <= MAX_SEED_BYTES);
        assert!(!seeds.is_empty(), "{} has no seeds", self.name);
        seeds
    }
}

/// The name under which libFuzzer stores an input, which is its SHA-1.
pub fn input_name(input: &[u8]) -> String {
    hex(&Sha1::digest(input))
}

/// The default limits, except those that would make a run take seconds.
fn limits() -> Limits {
    let mut limits = Limits::default();
    // Each attempt may hash 65 MB to derive a key.
    limits.openpgp_session_keys = 2;
    limits.argon2_bytes = 4 << 20;
    limits.ratio_after_bytes = 1 << 20;
    limits.output_bytes = 16 << 20;
    limits.hole_bytes = 1 << 20;
    limits
}

/// Returns the passphrase of the corpus, unless it would take long to try it on `file`.
fn secrets_for(file: &[u8]) -> KnownSecrets {
    let mut secrets = KnownSecrets::default();
    if !openpgp::may_derive_slowly(file) {
        secrets.passphrases.push(Secret::new(CORPUS_PASSPHRASE.to_vec()));
    }
    secrets
}
