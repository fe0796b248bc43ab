//! Defines the receipt, `NAME.manifest.json`, that `veritar backup` writes next to each archive. A failed backup
//! leaves a report in the same format.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use veritar_core::code::{self, Severity};
use veritar_core::known::{Producer, capture, recorded};

use super::{
    ArchiveRecord, ChainPosition, Job, KeptArchive, LevelBasis, Overall, ReceiptSummary, Report, Rule, RunFinding,
    Scope, Tool,
};
use crate::baseline::Baseline;
use crate::facts::{ChainLink, Facts, LossSigns};
use crate::level::PathSample;
use crate::part::PartKind;
use crate::readiness::Readiness;
use crate::schema::Schema;
use crate::trend::{Shrinkage, Trend};

/// The receipt of a backup: the commands that ran, the result and the verification report. Times are in RFC 3339
/// format.
///
/// A receipt contains no secrets. Text from other programs is escaped.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Receipt {
    #[serde(default)]
    schema: Schema,
    #[serde(default)]
    tool: Tool,
    /// The product that was backed up.
    #[serde(default)]
    pub product: String,
    /// The file name of the archive. It is empty if the run ended before a name was chosen.
    pub archive: String,
    /// The series that the archive belongs to, such as `swarm-HOST`.
    #[serde(default)]
    pub family: String,
    /// The sequence number within the series. Archives are ordered by it instead of by time, because clocks can be set
    /// back.
    #[serde(default)]
    pub sequence: u64,
    /// The machine that wrote the backup. It is `null` if the series belongs to all machines, and in receipts of the
    /// first release.
    #[serde(default)]
    #[schemars(skip_serializing_if = "Option::is_none")]
    pub machine: Option<Machine>,
    /// The entry of the plan that wrote the backup, if several entries of that plan share the series.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_entry: Option<String>,
    /// The paths and exclusions of a backup of files or of a command. Receipts of earlier releases have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<Scope>,
    /// The job within the series, if the backup has a scope.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<Job>,
    /// The evidence that the backup is full or incremental. Receipts before version 0.2.0 have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<LevelBasis>,
    /// The place of the backup in its chain, if the job is incremental.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chain: Option<ChainPosition>,
    /// The same, if a version before 0.2.0 has guessed it from the files. This keeps archives, but excuses no loss.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub possible_chain: Option<ChainPosition>,
    /// A sample of the files, if a command has written a tar.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paths: Option<Box<PathSample>>,
    /// The archives that this run keeps although no `--keep` option does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_beyond_policy: Vec<KeptArchive>,
    /// The first files that changed while they were read, apart from logs. The archive may have a mixture of their old
    /// and new content.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changed_files: Vec<String>,
    /// Identifies the secrets that open the archive. It is `null` in receipts of the first release.
    #[serde(default)]
    #[schemars(skip_serializing_if = "Option::is_none")]
    pub secret: Option<SecretId>,
    /// Start time of the run.
    #[serde(default)]
    #[schemars(with = "String")]
    pub created: Timestamp,
    /// The end time of the run. In a receipt, this is when the archive was complete.
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub finished: Option<Timestamp>,
    /// The verdict on the archive, or `error` if the archive is incomplete.
    #[serde(default)]
    pub verdict: Overall,
    /// Whether a published backup can be restored without a known loss. Receipts before version 0.2.0 do not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Readiness>,
    /// The size of the archive, or 0 if the archive is incomplete.
    pub bytes: u64,
    /// Size of the archive's content before compression, if the archive passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_bytes: Option<u64>,
    /// How much of that is in the tables of DTR that a backup may leave out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub temporary_bytes: Option<u64>,
    /// The content sizes of the good backups before this one that had not shrunk, oldest first. They are repeated here
    /// because retention deletes the receipts of those backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier_content_bytes: Vec<u64>,
    /// The sizes without caches, logs, sessions and queues, for the last good backups up to this one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stable_bytes: Vec<u64>,
    /// The time of the backup at which the data shrank, while it is much less than usual (RFC 3339).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub shrunk_since: Option<Timestamp>,
    /// The details of that shrinkage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low_size: Option<Shrinkage>,
    /// The recent numbers of keys in UCP's etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_keys: Option<Trend>,
    /// The time of the last shrinkage that the user has accepted, or that has lasted long enough to become usual
    /// (RFC 3339). Earlier sizes no longer count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub accepted_shrinkage: Option<Timestamp>,
    /// Digests of the archive file.
    #[serde(default)]
    pub digests: BTreeMap<String, String>,
    /// Facts about the backup and its source, such as `host`.
    #[serde(default)]
    pub facts: BTreeMap<String, String>,
    /// Compression and encryption.
    #[serde(default)]
    pub sealed: Option<EncodingInfo>,
    /// For an archive that is encrypted with OpenPGP, a copy of everything before the first byte of ciphertext, in
    /// base64. This is the session-key packets and the start of the encrypted packet. Nothing can be decrypted without
    /// them.
    ///
    /// An attacker could use these bytes to guess passphrases, just like the archive itself. They are therefore only in
    /// the receipt file next to the archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption_header: Option<String>,
    /// The PAR2 files of the archive, if any were requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redundancy: Option<Redundancy>,
    /// Which data was verified: the archive file, or its content before compression and encryption.
    #[serde(default, deserialize_with = "if_known")]
    pub verified: Option<VerifiedBytes>,
    /// Whether the archive was read back from the disk before it was published.
    #[serde(default)]
    pub read_back: bool,
    /// The lock of the archive in an object store, if one was requested.
    #[serde(default)]
    pub object_lock: Option<LockInfo>,
    /// The commands that ran.
    #[serde(default)]
    pub ran: Vec<CommandInfo>,
    /// The warnings and notes about the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub run_findings: Vec<RunFinding>,
    /// The messages of the warnings about the run.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The warnings that the last good backup of the series did not have, including those of the verification. Someone
    /// should look at them even though the archive is good.
    #[serde(default)]
    #[schemars(skip_serializing_if = "Vec::is_empty")]
    pub new_warnings: Vec<String>,
    /// The errors of the run. If the verdict is `pass`, they did not affect the archive.
    #[serde(default)]
    pub troubles: Vec<String>,
    /// The verification report, in the format of `verify --format json`.
    #[serde(default)]
    pub report: Option<Report<Vec<ArchiveRecord>>>,
    /// Whether the report was left out, because it would have made the receipt too large.
    #[serde(default, rename = "report_omitted", skip_serializing_if = "std::ops::Not::not")]
    pub is_report_omitted: bool,
    /// What this backup and the earlier ones have contained, and what was lost. Receipts of earlier releases have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<Baseline>,
}

