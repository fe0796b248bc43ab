//! Decides when each of several archives is read. Small archives are read in parallel with one thread each. Large
//! ones have all threads, but most formats keep only one of them busy, so two are read at a time.

use std::any::Any;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel, sync_channel};
use std::sync::{Arc, Condvar, Mutex, PoisonError, RwLock};
use std::thread::Scope;
use std::time::Duration;

use veritar_io::{ArchivePath, is_on_spinning_disk};
use veritar_verify::Progress;

use super::BatchProgress;

/// Archives up to this size are verified on one thread each.
const SMALL_ARCHIVE_BYTES: u64 = 16 << 20;

/// The number of large archives that are read at a time. Each needs its own memory.
const MAX_LARGE_ARCHIVES: usize = 2;

/// For archives in object stores, the configured number of threads is multiplied by this factor, because the workers
/// spend most of their time waiting for the network.
const REMOTE_WORKERS_PER_THREAD: usize = 4;

/// The number of finished results per thread that may wait for an earlier archive. This bounds the memory use.
const WAITING_RESULTS: usize = 8;

/// The interval at which signals are checked.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(50);

/// Provides the threads that read archives, shows their progress, and may stop them. The threads can borrow for
/// `'work`.
pub trait Supervisor<'work> {
    /// Runs `worker` on a new thread.
    fn spawn(&self, worker: Box<dyn FnOnce() + Send + 'work>);

    /// Shows `progress` until the result is dropped.
    fn show(&self, name: &str, progress: &Arc<BatchProgress>) -> Box<dyn Any>;

    /// Whether the work can be stopped at all.
    fn can_stop(&self) -> bool;

    /// Whether the results that are still missing are no longer wanted.
    fn is_stopped(&self) -> bool;
}

/// A scope waits for all its threads, and shows nothing.
impl<'work> Supervisor<'work> for &'work Scope<'work, '_> {
    fn spawn(&self, worker: Box<dyn FnOnce() + Send + 'work>) {
        Scope::spawn(self, worker);
    }

    fn show(&self, _name: &str, _progress: &Arc<BatchProgress>) -> Box<dyn Any> {
        Box::new(())
    }

    fn can_stop(&self) -> bool {
        false
    }

    fn is_stopped(&self) -> bool {
        false
    }
}

/// Calls `work` for each archive, with the number of threads that it may use.
///
/// The results go to `receive` in the order of the archives, until it returns `Break` or `supervisor` stops the work.
pub fn for_each_archive<'work, T: Send + 'work>(
    archives: Vec<ArchivePath>,
    threads: usize,
    supervisor: &dyn Supervisor<'work>,
    work: impl Fn(&ArchivePath, usize, &Arc<Progress>) -> T + Send + Sync + 'work,
    mut receive: impl FnMut(&ArchivePath, T) -> ControlFlow<()>,
) {
    let count = archives.len();
    let workers = worker_count(&archives, threads);
    let progress = Arc::new(BatchProgress::new(archives.iter().map(ArchivePath::bytes)));
    let _display = supervisor.show(&batch_name(&archives), &progress);

    let archives = Arc::new(archives);
    let scheduler = Scheduler {
        archives: Arc::clone(&archives),
        threads,
        progress,
        processors: RwLock::new(()),
        large_slots: Slots::default(),
    };
    let work_at = move |index: usize| scheduler.run(index, &work);
    let mut receive_at = |index: usize, result: T| receive(&archives[index], result);

    // A single archive needs no worker thread, unless this thread must watch for signals.
    if count == 1 && !supervisor.can_stop() {
        let _ = receive_at(0, work_at(0));
        return;
    }
    for_each_in_order(count, workers, supervisor, work_at, receive_at);
}

/// Returns the name that the progress bar shows.
fn batch_name(archives: &[ArchivePath]) -> String {
    match archives {
        [archive] => archive.name(),
        archives => format!("{} archives", archives.len()),
    }
}

/// Returns how many archives may be read at once, given the configured number of threads.
fn worker_count(archives: &[ArchivePath], threads: usize) -> usize {
    let is_remote = archives.iter().any(|archive| matches!(archive, ArchivePath::Object(..)));
    if is_remote { threads.saturating_mul(REMOTE_WORKERS_PER_THREAD) } else { threads }
}

