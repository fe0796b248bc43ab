//! Collects the content of a damaged layer, together with a [`Proof`] that says which bytes can be trusted.
//!
//! A *gap* is a place where an unknown number of bytes is missing. A *frame* is a unit of the input that can be decoded
//! independently, such as a gzip member.

use std::io::{self, Write as _};
use std::ops::Range;

use bytes::Bytes;
use veritar_core::{Condition, Limits, to_u64, to_usize};
use veritar_io::{CHUNK_BYTES, Scratch, leading_zeros, zeros};

use crate::layer::Layer;
use crate::layer_report::LayerReport;
use crate::proof::Proof;
use crate::temporary_space::{Reservation, TemporarySpace};

/// The content of a layer, as far as it could be recovered.
#[derive(Debug, Clone, Default)]
pub struct Salvaged {
    /// The bytes, in memory or mapped from a file.
    pub bytes: Bytes,
    /// Says which of the bytes are proved, suspect or lost.
    pub proof: Proof,
    /// The temporary space that is charged for any content derived from these bytes.
    pub(crate) space: TemporarySpace,
}

impl From<Bytes> for Salvaged {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, ..Self::default() }
    }
}

impl Salvaged {
    /// Wraps a file that is about to be salvaged. `proof` describes the damage that is already known.
    #[must_use]
    pub fn from_file(bytes: Bytes, proof: Proof, limits: &Limits) -> Self {
        Self { space: TemporarySpace::for_file(bytes.len(), limits), bytes, proof }
    }

    /// A part of the content. If `range` reaches past the end, the part also inherits a gap there.
    pub(crate) fn slice(&self, range: Range<usize>) -> Self {
        let end = range.end.min(self.bytes.len());
        let start = range.start.min(end);
        let mut proof = Proof::default();
        proof.add_moved(&self.proof, &(to_u64(start)..to_u64(range.end)), 0);
        Self { bytes: self.bytes.slice(start..end), proof, space: self.space.clone() }
    }

    /// The condition of all of `range`.
    pub(crate) fn condition(&self, range: Range<usize>) -> Condition {
        self.proof.condition(&(to_u64(range.start)..to_u64(range.end)))
    }

    /// Whether a checksum confirms all of `range`.
    pub(crate) fn is_proved(&self, range: Range<usize>) -> bool {
        self.condition(range) == Condition::Proved
    }

    /// The first damage that is known in `range`.
    pub(crate) fn first_damage(&self, range: Range<usize>) -> Option<Range<u64>> {
        self.proof.first_damage(&(to_u64(range.start)..to_u64(range.end)))
    }

    /// The condition of content that was decoded from `range` and has no checksum of its own.
    pub(crate) fn decoded_condition(&self, range: Range<usize>) -> Condition {
        if self.first_damage(range).is_some() { Condition::Suspect } else { Condition::Unproved }
    }

    /// Whether bytes are missing directly before `offset`.
    pub(crate) fn has_gap_at(&self, offset: usize) -> bool {
        self.proof.has_gap(&(to_u64(offset)..to_u64(offset).saturating_add(1)))
    }

    /// Withdraws all proofs, and keeps what is known about damage.
    pub(crate) fn unproved(mut self) -> Self {
        self.proof.clear_proved();
        self
    }

    /// Records that the first `bytes` are proved.
    pub(crate) fn prove_start(&mut self, bytes: u64) {
        self.proof.mark(0..bytes, Condition::Proved);
    }

    /// The runs of at least `min_bytes` zeros.
    pub(crate) fn zero_runs(&self, min_bytes: usize) -> Vec<Range<u64>> {
        let pattern = vec![0; min_bytes];
        let finder = memchr::memmem::Finder::new(&pattern);
        let mut runs = Vec::new();
        let mut end = 0_usize;
        while let Some(skipped) = self.bytes.get(end..).and_then(|rest| finder.find(rest)) {
            let start = end.saturating_add(skipped);
            end = start.saturating_add(leading_zeros(self.bytes.get(start..).unwrap_or_default()));
            runs.push(to_u64(start)..to_u64(end));
        }
        runs
    }
}

/// Collects the content of a layer, from its first byte to its last.
///
/// It also accounts for the input of the layer. A decoder reports each frame with [`Self::begin_frame`] and
/// [`Self::account_up_to`]. Input that it does not report is lost, and leaves a gap in the content.
pub(crate) struct Collector {
    scratch: Scratch,
    proof: Proof,
    reservation: Reservation,
    /// Whether the content is the output of a decoder, and not a copy.
    is_decoded: bool,
    /// The offset in the input up to which every byte was decoded, or has left a gap.
    accounted: usize,
}

impl Collector {
    /// A collector for the content that is decoded from `input`.
    pub(crate) fn new(input: &Salvaged) -> Self {
        Self { is_decoded: true, ..Self::for_copy(input) }
    }

