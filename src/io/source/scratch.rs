//! Buffers content that is written first and read afterwards. Small content stays in memory, and large content goes to
//! an anonymous temporary file.

use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;

use bytes::Bytes;
use veritar_core::to_u64;

use super::guarded_map::GuardedMap;
use super::{CHUNK_BYTES, Source};

/// Larger content is moved to a temporary file.
const MAX_MEMORY_BYTES: usize = 64 << 20;

/// Collects written bytes, and returns them as one contiguous buffer.
#[derive(Default)]
pub struct Scratch {
    /// The bytes that follow those in `file`, or all bytes if there is no file.
    memory: Vec<u8>,
    file: Option<File>,
    bytes: u64,
    directory: Option<PathBuf>,
}

impl Scratch {
    /// Creates a buffer whose file lies in `directory` instead of `TMPDIR`.
    pub fn in_directory(directory: PathBuf) -> Self {
        Self { directory: Some(directory), ..Self::default() }
    }

    /// Moves the bytes in memory to the file.
    fn spill(&mut self) -> io::Result<()> {
        let mut write = || match &mut self.file {
            Some(file) => file.write_all(&self.memory),
            None => {
                // The file has no name, so it disappears with the process even after a crash.
                let file = self.directory.as_ref().map_or_else(tempfile::tempfile, tempfile::tempfile_in)?;
                self.file.insert(file).write_all(&self.memory)
            }
        };
        write().map_err(|error| temporary_file_error(&error, self.directory.is_none()))?;
        self.memory.clear();
        Ok(())
    }

    /// Returns the number of bytes written so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns all of the content. A temporary file is mapped into memory.
    ///
    /// # Errors
    /// The file could not be written or mapped.
    pub fn into_bytes(mut self) -> io::Result<Bytes> {
        if self.file.is_some() {
            self.spill()?;
        }
        let Some(file) = self.file else { return Ok(self.memory.into()) };
        let length = usize::try_from(self.bytes).map_err(io::Error::other)?;
        let map =
            GuardedMap::new(&file, length).ok_or_else(|| io::Error::other("a temporary file cannot be mapped"))?;
        Ok(Bytes::from_owner(map))
    }
}

impl Write for Scratch {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // At most one chunk is accepted at a time, so that a large write cannot exceed the memory limit.
        let bytes = bytes.get(..CHUNK_BYTES).unwrap_or(bytes);
        if self.memory.len().saturating_add(bytes.len()) > MAX_MEMORY_BYTES {
            self.spill()?;
        }
        self.memory.extend_from_slice(bytes);
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns all bytes of a source. They are not copied if they are already in memory or mapped.
///
/// # Errors
/// The source could not be read, or there is no space for a copy.
pub fn whole_content(source: &mut dyn Source) -> io::Result<Bytes> {
    let shared = source.shared_bytes();
    let mut copy = Scratch::default();
    // The source is always read to its end, because it may hash its bytes as they are read.
    while let Some(chunk) = source.take(CHUNK_BYTES)? {
        if shared.is_none() {
            copy.write_all(&chunk.bytes)?;
        }
    }
    match shared {
        Some(bytes) => Ok(bytes),
        None => copy.into_bytes(),
    }
}

fn temporary_file_error(error: &io::Error, is_in_default_directory: bool) -> io::Error {
    let advice = if is_in_default_directory { "; set TMPDIR to a directory with enough space" } else { "" };
    let problem = format!("failed to write a temporary file: {error}{advice}");
    io::Error::new(error.kind(), problem)
}
