//! Defines the JSON documents that veritar writes and reads again. Each document has one type, from which its schema is
//! generated.
//!
//! Documents are stored for years, so within a schema version, fields are only added, and never changed or removed. An
//! added field has a default and is optional in the schema, even if veritar always writes it.

mod archive;
mod archive_origin;
mod blobs;
mod certificate;
mod chain;
mod jobs;
mod lineage;
mod rank;
mod receipt;
mod archive_decisions;
mod database_identity;
mod receipt_sizes;
mod receipt_writing;
pub mod routine;
mod rehearsal;
mod policy;
mod run_finding;
mod scope;
mod series;
mod skipped;

use std::borrow::Cow;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use veritar_core::decode_text;

use crate::readiness::Readiness;
use crate::schema::Schema;

pub use crate::database::{Database, DatabaseKind, DumpScope, Replica, is_generic_rule_set};
pub use crate::text_or_bytes::{TextOrBytes, base64_unless_text};
pub use archive::{
    Accounts, ArchiveRecord, Compared, ContentChecks, Coverage, Finding, Inventory, LastRehearsal, Layer,
    ReceiptSummary, Rule, RunVerdict, SecretMember, SecretOptions, Secrets, Unverified, is_origin,
};
pub use archive_decisions::{ArchiveDecisions, KeptArchive, KnownDamage};
pub use blobs::{Blob, RegistryBlobs, TaggedImage, digest_prefix};
pub use certificate::{Certificate, ExpiryDates, ExpirySettings, expiry_findings, restorable_until};
pub use chain::{ChainPosition, LevelBasis};
pub use database_identity::DatabaseIdentity;
pub use jobs::{Job, Jobs, PathPresence, SeriesJob, Standing};
pub use lineage::{FIRST_LINEAGE, LastBackup, Lineages, Succession};
pub use rank::{Rank, Ranked};
pub use receipt::{Boot, CommandInfo, EncodingInfo, LockInfo, Machine, Receipt, Redundancy, SecretId, VerifiedBytes};
pub use receipt_writing::{MAX_RECEIPT_BYTES, named_series};
pub use rehearsal::{Prerequisite, RehearsalReport, RehearsedArchive, Restored, RestoredDatabase, RestoredTable, Step};
pub use run_finding::{Answer, RunCode, RunFinding};
pub use scope::Scope;
pub use series::{Acceptance, Decision, SeriesDecisions, SeriesId, last_without_baseline};
pub use skipped::{Skipped, UnlistedFindings};

/// The name by which reports identify veritar. It must not change, because stored reports are recognised by it.
pub const TOOL_NAME: &str = "veritar";

/// The name of a receipt is the name of its archive followed by this suffix.
pub const RECEIPT_SUFFIX: &str = ".manifest.json";

/// The start of the name of the report on a run that ended before it had an archive.
pub const REFUSED_PREFIX: &str = ".veritar-refused-";

/// Parses JSON of any kind. An editor may have saved it with a byte order mark or in UTF-16.
///
/// # Errors
/// Fails if the document is damaged or is of another kind.
pub fn parse_json<T: DeserializeOwned>(json: &[u8]) -> Result<T, serde_json::Error> {
    serde_json::from_slice(&decode_text(json))
}

/// The report on one or several archives.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Document")]
pub struct Report<A> {
    schema: Schema,
    tool: Tool,
    verdict: Overall,
    /// Start of the verification (RFC 3339).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub started: Option<Timestamp>,
    /// End of the verification (RFC 3339).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub finished: Option<Timestamp>,
    /// The list of archives.
    pub archives: A,
    /// Files in the given directories that were not verified, because nothing shows that they are backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<String>,
}

impl<A> Report<A> {
    /// Creates a report on `archives` with the overall `verdict`.
    pub fn new(verdict: Overall, archives: A) -> Self {
        Self {
            schema: Schema,
            tool: Tool::default(),
            verdict,
            started: None,
            finished: None,
            archives,
            unchecked: Vec::new(),
        }
    }

    /// Adds the start and the end of the run, rounded down to whole seconds.
    #[must_use]
    pub fn with_times(self, started: Timestamp, finished: Timestamp) -> Self {
        let [started, finished] = [started, finished].map(|time| Timestamp::from_second(time.as_second()).ok());
        Self { started, finished, ..self }
    }
}

/// The program that wrote a document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tool {
    name: Cow<'static, str>,
    #[serde(default)]
    version: Cow<'static, str>,
}

/// The default is this version of veritar.
impl Default for Tool {
    fn default() -> Self {
        Self { name: Cow::Borrowed(TOOL_NAME), version: Cow::Borrowed(env!("CARGO_PKG_VERSION")) }
    }
}

impl Tool {
    /// Whether the tool is veritar, in any version.
    pub fn is_this(&self) -> bool {
        self.name == TOOL_NAME
    }
}

/// The verdict on one or several archives.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Overall {
    /// All archives pass.
    Pass,
    /// At least one archive fails.
    Fail,
    /// At least one archive is inconclusive, and none fails.
    Inconclusive,
    /// At least one archive could not be read, and none fails.
    #[default]
    Error,
}

impl From<Readiness> for Overall {
    fn from(readiness: Readiness) -> Self {
        match readiness {
            Readiness::Ready => Self::Pass,
            Readiness::Undecided => Self::Inconclusive,
            Readiness::NotReady => Self::Fail,
        }
    }
}

impl Overall {
    /// All verdicts, in the order in which summaries count them.
    pub const ALL: [Self; 4] = [Self::Pass, Self::Fail, Self::Inconclusive, Self::Error];

    /// Returns the name of the verdict in all output formats.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Fail => "fail",
            Self::Inconclusive => "inconclusive",
            Self::Error => "error",
        }
    }
}
