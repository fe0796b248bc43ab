//! A pool of threads that work in parallel to the walk, with a bound on the memory that queued jobs hold.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

/// Bytes that queued jobs may hold for each worker: enough for the job it runs and the next one.
const QUEUED_BYTES: usize = 4 << 20;

/// A pool of workers that sleep while idle. A pool that spins while idle takes a tenth of the processor from the
/// threads that decrypt and decompress.
#[derive(Clone)]
pub struct WorkerPool {
    threads: Arc<Threads>,
    budget: MemoryBudget,
}

type QueuedJob = Box<dyn FnOnce() + Send>;

/// The threads, joined when the last handle to the pool is dropped.
struct Threads {
    queue: Arc<JobQueue>,
    /// A thread is only started when there are more jobs than idle threads, so a small archive needs none.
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
    jobs: VecDeque<QueuedJob>,
    idle_threads: usize,
    is_closed: bool,
}

impl WorkerPool {
    /// Creates a pool of up to `threads` workers. Returns `None` for one thread or fewer, in which case the caller does
    /// the work itself.
    #[must_use]
    pub fn new(threads: usize) -> Option<Self> {
        if threads <= 1 {
            return None;
        }
        Some(Self {
            threads: Arc::new(Threads { queue: Arc::default(), handles: Mutex::default(), max: threads }),
            budget: MemoryBudget::new(threads.saturating_mul(QUEUED_BYTES)),
        })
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
            // No thread could be started, so the caller does the work.
            // The closure releases the lock before the job runs, because the job may queue another one.
            let next_job = || self.threads.queue.lock().jobs.pop_front();
            while let Some(job) = next_job() {
                run(job, &self.budget);
            }
        }
    }
}

impl Threads {
    /// Starts another thread unless the maximum has been reached. The system may refuse to create threads, so this
    /// returns whether at least one is running.
    fn start(&self, budget: &MemoryBudget) -> bool {
        let mut handles = self.handles.lock().unwrap_or_else(PoisonError::into_inner);
        if handles.len() < self.max {
            let (queue, budget) = (Arc::clone(&self.queue), budget.clone());
            let name = format!("hash-{}", handles.len());
            if let Ok(handle) = std::thread::Builder::new().name(name).spawn(move || queue.run_jobs(&budget)) {
                handles.push(handle);
            }
        }
        !handles.is_empty()
    }
}

fn run(job: QueuedJob, budget: &MemoryBudget) {
    if catch_unwind(AssertUnwindSafe(job)).is_err() {
        // The job has not refunded its memory, so the walk would otherwise wait for that memory forever.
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
            // A job may hold the last handle to the pool. This code then runs on a worker, which cannot join itself.
            if handle.thread().id() != current {
                let _ = handle.join();
            }
        }
    }
}

/// A bound on the bytes in memory, shared by the thread that queues data and the workers that free it.
#[derive(Clone)]
pub struct MemoryBudget(Arc<SharedBudget>);

struct SharedBudget {
    used: Mutex<MemoryUsage>,
    freed: Condvar,
    limit: usize,
}

#[derive(Default)]
struct MemoryUsage {
    bytes: usize,
    /// Whether a thread is waiting in [`MemoryBudget::spend`].
    is_awaited: bool,
    /// Whether the limit no longer applies, because a job has panicked.
    is_lifted: bool,
}

impl MemoryBudget {
    /// A budget of `bytes`.
    #[must_use]
    pub fn new(bytes: usize) -> Self {
        Self(Arc::new(SharedBudget { used: Mutex::default(), freed: Condvar::new(), limit: bytes }))
    }

    /// Takes `bytes` from the budget.
    ///
    /// If they do not fit, the thread sleeps until [`Self::refund`] has brought the usage down to a quarter of the
    /// budget. Waking it after each refund would be too expensive. The thread then continues if the usage plus `bytes`
    /// is at most half of the budget, or if nothing is in use. Otherwise, it sleeps again.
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

    /// Gives `bytes` back to the budget.
    pub fn refund(&self, bytes: usize) {
        let mut used = self.0.lock();
        used.bytes = used.bytes.saturating_sub(bytes);
        // The waiting thread is woken late, so that it can queue many jobs at once.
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

impl MemoryUsage {
    /// Whether `more` bytes would exceed `limit`. If nothing is in use, any size is allowed, so that a large request
    /// cannot wait forever.
    fn exceeds(&self, more: usize, limit: usize) -> bool {
        !self.is_lifted && self.bytes > 0 && self.bytes.saturating_add(more) > limit
    }
}

impl SharedBudget {
    fn lock(&self) -> MutexGuard<'_, MemoryUsage> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
