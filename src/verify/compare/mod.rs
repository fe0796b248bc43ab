//! Compares an archive file with its recorded digests and detached signatures. The submodule `members` compares the
//! members of two archives.
//!
//! Each source of digests or signatures, such as a receipt or a checksum file, is represented by a [`Record`]. A
//! matching digest rules out bit rot. Only a signature also rules out that an attacker replaced both the file and its
//! digest.

mod checksum_table;
mod checksums;
mod content;
mod listing;
pub(crate) mod members;

mod other_checksum;
mod receipt;

use std::path::PathBuf;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{ChecksumAlgorithm, Finding, GivenDigest, Location, base_name_str, decode_text, from_hex, hex};
use veritar_envelope::{DetachedSignatures, SignatureResult};
use veritar_io::ChecksumAlgorithms;

use crate::digest::{Digests, HashAlgorithms};
use other_checksum::OtherChecksums;

pub use checksums::{ChecksumList, ChecksumScope};
pub use content::ContentSummary;
pub use listing::{
    ListedArchive, ListedOrigin, ListingError, is_jsonl, is_other_listing, is_reformatted_listing, read_jsonl,
    read_jsonl_of_several,
};
pub(crate) use other_checksum::Checksum;

/// These are the values of [`Comparison::meaning`] for a digest that matches, that differs, and that differs but may
/// not be one of this archive.
pub(crate) const UNCHANGED: &str = "same digest, which rules out bit rot but not tampering";
pub(crate) const CHANGED: &str = "the file has changed";
pub(crate) const POSSIBLY_CHANGED: &str = "the digest differs, but may describe something else";

/// Recorded digests or detached signatures of an archive file.
#[derive(Clone)]
pub struct Record {
    /// The name of the file or option that the record comes from.
    pub(crate) origin: String,
    content: RecordContent,
    /// Whether an option such as `--checksums` asked for this comparison. If such a comparison is impossible, the
    /// finding is an error.
    is_required: bool,
    /// See [`Comparison::given`].
    given: Option<GivenDigest>,
    /// Whether the record is older than the archive.
    is_older: bool,
    /// Whether the record comes from a directory-wide list, which may be left over from earlier archives.
    is_directory_wide: bool,
    /// Whether neither the lines nor the name of a checksum file say that its digests are SHA-256.
    is_sha256_assumed: bool,
    /// Whether veritar has written the record. The user should never write it again.
    is_receipt: bool,
    /// When the backup started according to a receipt, in seconds since 1970.
    backup_time: Option<i64>,
    /// Whether the record is the receipt of an archive that `veritar backup command` has verified and published.
    is_of_published_output: bool,
    /// It is set if this is the report of a backup that may lack data.
    rejection: Option<Rejection>,
}

/// The reason why `veritar backup` did not publish an archive.
#[derive(Clone, Copy)]
enum Rejection {
    /// The run did not finish, for example because the backup program failed.
    Unfinished,
    /// The verification found damaged or missing data.
    LostData,
    /// Only the name of the file is left to say so.
    Unknown,
}

impl Rejection {
    fn finding(self, report: &str) -> Finding {
        let (severity, message) = match self {
            Self::Unfinished => (Severity::Error, format!("{report} says that this backup did not finish")),
            Self::LostData => (Severity::Warning, format!("{report} says that this backup failed")),
            Self::Unknown => (Severity::Error, "the name of the file says that this backup failed".to_owned()),
        };
        file_finding(&code::SOURCE_REJECTED, message).with_severity(severity)
    }
}

impl Record {
    /// Stands for the `report` on a rejected archive, if that report is missing.
    pub(crate) fn of_missing_report(report: &str) -> Self {
        Self { rejection: Some(Rejection::Unknown), ..Self::new(report, RecordContent::None("it is missing")) }
    }
}

