//! Checks small members on the workers. A *job* needs nothing but the path and the content of its member.
//!
//! A worker has no secrets, and only a small budget for a *trial*. When the member leaves the queue, the real budget is
//! charged. If it refuses, or if the worker could not decide, the member is checked again in order. The result is
//! therefore that of a check without a job.

use std::sync::Arc;

use bytes::Bytes;
use smallvec::SmallVec;
use veritar_core::{Budget, Entry, TrialWork, clipped_path, normalized, to_u64, to_usize};
use veritar_io::CHUNK_BYTES;
use veritar_probe::ProbeResult;
use veritar_rule::{Claims, ProbeRequest, RowProbes};

use super::Verifier;
use super::contents::ContentNeed;
use super::member::MemberStart;
use super::queued::add_digests;
use crate::content::{GzipCheck, MAX_DECODED_GZIP_BYTES, MemberResult};
use crate::digest::Digests;
use crate::queue;
use crate::verdict::census::CountedFile;

/// The memory of a job and of its results, apart from what grows with the content.
const JOB_BYTES: usize = 3 << 10;

/// A worker gives up the layer of an image after decoding this many bytes.
const MAX_LAYER_WORK: u64 = 1 << 20;

/// See [`Verifier::announce_results`].
const ANNOUNCED_JOBS: usize = 32;

pub(super) struct Job {
    path: SmallVec<[u8; 56]>,
    offset: u64,
    content: Bytes,
    task: Task,
    work: TrialWork,
}

enum Task {
    Probes(ProbeTask),
    Gzip(Box<GzipTask>),
}

struct ProbeTask {
    probes: Arc<RowProbes>,
    /// The unused part of `--limit layer-bytes` at the time the job was created.
    layer_bytes: u64,
    results: SmallVec<[Arc<ProbeResult>; 2]>,
}

struct GzipTask {
    check: GzipCheck,
    is_ordinary: bool,
    /// The census and the rules have moved on when the job ends, so the job keeps their view of its member.
    file: CountedFile,
    claims: Claims,
    wants_paths: bool,
}

/// The state that is carried from one job to the next.
#[derive(Default)]
pub(super) struct JobState {
    /// The offset at which the content of the last job ends.
    last_end: u64,
    finished: usize,
}

impl queue::Job for Job {
    type Used = Arc<ProbeResult>;

    fn run(&mut self) {
        match &mut self.task {
            Task::Probes(task) if !task.probes.may_unpack() => {
                task.results.extend(task.probes.check(&normalized(&self.path), &self.content, task.probes.limits()));
            }
            Task::Probes(task) => {
                let mut limits = task.probes.limits().with_budget(Budget::for_trial(MAX_LAYER_WORK));
                limits.layer_bytes = task.layer_bytes;
                task.results.extend(task.probes.check(&normalized(&self.path), &self.content, &limits));
                self.work = limits.budget().end_trial();
            }
            Task::Gzip(task) => {
                let budget = Budget::for_trial(MAX_DECODED_GZIP_BYTES);
                task.is_ordinary = task.check.is_ordinary_file(&self.path, self.content.clone(), &budget);
                self.work = budget.end_trial();
            }
        }
    }
}

