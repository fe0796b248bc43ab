//! Tar archives, also compared with the `tar` crate.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_archive::tar::{ByteCounts, Frame, Parser, Step};
use veritar_archive::{MemberAction, Sink, WalkOptions, WalkSummary, walk_tar};
use veritar_core::code::Severity;
use veritar_core::{Depth, Entry, EntryKind, Finding, normalized};
use veritar_io::{Chunk, Source};

use crate::limits;
use crate::pieces::{pieces, whole};

/// Reads the input in pieces of any size, and with the smallest buffer that the parser accepts. Entries, content and
/// findings must always be the same, and the byte counts must add up to the size of the input.
pub fn tar_frames(data: &[u8]) {
    let bytes = Bytes::from(with_checksums(data));
    for salvage in [true, false] {
        let expected = walk(&mut *whole(&bytes), MemberAction::Read, salvage);
        assert_eq!(expected.summary.counts.total_bytes(), bytes.len() as u64, "bytes are not accounted for");
        for (name, mut source) in pieces(&bytes) {
            assert_eq!(expected, walk(&mut *source, MemberAction::Read, salvage), "{name}, salvage: {salvage}");
        }
    }
    let expected = walk(&mut *whole(&bytes), MemberAction::Read, false);
    let skipped = walk(&mut *whole(&bytes), MemberAction::Skip, false);
    assert_eq!((&expected.entries, &expected.findings), (&skipped.entries, &skipped.findings), "skipped");
    assert_eq!(expected.summary, skipped.summary, "skipped");
    let (counts, anomalies) = parse_with_smallest_buffer(&bytes);
    assert_eq!(expected.summary.counts, counts, "smallest buffer");
    // These findings come from the walk, not from the parser.
    let is_from_walk = |finding: &&Finding| {
        let id = finding.code.id;
        id.starts_with("mangled/") || id.starts_with("source/") || id == "tar/incremental"
    };
    let from_walk = expected.findings.iter().filter(is_from_walk).count();
    assert_eq!(expected.findings.len() - from_walk, anomalies, "smallest buffer");
}

/// The `tar` crate must list the same paths and sizes if there is no warning or error.
pub fn tar_differential(data: &[u8]) {
    let bytes = Bytes::from(with_checksums(data));
    let ours = walk(&mut *whole(&bytes), MemberAction::Read, false);
    if ours.findings.iter().any(|finding| finding.severity > Severity::Info) || !ours.summary.is_complete {
        return;
    }
    let mut archive = ::tar::Archive::new(&bytes[..]);
    let mut expected = ours.entries.iter();
    for theirs in archive.entries().expect("a slice can be read") {
        let theirs = match theirs {
            Ok(theirs) => theirs,
            Err(error) if is_allowed(&error.to_string()) => return,
            Err(error) => panic!("the tar crate reports an error, veritar does not: {error}"),
        };
        match theirs.header().entry_type().as_byte() {
            // The crate lists global headers as members.
            b'g' => continue,
            // The crate also lists pax headers with the type of Solaris, and extension headers with another magic.
            b'X' | b'x' | b'L' | b'K' => return,
            _ => {}
        }
        let Some(ours) = expected.next() else {
            panic!("only the tar crate lists {:?}", theirs.path_bytes());
        };
        // The crate handles sparse maps that contradict the size differently.
        if ours.kind == EntryKind::Sparse {
            return;
        }
        assert_eq!(normalized(&ours.path), normalized(&theirs.path_bytes()), "path");
        // For directories the crate returns the size field, veritar returns 0.
        if ours.kind != EntryKind::Directory {
            assert_eq!(ours.size, theirs.size(), "size of {:?}", theirs.path_bytes());
        }
    }
    assert_eq!(expected.next(), None, "only veritar lists this entry");
}

/// Whether the `tar` crate may report this error for a valid archive; fuzz/README.md explains why.
fn is_allowed(error: &str) -> bool {
    ["numeric field", "invalid digit", "sparse", "pax", "extension"].iter().any(|part| error.contains(part))
}

/// The recorded events of an entry.
#[derive(Debug, PartialEq, Eq)]
struct RecordedEntry {
    path: Vec<u8>,
    kind: EntryKind,
    size: u64,
    stored_size: u64,
    rest: String,
    /// The argument of `end`, if that was called.
    is_complete: Option<bool>,
}

#[derive(Debug, PartialEq, Eq)]
struct WalkRecord {
    summary: WalkSummary,
    entries: Vec<RecordedEntry>,
    findings: Vec<Finding>,
    content: Vec<(u64, u64)>,
}

struct Recorder {
    action: MemberAction,
    entries: Vec<RecordedEntry>,
    findings: Vec<Finding>,
    /// Bytes and hash of each content.
    content: Vec<(u64, u64)>,
    /// Bytes of holes in the last entry.
    holes: u64,
    hasher: DefaultHasher,
    next: Option<u64>,
    is_open: bool,
}