#[derive(Clone)]
enum RecordContent {
    /// The archive file has one of these digests.
    Digests(Vec<RecordedDigest>),
    OtherChecksums(OtherChecksums),
    Signatures(DetachedSignatures),
    /// The receipt, checksum file or signature file says nothing usable about this archive. The text gives the reason.
    None(&'static str),
    /// The record cannot be read, for this reason.
    Unreadable(String),
    /// The record lists the archive, but with an algorithm that veritar lacks, or with no checksum.
    UnknownAlgorithm,
}

/// The reason for [`RecordContent::UnknownAlgorithm`].
const UNKNOWN_ALGORITHM: &str = "it lists the archive without a checksum of a kind that veritar knows";

/// The recorded size and digests of an archive file. At least one of them is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RecordedDigest {
    /// The SHA-256 of the archive file.
    pub sha256: Option<[u8; 32]>,
    /// The BLAKE3 digest of the archive file.
    pub blake3: Option<[u8; 32]>,
    /// The size of the archive file.
    pub bytes: Option<u64>,
}

/// The result of one comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Comparison {
    /// The file or option that the archive was compared with.
    pub with: String,
    /// Whether the archive matches, or `None` if nothing could be compared.
    pub agrees: Option<bool>,
    /// An explanation of what the comparison proves, or of why nothing could be compared.
    pub meaning: &'static str,
    /// When the backup started, in seconds since 1970. Only a receipt whose digest matches the archive provides this
    /// time.
    pub backup_time: Option<i64>,
    /// How to give the digest to a command that would not find it next to the archive.
    #[doc(hidden)]
    pub given: Option<GivenDigest>,
}

impl Record {
    /// Parses a digest in the form `sha256:HEX`, `blake3:HEX` or `md5:HEX`. Digits alone are a SHA-256, as in checksum
    /// files. Returns `None` for any other text.
    pub fn from_digest(origin: &str, typed: &str) -> Option<Self> {
        let lower_case = typed.trim().to_ascii_lowercase();
        let (algorithm, digits) = lower_case.split_once(':').unwrap_or(("sha256", &lower_case));
        let digits = digits.as_bytes();
        let unknown = RecordedDigest::default();
        let content = match algorithm {
            "sha256" | "sha-256" => {
                RecordContent::Digests(vec![RecordedDigest { sha256: Some(from_hex(digits)?), ..unknown }])
            }
            "blake3" => RecordContent::Digests(vec![RecordedDigest { blake3: Some(from_hex(digits)?), ..unknown }]),
            "md5" => RecordContent::OtherChecksums(OtherChecksums {
                algorithm: ChecksumAlgorithm::Md5,
                digests: vec![from_hex::<16>(digits)?.to_vec()],
                has_other_name: false,
                is_algorithm_assumed: false,
            }),
            _ => return None,
        };
        let given = Some(GivenDigest::Typed(typed.to_owned()));
        Some(Self { is_required: true, given, ..Self::new(origin, content) })
    }

    /// Looks up an archive in a checksum file. `paths` are the absolute paths of the archive. If there are none, as for
    /// standard input, all lines apply.
    #[doc(hidden)]
    pub fn from_checksums(origin: &str, list: &ChecksumList, paths: &[PathBuf], scope: ChecksumScope) -> Self {
        let is_directory_wide = matches!(
            scope,
            ChecksumScope::Directory
                | ChecksumScope::RenamedDirectory
                | ChecksumScope::DirectoryAbove
                | ChecksumScope::PossibleList
        );
        Self {
            is_required: scope == ChecksumScope::Given,
            given: matches!(scope, ChecksumScope::Given | ChecksumScope::DirectoryAbove)
                .then(|| GivenDigest::List(origin.to_owned())),
            is_directory_wide,
            is_sha256_assumed: list.is_algorithm_assumed()
                && !base_name_str(origin).to_ascii_lowercase().contains("sha256"),
            ..Self::new(origin, list.find(paths, scope))
        }
    }

