//! Sorts the files of an audit into series, and gives each series a name.
//!
//! The series are those of [`series`], which all commands share. An audit has read the archives, so it can recognise
//! more cases: file names with a counter, files that were [renamed], and incremental backups that are named differently
//! from their full backup.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use veritar_core::{base_name_str, parent_path_str};
use veritar_history::document::ArchiveRecord;

use super::{SkippedFile, renamed};
use crate::names::{directory_words, series_of};
use crate::receipts::name_before_rejection;
use crate::series::series;

/// Words that mark an incremental backup, if a series with the same name apart from the level exists.
const INCREMENTAL_WORDS: [&str; 6] = ["incremental", "incr", "inc", "differential", "diff", "level1"];

/// Other words that tell the levels of one backup apart.
const LEVEL_WORDS: [&str; 5] = ["full", "level0", "daily", "weekly", "monthly"];

/// Files that were written at least this far apart come from different runs, and not from one run over several
/// machines.
const MIN_TIME_BETWEEN_RUNS: SignedDuration = SignedDuration::from_hours(12);

/// The times of numbered files show a counter only if there are at least this many files.
const MIN_COUNTED_FILES: usize = 3;

/// The maximum length of [`Group::label`]. PostgreSQL allows 63 bytes for the name of a database that is derived from
/// it.
const MAX_LABEL_CHARS: usize = 40;

/// A file that may belong to a series.
#[derive(Clone, Copy)]
pub(super) enum File<'a> {
    /// An archive, with the index of its record.
    Verified(usize, &'a ArchiveRecord),
    Skipped(&'a SkippedFile),
}

impl<'a> File<'a> {
    pub(super) fn path(self) -> &'a str {
        match self {
            Self::Verified(_, record) => &record.source,
            Self::Skipped(file) => &file.path,
        }
    }

    pub(super) fn record(self) -> Option<&'a ArchiveRecord> {
        if let Self::Verified(_, record) = self { Some(record) } else { None }
    }

    pub(super) fn modified(self) -> Option<Timestamp> {
        match self {
            Self::Verified(_, record) => record.modified,
            Self::Skipped(file) => file.modified,
        }
    }

    pub(super) fn is_rejected(self) -> bool {
        name_before_rejection(self.path()).is_some()
    }

    /// Returns the path that the file has, or would have if its job had succeeded.
    fn intended_path(self) -> &'a str {
        let path = self.path();
        name_before_rejection(path).or(renamed::final_path(path)).unwrap_or(path)
    }

    fn series_in_receipt(self) -> Option<&'a str> {
        Some(&self.record()?.receipt.as_ref()?.series)
    }

    /// Whether GNU tar has marked the archive as one that omits unchanged files.
    fn is_marked_incremental(self) -> bool {
        self.record().is_some_and(|record| record.facts().link == veritar_history::ChainLink::Incremental)
    }
}

/// A file in its series.
pub(super) struct Member<'a> {
    pub(super) file: File<'a>,
    /// Whether the file holds only the changes since an earlier backup.
    pub(super) is_incremental: bool,
}

/// The files of one series, in no particular order.
pub(super) struct Group<'a> {
    /// The name that reports show. It is unique within an audit.
    pub(super) name: String,
    /// See [`Series::label`](super::Series::label).
    pub(super) label: String,
    pub(super) members: Vec<Member<'a>>,
}

impl<'a> Group<'a> {
    pub(super) fn records(&self) -> impl Iterator<Item = (usize, &'a ArchiveRecord)> {
        self.members.iter().filter_map(|member| match member.file {
            File::Verified(index, record) => Some((index, record)),
            File::Skipped(_) => None,
        })
    }

    /// Whether `name` is the name of the series, or its short form, such as `shop` for `shop-*.sql.gz`.
    pub(super) fn is_named(&self, name: &str) -> bool {
        !name.is_empty() && (name == self.name || name == short_name(&self.name))
    }

    pub(super) fn is_named_in(&self, names: &[String]) -> bool {
        names.iter().any(|name| self.is_named(name))
    }
}

