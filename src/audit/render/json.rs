//! Writes an audit as a JSON document.
//!
//! The input is an [`Audit`] and the *records* that it was made from, which are the JSON reports on verified archives.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schema.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::ser::{Error as _, SerializeSeq as _};
use serde::{Deserialize, Serialize, Serializer};
use veritar_core::code::{self, Severity};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Finding, Overall, Rank, Tool, Unverified};
use veritar_steps::{DatabaseNames, Step};

use super::points::PointsDocument;
use super::series_json::SeriesDocument;
use crate::assessment::Audit;
use crate::packed::PackedRecords;
use crate::readiness::Readiness;
use crate::series::SeriesAudit;

/// The readiness of clusters and other series of backups for a restore.
#[derive(Debug, Serialize, JsonSchema)]
pub struct AuditDocument<'a> {
    schema: u32,
    tool: Tool,
    /// `ready`, `not-ready` or `undecided`.
    verdict: &'static str,
    /// The time in `--before` (RFC 3339). The report leaves out the backups after the last restore point before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    before: Option<Timestamp>,
    /// The backup set of each cluster.
    sets: Vec<BackupSet<'a>>,
    /// The series of backups that belong to no cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    series: Vec<SeriesDocument<'a>>,
    /// Series that were left out with an option, that were ended with `veritar series --end`, or that are only a link
    /// to an archive of another series. Series in an unknown format are also here, if their age and size are normal.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ignored_series: Vec<&'a str>,
    /// Files that were ignored, because nothing shows that they are backups.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    unchecked: &'a [String],
    /// Files and directories that could not be read, each with the reason.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    unread: &'a [String],
    /// Archives that could not be recognised. Each may be a backup of a part that is missing, so the verdict is not
    /// `ready`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unidentified: Vec<&'a str>,
    /// Clusters that were left out with `--ignore-cluster`, or because all their series were ended with
    /// `veritar series --end`.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    ignored: &'a [String],
    /// What the audit of the clusters did not check, each with the option that adds the check.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_checked: Vec<String>,
    /// Number of archives that exist. Those that are neither `failed` nor `missing` were verified.
    planned: usize,
    /// Archives whose verification crashed on every attempt.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failed: Vec<&'a str>,
    /// Archives that no run has verified yet. As long as there are any, the verdict is `undecided`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    missing: Vec<&'a str>,
    /// The verified archives, each as in the report of `verify`, with the additional fields `rehearsed` and `receipt`.
    /// An intact archive of a counted series passes even if no rules match it.
    #[schemars(with = "Vec<ArchiveRecord>")]
    archives: Archives<'a>,
}

impl<'a> AuditDocument<'a> {
    /// Makes the document list the full records from `packed`, for an audit that worked on their summaries.
    #[must_use]
    pub fn with_full_records(mut self, packed: &'a PackedRecords) -> Self {
        self.archives.packed = Some(packed);
        self
    }

    /// Adds the ranks of all findings, which the HTML page needs.
    #[must_use]
    pub fn for_page(mut self) -> Self {
        self.archives.has_ranks = true;
        for series in &mut self.series {
            let mut errors = series.findings.iter().filter(|finding| finding.severity == Severity::Error);
            series.has_shrunk = errors.any(|error| error.code == code::AUDIT_NEWEST_SHRUNK.id);
        }
        let of_series = self.series.iter_mut().flat_map(|series| &mut series.findings);
        for finding in self.sets.iter_mut().flat_map(|set| &mut set.findings).chain(of_series) {
            finding.rank = Some(Rank::of(&(&*finding).into()));
        }
        self
    }
}

/// Serialises the archives that still exist. It unpacks one record at a time to save memory.
#[derive(Debug)]
struct Archives<'a> {
    records: &'a [ArchiveRecord],
    series: &'a SeriesAudit,
    /// The full records, if `records` holds only their summaries.
    packed: Option<&'a PackedRecords>,
    /// Whether to write the lists of a registry's blobs, and large censuses.
    has_blobs: bool,
    has_ranks: bool,
}

