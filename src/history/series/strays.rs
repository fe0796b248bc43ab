//! Finds files that are each a series of their own, although their names and times suggest one job.

use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_core::{base_name_str, parent_path_str};

use super::grouping::words_of;
use super::input::BackupFile;
use super::rhythm::{BETWEEN_RUNS, DAY, Rhythm};
use crate::backup_time::BackupTime;
use crate::fields::TAR_WORD;

const MIN_FILES: usize = 3;

/// Files from a few regular hours may be the machines of one night. That needs a warning only once they are this old.
const MAX_QUIET_AGE: i64 = 2 * DAY;

/// Similar files that could not be grouped.
#[derive(Debug)]
pub struct Strays {
    /// The indexes of the files, oldest first.
    pub indexes: Vec<usize>,
    /// The value of `--group` that would make them one series, unless most of them come from one run.
    pub rule: Option<String>,
}

/// Looks for strays among `singles`, each of which is the only backup of its series.
pub fn strays(singles: &[(BackupFile<'_>, BackupTime)], now: Timestamp) -> Vec<Strays> {
    let mut by_start = BTreeMap::<String, Vec<usize>>::new();
    for (index, (file, _)) in singles.iter().enumerate() {
        let words = words_of(file.path);
        let first_word = words.rsplit('/').next().unwrap_or_default().split(' ').next().unwrap_or_default();
        let directories = words.rsplit_once('/').map_or("", |(directories, _)| directories);
        by_start.entry(format!("{directories}/{first_word}")).or_default().push(index);
    }

    let mut found = Vec::new();
    for (start, mut indexes) in by_start.into_iter().filter(|(_, indexes)| indexes.len() >= MIN_FILES) {
        indexes.sort_by_key(|index| singles.get(*index).map(|(_, time)| time.end));
        let similar = || indexes.iter().filter_map(|index| singles.get(*index));
        let times: Rhythm = similar().map(|(_, time)| time.end.as_second()).collect();
        let members: Rhythm = similar().map(|(file, time)| time.cautious(file.newest_member).end.as_second()).collect();
        let is_old = |time: i64| now.as_second() - time > MAX_QUIET_AGE;
        let has_several_days =
            times.runs(BETWEEN_RUNS) >= MIN_FILES || (times.span() > MAX_QUIET_AGE && is_old(times.first()));
        let may_have_stopped = (times.is_regular() && is_old(times.first()))
            || (members.len() >= MIN_FILES
                && is_old(members.first())
                && (members.is_regular() || is_counted(similar().map(|(file, _)| file))));
        if has_several_days || may_have_stopped {
            let name = start.rsplit([' ', '/']).find(|word| !["", TAR_WORD].contains(word)).unwrap_or("backup");
            let paths: Vec<&str> = similar().map(|(file, _)| file.path).collect();
            let has_separate_runs = members.is_regular()
                || times.is_regular()
                || members.runs(BETWEEN_RUNS).max(times.runs(BETWEEN_RUNS)) * 4 > paths.len() * 3;
            found.push(Strays {
                rule: has_separate_runs.then(|| format!("{name}={}", common_pattern(&paths))),
                indexes,
            });
        }
    }
    found
}

/// Whether the newest members are in the order of the names, in more files than chance explains.
fn is_counted<'a>(files: impl Iterator<Item = &'a BackupFile<'a>>) -> bool {
    let mut files: Vec<_> = files.map(|file| (file.path.len(), file.path, file.newest_member)).collect();
    files.sort_unstable();
    files.len() > MIN_FILES && files.array_windows().all(|[(.., earlier), (.., later)]| earlier < later)
}

/// Returns a pattern for the file names and their directory.
fn common_pattern(paths: &[&str]) -> String {
    let names: Vec<&str> = paths.iter().map(|path| base_name_str(path)).collect();
    let directories: Vec<&str> = paths.iter().map(|path| base_name_str(parent_path_str(path))).collect();
    match &*with_wildcard(&directories) {
        "" | "." | ".." => with_wildcard(&names),
        directory => format!("{directory}/{}", with_wildcard(&names)),
    }
}

/// Keeps the common beginning up to its first digit, and the common end from its last digit.
fn with_wildcard(names: &[&str]) -> String {
    let first = names.first().copied().unwrap_or_default();
    if names.iter().all(|name| *name == first) {
        return globset::escape(first);
    }
    let has_no_digit = |text: &&str| !text.contains(|letter: char| letter.is_ascii_digit());
    let mut starts = (0..first.len()).rev().filter_map(|end| first.get(..end)).filter(has_no_digit);
    let start = starts.find(|start| names.iter().all(|name| name.starts_with(start))).unwrap_or_default();
    let mut ends =
        (start.len()..first.len()).filter_map(|at| first.get(at..)).filter(|end| end.starts_with(['.', '-', '_']));
    let fits = |end: &str, name: &str| name.strip_prefix(start).is_some_and(|rest| rest.ends_with(end));
    let end = ends.find(|end| has_no_digit(end) && names.iter().all(|name| fits(end, name))).unwrap_or_default();
    format!("{}*{}", globset::escape(start), globset::escape(end))
}
