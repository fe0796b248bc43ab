//! Finds out which earlier archives of a series can be opened with the secrets of a new backup.
//!
//! Each receipt has a [secret identifier](SecretId::id), and archives with the same identifier open with the same
//! secrets. A new backup needs evidence to inherit an identifier. Either its passphrase decrypts an archive with that
//! identifier, or both receipts list the same public key. An archive that is missing, damaged or unreadable proves
//! nothing, so the next older one is tried.
//!
//! The *secrets* are the passphrases and keys that are needed to restore a backup.

use std::borrow::Cow;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher as _;
use std::io;

use jiff::Timestamp;
use veritar_archive::{MemberAction, Sink};
use veritar_core::{
    Entry, ExpectedEncryption, Finding, KnownSecrets, Secret, SecretKind, SecretProvider, UsedSecret, code,
};
use veritar_history::document::{Receipt, SecretId};
use veritar_verify::{Archive, ArchiveReader, ReadOptions};

use crate::encrypt::{EncryptError, Encryption};
use crate::series::digest;

/// The number of archives that one backup tries to open. Each attempt costs a key derivation.
const MAX_ATTEMPTS: usize = 8;

/// The result of trying the secrets of a new backup on an earlier archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opening {
    /// The secrets open the archive.
    Opens,
    /// The receipt shows that the archive needs other secrets.
    NeedsOtherSecret,
    /// The archive did not open. Either it needs other secrets, or its header is damaged.
    Failed,
    /// The archive could not be read.
    Unreadable,
    /// The archive is not there, so nothing was tried.
    Missing,
}

/// Provides access to the earlier archives of a series.
pub trait EarlierArchives {
    /// Tries the secrets of the new backup on an archive.
    fn open(&mut self, receipt: &Receipt) -> Opening;

    /// Returns whether an archive still has the digest that its receipt states.
    fn is_intact(&mut self, receipt: &Receipt) -> bool;
}

/// How the secrets of a new backup relate to those of the earlier archives.
#[derive(Debug)]
pub struct SecretComparison {
    /// The secret identifier for the new receipt, without the digests of keys.
    pub secret: SecretId,
    /// If the secrets have changed, this is the newest archive that proves it.
    pub changed_since: Option<String>,
}

/// Compares the secrets of a backup at `now` with those of `series`, which lists the oldest archive first.
pub fn compare_secrets(series: &[Receipt], archives: &mut dyn EarlierArchives, now: Timestamp) -> SecretComparison {
    let mut opened: Vec<&Receipt> = Vec::new();
    let mut changed_since = None;
    let mut attempts = 0;
    for group in group_by_secret(series) {
        // The newest group that gives an answer decides whether the secrets have changed. An archive can also fail to
        // open because it is damaged. To rule out damage, the whole archive must be read, so this is only done for the
        // deciding group.
        let is_first_answer = opened.is_empty() && changed_since.is_none();
        for receipt in group {
            if attempts == MAX_ATTEMPTS {
                break;
            }
            let opening = archives.open(receipt);
            if opening != Opening::Missing {
                attempts += 1;
            }
            match opening {
                // `continue` tries the next older archive. Every other case settles this group.
                Opening::Missing | Opening::Unreadable => continue,
                Opening::Failed if is_first_answer && !archives.is_intact(receipt) => continue,
                Opening::Failed | Opening::NeedsOtherSecret if is_first_answer => {
                    changed_since = Some(receipt.archive.clone());
                }
                Opening::Failed | Opening::NeedsOtherSecret => {}
                Opening::Opens => opened.push(receipt),
            }
            break;
        }
    }

    let mut ids = opened.iter().map(|receipt| receipt.secret_id().into_owned());
    // The backup inherits the identifier of the newest archive that it opens. Otherwise it gets a random one.
    // `RandomState` is the source of randomness.
    let id = ids.next().unwrap_or_else(|| format!("{:016x}", RandomState::new().hash_one(now.as_second())));
    // `since` is the time from which the series has used these secrets.
    let since = match opened.first() {
        Some(newest) if changed_since.is_none() => newest.secret.as_ref().map_or(newest.created, |secret| secret.since),
        _ => now,
    };
    let secret = SecretId { id, since, also_opens: ids.collect(), recipients: Vec::new(), unlock_key: None };
    SecretComparison { secret, changed_since }
}

