//! Encrypted OpenPGP messages of every kind: in AEAD chunks, with an MDC, without integrity protection.

use sequoia_openpgp::crypto::{Password, S2K, SessionKey};
use sequoia_openpgp::packet::SKESK;
use sequoia_openpgp::packet::skesk::SKESK4;
use sequoia_openpgp::serialize::Serialize as _;
use sequoia_openpgp::serialize::stream::{Encryptor, LiteralWriter, Message};
use sequoia_openpgp::types::{AEADAlgorithm, SymmetricAlgorithm};
use support::by_tier;
use support::openpgp::{
    Gpg, ReadResult, assert_complete, bytes, corpora, known, noise, read, read_from, read_with_policy, secret,
};
use veritar_core::code::{self, Severity};
use veritar_core::{KnownSecrets, Limits};
use veritar_envelope::{Integrity, TrustPolicy};
use veritar_io::{MemorySource, SplitSource};
use veritar_testkit::openpgp_encrypted::{AeadFormat, AeadMessage, encrypt_sed, literal, packet, sed_message};
use veritar_verify::{Archive, Verdict, verify};

use super::gpg_samples::GpgSamples;

/// Reads a message with a policy that allows unauthenticated data.
fn read_unauthenticated(message: &[u8], secrets: &KnownSecrets) -> ReadResult {
    let trust = TrustPolicy { allow_unauthenticated: true, ..TrustPolicy::default() };
    let limits = Limits::default();
    let expected = read_with_policy(MemorySource::new(message.to_vec()), &mut secrets.clone(), &limits, &trust);
    let split =
        read_with_policy(SplitSource::split(message.to_vec(), &[7, 1, 511]), &mut secrets.clone(), &limits, &trust);
    assert_eq!(expected, split);
    expected
}

fn hex(text: &str) -> Vec<u8> {
    let digits: Vec<u8> = text.bytes().filter(u8::is_ascii_hexdigit).collect();
    let pair = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap();
    digits.chunks(2).map(pair).collect()
}

/// RFC 4880bis, appendix A.10 and A.11: "Hello, world!" in packet 20, passphrase "password".
const EAX: &str = "c33e0507010308cd5a9f70fbe0bc6590bc669e34e500dcaedc5b32aa2dab02359dee19d07c3446c4312a34ae1967a2fb\
     7e928ea5b4fa8012bd456d1738c63c36d44a0107010eb732379f73c4928de25facfe6517ec105dc11a81dc0cb8a2f6f3\
     d90016384a56fc821ae11ae8dbcb49862655dea88d06a81486801b0ff387bd2eab013de1259586906eab2476";
const OCB: &str = "c33d05070203089f0b7da3e5ea64779099e326e5400a90936cefb4e8eba08c6773716d1f2714540a38fcac529949dac5\
     29d3de31e15b4aeb729e330033dbedd4490107020e5ed2bc1e470abe8f1d644c7a6c8a567b0f7701196611a154ba9c25\
     74cd056284a8ef68035c623d93cc708a43211bb6eaf2b27f7c18d571bcd83b20add3a08b73af15b9a098";

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_reads_published_aead_messages() {
    for (message, mode) in [(EAX, "EAX"), (OCB, "OCB")] {
        let read = read(&hex(message), &known(&["password"], &[]));
        assert_complete(&read, b"Hello, world!\n", mode);
        assert_eq!(read.report.integrity, Integrity::Verified);
        assert_eq!(read.detail("aead"), Some(&*format!("{mode}, chunks of 1048576 bytes")));
        assert_eq!(read.detail("session-keys"), Some("SKESK v5"));
        assert_eq!(read.detail("cipher"), Some("AES-128"));
    }
    let folder = corpora().join("sequoia/crypto-refresh");
    for mode in ["eax", "ocb", "gcm"] {
        let read = read(&bytes(&folder.join(format!("v6skesk-aes128-{mode}.pgp"))), &known(&["password"], &[]));
        assert_complete(&read, b"Hello, world!", mode);
        assert_eq!(read.report.integrity, Integrity::Verified);
        assert_eq!(read.detail("aead"), Some(&*format!("{}, chunks of 4096 bytes", mode.to_uppercase())));
        assert_eq!((read.detail("packet"), read.detail("session-keys")), (Some("SEIPD v2"), Some("SKESK v6")));
    }
}

