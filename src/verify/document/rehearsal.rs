//! The report on a rehearsal.

use std::borrow::Cow;
use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Finding, Overall, Tool};

/// A run of `veritar rehearse`, in its report and as a line of its history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RehearsalReport {
    #[serde(default)]
    schema: u32,
    #[serde(default)]
    tool: Tool,
    /// The verdict on all archives.
    pub verdict: Overall,
    /// When it started.
    pub started: Timestamp,
    /// How long the restore of all archives took.
    pub recovery_seconds: f64,
    /// The archives, in the order of the restore.
    pub archives: Vec<RehearsedArchive>,
}

/// An archive that was restored into a temporary engine.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RehearsedArchive {
    /// Its name.
    pub source: String,
    /// What it backs up.
    pub product: String,
    /// The verdict on its restore.
    pub verdict: Overall,
    /// Digests of the archive file.
    pub digests: BTreeMap<String, String>,
    /// How long the restore took.
    pub recovery_seconds: f64,
    /// Program and version that it was restored with.
    pub engine: Option<String>,
    /// Why it could not be read.
    pub error: Option<String>,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// What came back.
    pub restored: Vec<Restored>,
    /// Findings about the archive and its restore.
    pub findings: Vec<Finding>,
    /// What could not be tried.
    pub not_tried: Option<Cow<'static, str>>,
}

/// A step of a rehearsal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// What was done.
    pub name: Cow<'static, str>,
    /// How long it took.
    pub seconds: f64,
}

/// How much of one kind of data came back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// What it is, in the singular.
    pub what: Cow<'static, str>,
    /// How many the archive has.
    pub expected: u64,
    /// How many of these the engine has, unchanged.
    pub restored: u64,
}

impl RehearsalReport {
    /// The report on a run.
    pub fn new(verdict: Overall, started: Timestamp, recovery_seconds: f64, archives: Vec<RehearsedArchive>) -> Self {
        Self { schema: 1, tool: Tool::default(), verdict, started, recovery_seconds, archives }
    }
}
