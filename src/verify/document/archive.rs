//! Defines the part of a JSON report that describes one archive.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::borrow::Cow;
use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::code::Severity;

use super::{Overall, RegistryBlobs, TextOrBytes};

/// One archive. If it could not be read, only `source`, `verdict` and `error` are meaningful.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Archive")]
pub struct ArchiveRecord {
    /// Its name, usually its path.
    pub source: String,
    /// The verdict on it.
    pub verdict: Overall,
    /// Why it could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Why there is no verdict, if it was to be verified by another run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unverified: Option<Unverified>,
    /// How long the verification took.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
    /// Size of the archive file.
    pub bytes: u64,
    /// When the backup was taken, as the archive itself or a receipt with its digest states it (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub made: Option<Timestamp>,
    /// Modification time of the newest member (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub newest_member: Option<Timestamp>,
    /// When the archive file was last modified (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub modified: Option<Timestamp>,
    /// Number of its members, directories included.
    pub entries: u64,
    /// Digests of the archive file.
    pub digests: BTreeMap<String, String>,
    /// Results of comparing the archive file with recorded digests and signatures.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub compared: Vec<Compared>,
    /// Digest over the members' types, paths and contents. It does not depend on compression and encryption.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<BTreeMap<String, String>>,
    /// Its encryption, compression and the tar, outermost first.
    pub layers: Vec<Layer>,
    /// Its members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<Inventory>,
    /// How many members had their content checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_checks: Option<ContentChecks>,
    /// Private keys and tokens in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secrets: Option<Secrets>,
    /// The blobs of a registry, if the archive was verified for an audit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blobs: Option<RegistryBlobs>,
    /// What its bytes are.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accounts: Option<Accounts>,
    /// Settings that make checks weaker than the defaults.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub relaxed: Vec<String>,
    /// The rule sets that were applied.
    pub rules: Vec<Rule>,
    /// The findings of its verification.
    pub findings: Vec<Finding>,
    /// Which of the product's data it covers.
    pub coverage: Vec<Coverage>,
    /// When it was verified, if the result is an earlier one (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub verified: Option<Timestamp>,
    /// Its last rehearsal that came to a result, in audits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rehearsed: Option<LastRehearsal>,
    /// What the receipt beside it says, in audits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receipt: Option<ReceiptSummary>,
    /// How the steps of a restore open it, if one passphrase file for gpg does not do.
    #[serde(skip)]
    pub opened_with: Option<SecretOptions>,
    /// Whether the archive no longer exists. Such records show only how the backups developed.
    #[serde(skip)]
    pub is_deleted: bool,
}

/// The command-line options that name the secret files in the directory of a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SecretOptions {
    /// The options for `veritar cat`.
    pub decrypt: String,
    /// The options for `veritar unlock-swarm`.
    pub unlock: String,
}

/// Why an archive has no verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Unverified {
    /// Its verification ended the process each time.
    Failed,
    /// No run has verified it yet.
    Missing,
}

/// A receipt, a checksum file, a detached signature or an option that the archive file was compared with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Compared {
    /// The file or option.
    pub with: String,
    /// Whether the archive matches; absent if nothing could be compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agrees: Option<bool>,
    /// What the comparison proves, or why there was none.
    pub meaning: Cow<'static, str>,
}

/// A layer of an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Layer {
    /// Its format, such as `gzip`.
    pub format: Cow<'static, str>,
    /// The result of its integrity check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub integrity: Option<Cow<'static, str>>,
    /// Its parameters by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub details: BTreeMap<Cow<'static, str>, String>,
}

/// The members of an archive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Inventory {
    /// Regular files.
    pub files: u64,
    /// Directories.
    pub directories: u64,
    /// Symbolic and hard links.
    pub links: u64,
    /// Devices, pipes and unknown types.
    pub others: u64,
    /// Size of their content.
    pub content_bytes: u64,
}

/// Members that contain private keys or tokens. `members` counts all of them, `list` has the first hundred.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Secrets {
    /// Number of members that contain any.
    pub members: u64,
    /// Whether the archive is encrypted.
    pub encrypted: bool,
    /// The first of them.
    pub list: Vec<SecretMember>,
}

/// How many members had their content checked. The other members are ordinary files, for which no check exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ContentChecks {
    /// Members whose content was checked, by a rule or as a database, dump, archive or compressed file.
    pub checked: u64,
    /// Members that may be backups but could not be checked, such as zip files or encrypted files without a secret that fits.
    pub not_checked: u64,
}

/// A member that contains private keys or tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretMember {
    /// Its path.
    pub entry: TextOrBytes<'static>,
    /// The kinds of secrets.
    pub what: Vec<Cow<'static, str>>,
}

