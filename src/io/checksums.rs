//! Defines sets of checksum algorithms, and a hasher that computes all digests of such a set in one pass.

use aws_lc_rs::digest;
use blake2::Blake2b512;
use crc_fast::CrcAlgorithm;
use md5::Md5;
use sha2::{Digest as _, Sha224, Sha384, Sha512};
use veritar_core::ChecksumAlgorithm;

use crate::sha1::Sha1;
use crate::sha256::Sha256;

/// A set of checksum algorithms, stored as one bit for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ChecksumAlgorithms(u16);

impl ChecksumAlgorithms {
    /// Parses the names of algorithms.
    ///
    /// # Errors
    /// Returns a lower-case phrase if a name is unknown.
    pub fn parse(names: &[String]) -> Result<Self, String> {
        let mut algorithms = Self::default();
        for name in names {
            let Some(algorithm) = ChecksumAlgorithm::from_name(name) else {
                return Err(format!(
                    "unknown algorithm {name:?}; use crc32c, md5, sha1, sha224, sha256, sha384, sha512, \
                     sha3-512 or blake2b"
                ));
            };
            algorithms = algorithms.with(algorithm);
        }
        Ok(algorithms)
    }

    /// Returns this set with `algorithm` added.
    pub fn with(self, algorithm: ChecksumAlgorithm) -> Self {
        Self(self.0 | bit(algorithm))
    }

    /// Returns this set with `algorithm` removed.
    pub fn without(self, algorithm: ChecksumAlgorithm) -> Self {
        Self(self.0 & !bit(algorithm))
    }

    /// Returns the algorithms that are in either set.
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether the set contains no algorithm.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Iterates over the algorithms, from the weakest to the strongest.
    pub fn iter(self) -> impl Iterator<Item = ChecksumAlgorithm> {
        ChecksumAlgorithm::ALL.into_iter().filter(move |algorithm| self.0 & bit(*algorithm) != 0)
    }
}

fn bit(algorithm: ChecksumAlgorithm) -> u16 {
    1 << algorithm as u16
}

/// Computes several digests of the same content.
#[derive(Clone, Default)]
pub struct ChecksumHasher(Vec<(ChecksumAlgorithm, State)>);

#[derive(Clone)]
enum State {
    Crc32c(Box<crc_fast::Digest>),
    Md5(Box<Md5>),
    Sha1(Box<Sha1>),
    Sha224(Box<Sha224>),
    Sha256(Box<Sha256>),
    Sha384(Box<Sha384>),
    Sha512(Box<Sha512>),
    Sha3_512(Box<digest::Context>),
    Blake2b(Box<Blake2b512>),
}

impl State {
    fn new(algorithm: ChecksumAlgorithm) -> Self {
        match algorithm {
            ChecksumAlgorithm::Crc32c => Self::Crc32c(Box::new(crc_fast::Digest::new(CrcAlgorithm::Crc32Iscsi))),
            ChecksumAlgorithm::Md5 => Self::Md5(Box::default()),
            ChecksumAlgorithm::Sha1 => Self::Sha1(Box::default()),
            ChecksumAlgorithm::Sha224 => Self::Sha224(Box::default()),
            ChecksumAlgorithm::Sha256 => Self::Sha256(Box::default()),
            ChecksumAlgorithm::Sha384 => Self::Sha384(Box::default()),
            ChecksumAlgorithm::Sha512 => Self::Sha512(Box::default()),
            ChecksumAlgorithm::Sha3_512 => Self::Sha3_512(Box::new(digest::Context::new(&digest::SHA3_512))),
            ChecksumAlgorithm::Blake2b => Self::Blake2b(Box::default()),
        }
    }

    fn finish(self) -> Vec<u8> {
        match self {
            // PostgreSQL writes a CRC in the byte order of its machine, which is nearly always little-endian.
            Self::Crc32c(hasher) => {
                hasher.finalize().to_le_bytes()[..ChecksumAlgorithm::Crc32c.digest_bytes()].to_vec()
            }
            Self::Sha256(hasher) => hasher.finish().to_vec(),
            Self::Md5(hasher) => hasher.finalize().to_vec(),
            Self::Sha1(hasher) => hasher.finish().to_vec(),
            Self::Sha224(hasher) => hasher.finalize().to_vec(),
            Self::Sha384(hasher) => hasher.finalize().to_vec(),
            Self::Sha512(hasher) => hasher.finalize().to_vec(),
            Self::Sha3_512(hasher) => hasher.finish().as_ref().to_vec(),
            Self::Blake2b(hasher) => hasher.finalize().to_vec(),
        }
    }
}

impl ChecksumHasher {
    /// Starts one hasher for each of the algorithms.
    pub fn new(algorithms: ChecksumAlgorithms) -> Self {
        Self(algorithms.iter().map(|algorithm| (algorithm, State::new(algorithm))).collect())
    }

    /// Hashes the next piece of the content.
    pub fn update(&mut self, bytes: &[u8]) {
        for (_, state) in &mut self.0 {
            match state {
                State::Crc32c(hasher) => hasher.update(bytes),
                State::Sha256(hasher) => hasher.update(bytes),
                State::Md5(hasher) => hasher.update(bytes),
                State::Sha1(hasher) => hasher.update(bytes),
                State::Sha224(hasher) => hasher.update(bytes),
                State::Sha384(hasher) => hasher.update(bytes),
                State::Sha512(hasher) => hasher.update(bytes),
                State::Sha3_512(hasher) => hasher.update(bytes),
                State::Blake2b(hasher) => hasher.update(bytes),
            }
        }
    }

    /// Returns the digests, from the weakest algorithm to the strongest.
    pub fn finish(self) -> Vec<(ChecksumAlgorithm, Vec<u8>)> {
        self.0.into_iter().map(|(algorithm, state)| (algorithm, state.finish())).collect()
    }

    /// Returns the digest of a hasher that was created with a single algorithm.
    pub fn finish_one(self) -> Vec<u8> {
        self.finish().pop().map(|(_, digest)| digest).unwrap_or_default()
    }
}
