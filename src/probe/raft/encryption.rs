//! Decrypts SwarmKit's `MaybeEncryptedRecord`, the form in which it stores data keys, log entries and snapshots.
//!
//! A record may arrive before its key, so it has to be held in memory. To save memory, a large record can be
//! *shortened* to its first bytes, which are enough to tell whether a key is the right one.
//!
//! SwarmKit is the library behind Docker Swarm. It has two ciphers, NaCl's *secretbox* and *Fernet*, whose encrypted
//! messages are called tokens. Both add an authentication *tag*, which proves that the key is right and the record
//! intact.

use aes::Aes128;
use aes::cipher::block_padding::{NoPadding, Pkcs7};
use aes::cipher::{BlockModeDecrypt as _, KeyIvInit as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use crypto_secretbox::XSalsa20Poly1305;
use crypto_secretbox::aead::{Aead as _, KeyInit as OlderKeyInit};
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use veritar_core::Secret;
use zeroize::Zeroizing;

use super::protobuf::{FieldValue, ProtobufFields};

/// Length of the data-encryption key (DEK) and of the key-encryption key (KEK).
pub(super) const KEY_BYTES: usize = 32;
const NONCE_BYTES: usize = 24;
/// A Fernet token starts with this byte, followed by a timestamp and the initialization vector.
const FERNET_VERSION: u8 = 0x80;
const FERNET_TIME_BYTES: usize = 8;
/// Version, time and initialization vector of a Fernet token.
const FERNET_HEADER_BYTES: usize = 25;
const FERNET_TAG_BYTES: usize = 32;
const SECRETBOX_TAG_BYTES: usize = 16;
/// A shortened record keeps this many bytes of its content, which are two AES blocks.
const START_BYTES: usize = 32;
/// Smaller records are never shortened. This protects the entries that add or remove a manager: they are small, and
/// `is_message_start` does not recognise their format.
const MIN_SHORTENED_BYTES: usize = 1 << 10;

#[derive(Clone)]
pub(super) enum MaybeEncrypted {
    Plain(Secret),
    /// NaCl's secretbox: XSalsa20 and Poly1305.
    Secretbox {
        nonce: [u8; NONCE_BYTES],
        ciphertext: Vec<u8>,
    },
    /// A Fernet token in base64: AES-128-CBC and HMAC-SHA256.
    Fernet(Vec<u8>),
    /// The number of an unsupported cipher.
    Unknown(u64),
    /// Only the start of a record. It is enough to test a key, but not to authenticate the record.
    Shortened(Box<Self>),
}

impl MaybeEncrypted {
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        // The protobuf fields are the algorithm (1), the data (2) and the nonce (3).
        let (mut algorithm, mut data, mut nonce) = (0, &[][..], &[][..]);
        let mut fields = ProtobufFields(bytes);
        while let Some((field, value)) = fields.next().ok()? {
            match (field, value) {
                (1, FieldValue::Number(number)) => algorithm = number,
                (2, FieldValue::Bytes(bytes)) => data = bytes,
                (3, FieldValue::Bytes(bytes)) => nonce = bytes,
                _ => return None,
            }
        }
        Self::new(algorithm, data, nonce)
    }

    pub(super) fn new(algorithm: u64, data: &[u8], nonce: &[u8]) -> Option<Self> {
        Some(match algorithm {
            0 => Self::Plain(Secret::new(data.to_vec())),
            1 => Self::Secretbox { nonce: nonce.try_into().ok()?, ciphertext: data.to_vec() },
            2 => Self::Fernet(data.to_vec()),
            other => Self::Unknown(other),
        })
    }

    pub(super) fn cipher(&self) -> &'static str {
        match self {
            Self::Plain(_) => "none",
            Self::Secretbox { .. } => "secretbox",
            Self::Fernet(_) => "fernet",
            Self::Unknown(_) => "unknown",
            Self::Shortened(start) => start.cipher(),
        }
    }

    /// Approximate memory that the record occupies.
    pub(super) fn memory_bytes(&self) -> usize {
        let data = match self {
            Self::Plain(secret) => secret.reveal().len(),
            Self::Secretbox { ciphertext, .. } | Self::Fernet(ciphertext) => ciphertext.len(),
            Self::Unknown(_) => 0,
            Self::Shortened(start) => return start.memory_bytes().saturating_add(size_of::<Self>()),
        };
        // The constant is a rough allowance for the enum itself and its allocation.
        data.saturating_add(128)
    }

    /// Keeps only the start of a large record.
    pub(super) fn shorten(&mut self) {
        let (content, kept_bytes) = match self {
            Self::Secretbox { ciphertext, .. } => (ciphertext, SECRETBOX_TAG_BYTES + START_BYTES),
            // The token is in base64, where four characters encode three bytes. The 57 kept bytes are a multiple of
            // three, so the token can be cut after exactly 76 characters.
            Self::Fernet(token) => (token, (FERNET_HEADER_BYTES + START_BYTES) / 3 * 4),
            _ => return,
        };
        if content.len() >= MIN_SHORTENED_BYTES {
            *content = content.get(..kept_bytes).unwrap_or_default().to_vec();
            // `Unknown(0)` only stands in while the record is moved into the box.
            let start = std::mem::replace(self, Self::Unknown(0));
            *self = Self::Shortened(Box::new(start));
        }
    }

    pub(super) fn shortened(mut self) -> Self {
        self.shorten();
        self
    }

    /// Whether the key decrypts the record.
    pub(super) fn is_decrypted_by(&self, key: &[u8]) -> bool {
        match self {
            Self::Shortened(start) => start.decrypt_start(key).is_some_and(|start| is_message_start(&start)),
            record => record.decrypt(key).is_some(),
        }
    }

    /// Decrypts the start of a record that was shortened, without authentication.
    fn decrypt_start(&self, key: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        match self {
            Self::Secretbox { nonce, ciphertext } => {
                // The library refuses to decrypt a part of a message. But encrypting zeros yields the key stream, which
                // decrypts the ciphertext by XOR. The authentication tag comes first in both, and is dropped.
                let cipher = <XSalsa20Poly1305 as OlderKeyInit>::new_from_slice(key).ok()?;
                let mut start = Zeroizing::new(cipher.encrypt(nonce.into(), [0; START_BYTES].as_slice()).ok()?);
                for (stream_byte, cipher_byte) in start.iter_mut().zip(ciphertext) {
                    *stream_byte ^= cipher_byte;
                }
                start.drain(..SECRETBOX_TAG_BYTES);
                Some(start)
            }
            Self::Fernet(token) => {
                let (_, encryption_key) = key.split_at_checked(KEY_BYTES / 2)?;
                let token = URL_SAFE.decode(token).ok()?;
                let (header, ciphertext) = token.split_at_checked(FERNET_HEADER_BYTES)?;
                let iv = header.strip_prefix(&[FERNET_VERSION])?.get(FERNET_TIME_BYTES..)?;
                let cipher = cbc::Decryptor::<Aes128>::new_from_slices(encryption_key, iv).ok()?;
                cipher.decrypt_padded_vec::<NoPadding>(ciphertext).ok().map(Zeroizing::new)
            }
            _ => None,
        }
    }

    /// Decrypts and authenticates the record. Returns `None` for a plain record, which proves nothing about the key.
    pub(super) fn decrypt(&self, key: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        match self {
            Self::Secretbox { nonce, ciphertext } => {
                let cipher = <XSalsa20Poly1305 as OlderKeyInit>::new_from_slice(key).ok()?;
                cipher.decrypt(nonce.into(), ciphertext.as_slice()).ok().map(Zeroizing::new)
            }
            Self::Fernet(token) => decrypt_fernet(token, key),
            Self::Plain(_) | Self::Unknown(_) | Self::Shortened(_) => None,
        }
    }
}

