//! The trait that consumers of archive members implement.

use std::ops::ControlFlow;

use veritar_core::{Entry, Finding, OtherTimes};
use veritar_io::{Chunk, zeros};

/// Tells the walk what to do with a member's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberAction {
    /// Ends the walk before this content.
    Stop,
    /// Skips the content. Nothing is copied, and a mapped file is not read from disk.
    Skip,
    /// Passes the content to [`Sink::data`].
    Read,
}

/// Receives the members of an archive in order.
///
/// For each member, the walk calls `entry`, then `data` and `hole` any number of times, and then `end`. If a method
/// returns `ControlFlow::Break`, the walk ends at once and the rest of the archive is not read.
pub trait Sink {
    /// Receives the typeflag of a tar member, just before [`Self::entry`].
    fn tar_type(&mut self, _tar_type: u8) {}

    /// Announces further times of the next member, if the archive records any.
    #[doc(hidden)]
    fn other_times(&mut self, _times: OtherTimes) {}

    /// Receives the volume label of a tar.
    #[doc(hidden)]
    fn volume_label(&mut self, _label: &[u8]) {}

    /// Receives the metadata of the next member, and decides what happens to its content.
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction;

    /// Whether a member of a zip archive is decoded and compared with its checksum even if [`Self::entry`] skips it.
    #[doc(hidden)]
    fn checks_skipped_members(&self) -> bool {
        true
    }

    /// Receives the next piece of the member's content, after `entry` returned [`MemberAction::Read`]. Chunk offsets
    /// count from the start of the tar stream.
    fn data(&mut self, _chunk: &Chunk) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// Receives a hole of a sparse member, which consists of `bytes` zeros that the archive does not store. By default,
    /// the zeros are passed to `data` with offset 0.
    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        zeros(bytes).try_for_each(|bytes| self.data(&Chunk { offset: 0, bytes }))
    }

    /// Called in place of [`Self::hole`] for a hole that is too large to hash or write. Returns true if the sink
    /// accepts that the hole is left out. Otherwise, the walk reports that the `hole-bytes` limit was reached.
    fn skip_hole(&mut self) -> bool {
        false
    }

    /// Receives bytes that follow the content of a single file, such as the unused space at the end of a database. They
    /// need no check, but a copy of the file must have them.
    #[doc(hidden)]
    fn excess(&mut self, _chunk: &Chunk) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// Receives the next bytes of the listing of a directory in an incremental archive of GNU tar.
    #[doc(hidden)]
    fn directory_listing(&mut self, _bytes: &[u8]) {}

    /// Called at the end of the member. `is_complete` is false if content is missing.
    fn end(&mut self, _is_complete: bool) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// Receives a finding about the archive. A finding between `entry` and `end` is about the current member.
    fn finding(&mut self, _finding: &Finding) {}

    /// Receives each raw segment of the archive, in the order of their offsets.
    fn segment(&mut self, _segment: &Segment) {}
}

/// A sink that skips all members, for callers that need no content.
pub struct SkipAllSink;

impl Sink for SkipAllSink {
    fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
        MemberAction::Skip
    }
}

/// A raw segment of the archive: a header, a payload, padding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Segment {
    /// Bytes from the start of the archive.
    pub offset: u64,
    /// Length in bytes; 0 for a hole, which is not stored.
    pub bytes: u64,
    /// The kind of the segment, such as `member header` or `padding`.
    pub kind: &'static str,
}
