//! Finds the checksum lists in the directories above an archive, up to the one that the user has named.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Instant;

use veritar_io::ArchivePath;

use super::directory_cache::MAX_AGE;
use super::names::UnusualNames;

/// The number of directories whose lists are remembered. Archives are verified directory by directory.
const MAX_DIRECTORIES: usize = 256;

#[derive(Default)]
pub(crate) struct ListsAbove {
    pub(super) named: OnceLock<Vec<ArchivePath>>,
    /// The lists in each directory, and when it was read.
    known: Mutex<BTreeMap<ArchivePath, (Instant, Vec<ArchivePath>)>>,
}

impl ListsAbove {
    /// Returns each list above `archive`, with the path of the archive relative to that list.
    pub(super) fn of(&self, archive: &ArchivePath) -> Vec<(ArchivePath, PathBuf)> {
        let named = self.named.get().into_iter().flatten();
        let depth = named.filter_map(|directory| archive.depth_below(directory)).max().unwrap_or_default();
        let mut lists = Vec::new();
        let mut relative = PathBuf::from(archive.file_name().unwrap_or_default());
        let directories = std::iter::successors(archive.directory_as_file(), ArchivePath::directory_as_file);
        for directory in directories.take(depth.saturating_sub(1)) {
            let Some(name) = directory.file_name() else { break };
            relative = PathBuf::from(name).join(relative);
            lists.extend(self.next_to(&directory).into_iter().map(|list| (list, relative.clone())));
        }
        lists
    }

    /// Returns the lists in the directory that contains `file`.
    pub(crate) fn next_to(&self, file: &ArchivePath) -> Vec<ArchivePath> {
        // Replacing the file name by `x` gives the same key for all files in a directory.
        let Some(key) = file.with_file_name("x") else { return Vec::new() };
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, lists)) = known.get(&key).filter(|(read, _)| read.elapsed() < MAX_AGE) {
            return lists.clone();
        }

        let names: BTreeSet<String> = file.sibling_names().unwrap_or_default().into_iter().collect();
        let mut names = UnusualNames::new(&names).directory_lists;
        names.push(super::DIRECTORY_CHECKSUMS.to_owned());
        let mut lists: Vec<ArchivePath> = names.iter().filter_map(|name| file.with_file_name(name)).collect();
        lists.retain(|list| list.can_be_read_again() && !list.is_missing());
        if known.len() >= MAX_DIRECTORIES {
            known.clear();
        }
        known.insert(key, (Instant::now(), lists.clone()));
        lists
    }
}
