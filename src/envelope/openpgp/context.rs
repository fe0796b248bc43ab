//! Holds the state that all decoders of a message share: buffers, the number of threads and the first errors.

use bytes::Bytes;
use veritar_core::code::Code;
use veritar_io::{BufferPool, CHUNK_BYTES};

pub(super) struct MessageContext {
    pub(super) buffers: BufferPool,
    pub(super) threads: usize,
    /// First error in the input itself: its armor or its outermost packets.
    pub(super) input_error: Option<StreamError>,
    /// First error in decrypted or decompressed data. Must not be reported if the integrity check fails.
    pub(super) inner_error: Option<StreamError>,
}

/// Why a stream of packets ended early.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StreamError {
    pub(super) code: &'static Code,
    /// Offset in the input.
    pub(super) offset: u64,
    pub(super) message: String,
}

/// How a stream or a packet ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StreamEnd {
    Complete,
    /// It ended early. The reason is in the [`MessageContext`] or in the result of the integrity check.
    Failed,
}

/// The next bytes of a stream, or how it ended.
pub(super) type NextBytes = Result<Bytes, StreamEnd>;

impl MessageContext {
    pub(super) fn new(threads: usize) -> Self {
        Self { buffers: BufferPool::new(CHUNK_BYTES), threads, input_error: None, inner_error: None }
    }
}

impl StreamError {
    pub(super) fn new(code: &'static Code, offset: u64, message: impl Into<String>) -> Self {
        Self { code, offset, message: message.into() }
    }
}
