//! Assesses the backups of each cluster together, and defines the result of an audit.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{OnError, Severity};
use veritar_core::{Finding, escaped_short};
use veritar_verify::SeverityOverrides;
use veritar_verify::document::{ArchiveRecord, Overall, Unverified};

use crate::checks::judge;
use crate::clusters::Cluster;
use crate::record::AuditedArchive as _;
use crate::restore::PlannedRestoreStep;

/// Hosts and folders that a report names for a cluster.
const MAX_NAMED: usize = 3;

/// A part of a cluster that is backed up separately, in the order of backup and restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PartKind {
    /// The directory of a Swarm manager.
    Swarm,
    /// UCP or MKE.
    Ucp,
    /// The metadata of DTR or MSR.
    Dtr,
    /// The image content of DTR or MSR.
    Images,
}

impl PartKind {
    /// All parts, in the order of backup and restore.
    pub const ALL: [Self; 4] = [Self::Swarm, Self::Ucp, Self::Dtr, Self::Images];

    /// Its name in every output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Swarm => "swarm",
            Self::Ucp => "ucp",
            Self::Dtr => "dtr",
            Self::Images => "images",
        }
    }

    /// Its name in messages.
    pub fn title(self) -> &'static str {
        match self {
            Self::Swarm => "Swarm",
            Self::Ucp => "UCP",
            Self::Dtr => "DTR metadata",
            Self::Images => "Images",
        }
    }

    /// The part whose archives have rule sets of this product.
    pub fn of_product(product: &str) -> Option<Self> {
        match product {
            "swarm" => Some(Self::Swarm),
            "ucp" | "mke" => Some(Self::Ucp),
            "dtr" | "msr" => Some(Self::Dtr),
            "registry" => Some(Self::Images),
            _ => None,
        }
    }

    /// The part that a file name mentions.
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
        WORDS.iter().find(|(word, _)| words.contains(word)).map(|(_, part)| *part)
    }
}

/// What an audit expects of a set.
#[derive(Debug, Clone)]
pub struct AuditOptions {
    /// The time of the restore.
    pub restore_time: Timestamp,
    /// Maximum age of each archive at that time.
    pub max_age: Option<SignedDuration>,
    /// Archives that are further apart belong to different sets.
    pub max_distance: SignedDuration,
    /// The parts that each cluster must have. Without any, they follow from those that were ever backed up.
    pub parts: Vec<PartKind>,
    /// The versions to restore to.
    pub target_versions: Vec<(PartKind, String)>,
    /// Maximum age of the last rehearsal of each part; `None` if rehearsals are not expected.
    pub max_rehearsal_age: Option<SignedDuration>,
    /// Whether warnings make a set not ready.
    pub fail_on_warning: bool,
    /// Severities that replace those of the codes in the area `audit`.
    pub severities: SeverityOverrides,
    /// The only clusters to judge, by the start of their identifiers; empty for all.
    pub clusters: Vec<String>,
    /// Clusters to leave out, by the start of their identifiers.
    pub ignored: Vec<String>,
}

impl AuditOptions {
    /// The longest time between the archives of one set, unless the user states another.
    pub const MAX_DISTANCE: SignedDuration = SignedDuration::from_hours(24);

    /// The longest time since the last rehearsal, if rehearsals are expected.
    pub const MAX_REHEARSAL_AGE: SignedDuration = SignedDuration::from_hours(31 * 24);

    /// The defaults, for a restore at this time.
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
        }
    }
}

/// The verdict on one or several sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Readiness {
    /// The cluster can be restored from it, as far as backups can show.
    Ready,
    /// It could not be decided, for example without the passphrase.
    Undecided,
    /// A restore would fail or lose data.
    NotReady,
}

impl Readiness {
    /// Its name in every output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Undecided => "undecided",
            Self::NotReady => "not-ready",
        }
    }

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
    /// The worst verdict on the newest set of each cluster; undecided if there is none.
    pub verdict: Readiness,
    /// One for each cluster: the newest archive of each part.
    pub sets: Vec<BackupSet>,
    /// Archives that belong to no part, as indexes of the records.
    pub unassigned: Vec<usize>,
    /// Archives that could not be recognised, as indexes of the records. Each may be a backup of a part that is missing.
    pub unidentified: Vec<usize>,
    /// Files and folders that could not be read, each with the reason.
    pub unread: Vec<String>,
    /// Identifiers of the clusters that were left out.
    pub ignored: Vec<String>,
}