    /// Reads the size, the digests and the time from a receipt.
    pub fn from_receipt(origin: &str, json: &[u8]) -> Self {
        receipt::parse(origin, json)
    }

    /// Reads the detached signatures in `file`, which will be verified with `certificates`. Returns `None` if the file
    /// contains something else.
    pub fn from_signatures(origin: &str, file: &[u8], certificates: &[Vec<u8>]) -> Option<Self> {
        let signatures = DetachedSignatures::parse(&decode_text(file), certificates)?;
        let content = if certificates.is_empty() {
            RecordContent::None("no --certificate was given")
        } else {
            RecordContent::Signatures(signatures)
        };
        Some(Self::new(origin, content))
    }

    /// Creates the record for a file that cannot be read.
    #[doc(hidden)]
    pub fn unreadable(origin: &str, reason: String) -> Self {
        Self::new(origin, RecordContent::Unreadable(reason))
    }

    fn new(origin: &str, content: RecordContent) -> Self {
        Self {
            origin: origin.to_owned(),
            content,
            is_required: false,
            given: None,
            is_older: false,
            is_directory_wide: false,
            is_sha256_assumed: false,
            is_receipt: false,
            backup_time: None,
            is_of_published_output: false,
            rejection: None,
        }
    }

    /// Sets whether the record is older than the archive, for a hint in messages.
    #[doc(hidden)]
    pub fn older_than_archive(self, is_older: bool) -> Self {
        Self { is_older, ..self }
    }

    /// Returns the reason why the record cannot be read, or `None` if it can be read.
    #[doc(hidden)]
    pub fn unreadable_reason(&self) -> Option<&str> {
        match &self.content {
            RecordContent::Unreadable(reason) => Some(reason),
            RecordContent::UnknownAlgorithm => Some(UNKNOWN_ALGORITHM),
            _ => None,
        }
    }

    /// Whether the record is intact, but has no checksum that veritar can compute.
    pub(crate) fn has_unsupported_algorithm(&self) -> bool {
        matches!(self.content, RecordContent::UnknownAlgorithm)
    }

    /// Whether the checksum file has a checksum of the archive, but not its SHA-256.
    #[doc(hidden)]
    pub fn has_other_algorithm(&self) -> bool {
        matches!(self.content, RecordContent::OtherChecksums(_))
    }

    /// Returns the checksums of such a file.
    #[doc(hidden)]
    pub fn other_checksums(&self) -> &[Vec<u8>] {
        if let RecordContent::OtherChecksums(checksums) = &self.content { &checksums.digests } else { &[] }
    }

    /// Whether the record has a digest of any algorithm, and not just a size.
    pub(crate) fn has_digest(&self) -> bool {
        self.hashes().any() || self.has_other_algorithm()
    }

    /// Whether the file that the record comes from mentions this archive, or is unreadable and so might mention it.
    #[doc(hidden)]
    pub fn has_record(&self) -> bool {
        !matches!(self.content, RecordContent::None(_))
    }

    /// Returns the recorded digests. The archive must match one of them.
    #[doc(hidden)]
    pub fn digests(&self) -> &[RecordedDigest] {
        if let RecordContent::Digests(digests) = &self.content { digests } else { &[] }
    }

    /// Returns the algorithms that are needed for the comparison.
    #[doc(hidden)]
    pub fn hashes(&self) -> HashAlgorithms {
        let digests = self.digests();
        HashAlgorithms {
            sha256: digests.iter().any(|digest| digest.sha256.is_some()),
            // BLAKE3 is only computed if there is no SHA-256, because one digest is enough.
            blake3: digests.iter().any(|digest| digest.sha256.is_none() && digest.blake3.is_some()),
        }
    }

    /// Returns the detached signatures to verify while the file is read.
    #[doc(hidden)]
    pub fn signatures(&self) -> Option<&DetachedSignatures> {
        if let RecordContent::Signatures(signatures) = &self.content { Some(signatures) } else { None }
    }

