//! Writes an encrypted packet (SEIPD) of version 1: AES-256 in CFB mode with an MDC (RFC 4880, sections 5.9, 5.13, 5.14).
//!
//! ```text
//! bytes ─► literal packet, in parts ─► random prefix + packet + MDC (SHA-1 of all before) ─► CFB ─► SEIPD packet, in parts
//! ```
//! This replaces sequoia's writer, with which a backup of 1 GiB took about twice as long (2.0 times the time of `tar | gpg`
//! instead of 0.9), while a stopped engine may be waiting. sequoia's SHA-1 detects collision attacks, which the random prefix
//! prevents anyway. Here the SHA-1 runs on another thread, which leaves the sequential AES: 0.85 GB/s.

use std::io::{self, Write};

use aes::Aes256;
use cfb_mode::Encryptor;
use cipher::inout::InOutBuf;
use cipher::{BlockModeEncrypt, KeyIvInit};
use sequoia_openpgp::crypto::SessionKey;
use sha1::{Digest as _, Sha1};
use veritar_io::{BackgroundFold, BufferPool, PooledBuffer};

use super::error::{EncryptError, error_chain};

const AES_BLOCK_BYTES: usize = 16;

/// Length of a partial body, for both packets. The first one must have at least 512 bytes (RFC 4880, section 4.2.2.4), so
/// a packet that fits into one part is written with its exact length.
const PART_BYTES: usize = 256 << 10;

/// The length octet of a partial body of [`PART_BYTES`].
const PART_LENGTH: u8 = 0xe0 | 18;

/// Packet tags in the new format.
const SEIPD_TAG: u8 = 0xc0 | 18;
const LITERAL_TAG: u8 = 0xc0 | 11;

const SEIPD_VERSION: u8 = 1;

/// The literal packet's own header: binary, no file name, no date.
const LITERAL_HEADER: [u8; 6] = *b"b\0\0\0\0\0";

/// Tag and length of the MDC packet, which contains a SHA-1.
const MDC_HEADER: [u8; 2] = [0xc0 | 19, 20];

/// Encrypts the archive. After an error, or without [`finish`](Self::finish), the packet stays without its end.
pub(super) struct Seipd1Writer<W> {
    out: W,
    cfb: Encryptor<Aes256>,
    hash: BackgroundFold<Sha1>,
    pool: BufferPool,
    /// The current part of the literal packet.
    literal: Vec<u8>,
    /// The tag of the literal packet, until it is written with the first part.
    literal_tag: Option<u8>,
    /// Plaintext that waits for encryption.
    plaintext: PooledBuffer,
    /// A length octet, and ciphertext. The body starts with the version octet, so after each part one byte of ciphertext is
    /// left over, which starts the next part.
    ciphertext: Vec<u8>,
    /// The tag of the SEIPD packet, until it is written with the first part.
    seipd_tag: Option<u8>,
}

impl<W: Write> Seipd1Writer<W> {
    /// Starts a packet with a session key for AES-256. Writes nothing yet.
    pub(super) fn new(out: W, session_key: &SessionKey) -> Result<Self, EncryptError> {
        let mut prefix = [0; AES_BLOCK_BYTES + 2];
        sequoia_openpgp::crypto::random(&mut prefix[..AES_BLOCK_BYTES])
            .map_err(|error| EncryptError::OpenPgp(error_chain(&error)))?;
        // The last two bytes are repeated, as a quick check of the key.
        prefix.copy_within(AES_BLOCK_BYTES - 2..AES_BLOCK_BYTES, AES_BLOCK_BYTES);
        let cfb = Encryptor::new_from_slices(session_key, &[0; AES_BLOCK_BYTES])
            .map_err(|_| EncryptError::OpenPgp("session key has the wrong length for AES-256".to_owned()))?;
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let pool = BufferPool::new(PART_BYTES);
        let mut writer = Self {
            out,
            cfb,
            hash: BackgroundFold::new(Sha1::new(), |hash, bytes| hash.update(bytes), "mdc", threads),
            literal: Vec::with_capacity(PART_BYTES),
            literal_tag: Some(LITERAL_TAG),
            plaintext: pool.buffer(),
            pool,
            ciphertext: vec![PART_LENGTH, SEIPD_VERSION],
            seipd_tag: Some(SEIPD_TAG),
        };
        writer.literal.extend_from_slice(&LITERAL_HEADER);
        writer.push_plaintext(&prefix).map_err(EncryptError::Write)?;
        Ok(writer)
    }

