//! Implements the retention policy, which decides which archives the `--keep` options keep.
//!
//! As in restic, an archive is kept if any option keeps it. Archives are only compared with each other, never with the
//! current time, so nothing expires because backups stopped or a clock is wrong.

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::tz::TimeZone;

const DAY: i64 = 86_400;

/// A policy that selects the good archives of a series to keep. A count of 0 turns a rule off. If all rules are off,
/// all archives are kept. The newest good archive is always kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Retention {
    /// Keep this many of the newest archives.
    pub last: u32,
    /// Keep the newest archive of each day (UTC), for this many days that have an archive.
    pub daily: u32,
    /// Keep the newest archive of each week, for this many weeks. Weeks begin on Monday.
    pub weekly: u32,
    /// Keep the newest archive of each month, for this many months.
    pub monthly: u32,
    /// Keep the newest archive of each year, for this many years.
    pub yearly: u32,
    /// Keep the archives that are younger than this many days. The age of an archive is measured back from the newest
    /// archive. Unusually long gaps between backups are shortened, because a wrong clock or a pause may have caused
    /// them.
    pub within_days: u32,
}

/// The reason why an archive is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeepReason {
    /// The archive is the newest of its series.
    Newest,
    /// [`Retention::last`] keeps the archive.
    Last,
    /// [`Retention::daily`] keeps the archive.
    Daily,
    /// [`Retention::weekly`] keeps the archive.
    Weekly,
    /// [`Retention::monthly`] keeps the archive.
    Monthly,
    /// [`Retention::yearly`] keeps the archive.
    Yearly,
    /// [`Retention::within_days`] keeps the archive.
    Within,
    /// The archive has expired, but holds more than twice as much data as any newer archive that could replace it.
    Larger,
    /// The archive has expired, but no newer archive opens with the same secret.
    Secret,
    /// The archive has expired, but is the newest one that was written under the previous host name.
    PreviousHost,
    /// The archive has expired, but no archive is known to be both newer and intact.
    NoIntactSuccessor,
    /// The user has protected the archive with `veritar series --hold`.
    Held,
}

impl KeepReason {
    /// Returns a short name for output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Newest => "newest",
            Self::Last => "last",
            Self::Daily => "daily",
            Self::Weekly => "weekly",
            Self::Monthly => "monthly",
            Self::Yearly => "yearly",
            Self::Within => "within",
            Self::Larger => "larger",
            Self::Secret => "earlier secret",
            Self::PreviousHost => "previous host name",
            Self::NoIntactSuccessor => "no newer intact archive",
            Self::Held => "held",
        }
    }
}

/// Returns the reasons to keep each archive, given the creation `times` of the archives from oldest to newest. An
/// archive without a reason has expired.
fn keep(times: &[Timestamp], retention: &Retention) -> Vec<Vec<KeepReason>> {
    let calendar = [
        (KeepReason::Daily, retention.daily),
        (KeepReason::Weekly, retention.weekly),
        (KeepReason::Monthly, retention.monthly),
        (KeepReason::Yearly, retention.yearly),
    ];
    // For each calendar rule, these are the periods in which it already keeps an archive.
    let mut covered_periods = [const { BTreeSet::new() }; 4];
    let max_age = i64::from(retention.within_days) * DAY;

    let mut reasons = Vec::new();
    let newest_first = times.iter().rev().zip(ages(times));
    for (newer_count, (created, age)) in (0_u32..).zip(newest_first) {
        let mut archive_reasons = Vec::new();
        if newer_count == 0 {
            archive_reasons.push(KeepReason::Newest);
        }
        if newer_count < retention.last {
            archive_reasons.push(KeepReason::Last);
        }
        if age < max_age {
            archive_reasons.push(KeepReason::Within);
        }

        let rules = calendar.iter().zip(&mut covered_periods);
        for (((reason, count), covered), period) in rules.zip(periods(*created)) {
            // The first archive that the loop meets in a period is the newest one of that period.
            if covered.len() < *count as usize && covered.insert(period) {
                archive_reasons.push(*reason);
            }
        }
        reasons.push(archive_reasons);
    }
    reasons.reverse();
    reasons
}

/// Applies [`keep`] twice: in the order of the sequence numbers, which is the order of `times`, and in the order of the
/// times themselves. The two differ if a clock was wrong or directories were merged. An archive is kept if either order
/// keeps it.
pub(super) fn keep_in_both_orders(times: &[Timestamp], retention: &Retention) -> Vec<Vec<KeepReason>> {
    let mut reasons = keep(times, retention);
    if times.is_sorted() {
        return reasons;
    }

    let mut by_time: Vec<(&mut Vec<KeepReason>, Timestamp)> = reasons.iter_mut().zip(times.iter().copied()).collect();
    by_time.sort_by_key(|(_, created)| *created);
    let sorted: Vec<Timestamp> = by_time.iter().map(|(_, created)| *created).collect();
    for ((by_sequence, _), by_time_reasons) in by_time.into_iter().zip(keep(&sorted, retention)) {
        if by_sequence.is_empty() {
            *by_sequence = by_time_reasons;
        }
    }
    reasons
}

