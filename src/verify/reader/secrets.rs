//! Keeps the errors of a secret provider apart from those of the archive.

use std::io;

use veritar_core::{KnownSecrets, Secret, SecretProvider, UsedSecret};
use veritar_io::ArchivePath;

/// Wraps a secret provider and stores its errors, so that they are not mistaken for errors in reading the archive.
pub(super) struct CheckedSecrets<'a> {
    pub(super) secrets: &'a mut dyn SecretProvider,
    /// The name of the archive.
    pub(super) archive: &'a str,
    /// The place where the archive may have a data key.
    pub(super) data_key: Option<ArchivePath>,
    pub(super) error: Option<io::Error>,
    /// The secrets that have opened a layer.
    pub(super) used: Vec<UsedSecret>,
    /// All secrets that the provider has returned.
    pub(super) given: KnownSecrets,
    pub(super) has_read_data_key: bool,
}

impl CheckedSecrets<'_> {
    /// Keeps the error of `answer`, if it has one, and returns an error of the same kind in its place.
    fn check<T>(&mut self, answer: io::Result<T>) -> io::Result<T> {
        answer.map_err(|error| {
            let kind = error.kind();
            self.error = Some(error);
            kind.into()
        })
    }
}

impl SecretProvider for CheckedSecrets<'_> {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        let answer = self.secrets.passphrases_for(self.archive);
        let passphrases = self.check(answer)?;
        self.given.passphrases.extend_from_slice(&passphrases);
        Ok(passphrases)
    }

    fn another_passphrase(&mut self, _: &str) -> io::Result<Option<Secret>> {
        let answer = self.secrets.another_passphrase(self.archive);
        let passphrase = self.check(answer)?;
        self.given.passphrases.extend(passphrase.clone());
        Ok(passphrase)
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        let answer = self.secrets.secret_keys();
        let keys = self.check(answer)?;
        self.given.secret_keys.clone_from(&keys);
        Ok(keys)
    }

    fn data_key_file(&mut self) -> io::Result<Option<Vec<u8>>> {
        const MAX_BYTES: u64 = 64 << 10;

        let Some(path) = &self.data_key else { return Ok(None) };
        let with_name = |error: io::Error| io::Error::new(error.kind(), format!("its data key {path}: {error}"));
        let file = path.read_if_exists(MAX_BYTES).map_err(with_name)?;
        self.has_read_data_key |= file.is_some();
        Ok(file.map(|(_, bytes)| bytes))
    }

    fn note_used(&mut self, used: UsedSecret) {
        self.secrets.note_used(used.clone());
        self.used.push(used);
    }
}
