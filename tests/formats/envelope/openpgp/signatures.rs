//! Verifies the signatures of OpenPGP messages against certificates.

use std::time::Duration;

use sequoia_openpgp::cert::CipherSuite;
use sequoia_openpgp::packet::signature::SignatureBuilder;
use sequoia_openpgp::packet::{Literal, Signature};
use sequoia_openpgp::serialize::{Serialize as _, SerializeInto as _};
use sequoia_openpgp::types::{DataFormat, HashAlgorithm, ReasonForRevocation, SignatureType};
use sequoia_openpgp::{Cert, Packet};
use support::openpgp::{
    Gpg, ReadResult, assert_complete, bytes, corpora, known, noise, read, read_with_policy, secret,
};
use support::sampled;
use support::signing::{cert, days_ago, generate, message, public, signing_key};
use veritar_core::code::Severity;
use veritar_core::{KnownSecrets, Limits};
use veritar_envelope::{Integrity, TrustPolicy, has_unknown_key, public_certificates};
use veritar_io::{MemorySource, SplitSource};

use super::gpg_samples::GpgSamples;

/// Reads a message and verifies its signatures.
fn read_verifying(message: &[u8], secrets: &KnownSecrets, certificates: &[Vec<u8>]) -> ReadResult {
    let trust = TrustPolicy { certificates: certificates.into(), ..TrustPolicy::default() };
    let limits = Limits::default();
    let expected = read_with_policy(MemorySource::new(message.to_vec()), &mut secrets.clone(), &limits, &trust);
    for sizes in [&[1][..], &[7, 1, 511]] {
        let split =
            read_with_policy(SplitSource::split(message.to_vec(), sizes), &mut secrets.clone(), &limits, &trust);
        assert_eq!(expected, split);
    }
    expected
}

/// Codes and severities of the findings about signatures.
fn signatures(read: &ReadResult) -> Vec<(&'static str, Severity)> {
    let findings = read.report.findings.iter().map(|finding| (finding.code.id, finding.severity));
    findings.filter(|(id, _)| id.contains("sign")).collect()
}

/// The message of the finding with this code; empty if there is none.
fn message_of(read: &ReadResult, id: &str) -> String {
    let finding = read.report.findings.iter().find(|finding| finding.code.id == id);
    finding.map(|finding| finding.message.clone()).unwrap_or_default()
}

const GOOD: (&str, Severity) = ("openpgp/signature-good", Severity::Info);
const BAD: (&str, Severity) = ("openpgp/signature-bad", Severity::Error);
const DOUBTFUL: (&str, Severity) = ("openpgp/signature-doubtful", Severity::Error);
const UNKNOWN: (&str, Severity) = ("openpgp/signature-unknown", Severity::Warning);
const UNCHECKED: (&str, Severity) = ("openpgp/signature", Severity::Warning);

#[test]
fn tells_good_bad_and_unknown_signatures_apart() {
    let (alice, bob) = (generate(cert("Alice \u{1b}[2J <alice@example.org>")), generate(cert("Bob")));
    let plain = noise(3_000);
    for is_encrypted in [false, true] {
        let signed = message(&plain, &alice, is_encrypted, |signer| signer);
        let unchecked = read(&signed, &secret());
        assert_eq!(signatures(&unchecked), [("openpgp/signature", Severity::Info)]);
        let good = read_verifying(&signed, &secret(), &[public(&bob), public(&alice)]);
        assert_complete(&good, &plain, "good");
        assert_eq!(signatures(&good), [GOOD], "{:?}", good.report);
        let text = message_of(&good, GOOD.0);
        assert!(text.contains(&alice.fingerprint().to_hex()), "{text}");
        assert!(text.contains("Alice \\x1b[2J <alice@example.org>"), "{text}");
        // Signatures do not affect the integrity.
        assert_eq!(good.report.integrity, if is_encrypted { Integrity::Verified } else { Integrity::Absent });
        let other = read_verifying(&signed, &secret(), &[public(&bob)]);
        assert_eq!(signatures(&other), [UNKNOWN], "{:?}", other.report);
        assert_eq!(other.errors(), [""; 0]);
        assert!(good.detail("signers").is_some());
    }
    // Changed content that only the signature detects.
    let mut changed = message(&plain, &alice, false, |signer| signer);
    let at = changed.windows(8).position(|window| *window == plain[..8]).unwrap();
    changed[at + 5] ^= 1;
    let bad = read_verifying(&changed, &secret(), &[public(&alice)]);
    assert_eq!(signatures(&bad), [BAD], "{:?}", bad.report);
    assert!(message_of(&bad, BAD.0).contains("does not match the content"));
    let unsigned = veritar_testkit::openpgp_encrypted::literal(&plain);
    let none = read_verifying(&unsigned, &secret(), &[public(&alice)]);
    // Whether that is an error depends on the other layers and on signatures beside the file.
    assert_eq!(signatures(&none), []);
    assert_eq!(read(&unsigned, &secret()).codes(), [""; 0]);
}