/// Groups the good archives by their secret identifier. The groups, and the archives in each group, are sorted newest
/// first.
///
/// Any archive of a group must be able to stand for the whole group. Archives that are encrypted differently from the
/// newest one are therefore left out. For example, the identifier stays the same when the user turns on encryption. The
/// older, unencrypted archives open with any passphrase, which proves nothing about the newer ones.
fn group_by_secret(series: &[Receipt]) -> Vec<Vec<&Receipt>> {
    let mut groups: Vec<(Cow<'_, str>, Vec<&Receipt>)> = Vec::new();
    for receipt in series.iter().rev().filter(|receipt| receipt.has_passed()) {
        let id = receipt.secret_id();
        match groups.iter_mut().find(|(known, _)| *known == id) {
            None => groups.push((id, vec![receipt])),
            Some((_, group)) => {
                if group.first().is_some_and(|newest| is_encrypted_alike(newest, receipt)) {
                    group.push(receipt);
                }
            }
        }
    }
    groups.into_iter().map(|(_, group)| group).collect()
}

fn is_encrypted_alike(first: &Receipt, second: &Receipt) -> bool {
    first.is_unencrypted() == second.is_unencrypted() && first.recipients() == second.recipients()
}

/// The secrets that are needed to restore a backup.
pub(crate) struct BackupSecrets {
    passphrases: Vec<Secret>,
    /// The passphrases with which the producer has run `openssl enc` or zip. Only its output shows them.
    pub(crate) inner_passphrases: Vec<Secret>,
    /// The digests of the keys of `--recipient`.
    pub(crate) recipients: Vec<String>,
    /// The digest of the unlock key of a Docker swarm. That key decrypts the data inside the archive.
    pub(crate) unlock_key: Option<String>,
}

impl BackupSecrets {
    /// Collects the secrets that the archive is encrypted with, by veritar or by the product, and the unlock key.
    pub(crate) fn new(encryption: Option<&Encryption>, unlock_key: Option<&Secret>) -> Result<Self, EncryptError> {
        let fingerprints = match encryption {
            Some(encryption) => encryption.fingerprints()?,
            None => Vec::new(),
        };
        Ok(Self {
            passphrases: encryption.map(|encryption| encryption.passphrases.clone()).unwrap_or_default(),
            inner_passphrases: Vec::new(),
            recipients: fingerprints.iter().map(|key| digest("recipient", &[key.as_bytes()])).collect(),
            unlock_key: unlock_key.map(|key| digest("unlock key", &[key.reveal()])),
        })
    }

    /// Returns whether these secrets open an archive, or `None` if its receipt is not enough to tell.
    pub(crate) fn compare_with(&self, receipt: &Receipt) -> Option<Opening> {
        let earlier_key = receipt.secret.as_ref().and_then(|secret| secret.unlock_key.as_ref());
        if let (Some(earlier_key), Some(current_key)) = (earlier_key, &self.unlock_key)
            && earlier_key != current_key
        {
            return Some(Opening::NeedsOtherSecret);
        }
        if receipt.is_unencrypted() {
            return Some(Opening::Opens);
        }
        if !self.passphrases.is_empty() {
            return None;
        }

        let shares_recipient = match (&receipt.secret, &receipt.sealed) {
            (Some(secret), _) => secret.recipients.iter().any(|recipient| self.recipients.contains(recipient)),
            // Receipts of the first releases name the certificate files, but not the keys in them. If both backups have
            // recipients, they are assumed to be the same.
            (None, Some(sealed)) => !sealed.certificates.is_empty() && !self.recipients.is_empty(),
            (None, None) => return None,
        };
        Some(if shares_recipient { Opening::Opens } else { Opening::NeedsOtherSecret })
    }

    /// Tries the passphrases on an archive. Only an encrypted zip archive is read beyond its first member.
    pub(crate) fn try_on(&self, archive: Archive, options: &ReadOptions) -> Opening {
        let passphrases = [&self.passphrases[..], &self.inner_passphrases].concat();
        let mut secrets = KnownSecrets { passphrases, ..KnownSecrets::default() };
        let Ok(reader) = ArchiveReader::open(archive, options, &mut secrets) else { return Opening::Unreadable };
        let sink = FirstMember { is_zip: reader.has_encrypted_zip() };
        let Ok(read) = reader.walk(sink) else { return Opening::Unreadable };

        let outcome = read.settle().outcome;
        let is_locked = |finding: &Finding| [&code::MANGLED_OPENSSL, &code::ZIP_UNSUPPORTED].contains(&finding.code);
        if outcome.is_stopped() || outcome.is_complete() {
            Opening::Opens
        } else if self.inner_passphrases.is_empty() && outcome.all_findings().any(is_locked) {
            Opening::Unreadable
        } else {
            Opening::Failed
        }
    }
}

/// Stops the walk at the first member, unless the archive is an encrypted zip.
struct FirstMember {
    /// A zip archive shows its entries without a password, and may begin with members that need none.
    is_zip: bool,
}

impl Sink for FirstMember {
    fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
        if self.is_zip { MemberAction::Skip } else { MemberAction::Stop }
    }
}

/// Wraps a provider, and collects the passphrases that have opened a layer or a zip archive.
pub(crate) struct WatchedSecrets<'a> {
    pub(crate) provider: &'a mut dyn SecretProvider,
    pub(crate) used: Vec<Secret>,
}

impl SecretProvider for WatchedSecrets<'_> {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        self.provider.passphrases()
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.provider.secret_keys()
    }

    fn unlock_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.provider.unlock_keys()
    }

    fn expected_encryption(&self) -> ExpectedEncryption {
        self.provider.expected_encryption()
    }

    fn note_used(&mut self, used: UsedSecret) {
        if used.kind == SecretKind::Passphrase {
            self.used.push(used.secret);
        }
    }
}
