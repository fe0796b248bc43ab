//! Infers from the times of its backups how often a series is backed up, and finds the days without a backup.
//!
//! The schedule is measured in whole days. A job that runs more often counts as daily.

use std::ops::Range;

use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::order::{CLOCK_TOLERANCE, SeriesPosition};

const HOURS_PER_DAY: i64 = 24;

/// Shorter gaps round to zero days.
const HALF_A_DAY: SignedDuration = SignedDuration::from_hours(HOURS_PER_DAY / 2);

/// Backups that are closer than this are attempts or copies of one run.
const SAME_RUN: SignedDuration = SignedDuration::from_mins(10);

/// This many runs within a few hours show a job, as opposed to a backup that someone has repeated by hand.
const MIN_FREQUENT_RUNS: usize = 3;

/// Only this many of the newest gaps decide the interval, because retention thins out older backups.
const RECENT_GAPS: usize = 5;

/// The days that are added to twice the interval to get the maximum age. They cover a weekend and a holiday.
const SPARE_DAYS: i64 = 2;

/// A backup is missed once it is this late. That covers a date without a time, in any time zone.
const GRACE: SignedDuration = SignedDuration::from_hours(36);

/// A missed backup is reported for this many intervals.
const REPORTED_INTERVALS: i64 = 14;

/// Missed backups are looked for in this many intervals, so that a day of the week without backups recurs.
const SEARCHED_INTERVALS: i64 = 2 * REPORTED_INTERVALS;

/// A gap of this many intervals is as long as those between weekly archives that retention has kept of daily ones.
const THINNED_INTERVALS: i64 = 6;

/// A message names at most this many days without a backup.
const MAX_NAMED_DAYS: usize = 5;

/// The time between two consecutive backups that are still known.
#[derive(Debug, Clone, Copy)]
struct Gap {
    start: Timestamp,
    days: i64,
    /// The number of runs that the gap covers, if sequence numbers show it. More than one means that some were deleted.
    runs: Option<i64>,
}

impl Gap {
    fn days_per_run(self) -> i64 {
        (self.days / self.runs.unwrap_or(1)).max(1)
    }
}

/// How often a series is backed up.
#[derive(Debug)]
pub struct Schedule {
    /// The usual number of days between two backups or, if there is no usual number, the largest recent one.
    days: i64,
    is_regular: bool,
    /// The newest gap comes first.
    gaps: Vec<Gap>,
    times: Vec<Timestamp>,
}

impl Schedule {
    /// Returns `None` if nothing shows that the backup is repeated. `backups` lists the oldest first.
    pub fn of(mut backups: Vec<SeriesPosition<'_>>, now: Timestamp) -> Option<Self> {
        backups.retain(|backup| backup.taken.is_none_or(|taken| taken.duration_since(now) <= CLOCK_TOLERANCE));
        let times: Vec<Timestamp> = backups.iter().filter_map(|backup| backup.taken).collect();
        let gaps = gaps(&backups);

        let recent: Vec<i64> = gaps.iter().take(RECENT_GAPS).map(|gap| gap.days_per_run()).collect();
        // Months differ in length, so gaps may differ by an eighth.
        let is_repeated = |days: &i64| recent.iter().filter(|other| (*other - days).abs() * 8 <= *days).count() > 1;
        let usual = recent.iter().copied().filter(is_repeated).min();
        // If the last two gaps are much shorter, the repeated ones are only what retention has left.
        let latest = recent.first_chunk().map(|[last, previous]| *last.max(previous));
        let shorter = latest.filter(|latest| usual.is_some_and(|usual| latest * 3 <= usual));

        let separate_runs =
            1 + times.array_windows().filter(|[one, next]| next.duration_since(*one) >= SAME_RUN).count();
        let if_frequent = (separate_runs >= MIN_FREQUENT_RUNS).then_some(1);
        let days = shorter.or(usual).or(recent.iter().copied().max()).or(if_frequent)?;
        Some(Self { days, is_regular: usual.is_some() && shorter.is_none(), gaps, times })
    }

    /// Like [`Self::of`]. If too few backups are left to show a schedule, the `interval` from the receipt of the newest
    /// one counts, which knows the deleted ones too.
    pub fn with_interval(
        backups: Vec<SeriesPosition<'_>>,
        interval: Option<SignedDuration>,
        now: Timestamp,
    ) -> Option<Self> {
        Self::of(backups, now).or_else(|| {
            let days = ((interval? + HALF_A_DAY).as_hours() / HOURS_PER_DAY).max(1);
            Some(Self { days, is_regular: false, gaps: Vec::new(), times: Vec::new() })
        })
    }

    /// Returns the usual number of days between two backups, if there is one.
    pub fn interval_days(&self) -> Option<i64> {
        self.is_regular.then_some(self.days)
    }

    /// Returns the age beyond which the job has evidently stopped.
    pub fn max_age(&self) -> SignedDuration {
        duration(2 * self.days + SPARE_DAYS)
    }

    /// Names the recent days on which a backup was due but is missing. `other_runs` are the times at which other jobs
    /// have backed up the same data. Nothing is known about the `unseen` periods.
    pub fn describe_missed(
        &self,
        now: Timestamp,
        other_runs: &[Timestamp],
        unseen: &[Range<Timestamp>],
    ) -> Option<String> {
        let mut missed = self.missed(now);
        missed.retain(|due| !unseen.iter().any(|period| period.contains(due)));
        missed.retain(|due| other_runs.iter().all(|run| run.duration_since(*due).abs() > duration(self.days) / 2));
        let day = |time: &Timestamp| time.strftime("%Y-%m-%d").to_string();
        let days: Vec<String> = missed.iter().take(MAX_NAMED_DAYS).map(day).collect();
        let more = missed.len().saturating_sub(MAX_NAMED_DAYS);
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        (!days.is_empty()).then(|| format!("no backup was made on {}{more}", days.join(", ")))
    }

