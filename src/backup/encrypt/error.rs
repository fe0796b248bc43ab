//! Why an archive could not be compressed or encrypted. Messages contain no passphrase, nor its length.

use std::io;

use sequoia_openpgp::anyhow;
use thiserror::Error;
use veritar_core::escaped;

/// Why an archive could not be compressed or encrypted.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum EncryptError {
    /// The compression level is out of range.
    #[error("invalid {format} level {level}: use {min} to {max}")]
    Level {
        /// The compression format.
        format: &'static str,
        /// The requested level.
        level: i64,
        /// The lowest level.
        min: i64,
        /// The highest level.
        max: i64,
    },
    /// Encryption without a passphrase or certificate.
    #[error("no encryption key: give a passphrase or a certificate")]
    NoKey,
    /// A passphrase is empty.
    #[error("passphrase is empty, so anyone could decrypt the archive: use another one")]
    EmptyPassphrase,
    /// A passphrase contains a line break or NUL, where other programs would truncate it.
    #[error("passphrase contains a line break or NUL, where other programs would truncate it: use a single line")]
    MultilinePassphrase,
    /// More passphrases and keys than a reader tries.
    #[error("too many passphrases and keys: {count} given, but readers try at most {max}")]
    TooManyKeys {
        /// Number of passphrases and keys.
        count: usize,
        /// The limit.
        max: u64,
    },
    /// A certificate cannot be used.
    #[error("cannot encrypt to {}: {error}", escaped(.name.as_bytes()))]
    Certificate {
        /// Name of its file.
        name: String,
        /// Why.
        error: CertificateError,
    },
    /// An error of the OpenPGP library.
    #[error("encryption failed: {0}")]
    OpenPgp(String),
    /// The archive could not be written.
    #[error("failed to write the archive: {0}")]
    Write(#[source] io::Error),
}

/// Why a certificate cannot be used for encryption. `certificate` is its fingerprint and first user ID, `reason` the
/// library's message.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are described above")]
pub enum CertificateError {
    /// The file has no OpenPGP certificate.
    #[error("not an OpenPGP certificate ({0}): use the output of `gpg --export`")]
    Unreadable(String),
    /// Its signatures are invalid.
    #[error("{certificate} is invalid ({reason}): ask its owner for a new one")]
    Invalid { certificate: String, reason: String },
    /// It is revoked. `reason` is its owner's.
    #[error("{certificate} is revoked ({reason}): ask its owner for a new one")]
    Revoked { certificate: String, reason: String },
    /// It has expired, or is not valid yet.
    #[error("{certificate} is expired or not yet valid ({reason}): ask its owner to extend it, or check the clock")]
    Expired { certificate: String, reason: String },
    /// It has no usable encryption key. `rejected_keys` has each key with the reason.
    #[error("{certificate} has no usable encryption key{}: ask its owner to add one", in_parentheses(.rejected_keys))]
    NoEncryptionKey { certificate: String, rejected_keys: Vec<String> },
    /// It does not announce support for SEIPD version 2.
    #[error("{certificate} does not support SEIPD version 2: use version 1")]
    NoSeipdV2 { certificate: String },
}

fn in_parentheses(items: &[String]) -> String {
    if items.is_empty() { String::new() } else { format!(" ({})", items.join("; ")) }
}

/// An error of the OpenPGP library with its causes, on one line.
pub(super) fn error_chain(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