    /// Ends both packets.
    pub(super) fn finish(mut self) -> io::Result<()> {
        self.end_literal_part(&encoded_length(self.literal.len()))?;
        let Self { mut out, cfb, mut hash, plaintext, mut ciphertext, seipd_tag, .. } = self;
        let plaintext = plaintext.freeze();
        hash.push(plaintext.clone());
        let mdc = hash.finish()?.chain_update(MDC_HEADER).finalize();
        let last = [&plaintext, MDC_HEADER.as_slice(), &mdc].concat();
        let start = ciphertext.len();
        ciphertext.resize(start + last.len(), 0);
        cfb.encrypt_b2b(&last, &mut ciphertext[start..]).map_err(io::Error::other)?;
        // Without the length octet of a full part.
        let body = &ciphertext[1..];
        out.write_all(&[seipd_tag.as_slice(), &encoded_length(body.len()), body].concat())
    }

    /// Encrypts the current part of the literal packet with its `length` octets, and starts the next one.
    fn end_literal_part(&mut self, length: &[u8]) -> io::Result<()> {
        let tag = self.literal_tag.take();
        self.push_plaintext(tag.as_slice())?;
        self.push_plaintext(length)?;
        let mut literal = std::mem::take(&mut self.literal);
        self.push_plaintext(&literal)?;
        literal.clear();
        self.literal = literal;
        Ok(())
    }

    fn push_plaintext(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut left = bytes;
        while !left.is_empty() {
            if self.plaintext.free().is_empty() {
                self.write_part()?;
            }
            let free = self.plaintext.free();
            let (now, later) = left.split_at(left.len().min(free.len()));
            free[..now.len()].copy_from_slice(now);
            self.plaintext.advance(now.len());
            left = later;
        }
        Ok(())
    }

    /// Encrypts the plaintext, which is full, and writes a part.
    fn write_part(&mut self) -> io::Result<()> {
        let plaintext = std::mem::replace(&mut self.plaintext, self.pool.buffer()).freeze();
        self.hash.push(plaintext.clone());
        let start = self.ciphertext.len();
        self.ciphertext.resize(start + plaintext.len(), 0);
        let buffers = InOutBuf::new(&plaintext, &mut self.ciphertext[start..]).map_err(io::Error::other)?;
        let (blocks, _) = buffers.into_chunks();
        self.cfb.encrypt_blocks_inout(blocks);
        self.out.write_all(self.seipd_tag.take().as_slice())?;
        let left_over = self.ciphertext.pop();
        self.out.write_all(&self.ciphertext)?;
        self.ciphertext.truncate(1);
        self.ciphertext.extend(left_over);
        Ok(())
    }
}

impl<W: Write> Write for Seipd1Writer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.literal.len() == PART_BYTES {
            self.end_literal_part(&[PART_LENGTH])?;
        }
        let accepted = bytes.len().min(PART_BYTES - self.literal.len());
        self.literal.extend_from_slice(&bytes[..accepted]);
        Ok(accepted)
    }

    /// Does nothing: an incomplete part cannot be written.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The length octets of a packet, or of its last part (RFC 4880, section 4.2.2).
fn encoded_length(bytes: usize) -> Vec<u8> {
    match bytes {
        0..192 => vec![bytes as u8],
        192..8384 => {
            let over = bytes - 192;
            vec![192 + (over >> 8) as u8, (over & 0xff) as u8]
        }
        _ => [&[0xff], (bytes as u32).to_be_bytes().as_slice()].concat(),
    }
}
