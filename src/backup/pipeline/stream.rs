//! Streams an archive from the product to its file, and the same bytes to the verifier on another thread.
//!
//! ```text
//! AsWritten:         product ─► encoder ─► Tee ─┬─► file
//!                                               └─► verifier
//!
//! BeforeEncryption:  product ─► Tee ─┬─► encoder ─► file
//!                                    └─► verifier
//! ```
//!
//! The *product* is the source of the backup, and the *encoder* compresses and encrypts. Normally the verifier reads
//! the bytes as they are written to the file. If veritar has no key to decrypt those, the verifier reads them before
//! they are encrypted.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use veritar_archive::{FileName, PackError};
use veritar_core::SecretProvider;
use veritar_history::document::VerifiedBytes;
use veritar_io::process::CommandFailure;
use veritar_io::{ArchivePath, BufferedSource, ChunkSender, chunk_channel};
use veritar_verify::{Archive, BackupSurvey, Outcome, SurveyRequest, VerifyOptions, verify};

use crate::encrypt::{ArchiveEncoder, ArchiveEncoding, EncryptError};
use crate::error::BackupError;
use crate::product::ProductReport;
use crate::publish::{ArchiveWriter, PublishError, WrittenArchive};

/// The number of chunks that can be queued for the verifier, 64 MiB in total. The queue is this long so that a briefly
/// slow verifier does not delay the product, whose engine may be stopped.
const MAX_QUEUED_CHUNKS: usize = 256;

/// The options for encoding and verifying one archive.
pub(super) struct StreamOptions<'a> {
    pub(super) name: &'a str,
    pub(super) destination: ArchivePath,
    /// The start time of the backup, as its receipt will state it.
    pub(super) created: jiff::Timestamp,
    /// The paths in the archive that the user has named.
    pub(super) named_paths: &'a [Vec<u8>],
    pub(super) skips_layers_by_default: bool,
    pub(super) survey: BackupSurvey,
    pub(super) verified: VerifiedBytes,
    pub(super) encoding: &'a ArchiveEncoding,
    pub(super) verify: &'a VerifyOptions,
    pub(super) stop: &'a Arc<AtomicBool>,
}

pub(super) struct StreamResult {
    /// The product's report and the written archive, or the error that left the archive incomplete.
    pub(super) archive: Result<(ProductReport, WrittenArchive), BackupError>,
    /// The number of bytes that the product wrote, before compression and encryption.
    pub(super) product_bytes: u64,
    /// The result of the verifier, which also runs on an incomplete archive.
    pub(super) outcome: Result<Outcome, BackupError>,
}

/// Passes what `write_archive` writes through the encoder into `writer`, and to the verifier.
pub(super) fn stream(
    options: &StreamOptions<'_>,
    writer: ArchiveWriter,
    secrets: &mut dyn SecretProvider,
    write_archive: impl FnOnce(&mut dyn Write) -> Result<ProductReport, BackupError>,
) -> StreamResult {
    let (sender, receiver) = chunk_channel(MAX_QUEUED_CHUNKS);
    // Only its name tells a table from a message. The archive's own name would also promise layers, which the bytes do
    // not have before the encryption.
    let is_table = FileName::new(options.name.as_bytes()).has_inner_suffix(&["csv", "tsv"]);
    let archive = Archive::from_source(options.name, Box::new(BufferedSource::new(receiver)))
        .with_file_name(is_table.then_some("data.csv"))
        .encrypted_later(options.verified == VerifiedBytes::BeforeEncryption);
    let survey = SurveyRequest {
        backup: Some(options.survey),
        named_paths: options.named_paths.to_vec(),
        backup_time: Some(options.created.as_second()),
        destination: Some(options.destination.clone()),
        skips_layers_by_default: options.skips_layers_by_default,
        ..SurveyRequest::default()
    };

    std::thread::scope(|scope| {
        let builder = std::thread::Builder::new().name("verify".to_owned());
        let verifier = match builder
            .spawn_scoped(scope, move || verify(archive.collecting(survey), options.verify, secrets))
        {
            Ok(verifier) => verifier,
            Err(error) => {
                let message = format!("failed to start a thread: {error}; check the limits for processes and memory");
                return StreamResult {
                    archive: Err(BackupError::Refused(message)),
                    product_bytes: 0,
                    outcome: Err(BackupError::Stopped),
                };
            }
        };

        let mut product_bytes = 0;
        let archive = write(options, writer, VerifierInput(sender), |out| {
            write_archive(&mut CountingWriter { out, bytes: &mut product_bytes })
        })
        .map_err(|error| stopped_or(error, options.stop));

        let outcome = match verifier.join() {
            Ok(outcome) => outcome.map_err(BackupError::Verify),
            Err(_) => Err(BackupError::Refused("the verifier panicked; please report this".to_owned())),
        };
        StreamResult { archive, product_bytes, outcome }
    })
}

