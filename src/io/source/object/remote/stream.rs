//! Streams an object with several concurrent range requests ahead of the reader. Large parts that the reader skips are
//! not downloaded.
//!
//! Each range is buffered as fast as the network delivers it, so that the server does not close the connection of a
//! slow reader.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinHandle;
use tracing::debug;
use veritar_core::to_usize;

use super::checksum::StoredChecksum;
use super::error::explained;
use super::store::{Object, runtime};
use crate::source::{BufferPool, CHUNK_BYTES, ChunkStream, ReadAt};

/// The size of the first range, which lets small objects be read with one request.
const FIRST_RANGE_BYTES: u64 = 256 << 10;

/// The size of the first range after a jump. Usually, only a header of 512 bytes is needed there.
const MIN_RANGE_BYTES: u64 = 16 << 10;

/// The size of the largest range. The limit bounds the memory for read-ahead. Larger ranges would gain little: one
/// connection to S3 delivers about 100 MB/s, so downloading this much already takes longer than starting a request.
const MAX_RANGE_BYTES: u64 = 8 << 20;

/// How many ranges are requested at a time.
const RANGES_AHEAD: u64 = 4;

/// Shorter distances are read instead of skipped, because starting a new request takes just as long.
const MIN_JUMP_BYTES: u64 = 1 << 20;

/// A response that ends early is resumed, unless this many in a row have made no progress.
const MAX_IDLE_REQUESTS: usize = 10;

/// A response that breaks off without progress is requested again this often. Each may take a minute to time out.
const MAX_IDLE_RETRIES: usize = 2;

/// A response with fewer bytes is no progress, so that a server cannot draw a download out for ever.
const MIN_PROGRESS_BYTES: u64 = 4 << 10;

/// Yields the content of an object in chunks.
pub(super) struct ObjectStream {
    object: Arc<Object>,
    pool: BufferPool,
    /// The number of bytes delivered or skipped so far.
    position: u64,
    /// The preferred size of the next range, before limits are applied. It starts at [`FIRST_RANGE_BYTES`], grows by
    /// every byte that is read, and drops to zero at a jump. Long sequential reads therefore get large ranges.
    preferred_range_bytes: u64,
    /// The offset at which the last requested range ends.
    requested: u64,
    ranges: VecDeque<PendingRange>,
    /// The checksum to compare at the end. It is dropped when a part of the object is skipped.
    checksum: Option<StoredChecksum>,
}

/// A range that a background task is downloading.
struct PendingRange {
    /// The number of bytes that have not been delivered to the reader yet.
    bytes: u64,
    chunks: Receiver<io::Result<Bytes>>,
    task: JoinHandle<()>,
}

impl Drop for PendingRange {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl ObjectStream {
    pub(super) fn new(object: Object, checksum: Option<StoredChecksum>) -> Self {
        let requested = if object.content.is_some() { object.bytes() } else { 0 };
        Self {
            object: Arc::new(object),
            pool: BufferPool::new(CHUNK_BYTES),
            position: 0,
            preferred_range_bytes: FIRST_RANGE_BYTES,
            requested,
            ranges: VecDeque::new(),
            checksum,
        }
    }

    /// Starts requests for further ranges until the read-ahead window is full.
    fn request_ahead(&mut self) -> io::Result<()> {
        let total = self.object.bytes();
        let capped_range_bytes = self.preferred_range_bytes.min(MAX_RANGE_BYTES);
        // A server without range requests can only send the entire object.
        let range_bytes = if self.object.has_ranges { capped_range_bytes.max(MIN_RANGE_BYTES) } else { total };
        // The window has no minimum. It is empty after a jump, so that only one small range is requested there.
        let window_bytes = capped_range_bytes.saturating_mul(RANGES_AHEAD);

        while self.requested < total {
            // One range is always requested, even if it is larger than the window.
            if !self.ranges.is_empty() && self.requested + range_bytes > self.position + window_bytes {
                break;
            }
            let range = self.requested..total.min(self.requested + range_bytes);
            self.requested = range.end;
            self.ranges.push_back(PendingRange::start(&self.object, &self.pool, range)?);
        }
        Ok(())
    }
}

impl ChunkStream for ObjectStream {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        // A small object was fetched together with its metadata, and is delivered as one chunk.
        if let Some(content) = self.object.content.clone()
            && self.position == 0
            && !content.is_empty()
        {
            self.position = content.len() as u64;
            if let Some(checksum) = &mut self.checksum {
                checksum.update(&content);
            }
            return Ok(Some(content));
        }
        loop {
            self.request_ahead()?;
            let Some(range) = self.ranges.front_mut() else { return Ok(None) };
            let Some(bytes) = range.chunks.blocking_recv().transpose()? else {
                if range.bytes > 0 {
                    return Err(io::Error::other("a request ended without a result; please report this"));
                }
                self.ranges.pop_front();
                continue;
            };
            let count = bytes.len() as u64;
            range.bytes = range.bytes.saturating_sub(count);
            self.position += count;
            self.preferred_range_bytes += count;
            if let Some(checksum) = &mut self.checksum {
                checksum.update(&bytes);
            }
            return Ok(Some(bytes));
        }
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        let target = self.position.saturating_add(count).min(self.object.bytes());
        let is_already_requested = target <= self.requested;
        if is_already_requested || target - self.position < MIN_JUMP_BYTES || !self.object.has_ranges {
            return Ok(0);
        }
        let skipped = target - self.position;
        self.ranges.clear();
        self.position = target;
        self.requested = target;
        self.preferred_range_bytes = 0;
        self.checksum = None;
        Ok(skipped)
    }