impl Audit {
    /// Adds files and folders that could not be read. They may contain any archive, so nothing is ready.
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
    /// Its verdict.
    pub verdict: Readiness,
    /// The cluster's identifier, if an archive states it.
    pub cluster: Option<String>,
    /// One for each part that exists or is missing, in the order of the restore.
    pub parts: Vec<Part>,
    /// The findings about the set, such as a missing part.
    pub findings: Vec<Finding>,
    /// If these archives cannot be restored together: the newest earlier set in which every part passed.
    pub earlier: Option<Vec<Part>>,
    /// What to restore after a disaster, ready or not: these archives, the earlier set or, without one, the newest archive of each part that
    /// passed.
    pub to_restore: Vec<Part>,
    /// The archive of each part that was rehearsed last, as indexes of the records. Some parts may have none.
    pub rehearsed: Vec<usize>,
    /// All archives of the cluster, also those that were deleted, as indexes of the records. The oldest comes first.
    pub history: Vec<usize>,
}

impl BackupSet {
    fn has_all_parts(&self) -> bool {
        self.parts.iter().filter(|part| part.archive.is_some()).count() == PartKind::ALL.len()
    }

    /// The times of its oldest and its newest archive.
    pub fn period(&self, records: &[ArchiveRecord]) -> (Option<Timestamp>, Option<Timestamp>) {
        let taken = || self.parts.iter().filter_map(|part| records.get(part.archive?)?.taken());
        (taken().min(), taken().max())
    }

    /// How to restore the set or, if it is not ready, the earlier one. Empty if neither can be restored.
    pub fn steps(&self, records: &[ArchiveRecord]) -> Vec<PlannedRestoreStep> {
        let parts = if self.verdict == Readiness::Ready { Some(&self.parts) } else { self.earlier.as_ref() };
        parts.map(|parts| crate::restore::steps(parts, records)).unwrap_or_default()
    }

    /// How to restore the cluster as far as that is possible, with these [losses](Self::losses). Empty if no archive passed.
    pub fn lossy_steps(&self, records: &[ArchiveRecord]) -> Vec<PlannedRestoreStep> {
        if self.to_restore.is_empty() { Vec::new() } else { crate::restore::steps(&self.to_restore, records) }
    }

    /// The address that the machine of the restore needs, if an archive states it.
    pub fn manager_address<'a>(&self, records: &'a [ArchiveRecord]) -> Option<&'a str> {
        crate::restore::manager_address(&self.to_restore, records)
    }

    /// What a restore does not bring back. Empty if the set is ready, and has no newer backup that fails.
    pub fn losses(&self, records: &[ArchiveRecord]) -> Vec<String> {
        self.parts.iter().filter_map(|part| self.loss(part, records)).collect()
    }

    fn loss(&self, part: &Part, records: &[ArchiveRecord]) -> Option<String> {
        let title = part.kind.title();
        let restored = self.to_restore.iter().find(|restored| restored.kind == part.kind).and_then(|part| part.archive);
        let of_part = self.history.iter().filter(|index| {
            records.get(**index).is_some_and(|record| record.part() == Some(part.kind) && !record.is_deleted)
        });
        // They are in the order of their age.
        let newest =
            of_part.copied().last().filter(|newest| Some(*newest) != restored).and_then(|index| records.get(index));
        let newest = newest.filter(|newest| newest.verdict != Overall::Pass).map(|newest| {
            let error = newest.findings.iter().find(|finding| finding.severity == Severity::Error);
            let reason = newest.error.as_deref().or(error.map(|error| &*error.message)).unwrap_or("it does not pass");
            format!("; the newest, {}, cannot be used: {reason}", newest.source)
        });
        if self.verdict == Readiness::Ready && newest.is_none() {
            return None;
        }
        let newest = newest.unwrap_or_default();
        Some(match restored.and_then(|index| records.get(index)).map(ArchiveRecord::taken) {
            None => format!("{title}: everything, because no backup passes{newest}"),
            Some(None) => format!("{title}: what changed after the backup, whose time is unknown{newest}"),
            Some(Some(taken)) => {
                format!("{title}: what changed after {}{newest}", taken.strftime("%Y-%m-%d %H:%M UTC"))
            }
        })
    }

    /// The hosts and folders that its archives come from, as people know them.
    pub fn origin(&self, records: &[ArchiveRecord]) -> String {
        let archives =
            || self.history.iter().filter_map(|index| records.get(*index)).filter(|record| !record.is_deleted);
        let hosts: BTreeSet<&str> = archives().filter_map(|record| record.recorded("host")).collect();
        let folders: BTreeSet<&str> =
            archives().map(ArchiveRecord::folder).filter(|folder| !folder.is_empty()).collect();
        let list = |names: &BTreeSet<&str>| {
            let shown: Vec<String> = names.iter().take(MAX_NAMED).map(|name| escaped_short(name.as_bytes())).collect();
            let more = names.len().saturating_sub(MAX_NAMED);
            if more > 0 { format!("{} and {more} more", shown.join(", ")) } else { shown.join(", ") }
        };
        let parts = [("of", &hosts), ("in", &folders)];
        let parts =
            parts.iter().filter(|(_, names)| !names.is_empty()).map(|(word, names)| format!("{word} {}", list(names)));
        parts.collect::<Vec<_>>().join(" ")
    }
}

