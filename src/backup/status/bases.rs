//! Finds the archives that the increments of a job build on, in all named directories.
//!
//! An archive counts as present while its receipt is, because it may only have been moved to other storage.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::name_words;
use veritar_history::document::Receipt;

/// The result of searching for the full backup of an increment that names no base.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FullBackup {
    Found,
    /// The archive may not be an increment, or another backup may be its base.
    Doubtful,
    Missing,
}

/// The receipts of the backups that have passed, by the names of their archives.
pub(super) struct Bases<'r>(BTreeMap<&'r str, &'r Receipt>);

impl<'r> Bases<'r> {
    pub(super) fn new(receipts: impl Iterator<Item = &'r Receipt>) -> Self {
        Self(receipts.map(|receipt| (receipt.archive.as_str(), receipt)).collect())
    }

    /// Returns the backups outside a job that its `receipts` build on, each before those that need it.
    pub(super) fn outside(&self, receipts: &[&Receipt]) -> Vec<&'r Receipt> {
        let mut known: BTreeSet<&str> = receipts.iter().map(|receipt| receipt.archive.as_str()).collect();
        let mut bases = Vec::new();
        for receipt in receipts {
            let chain = std::iter::successors(self.base_of(receipt), |link| self.base_of(link));
            let newest_first: Vec<&Receipt> = chain.take_while(|link| known.insert(&link.archive)).collect();
            bases.extend(newest_first.into_iter().rev());
        }
        bases
    }

    fn base_of(&self, receipt: &Receipt) -> Option<&'r Receipt> {
        self.0.get(receipt.chain.as_ref()?.builds_on.last()?.as_str()).copied()
    }

    /// Looks for the base of the `first` archive of a series. It can be in another directory, or have another name.
    pub(super) fn full_backup_of(&self, first: &Receipt) -> FullBackup {
        let Some(chain) = first.chain.as_ref().filter(|chain| chain.is_incremental) else { return FullBackup::Found };
        let is_earlier_full = |other: &&Receipt| {
            other.product == first.product && other.created <= first.created && !other.is_incremental()
        };
        let candidates: Vec<&Receipt> = self.0.values().copied().filter(is_earlier_full).collect();
        // The jobs of one backup have names such as `site-full` and `site-daily`.
        if candidates.iter().any(|full| name_words(&full.family).next() == name_words(&first.family).next()) {
            return FullBackup::Found;
        }
        // Without tar's snapshot file, the level of a first archive may only be a guess.
        if candidates.is_empty() && chain.snapshot.is_some() { FullBackup::Missing } else { FullBackup::Doubtful }
    }
}