#[test]
fn several_signatures_are_verified_independently() {
    let (alice, bob) = (generate(cert("Alice")), generate(cert("Bob")));
    let plain = noise(1_000);
    let signed = message(&plain, &alice, false, |signer| signer.add_signer(signing_key(&bob)).unwrap());
    let both = read_verifying(&signed, &secret(), &[public(&alice), public(&bob)]);
    assert_eq!(signatures(&both), [GOOD, GOOD], "{:?}", both.report);
    let one = read_verifying(&signed, &secret(), &[public(&bob)]);
    let mut results = signatures(&one);
    results.sort_unstable();
    assert_eq!(results, [GOOD, UNKNOWN], "{:?}", one.report);
}

#[test]
fn signatures_of_expired_and_revoked_keys_are_doubtful() {
    let plain = b"content";
    let expired = generate(cert("Expired").set_validity_period(Duration::from_secs(60 * 86_400)));
    let at = |days: u64| message(plain, &expired, false, |signer| signer.creation_time(days_ago(days)));
    let verified = |message: &[u8], cert: &Cert| read_verifying(message, &secret(), &[public(cert)]);
    assert_eq!(signatures(&verified(&at(50), &expired)), [GOOD], "it had not expired");
    let late = verified(&at(10), &expired);
    assert_eq!(signatures(&late), [DOUBTFUL], "{:?}", late.report);
    assert!(message_of(&late, DOUBTFUL.0).contains("Expired on"), "{:?}", late.report);
    // Revoked 30 days ago. Signatures from before are good if the key was retired, but not if it was compromised.
    for (reason, before, after) in
        [(ReasonForRevocation::KeyRetired, GOOD, DOUBTFUL), (ReasonForRevocation::KeyCompromised, DOUBTFUL, DOUBTFUL)]
    {
        let cert = generate(cert("Revoked"));
        let mut primary = cert.primary_key().key().clone().parts_into_secret().unwrap().into_keypair().unwrap();
        let revocation = sequoia_openpgp::cert::CertRevocationBuilder::new()
            .set_signature_creation_time(days_ago(30))
            .unwrap()
            .set_reason_for_revocation(reason, b"")
            .unwrap()
            .build(&mut primary, &cert, None)
            .unwrap();
        let early = message(plain, &cert, false, |signer| signer);
        let late = message(plain, &cert, false, |signer| signer.creation_time(days_ago(10)));
        let revoked = cert.insert_packets(Packet::from(revocation)).unwrap().0;
        assert_eq!(signatures(&verified(&early, &revoked)), [before], "{reason}");
        assert_eq!(signatures(&verified(&late, &revoked)), [after], "{reason}");
    }
}

#[test]
fn signatures_with_a_weak_hash_are_doubtful() {
    let alice = generate(cert("Alice"));
    let signed = message(b"content", &alice, false, |signer| signer.hash_algo(HashAlgorithm::SHA1).unwrap());
    let weak = read_verifying(&signed, &secret(), &[public(&alice)]);
    assert_eq!(signatures(&weak), [DOUBTFUL], "{:?}", weak.report);
}

