//! Tar archives, also compared with the `tar` crate.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_archive::tar::write::write_sparse_header;
use veritar_archive::tar::{ByteCounts, Frame, Parser, Step, VolumeHeader};
use veritar_archive::{MemberAction, Sink, WalkOptions, WalkSummary, walk_open_ended_tar, walk_salvaged_tar, walk_tar};
use veritar_core::code::Severity;
use veritar_core::{Depth, Entry, EntryKind, Finding, Limits, normalized};
use veritar_io::{Chunk, Source};

use crate::limits;
use crate::pieces::{pieces, whole};

/// The ways to walk a tar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Method {
    Strict,
    Salvaging,
    /// The parser looks ahead, so the source must be in memory.
    SalvagingInMemory,
    OpenEnded,
    /// The limits are so low that small inputs reach them.
    WithLowLimits,
}

/// Reads the input in pieces of any size, and with the smallest buffer that the parser accepts. Entries, content and
/// findings must always be the same, and the byte counts must add up to the size of the input.
pub(crate) fn tar_frames(data: &[u8]) {
    let bytes = Bytes::from(with_checksums(data));
    let expected = walk_in_any_split(&bytes, Method::Strict);
    walk_in_any_split(&bytes, Method::Salvaging);
    for method in [Method::SalvagingInMemory, Method::OpenEnded, Method::WithLowLimits] {
        walk_whole(&bytes, method);
    }

    let skipped = walk(&mut *whole(&bytes), MemberAction::Skip, Method::Strict);
    assert_eq!((&expected.entries, &expected.findings), (&skipped.entries, &skipped.findings), "skipped");
    assert_eq!(expected.summary, skipped.summary, "skipped");

    let (counts, anomalies) = parse_with_smallest_buffer(&bytes);
    assert_eq!(expected.summary.counts, counts, "smallest buffer");
    let from_parser = expected.findings.iter().filter(|finding| !may_come_from_walk(finding.code.id));
    assert_eq!(from_parser.count(), anomalies, "smallest buffer");

    assert!(VolumeHeader::parse(&bytes).is_none_or(|volume| volume.bytes <= bytes.len()));
}

/// Whether the walk adds findings with this code to those of the parser.
fn may_come_from_walk(code: &str) -> bool {
    code.starts_with("mangled/") || code.starts_with("source/") || code == "tar/incremental"
}

/// The `tar` crate must list the same paths and sizes if there is no warning or error. Each member must also be the
/// same after veritar has written its headers and read them again.
pub(crate) fn tar_differential(data: &[u8]) {
    let bytes = Bytes::from(with_checksums(data));
    let options = WalkOptions { limits: &limits(), depth: Depth::default(), salvage: false };
    walk_tar(&mut *whole(&bytes), options, &mut Rewriter).expect("memory can be read");

    let ours = walk_whole(&bytes, Method::Strict);
    if ours.findings.iter().any(|finding| finding.severity > Severity::Info) || !ours.summary.is_complete {
        return;
    }
    let mut archive = ::tar::Archive::new(&bytes[..]);
    let mut expected = ours.entries.iter();
    for theirs in archive.entries().expect("a slice can be read") {
        let mut theirs = match theirs {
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
        // The crate ends a pax record at its first line feed, even if that is part of the value.
        let records = theirs.pax_extensions().expect("the records have been read");
        if records.into_iter().flatten().any(|record| record.is_err()) {
            return;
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

/// Writes the headers of each member, and compares the result of parsing them with the original.
struct Rewriter;

impl Sink for Rewriter {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let mut headers = Vec::new();
        // The writer refuses members that other programs could misread.
        if write_sparse_header(entry, &[], &mut headers).is_err() {
            return MemberAction::Skip;
        }

        let mut parser = Parser::new(&limits());
        let mut rest = headers.as_slice();
        loop {
            match parser.step(rest, true) {
                Step::Frame { consumed, frame: Frame::Extension(_) } => rest = &rest[consumed..],
                Step::Frame { frame: Frame::Member(member), .. } => {
                    assert_eq!(describe_metadata(&member.entry), describe_metadata(entry));
                    return MemberAction::Skip;
                }
                _ => panic!("the headers of {entry:?} cannot be read"),
            }
        }
    }
}

/// Describes an entry without the fields that depend on where and how it is stored.
fn describe_metadata(entry: &Entry<'_>) -> String {
    format!("{:?}", Entry { stored_size: 0, offset: 0, archive: 0, salvaged: false, ..entry.clone() })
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
    method: Method,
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

fn walk_in_any_split(bytes: &Bytes, method: Method) -> WalkRecord {
    let expected = walk_whole(bytes, method);
    for (name, mut source) in pieces(bytes) {
        assert_eq!(expected, walk(&mut *source, MemberAction::Read, method), "{method:?}, {name}");
    }
    expected
}

fn walk_whole(bytes: &Bytes, method: Method) -> WalkRecord {
    let record = walk(&mut *whole(bytes), MemberAction::Read, method);
    assert_eq!(record.summary.counts.total_bytes(), bytes.len() as u64, "{method:?}: bytes are not accounted for");
    record
}

fn limits_for(method: Method) -> Limits {
    let mut limits = limits();
    // Holes are only counted here, so that they cost nothing.
    limits.hole_bytes = u64::MAX;
    if method == Method::WithLowLimits {
        (limits.extension_headers, limits.extension_bytes) = (2, 512);
        (limits.path_bytes_warn, limits.path_bytes, limits.path_depth) = (110, 200, 4);
        (limits.sparse_regions, limits.hole_bytes) = (4, 256);
    }
    limits
}

fn walk(source: &mut dyn Source, action: MemberAction, method: Method) -> WalkRecord {
    let mut recorder = Recorder {
        action,
        method,
        entries: Vec::new(),
        findings: Vec::new(),
        content: Vec::new(),
        holes: 0,
        hasher: DefaultHasher::new(),
        next: None,
        is_open: false,
    };
    let salvage = matches!(method, Method::Salvaging | Method::SalvagingInMemory);
    let options = WalkOptions { limits: &limits_for(method), depth: Depth::default(), salvage };
    let summary = match method {
        Method::SalvagingInMemory => walk_salvaged_tar(source, options, &mut recorder),
        Method::OpenEnded => walk_open_ended_tar(source, options, &mut recorder),
        Method::Strict | Method::Salvaging | Method::WithLowLimits => walk_tar(source, options, &mut recorder),
    };
    let summary = summary.expect("memory can be read");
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
        self.hasher.write(&chunk.bytes);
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
                // Looking ahead also reveals that only a part of the padding is lost.
                _ if self.method == Method::SalvagingInMemory => !is_complete || *bytes == entry.stored_size,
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
                anomalies += count_anomalies(&mut parser);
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
        anomalies += count_anomalies(&mut parser);
        assert_eq!(parser.offset(), at as u64);
        window = 0;
    }
    (parser.byte_counts(), anomalies)
}

fn count_anomalies(parser: &mut Parser) -> usize {
    parser.drain_anomalies().filter(|anomaly| !may_come_from_walk(anomaly.kind.code().id)).count()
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
