//! OpenPGP: arbitrary packets, encrypted messages and armor.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cfb_mode::BufEncryptor;
use cfb_mode::cipher::KeyIvInit as _;
use sequoia_openpgp::crypto::SessionKey;
use sequoia_openpgp::crypto::aead::{SEIPv2Schedule, Schedule as _};
use sequoia_openpgp::types::{AEADAlgorithm, SymmetricAlgorithm};
use sha1::Digest as _;
use veritar_core::code::{self, OPENPGP_ARMOR_NO_CHECKSUM, OPENPGP_LEADING};
use veritar_core::{Depth, KnownSecrets, Secret};
use veritar_envelope::{
    Format, Integrity, LayerReport, MessageEncoding, OpenedLayer, TrustPolicy, detect_message, open_openpgp,
};
use veritar_io::Source;

use crate::gzip::drain;
use crate::limits;
use crate::pieces::{Random, pieces, whole};

/// The passphrase of the messages that this module encrypts. Arbitrary messages are read without a passphrase, because
/// each attempt could hash 65 MB.
const PASSPHRASE: &[u8] = b"passphrase";

/// The session key of all messages that this module encrypts, except SEIPD v1 and packet 9: their key is the hash of
/// the passphrase.
const SESSION_KEY: [u8; 16] = [3, 10, 17, 24, 31, 38, 45, 52, 59, 66, 73, 80, 87, 94, 101, 108];

/// SKESK version 4, AES-128, simple S2K with SHA-256.
const SKESK_4: &[u8] = &[0xC3, 4, 4, 7, 0, 8];

/// SKESK of version 5 and of version 6, AES-128 in OCB mode, 1,024 octets of SHA-256.
const SKESK_5: &[u8] = &[
    0xC3, 0x3D, 0x05, 0x07, 0x02, 0x03, 0x08, 0x73, 0x61, 0x6C, 0x74, 0x73, 0x61, 0x6C, 0x74, 0x00, 0x74, 0x68, 0x69,
    0x72, 0x74, 0x79, 0x2D, 0x74, 0x77, 0x6F, 0x20, 0x62, 0x79, 0x74, 0x65, 0xC9, 0xA6, 0xD7, 0xF3, 0x64, 0xB3, 0x96,
    0x5E, 0x8B, 0xD1, 0xE0, 0xF1, 0x26, 0xD8, 0xD1, 0x7A, 0x86, 0xEB, 0x98, 0x14, 0x2D, 0xA4, 0x52, 0xD6, 0xAC, 0x76,
    0xBF, 0x72, 0x6D, 0x9B, 0xED, 0x1F,
];
const SKESK_6: &[u8] = &[
    0xC3, 0x3F, 0x06, 0x1D, 0x07, 0x02, 0x0B, 0x03, 0x08, 0x73, 0x61, 0x6C, 0x74, 0x73, 0x61, 0x6C, 0x74, 0x00, 0x74,
    0x68, 0x69, 0x72, 0x74, 0x79, 0x2D, 0x74, 0x77, 0x6F, 0x20, 0x62, 0x79, 0x74, 0x65, 0x48, 0xCC, 0x4C, 0x79, 0xCA,
    0x26, 0x39, 0xFF, 0x43, 0x49, 0x92, 0x11, 0x64, 0x19, 0x42, 0x53, 0x28, 0x3E, 0x61, 0xA0, 0x07, 0x1D, 0xFB, 0x64,
    0x38, 0x38, 0x0C, 0x65, 0xEB, 0xBD, 0xE3, 0xA1,
];

/// Types of encrypted packets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Encryption {
    /// SEIPD version 1, with a SHA-1 checksum.
    Seipd1,
    /// Packet 9, without integrity protection.
    Unprotected,
    /// Packet 20 of GnuPG, with authenticated chunks.
    GnupgAead,
    /// SEIPD version 2, with authenticated chunks.
    Seipd2,
}

/// Decrypts a message in pieces of any size. Output and report must always be the same. Half of the inputs are read as
/// they are, the others are encrypted first. Encrypted messages must be verified; if they were forged, nothing may be
/// reported about their content.
pub fn openpgp(data: &[u8]) {
    let Some((mode, rest)) = data.split_last() else { return };
    if *mode & 1 == 0 {
        let (_, report) = decrypt(&Bytes::copy_from_slice(data));
        assert_eq!(report.input_bytes, data.len() as u64);
        return;
    }
    let encryption = [Encryption::Seipd1, Encryption::Seipd2, Encryption::GnupgAead, Encryption::Unprotected]
        [usize::from(*mode >> 4 & 3)];
    let forged = *mode & 6 == 6;
    let (_, report) = decrypt(&Bytes::from(encrypt(rest, *mode, encryption, forged)));
    let integrity = match encryption {
        Encryption::Unprotected => Integrity::Absent,
        _ if forged => Integrity::Failed,
        _ => Integrity::Verified,
    };
    assert_eq!(report.integrity, integrity, "{:?}", report.findings);
    if encryption == Encryption::Unprotected {
        assert!(!report.authenticated);
        assert!(report.findings.iter().any(|finding| finding.code == &code::OPENPGP_NO_INTEGRITY));
    } else if forged {
        let allowed = [&code::OPENPGP_WEAK_S2K, &code::OPENPGP_INTEGRITY, &code::OPENPGP_SHORT_PARTIAL];
        assert!(report.findings.iter().all(|finding| allowed.contains(&finding.code)), "{:?}", report.findings);
        let allowed = ["cipher", "aead", "s2k", "session-keys", "packet", "framing"];
        assert!(report.details.iter().all(|(name, _)| allowed.contains(name)), "{:?}", report.details);
    }
}