    /// A collector that does not check the size limits of a layer. Use it if the content is no larger than `input`, or
    /// if its decoder applies those limits itself.
    pub(crate) fn for_copy(input: &Salvaged) -> Self {
        let reservation = Reservation::new(&input.space);
        Self { scratch: Scratch::default(), proof: Proof::default(), reservation, is_decoded: false, accounted: 0 }
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.scratch.bytes()
    }

    pub(crate) fn add(&mut self, bytes: &[u8], condition: Condition) -> io::Result<()> {
        let start = self.bytes();
        self.reservation.grow(to_u64(bytes.len()))?;
        if self.is_decoded {
            self.reservation.check_layer_size()?;
        }
        self.scratch.write_all(bytes)?;
        self.mark(start..self.bytes(), condition);
        Ok(())
    }

    /// Adds a part of other content with its evidence. If `range` reaches past the end, the copy includes a gap there.
    pub(crate) fn copy(&mut self, from: &Salvaged, range: Range<usize>) -> io::Result<()> {
        let end = range.end.min(from.bytes.len());
        let (start, offset) = (range.start.min(end), self.bytes());
        self.add(from.bytes.get(start..end).unwrap_or_default(), Condition::Unproved)?;
        self.proof.add_moved(&from.proof, &(to_u64(start)..to_u64(range.end)), offset);
        Ok(())
    }

    /// Adds the content of an open layer as unproved, and returns the reports.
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

    /// Records that an unknown number of bytes is missing here.
    pub(crate) fn add_gap(&mut self) {
        self.proof.add_gap(self.bytes());
    }

    /// Adds evidence for a range of the content.
    pub(crate) fn mark(&mut self, range: Range<u64>, condition: Condition) {
        self.proof.mark(range, condition);
    }

    /// Adds evidence for everything from `start` on.
    pub(crate) fn mark_since(&mut self, start: u64, condition: Condition) {
        self.mark(start..self.bytes(), condition);
    }

    /// Transfers the damage in `range` of `input` to the content as suspect bytes. The content from `offset` on must
    /// correspond to that range byte for byte.
    pub(crate) fn inherit_damage(&mut self, input: &Salvaged, range: Range<usize>, offset: u64) {
        let moved = |position: u64| position.saturating_sub(to_u64(range.start)).saturating_add(offset);
        let mut at = range.start;
        while let Some(damage) = input.first_damage(at..range.end) {
            self.mark(moved(damage.start)..moved(damage.end), Condition::Suspect);
            at = to_usize(damage.end);
        }
    }

    /// Records that a frame begins at `start` of `input`. This adds a gap unless the frame directly follows the input
    /// that is accounted for.
    pub(crate) fn begin_frame(&mut self, input: &Salvaged, start: usize) {
        if start != self.accounted || input.has_gap_at(start) {
            self.add_gap();
        }
    }

    /// Records that the current frame was decoded to its end, which is at `end` of the input.
    pub(crate) fn account_up_to(&mut self, end: usize) {
        self.accounted = end;
    }

    /// Returns the content of a layer. It ends with a gap, unless all of `input` is accounted for.
    pub(crate) fn finish_layer(mut self, input: &Salvaged) -> io::Result<Salvaged> {
        self.begin_frame(input, input.bytes.len());
        self.finish()
    }

    /// Returns content that was not decoded from frames.
    pub(crate) fn finish(self) -> io::Result<Salvaged> {
        let space = self.reservation.space.clone();
        Ok(Salvaged { bytes: self.reservation.attach_to(self.scratch.into_bytes()?), proof: self.proof, space })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_that_no_frame_accounts_for_leaves_gaps() {
        let input = Salvaged::from(Bytes::from(vec![0; 50]));
        let mut content = Collector::for_copy(&Salvaged::default());
        for frame in [0..10, 10..20, 25..40] {
            content.begin_frame(&input, frame.start);
            content.add(&[1; 100], Condition::Proved).expect("memory");
            content.account_up_to(frame.end);
        }
        let content = content.finish_layer(&input).expect("memory");

        assert_eq!([0, 100, 200, 300].map(|offset| content.has_gap_at(offset)), [false, false, true, true]);
        assert_eq!(content.condition(50..150), Condition::Proved);
        assert_eq!(content.condition(150..250), Condition::Damaged);
    }

    #[test]
    fn a_copy_keeps_the_evidence() {
        let mut content = Collector::for_copy(&Salvaged::default());
        for condition in [Condition::Proved, Condition::Unproved, Condition::Suspect, Condition::Damaged] {
            content.add(&[1; 10], condition).expect("memory");
        }
        content.add_gap();
        let content = content.finish().expect("memory");

        let mut copy = Collector::for_copy(&Salvaged::default());
        copy.add(&[0; 3], Condition::Unproved).expect("memory");
        copy.copy(&content.slice(2..99), 3..99).expect("memory");
        let copy = copy.finish().expect("memory");
        let conditions = [3..8, 8..18, 18..28, 28..38].map(|range| copy.condition(range));
        assert_eq!(conditions, [Condition::Proved, Condition::Unproved, Condition::Suspect, Condition::Damaged]);
        assert!(copy.has_gap_at(38));
    }
}
