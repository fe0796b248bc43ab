//! Finds the bits that explain a wrong CRC-32, in a stream that can be decoded to its end.
//!
//! After a flipped bit, a decoder reads a few wrong tokens and then the right ones again. Flipping the bit back
//! therefore replaces a short stretch of the output, perhaps with one of another length. Later copy tokens repeat that
//! stretch, and copy tokens that reach across it read from a shifted position.
//!
//! Decoding the stream again for each bit would take far too long, so the search uses the fact that CRC-32 is linear.
//! Each byte of the output has a *weight*, which is the combined effect on the CRC of the byte and all its copies. One
//! pass from the end of the stream to its start computes all weights.
//!
//! The *shift* is the number of bytes by which the length in the trailer exceeds the decoded length. The pass also
//! tracks the CRC that the output would have if everything before the current token moved by the shift. Testing a bit
//! then requires decoding only a few tokens, wherever the bit is.
//!
//! The terms *token*, *piece*, *segment* and *history* are explained in [`stream`](super::stream).

use std::io;
use std::ops::{ControlFlow, Range};

use rayon::prelude::*;
use veritar_envelope::{BlockCodes, DEFLATE_WINDOW, DeflateBits, DeflateToken};

use super::candidates::{Candidate, Reach, candidates};
use super::crc::{self, effect};
use super::stream::{HISTORY, LocatedToken, Piece, Stream, Trailer};

/// A callback that receives each bit that explains the CRC-32. It returns `Break` to end the search.
pub(super) type Found<'a, T> = &'a mut dyn FnMut(usize) -> io::Result<ControlFlow<T>>;

/// One backward pass over a stream.
pub(super) struct BackwardPass<'a> {
    stream: &'a Stream<'a>,
    /// The output of the current segment, preceded by its history and followed by one window of the next segment.
    output: Vec<u8>,
    state: Weights,
    /// The weight of the byte just before those that already have one. It counts only the byte itself. The weights of
    /// its copies are added when the pass reaches their tokens.
    next_weight: u32,
    /// The number of bits that gave the right length. One in 2³² of them gives the right CRC by chance.
    pub(super) tested: u64,
}

/// The state of the backward pass at one position in the output.
struct Weights {
    /// The number of bytes by which the correct output is longer than the decoded one.
    shift: isize,
    /// A bit at this position explains the damage if flipping it changes the CRC by this value. The value is the XOR of
    /// two CRCs. The first is in the trailer. The second is that of the output, with everything before this position
    /// moved by `shift`.
    difference: u32,
    /// The weights of the output bytes, beginning with the byte at offset `start`.
    weights: Vec<u32>,
    start: usize,
}

/// A compressed piece whose bits are tested on another thread.
struct PieceToTest<'a> {
    piece: &'a Piece,
    tokens: Vec<LocatedToken>,
    /// The state of the pass at the end of the piece.
    state: Weights,
}

/// Returns the number of bytes by which the correct output is longer than the decoded one, or `None` if a single bit
/// cannot cause such a difference.
pub(super) fn shift(stream: &Stream<'_>, trailer: Trailer) -> Option<isize> {
    let shift = trailer.length.wrapping_sub(stream.bytes as u32).cast_signed() as isize;
    let is_possible = shift.unsigned_abs() <= DEFLATE_WINDOW && stream.bytes.checked_add_signed(shift as i64).is_some();
    is_possible.then_some(shift)
}

impl<'a> BackwardPass<'a> {
    pub(super) fn new(stream: &'a Stream<'a>, trailer: Trailer, shift: isize) -> Self {
        let state = Weights { shift, difference: stream.crc(shift) ^ trailer.crc, weights: Vec::new(), start: 0 };
        Self { stream, output: Vec::new(), state, next_weight: crc::LAST_BYTE, tested: 0 }
    }