/// Returns all series in the order of their names.
pub(super) fn group<'a>(records: &'a [ArchiveRecord], skipped: &'a [SkippedFile]) -> Vec<Group<'a>> {
    let verified = records.iter().enumerate().map(|(index, record)| File::Verified(index, record));
    let files: Vec<File<'a>> = verified.chain(skipped.iter().map(File::Skipped)).collect();

    let replaced = renamed::replaced_archives(records, skipped);
    let original_path = |file: &File<'a>| replaced.get(file.path()).copied().unwrap_or(file.intended_path());
    let original_paths: Vec<&str> = files.iter().map(original_path).collect();
    let paths = paths_without_counters(&files, &original_paths);
    let backups: Vec<(&str, Option<&str>)> =
        paths.iter().zip(&files).map(|(path, file)| (&**path, file.series_in_receipt())).collect();
    let mut by_key = BTreeMap::<String, Vec<Member<'a>>>::new();
    for (file, key) in files.iter().copied().zip(series(&backups)) {
        by_key.entry(key).or_default().push(Member { file, is_incremental: file.is_marked_incremental() });
    }

    by_key.values_mut().for_each(|members| drop_unrelated_files(members, &replaced));
    by_key.retain(|_, members| !members.is_empty());
    named(join_levels(by_key))
}

/// Removes the files that do not look like backups, unless they are named like the archives of their series. An empty
/// `2026-12-02/db.sql` belongs to `2026-12-01/db.sql`, but the listing `shop.tar.lst` does not belong to `shop.tar`.
fn drop_unrelated_files(members: &mut Vec<Member<'_>>, replaced: &BTreeMap<&str, &str>) {
    let suffix =
        |file: File<'_>| split_suffix(base_name_str(file.intended_path())).1.replace(|c: char| c.is_ascii_digit(), "");
    let is_backup = |file: File<'_>| file.record().is_some() || file.is_rejected();
    let files = members.iter().map(|member| member.file);
    let suffixes: BTreeSet<String> = files.filter(|file| is_backup(*file)).map(suffix).collect();
    let is_named_like_backup = |file: File<'_>| replaced.contains_key(file.path()) || suffixes.contains(&suffix(file));
    members.retain(|member| is_backup(member.file) || is_named_like_backup(member.file));
}

/// Splits a file name before the first dot that a letter follows, as in `shop-1.2` and `.tar.gz`.
fn split_suffix(name: &str) -> (&str, &str) {
    let starts_suffix = |at: &usize| name.as_bytes().get(at + 1).is_some_and(u8::is_ascii_alphabetic);
    let start = name.match_indices('.').map(|(at, _)| at).find(starts_suffix);
    name.split_at(start.unwrap_or(name.len()))
}

/// Returns the path of each file. A counter is replaced with `#`, which [`series_of`] also writes in place of a date.
fn paths_without_counters(files: &[File<'_>], original_paths: &[&str]) -> Vec<String> {
    let mut by_pattern = BTreeMap::<String, Vec<NumberedFile>>::new();
    for (position, file) in files.iter().enumerate().filter(|(_, file)| file.series_in_receipt().is_none()) {
        if let Some((pattern, number)) = original_paths.get(position).copied().and_then(split_number) {
            by_pattern.entry(pattern).or_default().push(NumberedFile { number, modified: file.modified(), position });
        }
    }

    let mut paths: Vec<String> = original_paths.iter().copied().map(str::to_owned).collect();
    for (pattern, mut numbered) in by_pattern {
        numbered.sort_unstable();
        // In `backup-17.tar`, no word says what the number could identify.
        let has_only_generic_words = directory_words(split_suffix(base_name_str(&pattern)).0).next().is_none();
        if (has_only_generic_words && numbered.len() > 1) || follow_each_other(&numbered) {
            for file in numbered {
                if let Some(path) = paths.get_mut(file.position) {
                    path.clone_from(&pattern);
                }
            }
        }
    }
    paths
}

/// A file whose name has a number but no date. The order of the fields defines the sort order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NumberedFile {
    number: u64,
    modified: Option<Timestamp>,
    position: usize,
}

/// Returns the path with `#` in place of the last number in its file name, and that number. Returns `None` for a path
/// with a date, in which a further number identifies a machine or a customer.
fn split_number(path: &str) -> Option<(String, u64)> {
    let name = base_name_str(path);
    let (stem, suffix) = split_suffix(name);
    let up_to_number = stem.trim_end_matches(|letter: char| !letter.is_ascii_digit());
    let before = up_to_number.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let number = up_to_number.strip_prefix(before)?.parse().ok()?;
    // A number after a dot is part of an address or a version.
    if before.ends_with('.') || series_of(name).contains('#') || is_dated_directory(parent_path_str(path)) {
        return None;
    }
    let (directory, after) = (path.strip_suffix(name)?, stem.strip_prefix(up_to_number)?);
    Some((format!("{directory}{before}#{after}{suffix}"), number))
}

