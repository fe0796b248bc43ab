//! Guesses for an audit whether an archive without a receipt is a full backup.

use super::DAY;
use crate::census::Profile;
use crate::size::{is_much_smaller, is_nearly_all};

/// Even the increments of a monthly cycle have few files that are older than this.
const LONGEST_CYCLE: i64 = 35 * DAY;

/// Whether a backup has nearly all files that were already old in the `last_full` one. Without such a backup, most of
/// its own files must be older than a cycle. Each profile comes with the time of its backup.
pub fn looks_full((own, time): (&Profile, i64), last_full: Option<(&Profile, i64)>) -> bool {
    let Some((full, full_time)) = last_full.filter(|(full, _)| full.files > 0) else {
        return own.sample.is_mostly_older_than(time - LONGEST_CYCLE);
    };
    let old_before = full_time - DAY;
    let oldest = oldest_file(own);
    let last_sampled = own.sample.files().map(|file| file.path).max();
    let mut lasting: Vec<_> = full
        .sample
        .files()
        .filter(|file| own.sample.is_complete() || Some(file.path) <= last_sampled)
        .map(|file| (file, own.sample.version_of(file)))
        .collect();
    if !lasting.is_empty() && lasting.iter().all(|(_, version)| version.is_some()) {
        // A sample can miss a few old files among many that change every day.
        let is_exact = own.sample.is_complete() && full.sample.is_complete();
        return is_exact || oldest < old_before || oldest_file(full) >= old_before;
    }

    // In a tree that was just installed, no file is old yet.
    if lasting.iter().any(|(file, _)| file.modified() < old_before) {
        lasting.retain(|(file, _)| file.modified() < old_before);
    }
    let (mut unchanged, mut changed, mut missing, mut newest_missing) = (0, 0, 0, None);
    for (file, version) in lasting {
        match version {
            Some(version) if version == file => unchanged += 1,
            Some(_) => changed += 1,
            None => {
                missing += 1;
                newest_missing = newest_missing.max(Some(file.modified()));
            }
        }
    }
    let has_lasting_files = is_nearly_all(unchanged + changed, unchanged + changed + missing) && unchanged > changed;
    let begins_at_a_date = newest_missing.is_some_and(|missing| missing < oldest);
    has_lasting_files && !begins_at_a_date && !is_much_smaller(own.files, full.files)
}

fn oldest_file(profile: &Profile) -> i64 {
    profile.sample.files().map(|file| file.modified()).min().unwrap_or(i64::MAX)
}
