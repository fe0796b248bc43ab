//! Writes the PAR2 files of a published archive: a volume with the recovery data, and then an index. Each file gets its
//! name only when it is complete.
//!
//! PAR2 is a standard format for recovery data, from which a damaged file can be repaired.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use veritar_io::ObjectLock;
use veritar_verify::{DigestHasher, HashAlgorithms, ParityLayout};

use super::{PublishError, PublishedArchive, TargetDirectory};

impl TargetDirectory {
    /// Reads `archive` again, and writes its PAR2 files. Ends early if `stop` is set.
    ///
    /// # Errors
    /// Fails if the archive cannot be read or has changed, or if a file cannot be written or locked. The archive itself
    /// is never modified.
    pub(crate) fn write_parity(
        &self,
        archive: &PublishedArchive,
        layout: &ParityLayout,
        lock: Option<ObjectLock>,
        threads: usize,
        stop: &AtomicBool,
    ) -> Result<(), PublishError> {
        let files = &self.files;
        let names = [layout.volume_name(), layout.index_name()];
        let [volume_name, index_name] = &names;
        for name in &names {
            if files.exists(name)? {
                return Err(PublishError::Exists { path: files.path_of(name) });
            }
        }

        let content = files.read_at(&layout.archive).map_err(PublishError::io("read", archive.archive.clone()))?;
        // The archive is hashed while it is read, to detect any change since it was written. One digest is enough for
        // that, and BLAKE3 is the faster one.
        let use_blake3 = archive.digests.blake3.is_some();
        let mut index = Vec::new();
        files.write_large(volume_name, &mut |mut volume| {
            let mut hasher = DigestHasher::new(HashAlgorithms { sha256: !use_blake3, blake3: use_blake3 });
            index = veritar_verify::write_parity(&*content, layout, &mut volume, threads, &mut |bytes| {
                hasher.update(bytes);
                if stop.load(Ordering::Relaxed) { Err(io::Error::other("interrupted")) } else { Ok(()) }
            })?;
            // PAR2 files of a damaged archive would preserve the damage.
            let read = hasher.finish();
            let written = archive.digests;
            let is_unchanged = if use_blake3 { read.blake3 == written.blake3 } else { read.sha256 == written.sha256 };
            if !is_unchanged {
                return Err(io::Error::other(
                    "the archive has changed since it was verified; check the disk or the store",
                ));
            }
            Ok(())
        })?;
        files.write_new(index_name, &index)?;

        if let Some(lock) = lock {
            for name in &names {
                files.protect(name, lock).map_err(PublishError::io("lock", files.path_of(name)))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parity_neither_protects_a_changed_archive_nor_replaces_a_file() {
        let top = tempfile::tempdir().unwrap();
        let directory = TargetDirectory::lock(top.path()).unwrap();
        directory.files.write_new("a.tar", b"changed").unwrap();
        let mut hasher = DigestHasher::new(HashAlgorithms::SHA256);
        hasher.update(b"written");
        let archive =
            PublishedArchive { archive: "a.tar".into(), receipt: "".into(), bytes: 7, digests: hasher.finish() };
        let layout =
            ParityLayout { archive: "a.tar".into(), bytes: 7, block_bytes: 4096, blocks: 1, recovery_blocks: 1 };
        let error = || directory.write_parity(&archive, &layout, None, 1, &false.into()).unwrap_err();

        assert!(error().to_string().contains("has changed"));
        assert!(!top.path().join(layout.volume_name()).exists());
        directory.files.write_new(&layout.index_name(), b"other").unwrap();
        assert!(matches!(error(), PublishError::Exists { .. }));
    }
}
