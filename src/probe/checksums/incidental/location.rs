//! Finds the files that an incidental list names, because they are not always relative to the list's directory.

use std::borrow::Cow;

use veritar_core::{ChecksumAlgorithm, normalized, parent_path};

use crate::checksums::disk::{Disk, RestoredFile, joined};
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
    /// The files that the list names with relative paths, and those with absolute paths.
    tables: [Cow<'l, FileTable>; 2],
}

impl<'l> LocatedList<'l> {
    /// Returns `None` if a later member has replaced the list, as `tar --append` can do.
    pub(super) fn new(source: &'l MemberEvidence, list: &'l ChecksumList, disk: &Disk<'_>) -> Option<Self> {
        let path = normalized(&source.path);
        let is_replaced = disk.at(&path).is_some_and(|last| last.file.offset > source.offset);
        if is_replaced {
            return None;
        }
        let tables = [&list.files, &list.absolute].map(|files| located(Cow::Borrowed(files), &path, disk));
        Some(Self { source, list, path, offset: source.offset, tables })
    }

    /// Locates the list as it appears at `link`, which is a hard link to `source`. Snapshots by `rsync --link-dest`
    /// share their lists in this way, and each link describes the files of its own directory.
    pub(super) fn for_link(
        link: File<'l>,
        source: &'l MemberEvidence,
        list: &'l ChecksumList,
        disk: &Disk<'_>,
    ) -> Self {
        let source_path = normalized(&source.path);
        let mut files = FileTable::default();
        for file in list.files.iter() {
            let FileContent::Digests(digests) = file.content else { continue };
            let path = match below(file.path, parent_path(&source_path)) {
                Some(name) => Cow::Owned(joined(parent_path(link.path), name)),
                None => Cow::Borrowed(file.path),
            };
            files.add(&path, file.size, 0, digests.iter());
        }

        let tables = [Cow::Owned(files), Cow::Borrowed(&list.absolute)].map(|files| located(files, link.path, disk));
        Self { source, list, path: Cow::Borrowed(link.path), offset: link.offset, tables }
    }

    pub(super) fn files(&self) -> impl Iterator<Item = File<'_>> {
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
    let is_confirmed = |listed: File<'_>| {
        let pair = disk.file(listed.path).and_then(|found| digests(listed, found));
        let is_sidecar = list_path.strip_prefix(listed.path).is_some_and(|suffix| suffix.starts_with(b"."));
        pair.is_some_and(|(expected, actual)| is_sidecar || expected == actual)
    };
    match relocated(list_path, &files, disk) {
        Some(relocated) if relocated.iter().any(is_confirmed) => Cow::Owned(relocated),
        _ => files,
    }
}

/// Returns the expected and the actual SHA-256 of a listed file, if both are known.
pub(super) fn digests<'f>(listed: File<'f>, found: RestoredFile<'f>) -> Option<(&'f [u8], &'f [u8])> {
    sha256_of(listed).zip(sha256_of(found.file))
}

fn sha256_of(file: File<'_>) -> Option<&[u8]> {
    let FileContent::Digests(digests) = file.content else { return None };
    let (_, digest) = digests.iter().find(|(algorithm, _)| *algorithm == ChecksumAlgorithm::Sha256)?;
    Some(digest)
}
