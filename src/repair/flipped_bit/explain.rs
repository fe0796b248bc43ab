//! Finds the bits that explain a wrong CRC-32, in a stream that can be decoded to its end.
//!
//! After a flipped bit, a decoder reads a few wrong tokens and then the right ones again. So flipping it back replaces a short stretch of the
//! output, perhaps by one of another length. Later copies repeat that stretch, and those that reach across it move.
//!
//! CRC-32 is linear. Each byte of the output has a *weight*, its effect on the CRC together with all its copies, and one pass from the end
//! to the start gives all weights. The same pass keeps the CRC that the output would have if everything before the current token had moved by
//! the difference to the length in the trailer. So testing a bit costs a few tokens, wherever it is.

use std::io;
use std::ops::ControlFlow;

use rayon::prelude::*;

use super::crc::{self, effect};
use super::stream::{HISTORY, Located, Piece, Stream, Trailer};
use crate::envelope::salvage::deflate::{Bits, BlockCodes, Token, WINDOW};

/// Takes a bit that explains the CRC-32.
pub(super) type Found<'a, T> = &'a mut dyn FnMut(usize) -> io::Result<ControlFlow<T>>;

/// One pass over a stream.
pub(super) struct Search<'a> {
    stream: &'a Stream<'a>,
    /// How many bytes longer the right output is.
    shift: isize,
    /// The difference to the CRC in the trailer, if everything before the current token moves by `shift`.
    difference: u32,
    /// The output of the current segment, with its history and a window of what follows.
    output: Vec<u8>,
    weights: Vec<u32>,
    /// How many bits gave the right length. One in 2³² of them gives the right CRC by chance.
    pub(super) tested: u64,
}

/// A bit that gives the right length.
struct Candidate {
    bit: usize,
    /// The first token that it changes, and the first that it leaves.
    first: u32,
    after: u32,
}

impl<'a> Search<'a> {
    /// `None` if the length is too far from that in the trailer for a single bit.
    pub(super) fn new(stream: &'a Stream<'a>, trailer: Trailer) -> Option<Self> {
        let shift = trailer.length.wrapping_sub(stream.bytes as u32).cast_signed() as isize;
        let is_near = shift.unsigned_abs() <= WINDOW && stream.bytes.checked_add_signed(shift as i64).is_some();
        let difference = is_near.then(|| stream.crc(shift) ^ trailer.crc)?;
        Some(Self { stream, shift, difference, output: Vec::new(), weights: Vec::new(), tested: 0 })
    }

    /// Tests all bits of the pieces that are `chosen`.
    pub(super) fn run<T>(&mut self, chosen: &[bool], found: Found<'_, T>) -> io::Result<ControlFlow<T>> {
        let Stream { pieces, segments, .. } = self.stream;
        // Flipping a stored bit keeps the length.
        let is_tested = |index: usize| chosen[index] && (self.shift == 0 || !pieces[index].is_stored);
        let chosen: Vec<bool> = (0..pieces.len()).map(is_tested).collect();
        let (mut end, mut weight) = (pieces.len(), crc::LAST_BYTE);
        for (segment, start) in segments.iter().copied().enumerate().rev() {
            if !chosen[..end].contains(&true) {
                break;
            }
            let tokens = self.read_segment(segment, &pieces[start..end], &mut weight);
            let with_tokens = pieces[start..end].par_iter().zip(&tokens).zip(&chosen[start..end]);
            let candidates = with_tokens.map(|((piece, (_, tokens)), is_chosen)| {
                let codes = is_chosen.then(|| self.stream.codes(piece)).flatten()?;
                Some((self.candidates(&codes, tokens), codes))
            });
            let candidates: Vec<_> = candidates.collect();
            for (index, ((at, tokens), candidates)) in (start..end).zip(tokens.iter().zip(candidates)).rev() {
                let bits = match pieces[index].is_stored {
                    true => self.pass_stored(&pieces[index], *at, chosen[index]),
                    false => self.pass_tokens(tokens, candidates),
                };
                for bit in bits {
                    if let ControlFlow::Break(result) = found(bit)? {
                        return Ok(ControlFlow::Break(result));
                    }
                }
            }
            end = start;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Decodes the segment before the current one. Returns where the output of each piece begins, and its tokens. `weight` is that of the
    /// last byte that has none yet, without its copies.
    fn read_segment(&mut self, segment: usize, pieces: &[Piece], weight: &mut u32) -> Vec<(usize, Vec<Located>)> {
        let mut later = self.output.get(HISTORY..).unwrap_or_default().to_vec();
        later.resize(WINDOW, 0);
        self.stream.history(segment).clone_into(&mut self.output);
        let read = |piece| (self.output.len(), self.stream.read_again(piece, &mut self.output));
        let tokens = pieces.iter().map(read).collect();
        self.weights.truncate(HISTORY);
        let mut weights = vec![0; self.output.len() - self.weights.len()];
        for slot in weights.iter_mut().rev() {
            (*slot, *weight) = (*weight, crc::one_byte_earlier(*weight));
        }
        weights.append(&mut self.weights);
        self.weights = weights;
        self.output.append(&mut later);
        tokens
    }

    /// The bits of a piece that give the right length, sorted by the token after their changes.
    fn candidates(&self, codes: &BlockCodes, tokens: &[Located]) -> Vec<Candidate> {
        let (start, end) = (tokens[0].bit, tokens[tokens.len() - 1].bit);
        // For each bit: at which token a decoder that begins there is right again, and how many bytes it has written by then.
        let mut joins: Vec<Option<(u32, u32)>> = vec![None; end - start + 1];
        let join = |mut bits: Bits<'_>, joins: &[Option<(u32, u32)>]| {
            let token = codes.token(&mut bits).filter(|token| *token != Token::End)?;
            let (after, bytes) = (*joins.get(bits.position - start)?)?;
            Some((after, bytes + token.bytes() as u32)).filter(|(_, bytes)| *bytes as usize <= WINDOW)
        };
        for (index, located) in (0..).zip(tokens) {
            joins[located.bit - start] = Some((index, 0));
        }
        for bit in (start..end).rev() {
            if joins[bit - start].is_none() {
                joins[bit - start] = join(Bits::new(self.stream.input, bit), &joins);
            }
        }
        let mut candidates = Vec::new();
        for (first, pair) in (0..).zip(tokens.windows(2)) {
            for bit in pair[0].bit..pair[1].bit {
                if let Some((after, bytes)) = join(self.flipped(pair[0].bit, bit), &joins)
                    && bytes as isize - (tokens[after as usize].at - pair[0].at) as isize == self.shift
                {
                    candidates.push(Candidate { bit, first, after });
                }
            }
        }
        candidates.sort_by_key(|candidate| candidate.after);
        candidates
    }

    fn flipped(&self, position: usize, flipped: usize) -> Bits<'a> {
        Bits { input: self.stream.input, position, flipped }
    }

