//! Compares an archive file with recorded digests, in receipts and checksum files, and with detached signatures; and the members of
//! archives with each other.
//!
//! An equal digest excludes bit rot. Only a signature also excludes that an attacker replaced the file and its digest.

mod checksums;
mod content;
mod listing;
pub(crate) mod members;
mod receipt;

use std::path::{Path, PathBuf};

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, Location, decode_text, from_hex, hex};
use veritar_envelope::{DetachedSignatures, SignatureResult};

use crate::digest::{Digests, HashAlgorithms};

pub use checksums::{ChecksumList, ChecksumScope};
pub use content::ContentSummary;
pub use listing::{ListingError, is_jsonl, is_other_listing, read_jsonl};

/// Recorded digests or detached signatures of an archive file.
#[derive(Clone)]
pub struct Record {
    /// The file or option with the record.
    origin: String,
    content: Content,
    /// Whether an option requests the comparison, so that the archive cannot pass without it.
    is_required: bool,
    /// Whether the record is older than the archive.
    is_older: bool,
    /// Whether it is a list of a folder, which may be left over from earlier archives.
    is_of_folder: bool,
    /// When the backup started according to a receipt, in seconds since 1970.
    backup_time: Option<i64>,
}

#[derive(Clone)]
enum Content {
    /// The archive file has one of these digests.
    Digests(Vec<RecordedDigest>),
    Signatures(DetachedSignatures),
    /// The file has no record of this archive, for this reason.
    None(&'static str),
    /// The record cannot be read, for this reason.
    Unreadable(String),
}

/// A size and digests. At least one is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RecordedDigest {
    /// The SHA-256 of the archive file.
    pub sha256: Option<[u8; 32]>,
    /// Its BLAKE3 digest.
    pub blake3: Option<[u8; 32]>,
    /// Its size.
    pub bytes: Option<u64>,
}

/// The result of one comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Comparison {
    /// The file or option that the archive was compared with.
    pub with: String,
    /// Whether the archive matches; `None` if nothing could be compared.
    pub agrees: Option<bool>,
    /// What the comparison proves, or why there was none.
    pub meaning: &'static str,
    /// When the backup started, in seconds since 1970. Only a receipt whose digest matches the archive provides this time.
    pub backup_time: Option<i64>,
}

impl Record {
    /// A digest that the user gives as `sha256:HEX` or `blake3:HEX`; `None` if it is neither.
    pub fn from_digest(origin: &str, typed: &str) -> Option<Self> {
        let (algorithm, digits) = typed.split_once(':')?;
        let digest = from_hex(digits.as_bytes())?;
        let digest = match algorithm {
            "sha256" => RecordedDigest { sha256: Some(digest), ..RecordedDigest::default() },
            "blake3" => RecordedDigest { blake3: Some(digest), ..RecordedDigest::default() },
            _ => return None,
        };
        Some(Self { is_required: true, ..Self::new(origin, Content::Digests(vec![digest])) })
    }

    /// The checksums of the archive in a checksum file. `paths` are the absolute paths of the archive; without one, as for
    /// standard input, all lines count.
    #[doc(hidden)]
    pub fn from_checksums(origin: &str, list: &ChecksumList, paths: &[PathBuf], scope: ChecksumScope) -> Self {
        let is_of_folder = matches!(scope, ChecksumScope::Folder | ChecksumScope::RenamedFolder);
        Self { is_required: scope == ChecksumScope::Given, is_of_folder, ..Self::new(origin, list.find(paths, scope)) }
    }

    /// The size, the digests and the time in a receipt.
    pub fn from_receipt(origin: &str, json: &[u8]) -> Self {
        receipt::parse(origin, json)
    }

    /// The detached signatures in a file, to be verified with `certificates`. `None` if the file contains something else.
    pub fn from_signatures(origin: &str, file: &[u8], certificates: &[Vec<u8>]) -> Option<Self> {
        let signatures = DetachedSignatures::parse(&decode_text(file), certificates)?;
        let content = if certificates.is_empty() {
            Content::None("no --certificate is given")
        } else {
            Content::Signatures(signatures)
        };
        Some(Self::new(origin, content))
    }

    /// A file that cannot be read.
    #[doc(hidden)]
    pub fn unreadable(origin: &str, reason: String) -> Self {
        Self::new(origin, Content::Unreadable(reason))
    }

    fn new(origin: &str, content: Content) -> Self {
        Self {
            origin: origin.to_owned(),
            content,
            is_required: false,
            is_older: false,
            is_of_folder: false,
            backup_time: None,
        }
    }

    /// Sets whether the record is older than the archive, for a hint in messages.
    #[doc(hidden)]
    pub fn older_than_archive(self, is_older: bool) -> Self {
        Self { is_older, ..self }
    }

    /// Why the record cannot be read, if so.
    #[doc(hidden)]
    pub fn unreadable_reason(&self) -> Option<&str> {
        if let Content::Unreadable(reason) = &self.content { Some(reason) } else { None }
    }

    /// Whether only digests of other algorithms than SHA-256 are recorded.
    #[doc(hidden)]
    pub fn has_other_algorithm(&self) -> bool {
        self.unreadable_reason() == Some(checksums::OTHER_ALGORITHM)
    }

    /// Whether the name of the file is that of a list with SHA-256.
    fn should_have_sha256(&self) -> bool {
        let name = Path::new(&self.origin).file_name().unwrap_or_default();
        name.to_string_lossy().to_ascii_lowercase().contains("sha256")
    }

