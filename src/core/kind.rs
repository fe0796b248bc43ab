//! Says what findings mean. Their severity decides the verdict, and their kind decides their order, their wording, and
//! whether a quiet run prints them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::area::Area;
use crate::code::{self, Code, OnError, Severity};
use crate::finding::Finding;
use crate::names::{SuffixRole, last_suffix_role, without_download_suffix};

/// Why a finding says nothing about the condition of the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Policy {
    /// A rule of the user asks for members, which another archive of a chain may have.
    Missing,
    /// The same, but tar's listings show that those members no longer exist.
    Deleted,
    /// A certificate was valid when the backup was made, but does not last until the restore. Only audits say this.
    Expiry,
    /// Any other rule of the user, or a raised severity.
    #[serde(other)]
    Demand,
}

/// The meaning of a finding for the data. The most serious kind comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum FindingKind {
    /// The bytes are not those that were written, or the writer stopped.
    Damaged,
    /// Something that a restore needs is absent.
    Incomplete,
    /// The archive is a faithful copy, but a part of the source was already broken.
    Flawed,
    /// veritar could not check the data.
    Unchecked,
    /// The backup is too old, or a run is missing.
    Late,
    /// Nothing is wrong with the data.
    Advice,
}

impl FindingKind {
    /// Returns the kind of a finding about `member`. It differs from that of the code for some warnings that healthy
    /// backups have.
    #[doc(hidden)]
    #[must_use]
    pub fn of(code: &Code, severity: Severity, member: Option<&[u8]>) -> Self {
        let usual = code.kind();
        // The other images of a registry do not depend on a broken one.
        if Area::of(code) == Area::Reference && member.is_some_and(is_part_of_registry_image) {
            return Self::Flawed;
        }
        if severity == Severity::Error || !usual.is_about_lost_data() || *code == code::REFERENCE_MOSTLY_BROKEN {
            return usual;
        }
        // Such a warning is about an image that no tag uses, or about a CA that has replaced its key.
        if Area::of(code) == Area::Reference || *code == code::CERTIFICATE_SIGNATURE {
            return Self::Flawed;
        }
        // gpg ignores a short text after the armor.
        if *code == code::OPENPGP_TRAILING {
            return Self::Advice;
        }

        let Some(member) = member else { return usual };
        let is_download = without_download_suffix(member).is_some() || *code == code::MANGLED_POINTER;
        if *code == code::CONTENT_NO_BACKUP {
            let is_dump = matches!(last_suffix_role(member), Some(SuffixRole::Dump | SuffixRole::Sql));
            if is_dump { Self::Incomplete } else { Self::Advice }
        } else if is_download && Area::of(code) != Area::Checksum {
            Self::Flawed
        } else {
            usual
        }
    }

    /// Whether data is damaged or missing.
    #[doc(hidden)]
    #[must_use]
    pub fn is_about_lost_data(self) -> bool {
        matches!(self, Self::Damaged | Self::Incomplete)
    }

    /// Returns the name that all outputs use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Damaged => "damaged",
            Self::Incomplete => "incomplete",
            Self::Flawed => "flawed",
            Self::Unchecked => "unchecked",
            Self::Late => "late",
            Self::Advice => "advice",
        }
    }
}

/// Whether the member is a tag, manifest or link in the storage of a registry, or in the metadata of DTR.
fn is_part_of_registry_image(member: &[u8]) -> bool {
    let path = String::from_utf8_lossy(member);
    let is_blob = path.contains("blobs/") && path.ends_with("/data");
    is_blob || ["/_manifests/", "/rethink/tags/", "/rethink/manifests/"].iter().any(|part| path.contains(part))
}

/// The position of a finding in every text for people. The most serious finding has the lowest value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Precedence(u16);

impl Precedence {
    /// Ranks a finding with these properties.
    #[must_use]
    pub fn new(code: &Code, severity: Severity, kind: FindingKind) -> Self {
        // The errors that decide the verdict come first. A passphrase would not help with a truncated archive.
        let hundreds = match (severity, code.on_error) {
            (Severity::Error, OnError::Fail) => 0,
            (Severity::Error, OnError::Inconclusive) => 1,
            (Severity::Warning, _) => 2,
            (Severity::Info, _) => 3,
        };
        // A missing member comes before its consequences, such as a certificate without a key.
        let units = u16::from(*code != code::RULE_MISSING);
        Self(100 * hundreds + 10 * kind as u16 + units)
    }

    /// Returns a number that sorts in the same way.
    #[must_use]
    pub fn position(self) -> u16 {
        self.0
    }
}

/// The summary of all findings about an archive, from the best to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArchiveCondition {
    /// No finding casts doubt on the archive. Only then is a member that was not seen known to be absent.
    #[default]
    Intact,
    /// A warning suggests damage, such as a truncation between two members.
    PossiblyDamaged,
    /// A part could not be checked.
    Unchecked,
    /// There is an error, but it is no damage.
    Failed,
    /// An error shows damage.
    Damaged,
}

impl ArchiveCondition {
    /// Summarises `findings`.
    pub fn of<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Self {
        let of_finding = |finding: &Finding| match (finding.severity, finding.code.on_error, finding.kind()) {
            (Severity::Error, OnError::Inconclusive, _) => Self::Unchecked,
            (Severity::Error, OnError::Fail, FindingKind::Damaged) => Self::Damaged,
            (Severity::Error, OnError::Fail, _) => Self::Failed,
            (Severity::Warning, _, FindingKind::Damaged) => Self::PossiblyDamaged,
            (Severity::Warning | Severity::Info, ..) => Self::Intact,
        };
        findings.into_iter().map(of_finding).max().unwrap_or_default()
    }

    /// Returns the name in saved listings.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Intact => "intact",
            Self::PossiblyDamaged => "possibly-damaged",
            Self::Unchecked => "unchecked",
            Self::Failed => "failed",
            Self::Damaged => "damaged",
        }
    }

    /// Parses a name that [`Self::as_str`] returns. Any other name means that the condition is unknown.
    #[must_use]
    pub fn from_word(word: &str) -> Self {
        let known = [Self::Intact, Self::PossiblyDamaged, Self::Failed, Self::Damaged];
        known.into_iter().find(|condition| condition.as_str() == word).unwrap_or(Self::Unchecked)
    }

    /// Returns the rest of a sentence that begins with the name of the archive.
    #[must_use]
    pub fn predicate(self) -> &'static str {
        match self {
            Self::Intact => "is intact",
            Self::PossiblyDamaged => "may be damaged",
            Self::Unchecked => "could not be checked completely",
            Self::Failed => "does not pass",
            Self::Damaged => "is damaged",
        }
    }
}
