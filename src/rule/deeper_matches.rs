//! Finds the member that a user probably meant with a pattern such as `key.pem`, which only matches at the top.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use veritar_core::base_name;

use crate::kind::RuleKind;
use crate::pattern::Pattern;
use crate::set::RuleSet;

/// Each pattern with wildcards is tried on every member until it has matched. Further ones get no suggestion.
const MAX_WILDCARD_PATTERNS: usize = 32;

/// The first path that ends in each pattern.
#[derive(Default)]
pub(crate) struct DeeperMatches {
    /// The unmatched patterns without wildcards, and their last components.
    literals: HashSet<Vec<u8>>,
    names: HashSet<Vec<u8>>,
    wildcards: Vec<Pattern>,
    found: HashMap<Vec<u8>, Vec<u8>>,
}

/// Whether `pattern` matches an end of `path` that lacks at least the first directory.
fn matches_below_top(pattern: &Pattern, path: &[u8]) -> bool {
    if !pattern.text.contains('/') {
        return pattern.matches_name(base_name(path));
    }
    // The usual mistake is to forget the one or two directories that everything is in.
    let names: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
    let mut ends = (1..=2).filter_map(|skipped| names.get(skipped..)).filter(|end| !end.is_empty());
    ends.any(|end| pattern.matching_depths(end).contains(&end.len()))
}

impl DeeperMatches {
    /// Returns `None` unless one of `sets` has a `[[forbidden]]` that the user wrote.
    pub(crate) fn for_forbidden_patterns(sets: &[Arc<RuleSet>]) -> Option<Self> {
        let mut matches: Option<Self> = None;
        for rule in sets.iter().filter(|set| set.is_from_user()).flat_map(|set| &set.rules).filter(|rule| rule.is_own) {
            if let RuleKind::Forbidden(patterns) = &rule.kind {
                patterns.iter().for_each(|pattern| matches.get_or_insert_default().watch(pattern));
            }
        }
        matches
    }

    pub(crate) fn watch(&mut self, pattern: &Pattern) {
        let text = &pattern.text;
        if !text.contains(['*', '?', '[', '{']) {
            self.literals.insert(text.as_bytes().to_vec());
            self.names.insert(base_name(text.as_bytes()).to_vec());
        } else if !text.starts_with("**") && self.wildcards.len() < MAX_WILDCARD_PATTERNS {
            self.wildcards.push(pattern.clone());
        }
    }

    pub(crate) fn add(&mut self, path: &[u8]) {
        let name = base_name(path);
        for pattern in self.wildcards.extract_if(.., |pattern| name != path && matches_below_top(pattern, path)) {
            self.found.insert(pattern.text.into_bytes(), path.to_vec());
        }
        if self.names.contains(name) {
            for (slash, _) in path.iter().enumerate().filter(|(_, byte)| **byte == b'/') {
                if let Some(text) = path.get(slash + 1..).and_then(|rest| self.literals.take(rest)) {
                    self.found.insert(text, path.to_vec());
                }
            }
        }
    }

    pub(crate) fn of(&self, pattern: &Pattern) -> Option<&[u8]> {
        self.found.get(pattern.text.as_bytes()).map(Vec::as_slice)
    }
}
