//! Opens the encrypted packet of a message: finds the session key and starts decryption.
//!
//! Even if no key is found, the packet is read to its end. This reveals truncation, and distinguishes a wrong key from
//! damage at the start of the data.

use std::io;

use veritar_core::{Limits, SecretProvider, code, to_u64};

use super::aead::{Aead, AeadFormat, PARAMETER_BYTES, ParameterError};
use super::context::StreamEnd;
use super::key_search::{NoKeyReason, SearchResult, find_session_key};
use super::packet::{PacketHeader, tag};
use super::reader::{IntegrityCheck, PacketReader, StreamSource};
use super::report::{Encryption, ReportBuilder};
use super::scheme::{CandidateKey, EncryptionScheme};
use super::sed::Sed;
use super::seipd1::{Seipd1, TAIL_BYTES};
use super::session_keys::SessionKeyPackets;

/// The body of the SKESK packet that is assumed if an old SED message has none. It selects the cipher IDEA, and the MD5
/// hash of the passphrase as the key (RFC 9580, section 5.7).
pub(super) const IMPLICIT_SKESK: &[u8] = &[4, 1, 0, 1];

/// An encrypted packet whose header `reader` has just read.
pub(super) struct EncryptedPacket<'a> {
    pub(super) reader: &'a mut PacketReader,
    pub(super) report: &'a mut ReportBuilder,
    pub(super) limits: &'a Limits,
    pub(super) allow_unauthenticated: bool,
}

