//! The parser: a state machine that splits a tar into frames. Each state is named after what the parser waits for.
//!
//! The *other readers* in this file are tar programs that assume a different payload size for some member, and
//! therefore look for the next header elsewhere. `differential.rs` explains how the parser follows them.

use std::ops::ControlFlow;

use veritar_core::{EntryKind, Limits, to_u64, to_usize};

use super::anomaly::{Anomaly, AnomalyKind};
use super::differential::{AlternateChain, Differential, next_header};
use super::dumpdir;
use super::extension::{ExtensionKind, Extensions};
use super::frame::{ByteCounts, EndMarker, Frame, Step};
use super::header::{BLOCK_BYTES, Checksum, RawHeader};
use super::member::PayloadLayout;
use super::misplaced::MisplacedField;
use super::number::NumberError;
use super::sparse::{Extent, SparseMap, TextMapParser};
use super::write::padding_bytes;

mod end;
mod member_header;
mod salvage;
mod sparse_map;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum State {
    #[default]
    AwaitingHeader,
    /// Another block of an old GNU or star sparse map.
    AwaitingSparseBlock,
    /// The sparse map of GNU format 1.0, at the start of the payload.
    AwaitingTextMap {
        remaining: u64,
    },
    AwaitingPayload {
        remaining: u64,
    },
    AwaitingPadding {
        bytes: usize,
    },
    AwaitingSecondZeroBlock,
    /// The end-of-archive marker has been read. `since` is the offset just after the marker's first block.
    /// `trailing_data` is the offset of the first non-zero byte from there on.
    AwaitingEndOfInput {
        since: u64,
        trailing_data: Option<u64>,
    },
    /// The archive has ended, and arbitrary bytes may follow. See [`Parser::with_open_end`].
    SkippingFiller,
    /// The parser lost track of the headers at the offset `since`. The cause was damage, or else a limit. After a
    /// limit, the parser does not search for another header.
    AwaitingResync {
        since: u64,
        is_damage: bool,
    },
    Ended,
}

/// Extension headers before the next member.
#[derive(Debug, Clone, Copy)]
struct PendingExtensions {
    offset: u64,
    headers: u64,
    bytes: u64,
}

/// Parses a tar from slices. It does no I/O and keeps no input: the caller passes the bytes at [`Self::offset`] to
/// [`Self::step`], and drops what that consumed. The result does not depend on how the input is split.
///
/// See the [module documentation](super) for an example.
#[derive(Debug, Default)]
pub struct Parser {
    limits: Limits,
    state: State,
    offset: u64,
    byte_counts: ByteCounts,
    anomalies: Vec<Anomaly>,
    end_marker: EndMarker,
    is_damaged: bool,
    /// Whether to search for headers after damage.
    can_salvage: bool,
    /// Whether such a search has found a header.
    has_salvaged: bool,
    /// Whether each call of [`Self::step`] receives the whole rest of the input, so that the parser can look ahead.
    has_whole_input: bool,
    has_open_end: bool,
    /// Whether the first header is that of a program which writes no end-of-archive marker.
    writes_no_marker: bool,
    /// The name in the first member header, if the parser has the whole input.
    first_name: Vec<u8>,
    /// The extension headers that have been read for the next member.
    pending: Option<PendingExtensions>,
    extensions: Extensions,
    /// The directory listing in the pax header of the last member, until the walk takes it.
    pub(crate) pax_listing: Option<Vec<u8>>,
    /// A reused buffer for the path that consists of the prefix and name fields.
    joined_path: Vec<u8>,
    /// Whether a header has shown that this is a volume of a multi-volume archive. Such a header is either a numbered
    /// label or the continuation of a file.
    has_volume_header: bool,
    /// Whether [`AnomalyKind::AccessTimes`] was reported.
    has_access_times: bool,
    /// Offset and path of an access control list of Solaris, which should belong to the next member.
    access_list: Option<(u64, Vec<u8>)>,
    /// The payload size of the current member. All following fields except `alternate` also describe that member.
    payload_bytes: u64,
    is_member_damaged: bool,
    is_sparse: bool,
    sparse_map: SparseMap,
    text_map: TextMapParser,
    real_size: Option<u64>,
    /// The offset of the next header according to the octal size field of the current member. Some programs write a
    /// wrong size if a member is too large for that field. After damage, this offset helps to recognise that cause.
    next_by_octal_size: Option<u64>,
    /// Whether the member before the next header is known to end where its own header says. That is the case if it has
    /// no payload, or if its padding is zero.
    is_previous_intact: bool,
    /// The headers that other readers find, while they disagree with this parser.
    alternate: Option<AlternateChain>,
}

