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

/// The pool of matchers that are not in use.
static SPARE: Mutex<Vec<PathMatchers>> = Mutex::new(Vec::new());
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
        let has_same_sets = |known: &Self| {
            known.sets.len() == sets.len() && known.sets.iter().zip(sets).all(|(one, other)| Arc::ptr_eq(one, other))
        };
        let mut spare = SPARE.lock().unwrap_or_else(PoisonError::into_inner);
        let known = spare.iter().position(has_same_sets).map(|index| spare.swap_remove(index));
        drop(spare);
        known.unwrap_or_else(|| {
            let mut parsed = HashMap::new();
            let rules: Vec<PathRules> = sets.iter().map(|set| set.path_rules(&mut parsed)).collect();
            Self { sets: sets.to_vec(), patterns: Matcher::new(&rules), expressions: ExpressionSet::new(&rules) }
        })
    }

    /// Returns the matchers to the pool. If the pool is full, its oldest item is dropped.
    pub(crate) fn keep(self) {
        let mut spare = SPARE.lock().unwrap_or_else(PoisonError::into_inner);
        if spare.len() >= MAX_SPARE {
            spare.remove(0);
        }
        spare.push(self);
    }
}
