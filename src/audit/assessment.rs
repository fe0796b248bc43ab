//! Defines the options and the result of an audit, and the function [`audit`] that runs one.
//!
//! A cluster is backed up in up to four *parts*: Swarm, UCP, the DTR metadata and the images (see [`PartKind`]). A
//! *backup set* has one archive for each part. A *rehearsal* is a trial restore by `veritar rehearse`.
//!
//! The input is a list of *records*, which are the JSON reports on verified archives. Results refer to an archive by
//! its index in that list. The list can include deleted archives, whose records an earlier audit has stored.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, escaped_short};
use veritar_history::document::{ArchiveRecord, Overall, Unverified};
use veritar_history::{Census, Grouping, ItemChoices};
use veritar_verify::SeverityOverrides;

use crate::checks::check_cluster;
use crate::clusters::Cluster;
use crate::ordinary::{AllSeries, SeriesAudit, SeriesOptions};
use crate::record::AuditedArchive as _;
use crate::restore::{ClusterRestore, PlannedRestoreStep, RestoreTarget};

/// The maximum number of hosts, and of directories, that a report names for a cluster.
const MAX_NAMED: usize = 3;

/// A part of a cluster that is backed up separately, in the order of backup and restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PartKind {
    /// The directory of a Swarm manager.
    Swarm,
    /// Universal Control Plane (UCP), later renamed Mirantis Kubernetes Engine (MKE).
    Ucp,
    /// The metadata of Docker Trusted Registry (DTR), later renamed Mirantis Secure Registry (MSR).
    Dtr,
    /// The image content of DTR or MSR.
    Images,
}

impl PartKind {
    /// All parts, in the order of backup and restore.
    pub const ALL: [Self; 4] = [Self::Swarm, Self::Ucp, Self::Dtr, Self::Images];

    /// Returns the identifier used in options and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Swarm => "swarm",
            Self::Ucp => "ucp",
            Self::Dtr => "dtr",
            Self::Images => "images",
        }
    }

    /// Returns the name used in messages.
    pub fn title(self) -> &'static str {
        match self {
            Self::Swarm => "Swarm",
            Self::Ucp => "UCP",
            Self::Dtr => "DTR metadata",
            Self::Images => "Images",
        }
    }

    /// Returns the part for the `product` that a rule set names, such as [`Self::Ucp`] for `mke`.
    pub fn of_product(product: &str) -> Option<Self> {
        match product {
            "swarm" => Some(Self::Swarm),
            "ucp" | "mke" => Some(Self::Ucp),
            "dtr" | "msr" => Some(Self::Dtr),
            "registry" => Some(Self::Images),
            _ => None,
        }
    }

    /// Whether `name` has the name of a product. Words such as `images` also occur in the names of ordinary backups.
    pub(crate) fn is_product_in(name: &str) -> bool {
        let is_product =
            |word: &str| Self::of_product(&word.to_ascii_lowercase()).is_some_and(|part| part != Self::Images);
        name.split(|letter: char| !letter.is_ascii_alphabetic()).any(is_product)
    }

    /// Guesses the part from the words in a file name.
    pub(crate) fn of_file_name(name: &str) -> Option<Self> {
        const WORDS: [(&str, PartKind); 8] = [
            ("images", PartKind::Images),
            ("registry", PartKind::Images),
            ("swarm", PartKind::Swarm),
            ("ucp", PartKind::Ucp),
            ("mke", PartKind::Ucp),
            ("dtr", PartKind::Dtr),
            ("msr", PartKind::Dtr),
            ("metadata", PartKind::Dtr),
        ];
        let name = name.to_ascii_lowercase();
        let words: Vec<&str> = name.split(|letter: char| !letter.is_ascii_alphabetic()).collect();
        let (_, part) = WORDS.iter().find(|(word, _)| words.contains(word))?;
        // The manual calls the backup of the images `dtr-image-backup-DATE.tar`. The word alone means too many things.
        Some(if *part == Self::Dtr && words.contains(&"image") { Self::Images } else { *part })
    }
}

