//! Sources over bytes in memory. [`SplitSource`] cuts them into chunks of chosen sizes, for tests and fuzzing.

use std::io;

use bytes::Bytes;
use veritar_core::to_usize;

use super::{BufferedSource, Chunk, ChunkStream, Source};

/// A source over bytes in memory.
#[derive(Debug, Clone)]
pub struct MemorySource {
    bytes: Bytes,
    position: usize,
}

impl MemorySource {
    /// Starts at the first byte.
    pub fn new(bytes: impl Into<Bytes>) -> Self {
        Self { bytes: bytes.into(), position: 0 }
    }
}

impl Source for MemorySource {
    fn position(&self) -> u64 {
        self.position as u64
    }

    fn peek(&mut self, _wanted: usize) -> io::Result<&[u8]> {
        Ok(self.bytes.get(self.position..).unwrap_or_default())
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        let end = self.bytes.len().min(self.position.saturating_add(at_most));
        if end == self.position {
            return Ok(None);
        }
        let chunk = Chunk::new(self.position as u64, self.bytes.slice(self.position..end));
        self.position = end;
        Ok(Some(chunk))
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        let left = self.bytes.len().saturating_sub(self.position);
        let step = to_usize(count).min(left);
        self.position = self.position.saturating_add(step);
        Ok(step as u64)
    }

    fn remaining(&self) -> Option<u64> {
        Some(self.bytes.len().saturating_sub(self.position) as u64)
    }

    fn shared_bytes(&self) -> Option<Bytes> {
        Some(self.bytes.clone())
    }
}

/// Yields bytes in pieces of given sizes.
#[derive(Debug)]
pub struct Pieces {
    rest: Bytes,
    sizes: Box<[usize]>,
    /// The index in `sizes` of the next piece.
    turn: usize,
}

impl ChunkStream for Pieces {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let size = self.sizes.get(self.turn).copied().unwrap_or(1).max(1);
        self.turn = if self.turn.saturating_add(1) >= self.sizes.len() { 0 } else { self.turn.saturating_add(1) };
        Ok(Some(self.rest.split_to(size.min(self.rest.len()))))
    }
}

/// A source that yields its bytes in pieces, cycling through a list of sizes. With an empty list, each piece is one
/// byte.
pub type SplitSource = BufferedSource<Pieces>;

impl SplitSource {
    /// Cuts `bytes` into pieces of `sizes`.
    pub fn split(bytes: impl Into<Bytes>, sizes: &[usize]) -> Self {
        Self::new(Pieces { rest: bytes.into(), sizes: sizes.into(), turn: 0 })
    }
}
