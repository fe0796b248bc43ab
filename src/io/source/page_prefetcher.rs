//! Maps the pages of a file ahead of the reader, and releases the pages behind it, on a background thread.
//!
//! If members are small, the kernel's page handling takes as long as the reading itself. It accounts for half of the
//! time of a listing.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use super::guarded_map::GuardedMap;

/// The distance around the last reported position within which the reader is probably working. These pages are neither
/// prefetched nor released.
const NEAR_BYTES: usize = 1 << 20;

/// How far ahead of the reader pages are prefetched.
const FAR_BYTES: usize = 16 << 20;

/// The number of bytes to prefetch or release at a time. Each release briefly interrupts the reader.
const STEP_BYTES: usize = 4 << 20;

/// A handle to the thread, which ends when the handle is dropped.
pub(super) struct PagePrefetcher(Sender<usize>);

impl PagePrefetcher {
    /// Starts the thread. Returns `None` if that fails, or if too little of the file is left to make it worthwhile.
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
        // Only the most recent position matters.
        let position = positions.try_iter().last().unwrap_or(position);
        prefetched = position.saturating_add(NEAR_BYTES).max(prefetched);
        let window_end = position.saturating_add(FAR_BYTES);
        let end = window_end.min(prefetched.saturating_add(STEP_BYTES)).min(bytes);
        if prefetched < end {
            if !map.prefetch(prefetched..end) {
                return;
            }
            // In a virtual machine, the first access to a mapped page is still slow.
            super::touch_pages(&map.as_ref()[prefetched..end]);
            prefetched = end;
        }
        let passed = position.saturating_sub(NEAR_BYTES);
        if passed.saturating_sub(released) >= STEP_BYTES {
            map.release(released..passed);
            released = passed;
        }
    }
}
