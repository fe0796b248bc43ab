//! Finds the files of a checksum list whose names are not relative to the list's own directory.
//!
//! This happens after `sha256sum photos/* >photos/sums`, when a directory was renamed after the list was written, or
//! when the list has absolute Windows paths.

use veritar_core::{parent_path, unix_name};

use super::FileTable;
use super::disk::{Disk, ancestors, joined};

/// The number of parent directories of the list in which its files are searched.
const MAX_PARENTS: usize = 16;

/// A way to map the names in a list to paths in the archive.
struct Relocation<'a> {
    /// The directory that the names are relative to.
    directory: &'a [u8],
    /// The length of the prefix that is removed from each name.
    prefix_bytes: usize,
}

impl Relocation<'_> {
    fn apply(&self, name: &[u8]) -> Vec<u8> {
        joined(self.directory, name.get(self.prefix_bytes..).unwrap_or_default())
    }
}

/// Returns the `listed` files of the list at `path` with corrected paths.
///
/// If even one listed file is where the list says, the paths are taken to be right, and the result is `None`. It is
/// also `None` if every attempted correction fails.
pub(super) fn relocated(path: &[u8], listed: &FileTable, disk: &Disk<'_>) -> Option<FileTable> {
    if listed.iter().any(|file| disk.at(&file.path).is_some()) {
        return None;
    }

    let directory = parent_path(path);
    // The parser has put the list's directory in front of each name. Remove it again, and convert Windows paths.
    let name_of = |path: &[u8]| unix_name(below(path, directory).unwrap_or(path)).into_owned();
    let names = || listed.iter().map(|file| name_of(&file.path));

    // Try the list's own directory, first with the full names and then without their common prefix. After that, try
    // each parent directory. The first candidate that finds any file is used.
    let mut candidates = vec![
        Relocation { directory, prefix_bytes: 0 },
        Relocation { directory, prefix_bytes: common_directory_bytes(names()) },
    ];
    for parent in ancestors(directory).skip(1).take(MAX_PARENTS) {
        candidates.push(Relocation { directory: parent, prefix_bytes: 0 });
    }
    let finds_a_file = |candidate: &Relocation<'_>| names().any(|name| disk.at(&candidate.apply(&name)).is_some());
    let relocation = candidates.into_iter().find(finds_a_file)?;
    Some(listed.renamed(|path| Some(relocation.apply(&name_of(path)))))
}

/// Returns `path` relative to `directory`, or `None` if it is not inside that directory.
pub(super) fn below<'p>(path: &'p [u8], directory: &[u8]) -> Option<&'p [u8]> {
    if directory.is_empty() { Some(path) } else { path.strip_prefix(directory)?.strip_prefix(b"/") }
}

/// Returns the length of the directory prefix that all names share, including its final slash.
fn common_directory_bytes(mut names: impl Iterator<Item = Vec<u8>>) -> usize {
    let Some(first) = names.next() else { return 0 };
    let common = names.fold(first.len(), |common, name| {
        let same = first.iter().zip(name.iter()).take_while(|(left, right)| left == right).count();
        common.min(same)
    });
    let slash = first.get(..common).and_then(|start| start.iter().rposition(|byte| *byte == b'/'));
    slash.map_or(0, |slash| slash.saturating_add(1))
}
