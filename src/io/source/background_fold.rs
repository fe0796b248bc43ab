//! Folds all chunks of a stream into one value, on a thread of its own where there are several: digests and checksums.

use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;

/// Chunks that may be queued for the thread.
const QUEUE_CHUNKS: usize = 8;

/// Folds the bytes of a stream into a `T`, in order.
pub struct BackgroundFold<T> {
    step: fn(&mut T, &[u8]),
    worker: Worker<T>,
}

enum Worker<T> {
    Caller(T),
    Thread(SyncSender<Bytes>, JoinHandle<T>),
}

impl<T: Clone + Send + 'static> BackgroundFold<T> {
    /// Starts with `state`, to which `step` adds bytes. With more than one thread, that happens on a new one called `name`.
    pub fn new(state: T, step: fn(&mut T, &[u8]), name: &str, threads: usize) -> Self {
        let worker = if threads > 1 { start(state.clone(), step, name).ok() } else { None };
        Self { step, worker: worker.unwrap_or(Worker::Caller(state)) }
    }

    /// Adds bytes.
    pub fn push(&mut self, bytes: Bytes) {
        match &mut self.worker {
            Worker::Caller(state) => (self.step)(state, &bytes),
            // If the thread panicked, `finish` reports it.
            Worker::Thread(sender, _) => drop(sender.send(bytes)),
        }
    }

    /// The final value.
    ///
    /// # Errors
    /// The thread panicked.
    pub fn finish(self) -> io::Result<T> {
        match self.worker {
            Worker::Caller(state) => Ok(state),
            Worker::Thread(sender, thread) => {
                drop(sender);
                thread.join().map_err(|_| io::Error::other("a hashing thread panicked; please report this"))
            }
        }
    }
}

fn start<T: Send + 'static>(mut state: T, step: fn(&mut T, &[u8]), name: &str) -> io::Result<Worker<T>> {
    let (sender, receiver) = sync_channel::<Bytes>(QUEUE_CHUNKS);
    let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        while let Ok(bytes) = receiver.recv() {
            step(&mut state, &bytes);
        }
        state
    })?;
    Ok(Worker::Thread(sender, thread))
}