/// The requirements that an audit checks.
#[derive(Debug, Clone)]
pub struct AuditOptions {
    /// The time at which the restore is assumed to happen.
    pub restore_time: Timestamp,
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
    /// The clusters to audit, each named by the start of its identifier, or by a node, host or series. An empty list
    /// selects all clusters.
    pub clusters: Vec<String>,
    /// The clusters to leave out, named in the same way as in `clusters`.
    pub ignored: Vec<String>,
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
            max_age: None,
            max_distance: Self::MAX_DISTANCE,
            parts: Vec::new(),
            target_versions: Vec::new(),
            max_rehearsal_age: None,
            fail_on_warning: false,
            severities: SeverityOverrides::default(),
            clusters: Vec::new(),
            ignored: Vec::new(),
            series: SeriesOptions::default(),
            grouping: Grouping::default(),
            items: ItemChoices::default(),
        }
    }

    /// Whether the user has said that the backups are those of a cluster.
    pub(crate) fn requires_cluster(&self) -> bool {
        !self.parts.is_empty() || !self.clusters.is_empty()
    }
}

/// The verdict on one or several sets or series.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Readiness {
    /// The data can be restored, as far as its backups can show.
    Ready,
    /// The audit could not decide, for example because a passphrase is missing.
    Undecided,
    /// A restore would fail or lose data.
    NotReady,
}

impl Readiness {
    /// Returns the identifier used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Undecided => "undecided",
            Self::NotReady => "not-ready",
        }
    }

    /// Returns the verdict that the worst of `findings` leads to.
    pub(crate) fn of(findings: &[Finding], fail_on_warning: bool) -> Self {
        let of_finding = |finding: &Finding| match (finding.severity, finding.code.on_error) {
            (Severity::Error, OnError::Fail) => Self::NotReady,
            (Severity::Error, OnError::Inconclusive) => Self::Undecided,
            (Severity::Warning, _) if fail_on_warning => Self::NotReady,
            _ => Self::Ready,
        };
        findings.iter().map(of_finding).max().unwrap_or(Self::Ready)
    }
}

/// The result of an audit.
#[derive(Debug)]
pub struct Audit {
    /// The worst verdict of all sets and counted series. It is undecided if there are none.
    pub verdict: Readiness,
    /// The newest backup set of each cluster.
    pub sets: Vec<BackupSet>,
    /// The series of backups that belong to no cluster.
    pub series: SeriesAudit,
    /// The record indexes of the archives whose part is unknown because they are damaged or encrypted. Each may be the
    /// backup of a missing part, so they keep the verdict from being ready.
    pub unidentified: Vec<usize>,
    /// Files and directories that could not be read, each with the reason.
    pub unread: Vec<String>,
    /// The identifiers of all clusters that were left out, either with `--ignore-cluster` or because they have ended.
    pub ignored: Vec<String>,
    /// The identifiers in `ignored` that were left out only because the user has ended all series of the cluster.
    pub ended: Vec<String>,
    /// The requirements that were checked.
    pub options: AuditOptions,
}

impl Audit {
    /// Describes what the audit of the clusters did not check because an option was not given.
    pub(crate) fn not_checked(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if let [set] = &self.sets[..]
            && self.options.parts.is_empty()
            && !set.has_all_parts()
        {
            let titles: Vec<&str> = set.parts.iter().map(|part| part.kind.title()).collect();
            let titles = titles.join(" and ");
            sentences.push(format!("The cluster was assumed to have only {titles}; use --parts if it has more."));
        }
        if self.sets.iter().any(|set| !set.has_schedules) && self.options.max_age.is_none() {
            sentences.push("The age of the backups was not checked; use --max-age to set a limit.".to_owned());
        }
        sentences
    }

