//! Computes MD5 and SHA-1, which forensic records and hash sets still use.
//!
//! They serve listings and searches. They are not part of [`Digests`](super::Digests), because that struct is stored
//! for every member and must stay small.

use std::collections::VecDeque;

use md5::{Digest as _, Md5};
use sha1::Sha1;
use veritar_core::hex;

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
}

/// The name and hexadecimal value of each digest that was asked for.
pub type LegacyDigests = Vec<(&'static str, String)>;

/// Computes MD5 and SHA-1 in one pass.
#[derive(Clone, Default)]
pub(crate) struct LegacyHasher {
    md5: Option<Md5>,
    sha1: Option<Sha1>,
}

impl LegacyHasher {
    #[must_use]
    pub(crate) fn new(hashes: LegacyAlgorithms) -> Self {
        Self { md5: hashes.md5.then(Default::default), sha1: hashes.sha1.then(Default::default) }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        if let Some(md5) = &mut self.md5 {
            md5.update(bytes);
        }
        if let Some(sha1) = &mut self.sha1 {
            sha1.update(bytes);
        }
    }

    #[must_use]
    pub(crate) fn finish(self) -> LegacyDigests {
        let md5 = self.md5.map(|hasher| ("md5", hex(&hasher.finalize())));
        let sha1 = self.sha1.map(|hasher| ("sha1", hex(&hasher.finalize())));
        md5.into_iter().chain(sha1).collect()
    }
}

/// Computes the legacy digests of members in the reader's thread. The digests are queued until the caller asks for
/// them, because the other digests of a member arrive later from the worker threads.
pub struct LegacyMemberHasher {
    hashes: LegacyAlgorithms,
    current: Option<(u64, LegacyHasher)>,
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
        self.current = Some((member, LegacyHasher::new(self.hashes)));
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
            self.finished.push_back((member, hasher.finish()));
        }
    }

    /// Removes and returns the digests of a member. Members must be requested in the order of the archive.
    pub fn take(&mut self, member: u64) -> LegacyDigests {
        self.finished.pop_front_if(|(number, _)| *number == member).map(|(_, digests)| digests).unwrap_or_default()
    }
}