/// What the bytes of the archive are, after decompression and decryption.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[expect(missing_docs, reason = "the names say it")]
pub struct Accounts {
    pub header_bytes: u64,
    pub payload_bytes: u64,
    pub padding_bytes: u64,
    pub end_marker_bytes: u64,
    pub trailer_bytes: u64,
    pub lost_bytes: u64,
}

/// A rule set that was applied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Rule {
    /// Its identifier.
    pub id: String,
    /// Its title.
    pub title: String,
    /// The product that makes such archives.
    pub product: String,
    /// Digest of the rule file.
    pub sha256: String,
    /// The version of the product that made the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The folder of the archive that it judges as one backup; empty for its top.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub root: Option<TextOrBytes<'static>>,
    /// What its rules captured, by name.
    pub captures: BTreeMap<String, String>,
    /// Why it was selected.
    pub why: String,
}

/// A finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// Identifier of its code.
    pub code: Cow<'static, str>,
    /// How much it matters.
    pub severity: Severity,
    /// What happened.
    pub message: String,
    /// The member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<TextOrBytes<'static>>,
    /// Where in the archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<u64>,
    /// The layer whose input `offset` refers to, as an index into `layers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layer: Option<u8>,
    /// The rule that was broken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// The folder of the archive that the rule set judges as one backup; empty for its top.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root: Option<TextOrBytes<'static>>,
    /// Why it matters.
    #[serde(default)]
    pub why: Cow<'static, str>,
    /// What to do.
    #[serde(default)]
    pub help: Cow<'static, str>,
}

impl From<&veritar_core::Finding> for Finding {
    fn from(finding: &veritar_core::Finding) -> Self {
        // A finding uses the explanations of its code unless it has more specific ones.
        let text = |specific: &Option<String>, default: &'static str| match specific {
            Some(specific) => Cow::Owned(specific.clone()),
            None => Cow::Borrowed(default),
        };
        let path = |path: &Option<Vec<u8>>| path.as_deref().map(|path| TextOrBytes::of(path).into_owned());
        Self {
            code: Cow::Borrowed(finding.code.id),
            severity: finding.severity,
            message: finding.message.clone(),
            entry: path(&finding.location.entry),
            offset: finding.location.offset,
            layer: finding.location.offset.map(|_| finding.location.depth.0),
            rule: finding.rule.clone(),
            root: path(&finding.root),
            why: text(&finding.why, finding.code.why),
            help: text(&finding.fix, finding.code.fix),
        }
    }
}

/// Whether the archive contains some data of the product.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Coverage {
    /// The data.
    pub data: String,
    /// `included` or `absent-by-design`.
    pub status: Cow<'static, str>,
    /// The rule set of the backup that contains it instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub covered_by: Option<String>,
    /// A remark.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// How the last rehearsal of an archive ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct LastRehearsal {
    /// When it began (RFC 3339).
    #[schemars(with = "String")]
    pub started: Timestamp,
    /// `pass` or `fail`.
    pub verdict: Overall,
    /// How long the restore took.
    pub recovery_seconds: f64,
}

/// What the receipt of a backup says. It can be read even if the archive cannot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReceiptSummary {
    /// The product, as `veritar backup` calls it.
    pub product: String,
    /// The series that the backup belongs to.
    pub series: String,
    /// Its number in the series.
    pub sequence: u64,
    /// When the backup began (RFC 3339).
    #[schemars(with = "String")]
    pub created: Timestamp,
    /// Size of the archive.
    pub bytes: u64,
    /// Where it comes from, such as `cluster` and `host`.
    #[serde(default)]
    pub facts: BTreeMap<String, String>,
    /// Whether the series was ended with `veritar series --end`, so that no newer backups are expected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended: bool,
}

impl ReceiptSummary {
    /// Whether `name` identifies the origin of the backup. It can be the series, the host, or a prefix of the
    /// identifier of the cluster, node, replica or machine.
    pub fn is_of(&self, name: &str) -> bool {
        is_origin(&self.series, &self.facts, name)
    }
}

/// Like [`ReceiptSummary::is_of`], for a backup with this series and these facts.
pub fn is_origin(series: &str, facts: &BTreeMap<String, String>, name: &str) -> bool {
    if name.is_empty() {
        return false;
    }
    let is_host = facts.get("host").is_some_and(|host| host == name);
    let mut identifiers = ["cluster", "node", "replica", "machine"].into_iter().filter_map(|fact| facts.get(fact));
    series == name || is_host || identifiers.any(|identifier| identifier.starts_with(name))
}
