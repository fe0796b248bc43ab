//! Defines the part of a JSON report that describes one archive.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.
//!
//! An *audit* checks whether backups can be restored, and a *rehearsal* tries that restore.

use std::borrow::Cow;
use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::code::{self, Code, Severity};
use veritar_core::known::{product, recorded};
use veritar_core::{FindingKind, GivenDigest, Precedence, Remedy, with_member};

use super::{ChainPosition, Database, Overall, RegistryBlobs, RunFinding, SeriesJob, TextOrBytes};
use crate::backup_time::BackupTime;
use crate::baseline::Baseline;
use crate::facts::{Facts, Packaging};
use crate::trend::Shrinkage;

/// One archive. If it could not be read, only `source`, `verdict` and `error` are meaningful.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Archive")]
pub struct ArchiveRecord {
    /// The name of the archive, usually its path.
    pub source: String,
    /// In an audit, the bytes of the path in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_base64: Option<String>,
    /// The verdict on the archive.
    pub verdict: Overall,
    /// The reason why the archive could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The reason why there is no verdict, for an archive that another run should have verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unverified: Option<Unverified>,
    /// Whether an audit could not read the archive, because its store keeps it in cold storage.
    #[serde(default, rename = "cold", skip_serializing_if = "std::ops::Not::not")]
    pub is_cold: bool,
    /// The duration of the verification.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
    /// Size of the archive file.
    pub bytes: u64,
    /// The file names of the parts in order, if the archive was written by `split`. `source` is then the path of the
    /// first part, and `bytes` and `digests` describe the joined archive.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<String>,
    /// When the backup was taken (RFC 3339). The time comes from the archive itself, or from a receipt whose digest
    /// matches.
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
    /// The number of members, including directories.
    pub entries: u64,
    /// Digests of the archive file.
    pub digests: BTreeMap<String, String>,
    /// Results of comparing the archive file with recorded digests and signatures.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub compared: Vec<Compared>,
    /// A digest of the members' types, paths and contents. It does not depend on compression and encryption.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<BTreeMap<String, String>>,
    /// The layers of the archive, outermost first: encryption, compression and the tar itself.
    pub layers: Vec<Layer>,
    /// The number of members of each type.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<Inventory>,
    /// How many members had their content checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_checks: Option<ContentChecks>,
    /// The members that are dumps or databases, up to 50 of each kind with data and 50 without. They are not listed for
    /// the backup of a product that restores its databases itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<Database>,
    /// The facts by which backups are compared. Reports of the first release have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub facts: Option<Facts>,
    /// The private keys and tokens in the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secrets: Option<Secrets>,
    /// The certificates that rules have probed, beginning with the one that expires first. Receipts omit them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<super::Certificate>,
    /// The blobs of a registry, if the archive was verified for an audit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blobs: Option<RegistryBlobs>,
    /// The number of bytes in the headers, content, padding and other parts of the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accounts: Option<Accounts>,
    /// Settings that make checks weaker than the defaults.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub relaxed: Vec<String>,
    /// The rule sets that were applied.
    pub rules: Vec<Rule>,
    /// The rules that did not apply: a file that was given beside `auto`, or the built-in rules that a file replaced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unapplied_rules: Vec<String>,
    /// The findings of the verification.
    pub findings: Vec<Finding>,
    /// The further findings, which were only counted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unlisted_findings: Vec<super::UnlistedFindings>,
    /// The checks that a limit or a read error has prevented, whatever the severity of their findings.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<super::Skipped>,
    /// Present on each line of `veritar audit --format jsonl`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<RunVerdict>,
    /// The kinds of product data that the archive does or does not contain.
    pub coverage: Vec<Coverage>,
    /// When the archive was verified (RFC 3339). Only present if the result comes from an earlier run.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub verified: Option<Timestamp>,
    /// When an audit last found the archive intact (RFC 3339). Only present if it has been damaged since.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub last_intact: Option<Timestamp>,
    /// The last rehearsal of the archive that passed or failed. Only audits have this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rehearsed: Option<LastRehearsal>,
    /// A summary of the receipt of the archive. Only audits have this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receipt: Option<ReceiptSummary>,
    /// The options with which the restore steps decrypt the archive. If they are not set, the steps name one file for
    /// each kind of secret.
    #[serde(skip)]
    pub opened_with: Option<SecretOptions>,
    /// The time in the path, as it is read together with the other names of the series.
    #[serde(skip)]
    pub time_in_path: Option<BackupTime>,
    /// The dates by which an audit has judged the certificates.
    #[serde(skip)]
    pub expiry_dates: Option<super::ExpiryDates>,
    /// Whether the archive no longer exists. Such an archive is only listed to show the history of the backups.
    #[serde(skip)]
    pub is_deleted: bool,
    /// The path of a deleted archive whose name was used again. `source` then also says which version it was.
    #[serde(skip)]
    pub reused_path: Option<String>,
}