/// Decides when each archive of a batch is read, and with how many threads.
struct Scheduler {
    archives: Arc<Vec<ArchivePath>>,
    /// The number of threads that a large archive may use.
    threads: usize,
    progress: Arc<BatchProgress>,
    /// This lock stands for the processors. An archive that must be read alone takes it exclusively.
    processors: RwLock<()>,
    large_slots: Slots,
}

/// Counts the large archives that are being read.
#[derive(Default)]
struct Slots {
    used: Mutex<usize>,
    freed: Condvar,
}

/// Frees a slot when it is dropped.
struct Slot<'a>(&'a Slots);

impl Slots {
    fn take(&self) -> Slot<'_> {
        let used = self.used.lock().unwrap_or_else(PoisonError::into_inner);
        *self.freed.wait_while(used, |used| *used >= MAX_LARGE_ARCHIVES).unwrap_or_else(PoisonError::into_inner) += 1;
        Slot(self)
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        *self.0.used.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        self.0.freed.notify_one();
    }
}

impl Scheduler {
    /// Calls `work` for the archive at `index`, as soon as the processors are available.
    fn run<T>(&self, index: usize, work: impl Fn(&ArchivePath, usize, &Arc<Progress>) -> T) -> T {
        let path = &self.archives[index];
        let bytes = path.bytes();
        let archive_progress = self.progress.start(bytes);
        let result = if self.archives.len() > 1 && bytes.is_some_and(|bytes| bytes <= SMALL_ARCHIVE_BYTES) {
            let _shared = self.processors.read();
            work(path, 1, &archive_progress)
        } else if self.archives.len() > 1
            && bytes.is_some()
            && path.file().is_some_and(|file| !is_on_spinning_disk(file))
        {
            let _slot = self.large_slots.take();
            let _shared = self.processors.read();
            work(path, self.threads, &archive_progress)
        } else {
            // A pipe does not take the lock, because reading it can block forever. It would then hold up the
            // archives before it.
            let is_pipe = !path.can_be_read_again() && !path.is_directory();
            let _exclusive = if is_pipe { None } else { Some(self.processors.write()) };
            work(path, self.threads, &archive_progress)
        };
        self.progress.end(&archive_progress);
        result
    }
}

