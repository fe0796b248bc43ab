//! The loop that reads a tar. It takes bytes from the source, asks the parser what they are, and calls the sink.
//!
//! This is the hot path of the whole program. Payload goes from the source to the sink without a copy, and skipped
//! payload is never read.

use std::io;
use std::ops::ControlFlow;

use veritar_core::{Depth, Finding, Limits, Location, code, escaped};
use veritar_envelope::Format;
use veritar_io::{CHUNK_BYTES, Source, prefetch};

use super::damage::{DamageContext, DamagedFrame};
use super::leftovers::{LARGE_FILE_BYTES, LOOKAHEAD_BYTES, MAX_RECORD_BYTES, RecentBytes, is_intact_with_leftovers};
use super::sink::{MemberAction, Segment, Sink};
use crate::tar::{
    Anomaly, AnomalyKind, BLOCK_BYTES, ByteCounts, Dumpdir, EndMarker, ExtensionKind, Frame, Member, Parser, RawHeader,
    Step,
};

/// The maximum payload that is passed to the sink in one call. The pieces are large because, for a mapped file, the
/// calls cost more than the bytes.
const DATA_BYTES: usize = 4 * CHUNK_BYTES;

/// The number of bytes after a payload that are prefetched into the CPU cache, to cover the padding and the next
/// header. With small members in a mapped file, waiting for memory takes longer than everything else.
const NEXT_HEADER_BYTES: usize = 1024;

/// The number of bytes at the start of a payload that are prefetched for a sink that reads the members.
const PAYLOAD_START_BYTES: usize = 1024;

/// The number of bytes that the walk parses before it advances the source.
const BATCH_BYTES: usize = DATA_BYTES;

/// If members are at most this large on average, the walk touches nearly every page of the archive even if it skips all
/// payload. It is then worth prefetching the pages.
const SMALL_MEMBER_BYTES: u64 = 16 << 10;

/// The result of a walk over a tar stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalkSummary {
    /// How many bytes were headers, payload, padding and so on.
    pub counts: ByteCounts,
    /// The end-of-archive marker.
    pub end_marker: EndMarker,
    /// Whether every member was read to its end.
    pub is_complete: bool,
    /// Whether the sink ended the walk early.
    pub is_stopped: bool,
    /// `Tar`, `Cpio`, `Zip`, or `File` for a single file that is read like an archive with one member.
    pub format: Format,
}

/// The options of a walk.
#[derive(Debug, Clone, Copy)]
pub struct WalkOptions<'a> {
    /// Bounds on what the archive may demand.
    pub limits: &'a Limits,
    /// The number of layers around the archive. It is used in the locations of findings.
    pub depth: Depth,
    /// Whether to search for members after damage, at any byte.
    pub salvage: bool,
}

/// Walks the tar stream that starts at the position of `source`.
///
/// # Errors
/// The source could not be read.
pub fn walk_tar(source: &mut dyn Source, options: WalkOptions<'_>, sink: &mut dyn Sink) -> io::Result<WalkSummary> {
    let parser = Parser::new(options.limits);
    walk_with(if options.salvage { parser.salvaging() } else { parser }, source, options, sink)
}

/// Like [`walk_tar`], but for a damaged tar that is completely in memory. The parser can then look ahead, and finds
/// more members.
///
/// # Errors
/// The source could not be read.
pub fn walk_salvaged_tar(
    source: &mut dyn Source,
    options: WalkOptions<'_>,
    sink: &mut dyn Sink,
) -> io::Result<WalkSummary> {
    // Looking ahead would take the headers among the leftovers of an intact archive for members.
    let parser = Parser::new(options.limits);
    let is_intact = source.shared_bytes().is_some_and(|tar| is_intact_with_leftovers(tar, options));
    walk_with(if is_intact { parser } else { parser.salvaging_whole_input() }, source, options, sink)
}

/// Like [`walk_tar`], but for a tar without a regular end. See [`Parser::with_open_end`].
///
/// # Errors
/// The source could not be read.
pub fn walk_open_ended_tar(
    source: &mut dyn Source,
    options: WalkOptions<'_>,
    sink: &mut dyn Sink,
) -> io::Result<WalkSummary> {
    walk_with(Parser::new(options.limits).with_open_end(), source, options, sink)
}

