//! Content that came out of damaged layers, and what is known about each of its bytes.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::ops::Range;

use bytes::Bytes;
use veritar_core::{Condition, Limits, to_u64};
use veritar_io::{CHUNK_BYTES, Scratch, zeros};

use crate::layer::Layer;
use crate::layer_report::LayerReport;

/// Lost ranges that are kept apart. Further ones are joined to the last.
const MAX_LOST_RANGES: usize = 1 << 20;

/// Ranges in order, without overlaps.
#[derive(Debug, Clone, Default)]
struct Ranges(Vec<Range<u64>>);

impl Ranges {
    fn push(&mut self, range: Range<u64>, max_count: usize) {
        let is_full = self.0.len() >= max_count;
        match self.0.last_mut() {
            _ if range.is_empty() => {}
            Some(last) if is_full || last.end >= range.start => last.end = last.end.max(range.end),
            _ => self.0.push(range),
        }
    }

    /// The parts of them that lie in `range`.
    fn within(&self, range: &Range<u64>) -> impl Iterator<Item = Range<u64>> + use<'_> {
        let Range { start, end } = *range;
        let later = self.0.get(self.0.partition_point(|known| known.end <= start)..).unwrap_or_default();
        let overlapping = later.iter().take_while(move |known| known.start < end);
        overlapping.map(move |known| known.start.max(start)..known.end.min(end))
    }
}

/// Which ranges of a stream are proved, and which are lost.
#[derive(Debug, Clone, Default)]
pub struct Proof {
    proved: Ranges,
    lost: Ranges,
    /// Ranges that were compared with a digest: by their start, the end and whether they match.
    compared: BTreeMap<u64, (u64, bool)>,
}

impl Proof {
    /// What is known about all of `range`.
    #[must_use]
    pub fn condition(&self, range: &Range<u64>) -> Condition {
        let compared = self.compared.range(..=range.start).next_back();
        let is_match = compared.filter(|(_, (end, _))| range.end <= *end).map(|(_, (_, is_match))| *is_match);
        let is_lost = self.lost.within(range).next().is_some();
        let is_checked = !is_lost && self.proved.within(range).next().as_ref() == Some(range);
        match is_match {
            // A digest can be out of date; a checksum in the stream cannot.
            _ if is_checked || range.is_empty() => Condition::Proved,
            Some(true) => Condition::Proved,
            None if !is_lost => Condition::Unproved,
            _ => Condition::Damaged,
        }
    }

    /// Adds the result of comparing `range` with a digest.
    pub fn add_comparison(&mut self, range: Range<u64>, is_match: bool) {
        self.compared.insert(range.start, (range.end, is_match));
    }

    /// How many bytes are proved at the start.
    pub(crate) fn proved_start(&self) -> u64 {
        let first = self.proved.0.first().filter(|first| first.start == 0).map_or(0, |first| first.end);
        self.lost.0.first().map_or(first, |lost| lost.start.min(first))
    }
}

/// The content of a layer, as far as it came back.
#[derive(Debug, Clone, Default)]
pub struct Salvaged {
    /// In memory, or mapped from a file.
    pub bytes: Bytes,
    /// What is known about them.
    pub proof: Proof,
}

impl From<Bytes> for Salvaged {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, proof: Proof::default() }
    }
}

impl Salvaged {
    /// A part of it; `range` may reach past the end.
    pub(crate) fn slice(&self, range: Range<usize>) -> Self {
        let end = range.end.min(self.bytes.len());
        let start = range.start.min(end);
        let offset = to_u64(start);
        let moved = |ranges: &Ranges| {
            let later = ranges.within(&(offset..to_u64(end)));
            Ranges(later.map(|range| range.start.saturating_sub(offset)..range.end.saturating_sub(offset)).collect())
        };
        let proof = Proof { proved: moved(&self.proof.proved), lost: moved(&self.proof.lost), ..Proof::default() };
        Self { bytes: self.bytes.slice(start..end), proof }
    }

    /// Whether a checksum confirms all of `range`.
    pub(crate) fn is_proved(&self, range: Range<usize>) -> bool {
        self.proof.condition(&(to_u64(range.start)..to_u64(range.end))) == Condition::Proved
    }

    /// The same with nothing proved.
    #[must_use]
    pub fn unproved(mut self) -> Self {
        self.proof.proved = Ranges::default();
        self
    }

    /// States that the first `bytes` are proved.
    pub(crate) fn prove_start(&mut self, bytes: u64) {
        let mut proved = Ranges::default();
        let ranges = std::iter::once(0..bytes).chain(self.proof.proved.within(&(bytes..u64::MAX)));
        ranges.for_each(|range| proved.push(range, usize::MAX));
        self.proof.proved = proved;
    }
}

/// More content than the limits allow for its input.
#[derive(Debug, thiserror::Error)]
#[error("salvaged data exceeds {0} bytes (--limit ratio-after-bytes=N, --limit output-bytes=N)")]
pub(crate) struct TooMuchContent(u64);

/// Collects the content of a layer, from its first byte to its last.
pub(crate) struct Collector {
    scratch: Scratch,
    proof: Proof,
    max_bytes: u64,
}

