//! What the paths of members are compared with. To prepare it takes longer than to read a small archive, and most archives of a run are judged by
//! the same rule sets: so it serves one after the other.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use crate::expression_set::ExpressionSet;
use crate::matcher::Matcher;
use crate::outline::PathRules;
use crate::set::RuleSet;

/// Those that are not in use.
static SPARE: Mutex<Vec<PathMatchers>> = Mutex::new(Vec::new());
/// More archives are seldom read at the same time.
const MAX_SPARE: usize = 4;

pub(crate) struct PathMatchers {
    sets: Vec<Arc<RuleSet>>,
    pub(crate) patterns: Matcher,
    pub(crate) expressions: ExpressionSet,
}

impl PathMatchers {
    pub(crate) fn new(sets: &[Arc<RuleSet>]) -> Self {
        let is_same = |known: &Self| {
            known.sets.len() == sets.len() && known.sets.iter().zip(sets).all(|(one, other)| Arc::ptr_eq(one, other))
        };
        let mut spare = SPARE.lock().unwrap_or_else(PoisonError::into_inner);
        let known = spare.iter().position(is_same).map(|index| spare.swap_remove(index));
        drop(spare);
        known.unwrap_or_else(|| {
            let mut parsed = HashMap::new();
            let rules: Vec<PathRules> = sets.iter().map(|set| set.path_rules(&mut parsed)).collect();
            Self { sets: sets.to_vec(), patterns: Matcher::new(&rules), expressions: ExpressionSet::new(&rules) }
        })
    }

    /// Keeps it for the next archive.
    pub(crate) fn keep(self) {
        let mut spare = SPARE.lock().unwrap_or_else(PoisonError::into_inner);
        if spare.len() >= MAX_SPARE {
            spare.remove(0);
        }
        spare.push(self);
    }
}
