//! Recognises OpenPGP data by its first bytes.
//!
//! Any byte with the highest bit set can start a packet header. So the first packet must be one that starts a message,
//! and its first fields must be plausible.

use super::armor;
use super::cipher::Cipher;
use super::packet::{BodyLength, ParsedHeader, parse_header, tag};

/// How a message is encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageEncoding {
    /// Binary packets.
    Binary,
    /// ASCII armor.
    Armored,
}

/// Detects whether an OpenPGP message starts with `head`, and returns its encoding. `head` must hold at least 64 bytes,
/// or all of a shorter stream.
pub fn detect_message(head: &[u8]) -> Option<MessageEncoding> {
    if starts_message(head) {
        return Some(MessageEncoding::Binary);
    }
    armor::is_armored_message(head).then_some(MessageEncoding::Armored)
}

/// Whether a message with an encrypted session key starts with `head`. Other data looks like this less than once in
/// 10^6 times.
pub(crate) fn is_encrypted_message(head: &[u8]) -> bool {
    let ParsedHeader::Complete { header, used } = parse_header(head) else { return false };
    let has_session_key = match (header.tag, head.get(used..).unwrap_or_default()) {
        (tag::SKESK, [4, ..] | [5, _, 1 | 2, ..]) | (tag::PKESK, [3 | 6, ..]) => true,
        // The cipher and the AEAD mode follow a count.
        (tag::SKESK, [6, _, cipher, 1..=3, ..]) => is_cipher(Some(*cipher)),
        _ => false,
    };
    has_session_key && starts_message(head)
}

/// Describes OpenPGP data that is not a message, such as a key or a detached signature. Returns `None` for other data.
pub(crate) fn describe_non_message(head: &[u8]) -> Option<&'static str> {
    if let Some(label) = armor::label(head) {
        return match label {
            b"SIGNED MESSAGE" => Some("a cleartext signed message"),
            b"SIGNATURE" => Some("an armored detached signature"),
            b"PUBLIC KEY BLOCK" => Some("an armored public key"),
            b"PRIVATE KEY BLOCK" => Some("an armored secret key"),
            _ => None,
        };
    }
    let ParsedHeader::Complete { header, used } = parse_header(head) else { return None };
    let BodyLength::Definite(bytes) = header.length else { return None };
    let version = head.get(used).copied();
    // The creation time follows the version. Its first byte is at least 0x27, because PGP has only existed since 1991.
    let has_creation_time = head.get(used.saturating_add(1)).is_some_and(|octet| *octet >= 0x27);
    match (header.tag, version) {
        (tag::SIGNATURE, Some(3..=6)) if (16..=8_192).contains(&bytes) && !is_signed_message(head) => {
            matches!(head.get(used.saturating_add(1)), Some(0..=2 | 5)).then_some("a detached signature")
        }
        (tag::SECRET_KEY, Some(3..=6)) if bytes >= 12 && has_creation_time => Some("a secret key"),
        (tag::PUBLIC_KEY, Some(3..=6)) if bytes >= 12 && has_creation_time => Some("a public key"),
        _ => None,
    }
}

/// Whether `head` starts with a signature that is followed by content, judging only by the bytes in `head`.
fn is_signed_message(head: &[u8]) -> bool {
    let ParsedHeader::Complete { header, used } = parse_header(head) else { return false };
    let BodyLength::Definite(bytes) = header.length else { return false };
    let plausible = (16..=8_192).contains(&bytes) && matches!(head.get(used), Some(3 | 4 | 6));
    let rest = usize::try_from(bytes).ok().and_then(|bytes| head.get(used.checked_add(bytes)?..)).unwrap_or_default();
    plausible
        && match parse_header(rest) {
            ParsedHeader::Complete { header, .. } if header.tag == tag::SIGNATURE => is_signed_message(rest),
            ParsedHeader::Complete { .. } => starts_message(rest),
            _ => false,
        }
}

/// Guesses what trailing data is.
pub(super) fn describe_data(head: &[u8]) -> &'static str {
    let is_text = |byte: &u8| matches!(byte, b'\t' | b'\n' | b'\r' | 27 | 32..=126);
    match head {
        _ if detect_message(head).is_some() => "another OpenPGP message",
        [0x1f, 0x8b, ..] => "gzip data",
        _ if head.get(257..262) == Some(b"ustar") => "a tar archive",
        _ if head.iter().all(|byte| *byte == 0) => "zeros",
        _ if head.iter().all(is_text) => "text",
        _ => "unknown data",
    }
}

