//! MD5 and SHA-1, which evidence records and hash sets still use. They are broken, so only listings have them, and no verdict.
//!
//! They are kept apart from [`Digests`](super::Digests), whose size counts for every member of every verification.

use std::collections::VecDeque;

use md5::{Digest as _, Md5};
use sha1::Sha1;
use veritar_core::hex;

/// The legacy digests to compute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LegacyAlgorithms {
    /// MD5.
    pub md5: bool,
    /// SHA-1.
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

/// Computes the legacy digests of the same bytes.
#[derive(Clone, Default)]
pub(crate) struct LegacyHasher {
    md5: Option<Md5>,
    sha1: Option<Sha1>,
}

impl LegacyHasher {
    /// A hasher for these digests.
    #[must_use]
    pub(crate) fn new(hashes: LegacyAlgorithms) -> Self {
        Self { md5: hashes.md5.then(Default::default), sha1: hashes.sha1.then(Default::default) }
    }

    /// Adds bytes.
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.md5.iter_mut().for_each(|hasher| hasher.update(bytes));
        self.sha1.iter_mut().for_each(|hasher| hasher.update(bytes));
    }

    /// The digests of all bytes added.
    #[must_use]
    pub(crate) fn finish(self) -> LegacyDigests {
        let md5 = self.md5.map(|hasher| ("md5", hex(&hasher.finalize())));
        let sha1 = self.sha1.map(|hasher| ("sha1", hex(&hasher.finalize())));
        md5.into_iter().chain(sha1).collect()
    }
}

/// Computes the legacy digests of members in the reader's thread, and keeps them until the workers have the others.
pub struct LegacyMemberHasher {
    hashes: LegacyAlgorithms,
    current: Option<(u64, LegacyHasher)>,
    finished: VecDeque<(u64, LegacyDigests)>,
}

impl LegacyMemberHasher {
    /// A hasher for these digests.
    #[must_use]
    pub fn new(hashes: LegacyAlgorithms) -> Self {
        Self { hashes, current: None, finished: VecDeque::new() }
    }

    /// Starts the member with this number, which has content.
    pub fn begin(&mut self, member: u64) {
        self.current = Some((member, LegacyHasher::new(self.hashes)));
    }

    /// Adds content to the current member.
    pub fn data(&mut self, bytes: &[u8]) {
        self.current.iter_mut().for_each(|(_, hasher)| hasher.update(bytes));
    }

    /// Ends the current member. One that is not complete has no digests.
    pub fn end(&mut self, is_complete: bool) {
        let complete = self.current.take().filter(|_| is_complete);
        self.finished.extend(complete.map(|(member, hasher)| (member, hasher.finish())));
    }

    /// The digests of a member. Ask for each in their order.
    pub fn take(&mut self, member: u64) -> LegacyDigests {
        self.finished.pop_front_if(|(number, _)| *number == member).map(|(_, digests)| digests).unwrap_or_default()
    }
}
