//! Decides from its files whether a tar is a full backup, because `tar --newer` leaves no sign in an archive.
//!
//! That option leaves out the files before a date. It also packs an old file that was moved or has a new owner, and a
//! differential backup repeats the files of earlier nights. A few old files therefore prove nothing.
//!
//! tar stores every directory, and deleting a file changes the time of its directory. A file that is missing from an
//! unchanged directory was therefore *left out*.

mod sample;

pub use sample::PathSample;

use crate::size::{is_much_smaller, is_nearly_all};
use sample::SampledPath;

/// A file is *old* in a backup from this age on. `tar --newer` is often given a date without a time.
const DAY: i64 = 24 * 60 * 60;

/// Even the increments of a monthly cycle have few files that are older than this.
const LONGEST_CYCLE: i64 = 35 * DAY;

/// At least this fraction of the files in an increment are new. The others were moved, or have a new owner.
const NEW_FILES_DIVISOR: usize = 4;

/// A rebuild changes the number of files by at most this fraction.
const REBUILD_DIVISOR: u64 = 4;

/// The files of a backup.
#[derive(Debug, Clone, Copy)]
pub struct DatedSample<'a> {
    /// The sample of its files.
    pub sample: &'a PathSample,
    /// The time of the backup, in seconds since 1970.
    pub time: i64,
}

/// Counts what has become of some files of one archive in a later one.
#[derive(Default)]
struct Fate {
    unchanged: u64,
    changed: u64,
    missing: u64,
    /// The missing files that were left out.
    left_out: u64,
    oldest_unchanged: Option<i64>,
    oldest_missing: Option<i64>,
    newest_missing: Option<i64>,
}

impl Fate {
    fn present(&self) -> u64 {
        self.unchanged + self.changed
    }

    fn total(&self) -> u64 {
        self.present() + self.missing
    }
}