impl Collector {
    /// For the content of `input`.
    pub(crate) fn new(input: &[u8], limits: &Limits) -> Self {
        let by_ratio = to_u64(input.len()).saturating_mul(limits.ratio).saturating_add(limits.ratio_after_bytes);
        let by_ratio = if limits.ratio == 0 { u64::MAX } else { by_ratio };
        let max_bytes = if limits.output_bytes == 0 { by_ratio } else { by_ratio.min(limits.output_bytes) };
        Self { max_bytes, ..Self::unlimited() }
    }

    /// For content that is limited otherwise.
    pub(crate) fn unlimited() -> Self {
        Self { scratch: Scratch::default(), proof: Proof::default(), max_bytes: u64::MAX }
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.scratch.bytes()
    }

    pub(crate) fn add(&mut self, bytes: &[u8], condition: Condition) -> io::Result<()> {
        let start = self.bytes();
        if start.saturating_add(to_u64(bytes.len())) > self.max_bytes {
            return Err(io::Error::other(TooMuchContent(self.max_bytes)));
        }
        self.scratch.write_all(bytes)?;
        self.mark(start..self.bytes(), condition);
        Ok(())
    }

    /// Adds a part of other content, with what is known about it.
    pub(crate) fn copy(&mut self, from: &Salvaged, range: Range<usize>) -> io::Result<()> {
        let end = range.end.min(from.bytes.len());
        let range = range.start.min(end)..end;
        let shift = self.bytes().wrapping_sub(to_u64(range.start));
        self.add(from.bytes.get(range.clone()).unwrap_or_default(), Condition::Unproved)?;
        let range = to_u64(range.start)..to_u64(range.end);
        for (ranges, condition) in [(&from.proof.proved, Condition::Proved), (&from.proof.lost, Condition::Damaged)] {
            for part in ranges.within(&range) {
                self.mark(part.start.wrapping_add(shift)..part.end.wrapping_add(shift), condition);
            }
        }
        Ok(())
    }

    /// Adds the content of an open layer, unproved, and returns the reports.
    pub(crate) fn add_layer(&mut self, mut layer: Box<dyn Layer>) -> io::Result<Vec<LayerReport>> {
        while let Some(chunk) = layer.take(CHUNK_BYTES)? {
            self.add(&chunk.bytes, Condition::Unproved)?;
        }
        layer.close()
    }

    /// Adds zeros in place of lost bytes.
    pub(crate) fn add_lost(&mut self, bytes: usize) -> io::Result<()> {
        zeros(to_u64(bytes)).try_for_each(|zeros| self.add(&zeros, Condition::Damaged))
    }

    /// An unknown number of bytes is lost here. The next byte stands for them.
    pub(crate) fn add_gap(&mut self) {
        self.mark(self.bytes()..self.bytes().saturating_add(1), Condition::Damaged);
    }

    /// Sets the condition of a range, which must not begin before one that was set earlier.
    pub(crate) fn mark(&mut self, range: Range<u64>, condition: Condition) {
        match condition {
            Condition::Proved => self.proof.proved.push(range, usize::MAX),
            Condition::Unproved => {}
            Condition::Damaged => self.proof.lost.push(range, MAX_LOST_RANGES),
        }
    }

    /// Ends a block or frame that began at `start`. One that `is_cut` did not reach its end.
    pub(crate) fn end_block(&mut self, start: u64, is_proved: bool, is_cut: bool) {
        self.mark(start..self.bytes(), Condition::proved_if(is_proved));
        if is_cut {
            self.add_gap();
        }
    }

    pub(crate) fn finish(self) -> io::Result<Salvaged> {
        Ok(Salvaged { bytes: self.scratch.into_bytes()?, proof: self.proof })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Ten bytes each: proved, proved after a gap, unproved, lost.
    fn content() -> Salvaged {
        let mut content = Collector::unlimited();
        content.add(&[1; 10], Condition::Proved).expect("memory");
        content.add_gap();
        content.add(&[2; 10], Condition::Proved).expect("memory");
        content.add(&[3; 10], Condition::Unproved).expect("memory");
        content.add_lost(10).expect("memory");
        content.finish().expect("memory")
    }

    #[test]
    fn nothing_is_proved_across_a_gap() {
        let proof = content().proof;
        assert_eq!(proof.condition(&(0..10)), Condition::Proved);
        assert_eq!(proof.condition(&(5..15)), Condition::Damaged);
        assert_eq!(proof.condition(&(12..20)), Condition::Proved);
        assert_eq!(proof.condition(&(12..21)), Condition::Unproved);
        assert_eq!(proof.condition(&(25..31)), Condition::Damaged);
    }

    #[test]
    fn a_digest_decides_where_no_checksum_does() {
        let mut proof = content().proof;
        for (range, is_match) in [(0..5, false), (20..25, false), (28..35, true)] {
            proof.add_comparison(range, is_match);
        }
        let conditions = [0..5, 20..25, 25..28, 28..35].map(|range| proof.condition(&range));
        assert_eq!(conditions, [Condition::Proved, Condition::Damaged, Condition::Unproved, Condition::Proved]);
    }

    #[test]
    fn a_copy_keeps_the_conditions() {
        let mut copy = Collector::unlimited();
        copy.add(&[0; 3], Condition::Unproved).expect("memory");
        copy.copy(&content().slice(2..99), 13..31).expect("memory");
        let proof = copy.finish().expect("memory").proof;
        let conditions = [3..8, 8..18, 18..21].map(|range| proof.condition(&range));
        assert_eq!(conditions, [Condition::Proved, Condition::Unproved, Condition::Damaged]);
    }
}