fn walk_with(
    mut parser: Parser,
    source: &mut dyn Source,
    options: WalkOptions<'_>,
    sink: &mut dyn Sink,
) -> io::Result<WalkSummary> {
    let mut walk = Walk {
        depth: options.depth,
        path: Vec::new(),
        action: MemberAction::Skip,
        has_members: false,
        is_member_open: false,
        hole_bytes: 0,
        is_hole_dropped: false,
        dumpdir: None,
        pax_times: None,
        damage: DamageContext::default(),
        recent: None,
        archive_start: None,
    };

    let mut needed = BLOCK_BYTES;
    let (mut batch_start, mut members_before) = (0, 0);
    loop {
        let input = source.peek(needed)?;
        let is_end = input.len() < needed;
        let (consumed, next) = walk.step_through(input, is_end, &mut parser, options.limits, sink);
        source.skip(consumed as u64)?;

        // After a full batch of small members, more of them are likely to follow.
        let batch_bytes = parser.offset().saturating_sub(batch_start);
        if batch_bytes >= BATCH_BYTES as u64 {
            let members = parser.byte_counts().members;
            if (members - members_before).saturating_mul(SMALL_MEMBER_BYTES) >= batch_bytes {
                source.prefetch_pages();
            }
            (batch_start, members_before) = (parser.offset(), members);
        }

        needed = BLOCK_BYTES;
        match next {
            Next::Peek(bytes) => needed = bytes,
            Next::Payload(bytes) => {
                let offset = parser.offset();
                walk.payload(source, &mut parser, bytes, sink)?;
                sink.segment(&Segment { offset, bytes: parser.offset().saturating_sub(offset), kind: "payload" });
                walk.finish_member(&mut parser, sink);
            }
            Next::Examine { frame, bytes } => {
                walk.damage.examine(frame, &parser, source)?;
                walk.finish_member(&mut parser, sink);
                source.skip(bytes as u64)?;
            }
            Next::Trailer => walk.skip_leftovers(source, &mut parser, sink)?,
            Next::End => return Ok(summary(&parser, false)),
        }
        if walk.action == MemberAction::Stop {
            return Ok(summary(&parser, true));
        }
    }
}

/// The next thing that the walk needs from the source.
enum Next {
    /// At least this many contiguous bytes.
    Peek(usize),
    /// A payload that the sink reads, or that is not buffered completely.
    Payload(u64),
    /// The bytes around a damaged frame, which is then skipped.
    Examine { frame: DamagedFrame, bytes: usize },
    /// The bytes after the end-of-archive marker.
    Trailer,
    /// Nothing: the stream ended.
    End,
}

/// The state of the walk between frames.
struct Walk {
    depth: Depth,
    /// Path of the current member.
    path: Vec<u8>,
    action: MemberAction,
    has_members: bool,
    /// Whether the sink still has to see the end of the current member.
    is_member_open: bool,
    /// Bytes of holes passed on so far, in all members.
    hole_bytes: u64,
    /// Whether a hole of the current member was dropped because of the limit.
    is_hole_dropped: bool,
    /// The offset of the current member and its directory listing, while a `D` member of an incremental backup is read.
    dumpdir: Option<(u64, Dumpdir)>,
    /// The times from the pax header of the next member.
    pax_times: Option<veritar_core::OtherTimes>,
    damage: DamageContext,
    /// It is set once the first header or the padding of a member suggests an old program.
    recent: Option<RecentBytes>,
    /// The offset of the first member of the current archive.
    archive_start: Option<u64>,
}

