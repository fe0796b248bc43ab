//! Inflates the next members on worker threads, for an archive that is in memory or mapped.
//!
//! The workers only supply content that the walk would have produced itself. They report nothing and apply no limits,
//! so the result does not depend on them.

use std::collections::VecDeque;
use std::hint::black_box;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use bytes::Bytes;
use veritar_core::{to_u64, to_usize};
use veritar_envelope::{InflatedZipMember, ZipInflater, ZipMethod};
use veritar_io::JoinedThread;

use crate::walk::workers::WorkerPool;
use crate::zip::{CentralEntry, Directory, EntryPlace, Record};

/// A larger member is inflated by the walk, which needs no memory for its content.
const MAX_MEMBER_BYTES: u64 = 16 << 20;

/// Small members are combined into jobs of this size, because starting a job costs as much as inflating one of them.
const BATCH_BYTES: u64 = 512 << 10;

/// Each member counts as this many more bytes, for the memory and the time that even an empty one needs.
const MEMBER_OVERHEAD_BYTES: u64 = 512;

/// No job is started while the unread jobs have this much input and content.
const MAX_QUEUED_BYTES: u64 = 32 << 20;

/// After a skipped member, the queue may grow by this many bytes for each compressed byte that the walk reads.
const GROWTH: u64 = 8;

/// The results of a job, each with the offset of the compressed data.
type Results = VecDeque<(u64, Option<InflatedZipMember>)>;

struct Batch {
    /// The offset of the data of the first member.
    start: u64,
    bytes: u64,
    results: Receiver<Results>,
}

pub(super) struct InflateAhead<'a> {
    workers: WorkerPool,
    /// The entries that have not been considered yet.
    entries: &'a [EntryPlace],
    /// The end of the last data that was given to a job. Entries before it overlap, and are left out.
    queued_end: u64,
    queued_bytes: u64,
    /// It is below [`MAX_QUEUED_BYTES`] if the walk has recently skipped a member.
    max_queued_bytes: u64,
    /// The position of the latest member that the walk has read since it skipped one.
    previous_position: Option<u64>,
    batches: VecDeque<Batch>,
    ready: Results,
}

impl<'a> InflateAhead<'a> {
    /// Returns `None` for a single thread.
    pub(super) fn new(directory: &'a Directory, threads: usize) -> Option<Self> {
        Some(Self {
            workers: WorkerPool::new(threads)?,
            entries: &directory.entries,
            queued_end: 0,
            queued_bytes: 0,
            max_queued_bytes: MAX_QUEUED_BYTES,
            previous_position: None,
            batches: VecDeque::new(),
            ready: Results::new(),
        })
    }

    /// Starts no further jobs until the walk has read several members in a row, because it may skip the next ones too.
    pub(super) fn slow_down(&mut self) {
        (self.max_queued_bytes, self.previous_position) = (0, None);
    }

    /// Returns the content of the data at `position`, if a worker has inflated it. `rest` is the archive from there on.
    pub(super) fn take(&mut self, position: u64, rest: &[u8]) -> Option<InflatedZipMember> {
        let read_bytes = position.saturating_sub(self.previous_position.replace(position).unwrap_or(position));
        self.max_queued_bytes =
            self.max_queued_bytes.saturating_add(read_bytes.saturating_mul(GROWTH)).min(MAX_QUEUED_BYTES);
        while self.queued_bytes + BATCH_BYTES <= self.max_queued_bytes && !self.entries.is_empty() {
            self.start_batch(position, rest);
        }
        while let Some(batch) = self.batches.pop_front_if(|batch| batch.start <= position) {
            self.queued_bytes -= batch.bytes;
            self.ready = batch.results.recv().unwrap_or_default();
        }
        while let Some((offset, inflated)) = self.ready.pop_front_if(|(offset, _)| *offset <= position) {
            if offset == position {
                return inflated;
            }
        }
        None
    }

    fn start_batch(&mut self, position: u64, rest: &[u8]) {
        let mut members = Vec::new();
        let mut bytes = 0;
        while bytes < BATCH_BYTES
            && let Some((entry, later)) = self.entries.split_first()
        {
            self.entries = later;
            if entry.offset >= self.queued_end
                && let Some(entry) = entry.read(rest)
                && let Some((offset, data)) = deflated_data(&entry, position, rest)
            {
                self.queued_end = offset + to_u64(data.len());
                bytes += entry.sums.bytes + to_u64(data.len()) + MEMBER_OVERHEAD_BYTES;
                members.push((offset, Bytes::copy_from_slice(data), entry.sums.bytes));
            }
        }
        let Some((start, ..)) = members.first() else { return };

        let (sender, results) = channel();
        self.batches.push_back(Batch { start: *start, bytes, results });
        self.queued_bytes += bytes;
        self.workers.spawn(move || {
            let mut inflater = ZipInflater::default();
            let inflate = |(offset, data, max_bytes)| (offset, inflater.inflate_ahead(data, max_bytes));
            // Sending only fails if the walk has ended.
            let _ = sender.send(members.into_iter().map(inflate).collect());
        });
    }
}

/// Touches the local headers on another thread. A walk that skips members would mostly wait for their pages.
pub(super) struct HeaderPrefetcher {
    /// The thread ends when this is dropped.
    _is_wanted: Arc<()>,
    _thread: JoinedThread<()>,
}

impl HeaderPrefetcher {
    pub(super) fn start(file: Bytes, directory: &Directory) -> Option<Self> {
        let offsets: Vec<u64> = directory.entries.iter().map(|entry| entry.offset).collect();
        let is_wanted = Arc::new(());
        let owner = Arc::downgrade(&is_wanted);
        let thread = JoinedThread::spawn("zip-headers", move || {
            for offset in offsets.into_iter().take_while(|_| owner.strong_count() > 0) {
                black_box(file.get(to_usize(offset)).copied());
            }
        });
        Some(Self { _is_wanted: is_wanted, _thread: thread.ok()? })
    }
}

/// Returns the offset and the data of a member that a worker can inflate. `rest` is the archive from `position` on.
fn deflated_data<'a>(entry: &CentralEntry, position: u64, rest: &'a [u8]) -> Option<(u64, &'a [u8])> {
    let is_deflated = ZipMethod::from_number(entry.common.method) == Some(ZipMethod::Deflate);
    let is_small = entry.sums.bytes.max(entry.sums.compressed_bytes) <= MAX_MEMBER_BYTES;
    if !is_deflated || !is_small || entry.common.is_encrypted {
        return None;
    }
    let member = rest.get(to_usize(entry.offset.checked_sub(position)?)..)?;
    let header_bytes = Record::LocalHeader.at_start_of(member)?.len();
    let data = member.get(header_bytes..)?.get(..to_usize(entry.sums.compressed_bytes))?;
    Some((entry.offset + to_u64(header_bytes), data))
}
