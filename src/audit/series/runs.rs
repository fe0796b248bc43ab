//! Notices that the newest run of a job lacks one of the series that it has always written.
//!
//! The schedule of one series allows for a late or skipped run. But if the series that are written together with it
//! have new backups, the job did run. All times are in seconds since 1970.

use std::collections::BTreeSet;

use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location, escaped_short};
use veritar_history::{ItemKind, SeriesTable};

use super::Series;
use super::checks::how_to_ignore;
use crate::details::Details;
use crate::options::AuditOptions;

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// The longest time between the backups of one run.
pub(crate) const MAX_RUN_DURATION: SignedDuration = SignedDuration::from_hours(3);

/// Two backups belong to one run if they are at most this far apart, and at most a quarter of their interval.
const MAX_DISTANCE: i64 = MAX_RUN_DURATION.as_secs();

/// Backups that are closer than this are attempts or copies of one run.
const SAME_RUN: i64 = 10 * MINUTE;

/// Even a short run gets this long to end.
const MIN_DURATION: i64 = 5 * MINUTE;

/// A run that has not written a series.
struct OpenRun {
    /// The positions of that series, and of one that the run has written.
    missing: usize,
    witness: usize,
    time: Timestamp,
    /// The usual time between the backups of the missing series.
    interval: i64,
    has_ended: bool,
}

/// The times of the runs of one series, oldest first.
struct Runs(Vec<i64>);

/// Adds a finding to each series that a finished run has left out. Returns the positions of the series whose next
/// backup may still come, because their run is in progress.
pub(crate) fn report_incomplete(
    all: &mut [&mut Series],
    options: &AuditOptions,
    details: &dyn Details,
) -> BTreeSet<usize> {
    let mut awaited: BTreeSet<usize> = (0..all.len()).filter(|position| all[*position].is_being_written).collect();
    for run in open_runs(all, options.restore_time) {
        if !run.has_ended {
            awaited.insert(run.missing);
        } else if let Some(finding) = describe(&run, all, options, details) {
            all[run.missing].add(finding, options);
        }
    }
    awaited
}

fn describe(run: &OpenRun, all: &[&mut Series], options: &AuditOptions, details: &dyn Details) -> Option<Finding> {
    let series = &all[run.missing];
    let is_reported = series.findings().any(|finding| *finding.code == code::AUDIT_TOO_OLD);
    if is_reported || series.table.as_ref().is_some_and(SeriesTable::states_schedule) {
        return None;
    }

    let census = series.newest()?.record.and_then(|index| details.census(index)).unwrap_or_default();
    let has_database = census.items.values().any(|item| item.kind == ItemKind::Database && item.amount() > 0);
    let may_skip_a_run = options.max_age.is_some_and(|limit| limit.as_secs() >= 2 * run.interval);
    let severity = if has_database && !may_skip_a_run { Severity::Error } else { Severity::Warning };

    let [name, witness] = [series, &all[run.witness]].map(|series| escaped_short(series.name.as_bytes()));
    let date = run.time.strftime("%Y-%m-%d");
    let message = format!("the run of {date} wrote {witness}, but unlike the three runs before, not {name}");
    let mut finding = Finding::new(&code::AUDIT_RUN_INCOMPLETE, Location::whole(), message);
    if series.part.is_none() {
        finding.fix = Some(format!("{} {}", finding.fix(), how_to_ignore(&series.name, series.table.as_ref())));
    }
    Some(finding.with_severity(severity))
}

fn open_runs(all: &[&mut Series], now: Timestamp) -> Vec<OpenRun> {
    let runs: Vec<Runs> = all.iter().map(|series| Runs::of(series)).collect();
    let find = |(missing, own): (usize, &Runs)| {
        let (interval, now) = (own.interval()?, now.as_second());
        let distance = MAX_DISTANCE.min(interval / 4);
        let due = own.0.last()? + interval - distance;
        if now < due || all[missing].is_being_written || all[missing].has_omitted_backups {
            return None;
        }
        let partners =
            || runs.iter().enumerate().filter_map(|(at, other)| Some((at, own.distance_to(other, distance)?)));
        let duration = partners().map(|(_, distance)| distance).max()?;
        let first_runs = partners().filter_map(|(witness, _)| {
            let other = &runs[witness];
            let mut later = other.0.iter().copied().filter(|time| *time >= due);
            let time = later.find(|time| interval >= 6 * DAY || !own.pauses_at(*time, other, distance))?;
            let has_ended = now - time > MIN_DURATION.max(2 * duration);
            Some(OpenRun { missing, witness, time: Timestamp::from_second(time).ok()?, interval, has_ended })
        });
        first_runs.min_by_key(|run| !run.has_ended)
    };
    runs.iter().enumerate().filter_map(find).collect()
}

impl Runs {
    fn of(series: &Series) -> Self {
        let mut times: Vec<i64> = series.backups.iter().filter_map(|own| Some(own.time?.end.as_second())).collect();
        times.sort_unstable();
        times.dedup_by(|later, first| *later - *first < SAME_RUN);
        Self(times)
    }

    fn interval(&self) -> Option<i64> {
        let [first, second, third] = self.0.last_chunk()?;
        let (shorter, longer) = ((second - first).min(third - second), (second - first).max(third - second));
        // Months differ in length, and a run by hand makes a gap short. A weekend makes one long.
        Some(if (DAY - MAX_DISTANCE..4 * DAY).contains(&shorter) { shorter } else { longer })
    }

    /// Returns how far the nearest run is from `time`, if that is within `limit`.
    fn near(&self, time: i64, limit: i64) -> Option<i64> {
        let later = self.0.iter().skip(self.0.partition_point(|own| *own < time - limit));
        later.take_while(|own| **own <= time + limit).map(|own| (own - time).abs()).min()
    }

    /// Returns how far the runs of `other` were from each of the last three, if it had one each time.
    fn distance_to(&self, other: &Self, limit: i64) -> Option<i64> {
        self.0.last_chunk::<3>()?.iter().try_fold(0, |longest, time| Some(other.near(*time, limit)?.max(longest)))
    }

    /// Whether this series has evidently been left out at this time of the day or of the week before.
    fn pauses_at(&self, time: i64, other: &Self, limit: i64) -> bool {
        let was_left_out = |earlier: i64| {
            let is_within_history = self.0.first() < Some(&earlier) && Some(&earlier) < self.0.last();
            is_within_history && other.near(earlier, limit).is_some() && self.near(earlier, limit).is_none()
        };
        let is_for_working_days = self.0.len() >= 5 && !self.0.iter().copied().any(is_weekend);
        was_left_out(time - DAY) || was_left_out(time - 7 * DAY) || (is_for_working_days && is_weekend(time))
    }
}

fn is_weekend(time: i64) -> bool {
    let weekday = Timestamp::from_second(time).map(|time| TimeZone::UTC.to_datetime(time).weekday());
    matches!(weekday, Ok(Weekday::Saturday | Weekday::Sunday))
}
