//! Shared chunks of a stream, pools for the buffers behind them, and [`BufferedSource`], which makes a [`Source`] of
//! any stream of chunks. A buffer returns to its pool when its last chunk is dropped.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use veritar_core::to_usize;

use super::Source;

/// A piece of a stream: shared bytes and their offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chunk {
    /// The position of the first byte in the stream.
    pub offset: u64,
    /// The content, which is never empty.
    pub bytes: Bytes,
}

impl Chunk {
    /// Creates a chunk. `bytes` must not be empty.
    #[must_use]
    pub const fn new(offset: u64, bytes: Bytes) -> Self {
        Self { offset, bytes }
    }
}

/// Anything that yields a stream in chunks.
pub trait ChunkStream: Send {
    /// Returns the next chunk, which is never empty. At the end of the stream, every call returns `None`.
    ///
    /// # Errors
    /// The input could not be read.
    fn next(&mut self) -> io::Result<Option<Bytes>>;

    /// Skips up to `count` bytes without reading them, and returns how many were skipped. A stream returns 0 if reading
    /// is cheaper than skipping.
    ///
    /// # Errors
    /// The input could not be read.
    fn skip(&mut self, _count: u64) -> io::Result<u64> {
        Ok(0)
    }

    /// Whether the stream fetches chunks on its own threads before they are needed.
    fn reads_ahead(&self) -> bool {
        false
    }

