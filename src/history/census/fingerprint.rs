//! Identifies some files of a directory, so that their return can be told from the arrival of other files.

use serde::{Deserialize, Serialize};

use super::sketch::long_hash;

const FILES: usize = 8;

/// If the directory has grown so much that fewer files can be looked up, their return is not proved.
const MIN_FOUND: usize = 3;

const UNUSED: u32 = u32::MAX;
const SIZE_BITS: u32 = 8;
const SIZE_MODULUS: u64 = 251;
const HEX_DIGITS: usize = 8;

/// The lowest values of a set of files, in order. Each has a hash of the path, and then a remainder of the size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub(crate) struct Fingerprint([u32; FILES]);

impl Default for Fingerprint {
    fn default() -> Self {
        Self([UNUSED; FILES])
    }
}

impl Fingerprint {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds the file `name` in a `directory`, whose name must not change from one backup to the next.
    pub(super) fn add_file(&mut self, directory: &str, name: &[u8], bytes: u64) {
        let path = (long_hash(long_hash(0, directory.as_bytes()), name) >> (u32::BITS + SIZE_BITS)) as u32;
        self.add(path << SIZE_BITS | (bytes % SIZE_MODULUS) as u32);
    }

    pub(super) fn merge(&mut self, other: Self) {
        for value in other.values() {
            self.add(value);
        }
    }

    /// Whether `later` has all of these paths that it can show, and most of them with the same size.
    pub(crate) fn is_found_in(self, later: Self) -> bool {
        let visible = self.visible_in(later);
        let has_all_paths = visible.iter().all(|own| later.has_path_of(*own));
        let unchanged = visible.iter().filter(|own| later.0.contains(own)).count();
        has_all_paths && unchanged * 2 > visible.len() && visible.len() >= MIN_FOUND.min(self.values().count())
    }

    /// Whether `later` has none of these paths, although it could show several.
    pub(crate) fn is_absent_from(self, later: Self) -> bool {
        let visible = self.visible_in(later);
        !later.is_empty() && visible.len() >= MIN_FOUND && !visible.iter().any(|own| later.has_path_of(*own))
    }

    fn visible_in(self, later: Self) -> Vec<u32> {
        let [.., limit] = later.0;
        self.values().filter(|value| value >> SIZE_BITS <= limit >> SIZE_BITS).collect()
    }

    fn has_path_of(self, value: u32) -> bool {
        self.values().any(|own| own >> SIZE_BITS == value >> SIZE_BITS)
    }

    fn add(&mut self, value: u32) {
        if value < self.0[FILES - 1] && !self.0.contains(&value) {
            self.0[FILES - 1] = value;
            self.0.sort_unstable();
        }
    }

    fn values(self) -> impl Iterator<Item = u32> {
        self.0.into_iter().filter(|value| *value != UNUSED)
    }
}

impl From<Fingerprint> for String {
    fn from(fingerprint: Fingerprint) -> Self {
        veritar_core::hex(&fingerprint.values().flat_map(u32::to_be_bytes).collect::<Vec<u8>>())
    }
}

impl From<String> for Fingerprint {
    fn from(text: String) -> Self {
        let parse = |digits: &[u8]| u32::from_str_radix(str::from_utf8(digits).ok()?, 16).ok();
        let mut fingerprint = Self::default();
        for value in text.as_bytes().chunks(HEX_DIGITS).filter_map(parse) {
            fingerprint.add(value);
        }
        fingerprint
    }
}
