//! Runs work on a thread that never outlives its owner.
//!
//! A walk pushes content to its sink, whereas a reader pulls content from its source. A [`ConsumerThread`] connects the
//! two with a bounded queue. An owner that needs another kind of queue combines that with a [`JoinedThread`].

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{Builder, JoinHandle};

use bytes::Bytes;

/// The number of chunks that may wait for a [`ConsumerThread`].
const QUEUED_CHUNKS: usize = 8;

/// A thread that is waited for when it is dropped. Abandoned work therefore cannot go on charging a budget, which would
/// make later results depend on timing.
///
/// Every channel on which the thread may block must be closed first. In a struct, declare this field after those
/// channels, because fields are dropped in their order.
pub struct JoinedThread<T>(Option<JoinHandle<T>>);

impl<T: Send + 'static> JoinedThread<T> {
    /// Runs `work` on a new thread called `name`.
    ///
    /// # Errors
    /// The system refused to start a thread.
    pub fn spawn(name: &str, work: impl FnOnce() -> T + Send + 'static) -> io::Result<Self> {
        let thread = Builder::new().name(name.to_owned()).spawn(work)?;
        Ok(Self(Some(thread)))
    }

    /// Waits for the result of the work.
    ///
    /// # Errors
    /// The thread panicked.
    pub fn join(mut self) -> io::Result<T> {
        let result = self.0.take().and_then(|thread| thread.join().ok());
        result.ok_or_else(|| io::Error::other("a thread panicked; please report this"))
    }
}

impl<T> Drop for JoinedThread<T> {
    fn drop(&mut self) {
        if let Some(thread) = self.0.take() {
            // Nobody wants the result any more, and a panic has already been printed.
            let _ = thread.join();
        }
    }
}

/// A thread that reads the chunks that its owner sends. Dropping it ends the input, and waits for the thread.
pub struct ConsumerThread<T> {
    queue: SyncSender<Bytes>,
    thread: JoinedThread<T>,
}

impl<T: Send + 'static> ConsumerThread<T> {
    /// Runs `consume` on a new thread called `name`. It receives the chunks, and may return before their end.
    ///
    /// # Errors
    /// The system refused to start a thread.
    pub fn spawn(name: &str, consume: impl FnOnce(Receiver<Bytes>) -> T + Send + 'static) -> io::Result<Self> {
        Self::with_queue(QUEUED_CHUNKS, name, consume)
    }

    pub(super) fn with_queue(
        max_chunks: usize,
        name: &str,
        consume: impl FnOnce(Receiver<Bytes>) -> T + Send + 'static,
    ) -> io::Result<Self> {
        let (queue, chunks) = sync_channel(max_chunks);
        let thread = JoinedThread::spawn(name, move || consume(chunks))?;
        Ok(Self { queue, thread })
    }

    /// Passes on a chunk without a copy, and blocks while the queue is full.
    pub fn send(&self, bytes: Bytes) {
        // Sending only fails if the thread has stopped reading. The result of `finish` then says why.
        let _ = self.queue.send(bytes);
    }

    /// Ends the input, and waits for the result.
    ///
    /// # Errors
    /// The thread panicked.
    pub fn finish(self) -> io::Result<T> {
        drop(self.queue);
        self.thread.join()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    /// Sends the bytes 0 to 99 one at a time, which is more than the queue holds.
    fn send_hundred<T: Send + 'static>(thread: &ConsumerThread<T>) {
        for byte in 0..100_u8 {
            thread.send(Bytes::from(vec![byte]));
        }
    }

    #[test]
    fn all_chunks_arrive_in_order() {
        let thread = ConsumerThread::spawn("test", |chunks| chunks.iter().flatten().collect::<Vec<u8>>()).unwrap();
        send_hundred(&thread);
        assert_eq!(thread.finish().unwrap(), (0..100).collect::<Vec<u8>>());
    }

    #[test]
    fn a_thread_that_stops_early_does_not_block_the_sender() {
        let thread = ConsumerThread::spawn("test", |chunks| chunks.recv().unwrap()).unwrap();
        send_hundred(&thread);
        assert_eq!(thread.finish().unwrap().to_vec(), [0_u8]);
    }

    #[test]
    fn a_panic_becomes_an_error() {
        let thread = ConsumerThread::<()>::spawn("test", |_| panic!("this panic is expected")).unwrap();
        send_hundred(&thread);
        assert!(thread.finish().is_err());
    }

    #[test]
    fn dropping_ends_the_input_and_waits_for_the_thread() {
        let count = Arc::new(AtomicUsize::new(0));
        let shared = Arc::clone(&count);
        let consume = move |chunks: Receiver<Bytes>| shared.store(chunks.iter().count(), Ordering::Relaxed);
        let thread = ConsumerThread::spawn("test", consume).unwrap();
        send_hundred(&thread);
        drop(thread);
        assert_eq!(count.load(Ordering::Relaxed), 100);
    }
}
