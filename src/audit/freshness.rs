//! `--max-age` for the backups in a folder: the newest of each series counts, however old the others are.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use veritar_core::{Finding, Location, code, human_duration};
use veritar_io::ArchivePath;
use veritar_verify::{Outcome, VerifyOptions};

use crate::receipts;
use crate::record::time_in_name;

/// The maximum age of backups, and the archives that it does not apply to.
#[derive(Debug)]
pub struct Freshness {
    /// The value of `--max-age` in seconds.
    max_age: i64,
    /// Archives of which the same series has a newer one.
    superseded: BTreeSet<ArchivePath>,
}

/// When the backup was taken that a file name dates. A date without a time stands for the whole day: then the time of the file is exact,
/// unless it was copied later.
fn named_time(name: &str, modified: Option<i64>) -> Option<i64> {
    const DAY: i64 = 86_400;
    let start = time_in_name(name)?.as_second();
    let end = if start.rem_euclid(DAY) == 0 { start.saturating_add(DAY - 1) } else { start };
    Some(modified.filter(|time| (start..=end).contains(time)).unwrap_or(end))
}

impl Freshness {
    /// Finds the newest archive of each series among those in folders. An archive that is verified alone is always the newest.
    pub fn new(max_age: Duration, archives: &[ArchivePath]) -> Self {
        let max_age = i64::try_from(max_age.as_secs()).unwrap_or(i64::MAX);
        let older = receipts::in_series(archives, ArchivePath::name).into_iter().flat_map(|mut series| {
            series.pop();
            series
        });
        let superseded = older.map(|member| member.archive.clone()).collect();
        Self { max_age, superseded }
    }

    /// Judges the age of a verified archive.
    pub fn judge(&self, path: &ArchivePath, options: &VerifyOptions, outcome: &mut Outcome) {
        if self.superseded.contains(path) {
            return;
        }
        let now = options.read.effective_restore_time().unwrap_or_else(|| Timestamp::now().as_second());
        let named = || named_time(path.file_name()?, outcome.modified);
        let time = outcome.backup_time().or_else(named).or(outcome.newest_member).or(outcome.modified);
        let age = time.map(|time| now.saturating_sub(time));
        let message = match age {
            Some(age) if age <= self.max_age => return,
            Some(age) => {
                format!("the backup is {} old, expected at most {}", human_duration(age), human_duration(self.max_age))
            }
            None => "the backup has no date, so its age is unknown".to_owned(),
        };
        outcome.add_finding(Finding::new(&code::RULE_TOO_OLD, Location::whole(), message), options);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_stands_for_the_whole_day() {
        let midnight = time_in_name("a-2026-12-21.tar").unwrap().as_second();
        assert_eq!(named_time("a-2026-12-21.tar", Some(midnight + 7)), Some(midnight + 7));
        assert_eq!(named_time("a-2026-12-21.tar", Some(midnight + 90_000)), Some(midnight + 86_399));
        assert_eq!(named_time("a-2026-12-21_0100.tar", Some(midnight + 7)), Some(midnight + 3_600));
    }
}