fn aead_message(format: AeadFormat, mode: u8, chunk_size: u8) -> AeadMessage<'static> {
    AeadMessage { passphrase: b"secret", format, mode, cipher: 9, chunk_size }
}

#[test]
fn reads_chunks_of_every_format_mode_and_size() {
    for format in [AeadFormat::Seipd2, AeadFormat::Gnupg] {
        for mode in [1, 2, 3] {
            for chunk_size in [0, 3, 13].into_iter().take(by_tier(2, 3)) {
                let chunk = 64 << chunk_size;
                // The literal data packet has 12 bytes before its content.
                let sizes = [chunk - 12, 0, 1, chunk - 13, chunk - 11, 2 * chunk - 12, 3 * chunk + 5];
                for size in sizes.into_iter().step_by(by_tier(3, 1)) {
                    if size > by_tier(100_000, 600_000) && mode > 1 {
                        continue;
                    }
                    let plain = noise(size);
                    let message = aead_message(format, mode, chunk_size).encrypt(&literal(&plain));
                    let read = read(&message, &secret());
                    assert_complete(
                        &read,
                        &plain,
                        &format!("{format:?}, mode {mode}, chunks of {chunk}, {size} bytes"),
                    );
                    assert_eq!(read.report.integrity, Integrity::Verified);
                }
            }
        }
        for cipher in [7, 9, 10, 11, 13] {
            let message = AeadMessage { cipher, ..aead_message(format, 2, 0) }.encrypt(&literal(b"content"));
            assert_complete(&read(&message, &secret()), b"content", &format!("{format:?}, cipher {cipher}"));
        }
    }
}

#[test]
fn changed_and_missing_bytes_are_always_detected() {
    let limits = Limits::default();
    for format in [AeadFormat::Seipd2, AeadFormat::Gnupg] {
        let message = aead_message(format, 2, 0).encrypt(&literal(&noise(200)));
        for at in (0..message.len()).step_by(by_tier(5, 1)) {
            for change in [1, 0x80, 0xff] {
                let mut damaged = message.clone();
                damaged[at] ^= change;
                let read = read_from(MemorySource::new(damaged), &mut secret(), &limits);
                assert!(!read.errors().is_empty(), "{format:?}, byte {at}: {:?}", read.report);
                assert_ne!(read.report.integrity, Integrity::Verified, "{format:?}, byte {at}: {:?}", read.report);
            }
            let truncated = message[..at].to_vec();
            let read = read_from(MemorySource::new(truncated.clone()), &mut secret(), &limits);
            let split = read_from(SplitSource::split(truncated, &[1]), &mut secret(), &limits);
            assert_eq!(read, split, "{format:?} cut at {at}");
            assert_eq!(read.errors(), ["openpgp/truncated"], "{format:?} cut at {at}: {:?}", read.report);
            assert_ne!(read.report.integrity, Integrity::Verified);
        }
    }
}

/// Changes the body of the encrypted packet and corrects its length.
fn with_changed_body(message: &[u8], format: AeadFormat, change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let tag = if format == AeadFormat::Seipd2 { 18 } else { 20 };
    let skesk = 6 + usize::from(message[5]);
    assert_eq!(message[skesk], 0xC0 | tag);
    let mut body = message[skesk + 6..].to_vec();
    change(&mut body);
    [&message[..skesk], &packet(tag, &body)].concat()
}

type Change = Box<dyn FnOnce(&mut Vec<u8>)>;

