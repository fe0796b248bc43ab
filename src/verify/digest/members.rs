//! Computes the digests of members on a pool of workers while the archive is read.
//!
//! Small members are collected into batches, and a worker hashes the members of a batch together. A large member gets
//! its own queue of pieces, which one worker at a time hashes in order. Each member has a *slot* for its result, so
//! that results are returned in the order of the archive.
//!
//! The *budget* of the pool limits the bytes that wait for a worker. Content is charged to the budget when it is
//! queued, and refunded when it has been hashed. The reader blocks while the budget is used up.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use veritar_archive::WorkerPool;
use veritar_core::to_usize;
use veritar_io::{CHUNK_BYTES, zeros};

use super::batch::{Batch, BatchSize, BatchedMember, HashedContent};
use super::{DigestHasher, Digests, HashAlgorithms};

/// The maximum number of results that wait for an earlier one. Each takes about 250 bytes.
const MAX_PENDING: usize = 1 << 14;
/// The caller attaches a value, such as a path, to each member. This is the maximum total size of the values in all
/// slots.
const MAX_PENDING_BYTES: usize = 4 << 20;

/// Computes the digests of members and returns them in the order of the archive. The caller attaches a value of type
/// `T`, such as a path, to each member, and gets that value back with the digests.
pub struct MemberHasher<T> {
    hashes: HashAlgorithms,
    workers: Option<WorkerPool>,
    results: Arc<Results<T>>,
    batch: Batch,
    batch_size: BatchSize,
    /// Whether the caller's thread hashes the batches of larger members.
    keeps_large_batches: bool,
    current: CurrentMember,
    /// The number that the next member gets. Members are numbered from 0.
    next_number: u64,
}

/// The state of the member whose content is being passed in. The `u64` values are the number of that member.
enum CurrentMember {
    /// There is no current member, or it has no content to hash.
    None,
    /// No data has arrived yet.
    Empty(u64, HashedContent),
    /// The member is hashed in the caller's thread.
    Local(u64, Box<DigestHasher>),
    /// The member is collected until it is complete, and then joins a batch.
    Batched(BatchedMember),
    /// The member is large, and its pieces are queued for the workers.
    Queued(Arc<MemberQueue>),
}

/// The slots that the reader and the workers share.
struct Results<T> {
    pending: Mutex<Pending<T>>,
    arrived: Condvar,
}

struct Pending<T> {
    /// The number of the member in the first slot.
    first: u64,
    slots: VecDeque<Slot<T>>,
    /// The total size of the values in `slots`.
    bytes: usize,
    /// Whether a worker panicked, so that some result will never arrive.
    is_failed: bool,
}

/// The error for a worker that panicked while it hashed a member. This is a bug in veritar.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a hashing thread panicked; please report this")]
#[non_exhaustive]
pub struct HashingPanicked;

/// A guard that wakes up the reader if the worker that holds it panics.
struct FailOnPanic<'r, T>(&'r Results<T>);

impl<T> Drop for FailOnPanic<'_, T> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.lock().is_failed = true;
            self.0.arrived.notify_all();
        }
    }
}

/// The place of one member in the queue of results: the caller's value, its size in memory, and the digests.
struct Slot<T> {
    value: T,
    bytes: usize,
    result: SlotResult,
}

enum SlotResult {
    Waiting,
    /// The member has been processed. It has no digests if it has no content or is incomplete.
    Ready(Option<Digests>),
}

impl<T> Pending<T> {
    fn is_full(&self) -> bool {
        self.slots.len() > MAX_PENDING || self.bytes > MAX_PENDING_BYTES
    }

    /// Whether the next result has yet to arrive.
    fn is_next_missing(&self) -> bool {
        self.slots.front().is_some_and(|slot| matches!(slot.result, SlotResult::Waiting))
    }

    /// Whether the queue is full, and a worker has yet to deliver the result that would free a slot.
    fn is_waiting_for_space(&self) -> bool {
        let will_next_arrive = self.is_next_missing() && !self.is_failed;
        self.is_full() && will_next_arrive
    }

