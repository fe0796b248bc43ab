//! Writes an OpenPGP message.
//!
//! The archive is wrapped in a literal data packet, which is encrypted with a random session key. The result is the
//! encrypted data packet (SEIPD). The session-key packets at the start hold that key, encrypted once for each recipient
//! (PKESK) and each passphrase (SKESK).
//!
//! ```text
//! PKESK … SKESK … SEIPD( literal( the archive ) )
//! ```
//! The session-key packets are created one by one with sequoia-openpgp. Its `Encryptor` could create them, but it would
//! choose SEIPD version 2 whenever all certificates allow it, and would keep the passphrases in memory until the end.
//! The encrypted packet is written by [`seipd1`](super::seipd1) for version 1, and by sequoia for version 2.

use std::io::{self, Write};

use sequoia_openpgp::crypto::{Password, S2K, SessionKey};
use sequoia_openpgp::packet::pkesk::{PKESK3, PKESK6};
use sequoia_openpgp::packet::skesk::{SKESK4, SKESK6};
use sequoia_openpgp::packet::{PKESK, SKESK};
use sequoia_openpgp::serialize::Marshal as _;
use sequoia_openpgp::serialize::stream::{Encryptor, LiteralWriter, Message};
use sequoia_openpgp::types::{AEADAlgorithm, DataFormat, HashAlgorithm, SymmetricAlgorithm};
use sequoia_openpgp::{Packet, anyhow};
use veritar_core::{Limits, Secret, to_u64};

use super::certificates::{EncryptionKey, encryption_keys};
use super::error::{EncryptError, error_chain};
use super::seipd1::Seipd1Writer;
use super::shared_writer::SharedWriter;
use super::{Encryption, SeipdVersion};

const CIPHER: SymmetricAlgorithm = SymmetricAlgorithm::AES256;
const HASH: HashAlgorithm = HashAlgorithm::SHA256;

/// The number of bytes that are hashed to derive a key from a passphrase ("string to key", S2K). This is gpg's default,
/// and the maximum that the format allows.
const S2K_BYTES: u32 = 65_011_712;

/// The mode of authenticated encryption (AEAD) for SEIPD version 2. Every reader must support OCB (RFC 9580).
const AEAD: AEADAlgorithm = AEADAlgorithm::OCB;

/// The validated passphrases and keys that can decrypt a message.
pub(super) struct MessageKeys<'a> {
    passphrases: &'a [Secret],
    recipients: Vec<EncryptionKey>,
    seipd: SeipdVersion,
    s2k_bytes: u32,
}

impl<'a> MessageKeys<'a> {
    pub(super) fn new(encryption: &'a Encryption) -> Result<Self, EncryptError> {
        let passphrases = encryption.passphrases.as_slice();
        if passphrases.is_empty() && encryption.certificates.is_empty() {
            return Err(EncryptError::NoKey);
        }
        for passphrase in passphrases.iter().map(Secret::reveal) {
            if passphrase.is_empty() {
                return Err(EncryptError::EmptyPassphrase);
            }
            if passphrase.iter().any(|byte| matches!(byte, b'\n' | b'\r' | 0)) {
                return Err(EncryptError::MultilinePassphrase);
            }
        }

        let recipients = encryption_keys(&encryption.certificates, encryption.seipd)?;
        let count = passphrases.len().saturating_add(recipients.len());
        let max = Limits::default().openpgp_session_keys;
        if to_u64(count) > max {
            return Err(EncryptError::TooManyKeys { count, max });
        }
        Ok(Self { passphrases, recipients, seipd: encryption.seipd, s2k_bytes: s2k_bytes(encryption) })
    }

