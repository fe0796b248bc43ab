//! Reports the files that an incremental archive of GNU tar lists, but does not contain.

use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Sink};
use veritar_core::{Entry, EntryKind, clipped_path, normalized};
use veritar_history::ListingReader;
use veritar_io::Chunk;

/// Passes the members to another sink, and the path of each unchanged file to a function. That is its path in the
/// previous archive, if its directory has been renamed.
pub struct WithUnchanged<'a, S> {
    /// The other sink.
    pub sink: S,
    receive: &'a dyn Fn(&[u8]),
    directory: Vec<u8>,
    listing: ListingReader,
}

impl<'a, S> WithUnchanged<'a, S> {
    /// Wraps a sink.
    pub fn new(sink: S, receive: &'a dyn Fn(&[u8])) -> Self {
        Self { sink, receive, directory: Vec::new(), listing: ListingReader::default() }
    }
}

#[deny(clippy::missing_trait_methods)]
impl<S: Sink> Sink for WithUnchanged<'_, S> {
    fn checks_skipped_members(&self) -> bool {
        self.sink.checks_skipped_members()
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        if entry.kind == EntryKind::Directory {
            clipped_path(entry.path).clone_into(&mut self.directory);
        }
        self.sink.entry(entry)
    }

    fn directory_listing(&mut self, bytes: &[u8]) {
        self.listing.feed(&self.directory, bytes, |listing, name| {
            let path = [&self.directory[..], name].join(&b'/');
            (self.receive)(&listing.earlier_path(&normalized(&path)));
        });
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.sink.data(chunk)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.sink.hole(bytes)
    }

    fn skip_hole(&mut self) -> bool {
        self.sink.skip_hole()
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.sink.end(is_complete)
    }

    fn tar_type(&mut self, tar_type: u8) {
        self.sink.tar_type(tar_type);
    }

    fn other_times(&mut self, times: veritar_core::OtherTimes) {
        self.sink.other_times(times);
    }

    fn volume_label(&mut self, label: &[u8]) {
        self.sink.volume_label(label);
    }

    fn excess(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.sink.excess(chunk)
    }

    fn finding(&mut self, finding: &veritar_core::Finding) {
        self.sink.finding(finding);
    }

    fn segment(&mut self, segment: &veritar_archive::Segment) {
        self.sink.segment(segment);
    }
}
