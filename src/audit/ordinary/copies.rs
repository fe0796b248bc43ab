//! Finds the series that only repeat another one: links and copies, and occasional backups of the same data.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_core::{base_name_str, parent_path_str};
use veritar_history::directory_words;
use veritar_history::document::ArchiveRecord;

use super::grouping::Group;
use crate::options::AuditOptions;

/// Is equal for two files with the same bytes.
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

/// Returns how well a series shows its history. Of two with the same file, the better one has the original.
fn standing(group: &Group<'_>) -> (bool, usize) {
    let runs: BTreeSet<_> = existing(group).map(|(_, record)| (FileIdentity::of(record), record.modified)).collect();
    (group.is_dated(), runs.len())
}

/// Finds the series whose files are all links to the archives of another, or copies of its newest one. Returns the
/// record index of each such file, with that of its original.
///
/// A mirror has dates and a history of its own, and so remains a series. A copy that falls behind becomes one.
pub(super) fn aliases<'a>(groups: &[&'a Group<'a>]) -> BTreeMap<usize, usize> {
    let mut originals = BTreeMap::<FileIdentity<'_>, Vec<_>>::new();
    for group in groups {
        let (standing, newest) = (standing(group), existing(group).last().map(|(_, record)| FileIdentity::of(record)));
        for (index, record) in existing(group) {
            let identity = FileIdentity::of(record);
            originals.entry(identity).or_default().push((standing, newest == Some(identity), index, record));
        }
    }

    let mut aliases = BTreeMap::new();
    for group in groups.iter().filter(|group| !group.is_declared) {
        let own_standing @ (is_dated, runs) = standing(group);
        let with_original = |(index, alias): (usize, &ArchiveRecord)| {
            let twins = originals.get(&FileIdentity::of(alias))?.iter();
            let mut better =
                twins.filter(|(standing, .., twin)| *standing > own_standing && twin.verdict == alias.verdict);
            let (.., original, _) = better.find(|((is_twin_dated, _), is_newest, _, twin)| {
                let is_current_copy = *is_newest && runs == 1 && alias.modified >= twin.modified;
                match is_dated {
                    true => is_current_copy && alias.file_name() == twin.file_name(),
                    false => is_current_copy || (*is_twin_dated && alias.modified == twin.modified),
                }
            })?;
            Some((index, *original))
        };
        aliases.extend(existing(group).map(with_original).collect::<Option<Vec<_>>>().unwrap_or_default());
    }
    aliases
}

/// Exempts from `--max-age` each series that now and then backs up what another one backs up within that limit, such as
/// a monthly copy or a backup before an upgrade. It is still audited by its own schedule, so it can hide nothing.
pub(super) fn exempt_occasional(groups: &mut [Group<'_>], options: &AuditOptions) {
    let Some(max_age) = options.max_age else { return };
    let is_recent = |group: &&mut Group<'_>| {
        let newest = group.members.last().and_then(|newest| newest.end());
        newest.is_some_and(|time| options.restore_time.duration_since(time) <= max_age)
    };
    let (recent, overdue): (Vec<_>, Vec<_>) = groups.iter_mut().partition(is_recent);
    let sources: Vec<Source<'_>> = recent.iter().filter_map(|group| Source::of(group)).collect();

    for group in overdue.into_iter().filter(|group| group.is_dated() && !group.is_declared) {
        let interval = group.shortest_interval();
        let Some(own) = Source::of(group).filter(|_| interval.is_none_or(|interval| interval > max_age)) else {
            continue;
        };
        // A single copy may be all that a stopped mirror has.
        let is_repeated_copy = |other: &Source<'_>| interval.is_some() && own.is_copy_from(other);
        group.follows_own_schedule = sources.iter().any(|other| own.is_variant_of(other) || is_repeated_copy(other));
    }
}

/// What the names and the newest archive of a series say about the thing that it backs up.
struct Source<'a> {
    directories: Vec<String>,
    words: BTreeSet<String>,
    newest: &'a ArchiveRecord,
    files: BTreeSet<FileIdentity<'a>>,
}

impl<'a> Source<'a> {
    fn of(group: &Group<'a>) -> Option<Self> {
        let (_, newest) = existing(group).last()?;
        let words = base_name_str(&group.name).split(|letter: char| !letter.is_alphanumeric());
        let directories = parent_path_str(newest.path()).split('/').flat_map(directory_words);
        Some(Self {
            directories: directories.map(|word| word.to_owned()).collect(),
            words: words.filter(|word| !word.is_empty()).map(str::to_owned).collect(),
            newest,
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
        let has_same_files = self.newest.profile().zip(other.newest.profile()).is_some_and(|(own, others)| {
            let overlap = own.sample.overlap_with(&others.sample);
            overlap.unchanged > 2 * (overlap.changed + overlap.missing)
        });
        has_same_files || self.is_copy_from(other) || (database.is_some() && database == other.newest.database_name())
    }
}
