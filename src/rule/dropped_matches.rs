//! Remembers which patterns of `[detect]` have matched in roots that a limit has dropped.
//!
//! Every match of a pattern creates a root, so a large archive has many roots that are no backups, such as each
//! directory with a `manifest.json`. Dropping those loses nothing. This module tells them apart from the roots that the
//! rule set might have recognised. When in doubt, it assumes that a root would have been recognised.

use std::collections::{BTreeSet, HashSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use crate::set::Detection;

/// The maximum number of matches that are remembered for one rule set, which take about 20 MB. A registry has one for
/// each tag.
const MAX_MATCHES: usize = 1 << 20;

/// The matches of `[detect]` in the dropped roots of one rule set.
#[derive(Default)]
pub(crate) struct DroppedMatches {
    /// A hash of the root and the pattern of each match. A collision can only make a root look recognisable.
    hashes: HashSet<u64>,
    /// The patterns with a match that exceeded [`MAX_MATCHES`]. They are assumed to match in every root.
    overflowed: BTreeSet<usize>,
}

impl DroppedMatches {
    /// Adds a match of the pattern with the index `pattern`. Returns whether `detect` might now recognise `root`.
    ///
    /// The keys `none` and `when` are ignored, because the members and values that they depend on may come later.
    pub(crate) fn add(&mut self, detect: &Detection, root: &[u8], pattern: usize) -> bool {
        let is_evidence = |index: usize| index < detect.all.saturating_add(detect.any);
        if !is_evidence(pattern) {
            return false;
        }

        let has_matched_before = |index| self.overflowed.contains(&index) || self.hashes.contains(&hash(root, index));
        if detect.is_match(|index| index == pattern || (is_evidence(index) && has_matched_before(index))) {
            return true;
        }

        let key = hash(root, pattern);
        if self.hashes.len() < MAX_MATCHES {
            self.hashes.insert(key);
        } else if !self.hashes.contains(&key) {
            self.overflowed.insert(pattern);
        }
        false
    }
}

fn hash(root: &[u8], pattern: usize) -> u64 {
    let mut hasher = DefaultHasher::new();
    (root, pattern).hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use veritar_core::to_u64;

    use super::*;
    use crate::catalog::find_built_in;

    #[test]
    fn matches_count_together_only_in_one_root_unless_there_are_too_many() {
        // This set needs its first pattern, and one of the other two.
        let detect = find_built_in("skopeo-dir").unwrap().detect.as_ref().unwrap();
        let mut matches = DroppedMatches::default();
        assert!(!matches.add(detect, b"a", 0));
        assert!(!matches.add(detect, b"b", 1));
        assert!(matches.add(detect, b"a", 1));

        matches.hashes.extend(0..to_u64(MAX_MATCHES));
        assert!(!matches.add(detect, b"c", 0));
        assert!(matches.add(detect, b"c", 1));
    }
}
