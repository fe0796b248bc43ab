//! Passphrases and keys: zeroed when dropped, and never printed.

use std::fmt;
use std::io;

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
    /// Passphrases to try, in order; empty if there are none.
    ///
    /// # Errors
    /// They could not be read from where they are kept.
    fn passphrases(&mut self) -> io::Result<Vec<Secret>>;

    /// The same as [`Self::passphrases`] for the archive with this name, which a prompt can show.
    ///
    /// # Errors
    /// They could not be read from where they are kept.
    fn passphrases_for(&mut self, _archive: &str) -> io::Result<Vec<Secret>> {
        self.passphrases()
    }

    /// One more passphrase for an archive that none of the others opens; `None` if nobody can be asked again.
    ///
    /// # Errors
    /// It could not be read.
    fn another_passphrase(&mut self, _archive: &str) -> io::Result<Option<Secret>> {
        Ok(None)
    }

    /// OpenPGP secret keys to try, each the content of a key file, binary or armored; empty if there are none.
    ///
    /// # Errors
    /// They could not be read from where they are kept.
    fn secret_keys(&mut self) -> io::Result<Vec<Secret>>;

    /// Swarm unlock keys to try, each `SWMKEY-1-…`; empty if there are none.
    ///
    /// # Errors
    /// They could not be read from where they are kept.
    fn unlock_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }

    /// Whether an archive that is not encrypted may be a forgery. Must not ask for any secret.
    fn expected_encryption(&self) -> ExpectedEncryption {
        ExpectedEncryption::Unknown
    }
}

/// Which archives should be encrypted, judging by the secrets that were given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ExpectedEncryption {
    /// Nobody gave a passphrase or secret key.
    #[default]
    Unknown,
    /// Secrets were given for several archives: those whose file name says so.
    Named,
    /// Secrets were given for this archive alone.
    Always,
}

/// Secrets known in advance; the default is none.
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