fn walk(source: &mut dyn Source, action: MemberAction, salvage: bool) -> WalkRecord {
    let mut limits = limits();
    // Holes are only counted here, so that they cost nothing.
    limits.hole_bytes = u64::MAX;
    let mut recorder = Recorder {
        action,
        entries: Vec::new(),
        findings: Vec::new(),
        content: Vec::new(),
        holes: 0,
        hasher: DefaultHasher::new(),
        next: None,
        is_open: false,
    };
    let options = WalkOptions { limits: &limits, depth: Depth::default(), salvage };
    let summary = walk_tar(source, options, &mut recorder).expect("memory can be read");
    assert!(!recorder.is_open, "the last entry has no end");
    WalkRecord { summary, entries: recorder.entries, findings: recorder.findings, content: recorder.content }
}

impl Sink for Recorder {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        assert!(!self.is_open, "an entry begins before the end of the previous one");
        self.is_open = true;
        self.entries.push(RecordedEntry {
            path: entry.path.to_vec(),
            kind: entry.kind,
            size: entry.size,
            stored_size: entry.stored_size,
            rest: format!("{entry:?}"),
            is_complete: None,
        });
        self.content.push((0, 0));
        self.holes = 0;
        self.hasher = DefaultHasher::new();
        self.next = None;
        self.action
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        assert!(self.is_open && self.action == MemberAction::Read && !chunk.bytes.is_empty());
        assert!(self.next.is_none_or(|next| next == chunk.offset), "content is not contiguous");
        self.next = Some(chunk.offset + chunk.bytes.len() as u64);
        let (bytes, _) = self.content.last_mut().expect("an entry");
        *bytes += chunk.bytes.len() as u64;
        chunk.bytes.iter().for_each(|byte| byte.hash(&mut self.hasher));
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        assert!(self.is_open && self.action == MemberAction::Read && bytes > 0);
        self.holes += bytes;
        // The position of the hole is part of the content.
        (self.content.last().map(|(bytes, _)| *bytes), bytes).hash(&mut self.hasher);
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        assert!(std::mem::replace(&mut self.is_open, false), "an entry ends twice");
        let (bytes, hash) = self.content.last_mut().expect("an entry");
        *hash = self.hasher.finish();
        let entry = self.entries.last_mut().expect("an entry");
        entry.is_complete = Some(is_complete);
        if self.action == MemberAction::Read {
            // The size of a sparse file includes its holes.
            let is_consistent = match entry.kind {
                EntryKind::Sparse => !is_complete || *bytes + self.holes == entry.size,
                _ => is_complete == (*bytes == entry.stored_size),
            };
            assert!(is_consistent, "{bytes} bytes and {} bytes of holes of {entry:?}", self.holes);
        }
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &Finding) {
        self.findings.push(finding.clone());
    }
}

/// Runs the parser with the smallest buffer that it asks for, starting with an empty one. Payloads are skipped in two
/// steps.
fn parse_with_smallest_buffer(bytes: &[u8]) -> (ByteCounts, usize) {
    let mut parser = Parser::new(&limits());
    let (mut at, mut window, mut anomalies) = (0, 0, 0);
    loop {
        let rest = &bytes[at..];
        let at_end = window > rest.len();
        let input = &rest[..window.min(rest.len())];
        match parser.step(input, at_end) {
            Step::Need(more) => {
                assert!(more > input.len() && !at_end, "{more} bytes requested, {} given", input.len());
                window = more;
                continue;
            }
            Step::End => {
                assert!(rest.is_empty(), "{} bytes are left", rest.len());
                anomalies += parser.drain_anomalies().count();
                break;
            }
            Step::Frame { frame: Frame::Payload(bytes), .. } => {
                let available = bytes.min(rest.len() as u64);
                parser.advance(available / 2);
                parser.advance(available - available / 2);
                if available < bytes {
                    parser.truncate_payload();
                }
                at += available as usize;
            }
            Step::Frame { consumed, .. } => at += consumed,
        }
        anomalies += parser.drain_anomalies().count();
        assert_eq!(parser.offset(), at as u64);
        window = 0;
    }
    (parser.byte_counts(), anomalies)
}

/// Corrects the checksum of each block that looks like a header, unless the last byte of the field is odd, so that the
/// fuzzer can produce valid and invalid checksums.
fn with_checksums(data: &[u8]) -> Vec<u8> {
    let mut bytes = data.to_vec();
    for block in bytes.chunks_exact_mut(512) {
        let is_digits = block[148..154].iter().all(|byte| matches!(byte, b'0'..=b'7' | b' '));
        let is_header = &block[257..262] == b"ustar" || is_digits;
        if !is_header || block[155] & 1 == 1 {
            continue;
        }
        block[148..156].fill(b' ');
        let sum: u32 = block.iter().map(|byte| u32::from(*byte)).sum();
        block[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    }
    bytes
}
