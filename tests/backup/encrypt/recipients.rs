//! Certificates that cannot be used for encryption are rejected with the reason.

use std::time::{Duration, SystemTime};

use sequoia_openpgp::cert::{CertBuilder, CertRevocationBuilder, CipherSuite};
use sequoia_openpgp::packet::Packet;
use sequoia_openpgp::parse::Parse as _;
use sequoia_openpgp::serialize::MarshalInto as _;
use sequoia_openpgp::types::{KeyFlags, ReasonForRevocation};
use sequoia_openpgp::{Cert, Profile};
use support::by_tier;
use support::openpgp::{Gpg, known, noise};
use veritar_backup::{CertificateError, Compression, EncryptError, SeipdVersion};

use super::{Shared, assert_decodes, by_certificates, encoded, new_certificate};

/// The error for a certificate. Asserts that nothing was written.
fn rejection(file: Vec<u8>, seipd: SeipdVersion) -> (CertificateError, String) {
    let output = Shared::default();
    let error = by_certificates(Compression::None, seipd, vec![file]).encoder(output.clone()).unwrap_err();
    assert_eq!(output.bytes(), b"");
    let message = error.to_string();
    assert!(message.starts_with("cannot encrypt to backup.pgp: "), "{message}");
    let EncryptError::Certificate { error: reason, .. } = error else { panic!("{message}") };
    (reason, message)
}

fn fingerprint(file: &[u8]) -> String {
    Cert::from_bytes(file).unwrap().fingerprint().to_string()
}

#[test]
fn files_without_a_certificate_are_rejected() {
    let (public, _) = new_certificate(|builder| builder);
    let armored = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nAAAA\n-----END PGP PUBLIC KEY BLOCK-----\n";
    let message = encoded(&by_certificates(Compression::None, SeipdVersion::V1, vec![public.clone()]), b"content", 7);
    for file in [&b""[..], b"no certificate", armored.as_bytes(), &message, &public[..public.len() - 30]] {
        let (reason, message) = rejection(file.to_vec(), SeipdVersion::V1);
        // A certificate that is truncated in its last subkey is parsed without that.
        let is_truncated = matches!(reason, CertificateError::NoEncryptionKey { .. });
        assert!(matches!(reason, CertificateError::Unreadable(_)) || (is_truncated && file.len() > 200), "{message}");
    }
}

#[test]
fn an_expired_certificate_among_valid_ones_is_named() {
    let (good, _) = new_certificate(|builder| builder);
    let past = SystemTime::now() - Duration::from_secs(1_000_000);
    let (bad, _) =
        new_certificate(|builder| builder.set_creation_time(past).set_validity_period(Duration::from_secs(1_000)));
    let (reason, message) = rejection([&good[..], &bad].concat(), SeipdVersion::V1);
    assert!(matches!(reason, CertificateError::Expired { .. }), "{message}");
    assert!(message.contains(&fingerprint(&bad)) && message.contains("(Backup <backup@example.org>)"), "{message}");
    assert!(!message.contains(&fingerprint(&good)), "{message}");
}

#[test]
fn a_certificate_that_is_not_yet_valid_is_rejected() {
    let future = SystemTime::now() + Duration::from_secs(1_000_000);
    let (file, _) = new_certificate(|builder| builder.set_creation_time(future));
    let (reason, message) = rejection(file, SeipdVersion::V1);
    assert!(matches!(reason, CertificateError::Invalid { .. } | CertificateError::Expired { .. }), "{message}");
}

#[test]
fn a_revoked_certificate_is_rejected_with_its_reason() {
    for (code, word) in
        [(ReasonForRevocation::KeyCompromised, "compromised"), (ReasonForRevocation::KeyRetired, "retired")]
    {
        let (cert, _) = CertBuilder::general_purpose(Some("Backup <backup@example.org>")).generate().unwrap();
        let mut signer = cert.primary_key().key().clone().parts_into_secret().unwrap().into_keypair().unwrap();
        let signature = CertRevocationBuilder::new()
            .set_reason_for_revocation(code, b"lost \x1b[31mon a train")
            .unwrap()
            .build(&mut signer, &cert, None)
            .unwrap();
        let (cert, _) = cert.insert_packets(Packet::from(signature)).unwrap();
        let (reason, message) = rejection(cert.to_vec().unwrap(), SeipdVersion::V1);
        assert!(matches!(reason, CertificateError::Revoked { .. }), "{message}");
        assert!(message.contains(word) && message.contains("on a train") && !message.contains('\x1b'), "{message}");
    }
}

