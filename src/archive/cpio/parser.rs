//! The cpio parser, a state machine that splits an archive into frames. Each state is named after what the parser waits
//! for.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Limits, clipped_path, escaped_short, is_record_padding, to_u64};

use super::header::{CpioHeader, CpioVariant, HeaderError, candidates};
use crate::tar::{AnomalyKind, ByteCounts, EndMarker, check_path_length};

/// The length of the longest magic number.
const MAGIC_BYTES: usize = 6;

/// Trailing data of this length or more is an error. Shorter trailing data only causes a warning, because old programs
/// fill their last record with whatever was in their buffer. The records of `pax` have up to 32,256 bytes.
const MAX_RECORD_BYTES: u64 = 32 << 10;

/// Up to this many zeros after an archive are always treated as padding. This is the default record size of `pax`.
const MAX_SHORT_PADDING_BYTES: u64 = 10_240;

/// A longer name is treated as a damaged length field, because no checksum protects that field. A higher `path-bytes`
/// limit replaces this value.
const MAX_PLAUSIBLE_NAME_BYTES: u64 = 1 << 20;

/// The size of the smallest archive with a member.
const MIN_ARCHIVE_BYTES: usize = 236;

/// The answer of [`CpioParser::step`].
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most frames are members, and none is stored")]
pub(crate) enum CpioStep<'a> {
    /// The parser needs at least this many bytes in one piece.
    Need(usize),
    /// The input starts with a frame of this many bytes.
    Frame(usize, CpioFrame<'a>),
    /// This many bytes of payload follow. Read or skip them, and tell the parser.
    Payload(u64),
    /// Data in another format follows an archive. It counts as trailing data, unless the caller decodes it and calls
    /// [`CpioParser::resume`].
    OtherData,
    /// The input is over.
    End,
}

/// A part of a cpio archive.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most frames are members, and none is stored")]
pub(crate) enum CpioFrame<'a> {
    /// A member header.
    Member(CpioHeader<'a>),
    /// Bytes between a payload and the next header.
    Padding,
    /// The member `TRAILER!!!`.
    EndMarker,
    /// Bytes after the end marker, which are zeros that fill a record, or trailing data.
    Trailer,
    /// Bytes after damage, where no header was found.
    Lost,
}

/// Damage, or something unusual.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CpioAnomaly {
    /// The code of the finding.
    pub code: &'static Code,
    /// The severity, which may differ from the default of the code.
    pub severity: Severity,
    /// The offset in the input.
    pub offset: u64,
    /// The path of the most recent member, if the anomaly is about that member.
    pub path: Option<Vec<u8>>,
    /// The message of the finding.
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum State {
    #[default]
    AwaitingHeader,
    AwaitingPayload {
        remaining: u64,
    },
    AwaitingPadding {
        bytes: usize,
    },
    /// The end marker has been read. Zeros or another archive may follow.
    AwaitingArchive,
    /// Trailing data started at the offset `since`.
    AwaitingEndOfInput {
        since: u64,
    },
    /// The header at the offset `since` was invalid, so the position of the next one is unknown.
    AwaitingResync {
        since: u64,
    },
    Ended,
}

/// Parses cpio from slices, and keeps no input. The result does not depend on how the input is split.
#[derive(Debug, Default)]
pub(crate) struct CpioParser {
    limits: Limits,
    max_name_bytes: u64,
    can_salvage: bool,
    state: State,
    /// The variant of the current archive. It is `None` until a magic number has been found.
    variant: Option<CpioVariant>,
    counts: ByteCounts,
    anomalies: Vec<CpioAnomaly>,
    end_marker: EndMarker,
    is_damaged: bool,
    has_salvaged: bool,
    /// The number of zeros since the last archive.
    zeros: u64,
    /// The path of the most recent member.
    path: Vec<u8>,
    /// The payload size of that member.
    size: u64,
    /// The checksum in its header, if there is one to verify.
    checksum: Option<u32>,
    /// The sum of the payload bytes that have been read so far.
    sum: u32,
}

impl CpioParser {
    /// Creates a parser at the start of an archive. With `can_salvage`, it searches for the next header after damage.
    #[must_use]
    pub(crate) fn new(limits: &Limits, can_salvage: bool) -> Self {
        Self {
            max_name_bytes: limits.path_bytes.max(MAX_PLAUSIBLE_NAME_BYTES),
            limits: limits.clone(),
            can_salvage,
            ..Self::default()
        }
    }

    /// Returns the offset of the next byte to parse.
    #[must_use]
    pub(crate) fn offset(&self) -> u64 {
        self.counts.total_bytes()
    }

    /// Returns how many bytes of each kind have been parsed so far.
    #[must_use]
    pub(crate) fn byte_counts(&self) -> ByteCounts {
        self.counts
    }

