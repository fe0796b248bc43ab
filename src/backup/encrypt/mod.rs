//! Compresses and encrypts an archive while it is written.
//!
//! ```text
//! tar bytes ─► ArchiveEncoder ─► gzip or zstd ─► OpenPGP ─► SharedWriter ─► the inner writer
//! ```
//! An [`ArchiveEncoding`] can be checked before anything runs. Its [`encoder`](ArchiveEncoding::encoder) takes the bytes of
//! the archive, and [`ArchiveEncoder::finish`] writes all trailers. Without `finish`, or after an error, nothing more is
//! written, so that no reader takes an incomplete archive for a complete one.

mod openpgp;
mod certificates;
mod seipd1;
mod error;
mod shared_writer;

pub use certificates::CertificateFile;
pub use error::{CertificateError, EncryptError};

use std::fmt;
use std::io::{self, Write};

use flate2::GzBuilder;
use flate2::write::GzEncoder;
use veritar_core::Secret;
use veritar_envelope::{ZstdEncoder, zstd_levels};

use openpgp::{MessageKeys, MessageWriter};
use shared_writer::SharedWriter;

/// 0 stores without compression.
const GZIP_LEVELS: (i64, i64) = (0, 9);

/// How an archive is compressed and encrypted.
#[derive(Debug, Clone, Default)]
pub struct ArchiveEncoding {
    /// Applied before the encryption.
    pub compression: Compression,
    /// `None` writes the archive in plaintext.
    pub encryption: Option<Encryption>,
}

/// Compression format and level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Compression {
    /// No compression.
    #[default]
    None,
    /// gzip, level 0 to 9, without name and time in its header.
    Gzip(u32),
    /// zstd, any level of its library, with a checksum.
    Zstd(i32),
}

/// OpenPGP encryption. Any one of the passphrases or certificates can decrypt the archive.
#[derive(Clone, Default)]
pub struct Encryption {
    /// Passphrases; empty and multi-line ones are rejected.
    pub passphrases: Vec<Secret>,
    /// Certificates of the recipients.
    pub certificates: Vec<CertificateFile>,
    /// Format of the encrypted data packet.
    pub seipd: SeipdVersion,
}

/// Version of the encrypted data packet (SEIPD). Both use AES-256.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SeipdVersion {
    /// RFC 4880: CFB with an MDC. gpg and the products' own tools read it.
    #[default]
    V1,
    /// RFC 9580: OCB in chunks, so that a reader detects damage where it occurs. gpg does not read it.
    V2,
}

impl ArchiveEncoding {
    /// File extension, without the leading dot.
    pub fn extension(&self) -> &'static str {
        match (self.compression, self.encryption.is_some()) {
            (Compression::None, false) => "tar",
            (Compression::None, true) => "tar.gpg",
            (Compression::Gzip(_), false) => "tar.gz",
            (Compression::Gzip(_), true) => "tar.gz.gpg",
            (Compression::Zstd(_), false) => "tar.zst",
            (Compression::Zstd(_), true) => "tar.zst.gpg",
        }
    }

    /// Validates level, passphrases and certificates.
    ///
    /// # Errors
    /// [`encoder`](Self::encoder) would fail with the same error.
    pub fn check(&self) -> Result<(), EncryptError> {
        self.compression.check()?;
        self.encryption.as_ref().map_or(Ok(()), |encryption| MessageKeys::new(encryption).map(drop))
    }

    /// Starts an archive in `out`. Key derivation takes up to a third of a second per passphrase.
    ///
    /// # Errors
    /// The options are invalid, and nothing was written; or `out` failed.
    pub fn encoder<W: Write + Send + 'static>(&self, out: W) -> Result<ArchiveEncoder<W>, EncryptError> {
        self.compression.check()?;
        let keys = self.encryption.as_ref().map(MessageKeys::new).transpose()?;
        // Created first: if a later step fails, dropping it closes the writer before the encoders are dropped.
        let mut encoder = ArchiveEncoder { writer: SharedWriter::new(out), compressor: None };
        let encryptor = match keys {
            None => Encryptor::None(encoder.writer.share()),
            Some(keys) => Encryptor::OpenPgp(keys.start_message(&encoder.writer)?),
        };
        encoder.compressor = Some(match self.compression {
            Compression::None => Compressor::None(encryptor),
            Compression::Gzip(level) => {
                let gzip = GzBuilder::new().mtime(0).write(encryptor, flate2::Compression::new(level));
                Compressor::Gzip(Box::new(gzip))
            }
            Compression::Zstd(level) => {
                Compressor::Zstd(ZstdEncoder::new(encryptor, level).map_err(EncryptError::Write)?)
            }
        });
        Ok(encoder)
    }
}

