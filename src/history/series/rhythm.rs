//! Says whether a list of times looks like the runs of one job. Times and durations are in seconds.

pub(super) const MINUTE: i64 = 60;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const DAY: i64 = 24 * HOUR;

/// Files whose times are closer than this were written or copied together.
pub(super) const TOGETHER: i64 = 10 * MINUTE;

/// Files that were written at least this far apart come from different runs, and not from one run over several
/// machines.
pub(super) const BETWEEN_RUNS: i64 = 12 * HOUR;

/// Two gaps are alike if they differ by at most this fraction.
const JITTER_DIVISOR: i64 = 5;

/// Only this many of the newest gaps must be regular, because retention thins out older backups.
const RECENT_GAPS: usize = 6;

/// Distinct times in ascending order.
pub(super) struct Rhythm(Vec<i64>);

impl FromIterator<i64> for Rhythm {
    fn from_iter<I: IntoIterator<Item = i64>>(times: I) -> Self {
        let mut times = Vec::from_iter(times);
        times.sort_unstable();
        times.dedup();
        Self(times)
    }
}

impl Rhythm {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn first(&self) -> i64 {
        self.0.first().copied().unwrap_or_default()
    }

    pub(super) fn last(&self) -> i64 {
        self.0.last().copied().unwrap_or_default()
    }

    pub(super) fn span(&self) -> i64 {
        self.last() - self.first()
    }

    pub(super) fn gaps(&self) -> impl DoubleEndedIterator<Item = i64> {
        self.0.array_windows().map(|[earlier, later]| later - earlier)
    }

    /// Counts the runs, if a run takes less than `duration`.
    pub(super) fn runs(&self, duration: i64) -> usize {
        self.starts(duration).len()
    }

    fn starts(&self, duration: i64) -> Self {
        let mut starts = self.0.clone();
        starts.dedup_by(|later, start| *later - *start < duration);
        Self(starts)
    }

    /// Whether at least two of the recent gaps, and half of them, are alike.
    pub(super) fn is_regular(&self) -> bool {
        let recent: Vec<i64> = self.gaps().rev().take(RECENT_GAPS).collect();
        let count_alike = |gap: &i64| recent.iter().filter(|other| are_alike(*gap, **other)).count();
        let alike = recent.iter().filter(|gap| **gap >= TOGETHER).map(count_alike).max().unwrap_or(0);
        alike >= 2 && alike * 2 >= recent.len()
    }

    /// Whether the times are regular and have no pause, so that they are not just the steps of a nightly run.
    pub(super) fn is_around_the_clock(&self) -> bool {
        // The sources of one run may follow each other within minutes.
        let runs = self.starts(TOGETHER);
        let usual = median(runs.gaps()).unwrap_or_default();
        let covered: i64 = runs.gaps().filter(|gap| are_alike(usual, *gap)).sum();
        runs.is_regular()
            && usual <= BETWEEN_RUNS + HOUR
            && covered * 3 >= runs.span() * 2
            && runs.span() >= BETWEEN_RUNS
    }
}

pub(super) fn are_alike(gap: i64, other: i64) -> bool {
    (gap - other).abs() * JITTER_DIVISOR <= gap
}

pub(super) fn median(values: impl Iterator<Item = i64>) -> Option<i64> {
    let mut values: Vec<i64> = values.collect();
    values.sort_unstable();
    values.get(values.len().checked_sub(1)? / 2).copied()
}

/// Whether more than half of the answers are yes.
pub(super) fn most(answers: impl Iterator<Item = bool>) -> bool {
    answers.map(|answer| if answer { 1_i64 } else { -1 }).sum::<i64>() > 0
}