    /// The end marker of the last archive.
    #[must_use]
    pub(crate) fn end_marker(&self) -> EndMarker {
        self.end_marker
    }

    /// Whether all members were read: false after truncation or lost sync.
    #[must_use]
    pub(crate) fn is_complete(&self) -> bool {
        !self.is_damaged
    }

    /// The variant of the current archive.
    #[must_use]
    pub(crate) fn variant(&self) -> Option<CpioVariant> {
        self.variant
    }

    /// Whether the payload has a checksum, so that it must not be skipped.
    #[must_use]
    pub(crate) fn needs_payload(&self) -> bool {
        self.checksum.is_some()
    }

    /// Returns and forgets the anomalies found since the last call.
    pub(crate) fn drain_anomalies(&mut self) -> std::vec::Drain<'_, CpioAnomaly> {
        self.anomalies.drain(..)
    }

    /// Parses the next frame. `input` starts at [`Self::offset`], and `at_end` means that no more input follows.
    pub(crate) fn step<'a>(&mut self, input: &'a [u8], at_end: bool) -> CpioStep<'a> {
        match self.state {
            State::AwaitingHeader => self.read_header(input, at_end),
            State::AwaitingPayload { remaining } => CpioStep::Payload(remaining),
            State::AwaitingPadding { bytes } if input.len() < bytes && !at_end => CpioStep::Need(bytes),
            State::AwaitingPadding { bytes } => {
                self.state = State::AwaitingHeader;
                self.consume(bytes.min(input.len()), CpioFrame::Padding)
            }
            State::AwaitingArchive => self.read_after_archive(input, at_end),
            State::AwaitingEndOfInput { .. } | State::AwaitingResync { .. } if input.is_empty() && !at_end => {
                CpioStep::Need(1)
            }
            State::AwaitingEndOfInput { since } => self.read_trailing_data(input, since),
            State::AwaitingResync { since } => self.resync(input, at_end, since),
            State::Ended => CpioStep::End,
        }
    }

    /// Tells the parser that the caller read these bytes of the payload.
    pub(crate) fn read_payload(&mut self, bytes: &[u8]) {
        if self.needs_payload() {
            self.sum = bytes.iter().fold(self.sum, |sum, byte| sum.wrapping_add(u32::from(*byte)));
        }
        self.skip_payload(to_u64(bytes.len()));
    }

    /// Tells the parser that the caller skipped `bytes` of the payload.
    pub(crate) fn skip_payload(&mut self, bytes: u64) {
        let State::AwaitingPayload { remaining } = self.state else { return };
        self.counts.payload_bytes = self.counts.payload_bytes.saturating_add(bytes);
        self.state = State::AwaitingPayload { remaining: remaining.saturating_sub(bytes) };
    }

    /// Ends the payload, and returns whether it is complete.
    ///
    /// `has_more` only matters for an incomplete payload. It is true if the next header came too early, and false if
    /// the input ended.
    pub(crate) fn end_payload(&mut self, has_more: bool) -> bool {
        let State::AwaitingPayload { remaining } = self.state else { return true };
        let (path, size) = (escaped_short(&self.path), self.size);
        let read = size.saturating_sub(remaining);
        if remaining > 0 && has_more {
            let message = format!("{path} should have {size} bytes, but the next header follows after {read}");
            self.report_member(&code::CPIO_PARTIAL, message);
            self.is_damaged = true;
            self.state = State::AwaitingResync { since: self.offset() };
        } else if remaining > 0 {
            let message = format!("archive is truncated inside {path}: it has {read} of {size} bytes");
            self.report_member(&code::CPIO_TRUNCATED, message);
            self.is_damaged = true;
            self.state = State::Ended;
        } else {
            if let Some(stored) = self.checksum.filter(|stored| *stored != self.sum) {
                let message = format!("checksum mismatch in {path}: stored {stored:08x}, computed {:08x}", self.sum);
                self.report_member(&code::CPIO_CHECKSUM, message);
            }
            self.state = match self.variant.map_or(0, |variant| variant.padding(size)) {
                0 => State::AwaitingHeader,
                bytes => State::AwaitingPadding { bytes },
            };
        }
        remaining == 0
    }

    /// Makes the parser expect zeros or another archive. After [`CpioStep::OtherData`], the caller continues with the
    /// decoded form of that data.
    pub(crate) fn resume(&mut self) {
        self.state = State::AwaitingArchive;
    }

    fn read_header<'a>(&mut self, input: &'a [u8], at_end: bool) -> CpioStep<'a> {
        if self.variant.is_none() && input.len() < MAGIC_BYTES && !at_end {
            return CpioStep::Need(MAGIC_BYTES);
        }
        self.variant = self.variant.or_else(|| CpioVariant::of(input));

        let offset = self.offset();
        let mut header = match CpioHeader::parse(input, self.variant.unwrap_or(CpioVariant::Newc), self.max_name_bytes)
        {
            Ok(header) => header,
            Err(HeaderError::Incomplete(bytes)) if !at_end => return CpioStep::Need(bytes),
            Err(HeaderError::Incomplete(_)) => return self.read_truncated_header(input),
            Err(HeaderError::Invalid(reason)) => return self.lose_sync(reason),
        };

        if header.is_trailer() {
            self.end_marker = EndMarker::Complete;
            self.state = State::AwaitingArchive;
            self.path.clear();
            return self.consume(header.bytes, CpioFrame::EndMarker);
        }

        if self.counts.members == 0 {
            self.report(&code::CPIO_VARIANT, offset, format!("the variant is {}", header.variant.description()));
        }
        header.entry.offset = offset;
        header.entry.salvaged = self.has_salvaged;
        header.entry.path.clone_into(&mut self.path);
        self.check_path(&header);

        self.size = header.entry.stored_size;
        self.sum = 0;
        // Only one name of a hard-linked file has the content, but all names may carry its checksum.
        let is_link_without_content = self.size == 0 && header.links >= 2;
        self.checksum = if is_link_without_content { None } else { header.checksum };
        self.counts.members = self.counts.members.saturating_add(1);
        self.state = State::AwaitingPayload { remaining: self.size };
        self.consume(header.bytes, CpioFrame::Member(header))
    }

    /// Handles input that ends where a header should be, or inside a header.
    fn read_truncated_header(&mut self, input: &[u8]) -> CpioStep<'static> {
        let offset = self.offset();
        let place = if input.is_empty() { "between two members" } else { "inside a header" };
        let message = format!("archive is truncated {place}, before TRAILER!!!{}", self.previous_member());
        self.report(&code::CPIO_TRUNCATED, offset, message);
        self.is_damaged = true;

        if input.is_empty() {
            self.state = State::Ended;
            return CpioStep::End;
        }
        if !self.can_salvage {
            self.state = State::Ended;
            return self.consume(input.len(), CpioFrame::Lost);
        }
        // The header may only appear truncated because the length of its name is damaged, so more members may follow.
        self.state = State::AwaitingResync { since: offset };
        self.consume(1, CpioFrame::Lost)
    }

    /// Applies the same limits to the path as in a tar.
    fn check_path(&mut self, header: &CpioHeader<'_>) {
        let mut anomalies = Vec::new();
        check_path_length(header.entry.path, &self.limits, &mut |kind| anomalies.push(kind));
        let (link_bytes, limit) = (to_u64(header.entry.link.len()), self.limits.path_bytes);
        if link_bytes > limit {
            anomalies.push(AnomalyKind::Limit { name: "path-bytes", limit, wanted: link_bytes });
        }
        for kind in anomalies {
            let path = clipped_path(header.entry.path).to_vec();
            self.add(kind.code(), kind.severity(), header.entry.offset, Some(path), kind.to_string());
        }
    }

    fn lose_sync(&mut self, reason: &str) -> CpioStep<'static> {
        let since = self.offset();
        // If the previous member has no checksum, only a valid header after it confirms its length. That confirmation
        // is missing here.
        if self.can_salvage && !self.path.is_empty() && self.size > 0 && self.checksum.is_none() {
            let message = format!("no header follows {}, so its content may be wrong", escaped_short(&self.path));
            self.report_member(&code::CPIO_PARTIAL, message);
        }
        self.report(&code::CPIO_HEADER, since, format!("invalid member header: {reason}{}", self.previous_member()));
        self.is_damaged = true;
        self.state = State::AwaitingResync { since };
        self.consume(1, CpioFrame::Lost)
    }

    /// Skips the input after damage. When salvaging, the parser stops skipping at the next valid header.
    fn resync<'a>(&mut self, input: &'a [u8], at_end: bool, since: u64) -> CpioStep<'a> {
        if input.is_empty() {
            self.state = State::Ended;
            return CpioStep::End;
        }
        if !self.can_salvage {
            return self.consume(input.len(), CpioFrame::Lost);
        }
        for (index, variant) in candidates(input, self.variant) {
            match CpioHeader::parse(input.get(index..).unwrap_or_default(), variant, self.max_name_bytes) {
                Err(HeaderError::Invalid(_)) => {}
                Err(HeaderError::Incomplete(_)) if at_end => {}
                // The bytes before a possible header are consumed first, so that the next call starts at it.
                _ if index > 0 => return self.consume(index, CpioFrame::Lost),
                Err(HeaderError::Incomplete(bytes)) => return CpioStep::Need(bytes),
                Ok(_) => {
                    let message = format!("next header found after {} bytes", self.offset().saturating_sub(since));
                    self.report(&code::CPIO_RECOVERED, self.offset(), message);
                    self.has_salvaged = true;
                    self.variant = Some(variant);
                    self.state = State::AwaitingHeader;
                    return self.read_header(input, at_end);
                }
            }
        }

        if at_end {
            return self.consume(input.len(), CpioFrame::Lost);
        }
        // The last bytes are kept, because a magic number may start in them.
        match input.len().checked_sub(MAGIC_BYTES) {
            Some(index) => self.consume(index.saturating_add(1), CpioFrame::Lost),
            None => CpioStep::Need(MAGIC_BYTES),
        }
    }

    fn read_after_archive<'a>(&mut self, input: &'a [u8], at_end: bool) -> CpioStep<'a> {
        let zeros = input.iter().take_while(|byte| **byte == 0).count();
        if zeros > 0 {
            self.zeros = self.zeros.saturating_add(to_u64(zeros));
            return self.consume(zeros, CpioFrame::Trailer);
        }

        if input.len() < MAGIC_BYTES && !at_end {
            return CpioStep::Need(MAGIC_BYTES);
        }
        self.report_zeros();
        if input.is_empty() {
            self.state = State::Ended;
            return CpioStep::End;
        }

        let Some(variant) = CpioVariant::of(input) else {
            self.state = State::AwaitingEndOfInput { since: self.offset() };
            return CpioStep::OtherData;
        };
        if self.variant.is_some() {
            self.report_further_archive(variant);
        }
        self.variant = Some(variant);
        self.end_marker = EndMarker::Missing;
        self.state = State::AwaitingHeader;
        self.read_header(input, at_end)
    }

    fn report_further_archive(&mut self, variant: CpioVariant) {
        self.counts.further_archives = self.counts.further_archives.saturating_add(1);
        let message = format!("archive {} of this file begins here", self.counts.further_archives.saturating_add(1));
        // Concatenated archives are normal in an initramfs, which uses newc or crc. In the other variants, a second
        // archive most likely comes from a second run of a backup.
        let severity = if variant.is_new() { Severity::Info } else { Severity::Warning };
        self.add(&code::CPIO_FURTHER_ARCHIVE, severity, self.offset(), None, message);
    }

    /// Reports the zeros that end here, unless they are padding.
    fn report_zeros(&mut self) {
        let (end, zeros) = (self.offset(), std::mem::take(&mut self.zeros));
        // Zeros at the start of the input cannot be padding. They may have overwritten an archive.
        let is_at_start = zeros == end;
        let is_padding = if is_at_start {
            zeros < to_u64(MIN_ARCHIVE_BYTES)
        } else {
            zeros <= MAX_SHORT_PADDING_BYTES || is_record_padding(end, zeros)
        };
        if !is_padding {
            let place = if is_at_start { "before the first archive" } else { "after an archive" };
            self.report(&code::CPIO_ZEROS, end.saturating_sub(zeros), format!("{zeros} zeros {place}"));
        }
    }

    fn read_trailing_data(&mut self, input: &[u8], since: u64) -> CpioStep<'static> {
        if !input.is_empty() {
            return self.consume(input.len(), CpioFrame::Trailer);
        }
        let bytes = self.offset().saturating_sub(since);
        let severity = if bytes < MAX_RECORD_BYTES { Severity::Warning } else { Severity::Error };
        let message = format!("{bytes} bytes of trailing data after TRAILER!!!");
        self.add(&code::CPIO_TRAILING, severity, since, None, message);
        self.state = State::Ended;
        CpioStep::End
    }

    fn consume<'a>(&mut self, bytes: usize, frame: CpioFrame<'a>) -> CpioStep<'a> {
        let counter = match frame {
            CpioFrame::Member(_) => &mut self.counts.header_bytes,
            CpioFrame::Padding => &mut self.counts.padding_bytes,
            CpioFrame::EndMarker => &mut self.counts.end_marker_bytes,
            CpioFrame::Trailer => &mut self.counts.trailer_bytes,
            CpioFrame::Lost => &mut self.counts.lost_bytes,
        };
        *counter = counter.saturating_add(to_u64(bytes));
        CpioStep::Frame(bytes, frame)
    }

    /// Returns a clause for the end of a message that names the previous member, if there is one.
    fn previous_member(&self) -> String {
        if self.path.is_empty() {
            String::new()
        } else {
            format!("; the previous member is {}", escaped_short(&self.path))
        }
    }

    fn report(&mut self, code: &'static Code, offset: u64, message: String) {
        self.add(code, code.severity, offset, None, message);
    }

    fn report_member(&mut self, code: &'static Code, message: String) {
        self.add(code, code.severity, self.offset(), Some(self.path.clone()), message);
    }

    fn add(&mut self, code: &'static Code, severity: Severity, offset: u64, path: Option<Vec<u8>>, message: String) {
        self.anomalies.push(CpioAnomaly { code, severity, offset, path, message });
    }
}
