//! Writes the bytes of an unpublished archive. They are buffered, counted, hashed, and synced in the background.
//!
//! After the first error nothing more is written, and [`ArchiveWriter::finish`] returns that error, even if the caller
//! ignored it.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;

use veritar_core::keep_head;
use veritar_verify::{DigestHasher, Digests, HashAlgorithms};

use super::objects::{SharedUpload, lock};
use super::storage::Storage;
use super::writeback::Writeback;
use super::{PublishError, PublishedArchive, names};

const BUFFER_BYTES: usize = 256 << 10;

/// The number of bytes from the start of the archive that are remembered. An encrypted archive begins with a header
/// that holds its key, and the receipt stores a copy of that header for repairs. This size is enough for a hundred
/// recipients with RSA-4096 keys.
const START_BYTES: usize = 64 << 10;

/// The destination of an archive's bytes.
pub(super) enum Output {
    File { file: File, writeback: Writeback },
    Store(SharedUpload),
}

impl Output {
    /// Writes all bytes. An error includes the name of the operation that failed.
    fn write_all(&mut self, bytes: &[u8]) -> Result<(), (&'static str, io::Error)> {
        match self {
            Self::File { file, writeback } => {
                file.write_all(bytes).map_err(|error| ("write", error))?;
                writeback.written(bytes.len()).map_err(|error| ("fdatasync", error))
            }
            Self::Store(upload) => {
                let mut upload = lock(upload);
                let upload = upload.as_mut().ok_or(("write", io::ErrorKind::BrokenPipe.into()))?;
                upload.write_all(bytes).map_err(|error| ("write", error))
            }
        }
    }
}

/// An [`Output`] that stops writing after the first error, and then returns that error from every call.
struct CheckedOutput {
    output: Output,
    path: PathBuf,
    /// The name of the first operation that failed, and its error.
    failure: Option<(&'static str, io::Error)>,
}

impl CheckedOutput {
    fn check(&self) -> Result<(), PublishError> {
        match &self.failure {
            None => Ok(()),
            Some((operation, error)) => Err(PublishError::io(operation, self.path.clone())(copy_error(error))),
        }
    }
}

impl Write for CheckedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.failure.is_none() {
            self.failure = self.output.write_all(bytes).err();
        }
        self.check()?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes an unpublished archive. Dropping it flushes the buffer, because the file of a failed backup may be kept.
pub struct ArchiveWriter {
    out: BufWriter<CheckedOutput>,
    bytes: u64,
    hasher: DigestHasher,
    start: Vec<u8>,
}

/// A completely written archive, for [`Unpublished::publish`](super::Unpublished::publish).
#[derive(Debug, Clone)]
pub struct WrittenArchive {
    bytes: u64,
    digests: Digests,
    start: Vec<u8>,
}

impl WrittenArchive {
    /// Returns the size of the archive.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the digests of the archive that are known.
    pub fn digests(&self) -> Digests {
        self.digests
    }

    /// Returns the first bytes of the archive.
    pub(crate) fn start(&self) -> &[u8] {
        &self.start
    }

    pub(super) fn published(&self, files: &Storage, name: &str) -> PublishedArchive {
        let archive = files.path_of(name);
        let receipt = files.path_of(&names::receipt(name));
        PublishedArchive { archive, receipt, bytes: self.bytes, digests: self.digests }
    }

    /// Sets digests that the caller computed from the same bytes.
    pub fn with_digests(self, digests: Digests) -> Self {
        Self { digests, ..self }
    }
}

impl ArchiveWriter {
    pub(super) fn new(output: Output, path: PathBuf, hashes: HashAlgorithms) -> Self {
        let out = BufWriter::with_capacity(BUFFER_BYTES, CheckedOutput { output, path, failure: None });
        Self { out, bytes: 0, hasher: DigestHasher::new(hashes), start: Vec::new() }
    }

    /// Returns the number of bytes written so far, including those in the buffer.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Writes the rest of the buffer. The final fsync follows in [`Unpublished::publish`](super::Unpublished::publish).
    ///
    /// # Errors
    /// Fails if this or an earlier write failed.
    pub fn finish(mut self) -> Result<WrittenArchive, PublishError> {
        // If the flush fails, `check` returns the error.
        let _ = self.out.flush();
        let out = self.out.get_mut();
        out.check()?;
        if let Output::File { writeback, .. } = &mut out.output {
            writeback.finish().map_err(PublishError::io("fdatasync", out.path.clone()))?;
        }
        Ok(WrittenArchive { bytes: self.bytes, digests: self.hasher.finish(), start: self.start })
    }
}

impl Write for ArchiveWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.get_ref().check()?;
        self.out.write_all(bytes)?;
        self.hasher.update(bytes);
        keep_head(&mut self.start, bytes, START_BYTES);
        self.bytes += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Copies an error, because [`io::Error`] is not `Clone`. An error without an OS error code, such as that of an object
/// store, keeps its kind and its message.
fn copy_error(error: &io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(errno) => io::Error::from_raw_os_error(errno),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copied_error_keeps_its_kind_code_and_message() {
        let from_store = io::Error::new(io::ErrorKind::PermissionDenied, "the access key has expired");
        let from_disk = io::Error::from_raw_os_error(libc::ENOSPC);
        for error in [from_store, from_disk] {
            let copy = copy_error(&error);
            assert_eq!(copy.kind(), error.kind());
            assert_eq!(copy.raw_os_error(), error.raw_os_error());
            assert_eq!(copy.to_string(), error.to_string());
        }
    }
}
