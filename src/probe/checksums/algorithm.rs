//! Sets of checksum algorithms, and the digests of a member with all of them.

use md5::{Digest as _, Md5};
use sha1::Sha1;
use sha2::{Sha224, Sha256, Sha384, Sha512};
use veritar_core::ChecksumAlgorithm;

/// A set of algorithms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ChecksumAlgorithms(u8);

impl ChecksumAlgorithms {
    /// The algorithms with these names. The error is a lower-case fragment.
    pub(crate) fn parse(names: &[String]) -> Result<Self, String> {
        names.iter().try_fold(Self::default(), |all, name| match ChecksumAlgorithm::from_name(name) {
            Some(algorithm) => Ok(all.with(algorithm)),
            None => Err(format!("{name:?} is no algorithm; use crc32c, md5, sha1, sha224, sha256, sha384 or sha512")),
        })
    }

    /// The set with one more algorithm.
    pub fn with(self, algorithm: ChecksumAlgorithm) -> Self {
        Self(self.0 | bit(algorithm))
    }

    /// The set without an algorithm.
    pub fn without(self, algorithm: ChecksumAlgorithm) -> Self {
        Self(self.0 & !bit(algorithm))
    }

    /// The algorithms of both.
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether it has no algorithm.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Its algorithms.
    pub fn iter(self) -> impl Iterator<Item = ChecksumAlgorithm> {
        ChecksumAlgorithm::ALL.into_iter().filter(move |algorithm| self.0 & bit(*algorithm) != 0)
    }
}

fn bit(algorithm: ChecksumAlgorithm) -> u8 {
    match algorithm {
        ChecksumAlgorithm::Crc32c => 1,
        ChecksumAlgorithm::Md5 => 2,
        ChecksumAlgorithm::Sha1 => 4,
        ChecksumAlgorithm::Sha224 => 8,
        ChecksumAlgorithm::Sha256 => 16,
        ChecksumAlgorithm::Sha384 => 32,
        ChecksumAlgorithm::Sha512 => 64,
    }
}

/// Computes several digests of the same content.
pub struct ChecksumHasher(Vec<State>);

enum State {
    Crc32c(u32),
    Md5(Md5),
    Sha1(Sha1),
    Sha224(Sha224),
    Sha256(Sha256),
    Sha384(Sha384),
    Sha512(Sha512),
}

impl ChecksumHasher {
    /// Starts one hasher for each of the algorithms.
    pub fn new(algorithms: ChecksumAlgorithms) -> Self {
        let state = |algorithm| match algorithm {
            ChecksumAlgorithm::Crc32c => State::Crc32c(0),
            ChecksumAlgorithm::Md5 => State::Md5(Md5::default()),
            ChecksumAlgorithm::Sha1 => State::Sha1(Sha1::default()),
            ChecksumAlgorithm::Sha224 => State::Sha224(Sha224::default()),
            ChecksumAlgorithm::Sha256 => State::Sha256(Sha256::default()),
            ChecksumAlgorithm::Sha384 => State::Sha384(Sha384::default()),
            ChecksumAlgorithm::Sha512 => State::Sha512(Sha512::default()),
        };
        Self(algorithms.iter().map(state).collect())
    }

    /// Hashes the next piece of the content.
    pub fn update(&mut self, bytes: &[u8]) {
        for state in &mut self.0 {
            match state {
                State::Crc32c(checksum) => *checksum = crc32c::crc32c_append(*checksum, bytes),
                State::Md5(hasher) => hasher.update(bytes),
                State::Sha1(hasher) => sha2::Digest::update(hasher, bytes),
                State::Sha224(hasher) => sha2::Digest::update(hasher, bytes),
                State::Sha256(hasher) => sha2::Digest::update(hasher, bytes),
                State::Sha384(hasher) => sha2::Digest::update(hasher, bytes),
                State::Sha512(hasher) => sha2::Digest::update(hasher, bytes),
            }
        }
    }

    /// The digests, the weakest first.
    pub(super) fn finish(self) -> Vec<(ChecksumAlgorithm, Vec<u8>)> {
        let digest = |state| match state {
            // PostgreSQL prints the bytes as they are in the memory of its machine.
            State::Crc32c(checksum) => (ChecksumAlgorithm::Crc32c, checksum.to_le_bytes().to_vec()),
            State::Md5(hasher) => (ChecksumAlgorithm::Md5, hasher.finalize().to_vec()),
            State::Sha1(hasher) => (ChecksumAlgorithm::Sha1, sha2::Digest::finalize(hasher).to_vec()),
            State::Sha224(hasher) => (ChecksumAlgorithm::Sha224, sha2::Digest::finalize(hasher).to_vec()),
            State::Sha256(hasher) => (ChecksumAlgorithm::Sha256, sha2::Digest::finalize(hasher).to_vec()),
            State::Sha384(hasher) => (ChecksumAlgorithm::Sha384, sha2::Digest::finalize(hasher).to_vec()),
            State::Sha512(hasher) => (ChecksumAlgorithm::Sha512, sha2::Digest::finalize(hasher).to_vec()),
        };
        self.0.into_iter().map(digest).collect()
    }

    /// The digest of a hasher with one algorithm.
    pub fn finish_one(self) -> Vec<u8> {
        self.finish().pop().map(|(_, digest)| digest).unwrap_or_default()
    }
}
