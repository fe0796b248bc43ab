//! Implements the retention policy, which decides which archives the `--keep` options keep.
//!
//! As in restic, an archive is kept if any option keeps it. Archives are only compared with each other, never with the
//! current time, so nothing expires because backups stopped or a clock is wrong.
//!
//! The policy applies to one series. An archive that no option keeps has *expired*. It is only deleted if a newer
//! archive can replace it, which `deletion_plan.rs` decides.

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use veritar_history::longest_ascent;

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
    /// The seconds that are added to [`Self::within_days`], for a duration that is not a whole number of days.
    pub within_seconds: u32,
}

impl Retention {
    /// Returns a short text that is equal for equal policies, such as `last=3 daily=7`.
    pub(crate) fn describe(&self) -> String {
        let Self { last, daily, weekly, monthly, yearly, within_days, within_seconds } = *self;
        let counts = [
            ("last", last),
            ("daily", daily),
            ("weekly", weekly),
            ("monthly", monthly),
            ("yearly", yearly),
            ("days", within_days),
            ("seconds", within_seconds),
        ];
        let in_use = counts.iter().filter(|(_, count)| *count > 0);
        in_use.map(|(name, count)| format!("{name}={count}")).collect::<Vec<_>>().join(" ")
    }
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
    /// The archive has expired, but an incremental archive that is kept cannot be restored without it.
    NeededByIncremental,
    /// The archive has expired, but the newer ones may be increments, and the user has not said whether they are.
    LevelUnknown,
    /// The archive is ready to restore from, and no newer one is.
    LastReady,
    /// The archive belongs with the newest ready backup of another part of its cluster.
    Partner,
    /// The archive belongs to another job of the series, whose own options decide about it.
    OtherJob,
    /// The archive has expired, but all newer ones are dumps of another database.
    OtherDatabase,
    /// The archive has expired, but no newer one was checked with the rules of its product.
    FullyChecked,
    /// The archive has expired, but all newer ones leave out something that it includes.
    WiderScope,
    /// The archive has expired, but holds more than twice as much data as any newer archive that could replace it.
    Larger,
    /// The archive has expired, but every newer archive that could replace it has a new warning about lost data.
    PossibleLoss,
    /// The archive has expired, but is the last one with a database, table or directory.
    LastCopy,
    /// The archive has expired, but no backup has been made since its series was joined to another.
    NotCompared,
    /// The archive has expired, but no newer archive opens with the same secret.
    Secret,
    /// The archive has expired, but is the newest one that was written under the previous host name.
    PreviousHost,
    /// The archive has expired, but all newer ones are from another machine, which was not accepted as a replacement.
    OtherMachine,
    /// The archive has expired, but no archive is known to be both newer and intact.
    NoIntactSuccessor,
    /// The user has protected the archive with `veritar series --hold`.
    Held,
}

impl KeepReason {
    /// Returns the option that keeps the archive, or a short description of the reason.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Newest => "newest archive",
            Self::Last => "--keep-last",
            Self::Daily => "--keep-daily",
            Self::Weekly => "--keep-weekly",
            Self::Monthly => "--keep-monthly",
            Self::Yearly => "--keep-yearly",
            Self::Within => "--keep-within",
            Self::NeededByIncremental => "needed by an incremental backup",
            Self::LevelUnknown => "no newer archive is known to be full",
            Self::LastReady => "last ready backup",
            Self::Partner => "completes the last set of its cluster",
            Self::OtherJob => "made by another job",
            Self::FullyChecked => "last archive that passed the full rules",
            Self::OtherDatabase => "last dump of its database",
            Self::WiderScope => "last archive with a wider scope",
            Self::Larger => "larger",
            Self::PossibleLoss => "newer archives may have lost data",
            Self::LastCopy => "last copy of lost data",
            Self::NotCompared => "not yet compared with a newer backup",
            Self::Secret => "earlier secret",
            Self::PreviousHost => "previous host name",
            Self::OtherMachine => "last archive of its machine",
            Self::NoIntactSuccessor => "no newer intact archive",
            Self::Held => "held",
        }
    }
}

