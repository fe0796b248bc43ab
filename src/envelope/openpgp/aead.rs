//! AEAD-encrypted packets: SEIPD v2 (RFC 9580, section 5.13.2) and GnuPG's packet 20 (RFC 4880bis, section 5.16).
//!
//! ```text
//! SEIPD v2   2 │ cipher │ mode │ chunk size │ salt (32) │ chunks │ final tag
//! packet 20  1 │ cipher │ mode │ chunk size │ nonce     │ chunks │ final tag
//! ```
//!
//! AEAD is authenticated encryption: the data is split into chunks, and each has a tag that proves it is unchanged. The
//! two packets differ only in how they derive the key, the nonces and the associated data of the chunks.

use sequoia_openpgp::crypto::SessionKey;
use sequoia_openpgp::crypto::aead::SEIPv2Schedule;
use sequoia_openpgp::types::{AEADAlgorithm, SymmetricAlgorithm};
use veritar_core::Limits;
use zeroize::Zeroizing;

use super::aead_chunks::{ChunkCipher, ChunkDecryptor, KeySchedule, TAG_BYTES, last_chunk};
use super::cipher::Cipher;
use super::reader::Decryptor;
use super::scheme::{CandidateKey, EncryptionScheme, KeyMatch, SessionKeyVersion};

/// The largest chunk size octet that RFC 9580 allows: 4 MiB.
const MAX_SEIPD2_CHUNK_SIZE: u8 = 16;

const SALT_BYTES: usize = 32;

/// The parameters are one byte each for the cipher, the mode and the chunk size.
pub(super) const PARAMETER_BYTES: usize = 3;

#[derive(Clone)]
pub(super) struct Aead {
    format: AeadFormat,
    cipher: Cipher,
    algorithm: SymmetricAlgorithm,
    mode: AEADAlgorithm,
    /// The chunk size as it is encoded in the packet.
    chunk_size: u8,
    pub(super) chunk_bytes: usize,
    /// The salt of SEIPD v2 or the nonce of packet 20.
    pub(super) salt: Vec<u8>,
    threads: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AeadFormat {
    Seipd2,
    Gnupg,
}

pub(super) enum ParameterError {
    Unsupported(String),
    Truncated,
    Malformed(String),
    LimitExceeded(String),
}

impl AeadFormat {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Seipd2 => "SEIPD v2",
            Self::Gnupg => "GnuPG OCB (packet 20)",
        }
    }

    /// The length of the salt or nonce that follows `parameters`.
    pub(super) fn salt_bytes(self, parameters: &[u8]) -> usize {
        match (self, parameters.get(1)) {
            (Self::Seipd2, _) => SALT_BYTES,
            (Self::Gnupg, Some(mode)) => AEADAlgorithm::from(*mode).nonce_size().unwrap_or(0),
            (Self::Gnupg, None) => 0,
        }
    }
}

impl Aead {
    /// Interprets the header of an encrypted packet: its parameters and its salt or nonce.
    pub(super) fn new(
        format: AeadFormat,
        parameters: &[u8],
        salt: Vec<u8>,
        limits: &Limits,
        threads: usize,
    ) -> Result<Self, ParameterError> {
        let &[cipher, mode, chunk_size] = parameters else { return Err(ParameterError::Truncated) };
        let unsupported = ParameterError::Unsupported;
        let algorithm = SymmetricAlgorithm::from(cipher);
        let cipher = Cipher::from_id(cipher).ok_or_else(|| unsupported(format!("cipher algorithm {cipher}")))?;
        let mode = AEADAlgorithm::from(mode);
        let nonce_bytes = mode.nonce_size().map_err(|_| unsupported(format!("AEAD mode {mode}")))?;
        if !is_supported(algorithm, mode, cipher, nonce_bytes) {
            return Err(unsupported(format!("{} in {mode} mode", cipher.name)));
        }
        if salt.len() != format.salt_bytes(parameters) {
            return Err(ParameterError::Truncated);
        }
        let exponent = u32::from(chunk_size).saturating_add(6);
        if format == AeadFormat::Seipd2 && chunk_size > MAX_SEIPD2_CHUNK_SIZE {
            let message = format!("chunk size of 2^{exponent} bytes exceeds the maximum of 2^22");
            return Err(ParameterError::Malformed(message));
        }
        let bytes = 2_u64.saturating_pow(exponent);
        let limit = limits.openpgp_chunk_bytes;
        let chunk_bytes = match usize::try_from(bytes) {
            Ok(chunk_bytes) if bytes <= limit => chunk_bytes,
            _ => {
                let message =
                    format!("chunk size of 2^{exponent} bytes exceeds the limit (--limit openpgp-chunk-bytes={limit})");
                return Err(ParameterError::LimitExceeded(message));
            }
        };
        Ok(Self { format, cipher, algorithm, mode, chunk_size, chunk_bytes, salt, threads })
    }