#[test]
fn a_certificate_without_an_encryption_key_is_rejected() {
    let (cert, _) = CertBuilder::new().add_userid("Signer").add_signing_subkey().generate().unwrap();
    let (reason, message) = rejection(cert.to_vec().unwrap(), SeipdVersion::V1);
    assert!(
        matches!(&reason, CertificateError::NoEncryptionKey { rejected_keys, .. } if rejected_keys.is_empty()),
        "{message}"
    );
    // It has one that is expired, although the certificate is not.
    let flags = KeyFlags::empty().set_storage_encryption();
    let past = SystemTime::now() - Duration::from_secs(1_000_000);
    let (cert, _) = CertBuilder::new()
        .set_creation_time(past)
        .add_subkey(flags, Duration::from_secs(1_000), None)
        .generate()
        .unwrap();
    let subkey = cert.keys().subkeys().next().unwrap().key().keyid().to_string();
    let (reason, message) = rejection(cert.to_vec().unwrap(), SeipdVersion::V1);
    assert!(
        matches!(&reason, CertificateError::NoEncryptionKey { rejected_keys, .. } if rejected_keys.len() == 1),
        "{message}"
    );
    assert!(message.contains(&subkey) && message.to_lowercase().contains("expired"), "{message}");
}

#[test]
fn revoked_and_expired_certificates_of_gpg_are_rejected() {
    let Some(gpg) = Gpg::start() else { return };
    let export = |user: &str| gpg.run(&["--export", "--armor", user]);
    gpg.run(&[
        "--faked-system-time",
        "20230101T000000",
        "--quick-generate-key",
        "old@example.org",
        "rsa2048",
        "sign,encr",
        "1d",
    ]);
    let (reason, message) = rejection(export("old@example.org"), SeipdVersion::V1);
    assert!(matches!(reason, CertificateError::Expired { .. }), "{message}");
    gpg.run(&["--quick-generate-key", "gone@example.org", "ed25519", "sign", "never"]);
    let print = gpg.fingerprint("gone@example.org");
    gpg.run(&["--quick-add-key", &print, "cv25519", "encr", "never"]);
    // gpg creates a revocation for each key, with a colon that prevents accidental use.
    let path = gpg.home.path().join("openpgp-revocs.d").join(format!("{print}.rev"));
    let revocation = std::fs::read_to_string(&path).unwrap().replace(":-----BEGIN", "-----BEGIN");
    std::fs::write(&path, revocation).unwrap();
    gpg.run(&["--import", path.to_str().unwrap()]);
    let (reason, message) = rejection(export("gone@example.org"), SeipdVersion::V1);
    assert!(matches!(reason, CertificateError::Revoked { .. }), "{message}");
    assert!(message.contains(&print), "{message}");
    gpg.run(&["--quick-generate-key", "signer@example.org", "ed25519", "sign", "never"]);
    let (reason, message) = rejection(export("signer@example.org"), SeipdVersion::V1);
    assert!(matches!(reason, CertificateError::NoEncryptionKey { .. }), "{message}");
}

/// RFC 9580, section 5.13: version 2 needs certificates that announce it; version 1 works with all.
#[test]
fn the_requested_seipd_version_is_used() {
    // A key for RSA takes seconds to generate.
    let suites = [CipherSuite::Cv25519, CipherSuite::P256, CipherSuite::RSA3k];
    for (profile, suite) in [Profile::RFC4880, Profile::RFC9580]
        .into_iter()
        .flat_map(|profile| suites.map(|suite| (profile, suite)).into_iter().take(by_tier(2, 3)))
    {
        let (public, secret) = new_certificate(|builder| builder.set_profile(profile).unwrap().set_cipher_suite(suite));
        let content = noise(1_000);
        for (seipd, packet) in [(SeipdVersion::V1, "SEIPD v1"), (SeipdVersion::V2, "SEIPD v2")] {
            let bytes = encoded(&by_certificates(Compression::None, seipd, vec![public.clone()]), &content, 100);
            let reports = assert_decodes(&bytes, &known(&[], std::slice::from_ref(&secret)), &content, packet);
            let message = reports[0].details.iter().any(|(name, value)| *name == "packet" && value.starts_with(packet));
            assert!(message, "{profile:?} {suite:?}: {:?}", reports[0]);
        }
    }
    let Some(gpg) = Gpg::start() else { return };
    gpg.run(&["--quick-generate-key", "somebody@example.org", "rsa2048", "sign,encr", "never"]);
    let (reason, message) = rejection(gpg.run(&["--export"]), SeipdVersion::V2);
    assert!(matches!(reason, CertificateError::NoSeipdV2 { .. }), "{message}");
}
