//! Defines the facts that a verification states about an archive.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

mod increments;
mod listing;
mod packaging;
mod required;
mod signs;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::census::{Census, Profile};
use crate::database::Database;
use crate::level::ArchivedFiles;

pub use increments::{InnerSnapshotArchive, InnerSnapshotArchives, SnapshotArchive};
pub use listing::{Listing, ListingReader};
pub use packaging::{Packaging, PackagingLayer};
pub use required::{FileHashes, RequiredFiles, RequiredMatches, advice_for_required};
pub(crate) use signs::{LossSign, is_about_emptiness};
pub use signs::{LossSigns, suggests_data_loss};

/// What veritar needs to compare the archive with other backups. Lowering a severity changes only `harmless`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Facts {
    /// Whether a restore also needs earlier archives.
    pub link: ChainLink,
    /// How the archive is packed, compressed and encrypted. Records of earlier releases only have `layers`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub packaging: Option<Packaging>,
    /// Present if the layers hold something that a search for backups skips, such as settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_file: Option<OtherFile>,
    /// The files that the directories had, if the archive was written by `tar --listed-incremental`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listing: Option<Box<Listing>>,
    /// Present if tar has written the archive with a snapshot file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_archive: Option<SnapshotArchive>,
    /// The most recent members that tar has written with a snapshot file.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inner_snapshot_archives: Vec<InnerSnapshotArchive>,
    /// The totals for its main directories, databases and tables. A receipt has them in its `baseline` instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub census: Option<Box<Census>>,
    /// A summary of its files, if the archive was verified for an audit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub profile: Option<Box<Profile>>,
    /// The members that match what the table of its series requires.
    #[serde(skip_serializing_if = "RequiredFiles::is_empty")]
    pub required: RequiredFiles,
    /// Present if the backup is a directory of duplicity. The census then describes the files that it restores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duplicity: Option<Box<DuplicityChain>>,
    /// Its paths, if a backup has asked for them. Its receipt has a sample in `paths`.
    #[serde(skip)]
    pub paths: Option<Box<ArchivedFiles>>,
    /// The same for the inner archives that were written during that backup.
    #[serde(skip)]
    pub inner_paths: Option<Box<ArchivedFiles>>,
    /// How much of the content is in caches, logs, sessions and queues.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volatile_bytes: Option<u64>,
    /// The signs that data is missing or damaged.
    #[serde(skip_serializing_if = "LossSigns::is_empty")]
    pub losses: LossSigns,
    /// The codes of the signs that the user has declared harmless, by lowering them to `info`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub harmless: BTreeSet<String>,
    /// The `max-age` of each rule set that has one. An audit applies it when it reads the record.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub age_rules: Vec<AgeRule>,
    /// The `min-size-ratio` of each rule set that has one. An audit applies it to the newest full backup of a series.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub size_rules: Vec<SizeRule>,
    /// The sidecar files that the rules have asked for. Only a stored result keeps them.
    #[serde(skip)]
    pub requested_files: Option<RequestedFiles>,
    /// Whether the archive had only the vendor's check, in place of the rules of its product.
    #[serde(rename = "only_vendor_check", skip_serializing_if = "std::ops::Not::not")]
    pub has_only_vendor_check: bool,
    /// The ID of the vendor's check that the archive meets, if it has errors all the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub met_vendor_check: Option<String>,
    /// Whether the user has chosen other rules in place of those of the products.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skips_product_rules: bool,
    /// Whether the archive has devices, setuid or setgid files, or files with capabilities.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_privileged_members: bool,
    /// The dumps and databases that the field `databases` does not list. An empty `member` is the backup itself.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "known_databases")]
    pub other_databases: Vec<Database>,
    /// The names of the configs of Interlock, oldest first, if an audit has read the objects of a Swarm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interlock_configs: Option<Vec<String>>,
    /// The settings of that Swarm's overlay networks that are not the default, by their option of `docker swarm init`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub swarm_network: BTreeMap<String, String>,
}

