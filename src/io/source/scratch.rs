//! Content that is written first and read afterwards: in memory, or in a file without a name if there is much of it.

use std::fs::File;
use std::io::{self, Write};

use bytes::Bytes;
use veritar_core::to_u64;

use super::guarded_map::GuardedMap;
use super::{CHUNK_BYTES, Source};

/// More is kept in a file.
const MAX_MEMORY_BYTES: usize = 64 << 20;

/// Takes content, and gives it back as one piece.
#[derive(Default)]
pub struct Scratch {
    memory: Vec<u8>,
    file: Option<File>,
    bytes: u64,
}

impl Scratch {
    /// Bytes written so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// All of the content.
    ///
    /// # Errors
    /// The file could not be written or mapped.
    pub fn into_bytes(mut self) -> io::Result<Bytes> {
        let Some(mut file) = self.file.take() else { return Ok(self.memory.into()) };
        file.write_all(&self.memory).map_err(temporary_file_error)?;
        let length = usize::try_from(self.bytes).map_err(io::Error::other)?;
        let map =
            GuardedMap::new(&file, length).ok_or_else(|| io::Error::other("a temporary file cannot be mapped"))?;
        Ok(Bytes::from_owner(map))
    }
}

impl Write for Scratch {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let bytes = bytes.get(..CHUNK_BYTES).unwrap_or(bytes);
        if self.memory.len().saturating_add(bytes.len()) > MAX_MEMORY_BYTES {
            let file = match &mut self.file {
                Some(file) => file,
                // Its content is gone with the process, whatever happens.
                None => self.file.insert(tempfile::tempfile().map_err(temporary_file_error)?),
            };
            file.write_all(&self.memory).map_err(temporary_file_error)?;
            self.memory.clear();
        }
        self.memory.extend_from_slice(bytes);
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// All bytes of a source, without a copy if they are in memory or mapped.
///
/// # Errors
/// The source could not be read, or there is no space for a copy.
pub fn whole_content(source: &mut dyn Source) -> io::Result<Bytes> {
    let (shared, mut copy) = (source.shared_bytes(), Scratch::default());
    // The source must be read to its end: its bytes may be hashed on the way.
    while let Some(chunk) = source.take(CHUNK_BYTES)? {
        if shared.is_none() {
            copy.write_all(&chunk.bytes)?;
        }
    }
    shared.map_or_else(|| copy.into_bytes(), Ok)
}

fn temporary_file_error(error: io::Error) -> io::Error {
    let problem = format!("failed to write a temporary file: {error}; set TMPDIR to a folder with enough space");
    io::Error::new(error.kind(), problem)
}