    /// Fails if the input changed while it was read. Call this after the last byte has been used.
    ///
    /// # Errors
    /// The input changed.
    fn check_unchanged(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A pool of buffers that return to it when they are dropped.
#[derive(Debug, Clone)]
pub struct BufferPool {
    spare: Arc<Mutex<Vec<Vec<u8>>>>,
    buffer_bytes: usize,
}

/// The number of unused buffers that a pool keeps, because allocating a buffer costs more than filling it. This many
/// are in use when all queues between a decoder and the hashing threads are full.
const SPARE_BUFFERS: usize = 128;

impl BufferPool {
    /// Creates a pool whose buffers hold `buffer_bytes` each.
    #[must_use]
    pub fn new(buffer_bytes: usize) -> Self {
        Self { spare: Arc::default(), buffer_bytes }
    }

    /// Returns an empty buffer. Its unfilled part may still contain old data.
    #[must_use]
    pub fn buffer(&self) -> PooledBuffer {
        let spare = self.spare.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let bytes = spare.unwrap_or_else(|| vec![0; self.buffer_bytes]);
        PooledBuffer { bytes, used: 0, pool: Arc::clone(&self.spare) }
    }
}

/// A buffer that is being filled. It returns to its pool when it, or the last chunk made of it, is dropped.
#[derive(Debug)]
pub struct PooledBuffer {
    bytes: Vec<u8>,
    used: usize,
    pool: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl PooledBuffer {
    /// Returns the unfilled part. Call [`Self::advance`] after writing to it.
    pub fn free(&mut self) -> &mut [u8] {
        self.bytes.get_mut(self.used..).unwrap_or_default()
    }

    /// Returns the number of bytes that are filled.
    #[must_use]
    pub fn used(&self) -> usize {
        self.used
    }

    /// Marks `count` more bytes as filled.
    pub fn advance(&mut self, count: usize) {
        self.used = self.used.saturating_add(count).min(self.bytes.len());
    }

    /// Converts the filled part into shared bytes, without a copy.
    #[must_use]
    pub fn freeze(self) -> Bytes {
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for PooledBuffer {
    fn as_ref(&self) -> &[u8] {
        self.bytes.get(..self.used).unwrap_or_default()
    }
}

impl AsMut<[u8]> for PooledBuffer {
    fn as_mut(&mut self) -> &mut [u8] {
        self.bytes.get_mut(..self.used).unwrap_or_default()
    }
}

impl Drop for PooledBuffer {
    fn drop(&mut self) {
        let mut spare = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
        if spare.len() < SPARE_BUFFERS {
            spare.push(std::mem::take(&mut self.bytes));
        }
    }
}

/// A [`Source`] over any [`ChunkStream`].
#[derive(Debug)]
pub struct BufferedSource<F> {
    stream: F,
    /// Bytes read from the stream and not consumed yet.
    buffered: Bytes,
    /// The latest chunk, if `buffered` ends with a copy of its start.
    partly_copied: Option<PartlyCopied>,
    position: u64,
    ended: bool,
}

#[derive(Debug)]
struct PartlyCopied {
    chunk: Bytes,
    copied_bytes: usize,
}

impl<F: ChunkStream> BufferedSource<F> {
    /// Starts at offset 0.
    pub fn new(stream: F) -> Self {
        Self { stream, buffered: Bytes::new(), partly_copied: None, position: 0, ended: false }
    }

    /// Returns the stream, and discards any buffered bytes.
    pub fn into_stream(self) -> F {
        self.stream
    }

    /// Replaces the buffer with the next chunk. Returns false at the end of the stream.
    fn refill(&mut self) -> io::Result<bool> {
        if let Some(PartlyCopied { chunk, copied_bytes }) = self.partly_copied.take() {
            self.buffered = chunk.slice(copied_bytes..);
            return Ok(true);
        }
        if self.ended {
            return Ok(false);
        }
        match self.stream.next()? {
            Some(bytes) => {
                self.buffered = bytes;
                Ok(true)
            }
            None => {
                self.ended = true;
                Ok(false)
            }
        }
    }

    /// Makes `wanted` bytes contiguous, unless the stream ends first.
    ///
    /// Only the bytes around the border of two chunks are copied. zstd, for example, needs each of its blocks in one
    /// piece, and nearly every border is inside a block.
    fn gather(&mut self, wanted: usize) -> io::Result<()> {
        let mut max_bytes = wanted;
        let mut joined = Vec::new();
        if let Some(PartlyCopied { chunk, copied_bytes }) = self.partly_copied.take() {
            let earlier_bytes = self.buffered.len().saturating_sub(copied_bytes);
            joined.extend_from_slice(&self.buffered[..earlier_bytes]);
            self.buffered = chunk.slice(copied_bytes.saturating_sub(self.buffered.len())..);
            if earlier_bytes == 0 && self.buffered.len() >= wanted {
                return Ok(());
            }
            // A reader that advances in small steps must not cause a copy at each.
            max_bytes = wanted.saturating_add(earlier_bytes);
        }

        // A tiny stream, such as a compressed member, may end here. A large allocation takes longer than reading it.
        if joined.is_empty() {
            let first = self.buffered.clone();
            if !self.refill()? {
                return Ok(());
            }
            joined.reserve(max_bytes.min(super::CHUNK_BYTES));
            joined.extend_from_slice(&first);
        } else {
            joined.reserve(max_bytes.min(super::CHUNK_BYTES));
        }
        loop {
            let copied_bytes = self.buffered.len().min(max_bytes - joined.len());
            joined.extend_from_slice(&self.buffered[..copied_bytes]);
            if copied_bytes < self.buffered.len() {
                self.partly_copied = Some(PartlyCopied { chunk: self.buffered.clone(), copied_bytes });
            }
            if joined.len() >= wanted || !self.refill()? {
                break;
            }
        }
        self.buffered = Bytes::from(joined);
        Ok(())
    }
}

impl<F: ChunkStream> Source for BufferedSource<F> {
    fn position(&self) -> u64 {
        self.position
    }

    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        if self.buffered.is_empty() {
            self.refill()?;
        }
        if self.buffered.len() < wanted && !self.ended {
            self.gather(wanted)?;
        }
        Ok(&self.buffered)
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        if self.buffered.is_empty() && !self.refill()? {
            return Ok(None);
        }
        let bytes = self.buffered.split_to(at_most.min(self.buffered.len()));
        let offset = self.position;
        self.position = self.position.saturating_add(bytes.len() as u64);
        Ok(if bytes.is_empty() { None } else { Some(Chunk::new(offset, bytes)) })
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        let mut skipped = 0;
        while skipped < count {
            if self.buffered.is_empty() && self.partly_copied.is_none() {
                let unread = self.stream.skip(count - skipped)?;
                if unread > 0 {
                    self.position = self.position.saturating_add(unread);
                    skipped += unread;
                    continue;
                }
            }
            let left = to_usize(count - skipped);
            match self.take(left)? {
                Some(chunk) => skipped += chunk.bytes.len() as u64,
                None => break,
            }
        }
        Ok(skipped)
    }

    fn reads_ahead(&self) -> bool {
        self.stream.reads_ahead()
    }

    fn check_unchanged(&mut self) -> io::Result<()> {
        self.stream.check_unchanged()
    }
}

/// Yields `bytes` zeros in pieces that share one static buffer, for example for a hole in a sparse file.
pub fn zeros(bytes: u64) -> impl Iterator<Item = Bytes> {
    static ZEROS: [u8; 64 << 10] = [0; 64 << 10];
    let mut left = bytes;
    std::iter::from_fn(move || {
        let piece = usize::try_from(left).unwrap_or(ZEROS.len()).min(ZEROS.len());
        left = left.saturating_sub(piece as u64);
        (piece > 0).then(|| Bytes::from_static(ZEROS.get(..piece).unwrap_or_default()))
    })
}

/// Counts the zeros at the start of `bytes`. Comparing 512 bytes at a time is much faster than comparing single bytes.
pub fn leading_zeros(bytes: &[u8]) -> usize {
    const BLOCK: [u8; 512] = [0; 512];
    let blocks = bytes.chunks_exact(BLOCK.len()).take_while(|block| **block == BLOCK).count();
    let (zeros, rest) = bytes.split_at(blocks * BLOCK.len());
    zeros.len() + rest.iter().position(|byte| *byte != 0).unwrap_or(rest.len())
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::source::SplitSource;

    proptest! {
        #[test]
        fn peeking_across_chunks_shows_the_bytes_of_the_stream(
            sizes in vec(1..60_usize, 1..4),
            steps in vec((1..90_usize, 0..40_usize), 1..60),
        ) {
            let content: Vec<u8> = (0..=250).cycle().take(900).collect();
            let mut source = SplitSource::split(content.clone(), &sizes);
            let mut rest = &content[..];
            for (wanted, skipped) in steps {
                let peeked = source.peek(wanted).unwrap();
                prop_assert!(peeked.len() >= wanted.min(rest.len()) && rest.starts_with(peeked));
                let expected = skipped.min(rest.len());
                prop_assert_eq!(source.skip(skipped as u64).unwrap(), expected as u64);
                rest = &rest[expected..];
            }
        }
    }

    #[test]
    fn the_bytes_after_a_border_are_not_copied() {
        let content = Bytes::from(vec![0; 200]);
        let mut source = SplitSource::split(content.clone(), &[100]);
        source.skip(90).unwrap();
        source.peek(30).unwrap();
        source.skip(20).unwrap();
        assert_eq!(source.peek(30).unwrap().as_ptr(), content[110..].as_ptr());
    }
}
