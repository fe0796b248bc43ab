//! Decrypts the chunks of an AEAD-encrypted packet; each has an authentication tag, verified before its data is used.
//!
//! ```text
//! chunk ─ tag │ chunk ─ tag │ … │ last chunk ─ tag │ final tag over the total length
//! ```
//!
//! With several threads, chunks are decrypted in batches. The result does not depend on the number of threads.

use std::io;

use bytes::Bytes;
use sequoia_openpgp::Result;
use sequoia_openpgp::crypto::SessionKey;
use sequoia_openpgp::crypto::aead::{SEIPv2Schedule, Schedule as _};
use sequoia_openpgp::types::{AEADAlgorithm, SymmetricAlgorithm};
use veritar_core::to_u64;
use veritar_io::BufferPool;

use super::context::{NextBytes, StreamEnd};
use super::reader::{BodyDecoder, Decryptor, IntegrityCheck, PacketReader};

/// The size of an authentication tag in every mode.
pub(super) const TAG_BYTES: usize = 16;

/// The maximum size of a batch. It holds four chunks of the largest size that RFC 9580 allows.
const MAX_BATCH_BYTES: usize = 16 << 20;

/// Each thread of a batch gets about this many bytes, which take about 0.1 ms.
const BYTES_PER_THREAD: usize = 128 << 10;

/// Smaller chunks are decrypted one after the other.
const MIN_BATCHED_CHUNK_BYTES: usize = 4 << 10;

/// Key, nonces and associated data of the chunks.
pub(super) struct ChunkCipher {
    pub(super) algorithm: SymmetricAlgorithm,
    pub(super) mode: AEADAlgorithm,
    pub(super) schedule: KeySchedule,
}

pub(super) enum KeySchedule {
    Seipd2(SEIPv2Schedule),
    /// GnuPG's packet 20: the session key itself, with a nonce and the header fields from the packet.
    Gnupg {
        key: SessionKey,
        nonce: Vec<u8>,
        associated_data: [u8; 5],
    },
}

impl ChunkCipher {
    /// Decrypts the chunk `index` and verifies its tag. Returns false if that fails.
    pub(super) fn decrypt(&self, index: u64, chunk: &[u8], plaintext: &mut [u8]) -> bool {
        self.decrypt_and_verify(index, None, chunk, plaintext)
    }

    /// Verifies the final tag, over the number of chunks and their total length.
    pub(super) fn verify_final_tag(&self, chunks: u64, total_bytes: u64, tag: &[u8]) -> bool {
        self.decrypt_and_verify(chunks, Some(total_bytes), tag, &mut [])
    }

    fn decrypt_and_verify(
        &self,
        index: u64,
        total_bytes: Option<u64>,
        ciphertext: &[u8],
        plaintext: &mut [u8],
    ) -> bool {
        let opened = self.with_key(index, total_bytes, |key, nonce, associated_data| {
            let context = self.mode.context(self.algorithm, key, associated_data, nonce)?;
            context.for_decryption()?.decrypt_verify(plaintext, ciphertext)
        });
        opened.is_ok()
    }

    /// Encrypts the chunk `index` or, with `total_bytes`, makes the final tag.
    pub(super) fn seal(&self, index: u64, total_bytes: Option<u64>, plaintext: &[u8]) -> Result<Vec<u8>> {
        let mut chunk = vec![0; plaintext.len().saturating_add(TAG_BYTES)];
        self.with_key(index, total_bytes, |key, nonce, associated_data| {
            let context = self.mode.context(self.algorithm, key, associated_data, nonce)?;
            context.for_encryption()?.encrypt_seal(&mut chunk, plaintext)
        })?;
        Ok(chunk)
    }

    /// Calls `operation` with the key, the nonce and the associated data of the chunk `index`. If `total_bytes` is
    /// given, it uses those of the final tag instead, which covers the total length of the plaintext.
    fn with_key(
        &self,
        index: u64,
        total_bytes: Option<u64>,
        mut operation: impl FnMut(&SessionKey, &[u8], &[u8]) -> Result<()>,
    ) -> Result<()> {
        match &self.schedule {
            KeySchedule::Seipd2(schedule) => match total_bytes {
                None => schedule.chunk(index, &mut operation),
                Some(total_bytes) => schedule.finalizer(index, total_bytes, &mut operation),
            },
            KeySchedule::Gnupg { key, nonce, associated_data } => {
                let index = index.to_be_bytes();
                let mut nonce = nonce.clone();
                for (octet, index) in nonce.iter_mut().rev().zip(index.iter().rev()) {
                    *octet ^= index;
                }
                let total = total_bytes.map(u64::to_be_bytes);
                let total = total.as_ref().map_or(&[][..], |total| total);
                operation(key, &nonce, &[&associated_data[..], &index, total].concat())
            }
        }
    }
}

/// How many chunks are decrypted in parallel.
struct Batch {
    threads: usize,
    max_chunks: usize,
    buffers: BufferPool,
}