/// Returns the reasons to keep each archive, given the creation `times` of the archives from oldest to newest. An
/// archive without a reason has expired.
fn keep(times: &[Timestamp], retention: &Retention) -> Vec<Vec<KeepReason>> {
    let mut calendar_rules = [
        CalendarRule::new(KeepReason::Daily, retention.daily, day_of),
        CalendarRule::new(KeepReason::Weekly, retention.weekly, week_of),
        CalendarRule::new(KeepReason::Monthly, retention.monthly, month_of),
        CalendarRule::new(KeepReason::Yearly, retention.yearly, year_of),
    ];
    let max_age = i64::from(retention.within_days) * DAY + i64::from(retention.within_seconds);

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

        let date = created.to_zoned_datetime(TimeZone::UTC).date();
        for rule in &mut calendar_rules {
            // The first archive that the loop meets in a period is the newest one of that period.
            if rule.claim_period(date) {
                archive_reasons.push(rule.reason);
            }
        }
        reasons.push(archive_reasons);
    }
    reasons.reverse();
    reasons
}

/// Applies [`keep`] twice: to `times` as given, and to a chronologically sorted copy. An archive is kept if either
/// order keeps it.
///
/// The caller lists the archives by their sequence numbers. That order is not chronological if a clock was wrong or
/// directories were merged.
pub(super) fn keep_in_both_orders(times: &[Timestamp], retention: &Retention) -> Vec<Vec<KeepReason>> {
    let mut reasons = keep(times, retention);
    if times.is_sorted() {
        return reasons;
    }

    let mut chronological: Vec<(usize, Timestamp)> = times.iter().copied().enumerate().collect();
    chronological.sort_by_key(|(_, created)| *created);
    let (original_indexes, sorted_times): (Vec<usize>, Vec<Timestamp>) = chronological.into_iter().unzip();

    // An archive that has expired in the first order gets its reasons from the second.
    for (index, chronological_reasons) in original_indexes.into_iter().zip(keep(&sorted_times, retention)) {
        if let Some(archive_reasons) = reasons.get_mut(index)
            && archive_reasons.is_empty()
        {
            *archive_reasons = chronological_reasons;
        }
    }
    reasons
}

/// Identifies a day, week, month or year, as a pair of a year and a number within that year.
type Period = (i16, i16);

/// A rule that keeps one archive in each period, such as [`Retention::daily`].
struct CalendarRule {
    reason: KeepReason,
    max_periods: u32,
    period_of: fn(Date) -> Period,
    /// The periods in which the rule already keeps an archive.
    claimed: BTreeSet<Period>,
}

impl CalendarRule {
    fn new(reason: KeepReason, max_periods: u32, period_of: fn(Date) -> Period) -> Self {
        Self { reason, max_periods, period_of, claimed: BTreeSet::new() }
    }

    /// Claims the period of `date` for an archive. Returns `false` if the rule has reached its limit, or already keeps
    /// an archive in that period.
    fn claim_period(&mut self, date: Date) -> bool {
        self.claimed.len() < self.max_periods as usize && self.claimed.insert((self.period_of)(date))
    }
}

fn day_of(date: Date) -> Period {
    (date.year(), date.day_of_year())
}

fn week_of(date: Date) -> Period {
    let week = date.iso_week_date();
    (week.year(), week.week().into())
}

fn month_of(date: Date) -> Period {
    (date.year(), date.month().into())
}

fn year_of(date: Date) -> Period {
    (date.year(), 0)
}

/// Returns the age of each archive in seconds for [`Retention::within_days`], with the newest archive first. In case of
/// doubt it underestimates an age, so that the archive is kept.
///
/// An archive whose time contradicts the order was made with a wrong clock, and gets the age of the next newer archive.
///
/// The age is the sum of the gaps between the backups, with long gaps [shortened](Gaps::shorten). For example, backups
/// on the days 1, 2, 3 and 100 get the ages 3, 2, 1 and 0 days.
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
    /// A long gap appears if the clock jumps or the backups pause. It must not make all earlier archives expire at
    /// once. The longest gap therefore counts as one usual gap. Any other gap counts as at most two usual gaps plus one
    /// day.
    fn shorten(&self, gap: i64) -> i64 {
        let is_longest = gap > self.second_longest;
        if is_longest { self.usual } else { gap.min(2 * self.usual + DAY) }
    }
}
