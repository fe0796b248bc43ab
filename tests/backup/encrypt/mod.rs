//! Reads compressed and encrypted archives with veritar's reader. `peers` has other programs, `faults` failing writers.

mod faults;
mod peers;
mod recipients;

use std::io::{self, Write};
use std::sync::{Arc, Mutex};

use sequoia_openpgp::Cert;
use sequoia_openpgp::cert::CertBuilder;
use sequoia_openpgp::serialize::MarshalInto as _;
use support::openpgp::{known, noise};
use support::{by_tier, corpus, options, sampled, whole};
use veritar_backup::{ArchiveEncoding, CertificateFile, Compression, EncryptError, Encryption, SeipdVersion};
use veritar_core::{KnownSecrets, Limits, Secret};
use veritar_envelope::{Integrity, LayerOptions, LayerReport, Unwrapped, open_layers};
use veritar_verify::{Archive, Verdict, verify};

const PASSPHRASE: &str = "example-porcelain otter";

pub(super) const COMPRESSIONS: [Compression; 3] = [Compression::None, Compression::Gzip(6), Compression::Zstd(3)];

/// A writer whose bytes can be read while an encoder owns it.
#[derive(Clone, Default)]
pub(super) struct Shared(Arc<Mutex<Vec<u8>>>);

impl Shared {
    pub(super) fn bytes(&self) -> Vec<u8> {
        self.0.lock().unwrap().clone()
    }
}