/// Identifies the day, week, month and year of a time. Each is a pair of a year and a number within that year.
fn periods(time: Timestamp) -> [(i16, i16); 4] {
    let date = time.to_zoned_datetime(TimeZone::UTC).date();
    let year = date.year();
    let week = date.iso_week_date();
    [(year, date.day_of_year()), (week.year(), week.week().into()), (year, date.month().into()), (year, 0)]
}

/// Returns the age of each archive in seconds for [`Retention::within_days`], with the newest archive first. In case of
/// doubt it underestimates an age, so that the archive is kept.
///
/// An archive whose time contradicts the order was made with a wrong clock, and gets the age of the next newer archive.
///
/// The age is the sum of the gaps between the backups, with long gaps [shortened](Gaps::shorten).
fn ages(times: &[Timestamp]) -> Vec<i64> {
    let times: Vec<i64> = times.iter().map(|created| created.as_second()).collect();
    let is_trusted = longest_ascent(&times);
    let trusted_times: Vec<i64> =
        times.iter().zip(&is_trusted).filter(|(_, is_trusted)| **is_trusted).map(|(time, _)| *time).collect();
    let gaps = Gaps::between(&trusted_times);

    let mut age = 0_i64;
    let mut newer_time: Option<i64> = None;
    let mut ages = Vec::new();
    for (time, is_trusted) in times.iter().zip(&is_trusted).rev() {
        if *is_trusted {
            if let Some(newer_time) = newer_time {
                age = age.saturating_add(gaps.shorten(newer_time - time));
            }
            newer_time = Some(*time);
        }
        ages.push(age);
    }
    ages
}

/// Statistics of the gaps between consecutive backups, in seconds.
struct Gaps {
    /// The median of all gaps except the longest.
    usual: i64,
    second_longest: i64,
}

impl Gaps {
    fn between(times: &[i64]) -> Self {
        let mut gaps: Vec<i64> = times.iter().zip(times.iter().skip(1)).map(|(older, newer)| newer - older).collect();
        gaps.sort_unstable();
        // The longest gap is dropped, so that it does not affect the median.
        gaps.pop();
        let usual = gaps.get(gaps.len().saturating_sub(1) / 2).copied().unwrap_or(0);
        Self { usual, second_longest: gaps.last().copied().unwrap_or(0) }
    }

    /// Returns how much of `gap` counts towards the age of the archives before it.
    ///
    /// A clock that jumped leaves one long gap, just like a pause in the backups, and that must not make all earlier
    /// archives expire. The longest gap therefore counts as one usual gap. Any other gap counts as at most two usual
    /// gaps plus one day.
    fn shorten(&self, gap: i64) -> i64 {
        let is_longest = gap > self.second_longest;
        if is_longest { self.usual } else { gap.min(2 * self.usual + DAY) }
    }
}

/// Finds the longest subsequence of `times` that never decreases, and returns for each time whether it is part of it.
/// If there are several, it chooses the one with the earliest times.
fn longest_ascent(times: &[i64]) -> Vec<bool> {
    // This is the standard algorithm for the longest increasing subsequence (patience sorting). `ends[n]` is the index
    // of the earliest time that ends a subsequence of length `n + 1`.
    let mut ends: Vec<usize> = Vec::new();
    // `previous[i]` is the index that precedes `i` in its subsequence.
    let mut previous: Vec<Option<usize>> = Vec::new();
    let time = |index: usize| times.get(index).copied().unwrap_or(i64::MAX);
    for (index, current) in times.iter().enumerate() {
        // The current time can extend a subsequence of this length, but no longer one.
        let length = ends.partition_point(|end| time(*end) <= *current);
        previous.push(length.checked_sub(1).and_then(|shorter| ends.get(shorter).copied()));
        match ends.get_mut(length) {
            Some(end) => *end = index,
            None => ends.push(index),
        }
    }

    let mut is_in_ascent = vec![false; times.len()];
    let mut next = ends.last().copied();
    while let Some(index) = next {
        if let Some(mark) = is_in_ascent.get_mut(index) {
            *mark = true;
        }
        next = previous.get(index).copied().flatten();
    }
    is_in_ascent
}
