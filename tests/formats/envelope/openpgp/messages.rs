//! Reads OpenPGP messages that other programs wrote: the corpora, and the `gpg` of this machine.

use std::io;

use support::openpgp::{Gpg, assert_complete, bytes, corpora, files, known, noise, read, read_from, secret};
use support::{by_tier, is_nightly};
use veritar_core::{Depth, KnownSecrets, Limits, Secret, SecretProvider, code};
use veritar_envelope::{Integrity, MessageEncoding, OpenedLayer, TrustPolicy, detect_message, open_openpgp};
use veritar_io::{MemorySource, Source, SplitSource};

use super::gpg_samples::{GpgSamples, S2K_OCTETS};

// --- samples by gpg, and the corpora ---

#[test]
fn reads_every_gpg_message() {
    let Some(gpg) = GpgSamples::get() else { return };
    let keys = known(&["secret"], std::slice::from_ref(&gpg.secret_key));
    for (&name, message) in &gpg.messages {
        assert!(detect_message(&message[..64]).is_some(), "{name}");
        let read = read(message, &keys);
        if name == "no-mdc" {
            assert_eq!(read.codes(), ["openpgp/no-integrity"], "{name}");
            assert_eq!((read.content, read.report.integrity), (None, Integrity::Absent), "{name}");
            assert!(read.report.encrypted && !read.report.authenticated);
            continue;
        }
        assert_complete(&read, &gpg.plain, name);
        let expected = if name == "signed-only" { Integrity::Absent } else { Integrity::Verified };
        assert_eq!(read.report.integrity, expected, "{name}");
        assert_eq!(read.report.encrypted, expected == Integrity::Verified, "{name}");
        assert_eq!(read.codes().contains(&"openpgp/signature"), name.contains("signed"), "{name}: {:?}", read.report);
        let weak = ["s2k-simple", "s2k-salted"].contains(&name);
        assert_eq!(read.codes().contains(&"openpgp/weak-s2k"), weak, "{name}: {:?}", read.report);
        let detail = |known: &str| read.detail(known).unwrap_or("").to_owned();
        match name {
            "aes128" => assert_eq!(detail("cipher"), "AES-128"),
            "3des" => assert_eq!(detail("cipher"), "3DES"),
            "twofish" => assert_eq!(detail("cipher"), "Twofish"),
            "bzip2" => assert_eq!(detail("compression"), "BZIP2"),
            "zlib" => assert_eq!(detail("compression"), "ZLIB"),
            "zip" => assert_eq!(detail("compression"), "ZIP"),
            "armor" => assert!(detail("armor").starts_with("yes")),
            "passphrase" => {
                let names: Vec<_> = read.report.details.iter().map(|(name, _)| *name).collect();
                assert_eq!(
                    names,
                    ["cipher", "s2k", "session-keys", "packet", "framing", "compression", "name", "mode", "date"]
                );
                assert_eq!((detail("session-keys"), detail("framing")), ("SKESK v4".into(), "partial lengths".into()));
                assert_eq!(detail("s2k"), format!("iterated SHA-1, {S2K_OCTETS} octets"));
                assert_eq!(
                    (detail("packet"), detail("name"), detail("mode")),
                    ("SEIPD v1".into(), "plain.tar".into(), "b".into())
                );
            }
            _ => {}
        }
    }
}

#[test]
fn reports_the_missing_secret() {
    let Some(gpg) = GpgSamples::get() else { return };
    let read_without = |name: &str| read(&gpg.messages[name], &KnownSecrets::default());
    for (name, code) in [
        ("passphrase", "openpgp/passphrase-missing"),
        ("key", "openpgp/key-missing"),
        ("hidden-recipient", "openpgp/key-missing"),
        ("key-and-passphrase", "openpgp/passphrase-missing"),
    ] {
        let read = read_without(name);
        assert_eq!(
            (read.codes(), &read.content, read.report.integrity),
            (vec![code], &None, Integrity::Unchecked),
            "{name}"
        );
        assert!(read.report.encrypted && read.report.authenticated, "{name}");
    }
    let named = read_without("key");
    let recipient = named.detail("recipients").expect("a recipient");
    assert_eq!(recipient.len(), 16);
    assert!(named.message(&code::OPENPGP_KEY_MISSING).contains(recipient));
    assert_eq!(read_without("hidden-recipient").detail("recipients"), Some("hidden"));
}

