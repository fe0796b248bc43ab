//! Matches the regular expressions of all rule sets against a path in one pass. Most paths match none.

use regex::bytes::{RegexSet, RegexSetBuilder};

use crate::outline::PathRules;

/// The memory limit for the combined expressions.
const MAX_BYTES: usize = 16 << 20;

/// The expressions of several rule sets.
pub(crate) struct ExpressionSet {
    /// All expressions as one automaton, or `None` if they are too large to be combined.
    combined: Option<RegexSet>,
    /// For each distinct expression, the rules that use it: the index of the rule set, and that of the rule.
    uses: Vec<Vec<(usize, usize)>>,
}

impl ExpressionSet {
    pub(crate) fn new(sets: &[PathRules]) -> Self {
        let mut texts: Vec<&str> = Vec::new();
        let mut uses: Vec<Vec<(usize, usize)>> = Vec::new();
        for (set_index, set) in sets.iter().enumerate() {
            for (rule, text) in &set.expressions {
                // Sets that extend the same file share its expressions.
                match texts.iter().zip(&mut uses).find(|(known, _)| **known == text.as_str()) {
                    Some((_, rules)) => rules.push((set_index, *rule)),
                    None => {
                        texts.push(text);
                        uses.push(vec![(set_index, *rule)]);
                    }
                }
            }
        }

        let combined =
            RegexSetBuilder::new(&texts).unicode(false).size_limit(MAX_BYTES).dfa_size_limit(MAX_BYTES).build().ok();
        Self { combined, uses }
    }

    /// Returns the set index and rule index of each rule whose expression matches `path`. If the expressions could not
    /// be combined, it returns all rules, and the caller tests each one.
    pub(crate) fn matches<'s>(&'s self, path: &[u8]) -> impl Iterator<Item = (usize, usize)> + use<'s> {
        let expression_indexes: Vec<usize> = match &self.combined {
            // `is_match` is faster than `matches`, and rejects most paths.
            Some(combined) if !combined.is_match(path) => Vec::new(),
            Some(combined) => combined.matches(path).into_iter().collect(),
            None => (0..self.uses.len()).collect(),
        };
        expression_indexes.into_iter().filter_map(|index| self.uses.get(index)).flatten().copied()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;
    use crate::catalog;

    #[test]
    fn combined_expressions_match_like_single_ones() {
        let sets = catalog::built_in_rules();
        let rules: Vec<PathRules> = sets.iter().map(|set| set.path_rules(&mut HashMap::new())).collect();
        let expression_set = ExpressionSet::new(&rules);
        assert!(expression_set.combined.is_some(), "the built-in expressions fit the size limit");
        let uncombined = ExpressionSet { combined: None, uses: expression_set.uses.clone() };
        let mut count = 0;
        for path in [
            "dtr-backup-v2.9.4-online/rethink/tags/12",
            "dtr-backup-v2.9.4-online/rethink/tags",
            "ucp-backup/1631549510123/etcd.backup.db",
            "ucp-manager-agent.k3xq0v9p2m7c5w8t1z6r4y0b3.a7d1f5h9j3l6n0q4s8u2w6y1c.json",
            "var/lib/docker/swarm/raft/wal-v3-encrypted/0.wal",
            "",
        ] {
            let is_match = |(set, rule): &(usize, usize)| {
                sets[*set].rules[*rule].kind.expression().unwrap().regex.is_match(path.as_bytes())
            };
            let mut expected: Vec<_> = uncombined.matches(path.as_bytes()).filter(is_match).collect();
            let mut found: Vec<_> = expression_set.matches(path.as_bytes()).collect();
            expected.sort_unstable();
            found.sort_unstable();
            assert_eq!(found, expected, "{path}");
            count += found.len();
        }
        assert!(count > 3, "{count}");
    }
}
