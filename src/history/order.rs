//! Sorts the backups of a series from oldest to newest. Every command that needs the newest backup uses this order.
//!
//! Each receipt has a sequence number, which takes precedence over its time. Times alone are not reliable, because
//! clocks can be wrong and copied files may have new times.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

/// The amount by which the time of a backup may lie in the future. Clocks differ, and the time in a file name may be in
/// another time zone.
pub const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_hours(24);

/// The facts that determine the order of the backups in a series.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SeriesPosition<'a> {
    /// The scope of the sequence number, and that number. Numbers are only comparable within one directory, and under
    /// one name of a series.
    pub numbered: Option<(&'a str, u64)>,
    /// The time at which the backup was taken, if it is known.
    pub taken: Option<Timestamp>,
}

/// Returns the indexes into `positions`, sorted so that the newest backup comes last.
pub fn in_order(positions: &[SeriesPosition<'_>], now: Timestamp) -> Vec<usize> {
    let times = plausible_times(positions, now);
    let mut order: Vec<usize> = (0..positions.len()).collect();
    order.sort_by_key(|index| (times.get(*index), positions.get(*index).map(|position| position.numbered)));
    order
}

/// Returns the time of each backup, corrected so that it agrees with the sequence numbers.
///
/// The largest set of times that agrees with the sequence numbers is trusted. Every other backup gets the time of the
/// nearest trusted backup before it. If there is none, it gets the time of the first trusted backup after it. For
/// example, if the backups 1 to 4 claim the days 10, 70, 12 and 13, the result is 10, 10, 12 and 13.
pub fn plausible_times(positions: &[SeriesPosition<'_>], now: Timestamp) -> Vec<Option<Timestamp>> {
    let mut times: Vec<Option<Timestamp>> = positions.iter().map(|position| position.taken).collect();

    let mut by_directory = BTreeMap::<&str, Vec<NumberedBackup>>::new();
    for (index, position) in positions.iter().enumerate() {
        if let (Some((directory, number)), Some(taken)) = (position.numbered, position.taken) {
            by_directory.entry(directory).or_default().push(NumberedBackup { number, taken, index });
        }
    }

    let latest = now.saturating_add(CLOCK_TOLERANCE).unwrap_or(Timestamp::MAX);
    for mut backups in by_directory.into_values() {
        backups.sort_unstable();

        // Times in the future are not trusted. If all times are in the future, this machine's clock is the wrong one.
        let past: Vec<NumberedBackup> = backups.iter().filter(|backup| backup.taken <= latest).copied().collect();
        let candidates = if past.is_empty() { &backups } else { &past };
        let candidate_times: Vec<Timestamp> = candidates.iter().map(|backup| backup.taken).collect();
        let marked = candidates.iter().zip(longest_ascent(&candidate_times));
        // `trusted` has the same order as `backups`, so the loop below can walk through both together.
        let mut trusted = marked.filter(|(_, is_in_ascent)| *is_in_ascent).map(|(backup, _)| backup).peekable();

        let mut previous_trusted_time = None;
        for backup in &backups {
            let is_trusted = trusted.next_if_eq(&backup).is_some();
            if is_trusted {
                previous_trusted_time = Some(backup.taken);
                continue;
            }

            let next_trusted_time = trusted.peek().map(|next| next.taken);
            if let Some(replacement) = previous_trusted_time.or(next_trusted_time)
                && let Some(time) = times.get_mut(backup.index)
            {
                *time = Some(replacement);
            }
        }
    }
    times
}

/// A backup with both a sequence number and a time. The order of the fields defines the sort order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct NumberedBackup {
    number: u64,
    taken: Timestamp,
    /// The index of the backup in the caller's list.
    index: usize,
}

/// Finds the longest subsequence of `times` that never decreases, and returns for each time whether it is part of it.
/// For example, in `[10, 70, 12, 13]` every time except 70 is part of it.
///
/// If several subsequences are equally long, the one that ends with the earliest time is chosen.
pub fn longest_ascent<T: Ord>(times: &[T]) -> Vec<bool> {
    // This is the standard algorithm for the longest increasing subsequence (patience sorting). `ends[n]` is the index
    // of the earliest time that ends a subsequence of length `n + 1`.
    let mut ends: Vec<usize> = Vec::new();
    // `predecessors[i]` is the index that precedes `i` in its subsequence.
    let mut predecessors: Vec<Option<usize>> = Vec::new();
    for (index, time) in times.iter().enumerate() {
        // `length` is the length of the longest subsequence to which `time` can be appended.
        let length = ends.partition_point(|end| times.get(*end).is_some_and(|end_time| end_time <= time));
        predecessors.push(length.checked_sub(1).and_then(|shorter| ends.get(shorter).copied()));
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
        next = predecessors.get(index).copied().flatten();
    }
    is_in_ascent
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sorts backups that are given as pairs of a sequence number and a day. In both, 0 means unknown.
    fn order(backups: &[(u64, i64)], today: i64) -> Vec<usize> {
        let day = |day: i64| Timestamp::from_second(day * 86_400).unwrap();
        let position = |(sequence, taken): &(u64, i64)| SeriesPosition {
            numbered: (*sequence > 0).then_some(("", *sequence)),
            taken: (*taken > 0).then(|| day(*taken)),
        };
        in_order(&backups.iter().map(position).collect::<Vec<_>>(), day(today))
    }

    #[test]
    fn sequence_numbers_take_precedence_over_times() {
        // The clock was ahead once.
        assert_eq!(order(&[(3, 12), (1, 10), (2, 70), (4, 13)], 13), [1, 2, 0, 3]);
        assert_eq!(order(&[(1, 70), (2, 11)], 12), [0, 1]);
        // The clock was behind, either for one backup or from some backup on.
        assert_eq!(order(&[(1, 10), (2, 1), (3, 12)], 13), [0, 1, 2]);
        assert_eq!(order(&[(1, 10), (2, 11), (3, 1)], 13), [0, 1, 2]);
        assert_eq!(order(&[(1, 10), (2, 1), (3, 2), (4, 3)], 13), [0, 1, 2, 3]);
        // This machine's own clock is behind.
        assert_eq!(order(&[(2, 13), (1, 12)], 1), [1, 0]);
    }

    #[test]
    fn sequence_numbers_restart_in_another_directory() {
        let day = |day: i64| Timestamp::from_second(day * 86_400).ok();
        let positions = [("old", 9, 10), ("new", 1, 11), ("new", 2, 12)];
        let positions = positions.map(|(directory, number, taken)| SeriesPosition {
            numbered: Some((directory, number)),
            taken: day(taken),
        });
        assert_eq!(in_order(&positions, day(13).unwrap()), [0, 1, 2]);
    }

    #[test]
    fn backups_without_receipts_are_placed_by_time() {
        assert_eq!(order(&[(2, 12), (0, 11), (1, 10), (0, 13), (0, 0)], 14), [4, 2, 1, 0, 3]);
        // This also works if a neighbouring receipt has a wrong time.
        assert_eq!(order(&[(1, 10), (2, 70), (0, 12), (3, 13)], 14), [0, 1, 2, 3]);
        assert_eq!(order(&[], 14), Vec::<usize>::new());
    }
}
