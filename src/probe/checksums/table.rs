//! Files with their sizes and digests, in little memory: a cluster of databases may have a million files.

use veritar_core::{ChecksumAlgorithm, Entry, EntryKind};

/// A list of files. It stops growing at its limit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileTable {
    /// For each file its path, then what [`Content`] says.
    bytes: Vec<u8>,
    rows: Vec<Row>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Row {
    /// End of the path, and of the whole row, in [`FileTable::bytes`].
    path_end: usize,
    end: usize,
    size: Option<u64>,
    offset: u64,
    kind: RowKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RowKind {
    File,
    HardLink,
    Symlink,
    Other { mode: u32 },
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
    /// What is known of its content.
    pub content: Content<'t>,
}

/// What is known of a file's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Content<'t> {
    /// It is that of the file that has this path at the end.
    Symlink(&'t [u8]),
    /// It is that of the file that has this path when the link is extracted.
    HardLink(&'t [u8]),
    /// There is none: a directory, a device or a pipe, with these permissions.
    Nothing { mode: u32 },
    /// Its digests.
    Digests(PackedDigests<'t>),
}

/// Digests one after the other, each after the number of its algorithm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PackedDigests<'t>(&'t [u8]);

impl FileTable {
    /// Memory that it uses.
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
        self.rows.iter().zip(starts).map(|(row, start)| {
            let rest = self.bytes.get(row.path_end..row.end).unwrap_or_default();
            File {
                path: self.bytes.get(start..row.path_end).unwrap_or_default(),
                size: row.size,
                offset: row.offset,
                content: match row.kind {
                    RowKind::File => Content::Digests(PackedDigests(rest)),
                    RowKind::HardLink => Content::HardLink(rest),
                    RowKind::Symlink => Content::Symlink(rest),
                    RowKind::Other { mode } => Content::Nothing { mode },
                },
            }
        })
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