impl Write for Shared {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(super) fn by_passphrase(compression: Compression, seipd: SeipdVersion) -> ArchiveEncoding {
    let passphrases = vec![Secret::new(PASSPHRASE.into())];
    ArchiveEncoding {
        compression,
        encryption: Some(Encryption { passphrases, has_weak_s2k: true, certificates: Vec::new(), seipd }),
    }
}

pub(super) fn by_certificates(compression: Compression, seipd: SeipdVersion, files: Vec<Vec<u8>>) -> ArchiveEncoding {
    let certificates = files.into_iter().map(|bytes| CertificateFile { name: "backup.pgp".into(), bytes }).collect();
    ArchiveEncoding { compression, encryption: Some(Encryption { certificates, seipd, ..Encryption::default() }) }
}

/// A new certificate, and its secret key.
pub(super) fn new_certificate(make: impl FnOnce(CertBuilder<'_>) -> CertBuilder<'_>) -> (Vec<u8>, Vec<u8>) {
    let builder = CertBuilder::general_purpose(Some("Backup <backup@example.org>"));
    let (cert, _): (Cert, _) = make(builder).generate().unwrap();
    (cert.to_vec().unwrap(), cert.as_tsk().to_vec().unwrap())
}

/// Encodes `content`, written in pieces of `size`.
pub(super) fn encoded(encoding: &ArchiveEncoding, content: &[u8], size: usize) -> Vec<u8> {
    let mut encoder = encoding.encoder(Vec::new()).unwrap();
    for piece in content.chunks(size) {
        encoder.write_all(piece).unwrap();
    }
    encoder.finish().unwrap()
}

/// The content, if it could be decoded, and the reports of all layers.
pub(super) fn unwrapped(bytes: &[u8], secrets: &KnownSecrets) -> (Option<Vec<u8>>, Vec<LayerReport>) {
    let limits = Limits::default();
    match open_layers(whole(bytes), &LayerOptions::within(&limits), &mut secrets.clone()).unwrap() {
        Unwrapped::Unreadable(reports) => (None, reports),
        Unwrapped::Readable(mut stack) => {
            let mut decoded = Vec::new();
            while let Some(chunk) = stack.layer.take(usize::MAX).unwrap() {
                decoded.extend_from_slice(&chunk.bytes);
            }
            (Some(decoded), stack.layer.close().unwrap())
        }
    }
}

/// Asserts that the reader finds `content`, verifies all layers and has no findings.
pub(super) fn assert_decodes(bytes: &[u8], secrets: &KnownSecrets, content: &[u8], label: &str) -> Vec<LayerReport> {
    let (decoded, mut reports) = unwrapped(bytes, secrets);
    assert!(decoded.as_deref() == Some(content), "{label}: {reports:?}");
    for report in &reports {
        assert_eq!((report.integrity, report.findings.len()), (Integrity::Verified, 0), "{label}: {report:?}");
    }
    reports.reverse();
    reports
}

/// Whether the reader accepts an archive as complete.
pub(super) fn is_complete(bytes: &[u8], secrets: &KnownSecrets) -> bool {
    let (decoded, reports) = unwrapped(bytes, secrets);
    let verified = reports.iter().all(|report| report.integrity == Integrity::Verified && report.findings.is_empty());
    decoded.is_some() && !reports.is_empty() && verified
}

#[test]
fn encoded_archives_are_decoded() {
    let (public, secret) = new_certificate(|builder| builder);
    let secrets = known(&[PASSPHRASE], &[secret]);
    // Parts of packets have up to 4 MiB.
    let sizes = [(0, 1), (1, 1), (5_000, 7), (700_000, 512), (4_500_000, 262_144), (9_500_000, 9_500_000)];
    for (size, cut) in sizes.into_iter().take(by_tier(4, 6)) {
        let content = noise(size);
        // Every day, the size that needs several parts is only tried without compression.
        let compressions = if size > 1 << 18 { by_tier(&COMPRESSIONS[..1], &COMPRESSIONS) } else { &COMPRESSIONS };
        for &compression in compressions {
            let mut encodings = vec![by_certificates(compression, SeipdVersion::V1, vec![public.clone()])];
            encodings.push(by_certificates(compression, SeipdVersion::V2, vec![public.clone()]));
            if compression != Compression::None {
                encodings.push(ArchiveEncoding { compression, encryption: None });
            }
            for encoding in encodings {
                let label = format!("{size} bytes in pieces of {cut}, {encoding:?}");
                let reports = assert_decodes(&encoded(&encoding, &content, cut), &secrets, &content, &label);
                let layers = usize::from(compression != Compression::None) + usize::from(encoding.encryption.is_some());
                assert_eq!(reports.len(), layers, "{label}");
            }
        }
        let plaintext = ArchiveEncoding::default();
        assert!(encoded(&plaintext, &content, cut) == content);
    }
}

#[test]
fn all_compression_levels_are_decoded() {
    // Compressible data.
    let content: Vec<u8> = noise(300_000)
        .iter()
        .flat_map(|byte| [b"tar ", b"file", b"mode", b"\0\0\0\0"][usize::from(byte & 3)])
        .copied()
        .collect();
    for level in (0..=9).step_by(by_tier(3, 1)) {
        let encoding = ArchiveEncoding { compression: Compression::Gzip(level), encryption: None };
        assert_decodes(
            &encoded(&encoding, &content, 10_240),
            &KnownSecrets::default(),
            &content,
            &format!("{encoding:?}"),
        );
    }
    for level in [-131_072, -5, 0, 1, 3, 9, 19, 22].into_iter().step_by(by_tier(4, 1)) {
        let encoding = ArchiveEncoding { compression: Compression::Zstd(level), encryption: None };
        assert_decodes(
            &encoded(&encoding, &content, 10_240),
            &KnownSecrets::default(),
            &content,
            &format!("{encoding:?}"),
        );
    }
}

#[test]
fn key_derivation_has_the_same_cost_as_with_gpg() {
    for (seipd, skesk, packet) in
        [(SeipdVersion::V1, "SKESK v4", "SEIPD v1"), (SeipdVersion::V2, "SKESK v6", "SEIPD v2")]
    {
        let encryption = Encryption { passphrases: vec![Secret::new(b"real".into())], seipd, ..Encryption::default() };
        let encoding = ArchiveEncoding { compression: Compression::None, encryption: Some(encryption) };
        let bytes = encoded(&encoding, b"content", 7);
        let reports = assert_decodes(&bytes, &known(&["real"], &[]), b"content", "by passphrase");
        let detail = |name: &str| {
            let detail = reports[0].details.iter().find(|(known, _)| *known == name);
            detail.map_or("", |(_, value)| value.as_str())
        };
        assert_eq!(detail("session-keys"), skesk, "{:?}", reports[0]);
        assert_eq!(detail("s2k"), "iterated SHA-256, 65011712 octets");
        assert!(detail("packet").starts_with(packet), "{:?}", reports[0]);
        assert!(detail("cipher").starts_with("AES-256"), "{:?}", reports[0]);
        assert_eq!((detail("compression"), detail("name"), detail("mode")), ("", "", "b"), "{:?}", reports[0]);
    }
}

#[test]
fn only_the_right_passphrase_decrypts() {
    for seipd in [SeipdVersion::V1, SeipdVersion::V2] {
        let bytes = encoded(&by_passphrase(Compression::None, seipd), b"content", 7);
        assert_decodes(&bytes, &known(&["wrong", PASSPHRASE], &[]), b"content", "by passphrase");
        assert!(!is_complete(&bytes, &known(&["wrong"], &[])));
        assert!(!is_complete(&bytes, &KnownSecrets::default()));
        assert!(!bytes.windows(7).any(|window| window == b"content"));
    }
}

#[test]
fn any_one_key_decrypts() {
    let (first, second) = (new_certificate(|builder| builder), new_certificate(|builder| builder));
    for seipd in [SeipdVersion::V1, SeipdVersion::V2] {
        // Two certificates in one file, and the first one again in another.
        let mut encoding =
            by_certificates(Compression::Zstd(3), seipd, vec![[&first.0[..], &second.0].concat(), first.0.clone()]);
        let encryption = encoding.encryption.as_mut().unwrap();
        encryption.passphrases =
            vec![Secret::new(b"example-one".into()), Secret::new("example-zw\u{f6}lf \u{2713}".into())];
        let (content, mut session_keys) = (noise(50_000), vec![]);
        let bytes = encoded(&encoding, &content, 50_000);
        for secrets in [
            known(&["example-one"], &[]),
            known(&["example-zw\u{f6}lf \u{2713}"], &[]),
            known(&[], std::slice::from_ref(&first.1)),
            known(&[], std::slice::from_ref(&second.1)),
        ] {
            let reports = assert_decodes(&bytes, &secrets, &content, "one of four");
            let found = reports.iter().flat_map(|report| &report.details).find(|(name, _)| *name == "session-keys");
            session_keys.push(found.unwrap().1.clone());
        }
        // The report lists all four session-key packets.
        let [recipient, passphrase] =
            if seipd == SeipdVersion::V1 { ["PKESK v3", "SKESK v4"] } else { ["PKESK v6", "SKESK v6"] };
        assert_eq!(session_keys, vec![[recipient, recipient, passphrase, passphrase].join(", "); 4]);
    }
}

/// RFC 9580, section 4.2.1.4: the first partial length is at least 512, and the last length is not partial.
#[test]
fn partial_lengths_are_valid_and_large() {
    let (public, _) = new_certificate(|builder| builder);
    for seipd in [SeipdVersion::V1, SeipdVersion::V2] {
        let sizes = [(0, 1), (100, 100), (600, 1), (by_tier(1_000_000, 12_000_000), 512), (12_000_000, 5_000_000)];
        // Version 2 is written by sequoia, which is slow in a debug build.
        let every_day = if seipd == SeipdVersion::V1 { 4 } else { 3 };
        for (size, cut) in sizes.into_iter().take(by_tier(every_day, 5)) {
            let bytes = encoded(&by_certificates(Compression::None, seipd, vec![public.clone()]), &vec![7; size], cut);
            let (mut at, mut packets) = (0, Vec::new());
            while at < bytes.len() {
                let tag = bytes[at] & 0x3f;
                assert_eq!(bytes[at] & 0xc0, 0xc0, "new packet seipd");
                at += 1;
                let mut parts = Vec::new();
                loop {
                    let first = usize::from(bytes[at]);
                    let (header, length) = match first {
                        0..192 => (1, first),
                        192..224 => (2, ((first - 192) << 8) + usize::from(bytes[at + 1]) + 192),
                        255 => (5, u32::from_be_bytes(bytes[at + 1..at + 5].try_into().unwrap()) as usize),
                        partial => (1, 1 << (partial & 0x1f)),
                    };
                    at += header + length;
                    parts.push(length);
                    if !(224..255).contains(&first) {
                        break;
                    }
                }
                packets.push((tag, parts));
            }
            assert_eq!(at, bytes.len());
            let tags: Vec<u8> = packets.iter().map(|packet| packet.0).collect();
            assert_eq!(tags, [1, 18]);
            let (_, partial) = packets[1].1.split_last().unwrap();
            assert_eq!(partial.len() >= 2, size >= 1_000_000, "{partial:?}");
            // Large parts mean few write calls.
            assert!(partial.iter().all(|length| *length >= 1 << 18), "{partial:?}");
        }
    }
}

#[test]
fn encoded_backups_pass_the_verification() {
    let path = corpus().join("good/dtr-2.9.4-metadata.tar");
    let content = std::fs::read(&path).unwrap();
    for compression in sampled(2, COMPRESSIONS) {
        for is_encrypted in [false, true] {
            let passphrases = vec![Secret::new(PASSPHRASE.into())];
            let encryption =
                is_encrypted.then(|| Encryption { passphrases, has_weak_s2k: true, ..Encryption::default() });
            let encoding = ArchiveEncoding { compression, encryption };
            let bytes = encoded(&encoding, &content, 10_240);
            let name = format!("dtr-2.9.4-metadata.{}", encoding.extension());
            let verified = |bytes| {
                verify(Archive::from_source(&name, whole(bytes)), &options(2), &mut known(&[PASSPHRASE], &[])).unwrap()
            };
            let outcome = verified(&bytes);
            assert_eq!(outcome.verdict, Verdict::Pass, "{name}: {:?}", outcome.findings);
            // Truncated archives fail.
            let outcome = verified(&bytes[..bytes.len() / 2]);
            assert_eq!(outcome.verdict, Verdict::Fail, "{name}: {:?}", outcome.findings);
        }
    }
}

/// The reader reports extensions that do not match the content.
#[test]
fn the_extension_matches_the_content() {
    let (public, _) = new_certificate(|builder| builder);
    let folder = tempfile::tempdir().unwrap();
    let content = std::fs::read(corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    for compression in COMPRESSIONS {
        for encryption in [None, by_certificates(compression, SeipdVersion::V1, vec![public.clone()]).encryption] {
            let encoding = ArchiveEncoding { compression, encryption };
            let bytes = encoded(&encoding, &content, 65_536);
            let is_reported = |extension: &str| {
                let path = folder.path().join(format!("backup.{extension}"));
                std::fs::write(&path, &bytes).unwrap();
                let outcome = support::verify_file(&path, 1);
                outcome.findings.iter().any(|finding| finding.code.id == "wrapper/suffix")
            };
            assert_eq!((is_reported(encoding.extension()), is_reported("tar.xz")), (false, true), "{encoding:?}");
        }
    }
}

#[test]
fn invalid_options_are_rejected_before_anything_is_written() {
    let encryption = |passphrases: &[&str]| {
        let passphrases = passphrases.iter().map(|text| Secret::new((*text).into())).collect();
        Some(Encryption { passphrases, ..Encryption::default() })
    };
    let many: Vec<String> = (0..65).map(|number| format!("number {number}")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    let cases = [
        (ArchiveEncoding { compression: Compression::Gzip(10), encryption: None }, "invalid gzip level 10; use 0 to 9"),
        (
            ArchiveEncoding { compression: Compression::Zstd(23), encryption: None },
            "invalid zstd level 23; use -131072 to 22",
        ),
        (ArchiveEncoding { compression: Compression::Zstd(i32::MIN), encryption: None }, "use -131072 to 22"),
        (
            ArchiveEncoding { compression: Compression::None, encryption: encryption(&[]) },
            "give a passphrase or a certificate",
        ),
        (
            ArchiveEncoding { compression: Compression::None, encryption: encryption(&["fine", ""]) },
            "passphrase is empty",
        ),
        (
            ArchiveEncoding { compression: Compression::None, encryption: encryption(&["first\nsecond"]) },
            "use a single line",
        ),
        (ArchiveEncoding { compression: Compression::None, encryption: encryption(&["first\r"]) }, "use a single line"),
        (ArchiveEncoding { compression: Compression::None, encryption: encryption(&["first\0"]) }, "use a single line"),
        (ArchiveEncoding { compression: Compression::None, encryption: encryption(&many) }, "65 given"),
    ];
    for (encoding, message) in cases {
        let output = Shared::default();
        let error = encoding.encoder(output.clone()).unwrap_err();
        assert!(error.to_string().contains(message), "{error}");
        assert!(!format!("{error} {error:?}").contains("first"), "{error:?}");
        assert_eq!(encoding.check().unwrap_err().to_string(), error.to_string());
        assert_eq!(output.bytes(), b"");
    }
    assert!(by_passphrase(Compression::Gzip(9), SeipdVersion::V1).check().is_ok());
    assert!(matches!(
        ArchiveEncoding { compression: Compression::Gzip(11), encryption: None }.check(),
        Err(EncryptError::Level { .. })
    ));
}

#[test]
fn debug_output_has_no_passphrase() {
    for seipd in [SeipdVersion::V1, SeipdVersion::V2] {
        for compression in COMPRESSIONS {
            let encoding = by_passphrase(compression, seipd);
            let output = Shared::default();
            let mut encoder = encoding.encoder(output.clone()).unwrap();
            encoder.write_all(b"content").unwrap();
            let shown = format!("{encoding:?} {encoding:#?} {encoder:?} {encoder:#?}");
            let bytes: Vec<String> = PASSPHRASE.bytes().map(|byte| byte.to_string()).collect();
            for secret in [PASSPHRASE, "porcelain", &bytes.join(", ")] {
                assert!(!shown.contains(secret), "{shown}");
            }
            encoder.finish().unwrap();
            assert!(!output.bytes().windows(4).any(|window| window == &PASSPHRASE.as_bytes()[..4]));
        }
    }
}

/// Flushing the encoders would make the archive larger, and dependent on the calls.
#[test]
fn flush_only_reaches_the_inner_writer() {
    struct Flushed(Vec<u8>, usize);
    impl Write for Flushed {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.write(bytes)
        }
        fn flush(&mut self) -> io::Result<()> {
            self.1 += 1;
            Ok(())
        }
    }
    let content = noise(100_000);
    for compression in COMPRESSIONS {
        let encoding = ArchiveEncoding { compression, encryption: None };
        let mut encoder = encoding.encoder(Flushed(Vec::new(), 0)).unwrap();
        for piece in content.chunks(1_000) {
            encoder.write_all(piece).unwrap();
            encoder.flush().unwrap();
        }
        let Flushed(bytes, flushes) = encoder.finish().unwrap();
        assert_eq!((bytes == encoded(&encoding, &content, 1_000), flushes), (true, 101), "{encoding:?}");
    }
}
