//! Finds the files that an incidental list names, because they are not always relative to the list's directory.

use std::borrow::Cow;

use veritar_core::{ChecksumAlgorithm, normalized, parent_path};

use crate::checksums::disk::{Disk, joined};
use crate::checksums::relocation::{below, relocated};
use crate::checksums::{ChecksumList, File, FileContent, FileTable};
use crate::evidence::MemberEvidence;

/// A list whose files have the paths that they have in the archive.
pub(super) struct LocatedList<'l> {
    /// The member that holds the content of the list. For a hard link, that is the link's target.
    pub(super) source: &'l MemberEvidence,
    pub(super) list: &'l ChecksumList,
    /// The normalised path of the list itself.
    pub(super) path: Cow<'l, [u8]>,
    /// The offset of the member at `path`.
    pub(super) offset: u64,
    /// The modification time of that member, if it was recorded.
    modified: Option<i64>,
    /// The files that the list names with relative paths, and those with absolute paths.
    tables: [Cow<'l, FileTable>; 2],
}

impl<'l> LocatedList<'l> {
    /// Returns `None` if a later member has replaced the list, as `tar --append` can do.
    pub(super) fn new(source: &'l MemberEvidence, list: &'l ChecksumList, disk: &Disk<'_>) -> Option<Self> {
        let path = normalized(&source.path);
        let last = disk.at(&path).map(|last| last.file);
        let is_replaced = last.as_ref().is_some_and(|last| last.offset > source.offset);
        if is_replaced {
            return None;
        }
        let tables = [&list.files, &list.absolute].map(|files| located(Cow::Borrowed(files), &path, disk));
        Some(Self { source, list, path, offset: source.offset, modified: last.map(|last| last.modified), tables })
    }

    /// Locates the list as it appears at `link`, which is a hard link to `source`. Snapshots by `rsync --link-dest`
    /// share their lists in this way, and each link describes the files of its own directory.
    pub(super) fn for_link(link: &File, source: &'l MemberEvidence, list: &'l ChecksumList, disk: &Disk<'_>) -> Self {
        let source_path = normalized(&source.path);
        let files = list.files.renamed(|path| match below(path, parent_path(&source_path)) {
            Some(name) => Some(joined(parent_path(&link.path), name)),
            None => Some(path.to_vec()),
        });

        let tables = [Cow::Owned(files), Cow::Borrowed(&list.absolute)].map(|files| located(files, &link.path, disk));
        let path = Cow::Owned(link.path.to_vec());
        Self { source, list, path, offset: link.offset, modified: Some(link.modified), tables }
    }

    /// Compares the time of `file` with that of the list, in whole seconds. The result is `None` if that is unknown.
    pub(super) fn age_of(&self, file: &File) -> Option<std::cmp::Ordering> {
        self.modified.map(|modified| file.modified.cmp(&modified))
    }

    pub(super) fn files(&self) -> impl Iterator<Item = File> {
        self.tables.iter().flat_map(|files| files.iter())
    }

    /// The memory that the corrected paths use, in bytes.
    pub(super) fn held_bytes(&self) -> usize {
        self.tables.iter().map(|files| files.held_bytes()).fold(0, usize::saturating_add)
    }
}

/// Returns `files` with the paths that they have in the archive.
///
/// If no file is where the list says, its files are searched in other directories. An unrelated file there may have the
/// same name, so other paths need evidence: one of these files matches its digest, or the list is named after it.
fn located<'l>(files: Cow<'l, FileTable>, list_path: &[u8], disk: &Disk<'_>) -> Cow<'l, FileTable> {
    let is_confirmed = |listed: File| {
        let Some(found) = disk.file(&listed.path) else { return false };
        let is_sidecar = list_path.strip_prefix(&*listed.path).is_some_and(|suffix| suffix.starts_with(b"."));
        sha256_of(&listed).is_some_and(|expected| is_sidecar || Some(expected) == sha256_of(&found.file))
    };
    match relocated(list_path, &files, disk) {
        Some(relocated) if !relocated.is_moved || relocated.files.iter().any(is_confirmed) => {
            Cow::Owned(relocated.files)
        }
        _ => files,
    }
}

pub(super) fn sha256_of(file: &File) -> Option<&[u8]> {
    let FileContent::Digests(digests) = &file.content else { return None };
    let (_, digest) = digests.iter().find(|(algorithm, _)| *algorithm == ChecksumAlgorithm::Sha256)?;
    Some(digest)
}
