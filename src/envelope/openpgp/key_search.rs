//! Finds the session key. The secret keys and passphrases are tried on the session-key packets, and each resulting
//! candidate is tested on the start of the encrypted data.
//!
//! Passphrases and secret keys are requested only where a packet needs them, because that may prompt the user. Secret
//! keys come first, because they may make a passphrase unnecessary.

use std::io;

use sequoia_openpgp::cert::CertParser;
use sequoia_openpgp::crypto::Password;
use sequoia_openpgp::crypto::mpi::PublicKey;
use sequoia_openpgp::parse::Parse as _;
use veritar_core::{Limits, Secret, SecretProvider, UsedSecret};

use super::scheme::{CandidateKey, EncryptionScheme, KeyMatch};
use super::session_keys::{SecretKey, SessionKeyPackets};

pub(super) enum SearchResult {
    Found(CandidateKey),
    NotFound {
        reason: NoKeyReason,
        /// Keys that do not match the start of the encrypted data, which may be damaged.
        rejected: Vec<CandidateKey>,
    },
}

/// Why no session key was found, with a message for the report.
pub(super) enum NoKeyReason {
    Unsupported(String),
    Malformed(String),
    PassphraseMissing(String),
    PassphraseWrong(String),
    KeyMissing(String),
    LimitReached(String),
}

/// Finds the session key that matches `head`, the start of the encrypted data.
///
/// # Errors
/// Secrets could not be read.
pub(super) fn find_session_key(
    packets: &SessionKeyPackets,
    scheme: &dyn EncryptionScheme,
    head: &[u8],
    secrets: &mut dyn SecretProvider,
    limits: &Limits,
) -> io::Result<SearchResult> {
    if packets.skesks.is_empty() && packets.pkesks.is_empty() {
        let reason = match (&packets.malformed, packets.unsupported.as_slice()) {
            (None, []) => NoKeyReason::Malformed("no session-key packet before the encrypted data".into()),
            (Some(message), []) => NoKeyReason::Malformed(message.clone()),
            (_, features) => NoKeyReason::Unsupported(features.join(", ")),
        };
        return Ok(SearchResult::NotFound { reason, rejected: Vec::new() });
    }

    let mut search =
        KeySearch { scheme, head, limits, attempts: 0, found: None, rejected: Vec::new(), limit_message: None };
    let mut passphrases = Passphrases { provider: secrets, requested: None };
    let key_stats = search.try_secret_keys(packets, &mut passphrases)?;
    if !search.is_over() && !packets.skesks.is_empty() {
        search.try_passphrases(packets, passphrases.get()?);
        // If none of the known passphrases fits, the provider may prompt the user for more.
        while !search.is_over()
            && let Some(passphrase) = passphrases.another()?
        {
            search.try_passphrases(packets, std::slice::from_ref(passphrase));
        }
    }

    if let Some((found, used)) = search.found {
        for secret in used {
            passphrases.provider.note_used(secret);
        }
        return Ok(SearchResult::Found(found));
    }
    let passphrase_count =
        passphrases.requested.map_or(0, |passphrases| passphrases.iter().fold(0, crate::count_passphrase));
    let reason = match search.limit_message {
        Some(message) => NoKeyReason::LimitReached(message),
        None => no_key_reason(packets, passphrase_count, &key_stats),
    };
    Ok(SearchResult::NotFound { reason, rejected: search.rejected })
}

/// Requests the passphrases once, when they are first needed.
struct Passphrases<'a> {
    provider: &'a mut dyn SecretProvider,
    requested: Option<Vec<Secret>>,
}

impl Passphrases<'_> {
    fn get(&mut self) -> io::Result<&[Secret]> {
        if self.requested.is_none() {
            self.requested = Some(self.provider.passphrases()?);
        }
        Ok(self.requested.as_deref().unwrap_or_default())
    }

    fn another(&mut self) -> io::Result<Option<&Secret>> {
        let Some(passphrase) = self.provider.another_passphrase("")? else { return Ok(None) };
        let requested = self.requested.get_or_insert_default();
        requested.push(passphrase);
        Ok(requested.last())
    }
}

