//! Tells the dumps of different databases apart, because a dump replaces only a dump of the same database.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Receipt;
use crate::census::{Census, ItemKind, short_hash, stable_name};

/// A job remembers this many commands besides its own.
const MAX_EARLIER_COMMANDS: usize = 32;

/// The database that a backup is a dump or a copy of.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DatabaseIdentity {
    /// Its name with `*` for dates, if the dump states one.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// Hashes of the names of its tables that have rows.
    tables: BTreeSet<u16>,
    /// The digest of the command that has dumped it.
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
    /// The digests of the other commands that have written to the series before, newest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    earlier_commands: Vec<String>,
}

impl DatabaseIdentity {
    /// Identifies the database in the verified backup of `receipt`. Returns `None` unless that is a single database
    /// with a name or tables.
    pub fn of(receipt: &Receipt, census: Option<&Census>) -> Option<Self> {
        let is_database = |census: &&Census| census.items.get("").is_some_and(|item| item.kind == ItemKind::Database);
        let items = census.filter(is_database).into_iter().flat_map(|census| &census.items);
        let tables = items.filter(|(_, item)| item.kind == ItemKind::Table && !item.is_volatile);
        let name = receipt.archive_report().and_then(|report| report.database_name());
        let identity = Self {
            name: name.map(|name| stable_name(name).into_owned()),
            tables: tables.map(|(name, _)| short_hash(name.as_bytes())).collect(),
            command: receipt.scope.as_ref().and_then(|scope| scope.command.clone()),
            earlier_commands: Vec::new(),
        };
        (identity.name.is_some() || !identity.tables.is_empty()).then_some(identity)
    }

    /// Returns the identity with the commands of the `earlier` backups, which are listed newest first.
    pub(super) fn after(&self, earlier: &[&Receipt]) -> Self {
        let mut identity = self.clone();
        let databases = earlier.iter().filter_map(|receipt| receipt.database());
        for command in databases.flat_map(|other| other.command.into_iter().chain(other.earlier_commands)) {
            if self.command.as_ref() != Some(&command) && !identity.earlier_commands.contains(&command) {
                identity.earlier_commands.push(command);
            }
        }
        identity.earlier_commands.truncate(MAX_EARLIER_COMMANDS);
        identity
    }

    /// Whether the names differ or, without names, under half of the tables are shared or the commands take turns. A
    /// database that has only lost or gained tables is still the same one.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        if let Some((own, other)) = self.name.as_ref().zip(other.name.as_ref()) {
            return own != other;
        }
        let shared_tables = self.tables.intersection(&other.tables).count();
        let takes_turns = self.has_run_after(other) && other.has_run_after(self);
        takes_turns || shared_tables * 2 < self.tables.len().min(other.tables.len())
    }

    fn has_run_after(&self, other: &Self) -> bool {
        other.command.as_ref().is_some_and(|command| self.earlier_commands.contains(command))
    }
}

impl Receipt {
    /// Returns the database of the job. The receipt of an earlier release has at most the name in its report.
    pub(super) fn database(&self) -> Option<DatabaseIdentity> {
        self.job.as_ref().and_then(|job| job.database.clone()).or_else(|| DatabaseIdentity::of(self, None))
    }

    /// Whether both backups are dumps, and of different databases.
    pub fn is_of_other_database(&self, other: &Self) -> bool {
        let Some((own, others)) = self.database().zip(other.database()) else { return false };
        // The tables of one job can change little by little.
        let has_names = own.name.is_some() && others.name.is_some();
        own.differs_from(&others) && (has_names || !self.is_of_job(other))
    }
}
