//! The outcome of a verification: the verdict, the findings, and what the archive consists of.

use std::fmt;

use veritar_archive::tar::ByteCounts;
use veritar_core::{Entry, EntryKind, Finding, hex};
use veritar_envelope::{Format, Integrity, LayerReport};
use veritar_rule::{AppliedRuleSet, Coverage};

use crate::compare::Comparison;
use crate::digest::Digests;
use crate::document::{Overall, RegistryBlobs};

/// The verdict on an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// Every byte was read and every check passed.
    Pass,
    /// It is damaged, tampered with, truncated, or breaks a rule.
    Fail,
    /// It could not be decided: a key, a format or a rule set is missing.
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
pub struct Outcome {
    /// The archive's name.
    pub source: String,
    /// The verdict.
    pub verdict: Verdict,
    /// Size of the archive file. For a folder, and for the member that `--inside` names, that of its content; while a backup is written to a
    /// certificate, that before compression and encryption.
    pub bytes: u64,
    /// When the archive file was last modified, in seconds since 1970; `None` if it is no file.
    pub modified: Option<i64>,
    /// Modification time of the newest member, in seconds since 1970.
    pub newest_member: Option<i64>,
    /// Digests of the archive file.
    pub digests: Digests,
    /// Results of comparing the archive file with recorded digests and signatures.
    pub compared: Vec<Comparison>,
    /// SHA-256 over the members, whatever the layers around them: two archives with the same value contain the same files. It
    /// covers, for each member in order, kind, path, size and link target, each followed by NUL, then `name=hex` of each of its
    /// digests, then a newline. Mode, owner and time are not covered. `None` if a member has no digest because of its holes.
    pub content: Option<[u8; 32]>,
    /// Its layers, outermost first, the tar last.
    pub layers: Vec<Layer>,
    /// Counts of its members.
    pub inventory: MemberCounts,
    /// Members that contain private keys or tokens.
    pub secrets: Secrets,
    /// The blobs of a registry, if [`ReadOptions::blobs`](super::ReadOptions::blobs) asks for them.
    pub blobs: Option<RegistryBlobs>,
    /// How many bytes of the tar are headers, payload and so on; `None` if there was no tar to read.
    pub totals: Option<ByteCounts>,
    /// Settings that make checks weaker than the defaults, as lower-case fragments.
    pub relaxed: Vec<String>,
    /// The rule sets that were applied.
    pub rules: Vec<AppliedRuleSet>,
    /// Which of the product's data it covers.
    pub coverage: Vec<Coverage>,
    /// All findings, outermost layer first.
    pub findings: Vec<Finding>,
}

impl Outcome {
    /// When the backup was taken, as the archive itself states it, in seconds since 1970.
    #[must_use]
    pub fn made(&self) -> Option<i64> {
        let captures = || self.rules.iter().flat_map(|set| &set.captures);
        let number = |name: &str| captures().find(|(known, _)| known == name)?.1.parse::<i64>().ok();
        number("epoch").or_else(|| Some(number("epoch_ms")? / 1000))
    }

    /// When the backup was taken, in seconds since 1970. This is the time that the archive itself states ([`made`](Self::made)), or
    /// else the time in a receipt whose digest matches the archive.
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
    /// Its format.
    pub format: &'static str,
    /// The result of its integrity check.
    pub integrity: Option<Integrity>,
    /// Its parameters, by name.
    pub details: Vec<(&'static str, String)>,
}

/// The layers around the members, and the format that holds these, if there was one.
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
        self.content_bytes = self.content_bytes.saturating_add(entry.size);
        let kind = match entry.kind {
            EntryKind::File | EntryKind::Contiguous | EntryKind::Sparse => &mut self.files,
            EntryKind::Directory => &mut self.directories,
            EntryKind::Symlink | EntryKind::Hardlink => &mut self.links,
            EntryKind::Character | EntryKind::Block | EntryKind::Fifo | EntryKind::Other => &mut self.others,
        };
        *kind += 1;
    }
}

/// Private keys and tokens in the members: everyone who can read the archive has them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Secrets {
    /// Number of members that contain any.
    pub members: u64,
    /// Whether the archive is encrypted.
    pub encrypted: bool,
    /// These members, up to `--limit findings-per-code`.
    pub list: Vec<SecretMember>,
}

/// A member that contains private keys or tokens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretMember {
    /// Its path as stored in the archive, clipped like that of a location.
    pub path: Vec<u8>,
    /// The kinds of secrets in it, never the secrets themselves.
    pub what: Vec<&'static str>,
}
