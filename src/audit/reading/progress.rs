//! Adds up the progress of several archives.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use veritar_verify::Progress;

/// The combined progress of several archives. For finished archives, only the totals are kept.
#[derive(Default)]
pub struct BatchProgress {
    archives: usize,
    /// The total size, or `None` if the size of any archive is unknown.
    total_bytes: Option<u64>,
    state: Mutex<BatchState>,
}

#[derive(Default)]
struct BatchState {
    read_bytes: u64,
    members: u64,
    running: Vec<Arc<Progress>>,
}

impl BatchProgress {
    /// Tracks archives with the given sizes.
    pub(super) fn new(bytes: impl ExactSizeIterator<Item = Option<u64>>) -> Self {
        Self { archives: bytes.len(), total_bytes: bytes.sum(), state: Mutex::default() }
    }

    /// Tracks a single archive.
    pub fn of(archive: &Arc<Progress>) -> Arc<Self> {
        let state = BatchState { running: vec![Arc::clone(archive)], ..BatchState::default() };
        Arc::new(Self { archives: 1, total_bytes: None, state: Mutex::new(state) })
    }

    /// Registers an archive that is about to be read, and returns its own progress counter.
    pub(super) fn start(&self, bytes: Option<u64>) -> Arc<Progress> {
        let progress = Arc::new(Progress::of_bytes(bytes));
        self.state().running.push(Arc::clone(&progress));
        progress
    }

    /// Adds the counters of a finished archive to the totals.
    pub(super) fn end(&self, progress: &Arc<Progress>) {
        let mut state = self.state();
        state.read_bytes += progress.read_bytes();
        state.members += progress.members();
        state.running.retain(|running| !Arc::ptr_eq(running, progress));
    }

    fn state(&self) -> MutexGuard<'_, BatchState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether members are being read. Before that, a passphrase may still be asked for, and the size of a single
    /// archive is unknown.
    pub fn is_walking(&self) -> bool {
        let state = self.state();
        state.members > 0 || state.running.iter().any(|archive| archive.is_walking())
    }

    /// Returns the size of all archives, if it is known.
    pub fn total_bytes(&self) -> Option<u64> {
        if self.archives > 1 { self.total_bytes } else { self.state().running.first()?.total_bytes() }
    }

    /// Returns the numbers of bytes and of members that have been read.
    pub fn bytes_and_members(&self) -> (u64, u64) {
        let state = self.state();
        let bytes: u64 = state.running.iter().map(|archive| archive.read_bytes()).sum();
        let members: u64 = state.running.iter().map(|archive| archive.members()).sum();
        (state.read_bytes + bytes, state.members + members)
    }

    /// Returns the path of the current member, if there is only one archive.
    pub fn member(&self) -> Option<Vec<u8>> {
        self.state().running.first().filter(|_| self.archives == 1).map(|archive| archive.member())
    }
}