#[test]
fn wrong_passphrase_is_not_reported_as_damage() {
    let Some(gpg) = GpgSamples::get() else { return };
    assert_wrong_passphrase(&gpg.messages["passphrase"], "passphrase");
    assert_wrong_passphrase(&gpg.messages["3des"], "3des");
}

fn assert_wrong_passphrase(message: &[u8], name: &str) {
    let read = read(message, &known(&["wrong", "Secret"], &[]));
    assert_eq!(read.codes().last(), Some(&"openpgp/passphrase-wrong"), "{name}");
    assert_eq!((read.content, read.report.integrity), (None, Integrity::Unchecked), "{name}");
}

#[test]
fn a_truncated_message_does_not_prove_that_the_passphrase_is_wrong() {
    let Some(gpg) = GpgSamples::get() else { return };
    let message = &gpg.messages["passphrase"];
    let read = read(&message[..message.len() / 2], &known(&["wrong"], &[]));
    assert_eq!(read.errors(), ["openpgp/passphrase-wrong", "openpgp/truncated"]);
    let message = read.message(&code::OPENPGP_PASSPHRASE_WRONG);
    assert!(message.contains("wrong passphrase, or the start"), "{message}");
}

#[test]
fn finds_the_right_passphrase_among_several() {
    let Some(gpg) = GpgSamples::get() else { return };
    let read = read(&gpg.messages["passphrase"], &known(&["wrong", "", "secret", "x"], &[]));
    assert_complete(&read, &gpg.plain, "passphrase");
}

