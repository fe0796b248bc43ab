//! Tests a name against many pattern components with wildcards, such as `*.wal`.
//!
//! An index selects the few components that a name can match, and only those are tested. A set of medium size, such as
//! that of the built-in rules, is indexed by the first and the last byte of a name.
//!
//! A large set is indexed by *keys*. The key of a component is a short substring that every matching name must contain.
//! For example, the key of `*.wal` is `.wal`, and `[0-9]*` has no key.

use std::collections::HashMap;

use veritar_core::to_usize;

use crate::leading_bytes::ByteSet;
use crate::pattern::Component;

/// Up to this many components are tested one after the other, which is faster than any look-up.
const MAX_UNINDEXED: usize = 12;

/// Up to this many components are indexed by bytes. With more, too many of them share their first and last byte.
const MAX_INDEXED_BY_BYTES: usize = 512;

/// The maximum length of a key.
const MAX_KEY_BYTES: usize = 4;

/// The number of components in a [`ByteIndex`], which has one bit for each.
const GROUP_SIZE: usize = 64;

/// Bytes with the same remainder share a row of a [`ByteIndex`], which keeps it small.
const BYTE_CLASSES: usize = 64;

/// A set of pattern components with wildcards, such as `*.wal`.
#[derive(Debug, Default)]
pub(crate) struct WildcardSet {
    components: Vec<Component>,
    /// For each component, the [`class_bits`] of the bytes that a matching name must have.
    required_classes: Vec<u64>,
    index: Index,
}

#[derive(Debug, Default)]
enum Index {
    #[default]
    None,
    /// Each item covers the next [`GROUP_SIZE`] components.
    Bytes(Vec<ByteIndex>),
    Keys(KeyIndex),
}

impl WildcardSet {
    pub(crate) fn new(components: Vec<Component>) -> Self {
        let index = match components.len() {
            count if count <= MAX_UNINDEXED => Index::None,
            count if count <= MAX_INDEXED_BY_BYTES => {
                Index::Bytes(components.chunks(GROUP_SIZE).map(ByteIndex::new).collect())
            }
            _ => Index::Keys(KeyIndex::new(&components)),
        };
        let required_classes = components.iter().map(|component| class_bits(&component.required_texts().concat()));
        Self { required_classes: required_classes.collect(), components, index }
    }

    /// Writes the indexes of the components that match `name` to `matching`, in ascending order.
    pub(crate) fn find(&self, name: &[u8], matching: &mut Vec<usize>) {
        matching.clear();
        self.add_candidates(name, matching);
        let absent_classes = if matching.is_empty() { 0 } else { !class_bits(name) };
        matching.retain(|&index| {
            self.required_classes[index] & absent_classes == 0 && self.components[index].matches(name)
        });
    }

    /// Adds the components that have to be tested with `name`.
    fn add_candidates(&self, name: &[u8], candidates: &mut Vec<usize>) {
        match &self.index {
            Index::None => candidates.extend(0..self.components.len()),
            Index::Bytes(groups) => {
                for (group, first_index) in groups.iter().zip((0_usize..).step_by(GROUP_SIZE)) {
                    let mut bits = group.candidates(name);
                    while bits != 0 {
                        candidates.push(first_index.saturating_add(to_usize(bits.trailing_zeros())));
                        bits &= bits.wrapping_sub(1);
                    }
                }
            }
            Index::Keys(keys) => keys.add_candidates(name, candidates),
        }
    }
}

/// For each byte, the components that can match a name which begins with it, and those for a name which ends with it.
#[derive(Debug)]
struct ByteIndex {
    by_first: [u64; BYTE_CLASSES],
    by_last: [u64; BYTE_CLASSES],
}

impl ByteIndex {
    fn new(components: &[Component]) -> Self {
        let mut index = Self { by_first: [0; BYTE_CLASSES], by_last: [0; BYTE_CLASSES] };
        for (position, component) in components.iter().enumerate() {
            let (prefix, suffix) = component.affixes();
            let (first, last) = component.outer_bytes();
            set_bit(&mut index.by_first, prefix.first(), first, position);
            set_bit(&mut index.by_last, suffix.last(), last, position);
        }
        index
    }

