//! Finds the directories that may hold the ciphertext of one that is gone.
//!
//! If ransomware renames both a directory and its files, nothing connects the two directories but their parent and the
//! night. That is too little for an alarm. It is enough to expect the old directory, however young it was, so that its
//! loss is reported and its last copy stays.

use std::collections::BTreeMap;

use veritar_core::parent_path_str;

use super::readable::is_watched;
use super::severity::MIN_FILES;
use super::tracked::Tracked;
use crate::census::Census;

/// The new directories of a backup in which most files look encrypted.
pub(super) struct ScrambledSiblings<'a> {
    /// The highest number of scrambled files in one of them, by the name of the parent.
    files_by_parent: BTreeMap<&'a str, u64>,
}

impl<'a> ScrambledSiblings<'a> {
    pub(super) fn new(before: &BTreeMap<String, Tracked>, census: &'a Census) -> Self {
        let mut files_by_parent = BTreeMap::new();
        for (name, item) in &census.items {
            let is_new = || !name.is_empty() && before.get(name).is_none_or(|known| known.absence.is_some());
            if is_watched(item) && item.scrambled > item.readable_files() && is_new() {
                let files: &mut u64 = files_by_parent.entry(parent_path_str(name)).or_default();
                *files = item.scrambled.max(*files);
            }
        }
        Self { files_by_parent }
    }

    /// Whether one of them is large enough to have replaced the directory `name` with this many `readable` files.
    pub(super) fn may_have_replaced(&self, name: &str, readable: u64) -> bool {
        let scrambled = self.files_by_parent.get(parent_path_str(name));
        readable >= MIN_FILES && scrambled.is_some_and(|scrambled| scrambled.saturating_mul(2) >= readable)
    }
}
