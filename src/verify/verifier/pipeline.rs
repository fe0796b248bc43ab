//! Implements the sink of a verification, and divides the work between the reading thread and the *merging* thread.
//!
//! The reading thread does what needs no earlier result: it checks each header for safe extraction, and classifies the
//! first bytes of each file. It collects small members in a batch, and passes each full batch to the merging thread,
//! which runs the [`Verifier`]. For anything else, such as a large member, the reading thread waits for that thread and
//! then runs the verifier itself. The verifier sees the same calls in both cases.

use std::ops::ControlFlow;
use std::sync::mpsc::{Receiver, SyncSender, channel, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{Scope, ScopedJoinHandle};

use bytes::Bytes;
use veritar_archive::{HEAD_BYTES, MemberAction, Sink};
use veritar_core::{Entry, EntryKind, Finding, Limits, OtherTimes, UNKNOWN_SIZE, to_u64};
use veritar_io::{Chunk, cleared_on_drop, touch_pages};
use veritar_rule::ExtractionCheck;

use super::member::{MemberStart, as_directory, is_deleted_directory};
use super::member_batch::MemberBatch;
use super::{Verified, Verifier};
use crate::content::{Head, MAX_SMALL_GZIP_BYTES};
use crate::error::Error;

/// A member up to this size is passed on in one piece.
const MAX_SMALL_BYTES: u64 = 64 << 10;

/// The number of batches that may wait for the merging thread.
const MAX_QUEUED_BATCHES: usize = 4;

pub(crate) struct Pipeline<'scope, 's> {
    verifier: Arc<Mutex<Verifier<'s>>>,
    /// Present while a merging thread may be started.
    scope: Option<&'scope Scope<'scope, 's>>,
    merger: Option<Merger<'scope>>,
    /// The evaluator of the rules lends this for the walk.
    extraction: ExtractionCheck,
    batch: MemberBatch,
    current: Current,
    /// The content so far, while the current member is [`Current::Collected`].
    pieces: Vec<Bytes>,
    next_times: Option<OtherTimes>,
    limits: Limits,
    is_by_duplicity: bool,
    has_recorder: bool,
    has_hashes: bool,
    is_streaming: bool,
}

/// The member that is being read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Current {
    None,
    /// It is the last member of the batch, and has `bytes` of its content.
    Collected {
        bytes: u64,
        size: u64,
        is_small: bool,
    },
    /// The verifier has begun it.
    Passed,
}

/// The merging thread, which returns each batch for reuse.
struct Merger<'scope> {
    full_batches: SyncSender<MemberBatch>,
    used_batches: Receiver<MemberBatch>,
    unreturned: usize,
    thread: ScopedJoinHandle<'scope, ()>,
}

