//! Builds the matchers for member paths, and reuses them across archives.
//!
//! Building them takes longer than reading a small archive, and most archives in a run use the same rule sets. Finished
//! evaluations therefore return their matchers to a global pool.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use crate::expression_set::ExpressionSet;
use crate::matcher::Matcher;
use crate::outline::PathRules;
use crate::set::RuleSet;

static POOL: Mutex<Pool> = Mutex::new(Pool(Vec::new()));
/// The size of the pool. veritar seldom reads more archives than this at the same time.
const MAX_SPARE: usize = 4;

/// The matchers for the patterns and regular expressions of a list of rule sets.
pub(crate) struct PathMatchers {
    sets: Vec<Arc<RuleSet>>,
    pub(crate) patterns: Matcher,
    pub(crate) expressions: ExpressionSet,
}

impl PathMatchers {
    /// Takes matchers for exactly these rule sets from the pool, or builds new ones.
    pub(crate) fn new(sets: &[Arc<RuleSet>]) -> Self {
        let spare = POOL.lock().unwrap_or_else(PoisonError::into_inner).take(sets);
        spare.unwrap_or_else(|| Self::build(sets))
    }

    fn build(sets: &[Arc<RuleSet>]) -> Self {
        let mut parsed = HashMap::new();
        let rules: Vec<PathRules> = sets.iter().map(|set| set.path_rules(&mut parsed)).collect();
        Self { sets: sets.to_vec(), patterns: Matcher::new(&rules), expressions: ExpressionSet::new(&rules) }
    }

    fn is_for(&self, sets: &[Arc<RuleSet>]) -> bool {
        self.sets.len() == sets.len() && self.sets.iter().zip(sets).all(|(left, right)| Arc::ptr_eq(left, right))
    }

    /// Returns the matchers to the pool.
    pub(crate) fn keep(self) {
        POOL.lock().unwrap_or_else(PoisonError::into_inner).put(self);
    }
}

/// The matchers that are not in use, with the oldest first.
struct Pool(Vec<PathMatchers>);

impl Pool {
    fn take(&mut self, sets: &[Arc<RuleSet>]) -> Option<PathMatchers> {
        let index = self.0.iter().position(|matchers| matchers.is_for(sets))?;
        Some(self.0.remove(index))
    }

    /// Adds `matchers`. If the pool is full, its oldest item is dropped.
    fn put(&mut self, matchers: PathMatchers) {
        if self.0.len() >= MAX_SPARE {
            self.0.remove(0);
        }
        self.0.push(matchers);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::built_in_rules;

    #[test]
    fn a_full_pool_drops_its_oldest_item() {
        let sets = |index: usize| &built_in_rules()[index..=index];
        let mut pool = Pool(Vec::new());
        for index in 0..MAX_SPARE {
            pool.put(PathMatchers::build(sets(index)));
        }

        // Reusing item 0 makes item 1 the oldest.
        let reused = pool.take(sets(0)).unwrap();
        pool.put(reused);
        pool.put(PathMatchers::build(sets(MAX_SPARE)));

        for index in 0..=MAX_SPARE {
            assert_eq!(pool.take(sets(index)).is_some(), index != 1, "{index}");
        }
    }
}