#[test]
fn missing_moved_and_extra_chunks_give_the_same_error() {
    for format in [AeadFormat::Seipd2, AeadFormat::Gnupg] {
        // Four full chunks of 64 bytes, each with a tag of 16.
        let message = aead_message(format, 2, 0).encrypt(&literal(&noise(4 * 64 - 12)));
        let head = if format == AeadFormat::Seipd2 { 4 + 32 } else { 4 + 15 };
        let changes: [(&str, Change); 6] = [
            ("the final tag is missing", Box::new(|body| body.truncate(body.len() - 16))),
            ("the last chunk is missing", Box::new(|body| drop(body.drain(body.len() - 96..body.len() - 16)))),
            ("the last chunk and the final tag are missing", Box::new(|body| body.truncate(body.len() - 96))),
            ("two chunks are swapped", Box::new(move |body| body[head..head + 160].rotate_left(80))),
            (
                "a chunk is repeated",
                Box::new(move |body| body.splice(head..head, body[head..head + 80].to_vec()).for_each(drop)),
            ),
            ("something follows the final tag", Box::new(|body| body.extend_from_slice(&[0; 20]))),
        ];
        let mut results = Vec::new();
        for (name, change) in changes {
            let read = read(&with_changed_body(&message, format, change), &secret());
            assert_eq!(read.errors(), ["openpgp/integrity"], "{name}: {:?}", read.report);
            assert_eq!(read.report.integrity, Integrity::Failed, "{name}");
            results.push((read.first_error(), read.report.details));
        }
        assert!(results.iter().all(|result| *result == results[0]), "{results:?}");
    }
}

#[test]
fn report_of_a_failed_message_does_not_depend_on_its_content() {
    let tar = noise(700);
    let contents = [
        literal(&tar),
        packet(8, &[&[2][..], &[0xff; 700]].concat()),
        packet(8, &[&[9][..], &[0; 700]].concat()),
        packet(60, &[0; 700]),
        noise(712),
        [literal(b"a"), literal(&[0; 699])].concat(),
    ];
    for format in [AeadFormat::Seipd2, AeadFormat::Gnupg] {
        let mut results = Vec::new();
        for packets in &contents {
            let packets = &packets[..700];
            let message = aead_message(format, 1, 2).encrypt(packets);
            let damaged = with_changed_body(&message, format, |body| *body.last_mut().unwrap() ^= 1);
            let read = read(&damaged, &secret());
            assert_eq!(read.errors(), ["openpgp/integrity"], "{:?}", read.report);
            results.push((read.report.details.clone(), read.report.findings.clone()));
        }
        assert!(results.iter().all(|result| *result == results[0]), "{results:?}");
    }
}

#[test]
fn wrong_passphrase_for_aead_is_not_reported_as_damage() {
    for format in [AeadFormat::Seipd2, AeadFormat::Gnupg] {
        let message = aead_message(format, 2, 0).encrypt(&literal(b"content"));
        let wrong = read(&message, &known(&["wrong", ""], &[]));
        assert_eq!(wrong.errors(), ["openpgp/passphrase-wrong"], "{:?}", wrong.report);
        assert_eq!(wrong.report.integrity, Integrity::Unchecked);
        assert_eq!(read(&message, &KnownSecrets::default()).errors(), ["openpgp/passphrase-missing"]);
        assert_complete(&read(&message, &known(&["wrong", "secret"], &[])), b"content", "the second passphrase");
    }
}

#[test]
fn invalid_and_unsupported_parameters_have_different_errors() {
    let message = aead_message(AeadFormat::Seipd2, 2, 0).encrypt(&literal(b"content"));
    let with = |format, at: usize, value: u8| {
        let message = aead_message(format, 2, 0).encrypt(&literal(b"content"));
        read(&with_changed_body(&message, format, |body| body[at] = value), &secret())
    };
    let errors = |read: &ReadResult| read.errors().join(" ");
    assert_eq!(errors(&with(AeadFormat::Seipd2, 1, 99)), "openpgp/unsupported");
    assert_eq!(errors(&with(AeadFormat::Seipd2, 2, 4)), "openpgp/unsupported");
    assert_eq!(errors(&with(AeadFormat::Seipd2, 0, 3)), "openpgp/unsupported");
    assert_eq!(errors(&with(AeadFormat::Seipd2, 3, 17)), "openpgp/malformed");
    assert_eq!(errors(&with(AeadFormat::Gnupg, 3, 56)), "limit/reached");
    assert_eq!(errors(&with(AeadFormat::Gnupg, 3, 255)), "limit/reached");
    // 64 MiB is the limit.
    assert_eq!(errors(&with(AeadFormat::Gnupg, 3, 20)), "openpgp/integrity");
    assert_eq!(errors(&with(AeadFormat::Gnupg, 3, 21)), "limit/reached");
    // A SKESK of version 4 is not allowed with SEIPD v2.
    let skesk = 6 + usize::from(message[5]);
    let mixed = [&packet(3, &[4, 9, 0, 8]), &message[skesk..]].concat();
    assert_eq!(errors(&read(&mixed, &secret())), "openpgp/malformed");
    // Beside a valid one, it is ignored.
    let both = [packet(3, &[4, 9, 0, 8]), message].concat();
    assert_complete(&read(&both, &secret()), b"content", "with an invalid session-key packet");
}