fn lock<'v, 's>(verifier: &'v Mutex<Verifier<'s>>) -> MutexGuard<'v, Verifier<'s>> {
    // If the merging thread has panicked, `finish` passes that on.
    verifier.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<'scope, 's> Pipeline<'scope, 's> {
    /// Creates a pipeline. Without a `scope`, each member is merged at once, in the caller's thread.
    pub(crate) fn new(mut verifier: Verifier<'s>, scope: Option<&'scope Scope<'scope, 's>>) -> Self {
        Self {
            scope,
            merger: None,
            extraction: verifier.evaluator.lend_extraction_check(),
            batch: MemberBatch::default(),
            current: Current::None,
            pieces: Vec::new(),
            next_times: None,
            limits: verifier.limits.clone(),
            is_by_duplicity: verifier.is_by_duplicity(),
            has_recorder: verifier.verified.recorder.is_some(),
            has_hashes: verifier.digests.hashes.any(),
            is_streaming: false,
            verifier: Arc::new(Mutex::new(verifier)),
        }
    }

    /// Passes every member on as it arrives, without jobs and plans. Tests compare the usual result with this one.
    pub(crate) fn stream_all_members(&mut self) {
        self.flush().evaluator.disable_plans();
        self.is_streaming = true;
    }

    /// Waits until the verifier has received everything so far, and returns it.
    pub(super) fn flush(&mut self) -> MutexGuard<'_, Verifier<'s>> {
        if let Current::Collected { .. } = self.current {
            self.batch.set_start(MemberStart { bytes: join(&mut self.pieces), ..MemberStart::default() });
            self.current = Current::Passed;
        }
        self.check_extraction();
        if let Some(merger) = &mut self.merger {
            merger.used_batches.iter().take(std::mem::take(&mut merger.unreturned)).for_each(drop);
        }
        let mut verifier = lock(&self.verifier);
        self.batch.pass_to(&mut verifier);
        self.batch.clear();
        verifier
    }

    pub(crate) fn finish(mut self) -> Result<Box<Verified>, Error> {
        drop(self.flush());
        if let Some(Merger { full_batches, thread, .. }) = self.merger {
            drop(full_batches);
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
        let verifier = Arc::into_inner(self.verifier).ok_or(crate::queue::HashingPanicked)?;
        let mut verifier = verifier.into_inner().unwrap_or_else(PoisonError::into_inner);
        verifier.evaluator.return_extraction_check(self.extraction);
        verifier.finish()
    }

    /// Classifies the collected content, which is the whole member or at least its head.
    fn end_collecting(&mut self, size: u64, is_whole: bool) {
        let bytes = join(&mut self.pieces);
        let head = Head::of(self.batch.last_path(), &bytes, size, is_whole, &self.limits);
        self.batch.set_start(MemberStart { bytes, head, is_whole });
    }

    fn check_extraction(&mut self) {
        let count = self.batch.entries().len();
        let entries = self.batch.entries().filter(|entry| entry.archive == 0);
        let entries = entries
            .map(|entry| if is_deleted_directory(&entry, self.is_by_duplicity) { as_directory(&entry) } else { entry });
        if count == 1 {
            entries.for_each(|entry| self.extraction.entry(&entry));
        } else if count > 1 {
            let mut all = Vec::with_capacity(count);
            all.extend(entries);
            self.extraction.entries(&all);
        }
    }

    /// Passes the batch on, whose last member has ended.
    fn send_batch(&mut self) {
        if self.merger.is_none() {
            self.merger = self.scope.and_then(|scope| Merger::start(scope, Arc::clone(&self.verifier)));
        }
        if self.merger.is_none() {
            // The system has refused the thread, or there is to be none.
            self.scope = None;
            return drop(self.flush());
        }
        self.check_extraction();
        let Some(merger) = &mut self.merger else { return };
        let mut next = merger.used_batches.try_recv().inspect(|_| merger.unreturned -= 1).unwrap_or_default();
        next.clear();
        if merger.full_batches.send(std::mem::replace(&mut self.batch, next)).is_ok() {
            merger.unreturned += 1;
        }
    }
}

impl<'scope> Merger<'scope> {
    fn start<'s>(scope: &'scope Scope<'scope, 's>, verifier: Arc<Mutex<Verifier<'s>>>) -> Option<Self> {
        let (full_batches, queue) = sync_channel::<MemberBatch>(MAX_QUEUED_BATCHES);
        let (returned, used_batches) = channel();
        let merge = move || {
            for batch in queue {
                batch.pass_to(&mut lock(&verifier));
                // The reader may have given up.
                let _ = returned.send(batch);
            }
        };
        let thread = std::thread::Builder::new().name("merge".to_owned()).spawn_scoped(scope, merge).ok()?;
        Some(Self { full_batches, used_batches, unreturned: 0, thread })
    }
}

/// Takes `pieces` as one. Few members have several, and only those are copied.
fn join(pieces: &mut Vec<Bytes>) -> Bytes {
    if pieces.len() <= 1 {
        return pieces.pop().unwrap_or_default();
    }
    let joined = cleared_on_drop(pieces.concat());
    pieces.clear();
    joined
}

impl Sink for Pipeline<'_, '_> {
    fn other_times(&mut self, times: OtherTimes) {
        self.next_times = self.has_recorder.then_some(times);
    }

    fn volume_label(&mut self, label: &[u8]) {
        self.flush().volume_label(label);
    }

    fn finding(&mut self, finding: &Finding) {
        if self.has_recorder {
            self.flush().finding(finding);
        }
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        // A member that never ended is incomplete.
        let _ = self.end(false);
        let is_after_end = entry.archive > 0;
        self.batch.push(entry, self.next_times.take());

        let size = entry.content_bytes();
        let max_bytes = if entry.path.ends_with(b".gz") { MAX_SMALL_GZIP_BYTES } else { MAX_SMALL_BYTES };
        self.current = Current::Collected { bytes: 0, size: size.unwrap_or(0), is_small: size <= Some(max_bytes) };
        if is_after_end || entry.kind == EntryKind::Sparse || entry.size == UNKNOWN_SIZE || self.is_streaming {
            drop(self.flush());
        }
        if size.is_none() && self.has_hashes && !is_after_end { MemberAction::Skip } else { MemberAction::Read }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        let Current::Collected { bytes, size, is_small } = &mut self.current else {
            self.flush().data(&chunk.bytes);
            return ControlFlow::Continue(());
        };
        touch_pages(&chunk.bytes);
        self.pieces.push(chunk.bytes.clone());
        *bytes += to_u64(chunk.bytes.len());
        if *bytes > *size {
            drop(self.flush());
        } else if !*is_small && *bytes >= to_u64(HEAD_BYTES) {
            let size = *size;
            self.end_collecting(size, false);
            self.current = Current::Passed;
            drop(self.flush());
        }
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.flush().hole(bytes);
        ControlFlow::Continue(())
    }

    fn directory_listing(&mut self, bytes: &[u8]) {
        self.flush().directory_listing(bytes);
    }

    fn skip_hole(&mut self) -> bool {
        self.flush().skip_hole()
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        match self.current {
            Current::None => {}
            Current::Collected { bytes, size, .. } if is_complete && bytes == size => {
                self.end_collecting(size, true);
                self.current = Current::None;
                if self.scope.is_none() || self.batch.is_full() {
                    self.send_batch();
                }
            }
            Current::Collected { .. } | Current::Passed => {
                self.flush().end(is_complete);
                self.current = Current::None;
            }
        }
        ControlFlow::Continue(())
    }
}
