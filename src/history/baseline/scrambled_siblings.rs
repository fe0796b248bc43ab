//! Finds the directories that may hold the ciphertext of one that is gone.
//!
//! If ransomware renames both a directory and its files, nothing connects the two directories but their parent and the
//! night. That is too little for an alarm. It is enough to expect the old directory, however young it was, so that its
//! loss is reported and its last copy stays.

use std::collections::BTreeMap;

use veritar_core::parent_path_str;

use super::comparison::Baseline;
use super::readable::is_watched;
use super::severity::MIN_FILES;
use crate::census::{Census, Item};

/// The new directories of a backup in which most files look encrypted.
pub(super) struct ScrambledSiblings {
    /// The highest number of scrambled files in one of them, by the name of the parent.
    files_by_parent: BTreeMap<String, u64>,
}

impl ScrambledSiblings {
    /// Searches `census`, and the increments without listings that `baseline` has seen before it.
    pub(super) fn new(baseline: &Baseline, census: &Census) -> Self {
        let is_new = |name: &str| baseline.items.get(name).is_none_or(|known| known.absence.is_some());
        let in_census = census.items.iter().filter_map(|(name, item)| {
            let is_scrambled = is_watched(item) && item.scrambled > item.readable_files();
            (is_scrambled && is_new(name)).then_some((name, item.scrambled))
        });
        // The ciphertext may have been deleted since, also from the directory in which it was made.
        let in_increments = baseline.arrivals.iter().filter_map(|(name, arrivals)| {
            let (readable, scrambled) = (arrivals.readable(), arrivals.scrambled);
            let is_in_place = may_be_replaced(readable, scrambled, census.items.get(name));
            ((scrambled > readable && is_new(name)) || is_in_place).then_some((name, scrambled))
        });

        let mut files_by_parent = BTreeMap::new();
        for (name, scrambled) in in_census.chain(in_increments).filter(|(name, _)| !name.is_empty()) {
            let files: &mut u64 = files_by_parent.entry(parent_path_str(name).to_owned()).or_default();
            *files = scrambled.max(*files);
        }
        Self { files_by_parent }
    }

    /// Whether one of them may have replaced the directory `name`, which had this many `readable` files, and is `now`.
    pub(super) fn may_have_replaced(&self, name: &str, readable: u64, now: Option<&Item>) -> bool {
        let explains = |scrambled: &u64| may_be_replaced(readable, *scrambled, now);
        self.files_by_parent.get(parent_path_str(name)).is_some_and(explains)
    }
}

/// Whether a directory has lost half of its `readable` files, and these `scrambled` ones may be their ciphertext. Its
/// name can still be there `now`, for a ransom note or an application's next files.
fn may_be_replaced(readable: u64, scrambled: u64, now: Option<&Item>) -> bool {
    let left = now.map_or(0, Item::readable_files);
    let fall = readable.saturating_sub(left);
    fall >= MIN_FILES && fall >= left && scrambled.saturating_mul(2) >= fall
}