impl Walk {
    /// Parses `input` until the source is needed again. Returns the number of bytes consumed, and what is needed next.
    ///
    /// Many small members fit into one `input`. Calling the source for each of their frames would cost as much as
    /// parsing them.
    fn step_through(
        &mut self,
        input: &[u8],
        is_end: bool,
        parser: &mut Parser,
        limits: &Limits,
        sink: &mut dyn Sink,
    ) -> (usize, Next) {
        let mut consumed = 0;
        while consumed < BATCH_BYTES && self.action != MemberAction::Stop {
            let rest = input.get(consumed..).unwrap_or_default();
            let offset = parser.offset();
            if parser.awaits_header() {
                // The next header is fetched from memory while this one is parsed.
                prefetch::<NEXT_HEADER_BYTES>(after_payload(rest));
                if self.action == MemberAction::Read {
                    prefetch::<PAYLOAD_START_BYTES>(rest.get(BLOCK_BYTES..).unwrap_or_default());
                }
            }
            match parser.step(rest, is_end) {
                Step::Need(bytes) => return (consumed, Next::Peek(bytes)),
                Step::End => {
                    if let Some(label) = parser.take_pax_label() {
                        sink.volume_label(&label);
                    }
                    self.report_anomalies(parser, sink);
                    return (consumed, Next::End);
                }
                Step::Frame { frame: Frame::Payload(bytes), .. } => {
                    self.report_anomalies(parser, sink);
                    // A payload that is skipped and lies within `input` needs no call of the source.
                    let is_skipped =
                        self.action == MemberAction::Skip && self.dumpdir.is_none() && self.recent.is_none();
                    let buffered = match usize::try_from(bytes) {
                        Ok(length) if is_skipped && length <= rest.len() => length,
                        _ => return (consumed, Next::Payload(bytes)),
                    };
                    parser.advance(bytes);
                    sink.segment(&Segment { offset, bytes, kind: "payload" });
                    consumed += buffered;
                }
                Step::Frame { frame: Frame::Hole(bytes), .. } => {
                    sink.segment(&Segment { offset, bytes: 0, kind: "hole" });
                    self.hole(bytes, offset, limits, sink);
                }
                Step::Frame { consumed: bytes, frame } => {
                    if let Frame::Member(member) = &frame {
                        self.begin_member(member, sink);
                    }
                    let damaged = DamagedFrame::of(&frame, bytes);
                    sink.segment(&Segment { offset, bytes: bytes as u64, kind: segment_kind(&frame) });
                    let is_marker = matches!(frame, Frame::EndMarker);
                    self.remember(rest, bytes);
                    if let Some(frame) = damaged {
                        return (consumed, Next::Examine { frame, bytes });
                    }
                    consumed += bytes;
                    if is_marker && parser.is_after_marker() {
                        return (consumed, Next::Trailer);
                    }
                }
            }
            self.finish_member(parser, sink);
        }
        (consumed, Next::Peek(BLOCK_BYTES))
    }

    /// Keeps the first `bytes` of `input`, if the archive may end with leftovers.
    #[inline]
    fn remember(&mut self, input: &[u8], bytes: usize) {
        if let Some(recent) = &mut self.recent {
            recent.push(input.get(..bytes).unwrap_or(input));
        }
    }

    fn skip_leftovers(&mut self, source: &mut dyn Source, parser: &mut Parser, sink: &mut dyn Sink) -> io::Result<()> {
        let offset = parser.offset();
        if let (Some(start), Some(recent)) = (self.archive_start.take(), &mut self.recent)
            && let Some(bytes) = recent.leftovers(offset - start, source.peek(LOOKAHEAD_BYTES)?)
        {
            parser.skip_leftovers(bytes);
            sink.segment(&Segment { offset, bytes: source.skip(bytes as u64)?, kind: segment_kind(&Frame::Trailer) });
        }
        self.report_anomalies(parser, sink);
        Ok(())
    }

    fn begin_member(&mut self, member: &Member<'_>, sink: &mut dyn Sink) {
        if self.archive_start.is_none() {
            self.archive_start = Some(member.offset);
            if member.header.may_be_old() {
                self.recent.get_or_insert_default();
            }
        }
        if let Some(times) = self.pax_times.take().or_else(|| member.header.other_times()) {
            sink.other_times(times);
        }
        sink.tar_type(member.header.typeflag());
        self.path.clear();
        self.path.extend_from_slice(member.path);
        self.dumpdir = (member.header.typeflag() == b'D').then(|| (member.offset, Dumpdir::default()));
        self.is_hole_dropped = false;
        self.action = sink.entry(&member.entry);
        self.has_members = true;
        self.is_member_open = true;
    }