    /// Goes back through the tokens of a piece, and returns the candidates that give the right CRC.
    fn pass_tokens(&mut self, tokens: &[Located], mut candidates: Option<(Vec<Candidate>, BlockCodes)>) -> Vec<usize> {
        let (mut bits, mut replacement) = (Vec::new(), Vec::new());
        for (index, located) in tokens.iter().enumerate().rev() {
            match located.token {
                Token::Literal(byte) => self.pass_byte(located.at, byte),
                Token::Copy { length, distance } => {
                    for at in (located.at..located.at + usize::from(length)).rev() {
                        let from = at - usize::from(distance);
                        self.weights[from] ^= self.weights[at];
                        self.pass_byte(at, self.moved(from));
                    }
                }
                Token::End => {}
            }
            while let Some((candidates, codes)) = &mut candidates
                && let Some(candidate) = candidates.pop_if(|candidate| candidate.after as usize == index)
            {
                self.tested += 1;
                let first = tokens[candidate.first as usize];
                let flipped = self.flipped(first.bit, candidate.bit);
                if self.change(codes, flipped, first.at, located.bit, &mut replacement) == self.difference {
                    bits.push(candidate.bit);
                }
            }
        }
        bits
    }

    /// How the CRC changes if the tokens from `bits` to the bit `end` replace the output from `at` on.
    fn change(&self, codes: &BlockCodes, mut bits: Bits<'_>, at: usize, end: usize, replacement: &mut Vec<u8>) -> u32 {
        replacement.clear();
        while bits.position < end {
            match codes.token(&mut bits) {
                Some(Token::Literal(byte)) => replacement.push(byte),
                Some(Token::Copy { length, distance }) => {
                    for from in (at + replacement.len() - usize::from(distance)..).take(length.into()) {
                        replacement.push(if from < at { self.output[from] } else { replacement[from - at] });
                    }
                }
                Some(Token::End) | None => break,
            }
        }
        let weights = &self.weights[at.wrapping_add_signed(-self.shift)..];
        let bytes = replacement.iter().zip(&self.output[at..]).zip(weights);
        bytes.fold(0, |sum, ((new, old), weight)| sum ^ effect(new ^ old, *weight))
    }

    /// The same for a stored piece whose output begins at `start`.
    fn pass_stored(&mut self, piece: &Piece, start: usize, is_chosen: bool) -> Vec<usize> {
        let bytes = start..start + piece.bits.len() / 8;
        bytes.clone().for_each(|at| self.pass_byte(at, self.output[at]));
        if !is_chosen {
            return Vec::new();
        }
        self.tested += piece.bits.len() as u64;
        let wanted = crc::weights_for(self.difference);
        let is_wanted =
            |(_, weight): &(usize, &u32)| wanted.iter().fold(false, |any, wanted| any | (wanted == *weight));
        let bit = |(at, weight): (usize, &u32)| Some(at * 8 + wanted.iter().position(|wanted| wanted == weight)?);
        self.weights[bytes]
            .iter()
            .enumerate()
            .filter(is_wanted)
            .filter_map(bit)
            .map(|bit| piece.bits.start + bit)
            .collect()
    }

    /// The byte at `at` no longer moves, but is `byte`.
    #[inline]
    fn pass_byte(&mut self, at: usize, byte: u8) {
        if self.shift != 0 {
            self.difference ^= effect(self.moved(at) ^ byte, self.weights[at]);
        }
    }

    /// The byte that comes to `at`, counted from the end, if the output moves.
    #[inline]
    fn moved(&self, at: usize) -> u8 {
        self.output[at.wrapping_add_signed(self.shift)]
    }
}
