//! Finds private keys and tokens in members, by their PEM labels and token prefixes.
//!
//! [`SecretScanner`] is cheap enough for every member. It reports only what is certain: a label with key data after it,
//! or a token of the right shape. Binary keys and passwords in other text are not recognised.

use memchr::memmem::Finder;
use veritar_core::to_usize;
use zeroize::Zeroize as _;

use crate::kind::{Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "secrets",
    about: "looks for private keys and tokens in the first 64 KiB of a member. It reports the kind of each secret, \
            never its value",
    facts: &[("secret", "each kind of secret found, and whether it is encrypted")],
    ..ProbeKind::new(|_| Box::new(SecretsProbe(SecretScanner::default())))
};

/// Only this many bytes at the start of each member are scanned. Keys and tokens are usually in small files.
pub const SCANNED_BYTES: usize = 64 << 10;

/// The number of bytes that are scanned after a PEM label. It is enough for the header fields and the start of the key.
const MAX_BLOCK_BYTES: usize = 2 << 10;

/// At least this many Base64 characters must follow a label. That rules out documentation that only mentions the label.
const MIN_KEY_CHARACTERS: usize = 16;

const BEGIN: &[u8] = b"-----BEGIN ";

/// A PEM label for private keys, with the words by which such a key is reported.
struct KeyLabel {
    label: &'static [u8],
    if_plain: &'static str,
    if_encrypted: &'static str,
}

const fn key(label: &'static [u8], if_plain: &'static str, if_encrypted: &'static str) -> KeyLabel {
    KeyLabel { label, if_plain, if_encrypted }
}

const KEYS: &[KeyLabel] = &[
    key(b"PRIVATE KEY", "private key", "private key, encrypted"),
    key(b"ENCRYPTED PRIVATE KEY", "private key, encrypted", "private key, encrypted"),
    key(b"RSA PRIVATE KEY", "RSA private key", "RSA private key, encrypted"),
    key(b"EC PRIVATE KEY", "EC private key", "EC private key, encrypted"),
    key(b"DSA PRIVATE KEY", "DSA private key", "DSA private key, encrypted"),
    key(b"OPENSSH PRIVATE KEY", "OpenSSH private key", "OpenSSH private key, encrypted"),
    key(b"PGP PRIVATE KEY BLOCK", "OpenPGP secret key", "OpenPGP secret key"),
];

/// Scans one member after another.
pub struct SecretScanner {
    begin_finder: Finder<'static>,
    token_finder: Finder<'static>,
    /// The first bytes of the member, if they came in several pieces. Only these are scanned.
    head: Vec<u8>,
    /// The number of bytes to scan in the current member.
    head_bytes: usize,
    is_done: bool,
    found: Vec<&'static str>,
}

impl std::fmt::Debug for SecretScanner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SecretScanner").field("found", &self.found).finish_non_exhaustive()
    }
}

impl Default for SecretScanner {
    fn default() -> Self {
        Self {
            begin_finder: Finder::new(BEGIN),
            token_finder: Finder::new(b"SWM"),
            head: Vec::new(),
            head_bytes: SCANNED_BYTES,
            is_done: false,
            found: Vec::new(),
        }
    }
}

impl SecretScanner {
    /// Starts a member with `size` bytes of content.
    pub fn begin(&mut self, size: u64) {
        self.head_bytes = to_usize(size).min(SCANNED_BYTES);
        self.head.clear();
        self.is_done = false;
        self.found.clear();
    }

    /// Whether more content of the member is needed.
    pub fn needs_data(&self) -> bool {
        !self.is_done
    }

    /// Takes the next piece of the content.
    pub fn update(&mut self, bytes: &[u8]) {
        if self.is_done {
            return;
        }
        // Most members are small and come in one piece, which is scanned without a copy.
        if self.head.is_empty()
            && self.head_bytes > 0
            && let Some(head) = bytes.get(..self.head_bytes)
        {
            self.is_done = true;
            return self.scan(head);
        }
        // Reserve everything at once: a growing buffer leaves copies behind that are not zeroed.
        let free = SCANNED_BYTES.saturating_sub(self.head.len());
        self.head.reserve_exact(free);
        self.head.extend_from_slice(bytes.get(..free).unwrap_or(bytes));
        if self.head.len() >= SCANNED_BYTES {
            self.scan_buffered();
        }
    }