    /// Whether there is a warning that someone should see even if the audit is ready.
    pub fn needs_attention(&self) -> bool {
        let is_alarming = |finding: &Finding| {
            (finding.code == &code::AUDIT_MISSED || finding.code.area() == "loss") && finding.severity > Severity::Info
        };
        self.series.needs_attention() || self.sets.iter().flat_map(|set| &set.findings).any(is_alarming)
    }

    /// Adds files and directories that could not be read. They might contain any archive, so the verdict can no longer
    /// be ready.
    pub fn add_unread(&mut self, unread: impl IntoIterator<Item = String>) {
        self.unread.extend(unread);
        if !self.unread.is_empty() {
            self.verdict = self.verdict.max(Readiness::Undecided);
        }
    }
}

/// The backups that a cluster would be restored from.
#[derive(Debug)]
pub struct BackupSet {
    /// Whether the cluster can be restored from this set.
    pub verdict: Readiness,
    /// The cluster's identifier, if an archive states it.
    pub cluster: Option<String>,
    /// The expected parts, including missing ones, in restore order.
    pub parts: Vec<Part>,
    /// The findings about the set, such as a missing part.
    pub findings: Vec<Finding>,
    /// The newest earlier set in which every part passed. It is looked for only if `parts` cannot be restored together.
    pub earlier: Option<Vec<Part>>,
    /// The best archives to restore after a disaster, whether or not the set is ready. These are `parts` if all of them
    /// passed and fit together. Otherwise they are the `earlier` set or the newest passing archive of each part.
    pub to_restore: Vec<Part>,
    /// The record index of the most recently rehearsed archive of each part that has been rehearsed.
    pub rehearsed: Vec<usize>,
    /// The record indexes of all archives of the cluster, including deleted ones, oldest first.
    pub history: Vec<usize>,
    /// Whether each part was backed up on several days, so that its age could be checked without a limit.
    pub has_schedules: bool,
}

impl BackupSet {
    pub(crate) fn has_all_parts(&self) -> bool {
        self.parts.iter().filter(|part| part.archive.is_some()).count() == PartKind::ALL.len()
    }

    /// Returns the times of the oldest and the newest archive in the set.
    pub fn period(&self, records: &[ArchiveRecord]) -> (Option<Timestamp>, Option<Timestamp>) {
        let taken = || self.parts.iter().filter_map(|part| records.get(part.archive?)?.taken());
        (taken().min(), taken().max())
    }

    /// Returns the steps that restore this set if it is ready, and otherwise those for the `earlier` set. The list is
    /// empty if that set is needed but does not exist.
    pub fn steps(&self, records: &[ArchiveRecord]) -> Vec<PlannedRestoreStep> {
        let parts = if self.verdict == Readiness::Ready { Some(&self.parts) } else { self.earlier.as_ref() };
        parts.map(|parts| ClusterRestore::new(parts, records, &RestoreTarget::default()).steps()).unwrap_or_default()
    }

    /// Returns the steps that restore as much of the cluster as possible. [`Self::losses`] says what they cannot
    /// restore. The list is empty if no archive passed.
    pub fn lossy_steps(&self, records: &[ArchiveRecord]) -> Vec<PlannedRestoreStep> {
        ClusterRestore::new(&self.to_restore, records, &RestoreTarget::default()).steps()
    }

    /// Describes the data that a restore would lose. The list is empty if the set is ready and no newer backup has
    /// failed.
    pub fn losses(&self, records: &[ArchiveRecord]) -> Vec<String> {
        self.parts.iter().filter_map(|part| self.loss(part, records)).collect()
    }

