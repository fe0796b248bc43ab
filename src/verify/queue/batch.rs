//! Collects small members, so that one worker can hash and check many of them at once.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::mpsc::Receiver;

use bytes::Bytes;
use veritar_io::{LaneGain, Sha256};

use crate::digest::{DigestHasher, Digests, HashAlgorithms};

const MIB: usize = 1 << 20;

/// A batch is full when it has this many members.
const MAX_MEMBERS: usize = 512;

/// It is also full when the values of its members with a job have this size.
const MAX_JOB_BYTES: usize = 512 << 10;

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
    pub(crate) extra: ExtraDigest,
}

/// A SHA-256 besides the digests that the options request. It becomes [`Digests::sha256_before_trailer`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExtraDigest {
    None,
    WholeContent,
    /// It omits this many bytes at the end, where the file stores its own digest.
    BeforeTrailer(u64),
}

impl HashedContent {
    /// Describes content of `bytes` bytes that has no trailer.
    #[must_use]
    pub fn new(bytes: u64) -> Self {
        Self { bytes, extra: ExtraDigest::None }
    }

    pub(super) fn hasher(self, hashes: HashAlgorithms) -> DigestHasher {
        match self.extra {
            ExtraDigest::None => DigestHasher::new(hashes),
            ExtraDigest::WholeContent => DigestHasher::with_prefix(hashes, self.bytes),
            ExtraDigest::BeforeTrailer(bytes) => DigestHasher::with_prefix(hashes, self.bytes.saturating_sub(bytes)),
        }
    }

    /// Whether the only SHA-256 that is needed is that of the whole content.
    fn needs_one_sha256(self, hashes: HashAlgorithms) -> bool {
        match self.extra {
            ExtraDigest::None => hashes.sha256,
            ExtraDigest::WholeContent => true,
            ExtraDigest::BeforeTrailer(_) => false,
        }
    }

