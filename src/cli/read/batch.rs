//! Verifies or searches several archives. Small archives are read in parallel, and large ones one after another with
//! all threads.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel, sync_channel};
use std::sync::{Arc, RwLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use veritar_io::ArchivePath;
use veritar_verify::{Archive, Error, FolderChecksums, Outcome, Progress, VerifyOptions, verify_inside};

use crate::cli::args::RunArgs;
use crate::cli::args::given_records::GivenRecords;
use crate::cli::args::secrets::SharedSecrets;
use crate::cli::terminal::progress::{Bar, BatchProgress};
use crate::cli::terminal::signals::Signals;
use veritar_verify::Exclusions;

/// Archives up to this size are verified on one thread each.
const SMALL_ARCHIVE_BYTES: u64 = 16 << 20;

/// The number of workers per thread for archives in object stores, which spend most of their time waiting for the
/// network.
const REMOTE_WORKERS_PER_THREAD: usize = 4;

/// The number of finished results per thread that may wait for an earlier archive. This bounds the memory use.
const WAITING_RESULTS: usize = 8;

/// The interval at which signals are checked.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(50);

/// Archives to verify with the same options.
pub(crate) struct Batch {
    pub(crate) archives: Vec<ArchivePath>,
    /// The expected digests from the command line, which apply in addition to the sidecar files.
    pub(crate) records: GivenRecords,
    /// The lists of checksums in the directories of the archives.
    pub(crate) checksums: Arc<FolderChecksums>,
    /// The files to leave out when a whole directory is verified as one backup.
    pub(crate) exclusions: Arc<Exclusions>,
    /// The path to a nested archive, as `--inside` names it.
    pub(crate) inside: Vec<Vec<u8>>,
    pub(crate) options: VerifyOptions,
    pub(crate) secrets: SharedSecrets,
}

/// The result of verifying one archive file.
pub(crate) struct Verified {
    pub(crate) outcomes: Result<Vec<Outcome>, Error>,
    /// How long the verification took.
    pub(crate) time: Duration,
}

impl Batch {
    /// Verifies the archives, and passes each result to `receive` in the order of the archives. Stops when `receive`
    /// returns `Break` or a signal arrives.
    pub(crate) fn verify(
        mut self,
        typed: &RunArgs,
        signals: Option<&Signals>,
        receive: impl FnMut(&ArchivePath, Verified) -> ControlFlow<()>,
    ) {
        let (archives, threads) = (std::mem::take(&mut self.archives), self.options.read.threads);
        let verify = move |path: &ArchivePath, threads: usize, progress: &Arc<Progress>| {
            self.verify_one(path, threads, progress)
        };
        for_each_archive(archives, threads, typed, signals, verify, receive);
    }

    /// Verifies one archive.
    pub(crate) fn verify_one(&self, path: &ArchivePath, threads: usize, progress: &Arc<Progress>) -> Verified {
        let started = Instant::now();
        let mut options = self.options.clone();
        options.read.progress = Arc::clone(progress);
        options.read.threads = threads;
        let outcomes = self.read(path, &options);
        Verified { outcomes, time: started.elapsed() }
    }

    fn read(&self, path: &ArchivePath, options: &VerifyOptions) -> Result<Vec<Outcome>, Error> {
        let archive = Archive::of(path)
            .sharing(&self.checksums)
            .excluding(&self.exclusions)
            .compared_with(self.records.for_archive(path));
        verify_inside(archive, &self.inside, options, &mut &self.secrets)
    }
}

/// Calls `work` for each archive, with the number of threads that it may use. Small archives run in parallel with one
/// thread each, and large ones run alone.
///
/// The results go to `receive` in the order of the archives, until it returns `Break` or a signal arrives.
pub(crate) fn for_each_archive<T: Send + 'static>(
    archives: Vec<ArchivePath>,
    threads: usize,
    typed: &RunArgs,
    signals: Option<&Signals>,
    work: impl Fn(&ArchivePath, usize, &Arc<Progress>) -> T + Send + Sync + 'static,
    mut receive: impl FnMut(&ArchivePath, T) -> ControlFlow<()>,
) {
    let name = match &archives[..] {
        [archive] => archive.name(),
        archives => format!("{} archives", archives.len()),
    };
    let is_remote = archives.iter().any(|archive| matches!(archive, ArchivePath::Object(..)));
    let workers = if is_remote { threads.saturating_mul(REMOTE_WORKERS_PER_THREAD) } else { threads };
    let progress = Arc::new(BatchProgress::new(archives.iter().map(ArchivePath::bytes)));
    let _bar = Bar::start(typed.shows_progress(), &name, &progress);
    let count = archives.len();
    let archives = Arc::new(archives);
    let worker_archives = Arc::clone(&archives);

    // This lock stands for the processors. Small archives share it. A large archive uses all threads, so it takes the
    // lock exclusively.
    let processors = RwLock::new(());
    let work_at = move |index: usize| {
        let path = worker_archives.get(index)?;
        let bytes = path.bytes();
        let archive_progress = progress.start(bytes);
        let result = if count > 1 && bytes.is_some_and(|bytes| bytes <= SMALL_ARCHIVE_BYTES) {
            let _shared = processors.read();
            work(path, 1, &archive_progress)
        } else {
            // A pipe does not take the lock, because reading it can block forever. It would then hold up the
            // archives before it.
            let is_pipe = !path.can_be_read_again() && !path.is_directory();
            let _exclusive = if is_pipe { None } else { Some(processors.write()) };
            work(path, threads, &archive_progress)
        };
        progress.end(&archive_progress);
        Some(result)
    };

    let mut receive_at = |index: usize, result: Option<T>| match (archives.get(index), result) {
        (Some(path), Some(result)) => receive(path, result),
        _ => ControlFlow::Continue(()),
    };
    let is_stopped = || signals.is_some_and(|signals| signals.received().is_some());
    // A single archive needs no worker thread, unless this thread must watch for signals.
    if count == 1 && signals.is_none() {
        let _ = receive_at(0, work_at(0));
        return;
    }
    for_each_in_order(count, workers, work_at, receive_at, is_stopped);
}

