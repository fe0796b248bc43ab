//! Remembers which rule sets describe the same members.
//!
//! The rules for Harbor describe the registry inside it, and so do the rules for a plain registry. That is one backup
//! seen in two ways, whereas a Swarm and a database in one archive are two backups.

use rustc_hash::FxHashSet;

/// The pairs of rule sets, identified by index, that have matched the same member.
#[derive(Debug, Default)]
pub(crate) struct Overlaps {
    pairs: FxHashSet<(usize, usize)>,
    /// The rule sets of the previous member. The next member usually has the same ones, and then adds no new pair.
    previous: Vec<usize>,
}

impl Overlaps {
    /// Adds the rule sets that describe one member.
    pub(crate) fn add(&mut self, sets: impl Iterator<Item = usize> + Clone) {
        if sets.clone().eq(self.previous.iter().copied()) {
            return;
        }
        self.previous.clear();
        self.previous.extend(sets);
        let distinct = || self.previous.chunk_by(usize::eq).map(|equal| equal[0]);
        for first in distinct() {
            self.pairs.extend(distinct().map(|second| (first, second)));
        }
    }

    /// Whether some member is described by both rule sets.
    pub(crate) fn contains(&self, first: usize, second: usize) -> bool {
        self.pairs.contains(&(first, second))
    }
}
