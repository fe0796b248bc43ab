//! Computes the size and digests of the archive file, and checks its detached signatures, while the file is read.
//!
//! Every byte is hashed once and in order, even if the reader skips it. A memory-mapped file is hashed by a separate
//! thread that does not wait for the reader.
//!
//! The reader *closes* a source by calling [`Source::check_unchanged`] after the last byte. That call also completes
//! the digests.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use bytes::Bytes;
use veritar_core::ChecksumAlgorithm;
use veritar_envelope::{DetachedSignatures, SignatureResult};
use veritar_io::{BackgroundFold, CHUNK_BYTES, ChecksumAlgorithms, ChecksumHasher, Chunk, Source};

use super::legacy::named_digests;
use super::{DigestHasher, Digests, HashAlgorithms, LegacyAlgorithms, LegacyDigests};

/// A shared handle to the size and digests of an archive file. The digests become available once the source has been
/// read to its end and closed.
#[derive(Debug, Clone, Default)]
pub struct ArchiveDigests {
    results: Arc<OnceLock<Results>>,
    position: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct Results {
    digests: Digests,
    legacy: LegacyDigests,
    checksums: Vec<(ChecksumAlgorithm, Vec<u8>)>,
    signatures: Vec<Vec<SignatureResult>>,
}

/// Computes digests of the archive file and verifies its detached signatures.
#[derive(Clone)]
pub struct ArchiveHasher {
    /// Whether there is any digest to compute or signature to verify.
    is_needed: bool,
    digests: DigestHasher,
    /// Computes MD5 and SHA-1 for a listing.
    legacy: ChecksumHasher,
    /// Computes the further checksums that sidecar files record.
    checksums: ChecksumHasher,
    signatures: Vec<DetachedSignatures>,
}

impl ArchiveHasher {
    /// Creates a hasher for these digests and signatures.
    #[must_use]
    pub fn new(hashes: HashAlgorithms, signatures: Vec<DetachedSignatures>) -> Self {
        let is_needed = hashes.any() || !signatures.is_empty();
        Self {
            is_needed,
            digests: DigestHasher::new(hashes),
            legacy: ChecksumHasher::default(),
            checksums: ChecksumHasher::default(),
            signatures,
        }
    }

    /// Makes the hasher also compute MD5 or SHA-1.
    #[must_use]
    pub fn with_legacy(self, hashes: LegacyAlgorithms) -> Self {
        Self { is_needed: self.is_needed || hashes.any(), legacy: hashes.hasher(), ..self }
    }

    pub(crate) fn with_checksums(self, algorithms: ChecksumAlgorithms) -> Self {
        Self { is_needed: self.is_needed || !algorithms.is_empty(), checksums: ChecksumHasher::new(algorithms), ..self }
    }

    fn update(&mut self, bytes: &[u8]) {
        self.digests.update(bytes);
        self.legacy.update(bytes);
        self.checksums.update(bytes);
        for signatures in &mut self.signatures {
            signatures.update(bytes);
        }
    }

    fn finish(self) -> Results {
        let signatures = self.signatures.into_iter().map(DetachedSignatures::verify).collect();
        Results {
            digests: self.digests.finish(),
            legacy: named_digests(self.legacy),
            checksums: self.checksums.finish(),
            signatures,
        }
    }
}

impl ArchiveDigests {
    /// Returns the digests, or `None` until the source is closed.
    #[must_use]
    pub fn digests(&self) -> Option<Digests> {
        self.results.get().map(|results| results.digests)
    }

    /// Returns the MD5 and SHA-1 digests. The list is empty until the source is closed.
    #[must_use]
    pub fn legacy_digests(&self) -> &[(&'static str, String)] {
        self.results.get().map_or(&[], |results| &results.legacy)
    }

    /// Returns the further checksums. The list is empty until the source is closed.
    pub(crate) fn checksums(&self) -> &[(ChecksumAlgorithm, Vec<u8>)] {
        self.results.get().map_or(&[], |results| &results.checksums)
    }

    /// Returns the results for each signature file. The list is empty until the source is closed.
    #[must_use]
    pub fn signatures(&self) -> &[Vec<SignatureResult>] {
        self.results.get().map_or(&[], |results| &results.signatures)
    }

    /// Returns the number of bytes that have been read.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.position.load(Ordering::Relaxed)
    }
}

/// Wraps `source` so that its bytes are counted and hashed as they are read.
#[must_use]
pub fn hash_source(
    source: Box<dyn Source>,
    hasher: ArchiveHasher,
    threads: usize,
) -> (Box<dyn Source>, ArchiveDigests) {
    let archive = ArchiveDigests::default();
    (hash_source_into(source, hasher, threads, archive.clone()), archive)
}

/// Like [`hash_source`], but delivers the result to an existing handle.
#[must_use]
pub(crate) fn hash_source_into(
    source: Box<dyn Source>,
    hasher: ArchiveHasher,
    threads: usize,
    archive: ArchiveDigests,
) -> Box<dyn Source> {
    let hashing = Hashing::start(&*source, hasher, threads);
    Box::new(HashedSource { source, hashing: Some(hashing), archive, threads })
}

const THREAD_NAME: &str = "archive-hash";

/// The way in which a source is hashed.
enum Hashing {
    None,
    /// A thread hashes the mapped file.
    Thread(FileHasher),
    /// The mapped file is hashed in this thread, when the source is closed.
    AtEnd(Bytes, ArchiveHasher),
    /// Chunks are hashed as the reader takes them.
    Streaming(BackgroundFold<ArchiveHasher>),
}

impl Hashing {
    fn start(source: &dyn Source, hasher: ArchiveHasher, threads: usize) -> Self {
        if !hasher.is_needed {
            return Self::None;
        }
        // A mapped file normally releases its pages after they are read. Calling `shared_bytes` turns that off, so the
        // call is made only now that hashing is known to be needed.
        match source.shared_bytes() {
            Some(bytes) if threads > 1 => match FileHasher::start(bytes.clone(), hasher.clone()) {
                Ok(thread) => Self::Thread(thread),
                Err(_) => Self::AtEnd(bytes, hasher),
            },
            Some(bytes) => Self::AtEnd(bytes, hasher),
            None => Self::Streaming(BackgroundFold::new(hasher, ArchiveHasher::update, THREAD_NAME, threads)),
        }
    }

