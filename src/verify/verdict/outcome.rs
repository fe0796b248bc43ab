//! Defines the outcome of a verification: the verdict, the findings, and a summary of the archive.

use std::borrow::Cow;
use std::fmt;

use veritar_archive::tar::ByteCounts;
use veritar_core::code::Severity;
use veritar_core::known::{Capture, CapturedValue, capture};
use veritar_core::{Entry, EntryKind, Finding, FindingCounts, PrintedCommand, hex, known_size, to_u64};
use veritar_envelope::{Format, Integrity, LayerReport};
use veritar_history::document::{self, Database, Overall, RegistryBlobs};
use veritar_history::{Facts, Packaging};
use veritar_rule::{AppliedRuleSet, Coverage, VendorCheck};

use crate::compare::Comparison;
use crate::content::ContentCounts;
use crate::digest::Digests;
use crate::query::members::MemberDigest;
use crate::survey::Overview;

/// The verdict on an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// Every byte was read and every check passed.
    Pass,
    /// The archive is damaged, has been tampered with, is truncated, or breaks a rule.
    Fail,
    /// The archive could not be checked completely, for example because a key is missing or a limit was reached.
    Inconclusive,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Pass => "pass",
            Self::Fail => "fail",
            Self::Inconclusive => "inconclusive",
        })
    }
}

impl From<Verdict> for Overall {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Pass => Self::Pass,
            Verdict::Fail => Self::Fail,
            Verdict::Inconclusive => Self::Inconclusive,
        }
    }
}

/// The result of verifying one archive.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outcome {
    /// The archive's name.
    pub source: String,
    /// The verdict, which follows from the findings.
    pub verdict: Verdict,
    /// The size of the archive file. For a directory, and for the member that `--inside` names, this is the size of the
    /// content. For a backup that is being encrypted to a certificate, it is the size before compression and
    /// encryption.
    pub bytes: u64,
    /// The modification time of the archive file in seconds since 1970, or `None` if the archive is not a file.
    pub modified: Option<i64>,
    /// The modification time of the newest member, in seconds since 1970.
    pub newest_member: Option<i64>,
    /// The digests of the archive file.
    pub digests: Digests,
    /// The results of comparing the archive file with recorded digests and signatures.
    pub compared: Vec<Comparison>,
    /// The content digest, which is a SHA-256 over the members and does not depend on the layers around them. Two
    /// archives with the same value contain the same files.
    ///
    /// For each member in order, it covers the kind, path, size and link target, each followed by NUL, then `name=hex`
    /// for each digest of the member, then a newline. It does not cover mode, owner or time. It is `None` if no digest
    /// was requested, or if a sparse member could not be hashed because of the size of its holes.
    pub content: Option<[u8; 32]>,
    /// The layers of the archive, from the outermost one to the tar.
    pub layers: Vec<Layer>,
    /// The number of members of each type.
    pub inventory: MemberCounts,
    /// Members that contain private keys or tokens.
    pub secrets: Secrets,
    /// The blobs of a registry, if [`ReadOptions::blobs`](crate::ReadOptions::blobs) asks for them.
    pub blobs: Option<RegistryBlobs>,
    /// The number of bytes in the headers, payload and other parts of the tar, or `None` if there was no tar to read.
    pub totals: Option<ByteCounts>,
    /// The settings that make checks weaker than the defaults, each described by a lower-case phrase.
    pub relaxed: Vec<String>,
    /// The rule sets that were applied.
    pub rules: Vec<AppliedRuleSet>,
    /// Says which of the product's data the archive contains.
    pub coverage: Vec<Coverage>,
    /// All findings, outermost layer first.
    pub findings: Vec<Finding>,
    /// The findings that were only counted, because many others are alike.
    pub unlisted: FindingCounts,
    /// The first members that are dumps or databases.
    pub databases: Vec<Database>,
    /// The file names of the parts, if the archive was written by `split`.
    pub parts: Vec<String>,
    /// The outcomes of the archives around this one, outermost first, if it is a [member](crate::Archive::at_member).
    pub outer: Vec<Outcome>,
    /// The outcomes of the archives inside this one, if it decides the verdict in their place.
    pub(crate) inner: Vec<Outcome>,
    pub(crate) counts: Option<ContentCounts>,
    pub(crate) member_digests: Vec<MemberDigest>,
    /// The certificates that the rules have probed.
    #[doc(hidden)]
    pub certificates: Vec<document::Certificate>,
    /// The facts by which backups are compared.
    #[doc(hidden)]
    pub facts: Facts,
    /// The number of patterns that had to match a file.
    #[doc(hidden)]
    pub required_paths: usize,
    /// Whether a backup of UCP or DTR meets the check in the vendor's manual.
    #[doc(hidden)]
    pub vendor_check: Option<VendorCheck>,
    /// The command that verifies the archive again, without options for rules. Only `veritar verify` sets it.
    #[doc(hidden)]
    pub verify_command: Option<PrintedCommand>,
    /// Describes the rules that the user may expect, but that did not apply.
    #[doc(hidden)]
    pub unapplied_rules: Vec<String>,
    /// Whether any member is encrypted by itself.
    #[doc(hidden)]
    pub has_encrypted_members: bool,
    /// The overview, if it was requested.
    #[doc(hidden)]
    pub overview: Option<Box<Overview>>,
}

