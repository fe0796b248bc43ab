//! Finds and creates the keys that encrypt the catalog entries of encrypted archives.
//!
//! There is one key for each combination of secrets that has opened an archive, such as one passphrase, or a key file
//! with its passphrase. The key is stored encrypted with exactly those secrets. Key files are numbered, because a name
//! that is derived from a secret would help to guess it.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use veritar_core::{Secret, SecretKind, SecretProvider, UsedSecret};
use veritar_verify::StoreKey;

use crate::results::storage::ResultStorage;

/// At most this many combinations of secrets are tried on one key file.
const MAX_COMBINATIONS: usize = 64;

/// There are at most this many key files for each kind of secret.
const MAX_KEYS: u32 = 1000;

/// Names a key file, and says what opens it.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Lock {
    secrets: Vec<StoredKind>,
    work_factor: u8,
    number: u32,
}

/// A [`SecretKind`] in a header.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum StoredKind {
    Passphrase,
    Key,
}

impl From<SecretKind> for StoredKind {
    fn from(kind: SecretKind) -> Self {
        match kind {
            SecretKind::Passphrase => Self::Passphrase,
            SecretKind::KeyFile => Self::Key,
        }
    }
}

impl Lock {
    fn file_name(&self) -> String {
        let word = |kind: &StoredKind| match kind {
            StoredKind::Passphrase => "passphrase",
            StoredKind::Key => "key",
        };
        let words: Vec<&str> = self.secrets.iter().map(word).collect();
        format!("{}-{}-{}.age", words.join("-"), self.work_factor, self.number)
    }
}

/// The key files that this run has tried, by their names. Each combination of secrets is tried once on each.
#[derive(Default)]
pub(super) struct Keys(Mutex<BTreeMap<String, KeyFile>>);

struct KeyFile {
    /// The content of the file.
    locked: Vec<u8>,
    opened: Option<(Vec<Secret>, Arc<StoreKey>)>,
    rejected: Vec<Vec<Secret>>,
}

impl KeyFile {
    fn new(locked: Vec<u8>) -> Self {
        Self { locked, opened: None, rejected: Vec::new() }
    }

    fn open(&mut self, secrets: &[Secret], work_factor: u8) -> Option<Arc<StoreKey>> {
        let is_same = |other: &[Secret]| other.iter().map(Secret::reveal).eq(secrets.iter().map(Secret::reveal));
        if self.opened.is_none() && !self.rejected.iter().any(|rejected| is_same(rejected)) {
            match StoreKey::unlock(&self.locked, secrets, work_factor) {
                Some(key) => self.opened = Some((secrets.to_vec(), Arc::new(key))),
                None => self.rejected.push(secrets.to_vec()),
            }
        }
        self.opened.as_ref().filter(|(opening, _)| is_same(opening)).map(|(_, key)| Arc::clone(key))
    }
}

impl Keys {
    /// Returns the key for the archives that `used` opens, and creates it if necessary. Returns `None` if no key can
    /// protect them well enough.
    pub(super) fn key_for(
        &self,
        storage: &ResultStorage,
        used: &[UsedSecret],
    ) -> io::Result<Option<(Lock, Arc<StoreKey>)>> {
        let Some(work_factor) = StoreKey::work_factor(used) else { return Ok(None) };
        let (kinds, secrets): (Vec<_>, Vec<_>) =
            used.iter().map(|used| (StoredKind::from(used.kind), used.secret.clone())).unzip();

        let mut files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for number in 1..=MAX_KEYS {
            let lock = Lock { secrets: kinds.clone(), work_factor, number };
            let name = lock.file_name();
            if !files.contains_key(&name) {
                files.insert(name.clone(), read_or_create(storage, &name, &secrets, work_factor)?);
            }
            if let Some(key) = files.get_mut(&name).and_then(|file| file.open(&secrets, work_factor)) {
                return Ok(Some((lock, key)));
            }
        }
        Ok(None)
    }

    /// Returns the key of a lock, or `None` if the secrets do not open it. `archive` is the name for a prompt.
    ///
    /// # Errors
    /// A secret could not be fetched.
    pub(super) fn unlock(
        &self,
        storage: &ResultStorage,
        lock: &Lock,
        archive: &str,
        provider: &mut dyn SecretProvider,
    ) -> io::Result<Option<Arc<StoreKey>>> {
        let mut combinations: Vec<Vec<Secret>> = vec![Vec::new()];
        for kind in &lock.secrets {
            let secrets = match kind {
                StoredKind::Passphrase => provider.passphrases_for(archive)?,
                StoredKind::Key => provider.secret_keys()?,
            };
            let extend = |start: &Vec<Secret>| -> Vec<Vec<Secret>> {
                secrets.iter().map(|secret| start.iter().chain([secret]).cloned().collect()).collect()
            };
            combinations = combinations.iter().flat_map(extend).take(MAX_COMBINATIONS).collect();
            if combinations.is_empty() {
                return Ok(None);
            }
        }

        let name = lock.file_name();
        let mut files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !files.contains_key(&name) {
            let Ok(Some(locked)) = storage.read(&name) else { return Ok(None) };
            files.insert(name.clone(), KeyFile::new(locked));
        }
        let Some(file) = files.get_mut(&name) else { return Ok(None) };
        Ok(combinations.iter().find_map(|secrets| file.open(secrets, lock.work_factor)))
    }
}

fn read_or_create(storage: &ResultStorage, name: &str, secrets: &[Secret], work_factor: u8) -> io::Result<KeyFile> {
    match storage.read(name) {
        Ok(Some(locked)) => return Ok(KeyFile::new(locked)),
        Ok(None) => {}
        // The key of another user counts as one that these secrets do not open.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(KeyFile::new(Vec::new())),
        Err(error) => return Err(error),
    }
    let key = StoreKey::generate();
    let locked = key.lock(secrets, work_factor)?;
    if storage.create(name, &locked)? {
        return Ok(KeyFile { opened: Some((secrets.to_vec(), Arc::new(key))), ..KeyFile::new(locked) });
    }
    // Another run was faster, probably with the same secrets.
    Ok(KeyFile::new(storage.read(name)?.unwrap_or_default()))
}
