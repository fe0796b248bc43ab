//! Decides which decoded bytes are doubtful. The decoder flags them, and copies inherit the flag.
//!
//! Deflate codes resynchronise within a few bytes after damage, so later literals are right. But damage usually changes
//! the number of decoded bytes. A copy that reaches back across the damage then takes its bytes from the wrong place,
//! and further copies spread them through the rest of the stream.

use std::ops::Range;

use veritar_core::to_u64;

use crate::proof::Proof;

/// The flag of a decoded byte that may be wrong.
pub(super) const DOUBT: u16 = 0x100;

/// After damage, the decoder may need this many bytes of input to find the boundaries of the codes again.
const RESYNC_BYTES: u64 = 64;

/// Compressors write the longest copy that they find, so a copy that could have been longer is an *oddity*. Three
/// oddities within this many bytes indicate damage before them. A single one also occurs where a compressor was
/// flushed.
const CLUSTER_BYTES: u64 = 32 << 10;

/// The search for a gap finds its place only roughly, so this many bytes on each side of it are doubtful.
pub(super) const GAP_MARGIN_BYTES: usize = 512;

/// Says whether the content after the damage is still at its original distance from the content before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Alignment {
    /// The content has the length that the trailer states. Copies across the damage are trusted unless oddities follow.
    Kept,
    /// A gap with the missing length was inserted. Copies across it are trusted unless oddities follow.
    Restored,
    /// The stream is truncated and shows no other damage. Some compressors write short copies on purpose, so only known
    /// damage in the input counts.
    Truncated,
    /// Every sign of damage may have moved the content after it.
    Unknown,
}

/// The output positions of the last two oddities, or 0 where there has been none.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct OddityCluster([u64; 2]);

impl OddityCluster {
    /// Adds an oddity. If the last three are close together, returns the position of the first of them.
    pub(super) fn add(&mut self, position: u64) -> Option<u64> {
        let [first, second] = self.0;
        self.0 = [second, position];
        (first > 0 && first.saturating_add(CLUSTER_BYTES) > position).then_some(first)
    }
}

/// Tracks the damage that the decoder has passed, to decide which bytes get the [`DOUBT`] flag.
#[derive(Clone, Copy)]
pub(super) struct Doubt<'a> {
    input: &'a Proof,
    alignment: Alignment,
    /// The offset of the first byte of the next damaged input, or `u64::MAX` if there is no more damage.
    damage_start: u64,
    /// The offset after that damaged input.
    damage_end: u64,
    /// Copies from before this position of the output are doubtful.
    sources_before: u64,
    /// All bytes before this position of the output are doubtful, because they follow a gap closely.
    margin_end: u64,
    oddities: OddityCluster,
}

impl<'a> Doubt<'a> {
    pub(super) fn new(input: &'a Proof, alignment: Alignment, start_bit: usize) -> Self {
        let oddities = OddityCluster::default();
        let mut doubt =
            Self { input, alignment, damage_start: 0, damage_end: 0, sources_before: 0, margin_end: 0, oddities };
        doubt.find_damage_from(to_u64(start_bit >> 3));
        doubt
    }

    fn find_damage_from(&mut self, offset: u64) {
        let damage = self.input.first_damage(&(offset..u64::MAX)).unwrap_or(u64::MAX..u64::MAX);
        self.damage_start = damage.start;
        self.damage_end = damage.end;
    }

    /// Whether any of these `bytes` of the input is damaged.
    pub(super) fn is_damaged(&self, bytes: Range<usize>) -> bool {
        self.input.first_damage(&(to_u64(bytes.start)..to_u64(bytes.end))).is_some()
    }

    /// The flag for the token that ends at `bit` of the input, and whose bytes will be at `position` of the output.
    #[inline]
    pub(super) fn token_flag(&mut self, bit: usize, position: u64) -> u16 {
        let offset = to_u64(bit >> 3);
        while offset >= self.damage_end.saturating_add(RESYNC_BYTES) {
            self.find_damage_from(self.damage_end);
        }
        if offset < self.damage_start {
            return if position < self.margin_end { DOUBT } else { 0 };
        }
        self.damage_before(position);
        DOUBT
    }

    /// The flag for a copy from `source` in the output.
    #[inline]
    pub(super) fn copy_flag(&self, source: u64) -> u16 {
        if source < self.sources_before { DOUBT } else { 0 }
    }

    /// Records damage directly before `position` of the output.
    pub(super) fn damage_before(&mut self, position: u64) {
        if matches!(self.alignment, Alignment::Unknown | Alignment::Truncated) {
            self.sources_before = position;
        }
    }

    /// Records that a gap was inserted before `position` of the output.
    pub(super) fn gap_before(&mut self, position: u64) {
        self.margin_end = position.saturating_add(to_u64(GAP_MARGIN_BYTES));
    }

    /// Whether an invalid block is the best evidence for the place of the damage.
    pub(super) fn is_place_unknown(&self) -> bool {
        self.alignment != Alignment::Restored
    }

    /// Records that the copy before `position` could have been longer, although none of its bytes is doubtful.
    pub(super) fn add_oddity(&mut self, position: u64) {
        if self.alignment != Alignment::Truncated && self.oddities.add(position).is_some() {
            self.sources_before = position;
        }
    }
}
