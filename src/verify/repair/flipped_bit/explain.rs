//! Finds the bits that explain a wrong CRC-32, in a stream that can be decoded to its end.
//!
//! After a flipped bit, a decoder reads a few wrong tokens and then the right ones again. So flipping it back replaces a short stretch of the
//! output, perhaps by one of another length. Later copies repeat that stretch, and those that reach across it move.
//!
//! CRC-32 is linear. Each byte of the output has a *weight*, its effect on the CRC together with all its copies, and one pass from the end
//! to the start gives all weights. The same pass keeps the CRC that the output would have if everything before the current token had moved by
//! the difference to the length in the trailer. So testing a bit costs a few tokens, wherever it is.

use std::io;
use std::ops::{ControlFlow, Range};

use rayon::prelude::*;
use veritar_envelope::{BlockCodes, DEFLATE_WINDOW, DeflateBits, DeflateToken};

use super::candidates::{Candidate, Reach, candidates};
use super::crc::{self, effect};
use super::stream::{HISTORY, Located, Piece, Stream, Trailer};

/// Takes a bit that explains the CRC-32.
pub(super) type Found<'a, T> = &'a mut dyn FnMut(usize) -> io::Result<ControlFlow<T>>;

/// One pass over a stream.
pub(super) struct Search<'a> {
    stream: &'a Stream<'a>,
    /// The output of the current segment, with its history and a window of what follows.
    output: Vec<u8>,
    state: Weights,
    /// The weight of the last byte that has none yet, without its copies.
    next_weight: u32,
    /// How many bits gave the right length. One in 2³² of them gives the right CRC by chance.
    pub(super) tested: u64,
}

/// What the tokens after some place make of the output before it.
struct Weights {
    /// How many bytes longer the right output is.
    shift: isize,
    /// The difference to the CRC in the trailer, if everything before the place moves by `shift`.
    difference: u32,
    /// For the output from byte `start` on.
    weights: Vec<u32>,
    start: usize,
}

/// How many bytes longer the right output is. `None` if that is too much for a single bit.
pub(super) fn shift(stream: &Stream<'_>, trailer: Trailer) -> Option<isize> {
    let shift = trailer.length.wrapping_sub(stream.bytes as u32).cast_signed() as isize;
    (shift.unsigned_abs() <= DEFLATE_WINDOW && stream.bytes.checked_add_signed(shift as i64).is_some()).then_some(shift)
}

impl<'a> Search<'a> {
    pub(super) fn new(stream: &'a Stream<'a>, trailer: Trailer, shift: isize) -> Self {
        let state = Weights { shift, difference: stream.crc(shift) ^ trailer.crc, weights: Vec::new(), start: 0 };
        Self { stream, output: Vec::new(), state, next_weight: crc::LAST_BYTE, tested: 0 }
    }