impl std::fmt::Debug for MaybeEncrypted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "MaybeEncrypted({}, ..)", self.cipher())
    }
}

/// Whether `start` looks like the start of a SwarmKit log entry (`InternalRaftRequest`) or snapshot (`Snapshot`).
///
/// Both have an optional number in field 1 (tag 0x08) and a message in field 2 (tag 0x12). Field 1 of that message is
/// a number (tag 0x08) or another message (tag 0x0A).
fn is_message_start(start: &[u8]) -> bool {
    let mut fields = ProtobufFields(start);
    if let Some(after) = fields.0.strip_prefix(&[0x08]) {
        fields = ProtobufFields(after);
        if fields.varint().is_err() {
            return false;
        }
    }
    let Some(after) = fields.0.strip_prefix(&[0x12]) else { return false };
    fields = ProtobufFields(after);
    fields.varint().is_ok_and(|length| length > 0) && matches!(fields.0.first(), Some(0x08 | 0x0A))
}

/// Decrypts and authenticates a Fernet token. Its timestamp is ignored, because Swarm's tokens do not expire.
fn decrypt_fernet(token: &[u8], key: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let (signing_key, encryption_key) = key.split_at_checked(KEY_BYTES / 2)?;
    let token = URL_SAFE.decode(token).ok()?;
    let (signed, tag) = token.split_at_checked(token.len().checked_sub(FERNET_TAG_BYTES)?)?;
    let mut mac = Hmac::<Sha256>::new_from_slice(signing_key).ok()?;
    mac.update(signed);
    mac.verify_slice(tag).ok()?;
    let (header, ciphertext) = signed.split_at_checked(FERNET_HEADER_BYTES)?;
    let iv = header.strip_prefix(&[FERNET_VERSION])?.get(FERNET_TIME_BYTES..)?;
    let cipher = cbc::Decryptor::<Aes128>::new_from_slices(encryption_key, iv).ok()?;
    cipher.decrypt_padded_vec::<Pkcs7>(ciphertext).ok().map(Zeroizing::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_of_a_fernet_token_shows_whether_the_key_fits() {
        use aes::cipher::BlockModeEncrypt as _;
        let key: Vec<u8> = (0..32).collect();
        let message = [&[0x08, 5, 0x12, 0x90, 0x4E, 0x08, 1][..], &[9; 10_000]].concat();
        let cipher = cbc::Encryptor::<Aes128>::new_from_slices(&key[16..], &[7; 16]).unwrap();
        let token =
            [&[0x80, 0, 0, 0, 0, 0, 0, 0, 0][..], &[7; 16], &cipher.encrypt_padded_vec::<Pkcs7>(&message), &[0; 32]];
        let record = MaybeEncrypted::Fernet(URL_SAFE.encode(token.concat()).into_bytes());
        assert!(!record.is_decrypted_by(&key), "its tag is wrong");
        let start = record.shortened();
        assert!(start.memory_bytes() < 400 && start.is_decrypted_by(&key));
        assert!(!start.is_decrypted_by(&[3; 32]));
    }

    /// The test vector of the Fernet specification, `verify.json`.
    #[test]
    fn published_fernet_token_is_decrypted() {
        let key = URL_SAFE.decode("cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=").unwrap();
        let token =
            "gAAAAAAdwJ6wAAECAwQFBgcICQoLDA0ODy021cpGVWKZ_eEwCGM4BLLF_5CV9dOPmrhuVUPgJobwOz7JcbmrR64jVmpU4IwqDA==";
        let record = MaybeEncrypted::Fernet(token.as_bytes().to_vec());
        assert_eq!(record.decrypt(&key).unwrap().as_slice(), b"hello");
        let mut wrong_key = key.clone();
        wrong_key[0] ^= 1;
        assert!(record.decrypt(&wrong_key).is_none());
        assert!(MaybeEncrypted::Fernet(token.replace("21cp", "22cp").into_bytes()).decrypt(&key).is_none());
    }
}
