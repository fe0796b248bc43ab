//! Finds the bits that make an undecodable deflate stream decodable again.
//!
//! Decoding fails because a block header is invalid or because a block ended too early. The flipped bit is therefore in
//! the header, or near the end, of one of the last blocks that were read.
//!
//! A block consists of a header and *tokens*. A token is a literal byte, a copy of earlier output, or the end of the
//! block. The gzip *trailer* follows the last block, and states the length of the output.

use std::collections::HashMap;
use std::ops::Range;

use veritar_envelope::{DeflateBits, DeflateBlock, DeflateToken};

use super::stream::{Stream, Trailer};

/// The number of blocks before the failure that are searched. Garbage can decode as a few short blocks.
const SUSPECT_BLOCKS: usize = 4;

/// The maximum length of a block header.
const HEADER_BITS: usize = 2400;

/// The number of bits that are searched before the end of a block.
///
/// A flipped bit makes the decoder read wrong tokens, until it happens to reach the start of a real token again. That
/// takes at most about this many bits. If one of the wrong tokens has ended the block, the flipped bit is therefore
/// within this distance of the end.
const WRONG_BITS: usize = 600;

/// The maximum length of a Huffman code.
const CODE_BITS: usize = 15;

/// The result of decoding from the start of some block to the end of the stream.
#[derive(Clone, Copy)]
struct Rest {
    /// The size of the output of that block and all later ones.
    bytes: u64,
    trailer: Trailer,
}

/// The position at which a block begins, in the input and in the output.
#[derive(Clone, Copy)]
struct BlockStart {
    /// The bit position of the header of the block.
    header: usize,
    /// The number of output bytes before the block.
    offset: u64,
}

/// A range of bits within one block that may contain the flipped bit.
struct SuspectRange {
    block: BlockStart,
    bits: Range<usize>,
}

/// Returns the bits that, when flipped, let `stream` decode to the length that its trailer states.
///
/// `failed` is the bit position of the block in which decoding failed.
pub(super) fn candidates<'a>(stream: &'a Stream<'_>, failed: usize) -> impl Iterator<Item = usize> + 'a {
    let ranges = suspect_ranges(stream, failed).into_iter();
    let bits = ranges.flat_map(|SuspectRange { block, bits }| bits.map(move |bit| (block, bit)));

    let mut known = HashMap::new();
    bits.filter_map(move |(block, flipped)| {
        let from_block = DeflateBits { input: stream.input, position: block.header, flipped };
        let Rest { bytes, trailer } = measure_rest(from_block, &mut known)?;
        (trailer.length == (block.offset + bytes) as u32).then_some(flipped)
    })
}

/// Lists the ranges to search, beginning with those closest to the failure.
fn suspect_ranges(stream: &Stream<'_>, failed: usize) -> Vec<SuspectRange> {
    let mut ranges = Vec::new();
    // The stream records each block as one or more *pieces*. If the failed block has none, its header was unreadable.
    let is_header_invalid = stream.pieces.last().is_none_or(|last| last.header != failed);
    if is_header_invalid {
        let block = BlockStart { header: failed, offset: stream.bytes };
        ranges.push(SuspectRange { block, bits: failed..failed + HEADER_BITS });
    }

    let blocks = stream.pieces.chunk_by(|piece, next| piece.header == next.header);
    for pieces in blocks.rev().take(SUSPECT_BLOCKS) {
        let first = &pieces[0];
        let block = BlockStart { header: first.header, offset: first.offset };
        ranges.push(SuspectRange { block, bits: block.header..first.bits.start });
        if !first.is_stored {
            let end = pieces[pieces.len() - 1].bits.end;
            let start = end.saturating_sub(WRONG_BITS).max(first.bits.start);
            ranges.push(SuspectRange { block, bits: start..end + CODE_BITS });
        }
    }
    ranges
}

/// Counts the output bytes from `bits` up to the trailer. Returns `None` if decoding fails on the way.
///
/// Blocks after the flipped bit decode the same way for every candidate. `known` caches their results by the position
/// of their header, so that each is read only once.
fn measure_rest(mut bits: DeflateBits<'_>, known: &mut HashMap<usize, Option<Rest>>) -> Option<Rest> {
    let mut bytes = 0;
    let mut passed_headers = Vec::new();
    let end = loop {
        if bits.position > bits.flipped {
            if let Some(rest) = known.get(&bits.position) {
                break rest.map(|rest| Rest { bytes: bytes + rest.bytes, ..rest });
            }
            passed_headers.push((bits.position, bytes));
        }
        let Some((more, is_last)) = skip_block(&mut bits) else { break None };
        bytes += more;
        if is_last {
            break Trailer::at(bits).map(|trailer| Rest { bytes, trailer });
        }
    };

    for (header, bytes_before) in passed_headers {
        known.insert(header, end.map(|rest| Rest { bytes: rest.bytes - bytes_before, ..rest }));
    }
    end
}

/// Skips the next block. Returns the size of its output, and whether it is the last block.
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
