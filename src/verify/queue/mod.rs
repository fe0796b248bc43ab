//! The queue between the thread that reads members in order, and the workers that hash and check them.
//!
//! ```text
//!   push ──► collected batch ──► started batches ──► finished members ──► ready, wait
//!                                 (one worker each)
//! ```
//! A worker hashes the small members of a batch together, and runs their *jobs*. A large member is hashed while it
//! arrives, and only its result travels with the batch. Members leave the queue in the order in which they entered it.
//!
//! The *budget* of the pool limits the bytes that wait to be hashed. The caller blocks while it is used up.

mod batch;
mod large_member;

use std::collections::VecDeque;
use std::sync::mpsc::{Receiver, TryRecvError, sync_channel};

use bytes::Bytes;
use veritar_archive::WorkerPool;
use veritar_io::{CHUNK_BYTES, zeros};

use crate::digest::{DigestHasher, Digests, HashAlgorithms};
use batch::{Batch, BatchSize, FinishedBatch, Member, MemberDigests};
use large_member::LargeMember;

pub(crate) use batch::ExtraDigest;
pub use batch::{HashedContent, Job, NoJob};

/// The queue is full with more members than this. Each takes about 200 bytes.
const MAX_MEMBERS: usize = 1 << 14;
/// It is also full if the values of its members take more memory than this.
const MAX_VALUE_BYTES: usize = 4 << 20;
/// A batch takes at most this many results that are no longer needed.
const MAX_USED_RESULTS: usize = 512;

/// Computes the digests of members and returns them in the order of the archive. The caller attaches a value of type
/// `T`, such as a path, to each member, and gets that value back with the digests.
pub struct MemberQueue<T, J: Job = NoJob> {
    hashes: HashAlgorithms,
    workers: Option<WorkerPool>,
    batch_size: BatchSize,
    /// Whether the caller's thread hashes the batches of larger members.
    keeps_large_batches: bool,
    current: CurrentContent,
    /// The content so far, if `current` is a small member.
    current_pieces: Vec<Bytes>,
    /// The value that [`Self::begin`] has received, and its size in memory.
    current_value: Option<(T, usize)>,
    /// Whether the current member has the last job of `collected`.
    current_has_job: bool,
    collected: Batch<T, J>,
    started: VecDeque<StartedBatch<T, J>>,
    finished: FinishedBatch<T, J>,
    /// The number of members in the three stages, and the size of their values.
    members: usize,
    value_bytes: usize,
    /// The number of those members that have a job.
    jobs: usize,
    has_failed: bool,
}

/// The way in which the content of the current member is hashed.
enum CurrentContent {
    Ignored,
    /// It is collected until it is complete, and then joins a batch.
    Small(HashedContent),
    /// It is hashed in the caller's thread.
    Local(Box<DigestHasher>),
    Large(LargeMember),
}

enum StartedBatch<T, J> {
    Running(Receiver<FinishedBatch<T, J>>),
    Done(FinishedBatch<T, J>),
}

/// Whether to block until a worker has delivered its result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Waiting {
    Block,
    Never,
}

/// The error for a worker that panicked while it hashed a member. This is a bug in veritar.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a hashing thread panicked; please report this")]
#[non_exhaustive]
pub struct HashingPanicked;

impl Waiting {
    /// Returns `None` if the result has not arrived yet.
    fn receive<R>(self, result: &Receiver<R>) -> Result<Option<R>, HashingPanicked> {
        if self == Self::Block {
            return result.recv().map(Some).map_err(|_| HashingPanicked);
        }
        match result.try_recv() {
            Ok(result) => Ok(Some(result)),
            Err(TryRecvError::Empty) => Ok(None),
            Err(TryRecvError::Disconnected) => Err(HashingPanicked),
        }
    }
}

impl<T: Send + 'static> MemberQueue<T> {
    /// Creates a queue that computes `hashes` for each member. Without `workers`, it uses the caller's thread.
    #[must_use]
    pub fn new(hashes: HashAlgorithms, workers: Option<WorkerPool>) -> Self {
        Self::with_jobs(hashes, workers)
    }
}