    /// Writes the session-key packets, and starts the encrypted packet.
    pub(super) fn start_message<W: Write + Send + 'static>(
        &self,
        writer: &SharedWriter<W>,
    ) -> Result<MessageWriter<W>, EncryptError> {
        // The keys are prepared first, so that nothing has been written if that fails.
        let session_key = SessionKey::new(CIPHER.key_size().map_err(openpgp_error)?).map_err(openpgp_error)?;
        let packets = self.session_key_packets(&session_key).map_err(openpgp_error)?;

        if self.seipd == SeipdVersion::V1 {
            let mut out = writer.share();
            // `Seipd1Writer::new` writes nothing yet, so the session-key packets still come first in the output.
            let body = Seipd1Writer::new(writer.share(), &session_key)?;
            let serialized = packets.iter().try_for_each(|packet| packet.serialize(&mut out));
            serialized.map_err(|error| EncryptError::Write(writer.fail(io_error(error))))?;
            return Ok(MessageWriter::V1(Box::new(body)));
        }

        let start_version_2 = || {
            let mut message = Message::new(writer.share());
            for packet in packets {
                packet.serialize(&mut message)?;
            }
            let encryptor = Encryptor::with_session_key(message, CIPHER, session_key)?.aead_algo(AEAD);
            LiteralWriter::new(encryptor.build()?).format(DataFormat::Binary).build()
        };
        let message =
            start_version_2().map_err(|error: anyhow::Error| EncryptError::Write(writer.fail(io_error(error))))?;
        Ok(MessageWriter::V2(message))
    }

    fn session_key_packets(&self, session_key: &SessionKey) -> sequoia_openpgp::Result<Vec<Packet>> {
        let mut packets = Vec::new();
        for key in &self.recipients {
            let packet: PKESK = match self.seipd {
                SeipdVersion::V1 => PKESK3::for_recipient(CIPHER, session_key, key)?.into(),
                SeipdVersion::V2 => PKESK6::for_recipient(session_key, key)?.into(),
            };
            packets.push(packet.into());
        }
        for passphrase in self.passphrases {
            let password = Password::from(passphrase.reveal());
            let s2k = S2K::new_iterated(HASH, self.s2k_bytes)?;
            let packet: SKESK = match self.seipd {
                SeipdVersion::V1 => SKESK4::with_password(CIPHER, CIPHER, s2k, session_key, &password)?.into(),
                SeipdVersion::V2 => SKESK6::with_password(CIPHER, CIPHER, AEAD, s2k, session_key, &password)?.into(),
            };
            packets.push(packet.into());
        }
        Ok(packets)
    }
}

/// Returns [`S2K_BYTES`], unless a test asks for less. The tests derive thousands of keys.
fn s2k_bytes(encryption: &Encryption) -> u32 {
    const WEAK_BYTES: u32 = 1 << 20;
    let is_requested = || encryption.has_weak_s2k || std::env::var_os("VERITAR_TEST_WEAK_S2K").is_some();
    if cfg!(allows_weak_s2k) && is_requested() { WEAK_BYTES } else { S2K_BYTES }
}

/// Encrypts the content of a message.
pub(super) enum MessageWriter<W: Write + Send + 'static> {
    V1(Box<Seipd1Writer<SharedWriter<W>>>),
    V2(Message<'static>),
}

impl<W: Write + Send + 'static> MessageWriter<W> {
    /// Ends the message. `last_packets` are encrypted after the literal packet.
    pub(super) fn finish(self, last_packets: &[u8]) -> io::Result<()> {
        match self {
            Self::V1(body) => body.finish(last_packets),
            Self::V2(literal) => {
                let mut encryptor = literal.finalize_one().map_err(io_error)?.ok_or(io::ErrorKind::BrokenPipe)?;
                encryptor.write_all(last_packets)?;
                encryptor.finalize().map_err(io_error)
            }
        }
    }
}

impl<W: Write + Send + 'static> Write for MessageWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::V1(body) => body.write(bytes),
            Self::V2(message) => message.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::V1(body) => body.flush(),
            Self::V2(message) => message.flush(),
        }
    }
}

/// Converts an error of the library. If the inner writer caused it, returns the original I/O error.
fn io_error(error: anyhow::Error) -> io::Error {
    error.downcast::<io::Error>().unwrap_or_else(|error| io::Error::other(error_chain(&error)))
}

fn openpgp_error(error: anyhow::Error) -> EncryptError {
    EncryptError::OpenPgp(error_chain(&error))
}
