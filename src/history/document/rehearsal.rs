//! Defines the report of `veritar rehearse`, which tests backups by restoring them into a temporary server.

use std::borrow::Cow;
use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Finding, Overall, Tool};
use crate::schema::Schema;

/// The result of one run of `veritar rehearse`. It is also stored as a line in the history of rehearsals.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RehearsalReport {
    #[serde(default)]
    schema: Schema,
    #[serde(default)]
    tool: Tool,
    /// The verdict on all archives.
    pub verdict: Overall,
    /// The start time of the rehearsal.
    pub started: Timestamp,
    /// The time that restoring all archives took.
    pub recovery_seconds: f64,
    /// The archives, in the order of the restore.
    pub archives: Vec<RehearsedArchive>,
}

/// An archive that was restored into a temporary engine.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RehearsedArchive {
    /// The name of the archive.
    pub source: String,
    /// The product that the archive is a backup of.
    pub product: String,
    /// The verdict on the restore.
    pub verdict: Overall,
    /// The digests of the archive file.
    pub digests: BTreeMap<String, String>,
    /// The time that the restore took.
    pub recovery_seconds: f64,
    /// The name and version of the program that restored the archive.
    pub engine: Option<String>,
    /// The reason why the archive could not be read, if it could not.
    pub error: Option<String>,
    /// The steps of the restore, in order.
    pub steps: Vec<Step>,
    /// The number of restored items of each kind.
    pub restored: Vec<Restored>,
    /// The findings about the archive and its restore.
    pub findings: Vec<Finding>,
    /// A description of the parts of a real restore that the rehearsal could not try.
    pub not_tried: Option<Cow<'static, str>>,
    /// The tables of the restored dumps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<RestoredTable>,
    /// The roles, tablespaces and extensions that a restore of the dumps needs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub prerequisites: Vec<Prerequisite>,
    /// The databases that the dumps were restored into.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<RestoredDatabase>,
    /// The things from which the servers were not isolated, because of `--disposable-container`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_isolated: Vec<String>,
}

/// The properties that a database has after its restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredDatabase {
    /// The path of the dump, if it is a member of the archive.
    pub member: Option<String>,
    /// The original name, if the dump states it.
    pub name: Option<String>,
    /// The encoding or character set.
    pub encoding: String,
    /// The locale or collation by which text is sorted.
    pub locale: String,
    /// The names of its own settings.
    pub settings: Vec<String>,
}

/// The rows of one table of a dump.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredTable {
    /// The path of the dump, if it is a member of the archive.
    pub member: Option<String>,
    /// The name of the database, if the dump states it.
    pub database: Option<String>,
    /// The name of the table, with its schema.
    pub table: String,
    /// The number of rows in the dump.
    pub expected: u64,
    /// The number of rows after the restore. It is `None` if the table is missing or could not be counted.
    pub restored: Option<u64>,
}

/// Something that a restore needs, and that the dump does not create.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Prerequisite {
    /// The kind of the thing, such as `role`, `tablespace` or `extension`.
    pub kind: Cow<'static, str>,
    /// Its name.
    pub name: String,
}

/// A step of a rehearsal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// A description of the step.
    pub name: Cow<'static, str>,
    /// The time that the step took.
    pub seconds: f64,
}

/// The number of restored items of one kind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The name of the kind of item, in the singular.
    pub what: Cow<'static, str>,
    /// The number of such items in the archive.
    pub expected: u64,
    /// The number of those items that the engine has after the restore, unchanged.
    pub restored: u64,
}

impl RehearsalReport {
    /// Creates the report for one run.
    pub fn new(verdict: Overall, started: Timestamp, recovery_seconds: f64, archives: Vec<RehearsedArchive>) -> Self {
        Self { schema: Schema, tool: Tool::default(), verdict, started, recovery_seconds, archives }
    }
}