impl ArchiveRecord {
    /// Returns the checksum lists that the archive does not match, and that are not next to it.
    pub fn failed_lists(&self) -> Vec<GivenDigest> {
        let failed = self.compared.iter().filter(|compared| compared.separate_list && compared.agrees == Some(false));
        failed.map(|compared| GivenDigest::List(compared.with.clone())).collect()
    }

    /// Returns the facts about the archive. They are empty if it could not be read.
    pub fn facts(&self) -> &Facts {
        self.facts.as_ref().unwrap_or(Facts::none())
    }

    /// Returns how the archive is packed, compressed and encrypted.
    pub fn packaging(&self) -> &Packaging {
        self.facts().packaging()
    }

    /// Returns the newest chain, if the backup is a directory of duplicity.
    pub fn duplicity(&self) -> Option<&crate::facts::DuplicityChain> {
        self.facts.as_ref()?.duplicity.as_deref()
    }

    /// Whether this is a directory of duplicity whose restored files are unknown. Its census, as in the records of
    /// earlier releases, then only describes volumes.
    pub fn hides_restored_files(&self) -> bool {
        let is_of_duplicity =
            self.rules.iter().any(|rules| rules.product == product::DUPLICITY) && self.packaging().is_directory();
        is_of_duplicity && self.duplicity().is_none_or(|chain| chain.bytes.is_none())
    }

    /// Whether the archive has an error or a warning with this code.
    pub fn has_problem(&self, code: &Code) -> bool {
        self.findings.iter().any(|finding| finding.code == code.id && finding.severity > Severity::Info)
    }

    /// Returns the errors and warnings, the most serious first.
    pub fn problems(&self) -> impl Iterator<Item = &Finding> {
        let mut problems: Vec<&Finding> =
            self.findings.iter().filter(|finding| finding.severity > Severity::Info).collect();
        problems.sort_by_cached_key(|finding| finding.precedence());
        problems.into_iter()
    }

    /// Says why the archive does not pass. Outputs must escape the text.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.error.clone().or_else(|| Some(self.problems().next()?.summary()))
    }

    /// Reads a record that was written as JSON. The deserialiser is large, and a direct call of serde_json would
    /// compile it again in the calling crate.
    ///
    /// # Errors
    /// Fails if `json` is not a record.
    pub fn from_json(json: &str) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(json.as_bytes())
    }
}

/// The command-line options that pass the files with passphrases and keys, which are in the restore directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SecretOptions {
    /// The options for `veritar cat` and `veritar extract`.
    pub decrypt: String,
    /// The options for `veritar unlock-swarm`.
    pub unlock: String,
}

/// Why an archive has no verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Unverified {
    /// Every attempt to verify the archive was aborted because the process ended.
    Failed,
    /// No run has verified the archive yet.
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
    /// An explanation of what the comparison proves, or of why nothing could be compared.
    pub meaning: Cow<'static, str>,
    /// Whether it is a checksum list that was named with `--checksums`, or is in a directory above the archive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub separate_list: bool,
}

/// A layer of an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Layer {
    /// The format of the layer, such as `gzip`.
    pub format: Cow<'static, str>,
    /// The result of the integrity check of the layer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub integrity: Option<Cow<'static, str>>,
    /// The parameters of the layer, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub details: BTreeMap<Cow<'static, str>, String>,
}

/// The number of members of each type in an archive.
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
    /// The total size of the content of all members.
    pub content_bytes: u64,
}

/// Members that contain private keys or tokens. `members` counts all of them, and `list` has the first hundred.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Secrets {
    /// The number of members that contain a secret.
    pub members: u64,
    /// Whether the archive is encrypted.
    pub encrypted: bool,
    /// The first members that contain a secret.
    pub list: Vec<SecretMember>,
}