impl<T: Send + 'static, J: Job> MemberQueue<T, J> {
    pub(crate) fn with_jobs(hashes: HashAlgorithms, workers: Option<WorkerPool>) -> Self {
        Self {
            hashes,
            workers,
            batch_size: BatchSize::for_stream(),
            keeps_large_batches: false,
            current: CurrentContent::Ignored,
            current_pieces: Vec::new(),
            current_value: None,
            current_has_job: false,
            collected: Batch::default(),
            started: VecDeque::new(),
            finished: FinishedBatch::default(),
            members: 0,
            value_bytes: 0,
            jobs: 0,
            has_failed: false,
        }
    }

    /// Declares that all content is part of a mapped file, so that keeping it costs no memory.
    pub fn expect_mapped_content(&mut self) {
        self.batch_size = BatchSize::for_mapped_file();
    }

    /// Hashes the batches of larger members in the caller's thread, which has little else to do with them. On two
    /// processors, that leaves one to the digest of the file, which takes longest.
    pub(crate) fn keep_large_batches(&mut self) {
        self.keeps_large_batches = true;
    }

    /// Starts a member.
    ///
    /// `value` is returned later together with the digests, and `value_bytes` is the memory that it uses. If `content`
    /// is `None`, nothing is hashed. Before the next member, call [`MemberQueue::ready`] until it returns `None`.
    pub fn begin(&mut self, value: T, value_bytes: usize, content: Option<HashedContent>) {
        // A member that never ended must not block the results after it.
        self.end(false);
        match content {
            Some(content) => {
                self.begin_content(content);
                self.current_value = Some((value, value_bytes));
            }
            None => self.push(value, value_bytes, false),
        }
    }

    /// Ends the member that [`Self::begin`] has started. An incomplete member gets no digests.
    pub fn end(&mut self, is_complete: bool) {
        if let Some((value, value_bytes)) = self.current_value.take() {
            self.push(value, value_bytes, is_complete);
        }
    }

    /// Starts to hash a member whose value [`Self::push`] adds at its end.
    pub(crate) fn begin_content(&mut self, content: HashedContent) {
        if content.bytes <= self.batch_size.member_bytes {
            self.current = CurrentContent::Small(content);
            return;
        }
        if self.collected.has_work() {
            // The batch keeps the buffer in which this member begins.
            self.collected.hashed_bytes += CHUNK_BYTES;
        }
        let hasher = content.hasher(self.hashes);
        self.current = match &self.workers {
            None => CurrentContent::Local(Box::new(hasher)),
            Some(workers) => CurrentContent::Large(LargeMember::new(hasher, workers.clone())),
        };
    }

    /// Whether the content of the current member is hashed.
    pub(crate) fn is_hashing(&self) -> bool {
        !matches!(self.current, CurrentContent::Ignored)
    }

    /// Adds content to the current member.
    pub fn data(&mut self, bytes: &Bytes) {
        match &mut self.current {
            CurrentContent::Ignored => {}
            CurrentContent::Small(_) => self.current_pieces.push(bytes.clone()),
            CurrentContent::Local(hasher) => hasher.update(bytes),
            CurrentContent::Large(member) => member.push(bytes.clone()),
        }
    }

    /// Adds a hole to the current member. A hole is a run of zeros that the archive does not store.
    pub fn hole(&mut self, bytes: u64) {
        if self.is_hashing() {
            for piece in zeros(bytes) {
                self.data(&piece);
            }
        }
    }

    /// Gives the member that is pushed next a job. When that member has been returned, call [`Self::take_job`].
    pub(crate) fn add_job(&mut self, job: J) {
        self.collected.jobs.push(job);
        self.current_has_job = true;
    }

    /// Takes the oldest job, which has run.
    pub(crate) fn take_job(&mut self) -> Option<J> {
        self.finished.jobs.pop_front()
    }

    /// Leaves it to a worker to free the result of a job, because the caller's thread has the most to do.
    pub(crate) fn discard(&mut self, result: J::Used) {
        if self.collected.used_results.len() < MAX_USED_RESULTS {
            self.collected.used_results.push(result);
        }
    }

    /// Returns the jobs that [`Self::take_job`] returns next, as far as they have run together.
    pub(crate) fn next_jobs(&self) -> impl Iterator<Item = &J> {
        self.finished.jobs.iter()
    }

    /// Adds a member, with any content since [`Self::begin_content`].
    pub(crate) fn push(&mut self, value: T, value_bytes: usize, is_complete: bool) {
        let has_job = std::mem::take(&mut self.current_has_job);
        let digests = match std::mem::replace(&mut self.current, CurrentContent::Ignored) {
            CurrentContent::Small(content) if is_complete && !self.current_pieces.is_empty() => {
                self.collected.add_content(content, &mut self.current_pieces)
            }
            // A member without any data is only complete if it is an empty file.
            CurrentContent::Small(content) if is_complete && content.bytes == 0 => {
                MemberDigests::Known(Box::new(content.hash(self.hashes, &[])))
            }
            CurrentContent::Local(hasher) if is_complete => MemberDigests::Known(Box::new(hasher.finish())),
            CurrentContent::Large(member) if is_complete => MemberDigests::Awaited(member.finish()),
            _ => MemberDigests::None,
        };
        self.current_pieces.clear();
        if self.has_failed {
            self.collected = Batch::default();
            return;
        }

        self.members += 1;
        self.value_bytes += value_bytes;
        self.jobs += usize::from(has_job);
        let member = Member { value, value_bytes, has_job, digests };
        if !self.collected.has_work() {
            // The member must not wait for a batch that may never fill.
            match self.started.back_mut() {
                None => self.finished.members.push_back(member),
                Some(StartedBatch::Done(batch)) => batch.members.push_back(member),
                Some(StartedBatch::Running(_)) => {
                    let batch = FinishedBatch { members: [member].into(), ..FinishedBatch::default() };
                    self.started.push_back(StartedBatch::Done(batch));
                }
            }
            return;
        }
        self.collected.add(member);
        if self.collected.is_full(self.batch_size) {
            self.start_batch();
        }
    }

    /// Whether no member is waiting.
    pub(crate) fn is_empty(&self) -> bool {
        self.members == 0
    }

    /// Whether a member with a job is waiting.
    pub(crate) fn has_jobs(&self) -> bool {
        self.jobs > 0 && !self.has_failed
    }

    /// Returns the next member if its digests have arrived. This only blocks if the queue is full, and it never waits
    /// for the current member.
    ///
    /// A member with a job is only returned when the queue is full. When that happens depends only on the members
    /// behind it, so the caller sees its result at the same place in the archive, however fast the workers are.
    pub fn ready(&mut self) -> Option<(T, Option<Digests>)> {
        let is_full = self.members > MAX_MEMBERS || self.value_bytes > MAX_VALUE_BYTES;
        if is_full && self.finished.members.is_empty() && self.started.is_empty() {
            self.run_batch();
        }
        self.next(if is_full { Waiting::Block } else { Waiting::Never }).ok()?
    }

    /// Waits for the next member, and returns `None` after the last one. A member that [`Self::begin`] has started is
    /// ended as incomplete.
    ///
    /// # Errors
    /// Fails if a worker panicked.
    pub fn wait(&mut self) -> Result<Option<(T, Option<Digests>)>, HashingPanicked> {
        self.end(false);
        // Most archives have only one batch, which is not worth waking a worker for.
        self.run_batch();
        self.next(Waiting::Block)
    }

    fn next(&mut self, waiting: Waiting) -> Result<Option<(T, Option<Digests>)>, HashingPanicked> {
        if self.has_failed {
            return Err(HashingPanicked);
        }
        self.try_next(waiting).inspect_err(|_| self.has_failed = true)
    }

    fn try_next(&mut self, waiting: Waiting) -> Result<Option<(T, Option<Digests>)>, HashingPanicked> {
        if self.finished.members.is_empty() {
            self.finished = match self.started.front_mut() {
                None => return Ok(None),
                Some(StartedBatch::Done(batch)) => std::mem::take(batch),
                Some(StartedBatch::Running(result)) => match waiting.receive(result)? {
                    Some(batch) => batch,
                    None => return Ok(None),
                },
            };
            self.started.pop_front();
        }

        let Some(first) = self.finished.members.front() else { return Ok(None) };
        if first.has_job && waiting == Waiting::Never {
            return Ok(None);
        }
        let digests = match &first.digests {
            MemberDigests::None => None,
            MemberDigests::InBatch => self.finished.digests.pop_front(),
            MemberDigests::Known(digests) => Some(**digests),
            MemberDigests::Awaited(result) => match waiting.receive(result)? {
                Some(digests) => Some(digests),
                None => return Ok(None),
            },
        };
        let Some(Member { value, value_bytes, has_job, .. }) = self.finished.members.pop_front() else {
            return Ok(None);
        };
        self.members -= 1;
        self.value_bytes -= value_bytes;
        self.jobs -= usize::from(has_job);
        Ok(Some((value, digests)))
    }

    /// Processes the collected batch in the caller's thread.
    fn run_batch(&mut self) {
        if self.collected.has_work() {
            let batch = std::mem::take(&mut self.collected);
            self.started.push_back(StartedBatch::Done(batch.run(self.hashes)));
        }
    }

    /// Passes the collected batch, which is full, to the workers.
    fn start_batch(&mut self) {
        let next = self.collected.with_same_capacity();
        let batch = std::mem::replace(&mut self.collected, next);
        let is_kept = self.keeps_large_batches && batch.hashed_bytes >= self.batch_size.bytes;
        let Some(workers) = self.workers.as_ref().filter(|_| !is_kept) else {
            return self.started.push_back(StartedBatch::Done(batch.run(self.hashes)));
        };

        let charged_bytes = batch.hashed_bytes.min(self.batch_size.charged_bytes);
        workers.budget().spend(charged_bytes);
        let (hashes, budget) = (self.hashes, workers.budget().clone());
        let (sender, result) = sync_channel(1);
        workers.spawn(move || {
            let finished = batch.run(hashes);
            budget.refund(charged_bytes);
            // The caller may have given up.
            let _ = sender.send(finished);
        });
        self.started.push_back(StartedBatch::Running(result));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_without_its_trailer_has_a_digest_of_its_own() {
        let bytes: Vec<u8> = (0..200_000_u32).map(|number| (number % 251) as u8).collect();
        for (length, without) in [(0_usize, 0_usize), (10, 0), (10, 4), (10, 10), (10, 32), (200_000, 32), (65_536, 1)]
        {
            let whole = &bytes[..length];
            let front = DigestHasher::of(HashAlgorithms::SHA256, &whole[..length.saturating_sub(without)]).sha256;
            for workers in [None, WorkerPool::new(2)] {
                for cut in [1_000, 65_536, 200_000] {
                    let extra = if without == 0 {
                        ExtraDigest::WholeContent
                    } else {
                        ExtraDigest::BeforeTrailer(without as u64)
                    };
                    let content = HashedContent { bytes: length as u64, extra };
                    let mut members = MemberQueue::new(HashAlgorithms::NONE, workers.clone());
                    members.begin((), 0, Some(content));
                    for piece in whole.chunks(cut) {
                        members.data(&Bytes::copy_from_slice(piece));
                    }
                    members.end(true);
                    let digests =
                        members.wait().unwrap().and_then(|((), digests)| digests).expect("the content was whole");
                    assert_eq!(digests.sha256_before_trailer, front, "{length} without {without} in pieces of {cut}");
                    assert_eq!(digests.sha256, DigestHasher::of(HashAlgorithms::SHA256, whole).sha256);
                }
            }
        }
    }

    #[test]
    fn pending_values_are_bounded_in_bytes() {
        const VALUE_BYTES: usize = 1 << 20;
        let mut members = MemberQueue::new(HashAlgorithms::SHA256, WorkerPool::new(2));
        // One small file does not fill a batch, so all later members wait for its digest.
        members.begin(0, 1, Some(HashedContent::new(1)));
        members.data(&Bytes::from_static(b"x"));
        members.end(true);
        let mut given = Vec::new();
        for number in 1..200 {
            members.begin(number, VALUE_BYTES, None);
            while let Some((value, _)) = members.ready() {
                given.push(value);
            }
            let waiting = members.value_bytes;
            assert!(waiting <= MAX_VALUE_BYTES + VALUE_BYTES, "{waiting} bytes wait behind {number} members");
        }
        while let Some((value, _)) = members.wait().unwrap() {
            given.push(value);
        }
        assert_eq!(given, (0..200).collect::<Vec<_>>());
    }

    /// Divides 6000 by its number.
    impl Job for usize {
        type Used = ();

        fn run(&mut self) {
            *self = 6000 / *self;
        }
    }

    #[test]
    fn jobs_are_returned_at_the_same_place_with_and_without_workers() {
        const VALUE_BYTES: usize = 10_000;
        let places = |workers| {
            let mut members = MemberQueue::with_jobs(HashAlgorithms::NONE, workers);
            let mut places = Vec::new();
            for number in 1..2000_usize {
                members.add_job(number);
                members.push((), VALUE_BYTES, true);
                while members.ready().is_some() {
                    places.push((members.take_job(), number));
                }
            }
            places
        };
        let distance = MAX_VALUE_BYTES / VALUE_BYTES;
        let expected: Vec<_> = (1..2000 - distance).map(|number| (Some(6000 / number), number + distance)).collect();
        assert_eq!(places(None), expected);
        assert_eq!(places(WorkerPool::new(4)), expected);
    }

    #[test]
    fn a_panicking_worker_is_an_error_for_the_reader() {
        let mut members = MemberQueue::with_jobs(HashAlgorithms::SHA256, WorkerPool::new(2));
        members.add_job(0_usize);
        members.push((), MAX_VALUE_BYTES, true);
        members.push((), 1, true);
        assert_eq!(members.ready(), None);
        assert_eq!(members.wait(), Err(HashingPanicked));
    }
}
