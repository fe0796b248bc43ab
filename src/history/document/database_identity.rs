//! Tells the dumps of different databases apart, because a dump replaces only a dump of the same database.
//!
//! Earlier releases computed the digest of a command with its passwords. Such an *unmasked* digest is still compared,
//! but is not copied into new receipts.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::escaped_short;

use super::{Receipt, Scope};
use crate::census::{Census, ItemKind, Rank, short_hash, stable_name};

/// A database is identified by this many tables. With more, its short hashes would match those of any other database.
const SAMPLED_TABLES: usize = 256;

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
    /// The digests of the commands that have run after this one, if their receipts know it by another digest.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    later_commands: BTreeSet<String>,
    /// Whether a command of the series has had a password, and all these digests were computed without passwords.
    #[serde(rename = "masked", skip_serializing_if = "std::ops::Not::not")]
    is_masked: bool,
    #[serde(skip)]
    unmasked_command: Option<String>,
}

impl DatabaseIdentity {
    /// Identifies the database in the verified backup of `receipt`. Returns `None` unless that is a single database
    /// with a name or tables.
    pub fn of(receipt: &Receipt, census: Option<&Census>) -> Option<Self> {
        let is_database = |census: &&Census| census.items.get("").is_some_and(|item| item.kind == ItemKind::Database);
        let items = census.filter(is_database).into_iter().flat_map(|census| &census.items);
        let mut tables: Vec<_> = items.filter(|(_, item)| item.kind == ItemKind::Table).collect();
        tables.sort_by_cached_key(|(name, _)| Rank::of(name));
        let tables = tables.into_iter().take(SAMPLED_TABLES).filter(|(_, item)| !item.is_volatile);
        let name = receipt.archive_report().and_then(|report| report.database_name());
        let identity = Self {
            name: name.map(|name| stable_name(name).into_owned()),
            tables: tables.map(|(name, _)| short_hash(name.as_bytes())).collect(),
            command: receipt.scope.as_ref().and_then(|scope| scope.command.clone()),
            unmasked_command: receipt.scope.as_ref().and_then(|scope| scope.unmasked_command.clone()),
            ..Self::default()
        };
        (identity.name.is_some() || !identity.tables.is_empty()).then_some(identity)
    }

    /// Returns the identity with the commands of the `earlier` backups, which are listed newest first.
    pub(super) fn after(&self, earlier: &[&Receipt]) -> Self {
        let mut identity = self.clone();
        let databases: Vec<Self> = earlier.iter().filter_map(|receipt| receipt.database()).collect();
        identity.is_masked = self.knows_of_passwords() || databases.iter().any(Self::knows_of_passwords);

        for other in &databases {
            let may_reveal_password = identity.is_masked && !other.is_masked;
            let inherited = if may_reveal_password { &[] } else { other.earlier_commands.as_slice() };
            for command in other.command.iter().chain(inherited) {
                if self.command.as_ref() != Some(command) && !identity.earlier_commands.contains(command) {
                    identity.earlier_commands.push(command.clone());
                }
            }
        }
        identity.earlier_commands.truncate(MAX_EARLIER_COMMANDS);

        // The earlier runs of this command count too, because its password may have changed since.
        for own in databases.iter().filter(|other| other.command == self.command).chain([self]) {
            let later = databases.iter().filter(|other| other.remembers(own.unmasked_command.as_ref()));
            identity.later_commands.extend(later.filter_map(|other| other.command.clone()));
            identity.later_commands.extend(own.later_commands.iter().cloned());
        }
        identity
    }

    /// Returns the identity for a run of the same job that shows no database, such as a failed one.
    pub(super) fn inherited(self, earlier: &[&Receipt]) -> Self {
        let renewed = Self { earlier_commands: Vec::new(), ..self.clone() }.after(earlier);
        if renewed.is_masked && !self.is_masked { renewed } else { self }
    }

    /// Replaces the unmasked digest of the command in `scope`.
    pub(crate) fn mask_command(&mut self, scope: &Scope) {
        if self.command == scope.unmasked_command {
            self.unmasked_command = std::mem::replace(&mut self.command, scope.command.clone());
        }
    }

    fn knows_of_passwords(&self) -> bool {
        self.is_masked || self.unmasked_command.is_some()
    }

    pub(super) fn describe(&self) -> String {
        match &self.name {
            Some(name) => format!("the database {}", escaped_short(name.as_bytes())),
            None => "one of several databases with the same --name".to_owned(),
        }
    }

    /// Whether the names differ or, without names, under half of the tables are shared or the commands take turns. A
    /// database that has only lost or gained tables is still the same one.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        if let Some((own, other)) = self.name.as_ref().zip(other.name.as_ref()) {
            return own != other;
        }
        let shared_tables = self.tables.intersection(&other.tables).count();
        let takes_turns = self.command != other.command && self.has_run_after(other) && other.has_run_after(self);
        takes_turns || shared_tables * 2 < self.tables.len().min(other.tables.len())
    }

    fn has_run_after(&self, other: &Self) -> bool {
        let is_later = self.command.as_ref().is_some_and(|command| other.later_commands.contains(command));
        is_later || self.remembers(other.command.as_ref()) || self.remembers(other.unmasked_command.as_ref())
    }

    fn remembers(&self, command: Option<&String>) -> bool {
        command.is_some_and(|command| self.earlier_commands.contains(command))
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