/// The machine that wrote a backup. Its host name alone is not enough, because hosts can share a name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Machine {
    /// A digest of the machine identifier.
    pub id: String,
    /// The host name of the machine.
    pub host: String,
    /// Whether this machine owns the receipts in the series that name no machine. They belong to the first machine that
    /// continued the series.
    #[serde(default)]
    pub owns_unnamed: bool,
    /// A number that stays the same when the host is renamed, but differs between clones that share a machine
    /// identifier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lineage: Option<u64>,
    /// The names that the host had before, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_hosts: Vec<String>,
    /// The last boot of the machine. If two hosts were running at the same time, one cannot be the other under a new
    /// name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<Boot>,
}

/// One boot of a machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Boot {
    /// Digest of the random identifier that the kernel chose.
    pub id: String,
    /// When the kernel started (RFC 3339).
    #[schemars(with = "String")]
    pub started: Timestamp,
}

/// Identifies the secrets that open an archive, without revealing anything about them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretId {
    /// A random number. Archives have the same number if the same secrets open them.
    pub id: String,
    /// The time of the first backup with these secrets (RFC 3339).
    #[schemars(with = "String")]
    pub since: Timestamp,
    /// Other values of `id` in the series, whose archives these secrets are also known to open.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_opens: Vec<String>,
    /// Digests of the keys that the archive is encrypted to.
    #[serde(default)]
    pub recipients: Vec<String>,
    /// A digest of the unlock key that is needed to use the content of the archive.
    #[serde(default)]
    pub unlock_key: Option<String>,
}

/// The lock of an archive in an object store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LockInfo {
    /// `governance` or `compliance`.
    pub mode: Cow<'static, str>,
    /// When the lock ends. It is `null` as long as the archive is not locked.
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub until: Option<Timestamp>,
}

