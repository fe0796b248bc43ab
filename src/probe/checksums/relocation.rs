//! Lists whose names are not relative to their own folder: `sha256sum photos/* >photos/sums`, a folder that was renamed since then, or
//! whole paths of Windows.

use std::borrow::Cow;

use veritar_core::{parent_path, unix_name};

use super::disk::Disk;
use super::{ChecksumList, Content, FileTable};

/// Folders above that of a list in which its files are looked for.
const MAX_FOLDERS: usize = 16;

/// The files of a list with the paths at which the archive has them. `None` if the names are right, or if no file is found.
pub(super) fn relocated(path: &[u8], list: &ChecksumList, disk: &Disk<'_>) -> Option<FileTable> {
    if list.files.iter().any(|file| disk.at(file.path).is_some()) {
        return None;
    }
    let folder = parent_path(path);
    let names: Vec<Cow<'_, [u8]>> =
        list.files.iter().map(|file| unix_name(below(file.path, folder).unwrap_or(file.path))).collect();
    // The whole names below a folder, or the names without the folder that all of them begin with.
    let own = [(folder, 0), (folder, common_folder_bytes(&names))];
    let above = std::iter::successors(Some(folder), |folder| (!folder.is_empty()).then(|| parent_path(folder))).skip(1);
    let places = own.into_iter().chain(above.take(MAX_FOLDERS).map(|folder| (folder, 0)));
    let join = |(folder, skipped): (&[u8], usize), name: &[u8]| {
        let name = name.get(skipped..).unwrap_or_default();
        if folder.is_empty() { name.to_vec() } else { [folder, b"/", name].concat() }
    };
    let mut places = places.filter(|place| names.iter().any(|name| disk.at(&join(*place, name)).is_some()));
    let place = places.next()?;
    let mut files = FileTable::default();
    for (file, name) in list.files.iter().zip(&names) {
        let digests = if let Content::Digests(digests) = file.content { Some(digests) } else { None };
        files.add(&join(place, name), file.size, 0, digests.into_iter().flat_map(|digests| digests.iter()));
    }
    Some(files)
}

/// The rest of `path` below `folder`.
pub(super) fn below<'p>(path: &'p [u8], folder: &[u8]) -> Option<&'p [u8]> {
    if folder.is_empty() { Some(path) } else { path.strip_prefix(folder)?.strip_prefix(b"/") }
}

/// Length of the folder that all names begin with, and of its slash.
fn common_folder_bytes(names: &[Cow<'_, [u8]>]) -> usize {
    let Some((first, others)) = names.split_first() else { return 0 };
    let common = others.iter().fold(first.len(), |common, name| {
        let same = first.iter().zip(name.iter()).take_while(|(one, other)| one == other).count();
        common.min(same)
    });
    let slash = first.get(..common).and_then(|start| start.iter().rposition(|byte| *byte == b'/'));
    slash.map_or(0, |slash| slash.saturating_add(1))
}