    /// Tests the bits with this `reach`. `chosen` states for each piece whether it is searched.
    pub(super) fn run<T>(&mut self, chosen: &[bool], reach: Reach, found: Found<'_, T>) -> io::Result<ControlFlow<T>> {
        let Some(first_chosen) = chosen.iter().position(|is_chosen| *is_chosen) else {
            return Ok(ControlFlow::Continue(()));
        };

        let stream = self.stream;
        let mut end = stream.pieces.len();
        for (segment, start) in stream.segments.iter().copied().enumerate().rev() {
            if first_chosen >= end {
                break;
            }
            let bits = self.search_segment(segment, start..end, chosen, reach);
            for bit in bits {
                if let ControlFlow::Break(result) = found(bit)? {
                    return Ok(ControlFlow::Break(result));
                }
            }
            end = start;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Moves the pass back through the segment that consists of the pieces at `indices`. Returns the bits in its chosen
    /// pieces that give the right CRC.
    fn search_segment(&mut self, segment: usize, indices: Range<usize>, chosen: &[bool], reach: Reach) -> Vec<usize> {
        let Stream { pieces, input, .. } = self.stream;
        let decoded = self.read_segment(segment, &pieces[indices.clone()]);

        // Stored pieces are tested at once. Compressed pieces get a copy of the state, and are tested in parallel.
        let mut bits = Vec::new();
        let mut jobs = Vec::new();
        for (index, (bytes, tokens)) in indices.zip(decoded).rev() {
            let piece = &pieces[index];
            if piece.is_stored {
                for at in bytes.clone() {
                    self.state.pass_byte(&self.output, at, self.output[at]);
                }
                if chosen[index] {
                    self.tested += piece.bits.len() as u64;
                    bits.extend(self.state.stored_bits(bytes).map(|bit| piece.bits.start + bit));
                }
            } else {
                let saved_state = chosen[index].then(|| self.state.part(bytes.start - HISTORY..bytes.end));
                for located in tokens.iter().rev() {
                    self.state.pass_token(&self.output, located);
                }
                if let Some(state) = saved_state {
                    jobs.push(PieceToTest { piece, tokens, state });
                }
            }
        }

        let results = jobs.into_par_iter().filter_map(|PieceToTest { piece, tokens, state }| {
            let codes = self.stream.codes(piece)?;
            let candidates = candidates(input, &codes, &tokens, state.shift, reach);
            Some((candidates.len(), state.test(&self.output, input, &codes, &tokens, candidates)))
        });
        for (tested, matching) in results.collect::<Vec<_>>() {
            self.tested += tested as u64;
            bits.extend(matching);
        }
        bits
    }

    /// Decodes the segment before the current one, and makes it the current one. Returns for each of its pieces the
    /// range in `self.output` and the tokens.
    fn read_segment(&mut self, segment: usize, pieces: &[Piece]) -> Vec<(Range<usize>, Vec<LocatedToken>)> {
        let mut later = self.output.get(HISTORY..).unwrap_or_default().to_vec();
        later.resize(DEFLATE_WINDOW, 0);
        self.stream.history(segment).clone_into(&mut self.output);

        let mut decoded = Vec::with_capacity(pieces.len());
        for piece in pieces {
            let start = self.output.len();
            let tokens = self.stream.read_again(piece, &mut self.output);
            decoded.push((start..self.output.len(), tokens));
        }

        // The pass moves backwards, so it has already seen the last bytes of this segment as the history of the
        // following one. Their weights move to the end of the buffer, and the other bytes get their initial weights.
        let weights = &mut self.state.weights;
        let known = weights.len().min(HISTORY);
        let new = self.output.len() - known;
        weights.resize(self.output.len(), 0);
        weights.copy_within(..known, new);
        for slot in weights[..new].iter_mut().rev() {
            *slot = self.next_weight;
            self.next_weight = crc::one_byte_earlier(self.next_weight);
        }

        self.output.append(&mut later);
        decoded
    }
}

impl Weights {
    /// Returns a copy of the state that has only the weights of these output bytes.
    fn part(&self, bytes: Range<usize>) -> Self {
        Self { weights: self.weights[bytes.clone()].to_vec(), start: bytes.start, ..*self }
    }

    /// Moves the pass back over one token. A copy token adds the weights of its bytes to those of their sources.
    #[inline]
    fn pass_token(&mut self, output: &[u8], located: &LocatedToken) {
        match located.token {
            DeflateToken::Literal(byte) => self.pass_byte(output, located.at, byte),
            DeflateToken::Copy { length, distance } => {
                for at in (located.at..located.at + usize::from(length)).rev() {
                    let from = at - usize::from(distance);
                    self.weights[from - self.start] ^= self.weights[at - self.start];
                    self.pass_byte(output, at, output[from.wrapping_add_signed(self.shift)]);
                }
            }
            DeflateToken::End => {}
        }
    }

    /// Moves the pass back over one byte.
    ///
    /// `difference` was computed for an output in which the offset `at` holds the shifted byte, `output[at + shift]`.
    /// This corrects it for an output that has `byte` there instead.
    #[inline]
    fn pass_byte(&mut self, output: &[u8], at: usize, byte: u8) {
        if self.shift != 0 {
            self.difference ^= effect(output[at.wrapping_add_signed(self.shift)] ^ byte, self.weights[at - self.start]);
        }
    }

    /// Returns the bits in these bytes of a stored piece that give the right CRC, counted from the start of `bytes`.
    fn stored_bits(&self, bytes: Range<usize>) -> impl Iterator<Item = usize> {
        let wanted = crc::weights_for(self.difference);
        let weights = self.weights[bytes].iter().enumerate();
        weights.filter_map(move |(at, weight)| {
            let bit = wanted.iter().position(|wanted| wanted == weight)?;
            Some(at * 8 + bit)
        })
    }

    /// Goes back through the tokens of a piece, and returns the candidates that give the right CRC.
    fn test(
        mut self,
        output: &[u8],
        input: &[u8],
        codes: &BlockCodes,
        tokens: &[LocatedToken],
        mut candidates: Vec<Candidate>,
    ) -> Vec<usize> {
        let mut matching = Vec::new();
        let mut new = Vec::new();
        for (index, located) in tokens.iter().enumerate().rev() {
            self.pass_token(output, located);
            while let Some(candidate) = candidates.pop_if(|candidate| candidate.after as usize == index) {
                let LocatedToken { bit, at, .. } = tokens[candidate.first as usize];
                let bits = DeflateBits { input, position: bit, flipped: candidate.bit };
                // Decode the changed tokens, and add up the effect of each changed byte on the CRC.
                decode(codes, bits, located.bit, &output[..at], &mut new);
                let weights = &self.weights[at.wrapping_add_signed(-self.shift) - self.start..];
                let bytes = new.iter().zip(&output[at..]).zip(weights);
                let crc_change = bytes.fold(0, |sum, ((new, old), weight)| sum ^ effect(new ^ old, *weight));
                if crc_change == self.difference {
                    matching.push(candidate.bit);
                }
            }
        }
        matching
    }
}

/// Decodes the tokens up to the bit position `end` into `new`. `before` is the output that precedes them.
fn decode(codes: &BlockCodes, mut bits: DeflateBits<'_>, end: usize, before: &[u8], new: &mut Vec<u8>) {
    new.clear();
    while bits.position < end {
        match codes.token(&mut bits) {
            Some(DeflateToken::Literal(byte)) => new.push(byte),
            Some(DeflateToken::Copy { length, distance }) => {
                let source = before.len() + new.len() - usize::from(distance);
                for from in (source..).take(length.into()) {
                    new.push(before.get(from).copied().unwrap_or_else(|| new[from - before.len()]));
                }
            }
            Some(DeflateToken::End) | None => break,
        }
    }
}
