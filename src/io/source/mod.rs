//! Defines [`Source`] and its implementations for mapped files, pipes, objects in stores, and memory.
//!
//! A [`Source`] lends headers without a copy, and passes payload on as shared [`Chunk`]s. A short read means that the
//! input has ended, and is not an error.

mod background_fold;
mod channel;
mod chunk;
mod consumer_thread;
mod file;
mod guarded_map;
mod memory;
mod object;
mod page_prefetcher;
mod read_ahead;
mod read_at;
mod scratch;
mod stream;
mod warm_pieces;

pub use background_fold::BackgroundFold;
pub use channel::{ChunkSender, chunk_channel};
pub use chunk::{BufferPool, BufferedSource, Chunk, ChunkStream, PooledBuffer, leading_zeros, zeros};
pub use consumer_thread::{ConsumerThread, JoinedThread};
pub(crate) use file::OpenFile;
pub use file::{MappedFile, modified_time, open_file};
pub use guarded_map::prefetch;
pub use memory::{MemorySource, SplitSource};
pub use object::{
    Object, ObjectInfo, ObjectLock, ObjectLockMode, ObjectUrl, STORE_WARNINGS, Upload, is_in_cold_storage,
};
pub use read_ahead::ReadAhead;
pub use read_at::{ReadAt, SizedFile};
pub use scratch::{Scratch, whole_content};
pub use stream::ReaderStream;
pub use warm_pieces::for_each_warm_piece;
pub(crate) use warm_pieces::{WARM_PIECE_BYTES, prefetch_next_piece};

use std::io;

/// The usual size of a chunk: large enough to make passing it on cheap, small enough to stay in the cache.
pub const CHUNK_BYTES: usize = 256 << 10;

/// A stream of bytes that is read once, from start to end.
pub trait Source: Send {
    /// Returns the number of bytes consumed so far, which is the offset of the next byte.
    fn position(&self) -> u64;

    /// Lends at least `wanted` contiguous bytes without consuming them. The slice is shorter only at the end of the
    /// stream.
    ///
    /// # Errors
    /// The input could not be read.
    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]>;

    /// Consumes and returns between one and `at_most` bytes. Returns `None` at the end of the stream.
    ///
    /// # Errors
    /// The input could not be read.
    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>>;

    /// Skips `count` bytes and returns how many were skipped. The result is smaller only at the end of the stream.
    ///
    /// # Errors
    /// The input could not be read.
    fn skip(&mut self, count: u64) -> io::Result<u64>;

    /// Returns the number of bytes left, if it is known in advance.
    fn remaining(&self) -> Option<u64> {
        None
    }

    /// Whether the whole stream is in memory or mapped.
    fn is_in_memory(&self) -> bool {
        self.shared_bytes().is_some()
    }

    /// Whether bytes are available before they are needed, because they are in memory or the source fetches them on its
    /// own threads.
    fn reads_ahead(&self) -> bool {
        self.is_in_memory()
    }

    /// Returns the whole stream from its first byte, if it is in memory or mapped. A second reader can then proceed at
    /// its own pace.
    fn shared_bytes(&self) -> Option<bytes::Bytes> {
        None
    }

    /// Tells the source that the reader touches nearly every page, so that prefetching is worthwhile.
    fn prefetch_pages(&mut self) {}

    /// Fails if the input changed while it was read. Call this after the last byte has been used.
    ///
    /// # Errors
    /// The input changed.
    fn check_unchanged(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<S: Source + ?Sized> Source for Box<S> {
    fn position(&self) -> u64 {
        (**self).position()
    }
    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        (**self).peek(wanted)
    }
    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        (**self).take(at_most)
    }
    fn skip(&mut self, count: u64) -> io::Result<u64> {
        (**self).skip(count)
    }
    fn remaining(&self) -> Option<u64> {
        (**self).remaining()
    }
    fn is_in_memory(&self) -> bool {
        (**self).is_in_memory()
    }
    fn reads_ahead(&self) -> bool {
        (**self).reads_ahead()
    }
    fn shared_bytes(&self) -> Option<bytes::Bytes> {
        (**self).shared_bytes()
    }
    fn prefetch_pages(&mut self) {
        (**self).prefetch_pages();
    }
    fn check_unchanged(&mut self) -> io::Result<()> {
        (**self).check_unchanged()
    }
}

/// Adapts a [`Source`] to [`io::Read`].
pub struct SourceReader(pub Box<dyn Source>);

impl io::Read for SourceReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(chunk) = self.0.take(buffer.len())? else { return Ok(0) };
        let filled = chunk.bytes.len().min(buffer.len());
        buffer[..filled].copy_from_slice(&chunk.bytes[..filled]);
        Ok(filled)
    }
}

/// Reads a byte of every page, so that an unreadable sector of a mapped file is noticed.
pub fn touch_pages(bytes: &[u8]) {
    const PAGE_BYTES: usize = 4096;
    let sum = bytes.iter().step_by(PAGE_BYTES).chain(bytes.last()).fold(0_u8, |sum, byte| sum.wrapping_add(*byte));
    std::hint::black_box(sum);
}
