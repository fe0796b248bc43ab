//! Decrypts packet bodies in CFB mode, for SEIPD v1 and SED, and tests keys on their prefix.
//!
//! Such a body starts with a prefix: a random block, followed by a copy of its last two bytes. Comparing these two
//! pairs of bytes is the *quick check*, which rejects most wrong keys.

use std::io;

use bytes::Bytes;
use veritar_io::{CHUNK_BYTES, PooledBuffer};
use zeroize::Zeroizing;

use super::cipher::{CfbDecryptor, Cipher, MAX_BLOCK_BYTES};
use super::packet::{ParsedHeader, parse_header, tag};
use super::reader::PacketReader;
use super::scheme::{CandidateKey, KeyMatch};

/// The number of bytes that [`test_key`] needs: the longest prefix, and a packet header.
pub(super) const HEAD_BYTES: usize = MAX_BLOCK_BYTES + 2 + 6;

/// A segment is slightly smaller than a buffer, to leave room for the bytes that were held back from the previous
/// segment.
const SEGMENT_BYTES: usize = CHUNK_BYTES - 512;

/// Pieces of at least this size are used without a copy. Smaller ones are joined in one buffer.
const MIN_SHARED_BYTES: usize = 4 << 10;

/// Tests a key on `head`, the start of a body, first by the quick check and then by the header of the first packet.
///
/// `resync` is true for a SED packet, which restarts the cipher after the prefix. The last block of ciphertext in the
/// prefix is then the new IV.
pub(super) fn test_key(candidate: &CandidateKey, head: &[u8], resync: bool) -> KeyMatch {
    let Some(cipher) = candidate.cipher else { return KeyMatch::No };
    let block = cipher.block_bytes;
    let prefix = block.saturating_add(2);
    let Some(plaintext) = cipher.decrypt_short(&candidate.key, &[0; MAX_BLOCK_BYTES], head) else {
        return KeyMatch::No;
    };
    let repeated = plaintext.get(block.saturating_sub(2)..block);
    if repeated.is_none() || repeated != plaintext.get(block..prefix) {
        return KeyMatch::No;
    }
    let packets = if resync {
        let parts = head.get(2..prefix).zip(head.get(prefix..));
        parts.and_then(|(iv, ciphertext)| cipher.decrypt_short(&candidate.key, iv, ciphertext))
    } else {
        plaintext.get(prefix..).map(|packets| Zeroizing::new(packets.to_vec()))
    };
    match parse_header(packets.as_deref().map_or(&[][..], Vec::as_slice)) {
        ParsedHeader::Complete { header, .. } if tag::can_start_content(header.tag) => KeyMatch::Certain,
        _ => KeyMatch::Likely,
    }
}

/// Ciphertext that is decrypted at once.
pub(super) struct Segment {
    pieces: Vec<Bytes>,
    /// Whether the packet ends with this segment.
    pub(super) is_last: bool,
}

impl Segment {
    /// Reads the next segment of the open packet. `head` holds what was read before, to find the key.
    pub(super) fn read(reader: &mut PacketReader, head: &mut Vec<u8>) -> io::Result<Self> {
        let mut gathered = std::mem::take(head);
        let mut bytes = gathered.len();
        let mut pieces = Vec::new();
        let mut is_last = false;
        while bytes < SEGMENT_BYTES {
            let count = reader.available()?.min(SEGMENT_BYTES.saturating_sub(bytes));
            if count == 0 {
                is_last = true;
                break;
            }
            if count < MIN_SHARED_BYTES {
                gathered.extend_from_slice(reader.buffered().get(..count).unwrap_or_default());
                reader.consume(count);
            } else {
                if !gathered.is_empty() {
                    pieces.push(std::mem::take(&mut gathered).into());
                }
                pieces.push(reader.take_shared(count));
            }
            bytes = bytes.saturating_add(count);
        }
        if !gathered.is_empty() {
            pieces.push(gathered.into());
        }
        Ok(Self { pieces, is_last })
    }
}

/// Decrypts the segments of one body, which may end anywhere in a block.
pub(super) struct SegmentDecryptor {
    decryptor: Box<dyn CfbDecryptor>,
    block_bytes: usize,
    /// Ciphertext of an incomplete block.
    partial: [u8; MAX_BLOCK_BYTES],
    partial_bytes: usize,
}

impl SegmentDecryptor {
    /// Returns `None` if the key does not fit the cipher.
    pub(super) fn new(cipher: Cipher, key: &[u8], iv: &[u8]) -> Option<Self> {
        Some(Self {
            decryptor: cipher.decryptor(key, iv)?,
            block_bytes: cipher.block_bytes,
            partial: [0; MAX_BLOCK_BYTES],
            partial_bytes: 0,
        })
    }

    /// Appends the plaintext of a segment to `output`. An incomplete block waits for the next segment.
    pub(super) fn decrypt(&mut self, segment: &Segment, output: &mut PooledBuffer) {
        for piece in &segment.pieces {
            self.decrypt_piece(piece, output);
        }
        if segment.is_last {
            self.decrypt_partial(output);
        }
    }

    fn decrypt_piece(&mut self, mut input: &[u8], output: &mut PooledBuffer) {
        if self.partial_bytes > 0 {
            let missing = self.block_bytes.saturating_sub(self.partial_bytes);
            let (first, rest) = input.split_at(missing.min(input.len()));
            self.keep_partial(first);
            input = rest;
            if self.partial_bytes < self.block_bytes {
                return;
            }
            let block = self.partial;
            self.partial_bytes = 0;
            self.decrypt_blocks(block.get(..self.block_bytes).unwrap_or_default(), output);
        }
        // The block size is a power of two.
        let (blocks, rest) = input.split_at(input.len() & !self.block_bytes.saturating_sub(1));
        self.decrypt_blocks(blocks, output);
        self.keep_partial(rest);
    }

    /// Decrypts the incomplete block at the end of the body.
    fn decrypt_partial(&mut self, output: &mut PooledBuffer) {
        let count = std::mem::take(&mut self.partial_bytes);
        let mut block = [0; MAX_BLOCK_BYTES];
        if let (Some(from), Some(to)) = (self.partial.get(..self.block_bytes), block.get_mut(..self.block_bytes)) {
            self.decryptor.decrypt_blocks(from, to);
        }
        append(output, block.get(..count).unwrap_or_default());
    }

    fn decrypt_blocks(&mut self, input: &[u8], output: &mut PooledBuffer) {
        if let Some(to) = output.free().get_mut(..input.len()) {
            self.decryptor.decrypt_blocks(input, to);
            output.advance(input.len());
        }
    }

    fn keep_partial(&mut self, bytes: &[u8]) {
        let end = self.partial_bytes.saturating_add(bytes.len());
        if let Some(to) = self.partial.get_mut(self.partial_bytes..end) {
            to.copy_from_slice(bytes);
            self.partial_bytes = end;
        }
    }
}

pub(super) fn append(output: &mut PooledBuffer, bytes: &[u8]) {
    if let Some(to) = output.free().get_mut(..bytes.len()) {
        to.copy_from_slice(bytes);
        output.advance(bytes.len());
    }
}