fn starts_message(head: &[u8]) -> bool {
    let ParsedHeader::Complete { header, used } = parse_header(head) else { return false };
    let body = head.get(used..).unwrap_or_default();
    // `at_least` accepts any partial length. The standard requires 512 bytes in the first chunk, but some Go programs
    // write a first chunk of one byte.
    let at_least = |min: u32| match header.length {
        BodyLength::Definite(bytes) => bytes >= min,
        BodyLength::Partial(_) | BodyLength::Indeterminate => true,
    };
    let has_length_in = |range: std::ops::RangeInclusive<u32>| matches!(header.length, BodyLength::Definite(bytes) if range.contains(&bytes));
    // This is the second byte of the body. It is unknown if the first chunk has only one byte, because a length comes
    // next.
    let second = match header.length {
        BodyLength::Partial(1) => None,
        _ => body.get(1).copied(),
    };
    match (header.tag, body.first().copied()) {
        (tag::SKESK, Some(4)) => {
            has_length_in(4..=512) && is_cipher(second) && matches!(body.get(2), Some(0 | 1 | 3 | 4))
        }
        (tag::SKESK, Some(5)) => has_length_in(20..=512) && is_cipher(second),
        (tag::SKESK, Some(6)) => has_length_in(20..=512),
        (tag::PKESK, Some(2 | 3)) => {
            // The tenth byte is the public-key algorithm. GnuPG uses the number 8 for Kyber.
            has_length_in(12..=8_192) && matches!(body.get(9), Some(1 | 2 | 8 | 16 | 18 | 20 | 25 | 26 | 35 | 36))
        }
        (tag::PKESK, Some(6)) => has_length_in(12..=8_192) && matches!(second, Some(0 | 21 | 33)),
        // The version, the shortest prefix and the MDC take 33 bytes.
        (tag::SEIPD, Some(1)) => at_least(33),
        (tag::SEIPD, Some(2)) => at_least(36) && is_cipher(second) && matches!(body.get(2), Some(1..=3)),
        (tag::GNUPG_AEAD, Some(1)) => at_least(20) && is_cipher(second) && matches!(body.get(2), Some(1 | 2)),
        // The body is all ciphertext, so only the length can distinguish this packet from random data. Unlike the other
        // packets, it must therefore have a partial length with the 512 bytes that the standard requires.
        (tag::SED, Some(_)) => matches!(header.length, BodyLength::Partial(512..)),
        (tag::COMPRESSED, Some(0)) => at_least(3) && second.is_none_or(|byte| byte & 0x80 != 0),
        // Deflate block type 3 is invalid.
        (tag::COMPRESSED, Some(1)) => at_least(3) && second.is_none_or(|byte| byte & 0x06 != 0x06),
        (tag::COMPRESSED, Some(2)) => at_least(8) && second.is_none_or(|byte| byte & 0x8f == 0x08),
        (tag::COMPRESSED, Some(3)) => at_least(14) && second.is_none_or(|byte| byte == b'B'),
        (tag::LITERAL, Some(b'b' | b't' | b'u' | b'l' | b'm')) => {
            at_least(u32::from(second.unwrap_or(0)).saturating_add(6))
        }
        (tag::ONE_PASS_SIGNATURE, Some(3)) => has_length_in(13..=13) && matches!(body.get(12), Some(0 | 1)),
        (tag::ONE_PASS_SIGNATURE, Some(6)) => has_length_in(38..=128),
        // A detached signature starts in the same way, so content must follow.
        (tag::SIGNATURE, _) => is_signed_message(head),
        (tag::MARKER, Some(b'P')) => has_length_in(3..=3) && body.get(1..3) == Some(b"GP"),
        _ => false,
    }
}

