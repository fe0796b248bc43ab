//! The probe `swarm-key` reads `swarm-node.key`, the private key of a Swarm node.
//!
//! The PEM headers of this file hold the keys that encrypt the Raft log. If the Swarm has *autolock* turned on, these
//! keys and the private key are themselves encrypted with the unlock key.
//!
//! The Raft log holds the state of the Swarm, and only manager nodes have one. PEM is the text format with base64
//! between a BEGIN and an END line. Its headers are `Name: value` lines before the base64.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use veritar_core::{Secret, code};
use zeroize::Zeroizing;

use super::encryption::{KEY_BYTES, MaybeEncrypted};
use super::unlock_key::UnlockKey;
use crate::content_buffer::check_whole;
use crate::evidence::Evidence;
use crate::kind::ProbeKind;
use crate::result::ProbeResult;

/// The catalog entry.
pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "swarm-key",
    about: "checks the key file of a Swarm node, `swarm-node.key`. The file holds the private key of the node. A \
            manager stores the state of the Swarm in an encrypted Raft log. On a manager, the file also holds the \
            keys for that log",
    facts: &[
        (
            "locked",
            "`yes` if the file can only be decrypted with the unlock key of the Swarm (autolock), otherwise `no`",
        ),
        ("kek-version", "version of the unlock key; it increases each time the unlock key is rotated"),
        ("cipher", "the cipher that protects the Raft log's key in this file: `none`, `secretbox` or `fernet`"),
        ("rotation", "`pending` if the key of the Raft log was being replaced at the time of the backup"),
    ],
    ..ProbeKind::new(|input| check_whole(input, check))
};

/// The data-encryption keys (DEKs) of a Raft log, as the key file stores them.
#[derive(Debug)]
pub struct SwarmKeyFile {
    /// The key in use. A worker node has no log, and therefore no key.
    pub(super) current: Option<MaybeEncrypted>,
    /// The next key, during a rotation.
    pub(super) pending: Option<MaybeEncrypted>,
    /// A copy of the whole file, which is checked later with the unlock key. The probe sets it if [`Self::is_locked`]
    /// is true. [`Self::parse`] never sets it.
    pub(super) locked_file: Option<Secret>,
}

impl SwarmKeyFile {
    /// Parses a key file. Returns `None` if it is invalid.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        PemFile::parse(bytes).and_then(|file| file.check(&mut ProbeResult::default())).ok()
    }

    /// Whether `unlock_key` decrypts the keys in this file.
    pub fn is_decrypted_by(&self, unlock_key: &UnlockKey) -> bool {
        self.decrypt(Some(unlock_key)).is_some()
    }

    /// Whether an unlock key is needed.
    pub fn is_locked(&self) -> bool {
        self.keys().any(|key| !matches!(key, MaybeEncrypted::Plain(_)))
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &MaybeEncrypted> {
        self.current.iter().chain(&self.pending)
    }

    /// Returns the decrypted keys of the log, or `None` if the unlock key is needed but missing or wrong.
    pub(super) fn decrypt(&self, unlock_key: Option<&UnlockKey>) -> Option<Vec<Zeroizing<Vec<u8>>>> {
        let decrypt = |key: &MaybeEncrypted| match key {
            MaybeEncrypted::Plain(secret) => Some(Zeroizing::new(secret.reveal().to_vec())),
            encrypted => encrypted.decrypt(unlock_key?.reveal()),
        };
        self.keys().map(decrypt).collect()
    }
}

fn check(bytes: &[u8], result: &mut ProbeResult) {
    match PemFile::parse(bytes).and_then(|file| file.check(result)) {
        Ok(mut key_file) => {
            key_file.locked_file = key_file.is_locked().then(|| Secret::new(bytes.to_vec()));
            result.evidence.push(Evidence::SwarmKey(Box::new(key_file)));
        }
        Err(message) => result.add_fault(&code::SWARM_KEY_DAMAGED, None, message),
    }
}

/// The PEM block of a key file, with its headers.
#[derive(Default)]
pub(super) struct PemFile<'a> {
    pub(super) label: &'a str,
    /// Whether the private key itself is encrypted.
    pub(super) is_encrypted: bool,
    /// The cipher and initialization vector of OpenSSL's traditional encryption.
    pub(super) dek_info: Option<&'a str>,
    /// The version of the unlock key, which Docker calls the key-encryption key (KEK).
    kek_version: Option<&'a str>,
    /// The key of the Raft log, in base64.
    current: Option<&'a str>,
    /// The key that is replacing `current` during a rotation, in base64.
    pending: Option<&'a str>,
    pub(super) needs_rotation: bool,
    /// The private key in DER.
    pub(super) body: Zeroizing<Vec<u8>>,
}

