//! Padding, markers and unknown packets, which readers must ignore (RFC 9580, sections 4.3, 5.8 and 5.14).

use std::io::Write as _;

use sequoia_openpgp::Profile;
use sequoia_openpgp::policy::StandardPolicy;
use sequoia_openpgp::serialize::SerializeInto as _;
use sequoia_openpgp::serialize::stream::padding::Padder;
use sequoia_openpgp::serialize::stream::{Encryptor, LiteralWriter, Message};
use support::launch::tool;
use support::openpgp::{ReadResult, assert_complete, known, noise, read, secret};
use support::program;
use support::signing::{cert, generate};
use veritar_core::KnownSecrets;
use veritar_core::code::Severity;
use veritar_testkit::openpgp_encrypted::{AeadFormat, AeadMessage, literal, packet};

/// Ignorable packets: padding, a marker, packets for private use, and an unknown one that is not critical.
fn ignorable() -> Vec<Vec<u8>> {
    let tags: [(u8, &[u8]); 7] =
        [(21, &[7; 150]), (21, b""), (10, b"PGP"), (40, b"future"), (59, b""), (60, b"private"), (63, b"x")];
    tags.iter().map(|(tag, body)| packet(*tag, body)).collect()
}

fn sealed(packets: &[u8]) -> Vec<u8> {
    let message = AeadMessage { passphrase: b"secret", format: AeadFormat::Seipd2, mode: 2, cipher: 9, chunk_size: 6 };
    message.encrypt(packets)
}

/// Errors and warnings, except the one about the quick key derivation of [`sealed`].
fn warnings(read: &ReadResult) -> Vec<&'static str> {
    let findings = read.report.findings.iter().filter(|finding| finding.severity != Severity::Info);
    findings.map(|finding| finding.code.id).filter(|id| *id != "openpgp/weak-s2k").collect()
}

/// A ZIP-compressed packet with `padding` after the end of the compressed data.
fn compressed(packets: &[u8], padding: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::DeflateEncoder::new(vec![1], flate2::Compression::default());
    encoder.write_all(packets).unwrap();
    packet(8, &[&encoder.finish().unwrap(), padding].concat())
}

#[test]
fn ignorable_packets_are_ignored_everywhere() {
    let plain = noise(5_000);
    for ignored in ignorable() {
        let name = format!("packet {}", ignored[0] & 0x3F);
        let message = sealed(&literal(&plain));
        let (session_key, encrypted) = message.split_at(6 + usize::from(message[5]));
        let mut messages = vec![
            sealed(&[&ignored[..], &literal(&plain)].concat()),
            sealed(&[&literal(&plain)[..], &ignored].concat()),
            sealed(&compressed(&[&ignored[..], &literal(&plain), &ignored].concat(), b"")),
            [session_key, &ignored, encrypted].concat(),
        ];
        // gpg accepts no other packet before the message.
        if ignored[0] & 0x3F == 10 {
            messages.push([&ignored[..], &message].concat());
        }
        for (position, message) in messages.iter().enumerate() {
            let read = read(message, &secret());
            assert_complete(&read, &plain, &format!("{name} at position {position}"));
            assert!(warnings(&read).is_empty(), "{name} at position {position}: {:?}", read.report);
        }
    }
    // Nothing may follow the message, not even such packets: gpg exits with an error.
    for rest in [
        &b"\xCA\x03PGP"[..],
        b"\xD5\x04abcd",
        b"\xCA\x03GPG",
        b"\xD5\x10short",
        b"\xD5\x01xrest",
        &packet(60, b"private"),
    ] {
        let read = read(&[&sealed(&literal(&plain)), rest].concat(), &secret());
        assert_eq!(read.errors().len(), 1, "{rest:?}: {:?}", read.report);
    }
}

#[test]
fn padding_after_compressed_data_is_accepted_inside_encryption() {
    let plain = noise(5_000);
    for padding in [&[0; 1][..], &[0; 600], &noise(70_000)] {
        let padded = compressed(&literal(&plain), padding);
        let encrypted = read(&sealed(&padded), &secret());
        assert_complete(&encrypted, &plain, "padded");
        assert_eq!((warnings(&encrypted), encrypted.codes().pop()), (Vec::new(), Some("openpgp/padding")));
        // Without encryption, the data after it may have been part of the compressed data before it was damaged.
        assert_eq!(read(&padded, &KnownSecrets::default()).errors(), ["openpgp/malformed"]);
    }
}

#[test]
fn reads_padded_messages_of_sequoia() {
    let policy = StandardPolicy::new();
    for profile in [Profile::RFC9580, Profile::RFC4880] {
        let cert = generate(cert("Alice").set_profile(profile).unwrap());
        let keys = cert.keys().with_policy(&policy, None).supported().for_storage_encryption();
        let recipients: Vec<_> = keys.collect();
        for size in [0, 1, 129, 100_000] {
            let plain = noise(size);
            let mut message = Vec::new();
            let writer = Encryptor::for_recipients(Message::new(&mut message), recipients.clone()).build().unwrap();
            let mut writer = LiteralWriter::new(Padder::new(writer).build().unwrap()).build().unwrap();
            writer.write_all(&plain).unwrap();
            writer.finalize().unwrap();
            let read = read(&message, &known(&[], &[cert.as_tsk().to_vec().unwrap()]));
            assert_complete(&read, &plain, &format!("{profile:?}, {size} bytes"));
            assert_eq!(read.codes(), [""; 0], "{profile:?}, {size} bytes");
        }
    }
}

#[test]
fn reads_messages_of_sq_with_its_defaults() {
    if !program("sq") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let cert = generate(cert("Alice"));
    let plain = noise(100_000);
    std::fs::write(path("cert.pgp"), cert.to_vec().unwrap()).unwrap();
    std::fs::write(path("plain"), &plain).unwrap();
    // The option was renamed in version 0.31.
    let is_written = ["--recipient-cert", "--recipient-file", "--for-file"].iter().any(|option| {
        let mut command = tool("sq");
        command.arg("encrypt").arg(option).arg(path("cert.pgp")).arg("--output").arg(path("message"));
        command.arg(path("plain")).output().unwrap().status.success()
    });
    assert!(is_written, "sq encrypt failed");
    let read = read(&std::fs::read(path("message")).unwrap(), &known(&[], &[cert.as_tsk().to_vec().unwrap()]));
    assert_complete(&read, &plain, "sq");
    assert!(warnings(&read).is_empty(), "{:?}", read.report);
}
