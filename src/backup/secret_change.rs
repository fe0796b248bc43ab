//! Finds out which earlier archives of a series the secrets of a new backup open.
//!
//! Archives share a [secret identifier](SecretId::id) only on evidence: an archive was opened, or the receipts name a
//! common key. An archive that is missing, damaged or unreadable proves nothing, so the next older one is tried.

use std::borrow::Cow;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher as _;
use std::io;

use jiff::Timestamp;
use veritar_core::{KnownSecrets, Secret};
use veritar_verify::document::{Receipt, SecretId};
use veritar_verify::{Archive, Error, ReadOptions, read_members};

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

/// Access to the earlier archives of a series.
pub trait EarlierArchives {
    /// Tries the secrets of the new backup on an archive.
    fn open(&mut self, receipt: &Receipt) -> Opening;

    /// Whether an archive still has the digest in its receipt.
    fn is_intact(&mut self, receipt: &Receipt) -> bool;
}

/// How the secrets of a new backup relate to those of the earlier archives.
#[derive(Debug)]
pub struct SecretComparison {
    /// The secret identifier for the new receipt, without the digests of keys.
    pub secret: SecretId,
    /// The archive that shows that the secrets have changed since the last backup that could be checked.
    pub changed_since: Option<String>,
}

/// Compares the secrets of a backup at `now` with those of `series`, which lists the oldest archive first.
pub fn compare_secrets(series: &[Receipt], archives: &mut dyn EarlierArchives, now: Timestamp) -> SecretComparison {
    let mut opened: Vec<&Receipt> = Vec::new();
    let mut changed_since = None;
    let mut attempts = 0;
    for group in group_by_secret(series) {
        // The first clear answer decides about the warning. Only that answer is worth reading a whole archive for.
        let is_first_answer = opened.is_empty() && changed_since.is_none();
        for receipt in group {
            if attempts == MAX_ATTEMPTS {
                break;
            }
            let opening = archives.open(receipt);
            attempts += usize::from(opening != Opening::Missing);
            match opening {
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
    // Each `RandomState` has its own random keys.
    let id = ids.next().unwrap_or_else(|| format!("{:016x}", RandomState::new().hash_one(now.as_second())));
    let unchanged = opened.first().filter(|_| changed_since.is_none());
    let since = unchanged.map_or(now, |receipt| receipt.secret.as_ref().map_or(receipt.created, |secret| secret.since));
    let secret = SecretId { id, since, also_opens: ids.collect(), recipients: Vec::new(), unlock_key: None };
    SecretComparison { secret, changed_since }
}

/// The good archives of each secret identifier, the newest group and the newest archive first.
///
/// An identifier is inherited when encryption or a recipient is added. The archives from before such a step cannot
/// answer for the newer ones, and are left out.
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

fn is_encrypted_alike(one: &Receipt, other: &Receipt) -> bool {
    one.is_unencrypted() == other.is_unencrypted() && one.recipients() == other.recipients()
}

/// The secrets without which a backup is of no use.
pub(crate) struct BackupSecrets {
    passphrases: Vec<Secret>,
    /// Digests of the keys of `--recipient`.
    pub(crate) recipients: Vec<String>,
    /// Digest of the key that the content needs.
    pub(crate) unlock_key: Option<String>,
}

impl BackupSecrets {
    /// Collects the secrets that the archive is encrypted with, by veritar or by the product, and the unlock key.
    pub(crate) fn new(encryption: Option<&Encryption>, unlock_key: Option<&Secret>) -> Result<Self, EncryptError> {
        let fingerprints = encryption.map_or(Ok(Vec::new()), Encryption::fingerprints)?;
        Ok(Self {
            passphrases: encryption.map(|encryption| encryption.passphrases.clone()).unwrap_or_default(),
            recipients: fingerprints.iter().map(|key| digest("recipient", &[key.as_bytes()])).collect(),
            unlock_key: unlock_key.map(|key| digest("unlock key", &[key.reveal()])),
        })
    }

    /// Whether these secrets open an archive, if its receipt is enough to tell.
    pub(crate) fn compare_with(&self, receipt: &Receipt) -> Option<Opening> {
        let earlier_key = receipt.secret.as_ref().and_then(|secret| secret.unlock_key.as_ref());
        if earlier_key.zip(self.unlock_key.as_ref()).is_some_and(|(before, now)| before != now) {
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
            // Receipts of the first releases name the certificate files, but not the keys in them.
            (None, Some(sealed)) => !sealed.certificates.is_empty() && !self.recipients.is_empty(),
            (None, None) => return None,
        };
        Some(if shares_recipient { Opening::Opens } else { Opening::NeedsOtherSecret })
    }

    /// Tries the passphrases on an archive. Reading ends at its first member.
    pub(crate) fn try_on(&self, archive: Archive, options: &ReadOptions) -> Opening {
        let mut secrets = KnownSecrets { passphrases: self.passphrases.clone(), ..KnownSecrets::default() };
        match read_members(archive, options, &mut secrets, |_| Err(io::ErrorKind::Interrupted.into())) {
            Ok(()) | Err(Error::Receiver(_)) => Opening::Opens,
            Err(Error::Damaged(_)) => Opening::Failed,
            Err(_) => Opening::Unreadable,
        }
    }
}