    fn digests_with(self, sha256: [u8; 32], hashes: HashAlgorithms, pieces: &[Bytes]) -> Digests {
        let only_blake3 = HashAlgorithms { sha256: false, blake3: true };
        Digests {
            sha256: Some(sha256),
            blake3: if hashes.blake3 { Self::new(self.bytes).hash(only_blake3, pieces).blake3 } else { None },
            sha256_before_trailer: (self.extra == ExtraDigest::WholeContent).then_some(sha256),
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

/// Work that a worker does for a member. It keeps its own result.
pub trait Job: Send + 'static {
    /// A result that the caller no longer needs. See [`MemberQueue::discard`](super::MemberQueue::discard).
    type Used: Send + 'static;

    /// Does the work.
    fn run(&mut self);
}

/// The type of the jobs in a queue that only computes digests.
pub enum NoJob {}

impl Job for NoJob {
    type Used = ();

    fn run(&mut self) {}
}

/// A member in the queue.
pub(super) struct Member<T> {
    pub(super) value: T,
    /// The memory that `value` uses.
    pub(super) value_bytes: usize,
    pub(super) has_job: bool,
    pub(super) digests: MemberDigests,
}

/// The place of a member's digests. They are not stored inline, because members are moved often.
pub(super) enum MemberDigests {
    /// The member has no content, or is incomplete.
    None,
    /// They are the next ones in [`FinishedBatch::digests`].
    InBatch,
    Known(Box<Digests>),
    /// The member is large, and a worker may still be hashing it.
    Awaited(Receiver<Digests>),
}

/// Members that follow each other, and that one worker processes. The first one has content to hash, or a job.
pub(super) struct Batch<T, J: Job> {
    members: Vec<Member<T>>,
    /// The jobs lie side by side, so that the processor can load them ahead.
    pub(super) jobs: Vec<J>,
    pub(super) used_results: Vec<J::Used>,
    contents: Vec<BatchedContent>,
    /// The content of all members in order, so that a member needs no allocation of its own.
    pieces: Vec<Bytes>,
    /// The memory that `pieces` hold.
    pub(super) hashed_bytes: usize,
    job_bytes: usize,
}

/// The content of a small member.
struct BatchedContent {
    content: HashedContent,
    /// The position of the content in [`Batch::pieces`].
    pieces: Range<usize>,
}

/// A batch that has run.
pub(super) struct FinishedBatch<T, J> {
    pub(super) members: VecDeque<Member<T>>,
    pub(super) jobs: VecDeque<J>,
    pub(super) digests: VecDeque<Digests>,
}

impl<T, J> Default for FinishedBatch<T, J> {
    fn default() -> Self {
        Self { members: VecDeque::new(), jobs: VecDeque::new(), digests: VecDeque::new() }
    }
}

impl<T, J: Job> Default for Batch<T, J> {
    fn default() -> Self {
        let (members, jobs, used_results, contents, pieces) = Default::default();
        Self { members, jobs, used_results, contents, pieces, hashed_bytes: 0, job_bytes: 0 }
    }
}

impl<T, J: Job> Batch<T, J> {
    /// Returns an empty batch with room for as much as this one has.
    pub(super) fn with_same_capacity(&self) -> Self {
        let room = |length: usize| length + length / 8;
        Self {
            members: Vec::with_capacity(room(self.members.len())),
            jobs: Vec::with_capacity(room(self.jobs.len())),
            used_results: Vec::with_capacity(room(self.used_results.len())),
            contents: Vec::with_capacity(room(self.contents.len())),
            pieces: Vec::with_capacity(room(self.pieces.len())),
            ..Self::default()
        }
    }

    /// Takes the `pieces` of the member that is added next, and returns the placeholder for its digests.
    pub(super) fn add_content(&mut self, content: HashedContent, pieces: &mut Vec<Bytes>) -> MemberDigests {
        self.hashed_bytes += pieces.iter().map(Bytes::len).sum::<usize>() + BUFFERED_HEADER_BYTES;
        let start = self.pieces.len();
        self.pieces.append(pieces);
        self.contents.push(BatchedContent { content, pieces: start..self.pieces.len() });
        MemberDigests::InBatch
    }

    pub(super) fn add(&mut self, member: Member<T>) {
        if member.has_job {
            self.job_bytes += member.value_bytes;
        }
        self.members.push(member);
    }

    pub(super) fn has_work(&self) -> bool {
        !self.members.is_empty() || !self.contents.is_empty() || !self.jobs.is_empty()
    }

    pub(super) fn is_full(&self, size: BatchSize) -> bool {
        self.hashed_bytes >= size.bytes || self.job_bytes >= MAX_JOB_BYTES || self.members.len() >= MAX_MEMBERS
    }

    /// Hashes the members, and runs their jobs.
    pub(super) fn run(self, hashes: HashAlgorithms) -> FinishedBatch<T, J> {
        let Self { members, mut jobs, mut used_results, contents, pieces, .. } = self;
        let pieces_of = |batched: &BatchedContent| &pieces[batched.pieces.clone()];
        let hashed_together = contents.iter().filter(|batched| batched.content.needs_one_sha256(hashes));
        let mut messages = Vec::with_capacity(contents.len());
        messages.extend(hashed_together.map(pieces_of));
        let mut sha256s = Sha256::of_each(&messages).into_iter();

        let mut digests = VecDeque::with_capacity(contents.len());
        for batched in &contents {
            let sha256 = if batched.content.needs_one_sha256(hashes) { sha256s.next() } else { None };
            digests.push_back(match sha256 {
                Some(sha256) => batched.content.digests_with(sha256, hashes, pieces_of(batched)),
                None => batched.content.hash(hashes, pieces_of(batched)),
            });
        }

        for job in &mut jobs {
            // The allocator is fastest if each new result gets the memory that an old one has just released.
            drop(used_results.pop());
            job.run();
        }
        FinishedBatch { members: members.into(), jobs: jobs.into(), digests }
    }
}