    fn reads_ahead(&self) -> bool {
        true
    }

    fn check_unchanged(&mut self) -> io::Result<()> {
        self.object.check_unchanged()?;
        let is_fully_read = self.position == self.object.bytes();
        match self.checksum.take() {
            Some(checksum) if is_fully_read => checksum.check(),
            _ => Ok(()),
        }
    }
}

impl ReadAt for Arc<Object> {
    fn size(&self) -> u64 {
        self.bytes()
    }

    fn read_inside(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        if !self.has_ranges {
            return Err(io::Error::other(
                "the server cannot send parts of files; download the archive and its sidecar files",
            ));
        }
        let pool = BufferPool::new(CHUNK_BYTES.min(buffer.len()));
        let end = offset + buffer.len() as u64;

        // All ranges are started first, so that they are downloaded concurrently.
        let mut ranges = Vec::new();
        for start in (offset..end).step_by(to_usize(MAX_RANGE_BYTES)) {
            ranges.push(PendingRange::start(self, &pool, start..end.min(start + MAX_RANGE_BYTES))?);
        }

        // Each write advances `rest` past the bytes that it has filled.
        let mut rest = buffer;
        for mut range in ranges {
            while let Some(bytes) = range.chunks.blocking_recv().transpose()? {
                io::Write::write_all(&mut rest, &bytes)?;
            }
        }
        if rest.is_empty() { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

impl PendingRange {
    fn start(object: &Arc<Object>, pool: &BufferPool, range: Range<u64>) -> io::Result<Self> {
        // The channel holds `MAX_RANGE_BYTES`, so a download normally never waits for the reader. The exception is a
        // server without range requests. The entire object is then one range, which may not fit into the channel.
        let chunks = to_usize(MAX_RANGE_BYTES) / CHUNK_BYTES;
        let (sender, receiver) = channel(chunks);
        let (object, pool, bytes) = (Arc::clone(object), pool.clone(), range.end - range.start);
        let task = runtime()?.spawn(async move {
            if let Err(error) = receive(&object, &pool, range, &sender).await {
                // If the reader has ended, nobody needs the error.
                let _ = sender.send(Err(error)).await;
            }
        });
        Ok(Self { bytes, chunks: receiver, task })
    }
}

/// Downloads a range, and sends it to `chunks` in pieces of equal size. A response that ends early is resumed where it
/// ended.
async fn receive(
    object: &Object,
    pool: &BufferPool,
    mut range: Range<u64>,
    chunks: &Sender<io::Result<Bytes>>,
) -> io::Result<()> {
    let mut buffer = pool.buffer();
    let mut idle_requests = 0;
    while idle_requests < MAX_IDLE_REQUESTS {
        let progress_mark = range.start + MIN_PROGRESS_BYTES;
        let mut response = object.get(range.clone()).await?;
        loop {
            let bytes = match response.try_next().await {
                Ok(Some(bytes)) => bytes,
                Ok(None) => break,
                // The client has used up its retries. A new request gets new ones.
                Err(_) if range.start >= progress_mark && object.has_ranges => break,
                Err(_) if idle_requests < MAX_IDLE_RETRIES && object.has_ranges && !object.is_resumed_by_client() => {
                    break;
                }
                Err(error) => return Err(broken_off(&error, range.start)),
            };
            range.start += bytes.len() as u64;
            if range.start > range.end {
                return Err(io::Error::other(
                    "the server sent more than was requested; download the file and verify the local copy",
                ));
            }
            let mut rest = &bytes[..];
            while !rest.is_empty() {
                let free = buffer.free();
                let (now, later) = rest.split_at(rest.len().min(free.len()));
                free[..now.len()].copy_from_slice(now);
                buffer.advance(now.len());
                rest = later;
                if buffer.free().is_empty() {
                    let full = std::mem::replace(&mut buffer, pool.buffer());
                    if chunks.send(Ok(full.freeze())).await.is_err() {
                        return Ok(());
                    }
                }
            }
        }
        if range.is_empty() {
            if buffer.used() > 0 {
                let _ = chunks.send(Ok(buffer.freeze())).await;
            }
            return Ok(());
        }
        if !object.has_ranges {
            break;
        }
        idle_requests = if range.start >= progress_mark { 0 } else { idle_requests + 1 };
        debug!("a response has ended early at byte {}, so the rest needs another request", range.start);
    }
    let missing = range.end - range.start;
    Err(io::Error::new(
        io::ErrorKind::UnexpectedEof,
        format!("the server sent {missing} bytes fewer than it announced; try again later"),
    ))
}

fn broken_off(error: &object_store::Error, offset: u64) -> io::Error {
    debug!("a download has broken off at byte {offset}");
    let cause = explained(error);
    io::Error::new(cause.kind(), format!("the download broke off at byte {offset}: {cause}"))
}
