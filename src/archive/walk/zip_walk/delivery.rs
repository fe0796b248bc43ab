//! Passes the entry and the content of one member to the sink.
//!
//! A sink gets the entry first, but a zip archive can store parts of the entry later. The target of a symbolic link is
//! its content, and the size of a streamed member follows its content. In these cases, the content is held back.

use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_core::{Entry, EntryKind, UNKNOWN_SIZE, to_u64};
use veritar_io::Chunk;

use crate::walk::sink::{MemberAction, Segment, Sink};

/// Up to this much content is held back to learn its size. A larger member has [`UNKNOWN_SIZE`]. The value is the
/// default of the limit `probe-bytes`, so that every member that a probe would load has a size.
const MAX_HELD_BYTES: u64 = 16 << 20;

enum State {
    /// The sink has not seen the entry yet.
    Holding(Vec<Bytes>),
    /// The sink has seen the entry, and has answered with this action.
    Begun(MemberAction),
}

pub(super) struct Delivery<'a> {
    entry: Entry<'a>,
    /// The segment of the local header, which the sink gets after the entry.
    header: Segment,
    /// The size that the headers state, if they are known.
    stated_bytes: Option<u64>,
    received_bytes: u64,
    state: State,
}

impl<'a> Delivery<'a> {
    pub(super) fn new(entry: Entry<'a>, header: Segment, stated_bytes: Option<u64>) -> Self {
        Self { entry, header, stated_bytes, received_bytes: 0, state: State::Holding(Vec::new()) }
    }

    /// Takes the next piece of content. Breaks if the sink has stopped, or if there is more content than stated.
    pub(super) fn receive(&mut self, bytes: Bytes, sink: &mut dyn Sink) -> ControlFlow<()> {
        self.received_bytes = self.received_bytes.saturating_add(to_u64(bytes.len()));
        if self.stated_bytes.is_some_and(|stated| self.received_bytes > stated) {
            return ControlFlow::Break(());
        }

        let needs_content = self.stated_bytes.is_none() || self.entry.kind == EntryKind::Symlink;
        match &mut self.state {
            State::Holding(held) => {
                held.push(bytes);
                if !needs_content || self.received_bytes > MAX_HELD_BYTES {
                    self.begin(None, sink);
                }
            }
            State::Begun(_) => self.pass_on(bytes, sink),
        }
        if self.is_stopped() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    /// Passes on the entry and the held content, unless that has happened. `final_bytes` is the size of the content,
    /// if it has become known.
    pub(super) fn begin(&mut self, final_bytes: Option<u64>, sink: &mut dyn Sink) {
        let State::Holding(held) = &mut self.state else { return };
        let mut held = std::mem::take(held);

        let action = if self.entry.kind == EntryKind::Symlink {
            let target = std::mem::take(&mut held).concat();
            sink.entry(&Entry { link: &target, ..self.entry.clone() })
        } else {
            let size = self.stated_bytes.or(final_bytes).unwrap_or(UNKNOWN_SIZE);
            sink.entry(&Entry { size, stored_size: size, ..self.entry.clone() })
        };
        self.state = State::Begun(action);
        sink.segment(&self.header);
        for bytes in held {
            self.pass_on(bytes, sink);
        }
    }

    /// Passes on the entry before any content, if it is complete. Returns whether the sink skips the member.
    pub(super) fn is_unwanted(&mut self, sink: &mut dyn Sink) -> bool {
        if self.stated_bytes.is_some() && self.entry.kind != EntryKind::Symlink {
            self.begin(None, sink);
        }
        matches!(self.state, State::Begun(MemberAction::Skip))
    }

    pub(super) fn is_stopped(&self) -> bool {
        matches!(self.state, State::Begun(MemberAction::Stop))
    }

    fn pass_on(&mut self, bytes: Bytes, sink: &mut dyn Sink) {
        // Decompressed content has no offset in the archive, so every chunk has that of the compressed data.
        let chunk = Chunk::new(self.header.offset + self.header.bytes, bytes);
        if matches!(self.state, State::Begun(MemberAction::Read)) && sink.data(&chunk).is_break() {
            self.state = State::Begun(MemberAction::Stop);
        }
    }
}
