//! Describes a series in the JSON report of an audit.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schema.

use schemars::JsonSchema;
use serde::Serialize;
use veritar_history::Loss;
use veritar_history::document::{ArchiveRecord, Finding, Overall};
use veritar_steps::DatabaseNames;

use super::RestoreStep;
use super::points::PointsDocument;
use crate::assessment::Audit;
use crate::series::{Backup, Condition, Series, SeriesContents};

/// A series of backups that belongs to no cluster.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "Series")]
pub(crate) struct SeriesDocument<'a> {
    /// The name of the series in its receipts or its table, or else that of its files with `*` in place of the date.
    name: &'a str,
    /// `ready`, `not-ready` or `undecided`.
    verdict: &'static str,
    /// Whether the series counts for the verdict of the audit. Next to a cluster, that needs a table or an option.
    counted: bool,
    /// The name of the newest archive, as in `history`. Absent if all archives were deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    newest: Option<&'a str>,
    /// The usual number of days between two backups. Absent if the backups follow no schedule.
    #[serde(skip_serializing_if = "Option::is_none")]
    interval_days: Option<i64>,
    /// The age that the newest backup may have. Absent if any age was accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    max_age_seconds: Option<i64>,
    /// The days that add to the age, such as `mon-fri`. Absent if all days do.
    #[serde(skip_serializing_if = "Option::is_none")]
    days: Option<String>,
    /// The name of the table in the configuration that applies to the series.
    #[serde(skip_serializing_if = "Option::is_none")]
    table: Option<&'a str>,
    /// A table in TOML, if a finding rests on a guess that the user can replace with a statement.
    #[serde(skip_serializing_if = "Option::is_none")]
    proposed_table: Option<String>,
    pub(super) findings: Vec<Finding>,
    /// Only the report inside an HTML page has it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(super) has_shrunk: bool,
    /// The archives of the newest good backup, even if the series is not ready. For an incremental backup, the list
    /// begins with its full backup.
    to_restore: Vec<&'a str>,
    /// The time since the last archive of `to_restore` was made. A restore loses the changes of this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    lost_seconds: Option<i64>,
    /// A description of what a restore would lose. Absent if the series is ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    loss: Option<String>,
    /// The steps that restore `to_restore`. They do not need root, unless files must get their owners back. If no
    /// backup passes, they restore the newest one without damage, and `loss` says what is wrong with it.
    steps: Vec<RestoreStep>,
    /// The items of earlier backups that the newest intact backup lacks.
    #[serde(skip_serializing_if = "<[Loss]>::is_empty")]
    lost_items: &'a [Loss],
    #[serde(skip_serializing_if = "Option::is_none")]
    contents: Option<&'a SeriesContents>,
    #[serde(flatten)]
    points: PointsDocument<'a>,
    /// All backups of the series, the oldest first.
    history: Vec<SeriesBackup<'a>>,
}

/// One backup of a series.
#[derive(Debug, Serialize, JsonSchema)]
struct SeriesBackup<'a> {
    /// The name of the file. It is also in `archives`, unless the file was deleted or was not verified.
    archive: &'a str,
    /// `pass`, `fail` or `inconclusive`. An intact archive passes even if no rules match it.
    verdict: Overall,
    /// The size of the file.
    bytes: u64,
    /// The size of the content before compression. Only present if the archive passes.
    #[serde(skip_serializing_if = "Option::is_none")]
    content_bytes: Option<u64>,
    /// When it was taken (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    made: Option<String>,
    /// Whether the archive holds only the changes since an earlier backup.
    incremental: bool,
    /// Whether the archive no longer exists. Its result was stored by an earlier audit.
    deleted: bool,
}

impl<'a> SeriesDocument<'a> {
    pub(crate) fn of(
        series: &'a Series,
        audit: &Audit,
        records: &'a [ArchiveRecord],
        names: &mut DatabaseNames,
    ) -> Self {
        let now = audit.options.restore_time;
        Self {
            name: &series.name,
            verdict: series.verdict.as_str(),
            counted: audit.series.uncounted().iter().all(|other| other.name != series.name),
            newest: series.newest().map(|newest| &*newest.path),
            interval_days: series.interval_days,
            max_age_seconds: series.age_limit.map(|limit| limit.max_age.as_secs()),
            days: series.age_limit.and_then(|limit| Some(limit.days?.to_string())),
            table: series.table.as_ref().map(|table| &*table.name),
            proposed_table: series.draft.as_ref().map(ToString::to_string),
            has_shrunk: false,
            findings: series.findings().map(Finding::from).collect(),
            to_restore: series.restored().map(|backup| &*backup.path).collect(),
            lost_seconds: series.lost_time(now).map(|lost| lost.as_secs()),
            loss: series.loss(records, &audit.options),
            steps: series.steps(records, &audit.options.series, names).into_iter().map(RestoreStep::from).collect(),
            lost_items: &series.losses,
            contents: series.contents.as_ref(),
            points: PointsDocument::of_series(series, records, now),
            history: series.backups.iter().map(|backup| SeriesBackup::of(backup, series)).collect(),
        }
    }
}

impl<'a> SeriesBackup<'a> {
    fn of(backup: &'a Backup, series: &Series) -> Self {
        Self {
            archive: &backup.path,
            verdict: match backup.condition {
                Condition::Intact if series.has_passed(backup) => Overall::Pass,
                Condition::Intact | Condition::Failed(_) => Overall::Fail,
                Condition::Unchecked(_) => Overall::Inconclusive,
            },
            bytes: backup.bytes,
            content_bytes: backup.content_bytes,
            made: backup.start().map(|time| time.to_string()),
            incremental: backup.is_incremental,
            deleted: backup.is_deleted,
        }
    }
}