/// How many members had their content checked. The other members are ordinary files, for which no check exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ContentChecks {
    /// Members whose content was checked, by a rule or as a database, dump, archive or compressed file.
    pub checked: u64,
    /// Members that may be backups but could not be checked, such as zip files or encrypted files without a matching
    /// secret.
    pub not_checked: u64,
}

/// A member that contains private keys or tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretMember {
    /// The path of the member.
    pub entry: TextOrBytes<'static>,
    /// The kinds of secrets.
    pub what: Vec<Cow<'static, str>>,
}

/// The number of bytes in each part of the archive, after decompression and decryption.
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
    /// The identifier of the rule set.
    pub id: String,
    /// The title of the rule set.
    pub title: String,
    /// The product that makes such archives.
    pub product: String,
    /// Digest of the rule file.
    pub sha256: String,
    /// The version of the product that made the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The directory in the archive that the rule set checks as one backup. It is empty for the top level.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub root: Option<TextOrBytes<'static>>,
    /// The values that the rules captured from the archive, by name.
    pub captures: BTreeMap<String, String>,
    /// The reason why the rule set was selected.
    pub why: String,
}

/// A problem or a remark that the verification reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// The identifier of the finding code.
    pub code: Cow<'static, str>,
    /// The severity of the finding.
    pub severity: Severity,
    /// The meaning of the finding for the data. Records of earlier releases have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<FindingKind>,
    /// Present if the finding comes from the user's rules or from a raised severity, so that it shows no damage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<veritar_core::Policy>,
    /// A description of what was found.
    pub message: String,
    /// The path of the member that the finding is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<TextOrBytes<'static>>,
    /// The byte offset in the archive that the finding is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<u64>,
    /// The layer whose input `offset` refers to, as an index into `layers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layer: Option<u8>,
    /// The rule that was violated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// The directory in the archive that the rule set checks as one backup. It is empty for the top level.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root: Option<TextOrBytes<'static>>,
    /// An explanation of why the finding matters.
    #[serde(default)]
    pub why: Cow<'static, str>,
    /// Advice on what to do about the finding.
    #[serde(default)]
    pub help: Cow<'static, str>,
    /// Only the report inside an HTML page has it.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub rank: Option<super::Rank>,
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
            kind: Some(finding.kind()),
            policy: finding.policy,
            message: finding.message.clone(),
            entry: path(&finding.location.entry),
            offset: finding.location.offset,
            layer: finding.location.offset.map(|_| finding.location.depth.0),
            rule: finding.rule.clone(),
            root: path(&finding.root),
            why: text(&finding.why, finding.code.why),
            help: text(&finding.fix, finding.code.fix),
            rank: None,
        }
    }
}

/// Says whether the archive contains one kind of the product's data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Coverage {
    /// The kind of data.
    pub data: String,
    /// `included` or `absent-by-design`.
    pub status: Cow<'static, str>,
    /// The rule set of another backup that contains this data instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub covered_by: Option<String>,
    /// Additional information about this kind of data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// The result of a whole audit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunVerdict {
    /// `ready`, `undecided` or `not-ready`.
    pub verdict: String,
}

/// How the last rehearsal of an archive ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct LastRehearsal {
    /// When the rehearsal began (RFC 3339).
    #[schemars(with = "String")]
    pub started: Timestamp,
    /// `pass` or `fail`.
    pub verdict: Overall,
    /// How long the restore took.
    pub recovery_seconds: f64,
}