/// A signature by `cert` over `content`.
fn signature(cert: &Cert, kind: SignatureType, content: &[u8]) -> Signature {
    let mut builder = SignatureBuilder::new(kind);
    builder = builder.set_signature_creation_time(days_ago(50)).unwrap();
    builder.sign_message(&mut signing_key(cert), content).unwrap()
}

#[test]
fn signatures_before_the_content_and_text_signatures_are_verified() {
    let alice = generate(cert("Alice"));
    let content = b"one\ntwo\r\nthree\n\n";
    let signed = |signature: Signature, content: &[u8]| {
        let mut message = Vec::new();
        Packet::from(signature).serialize(&mut message).unwrap();
        let mut literal = Literal::new(DataFormat::Binary);
        literal.set_body(content.to_vec());
        Packet::from(literal).serialize(&mut message).unwrap();
        message
    };
    let verified = |message: &[u8]| signatures(&read_verifying(message, &secret(), &[public(&alice)]));
    let binary = signature(&alice, SignatureType::Binary, content);
    assert_eq!(verified(&signed(binary.clone(), content)), [GOOD]);
    let mut anonymous = binary.clone();
    anonymous.hashed_area_mut().clear();
    anonymous.unhashed_area_mut().clear();
    assert_eq!(verified(&signed(anonymous, content)), [UNKNOWN]);
    assert_eq!(verified(&signed(binary, b"one\r\ntwo\r\nthree\r\n\r\n")), [BAD]);
    // Text signatures cover the content with CR LF as line ends, so these could have been exchanged.
    let text = signature(&alice, SignatureType::Text, b"one\r\ntwo\r\nthree\r\n\r\n");
    for same in [&content[..], b"one\r\ntwo\r\nthree\r\n\r\n", b"one\ntwo\nthree\n\n"] {
        assert_eq!(verified(&signed(text.clone(), same)), [DOUBTFUL], "{same:?}");
    }
    let line = signature(&alice, SignatureType::Text, b"one line");
    assert_eq!(verified(&signed(line, b"one line")), [GOOD]);
    assert_eq!(verified(&signed(text, b"one\ntwo\nthree\n")), [BAD]);
    // A standalone signature does not cover the content.
    let builder = SignatureBuilder::new(SignatureType::Standalone).set_signature_creation_time(days_ago(50)).unwrap();
    let other = builder.sign_standalone(&mut signing_key(&alice)).unwrap();
    assert_eq!(verified(&signed(other, content)), [UNCHECKED]);
}

#[test]
fn v6_signatures_are_verified() {
    let alice = generate(cert("Alice").set_profile(sequoia_openpgp::Profile::RFC9580).unwrap());
    let plain = noise(2_000);
    let signed = message(&plain, &alice, false, |signer| signer);
    assert_eq!(signatures(&read_verifying(&signed, &secret(), &[public(&alice)])), [GOOD]);
    for suite in sampled(2, [CipherSuite::P256, CipherSuite::RSA2k]) {
        let bob = generate(cert("Bob").set_cipher_suite(suite));
        let signed = message(&plain, &bob, true, |signer| signer);
        assert_eq!(signatures(&read_verifying(&signed, &secret(), &[public(&bob)])), [GOOD], "{suite:?}");
    }
}

#[test]
fn too_many_signatures_are_not_verified() {
    let alice = generate(cert("Alice"));
    let plain = noise(100);
    let signed = message(&plain, &alice, false, |signer| {
        (0..16).fold(signer, |signer, _| signer.add_signer(signing_key(&alice)).unwrap())
    });
    let read = read_verifying(&signed, &secret(), &[public(&alice)]);
    assert_eq!(signatures(&read), [UNCHECKED], "{:?}", read.report);
}

#[test]
fn signatures_of_a_failed_message_are_not_reported() {
    let alice = generate(cert("Alice"));
    let mut signed = message(&noise(500), &alice, true, |signer| signer);
    *signed.last_mut().unwrap() ^= 1;
    let read = read_verifying(&signed, &secret(), &[public(&alice)]);
    assert_eq!(read.errors(), ["openpgp/integrity"]);
    assert_eq!((signatures(&read), read.detail("signers")), (vec![], None));
}

