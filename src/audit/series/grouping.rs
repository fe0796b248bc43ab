//! Sorts the files of an audit into series, and gives each series a name.
//!
//! The series are those of [`veritar_history::Grouping`]. An audit also passes it the files that were renamed or are
//! not backups, because they can show that a job has failed.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use tracing::debug;
use veritar_core::base_name_str;
use veritar_history::cluster::PartKind;
use veritar_history::document::ArchiveRecord;
use veritar_history::{
    BackupFile, BackupTime, DatedBackup, Grouping, ItemChoices, SeriesTable, final_path, name_before_rejection,
    short_name,
};

use super::failed_files::{NameKind, StoredArchive, replaced_archives};
use super::{copies, joins, unread};
use crate::losses::Censuses;
use crate::observations::{Observations, SkippedFile};
use crate::options::AuditOptions;

/// The maximum length of [`Group::label`]. PostgreSQL allows 63 bytes for the name of a database that is derived from
/// it.
const MAX_LABEL_CHARS: usize = 40;

/// A file that has changed within this time may still be open for writing.
const WRITING_TIME: SignedDuration = SignedDuration::from_mins(10);

/// A file that may belong to a series.
#[derive(Clone, Copy)]
pub(crate) enum File<'a> {
    /// An archive, with the index of its record.
    Verified(usize, &'a ArchiveRecord),
    Skipped(&'a SkippedFile),
}

impl<'a> File<'a> {
    pub(crate) fn path(self) -> &'a str {
        match self {
            Self::Verified(_, record) => &record.source,
            Self::Skipped(file) => &file.path,
        }
    }

    pub(crate) fn record(self) -> Option<&'a ArchiveRecord> {
        if let Self::Verified(_, record) = self { Some(record) } else { None }
    }

    /// Returns the index of the record.
    pub(crate) fn index(self) -> Option<usize> {
        if let Self::Verified(index, _) = self { Some(index) } else { None }
    }

    pub(super) fn modified(self) -> Option<Timestamp> {
        match self {
            Self::Verified(_, record) => record.modified,
            Self::Skipped(file) => file.modified,
        }
    }

    /// Whether this is the temporary file of a job that may still be running.
    pub(crate) fn is_being_written(self, now: Timestamp) -> bool {
        let may_be_open = self.modified().is_some_and(|modified| now.duration_since(modified).abs() < WRITING_TIME);
        may_be_open && final_path(self.path()).is_some()
    }

    pub(super) fn is_rejected(self) -> bool {
        name_before_rejection(self.path()).is_some()
    }

    pub(crate) fn describe(self) -> BackupFile<'a> {
        let by_name = BackupFile { path: self.path(), modified: self.modified(), ..BackupFile::default() };
        self.record().map_or(by_name, BackupFile::from)
    }
}

/// A file in its series.
#[derive(Clone)]
pub(crate) struct Member<'a> {
    pub(crate) file: File<'a>,
    pub(crate) dated: DatedBackup,
}

/// The files of one series, oldest first.
#[derive(Clone, Default)]
pub(crate) struct Group<'a> {
    /// The name that reports show. It is unique within an audit.
    pub(crate) name: String,
    /// See [`Series::label`](super::Series::label).
    pub(super) label: String,
    pub(crate) members: Vec<Member<'a>>,
    /// Whether a receipt or the user has named the series.
    pub(super) is_declared: bool,
    pub(crate) table: Option<&'a SeriesTable>,
    /// The other names of the files, for each series that would be inferred from them.
    pub(crate) inferred_names: Vec<BTreeSet<String>>,
    pub(crate) has_times_of_copy: bool,
    /// Whether all files are of a format that veritar cannot read.
    pub(super) is_unread: bool,
    /// The name of the whole series, if these are only the backups of one of its jobs or databases.
    pub(super) whole_name: Option<String>,
    /// Whether `--max-age` does not apply, because another job has a newer backup of the same data.
    pub(crate) follows_own_schedule: bool,
    /// The paths that only their content has added to the series.
    pub(super) joined_paths: BTreeSet<&'a str>,
    /// The part of a cluster that the series is checked as.
    pub(crate) part: Option<PartKind>,
}

