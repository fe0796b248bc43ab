//! Divides the archives of an audit among several runs, which may be on different machines.

use std::str::FromStr;

/// One of several runs that verify the same archives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Partition {
    /// The index of this run, counted from 0.
    pub index: usize,
    /// The total number of runs.
    pub count: usize,
}

/// Opening an archive takes about as long as reading this many bytes.
const BYTES_TO_OPEN: u64 = 1 << 20;

/// The length of a Swarm node ID. In a Swarm job, each run gets its index from the template `{{.Task.Slot}}`. For the
/// first run, Swarm fills in the node ID instead of 0, so such an ID is accepted as the index 0.
const NODE_ID_CHARACTERS: usize = 25;

/// The maximum number of runs. No real cluster has this many machines.
const MAX_RUNS: usize = 100_000;

impl FromStr for Partition {
    type Err = String;

    /// Parses `N/M`. Runs may count from 0 or from 1, because `M/M` means the same as `0/M`.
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
    /// Returns the order in which this run reads `archives`, each of which is given with its size.
    ///
    /// The run reads its own share first, largest archive first. It then helps with the other shares, beginning with
    /// the share of the next run. It reads those in the opposite order, smallest archive first, because their owners
    /// work from the other end. Every run goes through all archives, so the work gets done even if other runs fail.
    pub fn order<P: Ord>(self, mut archives: Vec<(u64, P)>) -> Vec<P> {
        archives.sort_unstable_by(|(bytes, path), (other_bytes, other)| {
            other_bytes.cmp(bytes).then_with(|| path.cmp(other))
        });

        // Each archive goes to the run with the least to read so far.
        let mut loads = vec![0_u64; self.count];
        let mut ranked = Vec::with_capacity(archives.len());
        for (position, (bytes, path)) in (0_i64..).zip(archives) {
            let Some((owner, load)) = loads.iter_mut().enumerate().min_by_key(|(_, load)| **load) else { continue };
            *load = load.saturating_add(bytes).saturating_add(BYTES_TO_OPEN);

            // `runs_ahead` is 0 for this run's own share, 1 for the share of the next run, and so on. A negated
            // position reverses the order within a share.
            let runs_ahead = (owner + self.count - self.index) % self.count;
            let rank_in_share = if runs_ahead == 0 { position } else { -position };
            ranked.push(((runs_ahead, rank_in_share), path));
        }
        ranked.sort_unstable();
        ranked.into_iter().map(|(_, path)| path).collect()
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

    /// Returns the reading orders of eight runs, each of which lists the same 500 archives in a different order.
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
