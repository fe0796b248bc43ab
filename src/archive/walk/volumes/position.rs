//! Parses a tar while its volumes are joined, to know what the next volume must begin with.

use veritar_core::{EntryKind, Limits, escaped_short, normalized, to_u64, to_usize};

use crate::tar::{BLOCK_BYTES, Continuation, EndMarker, Frame, Parser, Step, VolumeHeader};

/// The size of a header's name field. GNU tar truncates the path of a continued member to this length.
const NAME_FIELD_BYTES: usize = 100;

/// The position in a tar that the volumes so far have reached.
pub(super) struct TarPosition {
    parser: Parser,
    /// The first bytes of a frame that is not complete yet.
    partial: Vec<u8>,
    /// The length that the parser needs for that frame.
    needed: usize,
    /// The path of the current member.
    path: Vec<u8>,
    /// The payload size of the current member.
    stored_bytes: u64,
    /// The part of that payload that has not been read yet.
    remaining: u64,
    /// Whether a sparse map counts as payload, as in the pax format.
    has_map_in_payload: bool,
    /// Whether such a map is still being read. The sizes in volume headers do not include the map.
    is_in_map: bool,
    /// Whether a volume had a [stale](Self::is_stale) header. The headers after it can be wrong in any way.
    pub(super) was_stale: bool,
    /// The full path of the first member, if it continues from a volume that was not given.
    first_path: Option<Vec<u8>>,
    /// The header of the current volume.
    pub(super) volume: VolumeHeader,
}

impl TarPosition {
    pub(super) fn new(limits: &Limits, volume: VolumeHeader) -> Self {
        Self {
            parser: Parser::new(limits),
            partial: Vec::new(),
            needed: 0,
            path: Vec::new(),
            stored_bytes: 0,
            remaining: 0,
            has_map_in_payload: false,
            is_in_map: false,
            was_stale: false,
            first_path: volume.continuation.as_ref().map(|continuation| continuation.path.clone()),
            volume,
        }
    }

    /// Parses the next bytes of the tar. A frame may span several calls, and is collected in `partial` until it is
    /// complete.
    pub(super) fn advance(&mut self, mut input: &[u8]) {
        while !input.is_empty() {
            let mut frame = std::mem::take(&mut self.partial);
            if frame.is_empty() {
                self.partial = self.parse(input).to_vec();
                return;
            }
            // Only the bytes that complete the frame are copied.
            let missing = self.needed.saturating_sub(frame.len()).clamp(1, input.len());
            frame.extend_from_slice(input.split_off(..missing).unwrap_or_default());
            self.partial = self.parse(&frame).to_vec();
        }
    }

