//! Collects the findings of a walk.

use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::{CappedFindings, Entry, Finding};
use veritar_io::Chunk;

use crate::options::Progress;

/// Forwards all events to a sink, while it collects the findings and updates the progress.
pub(super) struct FindingCollector<'a> {
    pub(super) progress: &'a Progress,
    pub(super) sink: &'a mut dyn Sink,
    pub(super) findings: CappedFindings,
}

#[deny(clippy::missing_trait_methods)]
impl Sink for FindingCollector<'_> {
    fn volume_label(&mut self, label: &[u8]) {
        self.sink.volume_label(label);
    }

    fn other_times(&mut self, times: veritar_core::OtherTimes) {
        self.sink.other_times(times);
    }

    fn tar_type(&mut self, tar_type: u8) {
        self.sink.tar_type(tar_type);
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.progress.add_member(entry.path);
        self.sink.entry(entry)
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.sink.data(chunk)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.sink.hole(bytes)
    }

    fn directory_listing(&mut self, bytes: &[u8]) {
        self.sink.directory_listing(bytes);
    }

    fn excess(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.sink.excess(chunk)
    }

    fn checks_skipped_members(&self) -> bool {
        self.sink.checks_skipped_members()
    }

    fn skip_hole(&mut self) -> bool {
        self.sink.skip_hole()
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.sink.end(is_complete)
    }

    fn segment(&mut self, segment: &Segment) {
        self.sink.segment(segment);
    }

    fn finding(&mut self, finding: &Finding) {
        self.sink.finding(finding);
        self.findings.add(finding.clone());
    }
}
