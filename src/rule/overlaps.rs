//! Remembers which rule sets describe the same members.
//!
//! The rules for Harbor describe the registry inside it, and so do the rules for a plain registry. That is one backup seen in
//! two ways, whereas a Swarm and a database in one archive are two backups.

use std::collections::HashSet;

/// Pairs of rule sets, by their indexes.
#[derive(Debug, Default)]
pub(crate) struct Overlaps {
    pairs: HashSet<(usize, usize)>,
    /// The rule sets of the previous member. Neighbours usually have the same ones.
    previous: Vec<usize>,
}

impl Overlaps {
    /// Adds the rule sets that describe one member.
    pub(crate) fn add(&mut self, sets: impl Iterator<Item = usize> + Clone) {
        if sets.clone().eq(self.previous.iter().copied()) {
            return;
        }
        self.previous = sets.collect();
        let mut distinct = self.previous.clone();
        distinct.dedup();
        for one in &distinct {
            self.pairs.extend(distinct.iter().map(|other| (*one, *other)));
        }
    }

    /// Whether some member is described by both rule sets.
    pub(crate) fn contains(&self, one: usize, other: usize) -> bool {
        self.pairs.contains(&(one, other))
    }
}
