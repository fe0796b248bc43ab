//! Defines the options of an audit.

use std::borrow::Cow;

use jiff::{SignedDuration, Timestamp};
use veritar_core::Opening;
use veritar_core::code::{Code, Severity};
use veritar_history::cluster::PartKind;
use veritar_history::{Grouping, ItemChoices, SeriesTable};
use veritar_steps::UserOptions;
use veritar_verify::{SeverityOverrides, VerifyOptions};

/// The requirements that an audit checks.
#[derive(Debug, Clone)]
pub struct AuditOptions {
    /// The time at which the restore is assumed to happen.
    pub restore_time: Timestamp,
    /// If this is set, the audit is about the last restore points before this time.
    pub before: Option<Timestamp>,
    /// The maximum age of each archive at the restore time.
    pub max_age: Option<SignedDuration>,
    /// The maximum time between the archives of one set.
    pub max_distance: SignedDuration,
    /// The parts that each cluster must have. If the list is empty, they are inferred from the existing backups.
    pub parts: Vec<PartKind>,
    /// The versions to restore to.
    pub target_versions: Vec<(PartKind, String)>,
    /// The maximum age of the last rehearsal of each part, or `None` if rehearsals are not required.
    pub max_rehearsal_age: Option<SignedDuration>,
    /// Whether warnings make a set not ready.
    pub fail_on_warning: bool,
    /// The user's overrides of severities. They apply only to the audit's own finding codes.
    pub severities: SeverityOverrides,
    /// The errors that the user has turned into warnings, including those of archives.
    pub lowered: Vec<&'static Code>,
    /// The clusters to audit, each named by the start of its identifier, or by a node, host or series. An empty list
    /// selects all clusters.
    pub clusters: Vec<String>,
    /// The clusters to leave out, named in the same way as in `clusters`.
    pub ignored: Vec<String>,
    /// The vendor's check that the user has asked for, which cannot make a cluster ready.
    pub vendor_check: Option<String>,
    /// The options for the series that belong to no cluster.
    pub series: SeriesOptions,
    /// The settings with which archives are sorted into series and dated.
    pub grouping: Grouping,
    /// The user's decisions about items that earlier backups had.
    pub items: ItemChoices,
}

impl AuditOptions {
    /// The longest time between the archives of one set, unless the user states another.
    pub const MAX_DISTANCE: SignedDuration = SignedDuration::from_hours(24);

    /// The longest time since the last rehearsal, if rehearsals are expected.
    pub const MAX_REHEARSAL_AGE: SignedDuration = SignedDuration::from_hours(31 * 24);

    /// Returns the default options for a restore at `restore_time`.
    pub fn at(restore_time: Timestamp) -> Self {
        Self {
            restore_time,
            before: None,
            max_age: None,
            max_distance: Self::MAX_DISTANCE,
            parts: Vec::new(),
            target_versions: Vec::new(),
            max_rehearsal_age: None,
            fail_on_warning: false,
            severities: SeverityOverrides::default(),
            lowered: Vec::new(),
            clusters: Vec::new(),
            ignored: Vec::new(),
            vendor_check: None,
            series: SeriesOptions::default(),
            grouping: Grouping::default(),
            items: ItemChoices::default(),
        }
    }

    /// Returns the default options for archives that are verified with `verifying`.
    pub fn for_verification(verifying: &VerifyOptions) -> Self {
        let time = verifying.read.effective_restore_time().and_then(|time| Timestamp::from_second(time).ok());
        let mut options = Self::at(time.unwrap_or_else(Timestamp::now));
        options.fail_on_warning = verifying.fail_on_warning;
        options.severities = verifying.severities.clone();
        options.lowered = verifying.lowered_codes();
        options.series.repeated = options_to_repeat(verifying);
        options
    }

    /// Returns the options with the severities of a table.
    pub(crate) fn for_series(&self, table: Option<&SeriesTable>) -> Cow<'_, Self> {
        let Some(table) = table.filter(|table| !table.severities.is_empty()) else { return Cow::Borrowed(self) };
        let mut options = self.clone();
        options.severities = self.severities.with(&table.severities);
        options.lowered.extend(table.lowered_codes().filter(|code| code.severity == Severity::Error));
        Cow::Owned(options)
    }

    /// Whether the age does not matter. That is so for a restore, because backups stop when their cluster is lost.
    pub(crate) fn accepts_any_age(&self) -> bool {
        self.max_age == Some(SignedDuration::MAX)
    }

    /// Whether the user has said that the backups are those of a cluster.
    pub(crate) fn requires_cluster(&self) -> bool {
        !self.parts.is_empty() || !self.clusters.is_empty() || self.vendor_check.is_some()
    }
}

/// Returns those settings of a verification that the restore steps can repeat without knowing the command line.
pub fn options_to_repeat(verifying: &VerifyOptions) -> UserOptions {
    let codes = verifying.severities.settings().iter().map(|(code, _)| *code);
    UserOptions {
        opening: Opening { openssl: verifying.read.openssl_enc, ..Opening::default() },
        lowered: codes.filter(|code| verifying.severities.get(code) < Some(Severity::Error)).collect(),
        ..UserOptions::default()
    }
}

/// The options of an audit that only apply to series.
#[derive(Debug, Clone, Default)]
pub struct SeriesOptions {
    /// Whether the series count for the verdict even if the audit is about a cluster.
    pub counts_all: bool,
    /// The names of the series to audit. An empty list selects all.
    pub selected: Vec<String>,
    /// Whether the audit proposes a table for each series.
    pub wants_drafts: bool,
    /// The names of the series to leave out.
    pub ignored: Vec<String>,
    /// The names of the series that are not the backups of a cluster, although their file names suggest that.
    pub not_clusters: Vec<String>,
    /// The names of the series whose archives may be increments, although nothing in them says so.
    pub incremental: Vec<String>,
    /// The names of the series and archives that are full backups, although their names or content suggest otherwise.
    pub full: Vec<String>,
    /// The options that the restore steps repeat.
    pub repeated: UserOptions,
}
