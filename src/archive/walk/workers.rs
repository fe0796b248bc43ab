//! Runs jobs on rayon in parallel to the walk, with a bound on the memory that queued jobs hold.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::JoinHandle;

use rayon::{ThreadPool, ThreadPoolBuilder};

/// Bytes that queued jobs may hold for each worker: enough for the job it runs and the next one.
const QUEUED_BYTES: usize = 4 << 20;
/// rayon starts all threads at once. One reader cannot keep more than this many busy.
const MAX_THREADS: usize = 32;

/// The workers for one archive. Clones share their threads.
#[derive(Clone)]
pub struct WorkerPool {
    count: usize,
    /// The first job starts the threads, so a small archive needs none.
    threads: Arc<OnceLock<Threads>>,
    budget: MemoryBudget,
}

struct Threads {
    /// It is `None` if the system has refused a thread.
    pool: Option<ThreadPool>,
    handles: Vec<JoinHandle<()>>,
}

impl WorkerPool {
    /// Creates a pool of `threads` workers. Returns `None` for one thread or fewer, in which case the caller does the
    /// work itself.
    #[must_use]
    pub fn new(threads: usize) -> Option<Self> {
        let budget = MemoryBudget::new(threads.saturating_mul(QUEUED_BYTES));
        (threads > 1).then(|| Self { count: threads, threads: Arc::default(), budget })
    }

    /// The bound on the memory of queued jobs.
    #[must_use]
    pub fn budget(&self) -> &MemoryBudget {
        &self.budget
    }

    /// Queues `job`; jobs start in the order they were queued. If a job panics, the pool keeps running, and the caller
    /// must detect the missing result.
    pub fn spawn(&self, job: impl FnOnce() + Send + 'static) {
        let budget = self.budget.clone();
        let run = move || {
            if catch_unwind(AssertUnwindSafe(job)).is_err() {
                // The job has not refunded its memory, so the walk would otherwise wait for that memory forever.
                budget.lift();
            }
        };
        match &self.threads.get_or_init(|| Threads::start(self.count.min(MAX_THREADS))).pool {
            Some(pool) => pool.spawn_fifo(run),
            None => run(),
        }
    }
}

impl Threads {
    fn start(count: usize) -> Self {
        let mut handles = Vec::new();
        let builder = ThreadPoolBuilder::new().num_threads(count).spawn_handler(|worker| {
            let name = format!("hash-{}", worker.index());
            handles.push(std::thread::Builder::new().name(name).spawn(|| worker.run())?);
            Ok(())
        });
        let pool = builder.build().ok();
        Self { pool, handles }
    }
}

/// rayon does not wait for its threads. They are joined here, so that no job keeps decrypted content after the walk.
impl Drop for Threads {
    fn drop(&mut self) {
        // A job may hold the last handle to the pool. The threads then only end after that job.
        let is_on_worker = self.pool.take().is_some_and(|pool| pool.current_thread_index().is_some());
        if !is_on_worker {
            for handle in self.handles.drain(..) {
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
