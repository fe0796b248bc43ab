//! Follows a tar while its volumes are joined, to know what the next volume must begin with.

use veritar_core::{EntryKind, Limits, escaped_short, normalized, to_u64, to_usize};

use crate::tar::{BLOCK_BYTES, Continuation, EndMarker, Frame, Parser, Step, VolumeHeader};

/// The name field of a header, at which GNU tar cuts the path of a continued member.
const NAME_FIELD_BYTES: usize = 100;

/// Where in a tar the bytes so far end.
pub(super) struct TarPosition {
    parser: Parser,
    /// The start of a frame whose end has not come yet, and the length that the parser asked for.
    partial: Vec<u8>,
    needed: usize,
    /// The current member, its payload in all, and the bytes of it that are still to come.
    path: Vec<u8>,
    stored_bytes: u64,
    remaining: u64,
    /// Whether a sparse map counts as payload, as in the pax format.
    has_map_in_payload: bool,
    /// Whether such a map is still being read. The headers of volumes do not count it.
    is_in_map: bool,
    /// Whether a volume had a [stale](Self::is_stale) header: those after it can be wrong in any way.
    pub(super) was_stale: bool,
    /// The true path of the first member, if it is the rest of one from a volume that was not given.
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
            first_path: volume.continuation.as_ref().map(|rest| rest.path.clone()),
            volume,
        }
    }

    pub(super) fn advance(&mut self, mut input: &[u8]) {
        while !input.is_empty() {
            let mut frame = std::mem::take(&mut self.partial);
            if frame.is_empty() {
                self.partial = self.parse(input).to_vec();
                return;
            }
            let missing = self.needed.saturating_sub(frame.len()).clamp(1, input.len());
            frame.extend_from_slice(input.split_off(..missing).unwrap_or_default());
            self.partial = self.parse(&frame).to_vec();
        }
    }

    /// Returns the bytes that are no whole frame.
    fn parse<'a>(&mut self, mut input: &'a [u8]) -> &'a [u8] {
        while !input.is_empty() {
            let (consumed, payload) = match self.parser.step(input, false) {
                Step::Need(bytes) => {
                    self.needed = bytes;
                    break;
                }
                Step::End => return &[],
                Step::Frame { consumed, frame: Frame::Member(member) } => {
                    let is_label = member.header.typeflag() == b'V';
                    self.path = self.first_path.take_if(|_| !is_label).unwrap_or_else(|| member.path.to_vec());
                    (self.stored_bytes, self.remaining) = (member.stored_size, member.stored_size);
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
            self.remaining = self.remaining.saturating_sub(to_u64(payload));
            input = input.get(consumed..).unwrap_or_default();
            // The walk reports them.
            self.parser.drain_anomalies();
        }
        input
    }

    /// Whether the end-of-archive marker was read.
    pub(super) fn is_at_end(&self) -> bool {
        self.parser.end_marker() == EndMarker::Complete
    }

    /// Whether damage hides the position.
    pub(super) fn is_lost(&self) -> bool {
        !self.parser.is_complete()
    }

    /// Whether this header can be the start of the content of a member. A volume would name that member.
    pub(super) fn may_be_payload(&self, header: &VolumeHeader) -> bool {
        let is_named = header.continuation.as_ref().is_some_and(|rest| self.is_named_by(rest));
        self.remaining > 0 && self.remaining == self.stored_bytes && !is_named
    }

    /// Why a volume with this header cannot come next, as the end of a sentence about it.
    pub(super) fn mismatch(&self, next: &VolumeHeader) -> Option<String> {
        if let (Some(label), Some(other)) = (&self.volume.label, &next.label)
            && label != other
        {
            return Some(format!("has the label \"{}\", not \"{}\"", escaped_short(other), escaped_short(label)));
        }
        let expected = self.volume.number.map(|number| number.saturating_add(1));
        if let Some((expected, number)) = expected.zip(next.number).filter(|(expected, number)| expected != number) {
            return Some(format!("is volume {number}, but volume {expected} must follow {}", self.describe()));
        }
        let fits = match &next.continuation {
            _ if self.is_lost() => true,
            Some(rest) if self.remaining > 0 => self.is_continued_by(rest) || self.is_stale(next),
            // GNU tar also names a member of which it has written nothing yet, or only some headers.
            Some(rest) => (rest.offset == 0 || next.is_before_header || !self.partial.is_empty()) && !self.is_at_end(),
            None => self.remaining == 0,
        };
        let start = next.continuation.as_ref().map_or_else(
            || "continues no member".to_owned(),
            |rest| format!("has the last {} bytes of {}", rest.remaining, escaped_short(&rest.path)),
        );
        (!fits).then(|| format!("{start}, but follows {}", self.describe()))
    }

    /// Whether the volume is the next by its number, but its header names an earlier place. GNU tar 1.34 can write such headers
    /// after a volume that began between two members, and cannot read them itself.
    pub(super) fn is_stale(&self, next: &VolumeHeader) -> bool {
        let is_next = self.volume.number.unwrap_or(1).checked_add(1) == next.number;
        let is_wrong = |rest: &Continuation| {
            (rest.offset == 0 || self.was_stale || self.is_named_by(rest) && rest.remaining > self.remaining)
                && self.remaining > 0
                && !self.is_continued_by(rest)
        };
        is_next && next.continuation.as_ref().is_some_and(is_wrong)
    }

    /// The bytes that are missing before a volume with this header, if it has a later part of the current member.
    pub(super) fn bytes_missing_before(&self, next: &VolumeHeader) -> Option<u64> {
        let rest = next.continuation.as_ref().filter(|rest| self.is_named_by(rest))?;
        self.remaining.checked_sub(rest.remaining).filter(|missing| *missing > 0)
    }

    /// The bytes up to the end of the current member and its padding. Volumes end at the end of a block.
    pub(super) fn bytes_to_member_end(&self) -> u64 {
        self.remaining.checked_next_multiple_of(to_u64(BLOCK_BYTES)).unwrap_or(u64::MAX)
    }

    fn is_continued_by(&self, rest: &Continuation) -> bool {
        (rest.remaining == self.remaining || self.is_in_map && rest.remaining < self.remaining)
            && self.is_named_by(rest)
    }

    fn is_named_by(&self, rest: &Continuation) -> bool {
        let (path, continued) = (normalized(&self.path), normalized(&rest.path));
        let is_cut = rest.path.len() >= NAME_FIELD_BYTES - 1 && path.starts_with(&continued);
        path == continued || is_cut
    }

    /// The volume that ends here.
    pub(super) fn describe(&self) -> String {
        match self.remaining {
            0 if self.is_at_end() => "the last volume".to_owned(),
            0 => "one that ends between two members".to_owned(),
            bytes => format!("one that lacks the last {bytes} bytes of {}", escaped_short(&self.path)),
        }
    }
}