fn is_dated_directory(directory: &str) -> bool {
    series_of(base_name_str(directory)).contains('#')
}

/// Whether files that are sorted by their numbers were written in that order, and most of them on different days.
fn follow_each_other(files: &[NumberedFile]) -> bool {
    let gap = |[earlier, later]: &[NumberedFile; 2]| Some(later.modified?.duration_since(earlier.modified?));
    let Some(gaps) = files.array_windows().map(gap).collect::<Option<Vec<SignedDuration>>>() else { return false };
    let long_gaps = gaps.iter().filter(|gap| **gap >= MIN_TIME_BETWEEN_RUNS).count();
    files.len() >= MIN_COUNTED_FILES && gaps.iter().all(|gap| !gap.is_negative()) && long_gaps * 2 > gaps.len()
}

/// Joins series such as `site-full-#` and `site-incr-#`, because the second one cannot be restored without the first.
fn join_levels(by_key: BTreeMap<String, Vec<Member<'_>>>) -> BTreeMap<String, Vec<Member<'_>>> {
    let mut by_stem = BTreeMap::<String, Vec<(String, Vec<Member<'_>>)>>::new();
    for (key, members) in by_key {
        by_stem.entry(without_level(&key)).or_default().push((key, members));
    }

    let has_incremental_name = |key: &str| words_of_name(key).any(|word| is_one_of(word, &INCREMENTAL_WORDS));
    let mut joined = BTreeMap::<String, Vec<Member<'_>>>::new();
    for (stem, levels) in by_stem {
        let has_increments = levels
            .iter()
            .any(|(key, members)| has_incremental_name(key) || members.iter().any(|member| member.is_incremental));
        let are_levels = levels.len() > 1 && has_increments;
        for (key, mut members) in levels {
            if are_levels && has_incremental_name(&key) {
                members.iter_mut().for_each(|member| member.is_incremental = true);
            }
            joined.entry(if are_levels { stem.clone() } else { key }).or_default().append(&mut members);
        }
    }
    joined
}

fn words_of_name(key: &str) -> impl Iterator<Item = &str> {
    key.split(['-', '.', '#', '/']).rev().take(base_name_str(key).split(['-', '.', '#']).count())
}

fn is_one_of(word: &str, words: &[&str]) -> bool {
    words.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// Removes the words that name a level from the last component of a key, so `site-full-#` becomes `site-#`.
fn without_level(key: &str) -> String {
    let name = base_name_str(key);
    let is_level = |piece: &&str| {
        let word = piece.trim_end_matches(['-', '.']);
        is_one_of(word, &INCREMENTAL_WORDS) || is_one_of(word, &LEVEL_WORDS)
    };
    let kept: String = name.split_inclusive(['-', '.', '#']).filter(|piece| !is_level(piece)).collect();
    format!("{}{}", key.strip_suffix(name).unwrap_or_default(), kept.trim_end_matches(['-', '.']))
}

/// Gives each series its name. A series without receipts is named after its files, and after their directories only if
/// that is necessary to tell it from another series.
fn named(by_key: BTreeMap<String, Vec<Member<'_>>>) -> Vec<Group<'_>> {
    let mut uses = BTreeMap::<String, usize>::new();
    for key in by_key.keys() {
        *uses.entry(base_name_str(key).to_owned()).or_default() += 1;
    }

    let mut groups = Vec::new();
    for (key, members) in by_key {
        let has_receipt = members.iter().any(|member| member.file.series_in_receipt().is_some());
        let file_pattern = base_name_str(&key);
        let is_clear = uses.get(file_pattern) == Some(&1) && file_pattern.contains(char::is_alphanumeric);
        let name = match (has_receipt, is_clear) {
            (true, _) => key.clone(),
            (false, true) => file_pattern.replace('#', "*"),
            (false, false) => key.replace('#', "*"),
        };
        groups.push(Group { name, label: String::new(), members });
    }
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

/// Returns `shop` for each of `shop-*.sql.gz`, `web1/shop-*` and `command/web1/shop (host web1)`.
fn short_name(name: &str) -> &str {
    let name = name.split_once(" (").map_or(name, |(series, _)| series);
    let stems = name.rsplit('/').map(|component| split_suffix(component).0.trim_matches(['*', '-', '.']));
    stems.into_iter().find(|stem| !stem.is_empty()).unwrap_or(name)
}