impl Batch {
    /// Returns `None` if batches are not worth it or would take too much memory.
    fn new(threads: usize, chunk_bytes: usize) -> Option<Self> {
        if threads < 2 || chunk_bytes < MIN_BATCHED_CHUNK_BYTES {
            return None;
        }
        let useful = threads.saturating_mul(BYTES_PER_THREAD).div_ceil(chunk_bytes).max(threads);
        let max_chunks = useful.min(MAX_BATCH_BYTES.checked_div(chunk_bytes)?);
        (max_chunks > 1).then(|| {
            let buffers = BufferPool::new(max_chunks.saturating_mul(chunk_bytes));
            Self { threads, max_chunks, buffers }
        })
    }
}

pub(super) struct ChunkDecryptor {
    cipher: ChunkCipher,
    chunk_bytes: usize,
    batch: Option<Batch>,
    /// Ciphertext that has been read but not decrypted. It holds the next chunks with their tags, and possibly the
    /// final tag.
    ciphertext: Vec<u8>,
    /// The number of chunks decrypted.
    chunks: u64,
    /// The total length of the plaintext so far.
    total_bytes: u64,
    /// The result of the check. It is `None` until the packet has ended or a chunk has failed.
    integrity: Option<IntegrityCheck>,
}

/// Removes the final tag from `rest`, the end of a body, which leaves the last chunk with its own tag. Returns `None`
/// if nothing is left.
pub(super) fn last_chunk(rest: &[u8]) -> Option<&[u8]> {
    let (chunk, _) = rest.split_at_checked(rest.len().checked_sub(TAG_BYTES)?)?;
    (!chunk.is_empty()).then_some(chunk)
}

impl ChunkDecryptor {
    /// Starts with `head`, the ciphertext that was read to find the key.
    pub(super) fn new(cipher: ChunkCipher, chunk_bytes: usize, head: Vec<u8>, threads: usize) -> Self {
        let batch = Batch::new(threads, chunk_bytes);
        Self { cipher, chunk_bytes, batch, ciphertext: head, chunks: 0, total_bytes: 0, integrity: None }
    }

    /// Reads until `ciphertext` holds this many full chunks and one more tag. Returns false if the packet ends first.
    fn fill(&mut self, chunks: usize, reader: &mut PacketReader) -> io::Result<bool> {
        let encrypted_bytes = self.chunk_bytes.saturating_add(TAG_BYTES);
        let wanted = encrypted_bytes.saturating_mul(chunks).saturating_add(TAG_BYTES);
        loop {
            let missing = wanted.saturating_sub(self.ciphertext.len());
            if missing == 0 {
                return Ok(true);
            }
            let count = reader.available()?.min(missing);
            if count == 0 {
                return Ok(false);
            }
            self.ciphertext.extend_from_slice(reader.buffered().get(..count).unwrap_or_default());
            reader.consume(count);
        }
    }

    /// Reads the next chunk, and returns its length including the tag. After the last chunk, it sets `integrity` and
    /// returns `None`.
    fn read_chunk(&mut self, reader: &mut PacketReader) -> io::Result<Option<usize>> {
        if self.fill(1, reader)? {
            return Ok(Some(self.chunk_bytes.saturating_add(TAG_BYTES)));
        }
        if reader.packet_end() != Some(StreamEnd::Complete) {
            self.integrity = Some(IntegrityCheck::Truncated);
            return Ok(None);
        }
        let is_valid = match last_chunk(&self.ciphertext) {
            Some(chunk) if chunk.len() > TAG_BYTES => return Ok(Some(chunk.len())),
            Some(_) => false,
            None => self.cipher.verify_final_tag(self.chunks, self.total_bytes, &self.ciphertext),
        };
        self.integrity = Some(if is_valid { IntegrityCheck::Passed } else { IntegrityCheck::Failed });
        Ok(None)
    }