struct KeySearch<'a> {
    scheme: &'a dyn EncryptionScheme,
    head: &'a [u8],
    limits: &'a Limits,
    attempts: u64,
    /// The key, and the secrets that have led to it.
    found: Option<(CandidateKey, Vec<UsedSecret>)>,
    rejected: Vec<CandidateKey>,
    /// Describes the limit that was reached.
    limit_message: Option<String>,
}

/// Records what happened to the secret keys, to explain why none of them worked.
#[derive(Debug, Default)]
struct SecretKeyStats {
    files: usize,
    unreadable_files: usize,
    keys: usize,
    /// Whether a key belongs to a recipient.
    has_recipient: bool,
    has_locked: bool,
    has_unlocked: bool,
    /// The algorithm of a recipient's key that sequoia-openpgp's backend does not support.
    unsupported: Option<String>,
}

impl KeySearch<'_> {
    /// Whether a key was found or a limit was reached.
    fn is_over(&self) -> bool {
        self.found.is_some() || self.limit_message.is_some()
    }

    fn try_passphrases(&mut self, packets: &SessionKeyPackets, passphrases: &[Secret]) {
        for skesk in &packets.skesks {
            // Every pass of Argon2 over its memory counts, so that the limit also bounds the time.
            let bytes = skesk.s2k.argon2_bytes();
            let limit = self.limits.argon2_bytes;
            if bytes > limit {
                let message = format!("{} processes {bytes} bytes of memory (--limit argon2-bytes={limit})", skesk.s2k);
                self.limit_message.get_or_insert(message);
                continue;
            }
            for passphrase in passphrases {
                if !self.count_attempt() {
                    return;
                }
                if let Some(candidate) = skesk.decrypt(passphrase)
                    && self.test(candidate, vec![UsedSecret::passphrase(passphrase, bytes)])
                {
                    return;
                }
            }
        }
    }

    fn try_secret_keys(
        &mut self,
        packets: &SessionKeyPackets,
        passphrases: &mut Passphrases<'_>,
    ) -> io::Result<SecretKeyStats> {
        let mut stats = SecretKeyStats::default();
        if packets.pkesks.is_empty() {
            return Ok(stats);
        }
        let files = passphrases.provider.secret_keys()?;
        let keys = parse_secret_keys(&files, &mut stats);
        for pkesk in &packets.pkesks {
            for (key, file) in keys.iter().filter(|(key, _)| pkesk.is_for(key)) {
                stats.has_recipient = true;
                stats.unsupported = stats.unsupported.or_else(|| unsupported_algorithm(key));
                let mut used = vec![UsedSecret::key_file(file)];
                let unlocked = if key.has_unencrypted_secret() {
                    Some(key.clone())
                } else {
                    stats.has_locked = true;
                    self.unlock(key, passphrases.get()?, &mut used)
                };
                let Some(mut pair) = unlocked.and_then(|key| key.into_keypair().ok()) else { continue };
                stats.has_unlocked = true;
                if !self.count_attempt() {
                    return Ok(stats);
                }
                if let Some(candidate) = pkesk.decrypt(&mut pair)
                    && self.test(candidate, used)
                {
                    return Ok(stats);
                }
            }
        }
        Ok(stats)
    }

    /// Decrypts a secret key, and adds its passphrase to `used`.
    fn unlock(&mut self, key: &SecretKey, passphrases: &[Secret], used: &mut Vec<UsedSecret>) -> Option<SecretKey> {
        for passphrase in passphrases {
            if !self.count_attempt() {
                return None;
            }
            if let Ok(unlocked) = key.clone().decrypt_secret(&Password::from(passphrase.reveal())) {
                used.push(UsedSecret::passphrase(passphrase, 0));
                return Some(unlocked);
            }
        }
        None
    }

    /// Counts an attempt. Returns false if the limit is reached.
    fn count_attempt(&mut self) -> bool {
        self.attempts = self.attempts.saturating_add(1);
        let limit = self.limits.openpgp_session_keys;
        if self.attempts > limit {
            let message = format!("no key found in {limit} attempts (--limit openpgp-session-keys={limit})");
            self.limit_message.get_or_insert(message);
        }
        self.attempts <= limit
    }

    /// Tests a candidate. Returns true if it is certainly right.
    fn test(&mut self, candidate: CandidateKey, used: Vec<UsedSecret>) -> bool {
        match self.scheme.test_key(&candidate, self.head) {
            KeyMatch::No => self.rejected.push(candidate),
            // One wrong key in 65,536 matches by chance, so the search continues for a better one.
            KeyMatch::Likely => _ = self.found.get_or_insert((candidate, used)),
            KeyMatch::Certain => {
                self.found = Some((candidate, used));
                return true;
            }
        }
        false
    }
}

