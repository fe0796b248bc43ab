//! Searches for the passphrase and the options that turn the start of a file into recognisable content.

use std::collections::BTreeSet;
use std::io;
use std::num::NonZeroU32;
use std::sync::{Mutex, PoisonError};

use veritar_core::{AesMode, KeyDerivation, KeyDigest, Limits, OpensslOptions, Secret, SecretProvider};
use veritar_io::{BufferedSource, MemorySource, Source};

use super::binary::BinaryForm;
use super::key::{KeyMaterial, passphrase_in_file};
use super::payload::without_padding;
use super::{HEADER_BYTES, MAGIC};
use crate::aes_modes::{BLOCK_BYTES, Decryptor};
use crate::plaintext::is_plaintext;

/// The digests and iterations that are always tried, cheapest first. 0 stands for the old derivation.
const USUAL_DERIVATIONS: [(KeyDigest, u32); 7] = [
    (KeyDigest::Sha256, 0),
    (KeyDigest::Md5, 0),
    (KeyDigest::Sha1, 0),
    (KeyDigest::Sha256, 10_000),
    (KeyDigest::Sha512, 10_000),
    (KeyDigest::Sha512, 100_000),
    (KeyDigest::Sha256, 100_000),
];

/// The derivation that has opened the last file. It only changes the order of the attempts.
static LAST_MATCH: Mutex<Option<KeyDerivation>> = Mutex::new(None);

pub(super) struct FoundKey {
    pub(super) options: OpensslOptions,
    pub(super) decryptor: Decryptor,
    /// The passphrase as the user has given it.
    pub(super) passphrase: Secret,
    pub(super) is_from_data_key: bool,
}

pub(super) struct KeySearch<'a> {
    salt: &'a [u8],
    sample: &'a [u8],
    limits: &'a Limits,
    /// The options that the user has stated.
    options: Option<OpensslOptions>,
    derivations: Vec<KeyDerivation>,
    /// Whether the budget has ruled out any derivation.
    is_shortened: bool,
    data_key_file: Option<Vec<u8>>,
    has_passphrase: bool,
    spent_iterations: u64,
}

impl<'a> KeySearch<'a> {
    pub(super) fn new(head: &'a [u8], limits: &'a Limits, options: Option<OpensslOptions>) -> Self {
        let usual =
            USUAL_DERIVATIONS.map(|(digest, count)| KeyDerivation { digest, iterations: NonZeroU32::new(count) });
        let stated = options.map(|options| options.derivation);
        let mut derivations = Vec::from_iter(stated);
        derivations.extend(usual.into_iter().filter(|derivation| Some(*derivation) != stated));
        let last_match = *LAST_MATCH.lock().unwrap_or_else(PoisonError::into_inner);
        derivations.sort_by_key(|derivation| Some(*derivation) != last_match);

        let count = derivations.len();
        derivations.retain(|derivation| limits.budget().allows_key_derivation(iterations(*derivation)));
        let (salt, ciphertext) = salt_and_ciphertext(head);
        Self {
            salt,
            sample: before_repetition(ciphertext),
            limits,
            options,
            is_shortened: derivations.len() < count,
            derivations,
            data_key_file: None,
            has_passphrase: false,
            spent_iterations: 0,
        }
    }

    pub(super) fn run(&mut self, secrets: &mut dyn SecretProvider) -> io::Result<Option<FoundKey>> {
        let mut passphrases = secrets.passphrases()?;
        self.has_passphrase = !passphrases.is_empty();
        if self.has_passphrase {
            self.data_key_file = secrets.data_key_file()?.map(in_binary_form).transpose()?;
        }
        while !passphrases.is_empty() {
            if let Some(found) = self.try_passphrases(&passphrases) {
                *LAST_MATCH.lock().unwrap_or_else(PoisonError::into_inner) = Some(found.options.derivation);
                return Ok(Some(found));
            }
            passphrases = Vec::from_iter(secrets.another_passphrase("")?);
        }
        self.limits.budget().add_failed_derivations(self.spent_iterations);
        Ok(None)
    }

    pub(super) fn has_empty_data_key(&self) -> bool {
        self.data_key_file.as_ref().is_some_and(|file| file.len() <= HEADER_BYTES)
    }

