//! Hashes the files of a directory on several threads, while the walk continues.

use std::io::{self, Read as _};
use std::sync::mpsc::{Receiver, SendError, Sender, SyncSender, channel, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{Builder, Scope};

use veritar_archive::{DiskFile, FileStatus};
use veritar_core::to_u64;

use crate::digest::{DigestHasher, HashAlgorithms};
use crate::options::Progress;

/// More threads than this would only wait for the disk.
const MAX_THREADS: usize = 32;

/// The number of files that may wait for a thread. Each of them is open, and many systems allow 1,024 open files.
const QUEUED_FILES: usize = 64;

pub(super) const BUFFER_BYTES: usize = 256 << 10;

/// The result of hashing one file.
pub(super) enum Hashed {
    Sha256([u8; 32]),
    /// The file has changed since it was listed, so its digest would mean nothing.
    Changed,
    Unreadable(io::Error),
}

struct Job<T> {
    file: DiskFile,
    listed: FileStatus,
    tag: T,
}

/// Hashes files, and returns each result with the tag of its file. The order of the results is not defined.
pub(super) struct FileHasher<'a, T> {
    /// The queue of the threads. It is `None` if files are hashed in the caller's thread.
    jobs: Option<SyncSender<Job<T>>>,
    finished: Sender<(T, Hashed)>,
    results: Receiver<(T, Hashed)>,
    buffer: Vec<u8>,
    progress: &'a Progress,
}

impl<'a, T: Send + 'a> FileHasher<'a, T> {
    pub(super) fn new(scope: &'a Scope<'a, '_>, threads: usize, progress: &'a Progress) -> Self {
        let (finished, results) = channel();
        let mut hasher = Self { jobs: None, finished, results, buffer: vec![0; BUFFER_BYTES], progress };
        if threads <= 1 {
            return hasher;
        }

        let (jobs, queue) = sync_channel(QUEUED_FILES);
        let queue = Arc::new(Mutex::new(queue));
        for _ in 0..threads.min(MAX_THREADS) {
            let (queue, finished) = (Arc::clone(&queue), hasher.finished.clone());
            // If no thread can be started, the queue has no receiver, and `submit` does the work itself.
            let _ =
                Builder::new().name("hash".to_owned()).spawn_scoped(scope, move || work(&queue, &finished, progress));
        }
        hasher.jobs = Some(jobs);
        hasher
    }

    /// Hashes `file`, which had the status `listed` when its directory was listed. Waits if the queue is full.
    pub(super) fn submit(&mut self, file: DiskFile, listed: FileStatus, tag: T) {
        let job = Job { file, listed, tag };
        let queued = match &self.jobs {
            Some(jobs) => jobs.send(job),
            None => Err(SendError(job)),
        };
        if let Err(SendError(job)) = queued {
            // Sending cannot fail, because `self` owns the receiver.
            let _ = self.finished.send(job.run(&mut self.buffer, self.progress));
        }
    }

    /// Returns a result, if one is available without waiting.
    pub(super) fn ready(&self) -> Option<(T, Hashed)> {
        self.results.try_recv().ok()
    }

    /// Returns all remaining results, each as soon as it is available.
    pub(super) fn finish(self) -> impl Iterator<Item = (T, Hashed)> + use<T> {
        self.results.into_iter()
    }
}

fn work<T>(queue: &Mutex<Receiver<Job<T>>>, finished: &Sender<(T, Hashed)>, progress: &Progress) {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let next = queue.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(job) = next else { return };
        if finished.send(job.run(&mut buffer, progress)).is_err() {
            return;
        }
    }
}

impl<T> Job<T> {
    fn run(mut self, buffer: &mut [u8], progress: &Progress) -> (T, Hashed) {
        let hashed = self.hash(buffer, progress).unwrap_or_else(Hashed::Unreadable);
        (self.tag, hashed)
    }

    fn hash(&mut self, buffer: &mut [u8], progress: &Progress) -> io::Result<Hashed> {
        // A file that keeps growing must not be read for ever.
        let digest = hash_beginning(&mut self.file, self.listed.size, buffer, progress);
        if self.file.status()? != self.listed {
            return Ok(Hashed::Changed);
        }
        digest.map(Hashed::Sha256)
    }
}

/// Returns the SHA-256 of the first `bytes` of `file`.
pub(super) fn hash_beginning(
    file: &mut DiskFile,
    bytes: u64,
    buffer: &mut [u8],
    progress: &Progress,
) -> io::Result<[u8; 32]> {
    let mut hasher = DigestHasher::new(HashAlgorithms::SHA256);
    let mut content = file.by_ref().take(bytes);
    loop {
        match content.read(buffer) {
            Ok(0) => return Ok(hasher.finish().sha256.unwrap_or_default()),
            Ok(read) => {
                hasher.update(&buffer[..read]);
                progress.add_file_bytes(to_u64(read));
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}