    /// Ends the member, and returns each kind of secret found.
    pub fn finish(&mut self) -> Vec<&'static str> {
        self.scan_buffered();
        std::mem::take(&mut self.found)
    }

    fn scan_buffered(&mut self) {
        if self.is_done {
            return;
        }
        self.is_done = true;

        let mut head = std::mem::take(&mut self.head);
        self.scan(&head);

        // The buffer only needs to be zeroed if it holds a secret.
        if self.found.is_empty() {
            head.clear();
        } else {
            head.zeroize();
        }
        self.head = head;
    }

    fn scan(&mut self, head: &[u8]) {
        let mut found = std::mem::take(&mut self.found);
        let mut add = |kind: &'static str| {
            if !found.contains(&kind) {
                found.push(kind);
            }
        };
        for position in self.begin_finder.find_iter(head) {
            let block = head.get(position.saturating_add(BEGIN.len())..).unwrap_or_default();
            scan_block(block.get(..MAX_BLOCK_BYTES).unwrap_or(block), &mut add);
        }
        for position in self.token_finder.find_iter(head) {
            if let Some(kind) = head.get(position..).and_then(recognise_token) {
                add(kind);
            }
        }
        self.found = found;
    }
}

/// Reports the kind of key in a PEM block. `block` starts right after `-----BEGIN `.
fn scan_block(block: &[u8], add: &mut dyn FnMut(&'static str)) {
    let known = KEYS.iter().find_map(|key| {
        let body = block.strip_prefix(key.label)?.strip_prefix(b"-----")?;
        Some((key, body))
    });
    let Some((key, mut rest)) = known else { return };

    // Header lines of the form `Name: value` may come first. The first other line with text begins the key data.
    let mut is_encrypted = false;
    let mut raft_key = None;
    while let Some((line, next)) = next_line(rest) {
        rest = next;
        if let Some(value) = line.strip_prefix(b"Proc-Type:") {
            is_encrypted |= value.ends_with(b"ENCRYPTED");
        } else if let Some(value) = line.strip_prefix(b"raft-dek:") {
            // Docker Swarm keeps a second key, that of its Raft log, in this header as a protobuf record. If that key
            // is encrypted, the record starts with a field for the algorithm, which reads "CA" in Base64.
            let is_raft_key_encrypted = value.trim_ascii_start().starts_with(b"CA");
            raft_key = Some(if is_raft_key_encrypted { "Swarm raft key, encrypted" } else { "Swarm raft key" });
        } else if !line.is_empty() && !line.contains(&b':') {
            if !is_base64(line, MIN_KEY_CHARACTERS) {
                return;
            }
            // An OpenSSH key starts with "openssh-key-v1" and the name of its cipher, both in Base64 here. The cipher
            // of an unencrypted key is "none".
            let is_openssh = line.starts_with(b"b3BlbnNzaC1rZXktdjEA");
            is_encrypted |= is_openssh && !line.starts_with(b"b3BlbnNzaC1rZXktdjEAAAAABG5vbmU");
            add(if is_encrypted { key.if_encrypted } else { key.if_plain });
            if let Some(raft_key) = raft_key {
                add(raft_key);
            }
            return;
        }
    }
}

/// Splits off the first line. Line ends may be escaped, as in a JSON string. `None` if nothing is left.
fn next_line(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    if bytes.is_empty() {
        return None;
    }
    let end = memchr::memchr2(b'\n', b'\\', bytes).unwrap_or(bytes.len());
    let (line, rest) = bytes.split_at_checked(end)?;
    let rest = match rest {
        [b'\n', rest @ ..] | [b'\\', b'r', b'\\', b'n', rest @ ..] | [b'\\', b'n', rest @ ..] => rest,
        // No other escape occurs in a key.
        _ => &[],
    };
    Some((line.strip_suffix(b"\r").unwrap_or(line), rest))
}

/// Whether `bytes` starts with at least `min_length` Base64 characters.
fn is_base64(bytes: &[u8], min_length: usize) -> bool {
    let start = bytes.get(..min_length);
    start.is_some_and(|start| start.iter().all(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(byte)))
}

/// Recognises a Swarm token at the start of `bytes`.
fn recognise_token(bytes: &[u8]) -> Option<&'static str> {
    if let Some(key) = bytes.strip_prefix(b"SWMKEY-1-") {
        // The key has 32 bytes, which are 43 characters in Base64.
        return is_base64(key, 43).then_some("Swarm unlock key");
    }

    // A join token consists of the digest of the cluster's CA (50 characters) and a secret (25 characters).
    let is_base36 = |bytes: &[u8]| bytes.iter().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    let (ca_digest, rest) = bytes.strip_prefix(b"SWMTKN-1-")?.split_at_checked(50)?;
    let secret = rest.strip_prefix(b"-")?.get(..25)?;
    (is_base36(ca_digest) && is_base36(secret)).then_some("Swarm join token")
}

struct SecretsProbe(SecretScanner);

impl Probe for SecretsProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        for kind in self.0.finish() {
            result.add_fact("secret", kind);
            result.secret_kinds.push(kind);
        }
        result
    }
}
