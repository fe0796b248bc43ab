//! The states of the parser after the last member and after damage. They handle the end-of-archive marker, trailing
//! data, truncation, and the search for the next header.
//!
//! Some programs write a *wrapped size* for a large member, which is its size modulo 4 GiB. The next header then lies a
//! multiple of 4 GiB later than expected. The offsets at which it could lie are called *wrap points* here. A header at
//! a wrap point shows that a wrapped size caused the damage.

use veritar_core::{MAX_RECORD_BYTES, to_u64, to_usize};

use super::{AnomalyKind, BLOCK_BYTES, EndMarker, Extensions, Frame, Parser, RawHeader, State, Step};
use crate::tar::header::find_header;
use crate::tar::member::MAX_OCTAL_SIZE;

/// By default, GNU tar writes records of 20 blocks. A volume ends at a record boundary, and so does an archive whose
/// writer was killed. Without a volume label, the two look the same.
const RECORD_BYTES: u64 = 20 * 512;

/// A wrapped size is too small by a multiple of this.
const WRAPPED_BYTES: u64 = 1 << 32;

/// The maximum number of blocks in a record according to POSIX.
const MAX_RECORD_BLOCKS: u64 = 128;

/// Some programs write larger records to tapes and disks, always a power of two.
const MAX_TAPE_RECORD_BYTES: u64 = 16 << 20;

/// Whether `zeros` at the end of an archive can be the padding of its last record.
fn fills_record(archive_bytes: u64, zeros: u64) -> bool {
    if zeros <= RECORD_BYTES {
        return true;
    }
    let fits = |record_bytes: u64| zeros <= record_bytes && archive_bytes.is_multiple_of(record_bytes);

    let mut posix_sizes = (1..=MAX_RECORD_BLOCKS).map(|blocks| blocks.saturating_mul(to_u64(BLOCK_BYTES)));
    let mut tape_sizes = (BLOCK_BYTES.ilog2()..=MAX_TAPE_RECORD_BYTES.ilog2()).map(|exponent| 2_u64.pow(exponent));
    posix_sizes.any(fits) || tape_sizes.any(fits)
}

/// Whether `zeros` can be the padding of `tar -b 300`, or of another round number. The size of an ordinary tar with a
/// zeroed end fits such a record too often to pass without a warning.
fn fills_round_record(archive_bytes: u64, zeros: u64) -> bool {
    let sizes =
        [200_u64, 250, 300, 400, 500, 600, 800, 1000, 2000].map(|blocks| blocks.saturating_mul(to_u64(BLOCK_BYTES)));
    sizes.iter().any(|size| zeros <= *size && archive_bytes.is_multiple_of(*size))
}

/// Returns the index of the first byte in `block` that is not zero.
fn first_non_zero(block: &[u8]) -> Option<usize> {
    // Most blocks consist of zeros, and comparing a whole block is faster than searching it.
    if RawHeader::first(block).is_some_and(RawHeader::is_zero) {
        return None;
    }
    block.iter().position(|byte| *byte != 0)
}