fn write(
    options: &StreamOptions<'_>,
    writer: ArchiveWriter,
    verifier: VerifierInput,
    write_archive: impl FnOnce(&mut dyn Write) -> Result<ProductReport, BackupError>,
) -> Result<(ProductReport, WrittenArchive), BackupError> {
    let (encoding, threads) = (options.encoding, options.verify.read.threads);
    let stop = Arc::clone(options.stop);
    match options.verified {
        VerifiedBytes::AsWritten => {
            let tee = Tee { out: writer, verifier, stop };
            let mut encoder: ArchiveEncoder<Tee<ArchiveWriter>> = encoding.encoder_on_threads(tee, threads)?;
            let report = write_archive(&mut encoder);
            let (report, Tee { out, verifier, .. }) = finish_encoding(encoder, report)?;
            drop(verifier);
            Ok((report, out.finish()?))
        }
        VerifiedBytes::BeforeEncryption => {
            let mut tee = Tee { out: encoding.encoder_on_threads(writer, threads)?, verifier, stop };
            let report = write_archive(&mut tee);
            let Tee { out, verifier, .. } = tee;
            drop(verifier);
            let (report, writer) = finish_encoding(out, report)?;
            Ok((report, writer.finish()?))
        }
    }
}

/// Ends the compression and encryption. That is also done if the product has failed, because the encoder still holds
/// the last of its output, which may be all of it.
fn finish_encoding<W: Write + Send + 'static>(
    encoder: ArchiveEncoder<W>,
    report: Result<ProductReport, BackupError>,
) -> Result<(ProductReport, W), BackupError> {
    match report {
        Ok(report) => Ok((report, encoder.finish().map_err(write_error)?)),
        Err(error) => {
            // If this fails too, the file is truncated, and the first error is still the one to report.
            let _ = encoder.finish_as_failed();
            Err(error)
        }
    }
}

/// Recovers a [`PublishError`] that was wrapped in an [`io::Error`] to pass through [`io::Write`].
fn write_error(error: io::Error) -> BackupError {
    match error.downcast::<PublishError>() {
        Ok(error) => error.into(),
        Err(error) => EncryptError::Write(error).into(),
    }
}

/// Turns a write error into [`BackupError::Stopped`] if the stop flag is set. [`Tee`] interrupts a product by failing
/// its writes, so the product itself only reports a write error.
fn stopped_or(error: BackupError, stop: &AtomicBool) -> BackupError {
    let is_write = match &error {
        BackupError::Pack(PackError::Write(_)) | BackupError::Encrypt(EncryptError::Write(_)) => true,
        BackupError::Command(error) => matches!(error.cause, CommandFailure::Output(_)),
        _ => false,
    };
    if is_write && stop.load(Ordering::Relaxed) { BackupError::Stopped } else { error }
}

struct CountingWriter<'a> {
    out: &'a mut dyn Write,
    bytes: &'a mut u64,
}

impl Write for CountingWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.out.write(bytes)?;
        *self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Sends its last bytes when it is dropped, so that the report on a failed backup describes all that was written.
struct VerifierInput(ChunkSender);

impl Drop for VerifierInput {
    fn drop(&mut self) {
        self.0.flush();
    }
}

/// Writes to `out`, and sends the same bytes to the verifier. Fails when the stop flag is set.
struct Tee<W> {
    out: W,
    verifier: VerifierInput,
    stop: Arc<AtomicBool>,
}

impl<W: Write> Write for Tee<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(io::Error::other("interrupted"));
        }
        let written = self.out.write(bytes)?;
        self.verifier.0.push(bytes.get(..written).unwrap_or_default());
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_written_after_a_stop() {
        let (sender, _receiver) = chunk_channel(1);
        let mut tee = Tee { out: Vec::new(), verifier: VerifierInput(sender), stop: Arc::new(true.into()) };
        assert!(tee.write(b"data").is_err() && tee.out.is_empty());
    }
}