/// A summary of the receipt of a backup. It is available even if the archive cannot be read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReceiptSummary {
    /// The name of the product in `veritar backup`.
    pub product: String,
    /// The series that the backup belongs to.
    pub series: String,
    /// The name that the series had when the backup was made, if it was continued under another name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_series: Option<String>,
    /// The newest archive that another machine has added to the series, unless the user has accepted its replacement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub competing_archive: Option<String>,
    /// The sequence number of the backup in its series.
    pub sequence: u64,
    /// When the backup began (RFC 3339).
    #[schemars(with = "String")]
    pub created: Timestamp,
    /// Size of the archive.
    pub bytes: u64,
    /// Facts about the origin of the backup, such as `cluster` and `host`.
    #[serde(default)]
    pub facts: BTreeMap<String, String>,
    /// Whether the series was ended with `veritar series --end`, so that no newer backups are expected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended: bool,
    /// The usual size of the content in this series. Only present if this backup has less than half of that size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrank_from: Option<u64>,
    /// The details of that shrinkage.
    #[serde(skip)]
    pub shrinkage: Option<Box<Shrinkage>>,
    /// The same for the keys in UCP's etcd.
    #[serde(skip)]
    pub key_shrinkage: Option<Box<Shrinkage>>,
    /// The time of the last shrinkage that the user has accepted for the backup (RFC 3339).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub accepted_shrinkage: Option<Timestamp>,
    /// Whether the user has let the backup pass although it missed the `min-size-ratio` of its rules.
    #[serde(rename = "accepted_size_ratio", default, skip_serializing_if = "std::ops::Not::not")]
    pub has_accepted_size_ratio: bool,
    /// The usual time between the backups of its job.
    #[serde(skip)]
    pub interval: Option<jiff::SignedDuration>,
    /// The name of a later archive of its job of which only the receipt is left.
    #[serde(skip)]
    pub vanished_successor: Option<Box<str>>,
    /// The time of a later run of its job that has failed, and has left only a report.
    #[serde(skip)]
    pub failed_successor: Option<Timestamp>,
    /// Present if `backup` or `prune` has found the archive damaged.
    #[serde(skip)]
    pub damage: Option<Box<super::KnownDamage>>,
    /// The losses that `veritar backup` has found.
    #[serde(skip)]
    pub baseline: Option<Box<Baseline>>,
    /// The job that the backup counts for, if several jobs write to the series.
    #[serde(skip)]
    pub job: Option<SeriesJob>,
    /// The identifier of the job that made the backup, and the number of the run within that job.
    #[serde(skip)]
    pub job_run: Option<(String, u64)>,
    /// The place of the backup in its chain, if its job is incremental.
    #[serde(skip)]
    pub chain: Option<Box<ChainPosition>>,
    /// The warnings of the run that are about its data.
    #[serde(skip)]
    pub data_findings: Vec<RunFinding>,
    /// Whether a background process may have failed to write its part of the archive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_unchecked_writer: bool,
}

impl ReceiptSummary {
    /// Returns the series that gave the backup its sequence number. The numbers of joined series are not comparable.
    pub fn numbered_in(&self) -> &str {
        self.former_series.as_deref().unwrap_or(&self.series)
    }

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
    let is_host = facts.get(recorded::HOST).is_some_and(|host| host == name);
    let mut identifiers = [recorded::CLUSTER, recorded::NODE, recorded::REPLICA, recorded::MACHINE]
        .into_iter()
        .filter_map(|fact| facts.get(fact));
    series == name || is_host || identifiers.any(|identifier| identifier.starts_with(name))
}

impl Finding {
    /// Returns the path of the member that the finding is about, in the form of [`Database::member`].
    pub(crate) fn member_path(&self) -> Vec<u8> {
        let path = self.entry.clone().and_then(|path| path.into_bytes().ok()).unwrap_or_default();
        veritar_core::normalized(&path).into_owned()
    }

    /// Returns the advice, unless the record has none.
    pub fn advice(&self) -> Option<String> {
        (!self.help.is_empty()).then(|| self.help.to_string())
    }

    /// Returns the remedy that the advice offers. A record has only its wording.
    pub fn remedy(&self) -> Option<Remedy> {
        let possible = [self.member().map(Remedy::SkipContent), Remedy::of_code(self.known_code())];
        possible.into_iter().flatten().find(|remedy| self.help.contains(&remedy.option()))
    }

    /// Returns the path of the member as it is stored.
    #[must_use]
    pub fn member(&self) -> Option<Vec<u8>> {
        self.entry.clone()?.into_bytes().ok()
    }

    /// Returns the message together with the member. Outputs must escape it.
    #[must_use]
    pub fn summary(&self) -> String {
        with_member(&self.message, self.member().as_deref())
    }

    /// Returns the code, or a general failure for a code of a later release.
    #[must_use]
    pub fn known_code(&self) -> &'static Code {
        code::find(&self.code).unwrap_or(&code::AUDIT_PART_DAMAGED)
    }

    /// Returns the kind, even if the record does not state it.
    #[must_use]
    pub fn kind(&self) -> FindingKind {
        self.kind.unwrap_or_else(|| FindingKind::of(self.known_code(), self.severity, self.member().as_deref()))
    }

    /// Returns the key by which findings are sorted for people.
    #[must_use]
    pub fn precedence(&self) -> Precedence {
        Precedence::new(self.known_code(), self.severity, self.kind())
    }
}
