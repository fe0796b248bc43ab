//! Writes dirty pages to the disk on another thread while the archive grows, so that the final fsync is short.
//!
//! Dirty pages are data that the kernel has accepted but still holds only in memory.

use std::fs::File;
use std::io;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;

/// The number of bytes between two fdatasync calls. It is large enough that the calls cost nothing, and small enough
/// that the last one is short.
pub(super) const SYNC_INTERVAL_BYTES: u64 = 32 << 20;

/// The channel to a thread that calls fdatasync for each message, and the handle of that thread.
type SyncThread = (SyncSender<()>, JoinHandle<io::Result<()>>);

#[derive(Debug)]
pub(super) struct Writeback {
    /// The number of bytes that were written since the last request.
    unsynced: u64,
    /// This is `None` if the thread could not be started, or has been joined.
    thread: Option<SyncThread>,
}

impl Writeback {
    pub(super) fn new(file: &File) -> Self {
        Self { unsynced: 0, thread: start(file).ok() }
    }

    /// Notes that `bytes` were written to the file, and requests a sync if enough have accumulated. This does not
    /// block.
    ///
    /// # Errors
    /// Fails if an earlier fdatasync failed. That error is returned only once.
    pub(super) fn written(&mut self, bytes: usize) -> io::Result<()> {
        self.unsynced = self.unsynced.saturating_add(bytes as u64);
        if self.unsynced < SYNC_INTERVAL_BYTES {
            return Ok(());
        }
        self.unsynced = 0;
        match self.thread.as_ref().map(|(requests, _)| requests.try_send(())) {
            // The thread only ends early if an fdatasync has failed. `finish` returns that error.
            Some(Err(TrySendError::Disconnected(()))) => self.finish(),
            // A full queue is fine, because the pending request also covers these bytes.
            _ => Ok(()),
        }
    }

    /// Waits for the pending fdatasync.
    ///
    /// # Errors
    /// Fails if an fdatasync failed.
    pub(super) fn finish(&mut self) -> io::Result<()> {
        let Some((requests, thread)) = self.thread.take() else { return Ok(()) };
        drop(requests);
        thread.join().unwrap_or_else(|_| Err(io::Error::other("writeback thread panicked")))
    }
}

impl Drop for Writeback {
    fn drop(&mut self) {
        // The error does not matter, because an archive that is dropped without `finish` is discarded.
        let _ = self.finish();
    }
}

fn start(file: &File) -> io::Result<SyncThread> {
    let file = file.try_clone()?;
    let (requests, receiver) = sync_channel(1);
    let thread = std::thread::Builder::new().name("writeback".to_owned()).spawn(move || sync(&file, &receiver))?;
    Ok((requests, thread))
}

fn sync(file: &File, requests: &Receiver<()>) -> io::Result<()> {
    while requests.recv().is_ok() {
        file.sync_data()?;
    }
    Ok(())
}