impl Parser {
    /// A parser at the start of a tar.
    #[must_use]
    pub fn new(limits: &Limits) -> Self {
        Self { limits: limits.clone(), ..Self::default() }
    }

    /// Searches for the next header after damage, at any offset, instead of giving up.
    #[must_use]
    pub fn salvaging(mut self) -> Self {
        self.can_salvage = true;
        self
    }

    /// Accepts an archive that ends after any member, or with one zero block and arbitrary filler, as duplicity writes
    /// it. Truncation then goes unnoticed, so a layer around the archive must detect it.
    #[must_use]
    pub fn with_open_end(mut self) -> Self {
        self.has_open_end = true;
        self
    }

    /// Offset of the next byte to parse.
    #[must_use]
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Returns how many bytes of each kind have been parsed so far.
    #[must_use]
    pub fn byte_counts(&self) -> ByteCounts {
        self.byte_counts
    }

    /// Returns the end-of-archive marker of the first archive. The result is final after [`Step::End`].
    #[must_use]
    pub fn end_marker(&self) -> EndMarker {
        self.end_marker
    }

    /// Whether all members were read: false after truncation, damage or a limit.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        !self.is_damaged
    }

    /// Whether more of the current member follows: a sparse map, payload or a hole.
    #[must_use]
    pub fn is_inside_member(&self) -> bool {
        use State::{AwaitingPayload, AwaitingSparseBlock, AwaitingTextMap};
        matches!(self.state, AwaitingSparseBlock | AwaitingTextMap { .. } | AwaitingPayload { .. })
    }

    /// Whether the content of the current member is intact so far, which means that it is not truncated and has no
    /// invalid sparse map.
    #[must_use]
    pub fn is_member_complete(&self) -> bool {
        !self.is_member_damaged
    }

    /// Whether the previous member ended where its header says, which suggests that no bytes were inserted into it or
    /// removed from it.
    #[must_use]
    pub fn is_previous_intact(&self) -> bool {
        self.is_previous_intact || self.byte_counts.members == 0
    }

    /// Whether the next block should be a header.
    #[must_use]
    pub fn awaits_header(&self) -> bool {
        self.state == State::AwaitingHeader
    }

    /// Whether [`Self::drain_anomalies`] has anything to return.
    #[must_use]
    pub fn has_anomalies(&self) -> bool {
        !self.anomalies.is_empty()
    }

    /// Returns and forgets the anomalies found since the last call.
    pub fn drain_anomalies(&mut self) -> std::vec::Drain<'_, Anomaly> {
        self.anomalies.drain(..)
    }

    /// Parses the next frame. `input` starts at [`Self::offset`] and may be of any length. `at_end` means that no more
    /// input follows.
    pub fn step<'p>(&'p mut self, input: &'p [u8], at_end: bool) -> Step<'p> {
        match self.state {
            State::AwaitingHeader => self.read_header(input, at_end),
            State::AwaitingSparseBlock => self.read_sparse_block(input, at_end),
            State::AwaitingTextMap { remaining } => self.read_text_map(input, at_end, remaining),
            State::AwaitingPayload { remaining } => self.next_payload(input, at_end, remaining),
            State::AwaitingPadding { bytes } => self.read_padding(input, at_end, bytes),
            State::AwaitingSecondZeroBlock => self.read_second_zero_block(input, at_end),
            State::AwaitingEndOfInput { since, trailing_data } => {
                self.read_trailer(input, at_end, since, trailing_data)
            }
            State::SkippingFiller => self.skip_filler(input, at_end),
            State::AwaitingResync { since, is_damage } => self.resync(input, at_end, since, is_damage),
            State::Ended => Step::End,
        }
    }

    /// Tells the parser that the caller read or skipped `bytes` of the current payload.
    pub fn advance(&mut self, bytes: u64) {
        if let State::AwaitingPayload { remaining } = self.state {
            let bytes = bytes.min(remaining);
            self.offset = self.offset.saturating_add(bytes);
            self.byte_counts.payload_bytes = self.byte_counts.payload_bytes.saturating_add(bytes);
            if self.is_sparse {
                self.sparse_map.advance(bytes);
            }
            self.state = match remaining.saturating_sub(bytes) {
                0 if !self.is_sparse || self.sparse_map.is_finished() => self.after_payload(),
                remaining => State::AwaitingPayload { remaining },
            };
        }
    }

    /// Tells the parser that the input ended inside the current payload.
    pub fn truncate_payload(&mut self) {
        if let State::AwaitingPayload { remaining } = self.state {
            self.truncate("a member's payload", self.payload_bytes, self.payload_bytes.saturating_sub(remaining));
        }
    }

    fn report(&mut self, offset: u64, kind: AnomalyKind) {
        self.anomalies.push(Anomaly { offset, kind });
    }

    /// Passes over `bytes` of the input and adds them to a counter.
    fn consume(&mut self, bytes: usize, counter: fn(&mut ByteCounts) -> &mut u64) {
        let counter = counter(&mut self.byte_counts);
        *counter = counter.saturating_add(to_u64(bytes));
        self.offset = self.offset.saturating_add(to_u64(bytes));
    }

    // Headers

    fn read_header<'p>(&'p mut self, input: &'p [u8], at_end: bool) -> Step<'p> {
        if self.pending.is_none() {
            self.extensions.local.clear();
        }
        let Some(header) = RawHeader::first(input) else {
            if at_end && input.is_empty() {
                return self.end_without_marker();
            }
            return self.incomplete(input, at_end, "a member header", BLOCK_BYTES);
        };

        self.end_alternate_unless_ahead();
        if self.is_end_marker(header, input) {
            self.end_extensions();
            self.state = if self.has_open_end { State::SkippingFiller } else { State::AwaitingSecondZeroBlock };
            return self.read_zero_block();
        }

        let earlier_anomalies = self.anomalies.len();
        match header.checksum() {
            Checksum::Unsigned => {}
            Checksum::Signed => self.report(self.offset, AnomalyKind::SignedChecksum),
            Checksum::Mismatch { stored, computed } => {
                self.report_full_size_field();
                self.report(self.offset, AnomalyKind::InvalidHeader { stored, computed });
                if self.can_salvage && self.byte_counts.members > 0 {
                    self.report(self.offset, AnomalyKind::SuspectMember);
                }
                return self.lose_sync(input, at_end);
            }
        }
        if let Some(byte) = header.invalid_checksum_byte() {
            self.report(self.offset, AnomalyKind::InvalidNumber("checksum", NumberError::TrailingByte(byte)));
        }
        // bsdtar also counts an access control list of Solaris.
        self.extensions.is_pax_archive |= matches!(header.typeflag(), b'x' | b'X' | b'g' | b'A');
        match ExtensionKind::of(header.typeflag()) {
            Some(kind) => self.read_extension(input, at_end, header, kind, earlier_anomalies),
            None => self.read_member(input, at_end, header),
        }
    }

    /// Whether `header`, the first block of `input`, begins the end-of-archive marker.
    #[inline]
    fn is_end_marker(&self, header: RawHeader<'_>, input: &[u8]) -> bool {
        if !header.is_zero() {
            return false;
        }
        let is_damage = self.has_whole_input && salvage::is_zeroed_header(input);
        !is_damage
    }

    /// Ends an archive whose input stops exactly where a header should be.
    fn end_without_marker(&mut self) -> Step<'static> {
        self.end_alternate_unless_ahead();
        self.alternate = None;
        self.end_extensions();
        if self.is_volume() {
            self.report(self.offset, AnomalyKind::NextVolume(0));
            self.is_damaged = true;
        } else if self.has_open_end {
            self.end_marker = EndMarker::Complete;
        } else if self.writes_no_marker {
            self.report(self.offset, AnomalyKind::UnmarkedEnd);
        } else {
            self.report(self.offset, AnomalyKind::EndMarkerMissing);
        }
        self.state = State::Ended;
        Step::End
    }

    /// `earlier_anomalies` is the number of anomalies that were found before this header.
    fn read_extension<'p>(
        &'p mut self,
        input: &'p [u8],
        at_end: bool,
        header: RawHeader<'_>,
        kind: ExtensionKind,
        earlier_anomalies: usize,
    ) -> Step<'p> {
        if let Err((field, error)) = header.check_numbers() {
            self.report(self.offset, AnomalyKind::InvalidNumber(field, error));
        }
        let size = match extension_size(header) {
            Ok(size) => size,
            Err(anomaly) => {
                self.report(self.offset, anomaly);
                return self.lose_sync(input, at_end);
            }
        };

        let mut pending = self.pending.unwrap_or(PendingExtensions { offset: self.offset, headers: 0, bytes: 0 });
        pending.headers = pending.headers.saturating_add(1);
        pending.bytes = pending.bytes.saturating_add(size);
        let mut max_bytes = self.limits.extension_bytes;
        if size > max_bytes && kind == ExtensionKind::Local {
            let start_bytes = to_usize(size).min(dumpdir::PAX_START_BYTES).saturating_add(BLOCK_BYTES);
            match input.get(BLOCK_BYTES..start_bytes) {
                Some(start) => max_bytes = dumpdir::max_pax_bytes(start, max_bytes),
                None if at_end => {}
                None => {
                    self.anomalies.truncate(earlier_anomalies);
                    return Step::Need(start_bytes);
                }
            }
        }
        for (name, limit, wanted) in [
            ("extension-headers", self.limits.extension_headers, pending.headers),
            ("extension-bytes", max_bytes, pending.bytes),
        ] {
            if wanted > limit {
                return self.stop_at_limit(input, name, limit, wanted);
            }
        }

        let payload_bytes = to_usize(size);
        let padded_bytes = payload_bytes.checked_next_multiple_of(BLOCK_BYTES).unwrap_or(usize::MAX);
        let frame_bytes = padded_bytes.saturating_add(BLOCK_BYTES);
        let Some(frame) = input.get(..frame_bytes) else {
            if !at_end {
                // The next step reads this header again, and finds its anomalies a second time.
                self.anomalies.truncate(earlier_anomalies);
            }
            return self.incomplete(input, at_end, "an extension header", frame_bytes);
        };
        let body = frame.get(BLOCK_BYTES..).unwrap_or_default();
        let (payload, padding) = body.split_at_checked(payload_bytes).unwrap_or_default();
        let payload_offset = self.offset.saturating_add(to_u64(BLOCK_BYTES));
        self.check_extension_padding(kind, payload, padding);

        let Self { extensions, anomalies, .. } = self;
        let overrides = if kind == ExtensionKind::Global { &mut extensions.global } else { &mut extensions.local };
        overrides.read(kind, payload, &mut |offset, kind| {
            anomalies.push(Anomaly { offset: payload_offset.saturating_add(to_u64(offset)), kind });
        });
        // A global header needs no member after it.
        if kind != ExtensionKind::Global {
            self.pending = Some(pending);
        }
        self.consume(frame_bytes, |counts| &mut counts.header_bytes);
        Step::Frame { consumed: frame_bytes, frame: Frame::Extension(kind) }
    }

    /// Reports padding that is not zero after the payload of the extension header at the current offset.
    fn check_extension_padding(&mut self, kind: ExtensionKind, payload: &[u8], padding: &[u8]) {
        if padding.iter().all(|byte| *byte == 0) {
            return;
        }
        let padding_offset = self.offset.saturating_add(to_u64(BLOCK_BYTES)).saturating_add(to_u64(payload.len()));
        self.report(padding_offset, AnomalyKind::NonZeroPadding);

        // Some readers read a name up to its first NUL, even if that lies in the padding.
        let is_name = matches!(kind, ExtensionKind::LongName | ExtensionKind::LongLink);
        if is_name && padding.first() != Some(&0) && !payload.contains(&0) {
            self.report(self.offset, AnomalyKind::MisplacedField(MisplacedField::NameInPadding));
        }
    }

    /// Reports extension headers that no member follows.
    fn end_extensions(&mut self) {
        if let Some(pending) = self.pending.take() {
            self.report(pending.offset, AnomalyKind::OrphanExtension);
        }
        if let Some((offset, _)) = self.access_list.take() {
            self.report(offset, AnomalyKind::MisplacedField(MisplacedField::LoneAccessList));
        }
    }

    /// Takes the times from the pax header that was just read.
    pub(crate) fn take_other_times(&mut self) -> Option<veritar_core::OtherTimes> {
        self.extensions.local.other_times.take()
    }

    // Payload

    fn begin_payload(&mut self, header: RawHeader<'_>, layout: &PayloadLayout) {
        self.payload_bytes = layout.stored_size;
        self.is_member_damaged = false;
        self.is_sparse = layout.kind == EntryKind::Sparse;
        let is_octal = self.extensions.local.size.is_none() && !header.has_binary_size();
        self.next_by_octal_size = if is_octal { next_header(self.offset, layout.stored_size) } else { None };
        self.is_previous_intact = self.payload_bytes == 0;
        if self.is_sparse {
            return self.begin_sparse_map(header, layout);
        }
        self.state = match self.payload_bytes {
            0 => State::AwaitingHeader,
            remaining => State::AwaitingPayload { remaining },
        };
    }

    fn next_payload<'p>(&'p mut self, input: &'p [u8], at_end: bool, remaining: u64) -> Step<'p> {
        let mut bytes = remaining;
        if self.is_sparse {
            match self.sparse_map.next_extent() {
                Some(Extent::Hole(hole)) => {
                    if remaining == 0 && self.sparse_map.is_finished() {
                        self.state = self.after_payload();
                    }
                    return Step::Frame { consumed: 0, frame: Frame::Hole(hole) };
                }
                Some(Extent::Data(data)) => bytes = bytes.min(data),
                None => {}
            }
        }

        // Other readers may expect a header at this very offset, so examine what they find. `follow` either moves
        // their next header forward or ends their chain.
        if let Some(chain) = &mut self.alternate
            && chain.next_header == self.offset
        {
            let block = RawHeader::first(input);
            if block.is_none() && !at_end {
                return Step::Need(BLOCK_BYTES);
            }
            if let ControlFlow::Break(differential) = chain.follow(block) {
                self.end_alternate(differential);
            }
        }

        // The frame ends at their next header, so that the next call can examine it. If the parser has already passed
        // that offset, `end_alternate_unless_ahead` ends the chain after this member.
        if let Some(chain) = &self.alternate
            && chain.next_header > self.offset
        {
            bytes = bytes.min(chain.next_header.saturating_sub(self.offset));
        }
        Step::Frame { consumed: 0, frame: Frame::Payload(bytes) }
    }

    fn after_payload(&self) -> State {
        match padding_bytes(self.payload_bytes) {
            0 => State::AwaitingHeader,
            bytes => State::AwaitingPadding { bytes },
        }
    }

    fn read_padding<'p>(&'p mut self, input: &'p [u8], at_end: bool, bytes: usize) -> Step<'p> {
        let Some(padding) = input.get(..bytes) else {
            return self.incomplete(input, at_end, "a member's padding", bytes);
        };
        // Comparing all bytes at once is fastest, and nearly always enough.
        let is_zero = Some(padding) == const { &[0; BLOCK_BYTES] }.get(..bytes);
        if !is_zero && let Some(index) = padding.iter().position(|byte| *byte != 0) {
            self.report(self.offset.saturating_add(to_u64(index)), AnomalyKind::NonZeroPadding);
        }
        self.is_previous_intact = is_zero;
        self.consume(bytes, |counts| &mut counts.padding_bytes);
        self.state = State::AwaitingHeader;
        Step::Frame { consumed: bytes, frame: Frame::Padding }
    }

    // Other readers

    /// Ends `alternate`, the chain of headers that the other readers follow, unless its next header is still ahead.
    ///
    /// This is called wherever this parser expects a header. If the chain expects one at the same offset, all readers
    /// agree again. If the parser has already passed the chain's offset, the other readers found no header there.
    fn end_alternate_unless_ahead(&mut self) {
        let offset = self.offset;
        let differential = match &mut self.alternate {
            Some(chain) if chain.next_header == offset => chain.rejoin(),
            Some(chain) if chain.next_header < offset => chain.end_without_header(chain.next_header),
            _ => return,
        };
        self.end_alternate(differential);
    }

    fn end_alternate(&mut self, differential: Option<Differential>) {
        if let (Some(chain), Some(differential)) = (self.alternate.take(), differential) {
            self.report(chain.start, AnomalyKind::ParserDifferential(Box::new(differential)));
        }
    }
}

/// Returns the size of the payload of an extension header.
fn extension_size(header: RawHeader<'_>) -> Result<u64, AnomalyKind> {
    let size = header.size().map_err(|error| AnomalyKind::InvalidNumber("size", error))?;
    size.unsigned().ok_or(AnomalyKind::NegativeNumber("size"))
}
