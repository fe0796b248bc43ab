//! The trait that consumers of archive members implement.

use std::ops::ControlFlow;

use veritar_core::{Entry, Finding};
use veritar_io::{Chunk, zeros};

/// What the walk does with a member's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberAction {
    /// Ends the walk before this content.
    Stop,
    /// Skips the content: no copy and, in a mapped file, no disk access.
    Skip,
    /// Passes the content to [`Sink::data`].
    Read,
}

/// Receives the members of an archive in their order: for each one `entry`, then `data` and `hole` any number of times, then
/// `end`. `ControlFlow::Break` ends the walk at once, and the rest of the archive is not read.
pub trait Sink {
    /// Receives the type in the header of a tar member, just before its entry.
    fn tar_type(&mut self, _tar_type: u8) {}

    /// A member begins.
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction;

    /// The next piece of the member's content, after `entry` returned [`MemberAction::Read`]. Chunk offsets count from the
    /// start of the tar stream.
    fn data(&mut self, _chunk: &Chunk) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// A hole of a sparse member: `bytes` zeros that the archive does not store. By default they are passed to `data`, with
    /// offset 0.
    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        zeros(bytes).try_for_each(|bytes| self.data(&Chunk { offset: 0, bytes }))
    }

    /// Called in place of [`Self::hole`] for a hole that is too large to hash or write. Returns whether the sink accepts that;
    /// otherwise the limit counts as reached.
    fn skip_hole(&mut self) -> bool {
        false
    }

    /// The member ends. `is_complete` is false where content is missing.
    fn end(&mut self, _is_complete: bool) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// A finding about the archive; between `entry` and `end` it is about that member.
    fn finding(&mut self, _finding: &Finding) {}

    /// A raw segment of the archive, in the order of its bytes.
    fn segment(&mut self, _segment: &Segment) {}
}

/// Skips all members, for those who only want the findings.
pub struct NoContent;

impl Sink for NoContent {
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
    /// Its kind, in the terms of the format.
    pub kind: &'static str,
}
