//! Finds the series that only repeat another one: links and copies, and occasional backups of the same data.
//!
//! | files | result |
//! |---|---|
//! | `latest.sql.gz` is a link to an archive of another series, or a copy of one. | It is listed as ignored. |
//! | Another directory has dated copies of the archives. | The copies are a series of their own. |
//! | An occasional series has the same data as a recent one. | It follows its own schedule instead of `--max-age`. |
//! | That occasional series has a single archive. | It is only exempt with `--results`. |

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_core::{base_name_str, parent_path_str};
use veritar_history::document::ArchiveRecord;
use veritar_history::{Profile, date_in, words_of};

use super::grouping::{File, Group, Member};
use crate::observations::Observations;
use crate::options::AuditOptions;

/// A value that is equal for two files with the same bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileIdentity<'a> {
    Digest(&'a str),
    /// A file that was not hashed to its end is only recognised through a link.
    SizeAndTime(u64, Option<Timestamp>),
}

impl<'a> FileIdentity<'a> {
    pub(super) fn of(record: &'a ArchiveRecord) -> Self {
        let digest = record.digests.values().chain(record.content.iter().flat_map(BTreeMap::values)).next();
        digest.map_or(Self::SizeAndTime(record.bytes, record.modified), |digest| Self::Digest(digest))
    }
}

fn existing<'a>(group: &Group<'a>) -> impl Iterator<Item = (usize, &'a ArchiveRecord)> {
    group.records().filter(|(_, record)| !record.is_deleted)
}

/// How well a series shows its history. Of two with the same file, the better one has the original.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ClaimToOriginal {
    has_own_files: bool,
    is_dated: bool,
    /// The number of different files that exist.
    versions: usize,
}

impl ClaimToOriginal {
    fn of(group: &Group<'_>, links: &BTreeSet<String>) -> Self {
        let versions: BTreeSet<_> = existing(group).map(|(_, record)| FileIdentity::of(record)).collect();
        let has_own_files = existing(group).any(|(_, record)| !links.contains(&record.source));
        Self { has_own_files, is_dated: group.is_dated(), versions: versions.len() }
    }
}

/// An archive of which other files may be links or copies.
struct Original<'a> {
    index: usize,
    record: &'a ArchiveRecord,
    standing: ClaimToOriginal,
    is_newest: bool,
}

impl Original<'_> {
    /// Whether `twin` is only another name for this archive. It has the same bytes, and its series has this `standing`.
    fn has_alias(&self, twin: &ArchiveRecord, standing: ClaimToOriginal) -> bool {
        if standing >= self.standing || twin.verdict != self.record.verdict {
            return false;
        }
        let is_current_copy = self.is_newest && standing.versions == 1 && twin.modified >= self.record.modified;
        let has_same_time = twin.modified == self.record.modified;
        if standing.is_dated {
            return is_current_copy && twin.file_name() == self.record.file_name();
        }
        // Two sources can have the same archive as long as nothing changes.
        let is_copy = self.standing.versions > 1 && (is_current_copy || (self.standing.is_dated && has_same_time));
        is_copy || (!standing.has_own_files && has_same_time)
    }
}

/// Finds the series whose files are all links to the archives of another, or copies of them. Returns the record index
/// of each such file, with that of its original. `links` are the paths of the symbolic links.
///
/// A mirror has dates and a history of its own, and so remains a series. A copy that falls behind becomes one.
pub(super) fn aliases(groups: &[&Group<'_>], links: &BTreeSet<String>) -> BTreeMap<usize, usize> {
    let mut originals = BTreeMap::<FileIdentity<'_>, Vec<Original<'_>>>::new();
    for group in groups {
        let standing = ClaimToOriginal::of(group, links);
        let newest = existing(group).last().map(|(_, record)| FileIdentity::of(record));
        for (index, record) in existing(group) {
            let identity = FileIdentity::of(record);
            let is_newest = newest == Some(identity);
            originals.entry(identity).or_default().push(Original { index, record, standing, is_newest });
        }
    }

    let mut aliases = BTreeMap::new();
    for group in groups.iter().filter(|group| !group.is_declared) {
        let standing = ClaimToOriginal::of(group, links);
        let with_original = |(index, record): (usize, &ArchiveRecord)| {
            let twins = originals.get(&FileIdentity::of(record))?;
            Some((index, twins.iter().find(|original| original.has_alias(record, standing))?.index))
        };
        aliases.extend(existing(group).map(with_original).collect::<Option<Vec<_>>>().unwrap_or_default());
    }
    aliases
}

/// Removes the files such as `shop-latest.tgz` from a stated series, which only repeat one of its dated archives.
pub(super) fn take_links<'a>(group: &mut Group<'a>, observed: &Observations) -> Vec<File<'a>> {
    if group.table.is_none() {
        return Vec::new();
    }
    let may_be_link = |member: &Member<'_>| {
        let file = member.file.describe();
        file.receipt.is_none() && (!member.dated.has_dated_path || observed.links.contains(file.path))
    };
    let (candidates, originals): (Vec<&Member<'a>>, Vec<_>) =
        group.members.iter().partition(|member| may_be_link(member));
    let originals: BTreeSet<_> =
        originals.iter().filter_map(|member| member.file.record()).map(FileIdentity::of).collect();
    let records = candidates.iter().filter_map(|member| member.file.record());
    let twins = records.filter(|record| !record.is_deleted && originals.contains(&FileIdentity::of(record)));
    let paths: BTreeSet<&str> = twins.map(ArchiveRecord::path).collect();

    let taken = group.members.extract_if(.., |member| paths.contains(member.file.describe().path));
    taken.map(|member| member.file).collect()
}

