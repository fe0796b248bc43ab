//! Stores files with their sizes and digests compactly, because a database server can have a million files.

use veritar_core::{ChecksumAlgorithm, Entry, EntryKind};

/// A list of files whose paths and digests share one buffer. Callers limit its size with [`Self::held_bytes`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileTable {
    /// The path of each file, followed by its digests or, for a link, by its target.
    bytes: Vec<u8>,
    rows: Vec<Row>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Row {
    /// The end of the file's path in [`FileTable::bytes`]. The path starts where the previous row ends.
    path_end: usize,
    /// The end of the file's digests or link target in [`FileTable::bytes`].
    end: usize,
    size: Option<u64>,
    offset: u64,
    kind: RowKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RowKind {
    File,
    /// A regular file with reserved space for its digests.
    Unhashed,
    HardLink,
    Symlink,
    Other {
        mode: u32,
    },
}

/// A file of a [`FileTable`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct File<'t> {
    /// Its path in the archive, normalised.
    pub path: &'t [u8],
    /// Its size, if known.
    pub size: Option<u64>,
    /// Offset of the member in the archive; 0 if it has none.
    pub offset: u64,
    /// The digests of a regular file, or the target of a link.
    pub content: FileContent<'t>,
}

/// Describes the content of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileContent<'t> {
    /// A symbolic link. It has the content of the file that is at this path once everything is extracted.
    Symlink(&'t [u8]),
    /// A hard link. It has the content of the file that is at this path when the link is extracted.
    HardLink(&'t [u8]),
    /// A directory, device or pipe, which has permissions but no content.
    Nothing { mode: u32 },
    /// A regular file with these digests.
    Digests(PackedDigests<'t>),
}

/// A sequence of digests. Each is preceded by one byte, the index of its algorithm in [`ChecksumAlgorithm::ALL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PackedDigests<'t>(&'t [u8]);

impl FileTable {
    /// The memory that the table uses, in bytes.
    pub fn held_bytes(&self) -> usize {
        self.bytes.capacity().saturating_add(self.rows.capacity().saturating_mul(size_of::<Row>()))
    }

    /// Adds a file with its digests.
    pub fn add<'d>(
        &mut self,
        path: &[u8],
        size: Option<u64>,
        offset: u64,
        digests: impl IntoIterator<Item = (ChecksumAlgorithm, &'d [u8])>,
    ) {
        self.bytes.extend_from_slice(path);
        let path_end = self.bytes.len();
        for (algorithm, digest) in digests {
            let number = ChecksumAlgorithm::ALL.iter().position(|known| *known == algorithm);
            self.bytes.push(number.and_then(|number| u8::try_from(number).ok()).unwrap_or(u8::MAX));
            self.bytes.extend_from_slice(digest);
        }
        self.rows.push(Row { path_end, end: self.bytes.len(), size, offset, kind: RowKind::File });
    }

    /// Adds a file whose CRC-32C and SHA-256 may follow later. Returns its index.
    pub(super) fn add_unhashed(&mut self, path: &[u8], size: Option<u64>, offset: u64) -> usize {
        let index = self.rows.len();
        self.add(path, size, offset, [(ChecksumAlgorithm::Crc32c, &[0; 4][..]), (ChecksumAlgorithm::Sha256, &[0; 32])]);
        if let Some(row) = self.rows.last_mut() {
            row.kind = RowKind::Unhashed;
        }
        index
    }

    /// Completes a file that [`Self::add_unhashed`] has added.
    pub(super) fn set_digests(&mut self, index: usize, crc32c: u32, sha256: &[u8; 32]) {
        let Some(row) = self.rows.get_mut(index) else { return };
        let Some(digests) = self.bytes.get_mut(row.path_end..row.end) else { return };
        if let Some(([_, first @ ..], [_, second @ ..])) = digests.split_first_chunk_mut::<5>() {
            *first = crc32c.to_le_bytes();
            second.copy_from_slice(sha256);
            row.kind = RowKind::File;
        }
    }

    /// Returns the first file without digests whose index is at least `start`, together with that index.
    pub(super) fn next_unhashed(&self, start: usize) -> Option<(usize, File<'_>)> {
        let (index, row) = self.rows.iter().enumerate().skip(start).find(|(_, row)| row.kind == RowKind::Unhashed)?;
        let previous = index.checked_sub(1).and_then(|previous| self.rows.get(previous));
        Some((index, self.file(row, previous.map_or(0, |previous| previous.end))))
    }

    /// Adds a member without content of its own. `target` is the path that a link leads to, if it is in the archive.
    pub fn add_other(&mut self, path: &[u8], entry: &Entry<'_>, target: Option<&[u8]>) {
        let (kind, target) = match (entry.kind, target) {
            (EntryKind::Hardlink, Some(target)) => (RowKind::HardLink, target),
            (EntryKind::Symlink, Some(target)) => (RowKind::Symlink, target),
            _ => (RowKind::Other { mode: entry.mode }, &[][..]),
        };
        self.bytes.extend_from_slice(path);
        let path_end = self.bytes.len();
        self.bytes.extend_from_slice(target);
        self.rows.push(Row { path_end, end: self.bytes.len(), size: None, offset: entry.offset, kind });
    }

    /// All files, in the order they were added.
    pub fn iter(&self) -> impl Iterator<Item = File<'_>> {
        let starts = std::iter::once(0).chain(self.rows.iter().map(|row| row.end));
        self.rows.iter().zip(starts).map(|(row, start)| self.file(row, start))
    }

    fn file(&self, row: &Row, start: usize) -> File<'_> {
        let rest = self.bytes.get(row.path_end..row.end).unwrap_or_default();
        File {
            path: self.bytes.get(start..row.path_end).unwrap_or_default(),
            size: row.size,
            offset: row.offset,
            content: match row.kind {
                RowKind::File => FileContent::Digests(PackedDigests(rest)),
                RowKind::Unhashed => FileContent::Digests(PackedDigests(&[])),
                RowKind::HardLink => FileContent::HardLink(rest),
                RowKind::Symlink => FileContent::Symlink(rest),
                RowKind::Other { mode } => FileContent::Nothing { mode },
            },
        }
    }

    /// The number of files.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether there is no file.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }
}

impl<'t> PackedDigests<'t> {
    /// Each digest with its algorithm.
    pub fn iter(self) -> impl Iterator<Item = (ChecksumAlgorithm, &'t [u8])> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (number, after) = rest.split_first()?;
            let algorithm = *ChecksumAlgorithm::ALL.get(usize::from(*number))?;
            let (digest, after) = after.split_at_checked(algorithm.digest_bytes())?;
            rest = after;
            Some((algorithm, digest))
        })
    }
}
