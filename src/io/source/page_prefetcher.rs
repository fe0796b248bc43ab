//! A thread that brings in the pages of a mapped file ahead of the reader and releases those behind it.
//!
//! Where members are small, the kernel's work for each page takes as long as reading it: half of the time of a listing.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use super::guarded_map::GuardedMap;

/// Bytes after the reader's last reported position that it has read by now, more or less: their pages are in memory.
const NEAR_BYTES: usize = 1 << 20;

/// How far ahead of the reader pages are brought in.
const FAR_BYTES: usize = 16 << 20;

/// Bytes brought in or released at a time. Releasing interrupts the reader.
const STEP_BYTES: usize = 4 << 20;

/// Handle to the thread, which ends when this is dropped.
pub(super) struct PagePrefetcher(Sender<usize>);

impl PagePrefetcher {
    /// Starts the thread; `None` if that fails or too little is left to make it worthwhile.
    pub(super) fn start(map: &Arc<GuardedMap>, position: usize) -> Option<Self> {
        let bytes = (**map).as_ref().len();
        if bytes.saturating_sub(position) < FAR_BYTES {
            return None;
        }
        let (sender, positions) = channel();
        let map = Arc::clone(map);
        std::thread::Builder::new().name("pages-ahead".to_owned()).spawn(move || run(&map, bytes, &positions)).ok()?;
        Some(Self(sender))
    }

    /// Reports the position of the reader.
    pub(super) fn report(&self, position: usize) {
        // The thread may have ended because it has nothing left to do.
        let _ = self.0.send(position);
    }
}

fn run(map: &GuardedMap, bytes: usize, positions: &Receiver<usize>) {
    let (mut released, mut prefetched) = (0, 0);
    while let Ok(position) = positions.recv() {
        let position = positions.try_iter().last().unwrap_or(position);
        prefetched = position.saturating_add(NEAR_BYTES).max(prefetched);
        let end = position.saturating_add(FAR_BYTES).min(prefetched.saturating_add(STEP_BYTES)).min(bytes);
        if prefetched < end {
            if !map.prefetch(prefetched..end) {
                return;
            }
            prefetched = end;
        }
        let passed = position.saturating_sub(NEAR_BYTES);
        if passed.saturating_sub(released) >= STEP_BYTES {
            map.release(released..passed);
            released = passed;
        }
    }
}