impl<'a> Group<'a> {
    /// Returns a series with the same names and statements, but other files.
    pub(super) fn with_members(&self, members: Vec<Member<'a>>) -> Self {
        Self {
            name: self.name.clone(),
            label: self.label.clone(),
            members,
            inferred_names: self.inferred_names.clone(),
            whole_name: self.whole_name.clone(),
            joined_paths: BTreeSet::new(),
            ..*self
        }
    }

    /// Logs why each file is in this series. The name of a database is content, so only the whole series is named.
    pub(super) fn log(&self, grouping: &Grouping) {
        let name = self.series_name();
        for member in &self.members {
            let path = member.file.path();
            if self.joined_paths.contains(path) {
                debug!("{path}: in the series {name}, because its files or its label continue that series");
            } else {
                grouping.log_membership(&member.file.describe(), name, self.is_declared);
            }
            if self.whole_name.is_some() {
                debug!("{path}: the series {name} is divided by scope or database, and each part is checked alone");
            }
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = (usize, &'a ArchiveRecord)> {
        self.members.iter().filter_map(|member| match member.file {
            File::Verified(index, record) => Some((index, record)),
            File::Skipped(_) => None,
        })
    }

    /// Returns the name of the whole series.
    pub(super) fn series_name(&self) -> &str {
        self.whole_name.as_ref().unwrap_or(&self.name)
    }

    /// Returns the user's decisions about the items of this series. They can also name its part or its machine.
    pub(super) fn choices(&self, options: &AuditOptions) -> ItemChoices {
        let is_name_of_part = |name: &str| {
            self.part.is_some_and(|part| name == part.as_str() || self.records().any(|(_, own)| own.is_of(name)))
        };
        options.items.for_series(|name| self.is_meant_by(name) || is_name_of_part(name))
    }

    /// Returns the name of the series in the values of `--accept-loss` that findings offer.
    pub(super) fn name_in_acceptances(&self) -> &str {
        self.part.map_or(self.series_name(), |part| part.as_str())
    }

    pub(super) fn newest_path(&self) -> &'a str {
        self.members.last().map_or("", |newest| newest.file.describe().path)
    }

    /// Whether a name or a receipt states the time of any backup.
    pub(crate) fn is_dated(&self) -> bool {
        let is_in_name = |member: &Member<'_>| member.dated.has_dated_path || member.file.describe().receipt.is_some();
        self.members.iter().any(is_in_name)
    }

    /// Returns the times of the backups inside the newest member, if that is a directory of duplicity.
    pub(super) fn inner_runs(&self) -> Option<Vec<Timestamp>> {
        let runs = &self.members.last()?.file.record()?.duplicity()?.runs;
        let times = runs.iter().filter_map(|seconds| Timestamp::from_second(*seconds).ok());
        (runs.len() >= self.members.len()).then(|| times.collect())
    }

    /// Returns the shortest time between two runs that are not attempts or copies of each other.
    pub(super) fn shortest_interval(&self) -> Option<SignedDuration> {
        let gaps = self.members.array_windows().filter_map(|[one, next]| Some(next.end()?.duration_since(one.end()?)));
        gaps.filter(|gap| *gap >= SignedDuration::from_mins(30)).min()
    }

    /// Whether `pattern` is a name of the series. A `*` in it stands for any numbers, because further archives can
    /// change which of those are part of the name.
    pub(super) fn matches(&self, pattern: &str) -> bool {
        let fixed_parts = |name: &str| -> Vec<String> {
            let parts = name.split('*').map(|part| part.trim_matches(['.', '-', '_']));
            parts.filter(|part| !part.is_empty()).map(str::to_owned).collect()
        };
        let fits = |name: &str| fixed_parts(pattern) == fixed_parts(&joins::with_wildcards(name, pattern));
        self.is_named(pattern) || (pattern.contains('*') && (fits(&self.name) || self.is_inferred_as(fits)))
    }

    /// Whether all files have another name that `is_meant` accepts.
    fn is_inferred_as(&self, is_meant: impl Fn(&str) -> bool) -> bool {
        !self.inferred_names.is_empty()
            && self.inferred_names.iter().all(|names| names.iter().any(|name| is_meant(name)))
    }

    /// Whether this is a job of a series in which another job has a newer backup.
    pub(super) fn follows_other_job(&self) -> bool {
        self.follows_own_schedule && self.whole_name.is_some()
    }

    pub(super) fn is_ignored_by_table(&self) -> bool {
        self.table.is_some_and(|table| table.is_ignored)
    }

    pub(super) fn matches_any(&self, patterns: &[String]) -> bool {
        patterns.iter().any(|pattern| self.matches(pattern))
    }

    /// Whether `name` is the name of the series, or its short form, such as `shop` for `shop-*.sql.gz`.
    fn is_named(&self, name: &str) -> bool {
        name == self.name
            || name == self.series_name()
            || name == short_name(&self.name)
            || self.table.is_some_and(|table| table.name == name)
            || self.is_inferred_as(|other| other == name)
    }

    /// Whether `name` refers to the series.
    pub(super) fn is_meant_by(&self, name: &str) -> bool {
        self.is_named(name)
            || self.inferred_names.iter().any(|names| names.contains(name))
            || (self.inferred_names.len() > 1 && self.matches(name))
    }

    /// Whether `names` cover the whole series.
    pub(super) fn is_named_in(&self, names: &[String]) -> bool {
        names.iter().any(|name| self.is_named(name))
    }
}

impl Member<'_> {
    /// Returns the earliest time at which the backup can have been made.
    pub(crate) fn start(&self) -> Option<Timestamp> {
        self.dated.time.map(|time| time.start)
    }

