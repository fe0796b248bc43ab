//! Decrypts version 1 of the SEIPD packet (symmetrically encrypted and integrity protected data). Its plaintext ends
//! with an MDC, the modification detection code (RFC 9580, section 5.13.1).
//!
//! ```text
//! prefix (block + 2) │ packets … │ D3 14 │ SHA-1 of everything before it
//! ```
//!
//! Plaintext is handed out before the MDC is verified; [`IntegrityCheck`] says afterwards whether it was genuine.

use std::io;

use bytes::Bytes;
use veritar_core::to_u64;
use veritar_io::{BackgroundFold, BufferPool, ReadAhead, Sha1};

use super::cfb::{HEAD_BYTES, Segment, SegmentDecryptor, append, test_key};
use super::cipher::MAX_BLOCK_BYTES;
use super::context::{MessageContext, NextBytes, StreamEnd};
use super::reader::{BodyDecoder, Decryptor, IntegrityCheck, PacketReader};
use super::scheme::{CandidateKey, EncryptionScheme, KeyMatch, SessionKeyVersion};

/// The length of the MDC packet, which consists of a header and a SHA-1 hash.
pub(super) const MDC_BYTES: usize = 22;

/// The header of the MDC packet, which declares the tag 19 and a length of 20 bytes.
pub(super) const MDC_HEADER: [u8; 2] = [0xd3, 0x14];

/// The number of bytes that [`EncryptionScheme::matches_tail`] needs: the MDC packet, the rest of the block it starts
/// in, and the block before that.
pub(super) const TAIL_BYTES: usize = MDC_BYTES + 2 * MAX_BLOCK_BYTES;

/// Segments that are decrypted ahead, where that is done on another thread.
const SEGMENTS_AHEAD: usize = 4;

pub(super) struct Seipd1 {
    /// Whether data without an MDC is accepted.
    pub(super) allow_missing_mdc: bool,
}

impl EncryptionScheme for Seipd1 {
    fn name(&self) -> &'static str {
        "SEIPD v1"
    }

    fn accepts(&self, session_key: SessionKeyVersion) -> bool {
        matches!(session_key, SessionKeyVersion::Pkesk(3) | SessionKeyVersion::Skesk(4))
    }

    fn head_bytes(&self) -> usize {
        HEAD_BYTES
    }

    fn min_body_bytes(&self) -> usize {
        // Even the shortest valid body, a prefix and an MDC, is longer than this.
        HEAD_BYTES
    }

    fn test_key(&self, key: &CandidateKey, head: &[u8]) -> KeyMatch {
        test_key(key, head, false)
    }

    /// Looks for the header of the MDC packet. CFB needs only the previous block to decrypt it.
    fn matches_tail(&self, key: &CandidateKey, tail: &[u8], body_bytes: u64) -> bool {
        let Some(cipher) = key.cipher else { return false };
        let block = to_u64(cipher.block_bytes);
        let header_offset = body_bytes.saturating_sub(to_u64(MDC_BYTES));
        if header_offset < block.saturating_add(2) {
            return false;
        }
        let Some(in_block) = header_offset.checked_rem(block) else { return false };
        let block_offset = header_offset.saturating_sub(in_block);
        let tail_offset = body_bytes.saturating_sub(to_u64(tail.len()));
        let from = |offset: u64| tail.get(usize::try_from(offset.checked_sub(tail_offset)?).ok()?..);
        let (Some(iv), Some(ciphertext)) = (from(block_offset.saturating_sub(block)), from(block_offset)) else {
            return false;
        };
        let plaintext = cipher.decrypt_short(&key.key, iv, ciphertext);
        let header = plaintext.as_deref().and_then(|plaintext| plaintext.get(usize::try_from(in_block).ok()?..));
        header.is_some_and(|header| header.starts_with(&MDC_HEADER))
    }

    fn decryptor(&self, key: &CandidateKey, head: Vec<u8>) -> Option<Box<dyn Decryptor>> {
        let cipher = key.cipher?;
        let segments = SegmentDecryptor::new(cipher, &key.key, &[0; MAX_BLOCK_BYTES])?;
        let prefix_bytes = cipher.block_bytes.saturating_add(2);
        let state = State::NotStarted { segments, prefix_bytes };
        Some(Box::new(Seipd1Decryptor { head, state, allow_missing_mdc: self.allow_missing_mdc }))
    }
}

struct Seipd1Decryptor {
    /// Ciphertext that was read to find the key.
    head: Vec<u8>,
    state: State,
    allow_missing_mdc: bool,
}

enum State {
    NotStarted {
        segments: SegmentDecryptor,
        prefix_bytes: usize,
    },
    Running {
        plaintext: ReadAhead<PlaintextReader, Segment, Bytes>,
        /// Whether the last segment was read.
        is_read: bool,
    },
    Finished(IntegrityCheck),
    /// The input could not be read.
    Failed,
}

/// Decrypts segments, strips the prefix and the MDC, and hashes the plaintext.
struct PlaintextReader {
    segments: SegmentDecryptor,
    buffers: BufferPool,
    /// The last bytes of the plaintext, which may be the MDC.
    held_back: Vec<u8>,
    /// Bytes of the prefix that were not stripped yet.
    prefix_left: usize,
    /// The hash of everything before `held_back`.
    hash: BackgroundFold<Sha1>,
}

