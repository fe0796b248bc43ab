//! The retention policy: which archives the `--keep` options keep.
//!
//! As in restic, an archive is kept if any option keeps it. Archives are only compared with each other, never with the
//! current time, so nothing expires because backups stopped or a clock is wrong.

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::tz::TimeZone;

const DAY: i64 = 86_400;

/// Which good archives of a series are kept. A count of 0 turns a rule off, and without any rule all archives are kept.
/// The newest good archive is always kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Retention {
    /// The newest archives.
    pub last: u32,
    /// The newest archive of each day (UTC), for this many days that have one.
    pub daily: u32,
    /// The newest archive of each week, from Monday on.
    pub weekly: u32,
    /// The newest archive of each month.
    pub monthly: u32,
    /// The newest archive of each year.
    pub yearly: u32,
    /// Archives younger than this many days. The age is the time between an archive and the newest one, without what a wrong clock
    /// or a pause may have added.
    pub within_days: u32,
}

/// Why an archive stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeepReason {
    /// It is the newest.
    Newest,
    /// [`Retention::last`].
    Last,
    /// [`Retention::daily`].
    Daily,
    /// [`Retention::weekly`].
    Weekly,
    /// [`Retention::monthly`].
    Monthly,
    /// [`Retention::yearly`].
    Yearly,
    /// [`Retention::within_days`].
    Within,
    /// It has expired, but holds more than twice as much as any newer archive that could replace it.
    Larger,
    /// It has expired, but no newer archive opens with the same secret.
    Secret,
    /// It has expired, but is the newest archive of the previous host name.
    PreviousHost,
    /// It has expired, but no archive that is certainly newer is known to be intact.
    NoIntactSuccessor,
    /// `veritar series --hold` keeps it.
    Held,
}

impl KeepReason {
    /// A short name for output.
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

/// The rules that keep each of the archives that were created at `times`, which lists the oldest archive first.
fn keep(times: &[Timestamp], retention: &Retention) -> Vec<Vec<KeepReason>> {
    let calendar = [
        (KeepReason::Daily, retention.daily),
        (KeepReason::Weekly, retention.weekly),
        (KeepReason::Monthly, retention.monthly),
        (KeepReason::Yearly, retention.yearly),
    ];
    let mut seen = [const { BTreeSet::new() }; 4];
    let max_age = i64::from(retention.within_days) * DAY;
    let mut reasons = Vec::new();
    for ((newer, created), age) in (0_u32..).zip(times.iter().rev()).zip(ages(times)) {
        let mut why = Vec::new();
        why.extend((newer == 0).then_some(KeepReason::Newest));
        why.extend((newer < retention.last).then_some(KeepReason::Last));
        why.extend((age < max_age).then_some(KeepReason::Within));
        for (((reason, count), seen), period) in calendar.iter().zip(&mut seen).zip(periods(*created)) {
            let is_newest = seen.len() < *count as usize && seen.insert(period);
            why.extend(is_newest.then_some(*reason));
        }
        reasons.push(why);
    }
    reasons.reverse();
    reasons
}

/// As [`keep`], but in two orders: that of the sequence numbers, and that of the times. Where they disagree, because a clock was
/// wrong or folders were merged, an archive stays if either order keeps it.
pub(super) fn keep_in_both_orders(times: &[Timestamp], retention: &Retention) -> Vec<Vec<KeepReason>> {
    let mut reasons = keep(times, retention);
    if times.is_sorted() {
        return reasons;
    }
    let mut by_time: Vec<(&mut Vec<KeepReason>, Timestamp)> = reasons.iter_mut().zip(times.iter().copied()).collect();
    by_time.sort_by_key(|(_, created)| *created);
    let sorted: Vec<Timestamp> = by_time.iter().map(|(_, created)| *created).collect();
    for ((why, _), other) in by_time.into_iter().zip(keep(&sorted, retention)) {
        if why.is_empty() {
            *why = other;
        }
    }
    reasons
}

/// The day, week, month and year of a time.
fn periods(time: Timestamp) -> [(i16, i16); 4] {
    let date = time.to_zoned_datetime(TimeZone::UTC).date();
    let (year, week) = (date.year(), date.iso_week_date());
    [(year, date.day_of_year()), (week.year(), week.week().into()), (year, date.month().into()), (year, 0)]
}

/// The age of each archive in seconds, as [`Retention::within_days`] counts it, from the newest on: rather too young than too old.
///
/// An archive whose time does not fit the order had a wrong clock, and is as old as the next newer one. A clock that was wrong only
/// from or until some run leaves one long gap, as a pause does. So the longest gap counts as the usual interval, and any other as two
/// of them and a day at most.
fn ages(times: &[Timestamp]) -> Vec<i64> {
    let times: Vec<i64> = times.iter().map(|created| created.as_second()).collect();
    let fits = longest_ascent(&times);
    let ascent: Vec<i64> = times.iter().zip(&fits).filter_map(|(time, fits)| fits.then_some(*time)).collect();
    let mut gaps: Vec<i64> = ascent.iter().zip(ascent.iter().skip(1)).map(|(older, newer)| newer - older).collect();
    gaps.sort_unstable();
    gaps.pop();
    let second_longest = gaps.last().copied().unwrap_or(0);
    let usual = gaps.get(gaps.len().saturating_sub(1) / 2).copied().unwrap_or(0);
    let count = |gap: i64| if gap > second_longest { usual } else { gap.min(2 * usual + DAY) };
    let (mut age, mut newer) = (0_i64, None);
    let mut ages = Vec::new();
    for (time, fits) in times.iter().zip(&fits).rev() {
        if *fits {
            age = age.saturating_add(newer.map_or(0, |newer: i64| count(newer - time)));
            newer = Some(*time);
        }
        ages.push(age);
    }
    ages
}

/// Marks the most times that are in ascending order; of several such choices, the one with the earliest times.
fn longest_ascent(times: &[i64]) -> Vec<bool> {
    // For each length, the ascent of that length that ends earliest: the index of its last time.
    let mut ends: Vec<usize> = Vec::new();
    let mut previous: Vec<Option<usize>> = Vec::new();
    let time = |index: usize| times.get(index).copied().unwrap_or(i64::MAX);
    for (index, now) in times.iter().enumerate() {
        let length = ends.partition_point(|end| time(*end) <= *now);
        previous.push(length.checked_sub(1).and_then(|shorter| ends.get(shorter).copied()));
        match ends.get_mut(length) {
            Some(end) => *end = index,
            None => ends.push(index),
        }
    }
    let mut is_in = vec![false; times.len()];
    let mut next = ends.last().copied();
    while let Some(index) = next {
        if let Some(mark) = is_in.get_mut(index) {
            *mark = true;
        }
        next = previous.get(index).copied().flatten();
    }
    is_in
}
