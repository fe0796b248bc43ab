//! Finds the bits that make a stream decodable again. The place is known: a header is invalid, or a block ended where it should not.

use std::collections::HashMap;

use veritar_envelope::{DeflateBits, DeflateBlock, DeflateToken};

use super::stream::{Stream, Trailer};

/// What is no block can look like a few short ones.
const SUSPECT_BLOCKS: usize = 4;

/// The longest header of a block.
const HEADER_BITS: usize = 2400;

/// A decoder is right again, or has met a false end of its block, within so many bits.
const WRONG_BITS: usize = 600;

/// The longest code.
const CODE_BITS: usize = 15;

/// How many bytes the blocks from a header on give, and the trailer after them. `None` if they cannot be decoded.
type Rest = Option<(u64, Trailer)>;

/// The bits with which `stream` can be decoded and has the length in its trailer. Decoding failed in the block at `failed`.
pub(super) fn candidates<'a>(stream: &'a Stream<'_>, failed: usize) -> impl Iterator<Item = usize> + 'a {
    let mut suspects = Vec::new();
    if stream.pieces.last().is_none_or(|last| last.header != failed) {
        suspects.push((failed, stream.bytes, failed..failed + HEADER_BITS));
    }
    for block in stream.pieces.chunk_by(|one, next| one.header == next.header).rev().take(SUSPECT_BLOCKS) {
        let (first, end) = (&block[0], block[block.len() - 1].bits.end);
        suspects.push((first.header, first.offset, first.header..first.bits.start));
        if !first.is_stored {
            suspects.push((
                first.header,
                first.offset,
                end.saturating_sub(WRONG_BITS).max(first.bits.start)..end + CODE_BITS,
            ));
        }
    }
    let mut known = HashMap::new();
    let bits = suspects.into_iter().flat_map(|(header, offset, bits)| bits.map(move |bit| (header, offset, bit)));
    bits.filter_map(move |(position, offset, flipped)| {
        let (bytes, trailer) = rest(DeflateBits { input: stream.input, position, flipped }, &mut known)?;
        (trailer.length == (offset + bytes) as u32).then_some(flipped)
    })
}

/// Counts the output up to the trailer. `known` has the results for headers after the flipped bit, so that each block is read once.
fn rest(mut bits: DeflateBits<'_>, known: &mut HashMap<usize, Rest>) -> Rest {
    let (mut bytes, mut passed) = (0, Vec::new());
    let end = loop {
        if bits.position > bits.flipped {
            if let Some(rest) = known.get(&bits.position) {
                break rest.map(|(more, trailer)| (bytes + more, trailer));
            }
            passed.push((bits.position, bytes));
        }
        let Some((more, is_last)) = skip_block(&mut bits) else { break None };
        bytes += more;
        if is_last {
            break Trailer::at(bits).map(|trailer| (bytes, trailer));
        }
    };
    known
        .extend(passed.into_iter().map(|(header, before)| (header, end.map(|(all, trailer)| (all - before, trailer)))));
    end
}

/// The bytes of the next block, and whether it is the last.
fn skip_block(bits: &mut DeflateBits<'_>) -> Option<(u64, bool)> {
    let (codes, is_last) = match DeflateBlock::read(bits)? {
        (DeflateBlock::Compressed(codes), is_last) => (codes, is_last),
        (DeflateBlock::Stored(length), is_last) => {
            bits.position += length * 8;
            return Some((length as u64, is_last));
        }
    };
    let mut bytes = 0;
    while !bits.is_at_end() {
        match codes.token(bits)? {
            DeflateToken::End => return Some((bytes, is_last)),
            token => bytes += token.bytes() as u64,
        }
    }
    None
}
