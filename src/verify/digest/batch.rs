//! Collects small members, so that one worker can hash many of them at once.

use std::ops::Range;

use bytes::Bytes;
use veritar_io::{LaneGain, Sha256};

use super::{DigestHasher, Digests, HashAlgorithms};

const MIB: usize = 1 << 20;

/// A batch is full when it has this many members.
const MAX_MEMBERS: usize = 512;

/// The memory that a batched member uses in addition to its content. If the input is a pipe, the content is a slice of
/// a larger buffer. That buffer also holds the header and padding of the member, and is only freed with the slice.
const BUFFERED_HEADER_BYTES: usize = 1 << 10;

/// Lanes are only full if a batch has many members of similar sizes. But a large batch of decoded content takes memory,
/// and leaves the processor's cache before it is hashed.
#[derive(Debug, Clone, Copy)]
pub(super) struct BatchSize {
    /// Larger members are hashed alone, while they arrive.
    pub(super) member_bytes: u64,
    /// A batch is full at this size.
    pub(super) bytes: usize,
    /// The part of the workers' budget that a batch takes. Each worker has 4 MiB.
    pub(super) charged_bytes: usize,
}

impl BatchSize {
    const SMALL: Self = Self { member_bytes: 1 << 20, bytes: MIB, charged_bytes: MIB };

    pub(super) fn for_stream() -> Self {
        match LaneGain::detect() {
            LaneGain::Large => Self { bytes: 10 * MIB, charged_bytes: 4 * MIB, ..Self::SMALL },
            LaneGain::Small | LaneGain::None => Self::SMALL,
        }
    }

    pub(super) fn for_mapped_file() -> Self {
        match LaneGain::detect() {
            LaneGain::Large | LaneGain::Small => Self { member_bytes: 3 << 20, bytes: 32 * MIB, ..Self::SMALL },
            LaneGain::None => Self::SMALL,
        }
    }
}

/// The content of a member that will be hashed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HashedContent {
    /// The size of the content.
    pub bytes: u64,
    /// If this is set, [`Digests::sha256_before_trailer`] is also computed. It omits this many bytes at the end.
    pub trailer_bytes: Option<u64>,
}

impl HashedContent {
    /// Describes content of `bytes` bytes that has no trailer.
    #[must_use]
    pub fn new(bytes: u64) -> Self {
        Self { bytes, trailer_bytes: None }
    }

    pub(super) fn hasher(self, hashes: HashAlgorithms) -> DigestHasher {
        match self.trailer_bytes {
            Some(trailer) => DigestHasher::with_prefix(hashes, self.bytes.saturating_sub(trailer)),
            None => DigestHasher::new(hashes),
        }
    }

    pub(super) fn hash(self, hashes: HashAlgorithms, pieces: &[Bytes]) -> Digests {
        let mut hasher = self.hasher(hashes);
        for piece in pieces.iter() {
            hasher.update(piece);
        }
        hasher.finish()
    }
}

/// Small members that one worker hashes together.
#[derive(Default)]
pub(super) struct Batch {
    members: Vec<BatchedMember>,
    /// The content of all members in order, so that a member needs no allocation of its own.
    pub(super) pieces: Vec<Bytes>,
    /// The memory that the complete members hold.
    pub(super) bytes: usize,
}

/// A small member that is hashed as part of a batch.
pub(super) struct BatchedMember {
    pub(super) number: u64,
    pub(super) content: HashedContent,
    /// The position of its content in [`Batch::pieces`].
    pub(super) pieces: Range<usize>,
}

impl Batch {
    pub(super) fn add(&mut self, member: BatchedMember) {
        self.bytes += self.pieces_of(&member).iter().map(Bytes::len).sum::<usize>() + BUFFERED_HEADER_BYTES;
        self.members.push(member);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn is_full(&self, size: BatchSize) -> bool {
        self.bytes >= size.bytes || self.members.len() >= MAX_MEMBERS
    }

    fn pieces_of(&self, member: &BatchedMember) -> &[Bytes] {
        &self.pieces[member.pieces.clone()]
    }

    /// Returns the number and the digests of each member.
    pub(super) fn hash(self, hashes: HashAlgorithms) -> Vec<(u64, Option<Digests>)> {
        let needs_one_sha256 =
            |member: &&BatchedMember| member.content.trailer_bytes.map_or(hashes.sha256, |trailer| trailer == 0);
        let (together, alone): (Vec<_>, Vec<_>) = self.members.iter().partition(needs_one_sha256);
        let messages: Vec<&[Bytes]> = together.iter().map(|member| self.pieces_of(member)).collect();

        let mut results = Vec::with_capacity(self.members.len());
        for (member, sha256) in together.into_iter().zip(Sha256::of_each(&messages)) {
            let blake3 = || {
                let only_blake3 = HashAlgorithms { sha256: false, blake3: true };
                HashedContent::new(member.content.bytes).hash(only_blake3, self.pieces_of(member)).blake3
            };
            let digests = Digests {
                sha256: Some(sha256),
                blake3: if hashes.blake3 { blake3() } else { None },
                sha256_before_trailer: member.content.trailer_bytes.and(Some(sha256)),
            };
            results.push((member.number, Some(digests)));
        }
        for member in alone {
            results.push((member.number, Some(member.content.hash(hashes, self.pieces_of(member)))));
        }
        results
    }
}
