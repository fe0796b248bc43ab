//! Defines the user's decisions about single archives, and the archives that wait for one.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{PrintedCommand, escaped_message, shell_quoted};

use super::{ChainPosition, Receipt};

/// The decisions of `series --expire` and `series --full`. Each archive is listed with its creation time, which
/// distinguishes it from a later one with the same name.
///
/// Unknown fields are ignored, because these decisions only permit deletions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ArchiveDecisions {
    /// The archives that are no longer kept for their content, scope, host or secret.
    pub expired: BTreeMap<String, Timestamp>,
    /// The archives that the user has confirmed to be full backups.
    pub full: BTreeMap<String, Timestamp>,
}

impl ArchiveDecisions {
    /// The name of the file that stores them. Earlier releases reject unknown fields in the other files.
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
        for archive in self.expired.keys() {
            receipt.forget_advice("--expire", archive);
        }
        if !self.is_full(receipt) {
            return;
        }
        receipt.add_fact(Receipt::CONFIRMED_FACT, "full".to_owned());
        receipt.possible_chain = None;
        receipt.facts.remove(Receipt::RETENTION_FACT);
        receipt.forget_advice("--full", &receipt.archive.clone());
        if receipt.may_be_incremental() {
            let ChainPosition { snapshot, unlisted_files, .. } = receipt.chain.take().unwrap_or_default();
            receipt.chain = Some(ChainPosition { snapshot, unlisted_files, ..ChainPosition::default() });
        }
    }
}

impl Receipt {
    /// Removes the warnings that advise an option which the user has given since.
    fn forget_advice(&mut self, option: &str, archive: &str) {
        let advice = format!("{option} {}`", shell_quoted(archive));
        self.new_warnings.retain(|warning| !warning.contains(&advice));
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