/// Encrypts packets with AES-128, in partial lengths if `mode` has that bit, and flips a bit of a forged message.
fn encrypt(packets: &[u8], mode: u8, encryption: Encryption, forged: bool) -> Vec<u8> {
    let (skesk, tag, fixed, mut body) = match encryption {
        Encryption::Seipd1 => (SKESK_4, 0xD2, 1, seipd1_body(packets)),
        Encryption::Unprotected => (SKESK_4, 0xC9, 0, unprotected_body(packets)),
        Encryption::GnupgAead => (SKESK_5, 0xD4, 4, aead_body(packets, 0xD4)),
        Encryption::Seipd2 => (SKESK_6, 0xD2, 4, aead_body(packets, 0xD2)),
    };
    if forged {
        // Not in the random prefix: only the checksum covers it.
        let from = if encryption == Encryption::Seipd1 { 19 } else { fixed };
        let at = from + Random::from(packets).below(body.len() - from);
        body[at] ^= 1;
    }
    let mut message = [skesk, &[tag]].concat();
    let mut rest = body.as_slice();
    while mode & 8 != 0 && rest.len() > 512 {
        let power = (9 + (mode >> 6)).min(rest.len().ilog2() as u8);
        let (chunk, after) = rest.split_at(1 << power);
        message.push(224 + power);
        message.extend_from_slice(chunk);
        rest = after;
    }
    message.push(255);
    message.extend_from_slice(&(rest.len() as u32).to_be_bytes());
    message.extend_from_slice(rest);
    message
}

fn prefix() -> Vec<u8> {
    let mut prefix: Vec<u8> = (0..16).map(|index| index * 11 + 5).collect();
    prefix.extend_from_within(14..);
    prefix
}

fn cfb(before: &[u8], bytes: &mut [u8]) {
    let key = sha2::Sha256::digest(PASSPHRASE);
    BufEncryptor::<aes::Aes128>::new_from_slices(&key[..16], before).expect("16 bytes each").encrypt(bytes);
}

/// The body of SEIPD v1.
fn seipd1_body(packets: &[u8]) -> Vec<u8> {
    let mut body = [&prefix(), packets, &[0xD3, 0x14]].concat();
    body.extend_from_slice(&sha1::Sha1::digest(&body));
    cfb(&[0; 16], &mut body);
    body.insert(0, 1);
    body
}

/// The body of packet 9. The cipher is reset after the prefix.
fn unprotected_body(packets: &[u8]) -> Vec<u8> {
    let (mut prefix, mut packets) = (prefix(), packets.to_vec());
    cfb(&[0; 16], &mut prefix);
    cfb(&prefix[2..], &mut packets);
    [prefix, packets].concat()
}

/// The body of SEIPD v2 or of packet 20, in chunks of 64 bytes. The length of the content selects the AEAD mode.
fn aead_body(packets: &[u8], tag: u8) -> Vec<u8> {
    let aes = SymmetricAlgorithm::AES128;
    let mode = AEADAlgorithm::from(1 + (packets.len() % 3) as u8);
    let fields = [if tag == 0xD2 { 2 } else { 1 }, aes.into(), mode.into(), 0];
    let mut body = fields.to_vec();
    let key = SessionKey::from(&SESSION_KEY[..]);
    let seed = &b"thirty-two bytes of salt, always"[..if tag == 0xD2 { 32 } else { mode.nonce_size().expect("known") }];
    body.extend_from_slice(seed);
    let schedule = SEIPv2Schedule::new(&key, aes, mode, 64, seed).expect("known");
    let mut seal = |index: u64, length: Option<u64>, chunk: &[u8]| {
        let mut sealed = vec![0; chunk.len() + 16];
        let mut seal = |key: &SessionKey, nonce: &[u8], associated_data: &[u8]| {
            mode.context(aes, key, associated_data, nonce)?.for_encryption()?.encrypt_seal(&mut sealed, chunk)
        };
        match (tag, length) {
            (0xD2, None) => schedule.chunk(index, &mut seal),
            (0xD2, Some(length)) => schedule.finalizer(index, length, &mut seal),
            _ => {
                let mut nonce = seed.to_vec();
                let eight = nonce.len() - 8;
                nonce[eight..].iter_mut().zip(index.to_be_bytes()).for_each(|(octet, index)| *octet ^= index);
                let length = length.map(u64::to_be_bytes);
                let length = length.as_ref().map_or(&[][..], |length| length);
                seal(&key, &nonce, &[&[tag][..], &fields, &index.to_be_bytes(), length].concat())
            }
        }
        .expect("cipher and mode are compatible");
        body.extend_from_slice(&sealed);
    };
    let chunks = packets.chunks(64);
    let count = chunks.len() as u64;
    for (index, chunk) in chunks.enumerate() {
        seal(index as u64, None, chunk);
    }
    seal(count, Some(packets.len() as u64), &[]);
    body
}