impl Serialize for Archives<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let existing = || self.records.iter().enumerate().filter(|(_, record)| !record.is_deleted);
        let mut list = serializer.serialize_seq(Some(existing().count()))?;
        for (index, record) in existing() {
            let full = match self.packed {
                Some(packed) if self.has_blobs => packed.whole_with_census(index, record).map_err(S::Error::custom)?,
                Some(packed) => packed.whole(index, record).map_err(S::Error::custom)?,
                None => record.clone(),
            };
            let blobs = if self.has_blobs { record.blobs.clone() } else { None };
            let mut reported = self.series.as_reported(index, ArchiveRecord { blobs, ..full });
            if self.has_ranks {
                reported.rank_findings();
            }
            list.serialize_element(&reported)?;
        }
        list.end()
    }
}

/// Builds the JSON document for an `audit` of `records`.
///
/// If `has_blobs` is set, the document lists the blobs (layers and other files) of each registry. These lists take
/// megabytes, and only another audit needs them.
pub fn audit_document<'a>(audit: &'a Audit, records: &'a [ArchiveRecord], has_blobs: bool) -> AuditDocument<'a> {
    let unverified = |state| {
        let records = records.iter().filter(move |record| record.unverified == Some(state));
        records.map(|record| record.source.as_str()).collect()
    };
    let mut names = DatabaseNames::default();
    AuditDocument {
        schema: 1,
        tool: Tool::default(),
        verdict: audit.verdict.as_str(),
        before: audit.options.before,
        sets: audit.sets.iter().map(|set| BackupSet::of(set, records, audit.options.restore_time)).collect(),
        series: audit
            .series
            .listed
            .iter()
            .map(|series| SeriesDocument::of(series, audit, records, &mut names))
            .collect(),
        unchecked: &audit.series.other_files,
        ignored_series: audit.series.left_out().collect(),
        unread: &audit.unread,
        unidentified: audit.unidentified.iter().filter_map(|index| Some(&*records.get(*index)?.source)).collect(),
        ignored: &audit.ignored,
        not_checked: audit.not_checked(),
        planned: records.iter().filter(|record| !record.is_deleted).count(),
        failed: unverified(Unverified::Failed),
        missing: unverified(Unverified::Missing),
        archives: Archives { records, series: &audit.series, packed: None, has_blobs, has_ranks: false },
    }
}

/// The archives that one cluster would be restored from.
#[derive(Debug, Serialize, JsonSchema)]
struct BackupSet<'a> {
    verdict: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<&'a str>,
    /// The hosts and directories that its archives come from.
    #[schemars(skip_serializing_if = "String::is_empty")]
    origin: String,
    /// Time of the oldest archive (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    /// Time of the newest archive (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<String>,
    parts: Vec<Part<'a>>,
    findings: Vec<Finding>,
    /// The newest earlier set in which every part passed. Present only if `parts` cannot be restored together.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    earlier: Vec<Part<'a>>,
    /// The last rehearsal of each part that has one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rehearsals: Vec<Rehearsal<'a>>,
    /// The best archives to restore, even if the set is not ready. These are `parts`, `earlier`, or the newest passing
    /// archive of each part.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    to_restore: Vec<Part<'a>>,
    /// The steps that restore the set or, if it is not ready, the earlier set. Empty if neither can be restored.
    steps: Vec<RestoreStep>,
    /// The steps that restore `to_restore`, with a loss of data. Present only if the set is not ready.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    lossy_steps: Vec<RestoreStep>,
    /// The data that a restore of `to_restore` would lose.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    losses: Vec<String>,
    #[serde(flatten)]
    points: PointsDocument<'a>,
    /// All backups of the cluster, the oldest first.
    history: Vec<Backup<'a>>,
}

/// A restore into a temporary engine.
#[derive(Debug, Serialize, JsonSchema)]
struct Rehearsal<'a> {
    part: &'static str,
    /// Name of the archive, which may be older than the archive in the set.
    archive: &'a str,
    /// `pass` or `fail`.
    verdict: Overall,
    /// When the rehearsal started (RFC 3339).
    started: String,
    /// How long the restore took.
    recovery_seconds: f64,
}

