//! Defines the user's decisions about single archives, and the archives that wait for one.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::known::recorded;
use veritar_core::{PrintedCommand, escaped_message};

use super::{Answer, ArchiveRecord, ChainPosition, LevelBasis, Receipt};
use crate::schema::Schema;

/// The decisions of `series --expire` and `series --full`. Each archive is listed with its creation time, which
/// distinguishes it from a later one with the same name.
///
/// Unknown fields are ignored, because no archive depends on this file for its protection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ArchiveDecisions {
    /// Only a later format states its version.
    #[serde(skip_serializing)]
    pub schema: Schema,
    /// The archives that are no longer kept for their content, scope, host or secret.
    pub expired: BTreeMap<String, Timestamp>,
    /// The archives that the user has confirmed to be full backups.
    pub full: BTreeMap<String, Timestamp>,
    /// The archives that `backup` or `prune` has found to differ from the digests in their receipts.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub damaged: BTreeMap<String, KnownDamage>,
}

/// Identifies a damaged file. The record lapses when the file changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownDamage {
    /// The size of the file.
    pub bytes: u64,
    /// Its modification time.
    pub modified: Option<Timestamp>,
    /// When the damage was found.
    pub found: Timestamp,
}

impl KnownDamage {
    /// Whether a file with this size and time is still the damaged one.
    pub fn applies_to(&self, bytes: u64, modified: Option<Timestamp>) -> bool {
        self.bytes == bytes && self.modified == modified
    }

    /// Whether `record` is a stored result about this file from before the damage was found.
    pub fn outdates(&self, record: &ArchiveRecord) -> bool {
        // A record has its times in whole seconds.
        let seconds = |time: Option<Timestamp>| time.map(Timestamp::as_second);
        let is_older = seconds(record.verified).is_some_and(|verified| verified < self.found.as_second());
        is_older && self.bytes == record.bytes && seconds(self.modified) == seconds(record.modified)
    }
}

impl ArchiveDecisions {
    /// The name of the file that stores them.
    pub const FILE: &str = ".veritar-archives.json";

    /// Whether the user has let the archive with this name and time expire.
    pub fn is_expired(&self, archive: &str, created: Timestamp) -> bool {
        self.expired.get(archive) == Some(&created)
    }

    /// Whether the user has confirmed that the archive of `receipt` is a full backup.
    pub fn is_full(&self, receipt: &Receipt) -> bool {
        self.full.get(&receipt.archive) == Some(&receipt.created)
    }

    /// Corrects the level in a `receipt` that was just read.
    pub fn apply_to(&self, receipt: &mut Receipt) {
        if let Some(chain) = &mut receipt.possible_chain {
            chain.doubted.take_if(|doubted| self.full.contains_key(doubted));
        }
        let is_full = self.is_full(receipt);
        for finding in &receipt.run_findings {
            let is_answered = match &finding.answer {
                Some(Answer::Full(archive)) => is_full && *archive == receipt.archive,
                Some(Answer::Expire(archive)) => self.expired.contains_key(archive),
                None => false,
            };
            receipt.new_warnings.retain(|warning| !is_answered || *warning != finding.message);
        }
        if !is_full {
            return;
        }
        receipt.level = Some(LevelBasis::Stated);
        receipt.possible_chain = None;
        receipt.facts.remove(recorded::RETENTION);

        if receipt.may_be_incremental() {
            let ChainPosition { snapshot, unlisted_files, .. } = receipt.chain.take().unwrap_or_default();
            receipt.chain = Some(ChainPosition { snapshot, unlisted_files, ..ChainPosition::default() });
        }
    }
}

/// An archive that retention keeps although no `--keep` option does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct KeptArchive {
    /// The file name of the archive.
    pub archive: String,
    /// Why it is kept.
    pub reason: String,
    /// The option of `veritar series` that lets it go: `--expire` or `--release`. It is absent if the archive only
    /// waits for a newer full backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub option: Option<String>,
}

impl KeptArchive {
    /// Returns the reason, followed by the command for an archive in `directory`. The text is escaped.
    pub fn explain(&self, directory: &str) -> String {
        let Some(option) = &self.option else { return escaped_message(&self.reason) };
        let command = PrintedCommand::new("series").path(directory).option(option, &self.archive);
        escaped_message(&format!("{}; to let it go, run `{command}`", self.reason))
    }
}
