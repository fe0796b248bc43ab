//! Supplies the secrets for encrypted members.

use std::io;

use veritar_core::{KnownSecrets, Secret, SecretProvider};

/// Fetches the user's secrets once, when the first member needs them.
///
/// It never prompts. An archive may hold many encrypted files that have nothing to do with the backup.
pub(super) struct MemberSecrets<'s> {
    provider: &'s mut dyn SecretProvider,
    fetched: Option<KnownSecrets>,
    /// The error that occurred if the secrets could not be fetched.
    pub(super) error: Option<io::Error>,
}

impl<'s> MemberSecrets<'s> {
    pub(super) fn new(provider: &'s mut dyn SecretProvider) -> Self {
        Self { provider, fetched: None, error: None }
    }

    /// Whether a member has needed a secret, but the user gave none.
    pub(super) fn has_found_none(&self) -> bool {
        self.fetched.as_ref().is_some_and(|secrets| secrets.passphrases.is_empty() && secrets.secret_keys.is_empty())
    }

    pub(super) fn fetch(&mut self) -> &KnownSecrets {
        self.fetched.get_or_insert_with(|| match (self.provider.passphrases(), self.provider.secret_keys()) {
            (Ok(passphrases), Ok(secret_keys)) => KnownSecrets { passphrases, secret_keys, unlock_keys: Vec::new() },
            (Err(error), _) | (_, Err(error)) => {
                self.error = Some(error);
                KnownSecrets::default()
            }
        })
    }
}

impl SecretProvider for MemberSecrets<'_> {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.fetch().passphrases.clone())
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.fetch().secret_keys.clone())
    }
}