/// Encrypts with sequoia-openpgp: as SEIPD v2 if there is a `mode`.
fn encrypt_with_sequoia(content: &[u8], cipher: SymmetricAlgorithm, mode: Option<AEADAlgorithm>) -> Vec<u8> {
    let mut message = Vec::new();
    let encryptor = support::signing::encryptor(Message::new(&mut message), cipher, mode);
    let mut writer = LiteralWriter::new(encryptor.build().unwrap()).build().unwrap();
    std::io::Write::write_all(&mut writer, content).unwrap();
    writer.finalize().unwrap();
    message
}

#[test]
fn reads_aead_messages_of_sequoia() {
    let plain = noise(30_000);
    for mode in [AEADAlgorithm::EAX, AEADAlgorithm::OCB, AEADAlgorithm::GCM] {
        let ciphers = [SymmetricAlgorithm::AES256, SymmetricAlgorithm::AES192, SymmetricAlgorithm::AES128];
        for cipher in ciphers.into_iter().take(by_tier(1, 3)) {
            let read = read(&encrypt_with_sequoia(&plain, cipher, Some(mode)), &secret());
            assert_complete(&read, &plain, &format!("{cipher} {mode}"));
            assert_eq!((read.report.integrity, read.detail("packet")), (Integrity::Verified, Some("SEIPD v2")));
        }
    }
    for size in [0, 1, 4083, 4084, 4085, 262_144, 1_000_000].into_iter().step_by(by_tier(4, 1)) {
        let plain = noise(size);
        let message = encrypt_with_sequoia(&plain, SymmetricAlgorithm::AES128, Some(AEADAlgorithm::OCB));
        assert_complete(&read(&message, &secret()), &plain, &format!("{size} bytes"));
    }
}

#[test]
fn argon2_memory_is_limited() {
    let (s2k, key) = (S2K::Argon2 { salt: [7; 16], t: 2, p: 2, m: 10 }, SessionKey::from(&[9; 32][..]));
    let aes = SymmetricAlgorithm::AES256;
    let skesk = SKESK4::with_password(aes, aes, s2k, &key, &Password::from("secret")).unwrap();
    let mut message = Vec::new();
    sequoia_openpgp::Packet::from(SKESK::from(skesk)).serialize(&mut message).unwrap();
    let encryptor = Encryptor::with_session_key(Message::new(&mut message), aes, key).unwrap();
    let mut writer = LiteralWriter::new(encryptor.build().unwrap()).build().unwrap();
    std::io::Write::write_all(&mut writer, b"content").unwrap();
    writer.finalize().unwrap();
    let read_with_limit = |limit: u64| {
        let mut limits = Limits::default();
        limits.set("argon2-bytes", limit).unwrap();
        read_from(MemorySource::new(message.clone()), &mut secret(), &limits)
    };
    // Two passes over 2^10 KiB.
    let read_at_limit = read_with_limit(2 << 20);
    assert_complete(&read_at_limit, b"content", "at the limit");
    assert_eq!(read_at_limit.detail("s2k"), Some("Argon2id, 2 passes, 2 lanes, 2^10 KiB"));
    assert!(!read_at_limit.codes().contains(&"openpgp/weak-s2k"));
    let over = read_with_limit((2 << 20) - 1);
    assert_eq!(over.errors(), ["limit/reached"], "{:?}", over.report);
    assert!(over.message(&code::LIMIT_REACHED).contains("--limit argon2-bytes=2097151"));
    assert_eq!(read(&message, &known(&["wrong"], &[])).errors(), ["openpgp/passphrase-wrong"]);
    // Invalid passes, lanes and memory sizes are not reported as a wrong passphrase.
    assert_eq!(message[21..24], [2, 2, 10]);
    for (at, value) in [(21, 0), (22, 0), (23, 3), (23, 32)] {
        let mut changed = message.clone();
        changed[at] = value;
        let read = read(&changed, &secret());
        assert_eq!(read.errors(), ["openpgp/malformed"], "octet {at} is {value}: {:?}", read.report);
    }
}

