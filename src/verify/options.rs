//! How to read an archive, and how far the reading is.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use veritar_core::Limits;
use veritar_envelope::TrustPolicy;

use crate::digest::{ArchiveDigests, HashAlgorithms};

/// How to read an archive. The default computes SHA-256 digests, uses all processors and the system's clock.
#[derive(Debug, Clone)]
pub struct ReadOptions {
    /// What the archive may demand.
    pub limits: Limits,
    /// What is accepted without authentication, and whose signatures are checked.
    pub trust: TrustPolicy,
    /// Threads to use; with 1 everything happens in the caller's.
    pub threads: usize,
    /// Digests of every member that `verify()` and `member_digests()` compute. `walk()` computes none.
    pub hashes: HashAlgorithms,
    /// Digests of the archive file.
    pub archive_hashes: HashAlgorithms,
    /// Whether `verify()` lists the blobs of a registry, with their SHA-256, to compare its images with its metadata.
    pub blobs: bool,
    /// Whether to search for members after damage.
    pub salvage: bool,
    /// The current time in seconds since 1970. Without it, times of members are not checked.
    pub now: Option<i64>,
    /// The time of the restore in seconds since 1970, for certificates and ages; the default is `now`.
    pub restore_time: Option<i64>,
    /// Progress counters, which another thread can display.
    pub progress: Arc<Progress>,
}

impl Default for ReadOptions {
    fn default() -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).ok();
        Self {
            limits: Limits::default(),
            trust: TrustPolicy::default(),
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            hashes: HashAlgorithms::SHA256,
            archive_hashes: HashAlgorithms::SHA256,
            blobs: false,
            salvage: false,
            now: now.and_then(|now| i64::try_from(now.as_secs()).ok()),
            restore_time: None,
            progress: Arc::default(),
        }
    }
}

impl ReadOptions {
    /// The time that certificates and ages are checked against.
    #[must_use]
    pub fn effective_restore_time(&self) -> Option<i64> {
        self.restore_time.or(self.now)
    }
}

/// The progress of reading one archive. The reader updates it, and any thread may read it.
#[derive(Debug, Default)]
pub struct Progress {
    archive: OnceLock<ArchiveDigests>,
    total_bytes: OnceLock<u64>,
    members: AtomicU64,
    is_walking: AtomicBool,
    is_watched: AtomicBool,
    member: Mutex<Vec<u8>>,
}

impl Progress {
    /// The progress of an archive whose size is known before it is opened.
    #[must_use]
    pub fn of_bytes(total: Option<u64>) -> Self {
        Self { total_bytes: total.map(OnceLock::from).unwrap_or_default(), ..Self::default() }
    }

    /// Bytes of the archive file read so far.
    #[must_use]
    pub fn read_bytes(&self) -> u64 {
        self.archive.get().map_or(0, ArchiveDigests::bytes)
    }

    /// The size of the archive file, if known.
    #[must_use]
    pub fn total_bytes(&self) -> Option<u64> {
        self.total_bytes.get().copied()
    }

    /// Whether members are being read. Before that, a passphrase may still be asked for.
    #[must_use]
    pub fn is_walking(&self) -> bool {
        self.is_walking.load(Ordering::Relaxed)
    }

    /// Members read so far.
    #[must_use]
    pub fn members(&self) -> u64 {
        self.members.load(Ordering::Relaxed)
    }

    /// Path of the current member; empty at the first call, which starts the recording of paths.
    #[must_use]
    pub fn member(&self) -> Vec<u8> {
        self.is_watched.store(true, Ordering::Relaxed);
        self.member.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn open(&self, archive: &ArchiveDigests, total_bytes: Option<u64>) {
        // If one `ReadOptions` is used for several archives, only the first is shown.
        let _ = self.archive.set(archive.clone());
        if let Some(bytes) = total_bytes {
            let _ = self.total_bytes.set(bytes);
        }
    }

    pub(crate) fn start_walking(&self) {
        self.is_walking.store(true, Ordering::Relaxed);
    }

    pub(crate) fn add_member(&self, path: &[u8]) {
        self.members.fetch_add(1, Ordering::Relaxed);
        // Copying every path takes time, and is only needed for a progress bar.
        if self.is_watched.load(Ordering::Relaxed) {
            let mut member = self.member.lock().unwrap_or_else(PoisonError::into_inner);
            member.clear();
            member.extend_from_slice(path);
        }
    }
}
