//! Gives the backups of a series the same paths, although each has its files in a directory with a random name.

use veritar_core::normalized;
use veritar_history::{Census, Essentials, Facts, TopDirectory};

use super::backup::Backup;
use crate::details::{Details, NoMemberList, ReceiveFile};
use crate::losses::Censuses;

/// This many of the newest backups show whether a name changes.
const COMPARED_BACKUPS: usize = 3;

pub(super) fn top_directory(backups: &[&Backup], censuses: Censuses<'_>) -> TopDirectory {
    if backups.len() < 2 {
        return TopDirectory::default();
    }
    let newest = backups.iter().rev().take(COMPARED_BACKUPS).filter_map(|backup| censuses(backup.record?));
    TopDirectory::of_series(&Vec::from_iter(newest.map(|census| census.common_directory().to_owned())))
}

pub(super) struct SeriesDetails<'a> {
    stored: &'a dyn Details,
    top: TopDirectory,
}

impl<'a> SeriesDetails<'a> {
    /// `backups` are intact, and sorted oldest first.
    pub(super) fn new(stored: &'a dyn Details, backups: &[&Backup]) -> Self {
        Self { stored, top: top_directory(backups, &|index| stored.census(index)) }
    }
}

impl Details for SeriesDetails<'_> {
    fn facts(&self, index: usize) -> Option<Facts> {
        self.stored.facts(index)
    }

    fn census(&self, index: usize) -> Option<Census> {
        Some(self.top.stable_census(self.stored.census(index)?))
    }

    fn essentials(&self, index: usize) -> Option<Essentials> {
        let mut essentials = self.stored.essentials(index)?;
        if self.top.is_random() {
            let census = self.stored.census(index)?;
            essentials.rename_directory(census.common_directory(), &self.top.stable_name(census.common_directory()));
        }
        Some(essentials)
    }

    fn for_each_file(&self, index: usize, receive: ReceiveFile<'_>) -> Result<(), NoMemberList> {
        self.stored.for_each_file(index, &mut |path, digest| receive(&self.top.stable_path(&normalized(path)), digest))
    }
}
