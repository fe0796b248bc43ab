//! Defines the errors of compression and encryption. Their messages never reveal a passphrase or its length.

use std::io;

use sequoia_openpgp::anyhow;
use thiserror::Error;
use veritar_core::escaped;

/// The reason why an archive could not be compressed or encrypted.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum EncryptError {
    /// The compression level is out of range.
    #[error("invalid {format} level {level}; use {min} to {max}")]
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
    /// Encryption was requested without a passphrase or certificate.
    #[error("no encryption key; give a passphrase or a certificate")]
    NoKey,
    /// A passphrase is empty.
    #[error("passphrase is empty, so anyone could decrypt the archive; use another one")]
    EmptyPassphrase,
    /// A passphrase contains a line break or NUL, where other programs would truncate it.
    #[error(
        "passphrase contains a line break or NUL, where other programs would truncate it; use a \
        single line"
    )]
    MultilinePassphrase,
    /// There are more passphrases and keys than a reader of the archive would try.
    #[error("too many passphrases and keys: {count} given, but readers try at most {max}")]
    TooManyKeys {
        /// The number of passphrases and keys that were given.
        count: usize,
        /// The number that a reader tries at most.
        max: u64,
    },
    /// A certificate cannot be used.
    #[error("cannot encrypt to {}: {error}", escaped(.name.as_bytes()))]
    Certificate {
        /// The name of the certificate's file.
        name: String,
        /// The problem with the certificate.
        error: CertificateError,
    },
    /// The OpenPGP library reported an error.
    #[error("encryption failed: {0}")]
    OpenPgp(String),
    /// The archive could not be written.
    #[error("failed to write the archive: {0}")]
    Write(#[source] io::Error),
}

/// The reason why a certificate cannot be used for encryption.
///
/// In all variants, `certificate` is the fingerprint with the first user ID. Unless stated otherwise, `reason` is the
/// message of the OpenPGP library.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fields are described above")]
pub enum CertificateError {
    /// The file has no OpenPGP certificate.
    #[error("not an OpenPGP certificate ({0}); use the output of `gpg --export`")]
    Unreadable(String),
    /// The signatures of the certificate are invalid.
    #[error("{certificate} is invalid ({reason}); ask its owner for a new one")]
    Invalid { certificate: String, reason: String },
    /// The certificate is revoked. `reason` is the reason that its owner gave.
    #[error("{certificate} is revoked ({reason}); ask its owner for a new one")]
    Revoked { certificate: String, reason: String },
    /// The certificate has expired, or is not valid yet.
    #[error(
        "{certificate} is expired or not yet valid ({reason}); ask its owner to extend it, or check \
        the clock"
    )]
    Expired { certificate: String, reason: String },
    /// The certificate has no usable encryption key. `rejected_keys` explains why each key was rejected.
    #[error("{certificate} has no usable encryption key{}; ask its owner to add one", in_parentheses(.rejected_keys))]
    NoEncryptionKey { certificate: String, rejected_keys: Vec<String> },
    /// The certificate does not announce support for SEIPD version 2.
    #[error("{certificate} does not support SEIPD version 2; use version 1")]
    NoSeipdV2 { certificate: String },
    /// The certificate has a key that cannot be used with SEIPD version 1.
    #[error("{certificate} has a key that needs SEIPD version 2; add --seipd 2")]
    NeedsSeipdV2 { certificate: String },
}

fn in_parentheses(items: &[String]) -> String {
    if items.is_empty() { String::new() } else { format!(" ({})", items.join("; ")) }
}

/// Formats an error of the OpenPGP library and its causes on one line.
pub(super) fn error_chain(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