/// The PAR2 files of an archive. They are written after the receipt, so they may be missing if the run was interrupted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Redundancy {
    /// The requested size of the recovery data, in percent of the archive.
    pub percent: u8,
    /// Size of a block.
    pub block_bytes: u64,
    /// The number of blocks in the archive.
    pub blocks: usize,
    /// The number of damaged blocks that can be repaired.
    pub recovery_blocks: usize,
    /// The names of the PAR2 files.
    pub files: Vec<String>,
}

/// Compression and encryption of the archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EncodingInfo {
    /// `none`, or the format of the compression.
    pub compression: Cow<'static, str>,
    /// `none`, or the format of the encryption.
    pub encryption: Cow<'static, str>,
    /// The number of passphrases. Each of them can decrypt the archive.
    #[serde(default)]
    pub passphrases: usize,
    /// The certificate files of the recipients. Each recipient can decrypt the archive.
    #[serde(default)]
    pub certificates: Vec<String>,
}

/// Which data was verified: the archive file, or its content before compression and encryption.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VerifiedBytes {
    /// The archive file.
    AsWritten,
    /// The data before compression and encryption, because no key was available to decrypt the archive file. That file
    /// was only hashed.
    #[serde(rename = "before-sealing")]
    BeforeEncryption,
}

/// A command that ran.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CommandInfo {
    /// The purpose of the command.
    pub says: String,
    /// The shell command, without secrets.
    pub command: String,
    /// When the command started.
    pub started: String,
    /// How long the command ran.
    pub seconds: Option<f64>,
    /// The exit status of the command.
    pub end: String,
    /// The number of bytes that the command wrote to standard output.
    pub bytes: u64,
    /// The last lines that the command wrote to standard error.
    pub said: Vec<String>,
    /// Whether a background process has outlasted the command, and may have failed to write its part of the archive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_unchecked_writer: bool,
}

impl Receipt {
    /// Whether `producer` has made the backup.
    pub fn is_by(&self, producer: Producer) -> bool {
        self.product == producer.as_str()
    }

    /// Creates the receipt for a run that has just started.
    pub fn new(product: &str, created: Timestamp) -> Self {
        Self { product: product.to_owned(), created, ..Self::default() }
    }

    /// Drops most commands and most of the report. This saves memory when thousands of receipts are loaded.
    pub fn without_details(mut self) -> Self {
        self.ran.retain(|command| command.has_unchecked_writer);
        self.ran.shrink_to_fit();
        self.run_findings.retain(|finding| finding.is_about_data() || finding.answer.is_some());
        self.paths = None;
        if let Some(baseline) = &mut self.baseline {
            baseline.forget_items();
        }
        if let Some(report) = &mut self.report {
            for archive in &mut report.archives {
                let facts = archive.facts.take();
                let databases = std::mem::take(&mut archive.databases);
                let ArchiveRecord { bytes, accounts, .. } = *archive;
                let rules = archive.rules.drain(..).map(Rule::without_details).collect();
                archive
                    .findings
                    .retain(|finding| finding.code == code::RULE_SHRUNK.id || finding.is_nonblocking_fault());
                let findings = archive.findings.split_off(0);
                *archive =
                    ArchiveRecord { bytes, accounts, databases, facts, rules, findings, ..ArchiveRecord::default() };
            }
        }
        self
    }

    /// Returns the part of a cluster that was backed up, by its own command or by one of the user's.
    pub fn part(&self) -> Option<PartKind> {
        let mut rules = self.archive_report().into_iter().flat_map(|report| &report.rules);
        PartKind::of_file_name(&self.product).or_else(|| rules.find_map(|rules| PartKind::of_product(&rules.product)))
    }

    /// Whether this run started after `other`. A refused run has no sequence number, and joined series were numbered
    /// separately, so those are compared by time.
    pub fn is_after(&self, other: &Self) -> bool {
        if self.archive.is_empty() || self.family != other.family {
            self.created > other.created
        } else {
            // Only a good run advances the number. A failure with the same number as a good run therefore came first.
            self.sequence > other.sequence
        }
    }

    /// Returns the fact with this name, or an empty string if it is unknown.
    pub fn fact(&self, name: &str) -> &str {
        self.facts.get(name).map_or("", String::as_str)
    }