/// Calls `work` for each index below `count` on up to `threads` threads, and passes the results to `receive` in order
/// until it returns `Break`.
///
/// Once `is_stopped` returns true, only the finished results are passed on. The threads are not joined then, because
/// reading an archive can take hours.
///
/// # Panics
/// Panics if `work` panics.
fn for_each_in_order<T: Send + 'static>(
    count: usize,
    threads: usize,
    work: impl Fn(usize) -> T + Send + Sync + 'static,
    mut receive: impl FnMut(usize, T) -> ControlFlow<()>,
    is_stopped: impl Fn() -> bool,
) {
    let threads = threads.clamp(1, count.max(1));
    // This channel acts as a semaphore. Each item holds a slot from its start until its result is received, so the
    // workers cannot run far ahead of a slow item.
    let (take_slot, free_slot) = sync_channel(threads * WAITING_RESULTS);
    let (sender, results) = channel();
    let next = Arc::new(AtomicUsize::new(0));
    let work = Arc::new(work);
    let workers = (0..threads).map(|_| {
        let (next, work, sender, take_slot) = (Arc::clone(&next), Arc::clone(&work), sender.clone(), take_slot.clone());
        std::thread::spawn(move || {
            while take_slot.send(()).is_ok() {
                let index = next.fetch_add(1, Ordering::Relaxed);
                if index >= count || sender.send((index, work(index))).is_err() {
                    return;
                }
            }
        })
    });
    let workers: Vec<JoinHandle<()>> = workers.collect();
    drop((sender, take_slot));

    let (mut out_of_order, mut expected) = (BTreeMap::new(), 0);
    loop {
        match results.recv_timeout(SIGNAL_INTERVAL) {
            Ok((index, result)) => drop(out_of_order.insert(index, result)),
            Err(RecvTimeoutError::Timeout) => {}
            // All threads have ended, either normally or by a panic.
            Err(RecvTimeoutError::Disconnected) => break,
        }
        while let Some(result) = out_of_order.remove(&expected) {
            if receive(expected, result).is_break() {
                return;
            }
            expected += 1;
            let _ = free_slot.recv();
        }
        if is_stopped() {
            out_of_order.extend(results.try_iter());
            let _ = out_of_order.into_iter().try_for_each(|(index, result)| receive(index, result));
            return;
        }
    }
    for worker in workers {
        if let Err(panic) = worker.join() {
            std::panic::resume_unwind(panic);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn results_come_in_the_order_of_the_items() {
        for threads in [1, 2, 7, 300] {
            let mut received = Vec::new();
            let work = |item: usize| {
                // Later items are done first.
                std::thread::sleep(Duration::from_micros((item as u64 * 7919) % 500));
                item * 2
            };
            let receive = |item, result| {
                received.push((item, result));
                ControlFlow::Continue(())
            };
            for_each_in_order(200, threads, work, receive, || false);
            assert_eq!(received, (0..200).map(|item| (item, item * 2)).collect::<Vec<_>>(), "{threads} threads");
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
        for_each_in_order(1000, 2, work, receive, || false);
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
        for_each_in_order(5, 2, work, receive, || started.elapsed() > Duration::from_millis(300));
        assert_eq!(received, [1, 2, 3, 4]);
    }
}
