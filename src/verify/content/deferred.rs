//! Decompresses small gzip members, such as manual pages and rotated logs, on the workers.
//!
//! A worker only confirms the ordinary case: one intact layer around a file that is no backup. Any other member comes
//! back to the reading thread, which has the secrets and the budget. Batches are formed and taken back at the same
//! members for any number of threads, so the outcome does not depend on that number.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use bytes::Bytes;
use veritar_archive::{ContentKind, FileName, WorkerPool};

use super::inner_archive::InnerArchive;

/// A worker decodes at most this many bytes of a member.
const MAX_DECODED_BYTES: u64 = 1 << 20;

/// A batch is full at this size, or with [`BATCH_MEMBERS`] members.
const BATCH_BYTES: usize = 128 << 10;
const BATCH_MEMBERS: usize = 64;

/// The reader takes the oldest batch back when there are this many.
const MAX_BATCHES: usize = 24;

/// A member that is probably an ordinary compressed file.
#[derive(Clone)]
pub(crate) struct SmallGzip {
    pub(super) archive: InnerArchive,
    pub(super) content: Bytes,
    decoded_bytes: u64,
}

impl SmallGzip {
    /// Takes `content` if the member is suitable. Its budget is charged at once, with the size that gzip states.
    pub(super) fn take(archive: &InnerArchive, content: &mut Vec<u8>) -> Option<Self> {
        let decoded_bytes = u64::from(u32::from_le_bytes(*content.last_chunk()?));
        let is_suitable = archive.kind == ContentKind::Layer
            && archive.path.ends_with(b".gz")
            && archive.wanted_decoded_bytes == 0
            && (1..=MAX_DECODED_BYTES).contains(&decoded_bytes)
            && !FileName::new(&archive.path).inside_layers().promise().is_backup();
        if !is_suitable {
            return None;
        }
        archive.budget.add_work(decoded_bytes);
        Some(Self { archive: archive.clone(), content: std::mem::take(content).into(), decoded_bytes })
    }

    pub(crate) fn path(&self) -> &[u8] {
        &self.archive.path
    }

    fn is_ordinary(&self) -> bool {
        self.archive.is_ordinary_file(self.content.clone(), self.decoded_bytes)
    }
}

/// The members that are being checked. The caller attaches a value of type `T` to each.
pub(crate) struct DeferredChecks<T> {
    workers: Option<WorkerPool>,
    collected: Vec<(SmallGzip, T)>,
    collected_bytes: usize,
    started: VecDeque<StartedBatch<T>>,
}

struct StartedBatch<T> {
    members: Arc<[SmallGzip]>,
    values: Vec<T>,
    /// Says for each member whether it is ordinary.
    answers: Receiver<Vec<bool>>,
}

pub(crate) struct CheckedBatch<T> {
    /// The number of members that are intact and have data.
    pub(crate) ordinary: u64,
    /// The members that still need the full check.
    pub(crate) others: Vec<(SmallGzip, T)>,
}

impl<T> DeferredChecks<T> {
    pub(crate) fn new(workers: Option<WorkerPool>) -> Self {
        Self { workers, collected: Vec::new(), collected_bytes: 0, started: VecDeque::new() }
    }

    pub(crate) fn add(&mut self, member: SmallGzip, value: T) {
        self.collected_bytes += member.content.len() + member.path().len();
        self.collected.push((member, value));
        if self.collected_bytes >= BATCH_BYTES || self.collected.len() >= BATCH_MEMBERS {
            let batch = self.start(self.workers.clone());
            self.started.push_back(batch);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.started.is_empty() && self.collected.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.started.len() >= MAX_BATCHES
    }

    fn start(&mut self, workers: Option<WorkerPool>) -> StartedBatch<T> {
        self.collected_bytes = 0;
        let (members, values): (Vec<SmallGzip>, Vec<T>) = self.collected.drain(..).unzip();
        let members: Arc<[SmallGzip]> = members.into();
        let (sender, answers) = channel();
        let shared = Arc::clone(&members);
        let job = move || drop(sender.send(shared.iter().map(SmallGzip::is_ordinary).collect()));
        match workers {
            Some(workers) => workers.spawn(job),
            None => job(),
        }
        StartedBatch { members, values, answers }
    }

    /// Waits for the oldest batch.
    pub(crate) fn take_oldest(&mut self) -> CheckedBatch<T> {
        let StartedBatch { members, values, answers } = self.started.pop_front().unwrap_or_else(|| self.start(None));
        // If the worker has panicked, all members get the full check.
        let mut answers = answers.recv().unwrap_or_default().into_iter();
        let mut batch = CheckedBatch { ordinary: 0, others: Vec::new() };
        for (member, value) in members.iter().zip(values) {
            match answers.next() {
                Some(true) => batch.ordinary += 1,
                _ => batch.others.push((member.clone(), value)),
            }
        }
        batch
    }
}
