//! Writes an archive that has no name yet: buffered, counted, hashed, and synced in the background.
//!
//! After the first error nothing more is written, and [`ArchiveWriter::finish`] returns that error, even if the caller
//! ignored it.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;

use veritar_verify::{DigestHasher, Digests, HashAlgorithms};

use super::files::Files;
use super::objects::{SharedUpload, lock};
use super::writeback::Writeback;
use super::{PublishError, PublishedArchive, names};

const BUFFER_BYTES: usize = 256 << 10;

/// The start of the archive that is kept for its receipt: the session keys of a hundred recipients with RSA-4096.
const START_BYTES: usize = 64 << 10;

/// Where the bytes go.
pub(super) enum Output {
    File { file: File, writeback: Writeback },
    Store(SharedUpload),
}

impl Output {
    /// Writes all bytes. An error comes with its operation.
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

/// The output of an archive. It writes nothing after the first error, and returns that again.
struct Checked {
    output: Output,
    path: PathBuf,
    /// The first error, and its operation.
    failure: Option<(&'static str, io::Error)>,
}

impl Checked {
    fn check(&self) -> Result<(), PublishError> {
        match &self.failure {
            None => Ok(()),
            Some((operation, error)) => Err(PublishError::io(operation, self.path.clone())(copy_error(error))),
        }
    }
}

impl Write for Checked {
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

/// Writes an archive that has no name yet. The file of a failed backup may be kept, so it gets the rest of the buffer, too.
pub struct ArchiveWriter {
    out: BufWriter<Checked>,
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
    /// Size of the archive.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The known digests of the archive.
    pub fn digests(&self) -> Digests {
        self.digests
    }

    /// The first bytes of the archive.
    pub(crate) fn start(&self) -> &[u8] {
        &self.start
    }

    pub(super) fn published(&self, folder: &dyn Files, name: &str) -> PublishedArchive {
        let [archive, receipt] = [name, &names::receipt(name)].map(|name| folder.path_of(name));
        PublishedArchive { archive, receipt, bytes: self.bytes, digests: self.digests }
    }

    /// Sets digests that the caller computed from the same bytes.
    pub fn with_digests(self, digests: Digests) -> Self {
        Self { digests, ..self }
    }
}

impl ArchiveWriter {
    pub(super) fn new(output: Output, path: PathBuf, hashes: HashAlgorithms) -> Self {
        let out = BufWriter::with_capacity(BUFFER_BYTES, Checked { output, path, failure: None });
        Self { out, bytes: 0, hasher: DigestHasher::new(hashes), start: Vec::new() }
    }

    /// Bytes written so far, including the buffer.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Writes the rest of the buffer. The final fsync follows in [`Unpublished::publish`](super::Unpublished::publish).
    ///
    /// # Errors
    /// This or an earlier write failed.
    pub fn finish(mut self) -> Result<WrittenArchive, PublishError> {
        // Its error is that of `check`.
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
        self.start.extend(bytes.iter().take(START_BYTES - self.start.len()));
        self.bytes += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// [`io::Error`] is not `Clone`.
fn copy_error(error: &io::Error) -> io::Error {
    error.raw_os_error().map_or_else(|| error.kind().into(), io::Error::from_raw_os_error)
}