    /// Returns the time by which the backups of different series are ordered. Copying can change the times of files in
    /// any order, but not those of their members.
    pub(crate) fn estimated_time(&self) -> Option<BackupTime> {
        Some(self.dated.time?.cautious(self.file.describe().newest_member))
    }

    pub(crate) fn exists(&self) -> bool {
        self.file.record().is_none_or(|record| !record.is_deleted)
    }

    /// Returns the latest time at which the backup can have been made.
    pub(crate) fn end(&self) -> Option<Timestamp> {
        self.dated.time.map(|time| time.end)
    }
}

/// Returns all series in the order of their names.
pub(super) fn group<'a>(
    records: &'a [ArchiveRecord],
    observed: &'a Observations,
    options: &'a AuditOptions,
    censuses: Censuses<'_>,
) -> Vec<Group<'a>> {
    let skipped = &observed.skipped;
    let mut existing: Vec<_> = records.iter().filter(|record| !record.is_deleted).map(StoredArchive::from).collect();
    existing.extend(observed.excluded.iter().map(StoredArchive::from));
    let replaced = replaced_archives(&existing, skipped);
    let is_backup =
        |file: &File<'_>| file.record().is_some() || file.is_rejected() || replaced.contains_key(file.path());
    let verified = records.iter().enumerate().map(|(index, record)| File::Verified(index, record));
    let (mut files, mut others): (Vec<File<'a>>, Vec<File<'a>>) =
        verified.chain(skipped.iter().map(File::Skipped)).partition(is_backup);

    if !others.is_empty() {
        let kind = |file: &File<'_>| NameKind::of(file.describe().path, &options.grouping);
        let kinds: BTreeSet<_> = files.iter().map(kind).collect();
        files.extend(others.extract_if(.., |file| kinds.contains(&kind(file))));
    }
    others
        .retain(|file| unread::may_be_backup(file.path()) || unread::is_stated_export(file.path(), observed, options));

    let mut groups = groups_of(&files, &replaced, options);
    groups.retain(|group| group.members.iter().any(|member| is_backup(&member.file)));
    for group in &mut groups {
        group.is_unread = unread::has_only_layers(group, observed);
    }
    let mut unread = groups_of(&others, &replaced, options);
    // A pattern such as `shop-*` also matches the sidecar files of its archives.
    let tables: BTreeSet<&String> = groups.iter().filter_map(|group| Some(&group.table?.name)).collect();
    unread.retain(|group| {
        unread::is_series(group, options) && group.table.is_none_or(|table| !tables.contains(&table.name))
    });
    groups.extend(unread.into_iter().map(|group| Group { is_unread: true, ..group }));
    let links: Vec<File<'a>> = groups.iter_mut().flat_map(|group| copies::take_links(group, observed)).collect();
    groups.extend(inferred_groups(&links, options));

    let joined = joins::join_chains(named(groups), options, censuses);
    labelled(joined.into_iter().flat_map(joins::divide_by_database).collect())
}