    /// Describes the data of one part that a restore would lose.
    fn loss(&self, part: &Part, records: &[ArchiveRecord]) -> Option<String> {
        let title = part.kind.title();
        let restored = self.to_restore.iter().find(|restored| restored.kind == part.kind).and_then(|part| part.archive);
        let failure_note = self.describe_newest_failure(part.kind, restored, records);
        if self.verdict == Readiness::Ready && failure_note.is_none() {
            return None;
        }

        let failure_note = failure_note.unwrap_or_default();
        let Some(record) = restored.and_then(|index| records.get(index)) else {
            // A passing archive is only left out of a restore if it comes from another cluster.
            let reason = match self.newest_passing(part.kind, records) {
                Some(other) => format!("{} comes from another cluster", escaped_short(other.file_name().as_bytes())),
                None if part.status == PartStatus::Missing => "there is no backup".to_owned(),
                None => "no backup passes".to_owned(),
            };
            return Some(format!("{title}: everything, because {reason}{failure_note}"));
        };
        Some(match record.taken() {
            None => format!("{title}: all changes since the backup, whose time is unknown{failure_note}"),
            Some(taken) => {
                format!("{title}: all changes after {}{failure_note}", taken.strftime("%Y-%m-%d %H:%M UTC"))
            }
        })
    }

    /// Returns the newest archive of a part that still exists and has passed.
    fn newest_passing<'a>(&self, kind: PartKind, records: &'a [ArchiveRecord]) -> Option<&'a ArchiveRecord> {
        let mut archives = self.history.iter().filter_map(|index| records.get(*index));
        archives.rfind(|record| record.part() == Some(kind) && !record.is_deleted && record.verdict == Overall::Pass)
    }

    /// Returns a clause that explains why the newest archive of a part cannot be used. Returns `None` if that archive
    /// passed, or if it is the one that will be `restored`.
    fn describe_newest_failure(
        &self,
        kind: PartKind,
        restored: Option<usize>,
        records: &[ArchiveRecord],
    ) -> Option<String> {
        let is_existing_backup = |record: &ArchiveRecord| record.part() == Some(kind) && !record.is_deleted;
        // The history is sorted oldest first.
        let index = *self.history.iter().rfind(|index| records.get(**index).is_some_and(is_existing_backup))?;
        let newest = records.get(index)?;
        if Some(index) == restored || newest.verdict == Overall::Pass {
            return None;
        }

        let error = newest.findings.iter().find(|finding| finding.severity == Severity::Error);
        let reason = newest.error.as_deref().or(error.map(|error| &*error.message)).unwrap_or("it does not pass");
        Some(format!("; the newest backup, {}, cannot be used: {reason}", newest.source))
    }

    /// Describes where the archives come from, in the form "of HOSTS in DIRECTORIES".
    pub fn origin(&self, records: &[ArchiveRecord]) -> String {
        self.origin_with(records, |_| "in")
    }

    /// Like [`Self::origin`], but calls the directories by that word, because their names can be any word.
    pub(crate) fn explicit_origin(&self, records: &[ArchiveRecord]) -> String {
        self.origin_with(records, |count| if count == 1 { "in the directory" } else { "in the directories" })
    }

    /// `introduction` returns the words that precede a given number of directories.
    fn origin_with(&self, records: &[ArchiveRecord], introduction: fn(usize) -> &'static str) -> String {
        let archives =
            || self.history.iter().filter_map(|index| records.get(*index)).filter(|record| !record.is_deleted);
        let hosts: BTreeSet<&str> = archives().filter_map(|record| record.recorded("host")).collect();
        let directories: BTreeSet<&str> =
            archives().map(ArchiveRecord::directory).filter(|directory| !directory.is_empty()).collect();
        let list = |names: &BTreeSet<&str>| {
            let shown: Vec<String> = names.iter().take(MAX_NAMED).map(|name| escaped_short(name.as_bytes())).collect();
            let more = names.len().saturating_sub(MAX_NAMED);
            if more > 0 { format!("{} and {more} more", shown.join(", ")) } else { shown.join(", ") }
        };

        let mut phrases = Vec::new();
        if !hosts.is_empty() {
            phrases.push(format!("of {}", list(&hosts)));
        }
        if !directories.is_empty() {
            phrases.push(format!("{} {}", introduction(directories.len()), list(&directories)));
        }
        phrases.join(" ")
    }
}

