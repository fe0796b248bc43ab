//! Applies `--max-age` to the backups in a directory. Only the newest archive of each series has to be recent enough.
//!
//! A *series* is the recurring backups of one thing, such as the nightly backups of a Swarm.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use veritar_core::{Finding, Location, code, human_duration};
use veritar_io::ArchivePath;
use veritar_verify::{Outcome, VerifyOptions};

use crate::receipts;
use crate::record::date_in;

/// The maximum age of backups, and the archives that it does not apply to.
#[derive(Debug)]
pub struct Freshness {
    /// The value of `--max-age` in seconds.
    max_age: i64,
    /// The archives whose series has a newer archive.
    superseded: BTreeSet<ArchivePath>,
}

/// Returns the time of a backup according to its file name, in seconds since 1970.
///
/// A date without a time stands for the whole day. The file's `modified` time is used if it falls on that day.
/// Otherwise the file was copied later, and the end of the day is used.
fn named_time(name: &str, modified: Option<i64>) -> Option<i64> {
    const DAY: i64 = 86_400;
    let stated = date_in(name)?;
    let (start, end) = (stated.earliest.as_second(), stated.latest.as_second());
    let is_date_only = end - start == DAY - 1;
    if !is_date_only {
        return Some(start);
    }
    Some(modified.filter(|time| (start..=end).contains(time)).unwrap_or(end))
}

impl Freshness {
    /// Determines which `archives` are superseded. Archives that are not in the list count as the newest of their
    /// series.
    pub fn new(max_age: Duration, archives: &[ArchivePath]) -> Self {
        let max_age = i64::try_from(max_age.as_secs()).unwrap_or(i64::MAX);
        let mut superseded = BTreeSet::new();
        for mut series in receipts::in_series(archives, ArchivePath::name) {
            // The newest archive comes last.
            series.pop();
            superseded.extend(series.iter().map(|older| older.archive.clone()));
        }
        Self { max_age, superseded }
    }

    /// Adds a finding to `outcome` if the archive is the newest of its series and is too old or has no date.
    /// Returns its age in seconds if it is the newest and recent enough.
    pub fn check(&self, path: &ArchivePath, options: &VerifyOptions, outcome: &mut Outcome) -> Option<i64> {
        if self.superseded.contains(path) {
            return None;
        }
        let now = options.read.effective_restore_time().unwrap_or_else(|| Timestamp::now().as_second());

        // The sources of the time are tried from the most reliable to the least.
        let named = || named_time(path.file_name()?, outcome.modified);
        let time = outcome.backup_time().or_else(named).or(outcome.newest_member).or(outcome.modified);
        let age = time.map(|time| now.saturating_sub(time));
        let message = match age {
            Some(age) if age <= self.max_age => return Some(age),
            Some(age) => {
                let backup = if self.superseded.is_empty() { "the backup" } else { "the newest backup" };
                format!("{backup} is {} old, expected at most {}", human_duration(age), human_duration(self.max_age))
            }
            None => "the backup has no date, so its age is unknown".to_owned(),
        };
        outcome.add_finding(Finding::new(&code::RULE_TOO_OLD, Location::whole(), message), options);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::time_in_name;

    #[test]
    fn a_date_stands_for_the_whole_day() {
        let midnight = time_in_name("a-2026-12-21.tar").unwrap().as_second();
        assert_eq!(named_time("a-2026-12-21.tar", Some(midnight + 7)), Some(midnight + 7));
        assert_eq!(named_time("a-2026-12-21.tar", Some(midnight + 90_000)), Some(midnight + 86_399));
        assert_eq!(named_time("a-2026-12-21_0100.tar", Some(midnight + 7)), Some(midnight + 3_600));
    }

    #[test]
    fn a_stated_midnight_is_not_the_whole_day() {
        let midnight = time_in_name("a-2026-12-21.tar").unwrap().as_second();
        for name in ["a-20261221_000000.tar", "a-2026-12-21T0000.tar", &format!("a-{midnight}.tar")] {
            assert_eq!(named_time(name, Some(midnight + 90_000)), Some(midnight), "{name}");
        }
    }
}