    /// Tests the bits with this `reach` in the pieces that are `chosen`.
    pub(super) fn run<T>(&mut self, chosen: &[bool], reach: Reach, found: Found<'_, T>) -> io::Result<ControlFlow<T>> {
        let Stream { pieces, segments, input, .. } = self.stream;
        let (first, mut end) = (chosen.iter().position(|is_chosen| *is_chosen).unwrap_or(usize::MAX), pieces.len());
        for (segment, start) in segments.iter().copied().enumerate().rev() {
            if first >= end {
                break;
            }
            let (mut bits, mut jobs) = (Vec::new(), Vec::new());
            for (index, (bytes, tokens)) in (start..end).zip(self.read_segment(segment, &pieces[start..end])).rev() {
                let piece = &pieces[index];
                if piece.is_stored {
                    bytes.clone().for_each(|at| self.state.pass_byte(&self.output, at, self.output[at]));
                    if chosen[index] {
                        self.tested += piece.bits.len() as u64;
                        bits.extend(self.state.stored_bits(bytes).map(|bit| piece.bits.start + bit));
                    }
                } else {
                    let before = chosen[index].then(|| self.state.part(bytes.start - HISTORY..bytes.end));
                    tokens.iter().rev().for_each(|located| self.state.pass_token(&self.output, located));
                    jobs.extend(before.map(|before| (piece, tokens, before)));
                }
            }
            let results = jobs.into_par_iter().filter_map(|(piece, tokens, state)| {
                let codes = self.stream.codes(piece)?;
                let candidates = candidates(input, &codes, &tokens, state.shift, reach);
                Some((candidates.len(), state.test(&self.output, input, &codes, &tokens, candidates)))
            });
            for (tested, right) in results.collect::<Vec<_>>() {
                self.tested += tested as u64;
                bits.extend(right);
            }
            for bit in bits {
                if let ControlFlow::Break(result) = found(bit)? {
                    return Ok(ControlFlow::Break(result));
                }
            }
            end = start;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Decodes the segment before the current one. Returns the output and the tokens of each piece.
    fn read_segment(&mut self, segment: usize, pieces: &[Piece]) -> Vec<(Range<usize>, Vec<Located>)> {
        let mut later = self.output.get(HISTORY..).unwrap_or_default().to_vec();
        later.resize(DEFLATE_WINDOW, 0);
        self.stream.history(segment).clone_into(&mut self.output);
        let read = |piece| {
            let (start, tokens) = (self.output.len(), self.stream.read_again(piece, &mut self.output));
            (start..self.output.len(), tokens)
        };
        let pieces = pieces.iter().map(read).collect();
        // The history of the later segment is the end of this one.
        let weights = &mut self.state.weights;
        let known = weights.len().min(HISTORY);
        let new = self.output.len() - known;
        weights.resize(self.output.len(), 0);
        weights.copy_within(..known, new);
        for slot in weights[..new].iter_mut().rev() {
            (*slot, self.next_weight) = (self.next_weight, crc::one_byte_earlier(self.next_weight));
        }
        self.output.append(&mut later);
        pieces
    }
}

impl Weights {
    /// A copy for these bytes of the output.
    fn part(&self, bytes: Range<usize>) -> Self {
        Self { weights: self.weights[bytes.clone()].to_vec(), start: bytes.start, ..*self }
    }

    /// Goes back before a token.
    #[inline]
    fn pass_token(&mut self, output: &[u8], located: &Located) {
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

    /// The byte at `at`, counted from the end, is no longer one that has moved there, but `byte`.
    #[inline]
    fn pass_byte(&mut self, output: &[u8], at: usize, byte: u8) {
        if self.shift != 0 {
            self.difference ^= effect(output[at.wrapping_add_signed(self.shift)] ^ byte, self.weights[at - self.start]);
        }
    }

    /// The bits in these stored bytes that give the right CRC, counted from the first.
    fn stored_bits(&self, bytes: Range<usize>) -> impl Iterator<Item = usize> {
        let wanted = crc::weights_for(self.difference);
        let weights = self.weights[bytes].iter().enumerate();
        weights.filter_map(move |(at, weight)| Some(at * 8 + wanted.iter().position(|wanted| wanted == weight)?))
    }

    /// Goes back through the tokens of a piece, and returns the candidates that give the right CRC.
    fn test(
        mut self,
        output: &[u8],
        input: &[u8],
        codes: &BlockCodes,
        tokens: &[Located],
        mut candidates: Vec<Candidate>,
    ) -> Vec<usize> {
        let (mut right, mut new) = (Vec::new(), Vec::new());
        for (index, located) in tokens.iter().enumerate().rev() {
            self.pass_token(output, located);
            while let Some(candidate) = candidates.pop_if(|candidate| candidate.after as usize == index) {
                let Located { bit, at, .. } = tokens[candidate.first as usize];
                let bits = DeflateBits { input, position: bit, flipped: candidate.bit };
                decode(codes, bits, located.bit, &output[..at], &mut new);
                let weights = &self.weights[at.wrapping_add_signed(-self.shift) - self.start..];
                let bytes = new.iter().zip(&output[at..]).zip(weights);
                if bytes.fold(0, |sum, ((new, old), weight)| sum ^ effect(new ^ old, *weight)) == self.difference {
                    right.push(candidate.bit);
                }
            }
        }
        right
    }
}

/// Decodes the tokens up to the bit `end` into `new`, which follows the output `before`.
fn decode(codes: &BlockCodes, mut bits: DeflateBits<'_>, end: usize, before: &[u8], new: &mut Vec<u8>) {
    new.clear();
    while bits.position < end {
        match codes.token(&mut bits) {
            Some(DeflateToken::Literal(byte)) => new.push(byte),
            Some(DeflateToken::Copy { length, distance }) => {
                for from in (before.len() + new.len() - usize::from(distance)..).take(length.into()) {
                    new.push(before.get(from).copied().unwrap_or_else(|| new[from - before.len()]));
                }
            }
            Some(DeflateToken::End) | None => break,
        }
    }
}
