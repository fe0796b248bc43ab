//! Compresses and encrypts an archive while it is written.
//!
//! ```text
//! tar bytes ─► ArchiveEncoder ─► gzip or zstd ─► OpenPGP ─► SharedWriter ─► the inner writer
//! ```
//! An [`ArchiveEncoding`] can be checked before the backup starts. Its [`encoder`](ArchiveEncoding::encoder) takes the
//! bytes of the archive, and [`ArchiveEncoder::finish`] writes the trailers of all formats. If the source of the bytes
//! has failed, the trailers are written with a mark that says so. After a write error, or if the encoder is dropped, no
//! trailer is written, so that no reader mistakes an incomplete archive for a complete one.

mod openpgp;
mod certificates;
mod seipd1;
mod error;
mod shared_writer;

pub use certificates::CertificateFile;
pub use error::{CertificateError, EncryptError};

use std::fmt;
use std::io::{self, Write};

use veritar_core::Secret;
use veritar_envelope::{
    GzipEncoder, ZstdEncoder, gzip_failure_mark, openpgp_failure_mark, zstd_failure_mark, zstd_levels,
};

use openpgp::{MessageKeys, MessageWriter};
use shared_writer::SharedWriter;

/// The lowest and the highest gzip level. Level 0 stores the data without compression.
const GZIP_LEVELS: (i64, i64) = (0, 9);

/// How an archive is compressed and encrypted.
#[derive(Debug, Clone, Default)]
pub struct ArchiveEncoding {
    /// The compression, which is applied before the encryption.
    pub compression: Compression,
    /// The encryption, or `None` to write the archive in plaintext.
    pub encryption: Option<Encryption>,
}

/// A compression format with its level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Compression {
    /// No compression.
    #[default]
    None,
    /// gzip with a level from 0 to 9. The header contains no file name and no time.
    Gzip(u32),
    /// zstd with any level that the library supports. The frame includes a checksum.
    Zstd(i32),
}

/// Options for OpenPGP encryption. Any one of the passphrases or recipients can decrypt the archive.
#[derive(Clone, Default)]
pub struct Encryption {
    /// The passphrases. Each must be a single line that is not empty.
    pub passphrases: Vec<Secret>,
    /// Whether keys are derived from the passphrases quickly, for tests. A release ignores this.
    pub has_weak_s2k: bool,
    /// The certificates of the recipients.
    pub certificates: Vec<CertificateFile>,
    /// The format of the encrypted data packet.
    pub seipd: SeipdVersion,
}

/// The version of OpenPGP's encrypted data packet (Symmetrically Encrypted and Integrity Protected Data, SEIPD). Both
/// versions use AES-256.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SeipdVersion {
    /// Version 1 (RFC 4880) uses CFB mode, with a modification detection code (MDC) at the end. gpg and the products'
    /// own tools can read it.
    #[default]
    V1,
    /// Version 2 (RFC 9580) uses OCB mode in chunks, so a reader detects damage where it occurs. gpg cannot read it.
    V2,
}

impl ArchiveEncoding {
    /// Returns the file extension for this encoding, without the leading dot.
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

    /// Validates the compression level, the passphrases and the certificates.
    ///
    /// # Errors
    /// Returns the error that [`encoder`](Self::encoder) would return for these options.
    pub fn check(&self) -> Result<(), EncryptError> {
        self.compression.check()?;
        if let Some(encryption) = &self.encryption {
            MessageKeys::new(encryption)?;
        }
        Ok(())
    }

