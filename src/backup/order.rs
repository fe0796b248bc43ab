//! Puts the backups of a series in order. Every command that needs the newest one asks here.
//!
//! Receipts number the backups. Times alone are not enough: clocks can be wrong, and copies may have new times.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

/// Clocks differ, and names may have another time zone.
pub const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_hours(24);

/// The facts that determine the order of the backups in a series.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SeriesPosition<'a> {
    /// The folder, and the number that the receipt states. It counts the backups in this folder.
    pub numbered: Option<(&'a str, u64)>,
    /// When it was taken.
    pub taken: Option<Timestamp>,
}

/// The order of the backups at `positions`, as their indexes: the newest comes last.
pub fn in_order(positions: &[SeriesPosition<'_>], now: Timestamp) -> Vec<usize> {
    let times = plausible_times(positions, now);
    let mut order: Vec<usize> = (0..positions.len()).collect();
    order.sort_by_key(|index| (times.get(*index), positions.get(*index).map(|position| position.numbered)));
    order
}

/// When each backup was taken. Where a time contradicts the numbers of the series, it is that of the backup before or, without any, after it.
pub fn plausible_times(positions: &[SeriesPosition<'_>], now: Timestamp) -> Vec<Option<Timestamp>> {
    let mut times: Vec<Option<Timestamp>> = positions.iter().map(|position| position.taken).collect();
    let mut by_folder = BTreeMap::<&str, Vec<Numbered>>::new();
    for (index, position) in positions.iter().enumerate() {
        if let (Some((folder, number)), Some(taken)) = (position.numbered, position.taken) {
            by_folder.entry(folder).or_default().push((number, taken, index));
        }
    }
    // A backup is not from the future, unless the clock of this machine is wrong.
    let latest = now.saturating_add(CLOCK_TOLERANCE).unwrap_or(Timestamp::MAX);
    for mut numbered in by_folder.into_values() {
        numbered.sort_unstable();
        let past: Vec<Numbered> = numbered.iter().filter(|(_, taken, _)| *taken <= latest).copied().collect();
        let trusted = longest_ascent(if past.is_empty() { &numbered } else { &past });
        let mut trusted = trusted.into_iter().peekable();
        let mut last = None;
        for (number, taken, index) in numbered {
            if trusted.next_if_eq(&(number, taken, index)).is_some() {
                last = Some(taken);
            }
            if let Some(time) = times.get_mut(index) {
                *time = last.or_else(|| trusted.peek().map(|(_, taken, _)| *taken)).or(*time);
            }
        }
    }
    times
}

/// Number, time and index of a backup.
type Numbered = (u64, Timestamp, usize);

/// The most backups whose times agree with their order. Of several such selections, one that ends late in the series.
fn longest_ascent(numbered: &[Numbered]) -> Vec<Numbered> {
    // `ends[n]` is the end of the selection of `n + 1` backups that ends earliest, and `before` the one before each backup.
    let (mut ends, mut before) = (Vec::<usize>::new(), Vec::new());
    let time = |index: usize| numbered.get(index).map(|(_, taken, _)| *taken);
    for index in 0..numbered.len() {
        let length = ends.partition_point(|end| time(*end) <= time(index));
        before.push(length.checked_sub(1).and_then(|length| ends.get(length).copied()));
        match ends.get_mut(length) {
            Some(end) => *end = index,
            None => ends.push(index),
        }
    }
    let last = ends.last().copied();
    let mut chosen: Vec<_> = std::iter::successors(last, |index| before.get(*index).copied().flatten())
        .filter_map(|index| numbered.get(index).copied())
        .collect();
    chosen.reverse();
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The order of backups with these numbers and days; 0 is unknown.
    fn order(backups: &[(u64, i64)], today: i64) -> Vec<usize> {
        let day = |day: i64| Timestamp::from_second(day * 86_400).unwrap();
        let position = |(sequence, taken): &(u64, i64)| SeriesPosition {
            numbered: (*sequence > 0).then_some(("", *sequence)),
            taken: (*taken > 0).then(|| day(*taken)),
        };
        in_order(&backups.iter().map(position).collect::<Vec<_>>(), day(today))
    }

    #[test]
    fn numbers_count_more_than_clocks() {
        // The clock was ahead once.
        assert_eq!(order(&[(3, 12), (1, 10), (2, 70), (4, 13)], 13), [1, 2, 0, 3]);
        assert_eq!(order(&[(1, 70), (2, 11)], 12), [0, 1]);
        // It was behind once, and then for good.
        assert_eq!(order(&[(1, 10), (2, 1), (3, 12)], 13), [0, 1, 2]);
        assert_eq!(order(&[(1, 10), (2, 11), (3, 1)], 13), [0, 1, 2]);
        assert_eq!(order(&[(1, 10), (2, 1), (3, 2), (4, 3)], 13), [0, 1, 2, 3]);
        // This machine's own clock is behind.
        assert_eq!(order(&[(2, 13), (1, 12)], 1), [1, 0]);
    }

    #[test]
    fn another_folder_numbers_anew() {
        let day = |day: i64| Timestamp::from_second(day * 86_400).ok();
        let positions = [("old", 9, 10), ("new", 1, 11), ("new", 2, 12)];
        let positions = positions
            .map(|(folder, number, taken)| SeriesPosition { numbered: Some((folder, number)), taken: day(taken) });
        assert_eq!(in_order(&positions, day(13).unwrap()), [0, 1, 2]);
    }

    #[test]
    fn backups_without_receipts_are_sorted_in_by_time() {
        assert_eq!(order(&[(2, 12), (0, 11), (1, 10), (0, 13), (0, 0)], 14), [4, 2, 1, 0, 3]);
        // Even if the receipts beside them have a wrong time.
        assert_eq!(order(&[(1, 10), (2, 70), (0, 12), (3, 13)], 14), [0, 1, 2, 3]);
        assert_eq!(order(&[], 14), Vec::<usize>::new());
    }
}