    /// Whether the record may describe an earlier archive with the same name, as an old `SHA256SUMS` may. A mismatch
    /// with such a record is ignored if the archive matches another record.
    #[doc(hidden)]
    pub fn may_be_outdated(&self) -> bool {
        self.is_directory_wide
    }

    /// Returns a warning that the archive matches the list `other`, but not this one. There is none if the archive is
    /// newer than this list, which then describes an earlier file.
    pub(crate) fn disagreement_with(&self, other: &Self) -> Option<Finding> {
        let message =
            format!("the file matches {}, but not {}; find out which list is right", other.origin, self.origin);
        (!self.is_older).then(|| file_finding(&code::SOURCE_DIFFERS, message).with_severity(Severity::Warning))
    }

    /// Compares the record with the archive file. `signatures` are the results for [`Self::signatures`].
    #[doc(hidden)]
    pub fn compare(&self, digests: &Digests, bytes: u64, signatures: &[SignatureResult]) -> (Comparison, Vec<Finding>) {
        self.compare_all(digests, &[], bytes, signatures)
    }

    /// Like [`Self::compare`], but also takes the `checksums` that [`other_algorithms`] asks for.
    pub(crate) fn compare_all(
        &self,
        digests: &Digests,
        checksums: &[Checksum],
        bytes: u64,
        signatures: &[SignatureResult],
    ) -> (Comparison, Vec<Finding>) {
        let with = &self.origin;
        let RecordResult { agrees, meaning, mut findings } = match &self.content {
            RecordContent::Digests(recorded) => self.compare_digests(recorded, digests, bytes),
            RecordContent::OtherChecksums(recorded) => self.compare_checksums(recorded, checksums),
            RecordContent::Signatures(_) => self.summarise_signatures(signatures),
            RecordContent::None(reason) => {
                let mut finding =
                    file_finding(&code::SOURCE_NOT_RECORDED, format!("not compared with {with}: {reason}"));
                if self.is_required {
                    finding = finding.with_severity(Severity::Error);
                }
                RecordResult { agrees: None, meaning: reason, findings: vec![finding] }
            }
            RecordContent::Unreadable(reason) => self.unusable(reason),
            RecordContent::UnknownAlgorithm => self.unusable(UNKNOWN_ALGORITHM),
        };

        if let Some(rejection) = self.rejection {
            findings.push(rejection.finding(with));
        }

        // The time in a receipt is only used if its digest matches. An equal size is too weak, because tar pads
        // archives to whole blocks.
        let has_same_digest = agrees == Some(true) && self.hashes().any();
        let backup_time = if has_same_digest { self.backup_time } else { None };
        (Comparison { with: with.clone(), agrees, meaning, backup_time, given: self.given.clone() }, findings)
    }

    /// Whether this is a receipt which shows that `veritar backup command` has verified and published the file with
    /// these `digests`. An equal size, or a digest that was not computed, proves nothing.
    pub(crate) fn proves_publication(&self, digests: &Digests) -> bool {
        let has_equal_digest = |recorded: &RecordedDigest| {
            let has_equal_sha256 = recorded.sha256.is_some() && recorded.sha256 == digests.sha256;
            has_equal_sha256 || (recorded.blake3.is_some() && recorded.blake3 == digests.blake3)
        };
        self.is_of_published_output && self.digests().iter().any(has_equal_digest)
    }

    fn compare_digests(&self, recorded: &[RecordedDigest], digests: &Digests, bytes: u64) -> RecordResult {
        let Some(matching) = recorded.iter().find(|recorded| recorded.matches(digests, bytes)) else {
            let mut difference = self.mismatch(recorded, digests, bytes);
            if self.is_sha256_assumed {
                difference +=
                    "; it names no algorithm, so SHA-256 was assumed; veritar cannot use it if it has SHA-3 or BLAKE3";
            }
            return self.changed(&difference);
        };
        if matching.sha256.is_none() && matching.blake3.is_none() {
            return RecordResult {
                agrees: Some(true),
                meaning: "same size, but no digest was recorded",
                findings: Vec::new(),
            };
        }
        RecordResult::SAME_DIGEST
    }