impl Facts {
    /// Returns the facts about an archive that could not be read.
    pub fn none() -> &'static Self {
        static NONE: std::sync::LazyLock<Facts> = std::sync::LazyLock::new(Facts::default);
        &NONE
    }
    /// Returns how the archive is packed, compressed and encrypted.
    pub fn packaging(&self) -> &Packaging {
        static UNREAD: Packaging = Packaging { layers: Vec::new(), container: None, has_zip_password: false };
        self.packaging.as_ref().unwrap_or(&UNREAD)
    }
    /// Returns a warning for each limit that keeps items of the archive from being watched for loss.
    pub fn skipped_checks(&self) -> Vec<veritar_core::SkippedCheck> {
        let mut skipped = self.census.as_deref().map(Census::skipped_checks).unwrap_or_default();
        skipped.extend(self.profile.as_ref().and_then(|profile| profile.essentials.skipped_check()));
        skipped
    }
}

/// The state of a compressed or encrypted file that holds no backup in a known format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum OtherFile {
    /// Its layers are intact, so it counts like the same content without them.
    Intact,
    /// Its layers are damaged, or could not be read to their end.
    #[serde(other)]
    Faulty,
}

/// The `max-age` of a rule set, and the time of the backup according to that set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AgeRule {
    /// The identifier of the rule set.
    pub set: String,
    /// The time of the backup, in seconds since 1970.
    pub time: i64,
    /// The age that it may have.
    pub max_seconds: i64,
    /// The severity of a greater age.
    pub severity: veritar_core::code::Severity,
}

/// The `min-size-ratio` of a rule set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SizeRule {
    /// The identifier of the rule set.
    pub set: String,
    /// The least size of the archive, in millionths of the size of the previous one.
    pub per_million: u32,
    /// The severity of a smaller size.
    pub severity: veritar_core::code::Severity,
}

/// The sidecar files that the rules ask for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestedFiles {
    /// The patterns of their names.
    pub patterns: Vec<String>,
    /// A digest of the names, sizes and times of the files that the patterns have found.
    pub version: String,
}

/// The Swarm configs with the settings of Interlock have this name, and a number after it.
pub const INTERLOCK_CONFIG: &str = "com.docker.ucp.interlock.conf";

/// Skips the databases whose kinds only a later release knows.
fn known_databases<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<Database>, D::Error> {
    let all = Vec::<serde_json::Value>::deserialize(deserializer)?;
    Ok(all.into_iter().filter_map(|database| serde_json::from_value(database).ok()).collect())
}

/// The role of an archive in a chain of backups.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ChainLink {
    /// Nothing in the archive refers to earlier ones.
    #[default]
    Full,
    /// The archive lists files that it does not contain.
    Incremental,
    /// The record does not show which of the two applies.
    #[serde(other)]
    Unknown,
}

/// The newest chain in a directory of duplicity.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DuplicityChain {
    /// The approximate size of the files that it restores, if its signature files could be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The options with which duplicity finds and reads its files.
    pub options: BTreeSet<String>,
    /// Whether jobs with other prefixes share the directory. The options are then those of one job.
    #[serde(rename = "several_jobs", skip_serializing_if = "std::ops::Not::not")]
    pub has_several_jobs: bool,
    /// The time of the last backup with files in seconds since 1970, if a later one has deleted them all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_with_files: Option<i64>,
    /// The times of the recent backups in the directory in seconds since 1970, oldest first.
    pub runs: Vec<i64>,
    /// Whether the backend `par2+` has added recovery files.
    #[serde(rename = "parity", skip_serializing_if = "std::ops::Not::not")]
    pub has_parity: bool,
    /// The older chains that do not pass. Only an audit checks them separately.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub older_faults: Vec<OlderChainFault>,
    /// The sets that the next audit need not read, if this chain has passed.
    #[serde(skip)]
    pub verified_sets: VerifiedSets,
}

/// The reason why an older chain of duplicity does not pass.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct OlderChainFault {
    /// The time of its first backup in seconds since 1970.
    pub time: i64,
    /// Its first error.
    pub reason: String,
    /// Whether it is damaged. Otherwise it could not be checked.
    #[serde(rename = "damaged")]
    pub is_damaged: bool,
    /// Whether it was intact in the previous audit.
    #[serde(rename = "decayed")]
    pub has_decayed: bool,
}

/// The intact backup sets of duplicity, by their times in seconds since 1970.
pub type VerifiedSets = BTreeMap<i64, VerifiedSet>;

/// A backup set of duplicity as it was when it was last read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifiedSet {
    /// A digest of the names, sizes and times of its files.
    pub version: String,
    /// When it was read, in seconds since 1970.
    pub time: i64,
}
