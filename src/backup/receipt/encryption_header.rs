//! Finds the encryption header of an OpenPGP message, which the receipt stores so that a damaged copy can be repaired.
//!
//! The header is everything before the first byte of ciphertext: the session-key packets, and the unencrypted
//! parameters at the start of the encrypted packet (RFC 9580, sections 5.13 and 10.3). The body of a packet can be
//! split into parts, each preceded by its own length.

use sequoia_openpgp::packet::Tag;
use sequoia_openpgp::packet::header::{BodyLength, Header};
use sequoia_openpgp::parse::buffered_reader::{BufferedReader as _, Memory};
use sequoia_openpgp::parse::{Cookie, Parse as _};
use sequoia_openpgp::types::AEADAlgorithm;
use veritar_core::to_usize;

/// The tag (type number) of the standard encrypted data packet.
const SEIPD: u8 = 18;

/// The tag of GnuPG's own AEAD packet.
const GNUPG_AEAD: u8 = 20;

/// The size of the four parameters of a packet with authenticated encryption (AEAD): version, cipher, mode and chunk
/// size.
const PARAMETER_BYTES: usize = 4;
const SALT_BYTES: usize = 32;

/// Returns the encryption header within `start`, the first bytes of an archive. Returns `None` if the archive is not an
/// encrypted message, or its header is longer than `start`.
pub(super) fn encryption_header(start: &[u8]) -> Option<&[u8]> {
    // The first loop skips the session-key packets, and stops behind the header of the next packet.
    let mut position = 0;
    let (tag, mut length) = loop {
        let (header, used) = parse_header(start.get(position..)?)?;
        position += used;
        match (header.ctb().tag(), header.length()) {
            (Tag::PKESK | Tag::SKESK | Tag::Marker, BodyLength::Full(bytes)) => position += to_usize(*bytes),
            (tag, length) => break (u8::from(tag), *length),
        }
    };

    // The parameters are read byte by byte, because a new part can begin anywhere. For example, Go's library puts the
    // version into a part of its own.
    let mut parameters = Vec::new();
    loop {
        // `length` counts down the bytes of the current part. At 0, the length of the next part follows.
        if length == BodyLength::Partial(0) {
            let (next_length, used) = parse_part_length(start.get(position..)?)?;
            length = next_length;
            position += used;
        }

        let is_complete = parameters.len() == parameter_bytes(tag, &parameters)?;
        if is_complete {
            return start.get(..position);
        }

        parameters.push(*start.get(position)?);
        position += 1;
        if let BodyLength::Partial(left) = &mut length {
            *left -= 1;
        }
    }
}

/// Returns the number of unencrypted bytes at the start of an encrypted packet, or `None` for an unknown kind of
/// packet. `known` holds the bytes that were read so far. The number depends on the version and the mode, so it is only
/// a lower bound until `known` includes those fields.
fn parameter_bytes(tag: u8, known: &[u8]) -> Option<usize> {
    match (tag, known) {
        // The first byte is the version. Version 1 has no other parameters.
        (SEIPD, [] | [1]) => Some(1),
        (SEIPD, [2, ..]) => Some(PARAMETER_BYTES + SALT_BYTES),
        (GNUPG_AEAD, [_version, _cipher, mode, ..]) => {
            Some(PARAMETER_BYTES + AEADAlgorithm::from(*mode).nonce_size().ok()?)
        }
        (GNUPG_AEAD, _) => Some(PARAMETER_BYTES),
        _ => None,
    }
}

/// Parses the length that precedes a part of a packet body, and returns it with its size.
fn parse_part_length(bytes: &[u8]) -> Option<(BodyLength, usize)> {
    const MAX_LENGTH_BYTES: usize = 5;
    const NEW_FORMAT_BITS: u8 = 0xc0;

    // The library only parses a length as part of a packet header, so a tag byte is put in front of it.
    let mut packet = vec![NEW_FORMAT_BITS | SEIPD];
    packet.extend(bytes.iter().take(MAX_LENGTH_BYTES));
    let (header, used) = parse_header(&packet)?;
    Some((*header.length(), used - 1))
}

/// Parses a packet header, and returns it with its size.
fn parse_header(bytes: &[u8]) -> Option<(Header, usize)> {
    let mut reader = Memory::with_cookie(bytes, Cookie::default());
    let header = Header::from_buffered_reader(&mut reader).ok()?;
    Some((header, bytes.len() - reader.buffer().len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_ends_before_the_ciphertext() {
        let session_keys = [&[0x8c, 4, 4, 9, 0, 8][..], &[0xc1, 0xc0, 0], &[7; 192]].concat();
        let packets: [&[&[u8]]; 5] = [
            &[&[0xd2, 0xed, 1]],
            &[&[0xd2, 0xff, 0, 1, 0, 0, 1]],
            &[&[0xd2, 0xe0, 1, 0xe4]],
            &[&[0xd2, 0xe1, 2, 9, 0xc5, 0xfb, 2, 16], &[5; 32]],
            // GnuPG's AEAD packet, with the 15-byte nonce of OCB.
            &[&[0xd4, 0xed, 1, 9, 2, 16], &[5; 15]],
        ];
        for packet in packets {
            let header = [session_keys.clone(), packet.concat()].concat();
            assert_eq!(encryption_header(&[&header[..], b"ciphertext"].concat()), Some(&header[..]));
            assert_eq!(encryption_header(&header[..header.len() - 1]), None);
        }
        // These are a gzip file, a tar, and an OpenPGP message that is not encrypted.
        for other in [&b"\x1f\x8b\x08\0\0\0"[..], b"swarm/\0\0\0", b"\xcb\x06b\0\0\0\0\0"] {
            assert_eq!(encryption_header(other), None);
        }
    }
}
