//! Writes OpenPGP messages without veritar's code. Their keys are quick to derive.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cfb_mode::BufEncryptor;
use cfb_mode::cipher::KeyIvInit as _;
use sequoia_openpgp::crypto::SessionKey;
use sequoia_openpgp::crypto::aead::{SEIPv2Schedule, Schedule as _};
use sequoia_openpgp::types::{AEADAlgorithm, SymmetricAlgorithm};
use sha1::Digest as _;
use veritar_core::{KnownSecrets, Secret};

use crate::pieces::Random;

/// The passphrase of all messages that this module encrypts.
pub(crate) const PASSPHRASE: &[u8] = b"passphrase";

/// With this bit in its mode, armor gets a checksum line.
pub(crate) const ARMOR_CHECKSUM: u8 = 32;

const LITERAL_PACKET: u8 = 0xCB;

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
pub(crate) enum Encryption {
    /// SEIPD version 1, with a SHA-1 checksum.
    Seipd1,
    /// Packet 9, without integrity protection.
    Unprotected,
    /// Packet 20 of GnuPG, with authenticated chunks.
    GnupgAead,
    /// SEIPD version 2, with authenticated chunks.
    Seipd2,
}

/// The choices that a writer of messages has.
#[derive(Clone, Copy)]
pub(crate) struct Style {
    pub(crate) encryption: Encryption,
    /// The binary logarithm of the partial lengths, or `None` for a definite length.
    pub(crate) part_power: Option<u32>,
    /// The size of AEAD chunks as the packet encodes it: 0 means 64 bytes, and 6 means 4 KiB.
    pub(crate) chunk_size: u8,
}

impl Style {
    /// With this bit, chunks are large enough for several threads.
    pub(crate) const LARGE_CHUNKS: u8 = 16;

    /// The two lowest bits select the encryption, and the next two the partial lengths.
    pub(crate) fn of(bits: u8) -> Self {
        let encryptions = [Encryption::Seipd1, Encryption::Seipd2, Encryption::GnupgAead, Encryption::Unprotected];
        let part_powers = [None, Some(9), Some(10), Some(11)];
        Self {
            encryption: encryptions[usize::from(bits & 3)],
            part_power: part_powers[usize::from((bits >> 2) & 3)],
            chunk_size: if bits & Self::LARGE_CHUNKS == 0 { 0 } else { 6 },
        }
    }
}

/// Returns the secrets that open the messages of this module.
pub(crate) fn own_secrets() -> KnownSecrets {
    KnownSecrets { passphrases: vec![Secret::new(PASSPHRASE.to_vec())], ..KnownSecrets::default() }
}

/// Encrypts packets with AES-128.
pub(crate) fn encrypt(packets: &[u8], style: Style) -> Vec<u8> {
    let (skesk, tag, body) = encrypted_parts(packets, style);
    [skesk, packet(tag, &body, style.part_power).as_slice()].concat()
}

/// Like [`encrypt`], but flips one bit afterwards.
pub(crate) fn forge(packets: &[u8], style: Style) -> Vec<u8> {
    let (skesk, tag, mut body) = encrypted_parts(packets, style);
    // A change of the version, the parameters or the prefix of SEIPD v1 could look like a wrong key instead.
    let kept_bytes = match style.encryption {
        Encryption::Seipd1 => 19,
        Encryption::Unprotected => 0,
        Encryption::GnupgAead | Encryption::Seipd2 => 4,
    };
    let at = kept_bytes + Random::from(packets).below(body.len() - kept_bytes);
    body[at] ^= 1;
    [skesk, packet(tag, &body, style.part_power).as_slice()].concat()
}

/// Returns a packet with binary data that has no name and no date.
pub(crate) fn literal(content: &[u8], part_power: Option<u32>) -> Vec<u8> {
    packet(LITERAL_PACKET, &[b"b\0\0\0\0\0".as_slice(), content].concat(), part_power)
}

/// Returns a packet that begins with the byte `tag`.
pub(crate) fn packet(tag: u8, body: &[u8], part_power: Option<u32>) -> Vec<u8> {
    let mut packet = vec![tag];
    let mut rest = body;
    while let Some(max_power) = part_power
        && rest.len() > 512
    {
        let power = max_power.min(rest.len().ilog2());
        let (part, after) = rest.split_at(1 << power);
        packet.push(224 + power as u8);
        packet.extend_from_slice(part);
        rest = after;
    }
    packet.push(255);
    packet.extend_from_slice(&(rest.len() as u32).to_be_bytes());
    packet.extend_from_slice(rest);
    packet
}

/// Returns the session-key packet, and the first byte and the body of the encrypted packet.
fn encrypted_parts(packets: &[u8], style: Style) -> (&'static [u8], u8, Vec<u8>) {
    match style.encryption {
        Encryption::Seipd1 => (SKESK_4, 0xD2, seipd1_body(packets)),
        Encryption::Unprotected => (SKESK_4, 0xC9, unprotected_body(packets)),
        Encryption::GnupgAead => (SKESK_5, 0xD4, aead_body(packets, 0xD4, style.chunk_size)),
        Encryption::Seipd2 => (SKESK_6, 0xD2, aead_body(packets, 0xD2, style.chunk_size)),
    }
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

/// The body of SEIPD v2 or of packet 20. The length of the content selects the AEAD mode.
fn aead_body(packets: &[u8], tag: u8, chunk_size: u8) -> Vec<u8> {
    let chunk_bytes = 64_usize << chunk_size;
    let aes = SymmetricAlgorithm::AES128;
    let mode = AEADAlgorithm::from(1 + (packets.len() % 3) as u8);
    let fields = [if tag == 0xD2 { 2 } else { 1 }, aes.into(), mode.into(), chunk_size];
    let mut body = fields.to_vec();
    let key = SessionKey::from(&SESSION_KEY[..]);
    let seed = &b"thirty-two bytes of salt, always"[..if tag == 0xD2 { 32 } else { mode.nonce_size().expect("known") }];
    body.extend_from_slice(seed);
    let schedule = SEIPv2Schedule::new(&key, aes, mode, chunk_bytes, seed).expect("known");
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
    let chunks = packets.chunks(chunk_bytes);
    let count = chunks.len() as u64;
    for (index, chunk) in chunks.enumerate() {
        seal(index as u64, None, chunk);
    }
    seal(count, Some(packets.len() as u64), &[]);
    body
}

/// Adds armor, in one of the variants that programs write.
pub(crate) fn add_armor(bytes: &[u8], mode: u8) -> Vec<u8> {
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
    if mode & ARMOR_CHECKSUM != 0 {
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