/// Reads armor with any text around it, in pieces of any size. A valid message must give the same result with armor as
/// without.
pub fn armor(data: &[u8]) {
    let Some((mode, rest)) = data.split_last() else { return };
    if *mode & 1 == 0 {
        let text = [b"-----BEGIN PGP MESSAGE-----\n".as_slice(), rest].concat();
        decrypt(&Bytes::from(if *mode & 2 == 0 { text } else { data.to_vec() }));
        return;
    }
    // `read` only knows the passphrase if a message begins with a packet of this module, which armor hides.
    let is_own_message = [SKESK_4, SKESK_5, SKESK_6].iter().any(|skesk| rest.starts_with(skesk));
    if is_own_message || detect_message(rest) != Some(MessageEncoding::Binary) {
        return;
    }
    let (output, mut report) = decrypt(&Bytes::copy_from_slice(rest));
    let text = add_armor(rest, *mode);
    let (again, mut other) = decrypt(&Bytes::from(text));
    assert!(output == again, "{} bytes, but {} with armor", output.len(), again.len());
    assert_eq!(other.details.pop().map(|(name, _)| name), Some("armor"));
    // Text before the armor and a missing checksum are reported; there may be no other difference.
    let is_about_armor = [&OPENPGP_LEADING, &OPENPGP_ARMOR_NO_CHECKSUM];
    other.findings.retain(|finding| !is_about_armor.contains(&finding.code));
    (report.input_bytes, other.input_bytes) = (0, 0);
    assert_eq!(report, other);
}

/// Decrypts a message in pieces of several sizes, which must give the same output and report.
fn decrypt(bytes: &Bytes) -> (Vec<u8>, LayerReport) {
    let (output, mut reports) = read(whole(bytes), 1);
    for (name, source) in pieces(bytes) {
        let (again, other) = read(source, 3);
        assert_eq!(reports, other, "{name}");
        assert!(output == again, "{name}: {} and {} bytes differ", output.len(), again.len());
    }
    let report = reports.pop().expect("one report");
    assert!(reports.is_empty());
    assert_eq!(report.format, Format::OpenPgp);
    assert_eq!(report.output_bytes, output.len() as u64);
    (output, report)
}

fn read(mut source: Box<dyn Source>, threads: usize) -> (Vec<u8>, Vec<LayerReport>) {
    let head = source.peek(SKESK_6.len() + 1).expect("memory can be read");
    let is_own_message = [SKESK_4, SKESK_5, SKESK_6].iter().any(|skesk| head.starts_with(skesk));
    // Unauthenticated content is only read from the unprotected messages of this module.
    let trust = TrustPolicy { allow_unauthenticated: head.get(SKESK_4.len()) == Some(&0xC9), ..TrustPolicy::default() };
    let layer = Box::new(source);
    // Only the messages of this module are known to have a cheap key derivation.
    let mut secrets = KnownSecrets::default();
    if is_own_message {
        secrets.passphrases.push(Secret::new(PASSPHRASE.to_vec()));
    }
    match open_openpgp(layer, Depth::default(), &limits(), &trust, &mut secrets, threads).expect("memory can be read") {
        OpenedLayer::Readable(layer) => drain(layer),
        OpenedLayer::Unreadable(reports) => (Vec::new(), reports),
    }
}

/// Adds armor, in one of the variants that programs write.
fn add_armor(bytes: &[u8], mode: u8) -> Vec<u8> {
    let mut random = Random::from(bytes);
    let end = if mode & 2 == 0 { "\n" } else { "\r\n" };
    let mut text = String::new();
    if mode & 4 != 0 {
        text += &format!("some text{end}and more{end}");
    }
    text += &format!("-----BEGIN PGP MESSAGE-----{end}");
    if mode & 8 != 0 {
        text += &format!("Version: 1{end}Comment: a: b{end}");
    }
    text += end;
    let digits = STANDARD.encode(bytes);
    let width = if mode & 16 == 0 { 64 } else { 1 + random.below(100) };
    for line in digits.as_bytes().chunks(width) {
        text += &String::from_utf8_lossy(line);
        text += end;
    }
    if mode & 32 != 0 {
        let crc = crc24(bytes).to_be_bytes();
        text += &format!("={}{end}", STANDARD.encode(&crc[1..]));
    }
    text += &format!("-----END PGP MESSAGE-----{end}");
    text.into_bytes()
}

/// The CRC-24 of RFC 9580, section 6.1.1.
fn crc24(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x00B7_04CE, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte) << 16, |crc, _| {
            if crc & 0x80_0000 == 0 { crc << 1 } else { (crc << 1 ^ 0x0186_4CFB) & 0x00FF_FFFF }
        })
    })
}
