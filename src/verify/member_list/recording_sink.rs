//! Records a list for a command that would not hash every member itself.

use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::{Entry, EntryKind, Finding, OtherTimes};
use veritar_io::Chunk;

use super::recorder::MemberRecorder;
use crate::digest::Digests;
use crate::queue::{HashedContent, HashingPanicked, MemberQueue};

/// Hashes and records all members. The inner sink gets the same calls as without a recorder.
pub(crate) struct RecordingSink<S> {
    inner: S,
    recorder: MemberRecorder,
    hasher: MemberQueue<()>,
    /// The size of the holes that may still be hashed. A list is not worth reaching the limit for holes.
    free_hole_bytes: u64,
    /// Whether the content of the current member goes to `hasher`, and whether it goes to `inner`.
    is_hashed: bool,
    is_passed_on: bool,
}

impl<S> RecordingSink<S> {
    pub(crate) fn new(inner: S, recorder: MemberRecorder, hasher: MemberQueue<()>, max_hole_bytes: u64) -> Self {
        Self { inner, recorder, hasher, free_hole_bytes: max_hole_bytes, is_hashed: false, is_passed_on: false }
    }

    /// Waits for the last digests.
    pub(crate) fn finish(mut self) -> Result<(S, MemberRecorder), HashingPanicked> {
        while let Some(((), digests)) = self.hasher.wait()? {
            self.add_digests(digests);
        }
        Ok((self.inner, self.recorder))
    }

    fn add_digests(&mut self, digests: Option<Digests>) {
        if let Some(sha256) = digests.and_then(|digests| digests.sha256) {
            self.recorder.digest(&sha256);
        }
    }
}

#[deny(clippy::missing_trait_methods)]
impl<S: Sink> Sink for RecordingSink<S> {
    /// A stored list stands for an archive whose members have all been checked.
    fn checks_skipped_members(&self) -> bool {
        true
    }

    fn tar_type(&mut self, tar_type: u8) {
        self.inner.tar_type(tar_type);
    }

    fn other_times(&mut self, times: OtherTimes) {
        self.recorder.other_times(times);
        self.inner.other_times(times);
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        while let Some(((), digests)) = self.hasher.ready() {
            self.add_digests(digests);
        }
        if entry.kind == EntryKind::Sparse {
            match self.free_hole_bytes.checked_sub(entry.size.saturating_sub(entry.stored_size)) {
                Some(free_bytes) => self.free_hole_bytes = free_bytes,
                None => self.recorder.give_up(),
            }
        }
        self.recorder.entry(entry);

        let action = self.inner.entry(entry);
        self.is_passed_on = action == MemberAction::Read;
        let content =
            if self.recorder.is_recording() && action != MemberAction::Stop { entry.content_bytes() } else { None };
        self.is_hashed = content.is_some();
        let Some(bytes) = content else { return action };
        self.hasher.begin((), 0, Some(HashedContent::new(bytes)));
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.is_hashed {
            self.hasher.data(&chunk.bytes);
        }
        if self.is_passed_on { self.inner.data(chunk) } else { ControlFlow::Continue(()) }
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if self.is_hashed {
            self.hasher.hole(bytes);
        }
        if self.is_passed_on { self.inner.hole(bytes) } else { ControlFlow::Continue(()) }
    }

    fn skip_hole(&mut self) -> bool {
        self.recorder.give_up();
        !self.is_passed_on || self.inner.skip_hole()
    }

    fn excess(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.inner.excess(chunk)
    }

    fn directory_listing(&mut self, bytes: &[u8]) {
        self.recorder.directory_listing(bytes);
        self.inner.directory_listing(bytes);
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if self.is_hashed {
            self.hasher.end(is_complete);
        }
        self.inner.end(is_complete)
    }

    fn finding(&mut self, finding: &Finding) {
        self.recorder.finding(finding);
        self.inner.finding(finding);
    }

    fn segment(&mut self, segment: &Segment) {
        self.inner.segment(segment);
    }

    fn volume_label(&mut self, label: &[u8]) {
        self.inner.volume_label(label);
    }
}
