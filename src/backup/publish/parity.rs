//! Writes the PAR2 files of a published archive. Each gets its name when it is complete, the index last.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use veritar_io::ObjectLock;
use veritar_verify::{DigestHasher, HashAlgorithms, ParityLayout};

use super::{PublishError, PublishedArchive, TargetFolder};

impl TargetFolder {
    /// Reads `archive` again, and writes its PAR2 files. Ends early if `stop` is set.
    ///
    /// # Errors
    /// The archive cannot be read or has changed, or a file cannot be written or locked. The archive is not touched.
    pub(crate) fn write_parity(
        &self,
        archive: &PublishedArchive,
        layout: &ParityLayout,
        lock: Option<ObjectLock>,
        threads: usize,
        stop: &AtomicBool,
    ) -> Result<(), PublishError> {
        let (files, names) = (&*self.files, [layout.volume_name(), layout.index_name()]);
        let [volume_name, index_name] = &names;
        for name in &names {
            if files.exists(name)? {
                return Err(PublishError::Exists { path: files.path_of(name) });
            }
        }
        let content = files.read_at(&layout.archive).map_err(PublishError::io("read", archive.archive.clone()))?;
        // One digest is enough, and BLAKE3 is faster.
        let blake3 = archive.digests.blake3.is_some();
        let mut index = Vec::new();
        files.write_large(volume_name, &mut |mut volume| {
            let mut hasher = DigestHasher::new(HashAlgorithms { sha256: !blake3, blake3 });
            index = veritar_verify::write_parity(&*content, layout, &mut volume, threads, &mut |bytes| {
                hasher.update(bytes);
                if stop.load(Ordering::Relaxed) { Err(io::Error::other("interrupted")) } else { Ok(()) }
            })?;
            // PAR2 files of a damaged archive would preserve the damage.
            let (read, written) = (hasher.finish(), archive.digests);
            if read.blake3.or(read.sha256) != written.blake3.or(written.sha256) {
                return Err(io::Error::other(
                    "the archive has changed since it was verified; check the disk or the store",
                ));
            }
            Ok(())
        })?;
        files.write_new(index_name, &index)?;
        let Some(lock) = lock else { return Ok(()) };
        names
            .iter()
            .try_for_each(|name| files.protect(name, lock).map_err(PublishError::io("lock", files.path_of(name))))
    }
}
