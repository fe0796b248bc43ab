//! zip archives.

use bytes::Bytes;
use veritar_archive::{WalkOptions, WalkSummary, walk_zip};
use veritar_core::Depth;
use veritar_envelope::Layer;
use veritar_io::Source;

use crate::cpio::Recorder;
use crate::limits;
use crate::pieces::{pieces, whole};

/// Reads the input as a file and as a stream. Threads must not change the result for a file, and the size of the pieces
/// must not change whether a stream is complete. Every byte must be counted.
pub fn zip_members(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    assert_eq!(walk(whole(&bytes), 1), walk(whole(&bytes), 2));

    let mut results = pieces(&bytes).into_iter().map(|(name, source)| (name, walk(source, 1)));
    let Some((_, expected)) = results.next() else { return };
    for (name, result) in results {
        assert_eq!(expected.0.is_complete, result.0.is_complete, "{name}");
        assert!(!expected.0.is_complete || expected == result, "{name}");
    }
}

fn walk(source: Box<dyn Source>, threads: usize) -> (WalkSummary, Recorder) {
    let (mut layer, mut recorder): (Box<dyn Layer>, _) = (Box::new(source), Recorder::default());
    let options = WalkOptions { limits: &limits(), depth: Depth::default(), salvage: false };
    let summary = walk_zip(&mut layer, options, threads, &mut recorder).expect("memory can be read");
    assert!(!recorder.is_open, "the last entry has no end");
    assert_eq!(summary.counts.total_bytes(), layer.position(), "bytes are not accounted for");
    assert!(layer.peek(1).expect("memory can be read").is_empty(), "bytes are left");
    (summary, recorder)
}
