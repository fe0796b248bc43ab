//! Finds the largest directories and files, in bounded memory.

use std::collections::{HashMap, HashSet};

use veritar_core::{clipped_path, parent_path};

/// Beyond this many directories, the smaller half is forgotten. A directory that is seen again then starts from zero.
const MAX_TRACKED: usize = 1 << 15;
const MAX_DEPTH: usize = 12;
const MAX_DIRECTORY_BYTES: usize = 512;
const MAX_LISTED: usize = 20;

/// A file, or a directory with everything below it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SizedPath {
    /// The path in the archive.
    pub path: Vec<u8>,
    /// The size of the content.
    pub bytes: u64,
    /// The number of files.
    pub files: u64,
}

#[derive(Default)]
pub(super) struct Sizes {
    /// The last files, which are all in one directory.
    run: SizedPath,
    /// The bytes and files of each directory.
    directories: HashMap<Vec<u8>, (u64, u64)>,
    files: Vec<SizedPath>,
}

impl Sizes {
    pub(super) fn add(&mut self, path: &[u8], bytes: u64) {
        let path = clipped_path(path);
        if self.run.path != parent_path(path) {
            self.end_run();
            self.run.path = parent_path(path).to_vec();
        }
        self.run.bytes = self.run.bytes.saturating_add(bytes);
        self.run.files += 1;

        let rank = self.files.partition_point(|file| file.bytes >= bytes);
        if rank < MAX_LISTED && bytes > 0 {
            self.files.insert(rank, SizedPath { path: path.to_vec(), bytes, files: 1 });
            self.files.truncate(MAX_LISTED);
        }
    }

    fn end_run(&mut self) {
        let run = std::mem::take(&mut self.run);
        let ends = memchr::memchr_iter(b'/', &run.path).chain([run.path.len()]);
        for end in ends.take(MAX_DEPTH).filter(|end| (1..=MAX_DIRECTORY_BYTES).contains(end)) {
            let (bytes, files) = self.directories.entry(run.path[..end].to_vec()).or_default();
            (*bytes, *files) = (bytes.saturating_add(run.bytes), *files + run.files);
        }
        if self.directories.len() > MAX_TRACKED {
            let mut sizes: Vec<u64> = self.directories.values().map(|(bytes, _)| *bytes).collect();
            let median = *sizes.select_nth_unstable(MAX_TRACKED / 2).1;
            self.directories.retain(|path, (bytes, _)| *bytes > median || run.path.starts_with(path));
        }
    }

    /// Returns the directories and the files.
    pub(super) fn finish(mut self) -> (Vec<SizedPath>, Vec<SizedPath>) {
        self.end_run();
        let fills_parent = |path: &[u8], bytes: u64| {
            self.directories.get(parent_path(path)).is_some_and(|(all, _)| bytes >= all - all / 10)
        };
        let filling = self.directories.iter().filter(|(path, (bytes, _))| fills_parent(path, *bytes));
        let filled: HashSet<&[u8]> = filling.map(|(path, _)| parent_path(path)).collect();
        let telling =
            self.directories.iter().filter(|(path, (bytes, _))| *bytes > 0 && !filled.contains(path.as_slice()));
        let mut directories: Vec<_> =
            telling.map(|(path, &(bytes, files))| SizedPath { path: path.clone(), bytes, files }).collect();
        directories.sort_by(|left, right| right.bytes.cmp(&left.bytes).then_with(|| left.path.cmp(&right.path)));
        directories.truncate(MAX_LISTED);
        (directories, self.files)
    }
}
