//! Proposes `max-age` and `days` for the table of a series.
//!
//! The user reviews a draft, so its limit is much tighter than that of a [`Schedule`](super::Schedule): it reports the
//! first run that is missing.

use jiff::civil::{Date, Weekday};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan as _};

use super::rhythm::{BETWEEN_RUNS, DAY, HOUR, TOGETHER, are_alike};
use super::table::{MaxAge, SeriesTable};
use super::weekdays::Weekdays;

/// The shortest gap that recurs among this many is the usual one.
const RECENT_GAPS: usize = 6;

/// Older runs of a frequent job are not considered.
const RECENT_TIME: i64 = 28 * DAY;

/// A job with such gaps is weekly or rarer. In a more frequent one, only retention leaves them.
const NEARLY_A_WEEK: i64 = 6 * DAY - HOUR;

impl SeriesTable {
    /// Sets `max-age` and `days` from the `times` of the backups, if those are regular.
    pub fn propose_schedule(&mut self, mut times: Vec<Timestamp>, zone: &TimeZone) {
        times.sort_unstable();
        times.dedup_by(|later, first| later.duration_since(*first).as_secs() < TOGETHER);
        times.reverse();
        let gaps: Vec<i64> =
            times.array_windows().map(|[later, earlier]| later.duration_since(*earlier).as_secs()).collect();
        let Some(usual) = usual_gap(&gaps) else { return };
        let runs = &times[..=count_unthinned(&gaps, usual)];

        let days = if usual < NEARLY_A_WEEK { working_days(runs, zone) } else { None };
        let counted_gap = |[later, earlier]: &[Timestamp; 2]| {
            days.map_or(later.duration_since(*earlier), |days| days.time_between(*earlier, *later, zone)).as_secs()
        };
        let longest = longest_regular_gap(runs.array_windows().map(counted_gap).collect()).unwrap_or(usual);
        self.max_age = Some(MaxAge::Limited(with_margin(longest)));
        self.days = days;
    }
}

fn recurs(gap: i64, gaps: &[i64]) -> bool {
    gaps.iter().filter(|other| are_alike(gap, **other)).count() > 1
}

pub(super) fn usual_gap(newest_first: &[i64]) -> Option<i64> {
    let recent = newest_first.get(..RECENT_GAPS).unwrap_or(newest_first);
    match recent {
        [only] if (only - 7 * DAY).abs() < HOUR => Some(*only),
        _ => recent.iter().copied().filter(|gap| recurs(*gap, recent)).min(),
    }
}

/// Counts the newest gaps that come from the schedule, and not from a retention policy.
fn count_unthinned(newest_first: &[i64], usual: i64) -> usize {
    let mut covered = 0;
    let mut count = 0;
    for (position, gap) in newest_first.iter().enumerate() {
        covered += gap;
        let is_thinned = count > 0 && *gap >= NEARLY_A_WEEK.max(usual * 3 / 2);
        if is_thinned || (position >= RECENT_GAPS && covered > RECENT_TIME) {
            break;
        }
        // Retention thins out the oldest backups, so a longer gap only counts if there are usual ones before it.
        if *gap <= usual * 3 / 2 {
            count = position + 1;
        }
    }
    // The oldest gap of a daily job may be its only weekend.
    let has_weekend = are_alike(DAY, usual) && newest_first.get(count).is_some_and(|gap| *gap < 4 * DAY);
    count + usize::from(has_weekend)
}

/// Returns the days on which the job runs every week, unless those are all days.
fn working_days(newest_first: &[Timestamp], zone: &TimeZone) -> Option<Weekdays> {
    let mut dates: Vec<Date> = newest_first.iter().map(|time| zone.to_datetime(*time).date()).collect();
    dates.dedup();
    let used: Weekdays = dates.iter().map(|date| date.weekday()).collect();
    let (first, last) = (*dates.last()?, *dates.first()?);
    let all_dates = first.series(1.day()).take_while(|date| *date <= last);
    let skipped: Vec<Weekday> = all_dates.filter(|date| !dates.contains(date)).map(Date::weekday).collect();

    // A job for working days may have missed a holiday.
    let missed = skipped.iter().filter(|day| used.contains(**day)).count();
    let is_weekly = missed <= dates.len() / 8;
    let unused: Vec<Weekday> = Weekday::Monday.cycle_forward().take(7).filter(|day| !used.contains(*day)).collect();
    let times_skipped = |day: &Weekday| skipped.iter().filter(|other| *other == day).count();
    let has_free_days = match unused[..] {
        [] => false,
        [Weekday::Saturday, Weekday::Sunday] => true,
        [Weekday::Sunday] | [Weekday::Monday, Weekday::Sunday] => unused.iter().all(|day| times_skipped(day) > 0),
        [day] => times_skipped(&day) > 1,
        _ => dates.len() >= 2 * used.len(),
    };
    (is_weekly && has_free_days).then_some(used)
}

/// A gap that occurs only once comes from a missed run.
fn longest_regular_gap(mut gaps: Vec<i64>) -> Option<i64> {
    gaps.sort_unstable();
    gaps.iter().copied().rfind(|gap| recurs(*gap, &gaps))
}

/// The margin allows for a slower run and for the end of summer time.
fn with_margin(gap: i64) -> SignedDuration {
    let hours = (gap + HOUR / 2) / HOUR;
    SignedDuration::from_hours(match gap {
        _ if (27 * DAY..32 * DAY).contains(&gap) => 32 * 24,
        _ if gap >= BETWEEN_RUNS / 4 => hours + 2,
        _ => hours + 1,
    })
}
