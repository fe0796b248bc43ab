//! Tests a name against many pattern components with wildcards, such as `*.wal`.
//!
//! A large set is indexed by *keys*. The key of a component is a short substring that every matching name must contain.
//! A name is then tested only with the components whose key it contains, and with those that have no key. For
//! example, the key of `*.wal` is `.wal`, and `[0-9]*` has no key.

use std::collections::HashMap;

use crate::pattern::Component;

/// Up to this many components are tested one after the other, which is faster than any look-up.
const MAX_UNINDEXED: usize = 64;

/// The maximum length of a key.
const MAX_KEY_BYTES: usize = 4;

/// A set of pattern components with wildcards, such as `*.wal`.
#[derive(Debug, Default)]
pub(crate) struct WildcardSet {
    components: Vec<Component>,
    /// The components that are tested with every name.
    unindexed: Vec<usize>,
    by_key: HashMap<Box<[u8]>, Vec<usize>>,
}

impl WildcardSet {
    pub(crate) fn new(components: Vec<Component>) -> Self {
        if components.len() <= MAX_UNINDEXED {
            return Self { unindexed: (0..components.len()).collect(), components, by_key: HashMap::new() };
        }

        let mut counts: HashMap<&[u8], usize> = HashMap::new();
        for key in components.iter().flat_map(possible_keys) {
            let count = counts.entry(key).or_default();
            *count = count.saturating_add(1);
        }
        let (mut unindexed, mut by_key) = (Vec::new(), HashMap::<Box<[u8]>, Vec<usize>>::new());
        for (index, component) in components.iter().enumerate() {
            // Choose the rarest key, so that a name which contains the key has to be tested with few components.
            match possible_keys(component).min_by_key(|key| counts.get(key)) {
                Some(key) => by_key.entry(key.into()).or_default().push(index),
                None => unindexed.push(index),
            }
        }
        Self { components, unindexed, by_key }
    }

    /// Writes the indexes of the components that match `name` to `matching`, in ascending order.
    pub(crate) fn find(&self, name: &[u8], matching: &mut Vec<usize>) {
        let is_match = |index: &usize| self.components.get(*index).is_some_and(|component| component.matches(name));
        matching.clear();
        if self.by_key.is_empty() {
            return matching.extend(self.unindexed.iter().copied().filter(is_match));
        }
        self.add_candidates(name, matching);
        matching.retain(is_match);
    }

    /// Adds the components that have to be tested with `name`.
    fn add_candidates(&self, name: &[u8], candidates: &mut Vec<usize>) {
        let keys = (1..=MAX_KEY_BYTES).flat_map(|bytes| name.windows(bytes));
        candidates.extend(keys.filter_map(|key| self.by_key.get(key)).flatten().chain(&self.unindexed));
        candidates.sort_unstable();
        candidates.dedup();
    }
}

/// Returns the substrings by which a component could be indexed.
fn possible_keys(component: &Component) -> impl Iterator<Item = &[u8]> {
    let texts = component.required_texts().into_iter().filter(|text| !text.is_empty());
    texts.flat_map(|text| text.windows(text.len().min(MAX_KEY_BYTES)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pattern::Pattern;

    #[test]
    fn a_name_is_tested_with_few_of_many_components_and_finds_all_matches() {
        let texts = (0..1000).map(|number| format!("*{number:04}*.txt"));
        let texts = texts.chain(["f*", "*7.t?t", "[e-g]?*", "*[0-9]", r"*\**"].map(str::to_owned));
        let components: Vec<Component> =
            texts.map(|text| Pattern::parse(text).unwrap().alternatives[0][0].clone()).collect();
        let set = WildcardSet::new(components.clone());

        for name in ["f000017.txt", "f012345.txt", "0999.txt", "a*b", "x9", ""].map(str::as_bytes) {
            let expected: Vec<usize> = (0..components.len()).filter(|index| components[*index].matches(name)).collect();
            let (mut matching, mut candidates) = (Vec::new(), Vec::new());
            set.find(name, &mut matching);
            set.add_candidates(name, &mut candidates);
            assert_eq!(matching, expected);
            assert!(candidates.len() <= 10, "{}", candidates.len());
        }
    }
}