    /// Parses all complete frames in `input`, and returns the remaining bytes.
    fn parse<'a>(&mut self, mut input: &'a [u8]) -> &'a [u8] {
        while !input.is_empty() {
            let (consumed, payload_bytes) = match self.parser.step(input, false) {
                Step::Need(bytes) => {
                    self.needed = bytes;
                    break;
                }
                Step::End => return &[],
                Step::Frame { consumed, frame: Frame::Member(member) } => {
                    let is_label = member.header.typeflag() == b'V';
                    let continued_path = if is_label { None } else { self.first_path.take() };
                    self.path = continued_path.unwrap_or_else(|| member.path.to_vec());
                    self.stored_bytes = member.stored_size;
                    self.remaining = member.stored_size;
                    self.has_map_in_payload = member.header.typeflag() != b'S';
                    self.is_in_map = self.has_map_in_payload && member.kind == EntryKind::Sparse;
                    (consumed, 0)
                }
                Step::Frame { frame: Frame::Payload(bytes), .. } => {
                    let bytes = to_usize(bytes).min(input.len());
                    self.parser.advance(to_u64(bytes));
                    self.is_in_map = false;
                    (bytes, bytes)
                }
                Step::Frame { consumed, frame: Frame::SparseMap } if self.has_map_in_payload => (consumed, consumed),
                Step::Frame { consumed, .. } => (consumed, 0),
            };
            self.remaining = self.remaining.saturating_sub(to_u64(payload_bytes));
            input = input.get(consumed..).unwrap_or_default();
            // The anomalies are discarded, because the walk finds and reports them itself.
            self.parser.drain_anomalies();
        }
        input
    }

    /// Whether the end-of-archive marker was read.
    pub(super) fn is_at_end(&self) -> bool {
        self.parser.end_marker() == EndMarker::Complete
    }

    /// Whether the position is unknown because of damage.
    pub(super) fn is_lost(&self) -> bool {
        !self.parser.is_complete()
    }

    /// Whether `header` may be content of the current member, and not the header of a volume. This is possible if none
    /// of the content has been read yet, and `header` does not claim to continue that member.
    pub(super) fn may_be_payload(&self, header: &VolumeHeader) -> bool {
        let is_named = header.continuation.as_ref().is_some_and(|continuation| self.is_named_by(continuation));
        self.remaining > 0 && self.remaining == self.stored_bytes && !is_named
    }

    /// Returns the reason why a volume with this header cannot come next, as a phrase that follows the volume's name.
    pub(super) fn mismatch(&self, next: &VolumeHeader) -> Option<String> {
        if let (Some(label), Some(other)) = (&self.volume.label, &next.label)
            && label != other
        {
            return Some(format!("has the label \"{}\", not \"{}\"", escaped_short(other), escaped_short(label)));
        }

        let expected = self.volume.number.map(|number| number.saturating_add(1));
        if let (Some(expected), Some(number)) = (expected, next.number)
            && expected != number
        {
            return Some(format!("is volume {number}, but volume {expected} must follow {}", self.describe()));
        }

        if self.is_lost() || self.fits_continuation(next) {
            return None;
        }

        let start = match &next.continuation {
            Some(continuation) => {
                format!("has the last {} bytes of {}", continuation.remaining, escaped_short(&continuation.path))
            }
            None => "continues no member".to_owned(),
        };
        Some(format!("{start}, but follows {}", self.describe()))
    }

    /// Whether the member that `next` continues, if any, is the one in which the previous volume ended.
    fn fits_continuation(&self, next: &VolumeHeader) -> bool {
        let is_inside_payload = self.remaining > 0;
        let Some(continuation) = &next.continuation else { return !is_inside_payload };
        if is_inside_payload {
            return self.is_continued_by(continuation) || self.is_stale(next);
        }

        // GNU tar also writes a continuation if the previous volume ended before a member, or among its headers.
        let is_before_payload = continuation.offset == 0 || next.is_before_header || !self.partial.is_empty();
        is_before_payload && !self.is_at_end()
    }

    /// Whether the volume has the next number, but its header describes an earlier position in the archive.
    ///
    /// GNU tar 1.34 can write such a *stale* header if the previous volume began between two members. GNU tar itself
    /// cannot read the resulting archive.
    pub(super) fn is_stale(&self, next: &VolumeHeader) -> bool {
        let has_next_number = self.volume.number.unwrap_or(1).checked_add(1) == next.number;
        let Some(continuation) = &next.continuation else { return false };
        if !has_next_number || self.remaining == 0 || self.is_continued_by(continuation) {
            return false;
        }

        let repeats_earlier_bytes = self.is_named_by(continuation) && continuation.remaining > self.remaining;
        continuation.offset == 0 || self.was_stale || repeats_earlier_bytes
    }

    /// Returns the number of bytes that are missing before a volume with this header, if it continues the current
    /// member at a later offset.
    pub(super) fn bytes_missing_before(&self, next: &VolumeHeader) -> Option<u64> {
        let continuation = next.continuation.as_ref().filter(|continuation| self.is_named_by(continuation))?;
        self.remaining.checked_sub(continuation.remaining).filter(|missing| *missing > 0)
    }

    /// Returns the number of bytes up to the end of the current member and its padding. This relies on volumes ending
    /// at a block boundary.
    pub(super) fn bytes_to_member_end(&self) -> u64 {
        self.remaining.checked_next_multiple_of(to_u64(BLOCK_BYTES)).unwrap_or(u64::MAX)
    }

    fn is_continued_by(&self, continuation: &Continuation) -> bool {
        let has_matching_size =
            continuation.remaining == self.remaining || (self.is_in_map && continuation.remaining < self.remaining);
        has_matching_size && self.is_named_by(continuation)
    }

    fn is_named_by(&self, continuation: &Continuation) -> bool {
        let (path, continued) = (normalized(&self.path), normalized(&continuation.path));
        let is_truncated_path = continuation.path.len() >= NAME_FIELD_BYTES - 1 && path.starts_with(&continued);
        path == continued || is_truncated_path
    }

    /// Describes the volume that ends at this position, for use in a message.
    pub(super) fn describe(&self) -> String {
        match self.remaining {
            0 if self.is_at_end() => "the last volume".to_owned(),
            0 => "one that ends between two members".to_owned(),
            bytes => format!("one that lacks the last {bytes} bytes of {}", escaped_short(&self.path)),
        }
    }
}