#[test]
fn verifies_signatures_of_gpg() {
    let Some(gpg) = GpgSamples::get() else { return };
    let keys = known(&["secret"], std::slice::from_ref(&gpg.secret_key));
    for name in ["key-signed", "signed-only"] {
        let read = read_verifying(&gpg.messages[name], &keys, std::slice::from_ref(&gpg.public_key));
        assert_eq!(signatures(&read), [GOOD], "{name}: {:?}", read.report);
    }
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_verifies_signatures_of_go_crypto() {
    let folder = corpora();
    let mut count = 0;
    for name in ["v1.json", "v2.json"] {
        let vectors = bytes(&folder.join("go-crypto").join(name));
        let vectors: serde_json::Value = serde_json::from_slice(&vectors).unwrap();
        for vector in vectors.as_array().unwrap() {
            let text = |field: &str| vector[field].as_str().unwrap_or("").to_owned();
            let secrets = known(&[&text("password")], &[text("privateKey").into_bytes()]);
            let certificate = text("publicKey").into_bytes();
            let read = read_verifying(text("encryptedSignedMessage").as_bytes(), &secrets, &[certificate]);
            if read.content.is_some() {
                // RSA keys of 1,024 bits are too weak, and text signatures do not cover line ends.
                let doubt = message_of(&read, DOUBTFUL.0);
                let is_doubtful = doubt.contains("RSA1024") || doubt.contains("text signature");
                assert_eq!(
                    signatures(&read),
                    [if is_doubtful { DOUBTFUL } else { GOOD }],
                    "{name} {}: {:?}",
                    text("name"),
                    read.report
                );
                count += usize::from(!is_doubtful);
            }
        }
    }
    assert!(count >= 4, "{count}");
}

#[test]
fn verifies_text_mode_signatures_of_gpg() {
    let Some(gpg) = Gpg::start() else { return };
    gpg.run(&["--quick-generate-key", "somebody@example.org", "ed25519", "default", "never"]);
    let certificate = gpg.run(&["--export", "somebody@example.org"]);
    for (arguments, expected) in
        [(&["--sign", "--textmode"][..], DOUBTFUL), (&["--sign"], GOOD), (&["--sign", "--armor"], GOOD)]
    {
        let message = gpg.on(b"one\ntwo\nthree", arguments);
        let read = read_verifying(&message, &secret(), std::slice::from_ref(&certificate));
        assert_eq!(signatures(&read), [expected], "{arguments:?}: {:?}", read.report);
    }
}

#[test]
fn curves_that_cannot_be_computed_are_not_called_wrong() {
    let Some(gpg) = Gpg::start() else { return };
    for curve in ["brainpoolP256r1", "brainpoolP512r1", "secp256k1"] {
        gpg.run(&["--quick-generate-key", curve, curve, "default", "never"]);
        let certificate = gpg.run(&["--export", curve]);
        let message = gpg.on(b"one", &["--sign", "--local-user", curve]);
        let read = read_verifying(&message, &secret(), std::slice::from_ref(&certificate));
        let expected = [("openpgp/signature-unsupported", Severity::Error)];
        assert_eq!(signatures(&read), expected, "{curve}: {:?}", read.report);
    }
}

#[test]
fn public_certificates_contain_no_secret_keys() {
    let alice = generate(cert("Alice"));
    let public = public_certificates(&alice.as_tsk().to_vec().unwrap());
    let again = <Cert as sequoia_openpgp::parse::Parse<Cert>>::from_bytes(&public).unwrap();
    assert!(!again.is_tsk());
    assert_eq!(again.fingerprint(), alice.fingerprint());
    assert!(public_certificates(b"no certificate").is_empty());
    // The version, the time, Ed25519, and the length of the rest.
    let fifth = [&b"\x98\x0E\x05\x60\0\0\0\x16\0\0\0\x04"[..], b"rest"].concat();
    assert!(has_unknown_key(&fifth));
    assert!(!has_unknown_key(b"no certificate"));
    let trust = TrustPolicy { certificates: [public].into(), ..TrustPolicy::default() };
    assert_eq!(format!("{trust:?}"), "TrustPolicy { allow_unauthenticated: false, 1 certificate files }");
}