impl Compression {
    fn check(self) -> Result<(), EncryptError> {
        let (format, level, (min, max)) = match self {
            Self::None => return Ok(()),
            Self::Gzip(level) => ("gzip", i64::from(level), GZIP_LEVELS),
            Self::Zstd(level) => ("zstd", i64::from(level), zstd_levels()),
        };
        if (min..=max).contains(&level) { Ok(()) } else { Err(EncryptError::Level { format, level, min, max }) }
    }
}

impl Encryption {
    /// The fingerprints of the recipients' keys, sorted.
    ///
    /// # Errors
    /// A certificate cannot be used.
    pub fn fingerprints(&self) -> Result<Vec<String>, EncryptError> {
        let keys = certificates::encryption_keys(&self.certificates, self.seipd)?;
        let mut fingerprints: Vec<String> = keys.iter().map(|key| key.fingerprint().to_hex()).collect();
        fingerprints.sort_unstable();
        Ok(fingerprints)
    }
}

impl fmt::Debug for Encryption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let certificates: Vec<&str> = self.certificates.iter().map(|file| file.name.as_str()).collect();
        f.debug_struct("Encryption")
            .field("passphrases", &self.passphrases.len())
            .field("certificates", &certificates)
            .field("seipd", &self.seipd)
            .finish()
    }
}

/// Writes an archive, compressed and encrypted.
///
/// `flush` only flushes the inner writer. It does not end a compressed block or a packet, so the output does not depend on
/// it.
pub struct ArchiveEncoder<W: Write + Send + 'static = Box<dyn Write + Send>> {
    writer: SharedWriter<W>,
    /// `None` after an error.
    compressor: Option<Compressor<W>>,
}

enum Compressor<W: Write + Send + 'static> {
    None(Encryptor<W>),
    Gzip(Box<GzEncoder<Encryptor<W>>>),
    Zstd(ZstdEncoder<Encryptor<W>>),
}

enum Encryptor<W: Write + Send + 'static> {
    None(SharedWriter<W>),
    OpenPgp(MessageWriter<W>),
}

impl<W: Write + Send + 'static> ArchiveEncoder<W> {
    /// Writes all trailers, flushes the inner writer and returns it.
    ///
    /// # Errors
    /// The inner writer failed, now or earlier. The archive is incomplete.
    pub fn finish(mut self) -> io::Result<W> {
        let Some(compressor) = self.compressor.take() else { return Err(self.writer.closed_error()) };
        let finished = compressor.finish().and_then(|()| self.writer.flush()).and_then(|()| self.writer.take());
        finished.map_err(|error| self.writer.fail(error))
    }

    /// Closes the writer before the encoders are dropped, because they would write their trailers.
    fn fail(&mut self, error: io::Error) -> io::Error {
        let error = self.writer.fail(error);
        self.compressor = None;
        error
    }
}

impl<W: Write + Send + 'static> Write for ArchiveEncoder<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(compressor) = self.compressor.as_mut() else { return Err(self.writer.closed_error()) };
        compressor.write(bytes).map_err(|error| self.fail(error))
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.compressor.is_none() {
            return Err(self.writer.closed_error());
        }
        self.writer.flush().map_err(|error| self.fail(error))
    }
}

impl<W: Write + Send + 'static> Drop for ArchiveEncoder<W> {
    fn drop(&mut self) {
        self.writer.close();
    }
}

impl<W: Write + Send + 'static> fmt::Debug for ArchiveEncoder<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match &self.compressor {
            None => "failed",
            Some(Compressor::None(_)) => "uncompressed",
            Some(Compressor::Gzip(_)) => "gzip",
            Some(Compressor::Zstd(_)) => "zstd",
        };
        write!(f, "ArchiveEncoder({state})")
    }
}

impl<W: Write + Send + 'static> Compressor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::None(encryptor) => encryptor.write(bytes),
            Self::Gzip(encoder) => encoder.write(bytes),
            Self::Zstd(encoder) => encoder.write(bytes),
        }
    }

    fn finish(self) -> io::Result<()> {
        match self {
            Self::None(encryptor) => encryptor.finish(),
            Self::Gzip(encoder) => encoder.finish()?.finish(),
            Self::Zstd(encoder) => encoder.finish()?.finish(),
        }
    }
}

impl<W: Write + Send + 'static> Encryptor<W> {
    fn finish(self) -> io::Result<()> {
        match self {
            Self::None(_) => Ok(()),
            Self::OpenPgp(message) => message.finish(),
        }
    }
}

impl<W: Write + Send + 'static> Write for Encryptor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::None(writer) => writer.write(bytes),
            Self::OpenPgp(message) => message.write(bytes),
        }
    }

    /// Does nothing: [`ArchiveEncoder::flush`] does not go through the encoders.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