impl DatedSample<'_> {
    /// Whether this has every path of the `last_full` backup, or nearly all files that were already old in that one.
    /// Without an earlier full backup, most of its own files must be older than a cycle.
    pub fn is_full(self, last_full: Option<Self>) -> bool {
        let Some(full) = last_full.filter(|full| full.sample.files > 0) else {
            return self.is_mostly_older_than(self.time - LONGEST_CYCLE);
        };
        let old_before = full.time - DAY;
        let has_old_file = |backup: Self| backup.sample.oldest.is_some_and(|oldest| oldest < old_before);
        let all = self.fate_of(full, |_| true);
        if all.missing == 0 && all.present() > 0 {
            // A sample can miss a few old files among many that change every day.
            return self.is_exactly_comparable_with(full) || has_old_file(self) || !has_old_file(full);
        }

        // Old logs are expected to go. In a tree that was just installed, no file is old yet.
        let old = self.fate_of(full, |file| !file.is_volatile && file.modified() < old_before);
        let lasting = if old.total() > 0 { &old } else { &all };
        let has_lasting_files =
            is_nearly_all(lasting.present(), lasting.total()) && lasting.unchanged > lasting.changed;
        let is_cut_off = all.left_out > 0 || self.begins_after(lasting);
        has_lasting_files && !is_cut_off && !is_much_smaller(self.sample.files, full.sample.files)
    }

    /// Whether this also has the files that the `increments` have added to the `full` backup, apart from some that may
    /// have been deleted. An increment does not, even if all older files have a new owner.
    pub fn has_additions(self, full: Self, increments: &[Self]) -> bool {
        let (mut present, mut missing) = (0, 0);
        for increment in increments {
            if self.fate_of(*increment, |_| true).left_out > 0 {
                return false;
            }
            let added = self.fate_of(*increment, |file| !file.is_volatile && full.sample.lacks(file));
            present += added.present();
            missing += added.missing;
        }
        present >= missing
    }

    /// Whether about as many other files have taken the place of those in `full`, as when a site is rebuilt.
    pub fn is_rebuild_of(self, full: Self) -> bool {
        let has_as_many = self.sample.files.abs_diff(full.sample.files) <= full.sample.files / REBUILD_DIVISOR;
        has_as_many && self.fate_of(full, |_| true).left_out == 0
    }

    /// Whether this has left out files of the `full` backup, or has new files and lacks most of its old ones.
    pub fn looks_like_increment_of(self, full: Self) -> bool {
        // A cleared cache is no hint, unless the backup has nothing else.
        let stable = self.fate_of(full, |file| !file.is_volatile);
        let all = if stable.total() > 0 { stable } else { self.fate_of(full, |_| true) };
        if all.left_out > all.unchanged {
            return true;
        }

        // Files only count as old if they have outlived a run. Otherwise, the job may pack other files each time.
        let previous_run = full.sample.previous_backup.unwrap_or(i64::MAX);
        let old_before = (full.time - DAY.max(self.time - full.time)).min(previous_run);
        if full.is_mostly_older_than(old_before) && all.missing > all.present() {
            let sampled = self.sample.paths().len();
            let new_files = sampled - self.count_older_than(old_before);
            return new_files * NEW_FILES_DIVISOR >= sampled || self.begins_after(&all);
        }

        // A young tree has no old files, but its increments are much smaller.
        let has_lasting_files = full.count_older_than(previous_run) * 2 >= full.sample.paths().len();
        let has_halved = self.sample.files.saturating_mul(2) <= full.sample.files;
        has_lasting_files && has_halved && all.missing > 0 && all.unchanged == 0
    }

    /// Whether this has every path of the `previous` archive, so that a restore does not need that one.
    pub fn repeats(self, previous: Self) -> bool {
        let all = self.fate_of(previous, |_| true);
        let has_as_much = self.sample.files >= previous.sample.files && all.unchanged > 0;
        all.missing == 0 && (self.is_exactly_comparable_with(previous) || has_as_much)
    }

    /// Like [`Self::repeats`], if a few files are missing that no date can have left out, because older ones are there.
    /// Only a file from after `chain_began` counts as such an older one, because any other may just have a new owner.
    pub fn repeats_apart_from_deletions(self, previous: Self, chain_began: i64) -> bool {
        let all = self.fate_of(previous, |file| !file.is_volatile);
        let oldest_kept = self.fate_of(previous, |file| file.modified() >= chain_began).oldest_unchanged;
        let has_older_file = oldest_kept.is_some_and(|kept| all.oldest_missing.is_none_or(|missing| kept <= missing));
        all.unchanged > 0 && all.left_out == 0 && has_older_file && is_nearly_all(all.present(), all.total())
    }

    /// Whether more than half of the files were last modified before `time`.
    pub fn is_mostly_older_than(self, time: i64) -> bool {
        self.count_older_than(time) * 2 > self.sample.paths().len()
    }

    fn count_older_than(self, time: i64) -> usize {
        self.sample.paths().filter(|file| file.modified() < time).count()
    }

    /// Whether a date divides the missing files from all files of this archive.
    fn begins_after(self, fate: &Fate) -> bool {
        fate.newest_missing.is_some_and(|missing| self.sample.oldest.is_none_or(|oldest| missing < oldest))
    }

    fn is_exactly_comparable_with(self, other: Self) -> bool {
        !self.sample.is_partial && !other.sample.is_partial
    }

    fn fate_of(self, earlier: Self, is_selected: impl Fn(SampledPath) -> bool) -> Fate {
        let mut fate = Fate::default();
        for (file, version) in earlier.sample.looked_up_in(self.sample).filter(|(file, _)| is_selected(*file)) {
            let older_one = |known: Option<i64>| Some(known.unwrap_or(i64::MAX).min(file.modified()));
            match version {
                Some(version) if version == file => {
                    fate.unchanged += 1;
                    fate.oldest_unchanged = older_one(fate.oldest_unchanged);
                }
                Some(_) => fate.changed += 1,
                None => {
                    fate.missing += 1;
                    let directory_time = self.sample.directory_time(file);
                    fate.left_out += u64::from(directory_time.is_some_and(|time| time < earlier.time));
                    fate.oldest_missing = older_one(fate.oldest_missing);
                    fate.newest_missing = fate.newest_missing.max(Some(file.modified()));
                }
            }
        }
        fate
    }
}