    /// Reports that the archive differs from the record.
    fn changed(&self, difference: &str) -> RecordResult {
        let hint = "; that file is older than the archive, so write it again if the backup was replaced";
        let message = format!("{difference}{}", if self.is_older && !self.is_receipt { hint } else { "" });
        RecordResult {
            agrees: Some(false),
            meaning: CHANGED,
            findings: vec![file_finding(&code::SOURCE_DIGEST, message)],
        }
    }

    /// Combines the results of all signatures in one file. One invalid signature outweighs any valid ones.
    fn summarise_signatures(&self, signatures: &[SignatureResult]) -> RecordResult {
        let with = &self.origin;
        let findings =
            signatures.iter().map(|(code, message)| file_finding(code, format!("{with}: {message}"))).collect();
        let (agrees, meaning) = if signatures.iter().any(|(code, _)| code.severity == Severity::Error) {
            (Some(false), "invalid signature")
        } else if signatures.iter().any(|(code, _)| *code == &code::OPENPGP_SIGNATURE_GOOD) {
            (Some(true), "valid signature, which rules out bit rot and tampering")
        } else {
            (None, "not signed with any of the given certificates")
        };
        RecordResult { agrees, meaning, findings }
    }

    /// Reports that the archive cannot be compared with the record.
    fn unusable(&self, reason: &str) -> RecordResult {
        let with = &self.origin;
        let mut finding = file_finding(&code::SOURCE_NOT_COMPARED, format!("failed to compare with {with}: {reason}"));
        if self.is_required {
            finding = finding.with_severity(Severity::Error);
        }
        RecordResult { agrees: None, meaning: "it has no digest that veritar can use", findings: vec![finding] }
    }

    /// Describes how the archive differs from the first recorded digest.
    fn mismatch(&self, recorded: &[RecordedDigest], digests: &Digests, bytes: u64) -> String {
        let with = &self.origin;
        let recorded = recorded.first().copied().unwrap_or_default();
        let digest = |name: &str, actual: Option<[u8; 32]>, recorded: Option<[u8; 32]>| {
            Some(format!("{name} is {}, but {with} records {}", hex(&actual?), hex(&recorded?)))
        };
        digest("SHA-256", digests.sha256, recorded.sha256)
            .or_else(|| digest("BLAKE3", digests.blake3, recorded.blake3))
            .unwrap_or_else(|| {
                format!("size is {bytes} bytes, but {with} records {}", recorded.bytes.unwrap_or_default())
            })
    }
}

/// Returns the algorithms that the `records` need in addition to [`Record::hashes`].
pub(crate) fn other_algorithms(records: &[Record]) -> ChecksumAlgorithms {
    records.iter().fold(ChecksumAlgorithms::default(), |algorithms, record| match &record.content {
        RecordContent::OtherChecksums(checksums) => algorithms.with(checksums.algorithm),
        _ => algorithms,
    })
}

/// The parts of a [`Comparison`] that depend on the kind of record, and the findings that go with them.
struct RecordResult {
    agrees: Option<bool>,
    meaning: &'static str,
    findings: Vec<Finding>,
}

impl RecordResult {
    const SAME_DIGEST: Self = Self { agrees: Some(true), meaning: UNCHANGED, findings: Vec::new() };
}

/// Creates a finding about the archive file as a whole.
fn file_finding(code: &'static Code, message: String) -> Finding {
    Finding::new(code, Location::whole(), message)
}

impl RecordedDigest {
    /// Whether all recorded values match. A digest that was not computed is skipped. That is safe because
    /// [`Record::hashes`] requests at least one of the recorded digests.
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
