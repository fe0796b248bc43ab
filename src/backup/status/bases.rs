//! Checks that the archives which an incremental backup builds on still exist.
//!
//! An archive counts as present while its receipt is, because it may only have been moved to other storage.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{escaped_short, name_words};
use veritar_history::document::Receipt;

/// The reason why the last backup of a series may not be restorable.
pub(super) enum MissingBase {
    Certain(String),
    /// The archive may not be an increment, or another backup may be its base.
    Possible(String),
}

/// The receipts of the backups that have passed, in all named directories, by the names of their archives.
pub(super) struct Bases<'r>(BTreeMap<&'r str, &'r Receipt>);

impl<'r> Bases<'r> {
    pub(super) fn new(receipts: impl Iterator<Item = &'r Receipt>) -> Self {
        Self(receipts.map(|receipt| (receipt.archive.as_str(), receipt)).collect())
    }

    /// Follows the chain of `last` back to its full backup.
    pub(super) fn find_missing(&self, last: &'r Receipt) -> Option<MissingBase> {
        let mut visited = BTreeSet::new();
        let mut is_guess = false;
        let mut link = last;
        while link.may_be_incremental() && visited.insert(&link.archive) {
            is_guess |= !link.is_incremental();
            let chain = link.chain.as_ref().or(link.possible_chain.as_ref())?;
            let Some(base) = chain.builds_on.last() else { return self.find_missing_start(link) };
            let Some(receipt) = self.0.get(base.as_str()) else {
                let [own, base] = [&link.archive, base].map(|name| escaped_short(name.as_bytes()));
                return Some(if is_guess {
                    MissingBase::Possible(format!("{own} may need {base}, which is missing"))
                } else {
                    MissingBase::Certain(format!("{own} needs {base}, which is missing"))
                });
            };
            link = receipt;
        }
        None
    }

    /// Looks for the base of the `first` archive of a series. It can be in another directory, or have another name.
    fn find_missing_start(&self, first: &Receipt) -> Option<MissingBase> {
        let chain = first.chain.as_ref().filter(|chain| chain.is_incremental)?;
        let is_earlier_full = |other: &&Receipt| {
            other.product == first.product && other.created <= first.created && !other.is_incremental()
        };
        let candidates: Vec<&Receipt> = self.0.values().copied().filter(is_earlier_full).collect();
        // The jobs of one backup have names such as `site-full` and `site-daily`.
        if candidates.iter().any(|full| name_words(&full.family).next() == name_words(&first.family).next()) {
            return None;
        }

        let own = escaped_short(first.archive.as_bytes());
        // Without tar's snapshot file, the level of a first archive may only be a guess.
        Some(if candidates.is_empty() && chain.snapshot.is_some() {
            MissingBase::Certain(format!("{own} is incremental, and its full backup is missing"))
        } else {
            MissingBase::Possible(format!("{own} seems to be incremental, and no full backup of its series was found"))
        })
    }
}