    fn pop(&mut self) -> Option<(T, Option<Digests>)> {
        let SlotResult::Ready(digests) = self.slots.front()?.result else { return None };
        let slot = self.slots.pop_front()?;
        self.first += 1;
        self.bytes = self.bytes.saturating_sub(slot.bytes);
        Some((slot.value, digests))
    }
}

impl<T> Results<T> {
    fn lock(&self) -> MutexGuard<'_, Pending<T>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn put(&self, results: impl IntoIterator<Item = (u64, Option<Digests>)>) {
        let mut pending = self.lock();
        for (number, digests) in results {
            let index = to_usize(number - pending.first);
            if let Some(slot) = pending.slots.get_mut(index) {
                slot.result = SlotResult::Ready(digests);
            }
        }
        drop(pending);
        self.arrived.notify_all();
    }
}

impl<T: Send + 'static> MemberHasher<T> {
    /// Creates a hasher that computes `hashes` for each member. Without `workers`, it uses the caller's thread.
    #[must_use]
    pub fn new(hashes: HashAlgorithms, workers: Option<WorkerPool>) -> Self {
        let pending = Pending { first: 0, slots: VecDeque::new(), bytes: 0, is_failed: false };
        Self {
            hashes,
            workers,
            results: Arc::new(Results { pending: Mutex::new(pending), arrived: Condvar::new() }),
            batch: Batch::default(),
            batch_size: BatchSize::for_stream(),
            keeps_large_batches: false,
            current: CurrentMember::None,
            next_number: 0,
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
    /// is `None`, nothing is hashed. Before the next member, call [`MemberHasher::ready`] until it returns `None`.
    pub fn begin(&mut self, value: T, value_bytes: usize, content: Option<HashedContent>) {
        // A member that never ended must not block the results after it.
        self.end(false);
        let number = self.next_number;
        self.next_number += 1;
        let result = match content {
            Some(content) => {
                self.current = CurrentMember::Empty(number, content);
                SlotResult::Waiting
            }
            None => SlotResult::Ready(None),
        };
        let mut pending = self.results.lock();
        pending.slots.push_back(Slot { value, bytes: value_bytes, result });
        pending.bytes = pending.bytes.saturating_add(value_bytes);
        if pending.is_full() {
            drop(pending);
            self.flush();
        }
    }

    /// Adds content to the current member.
    pub fn data(&mut self, bytes: &Bytes) {
        if let CurrentMember::Empty(number, content) = self.current {
            self.current = self.start_hashing(number, content);
        }
        match &mut self.current {
            CurrentMember::Local(_, hasher) => hasher.update(bytes),
            CurrentMember::Batched(member) => {
                self.batch.pieces.push(bytes.clone());
                member.pieces.end += 1;
            }
            CurrentMember::Queued(queue) => MemberQueue::push(queue, &self.results, bytes.clone()),
            CurrentMember::Empty(..) | CurrentMember::None => {}
        }
    }

    fn start_hashing(&mut self, number: u64, content: HashedContent) -> CurrentMember {
        if content.bytes <= self.batch_size.member_bytes {
            let start = self.batch.pieces.len();
            return CurrentMember::Batched(BatchedMember { number, content, pieces: start..start });
        }
        if !self.batch.is_empty() {
            // The batch keeps the buffer in which this member begins.
            self.batch.bytes += CHUNK_BYTES;
        }
        let hasher = content.hasher(self.hashes);
        match &self.workers {
            None => CurrentMember::Local(number, Box::new(hasher)),
            Some(workers) => CurrentMember::Queued(MemberQueue::new(number, hasher, workers.clone())),
        }
    }

    /// Adds a hole to the current member. A hole is a run of zeros that the archive does not store.
    pub fn hole(&mut self, bytes: u64) {
        for piece in zeros(bytes) {
            self.data(&piece);
        }
    }

    /// Ends the current member. An incomplete member gets no digests.
    pub fn end(&mut self, is_complete: bool) {
        match std::mem::replace(&mut self.current, CurrentMember::None) {
            CurrentMember::Local(number, hasher) => self.results.put([(number, is_complete.then(|| hasher.finish()))]),
            CurrentMember::Batched(member) if is_complete => self.add_to_batch(member),
            CurrentMember::Batched(member) => {
                self.batch.pieces.truncate(member.pieces.start);
                self.results.put([(member.number, None)]);
            }
            CurrentMember::Queued(queue) => MemberQueue::close(&queue, &self.results, is_complete),
            // A member without any data is only complete if it is an empty file.
            CurrentMember::Empty(number, content) => {
                let digests = (is_complete && content.bytes == 0).then(|| content.hash(self.hashes, &[]));
                self.results.put([(number, digests)]);
            }
            CurrentMember::None => {}
        }
    }

    /// Returns the next result if it has arrived. This only blocks if too many results are pending, and it never waits
    /// for the current member.
    pub fn ready(&mut self) -> Option<(T, Option<Digests>)> {
        let mut pending = self.results.lock();
        // The last slot belongs to the current member. Waiting for it would deadlock, because the caller has yet to
        // pass in its content.
        let has_earlier_members = pending.slots.len() > 1;
        while has_earlier_members && pending.is_waiting_for_space() {
            pending = self.results.arrived.wait(pending).unwrap_or_else(PoisonError::into_inner);
        }
        pending.pop()
    }

    /// Waits for the next result, and returns `None` after the last one. A member that is still open is ended as
    /// incomplete.
    ///
    /// # Errors
    /// Fails if a hashing thread panicked.
    pub fn wait(&mut self) -> Result<Option<(T, Option<Digests>)>, HashingPanicked> {
        self.end(false);
        // The last batch is hashed here. Most archives have only one batch, which is not worth waking a worker for.
        if let Some(batch) = self.take_batch() {
            self.results.put(batch.hash(self.hashes));
        }
        let mut pending = self.results.lock();
        while pending.is_next_missing() {
            if pending.is_failed {
                return Err(HashingPanicked);
            }
            pending = self.results.arrived.wait(pending).unwrap_or_else(PoisonError::into_inner);
        }
        Ok(pending.pop())
    }

    fn add_to_batch(&mut self, member: BatchedMember) {
        self.batch.add(member);
        if self.batch.is_full(self.batch_size) {
            self.flush();
        }
    }

    /// Passes the batch to the workers. The current member must not have added pieces to it.
    fn flush(&mut self) {
        let Some(batch) = self.take_batch() else { return };
        let is_kept = self.keeps_large_batches && batch.bytes >= self.batch_size.bytes;
        let workers = match &self.workers {
            Some(workers) if !is_kept => workers,
            _ => return self.results.put(batch.hash(self.hashes)),
        };
        let charged_bytes = batch.bytes.min(self.batch_size.charged_bytes);
        workers.budget().spend(charged_bytes);
        let (results, hashes, budget) = (Arc::clone(&self.results), self.hashes, workers.budget().clone());
        workers.spawn(move || {
            let _guard = FailOnPanic(&*results);
            let digests = batch.hash(hashes);
            budget.refund(charged_bytes);
            results.put(digests);
        });
    }

    /// Removes the current batch unless it is empty.
    fn take_batch(&mut self) -> Option<Batch> {
        if self.batch.is_empty() { None } else { Some(std::mem::take(&mut self.batch)) }
    }
}

/// The pieces of one member, hashed in order by one worker at a time.
struct MemberQueue {
    number: u64,
    workers: WorkerPool,
    state: Mutex<MemberQueueState>,
}

struct MemberQueueState {
    pieces: VecDeque<Bytes>,
    /// The hasher is `None` while a worker has taken it.
    hasher: Option<DigestHasher>,
    /// Whether a worker runs this queue or is about to.
    is_running: bool,
    /// It is `None` while more pieces may come. After the last piece, it is `Some(true)` for a complete member and
    /// `Some(false)` for a truncated one.
    closed: Option<bool>,
}

impl MemberQueue {
    fn new(number: u64, hasher: DigestHasher, workers: WorkerPool) -> Arc<Self> {
        let state = MemberQueueState { pieces: VecDeque::new(), hasher: Some(hasher), is_running: false, closed: None };
        Arc::new(Self { number, workers, state: Mutex::new(state) })
    }

    fn lock(&self) -> MutexGuard<'_, MemberQueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push<T: Send + 'static>(this: &Arc<Self>, results: &Arc<Results<T>>, bytes: Bytes) {
        this.workers.budget().spend(bytes.len());
        Self::change(this, results, |state| state.pieces.push_back(bytes));
    }

    fn close<T: Send + 'static>(this: &Arc<Self>, results: &Arc<Results<T>>, is_complete: bool) {
        Self::change(this, results, |state| state.closed = Some(is_complete));
    }

    /// Changes the state, and starts a worker for the queue unless one is already running.
    fn change<T: Send + 'static>(
        this: &Arc<Self>,
        results: &Arc<Results<T>>,
        change: impl FnOnce(&mut MemberQueueState),
    ) {
        let mut state = this.lock();
        change(&mut state);
        let was_running = std::mem::replace(&mut state.is_running, true);
        // The lock must be released first, because the pool may run the job in this thread.
        drop(state);
        if !was_running {
            let (queue, results) = (Arc::clone(this), Arc::clone(results));
            this.workers.spawn(move || queue.run(&results));
        }
    }

    /// Hashes pieces until the queue is empty. If the member has ended by then, delivers its result.
    fn run<T>(&self, results: &Results<T>) {
        let _guard = FailOnPanic(results);
        let mut hasher = self.lock().hasher.take();
        loop {
            let mut state = self.lock();
            let pieces = std::mem::take(&mut state.pieces);
            if pieces.is_empty() {
                match state.closed {
                    Some(is_complete) => {
                        drop(state);
                        let digests = if is_complete { hasher.map(DigestHasher::finish) } else { None };
                        results.put([(self.number, digests)]);
                    }
                    None => {
                        state.hasher = hasher;
                        state.is_running = false;
                    }
                }
                return;
            }
            drop(state);
            for piece in pieces {
                if let Some(hasher) = &mut hasher {
                    hasher.update(&piece);
                }
                let bytes = piece.len();
                drop(piece);
                self.workers.budget().refund(bytes);
            }
        }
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
                    let content = HashedContent { bytes: length as u64, trailer_bytes: Some(without as u64) };
                    let mut members = MemberHasher::new(HashAlgorithms::NONE, workers.clone());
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
        let mut members = MemberHasher::new(HashAlgorithms::SHA256, WorkerPool::new(2));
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
            let waiting = members.results.lock().bytes;
            assert!(waiting <= MAX_PENDING_BYTES + VALUE_BYTES, "{waiting} bytes wait behind {number} members");
        }
        while let Some((value, _)) = members.wait().unwrap() {
            given.push(value);
        }
        assert_eq!(given, (0..200).collect::<Vec<_>>());
    }

    #[test]
    fn a_panicking_worker_is_an_error_for_the_reader() {
        let workers = WorkerPool::new(2).expect("two threads");
        let mut members = MemberHasher::new(HashAlgorithms::SHA256, Some(workers.clone()));
        members.begin((), 0, Some(HashedContent::new(u64::MAX)));
        let results = Arc::clone(&members.results);
        workers.spawn(move || {
            let _guard = FailOnPanic(&*results);
            panic!("on purpose");
        });
        while !members.results.lock().is_failed {
            std::thread::yield_now();
        }
        // Forget the member without ending it, so that the result for the first slot never arrives.
        members.current = CurrentMember::None;
        assert_eq!(members.wait(), Err(HashingPanicked));
    }
}