impl<'a> PemFile<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Result<Self, &'static str> {
        let text = std::str::from_utf8(bytes).map_err(|_| "not a PEM file: it is not text")?;
        let mut lines = text.lines().skip_while(|line| !line.starts_with("-----BEGIN "));
        let label = lines.next().and_then(|line| line.strip_prefix("-----BEGIN ")?.trim_end().strip_suffix("-----"));
        let label = label.ok_or("no PEM block found")?;
        if !label.ends_with("PRIVATE KEY") {
            return Err("PEM block is not a private key");
        }
        let mut file = Self { label, is_encrypted: label.starts_with("ENCRYPTED "), ..Self::default() };
        let mut body = Zeroizing::new(String::with_capacity(text.len()));
        for line in &mut lines {
            if let Some(end) = line.strip_prefix("-----END ") {
                if end.trim_end().strip_suffix("-----") != Some(label) {
                    return Err("BEGIN and END line of the PEM block do not match");
                }
                file.body = Zeroizing::new(STANDARD.decode(body.as_bytes()).unwrap_or_default());
                return if file.body.is_empty() { Err("PEM block is empty or invalid base64") } else { Ok(file) };
            }
            match line.split_once(':') {
                Some((name, value)) => file.set(name.trim(), value.trim()),
                None => body.push_str(line.trim()),
            }
        }
        Err("PEM block has no END line")
    }

    fn set(&mut self, name: &str, value: &'a str) {
        match name {
            "kek-version" => self.kek_version = Some(value),
            "raft-dek" => self.current = Some(value),
            "raft-dek-pending" => self.pending = Some(value),
            "raft-dek-needs-rotation" => self.needs_rotation = true,
            // Older versions of Docker encrypt the private key in OpenSSL's traditional format.
            "DEK-Info" => self.dek_info = Some(value),
            "Proc-Type" => self.is_encrypted |= value.contains("ENCRYPTED"),
            _ => {}
        }
    }

    /// Checks that the headers are consistent, adds the facts and warnings to `result`, and returns the keys.
    pub(super) fn check(&self, result: &mut ProbeResult) -> Result<SwarmKeyFile, &'static str> {
        let current = self.current.map(parse_key).transpose()?;
        let pending = self.pending.map(parse_key).transpose()?;
        if current.is_none() && pending.is_some() {
            return Err("header raft-dek-pending is present without raft-dek, so Docker refuses the file");
        }
        let key_file = SwarmKeyFile { current, pending, locked_file: None };
        let has_plain_log_key = key_file.keys().any(|key| matches!(key, MaybeEncrypted::Plain(_)));
        if has_plain_log_key && self.is_encrypted {
            return Err(
                "private key is encrypted, but the Raft log's key is not; Docker requires that both or neither are \
                 encrypted",
            );
        }

        result.add_fact("locked", if key_file.is_locked() || self.is_encrypted { "yes" } else { "no" });
        if let Some(version) = self.kek_version {
            let version: u64 = version.parse().map_err(|_| "header kek-version is not a number")?;
            result.add_fact("kek-version", version.to_string());
        }
        if let Some(current) = &key_file.current {
            result.add_fact("cipher", current.cipher());
        }
        if key_file.pending.is_some() || self.needs_rotation {
            result.add_fact("rotation", "pending");
        }
        if has_plain_log_key {
            let message =
                "key of the Raft log is not encrypted, so anyone with this archive can read all Swarm secrets";
            result.add_fault(&code::SWARM_KEY_IN_CLEAR, None, message);
        }
        if key_file.is_locked() {
            let message = "autolock is on, so Docker's own restore procedure fails; run `veritar unlock-swarm` on \
                the restored files before you start Docker";
            result.add_fault(&code::SWARM_AUTOLOCKED, None, message);
        }
        Ok(key_file)
    }
}

fn parse_key(value: &str) -> Result<MaybeEncrypted, &'static str> {
    let bytes = STANDARD.decode(value).map(Zeroizing::new).map_err(|_| "key of the Raft log is not valid base64")?;
    match MaybeEncrypted::parse(&bytes) {
        None => Err("key of the Raft log is not a valid record"),
        Some(MaybeEncrypted::Plain(secret)) if secret.reveal().len() != KEY_BYTES => {
            Err("key of the Raft log has the wrong length")
        }
        Some(key) => Ok(key),
    }
}
