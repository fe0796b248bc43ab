//! Shares the archives of an audit among several machines.

use std::str::FromStr;

/// One of several runs that verify the same archives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Partition {
    /// The number of this run, from 0.
    pub index: usize,
    /// The number of all runs.
    pub count: usize,
}

/// Opening an archive takes about as long as reading this many bytes.
const BYTES_TO_OPEN: u64 = 1 << 20;

/// Docker Swarm counts the tasks of a job from 0, but gives the identifier of the node in place of 0. It has this length.
const NODE_ID_CHARACTERS: usize = 25;

/// More machines than any cluster has.
const MAX_RUNS: usize = 100_000;

impl FromStr for Partition {
    type Err = String;

    /// Both 0/3, 1/3, 2/3 and 1/3, 2/3, 3/3 are all partitions.
    fn from_str(typed: &str) -> Result<Self, String> {
        let parse = || {
            let (index, count) = typed.split_once('/')?;
            let count: usize = count.parse().ok().filter(|count| (1..=MAX_RUNS).contains(count))?;
            let is_node = index.len() == NODE_ID_CHARACTERS
                && index.bytes().all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit());
            let index = if is_node { 0 } else { index.parse().ok().filter(|index| *index <= count)? };
            Some(Self { index: index % count, count })
        };
        parse().ok_or_else(|| "give the number of this run and the number of all runs, such as 2/8".to_owned())
    }
}

impl Partition {
    /// The order in which this run reads archives, given with their sizes: first its own share, from the largest to the smallest, then those
    /// of the others, the next one first, from the smallest to the largest. So the runs meet late, and none ends before all is done.
    pub fn order<P: Ord>(self, mut archives: Vec<(u64, P)>) -> Vec<P> {
        archives.sort_unstable_by(|(bytes, path), (other_bytes, other)| {
            other_bytes.cmp(bytes).then_with(|| path.cmp(other))
        });
        // Each archive goes to the run with the least to read so far.
        let mut loads = vec![0_u64; self.count];
        let share = |(position, (bytes, path)): (i64, (u64, P))| {
            let (index, load) = loads.iter_mut().enumerate().min_by_key(|(_, load)| **load)?;
            *load = load.saturating_add(bytes).saturating_add(BYTES_TO_OPEN);
            let distance = (index + self.count - self.index) % self.count;
            Some(((distance, if distance == 0 { position } else { -position }), path))
        };
        let mut shared: Vec<_> = (0..).zip(archives).filter_map(share).collect();
        shared.sort_unstable();
        shared.into_iter().map(|(_, path)| path).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn both_ways_of_counting_give_all_partitions() {
        let parse = |typed: &str| typed.parse::<Partition>().map(|partition| partition.index).ok();
        assert_eq!(["0/3", "1/3", "2/3"].map(parse), [Some(0), Some(1), Some(2)]);
        assert_eq!(["1/3", "2/3", "3/3"].map(parse), [Some(1), Some(2), Some(0)]);
        assert_eq!(parse("ypjvwjhvza2nyrbz88isssjtp/3"), Some(0));
        for typed in ["", "1", "4/3", "1/0", "1/18446744073709551615", "/3", "x/3", "-1/3", "{{.Task.Slot}}/3"] {
            assert_eq!(parse(typed), None, "{typed}");
        }
    }

    /// The orders of eight runs, each of which finds 500 archives listed in another way.
    fn orders(size: impl Fn(usize) -> u64) -> Vec<Vec<usize>> {
        let order = |index: usize| {
            let mut listed: Vec<(u64, usize)> = (0..500).map(|number| (size(number), number)).collect();
            listed.rotate_left(index * 61);
            Partition { index, count: 8 }.order(listed)
        };
        (0..8).map(order).collect()
    }

    #[test]
    fn each_run_begins_with_its_own_share() {
        let first = |orders: &[Vec<usize>], count: usize| -> BTreeSet<usize> {
            orders.iter().flat_map(|order| order[..count].to_vec()).collect()
        };
        let equal = orders(|_| 1 << 30);
        assert_eq!(first(&equal, 62).len(), 8 * 62);
        let skewed = orders(|number| (1 << 40) >> number.min(40));
        assert_eq!(first(&skewed, 1), (0..8).collect());
        // If no other run does its share, each reads all.
        for order in equal.iter().chain(&skewed) {
            assert_eq!(order.iter().collect::<BTreeSet<_>>().len(), 500);
        }
    }
}