// --- messages without integrity protection ---

#[test]
fn sed_is_an_error_unless_it_is_allowed() {
    let Some(gpg) = GpgSamples::get() else { return };
    let (message, plain) = (gpg.messages["no-mdc"].clone(), gpg.plain.clone());
    let refused = read(&message, &secret());
    assert_eq!((refused.errors(), refused.content), (vec!["openpgp/no-integrity"], None));
    let allowed = read_unauthenticated(&message, &secret());
    assert_complete(&allowed, &plain, "allowed");
    assert_eq!((allowed.codes(), allowed.report.integrity), (vec!["openpgp/no-integrity"], Integrity::Absent));
    assert!(allowed.report.encrypted && !allowed.report.authenticated);
    let finding = &allowed.report.findings[0];
    assert_eq!(finding.severity, Severity::Warning);
    assert!(finding.message.ends_with("content was read unauthenticated"), "{}", finding.message);
    let wrong = read_unauthenticated(&message, &known(&["wrong"], &[]));
    assert_eq!(wrong.errors(), ["openpgp/passphrase-wrong"], "{:?}", wrong.report);
    let truncated = read_unauthenticated(&message[..message.len() - 1], &secret());
    assert!(truncated.errors().contains(&"openpgp/truncated"), "{:?}", truncated.report);
}