/// Whether the octet is a known cipher ID, or missing.
fn is_cipher(id: Option<u8>) -> bool {
    id.is_none_or(|id| Cipher::from_id(id).is_some())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::as_conversions, reason = "test data is made, not read")]
    use super::*;

    #[test]
    fn other_formats_are_not_detected() {
        let mut tar = vec![0; 512];
        tar[..4].copy_from_slice(b"file");
        tar[257..262].copy_from_slice(b"ustar");
        let others: [&[u8]; 12] = [
            b"",
            b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03",
            b"\xfd7zXZ\x00",
            b"\x28\xb5\x2f\xfd",
            b"BZh91AY&SY",
            b"\x1f\x9d\x90",
            b"LZIP\x01",
            b"Salted__12345678",
            b"\x89PNG\r\n\x1a\n",
            b"\xff\xd8\xff\xe0",
            b"-----BEGIN PGP SIGNATURE-----\n\n",
            &tar,
        ];
        for other in others {
            assert_eq!(detect_message(other), None, "{other:02x?}");
        }
    }

    #[test]
    fn random_bytes_are_rarely_detected() {
        // A linear congruential generator, so that the result is always the same.
        let mut state: u64 = 1;
        let mut detected = 0;
        for _ in 0..100_000 {
            let mut head = [0; 64];
            for byte in &mut head {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                *byte = (state >> 56) as u8;
            }
            detected += usize::from(detect_message(&head).is_some());
        }
        assert!(detected < 600, "{detected} of 100,000");
    }

    #[test]
    fn text_before_armor_is_allowed() {
        let begin = "-----BEGIN PGP MESSAGE-----";
        for text in [
            format!("{begin}\n\n"),
            format!("{begin}\r\n"),
            format!("\u{feff}{begin}\n"),
            format!("hello\r\n\r\n {begin} \n"),
        ] {
            assert_eq!(detect_message(text.as_bytes()), Some(MessageEncoding::Armored), "{text:?}");
        }
        assert_eq!(detect_message(format!("a\0b\n{begin}\n").as_bytes()), None);
        assert_eq!(detect_message(format!("quoted {begin}\n").as_bytes()), None);
    }

    #[test]
    fn signature_starts_a_message_only_if_content_follows() {
        let signature = [&[0xc2, 20, 4, 0, 1, 8][..], &[0; 16]].concat();
        let literal = b"\xcb\x08b\0\0\0\0\0hi";
        let message = [&signature[..], &signature, literal].concat();
        assert_eq!((detect_message(&message), describe_non_message(&message)), (Some(MessageEncoding::Binary), None));
        for alone in [&signature[..], &[&signature[..], &signature].concat(), &[&signature[..], b"text"].concat()] {
            assert_eq!((detect_message(alone), describe_non_message(alone)), (None, Some("a detached signature")));
        }
    }

    #[test]
    fn describes_keys_and_signatures() {
        for (label, description) in [
            ("SIGNED MESSAGE", Some("a cleartext signed message")),
            ("SIGNATURE", Some("an armored detached signature")),
            ("PUBLIC KEY BLOCK", Some("an armored public key")),
            ("PRIVATE KEY BLOCK", Some("an armored secret key")),
            ("ARMORED FILE", None),
            ("MESSAGE", None),
        ] {
            let text = format!("some text\r\n-----BEGIN PGP {label}-----\r\nHash: SHA512\r\n\r\n");
            assert_eq!(describe_non_message(text.as_bytes()), description, "{label}");
            // A message inside other armor does not count.
            let both = format!("{text}-----BEGIN PGP MESSAGE-----\n");
            assert_eq!(detect_message(both.as_bytes()).is_some(), label == "MESSAGE", "{label}");
        }
        let key = |tag: u8, date: u8| [&[tag, 40, 4, date, 0, 0, 0, 1][..], &[0; 34]].concat();
        assert_eq!(describe_non_message(&key(0x98, 0x5f)), Some("a public key"));
        assert_eq!(describe_non_message(&key(0xc5, 0x5f)), Some("a secret key"));
        assert_eq!(describe_non_message(&key(0x98, 0x01)), None);
        assert_eq!(describe_non_message(b""), None);
    }

    #[test]
    fn describes_trailing_data() {
        let mut tar = vec![b'x'; 512];
        tar[257..262].copy_from_slice(b"ustar");
        assert_eq!(describe_data(&tar), "a tar archive");
        assert_eq!(describe_data(b"\n"), "text");
        assert_eq!(describe_data(&[0; 100]), "zeros");
        assert_eq!(describe_data(b"\x1f\x8b\x08"), "gzip data");
        assert_eq!(describe_data(b"\x8c\x0d\x04\x09\x03\x02abcdefgh\xff"), "another OpenPGP message");
    }
}