/// Exempts from `--max-age` each series that now and then backs up what another one backs up within that limit, such as
/// a monthly copy or a backup before an upgrade. It is still audited by its own schedule, so it can hide nothing.
pub(super) fn exempt_occasional(groups: &mut [Group<'_>], observed: &Observations, options: &AuditOptions) {
    let Some(max_age) = options.max_age else { return };
    let is_recent = |group: &&mut Group<'_>| {
        let newest = group.members.last().and_then(|newest| newest.end());
        newest.is_some_and(|time| options.restore_time.duration_since(time) <= max_age)
    };
    let (recent, overdue): (Vec<_>, Vec<_>) = groups.iter_mut().partition(is_recent);
    let sources: Vec<Source<'_>> = recent.iter().filter_map(|group| Source::of(group)).collect();

    for group in overdue.into_iter().filter(|group| group.is_dated() && !group.is_declared) {
        let interval = group.shortest_interval();
        // Without a history, a single archive may be the last one of a stopped job that keeps no more.
        let is_occasional = interval.map_or(observed.has_history, |interval| interval > max_age);
        if !is_occasional {
            continue;
        }
        let Some(own) = Source::of(group) else { continue };
        // A single copy may be all that a stopped mirror has.
        let is_repeated_copy = |other: &Source<'_>| interval.is_some() && own.is_copy_from(other);
        group.follows_own_schedule = sources.iter().any(|other| own.is_variant_of(other) || is_repeated_copy(other));
    }
}

/// Describes the source of a series by its names and its archives.
struct Source<'a> {
    directories: Vec<&'a str>,
    words: BTreeSet<String>,
    newest: &'a ArchiveRecord,
    /// The profile with the most files, which is that of a full backup.
    profile: Option<&'a Profile>,
    files: BTreeSet<FileIdentity<'a>>,
}

impl<'a> Source<'a> {
    fn of(group: &Group<'a>) -> Option<Self> {
        let (_, newest) = existing(group).last()?;
        let words = base_name_str(&group.name).split(|letter: char| !letter.is_alphanumeric());
        // A date or a tier such as `weekly` does not say where a backup comes from.
        let names_origin = |name: &&str| {
            let has_number = name.contains(|letter: char| letter.is_ascii_digit()) && date_in(name).is_none();
            has_number || !words_of(name).is_empty()
        };
        let directories = parent_path_str(newest.path()).split('/').filter(names_origin);
        Some(Self {
            directories: directories.collect(),
            words: words.filter(|word| !word.is_empty()).map(str::to_owned).collect(),
            newest,
            profile: existing(group).filter_map(|(_, record)| record.profile()).max_by_key(|profile| profile.files),
            files: group.records().map(|(_, record)| FileIdentity::of(record)).collect(),
        })
    }

    /// Two machines can have the same archive only as long as nothing changes.
    fn is_copy_from(&self, other: &Self) -> bool {
        other.files.len() > 1 && other.files.contains(&FileIdentity::of(self.newest))
    }

    /// Whether this is named like `other` with further words, and has the same database or nearly the same files.
    fn is_variant_of(&self, other: &Self) -> bool {
        if self.directories != other.directories || !self.words.is_superset(&other.words) {
            return false;
        }
        let database = self.newest.database_name();
        let has_same_files = self.newest.profile().zip(other.profile).is_some_and(|(own, others)| {
            let overlap = own.sample.overlap_with(&others.sample);
            overlap.unchanged > 2 * (overlap.changed + overlap.missing)
        });
        has_same_files || self.is_copy_from(other) || (database.is_some() && database == other.newest.database_name())
    }
}
