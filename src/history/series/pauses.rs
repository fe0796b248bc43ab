//! Finds the pauses of a job with a stated schedule. An audit between two pauses would not notice them by the age.

use std::ops::Range;

use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::age_limit::AgeLimit;
use super::draft_schedule::usual_gap;
use super::rhythm::{DAY, HOUR, TOGETHER, are_alike};
use super::schedule::runs_between;
use crate::order::SeriesPosition;

/// A pause is reported for this long after its end, so that a weekly audit sees it.
const RECENT: SignedDuration = SignedDuration::from_hours(7 * 24);

impl AgeLimit {
    /// Returns the recent pauses that exceed both this limit and the job's usual schedule, newest first. `runs` lists
    /// the oldest first.
    pub fn recent_pauses(&self, runs: &[SeriesPosition<'_>], now: Timestamp, zone: &TimeZone) -> Vec<Range<Timestamp>> {
        let (mut gaps, mut lengths) = (Vec::new(), Vec::new());
        for [earlier, later] in runs.array_windows().rev() {
            let Some((start, end)) = earlier.taken.zip(later.taken) else { continue };
            let length = self.counted_time(start, end, zone).as_secs();
            let has_deleted_runs = runs_between(earlier, later).is_some_and(|runs| runs > 1);
            if length >= TOGETHER / 2 && end <= now && !has_deleted_runs {
                gaps.push(start..end);
                lengths.push(length);
            }
        }

        let mut pauses = Vec::new();
        for (age, gap) in gaps.iter().enumerate().take_while(|(_, gap)| now.duration_since(gap.end) <= RECENT) {
            // Retention thins out the oldest backups most, so a gap that it has made is no longer than those before.
            let is_unusual = usual_gap(&lengths[age + 1..]).is_some_and(|usual| lengths[age] > usual * 3 / 2);
            if is_unusual && lengths[age] > self.max_age.as_secs() && !self.is_regular_rest(gap, &gaps[age + 1..], zone)
            {
                pauses.push(gap.clone());
            }
        }
        pauses
    }

    /// Whether the job rests at that time of every night or week, and the table does not contradict that.
    fn is_regular_rest(&self, gap: &Range<Timestamp>, earlier: &[Range<Timestamp>], zone: &TimeZone) -> bool {
        let length = |gap: &Range<Timestamp>| gap.end.duration_since(gap.start).as_secs();
        let recurs_after = |period: i64| {
            let is_at_same_time =
                |other: &&Range<_>| (gap.start.duration_since(other.start).as_secs() - period).abs() <= 2 * HOUR;
            earlier.iter().filter(is_at_same_time).any(|other| are_alike(length(gap), length(other)))
        };
        let weekday = |time| zone.to_datetime(time).weekday();
        let is_first_weekend = length(gap) < 4 * DAY
            && [gap.start, gap.end].map(weekday) == [Weekday::Friday, Weekday::Monday]
            && earlier.iter().all(|other| ![Weekday::Saturday, Weekday::Sunday].contains(&weekday(other.start)));
        recurs_after(DAY) || (self.days.is_none() && (recurs_after(7 * DAY) || is_first_weekend))
    }
}
