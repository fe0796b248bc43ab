//! Summarises a set of names by its smallest hashes, which show that a directory or database has moved.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const HASHES: usize = 3;
const UNUSED: u16 = u16::MAX;

/// The three smallest 16-bit hashes of a set of names, as one number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "u64", into = "u64")]
pub(crate) struct Sketch([u16; HASHES]);

impl Default for Sketch {
    fn default() -> Self {
        Self([UNUSED; HASHES])
    }
}

impl Sketch {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn add(&mut self, hash: u16) {
        let [first, second, largest] = self.0;
        if hash < largest && hash != first && hash != second {
            self.0 = [first, second, hash];
            self.0.sort_unstable();
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        for hash in other.hashes() {
            self.add(hash);
        }
    }

    /// Whether most of these names are also in `other`.
    pub(crate) fn resembles(self, other: Self) -> bool {
        self.hashes().filter(|hash| other.0.contains(hash)).count() * 2 > self.hashes().count()
    }

    /// Whether `larger` can include most of these names. It shows nothing about hashes above its own.
    pub(crate) fn may_be_in(self, larger: Self) -> bool {
        let [.., limit] = larger.0;
        self.hashes().filter(|hash| *hash < limit && !larger.0.contains(hash)).count() * 2 <= self.hashes().count()
    }

    pub(crate) fn hashes(self) -> impl Iterator<Item = u16> {
        self.0.into_iter().filter(|hash| *hash != UNUSED)
    }
}

impl From<Sketch> for u64 {
    fn from(sketch: Sketch) -> Self {
        sketch.0.into_iter().fold(0, |number, hash| number << u16::BITS | Self::from(hash))
    }
}

impl From<u64> for Sketch {
    fn from(number: u64) -> Self {
        Self([2, 1, 0].map(|position| (number >> (position * u16::BITS)) as u16))
    }
}

/// Hashes a name. Stored censuses contain the results, so the function must not change.
pub(crate) fn short_hash(name: &[u8]) -> u16 {
    (long_hash(0, name) >> (u64::BITS - u16::BITS)) as u16
}

/// Like [`short_hash`]. The high bits of the result are the most random.
pub(crate) fn long_hash(seed: u64, name: &[u8]) -> u64 {
    /// 2^64 divided by the golden ratio, as in Fibonacci hashing.
    const MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;
    let mix = |hash: u64, word: u64| (hash.rotate_left(u32::BITS) ^ word).wrapping_mul(MULTIPLIER);
    let (words, rest) = name.as_chunks();
    let last_word = rest.iter().fold(1, |word, byte| word << u8::BITS | u64::from(*byte));
    words.iter().copied().map(u64::from_le_bytes).chain([last_word, 0]).fold(seed, mix)
}
