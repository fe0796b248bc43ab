//! Hashes the files of a directory on several threads, while the walk continues.

use std::collections::VecDeque;
use std::io::{self, Read as _};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use veritar_archive::{DiskFile, FileStatus, WorkerPool};
use veritar_core::{to_u64, to_usize};

use crate::digest::{DigestHasher, HashAlgorithms};
use crate::options::Progress;

/// The number of files that may be queued or in work. Each of them is open, and many systems allow 1,024 open files.
const QUEUED_FILES: usize = 64;

pub(super) const BUFFER_BYTES: usize = 256 << 10;

/// The result of hashing one file.
pub(super) enum Hashed {
    Sha256([u8; 32]),
    /// The file has changed since it was listed, so its digest would mean nothing.
    Changed,
    Unreadable(io::Error),
}

/// Sends the result of a job when it is dropped, so that even a job that has panicked gives an answer.
struct Reply<T> {
    result: Option<(T, Hashed)>,
    sender: Sender<(T, Hashed)>,
}

impl<T> Reply<T> {
    fn send(mut self, hashed: Hashed) {
        self.result = self.result.take().map(|(tag, _)| (tag, hashed));
    }
}

impl<T> Drop for Reply<T> {
    fn drop(&mut self) {
        // Without a receiver, the comparison has ended with an error.
        let _ = self.result.take().map(|result| self.sender.send(result));
    }
}

/// Hashes files, and returns each result with the tag of its file. The order of the results is not defined.
pub(super) struct FileHasher<T> {
    /// It is `None` if files are hashed in the caller's thread.
    workers: Option<WorkerPool>,
    sender: Sender<(T, Hashed)>,
    receiver: Receiver<(T, Hashed)>,
    /// The number of results that have not been received.
    pending: usize,
    received: VecDeque<(T, Hashed)>,
    progress: Arc<Progress>,
}

impl<T: Send + 'static> FileHasher<T> {
    pub(super) fn new(threads: usize, progress: &Arc<Progress>) -> Self {
        let (sender, receiver) = channel();
        let (workers, progress) = (WorkerPool::new(threads), Arc::clone(progress));
        Self { workers, sender, receiver, pending: 0, received: VecDeque::new(), progress }
    }

    /// Hashes `file`, which had the status `listed` when its directory was listed. Waits if the queue is full.
    pub(super) fn submit(&mut self, mut file: DiskFile, listed: FileStatus, tag: T) {
        if self.pending == QUEUED_FILES {
            self.wait_until(QUEUED_FILES / 2);
        }
        self.pending += 1;
        let unfinished = Hashed::Unreadable(io::ErrorKind::Interrupted.into());
        let reply = Reply { result: Some((tag, unfinished)), sender: self.sender.clone() };
        let progress = Arc::clone(&self.progress);
        let job = move || reply.send(hash(&mut file, &listed, &progress).unwrap_or_else(Hashed::Unreadable));
        match &self.workers {
            Some(workers) => workers.spawn(job),
            None => job(),
        }
    }

    fn wait_until(&mut self, pending: usize) {
        self.received.extend(self.receiver.iter().take(self.pending - pending));
        self.pending = pending;
    }

    /// Returns a result, if one is available without waiting.
    pub(super) fn ready(&mut self) -> Option<(T, Hashed)> {
        self.received.pop_front().or_else(|| self.receiver.try_recv().ok().inspect(|_| self.pending -= 1))
    }

    /// Returns all remaining results.
    pub(super) fn finish(mut self) -> impl Iterator<Item = (T, Hashed)> + use<T> {
        self.wait_until(0);
        self.received.into_iter()
    }
}

fn hash(file: &mut DiskFile, listed: &FileStatus, progress: &Progress) -> io::Result<Hashed> {
    let mut buffer = vec![0; to_usize(listed.size).clamp(1, BUFFER_BYTES)];
    // A file that keeps growing must not be read for ever.
    let digest = hash_beginning(file, listed.size, &mut buffer, progress);
    if file.status()? != *listed {
        return Ok(Hashed::Changed);
    }
    digest.map(Hashed::Sha256)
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