impl EncryptedPacket<'_> {
    /// Finds the key and starts decryption. If that fails, it adds the reason to the report and returns false.
    pub(super) fn open(
        mut self,
        header: PacketHeader,
        session_keys: &mut SessionKeyPackets,
        secrets: &mut dyn SecretProvider,
    ) -> io::Result<bool> {
        let is_unprotected = header.tag == tag::SED;
        self.report.encrypted_offset = self.reader.input_offset();
        self.report.encryption = if is_unprotected { Encryption::Unprotected } else { Encryption::Locked };
        self.report.set_framing(header.length);
        let scheme = self.read_scheme(header.tag)?;
        if let Some(scheme) = &scheme {
            self.report.set_scheme(&**scheme);
        }
        self.report.set_session_keys(session_keys);
        let Some(scheme) = scheme else { return Ok(false) };
        if is_unprotected {
            self.report.set_unprotected();
            if !self.allow_unauthenticated {
                return Ok(false);
            }
            if session_keys.is_empty() {
                session_keys.add_skesk(IMPLICIT_SKESK);
            }
        }
        session_keys.retain_accepted(&*scheme);
        self.decrypt(&*scheme, session_keys, secrets)
    }

    /// Reads the version and parameters. Returns `None` if they are unsupported or invalid.
    fn read_scheme(&mut self, tag: u8) -> io::Result<Option<Box<dyn EncryptionScheme>>> {
        if tag == tag::SED {
            return Ok(Some(Box::new(Sed)));
        }
        let Some(version) = self.reader.read(1)?.first().copied() else {
            self.report.packet = Some(if tag == tag::SEIPD { "SEIPD" } else { AeadFormat::Gnupg.name() });
            if self.reader.packet_end() == Some(StreamEnd::Complete) {
                self.reader.record_malformed("encrypted packet is empty");
            }
            return Ok(None);
        };
        let offset = self.report.encrypted_offset;
        let format = match (tag, version) {
            (tag::SEIPD, 1) => {
                return Ok(Some(Box::new(Seipd1 { allow_missing_mdc: self.allow_unauthenticated })));
            }
            (tag::SEIPD, 2) => AeadFormat::Seipd2,
            (tag::GNUPG_AEAD, 1) => AeadFormat::Gnupg,
            _ => {
                let name = if tag == tag::SEIPD { "SEIPD of unknown version" } else { "GnuPG's packet 20" };
                self.report.packet = Some(name);
                let message = format!("unsupported version {version} of encrypted packet {tag}");
                self.report.add(&code::OPENPGP_UNSUPPORTED, offset, message);
                return Ok(None);
            }
        };
        self.report.packet = Some(format.name());
        let parameters = self.reader.read(PARAMETER_BYTES)?;
        let salt = self.reader.read(format.salt_bytes(&parameters))?;
        match Aead::new(format, &parameters, salt, self.limits, self.reader.context.threads) {
            Ok(aead) => return Ok(Some(Box::new(aead))),
            Err(ParameterError::Unsupported(feature)) => {
                let message = format!("{} with unsupported {feature}", format.name());
                self.report.add(&code::OPENPGP_UNSUPPORTED, offset, message);
            }
            // The file itself ends inside the parameters, and the reader has already recorded the truncation.
            Err(ParameterError::Truncated) if self.reader.packet_end() == Some(StreamEnd::Failed) => {}
            Err(ParameterError::Truncated) => {
                self.reader.record_malformed("encrypted packet is too short for its parameters");
            }
            Err(ParameterError::Malformed(message)) => self.reader.record_malformed(message),
            Err(ParameterError::LimitExceeded(message)) => self.report.add(&code::LIMIT_REACHED, offset, message),
        }
        Ok(None)
    }

    /// Tests the keys on the start of the body. If one fits, the reader continues with the decrypted packets.
    /// Otherwise, this reports the reason and returns false.
    fn decrypt(
        mut self,
        scheme: &dyn EncryptionScheme,
        session_keys: &SessionKeyPackets,
        secrets: &mut dyn SecretProvider,
    ) -> io::Result<bool> {
        let head = self.reader.read(scheme.head_bytes())?;
        if head.len() < scheme.min_body_bytes() {
            self.report_short_body();
            return Ok(false);
        }
        if head.len() < scheme.head_bytes() && self.reader.packet_end() == Some(StreamEnd::Failed) {
            return Ok(false);
        }
        match find_session_key(session_keys, scheme, &head, secrets, self.limits)? {
            SearchResult::Found(key) => {
                self.report.set_key(&key);
                let Some(decryptor) = scheme.decryptor(&key, head) else { return Ok(false) };
                self.reader.push(StreamSource::Decrypted(decryptor));
                self.report.encryption = Encryption::Decrypted(None);
                Ok(true)
            }
            SearchResult::NotFound { reason, rejected } => {
                self.explain_rejection(scheme, head, reason, &rejected)?;
                Ok(false)
            }
        }
    }

    /// Reports a body that is too short to be valid under any key.
    fn report_short_body(&mut self) {
        if self.reader.packet_end() != Some(StreamEnd::Complete) {
            // The file is truncated, which the reader has already recorded.
            return;
        }
        if self.report.encryption == Encryption::Unprotected {
            self.reader.record_malformed("encrypted packet is too short for any content");
        } else {
            // The body has no room for its MDC or authentication tag, so no key could pass the integrity check.
            self.report.encryption = Encryption::Decrypted(Some(IntegrityCheck::Failed));
        }
    }

    /// Reads the body to its end, and returns its last [`TAIL_BYTES`]. `head` is the part that was already read.
    fn read_tail(&mut self, head: Vec<u8>) -> io::Result<Vec<u8>> {
        let mut tail = head;
        loop {
            let available = self.reader.available()?;
            if available == 0 {
                return Ok(tail);
            }
            let body = self.reader.buffered().get(..available).unwrap_or_default();
            tail.extend_from_slice(body.get(available.saturating_sub(TAIL_BYTES)..).unwrap_or_default());
            tail.drain(..tail.len().saturating_sub(TAIL_BYTES));
            self.reader.consume(available);
        }
    }

    /// Reads the rest of the body and reports why it could not be decrypted. The `rejected` keys failed on the start of
    /// the data, which also happens to the right key if that start is damaged. They therefore get a second test on the
    /// end of the data.
    fn explain_rejection(
        &mut self,
        scheme: &dyn EncryptionScheme,
        head: Vec<u8>,
        reason: NoKeyReason,
        rejected: &[CandidateKey],
    ) -> io::Result<()> {
        let head_bytes = to_u64(head.len());
        // The version and parameters come before the head.
        let data_start = self.reader.body_position().saturating_sub(head_bytes);
        let tail = self.read_tail(head)?;
        let data_bytes = self.reader.body_position().saturating_sub(data_start);

        let is_right = |key: &&CandidateKey| key.is_certain || scheme.matches_tail(key, &tail, data_bytes);
        let is_complete = self.reader.packet_end() == Some(StreamEnd::Complete);
        let right_key = if is_complete { rejected.iter().find(is_right) } else { None };
        match right_key {
            Some(_) if self.report.encryption == Encryption::Unprotected => {
                self.reader.record_malformed("encrypted data is damaged at its start");
            }
            Some(key) => {
                self.report.set_key(key);
                self.report.encryption = Encryption::Decrypted(Some(IntegrityCheck::Failed));
            }
            None => self.report.add_no_key(match reason {
                // Without the end of the packet, a wrong passphrase cannot be distinguished from a damaged start.
                NoKeyReason::PassphraseWrong(message) if !is_complete && !rejected.is_empty() => {
                    NoKeyReason::PassphraseWrong(message + ", or the start of the message is also damaged")
                }
                reason => reason,
            }),
        }
        Ok(())
    }
}
