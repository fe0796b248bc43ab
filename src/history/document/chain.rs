//! Defines the place of a backup in a chain of full and incremental backups.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::ops::Not;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use veritar_core::known::recorded;

use super::Receipt;

/// The place of a backup in the chain of an incremental job.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ChainPosition {
    /// Whether there is no evidence that the archive is a full backup.
    #[serde(rename = "incremental")]
    pub is_incremental: bool,
    /// The archive that it builds on. If that has a receipt of an earlier release, the list begins with its full
    /// backup.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub builds_on: Vec<String>,
    /// Whether it repeats the files of the archive before it, and so builds on an earlier one. Only earlier releases
    /// set it.
    #[serde(skip_serializing_if = "Not::not")]
    pub skips_predecessor: bool,
    /// Whether tar's snapshot file, or such a repetition, shows what it builds on.
    #[serde(rename = "confirmed", skip_serializing_if = "Not::not")]
    pub is_confirmed: bool,
    /// The archive of this chain after which a run has left no backup. A restore lacks the changes of that run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap_after: Option<String>,
    /// A digest of tar's snapshot file after the run, if veritar could read it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<String>,
    /// The number of files that tar was given by name, as far as the chain shows them.
    pub unlisted_files: u64,
    /// If the increment is an inner archive, the modification time of that member in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inner_increment: Option<i64>,
    /// The first archive whose files have suggested to a version before 0.2.0 that the job is incremental. Only a
    /// backup with a stated level replaces the archives up to this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubted: Option<String>,
}

/// The evidence for the level of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LevelBasis {
    /// The user has stated the level.
    Stated,
    /// The command or the content proves it.
    Proved,
    /// The backup may be an increment. It is checked like a full backup, but replaces no other archive.
    #[serde(other)]
    Unknown,
}

impl Receipt {
    /// Whether a version before 0.2.0 has suspected that the job makes increments, and the user has not settled that.
    pub fn has_open_doubt(&self) -> bool {
        self.possible_chain.as_ref().is_some_and(|chain| chain.doubted.is_some())
    }

    /// Whether the run has seen the earlier receipts. If not, its archive replaces none.
    pub fn was_compared(&self) -> bool {
        !self.facts.contains_key(recorded::NOT_COMPARED)
    }
}

impl ChainPosition {
    /// Describes the gap in the chain, if it has one. The text is escaped.
    pub fn describe_gap(&self) -> Option<String> {
        let archive = veritar_core::escaped_short(self.gap_after.as_ref()?.as_bytes());
        Some(format!("a run after {archive} has left no backup, so the later increments may lack its changes"))
    }
}
