//! Generates the archives of `corpus/` and of the tests, without using veritar's own code: valid archives with the
//! `tar` crate, others block by block. It also has [`needs`], because unit tests use that too.

#![expect(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]
#![expect(missing_docs, reason = "the crate is not published, and most generators are named after their result")]

pub mod bbolt;
pub mod cases;
pub mod cluster;
pub mod compressed;
pub mod damage;
pub mod depth;
pub mod extraction;
pub mod mangled;
pub mod needs;
pub mod tier;
pub mod openpgp;
pub mod openpgp_cases;
pub mod openpgp_encrypted;
pub mod products;
pub mod raft;
pub mod tarball;

use std::io::Write;
use std::path::{Path, PathBuf};

/// The directory `corpus` of the repository.
pub fn corpus() -> PathBuf {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap();
    repository.join("corpus")
}

/// Returns the length of `content` without the zeros at its end. A Raft log has 64 MB of them, which are compared in
/// blocks because a debug build would need half a second to compare them one by one.
pub fn used_bytes(content: &[u8]) -> usize {
    let zeros = content.rchunks_exact(4096).take_while(|chunk| *chunk == [0; 4096]).count() * 4096;
    content[..content.len() - zeros].iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// Compresses without name and time, so that the result is reproducible.
pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::GzBuilder::new().write(Vec::new(), flate2::Compression::best());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// An OpenPGP message as UCP writes it, with the passphrase of the corpus.
pub fn encrypt(bytes: &[u8]) -> Vec<u8> {
    let message = openpgp::Message {
        passphrase: &passphrase(),
        chunks: openpgp::Chunks::Since2020,
        mode: b'b',
        without_check: false,
        tag: 18,
        literals: 1,
    };
    message.encrypt(bytes)
}

/// The passphrase of every encrypted archive in the corpus.
pub fn passphrase() -> Vec<u8> {
    include_str!("../../corpus/passphrase").trim_end().as_bytes().to_vec()
}

/// The unlock key of the autolocked Swarm in the corpus.
pub fn unlock_key() -> Vec<u8> {
    include_str!("../../corpus/unlock-key").trim_end().as_bytes().to_vec()
}

/// Base64 with padding, in one line.
pub fn base64(bytes: &[u8]) -> String {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.encode(bytes)
}
