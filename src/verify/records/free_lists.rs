//! Finds the lists about an archive among thousands of *freely named* ones, such as `checksums-2026-12-31.sha256`.
//!
//! Their names match no archive, so each is read once, and is remembered by the hashes of the file names in it.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::SystemTime;

use veritar_core::composed;
use veritar_io::{ArchivePath, map_in_parallel};

use super::directory_cache::{list_version, read_list};

/// An archive is compared with at most this many lists that name it, and as many that may do so.
pub(super) const COMPARED_LISTS: usize = 8;

/// The number of lists to read in parallel, which hides the latency of object stores.
const PARALLEL_REQUESTS: usize = 16;

/// The lists of other directories are forgotten once this many are known.
const MAX_REMEMBERED: usize = 1 << 16;

struct ListSummary {
    version: Option<String>,
    modified: Option<SystemTime>,
    /// The sorted hashes of the file names.
    names: Vec<u64>,
    /// Whether all or a part of the list could not be read.
    is_doubtful: bool,
}

impl ListSummary {
    fn read(path: &ArchivePath) -> Self {
        let version = list_version(path);
        match read_list(path) {
            Ok(found) => {
                let (modified, list) = found.unwrap_or_default();
                let mut names: Vec<u64> = list.file_names().map(name_hash).collect();
                names.sort_unstable();
                Self { version, modified, names, is_doubtful: list.has_unclear_lines() }
            }
            Err(_) => Self { version: None, modified: None, names: Vec::new(), is_doubtful: true },
        }
    }
}

fn name_hash(name: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(composed(name).to_ascii_lowercase())
}

/// The lists that have been read, by their paths.
#[derive(Default)]
pub(super) struct KnownLists(HashMap<String, Arc<ListSummary>>);

/// The freely named lists of one directory, by their file names.
#[derive(Default)]
pub(super) struct FreeLists(BTreeMap<String, Arc<ListSummary>>);

impl KnownLists {
    /// Returns the lists with these `names` in the directory of `archive`. Only new and changed ones are read.
    pub(super) fn beside(&mut self, archive: &ArchivePath, names: &[String]) -> FreeLists {
        let paths: Vec<ArchivePath> = names.iter().filter_map(|name| archive.with_file_name(name)).collect();
        let summarize = |path: &ArchivePath| match self.0.get(&path.name()) {
            Some(known) if known.version.is_some() && known.version == list_version(path) => Arc::clone(known),
            _ => Arc::new(ListSummary::read(path)),
        };
        let summaries = match archive.file() {
            Some(_) => paths.iter().map(summarize).collect(),
            None => map_in_parallel(&paths, PARALLEL_REQUESTS, summarize),
        };

        if self.0.len() > MAX_REMEMBERED {
            self.0.clear();
        }
        let mut lists = FreeLists::default();
        for (path, summary) in paths.iter().zip(summaries) {
            self.0.insert(path.name(), Arc::clone(&summary));
            lists.0.insert(path.file_name().unwrap_or_default().to_owned(), summary);
        }
        lists
    }
}

impl FreeLists {
    /// Returns the file names of the lists that `archive` is compared with.
    pub(super) fn about(&self, archive: &ArchivePath) -> Vec<String> {
        let wanted = name_hash(archive.file_name().unwrap_or_default().as_bytes());
        let mut naming: Vec<_> = self.0.iter().filter(|(_, list)| list.names.binary_search(&wanted).is_ok()).collect();
        if naming.is_empty() {
            let doubtful = self.0.iter().rev().filter(|(_, list)| list.is_doubtful);
            return doubtful.take(COMPARED_LISTS).map(|(name, _)| name.clone()).collect();
        }

        // If the name is used every night, the list about this version is near to it in time. After a copy without
        // times, it is the last one.
        let last = naming.pop();
        let modified = archive.modified();
        naming.sort_by_key(|(_, list)| {
            list.modified
                .zip(modified)
                .and_then(|(list, archive)| list.max(archive).duration_since(list.min(archive)).ok())
        });
        naming.into_iter().take(COMPARED_LISTS - 1).chain(last).map(|(name, _)| name.clone()).collect()
    }
}
