//! cpio archives.

use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_archive::{MemberAction, Sink, WalkOptions, WalkSummary, walk_cpio};
use veritar_core::{Depth, Entry, Finding};
use veritar_envelope::Layer;
use veritar_io::{Chunk, Source, SplitSource};

use crate::limits;
use crate::pieces::{pieces, whole};
use crate::seeds::{self, Seeds};

/// Reads the input in pieces of any size. Entries, content and findings must always be the same, and every byte must be
/// counted.
pub(crate) fn cpio_frames(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    for salvage in [true, false] {
        let expected = walk(Box::new(SplitSource::split(bytes.clone(), &[usize::MAX])), salvage);
        for (name, source) in pieces(&bytes) {
            assert_eq!(expected, walk(source, salvage), "{name}, salvage: {salvage}");
        }
    }
    // In memory, salvage looks further ahead.
    walk(whole(&bytes), true);
}

pub(crate) fn seeds() -> Seeds {
    seeds::own("cpio_frames")
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Recorder {
    events: Vec<String>,
    content: Vec<u8>,
    pub(crate) is_open: bool,
}

fn walk(source: Box<dyn Source>, salvage: bool) -> (WalkSummary, Recorder) {
    let (mut layer, mut recorder): (Box<dyn Layer>, _) = (Box::new(source), Recorder::default());
    let options = WalkOptions { limits: &limits(), depth: Depth::default(), salvage };
    let summary = walk_cpio(&mut layer, options, &mut recorder).expect("memory can be read");
    assert!(!recorder.is_open, "the last entry has no end");
    assert_eq!(summary.counts.total_bytes(), layer.position(), "bytes are not accounted for");
    assert!(layer.peek(1).expect("memory can be read").is_empty(), "bytes are left");
    (summary, recorder)
}

impl Sink for Recorder {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        assert!(!std::mem::replace(&mut self.is_open, true), "an entry begins before the end of the previous one");
        self.events.push(format!("{entry:?}"));
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.content.extend_from_slice(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        assert!(std::mem::replace(&mut self.is_open, false), "an entry ends twice");
        self.events.push(format!("{is_complete} after {} bytes", self.content.len()));
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &Finding) {
        self.events.push(format!("{finding:?}"));
    }
}
