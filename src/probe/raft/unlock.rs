//! Removes the autolock from a key file. It decrypts the private key and the keys of the Raft log, and writes them in
//! the form that Docker uses without autolock.
//!
//! The key file of a Docker Swarm node is a PEM block with the node's private key. Its headers hold the keys that
//! encrypt the Raft log, in which the Swarm stores its state. *Autolock* encrypts all these keys with an *unlock key*.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use veritar_core::Secret;
use zeroize::Zeroizing;

use super::encryption::{KEY_BYTES, MaybeEncrypted};
use super::key_file::{PemFile, SwarmKeyFile};
use super::unlock_key::UnlockKey;
use crate::pki::{DecryptionError, decrypt_pkcs8, decrypt_traditional, is_intact_private_key};
use crate::result::ProbeResult;

/// Go's `encoding/pem` writes lines of this length.
const LINE_BYTES: usize = 64;
/// An upper bound for the size of all PEM headers together.
const HEADER_BYTES: usize = 512;
/// [`KEY_BYTES`] as the one-byte length of a protobuf field.
const PLAIN_KEY_LENGTH: u8 = 32;

/// Why a key file could not be unlocked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnlockError {
    /// The key file is damaged.
    Damaged(&'static str),
    /// None of the unlock keys decrypts it.
    WrongKey,
    /// It is encrypted in a way that no known engine uses.
    Unsupported,
}

impl From<DecryptionError> for UnlockError {
    fn from(error: DecryptionError) -> Self {
        match error {
            DecryptionError::Damaged => Self::Damaged("encryption parameters of the private key are invalid"),
            DecryptionError::Unsupported => Self::Unsupported,
            DecryptionError::WrongPassword => Self::WrongKey,
        }
    }
}

/// Returns the content of `key_file` (`swarm-node.key`) without encryption, or `None` if it is not encrypted. The
/// unlock keys are tried in turn.
///
/// The header `kek-version`, which counts the unlock keys, is reset to 0, its value without autolock. Otherwise,
/// turning autolock on again could create an unlock key with the version that the file already has, and Docker would
/// refuse that key.
///
/// # Errors
/// See [`UnlockError`].
pub fn unlock_key_file(key_file: &[u8], unlock_keys: &[UnlockKey]) -> Result<Option<Secret>, UnlockError> {
    let file = PemFile::parse(key_file).map_err(UnlockError::Damaged)?;
    let keys = file.check(&mut ProbeResult::default()).map_err(UnlockError::Damaged)?;
    if !file.is_encrypted && !keys.is_locked() {
        return Ok(None);
    }

    for unlock_key in unlock_keys {
        match decrypt(&file, &keys, unlock_key) {
            Err(UnlockError::WrongKey) => {}
            outcome => return outcome.map(Some),
        }
    }
    Err(UnlockError::WrongKey)
}

/// Decrypts all keys in the file, and returns the content of an equivalent file without encryption.
fn decrypt(file: &PemFile<'_>, keys: &SwarmKeyFile, unlock_key: &UnlockKey) -> Result<Secret, UnlockError> {
    // The log keys come first because they are authenticated, so they reliably reveal a wrong unlock key.
    let current = keys.current.as_ref().map(|key| decrypt_log_key(key, unlock_key)).transpose()?;
    let pending = keys.pending.as_ref().map(|key| decrypt_log_key(key, unlock_key)).transpose()?;
    let (label, private_key) = match file.dek_info {
        _ if !file.is_encrypted => (file.label, Ok(file.body.clone())),
        Some(dek_info) => (file.label, decrypt_traditional(dek_info, &file.body, unlock_key.reveal())),
        None => ("PRIVATE KEY", decrypt_pkcs8(&file.body, unlock_key.reveal())),
    };
    // If the unlock key has decrypted a log key, it is right. A failure on the private key then means damage.
    let is_key_proven = current.is_some() && keys.is_locked();
    let private_key = match private_key {
        Ok(private_key) if is_intact_private_key(&private_key) => private_key,
        Err(DecryptionError::WrongPassword) if !is_key_proven => return Err(UnlockError::WrongKey),
        Ok(_) | Err(DecryptionError::WrongPassword) => {
            return Err(UnlockError::Damaged("the unlock key is correct, but the private key is damaged"));
        }
        Err(error) => return Err(error.into()),
    };

    let mut headers = Zeroizing::new(String::with_capacity(HEADER_BYTES));
    headers.push_str("kek-version: 0\n");
    push_log_key(&mut headers, "raft-dek: ", current.as_deref());
    if file.needs_rotation {
        headers.push_str("raft-dek-needs-rotation: true\n");
    }
    push_log_key(&mut headers, "raft-dek-pending: ", pending.as_deref());
    Ok(encode_pem(label, &headers, &private_key))
}

fn encode_pem(label: &str, headers: &str, private_key: &[u8]) -> Secret {
    let body = Zeroizing::new(STANDARD.encode(private_key));
    // The buffer must never grow, because that would leave copies of the keys in freed memory.
    let mut text = Vec::with_capacity(HEADER_BYTES.saturating_add(body.len().saturating_mul(2)));
    for part in ["-----BEGIN ", label, "-----\n", headers, "\n"] {
        text.extend_from_slice(part.as_bytes());
    }
    for line in body.as_bytes().chunks(LINE_BYTES) {
        text.extend_from_slice(line);
        text.push(b'\n');
    }
    for part in ["-----END ", label, "-----\n"] {
        text.extend_from_slice(part.as_bytes());
    }
    Secret::new(text)
}

/// Adds a header that holds the key as an unencrypted `MaybeEncryptedRecord`, which has only field 2 (tag 0x12).
fn push_log_key(headers: &mut String, name: &str, key: Option<&[u8; KEY_BYTES]>) {
    let Some(key) = key else { return };
    let mut record = Zeroizing::new(Vec::with_capacity(KEY_BYTES + 2));
    record.extend_from_slice(&[0x12, PLAIN_KEY_LENGTH]);
    record.extend_from_slice(key);
    headers.push_str(name);
    STANDARD.encode_string(&record, headers);
    headers.push('\n');
}

fn decrypt_log_key(key: &MaybeEncrypted, unlock_key: &UnlockKey) -> Result<Zeroizing<[u8; KEY_BYTES]>, UnlockError> {
    let key = match key {
        MaybeEncrypted::Plain(secret) => Zeroizing::new(secret.reveal().to_vec()),
        MaybeEncrypted::Unknown(_) => return Err(UnlockError::Unsupported),
        encrypted => encrypted.decrypt(unlock_key.reveal()).ok_or(UnlockError::WrongKey)?,
    };
    let key = key.as_slice().try_into().map(Zeroizing::new);
    key.map_err(|_| UnlockError::Damaged("key of the Raft log has the wrong length"))
}
