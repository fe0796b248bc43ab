//! Finds the session key of a damaged message, and decrypts all that is left of it.
//!
//! In CFB mode, each block only depends on the previous one, so the plaintext is right again 32 bytes after damage.
//! AEAD packets are recovered [chunk by chunk](super::damaged_chunks).

use std::io;
use std::ops::Range;

use bytes::Bytes;
use veritar_core::{Condition, Limits, SecretProvider, to_u64, to_usize};
use veritar_io::CHUNK_BYTES;

use super::aead::{Aead, AeadFormat, PARAMETER_BYTES};
use super::cipher::{Cipher, MAX_BLOCK_BYTES};
use super::damaged_chunks::{ALIGNMENT, DamagedChunks};
use super::encrypted::IMPLICIT_SKESK;
use super::key_search::{SearchResult, find_session_key};
use super::packet::{BodyLength, ParsedHeader, parse_header, tag};
use super::parts;
use super::scheme::{CandidateKey, EncryptionScheme};
use super::sed::Sed;
use super::seipd1::{MDC_BYTES, MDC_HEADER, Seipd1};
use super::session_keys::SessionKeyPackets;
use crate::salvaged::{Collector, Salvaged};
use crate::trust::TrustPolicy;

/// If a key fails on the start of the data, it is tried again on a sample of this size. The sample holds three of the
/// largest AEAD chunks.
const SAMPLE_BYTES: usize = 13 << 20;

/// A run of this many zeros in ciphertext counts as damage.
const ZERO_BYTES: usize = 16;

/// The session key of a message, with all that is needed to use it.
pub struct MessageKey {
    pub(super) packet: MessageStart,
    pub(super) key: CandidateKey,
    pub(super) cipher: Cipher,
}

/// The result of decrypting a damaged message.
#[derive(Default)]
pub(crate) struct Decrypted {
    pub(crate) packets: Salvaged,
    /// Whether the input ends with the end of the encrypted data, so that nothing is lost after it.
    pub(crate) has_end: bool,
}

/// Everything that precedes the ciphertext in an encrypted message.
#[derive(Clone)]
pub(super) struct MessageStart {
    /// The unparsed packets before the encrypted packet.
    pub(super) session_keys: Bytes,
    pub(super) tag: u8,
    length: BodyLength,
    /// The start of the encrypted packet's body: the version and, for AEAD, the parameters and the salt.
    pub(super) parameters: Bytes,
    pub(super) aead: Option<Aead>,
}

impl MessageStart {
    /// Parses the start of `message`. Also returns the parsed session-key packets and a sample of the ciphertext.
    fn parse(message: &Bytes, limits: &Limits) -> Option<(Self, SessionKeyPackets, Bytes)> {
        let (mut at, mut packets) = (0_usize, SessionKeyPackets::default());
        let header = loop {
            let ParsedHeader::Complete { header, used } = parse_header(message.get(at..)?) else { return None };
            if matches!(header.tag, tag::SEIPD | tag::GNUPG_AEAD | tag::SED) {
                break header;
            }
            let bytes = match header.length {
                BodyLength::Definite(bytes) if packets.count < limits.openpgp_session_keys => to_usize(bytes),
                _ => return None,
            };
            let body = message.get(at.saturating_add(used)..)?.get(..bytes)?;
            match header.tag {
                tag::SKESK => packets.add_skesk(body),
                tag::PKESK => packets.add_pkesk(body),
                tag if tag::is_ignorable(tag) => {}
                _ => return None,
            }
            at = at.saturating_add(used).saturating_add(bytes);
        };
        let sample = message.slice(..at.saturating_add(SAMPLE_BYTES).min(message.len()));
        let body = parts::body(&sample.into(), at, ALIGNMENT).ok()?.bytes;
        let (start, aead) = match (header.tag, body.first()?) {
            (tag::SED, _) => (0, None),
            (tag::SEIPD, 1) => (1, None),
            (tag::SEIPD, 2) | (tag::GNUPG_AEAD, 1) => {
                let format = if header.tag == tag::SEIPD { AeadFormat::Seipd2 } else { AeadFormat::Gnupg };
                let (parameters, rest) = body.get(1..)?.split_at_checked(PARAMETER_BYTES)?;
                let salt = rest.get(..format.salt_bytes(parameters))?;
                let aead = Aead::new(format, parameters, salt.to_vec(), limits, 1).ok()?;
                (salt.len().saturating_add(1 + PARAMETER_BYTES), Some(aead))
            }
            _ => return None,
        };
        let (session_keys, parameters) = (message.slice(..at), body.slice(..start));
        let packet = Self { session_keys, tag: header.tag, length: header.length, parameters, aead };
        Some((packet, packets, body.slice(start..)))
    }

    fn scheme(&self) -> &dyn EncryptionScheme {
        match &self.aead {
            Some(aead) => aead,
            None if self.tag == tag::SED => &Sed,
            None => &Seipd1 { allow_missing_mdc: true },
        }
    }
}