    /// Waits until all bytes are hashed, and returns the results.
    fn finish(self) -> io::Result<Results> {
        let hasher = match self {
            Self::None => return Ok(Results::default()),
            Self::Thread(thread) => thread.finish()?,
            Self::AtEnd(bytes, mut hasher) => {
                hasher.update(&bytes);
                hasher
            }
            Self::Streaming(fold) => fold.finish()?,
        };
        Ok(hasher.finish())
    }
}

/// Hashes a memory-mapped file on a separate thread. Dropping the value cancels the thread.
struct FileHasher {
    thread: Option<JoinHandle<ArchiveHasher>>,
    is_cancelled: Arc<AtomicBool>,
}

impl FileHasher {
    fn start(bytes: Bytes, mut hasher: ArchiveHasher) -> io::Result<Self> {
        let is_cancelled = Arc::<AtomicBool>::default();
        let cancelled = Arc::clone(&is_cancelled);
        let thread = std::thread::Builder::new().name(THREAD_NAME.to_owned()).spawn(move || {
            for piece in bytes.chunks(CHUNK_BYTES) {
                if cancelled.load(Ordering::Relaxed) {
                    break;
                }
                hasher.update(piece);
            }
            hasher
        })?;
        Ok(Self { thread: Some(thread), is_cancelled })
    }

    fn finish(mut self) -> io::Result<ArchiveHasher> {
        let hasher = self.thread.take().and_then(|thread| thread.join().ok());
        hasher.ok_or_else(|| io::Error::other("the thread that hashes the archive panicked; please report this"))
    }
}

impl Drop for FileHasher {
    fn drop(&mut self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }
}

struct HashedSource {
    source: Box<dyn Source>,
    /// It is `None` after the source has been closed.
    hashing: Option<Hashing>,
    archive: ArchiveDigests,
    threads: usize,
}

impl Source for HashedSource {
    fn position(&self) -> u64 {
        self.source.position()
    }

    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        self.source.peek(wanted)
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        let chunk = self.source.take(at_most)?;
        if let Some(chunk) = &chunk {
            if let Some(Hashing::Streaming(hasher)) = &mut self.hashing {
                hasher.push(chunk.bytes.clone());
            }
            self.archive.position.store(self.source.position(), Ordering::Relaxed);
        }
        Ok(chunk)
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        if !matches!(self.hashing, Some(Hashing::Streaming(_))) {
            let skipped = self.source.skip(count)?;
            self.archive.position.store(self.source.position(), Ordering::Relaxed);
            return Ok(skipped);
        }

        // A streaming hasher sees only the chunks that are taken, so the bytes are taken instead of skipped.
        let mut skipped = 0;
        while skipped < count {
            let at_most = usize::try_from(count - skipped).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
            match self.take(at_most)? {
                Some(chunk) => skipped += chunk.bytes.len() as u64,
                None => break,
            }
        }
        Ok(skipped)
    }

    fn is_in_memory(&self) -> bool {
        self.source.is_in_memory()
    }

    fn shared_bytes(&self) -> Option<Bytes> {
        self.source.shared_bytes()
    }

    fn reads_ahead(&self) -> bool {
        self.source.reads_ahead()
    }

    fn prefetch_pages(&mut self) {
        // Prefetching is unnecessary if the file is hashed, because hashing reads all pages anyway.
        if self.threads > 1 && matches!(self.hashing, Some(Hashing::None)) {
            self.source.prefetch_pages();
        }
    }

    /// Closes the source: completes the digests, and then checks that the file did not change while it was read.
    fn check_unchanged(&mut self) -> io::Result<()> {
        if let Some(hashing) = self.hashing.take() {
            let results = hashing.finish()?;
            // This cannot fail, because `hashing` was taken above and so this code runs only once.
            let _ = self.archive.results.set(results);
        }
        // This check comes last, because the hashing above may still have read the source.
        self.source.check_unchanged()
    }
}