    pub(super) fn describe_failure(&self) -> &'static str {
        if !self.has_passphrase {
            "the file was encrypted with `openssl enc`, and no passphrase was given; add --passphrase-file"
        } else if self.is_shortened {
            "the slow key derivations of `openssl enc` were not tried, because many earlier members did not open; \
             leave those out with --skip-content"
        } else if self.data_key_file.is_some() {
            "either the passphrase is wrong, the .dek file is damaged or of another backup, or the options are unusual"
        } else {
            "either the passphrase is wrong, or `openssl enc` was run with other options"
        }
    }

    fn try_passphrases(&mut self, passphrases: &[Secret]) -> Option<FoundKey> {
        for derivation in self.derivations.clone() {
            let mut tried: Vec<Secret> = Vec::new();
            for given in passphrases {
                for spelling in spellings(given) {
                    if tried.iter().any(|earlier| earlier.reveal() == spelling.reveal()) {
                        continue;
                    }
                    tried.push(spelling.clone());
                    let found = self.try_on_data_key(derivation, &spelling);
                    if let Some(found) = found.or_else(|| self.try_on_archive(derivation, &spelling)) {
                        return Some(FoundKey { passphrase: given.clone(), ..found });
                    }
                }
            }
        }
        None
    }

    fn try_on_archive(&mut self, derivation: KeyDerivation, passphrase: &Secret) -> Option<FoundKey> {
        self.spent_iterations = self.spent_iterations.saturating_add(iterations(derivation));
        let key = KeyMaterial::derive(derivation, passphrase, self.salt);
        let fits =
            |options: &OpensslOptions| key.decrypt(*options, self.sample).is_some_and(|head| is_plaintext(&head));
        let options = self.ciphers(derivation).into_iter().find(fits)?;
        Some(FoundKey {
            options,
            decryptor: key.decryptor(options)?,
            passphrase: passphrase.clone(),
            is_from_data_key: false,
        })
    }

    /// A data key may be random bytes, so only the archive can confirm it.
    fn try_on_data_key(&mut self, derivation: KeyDerivation, passphrase: &Secret) -> Option<FoundKey> {
        let file = self.data_key_file.clone()?;
        let (salt, ciphertext) = salt_and_ciphertext(&file);
        let key = KeyMaterial::derive(derivation, passphrase, salt);
        self.ciphers(derivation).into_iter().find_map(|options| {
            let padded = key.decrypt(options, ciphertext)?;
            let content = if options.mode == AesMode::Cbc { without_padding(&padded)? } else { &padded };
            let data_key = Secret::new(passphrase_in_file(content).to_vec());
            let found = self.derivations.clone().into_iter().find_map(|own| self.try_on_archive(own, &data_key))?;
            Some(FoundKey { is_from_data_key: true, ..found })
        })
    }

    /// Counter mode must be stated, because it would also decrypt the first block of CFB and OFB.
    fn ciphers(&self, derivation: KeyDerivation) -> Vec<OpensslOptions> {
        let usual =
            OpensslOptions::KEY_SIZES.map(|key_bytes| OpensslOptions { key_bytes, mode: AesMode::Cbc, derivation });
        let stated = self.options.filter(|stated| stated.mode == AesMode::Ctr);
        usual.into_iter().chain(stated.map(|stated| OpensslOptions { derivation, ..stated })).collect()
    }
}

fn iterations(derivation: KeyDerivation) -> u64 {
    derivation.iterations.map_or(0, |count| count.get().into())
}

/// Returns the passphrase, and what OpenSSL reads of it in a file.
fn spellings(passphrase: &Secret) -> [Secret; 2] {
    [passphrase.clone(), Secret::new(passphrase_in_file(passphrase.reveal()).to_vec())]
}

fn salt_and_ciphertext(file: &[u8]) -> (&[u8], &[u8]) {
    (file.get(MAGIC.len()..HEADER_BYTES).unwrap_or_default(), file.get(HEADER_BYTES..).unwrap_or_default())
}

/// Returns the whole blocks before the first one that occurs again. Only damage such as zeros repeats a block, and any
/// key would turn that into regular content.
fn before_repetition(ciphertext: &[u8]) -> &[u8] {
    let mut seen = BTreeSet::new();
    let blocks = ciphertext.as_chunks::<BLOCK_BYTES>().0;
    blocks.split(|block| !seen.insert(*block)).next().unwrap_or_default().as_flattened()
}

fn in_binary_form(file: Vec<u8>) -> io::Result<Vec<u8>> {
    let length = file.len();
    let source: Box<dyn Source> = Box::new(MemorySource::new(file));
    Ok(BufferedSource::new(BinaryForm::new(Box::new(source))?).peek(length)?.to_vec())
}
