//! A hash table that takes hardly more memory than the hashes in it, for the millions of paths and names of an archive.
//!
//! Most of them are only compared, so their hashes are kept instead: 80 bits with random keys. Nobody can craft a collision, and 16
//! million keys have one by chance in one of 10^10 runs.
//!
//! The slots are sorted by hash. Each hash lies in the slot that it would have if all were spread evenly, or in one of the next. So the
//! table can grow by an eighth in place, where those of the standard library double and hold the old and the new table meanwhile. Small
//! tables grow by half, which moves fewer hashes.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, Hash, RandomState};

/// Slots that are added at once, at least.
const MIN_ADDED: usize = 64;
/// Slots of a table that is small: some ten megabytes.
const MAX_SMALL_SLOTS: usize = 1 << 19;
/// Slots after those that hashes are spread over, for hashes that find the last ones taken. More are added where these do not suffice.
const SPARE_SLOTS: usize = 64;

/// The hash of a key, valid for one [`HashIndex`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct KeyHash {
    /// Not zero, which marks an empty slot. In bytes, because a number would be aligned and take more memory.
    high: [u8; 8],
    low: [u8; 2],
}

impl KeyHash {
    fn number(self) -> u64 {
        u64::from_ne_bytes(self.high)
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Slot<T> {
    hash: KeyHash,
    value: T,
}

impl<T> Slot<T> {
    fn is_empty(&self) -> bool {
        self.hash.number() == 0
    }
}

/// Small values by the hashes of their keys. Values should consist of bytes, so that they need no alignment.
#[derive(Debug, Default)]
pub struct HashIndex<T> {
    hashers: [RandomState; 2],
    slots: Vec<Slot<T>>,
    /// The slots that hashes are spread over, without the spare ones.
    spread: usize,
    len: usize,
}

impl<T: Copy + Default> HashIndex<T> {
    /// Number of keys.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no key.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Memory for the slots.
    pub fn held_bytes(&self) -> usize {
        self.slots.capacity().saturating_mul(size_of::<Slot<T>>())
    }

    /// The hash of a key.
    pub fn hash(&self, key: impl Hash) -> KeyHash {
        let [high, low] = self.hashers.each_ref().map(|hasher| hasher.hash_one(&key));
        let [one, two, ..] = low.to_ne_bytes();
        KeyHash { high: high.max(1).to_ne_bytes(), low: [one, two] }
    }

    /// The value of a key.
    pub fn get(&self, hash: KeyHash) -> Option<T> {
        let slot = self.slots.get(self.find(hash))?;
        (slot.hash == hash).then_some(slot.value)
    }

    /// Sets the value of a key, and returns the one that it had.
    pub fn insert(&mut self, hash: KeyHash, value: T) -> Option<T> {
        let mut position = self.find(hash);
        if let Some(slot) = self.slots.get_mut(position).filter(|slot| slot.hash == hash) {
            return Some(std::mem::replace(&mut slot.value, value));
        }
        // Above four fifths, the way to the next empty slot gets long.
        if self.len >= self.spread / 5 * 4 {
            self.grow();
            position = self.find(hash);
        }
        let is_empty = |slot: &Slot<T>| slot.is_empty();
        let following = self.slots.get(position..).unwrap_or_default();
        let empty = position.saturating_add(following.iter().position(is_empty).unwrap_or(following.len()));
        if empty == self.slots.len() {
            self.slots.push(Slot::default());
        }
        self.slots.copy_within(position..empty, position.saturating_add(1));
        if let Some(slot) = self.slots.get_mut(position) {
            *slot = Slot { hash, value };
        }
        self.len = self.len.saturating_add(1);
        None
    }

    /// The slot that holds a hash or, if none does, the one where it belongs.
    fn find(&self, hash: KeyHash) -> usize {
        let first = first_slot(hash, self.spread);
        let slots = self.slots.get(first..).unwrap_or_default();
        let is_here = |slot: &Slot<T>| slot.is_empty() || slot.hash == hash || slot.hash.number() > hash.number();
        first.saturating_add(slots.iter().position(is_here).unwrap_or(slots.len()))
    }

    /// Adds slots, and moves all hashes from the first to the last.
    fn grow(&mut self) {
        let share = if self.spread < MAX_SMALL_SLOTS { 2 } else { 8 };
        self.spread = self.spread.saturating_add(self.spread / share).saturating_add(MIN_ADDED);
        let slots = self.spread.saturating_add(SPARE_SLOTS).max(self.slots.len());
        // Exactly, because a vector would double.
        self.slots.reserve_exact(slots.saturating_sub(self.slots.len()));
        self.slots.resize(slots, Slot::default());
        // Hashes between their old place and their new one.
        let mut moving: VecDeque<Slot<T>> = VecDeque::new();
        let mut position = 0_usize;
        while let Some(slot) = self.slots.get_mut(position) {
            if !slot.is_empty() {
                moving.push_back(*slot);
            }
            let is_here = |slot: &Slot<T>| first_slot(slot.hash, self.spread) <= position;
            *slot = moving.pop_front_if(|slot| is_here(slot)).unwrap_or_default();
            position = position.saturating_add(1);
        }
        self.slots.extend(moving);
    }
}

/// The first slot that a hash may have, if hashes are spread over `slots`.
fn first_slot(hash: KeyHash, slots: usize) -> usize {
    let spread = u128::from(hash.number()) * (slots as u128);
    (spread >> 64) as usize
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    #[test]
    fn values_are_those_of_a_map() {
        let (mut index, mut map) = (HashIndex::<u8>::default(), HashMap::new());
        for number in 0..200_000_u32 {
            // Some keys are repeated.
            let (key, value) = (number % 7 * number, (number % 251) as u8);
            let hash = index.hash(key);
            assert_eq!(index.get(hash), map.get(&key).copied());
            assert_eq!(index.insert(hash, value), map.insert(key, value));
        }
        assert_eq!(index.len(), map.len());
        assert!(map.iter().all(|(key, value)| index.get(index.hash(key)) == Some(*value)));
        assert_eq!(index.get(index.hash(u32::MAX)), None);
    }

    /// Hashes at both ends of the range, where slots are displaced past the last one.
    #[test]
    fn hashes_may_be_close_together() {
        for start in [1, u64::MAX / 2, u64::MAX - 999] {
            let mut index = HashIndex::<u8>::default();
            let hash =
                |number: u64| KeyHash { high: (start + number % 1000).to_ne_bytes(), low: [(number / 1000) as u8, 0] };
            for number in (0..2_000).rev() {
                assert_eq!(index.insert(hash(number), number as u8), None);
            }
            assert!((0..2_000).all(|number| index.get(hash(number)) == Some(number as u8)), "{start}");
            assert_eq!(index.len(), 2_000);
        }
    }

    #[test]
    fn a_key_takes_little_memory() {
        let mut index = HashIndex::<u8>::default();
        for number in 0..MAX_SMALL_SLOTS * 3 / 2 {
            index.insert(index.hash(number), 0);
            let (bytes, per_key) = (index.held_bytes(), if number < MAX_SMALL_SLOTS { 24 } else { 16 });
            assert!(number < 10_000 || bytes < number * per_key, "{bytes} bytes for {number} keys");
        }
    }
}
