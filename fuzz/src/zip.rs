//! zip archives.

use bytes::Bytes;
use veritar_archive::{WalkOptions, WalkSummary, ZipPasswords, open_zipped_snapshot, walk_zip};
use veritar_core::{Depth, Limits, Secret};
use veritar_envelope::{Layer, LayerStack};
use veritar_io::Source;

use crate::cpio::Recorder;
use crate::gzip::drain;
use crate::limits;
use crate::pieces::{pieces, threads_for, whole};
use crate::seeds::{self, Seeds};

/// The password of the encrypted seeds.
const PASSWORD: &str = "example";

/// Reads the input as a file and as a stream. Threads must not change the result for a file, and the size of the pieces
/// must not change whether a stream is complete. Every byte must be counted, also when salvaging and at a limit.
pub(crate) fn zip_members(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    // Allocating the default window size for each member takes too long.
    let limits = limits().adjusted(|limits| limits.decoder_memory = 8 << 20);
    let options = WalkOptions { limits: &limits, depth: Depth::default(), salvage: false };

    let in_memory = walk(whole(&bytes), data, options, 1);
    let threads = threads_for(data);
    if threads > 1 {
        assert_eq!(in_memory, walk(whole(&bytes), data, options, threads));
    }
    check_streams(&bytes, options);

    let room_for_one_member = limits.clone().adjusted(|limits| limits.compared_bytes = 300);
    walk(whole(&bytes), data, WalkOptions { salvage: true, ..options }, 1);
    walk(whole(&bytes), data, WalkOptions { salvage: true, limits: &room_for_one_member, ..options }, 1);
    check_snapshot(&bytes, &limits);
}

pub(crate) fn seeds() -> Seeds {
    seeds::own("zip_members")
}

fn check_streams(bytes: &Bytes, options: WalkOptions<'_>) {
    let mut results = pieces(bytes).into_iter().map(|(name, source)| (name, walk(source, bytes, options, 1)));
    let Some((_, expected)) = results.next() else { return };
    for (name, result) in results {
        assert_eq!(expected.0.is_complete, result.0.is_complete, "{name}");
        assert!(!expected.0.is_complete || expected == result, "{name}");
    }
}

/// An archive whose only member is a snapshot of etcd is read like a layer of compression.
fn check_snapshot(bytes: &Bytes, limits: &Limits) {
    let layer: Box<dyn Layer> = Box::new(whole(bytes));
    let stack = LayerStack { layer, depth: Depth::default(), formats: Vec::new(), salvaged: None };
    let stack = open_zipped_snapshot(stack, limits).expect("memory can be read");
    if !stack.formats.is_empty() {
        let (output, reports) = drain(stack.layer);
        let [report] = reports.as_slice() else { panic!("{} reports of one layer", reports.len()) };
        assert_eq!(report.output_bytes, output.len() as u64);
    }
}

/// Walks `source`, which has the bytes of `archive`.
fn walk(source: Box<dyn Source>, archive: &[u8], options: WalkOptions<'_>, threads: usize) -> (WalkSummary, Recorder) {
    let (mut layer, mut recorder): (Box<dyn Layer>, _) = (Box::new(source), Recorder::default());
    let mut passwords = ZipPasswords::new(["other", PASSWORD].map(|text| Secret::new(text.into())).into());
    let summary = walk_zip(&mut layer, options, threads, &mut passwords, &mut recorder).expect("memory can be read");
    assert!(!recorder.is_open, "the last entry has no end");
    assert_eq!(summary.counts.total_bytes(), archive.len() as u64, "bytes are not accounted for");
    (summary, recorder)
}
