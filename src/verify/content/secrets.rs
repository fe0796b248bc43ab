//! Supplies the secrets for encrypted members.

use std::io;

use veritar_core::{KnownSecrets, Secret, SecretKind, SecretProvider, UsedSecret};

/// Fetches the user's secrets once, when the first member needs them.
///
/// It never prompts. An archive may hold many encrypted files that have nothing to do with the backup.
pub(super) struct MemberSecrets<'s> {
    provider: &'s mut dyn SecretProvider,
    fetched: Option<KnownSecrets>,
    /// If it is set, only this many more members get the secrets, apart from those that are named like a backup.
    pub(super) ordinary_tries: Option<u32>,
    is_ordinary: bool,
    none: KnownSecrets,
    /// The first passphrase that has opened a member.
    first_passphrase: Option<Secret>,
    pub(super) has_used_several_passphrases: bool,
    /// The error that occurred if the secrets could not be fetched.
    pub(super) error: Option<io::Error>,
}

impl<'s> MemberSecrets<'s> {
    pub(super) fn new(provider: &'s mut dyn SecretProvider) -> Self {
        Self {
            provider,
            fetched: None,
            ordinary_tries: None,
            is_ordinary: false,
            none: KnownSecrets::default(),
            first_passphrase: None,
            has_used_several_passphrases: false,
            error: None,
        }
    }

    pub(super) fn begin_member(&mut self, is_named_like_backup: bool) {
        self.is_ordinary = !is_named_like_backup;
    }

    pub(super) fn end_encrypted_member(&mut self, was_opened: bool) {
        let tries = if was_opened { None } else { self.ordinary_tries };
        self.ordinary_tries = tries.map(|tries| tries.saturating_sub(self.is_ordinary.into()));
    }

    /// Whether a member has needed a secret, but the user gave none.
    pub(super) fn has_found_none(&self) -> bool {
        self.fetched.as_ref().is_some_and(|secrets| secrets.passphrases.is_empty() && secrets.secret_keys.is_empty())
    }

    pub(super) fn fetch(&mut self) -> &KnownSecrets {
        if self.is_ordinary && self.ordinary_tries == Some(0) {
            return &self.none;
        }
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

    fn note_used(&mut self, used: UsedSecret) {
        if used.kind == SecretKind::Passphrase {
            let first = self.first_passphrase.get_or_insert_with(|| used.secret.clone());
            self.has_used_several_passphrases |= first.reveal() != used.secret.reveal();
        }
    }
}
