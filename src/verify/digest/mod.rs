//! Computes the digests of the archive file and of its members while the bytes are read.

mod archive;
mod content;
mod legacy;

pub(crate) use archive::hash_source_into;
pub use archive::{ArchiveDigests, ArchiveHasher, hash_source};
pub use content::ContentHasher;
pub use legacy::{LegacyAlgorithms, LegacyDigests, LegacyMemberHasher};

use veritar_core::hex;
use veritar_io::Sha256;

/// The digests to compute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HashAlgorithms {
    /// Whether to compute SHA-256.
    pub sha256: bool,
    /// Whether to compute BLAKE3, with 32 bytes of output.
    pub blake3: bool,
}

impl std::ops::BitOr for HashAlgorithms {
    type Output = Self;

    /// Returns the union of both sets of algorithms.
    fn bitor(self, other: Self) -> Self {
        Self { sha256: self.sha256 || other.sha256, blake3: self.blake3 || other.blake3 }
    }
}

impl HashAlgorithms {
    /// Requests no digest.
    pub const NONE: Self = Self { sha256: false, blake3: false };
    /// Requests only SHA-256.
    pub const SHA256: Self = Self { sha256: true, blake3: false };

    /// Whether there is a digest to compute.
    #[must_use]
    pub fn any(self) -> bool {
        self.sha256 || self.blake3
    }
}

/// The digests of some content. Each is `None` unless it was requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Digests {
    /// The SHA-256 of the content.
    pub sha256: Option<[u8; 32]>,
    /// The BLAKE3 digest of the content.
    pub blake3: Option<[u8; 32]>,
    /// The SHA-256 of the content without its trailer, for formats that end with a digest of the preceding bytes.
    pub sha256_before_trailer: Option<[u8; 32]>,
}

impl Digests {
    /// Returns the name and the hexadecimal value of each digest.
    pub fn named(&self) -> impl Iterator<Item = (&'static str, String)> {
        [("sha256", self.sha256), ("blake3", self.blake3)]
            .into_iter()
            .filter_map(|(name, digest)| Some((name, hex(&digest?))))
    }
}

/// Computes several digests of the same bytes.
#[derive(Clone)]
pub struct DigestHasher {
    sha256: Option<Sha256>,
    blake3: Option<Box<blake3::Hasher>>,
    prefix: Prefix,
}

/// The state of the separate digest for a prefix of the content.
#[derive(Clone, Copy)]
enum Prefix {
    None,
    /// The prefix ends after this many more bytes.
    Remaining(u64),
    Digest([u8; 32]),
}

impl DigestHasher {
    /// Creates a hasher for these algorithms.
    #[must_use]
    pub fn new(hashes: HashAlgorithms) -> Self {
        Self {
            sha256: hashes.sha256.then(Sha256::new),
            blake3: hashes.blake3.then(|| Box::new(blake3::Hasher::new())),
            prefix: Prefix::None,
        }
    }

    /// Like [`Self::new`], but also computes the SHA-256 of the first `bytes` bytes.
    #[must_use]
    pub fn with_prefix(hashes: HashAlgorithms, bytes: u64) -> Self {
        Self { prefix: Prefix::Remaining(bytes), ..Self::new(HashAlgorithms { sha256: true, ..hashes }) }
    }

    /// Hashes the next bytes of the content.
    pub fn update(&mut self, bytes: &[u8]) {
        if let Some(sha256) = &mut self.sha256 {
            let mut rest = bytes;
            if let Prefix::Remaining(remaining) = &mut self.prefix {
                match usize::try_from(*remaining).ok().and_then(|remaining| bytes.split_at_checked(remaining)) {
                    Some((prefix, after)) => {
                        sha256.update(prefix);
                        self.prefix = Prefix::Digest(sha256.clone().finish());
                        rest = after;
                    }
                    None => *remaining -= bytes.len() as u64,
                }
            }
            sha256.update(rest);
        }
        if let Some(blake3) = &mut self.blake3 {
            blake3.update(bytes);
        }
    }

    /// Returns the digests of all bytes that were added.
    #[must_use]
    pub fn finish(mut self) -> Digests {
        // This completes the digest of an empty prefix if `update` was never called.
        self.update(&[]);
        Digests {
            sha256_before_trailer: if let Prefix::Digest(digest) = self.prefix { Some(digest) } else { None },
            sha256: self.sha256.map(Sha256::finish),
            blake3: self.blake3.map(|hasher| *hasher.finalize().as_bytes()),
        }
    }

    /// Computes the digests of `bytes` in one call.
    #[must_use]
    pub fn of(hashes: HashAlgorithms, bytes: &[u8]) -> Digests {
        let mut hasher = Self::new(hashes);
        hasher.update(bytes);
        hasher.finish()
    }
}