    /// Returns the recent times at which a backup was due but is missing, oldest first.
    fn missed(&self, now: Timestamp) -> Vec<Timestamp> {
        if !self.is_regular {
            return Vec::new();
        }
        let Some(newest) = self.times.last() else { return Vec::new() };
        let is_within = |time: &Timestamp, intervals: i64| now.duration_since(*time) <= duration(intervals * self.days);

        let mut missed: Vec<Timestamp> = Vec::new();
        for (position, gap) in self.gaps.iter().enumerate().filter(|(_, gap)| self.missed_in(**gap) > 0) {
            let older = self.gaps.get(position + 1..).unwrap_or_default();
            match gap.runs {
                Some(1) => {}
                Some(_) => continue,
                None if self.is_dense(older) => {}
                // Retention has thinned out the backups from here on.
                None => break,
            }
            missed.extend(self.due_after(gap.start).take(self.missed_in(*gap)));
        }
        // Months differ in length.
        let grace = GRACE + duration(self.days / 8);
        let overdue = self.due_after(*newest).take_while(|due| now.duration_since(*due) > grace);
        missed.extend(overdue);

        missed.retain(|time| is_within(time, SEARCHED_INTERVALS));
        let free_days = self.free_weekdays(&missed);
        missed.retain(|time| is_within(time, REPORTED_INTERVALS) && !free_days.contains(&weekday(*time)));
        missed.sort_unstable();
        missed
    }

    fn due_after(&self, start: Timestamp) -> impl Iterator<Item = Timestamp> {
        (1..).map_while(move |count| start.checked_add(duration(count * self.days)).ok())
    }

    /// Returns the number of backups that would fit into a gap.
    fn missed_in(&self, gap: Gap) -> usize {
        let intervals = (gap.days + self.days / 4) / self.days;
        usize::try_from(intervals - 1).unwrap_or_default()
    }

    /// Whether the backups before a gap follow the schedule. Retention deletes the oldest backups first, so it cannot
    /// have caused that gap. One usual gap is not enough, because a weekly and a monthly archive can be a day apart.
    fn is_dense(&self, older: &[Gap]) -> bool {
        let is_short = |gap: &&Gap| gap.days < THINNED_INTERVALS * self.days;
        let short: Vec<Gap> = older.iter().take_while(is_short).take(RECENT_GAPS).copied().collect();
        let usual = short.iter().filter(|gap| self.missed_in(**gap) == 0).count();
        let reaches_first_backup = short.len() == older.len();
        usual > 1 || (usual == 1 && reaches_first_backup)
    }

    /// Returns the days of the week on which a daily job does not run.
    fn free_weekdays(&self, missed: &[Timestamp]) -> Vec<Weekday> {
        if self.days > 1 {
            return Vec::new();
        }
        let is_unused = |day: Weekday| self.times.iter().all(|time| weekday(*time) != day);
        // In another time zone, or if the job runs after midnight, the weekend begins a day earlier or later.
        let weekends = [Weekday::Friday, Weekday::Saturday, Weekday::Sunday].map(|first| [first, first.next()]);
        let mut free: Vec<Weekday> =
            weekends.into_iter().filter(|days| days.iter().copied().all(is_unused)).flatten().collect();

        let missed_days: Vec<Weekday> = missed.iter().copied().map(weekday).collect();
        let is_missed_again = |day: &Weekday| missed_days.iter().filter(|other| *other == day).count() > 1;
        free.extend(missed_days.iter().copied().filter(|day| is_missed_again(day) && is_unused(*day)));
        free
    }
}

/// Returns the gaps between `backups`, newest first. Several short gaps that add up to half a day count as one day.
fn gaps(backups: &[SeriesPosition<'_>]) -> Vec<Gap> {
    let mut gaps = Vec::new();
    let mut short_gaps = SignedDuration::ZERO;
    for [earlier, later] in backups.array_windows().rev() {
        let (Some(start), Some(end)) = (earlier.taken, later.taken) else { continue };
        let length = end.duration_since(start);
        if length >= HALF_A_DAY {
            let days = (length + HALF_A_DAY).as_hours() / HOURS_PER_DAY;
            gaps.push(Gap { start, days, runs: runs_between(earlier, later) });
            short_gaps = SignedDuration::ZERO;
            continue;
        }
        short_gaps += length;
        if short_gaps >= HALF_A_DAY {
            gaps.push(Gap { start, days: 1, runs: None });
            short_gaps = SignedDuration::ZERO;
        }
    }
    gaps
}

pub(super) fn runs_between(earlier: &SeriesPosition<'_>, later: &SeriesPosition<'_>) -> Option<i64> {
    let ((scope, first), (later_scope, last)) = (earlier.numbered?, later.numbered?);
    let runs = i64::try_from(last.checked_sub(first)?).ok()?;
    (scope == later_scope && runs > 0).then_some(runs)
}

fn duration(days: i64) -> SignedDuration {
    SignedDuration::from_hours(days * HOURS_PER_DAY)
}

fn weekday(time: Timestamp) -> Weekday {
    time.to_zoned_datetime(TimeZone::UTC).weekday()
}
