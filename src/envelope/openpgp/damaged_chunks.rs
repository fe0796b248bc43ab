//! Decrypts the AEAD chunks of a damaged packet. Each has its own nonce and tag, so that damage costs one of them.
//!
//! Lost or added bytes move the chunks after them. The final tag covers the original length, which tells how far.

use std::io;

use veritar_core::{Condition, to_u64};

use super::aead_chunks::{ChunkCipher, TAG_BYTES};
use crate::salvaged::Collector;

/// Damaged parts are made a multiple of this, so that chunks move by one, too.
pub(super) const ALIGNMENT: usize = 512;

/// So many shifts are tried in each direction: 64 MiB, in a few tenths of a second.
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
    /// The length that the body had, if its end is there. `declared` is the length in the header of the packet.
    pub(super) fn original_bytes(&self, declared: Option<usize>) -> Option<usize> {
        let (actual, tag) = (self.body.len(), self.body.last_chunk::<TAG_BYTES>()?);
        let shifts = (0..if declared.is_some() { 1 } else { MAX_SHIFTS }).map(|step| step.saturating_mul(ALIGNMENT));
        let shifted = shifts.flat_map(|shift| [actual.checked_add(shift), actual.checked_sub(shift)]).flatten();
        let by_tag = declared.into_iter().chain(shifted).find(|bytes| {
            let chunks_bytes = bytes.saturating_sub(TAG_BYTES);
            let chunks = chunks_bytes.div_ceil(self.stored_bytes());
            let plaintext_bytes = chunks_bytes.saturating_sub(chunks.saturating_mul(TAG_BYTES));
            self.cipher.verify_final_tag(to_u64(chunks), to_u64(plaintext_bytes), tag)
        });
        // If only the final tag is damaged, the last chunk is in its place.
        by_tag.or_else(|| {
            let (index, last) =
                self.body.get(..actual.checked_sub(TAG_BYTES)?)?.chunks(self.stored_bytes()).enumerate().next_back()?;
            self.cipher.decrypt(to_u64(index), last, &mut vec![0; last.len().checked_sub(TAG_BYTES)?]).then_some(actual)
        })
    }

    fn stored_bytes(&self) -> usize {
        self.chunk_bytes.saturating_add(TAG_BYTES)
    }

    /// Adds the plaintext of all chunks to `content`. Without `original_bytes`, the end of the body is lost.
    pub(super) fn decrypt(&self, original_bytes: Option<usize>, content: &mut Collector) -> io::Result<()> {
        let actual = self.body.len();
        let end = original_bytes.map_or(actual, |bytes| bytes.saturating_sub(TAG_BYTES));
        let (mut buffer, mut is_moved) = (vec![0; self.chunk_bytes], false);
        for (index, start) in (0..).zip((0..end).step_by(self.stored_bytes())) {
            let length = end.saturating_sub(start).min(self.stored_bytes());
            let plaintext = buffer.get_mut(..length.saturating_sub(TAG_BYTES)).unwrap_or_default();
            let moved = start.saturating_add(actual).checked_sub(original_bytes.unwrap_or(actual));
            let chunk = |is_moved: bool| {
                let rest = self.body.get(if is_moved { moved? } else { start }..)?;
                Some(rest.get(..length).unwrap_or(rest))
            };
            let places = [is_moved, !is_moved].into_iter().take(if moved == Some(start) { 1 } else { 2 });
            let is_valid = |place: &bool| {
                chunk(*place).is_some_and(|chunk| chunk.len() == length && self.cipher.decrypt(index, chunk, plaintext))
            };
            if let Some(place) = { places }.find(is_valid) {
                is_moved = place;
                content.add(plaintext, Condition::Proved)?;
                continue;
            }
            let chunk = chunk(is_moved).filter(|_| self.allow_unauthenticated).unwrap_or_default();
            let missing = plaintext.len();
            let plaintext = plaintext.get_mut(..chunk.len().saturating_sub(TAG_BYTES)).unwrap_or_default();
            self.cipher.decrypt(index, chunk, plaintext);
            // Only OCB decrypts before it checks.
            let decrypted = if chunk.starts_with(plaintext) { &[][..] } else { plaintext };
            content.add(decrypted, Condition::Unproved)?;
            content.add_lost(missing.saturating_sub(decrypted.len()))?;
        }
        Ok(())
    }
}
