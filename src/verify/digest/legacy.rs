//! Computes MD5 and SHA-1, which forensic records and hash sets still use.
//!
//! They serve listings and searches. They are not part of [`Digests`](super::Digests), because that struct is stored
//! for every member and must stay small.

use std::collections::VecDeque;

use veritar_core::{ChecksumAlgorithm, hex};
use veritar_io::{ChecksumAlgorithms, ChecksumHasher};

/// The legacy digests to compute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LegacyAlgorithms {
    /// Whether to compute MD5.
    pub md5: bool,
    /// Whether to compute SHA-1.
    pub sha1: bool,
}

impl LegacyAlgorithms {
    /// Whether there is a digest to compute.
    #[must_use]
    pub fn any(self) -> bool {
        self.md5 || self.sha1
    }

    pub(super) fn hasher(self) -> ChecksumHasher {
        let mut algorithms = ChecksumAlgorithms::default();
        if self.md5 {
            algorithms = algorithms.with(ChecksumAlgorithm::Md5);
        }
        if self.sha1 {
            algorithms = algorithms.with(ChecksumAlgorithm::Sha1);
        }
        ChecksumHasher::new(algorithms)
    }
}

/// The name and hexadecimal value of each digest that was asked for.
pub type LegacyDigests = Vec<(&'static str, String)>;

/// Finishes a hasher from [`LegacyAlgorithms::hasher`].
pub(super) fn named_digests(hasher: ChecksumHasher) -> LegacyDigests {
    let name = |algorithm| if algorithm == ChecksumAlgorithm::Md5 { "md5" } else { "sha1" };
    hasher.finish().into_iter().map(|(algorithm, digest)| (name(algorithm), hex(&digest))).collect()
}

/// Computes the legacy digests of members in the reader's thread. The digests are queued until the caller asks for
/// them, because the other digests of a member arrive later from the worker threads.
pub struct LegacyMemberHasher {
    hashes: LegacyAlgorithms,
    current: Option<(u64, ChecksumHasher)>,
    finished: VecDeque<(u64, LegacyDigests)>,
}

impl LegacyMemberHasher {
    /// Creates a hasher for these algorithms.
    #[must_use]
    pub fn new(hashes: LegacyAlgorithms) -> Self {
        Self { hashes, current: None, finished: VecDeque::new() }
    }

    /// Starts hashing the member with this number. Call it only for members that have content.
    pub fn begin(&mut self, member: u64) {
        self.current = Some((member, self.hashes.hasher()));
    }

    /// Adds content to the current member.
    pub fn data(&mut self, bytes: &[u8]) {
        if let Some((_, hasher)) = &mut self.current {
            hasher.update(bytes);
        }
    }

    /// Ends the current member. An incomplete member gets no digests.
    pub fn end(&mut self, is_complete: bool) {
        if let Some((member, hasher)) = self.current.take()
            && is_complete
        {
            self.finished.push_back((member, named_digests(hasher)));
        }
    }

    /// Removes and returns the digests of a member. Members must be requested in the order of the archive.
    pub fn take(&mut self, member: u64) -> LegacyDigests {
        self.finished.pop_front_if(|(number, _)| *number == member).map(|(_, digests)| digests).unwrap_or_default()
    }
}
