//! Decrypts the AEAD chunks of a damaged packet. Each chunk has its own nonce and authentication tag, so damage only
//! costs the chunk that it is in.
//!
//! Lost or added bytes move all later chunks. The final tag authenticates the original length, so it only verifies with
//! that length. Trying candidate lengths therefore reveals how far the chunks have moved.

use std::io;

use veritar_core::{Condition, to_u64};

use super::aead_chunks::{ChunkCipher, TAG_BYTES};
use crate::salvaged::Collector;

/// Damaged parts of the packet are padded to a multiple of this size, so chunks can only move by such a multiple.
pub(super) const ALIGNMENT: usize = 512;

/// The number of shifts that are tried in each direction. They cover 64 MiB and take a few tenths of a second.
const MAX_SHIFTS: usize = 128 << 10;

pub(super) struct DamagedChunks<'a> {
    pub(super) cipher: ChunkCipher,
    pub(super) chunk_bytes: usize,
    /// All chunks and the final tag.
    pub(super) body: &'a [u8],
    /// Whether a chunk that fails its check is kept.
    pub(super) allow_unauthenticated: bool,
}

impl DamagedChunks<'_> {
    /// Finds the original length of the body, or returns `None` if its end is lost. `declared` is the length in the
    /// packet header, if that has one.
    pub(super) fn original_bytes(&self, declared: Option<usize>) -> Option<usize> {
        let actual = self.body.len();
        let tag = self.body.last_chunk::<TAG_BYTES>()?;
        let shift_count = if declared.is_some() { 1 } else { MAX_SHIFTS };
        let shifts = (0..shift_count).map(|step| step.saturating_mul(ALIGNMENT));
        let shifted = shifts.flat_map(|shift| [actual.checked_add(shift), actual.checked_sub(shift)]).flatten();
        let mut candidates = declared.into_iter().chain(shifted);
        if let Some(bytes) = candidates.find(|bytes| self.final_tag_confirms(*bytes, tag)) {
            return Some(bytes);
        }

        // If only the final tag is damaged, the last chunk is still in its place and confirms the actual length.
        let all_chunks = self.body.get(..actual.checked_sub(TAG_BYTES)?)?;
        let (index, last) = all_chunks.chunks(self.stored_bytes()).enumerate().next_back()?;
        let mut plaintext = vec![0; last.len().checked_sub(TAG_BYTES)?];
        self.cipher.decrypt(to_u64(index), last, &mut plaintext).then_some(actual)
    }

    /// Whether `tag` is the final tag of a body that has `body_bytes`.
    fn final_tag_confirms(&self, body_bytes: usize, tag: &[u8]) -> bool {
        let chunks_bytes = body_bytes.saturating_sub(TAG_BYTES);
        let chunks = chunks_bytes.div_ceil(self.stored_bytes());
        let plaintext_bytes = chunks_bytes.saturating_sub(chunks.saturating_mul(TAG_BYTES));
        self.cipher.verify_final_tag(to_u64(chunks), to_u64(plaintext_bytes), tag)
    }

    /// Adds the content of a `chunk` that failed its check, as far as it can be decrypted, and zeros for the rest.
    /// `buffer` has the length that the plaintext should have.
    fn add_unauthenticated(
        &self,
        index: u64,
        chunk: &[u8],
        buffer: &mut [u8],
        content: &mut Collector,
    ) -> io::Result<()> {
        let expected_bytes = buffer.len();
        let plaintext = buffer.get_mut(..chunk.len().saturating_sub(TAG_BYTES)).unwrap_or_default();
        self.cipher.decrypt(index, chunk, plaintext);
        // Only OCB decrypts before it checks the tag. The other modes leave the ciphertext in the buffer.
        let decrypted = if chunk.starts_with(plaintext) { &[][..] } else { plaintext };
        content.add(decrypted, Condition::Unproved)?;
        content.add_lost(expected_bytes.saturating_sub(decrypted.len()))
    }

    /// The length of a full chunk with its tag.
    fn stored_bytes(&self) -> usize {
        self.chunk_bytes.saturating_add(TAG_BYTES)
    }

    /// Adds the plaintext of all chunks to `content`. `original_bytes` is the length of the body before the damage, or
    /// `None` if its end is lost.
    pub(super) fn decrypt(&self, original_bytes: Option<usize>, content: &mut Collector) -> io::Result<()> {
        let actual = self.body.len();
        let end = original_bytes.map_or(actual, |bytes| bytes.saturating_sub(TAG_BYTES));
        let mut buffer = vec![0; self.chunk_bytes];
        // Chunks before the damage are at their original offsets, and those after it have moved.
        let mut is_moved = false;
        for (index, start) in (0..).zip((0..end).step_by(self.stored_bytes())) {
            let length = end.saturating_sub(start).min(self.stored_bytes());
            let plaintext = buffer.get_mut(..length.saturating_sub(TAG_BYTES)).unwrap_or_default();
            let moved = start.saturating_add(actual).checked_sub(original_bytes.unwrap_or(actual));
            let chunk = |is_moved: bool| {
                let rest = self.body.get(if is_moved { moved? } else { start }..)?;
                Some(rest.get(..length).unwrap_or(rest))
            };
            // A chunk is either at its original offset or at the moved one. The choice that worked for the previous
            // chunk is tried first.
            let place_count = if moved == Some(start) { 1 } else { 2 };
            let mut places = [is_moved, !is_moved].into_iter().take(place_count);
            let is_valid = |place: &bool| {
                chunk(*place).is_some_and(|chunk| chunk.len() == length && self.cipher.decrypt(index, chunk, plaintext))
            };
            if let Some(place) = places.find(is_valid) {
                is_moved = place;
                content.add(plaintext, Condition::Proved)?;
                continue;
            }
            let chunk = if self.allow_unauthenticated { chunk(is_moved).unwrap_or_default() } else { &[] };
            self.add_unauthenticated(index, chunk, plaintext, content)?;
        }
        Ok(())
    }
}