    /// Whether there is a record of this archive.
    #[doc(hidden)]
    pub fn has_record(&self) -> bool {
        !matches!(self.content, Content::None(_))
    }

    /// The digests that the archive may have.
    #[doc(hidden)]
    pub fn digests(&self) -> &[RecordedDigest] {
        if let Content::Digests(digests) = &self.content { digests } else { &[] }
    }

    /// The digests to compute for the comparison.
    #[doc(hidden)]
    pub fn hashes(&self) -> HashAlgorithms {
        let digests = self.digests();
        HashAlgorithms {
            sha256: digests.iter().any(|digest| digest.sha256.is_some()),
            // One digest is enough.
            blake3: digests.iter().any(|digest| digest.sha256.is_none() && digest.blake3.is_some()),
        }
    }

    /// The detached signatures to verify while the file is read.
    #[doc(hidden)]
    pub fn signatures(&self) -> Option<&DetachedSignatures> {
        if let Content::Signatures(signatures) = &self.content { Some(signatures) } else { None }
    }

    /// Whether it gives way to another record that matches.
    #[doc(hidden)]
    pub fn may_be_outdated(&self) -> bool {
        self.is_of_folder
    }

    /// Compares it with the archive file. `signatures` are the results for [`Self::signatures`].
    #[doc(hidden)]
    pub fn compare(&self, digests: &Digests, bytes: u64, signatures: &[SignatureResult]) -> (Comparison, Vec<Finding>) {
        let finding = |code: &'static Code, message: String| Finding::new(code, Location::whole(), message);
        let with = &self.origin;
        let (agrees, meaning, findings) = match &self.content {
            Content::Digests(recorded) => match recorded.iter().find(|recorded| recorded.matches(digests, bytes)) {
                Some(RecordedDigest { sha256: None, blake3: None, .. }) => {
                    (Some(true), "same size; no digest recorded", vec![])
                }
                Some(_) => (Some(true), "same digest, which excludes bit rot but not tampering", vec![]),
                None => {
                    let message = self.mismatch(recorded, digests, bytes);
                    (Some(false), "the file has changed", vec![finding(&code::SOURCE_DIGEST, message)])
                }
            },
            Content::Signatures(_) => {
                let is_good = signatures.iter().any(|(code, _)| *code == &code::OPENPGP_SIGNATURE_GOOD);
                let is_bad = signatures.iter().any(|(code, _)| code.severity == Severity::Error);
                let found =
                    signatures.iter().map(|(code, message)| finding(code, format!("{with}: {message}"))).collect();
                match (is_good, is_bad) {
                    (_, true) => (Some(false), "invalid signature", found),
                    (true, false) => (Some(true), "valid signature, which excludes bit rot and tampering", found),
                    (false, false) => (None, "no signature by a given certificate", found),
                }
            }
            Content::None(reason) => {
                let found = finding(&code::SOURCE_NOT_RECORDED, format!("not compared with {with}: {reason}"));
                let severity = if self.is_required { Severity::Error } else { found.severity };
                (None, *reason, vec![found.with_severity(severity)])
            }
            Content::Unreadable(reason) => {
                let found = finding(&code::SOURCE_NOT_COMPARED, format!("failed to compare with {with}: {reason}"));
                let severity = match self.is_required {
                    true => Severity::Error,
                    // `backup.tar.md5` may well be right.
                    false if self.has_other_algorithm() && !self.should_have_sha256() => Severity::Info,
                    false => found.severity,
                };
                (None, "cannot be read", vec![found.with_severity(severity)])
            }
        };

        // An equal size does not show that a receipt belongs to this archive, because tar pads archives to whole blocks.
        let has_same_digest = agrees == Some(true) && self.hashes().any();
        let backup_time = self.backup_time.filter(|_| has_same_digest);
        (Comparison { with: with.clone(), agrees, meaning, backup_time }, findings)
    }

    fn mismatch(&self, recorded: &[RecordedDigest], digests: &Digests, bytes: u64) -> String {
        let with = &self.origin;
        let recorded = recorded.first().copied().unwrap_or_default();
        let digest = |name: &str, actual: Option<[u8; 32]>, recorded: Option<[u8; 32]>| {
            Some(format!("{name} is {}, but {with} records {}", hex(&actual?), hex(&recorded?)))
        };
        let message = digest("SHA-256", digests.sha256, recorded.sha256)
            .or_else(|| digest("BLAKE3", digests.blake3, recorded.blake3))
            .unwrap_or_else(|| {
                format!("size is {bytes} bytes, but {with} records {}", recorded.bytes.unwrap_or_default())
            });
        let hint = "; the record is older than the archive: if the backup was replaced, write the record again";
        message + if self.is_older { hint } else { "" }
    }
}

impl RecordedDigest {
    /// Whether all recorded values match. Digests that were not computed are skipped: [`Record::hashes`] requests one of them.
    fn matches(&self, digests: &Digests, bytes: u64) -> bool {
        let is_equal = |recorded: Option<[u8; 32]>, actual: Option<[u8; 32]>| match (recorded, actual) {
            (Some(recorded), Some(actual)) => recorded == actual,
            _ => true,
        };
        is_equal(self.sha256, digests.sha256)
            && is_equal(self.blake3, digests.blake3)
            && self.bytes.is_none_or(|recorded| recorded == bytes)
    }
}
