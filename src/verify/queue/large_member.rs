//! Hashes a large member while it arrives. One worker at a time hashes its pieces in order.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use veritar_archive::WorkerPool;

use crate::digest::{DigestHasher, Digests};

/// The reader's handle to the member. If it is dropped, the member gets no digests.
pub(super) struct LargeMember {
    workers: WorkerPool,
    shared: Arc<Mutex<Shared>>,
    digests: Receiver<Digests>,
}

struct Shared {
    pieces: Vec<Bytes>,
    /// A worker takes this while it has pieces to hash. If it panics, the channel for the digests closes.
    idle: Option<Hashing>,
    has_ended: bool,
}

struct Hashing {
    hasher: DigestHasher,
    digests: SyncSender<Digests>,
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl LargeMember {
    pub(super) fn new(hasher: DigestHasher, workers: WorkerPool) -> Self {
        let (sender, digests) = sync_channel(1);
        let shared = Shared { pieces: Vec::new(), idle: Some(Hashing { hasher, digests: sender }), has_ended: false };
        Self { workers, shared: Arc::new(Mutex::new(shared)), digests }
    }

    pub(super) fn push(&self, bytes: Bytes) {
        self.workers.budget().spend(bytes.len());
        self.change(|shared| shared.pieces.push(bytes));
    }

    /// Ends the complete member, and returns the channel for its digests.
    pub(super) fn finish(self) -> Receiver<Digests> {
        self.change(|shared| shared.has_ended = true);
        self.digests
    }

    /// Changes the state, and starts a worker unless one is already running.
    fn change(&self, change: impl FnOnce(&mut Shared)) {
        let mut shared = lock(&self.shared);
        change(&mut shared);
        let idle = shared.idle.take();
        // The lock must be released first, because the pool may run the job in this thread.
        drop(shared);
        let Some(mut hashing) = idle else { return };

        let (shared, budget) = (Arc::clone(&self.shared), self.workers.budget().clone());
        self.workers.spawn(move || {
            loop {
                let mut state = lock(&shared);
                let pieces = std::mem::take(&mut state.pieces);
                if pieces.is_empty() {
                    if state.has_ended {
                        // The reader may have given up.
                        let _ = hashing.digests.send(hashing.hasher.finish());
                    } else {
                        state.idle = Some(hashing);
                    }
                    return;
                }
                drop(state);
                for piece in pieces {
                    hashing.hasher.update(&piece);
                    let bytes = piece.len();
                    drop(piece);
                    budget.refund(bytes);
                }
            }
        });
    }
}