fn no_key_reason(packets: &SessionKeyPackets, passphrases: usize, key_stats: &SecretKeyStats) -> NoKeyReason {
    let recipients = if packets.pkesks.is_empty() {
        String::new()
    } else {
        format!("; recipients: {}", packets.recipients().join(", "))
    };
    let is_locked = key_stats.has_locked && !key_stats.has_unlocked;
    if !packets.skesks.is_empty() || is_locked {
        let problem = if packets.skesks.is_empty() { "secret key is locked" } else { "the archive is encrypted" };
        return match passphrases {
            0 => NoKeyReason::PassphraseMissing(format!("{problem}; no passphrase given{recipients}")),
            1 => NoKeyReason::PassphraseWrong(format!("{problem}; wrong passphrase{recipients}")),
            _ => {
                NoKeyReason::PassphraseWrong(format!("{problem}; all {passphrases} passphrases are wrong{recipients}"))
            }
        };
    }
    if let Some(algorithm) = &key_stats.unsupported {
        return NoKeyReason::Unsupported(format!("PKESK for {algorithm}{recipients}"));
    }
    let SecretKeyStats { files, unreadable_files, keys, .. } = key_stats;
    let mut message = if *files == 0 {
        "the archive is encrypted to a public key; no secret key given".to_owned()
    } else if *keys == 0 {
        "the archive is encrypted to a public key; the given files contain no secret key".to_owned()
    } else if key_stats.has_recipient {
        "secret key of a recipient does not decrypt the session key".to_owned()
    } else {
        format!("none of the {keys} given secret keys belongs to a recipient (GnuPG's keys of version 5 are not read)")
    };
    if *unreadable_files > 0 && *keys > 0 {
        message += &format!("; {unreadable_files} of {files} key files contain no secret key");
    }
    NoKeyReason::KeyMissing(message + &recipients)
}

/// The algorithm of `key`, if sequoia-openpgp's backend does not support it.
fn unsupported_algorithm(key: &SecretKey) -> Option<String> {
    match key.mpis() {
        PublicKey::ECDH { curve, .. } if !curve.is_supported() => Some(format!("ECDH on {curve}")),
        _ if !key.pk_algo().is_supported() => Some(key.pk_algo().to_string()),
        _ => None,
    }
}

/// Whether a key file has a secret key.
pub fn has_secret_key(file: &Secret) -> bool {
    !parse_secret_keys(std::slice::from_ref(file), &mut SecretKeyStats::default()).is_empty()
}

/// Parses key files, each of which may hold several certificates.
fn parse_secret_keys<'a>(files: &'a [Secret], stats: &mut SecretKeyStats) -> Vec<(SecretKey, &'a Secret)> {
    let mut keys = Vec::new();
    stats.files = files.len();
    for file in files {
        let before = keys.len();
        let certs = CertParser::from_bytes(file.reveal()).into_iter().flatten().flatten();
        for cert in certs {
            keys.extend(cert.keys().secret().map(|key| (key.key().clone(), file)));
        }
        stats.unreadable_files = stats.unreadable_files.saturating_add(usize::from(keys.len() == before));
    }
    stats.keys = keys.len();
    keys
}
