//! Corrects the paths in a checksum list that is a member of the archive. [`NameMapping`] says when that is needed.

use veritar_core::{NameMapping, parent_path, spellings};

use super::FileTable;
use super::disk::{Disk, ancestors};

/// The files of a list with corrected paths.
pub(super) struct Relocated {
    pub(super) files: FileTable,
    /// Whether the files were found in another directory than the list says, and not just under another spelling.
    pub(super) is_moved: bool,
}

/// Corrects the `listed` files of the list at `path`. Returns `None` if there is nothing to correct.
pub(super) fn relocated(path: &[u8], listed: &FileTable, disk: &Disk<'_>) -> Option<Relocated> {
    let directory = parent_path(path);
    // The parser has put the list's directory in front of each name.
    let name_of = |path: &[u8]| below(path, directory).map_or_else(|| [b"/", path].concat(), <[u8]>::to_vec);
    let names = || listed.iter().map(|file| name_of(&file.path));
    let exists = |path: &[u8]| disk.at(path).is_some();

    let mapping = NameMapping::find(directory, ancestors(directory).skip(1), names, &exists);
    let is_moved = mapping.is_moved();
    if !is_moved && names().all(|name| spellings(&name).count() == 1) {
        return None;
    }
    let files = listed.renamed(|path| mapping.path(&name_of(path), &exists).or_else(|| Some(path.to_vec())));
    Some(Relocated { files, is_moved })
}

/// Returns `path` relative to `directory`, or `None` if it is not inside that directory.
pub(super) fn below<'p>(path: &'p [u8], directory: &[u8]) -> Option<&'p [u8]> {
    if directory.is_empty() { Some(path) } else { path.strip_prefix(directory)?.strip_prefix(b"/") }
}
