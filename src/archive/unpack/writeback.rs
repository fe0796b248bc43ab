//! Lets the disk work while members are still being written, so that the final sync is short.
//!
//! The kernel would otherwise keep several gigabytes in memory before it begins to write them.

use std::os::fd::OwnedFd;
use std::sync::mpsc::{SyncSender, sync_channel};

use rustix::fs::Mode;

use super::paths::OPEN_DIRECTORY;

/// A sync is requested after this many bytes of content.
const INTERVAL_BYTES: usize = 64 << 20;

pub(super) struct Writeback {
    /// Dropping this ends the thread. Nobody waits for it, because its syncs prove nothing.
    requests: SyncSender<()>,
    unsynced_bytes: usize,
}

impl Writeback {
    /// Starts a thread that syncs the file system of `root` on request. Returns `None` if that is not possible.
    pub(super) fn start(root: &OwnedFd) -> Option<Self> {
        // A write error is reported once to each open file. With a file of its own, the thread cannot hide an error
        // from the final sync.
        let directory = rustix::fs::openat(root, c".", OPEN_DIRECTORY, Mode::empty()).ok()?;
        let (requests, received) = sync_channel(1);
        let sync_on_request = move || while received.recv().is_ok() && rustix::fs::syncfs(&directory).is_ok() {};
        std::thread::Builder::new().name("writeback".to_owned()).spawn(sync_on_request).ok()?;
        Some(Self { requests, unsynced_bytes: 0 })
    }

    /// Notes that `bytes` of content are being written. This never blocks.
    pub(super) fn add(&mut self, bytes: usize) {
        self.unsynced_bytes = self.unsynced_bytes.saturating_add(bytes);
        if self.unsynced_bytes >= INTERVAL_BYTES {
            self.unsynced_bytes = 0;
            // If a request is already waiting, it also covers these bytes.
            let _ = self.requests.try_send(());
        }
    }
}