    /// Starts an archive in `out`. Key derivation takes up to a third of a second per passphrase.
    ///
    /// # Errors
    /// Fails without writing anything if the options are invalid. Also fails if `out` cannot be written.
    pub fn encoder<W: Write + Send + 'static>(&self, out: W) -> Result<ArchiveEncoder<W>, EncryptError> {
        self.encoder_on_threads(out, 1)
    }

    /// Like [`Self::encoder`], with this many threads for the compression.
    pub(crate) fn encoder_on_threads<W: Write + Send + 'static>(
        &self,
        out: W,
        threads: usize,
    ) -> Result<ArchiveEncoder<W>, EncryptError> {
        self.compression.check()?;
        let keys = self.encryption.as_ref().map(MessageKeys::new).transpose()?;

        // `encoder` is created before the encryptor and the compressor. If one of them fails to start, `encoder` is
        // dropped and closes the writer, so that nothing more can be written.
        let mut encoder = ArchiveEncoder { writer: SharedWriter::new(out), compressor: None };
        let encryptor = match keys {
            None => Encryptor::None(encoder.writer.share()),
            Some(keys) => Encryptor::OpenPgp(keys.start_message(&encoder.writer)?),
        };
        encoder.compressor = Some(match self.compression {
            Compression::None => Compressor::None(encryptor),
            Compression::Gzip(level) => {
                Compressor::Gzip(GzipEncoder::new(encryptor, level, threads).map_err(EncryptError::Write)?)
            }
            Compression::Zstd(level) => {
                let zstd = ZstdEncoder::new(encryptor, level).and_then(|zstd| zstd.on_threads(threads));
                Compressor::Zstd(zstd.map_err(EncryptError::Write)?)
            }
        });
        Ok(encoder)
    }
}

impl Compression {
    fn check(self) -> Result<(), EncryptError> {
        match self {
            Self::None => Ok(()),
            Self::Gzip(level) => check_level("gzip", level.into(), GZIP_LEVELS),
            Self::Zstd(level) => check_level("zstd", level.into(), zstd_levels()),
        }
    }
}

fn check_level(format: &'static str, level: i64, (min, max): (i64, i64)) -> Result<(), EncryptError> {
    if (min..=max).contains(&level) { Ok(()) } else { Err(EncryptError::Level { format, level, min, max }) }
}

impl Encryption {
    /// Returns the sorted fingerprints of the recipients' keys.
    ///
    /// # Errors
    /// Fails if a certificate cannot be used.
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
/// `flush` only flushes the inner writer. It does not end a compressed block or a packet, so flushing never changes the
/// output.
pub struct ArchiveEncoder<W: Write + Send + 'static = Box<dyn Write + Send>> {
    writer: SharedWriter<W>,
    /// The first stage of the encoding. It is `None` after an error.
    compressor: Option<Compressor<W>>,
}

enum Compressor<W: Write + Send + 'static> {
    None(Encryptor<W>),
    Gzip(GzipEncoder<Encryptor<W>>),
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
    /// Fails if this or an earlier write to the inner writer failed. The archive is then incomplete.
    pub fn finish(self) -> io::Result<W> {
        self.finish_with(Compressor::finish)
    }

    /// Like [`Self::finish`], but marks the innermost layer, if there is one, as that of a failed backup.
    pub(crate) fn finish_as_failed(self) -> io::Result<W> {
        self.finish_with(Compressor::finish_as_failed)
    }

    fn finish_with(mut self, write_trailers: fn(Compressor<W>) -> io::Result<()>) -> io::Result<W> {
        let Some(compressor) = self.compressor.take() else { return Err(self.writer.closed_error()) };
        let finished = write_trailers(compressor).and_then(|()| self.writer.flush()).and_then(|()| self.writer.take());
        finished.map_err(|error| self.writer.fail(error))
    }

    /// Abandons the archive after `error`, and returns the error to report. The writer is closed before the encoders
    /// are dropped, because they would otherwise write their trailers.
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

    fn finish_as_failed(self) -> io::Result<()> {
        let (mut encryptor, mark) = match self {
            Self::None(Encryptor::None(_)) => return Ok(()),
            Self::None(Encryptor::OpenPgp(message)) => return message.finish(&openpgp_failure_mark()),
            Self::Gzip(encoder) => (encoder.finish()?, gzip_failure_mark()),
            Self::Zstd(encoder) => (encoder.finish()?, zstd_failure_mark()),
        };
        encryptor.write_all(&mark)?;
        encryptor.finish()
    }
}

impl<W: Write + Send + 'static> Encryptor<W> {
    fn finish(self) -> io::Result<()> {
        match self {
            Self::None(_) => Ok(()),
            Self::OpenPgp(message) => message.finish(&[]),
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

    /// Does nothing, because [`ArchiveEncoder::flush`] flushes the inner writer directly.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