/// Calls `work` for each index below `count` on up to `threads` threads, and passes the results to `receive` in order
/// until it returns `Break`.
///
/// Once the work is stopped, only the finished results are passed on. The threads are not awaited, because reading an
/// archive can take hours.
///
/// # Panics
/// If `work` panics, the panic is resumed on the calling thread in place of passing on that result.
fn for_each_in_order<'work, T: Send + 'work>(
    count: usize,
    threads: usize,
    supervisor: &dyn Supervisor<'work>,
    work: impl Fn(usize) -> T + Send + Sync + 'work,
    mut receive: impl FnMut(usize, T) -> ControlFlow<()>,
) {
    let threads = threads.clamp(1, count.max(1));
    // This channel acts as a semaphore. Each item holds a slot from its start until its result is received, so the
    // workers cannot run far ahead of a slow item.
    let (take_slot, free_slot) = sync_channel(threads * WAITING_RESULTS);
    let (sender, results) = channel();
    let next = Arc::new(AtomicUsize::new(0));
    let work = Arc::new(work);
    for _ in 0..threads {
        let (next, work, sender, take_slot) = (Arc::clone(&next), Arc::clone(&work), sender.clone(), take_slot.clone());
        supervisor.spawn(Box::new(move || {
            while take_slot.send(()).is_ok() {
                let index = next.fetch_add(1, Ordering::Relaxed);
                if index >= count {
                    return;
                }
                // A panic is sent like a result. If an index never arrived, no later slot would be freed, and the
                // other workers would block forever.
                let result = catch_unwind(AssertUnwindSafe(|| work(index)));
                let has_panicked = result.is_err();
                if sender.send((index, result)).is_err() || has_panicked {
                    return;
                }
            }
        }));
    }
    drop((sender, take_slot));

    let mut deliver = |index: usize, result: std::thread::Result<T>| match result {
        Ok(result) => receive(index, result),
        Err(panic) => resume_unwind(panic),
    };
    let (mut out_of_order, mut expected) = (BTreeMap::new(), 0);
    loop {
        match results.recv_timeout(SIGNAL_INTERVAL) {
            Ok((index, result)) => drop(out_of_order.insert(index, result)),
            Err(RecvTimeoutError::Timeout) => {}
            // All threads have ended.
            Err(RecvTimeoutError::Disconnected) => return,
        }
        while let Some(result) = out_of_order.remove(&expected) {
            if deliver(expected, result).is_break() {
                return;
            }
            expected += 1;
            let _ = free_slot.recv();
        }
        if supervisor.is_stopped() {
            out_of_order.extend(results.try_iter());
            let _ = out_of_order.into_iter().try_for_each(|(index, result)| deliver(index, result));
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::time::Instant;

    use super::*;

    /// Stops the work as soon as its function returns true.
    struct StopsIf<F>(F);

    impl<F: Fn() -> bool> Supervisor<'static> for StopsIf<F> {
        fn spawn(&self, worker: Box<dyn FnOnce() + Send>) {
            std::thread::spawn(worker);
        }

        fn show(&self, _name: &str, _progress: &Arc<BatchProgress>) -> Box<dyn Any> {
            Box::new(())
        }

        fn can_stop(&self) -> bool {
            true
        }

        fn is_stopped(&self) -> bool {
            self.0()
        }
    }

    #[test]
    fn results_come_in_the_order_of_the_items() {
        for threads in [1, 2, 7, 300] {
            let mut received = Vec::new();
            let work = |item: usize| {
                // Pseudo-random delays make the items finish out of order.
                std::thread::sleep(Duration::from_micros((item as u64 * 7919) % 500));
                item * 2
            };
            let receive = |item, result| {
                received.push((item, result));
                ControlFlow::Continue(())
            };
            for_each_in_order(200, threads, &StopsIf(|| false), work, receive);
            assert_eq!(received, (0..200).map(|item| (item, item * 2)).collect::<Vec<_>>(), "{threads} threads");
        }
    }

    #[test]
    fn a_panic_reaches_the_caller_after_the_earlier_results() {
        for threads in [1, 2, 7] {
            let mut received = Vec::new();
            let work = |item: usize| assert!(item != 3, "item 3 fails");
            let receive = |item, ()| {
                received.push(item);
                ControlFlow::Continue(())
            };
            // The deadline makes the test fail instead of hang if the workers block.
            let started = Instant::now();
            let is_overdue = || started.elapsed() > Duration::from_secs(30);

            // There are more items than slots.
            let result = catch_unwind(AssertUnwindSafe(|| {
                for_each_in_order(1000, threads, &StopsIf(is_overdue), work, receive)
            }));
            assert!(!is_overdue(), "{threads} threads");
            assert_eq!(result.unwrap_err().downcast_ref::<&str>(), Some(&"item 3 fails"));
            assert_eq!(received, [0, 1, 2], "{threads} threads");
        }
    }

    #[test]
    fn a_slow_archive_holds_up_the_others() {
        let started = Arc::new(AtomicUsize::new(0));
        let (counter, seen) = (Arc::clone(&started), Mutex::new(0));
        let work = move |item: usize| {
            counter.fetch_add(1, Ordering::Relaxed);
            std::thread::sleep(Duration::from_millis(if item == 0 { 200 } else { 0 }));
        };
        let receive = |item, ()| {
            if item == 0 {
                *seen.lock().unwrap() = started.load(Ordering::Relaxed);
            }
            ControlFlow::Continue(())
        };
        for_each_in_order(1000, 2, &StopsIf(|| false), work, receive);
        assert!(*seen.lock().unwrap() <= 2 * WAITING_RESULTS, "{seen:?}");
    }

    #[test]
    fn what_is_known_is_received_when_a_signal_comes() {
        let mut received = Vec::new();
        // The first item does not end during the test.
        let work = |item: usize| std::thread::sleep(Duration::from_secs(if item == 0 { 3600 } else { 0 }));
        let started = Instant::now();
        let receive = |item, ()| {
            received.push(item);
            ControlFlow::Continue(())
        };
        for_each_in_order(5, 2, &StopsIf(|| started.elapsed() > Duration::from_millis(300)), work, receive);
        assert_eq!(received, [1, 2, 3, 4]);
    }
}
