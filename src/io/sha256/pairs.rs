//! Computes the SHA-256 of several messages, two at a time.
//!
//! Each step of SHA-256 needs the result of the previous one, so a processor with SHA instructions is idle much of the
//! time. Interleaving the blocks of two messages fills those gaps.

use std::slice::from_ref;

use bytes::Bytes;
use sha2::block_api::compress256;

use crate::source::{WARM_PIECE_BYTES, prefetch_next_piece};

const BLOCK_BYTES: usize = 64;
const PIECE_BLOCKS: usize = WARM_PIECE_BYTES / BLOCK_BYTES;

/// The initial hash value from FIPS 180-4, section 5.3.3.
const INITIAL_STATE: [u32; 8] =
    [0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19];

/// Returns the digest of each message. A message may consist of several pieces.
#[must_use]
pub(super) fn of_each(messages: &[&[Bytes]]) -> Vec<[u8; 32]> {
    let mut digests = vec![[0; 32]; messages.len()];
    let mut waiting = messages.iter().zip(&mut digests).map(|(pieces, digest)| Message::new(pieces, digest));

    // Each of the two lanes holds one message, and takes the next waiting one when that is finished.
    let (mut first_lane, mut second_lane) = (waiting.next(), waiting.next());
    while let (Some(first), Some(second)) = (&mut first_lane, &mut second_lane) {
        let count = first.blocks.len().min(second.blocks.len()).min(PIECE_BLOCKS);
        for (block, other_block) in first.take(count).iter().zip(second.take(count)) {
            compress256(&mut first.state, from_ref(block));
            compress256(&mut second.state, from_ref(other_block));
        }
        if first.advance_or_finish() {
            first_lane = waiting.next();
        }
        if second.advance_or_finish() {
            second_lane = waiting.next();
        }
    }

    // The last message has no partner.
    for mut message in first_lane.into_iter().chain(second_lane) {
        while !message.advance_or_finish() {
            let blocks = message.take(message.blocks.len().min(PIECE_BLOCKS));
            compress256(&mut message.state, blocks);
        }
    }
    digests
}

/// A message that is being hashed.
struct Message<'m> {
    state: [u32; 8],
    /// The remaining complete blocks of the current piece.
    blocks: &'m [[u8; BLOCK_BYTES]],
    pieces: std::slice::Iter<'m, Bytes>,
    /// The start of a block that continues in the next piece.
    partial: [u8; BLOCK_BYTES],
    partial_bytes: usize,
    bytes: u64,
    digest: &'m mut [u8; 32],
}

impl<'m> Message<'m> {
    fn new(pieces: &'m [Bytes], digest: &'m mut [u8; 32]) -> Self {
        let pieces = pieces.iter();
        Self {
            state: INITIAL_STATE,
            blocks: &[],
            pieces,
            partial: [0; BLOCK_BYTES],
            partial_bytes: 0,
            bytes: 0,
            digest,
        }
    }

    /// Takes the next `count` blocks, and prefetches the following ones into the processor's cache.
    fn take(&mut self, count: usize) -> &'m [[u8; BLOCK_BYTES]] {
        let (taken, rest) = self.blocks.split_at(count);
        prefetch_next_piece(rest.as_flattened());
        self.blocks = rest;
        taken
    }

    /// Moves on to the next piece if the current one has no blocks left. After the last piece, stores the digest and
    /// returns true.
    fn advance_or_finish(&mut self) -> bool {
        while self.blocks.is_empty() {
            let Some(piece) = self.pieces.next() else {
                self.finish();
                return true;
            };
            self.bytes += piece.len() as u64;
            // The start of the piece completes a partial block, if there is one. The bytes after the last complete
            // block become the new partial block.
            let missing = if self.partial_bytes == 0 { 0 } else { BLOCK_BYTES - self.partial_bytes };
            let (start, rest) = piece.split_at(missing.min(piece.len()));
            self.add_partial(start);
            let (blocks, end) = rest.as_chunks();
            self.blocks = blocks;
            self.add_partial(end);
        }
        false
    }

    /// Adds bytes to the partial block, and hashes that block once it is full. The bytes must fit into it.
    fn add_partial(&mut self, bytes: &[u8]) {
        self.partial[self.partial_bytes..][..bytes.len()].copy_from_slice(bytes);
        self.partial_bytes += bytes.len();
        if self.partial_bytes == BLOCK_BYTES {
            compress256(&mut self.state, from_ref(&self.partial));
            self.partial_bytes = 0;
        }
    }

    /// Adds the padding: a one bit, zeros, and the length in bits as the last eight bytes of a block.
    fn finish(&mut self) {
        const LENGTH_BYTES: usize = 8;
        let length = (self.bytes * 8).to_be_bytes();
        self.add_partial(&[0x80]);

        // If the length no longer fits into this block, the block is filled with zeros and another one is added.
        let used = self.partial_bytes;
        let zeros = if used + LENGTH_BYTES <= BLOCK_BYTES { 0 } else { BLOCK_BYTES - used };
        self.add_partial(&[0; BLOCK_BYTES][..zeros]);
        let zeros = BLOCK_BYTES - LENGTH_BYTES - self.partial_bytes;
        self.add_partial(&[0; BLOCK_BYTES][..zeros]);
        self.add_partial(&length);

        for (bytes, word) in self.digest.as_chunks_mut().0.iter_mut().zip(self.state) {
            *bytes = word.to_be_bytes();
        }
    }
}