impl Parser {
    pub(super) fn read_zero_block(&mut self) -> Step<'static> {
        self.consume(BLOCK_BYTES, |counts| &mut counts.end_marker_bytes);
        Step::Frame { consumed: BLOCK_BYTES, frame: Frame::EndMarker }
    }

    pub(super) fn read_second_zero_block<'p>(&'p mut self, input: &'p [u8], at_end: bool) -> Step<'p> {
        let block = RawHeader::first(input);
        if block.is_none() && !at_end {
            return Step::Need(BLOCK_BYTES);
        }
        let is_marker = block.is_some_and(RawHeader::is_zero);
        if self.byte_counts.further_archives == 0 {
            self.end_marker = if is_marker { EndMarker::Complete } else { EndMarker::Short };
        }
        if !is_marker && block.is_some_and(RawHeader::is_valid) {
            self.report(self.offset, AnomalyKind::LoneZeroBlock);
            return self.begin_further_archive(input, at_end);
        }
        self.state = State::AwaitingEndOfInput { since: self.offset, trailing_data: None };
        if is_marker {
            return self.read_zero_block();
        }
        self.report(self.offset.saturating_sub(to_u64(BLOCK_BYTES)), AnomalyKind::EndMarkerShort);
        self.step(input, at_end)
    }

    /// Whether the end-of-archive marker has been read, and no further archive has begun.
    pub(crate) fn is_after_marker(&self) -> bool {
        matches!(self.state, State::AwaitingEndOfInput { .. })
    }

    /// Passes over `bytes` after the end-of-archive marker, which the caller has recognised as a copy of earlier ones.
    pub(crate) fn skip_leftovers(&mut self, bytes: usize) {
        self.report(self.offset, AnomalyKind::Leftovers(to_u64(bytes)));
        self.consume(bytes, |counts| &mut counts.trailer_bytes);
        self.state = State::AwaitingEndOfInput { since: self.offset, trailing_data: None };
    }

    /// Skips the arbitrary bytes that duplicity writes after the end of an archive. See [`Self::with_open_end`].
    pub(super) fn skip_filler(&mut self, input: &[u8], at_end: bool) -> Step<'static> {
        self.end_marker = EndMarker::Complete;
        if !input.is_empty() {
            self.consume(input.len(), |counts| &mut counts.trailer_bytes);
            return Step::Frame { consumed: input.len(), frame: Frame::Trailer };
        }
        if !at_end {
            return Step::Need(BLOCK_BYTES);
        }
        self.state = State::Ended;
        Step::End
    }

    /// Reads the bytes after the end-of-archive marker. It reads whole blocks, because another archive can only start
    /// at a block boundary.
    ///
    /// `since` is the offset just after the marker's first block. `trailing_data` is the offset of the first non-zero
    /// byte from there on.
    pub(super) fn read_trailer<'p>(
        &'p mut self,
        input: &'p [u8],
        at_end: bool,
        since: u64,
        mut trailing_data: Option<u64>,
    ) -> Step<'p> {
        let mut consumed: usize = 0;
        while let Some(rest) = input.get(consumed..).filter(|rest| !rest.is_empty()) {
            if rest.len() < BLOCK_BYTES && !at_end {
                break;
            }
            let block = rest.get(..BLOCK_BYTES).unwrap_or(rest);
            if let Some(index) = first_non_zero(block) {
                if RawHeader::is_header(block) {
                    if consumed == 0 {
                        return self.begin_second_archive(input, at_end, trailing_data);
                    }
                    // The bytes before the header form a frame of their own. The next call starts at the header.
                    break;
                }
                let block_offset = self.offset.saturating_add(to_u64(consumed));
                trailing_data.get_or_insert(block_offset.saturating_add(to_u64(index)));
            }
            consumed = consumed.saturating_add(block.len());
        }

        self.state = State::AwaitingEndOfInput { since, trailing_data };
        if consumed > 0 {
            self.consume(consumed, |counts| &mut counts.trailer_bytes);
            return Step::Frame { consumed, frame: Frame::Trailer };
        }
        if !at_end {
            return Step::Need(BLOCK_BYTES);
        }
        self.end_trailer(since, trailing_data)
    }

    /// Reports the header at the start of `input`, which follows an end-of-archive marker, and continues with it.
    fn begin_second_archive<'p>(&'p mut self, input: &'p [u8], at_end: bool, trailing_data: Option<u64>) -> Step<'p> {
        self.report_wrapped_size();
        self.report_trailing_data(trailing_data);
        self.report(self.offset, AnomalyKind::SecondArchive);
        self.begin_further_archive(input, at_end)
    }

    /// Reports anything unusual after the end-of-archive marker, once the input has ended.
    fn end_trailer(&mut self, since: u64, trailing_data: Option<u64>) -> Step<'static> {
        self.report_wrapped_size();
        self.report_trailing_data(trailing_data);

        let zeros = self.offset.saturating_sub(since);
        if trailing_data.is_none() && self.byte_counts.members > 0 {
            let is_padding = fills_record(self.offset, zeros);
            if !is_padding && !fills_round_record(self.offset, zeros) {
                self.report(since, AnomalyKind::ZerosAtEnd { bytes: zeros });
            } else if !is_padding || zeros > MAX_RECORD_BYTES {
                self.report(since, AnomalyKind::LongPadding { bytes: zeros });
            }
        }

        let partial = self.offset.checked_rem(to_u64(BLOCK_BYTES)).unwrap_or(0);
        if partial > 0 && trailing_data.is_none() && self.end_marker == EndMarker::Complete {
            self.report(self.offset.saturating_sub(partial), AnomalyKind::PartialBlock { bytes: partial });
        }

        let differential = match &mut self.alternate {
            Some(chain) if chain.next_header <= self.offset => chain.stop(),
            _ => None,
        };
        self.end_alternate(differential);
        self.state = State::Ended;
        Step::End
    }

    fn report_trailing_data(&mut self, start: Option<u64>) {
        if let Some(start) = start {
            self.report_full_size_field();
            self.report(start, AnomalyKind::TrailingData { bytes: self.offset.saturating_sub(start) });
        }
    }

    fn begin_further_archive<'p>(&'p mut self, input: &'p [u8], at_end: bool) -> Step<'p> {
        self.byte_counts.further_archives = self.byte_counts.further_archives.saturating_add(1);
        self.extensions = Extensions::default();
        self.state = State::AwaitingHeader;
        self.step(input, at_end)
    }

    /// Handles a header that cannot be used, so that the position of the next one is unknown.
    pub(super) fn lose_sync<'p>(&'p mut self, input: &'p [u8], at_end: bool) -> Step<'p> {
        self.is_damaged = true;
        self.alternate = None;
        self.pending = None;
        let since = self.offset;
        self.state = State::AwaitingResync { since, is_damage: true };
        // The unusable header may have a valid checksum. It is then skipped, or the search would find it again.
        if RawHeader::is_header(input) {
            return self.skip_lost(BLOCK_BYTES);
        }
        self.resync(input, at_end, since, true)
    }

    pub(super) fn stop_at_limit<'p>(
        &'p mut self,
        input: &'p [u8],
        name: &'static str,
        limit: u64,
        wanted: u64,
    ) -> Step<'p> {
        self.report(self.offset, AnomalyKind::Limit { name, limit, wanted });
        self.is_damaged = true;
        self.alternate = None;
        self.state = State::AwaitingResync { since: self.offset, is_damage: false };
        self.skip_lost(input.len())
    }

    /// Skips the input after damage or a limit. When salvaging, the parser stops skipping at the next valid header.
    ///
    /// The skipping began at the offset `since`. `is_damage` is false if a limit was the cause.
    pub(super) fn resync<'p>(&'p mut self, input: &'p [u8], at_end: bool, since: u64, is_damage: bool) -> Step<'p> {
        let lost_bytes = self.offset.saturating_sub(since);
        if input.is_empty() {
            if !at_end {
                return Step::Need(1);
            }
            if is_damage && lost_bytes > 0 {
                // If the last member has a wrapped size, no header follows it, only the end of the archive.
                if self.bytes_past_wrap_point().is_some_and(|bytes| (1..=RECORD_BYTES).contains(&bytes)) {
                    self.report_wrapped_size();
                }
                self.report(since, AnomalyKind::Lost { bytes: lost_bytes });
            }
            self.state = State::Ended;
            return Step::End;
        }
        let should_search = self.can_salvage && is_damage;
        if !should_search {
            return self.skip_to_wrapped_header(input, at_end);
        }
        match find_header(input, self.offset) {
            Some(0) => {
                self.report(self.offset, AnomalyKind::Resynced { bytes: lost_bytes });
                self.has_salvaged = true;
                self.state = State::AwaitingHeader;
                self.step(input, at_end)
            }
            Some(index) => self.skip_lost(index),
            None if at_end => self.skip_lost(input.len()),
            // A header may start in the last 511 bytes.
            None => match input.len().checked_sub(BLOCK_BYTES) {
                Some(index) => self.skip_lost(index.saturating_add(1)),
                None => Step::Need(BLOCK_BYTES),
            },
        }
    }

    /// Skips input, but looks for a header at each wrap point.
    fn skip_to_wrapped_header<'p>(&'p mut self, input: &'p [u8], at_end: bool) -> Step<'p> {
        let Some(past) = self.bytes_past_wrap_point() else { return self.skip_lost(input.len()) };
        if past > 0 {
            let missing = to_usize(WRAPPED_BYTES.saturating_sub(past));
            return self.skip_lost(input.len().min(missing));
        }
        if input.len() < BLOCK_BYTES && !at_end {
            return Step::Need(BLOCK_BYTES);
        }
        if RawHeader::is_header(input) {
            self.report_wrapped_size();
        }
        self.skip_lost(input.len().min(BLOCK_BYTES))
    }

    /// Returns the distance from the last wrap point to the current offset. Returns `None` if the previous member
    /// cannot have a wrapped size.
    fn bytes_past_wrap_point(&self) -> Option<u64> {
        let excess = self.offset.checked_sub(self.next_by_octal_size?)?;
        excess.checked_rem(WRAPPED_BYTES)
    }

    /// Reports that the previous member has a wrapped size, if the parser has just passed a wrap point. A distance of
    /// up to one record is allowed, because the end of the archive may lie in between.
    fn report_wrapped_size(&mut self) {
        let Some(next) = self.next_by_octal_size.filter(|next| *next < self.offset) else { return };
        let wraps = self.offset.saturating_sub(next).checked_div(WRAPPED_BYTES).unwrap_or(0);
        if wraps > 0 && self.bytes_past_wrap_point().is_some_and(|bytes| bytes <= RECORD_BYTES) {
            let size = self.payload_bytes.saturating_add(wraps.saturating_mul(WRAPPED_BYTES));
            self.report(next, AnomalyKind::SizeOverflow { size: Some(size) });
            self.next_by_octal_size = None;
        }
    }

    /// Reports the previous member if its size field holds the maximum value, which some programs write for every
    /// larger size.
    pub(super) fn report_full_size_field(&mut self) {
        if self.payload_bytes == MAX_OCTAL_SIZE && self.next_by_octal_size.take().is_some() {
            self.report(self.offset, AnomalyKind::SizeOverflow { size: None });
        }
    }

    fn skip_lost(&mut self, bytes: usize) -> Step<'static> {
        self.consume(bytes, |counts| &mut counts.lost_bytes);
        Step::Frame { consumed: bytes, frame: Frame::Lost }
    }

    /// Handles input that is shorter than the `needed` bytes of a frame. It asks for more input, or reports truncation
    /// at the end.
    pub(super) fn incomplete(
        &mut self,
        input: &[u8],
        at_end: bool,
        inside: &'static str,
        needed: usize,
    ) -> Step<'static> {
        if !at_end {
            return Step::Need(needed);
        }
        self.truncate(inside, to_u64(needed), to_u64(input.len()));
        self.skip_lost(input.len())
    }

    /// Whether a header says that this is one volume of several.
    pub(super) fn is_volume(&self) -> bool {
        self.has_volume_header || self.extensions.global.is_volume
    }

    pub(super) fn truncate(&mut self, inside: &'static str, expected: u64, actual: u64) {
        let is_payload = matches!(self.state, State::AwaitingPayload { .. });
        let may_continue = is_payload && self.offset.is_multiple_of(RECORD_BYTES);
        let kind = if may_continue && self.is_volume() {
            AnomalyKind::NextVolume(expected.saturating_sub(actual))
        } else {
            AnomalyKind::Truncated { inside, expected, actual, may_continue }
        };
        self.report(self.offset, kind);

        self.is_damaged = true;
        self.is_member_damaged = true;
        self.alternate = None;
        self.state = State::Ended;
    }
}
