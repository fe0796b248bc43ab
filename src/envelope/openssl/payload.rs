//! Decrypts the content, and reports the damage that the ciphertext itself reveals.

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Code};
use veritar_core::{AesMode, Finding, Location, MAX_RECORD_BYTES, is_record_padding, to_u64, to_usize};
use veritar_io::{BufferPool, BufferedSource, CHUNK_BYTES, ChunkStream, PooledBuffer, Source as _, leading_zeros};

use super::binary::BinaryForm;
use super::{HEADER_BYTES, add_damage};
use crate::aes_modes::{BLOCK_BYTES, Decryptor};
use crate::layer::Decoder;
use crate::layer_report::LayerReport;

pub(super) struct Payload {
    binary: BufferedSource<BinaryForm>,
    decrypt: Decryptor,
    mode: AesMode,
    pool: BufferPool,
    report: LayerReport,
    has_zeros: bool,
    bad_end: Option<(&'static Code, &'static str)>,
}

/// Returns `None` if the padding of PKCS #7 is not valid.
pub(super) fn without_padding(padded: &[u8]) -> Option<&[u8]> {
    let count = *padded.last()?;
    let (content, padding) = padded.split_at(padded.len().checked_sub(count.into())?);
    let has_valid_size = padded.len().is_multiple_of(BLOCK_BYTES) && (1..=BLOCK_BYTES).contains(&padding.len());
    (has_valid_size && padding.iter().all(|byte| *byte == count)).then_some(content)
}

impl Payload {
    pub(super) fn new(
        binary: BufferedSource<BinaryForm>,
        decrypt: Decryptor,
        mode: AesMode,
        report: LayerReport,
    ) -> Self {
        Self { binary, decrypt, mode, pool: BufferPool::new(CHUNK_BYTES), report, has_zeros: false, bad_end: None }
    }

    /// Copies ciphertext into the free part of `buffer`, and returns it. Only the last buffer is not filled.
    fn read_into<'b>(&mut self, buffer: &'b mut PooledBuffer) -> io::Result<&'b mut [u8]> {
        let mut free = buffer.free();
        while !free.is_empty()
            && let Some(chunk) = self.binary.take(free.len())?
        {
            io::Write::write_all(&mut free, &chunk.bytes)?;
        }
        let length = CHUNK_BYTES.saturating_sub(free.len());
        Ok(buffer.free().get_mut(..length).unwrap_or_default())
    }

    /// Skips the zeros that fill the last record of a tape, if they begin in `ciphertext` or right after it. Returns
    /// the size of the ciphertext before them.
    fn skip_tape_padding(&mut self, ciphertext: &[u8]) -> io::Result<usize> {
        let zero_blocks = ciphertext.rchunks(BLOCK_BYTES).take_while(|block| *block == [0; BLOCK_BYTES]).count();
        let own_zeros = zero_blocks.saturating_mul(BLOCK_BYTES);
        let has_zeros = own_zeros > 0 || self.binary.peek(BLOCK_BYTES)?.starts_with(&[0; BLOCK_BYTES]);
        if !has_zeros || self.has_zeros || self.mode != AesMode::Cbc {
            return Ok(ciphertext.len());
        }

        let position = self.binary.position();
        let rest = self.binary.peek(to_usize(MAX_RECORD_BYTES))?;
        let (zeros, end) = (to_u64(own_zeros.saturating_add(rest.len())), position.saturating_add(to_u64(rest.len())));
        if !is_record_padding(end, zeros) || leading_zeros(rest) < rest.len() {
            return Ok(ciphertext.len());
        }
        self.binary.skip(zeros)?;
        let location = Location::at(self.report.depth, end.saturating_sub(zeros));
        self.report.findings.push(Finding::new(&code::OPENSSL_PADDING, location, format!("{zeros} zeros at the end")));
        Ok(ciphertext.len().saturating_sub(own_zeros))
    }

    /// No cipher writes a block of zeros, but a crash or a failed copy does.
    fn check_for_zeros(&mut self, ciphertext: &[u8]) {
        if !self.has_zeros
            && let Some(index) = ciphertext.as_chunks().0.iter().position(|block| *block == [0; BLOCK_BYTES])
        {
            self.has_zeros = true;
            let in_buffer = to_u64(index.saturating_mul(BLOCK_BYTES).saturating_add(HEADER_BYTES));
            let offset = self.report.output_bytes.saturating_add(in_buffer);
            add_damage(&mut self.report, &code::OPENSSL_DAMAGED, offset, "the encrypted data contains a run of zeros");
        }
    }

    /// Returns the size of the content in the `last` buffer.
    fn check_end(&mut self, last: &[u8]) -> usize {
        if let Some(content) = without_padding(last) {
            return content.len();
        }
        let (blocks, rest) = last.as_chunks::<BLOCK_BYTES>();
        self.bad_end = Some(if rest.is_empty() {
            (&code::OPENSSL_DAMAGED, "the last block has no valid padding, so the end is missing or was changed")
        } else {
            (&code::OPENSSL_TRUNCATED, "the file ends inside a block of the cipher")
        });
        blocks.as_flattened().len()
    }
}

impl ChunkStream for Payload {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.binary.peek(1)?.is_empty() {
            return Ok(None);
        }
        let mut buffer = self.pool.buffer();
        let bytes = self.read_into(&mut buffer)?;
        let ciphertext_bytes = self.skip_tape_padding(bytes)?;
        let bytes = bytes.get_mut(..ciphertext_bytes).unwrap_or_default();
        self.check_for_zeros(bytes);
        (self.decrypt)(bytes);

        let has_padding = self.mode == AesMode::Cbc && self.binary.peek(1)?.is_empty();
        let length = if has_padding { self.check_end(bytes) } else { bytes.len() };
        buffer.advance(length);
        self.report.output_bytes = self.report.output_bytes.saturating_add(to_u64(length));
        Ok((length > 0).then(|| buffer.freeze()))
    }
}

impl Decoder for Payload {
    fn finish(mut self) -> io::Result<Vec<LayerReport>> {
        let end = self.binary.position();
        let binary = self.binary.into_stream();
        if binary.has_invalid_end() {
            self.bad_end = Some((&code::OPENSSL_DAMAGED, "the base64 text is incomplete, or has other characters"));
        }
        if let Some((code, message)) = self.bad_end {
            add_damage(&mut self.report, code, end, message);
        }
        binary.close(self.report)
    }
}