impl MessageKey {
    /// Finds the key of a message without armor. If the start of the data is damaged, each candidate decrypts a longer
    /// sample, and `is_plaintext` decides whether the result looks right.
    ///
    /// # Errors
    /// A secret could not be fetched.
    pub fn find(
        message: &Bytes,
        limits: &Limits,
        trust: &TrustPolicy,
        secrets: &mut dyn SecretProvider,
        is_plaintext: &dyn Fn(&Salvaged) -> bool,
    ) -> io::Result<Option<Self>> {
        let Some((packet, mut packets, sample)) = MessageStart::parse(message, limits) else { return Ok(None) };
        if packet.tag == tag::SED && !trust.allow_unauthenticated {
            return Ok(None);
        }
        if packet.tag == tag::SED && packets.is_empty() {
            packets.add_skesk(IMPLICIT_SKESK);
        }
        let scheme = packet.scheme();
        packets.retain_accepted(scheme);
        let with_key =
            |key: CandidateKey| Some(Self { packet: packet.clone(), cipher: scheme.cipher().or(key.cipher)?, key });
        let head = sample.get(..scheme.head_bytes()).unwrap_or(&sample);
        let rejected = match find_session_key(&packets, scheme, head, secrets, limits)? {
            SearchResult::Found(key) => return Ok(with_key(key)),
            SearchResult::NotFound { rejected, .. } => rejected,
        };
        // The sample may be decrypted without authentication, because its plaintext only serves to test the key.
        let is_right = |found: &Self| {
            found.key.is_certain
                || found.decrypt_body(&sample.clone().into(), false, true).is_ok_and(|text| is_plaintext(&text.packets))
        };
        Ok(rejected.into_iter().filter_map(with_key).find(is_right))
    }

    /// Decrypts `message`, and returns the packets inside its encrypted packet.
    ///
    /// # Errors
    /// There is not enough temporary space for the packets.
    pub(crate) fn decrypt(&self, message: &Salvaged, trust: &TrustPolicy) -> io::Result<Decrypted> {
        let body = parts::body(message, self.packet.session_keys.len(), ALIGNMENT)?;
        self.decrypt_body(&body.slice(self.packet.parameters.len()..usize::MAX), true, trust.allow_unauthenticated)
    }

    fn decrypt_body(&self, body: &Salvaged, has_end: bool, allow_unauthenticated: bool) -> io::Result<Decrypted> {
        let Some(aead) = &self.packet.aead else { return self.decrypt_cfb(body) };
        let Some(cipher) = aead.chunk_cipher(&self.key.key) else { return Ok(Decrypted::default()) };
        let chunks = DamagedChunks { cipher, chunk_bytes: aead.chunk_bytes, body: &body.bytes, allow_unauthenticated };
        let declared = match self.packet.length {
            BodyLength::Definite(bytes) => to_usize(bytes).checked_sub(self.packet.parameters.len()),
            BodyLength::Partial(_) | BodyLength::Indeterminate => None,
        };
        let mut packets = Collector::for_copy(body);
        let original_bytes = if has_end { chunks.original_bytes(declared) } else { None };
        chunks.decrypt(original_bytes, &mut packets)?;
        Ok(Decrypted { packets: packets.finish()?, has_end: original_bytes.is_some() })
    }

    fn decrypt_cfb(&self, body: &Salvaged) -> io::Result<Decrypted> {
        let prefix = self.cipher.block_bytes.saturating_add(2);
        // SED restarts the cipher after its prefix, so decryption begins there. SEIPD is decrypted from its first byte,
        // and the prefix is removed afterwards.
        let (iv, start, skipped) = match self.packet.tag {
            tag::SED => (body.bytes.get(2..).unwrap_or_default(), prefix, 0),
            _ => (&[0; MAX_BLOCK_BYTES][..], 0, prefix),
        };
        let Some(mut decryptor) = self.cipher.decryptor(&self.key.key, iv) else { return Ok(Decrypted::default()) };

        let mut packets = Collector::for_copy(body);
        let mut ciphertext = Vec::new();
        let mut plaintext = Vec::new();
        let body = body.slice(start..usize::MAX);
        for piece in body.bytes.chunks(CHUNK_BYTES) {
            piece.clone_into(&mut ciphertext);
            ciphertext.resize(piece.len().next_multiple_of(MAX_BLOCK_BYTES), 0);
            plaintext.resize(ciphertext.len(), 0);
            decryptor.decrypt_blocks(&ciphertext, &mut plaintext);
            packets.add(plaintext.get(..piece.len()).unwrap_or_default(), Condition::Unproved)?;
        }

        mark_garbled_blocks(&body, &mut packets);

        let packets = packets.finish()?;
        let end = packets.bytes.len().saturating_sub(MDC_BYTES);
        let has_mdc =
            self.packet.tag == tag::SEIPD && packets.bytes.get(end..).is_some_and(|mdc| mdc.starts_with(&MDC_HEADER));
        let end = if has_mdc { end } else { packets.bytes.len() };
        Ok(Decrypted { packets: packets.slice(skipped..end), has_end: has_mdc })
    }
}

/// Marks the parts of `plaintext` that were decrypted from damaged `ciphertext`. CFB also garbles the next block.
fn mark_garbled_blocks(ciphertext: &Salvaged, plaintext: &mut Collector) {
    let garbled = |damage: Range<u64>| damage.start..damage.end.saturating_add(to_u64(2 * MAX_BLOCK_BYTES));
    // Ciphertext looks random, so zeros stand for bytes that could not be read.
    for zeros in ciphertext.zero_runs(ZERO_BYTES) {
        plaintext.mark(garbled(zeros), Condition::Damaged);
    }
    let mut at = 0;
    while let Some(damage) = ciphertext.first_damage(at..ciphertext.bytes.len()) {
        at = to_usize(damage.end);
        let condition = ciphertext.proof.condition(&damage).max(Condition::Suspect);
        plaintext.mark(garbled(damage), condition);
    }
}