/// A step of the restore.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RestoreStep {
    /// What to do.
    #[serde(rename = "do")]
    pub action: String,
    /// What the command deletes, stops or starts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The prerequisites of the step.
    pub needs: Vec<String>,
    /// The commands to run in bash, as root for a cluster. Several commands form one block, which stops at the first
    /// failure. Absent if there is nothing to run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// How to confirm that the step worked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
}

/// A backup of one part of the cluster, taken at any time.
#[derive(Debug, Serialize, JsonSchema)]
struct Backup<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    part: Option<&'static str>,
    archive: &'a str,
    verdict: Overall,
    bytes: u64,
    /// When it was taken (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    made: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<&'a str>,
    /// Whether the archive no longer exists. Its result was stored by an earlier audit.
    deleted: bool,
}

/// The backup of one part of a cluster.
#[derive(Debug, Serialize, JsonSchema)]
struct Part<'a> {
    part: &'static str,
    /// `present`, `missing`, `stale`, `damaged` or `undecided`.
    status: &'static str,
    /// Name of the archive, as in `archives`.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<&'a str>,
    /// When the backup was taken (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    made: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<&'a str>,
}

impl<'a> BackupSet<'a> {
    fn of(set: &'a crate::cluster::BackupSet, records: &'a [ArchiveRecord], now: Timestamp) -> Self {
        let (from, to) = set.period(records);
        let part = |part: &crate::part::Part| Part::of(part, records);
        let steps = |steps: Vec<Step>| steps.into_iter().map(RestoreStep::from).collect();
        Self {
            verdict: set.verdict.as_str(),
            cluster: set.cluster.as_deref(),
            origin: set.origin(records),
            from: from.map(|time| time.to_string()),
            to: to.map(|time| time.to_string()),
            parts: set.parts.iter().map(part).collect(),
            findings: set.findings.iter().map(Finding::from).collect(),
            earlier: set.earlier.iter().flatten().map(part).collect(),
            to_restore: set.to_restore.iter().map(part).collect(),
            rehearsals: set.rehearsed.iter().filter_map(|index| Rehearsal::of(records.get(*index)?)).collect(),
            steps: steps(set.steps(records)),
            lossy_steps: if set.verdict == Readiness::Ready { Vec::new() } else { steps(set.lossy_steps(records)) },
            losses: set.losses(records),
            points: PointsDocument::of_set(set, records, now),
            history: set.history.iter().filter_map(|index| records.get(*index)).map(Backup::of).collect(),
        }
    }
}

impl<'a> Rehearsal<'a> {
    fn of(record: &'a ArchiveRecord) -> Option<Self> {
        let rehearsal = record.rehearsed.as_ref()?;
        Some(Self {
            part: record.part()?.as_str(),
            archive: &record.source,
            verdict: rehearsal.verdict,
            started: rehearsal.started.to_string(),
            recovery_seconds: rehearsal.recovery_seconds,
        })
    }
}

impl<'a> Backup<'a> {
    fn of(record: &'a ArchiveRecord) -> Self {
        Self {
            part: record.part().map(PartKind::as_str),
            archive: &record.source,
            verdict: record.verdict,
            bytes: record.bytes,
            made: record.taken().map(|time| time.to_string()),
            version: record.version(),
            deleted: record.is_deleted,
        }
    }
}

impl From<Step> for RestoreStep {
    fn from(step: Step) -> Self {
        let command = step.script();
        let Step { action, warning, needs, check, .. } = step;
        Self { action, warning: warning.map(str::to_owned), needs, command, check }
    }
}

impl<'a> Part<'a> {
    fn of(part: &crate::part::Part, records: &'a [ArchiveRecord]) -> Self {
        let record = part.archive.and_then(|index| records.get(index));
        Self {
            part: part.kind.as_str(),
            status: part.status.as_str(),
            archive: record.map(|record| record.source.as_str()),
            made: record.and_then(ArchiveRecord::taken).map(|time| time.to_string()),
            version: record.and_then(|record| record.version()),
        }
    }
}