impl Verifier<'_> {
    /// Returns the probes of the current member if a job can run them, and what is left for the content check.
    pub(super) fn row_probes(
        &mut self,
        entry: &Entry<'_>,
        start: &MemberStart,
    ) -> Option<(Arc<RowProbes>, ContentNeed)> {
        let is_small_file = start.is_whole && entry.kind.is_file() && entry.size <= self.limits.probe_bytes;
        if !is_small_file || self.single_file.is_some() {
            return None;
        }
        let probes = self.evaluator.row_probes()?;
        // The probes and the content check of one member share its place in the budget, so they cannot be separated.
        let need = self.content_need(entry, probes.requests(), start.head);
        (!matches!(need, ContentNeed::Job | ContentNeed::Stream)).then_some((probes, need))
    }

    pub(super) fn add_probe_job(&mut self, entry: &Entry<'_>, probes: Arc<RowProbes>, content: &Bytes) {
        self.evaluator.count_row(&probes);
        let task = ProbeTask { probes, layer_bytes: self.limits.layer_bytes, results: SmallVec::new() };
        self.add_job(entry, content, Task::Probes(task));
    }

    pub(super) fn add_gzip_job(&mut self, entry: &Entry<'_>, content: &Bytes) {
        let task = GzipTask {
            check: self.content_check.gzip_check(),
            is_ordinary: false,
            file: self.current_file(),
            claims: self.evaluator.claims(),
            wants_paths: self.verified.facts.is_new(entry),
        };
        self.add_job(entry, content, Task::Gzip(Box::new(task)));
    }

    fn add_job(&mut self, entry: &Entry<'_>, content: &Bytes, task: Task) {
        // The content is part of a larger buffer, which also holds what has come since the last job.
        let end = entry.offset.saturating_add(to_u64(content.len()));
        let gap = entry.offset.saturating_sub(std::mem::replace(&mut self.jobs.last_end, end));
        let held_bytes = entry.path.len() + content.len() + to_usize(gap).clamp(JOB_BYTES, CHUNK_BYTES);
        let (path, content, work) = (SmallVec::from_slice(entry.path), content.clone(), TrialWork::default());
        self.queue.add_job(Job { path, offset: entry.offset, content, task, work });
        self.current.queued.job_bytes = Some(held_bytes.try_into().unwrap_or(u32::MAX));
    }

    /// Charges the job of the member that has just left the queue, and passes its results on.
    pub(super) fn finish_job(&mut self, digests: Option<Digests>) {
        if self.jobs.finished.is_multiple_of(ANNOUNCED_JOBS) {
            self.announce_results();
        }
        self.jobs.finished += 1;
        let Some(Job { path, offset, content, task, work }) = &mut self.queue.take_job() else { return };
        match task {
            Task::Probes(task) => {
                if task.probes.may_unpack() {
                    self.charge_probes(task, *work, path, *offset, content);
                }
                self.add_probe_results(task, clipped_path(path), *offset, digests);
            }
            Task::Gzip(task) => {
                self.limits.budget().begin_member(*offset, true);
                let result = if task.is_ordinary && self.limits.budget().adopt(*work) {
                    MemberResult::of_ordinary_gzip()
                } else {
                    self.content_check.check_whole(path, content, task.wants_paths)
                };
                self.add_content_result(
                    clipped_path(path),
                    *offset,
                    &mut task.file,
                    std::mem::take(&mut task.claims),
                    result,
                );
            }
        }
    }

    /// Lets the rules load what they need for the next results. Loading it for many at once waits for memory only once.
    fn announce_results(&mut self) {
        let tasks = self.queue.next_jobs().take(ANNOUNCED_JOBS).map_while(|job| match &job.task {
            Task::Probes(task) => Some(task),
            Task::Gzip(_) => None,
        });
        let mut tasks = tasks.peekable();
        let Some(probes) = tasks.peek().map(|task| &task.probes) else { return };
        let results = tasks.take_while(|task| Arc::ptr_eq(&task.probes, probes)).flat_map(|task| &task.results);
        let mut hashes = SmallVec::<[_; ANNOUNCED_JOBS]>::new();
        for result in results {
            // A worker has written the result, so it is not in this processor's cache either.
            std::hint::black_box(result.evidence.len() + result.faults().len() + result.facts().len());
            hashes.extend(result.unique.as_ref().map(|value| value.hash));
        }
        if !hashes.is_empty() {
            self.evaluator.expect_unique_values(probes, &hashes);
        }
    }

    /// Charges the layer that the probes have unpacked, or runs them again if a limit would have stopped them.
    fn charge_probes(&mut self, task: &mut ProbeTask, work: TrialWork, path: &[u8], offset: u64, content: &[u8]) {
        let (size, limits) = (to_u64(content.len()), &mut self.limits);
        limits.budget().begin_member(offset, true);
        let has_same_limit = (size <= task.layer_bytes) == (size <= limits.layer_bytes);
        if !(has_same_limit && limits.budget().adopt(work)) {
            task.results = task.probes.check(&normalized(path), content, limits).collect();
        }
        for result in &task.results {
            limits.layer_bytes = limits.layer_bytes.saturating_sub(result.unpacked_bytes);
        }
    }

    fn add_probe_results(&mut self, task: &mut ProbeTask, path: &[u8], offset: u64, digests: Option<Digests>) {
        self.verified.facts.census.add_row(path, task.results.iter().map(Arc::as_ref));
        let needs_digest = task.probes.requests().iter().any(ProbeRequest::needs_digest);
        for (request, mut result) in task.probes.requests().iter().zip(task.results.drain(..)) {
            if needs_digest && let Some(result) = Arc::get_mut(&mut result) {
                add_digests(request, result, digests);
            }
            self.evaluator.add_probe_result(request, path, offset, &result);
            self.queue.discard(result);
        }
    }
}
