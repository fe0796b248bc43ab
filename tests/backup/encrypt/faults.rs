//! Writers that fail, and encoders that are dropped: the output is never a complete archive, and errors are returned
//! unchanged.

use std::io::{self, ErrorKind, Write};

use support::by_tier;
use support::openpgp::{known, noise};
use veritar_backup::{ArchiveEncoding, EncryptError, SeipdVersion};
use veritar_core::KnownSecrets;

use super::{COMPRESSIONS, PASSPHRASE, Shared, by_certificates, by_passphrase, encoded, is_complete, new_certificate};

/// ENOSPC.
const NO_SPACE: i32 = 28;

/// Accepts `left` bytes, fails once, and accepts everything afterwards.
struct Faulty {
    output: Shared,
    left: usize,
    error: Option<io::Error>,
}

impl Faulty {
    fn after(left: usize, error: io::Error) -> (Self, Shared) {
        let output = Shared::default();
        (Self { output: output.clone(), left, error: Some(error) }, output)
    }
}

impl Write for Faulty {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.left == 0
            && let Some(error) = self.error.take()
        {
            self.left = usize::MAX;
            return Err(error);
        }
        let count = bytes.len().min(self.left);
        self.left -= count;
        self.output.write(&bytes[..count])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Encodes `content` into `out`, and returns the first error.
fn attempt(encoding: &ArchiveEncoding, content: &[u8], out: impl Write + Send + 'static) -> io::Result<()> {
    let mut encoder = encoding.encoder(out).map_err(|error| match error {
        EncryptError::Write(error) => error,
        other => panic!("{other}"),
    })?;
    for piece in content.chunks(100) {
        if let Err(error) = encoder.write_all(piece) {
            // Later calls fail with the same error.
            let second = encoder.write_all(piece).unwrap_err();
            assert_eq!((second.kind(), second.raw_os_error()), (error.kind(), error.raw_os_error()));
            assert_eq!(encoder.flush().unwrap_err().kind(), error.kind());
            assert_eq!(encoder.finish().map(drop).unwrap_err().kind(), error.kind());
            return Err(error);
        }
    }
    encoder.finish().map(drop)
}

/// All encodings without a slow passphrase, and the secrets to decrypt them.
fn encodings() -> (Vec<ArchiveEncoding>, KnownSecrets) {
    let (public, secret) = new_certificate(|builder| builder);
    let mut encodings = Vec::new();
    for compression in COMPRESSIONS {
        encodings.push(ArchiveEncoding { compression, encryption: None });
        encodings.push(by_certificates(compression, SeipdVersion::V1, vec![public.clone()]));
        encodings.push(by_certificates(compression, SeipdVersion::V2, vec![public.clone()]));
    }
    (encodings, known(&[], &[secret]))
}

#[test]
fn an_error_at_any_byte_is_returned() {
    let (encodings, secrets) = encodings();
    let content = noise(300);
    for (index, encoding) in encodings.into_iter().enumerate() {
        let length = encoded(&encoding, &content, 100).len();
        assert!(length < 800, "{length}");
        // Encryption takes most of the time of this test. Each encoding tries other bytes.
        let step = if encoding.encryption.is_some() { by_tier(16, 1) } else { 1 };
        for left in (index % step..length).step_by(step) {
            let (out, output) = Faulty::after(left, io::Error::from_raw_os_error(NO_SPACE));
            let error = attempt(&encoding, &content, out).unwrap_err();
            assert_eq!(
                (error.kind(), error.raw_os_error()),
                (ErrorKind::StorageFull, Some(NO_SPACE)),
                "{encoding:?}, {left}"
            );
            // Nothing is written after the error.
            let bytes = output.bytes();
            assert_eq!(bytes.len(), left, "{encoding:?}");
            assert!(!is_complete(&bytes, &secrets), "{encoding:?}, {left} of {length}");
        }
        let (out, output) = Faulty::after(length, io::Error::from_raw_os_error(NO_SPACE));
        attempt(&encoding, &content, out).unwrap();
        assert_eq!(output.bytes().len(), length);
    }
}

/// With full buffers in the encoders.
#[test]
#[ignore = "nightly: needs a large input"]
fn an_error_after_megabytes_is_returned() {
    let (encodings, secrets) = encodings();
    let content = noise(9_000_000);
    for encoding in encodings {
        for left in [8_500_000, 4_194_304, 1_000] {
            let custom = io::Error::new(ErrorKind::QuotaExceeded, "quota exceeded, delete something");
            let (out, output) = Faulty::after(left, custom);
            let mut encoder = encoding.encoder(out).unwrap();
            let written = content.chunks(300_000).try_for_each(|piece| encoder.write_all(piece));
            let error = match written {
                Err(error) => error,
                Ok(()) => encoder.finish().map(drop).unwrap_err(),
            };
            assert_eq!(error.kind(), ErrorKind::QuotaExceeded);
            assert_eq!(error.to_string(), "quota exceeded, delete something");
            assert_eq!(output.bytes().len(), left);
            assert!(!is_complete(&output.bytes(), &secrets), "{encoding:?}, {left}");
        }
    }
}

#[test]
fn an_error_in_the_session_key_packets_is_returned() {
    for seipd in [SeipdVersion::V1, SeipdVersion::V2] {
        for left in [0, 1, 30] {
            let (out, output) = Faulty::after(left, ErrorKind::ConnectionReset.into());
            let error = by_passphrase(COMPRESSIONS[0], seipd).encoder(out).unwrap_err();
            assert!(
                matches!(&error, EncryptError::Write(error) if error.kind() == ErrorKind::ConnectionReset),
                "{error}"
            );
            assert_eq!(output.bytes().len(), left);
        }
    }
}

/// Some write errors are reported only by a flush.
#[test]
fn an_error_of_the_final_flush_is_returned() {
    struct FailingFlush(Shared);
    impl Write for FailingFlush {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.write(bytes)
        }
        fn flush(&mut self) -> io::Result<()> {
            Err(io::Error::from_raw_os_error(5))
        }
    }
    for encoding in encodings().0 {
        let error = attempt(&encoding, b"content", FailingFlush(Shared::default())).unwrap_err();
        assert_eq!(error.raw_os_error(), Some(5), "{encoding:?}");
    }
}