    /// Reports anomalies, then ends the current member if the parser is past it.
    fn finish_member(&mut self, parser: &mut Parser, sink: &mut dyn Sink) {
        if let Some(times) = parser.take_other_times() {
            self.pax_times = Some(times);
        }
        if let Some(listing) = parser.pax_listing.take() {
            sink.directory_listing(&listing);
        }
        self.report_anomalies(parser, sink);
        let has_member_ended = self.is_member_open && !parser.is_inside_member();
        if !has_member_ended || self.action == MemberAction::Stop {
            return;
        }
        if let Some((offset, dumpdir)) = self.dumpdir.take() {
            self.report(Anomaly { offset, kind: AnomalyKind::Incremental(dumpdir) }, sink);
        }
        self.is_member_open = false;
        let flow = sink.end(parser.is_member_complete() && !self.is_hole_dropped);
        self.apply(flow);
    }

    /// Passes a hole to the sink, unless that would exceed the limit. Holes are limited because they cost nothing to
    /// store, but take long to hash.
    fn hole(&mut self, bytes: u64, offset: u64, limits: &Limits, sink: &mut dyn Sink) {
        if self.action != MemberAction::Read || self.is_hole_dropped {
            return;
        }
        let hole_bytes = self.hole_bytes.saturating_add(bytes);
        if hole_bytes > limits.hole_bytes {
            self.is_hole_dropped = true;
            let (limit, wanted) = (limits.hole_bytes, hole_bytes);
            // The sink decides whether it can do without the hole. If it cannot, the limit is reported as reached.
            let is_skip_accepted = sink.skip_hole();
            let kind = if is_skip_accepted {
                AnomalyKind::SkippedHole { limit, wanted }
            } else {
                AnomalyKind::Limit { name: "hole-bytes", limit, wanted }
            };
            return self.report(Anomaly { offset, kind }, sink);
        }
        self.hole_bytes = hole_bytes;
        let flow = sink.hole(bytes);
        self.apply(flow);
    }

    /// Stops the walk if the sink asked for it.
    fn apply(&mut self, flow: ControlFlow<()>) {
        if flow.is_break() {
            self.action = MemberAction::Stop;
        }
    }

    /// Reads or skips a payload of `bytes`, or as much of it as there is.
    fn payload(
        &mut self,
        source: &mut dyn Source,
        parser: &mut Parser,
        bytes: u64,
        sink: &mut dyn Sink,
    ) -> io::Result<()> {
        if let (Some(start), Some(recent)) = (self.archive_start, &mut self.recent)
            && bytes >= LARGE_FILE_BYTES
        {
            recent.begin_large_file(parser.offset() - start, source.peek(MAX_RECORD_BYTES)?);
        }
        let mut missing = bytes;
        if self.action == MemberAction::Skip && self.dumpdir.is_none() {
            let kept = if self.recent.is_some() { MAX_RECORD_BYTES as u64 } else { 0 };
            let skipped = source.skip(missing.saturating_sub(kept))?;
            parser.advance(skipped);
            missing -= skipped.min(missing);
        }
        while missing > 0 {
            let at_most = usize::try_from(missing).unwrap_or(DATA_BYTES).min(DATA_BYTES);
            let Some(chunk) = source.take(at_most)? else { break };
            parser.advance(chunk.bytes.len() as u64);
            missing -= (chunk.bytes.len() as u64).min(missing);
            self.remember(&chunk.bytes, chunk.bytes.len());
            if let Some((_, dumpdir)) = &mut self.dumpdir {
                dumpdir.feed(&chunk.bytes);
                sink.directory_listing(&chunk.bytes);
            }
            if self.action == MemberAction::Read && sink.data(&chunk).is_break() {
                self.action = MemberAction::Stop;
                return Ok(());
            }
        }
        if missing > 0 {
            parser.truncate_payload();
        } else if bytes == 0 {
            // Nothing was read, but the parser still has to leave the payload.
            parser.advance(0);
        }
        Ok(())
    }

    fn report_anomalies(&mut self, parser: &mut Parser, sink: &mut dyn Sink) {
        if parser.has_anomalies() {
            for anomaly in parser.drain_anomalies() {
                if anomaly.kind == AnomalyKind::NonZeroPadding {
                    self.recent.get_or_insert_default();
                }
                self.report(anomaly, sink);
            }
        }
    }