    /// Returns a bit for each component that `name` may match.
    fn candidates(&self, name: &[u8]) -> u64 {
        // An empty name can only match components without affixes, which are in every row.
        let row = |rows: &[u64], byte: Option<&u8>| rows.get(byte.map_or(0, class_of)).copied().unwrap_or_default();
        row(&self.by_first, name.first()) & row(&self.by_last, name.last())
    }
}

/// Returns a bit for the remainder of each byte.
fn class_bits(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |bits, byte| bits | 1 << (usize::from(*byte) % BYTE_CLASSES))
}

fn class_of(byte: &u8) -> usize {
    // Digits are moved to the rows of capital letters, which are much rarer in names than small ones.
    usize::from(if byte.is_ascii_digit() { byte ^ 0x20 } else { *byte }) % BYTE_CLASSES
}

/// Sets the bit at `position` in the row of the `required` byte, or else in those of all `allowed` bytes.
fn set_bit(rows: &mut [u64], required: Option<&u8>, allowed: ByteSet, position: usize) {
    if let (None, ByteSet::Ascii(_)) = (required, allowed) {
        let bytes = (0..0x80).filter(|byte| allowed.contains(*byte));
        return bytes.for_each(|byte| set_bit(rows, Some(&byte), allowed, position));
    }
    let selected = match required.map(class_of) {
        Some(class) => rows.get_mut(class..=class).unwrap_or_default(),
        None => rows,
    };
    for row in selected {
        *row |= 1 << position;
    }
}

#[derive(Debug, Default)]
struct KeyIndex {
    by_key: HashMap<Box<[u8]>, Vec<usize>>,
    /// The components that are tested with every name.
    without_key: Vec<usize>,
}

impl KeyIndex {
    fn new(components: &[Component]) -> Self {
        let mut counts: HashMap<&[u8], usize> = HashMap::new();
        for key in components.iter().flat_map(possible_keys) {
            let count = counts.entry(key).or_default();
            *count = count.saturating_add(1);
        }
        let mut keys = Self::default();
        for (index, component) in components.iter().enumerate() {
            // Choose the rarest key, so that a name which contains the key has to be tested with few components.
            match possible_keys(component).min_by_key(|key| counts.get(key)) {
                Some(key) => keys.by_key.entry(key.into()).or_default().push(index),
                None => keys.without_key.push(index),
            }
        }
        keys
    }

    fn add_candidates(&self, name: &[u8], candidates: &mut Vec<usize>) {
        let keys = (1..=MAX_KEY_BYTES).flat_map(|bytes| name.windows(bytes));
        candidates.extend(keys.filter_map(|key| self.by_key.get(key)).flatten().chain(&self.without_key));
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
    fn an_index_by_bytes_finds_all_matches() {
        let affixes = ["", "a", "b", "!", "ab", "é"];
        let texts = affixes.iter().flat_map(|prefix| affixes.map(|suffix| (prefix, suffix)));
        let texts =
            texts.flat_map(|(prefix, suffix)| ["*", "?", "*b*"].map(|middle| format!("{prefix}{middle}{suffix}")));
        let components: Vec<Component> =
            texts.map(|text| Pattern::parse(text).unwrap().alternatives[0][0].clone()).collect();
        let set = WildcardSet::new(components.clone());
        assert!(matches!(&set.index, Index::Bytes(groups) if groups.len() == 2));

        for name in affixes.iter().flat_map(|start| affixes.map(|end| format!("{start}b{end}"))).chain([String::new()])
        {
            let is_match = |index: &usize| components[*index].matches(name.as_bytes());
            let mut matching = Vec::new();
            set.find(name.as_bytes(), &mut matching);
            assert_eq!(matching, (0..components.len()).filter(is_match).collect::<Vec<_>>(), "{name}");
        }
    }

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