/// A writer that accepts one byte at a time, and is interrupted before each.
#[test]
fn short_writes_are_continued() {
    struct Slow(Shared, bool);
    impl Write for Slow {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.1 = !self.1;
            if self.1 { Err(ErrorKind::Interrupted.into()) } else { self.0.write(&bytes[..bytes.len().min(1)]) }
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let (encodings, secrets) = encodings();
    let content = noise(20_000);
    for encoding in encodings.iter().filter(|encoding| encoding.encryption.is_some()) {
        let output = Shared::default();
        attempt(encoding, &content, Slow(output.clone(), false)).unwrap();
        super::assert_decodes(&output.bytes(), &secrets, &content, &format!("{encoding:?}"));
    }
}

#[test]
fn a_writer_that_accepts_nothing_is_an_error() {
    struct Stuck;
    impl Write for Stuck {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Ok(0)
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    for encoding in encodings().0 {
        assert_eq!(attempt(&encoding, b"content", Stuck).unwrap_err().kind(), ErrorKind::WriteZero, "{encoding:?}");
    }
}

/// Encoders write their trailers when dropped, which would make an incomplete archive look complete.
#[test]
fn a_dropped_encoder_writes_no_trailer() {
    let (mut encodings, mut secrets) = encodings();
    encodings.push(by_passphrase(COMPRESSIONS[2], SeipdVersion::V1));
    encodings.push(by_passphrase(COMPRESSIONS[1], SeipdVersion::V2));
    secrets.passphrases = known(&[PASSPHRASE], &[]).passphrases;
    for encoding in encodings {
        for size in [0, 1, 600, 1_000_000, 9_000_000].into_iter().take(by_tier(4, 5)) {
            let output = Shared::default();
            let mut encoder = encoding.encoder(output.clone()).unwrap();
            encoder.write_all(&noise(size)).unwrap();
            let before = output.bytes();
            drop(encoder);
            assert!(output.bytes() == before, "{encoding:?} wrote when it was dropped");
            assert!(!is_complete(&before, &secrets), "{encoding:?}, {size} bytes");
        }
    }
}

#[test]
fn a_panic_writes_no_trailer() {
    let (encodings, secrets) = encodings();
    for encoding in encodings {
        let output = Shared::default();
        let thread = std::thread::spawn({
            let (encoding, output) = (encoding.clone(), output.clone());
            move || {
                let mut encoder = encoding.encoder(output).unwrap();
                encoder.write_all(b"content").unwrap();
                std::panic::resume_unwind(Box::new(encoder.flush().is_ok()));
            }
        });
        thread.join().unwrap_err();
        assert!(!is_complete(&output.bytes(), &secrets), "{encoding:?}");
    }
}

#[test]
fn truncation_is_always_detected() {
    let (encodings, secrets) = encodings();
    let content = noise(400);
    for encoding in
        encodings.iter().filter(|encoding| encoding.encryption.is_some() || encoding.compression != COMPRESSIONS[0])
    {
        let bytes = encoded(encoding, &content, 400);
        assert!(is_complete(&bytes, &secrets));
        for cut in (0..bytes.len()).step_by(by_tier(7, 1)) {
            assert!(!is_complete(&bytes[..cut], &secrets), "{encoding:?} cut at {cut} of {}", bytes.len());
        }
    }
}
