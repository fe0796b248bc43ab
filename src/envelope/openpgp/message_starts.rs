//! Finds encrypted messages at any offset, as in a file to which several backups were appended.

use veritar_core::to_usize;

use super::packet::{BodyLength, ParsedHeader, parse_header, tag};
use super::sniff::{MessageEncoding, detect_message};

const BEGIN_LINE: &[u8] = b"-----BEGIN PGP MESSAGE-----";

/// The search gives up on an offset after this many consecutive session-key packets.
const MAX_SESSION_KEYS: usize = 256;

/// The length of the session-key packets that `input` starts with, if encrypted data follows them.
pub(crate) fn session_keys_bytes(input: &[u8]) -> Option<usize> {
    let mut at = 0_usize;
    for _ in 0..MAX_SESSION_KEYS {
        let packet = input.get(at..)?;
        let ParsedHeader::Complete { header, used } = parse_header(packet) else { return None };
        // The first byte of the body is the version of the packet.
        match (header.tag, header.length, packet.get(used)) {
            (tag::SKESK | tag::PKESK, BodyLength::Definite(bytes), Some(2..=6)) => {
                at = at.saturating_add(used).saturating_add(to_usize(bytes));
            }
            (tag::SEIPD | tag::GNUPG_AEAD, _, Some(1 | 2)) if at > 0 => return Some(at),
            _ => return None,
        }
    }
    None
}

/// Whether `input` starts with session keys and encrypted data. Random data looks like this about once in 10^10 times.
pub(crate) fn starts_encrypted_message(input: &[u8]) -> bool {
    session_keys_bytes(input).is_some() && detect_message(input) == Some(MessageEncoding::Binary)
}

/// The offsets at which an armored or an encrypted message starts.
pub fn message_starts(input: &[u8]) -> impl Iterator<Item = usize> {
    (0..input.len()).filter(|offset| match input.get(*offset..) {
        Some(rest @ [b'-', ..]) => rest.starts_with(BEGIN_LINE),
        // The tags of the session-key packets, in the old and the new format.
        Some(rest @ [0x84..=0x86 | 0x8C..=0x8E | 0xC1 | 0xC3, ..]) => starts_encrypted_message(rest),
        _ => false,
    })
}
