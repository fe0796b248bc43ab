//! Salvaging and rewriting of OpenPGP messages whose content is known.

use std::io::{Read as _, Write};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::{DeflateEncoder, ZlibEncoder};
use veritar_core::{Condition, Limits};
use veritar_envelope::{Format, Integrity, Proof, Salvaged, TrustPolicy, Unwrapped, message_key, open_salvaged};

use crate::openpgp::{Reader, openpgp_limits};
use crate::openpgp_messages::{ARMOR_CHECKSUM, Encryption, Style, add_armor, encrypt, literal, own_secrets, packet};
use crate::pieces::{Random, whole};
use crate::salvage::salvage_context;
use crate::seeds::Seeds;

/// In the byte `wrapping`, these bits select the compression, and the next one adds armor.
const COMPRESSION_BITS: u8 = 3;
const ARMORED: u8 = 4;

const COMPRESSED_PACKET: u8 = 0xC8;

/// Encrypts the input, and damages the message. The last five bytes say how. Salvaging must never claim to have proved
/// wrong content, and a new message with the same key must have the same content.
pub(crate) fn openpgp_salvage(data: &[u8]) {
    let Some((content, &[style, wrapping, damage, position, length])) = data.split_last_chunk::<5>() else { return };
    let message = Bytes::from(write_message(content, Style::of(style), wrapping));
    let limits = openpgp_limits().adjusted(|limits| limits.salvage_work_bytes = 2 << 20);
    let trust = TrustPolicy { allow_unauthenticated: true, ..TrustPolicy::default() };

    check_rewriting(&message, content, wrapping, &limits, &trust);
    check_salvaging(Bytes::from(damaged(&message, damage, position, length)), content, &limits, &trust);
}

/// The content fills eight parts even after compression, because salvaging looks for a series of partial lengths.
pub(crate) fn seeds() -> Seeds {
    let mut random = Random::from(b"content");
    let content: Vec<u8> = (0..4_500).map(|_| random.below(256) as u8).collect();

    // The cycles have different lengths, so that the seeds combine their values in many ways.
    let mut seeds = Vec::new();
    for number in 0..56_u8 {
        let position = [1, 100, 255][usize::from(number % 3)];
        let ending = [number % 8, number % 7, number % 5, position, number];
        seeds.push([content.as_slice(), ending.as_slice()].concat());
    }
    seeds
}

fn write_message(content: &[u8], style: Style, wrapping: u8) -> Vec<u8> {
    let mut packets = literal(content, style.part_power);
    if let Some(algorithm) = (wrapping & COMPRESSION_BITS).checked_sub(1) {
        packets = packet(COMPRESSED_PACKET, &compressed(&packets, algorithm), style.part_power);
    }

    // If AEAD chunks come in parts and their end is damaged, salvaging tries 250,000 lengths.
    let is_aead = matches!(style.encryption, Encryption::Seipd2 | Encryption::GnupgAead);
    let part_power = if is_aead { None } else { style.part_power };
    let message = encrypt(&packets, Style { part_power, ..style });
    if wrapping & ARMORED == 0 { message } else { add_armor(&message, ARMOR_CHECKSUM) }
}

/// Returns the body of a compressed packet. The algorithms 0 to 2 are none, ZIP and ZLIB.
fn compressed(mut packets: &[u8], algorithm: u8) -> Vec<u8> {
    let mut body = vec![algorithm];
    let result = match algorithm {
        0 => packets.read_to_end(&mut body),
        1 => DeflateEncoder::new(packets, Compression::fast()).read_to_end(&mut body),
        _ => ZlibEncoder::new(packets, Compression::fast()).read_to_end(&mut body),
    };
    result.expect("memory can be read");
    body
}

/// `position` counts 256ths of the message, and `length` counts groups of four bytes.
fn damaged(message: &[u8], damage: u8, position: u8, length: u8) -> Vec<u8> {
    let start = message.len() * usize::from(position) / 256;
    let end = message.len().min(start + 1 + 4 * usize::from(length));
    let (before, affected, after) = (&message[..start], &message[start..end], &message[end..]);
    match damage % 5 {
        0 => [before, [message[start] ^ 0x10].as_slice(), &message[start + 1..]].concat(),
        1 => [before, vec![0_u8; affected.len()].as_slice(), after].concat(),
        2 => [before, after].concat(),
        3 => [before, affected, affected, after].concat(),
        _ => before.to_vec(),
    }
}

/// A repair writes the content into a new message, which reuses the session key of the old one.
fn check_rewriting(message: &Bytes, content: &[u8], wrapping: u8, limits: &Limits, trust: &TrustPolicy) {
    let mut secrets = own_secrets();
    let mut context = salvage_context(message, limits, trust, &mut secrets);
    let key = message_key(message, &mut context).expect("memory can be read").expect("the passphrase is right");

    let is_compressed = wrapping & COMPRESSION_BITS != 0;
    let mut rewritten: Vec<u8> = Vec::new();
    let result = key.encrypt(message, is_compressed, &mut rewritten, &mut |out| Write::write_all(out, content));
    result.expect("memory can be written");

    let reader = Reader { secrets: own_secrets(), ..Reader::default() };
    let (output, report) = reader.read(whole(&Bytes::from(rewritten)), 1);
    assert_eq!(report.integrity, Integrity::Verified, "{:?}", report.findings);
    assert!(output == content, "{} bytes were written, but {} read", content.len(), output.len());
}

fn check_salvaging(message: Bytes, content: &[u8], limits: &Limits, trust: &TrustPolicy) {
    let mut secrets = own_secrets();
    let mut context = salvage_context(&message, limits, trust, &mut secrets);
    let file = Salvaged::from_file(message, Proof::default(), limits);
    let Unwrapped::Readable(stack) = open_salvaged(file, &mut context).expect("memory can be read") else { return };
    let archive = stack.salvaged.expect("it was salvaged");
    // Salvaging also decodes content that is itself compressed or converted, which then differs from the original.
    if stack.formats != [Format::OpenPgp] || !archive.undone.is_empty() {
        return;
    }

    let Salvaged { bytes, proof, .. } = &archive.content;
    // If the damage has repeated the whole message, the second copy is as authentic as the first.
    let twice = content.iter().chain(content);
    let right_bytes = bytes.iter().zip(twice).take_while(|(salvaged, original)| salvaged == original).count();
    let is_start_lost = proof.has_gap(&(0..1));
    if right_bytes < bytes.len() && !is_start_lost {
        let up_to_wrong_byte = 0..right_bytes as u64 + 1;
        assert_ne!(proof.condition(&up_to_wrong_byte), Condition::Proved, "byte {right_bytes} is wrong");
    }
}
