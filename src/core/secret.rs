//! Holds passphrases and keys, which are zeroed when they are dropped and are never printed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fmt, io};

use zeroize::Zeroizing;

/// Secret bytes. `Debug` prints a placeholder, and there is no `Display`.
#[derive(Clone)]
pub struct Secret(Zeroizing<Vec<u8>>);

impl Secret {
    /// Takes ownership of the bytes, which are zeroed when the secret is dropped.
    #[must_use]
    pub fn new(bytes: Vec<u8>) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// The secret bytes.
    #[must_use]
    pub fn reveal(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// Provides secrets when an archive needs them, and only then. [`KnownSecrets`] is the simplest provider.
pub trait SecretProvider: Send {
    /// Returns the passphrases to try, in order. The list is empty if there are none.
    ///
    /// # Errors
    /// The passphrases could not be read from their source.
    fn passphrases(&mut self) -> io::Result<Vec<Secret>>;

    /// Like [`Self::passphrases`], but receives the name of the archive so that a prompt can show it.
    ///
    /// # Errors
    /// The passphrases could not be read from their source.
    fn passphrases_for(&mut self, _archive: &str) -> io::Result<Vec<Secret>> {
        self.passphrases()
    }

    /// Asks for one more passphrase after all others have failed to open the archive. Returns `None` if the provider
    /// cannot ask again.
    ///
    /// # Errors
    /// The passphrase could not be read.
    fn another_passphrase(&mut self, _archive: &str) -> io::Result<Option<Secret>> {
        Ok(None)
    }

    /// Returns the secret keys to try, if any. Each is the content of a binary or armored OpenPGP key file, or of an
    /// identity file of age.
    ///
    /// # Errors
    /// The keys could not be read from their source.
    fn secret_keys(&mut self) -> io::Result<Vec<Secret>>;

    /// Returns the Docker Swarm unlock keys to try, if any. Each has the form `SWMKEY-1-…`.
    ///
    /// # Errors
    /// The keys could not be read from their source.
    fn unlock_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }

    /// Says which archives should be encrypted. An unencrypted archive in place of an encrypted one may be a forgery.
    /// This method must not prompt for a secret.
    fn expected_encryption(&self) -> ExpectedEncryption {
        ExpectedEncryption::Unknown
    }

    /// Returns the sidecar file with the encrypted data key of the archive, if it has one.
    ///
    /// # Errors
    /// The file could not be read.
    #[doc(hidden)]
    fn data_key_file(&mut self) -> io::Result<Option<Vec<u8>>> {
        Ok(None)
    }

    /// Receives each secret that has opened a layer of an archive.
    #[doc(hidden)]
    fn note_used(&mut self, _used: UsedSecret) {}
}

/// Lets several threads use one provider, so that a passphrase is only asked for once.
#[derive(Clone)]
pub struct SharedSecrets<'a>(Arc<Mutex<Box<dyn SecretProvider + 'a>>>);

impl<'a> SharedSecrets<'a> {
    /// Shares `secrets`.
    pub fn new(secrets: impl SecretProvider + 'a) -> Self {
        Self(Arc::new(Mutex::new(Box::new(secrets))))
    }

    fn lock(&self) -> MutexGuard<'_, Box<dyn SecretProvider + 'a>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Implements [`SecretProvider`] for `$wrapper` by calling the provider that `$inner` yields for `$this`.
macro_rules! forward_secrets {
    ($wrapper:ty, $this:ident => $inner:expr) => {
        #[deny(clippy::missing_trait_methods)]
        impl SecretProvider for $wrapper {
            fn passphrases(&mut $this) -> io::Result<Vec<Secret>> {
                $inner.passphrases()
            }

            fn passphrases_for(&mut $this, archive: &str) -> io::Result<Vec<Secret>> {
                $inner.passphrases_for(archive)
            }

            fn another_passphrase(&mut $this, archive: &str) -> io::Result<Option<Secret>> {
                $inner.another_passphrase(archive)
            }

            fn secret_keys(&mut $this) -> io::Result<Vec<Secret>> {
                $inner.secret_keys()
            }

            fn unlock_keys(&mut $this) -> io::Result<Vec<Secret>> {
                $inner.unlock_keys()
            }

            fn expected_encryption(&$this) -> ExpectedEncryption {
                $inner.expected_encryption()
            }

            fn data_key_file(&mut $this) -> io::Result<Option<Vec<u8>>> {
                $inner.data_key_file()
            }

            fn note_used(&mut $this, used: UsedSecret) {
                $inner.note_used(used);
            }
        }
    };
}

forward_secrets!(&SharedSecrets<'_>, self => self.lock());
forward_secrets!(&mut (dyn SecretProvider + '_), self => (**self));

/// A secret that has opened a layer.
#[derive(Debug, Clone)]
pub struct UsedSecret {
    /// The kind of the secret.
    pub kind: SecretKind,
    /// The secret as the provider has returned it.
    pub secret: Secret,
    /// The memory that one guess of the secret has to process, or 0 if its key derivation is not memory-hard.
    pub memory_bytes: u64,
}

impl UsedSecret {
    /// Describes a passphrase.
    #[must_use]
    pub fn passphrase(secret: &Secret, memory_bytes: u64) -> Self {
        Self { kind: SecretKind::Passphrase, secret: secret.clone(), memory_bytes }
    }

    /// Describes the content of a file with secret keys.
    #[must_use]
    pub fn key_file(secret: &Secret) -> Self {
        Self { kind: SecretKind::KeyFile, secret: secret.clone(), memory_bytes: 0 }
    }
}

/// The method of [`SecretProvider`] that returns a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecretKind {
    /// [`SecretProvider::passphrases`].
    Passphrase,
    /// [`SecretProvider::secret_keys`].
    KeyFile,
}

/// Says which archives should be encrypted, based on the secrets that were given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ExpectedEncryption {
    /// No passphrase or secret key was given, so nothing is expected.
    #[default]
    Unknown,
    /// Secrets were given for several archives. An archive should be encrypted if its file name says so.
    Named,
    /// Secrets were given for this archive alone, so it should be encrypted.
    Always,
}

/// A provider of secrets that are known in advance. The default value has no secrets.
#[derive(Debug, Clone, Default)]
pub struct KnownSecrets {
    /// Passphrases to try.
    pub passphrases: Vec<Secret>,
    /// OpenPGP secret keys to try.
    pub secret_keys: Vec<Secret>,
    /// Swarm unlock keys to try.
    pub unlock_keys: Vec<Secret>,
}

impl SecretProvider for KnownSecrets {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.passphrases.clone())
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.secret_keys.clone())
    }

    fn unlock_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.unlock_keys.clone())
    }

    fn expected_encryption(&self) -> ExpectedEncryption {
        let has_secret = !self.passphrases.is_empty() || !self.secret_keys.is_empty();
        if has_secret { ExpectedEncryption::Named } else { ExpectedEncryption::Unknown }
    }
}

/// Returns the part of `text` that a message may quote. It ends where the secret part of an age identity begins.
///
/// Such an identity is a single line, so users also put it where veritar expects a file name or an archive.
pub fn before_secret(text: &[u8]) -> &[u8] {
    const PREFIX: &[u8] = b"AGE-SECRET-KEY-";
    let start = text.windows(PREFIX.len()).position(|window| window == PREFIX);
    start.and_then(|start| text.get(..start.saturating_add(PREFIX.len()))).unwrap_or(text)
}
