//! Applies `--max-age` to the backups in a directory. Only the newest archive of each series has to be recent enough.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use veritar_core::{Finding, Location, code, human_duration};
use veritar_history::{BackupTime, CLOCK_TOLERANCE, Grouping, TimeSource, date_in};
use veritar_io::ArchivePath;
use veritar_verify::{Outcome, VerifyOptions};

use crate::receipts::{self, SeriesMember};
use crate::record::DATED_BY_CONTENT;

/// The maximum age of backups, and the archives that it does not apply to.
#[derive(Debug)]
pub struct Freshness {
    /// The value of `--max-age` in seconds.
    max_age: i64,
    /// The archives whose series has a newer archive.
    superseded: BTreeSet<ArchivePath>,
    /// The time of the newest archive of each series, as far as it is known before the archive is read.
    times: BTreeMap<ArchivePath, BackupTime>,
}

impl Freshness {
    /// Determines which `archives` are superseded. Archives that are not in the list count as the newest of their
    /// series.
    pub fn new(max_age: Duration, archives: &[ArchivePath], grouping: &Grouping) -> Self {
        let max_age = i64::try_from(max_age.as_secs()).unwrap_or(i64::MAX);
        let mut superseded = BTreeSet::new();
        let mut times = BTreeMap::new();
        for mut series in receipts::in_series(archives, grouping, |_| None) {
            let newest = take_newest(&mut series, max_age);
            times.extend(newest.and_then(|newest| Some((newest.archive.clone(), newest.time?))));
            superseded.extend(series.iter().map(|older| older.archive.clone()));
        }
        Self { max_age, superseded, times }
    }

    /// Adds a finding to `outcome` if the archive is the newest of its series and is too old or has no date.
    /// Returns its age in seconds if it is the newest and recent enough.
    pub fn check(&self, path: &ArchivePath, options: &VerifyOptions, outcome: &mut Outcome) -> Option<i64> {
        if self.superseded.contains(path) {
            return None;
        }
        let now = options.read.effective_restore_time().unwrap_or_else(|| Timestamp::now().as_second());

        // The sources of the time are tried from the most reliable to the least.
        let newest_member = outcome.newest_member.and_then(|second| Timestamp::from_second(second).ok());
        let in_series = self.times.get(path).and_then(|time| match time.source {
            // The verification has the time of the receipt, unless that receipt is for other bytes or from the future.
            TimeSource::Stated => path.name().rsplit('/').find_map(date_in),
            _ => Some(time.cautious(newest_member)),
        });

        // A time in the future would make the series look recent until then, so the next source takes its place.
        let latest = now.max(Timestamp::now().as_second()).saturating_add(CLOCK_TOLERANCE.as_secs());
        let is_misdated = in_series.is_some_and(|time| time.start.as_second() > latest);
        let in_series = in_series.filter(|_| !is_misdated).map(|time| time.end.as_second());
        let plausible = |time: Option<i64>| time.filter(|time| *time <= latest);
        let time = plausible(outcome.backup_time())
            .or(in_series)
            .or(plausible(outcome.newest_member))
            .or(plausible(outcome.modified));
        let age = time.map(|time| now.saturating_sub(time));
        let mut message = match age {
            Some(age) if age <= self.max_age => return Some(age),
            Some(age) => {
                let backup = if self.superseded.is_empty() { "the backup" } else { "the newest backup" };
                format!("{backup} is {} old, expected at most {}", human_duration(age), human_duration(self.max_age))
            }
            None => "the backup has no date, so its age is unknown".to_owned(),
        };
        let named = path.file_name().and_then(date_in);
        if plausible(outcome.backup_time()).zip(named).is_some_and(|(made, named)| named.start.as_second() > made) {
            message.push_str(DATED_BY_CONTENT);
        }
        if is_misdated {
            message.push_str("; a date in the future was ignored, so check the name of the file and the clock");
        }
        outcome.add_finding(Finding::new(&code::RULE_TOO_OLD, Location::whole(), message), options);
        None
    }
}

/// Removes the archive whose age counts from a series that is sorted oldest first.
///
/// Archives with a date in the future come last, however old they are. They give way to a recent archive before them.
fn take_newest<'a>(series: &mut Vec<SeriesMember<'a>>, max_age: i64) -> Option<SeriesMember<'a>> {
    let now = Timestamp::now().as_second();
    let latest = now.saturating_add(CLOCK_TOLERANCE.as_secs());
    let is_plausible = |member: &SeriesMember<'_>| member.time.is_none_or(|time| time.start.as_second() <= latest);
    let is_recent = |time: BackupTime| now.saturating_sub(time.end.as_second()) <= max_age;
    match series.iter().enumerate().rfind(|(_, member)| is_plausible(member)) {
        Some((index, member)) if member.time.is_some_and(is_recent) => Some(series.remove(index)),
        _ => series.pop(),
    }
}