/// Each group still has its key as its name.
fn groups_of<'a>(files: &[File<'a>], replaced: &BTreeMap<&str, &'a str>, options: &'a AuditOptions) -> Vec<Group<'a>> {
    let mut groups = grouped_by(&options.grouping, files, replaced, options);
    for group in groups.iter_mut().filter(|group| group.is_declared) {
        let mut paths = group
            .members
            .iter()
            .rev()
            .map(|member| replaced.get(member.file.path()).copied().unwrap_or(member.file.describe().path));
        group.table = paths.find_map(|path| options.grouping.tables.of(path));
    }
    groups
}

pub(super) fn inferred_groups<'a>(files: &[File<'a>], options: &AuditOptions) -> Vec<Group<'a>> {
    grouped_by(
        &Grouping { zone: options.grouping.zone.clone(), ..Grouping::default() },
        files,
        &BTreeMap::new(),
        options,
    )
}

fn grouped_by<'a>(
    grouping: &Grouping,
    files: &[File<'a>],
    replaced: &BTreeMap<&str, &'a str>,
    options: &AuditOptions,
) -> Vec<Group<'a>> {
    let describe = |file: &File<'a>| BackupFile {
        path: replaced.get(file.path()).copied().unwrap_or(file.describe().path),
        ..file.describe()
    };
    let described: Vec<BackupFile<'_>> = files.iter().map(describe).collect();
    let member = |dated: DatedBackup| Some(Member { file: *files.get(dated.index)?, dated });
    // `--before` moves the restore time back, but the backups since then are not from the future.
    let now = if options.before.is_some() { options.restore_time.max(Timestamp::now()) } else { options.restore_time };
    let all = grouping.series(&described, now).into_iter();
    all.map(|series| {
        // An audit may have thousands of series with one file, and `collect` would reserve room for four in each.
        let mut members = Vec::with_capacity(series.backups.len());
        members.extend(series.backups.into_iter().filter_map(member));
        Group {
            name: series.key,
            inferred_names: series.inferred_keys,
            members,
            is_declared: series.is_declared,
            has_times_of_copy: series.has_times_of_copy,
            ..Group::default()
        }
    })
    .collect()
}

/// Gives each series its name. A series without receipts is named after its files, and after their directories only if
/// that is necessary to tell it from another series.
fn named(mut groups: Vec<Group<'_>>) -> Vec<Group<'_>> {
    let mut uses = BTreeMap::<String, usize>::new();
    for group in &groups {
        *uses.entry(base_name_str(&group.name).to_owned()).or_default() += 1;
    }
    for group in groups.iter_mut().filter(|group| !group.is_declared) {
        let file_pattern = base_name_str(&group.name);
        let is_clear = uses.get(file_pattern) == Some(&1) && file_pattern.contains(char::is_alphanumeric);
        group.name = if is_clear { file_pattern } else { &group.name }.replace('#', "*");
    }

    let current: BTreeSet<String> = groups.iter().map(|group| group.name.clone()).collect();
    for names in groups.iter_mut().flat_map(|group| &mut group.inferred_names) {
        let spellings = names.iter().flat_map(|key| [key, base_name_str(key)]).map(|key| key.replace('#', "*"));
        *names = spellings.filter(|name| !current.contains(name)).collect();
    }
    groups
}

/// Sorts the series by their names, and gives each its label.
fn labelled(mut groups: Vec<Group<'_>>) -> Vec<Group<'_>> {
    groups.sort_by(|first, second| first.name.cmp(&second.name));
    let mut label_uses = BTreeMap::<String, usize>::new();
    for group in &mut groups {
        let safe = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '-' };
        let label: String = short_name(&group.name).chars().map(safe).take(MAX_LABEL_CHARS).collect();
        let label = if label.contains(char::is_alphanumeric) { label } else { "backup".to_owned() };
        let count = label_uses.entry(label.clone()).or_default();
        *count += 1;
        // A label has no dot, so the numbered form cannot equal another label.
        group.label = if *count == 1 { label } else { format!("{label}.{count}") };
    }
    groups
}
