//! Defines the place of a backup in a chain of full and incremental backups.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::ops::Not;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
    /// The first archive whose files have suggested that the job is incremental. Nothing is deleted until the user has
    /// settled that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubted: Option<String>,
}

impl Receipt {
    /// The name of the [fact](Self::facts) which says that the user has confirmed the backup, or its command, as full.
    pub const CONFIRMED_FACT: &str = "confirmed";

    /// The name of the [fact](Self::facts) which says that a read error has kept the run from the earlier receipts.
    pub const NOT_COMPARED_FACT: &str = "not-compared";

    /// Returns the archive that has raised a doubt about the level of this job, unless that doubt is settled.
    pub fn doubted_archive(&self) -> Option<&String> {
        self.possible_chain.as_ref()?.doubted.as_ref()
    }

    /// Whether the run has seen the earlier receipts. If not, its archive replaces none.
    pub fn was_compared(&self) -> bool {
        !self.facts.contains_key(Self::NOT_COMPARED_FACT)
    }
}

impl ChainPosition {
    /// Describes the gap in the chain, if it has one. The text is escaped.
    pub fn describe_gap(&self) -> Option<String> {
        let archive = veritar_core::escaped_short(self.gap_after.as_ref()?.as_bytes());
        Some(format!("a run after {archive} has left no backup, so the later increments may lack its changes"))
    }
}