#[test]
fn damaged_first_blocks_are_not_reported_as_wrong_passphrase() {
    let Some(gpg) = GpgSamples::get() else { return };
    assert_damaged_first_blocks_fail(&gpg.messages["s2k-simple"]);
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_damage_and_a_wrong_passphrase_differ_in_a_message_by_go() {
    let folder = corpora();
    let message = bytes(&folder.join("go-writer/go-post2020.pgp"));
    assert_wrong_passphrase(&message, "go-post2020.pgp");
    assert_damaged_first_blocks_fail(&message);
}

fn assert_damaged_first_blocks_fail(message: &[u8]) {
    let prefix = start_of_ciphertext(message);
    let mut failed_quick_checks = 0;
    for at in prefix..prefix + 34 {
        let mut damaged = message.to_vec();
        damaged[at] ^= 1;
        let read = read_from(MemorySource::new(damaged), &mut secret(), &Limits::default());
        assert_eq!(read.errors(), ["openpgp/integrity"], "byte {at}");
        assert_eq!(read.report.integrity, Integrity::Failed, "byte {at}");
        failed_quick_checks += usize::from(read.content.is_none());
    }
    assert!(failed_quick_checks >= 4);
}

/// Offset of the prefix in the SEIPD packet, in a message that starts with a SKESK.
fn start_of_ciphertext(message: &[u8]) -> usize {
    let skesk_end = 2 + usize::from(message[1]);
    assert_eq!(message[skesk_end], 0xd2, "a SEIPD packet");
    let length_octets = match message[skesk_end + 1] {
        192..=223 => 2,
        255 => 5,
        _ => 1,
    };
    let version = skesk_end + 1 + length_octets;
    assert_eq!(message[version], 1);
    version + 1
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_reads_messages_written_by_go() {
    let folder = corpora().join("go-writer");
    let plain = bytes(&folder.join("plain.tar"));
    let mut count = 0;
    for path in files(&folder) {
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        if !name.ends_with(".pgp") {
            continue;
        }
        count += 1;
        let read = read(&bytes(&path), &secret());
        let (errors, integrity): (&[&str], _) = match name.as_str() {
            "go-post2020-bitflip.pgp" | "go-post2020-nomdc-in-tag18.pgp" => (&["openpgp/integrity"], Integrity::Failed),
            "go-post2020-trailing.pgp" | "go-post2020-twice.pgp" => (&["openpgp/trailing-data"], Integrity::Verified),
            "go-pre2020-truncated.pgp" => (&["openpgp/truncated"], Integrity::Failed),
            _ => (&[], Integrity::Verified),
        };
        assert_eq!((read.errors(), read.report.integrity), (errors.to_vec(), integrity), "{name}: {:?}", read.report);
        assert_eq!(
            read.codes().contains(&"openpgp/short-partial"),
            name.contains("pre2020"),
            "{name}: {:?}",
            read.report
        );
        assert!(read.codes().contains(&"openpgp/weak-s2k"), "{name}");
        assert_eq!(read.detail("s2k"), Some("iterated SHA-256, 65536 octets"), "{name}");
        if integrity == Integrity::Verified {
            assert!(read.content.as_deref() == Some(&*plain), "{name}");
            assert_eq!(
                read.codes().contains(&"openpgp/text-mode"),
                !name.contains("binarymode"),
                "{name}: {:?}",
                read.report
            );
        } else {
            // Nothing inside is reported if the integrity check fails.
            assert_eq!((read.detail("name"), read.detail("mode")), (None, None), "{name}");
            assert!(!read.codes().contains(&"openpgp/text-mode"), "{name}");
        }
        match name.as_str() {
            "go-post2020-twice.pgp" => {
                let text = read.message(&code::OPENPGP_TRAILING);
                assert_eq!(text, "82024 bytes after the message: another OpenPGP message");
                let at = read.report.findings.iter().find(|finding| finding.code == &code::OPENPGP_TRAILING);
                assert_eq!(at.and_then(|finding| finding.location.offset), Some(82_024));
            }
            "go-post2020-trailing.pgp" => {
                assert!(read.message(&code::OPENPGP_TRAILING).starts_with("17 bytes after the message"));
            }
            _ => {}
        }
    }
    assert_eq!(count, 9);
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_truncation_is_detected_without_a_passphrase() {
    let folder = corpora().join("go-writer");
    for secrets in [KnownSecrets::default(), known(&["wrong"], &[])] {
        let truncated = read(&bytes(&folder.join("go-pre2020-truncated.pgp")), &secrets);
        assert_eq!(truncated.errors().len(), 2, "{:?}", truncated.report);
        assert!(truncated.errors().contains(&"openpgp/truncated"));
        assert_eq!(truncated.report.integrity, Integrity::Failed);
        let twice = read(&bytes(&folder.join("go-post2020-twice.pgp")), &secrets);
        assert!(twice.errors().contains(&"openpgp/trailing-data"), "{:?}", twice.report);
    }
}

#[test]
fn truncated_messages_are_never_verified() {
    let Some(gpg) = GpgSamples::get() else { return };
    let limits = Limits::default();
    for name in ["s2k-simple", "signed-only"] {
        let message = &gpg.messages[name];
        for length in (0..message.len()).step_by(by_tier(13, 1)) {
            let truncated = message[..length].to_vec();
            let read = read_from(MemorySource::new(truncated.clone()), &mut secret(), &limits);
            let split = read_from(SplitSource::split(truncated, &[1]), &mut secret(), &limits);
            assert_eq!(read, split, "{name} cut at {length}");
            assert_ne!(read.report.integrity, Integrity::Verified, "{name} cut at {length}");
            assert!(!read.errors().is_empty(), "{name} cut at {length}");
            if name == "s2k-simple" && length > 0 {
                assert_eq!(read.errors(), ["openpgp/truncated"], "{name} cut at {length}");
            }
        }
    }
}

#[test]
fn flipped_bits_are_always_detected() {
    let Some(gpg) = GpgSamples::get() else { return };
    let message = &gpg.messages["s2k-simple"];
    let limits = Limits::default();
    for at in 0..message.len() {
        for bit in by_tier(at % 8..=at % 8, 0..=7) {
            let mut damaged = message.clone();
            damaged[at] ^= 1 << bit;
            let read = read_from(MemorySource::new(damaged), &mut secret(), &limits);
            assert!(!read.errors().is_empty(), "byte {at}, bit {bit}: {:?}", read.report);
            assert_ne!(read.report.integrity, Integrity::Verified, "byte {at}, bit {bit}: {:?}", read.report);
        }
    }
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_results_for_damaged_messages_do_not_depend_on_splitting() {
    let folder = corpora();
    let rounds: usize =
        std::env::var("VERITAR_ROUNDS").ok().and_then(|text| text.parse().ok()).unwrap_or(by_tier(40, 400));
    let limits = Limits::default();
    let random = noise(rounds * 8);
    let names = [
        "gpg-2.2.40/sym-s2k0.gpg",
        "gpg-2.2.40/signed-only.gpg",
        "gpg-2.2.40/pk-A.gpg",
        "sequoia/messages/compressed-data-algo-1.pgp",
        "sequoia/messages/compressed-data-algo-2.pgp",
        "sequoia/messages/compressed-data-algo-3.pgp",
        "sequoia/messages/signed-2-partial-body.pgp",
        "sequoia/armor/literal-51.asc",
    ];
    for name in names {
        let message = bytes(&folder.join(name));
        for round in random.chunks(8) {
            let mut damaged = message.clone();
            let at = usize::from(u16::from_le_bytes([round[0], round[1]])) % damaged.len();
            match round[2] % 4 {
                0 => damaged[at] = round[3],
                1 => drop(damaged.remove(at)),
                2 => damaged.insert(at, round[3]),
                _ => damaged[at] ^= 1 << (round[3] % 8),
            }
            if round[4] % 2 == 0 {
                damaged.truncate(usize::from(u16::from_le_bytes([round[5], round[6]])) % (damaged.len() + 1));
            }
            let read = read_from(MemorySource::new(damaged.clone()), &mut secret(), &limits);
            let sizes = [usize::from(round[7] % 9) + 1, 1, 30];
            let split = read_from(SplitSource::split(damaged.clone(), &sizes), &mut secret(), &limits);
            assert_eq!(read, split, "{name} as {damaged:02x?} split into {sizes:?}");
            assert!(damaged == message || read.report.integrity != Integrity::Verified, "{name} as {damaged:02x?}");
        }
    }
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_reads_sequoia_messages_with_passphrases() {
    let folder = corpora().join("sequoia/messages");
    let plain = bytes(&folder.join("a-cypherpunks-manifesto.txt"));
    let mut count = 0;
    // The passphrase is in the file name. The folder s2k has session-key packets without a message.
    let paths = files(&folder).into_iter().filter(|path| !path.starts_with(folder.join("s2k")));
    for path in paths.step_by(by_tier(3, 1)) {
        let name = path.file_stem().expect("a name").to_string_lossy().into_owned();
        let Some((start, passphrase)) = name.split_once("password-") else { continue };
        let read = read(&bytes(&path), &known(&[passphrase, &passphrase.replace('-', " ")], &[]));
        count += 1;
        if !start.starts_with("msg") {
            assert_complete(&read, &plain, &name);
        }
        assert_eq!(read.errors(), [""; 0], "{name}: {:?}", read.report);
        assert_eq!(read.report.integrity, Integrity::Verified, "{name}");
    }
    assert!(count == 11 || !is_nightly() && count > 1, "{count}");
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_reads_sequoia_messages_with_secret_keys() {
    let folder = corpora().join("sequoia/messages");
    let mut count = 0;
    for path in files(&folder.join("encrypted")) {
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        let Some(start) = name.strip_suffix(".msg.pgp") else { continue };
        let key = bytes(&folder.join("encrypted").join(format!("{start}.sec.pgp")));
        let read = read(&bytes(&path), &known(&[], &[key]));
        // Not supported by sequoia-openpgp's pure Rust backend.
        if ["brainpool", "secp256k1", "elg"].iter().any(|algorithm| start.starts_with(algorithm)) {
            assert_eq!(read.codes(), ["openpgp/unsupported"], "{name}: {:?}", read.report);
            continue;
        }
        assert_eq!(read.errors(), [""; 0], "{name}: {:?}", read.report);
        assert_eq!(read.report.integrity, Integrity::Verified, "{name}");
        count += 1;
    }
    assert!(count >= 7, "{count}");
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_unencrypted_messages_have_no_integrity_check() {
    let folder = corpora().join("sequoia/messages");
    let message = |name: &str| read(&bytes(&folder.join(name)), &KnownSecrets::default());
    for (name, algorithm) in [("0", "uncompressed"), ("1", "ZIP"), ("2", "ZLIB"), ("3", "BZIP2")] {
        let read = message(&format!("compressed-data-algo-{name}.pgp"));
        assert_eq!(
            (read.errors(), read.report.integrity),
            (vec![], Integrity::Absent),
            "{algorithm}: {:?}",
            read.report
        );
        assert_eq!(read.detail("compression"), Some(algorithm));
    }
    for name in [
        "signed-1.pgp",
        "signed.pgp",
        "signed-2-partial-body.pgp",
        "signed-3-partial-body-multiple-sigs.pgp",
        "signed-1-notarized-by-ed25519.pgp",
    ] {
        let read = message(name);
        assert!(read.content.is_some() && read.errors().is_empty(), "{name}: {:?}", read.report);
        assert!(read.codes().contains(&"openpgp/signature"), "{name}");
    }
    let text = message("literal-mode-t-partial-body.pgp");
    assert!(text.codes().contains(&"openpgp/text-mode"), "{:?}", text.report);
    assert_eq!(message("literal-mode-b.pgp").codes(), [""; 0]);
    let quine = message("compression-quine.pgp");
    assert_eq!(quine.codes(), ["limit/reached"]);
    assert!(quine.message(&code::LIMIT_REACHED).contains("--limit openpgp-nesting=4"));
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_cause_no_panic() {
    let folder = corpora();
    let secrets = known(&["123", "secret"], &[bytes(&folder.join("gpg-2.2.40/secret-keys.asc"))]);
    for path in files(&folder).into_iter().step_by(by_tier(5, 1)) {
        let message = bytes(&path);
        if message.len() < 200_000 {
            let limits = Limits::default();
            let read = read_from(MemorySource::new(message.clone()), &mut secrets.clone(), &limits);
            let split = read_from(SplitSource::split(message.clone(), &[5, 1, 100]), &mut secrets.clone(), &limits);
            assert_eq!(read, split, "{}", path.display());
            if read.content.is_none() && !message.is_empty() {
                assert!(!read.errors().is_empty(), "{}: {:?}", path.display(), read.report);
            }
        }
    }
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_armored_messages_match_their_binary_form() {
    let folder = corpora().join("sequoia/armor");
    for size in [0, 1, 2, 3, 47, 48, 49, 50, 51] {
        let armored = bytes(&folder.join(format!("literal-{size}.asc")));
        let plain = bytes(&folder.join(format!("literal-{size}.bin")));
        assert_eq!(detect_message(&armored), Some(MessageEncoding::Armored));
        let read_armored = read(&armored, &KnownSecrets::default());
        let read_plain = read(&plain, &KnownSecrets::default());
        assert_eq!(read_armored.content, read_plain.content, "{size}");
        assert_eq!(read_armored.content.as_ref().map(Vec::len), Some(size));
        assert_eq!(read_armored.codes(), [""; 0], "{size}");
        // With CR LF, a byte order mark, surrounding text, armor headers, and without a checksum or the last newline.
        let text = String::from_utf8(armored).expect("text");
        let sum = text.lines().find(|line| line.starts_with('=') && line.len() == 5).expect("a checksum").to_owned();
        let variants = [
            text.replace('\n', "\r\n"),
            format!("\u{feff}{text}"),
            format!("some mail:\n\n{text}\n\n \t\r\n"),
            text.replace("-----\n\n", "-----\nComment: words\nVersion: 1\n \t\n"),
            text.replace(&format!("{sum}\n"), ""),
            text.trim_end().to_owned(),
        ];
        for variant in variants {
            let read = read(variant.as_bytes(), &KnownSecrets::default());
            let mut noted = Vec::new();
            if variant.starts_with("some mail") {
                noted.push("openpgp/leading-text");
            } else if !variant.contains(&sum) && !variant.contains("=\n-----END") {
                // Padding also shows where the data ends.
                noted.push("openpgp/armor-no-checksum");
            }
            assert_eq!((&read.content, read.codes()), (&read_plain.content, noted), "{variant:?}");
        }
        let changed = text.replace(&sum, "=AAAA");
        assert_eq!(read(changed.as_bytes(), &KnownSecrets::default()).codes(), ["openpgp/armor-checksum"], "{size}");
        let truncated = text.split("-----END").next().expect("a beginning");
        assert_eq!(read(truncated.as_bytes(), &KnownSecrets::default()).codes(), ["openpgp/truncated"], "{size}");
        let twice = format!("{text}{text}");
        let twice = read(twice.as_bytes(), &KnownSecrets::default());
        assert_eq!(twice.codes(), ["openpgp/trailing-data"], "{size}");
        let broken = text.replacen("\n\n", "\n\n*", 1);
        assert!(read(broken.as_bytes(), &KnownSecrets::default()).codes().contains(&"openpgp/malformed"), "{size}");
    }
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_reads_the_test_vectors_of_go_crypto() {
    let folder = corpora().join("go-crypto");
    let mut read_count = 0;
    for name in ["v1.json", "v2.json"] {
        let vectors: serde_json::Value = serde_json::from_slice(&bytes(&folder.join(name))).expect("JSON");
        for vector in vectors.as_array().expect("an array") {
            let text = |field: &str| vector[field].as_str().unwrap_or("").to_owned();
            let secrets = known(&[&text("password")], &[text("privateKey").into_bytes()]);
            let read = read(text("encryptedSignedMessage").as_bytes(), &secrets);
            let unsupported = ["dsa", "secp256k1", "brainpool"].iter().any(|start| text("name").starts_with(start));
            if unsupported {
                assert_eq!(read.codes(), ["openpgp/unsupported"], "{name} {}: {:?}", text("name"), read.report);
                continue;
            }
            assert_eq!(
                read.content.as_deref(),
                Some(text("message").as_bytes()),
                "{name} {}: {:?}",
                text("name"),
                read.report
            );
            assert_eq!((read.errors(), read.report.integrity), (vec![], Integrity::Verified));
            read_count += 1;
        }
    }
    assert!(read_count >= 6, "{read_count}");
}

// --- the gpg of this machine ---

#[test]
#[ignore = "nightly: compares many messages with another program"]
fn reads_gpg_messages_of_every_size_cipher_and_compression() {
    let Some(gpg) = Gpg::start() else { return };
    for size in [0, 1, 511, 512, 513, 100_000, 3_000_000].into_iter().step_by(by_tier(3, 1)) {
        let plain = noise(size);
        for compression in ["none", "zip", "zlib", "bzip2"] {
            let message = gpg.on(&plain, &["--symmetric", "--s2k-mode", "0", "--compress-algo", compression]);
            let read = read(&message, &secret());
            assert_complete(&read, &plain, &format!("{size} bytes, {compression}"));
            assert_eq!(read.report.integrity, Integrity::Verified);
        }
    }
    let plain = noise(10_000);
    for cipher in [
        "IDEA",
        "3DES",
        "CAST5",
        "BLOWFISH",
        "AES",
        "AES192",
        "AES256",
        "TWOFISH",
        "CAMELLIA128",
        "CAMELLIA192",
        "CAMELLIA256",
    ] {
        for armor in [&[][..], &["--armor"]] {
            let arguments = [&["--symmetric", "--s2k-count", "1048576", "--cipher-algo", cipher], armor].concat();
            let read = read(&gpg.on(&plain, &arguments), &secret());
            assert_complete(&read, &plain, cipher);
            assert_eq!(read.report.integrity, Integrity::Verified);
        }
    }
    for hash in ["MD5", "SHA1", "RIPEMD160", "SHA256", "SHA384", "SHA512", "SHA224"].into_iter().step_by(by_tier(3, 1))
    {
        for mode in ["1", "3"] {
            let arguments = ["--symmetric", "--s2k-mode", mode, "--s2k-count", "2000", "--s2k-digest-algo", hash];
            assert_complete(&read(&gpg.on(&plain, &arguments), &secret()), &plain, hash);
        }
    }
}

#[test]
fn passphrase_unlocks_the_secret_key() {
    let Some(gpg) = Gpg::start() else { return };
    let user = "somebody@example.org";
    gpg.run(&["--quick-generate-key", user, "ed25519", "default", "never"]);
    gpg.run(&["--quick-add-key", &gpg.fingerprint(user), "cv25519", "encr", "never"]);
    let plain = noise(5_000);
    let key = gpg.run(&["--export-secret-keys", user]);
    let message = gpg.on(&plain, &["--encrypt", "--sign", "--recipient", user, "--trust-model", "always"]);
    let read_with = |passphrases: &[&str]| read(&message, &known(passphrases, std::slice::from_ref(&key)));
    let opened = read_with(&["wrong", "secret"]);
    assert_complete(&opened, &plain, "the right passphrase");
    assert!(opened.codes().contains(&"openpgp/signature"));
    assert_eq!(read_with(&["wrong"]).codes(), ["openpgp/passphrase-wrong"]);
    assert_eq!(read_with(&[]).codes(), ["openpgp/passphrase-missing"]);
}

#[test]
fn decompression_bomb_stops_at_the_ratio_limit() {
    let Some(gpg) = Gpg::start() else { return };
    let zeros = vec![0; 90 << 20];
    let bomb = gpg.on(&zeros, &["--symmetric", "--s2k-mode", "0", "--compress-algo", "bzip2"]);
    assert!(bomb.len() < 10_000);
    let mut limits = Limits::default();
    limits.ratio_after_bytes = 1 << 20;
    let read = read_from(MemorySource::new(bomb.clone()), &mut secret(), &limits);
    assert_eq!(read.errors(), ["limit/reached"], "{:?}", read.report.findings);
    assert!(read.message(&code::LIMIT_REACHED).contains("--limit ratio=1000"));
    assert!(read.report.output_bytes < 80 << 20);
    let read = read_from(MemorySource::new(bomb), &mut secret(), &Limits::default());
    assert_complete(&read, &zeros, "with the usual limits");
}

// --- requests for secrets ---

/// Counts the requests.
#[derive(Default)]
struct CountingProvider {
    passphrases: usize,
    secret_keys: usize,
}

impl SecretProvider for CountingProvider {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        self.passphrases += 1;
        Ok(vec![Secret::new(b"secret".to_vec())])
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.secret_keys += 1;
        Ok(Vec::new())
    }
}

#[test]
fn requests_only_the_secrets_that_are_needed() {
    let Some(gpg) = GpgSamples::get() else { return };
    for (name, requests) in [
        ("s2k-simple", (1, 0)),
        ("key", (0, 1)),
        ("key-and-passphrase", (1, 1)),
        ("signed-only", (0, 0)),
        ("no-mdc", (0, 0)),
    ] {
        let mut provider = CountingProvider::default();
        read_from(MemorySource::new(gpg.messages[name].clone()), &mut provider, &Limits::default());
        assert_eq!((provider.passphrases, provider.secret_keys), requests, "{name}");
    }
}

#[test]
fn session_key_packets_are_limited() {
    let Some(gpg) = GpgSamples::get() else { return };
    let message = gpg.messages["passphrase"].clone();
    let skesk = &message[..2 + usize::from(message[1])];
    let many = [skesk.repeat(64), message.clone()].concat();
    let read_many = read(&many, &secret());
    assert_eq!(read_many.codes(), ["limit/reached"], "{:?}", read_many.report);
    assert!(read_many.message(&code::LIMIT_REACHED).contains("--limit openpgp-session-keys=64"));
    let passphrases: Vec<String> = (0..100).map(|number| number.to_string()).collect();
    let passphrases: Vec<&str> = passphrases.iter().map(String::as_str).collect();
    let read_tries = read(&message, &known(&passphrases, &[]));
    assert_eq!(read_tries.errors(), ["limit/reached"]);
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_closing_early_still_verifies_the_message() {
    let folder = corpora().join("go-writer");
    for (name, integrity) in [("go-pre2020.pgp", Integrity::Verified), ("go-post2020-bitflip.pgp", Integrity::Failed)] {
        let source: Box<dyn Source> = Box::new(MemorySource::new(bytes(&folder.join(name))));
        let opening =
            open_openpgp(Box::new(source), Depth(0), &Limits::default(), &TrustPolicy::default(), &mut secret(), 1)
                .expect("memory can be read");
        let OpenedLayer::Readable(mut layer) = opening else { panic!("{name} does not open") };
        assert!(layer.peek(512).expect("memory can be read").len() >= 512);
        let reports = layer.close().expect("memory can be read");
        assert_eq!(reports[0].integrity, integrity, "{name}");
        assert_eq!(reports[0].output_bytes, 81_920, "{name}");
    }
}