impl Outcome {
    /// Chooses among the outcomes of nested archives, outermost first. A damaged outer archive must not look like a
    /// pass.
    ///
    /// # Panics
    /// If there is no outcome.
    #[doc(hidden)]
    pub fn deciding(mut levels: Vec<Self>) -> Self {
        let position = levels.iter().position(|level| level.verdict != Verdict::Pass).unwrap_or(levels.len() - 1);
        let inner = levels.split_off(position + 1);
        let deciding = levels.remove(position);
        Self { outer: levels, inner, ..deciding }
    }

    /// Returns the outcomes of all nested archives, outermost first.
    #[doc(hidden)]
    pub fn into_levels(mut self) -> Vec<Self> {
        let (mut levels, inner) = (std::mem::take(&mut self.outer), std::mem::take(&mut self.inner));
        levels.push(self);
        levels.extend(inner);
        levels
    }

    /// Returns how many members had their content checked, or `None` if no member could be read.
    #[must_use]
    pub fn content_counts(&self) -> Option<ContentCounts> {
        self.counts
    }

    /// Returns the number of findings with this severity, including the [unlisted](Self::unlisted) ones.
    #[must_use]
    pub fn count_findings(&self, severity: Severity) -> u64 {
        let listed = self.findings.iter().filter(|finding| finding.severity == severity).count();
        self.unlisted.total(severity).saturating_add(to_u64(listed))
    }

    /// Returns how the archive is packed, compressed and encrypted.
    #[doc(hidden)]
    pub fn packaging(&self) -> &Packaging {
        self.facts.packaging()
    }
    /// When the backup was taken, as the archive itself states it, in seconds since 1970.
    #[must_use]
    pub fn made(&self) -> Option<i64> {
        let seconds = self.captured(capture::EPOCH).or_else(|| Some(self.captured(capture::EPOCH_MS)? / 1000));
        seconds?.try_into().ok()
    }

    /// Returns a value that the rules have captured.
    #[doc(hidden)]
    pub fn captured<V: CapturedValue + ?Sized>(&self, capture: Capture<V>) -> Option<V::Parsed<'_>> {
        self.rules.iter().find_map(|set| set.captured(capture))
    }

    /// When the backup was taken, in seconds since 1970. This is the time that the archive itself states
    /// ([`made`](Self::made)), or else the time in a receipt whose digest matches the archive.
    #[must_use]
    pub fn backup_time(&self) -> Option<i64> {
        self.made().or_else(|| self.compared.iter().find_map(|comparison| comparison.backup_time))
    }

    /// The content digest in hexadecimal.
    #[must_use]
    pub fn content_hex(&self) -> Option<String> {
        self.content.map(|digest| hex(&digest))
    }
}

/// A layer of an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layer {
    /// The name of the format, such as `gzip`.
    pub format: &'static str,
    /// The result of the integrity check, or `None` for a format that has no overall checksum, such as tar.
    pub integrity: Option<Integrity>,
    /// The parameters of the layer, as pairs of name and value.
    pub details: Vec<(&'static str, String)>,
}

impl Layer {
    /// Returns the layer as a JSON record has it.
    #[doc(hidden)]
    pub fn to_record(&self) -> document::Layer {
        document::Layer {
            format: Cow::Borrowed(self.format),
            integrity: self.integrity.map(|integrity| Cow::Borrowed(integrity.as_str())),
            details: self.details.iter().map(|(name, value)| (Cow::Borrowed(*name), value.clone())).collect(),
        }
    }
}

/// Lists the compression and encryption layers, followed by `innermost`, the format that holds the members.
pub(crate) fn layers(reports: Vec<LayerReport>, innermost: Option<Format>) -> Vec<Layer> {
    let wrappers = reports.into_iter().map(|report| Layer {
        format: report.format.as_str(),
        integrity: Some(report.integrity),
        details: report.details,
    });
    // A tar has checksums for its headers only, so it is neither verified nor failed.
    wrappers
        .chain(innermost.map(|format| Layer { format: format.as_str(), integrity: None, details: Vec::new() }))
        .collect()
}

/// Counts of an archive's members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MemberCounts {
    /// All members, directories included, as `tar --list` counts them.
    pub entries: u64,
    /// Regular files.
    pub files: u64,
    /// Directories.
    pub directories: u64,
    /// Symbolic and hard links.
    pub links: u64,
    /// Devices, pipes and unknown types.
    pub others: u64,
    /// Total size of the content.
    pub content_bytes: u64,
}

impl MemberCounts {
    pub(crate) fn count(&mut self, entry: &Entry<'_>) {
        self.entries += 1;
        self.content_bytes = self.content_bytes.saturating_add(known_size(entry.size).unwrap_or_default());
        let kind = match entry.kind {
            EntryKind::File | EntryKind::Contiguous | EntryKind::Sparse => &mut self.files,
            EntryKind::Directory => &mut self.directories,
            EntryKind::Symlink | EntryKind::Hardlink => &mut self.links,
            EntryKind::Character | EntryKind::Block | EntryKind::Fifo | EntryKind::Other => &mut self.others,
        };
        *kind += 1;
    }
}

/// The private keys and tokens in the members. Anyone who can read the archive can use them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Secrets {
    /// The number of members that contain a secret.
    pub members: u64,
    /// Whether the archive is encrypted.
    pub encrypted: bool,
    /// The members that contain a secret. `--limit findings-per-code` limits the length of the list.
    pub list: Vec<SecretMember>,
}

/// A member that contains private keys or tokens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretMember {
    /// The path as stored in the archive. A very long path is shortened, as in the location of a finding.
    pub path: Vec<u8>,
    /// The kinds of secrets in the member. The secrets themselves are never recorded.
    pub what: Vec<&'static str>,
}