    pub(super) fn chunk_cipher(&self, key: &[u8]) -> Option<ChunkCipher> {
        if key.len() != self.cipher.key_bytes {
            return None;
        }
        let key = SessionKey::from(key);
        let schedule = match self.format {
            AeadFormat::Seipd2 => {
                let schedule = SEIPv2Schedule::new(&key, self.algorithm, self.mode, self.chunk_bytes, &self.salt);
                KeySchedule::Seipd2(schedule.ok()?)
            }
            AeadFormat::Gnupg => {
                // The packet's first octet, then the version and the parameters.
                let associated_data = [0xd4, 1, self.algorithm.into(), self.mode.into(), self.chunk_size];
                KeySchedule::Gnupg { key, nonce: self.salt.clone(), associated_data }
            }
        };
        Some(ChunkCipher { algorithm: self.algorithm, mode: self.mode, schedule })
    }
}

impl EncryptionScheme for Aead {
    fn name(&self) -> &'static str {
        self.format.name()
    }

    fn cipher(&self) -> Option<Cipher> {
        Some(self.cipher)
    }

    fn aead_mode(&self) -> Option<String> {
        Some(format!("{}, chunks of {} bytes", self.mode, self.chunk_bytes))
    }

    fn accepts(&self, session_key: SessionKeyVersion) -> bool {
        use crate::openpgp::scheme::SessionKeyVersion::{Pkesk, Skesk};
        match self.format {
            AeadFormat::Seipd2 => matches!(session_key, Pkesk(6) | Skesk(6)),
            AeadFormat::Gnupg => matches!(session_key, Pkesk(3) | Skesk(4 | 5)),
        }
    }

    fn head_bytes(&self) -> usize {
        // The test needs a chunk with its tag, and enough further bytes to know whether it is the last chunk.
        self.chunk_bytes.saturating_add(2 * TAG_BYTES)
    }

    fn min_body_bytes(&self) -> usize {
        TAG_BYTES
    }

    fn test_key(&self, key: &CandidateKey, head: &[u8]) -> KeyMatch {
        if key.cipher.is_some_and(|cipher| cipher.name != self.cipher.name) {
            return KeyMatch::No;
        }
        let Some(cipher) = self.chunk_cipher(&key.key) else { return KeyMatch::No };
        let chunk = if head.len() >= self.head_bytes() {
            head.get(..self.chunk_bytes.saturating_add(TAG_BYTES))
        } else {
            last_chunk(head)
        };
        let is_valid = match chunk {
            None => cipher.verify_final_tag(0, 0, head),
            Some(chunk) => {
                let mut plaintext = Zeroizing::new(vec![0; chunk.len().saturating_sub(TAG_BYTES)]);
                cipher.decrypt(0, chunk, &mut plaintext)
            }
        };
        if is_valid { KeyMatch::Certain } else { KeyMatch::No }
    }

    fn decryptor(&self, key: &CandidateKey, head: Vec<u8>) -> Option<Box<dyn Decryptor>> {
        Some(Box::new(ChunkDecryptor::new(self.chunk_cipher(&key.key)?, self.chunk_bytes, head, self.threads)))
    }
}

/// Whether sequoia-openpgp's backend has this cipher in this mode.
fn is_supported(algorithm: SymmetricAlgorithm, mode: AEADAlgorithm, cipher: Cipher, nonce_bytes: usize) -> bool {
    let (key, nonce) = (SessionKey::from(vec![0; cipher.key_bytes]), vec![0; nonce_bytes]);
    cipher.block_bytes == 16
        && mode.context(algorithm, &key, &[], &nonce).and_then(|builder| builder.for_decryption()).is_ok()
}