/// GnuPG 2.0 writes such messages by default. Current versions do so with `--rfc2440`.
#[test]
fn sed_messages_are_inconclusive_and_damage_in_them_fails() {
    let Some(gpg) = Gpg::start() else { return };
    let tar = std::fs::read(support::corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let good = veritar_testkit::gzip(&tar);
    let mut damaged = good.clone();
    let at = damaged.len() - 6;
    damaged[at] ^= 1;
    let options = ["--rfc2440", "--symmetric", "--s2k-count", "1048576", "--cipher-algo", "CAST5"];
    for (content, allowed_verdict) in [(&tar, Verdict::Pass), (&good, Verdict::Pass), (&damaged, Verdict::Fail)] {
        let message = gpg.on(content, &options);
        for (allow_unauthenticated, expected) in [(false, Verdict::Inconclusive), (true, allowed_verdict)] {
            let mut options = support::options(1);
            options.read.trust.allow_unauthenticated = allow_unauthenticated;
            let archive = Archive::from_source("backup.gpg", support::whole(&message));
            let outcome = verify(archive, &options, &mut secret()).unwrap();
            assert_eq!(outcome.verdict, expected, "{:?}", outcome.findings);
        }
        // What is visible without the passphrase fails.
        let cut = support::verify_source("cut.gpg", support::whole(&message[..message.len() - 20]), 1);
        assert_eq!(cut.verdict, Verdict::Fail, "{:?}", cut.findings);
    }
}

#[test]
fn reads_sed_messages_of_gpg_with_every_cipher() {
    let Some(gpg) = Gpg::start() else { return };
    let plain = noise(5_000);
    for cipher in ["IDEA", "3DES", "CAST5", "BLOWFISH", "AES", "AES256", "TWOFISH", "CAMELLIA128", "CAMELLIA256"] {
        let options = ["--rfc2440", "--symmetric", "--s2k-count", "1048576", "--cipher-algo", cipher];
        let message = gpg.on(&plain, &options);
        let read = read_unauthenticated(&message, &secret());
        assert_complete(&read, &plain, cipher);
        // With 128-bit blocks, gpg always adds an MDC.
        let is_sed = read.detail("packet") == Some("SED");
        assert_eq!(read.report.integrity, if is_sed { Integrity::Absent } else { Integrity::Verified }, "{cipher}");
        assert_eq!(read.codes().contains(&"openpgp/no-integrity"), is_sed, "{cipher}");
    }
}

#[test]
fn sed_without_a_session_key_packet_uses_idea_and_md5() {
    let plain = noise(1_000);
    // MD5 of "secret".
    let key = hex("5ebe2294ecd0e0f08eab7690d2a6ee69");
    let encrypted = encrypt_sed::<idea::Idea>(&key, &literal(&plain));
    // Without a session-key packet, only partial lengths are detected.
    let (first, rest) = encrypted.split_at(512);
    let rest_length = u32::try_from(rest.len()).unwrap().to_be_bytes();
    let message = [&[0xC9, 224 + 9], first, &[255], &rest_length, rest].concat();
    let read = read_unauthenticated(&message, &secret());
    assert_complete(&read, &plain, "IDEA");
    assert_eq!((read.detail("cipher"), read.detail("s2k")), (Some("IDEA"), Some("simple MD5")));
    assert_eq!(read_unauthenticated(&sed_message(b"secret", &literal(&plain)), &secret()).content, Some(plain));
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_missing_mdc_is_an_error_unless_it_is_allowed() {
    let folder = corpora().join("go-writer");
    let message = bytes(&folder.join("go-post2020-nomdc-in-tag18.pgp"));
    let plain = bytes(&folder.join("plain.tar"));
    let refused = read(&message, &secret());
    assert_eq!((refused.errors(), refused.report.integrity), (vec!["openpgp/integrity"], Integrity::Failed));
    let allowed = read_unauthenticated(&message, &secret());
    assert_complete(&allowed, &plain, "allowed");
    assert_eq!(allowed.report.integrity, Integrity::Absent);
    assert!(allowed.codes().contains(&"openpgp/no-integrity"), "{:?}", allowed.report);
    assert!(!allowed.report.authenticated);
    // A wrong MDC is always an error.
    let flipped = read_unauthenticated(&bytes(&folder.join("go-post2020-bitflip.pgp")), &secret());
    assert_eq!((flipped.errors(), flipped.report.integrity), (vec!["openpgp/integrity"], Integrity::Failed));
    let intact = read_unauthenticated(&bytes(&folder.join("go-post2020.pgp")), &secret());
    assert_eq!(intact.report.integrity, Integrity::Verified);
}

// --- wrong keys ---

#[test]
fn wrong_passphrase_that_passes_the_quick_check_is_mentioned() {
    use cfb_mode::cipher::KeyIvInit as _;
    use sha2::Digest as _;
    // SEIPD v1, with the SHA-256 of the passphrase as session key.
    let mut body: Vec<u8> = (0..16).map(|index| index * 11 + 5).collect();
    body.extend_from_within(14..);
    body.extend_from_slice(&literal(&noise(300)));
    body.extend_from_slice(&[0xD3, 0x14]);
    let mdc = sha1::Sha1::digest(&body);
    body.extend_from_slice(&mdc);
    let key = |passphrase: &str| sha2::Sha256::digest(passphrase)[..16].to_vec();
    cfb_mode::BufEncryptor::<aes::Aes128>::new_from_slices(&key("secret"), &[0; 16]).unwrap().encrypt(&mut body);
    let passes_quick_check = |passphrase: &str| {
        let mut prefix = body[..18].to_vec();
        let decryptor = cfb_mode::BufDecryptor::<aes::Aes128>::new_from_slices(&key(passphrase), &[0; 16]);
        decryptor.unwrap().decrypt(&mut prefix);
        prefix[14..16] == prefix[16..]
    };
    let wrong = (0..1_000_000)
        .map(|number| number.to_string())
        .find(|number| passes_quick_check(number))
        .expect("one in 65,536");
    let message = [packet(3, &[4, 7, 0, 8]), packet(18, &[&[1], &body[..]].concat())].concat();
    let read_wrong = read(&message, &known(&[&wrong], &[]));
    assert_eq!(read_wrong.errors(), ["openpgp/integrity"], "{:?}", read_wrong.report);
    assert!(read_wrong.first_error().contains("wrong passphrase"), "{:?}", read_wrong.report);
    // If the right one is given as well, it is found.
    assert_complete(&read(&message, &known(&[&wrong, "secret"], &[])), &noise(300), "the right one after it");
    // An AEAD session key is certain, so the error does not mention passphrases.
    let mut damaged = aead_message(AeadFormat::Seipd2, 2, 0).encrypt(&literal(b"content"));
    *damaged.last_mut().unwrap() ^= 1;
    assert!(!read(&damaged, &secret()).first_error().contains("passphrase"));
}

#[test]
fn reports_of_forged_messages_do_not_depend_on_their_content() {
    let dtr = std::fs::read(support::corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let bytes = 2_000;
    let padded = |mut packets: Vec<u8>| {
        // Pads with a private packet, so that all have the same length.
        packets.truncate(bytes - 6);
        let rest = bytes - packets.len() - 6;
        [packets, packet(60, &vec![0; rest])].concat()
    };
    let contents = [
        padded(literal(&veritar_testkit::gzip(&dtr))),
        padded(literal(&dtr[..1_000])),
        padded(literal(b"")),
        padded(packet(8, &[&[1][..], &[0x4B; 300]].concat())),
        padded(packet(11, &[0; 3])),
        noise(bytes),
    ];
    let passphrase = veritar_testkit::passphrase();
    for (format, mode) in [(AeadFormat::Seipd2, 2), (AeadFormat::Gnupg, 2), (AeadFormat::Seipd2, 3)] {
        for at in [60, 1_100, usize::MAX] {
            let mut results = Vec::new();
            for content in &contents {
                let message =
                    AeadMessage { passphrase: &passphrase, format, mode, cipher: 9, chunk_size: 0 }.encrypt(content);
                let forged = with_changed_body(&message, format, |body| {
                    let at = at.min(body.len() - 1);
                    body[at] ^= 1;
                });
                for threads in [1, 2] {
                    let outcome = support::verify_source("forged", support::whole(&forged), threads);
                    assert_eq!(outcome.verdict, Verdict::Fail);
                    results.push((
                        outcome.findings,
                        outcome.layers,
                        outcome.inventory,
                        outcome.totals,
                        outcome.content,
                    ));
                }
            }
            assert!(results.iter().all(|result| *result == results[0]), "{format:?}, byte {at}: {results:#?}");
        }
    }
}

#[test]
fn reads_messages_encrypted_to_v4_and_v6_keys() {
    use sequoia_openpgp::Profile;
    use sequoia_openpgp::cert::CertBuilder;
    use sequoia_openpgp::policy::StandardPolicy;
    use sequoia_openpgp::serialize::SerializeInto as _;
    use sequoia_openpgp::types::Features;
    let policy = StandardPolicy::new();
    let generations = [
        (Profile::RFC9580, Features::sequoia(), "SEIPD v2", "PKESK v6"),
        (Profile::RFC4880, Features::sequoia(), "SEIPD v2", "PKESK v6"),
        (Profile::RFC4880, Features::empty().set_seipdv1(), "SEIPD v1", "PKESK v3"),
    ];
    for (profile, features, packet, session_key) in generations {
        let builder = CertBuilder::general_purpose(Some("Alice")).set_profile(profile).unwrap();
        let (cert, _) = builder.set_features(features).unwrap().generate().unwrap();
        let valid = cert.keys().with_policy(&policy, None).supported().for_storage_encryption();
        let recipients: Vec<_> = valid.collect();
        let mut message = Vec::new();
        let encryptor = Encryptor::for_recipients(Message::new(&mut message), recipients.clone());
        let mut writer = LiteralWriter::new(encryptor.build().unwrap()).build().unwrap();
        std::io::Write::write_all(&mut writer, b"content").unwrap();
        writer.finalize().unwrap();
        let key = cert.as_tsk().to_vec().unwrap();
        let opened = read(&message, &known(&[], &[key]));
        assert_complete(&opened, b"content", packet);
        assert_eq!((opened.detail("packet"), opened.detail("session-keys")), (Some(packet), Some(session_key)));
        let recipient = opened.detail("recipients").unwrap().to_owned();
        let fingerprint = recipients[0].key().fingerprint().to_hex();
        assert!(fingerprint.ends_with(&recipient), "{recipient} is not {fingerprint}");
        // A wrong key is not reported as damage.
        let (other, _) = CertBuilder::general_purpose(Some("Bob")).set_profile(profile).unwrap().generate().unwrap();
        let other = other.as_tsk().to_vec().unwrap();
        assert_eq!(read(&message, &known(&[], &[other])).errors(), ["openpgp/key-missing"]);
        assert_eq!(read(&message, &KnownSecrets::default()).errors(), ["openpgp/key-missing"]);
        *message.last_mut().unwrap() ^= 1;
        let key = cert.as_tsk().to_vec().unwrap();
        assert_eq!(read(&message, &known(&[], &[key])).errors(), ["openpgp/integrity"]);
    }
}
