//! A pool of threads for work beside the walk, with a bound on the memory that queued work holds.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

/// Bytes that queued jobs may hold for each worker: enough for the job it runs and the next one.
const QUEUED_BYTES: usize = 4 << 20;

/// A pool of workers that sleep while idle. A pool that spins while idle takes a tenth of the processor from the threads
/// that decrypt and decompress.
#[derive(Clone)]
pub struct WorkerPool {
    threads: Arc<Threads>,
    budget: MemoryBudget,
}

type Job = Box<dyn FnOnce() + Send>;

/// The threads, joined when the last handle to the pool is dropped.
struct Threads {
    queue: Arc<JobQueue>,
    /// Started when there are more jobs than idle threads: a small archive needs none.
    handles: Mutex<Vec<JoinHandle<()>>>,
    max: usize,
}

#[derive(Default)]
struct JobQueue {
    state: Mutex<QueueState>,
    changed: Condvar,
}

#[derive(Default)]
struct QueueState {
    jobs: VecDeque<Job>,
    idle_threads: usize,
    is_closed: bool,
}

impl WorkerPool {
    /// A pool of up to `threads` workers; `None` for one thread or fewer, when the caller does the work itself.
    #[must_use]
    pub fn new(threads: usize) -> Option<Self> {
        let pool = || Threads { queue: Arc::default(), handles: Mutex::default(), max: threads };
        let budget = || MemoryBudget::new(threads.saturating_mul(QUEUED_BYTES));
        (threads > 1).then(|| Self { threads: Arc::new(pool()), budget: budget() })
    }

    /// The bound on the memory of queued jobs.
    #[must_use]
    pub fn budget(&self) -> &MemoryBudget {
        &self.budget
    }

    /// Queues `job`; jobs start in the order they were queued. If a job panics, the pool keeps running, and the caller
    /// must detect the missing result.
    pub fn spawn(&self, job: impl FnOnce() + Send + 'static) {
        let mut queue = self.threads.queue.lock();
        queue.jobs.push_back(Box::new(job));
        let is_thread_missing = queue.jobs.len() > queue.idle_threads;
        drop(queue);
        self.threads.queue.changed.notify_one();
        if is_thread_missing && !self.threads.start(&self.budget) {
            // Without any thread, the caller does the work.
            while let Some(job) = self.threads.queue.lock().jobs.pop_front() {
                run(job, &self.budget);
            }
        }
    }
}

impl Threads {
    /// Starts another thread, if there may be more. False if none is running: the system may allow fewer than asked for.
    fn start(&self, budget: &MemoryBudget) -> bool {
        let mut handles = self.handles.lock().unwrap_or_else(PoisonError::into_inner);
        if handles.len() < self.max {
            let (queue, budget) = (Arc::clone(&self.queue), budget.clone());
            let name = format!("hash-{}", handles.len());
            handles.extend(std::thread::Builder::new().name(name).spawn(move || queue.run_jobs(&budget)));
        }
        !handles.is_empty()
    }
}

fn run(job: Job, budget: &MemoryBudget) {
    if catch_unwind(AssertUnwindSafe(job)).is_err() {
        // The job never returned its memory: without this the walk would wait for it for ever.
        budget.lift();
    }
}

impl JobQueue {
    fn lock(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs jobs until the queue is closed and empty.
    fn run_jobs(&self, budget: &MemoryBudget) {
        let mut state = self.lock();
        loop {
            if let Some(job) = state.jobs.pop_front() {
                drop(state);
                run(job, budget);
                state = self.lock();
            } else if state.is_closed {
                return;
            } else {
                state.idle_threads = state.idle_threads.saturating_add(1);
                state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
                state.idle_threads = state.idle_threads.saturating_sub(1);
            }
        }
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.queue.lock().is_closed = true;
        self.queue.changed.notify_all();
        let current = std::thread::current().id();
        for handle in self.handles.get_mut().unwrap_or_else(PoisonError::into_inner).drain(..) {
            // A job may hold the last handle to the pool: a worker cannot join itself.
            if handle.thread().id() != current {
                let _ = handle.join();
            }
        }
    }
}

/// A bound on bytes in memory, shared by those who queue them and those who free them.
#[derive(Clone)]
pub struct MemoryBudget(Arc<Budget>);

struct Budget {
    used: Mutex<Used>,
    freed: Condvar,
    limit: usize,
}

#[derive(Default)]
struct Used {
    bytes: usize,
    is_awaited: bool,
    is_lifted: bool,
}

impl MemoryBudget {
    /// A budget of `bytes`.
    #[must_use]
    pub fn new(bytes: usize) -> Self {
        Self(Arc::new(Budget { used: Mutex::default(), freed: Condvar::new(), limit: bytes }))
    }

    /// Takes `bytes`. If they do not fit, waits until half of the budget is free or all of it: waking up for each piece
    /// costs more than the piece.
    pub fn spend(&self, bytes: usize) {
        let mut used = self.0.lock();
        if used.exceeds(bytes, self.0.limit) {
            while used.exceeds(bytes, self.0.limit / 2) {
                used.is_awaited = true;
                used = self.0.freed.wait(used).unwrap_or_else(PoisonError::into_inner);
            }
        }
        used.bytes = used.bytes.saturating_add(bytes);
    }

    /// Returns `bytes`.
    pub fn refund(&self, bytes: usize) {
        let mut used = self.0.lock();
        used.bytes = used.bytes.saturating_sub(bytes);
        if used.is_awaited && used.bytes <= self.0.limit / 4 {
            used.is_awaited = false;
            drop(used);
            self.0.freed.notify_all();
        }
    }

    /// Lifts the limit after a job panicked without returning its bytes, so that no caller waits forever.
    fn lift(&self) {
        self.0.lock().is_lifted = true;
        self.0.freed.notify_all();
    }
}

impl Used {
    fn exceeds(&self, more: usize, limit: usize) -> bool {
        !self.is_lifted && self.bytes > 0 && self.bytes.saturating_add(more) > limit
    }
}

impl Budget {
    fn lock(&self) -> MutexGuard<'_, Used> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
