//! Walks through archives with a source and a sink of the program's own.

use std::convert::Infallible;
use std::io;
use std::ops::ControlFlow;

use bytes::Bytes;
use veritar::tar::EndMarker;
use veritar::{
    Archive, Chunk, Damaged, Depth, Entry, Error, Finding, Integrity, KnownSecrets, LayerReport, MemberAction,
    ReadOptions, Segment, Settled, Sink, Source, Unsettled, walk,
};

use crate::samples::{self, HELLO};

struct InMemory {
    bytes: Bytes,
    position: usize,
}

impl InMemory {
    fn rest(&self) -> &[u8] {
        &self.bytes[self.position..]
    }
}

impl Source for InMemory {
    fn position(&self) -> u64 {
        self.position as u64
    }

    fn peek(&mut self, _wanted: usize) -> io::Result<&[u8]> {
        Ok(self.rest())
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        let start = self.position;
        self.position += at_most.min(self.rest().len());
        let chunk = Chunk { offset: start as u64, bytes: self.bytes.slice(start..self.position) };
        Ok((!chunk.bytes.is_empty()).then_some(chunk))
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        let skipped = count.min(self.rest().len() as u64);
        self.position += skipped as usize;
        Ok(skipped)
    }

    fn remaining(&self) -> Option<u64> {
        Some(self.rest().len() as u64)
    }

    fn is_in_memory(&self) -> bool {
        true
    }

    fn reads_ahead(&self) -> bool {
        true
    }

    fn shared_bytes(&self) -> Option<Bytes> {
        None
    }

    fn prefetch_pages(&mut self) {}

    fn check_unchanged(&mut self) -> io::Result<()> {
        Ok(())
    }
}

implements!(Box<dyn Source>: Source);

#[derive(Debug, Default)]
struct Recorder {
    paths: Vec<Vec<u8>>,
    content: Vec<u8>,
    complete: Vec<bool>,
    codes: Vec<&'static str>,
    segment_bytes: u64,
}

impl Sink for Recorder {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.paths.push(entry.path.to_vec());
        if entry.content_bytes().is_some() { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.content.extend_from_slice(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.content.resize(self.content.len() + bytes as usize, 0);
        ControlFlow::Continue(())
    }

    fn skip_hole(&mut self) -> bool {
        false
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.complete.push(is_complete);
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &Finding) {
        self.codes.push(finding.code.id);
    }

    fn segment(&mut self, segment: &Segment) {
        self.segment_bytes += segment.bytes;
    }
}

implements!(Settled<Recorder>: std::fmt::Debug, Send, Sync);
implements!(Unsettled<Recorder>: Send, Sync);

fn walked<S: Sink>(bytes: Vec<u8>, sink: S) -> Unsettled<S> {
    let archive = Archive::from_source("sample", Box::new(InMemory { bytes: bytes.into(), position: 0 }));
    walk(archive, sink, &ReadOptions::default(), &mut KnownSecrets::default()).unwrap()
}

#[test]
fn a_sink_receives_every_member() {
    let recorder = walked(samples::tar(), Recorder::default()).settle().intact().unwrap();

    assert_eq!(recorder.paths, [&b"data/"[..], b"data/hello.txt", b"data/link"]);
    assert_eq!(recorder.content, HELLO);
    assert_eq!(recorder.complete, [true; 3]);
    assert_eq!(recorder.segment_bytes, 6 * 512);
}

#[test]
fn the_outcome_describes_the_layers_and_the_tar() {
    let compressed = samples::gzip(&samples::tar());
    let unsettled = walked(compressed.clone(), Recorder::default());

    let counted = unsettled.try_map(|recorder| Ok::<_, Infallible>(recorder.paths.len())).unwrap();
    let (outcome, members) = counted.settle().into_parts();

    assert_eq!(members, Some(3));
    assert!(outcome.is_complete());
    assert!(!outcome.is_forged() && !outcome.is_signed() && !outcome.is_encrypted() && !outcome.is_stopped());
    assert_eq!((outcome.trailing_bytes(), outcome.depth), (0, Depth(1)));
    assert_eq!(outcome.summary.unwrap().end_marker, EndMarker::Complete);
    assert_eq!(outcome.facts(3, None, None).bytes, compressed.len() as u64);

    let gzip = &outcome.layers[0];
    assert_eq!((gzip.format.as_str(), gzip.integrity, gzip.output_bytes), ("gzip", Integrity::Verified, 6 * 512));
    assert_eq!(LayerReport::new(gzip.format, Depth(2)).depth, Depth(2));
}

#[test]
fn a_truncated_archive_is_damaged() {
    let settled = walked(samples::truncated_tar(), Recorder::default()).settle();
    assert!(settled.outcome.all_findings().any(|finding| finding.code.id == "tar/truncated"));

    let damaged: Damaged = settled.intact().unwrap_err();
    assert_eq!(damaged.archive, "sample");
    assert!(matches!(Error::from(damaged), Error::Damaged(_)));
}

#[test]
fn the_unverified_value_of_a_damaged_archive_is_available() {
    let recorder = walked(samples::truncated_tar(), Recorder::default()).into_unverified();

    assert_eq!(recorder.content, b"hel");
    assert_eq!(recorder.complete, [true, false]);
    assert!(recorder.codes.contains(&"tar/truncated"));
}

#[test]
fn a_sink_with_only_the_required_method_can_stop() {
    struct Stopper;
    impl Sink for Stopper {
        fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
            MemberAction::Stop
        }
    }

    let (outcome, sink) = walked(samples::tar(), Stopper).settle().into_parts();

    assert!(outcome.is_stopped() && sink.is_none());
}

/// A source needs no methods but these four.
struct Empty;

impl Source for Empty {
    fn position(&self) -> u64 {
        0
    }

    fn peek(&mut self, _: usize) -> io::Result<&[u8]> {
        Ok(&[])
    }

    fn take(&mut self, _: usize) -> io::Result<Option<Chunk>> {
        Ok(None)
    }

    fn skip(&mut self, _: u64) -> io::Result<u64> {
        Ok(0)
    }
}

#[test]
fn the_provided_methods_of_a_source_promise_nothing() {
    let mut source: Box<dyn Source> = Box::new(Empty);
    source.prefetch_pages();

    assert_eq!((source.remaining(), source.shared_bytes()), (None, None));
    assert!(!source.is_in_memory() && !source.reads_ahead());
    assert!(source.check_unchanged().is_ok());
}