    /// Returns the stored [identifier](SecretId::id) of the secrets. It is empty in some receipts of earlier releases.
    pub fn stored_secret_id(&self) -> &str {
        self.secret.as_ref().map_or("", |secret| &secret.id)
    }

    /// Returns the [identifier](SecretId::id) of the secrets. Old receipts store none, and get a placeholder that is
    /// the same for their entire series.
    pub fn secret_id(&self) -> Cow<'_, str> {
        match self.stored_secret_id() {
            "" => Cow::Owned(format!("first:{}", self.family)),
            id => Cow::Borrowed(id),
        }
    }

    /// Whether the receipts show that one secret opens both this archive and that of `other`.
    pub fn secret_opens(&self, other: &Self) -> bool {
        let other_id = other.secret_id();
        let mut further_ids = self.secret.iter().flat_map(|secret| &secret.also_opens);
        let has_same_id = self.secret_id() == other_id || further_ids.any(|id| *id == other_id);

        // The identifier stays the same when one secret is added or removed. After key B is added and key A is later
        // removed, the first and the last archive have the same identifier, but no secret in common. An equal
        // identifier therefore needs one of these confirmations.
        let has_common_recipient = self.recipients().iter().any(|recipient| other.recipients().contains(recipient));
        let needs_no_known_secret = other.is_unencrypted() || other.secret.is_none();
        let neither_needs_a_key = !self.needs_a_key() && !other.needs_a_key();
        let is_confirmed = has_common_recipient || needs_no_known_secret || neither_needs_a_key;
        has_same_id && is_confirmed
    }

    /// Returns the digests of the keys that the archive is encrypted to. Receipts of the first releases have none.
    pub fn recipients(&self) -> &[String] {
        self.secret.as_ref().map_or(&[], |secret| &secret.recipients)
    }

    /// Whether the receipt says that the archive is not encrypted.
    pub fn is_unencrypted(&self) -> bool {
        self.sealed.as_ref().is_some_and(|sealed| sealed.encryption == "none")
    }

    /// Whether the archive is encrypted only to keys, so that no passphrase opens it.
    fn needs_a_key(&self) -> bool {
        !self.recipients().is_empty() && self.sealed.as_ref().is_none_or(|sealed| sealed.passphrases == 0)
    }

    /// Returns the key for sorting the receipts of a series. The sequence number comes first, because clocks can be
    /// set back.
    pub fn order_in_series(&self) -> (u64, Timestamp, &str) {
        (self.sequence, self.created, &self.archive)
    }

    /// Returns the name of the host that wrote the archive, if the receipt names a machine.
    pub fn host(&self) -> Option<&str> {
        self.machine.as_ref().map(|machine| machine.host.as_str())
    }

    /// Whether both backups would be in one series even if the user had joined none.
    pub fn has_same_writer(&self, other: &Self) -> bool {
        self.family == other.family && !self.is_from_other_machine(other)
    }

    /// Whether both receipts name a machine, and the identifiers differ.
    pub fn is_from_other_machine(&self, other: &Self) -> bool {
        self.machine.as_ref().zip(other.machine.as_ref()).is_some_and(|(own, other)| own.id != other.id)
    }

    /// Returns the facts, with the name of the machine added as `host` and its identifier as `machine`.
    pub fn origin(&self) -> BTreeMap<String, String> {
        let mut facts = self.facts.clone();
        if let Some(machine) = &self.machine {
            facts.entry(recorded::HOST.to_owned()).or_insert_with(|| machine.host.clone());
            facts.insert(recorded::MACHINE.to_owned(), machine.id.clone());
        }
        facts
    }

    /// Whether a restore of the archive also needs earlier archives. The level overrules the listings, in which tar
    /// marks excluded files as unchanged.
    pub fn is_incremental(&self) -> bool {
        match &self.chain {
            Some(chain) => chain.is_incremental,
            None => self.archive_facts().link == ChainLink::Incremental,
        }
    }

    /// Whether the archive is incremental, or the receipt cannot rule that out.
    pub fn may_be_incremental(&self) -> bool {
        match self.any_chain() {
            Some(chain) => chain.is_incremental,
            None => self.archive_facts().link != ChainLink::Full,
        }
    }

    /// Returns the place of the backup in its known or possible chain.
    pub fn any_chain(&self) -> Option<&ChainPosition> {
        self.chain.as_ref().or(self.possible_chain.as_ref())
    }

    /// Returns the archives that the receipt names as those that the backup builds on.
    pub fn builds_on(&self) -> &[String] {
        self.any_chain().map_or(&[], |chain| &chain.builds_on)
    }

    /// Whether a restore may need the archive that was written before this one.
    pub fn may_need_predecessor(&self) -> bool {
        self.may_be_incremental() && !self.any_chain().is_some_and(|chain| chain.skips_predecessor)
    }

    /// Whether the archive passed.
    pub fn has_passed(&self) -> bool {
        self.verdict == Overall::Pass
    }

    /// Whether a background process may have failed to write its part of the archive.
    pub fn has_unchecked_writer(&self) -> bool {
        self.ran.iter().any(|command| command.has_unchecked_writer)
    }

    /// Whether an object lock was requested but has not been applied.
    pub fn is_unlocked(&self) -> bool {
        self.object_lock.as_ref().is_some_and(|lock| lock.until.is_none())
    }

    /// Returns the first error of the run, or else the first error among the findings about the archive.
    pub fn first_error(&self) -> Option<&str> {
        let mut findings = self.archive_report().into_iter().flat_map(|archive| &archive.findings);
        let finding = findings.find(|finding| finding.severity == Severity::Error);
        self.troubles.first().or(finding.map(|finding| &finding.message)).map(String::as_str)
    }

    /// Returns the facts about the archive. If the report did not fit into the receipt, they permit no deletion.
    pub fn archive_facts(&self) -> &Facts {
        static UNKNOWN: LazyLock<Facts> = LazyLock::new(|| {
            let losses = LossSigns { may_be_incomplete: true, ..LossSigns::default() };
            Facts { link: ChainLink::Unknown, losses, ..Facts::default() }
        });
        if self.is_report_omitted {
            &UNKNOWN
        } else {
            self.archive_report().map_or(Facts::none(), ArchiveRecord::facts)
        }
    }

    /// Returns the verification report for the archive.
    pub fn archive_report(&self) -> Option<&ArchiveRecord> {
        self.report.as_ref()?.archives.first()
    }
}

