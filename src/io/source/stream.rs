//! Reads pipes, standard input and devices, which can be read only once and have no known length.

use std::io::{self, Read};

use bytes::Bytes;

use super::{BufferPool, CHUNK_BYTES, ChunkStream};

/// Reads any reader in large chunks.
#[derive(Debug)]
pub struct ReaderStream<R> {
    reader: R,
    pool: BufferPool,
    ended: bool,
}

impl<R: Read + Send> ReaderStream<R> {
    /// Reads in pieces of up to [`CHUNK_BYTES`].
    pub fn new(reader: R) -> Self {
        Self { reader, pool: BufferPool::new(CHUNK_BYTES), ended: false }
    }
}

/// A chunk is filled at least this far: pipes return 4 to 64 KiB at a time, and each chunk has a fixed cost.
const MIN_CHUNK_BYTES: usize = CHUNK_BYTES / 2;

impl<R: Read + Send> ChunkStream for ReaderStream<R> {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        let mut buffer = self.pool.buffer();
        while !self.ended && buffer.used() < MIN_CHUNK_BYTES {
            match self.reader.read(buffer.free()) {
                Ok(0) => self.ended = true,
                Ok(count) => buffer.advance(count),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok((buffer.used() > 0).then(|| buffer.freeze()))
    }
}