impl PlaintextReader {
    fn new(segments: SegmentDecryptor, prefix_bytes: usize, context: &MessageContext) -> Self {
        let hash = BackgroundFold::new(Sha1::new(), Sha1::update, "mdc", context.threads);
        let (buffers, held_back) = (context.buffers.clone(), Vec::with_capacity(MDC_BYTES));
        Self { segments, buffers, held_back, prefix_left: prefix_bytes, hash }
    }

    fn decrypt(&mut self, segment: Segment) -> Bytes {
        let mut output = self.buffers.buffer();
        append(&mut output, &self.held_back);
        self.segments.decrypt(&segment, &mut output);
        let output = output.freeze();
        let end = output.len().saturating_sub(MDC_BYTES);
        self.held_back.clear();
        self.held_back.extend_from_slice(output.get(end..).unwrap_or_default());
        self.hash.push(output.slice(..end));
        let prefix = self.prefix_left.min(end);
        self.prefix_left = self.prefix_left.saturating_sub(prefix);
        output.slice(prefix..end)
    }

    /// Verifies the MDC, which consists of the bytes that are still held back after the last segment.
    fn verify(self, packet_end: Option<StreamEnd>, allow_missing_mdc: bool) -> io::Result<IntegrityCheck> {
        if packet_end != Some(StreamEnd::Complete) {
            return Ok(IntegrityCheck::Truncated);
        }
        let is_mdc = |header: &[u8; 2]| self.prefix_left == 0 && *header == MDC_HEADER;
        let Some((header, expected)) = self.held_back.split_first_chunk().filter(|(header, _)| is_mdc(header)) else {
            return Ok(if allow_missing_mdc { IntegrityCheck::Missing } else { IntegrityCheck::Failed });
        };
        let mut hash = self.hash.finish()?;
        hash.update(header);
        let actual = hash.finish();
        // The hashes are compared in constant time.
        let difference = actual.iter().zip(expected).fold(0, |bits, (actual, expected)| bits | (actual ^ expected));
        let is_equal = expected.len() == actual.len() && difference == 0;
        Ok(if is_equal { IntegrityCheck::Passed } else { IntegrityCheck::Failed })
    }
}

impl BodyDecoder for Seipd1Decryptor {
    fn decode(&mut self, reader: &mut PacketReader) -> io::Result<NextBytes> {
        let threads = reader.context.threads;
        loop {
            match std::mem::replace(&mut self.state, State::Failed) {
                State::NotStarted { segments, prefix_bytes } => {
                    let plaintext = PlaintextReader::new(segments, prefix_bytes, &reader.context);
                    let plaintext = if threads > 1 {
                        ReadAhead::on_thread(plaintext, PlaintextReader::decrypt, "decrypt")?
                    } else {
                        ReadAhead::in_caller(plaintext, PlaintextReader::decrypt)
                    };
                    self.state = State::Running { plaintext, is_read: false };
                }
                State::Running { mut plaintext, mut is_read } => {
                    let max_waiting = if threads > 1 { SEGMENTS_AHEAD } else { 1 };
                    while !is_read && plaintext.pending() < max_waiting {
                        let segment = Segment::read(reader, &mut self.head)?;
                        is_read = segment.is_last;
                        plaintext.push(segment);
                    }
                    let Some(bytes) = plaintext.pull()? else {
                        return self.finish(plaintext.finish()?, reader.packet_end());
                    };
                    self.state = State::Running { plaintext, is_read };
                    if !bytes.is_empty() {
                        return Ok(Ok(bytes));
                    }
                }
                finished => {
                    self.state = finished;
                    let is_complete =
                        matches!(self.integrity(), Some(IntegrityCheck::Passed | IntegrityCheck::Missing));
                    return Ok(Err(if is_complete { StreamEnd::Complete } else { StreamEnd::Failed }));
                }
            }
        }
    }
}

impl Decryptor for Seipd1Decryptor {
    fn integrity(&self) -> Option<IntegrityCheck> {
        if let State::Finished(check) = self.state { Some(check) } else { None }
    }
}

impl Seipd1Decryptor {
    /// Verifies the MDC. If it is missing and that is allowed, the bytes that were held back for it are returned as
    /// content.
    fn finish(&mut self, plaintext: PlaintextReader, packet_end: Option<StreamEnd>) -> io::Result<NextBytes> {
        let rest = plaintext.held_back.get(plaintext.prefix_left..).unwrap_or_default();
        let rest = Bytes::copy_from_slice(rest);
        let check = plaintext.verify(packet_end, self.allow_missing_mdc)?;
        self.state = State::Finished(check);
        Ok(match check {
            IntegrityCheck::Missing if !rest.is_empty() => Ok(rest),
            IntegrityCheck::Missing | IntegrityCheck::Passed => Err(StreamEnd::Complete),
            IntegrityCheck::Failed | IntegrityCheck::Truncated => Err(StreamEnd::Failed),
        })
    }
}