    /// Decrypts a batch of chunks, and returns the plaintext up to the first invalid one. Returns `None` if the first
    /// chunk is invalid, or if fewer than two full chunks are left.
    fn decrypt_batch(&mut self, reader: &mut PacketReader) -> io::Result<Option<Bytes>> {
        let Some(max_chunks) = self.batch.as_ref().map(|batch| batch.max_chunks) else { return Ok(None) };
        self.fill(max_chunks, reader)?;
        let encrypted_bytes = self.chunk_bytes.saturating_add(TAG_BYTES);
        let full_chunks = self.ciphertext.len().saturating_sub(TAG_BYTES).checked_div(encrypted_bytes).unwrap_or(0);
        let chunks = full_chunks.min(max_chunks);
        if chunks <= 1 {
            return Ok(None);
        }
        let Some(batch) = &self.batch else { return Ok(None) };

        // Each thread decrypts a run of consecutive chunks, and stops at the first invalid one.
        let mut output = batch.buffers.buffer();
        let per_thread = chunks.div_ceil(batch.threads.max(1));
        let (cipher, chunk_bytes, first) = (&self.cipher, self.chunk_bytes, self.chunks);
        let ciphertext = self.ciphertext.get(..chunks.saturating_mul(encrypted_bytes)).unwrap_or_default();
        let plaintext = output.free().get_mut(..chunks.saturating_mul(chunk_bytes)).unwrap_or_default();
        let runs = ciphertext
            .chunks(per_thread.saturating_mul(encrypted_bytes))
            .zip(plaintext.chunks_mut(per_thread.saturating_mul(chunk_bytes)));
        let valid_per_thread = veritar_io::run_in_parallel(runs.enumerate(), |(thread, (ciphertext, plaintext))| {
            let first = first.saturating_add(to_u64(thread.saturating_mul(per_thread)));
            let pairs = ciphertext.chunks(encrypted_bytes).zip(plaintext.chunks_mut(chunk_bytes));
            let decrypted = (first..).zip(pairs).map(|(index, (chunk, to))| cipher.decrypt(index, chunk, to));
            decrypted.take_while(|is_valid| *is_valid).count()
        });

        let valid = leading_valid_chunks(&valid_per_thread, per_thread);
        if valid < chunks {
            self.integrity = Some(IntegrityCheck::Failed);
        }
        output.advance(valid.saturating_mul(chunk_bytes));
        self.chunks = self.chunks.saturating_add(to_u64(valid));
        self.total_bytes = self.total_bytes.saturating_add(to_u64(output.used()));
        self.ciphertext.drain(..valid.saturating_mul(encrypted_bytes).min(self.ciphertext.len()));
        Ok((output.used() > 0).then(|| output.freeze()))
    }

    /// Decrypts the next chunk, which takes `encrypted_bytes` with its tag. If the tag is wrong, this records the
    /// failure and returns false.
    fn decrypt_chunk(&mut self, encrypted_bytes: usize, plaintext: &mut [u8]) -> bool {
        let chunk = self.ciphertext.get(..encrypted_bytes).unwrap_or_default();
        if !self.cipher.decrypt(self.chunks, chunk, plaintext) {
            self.integrity = Some(IntegrityCheck::Failed);
            return false;
        }
        self.chunks = self.chunks.saturating_add(1);
        self.total_bytes = self.total_bytes.saturating_add(to_u64(plaintext.len()));
        self.ciphertext.drain(..encrypted_bytes.min(self.ciphertext.len()));
        true
    }
}

/// Counts the chunks of a batch that come before the first invalid one. Each thread had up to `per_thread` chunks.
fn leading_valid_chunks(valid_per_thread: &[usize], per_thread: usize) -> usize {
    let mut total: usize = 0;
    for &valid in valid_per_thread {
        total = total.saturating_add(valid);
        if valid < per_thread {
            break;
        }
    }
    total
}

impl BodyDecoder for ChunkDecryptor {
    fn decode(&mut self, reader: &mut PacketReader) -> io::Result<NextBytes> {
        if self.integrity.is_none()
            && let Some(plaintext) = self.decrypt_batch(reader)?
        {
            return Ok(Ok(plaintext));
        }

        // Without a batch, single chunks are decrypted until the buffer is full or the packet ends.
        let mut output = reader.context.buffers.buffer();
        while self.integrity.is_none() {
            let Some(encrypted_bytes) = self.read_chunk(reader)? else { break };
            let bytes = encrypted_bytes.saturating_sub(TAG_BYTES);
            if let Some(plaintext) = output.free().get_mut(..bytes) {
                if self.decrypt_chunk(encrypted_bytes, plaintext) {
                    output.advance(bytes);
                }
            } else if output.used() > 0 {
                // The buffer is full, so this chunk waits for the next call.
                break;
            } else {
                // The chunk is larger than a pooled buffer, so it gets its own allocation.
                let mut plaintext = vec![0; bytes];
                if self.decrypt_chunk(encrypted_bytes, &mut plaintext) {
                    return Ok(Ok(Bytes::from(plaintext)));
                }
            }
        }
        if output.used() > 0 {
            return Ok(Ok(output.freeze()));
        }
        let is_valid = self.integrity == Some(IntegrityCheck::Passed);
        Ok(Err(if is_valid { StreamEnd::Complete } else { StreamEnd::Failed }))
    }
}

impl Decryptor for ChunkDecryptor {
    fn integrity(&self) -> Option<IntegrityCheck> {
        self.integrity
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_size_depends_on_threads_and_chunk_size() {
        let max_chunks = |threads, chunk_bytes| Batch::new(threads, chunk_bytes).map(|batch| batch.max_chunks);
        for (threads, chunk_bytes, expected) in [
            (1, 4 << 20, None),
            (2, 2 << 10, None),
            (2, 4 << 10, Some(64)),
            (3, 1 << 20, Some(3)),
            (2, 4 << 20, Some(2)),
            (64, 4 << 20, Some(4)),
            (2, 8 << 20, Some(2)),
            (2, 16 << 20, None),
            (2, 64 << 20, None),
        ] {
            assert_eq!(max_chunks(threads, chunk_bytes), expected, "{threads} threads, chunks of {chunk_bytes}");
        }
    }
}