    /// Passes an anomaly to the sink as a finding, after up to two findings that explain its cause. A harmless anomaly
    /// is replaced by a note.
    fn report(&self, anomaly: Anomaly, sink: &mut dyn Sink) {
        if let AnomalyKind::VolumeLabel(label, _) = &anomaly.kind {
            sink.volume_label(label);
        }
        let location = Location::at(self.depth, anomaly.offset);
        let location = if concerns_member(&anomaly.kind) { location.of_entry(&self.path) } else { location };
        if let Some(note) = self.damage.harmless(&anomaly.kind, &location) {
            return sink.finding(&note);
        }

        // The causes are reported first, because they explain the anomaly.
        if matches!(anomaly.kind, AnomalyKind::TrailingData { .. }) && !self.has_members {
            let message = format!(
                "the data starts with {} zeros, which read as an empty archive; they have probably replaced its start",
                anomaly.offset
            );
            sink.finding(&Finding::new(&code::MANGLED_ZEROS, Location::at(self.depth, 0), message));
        }

        if let Some(cause) = self.damage.cause(&anomaly.kind, &location) {
            sink.finding(&cause);
        }

        let mut message = anomaly.kind.to_string();
        if matches!(anomaly.kind, AnomalyKind::InvalidHeader { .. }) && !self.path.is_empty() {
            message = format!("{message}; the previous member is {}", escaped(&self.path));
        }
        message += &self.damage.details(&anomaly.kind, self.depth);
        sink.finding(&Finding::new(anomaly.kind.code(), location, message).with_severity(anomaly.kind.severity()));
    }
}

/// Returns the bytes after the payload of the header at the start of `input`, which are the padding and the next
/// header. The header is not validated, because the result is only used for prefetching.
fn after_payload(input: &[u8]) -> &[u8] {
    let size = RawHeader::first(input).and_then(|header| header.size().ok()?.unsigned());
    let payload = size.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX);
    input.get(payload.saturating_add(BLOCK_BYTES)..).unwrap_or_default()
}

fn segment_kind(frame: &Frame<'_>) -> &'static str {
    match frame {
        Frame::Member(_) => "member header",
        Frame::Extension(ExtensionKind::Local) => "pax header",
        Frame::Extension(ExtensionKind::Global) => "global pax header",
        Frame::Extension(ExtensionKind::LongName) => "GNU long name",
        Frame::Extension(ExtensionKind::LongLink) => "GNU long link",
        Frame::SparseMap => "sparse map",
        Frame::Hole(_) => "hole",
        Frame::Payload(_) => "payload",
        Frame::Padding => "padding",
        Frame::EndMarker => "end marker",
        Frame::Trailer => "trailer",
        Frame::Lost => "lost",
    }
}

fn summary(parser: &Parser, is_stopped: bool) -> WalkSummary {
    WalkSummary {
        counts: parser.byte_counts(),
        end_marker: parser.end_marker(),
        is_complete: parser.is_complete(),
        is_stopped,
        format: Format::Tar,
    }
}

/// Whether an anomaly is about the current member rather than about the bytes between or after members.
fn concerns_member(kind: &AnomalyKind) -> bool {
    match kind {
        AnomalyKind::Truncated { inside, .. } => !matches!(*inside, "a member header" | "an extension header"),
        AnomalyKind::InvalidHeader { .. }
        | AnomalyKind::NextVolume(0)
        | AnomalyKind::EndMarkerMissing
        | AnomalyKind::UnmarkedEnd
        | AnomalyKind::Leftovers(_)
        | AnomalyKind::EndMarkerShort
        | AnomalyKind::LoneZeroBlock
        | AnomalyKind::SecondArchive
        | AnomalyKind::Salvaged(_)
        | AnomalyKind::ParserDifferential(_)
        | AnomalyKind::Resynced { .. }
        | AnomalyKind::TrailingData { .. }
        | AnomalyKind::ZerosAtEnd { .. }
        | AnomalyKind::LongPadding { .. }
        | AnomalyKind::PartialBlock { .. }
        | AnomalyKind::Lost { .. }
        | AnomalyKind::PaxRecord(_)
        | AnomalyKind::PaxValue(_)
        | AnomalyKind::PaxDuplicate(_)
        | AnomalyKind::PaxEmptyValue(_)
        | AnomalyKind::PaxGlobalValue(..)
        | AnomalyKind::RepeatedExtension(_)
        | AnomalyKind::OrphanExtension
        | AnomalyKind::SignedChecksum
        | AnomalyKind::NulInName(_)
        | AnomalyKind::NotUtf8(_)
        | AnomalyKind::Limit { .. } => false,
        _ => true,
    }
}