/// A part of a set.
#[derive(Debug, Clone)]
pub struct Part {
    /// What it backs up.
    pub kind: PartKind,
    /// Whether it can be restored.
    pub status: PartStatus,
    /// Its archive, as an index of the records. `None` if it is missing.
    pub archive: Option<usize>,
}

/// Whether a part can be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PartStatus {
    /// The archive passed.
    Present,
    /// There is no archive.
    Missing,
    /// The newest archive belongs to an earlier set.
    Stale,
    /// The archive failed.
    Damaged,
    /// The archive could not be verified, for example without its passphrase.
    Undecided,
}

impl PartStatus {
    /// Its name in every output.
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

/// Judges the archives of one or several clusters.
pub fn audit(records: &[ArchiveRecord], options: &AuditOptions) -> Audit {
    let (mut clusters, mut unassigned) = crate::clusters::clusters(records, options);
    let is_named = |cluster: &Cluster, names: &[String]| {
        let records = || cluster.archives.iter().filter_map(|index| records.get(*index));
        names.iter().any(|name| {
            cluster.id.as_ref().is_some_and(|id| id.starts_with(name)) || records().any(|record| record.is_of(name))
        })
    };
    let is_ended = |cluster: &Cluster| {
        let records = cluster.archives.iter().filter_map(|index| records.get(*index));
        let mut existing = records.filter(|record| !record.is_deleted).peekable();
        existing.peek().is_some() && existing.all(|one| one.receipt.as_ref().is_some_and(|receipt| receipt.ended))
    };
    if !options.clusters.is_empty() {
        clusters.retain(|cluster| is_named(cluster, &options.clusters));
    }
    let ignored = clusters.extract_if(.., |cluster| is_named(cluster, &options.ignored) || is_ended(cluster));
    let ignored = ignored.filter_map(|cluster| cluster.id).collect();
    let sets: Vec<BackupSet> = clusters.iter().map(|cluster| judge(records, cluster, options)).collect();
    let known = sets.iter().map(|set| set.verdict).max().unwrap_or(Readiness::Undecided);
    let mut unidentified = Vec::new();
    // Otherwise, damage to the only backup of a part would hide that the part exists.
    if options.parts.is_empty() && !sets.iter().all(BackupSet::has_all_parts) {
        let is_unidentified = |index: &mut usize| records.get(*index).is_some_and(ArchiveRecord::is_unidentified);
        unidentified.extend(unassigned.extract_if(.., is_unidentified));
    }
    let known = if unidentified.is_empty() { known } else { known.max(Readiness::Undecided) };
    // What is still missing may complete a set, or spoil it.
    let verdict = match records.iter().filter_map(|record| record.unverified).max() {
        Some(Unverified::Missing) => Readiness::Undecided,
        Some(Unverified::Failed) => known.max(Readiness::Undecided),
        None => known,
    };
    Audit { verdict, sets, unassigned, unidentified, unread: Vec::new(), ignored }
}