/// A part of a set.
#[derive(Debug, Clone)]
pub struct Part {
    /// The part of the cluster that the archive backs up.
    pub kind: PartKind,
    /// Whether the part can be restored.
    pub status: PartStatus,
    /// The record index of the archive, or `None` if the part is missing.
    pub archive: Option<usize>,
}

/// Whether a part can be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PartStatus {
    /// The archive passed.
    Present,
    /// There is no archive.
    Missing,
    /// The part's newest archive is older than the other parts by more than [`AuditOptions::max_distance`].
    Stale,
    /// The archive failed.
    Damaged,
    /// The archive could not be verified, for example without its passphrase.
    Undecided,
}

impl PartStatus {
    /// Returns the name used in text and JSON reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Present => "present",
            Self::Missing => "missing",
            Self::Stale => "stale",
            Self::Damaged => "damaged",
            Self::Undecided => "undecided",
        }
    }
}

/// Audits the clusters and the other series of backups that `records` describe.
pub fn audit(records: &[ArchiveRecord], options: &AuditOptions) -> Audit {
    audit_with(records, options, &|index| records.get(index)?.facts.as_ref()?.census.as_deref().cloned())
}

/// Like [`audit`], for summaries of records. `censuses` returns the census for the index of a record.
pub fn audit_with(
    records: &[ArchiveRecord],
    options: &AuditOptions,
    censuses: &dyn Fn(usize) -> Option<Census>,
) -> Audit {
    let all_series = AllSeries::new(records, options);
    let (mut clusters, mut unassigned) = crate::clusters::clusters(records, options, all_series.not_clusters());
    let series = all_series.audit(!clusters.is_empty(), censuses);

    if !options.clusters.is_empty() {
        clusters.retain(|cluster| cluster.is_named_in(&options.clusters, records));
    }
    let is_ignored = |cluster: &Cluster| cluster.is_named_in(&options.ignored, records);
    let left_out: Vec<Cluster> =
        clusters.extract_if(.., |cluster| is_ignored(cluster) || cluster.has_ended(records)).collect();
    let ignored = left_out.iter().filter_map(|cluster| cluster.id.clone()).collect();
    let ended = left_out.into_iter().filter(|cluster| !is_ignored(cluster)).filter_map(|cluster| cluster.id).collect();

    let sets: Vec<BackupSet> =
        clusters.iter().map(|cluster| check_cluster(records, cluster, options, censuses)).collect();
    let verdicts = sets.iter().map(|set| set.verdict).chain(series.counted().iter().map(|series| series.verdict));
    let mut verdict = verdicts.max().unwrap_or(Readiness::Undecided);
    // No other series can stand in for a cluster that the user has asked for.
    if options.requires_cluster() && sets.is_empty() {
        verdict = verdict.max(Readiness::Undecided);
    }

    let mut unidentified = Vec::new();
    // Without `--parts`, the required parts are inferred from the backups. A damaged archive may be the only backup of,
    // say, UCP. If it were ignored, UCP would not be required, and the cluster would seem ready.
    let may_lack_part = sets.iter().any(|set| !set.has_all_parts());
    if options.parts.is_empty() && may_lack_part {
        let is_unidentified = |index: &mut usize| records.get(*index).is_some_and(ArchiveRecord::is_unidentified);
        unidentified.extend(unassigned.extract_if(.., is_unidentified));
    }
    if !unidentified.is_empty() {
        verdict = verdict.max(Readiness::Undecided);
    }

    // `Missing` sorts after `Failed`, so it decides if both occur.
    match records.iter().filter_map(|record| record.unverified).max() {
        // A result that is still missing could change the verdict in either direction.
        Some(Unverified::Missing) => verdict = Readiness::Undecided,
        // The verification kept crashing, so no result will come. A cluster that is not ready stays so.
        Some(Unverified::Failed) => verdict = verdict.max(Readiness::Undecided),
        None => {}
    }
    Audit { verdict, sets, series, unidentified, unread: Vec::new(), ignored, ended, options: options.clone() }
}
