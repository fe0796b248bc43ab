//! Writes version 1 of OpenPGP's encrypted data packet, SEIPD (RFC 4880, sections 5.9, 5.13 and 5.14).
//!
//! The archive is wrapped in a *literal packet*, which is OpenPGP's container for plain data.
//!
//! The SEIPD packet is encrypted with AES-256 in CFB mode. Its plaintext ends with a modification detection code (MDC),
//! which is the SHA-1 of everything before it. Packets are written in parts, because their length is not known in
//! advance.
//!
//! ```text
//! bytes ─► literal packet ─► random prefix + literal packet + MDC ─► CFB ─► SEIPD packet
//! ```
//! sequoia has a writer for this packet, but it is too slow: a backup of 1 GiB took 2.0 times as long as `tar | gpg`,
//! compared with 0.9 times for this module. Speed matters because a service may be down during the backup.
//!
//! The hash causes this difference. sequoia uses a slow variant of SHA-1 that detects collision attacks. Such an attack
//! requires knowing the start of the hashed data, but here that start is a secret random prefix. This module therefore
//! uses plain SHA-1, on another thread. AES then limits the throughput, to 0.85 GB/s.

use std::io::{self, Write};

use aes::Aes256;
use cfb_mode::Encryptor;
use cipher::inout::InOutBuf;
use cipher::{BlockModeEncrypt, KeyIvInit};
use sequoia_openpgp::crypto::SessionKey;
use veritar_envelope::PacketWriter;
use veritar_io::{BackgroundFold, BufferPool, PooledBuffer, Sha1};

use super::error::{EncryptError, error_chain};

const AES_BLOCK_BYTES: usize = 16;

/// The literal packet and the SEIPD packet are written in parts of 2^18 bytes (256 KiB). The same amount is encrypted
/// at a time.
const PART_POWER: u8 = 18;
const PART_BYTES: usize = 1 << PART_POWER;

const SEIPD_TAG: u8 = 18;
const LITERAL_TAG: u8 = 11;

const SEIPD_VERSION: u8 = 1;

/// The start of the literal packet's body. It declares binary data without a file name and without a date.
const LITERAL_HEADER: [u8; 6] = *b"b\0\0\0\0\0";

/// The header of the MDC packet: tag 19, and a length of 20 bytes for the SHA-1.
const MDC_HEADER: [u8; 2] = [0xc0 | 19, 20];

/// Encrypts the archive. After an error, or without a call to [`finish`](Self::finish), the packet is left
/// unterminated.
pub(super) struct Seipd1Writer<W> {
    literal: PacketWriter<Encrypter<W>>,
}

impl<W: Write> Seipd1Writer<W> {
    /// Starts a packet with a session key for AES-256. Writes nothing yet.
    pub(super) fn new(out: W, session_key: &SessionKey) -> Result<Self, EncryptError> {
        let mut prefix = [0; AES_BLOCK_BYTES + 2];
        sequoia_openpgp::crypto::random(&mut prefix[..AES_BLOCK_BYTES])
            .map_err(|error| EncryptError::OpenPgp(error_chain(&error)))?;
        // The format repeats the last two random bytes, so that a reader can quickly check its key.
        prefix.copy_within(AES_BLOCK_BYTES - 2..AES_BLOCK_BYTES, AES_BLOCK_BYTES);

        let cfb = Encryptor::new_from_slices(session_key, &[0; AES_BLOCK_BYTES])
            .map_err(|_| EncryptError::OpenPgp("session key has the wrong length for AES-256".to_owned()))?;
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let pool = BufferPool::new(PART_BYTES);
        let mut encrypter = Encrypter {
            seipd: PacketWriter::new(out, SEIPD_TAG, PART_POWER),
            cfb,
            hash: BackgroundFold::new(Sha1::new(), Sha1::update, "mdc", threads),
            plaintext: pool.buffer(),
            pool,
            ciphertext: Vec::new(),
        };
        encrypter.seipd.write_all(&[SEIPD_VERSION]).map_err(EncryptError::Write)?;
        encrypter.write_all(&prefix).map_err(EncryptError::Write)?;

        let mut literal = PacketWriter::new(encrypter, LITERAL_TAG, PART_POWER);
        literal.write_all(&LITERAL_HEADER).map_err(EncryptError::Write)?;
        Ok(Self { literal })
    }

    /// Ends both packets. `last_packets` are encrypted after the literal packet.
    pub(super) fn finish(self, last_packets: &[u8]) -> io::Result<()> {
        let mut encrypter = self.literal.finish()?;
        encrypter.write_all(last_packets)?;
        encrypter.finish()
    }
}

impl<W: Write> Write for Seipd1Writer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.literal.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.literal.flush()
    }
}

/// Hashes and encrypts what is written to it, and passes the ciphertext to the SEIPD packet.
struct Encrypter<W> {
    seipd: PacketWriter<W>,
    cfb: Encryptor<Aes256>,
    hash: BackgroundFold<Sha1>,
    pool: BufferPool,
    /// Plaintext that waits for encryption.
    plaintext: PooledBuffer,
    /// The buffer for the ciphertext, which is kept to avoid allocations.
    ciphertext: Vec<u8>,
}

impl<W: Write> Encrypter<W> {
    /// Encrypts and writes the plaintext buffer, which is full.
    fn encrypt_buffer(&mut self) -> io::Result<()> {
        let plaintext = std::mem::replace(&mut self.plaintext, self.pool.buffer()).freeze();
        self.hash.push(plaintext.clone());
        self.ciphertext.resize(plaintext.len(), 0);
        let buffers = InOutBuf::new(&plaintext, &mut self.ciphertext).map_err(io::Error::other)?;

        let (blocks, _) = buffers.into_chunks();
        self.cfb.encrypt_blocks_inout(blocks);
        self.seipd.write_all(&self.ciphertext)
    }

    /// Encrypts the rest of the plaintext and the MDC, and ends the SEIPD packet.
    fn finish(self) -> io::Result<()> {
        let Self { mut seipd, cfb, mut hash, plaintext, mut ciphertext, .. } = self;
        let plaintext = plaintext.freeze();
        hash.push(plaintext.clone());
        let mut hash = hash.finish()?;
        hash.update(&MDC_HEADER);
        let mdc = hash.finish();

        let last = [&plaintext, MDC_HEADER.as_slice(), &mdc].concat();
        ciphertext.resize(last.len(), 0);
        cfb.encrypt_b2b(&last, &mut ciphertext).map_err(io::Error::other)?;
        seipd.write_all(&ciphertext)?;
        seipd.finish()?;
        Ok(())
    }
}

impl<W: Write> Write for Encrypter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.plaintext.free().is_empty() {
            self.encrypt_buffer()?;
        }
        let free = self.plaintext.free();
        let length = bytes.len().min(free.len());
        free[..length].copy_from_slice(&bytes[..length]);
        self.plaintext.advance(length);
        Ok(length)
    }

    /// Does nothing, because only full buffers are encrypted before the end.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
