//! Properties of veritar that must hold for any input. Each fuzz target has one function, which takes the input and
//! panics if the property does not hold. Random numbers are derived from the input, so that crashes can be reproduced.

mod age;
mod bbolt;
mod compressed;
mod cpio;
mod zip;
mod documents;
mod gzip;
mod nested;
mod openpgp;
mod par2;
mod pieces;
mod pki;
mod raft;
mod rules;
mod salvage;
mod tarball;
mod verify;

pub use age::age;
pub use bbolt::probe_bbolt;
pub use compressed::wrappers;
pub use cpio::cpio_frames;
pub use documents::{probe_database, probe_json, probe_registry};
pub use gzip::gzip;
pub use nested::probe_nested;
pub use openpgp::{armor, openpgp};
pub use par2::par2;
pub use pki::probe_pki;
pub use raft::probe_raft;
pub use rules::rule_file;
pub use salvage::salvage;
pub use tarball::{tar_differential, tar_frames};
pub use verify::verify_archive;
pub use zip::zip_members;

use veritar_core::{KnownSecrets, Limits, Secret};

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

/// The passphrase of the encrypted archives in the corpus.
fn secrets() -> KnownSecrets {
    let passphrase = include_str!("../../corpus/passphrase").trim_end();
    KnownSecrets { passphrases: vec![Secret::new(passphrase.as_bytes().to_vec())], ..KnownSecrets::default() }
}
