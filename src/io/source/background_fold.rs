//! Computes a value, such as a digest or checksum, from all chunks of a stream. If several threads are allowed, the
//! work runs on a background thread.

use std::io;

use bytes::Bytes;

use super::ConsumerThread;

/// The digest of a whole stream cannot be divided among threads, and is often the slowest stage. This many chunks keep
/// its thread busy while the reader waits for a batch of members.
const QUEUED_CHUNKS: usize = 24;

/// Folds the bytes of a stream into a `T`, in order.
pub struct BackgroundFold<T> {
    step: fn(&mut T, &[u8]),
    worker: Worker<T>,
}

/// The thread on which the state is updated.
enum Worker<T> {
    Caller(T),
    Thread(ConsumerThread<T>),
}

impl<T: Clone + Send + 'static> BackgroundFold<T> {
    /// Starts with `state`, which `step` updates for each chunk. If `threads` is greater than 1, `step` runs on a new
    /// thread called `name`.
    pub fn new(state: T, step: fn(&mut T, &[u8]), name: &str, threads: usize) -> Self {
        let worker = if threads > 1 { start(state.clone(), step, name).ok() } else { None };
        Self { step, worker: worker.unwrap_or(Worker::Caller(state)) }
    }

    /// Adds the next chunk of the stream.
    pub fn push(&mut self, bytes: Bytes) {
        match &mut self.worker {
            Worker::Caller(state) => (self.step)(state, &bytes),
            Worker::Thread(thread) => thread.send(bytes),
        }
    }

    /// Waits until all chunks are processed, and returns the final state.
    ///
    /// # Errors
    /// The thread panicked.
    pub fn finish(self) -> io::Result<T> {
        match self.worker {
            Worker::Caller(state) => Ok(state),
            Worker::Thread(thread) => thread.finish(),
        }
    }
}

fn start<T: Send + 'static>(mut state: T, step: fn(&mut T, &[u8]), name: &str) -> io::Result<Worker<T>> {
    let thread = ConsumerThread::with_queue(QUEUED_CHUNKS, name, move |chunks| {
        for bytes in chunks {
            step(&mut state, &bytes);
        }
        state
    })?;
    Ok(Worker::Thread(thread))
}
