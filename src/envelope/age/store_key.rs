//! Encrypts what veritar stores about encrypted archives, such as the names of their members.
//!
//! The data is encrypted to an age identity. That identity is stored in an age file of its own, which only the secrets
//! of the archives open. Any number of archives therefore costs one key derivation.

use std::io::{self, Read, Write};

use age::secrecy::{ExposeSecret as _, SecretString};
use age::stream::StreamWriter;
use age::{Decryptor, Encryptor, Identity, Recipient, pq, scrypt};
use sha2::{Digest as _, Sha256};
use veritar_core::{Secret, UsedSecret, hex, to_u64};
use zeroize::Zeroizing;

use super::key_search::SCRYPT_BLOCK_BYTES;

/// This work factor needs 32 MiB, which makes a guess cost more than with the strongest setting of gpg.
const MIN_WORK_FACTOR: u8 = 15;

/// This work factor needs 2 GiB, which is the default limit for archives.
const MAX_WORK_FACTOR: u8 = 21;

/// The key for the stored data of all archives that the same secrets open.
pub struct StoreKey(pq::Identity);

/// Encrypts the bytes that are written to it.
pub struct EncryptingWriter<W: Write>(StreamWriter<W>);

impl StoreKey {
    /// Creates a random key.
    pub fn generate() -> Self {
        Self(pq::Identity::generate())
    }

    /// Returns the work factor of scrypt with which the key is no easier to attack than the archive that `secrets` have
    /// opened. Returns `None` if that needs too much memory.
    pub fn work_factor(secrets: &[UsedSecret]) -> Option<u8> {
        let needed_bytes = secrets.iter().map(|used| used.memory_bytes).max().unwrap_or_default();
        let memory_bytes = |factor: u8| SCRYPT_BLOCK_BYTES.saturating_mul(2_u64.saturating_pow(factor.into()));
        (MIN_WORK_FACTOR..=MAX_WORK_FACTOR).find(|factor| memory_bytes(*factor) >= needed_bytes)
    }

    /// Returns the key as an age file that can only be opened with all of `secrets`.
    ///
    /// # Errors
    /// The key could not be encrypted.
    pub fn lock(&self, secrets: &[Secret], work_factor: u8) -> io::Result<Vec<u8>> {
        let mut recipient = scrypt::Recipient::new(passphrase_from(secrets));
        recipient.set_work_factor(work_factor.clamp(MIN_WORK_FACTOR, MAX_WORK_FACTOR));
        age::encrypt(&recipient, self.0.to_string().expose_secret().as_bytes()).map_err(io::Error::other)
    }

    /// Reverses [`Self::lock`]. Returns `None` if the secrets are wrong or the file is damaged.
    pub fn unlock(locked: &[u8], secrets: &[Secret], work_factor: u8) -> Option<Self> {
        let mut identity = scrypt::Identity::new(passphrase_from(secrets));
        identity.set_max_work_factor(work_factor.min(MAX_WORK_FACTOR));
        let text = Zeroizing::new(age::decrypt(&identity, locked).ok()?);
        str::from_utf8(&text).ok()?.parse().ok().map(Self)
    }

    /// Starts an age file in `out`.
    ///
    /// # Errors
    /// The header could not be written.
    pub fn encrypt<W: Write>(&self, out: W) -> io::Result<EncryptingWriter<W>> {
        let recipient: &dyn Recipient = &self.0.to_public();
        let encryptor = Encryptor::with_recipients(std::iter::once(recipient)).map_err(io::Error::other)?;
        encryptor.wrap_output(out).map(EncryptingWriter)
    }

    /// Returns the content of the age file in `input`, or `None` if it was not written with this key.
    pub fn decrypt<R: Read>(&self, input: R) -> Option<impl Read + use<R>> {
        let identity: &dyn Identity = &self.0;
        Decryptor::new(input).ok()?.decrypt(std::iter::once(identity)).ok()
    }
}

/// age takes one passphrase in UTF-8, but an archive can need several secrets of any bytes.
fn passphrase_from(secrets: &[Secret]) -> SecretString {
    let mut hasher = Sha256::new();
    for secret in secrets {
        hasher.update(to_u64(secret.reveal().len()).to_le_bytes());
        hasher.update(secret.reveal());
    }
    let digest: Zeroizing<[u8; 32]> = Zeroizing::new(hasher.finalize().into());
    SecretString::from(Zeroizing::new(hex(digest.as_slice())).as_str())
}

impl<W: Write> EncryptingWriter<W> {
    /// Writes the last chunk, and returns the inner writer.
    ///
    /// # Errors
    /// The chunk could not be written.
    pub fn finish(self) -> io::Result<W> {
        self.0.finish()
    }
}

impl<W: Write> Write for EncryptingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