impl From<Receipt> for ReceiptSummary {
    fn from(receipt: Receipt) -> Self {
        let facts = receipt.origin();
        let (shrinkage, key_shrinkage) = (receipt.shrinkage(), receipt.key_shrinkage());
        let accepted_shrinkage = receipt.accepted_shrinkage;
        let has_accepted_size_ratio = receipt.has_accepted_size_ratio();
        let interval = receipt.job_interval();
        let has_unchecked_writer = receipt.has_unchecked_writer();
        let data_findings = receipt.data_findings();
        let Receipt { product, family, sequence, created, bytes, baseline, job, chain, .. } = receipt;
        Self {
            product,
            series: family,
            former_series: None,
            competing_archive: None,
            sequence,
            created,
            bytes,
            facts,
            ended: false,
            shrank_from: shrinkage.map(|shrinkage| shrinkage.usual),
            shrinkage: shrinkage.map(Box::new),
            key_shrinkage: key_shrinkage.map(Box::new),
            accepted_shrinkage,
            has_accepted_size_ratio,
            interval,
            vanished_successor: None,
            failed_successor: None,
            damage: None,
            baseline: baseline.map(Box::new),
            job: None,
            job_run: job.map(|job| (job.id, job.runs)),
            chain: chain.map(Box::new),
            data_findings,
            has_unchecked_writer,
        }
    }
}

impl Rule {
    /// Keeps what identifies the product and its version.
    fn without_details(mut self) -> Self {
        self.captures.retain(|name, _| [capture::VERSION.name(), capture::ENGINE.name()].contains(&name.as_str()));
        Self { id: self.id, product: self.product, captures: self.captures, ..Self::default() }
    }
}

/// Reads the field `verified`. An unknown value becomes `None`, because a later release may have written it.
fn if_known<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<VerifiedBytes>, D::Error> {
    let value = serde_json::Value::deserialize(deserializer)?;
    Ok(VerifiedBytes::deserialize(value).ok())
}
