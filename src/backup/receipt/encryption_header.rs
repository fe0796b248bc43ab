//! Measures the start of an OpenPGP message that receipts keep: all before the first byte of ciphertext (RFC 9580, sections 5.13 and 10.3).

use sequoia_openpgp::packet::Tag;
use sequoia_openpgp::packet::header::{BodyLength, Header};
use sequoia_openpgp::parse::buffered_reader::{BufferedReader as _, Memory};
use sequoia_openpgp::parse::{Cookie, Parse as _};
use sequoia_openpgp::types::AEADAlgorithm;
use veritar_core::to_usize;

const SEIPD: u8 = 18;

/// GnuPG's AEAD packet.
const GNUPG_AEAD: u8 = 20;

/// Version, cipher, mode and chunk size.
const PARAMETER_BYTES: usize = 4;
const SALT_BYTES: usize = 32;

/// The header in `start`, the first bytes of an archive. `None` if the archive is no encrypted message, or its header is longer.
pub(super) fn encryption_header(start: &[u8]) -> Option<&[u8]> {
    let mut position = 0;
    let (tag, mut length) = loop {
        let (header, used) = parse_header(start.get(position..)?)?;
        position += used;
        match (header.ctb().tag(), header.length()) {
            (Tag::PKESK | Tag::SKESK | Tag::Marker, BodyLength::Full(bytes)) => position += to_usize(*bytes),
            (tag, length) => break (u8::from(tag), *length),
        }
    };
    // Go's library gives the version a part of its own, so a length can follow any byte.
    let mut body = Vec::new();
    loop {
        if length == BodyLength::Partial(0) {
            let octets = start.get(position..)?.iter().take(5).copied();
            let (header, used) = parse_header(&[0xc0 | SEIPD].into_iter().chain(octets).collect::<Vec<u8>>())?;
            (length, position) = (*header.length(), position + used - 1);
        }
        let wanted = match (tag, &body[..]) {
            (SEIPD, [] | [1]) => 1,
            (SEIPD, [2, ..]) => PARAMETER_BYTES + SALT_BYTES,
            (GNUPG_AEAD, [_, _, mode, ..]) => PARAMETER_BYTES + AEADAlgorithm::from(*mode).nonce_size().ok()?,
            (GNUPG_AEAD, _) => PARAMETER_BYTES,
            _ => return None,
        };
        if body.len() == wanted {
            return start.get(..position);
        }
        body.push(*start.get(position)?);
        position += 1;
        if let BodyLength::Partial(left) = &mut length {
            *left -= 1;
        }
    }
}

/// A packet header and its size.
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
            // The nonce of OCB.
            &[&[0xd4, 0xed, 1, 9, 2, 16], &[5; 15]],
        ];
        for packet in packets {
            let header = [session_keys.clone(), packet.concat()].concat();
            assert_eq!(encryption_header(&[&header[..], b"ciphertext"].concat()), Some(&header[..]));
            assert_eq!(encryption_header(&header[..header.len() - 1]), None);
        }
        // gzip, tar, and a message that is not encrypted.
        for other in [&b"\x1f\x8b\x08\0\0\0"[..], b"swarm/\0\0\0", b"\xcb\x06b\0\0\0\0\0"] {
            assert_eq!(encryption_header(other), None);
        }
    }
}
