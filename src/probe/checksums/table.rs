//! Stores millions of files with their sizes and digests in little memory.
//!
//! The rows of a table form small blocks. Each full block is compressed and moved to a [`Spool`].

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::{Buf as _, Bytes};
use veritar_core::{ChecksumAlgorithm, Entry, EntryKind, UNKNOWN_SIZE, known_size};
use veritar_io::{Spool, SpooledPiece};

/// A block ends with the row that reaches this size. Looking up one file may have to unpack a whole block.
const BLOCK_BYTES: usize = 8 << 10;

/// The rows up to this size count fully towards the limit on memory. The others are in a temporary file, and count
/// for a fraction of their size.
const FULLY_CHARGED_BYTES: usize = 16 << 20;
const SPOOLED_DIVISOR: usize = 8;

const REGULAR: u8 = 0;
const HARD_LINK: u8 = 1;
const SYMLINK: u8 = 2;
const OTHER: u8 = 3;
const UNHASHED: u8 = 4;

/// A list of files. Callers limit its size with [`Self::held_bytes`].
#[derive(Debug, Clone, Default)]
pub struct FileTable {
    /// Present once a block is full.
    spool: Option<Arc<BlockSpool>>,
    blocks: Vec<SpooledPiece>,
    last_block: Vec<u8>,
    row_bytes: usize,
    /// The size of the blocks that the spool has in memory.
    unwritten_bytes: usize,
    len: usize,
}

#[derive(Debug, Default)]
struct BlockSpool {
    spool: Spool,
    has_read_error: AtomicBool,
}

/// The position of a row in its table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row(u32);

impl Row {
    fn new(block: usize, start: usize) -> Option<Self> {
        block.checked_mul(BLOCK_BYTES)?.checked_add(start)?.try_into().ok().map(Self)
    }

    pub(super) fn block(self) -> usize {
        veritar_core::to_usize(self.0) / BLOCK_BYTES
    }

    /// Reads the row from its block.
    pub(super) fn read(self, block: &Bytes) -> Option<File> {
        let mut rest = block.clone();
        take(&mut rest, veritar_core::to_usize(self.0) % BLOCK_BYTES)?;
        read_row(&mut rest)
    }
}

/// The properties of a file, apart from its path and content.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct FileHeader {
    pub(super) size: Option<u64>,
    pub(super) offset: u64,
    pub(super) modified: i64,
}

impl FileHeader {
    /// Describes a member.
    pub(super) fn of(entry: &Entry<'_>) -> Self {
        Self { size: entry.content_bytes().and_then(known_size), offset: entry.offset, modified: entry.mtime.seconds }
    }
}

/// A file of a [`FileTable`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct File {
    /// Its path in the archive, normalised.
    pub path: Bytes,
    /// Its size, if known.
    pub size: Option<u64>,
    /// The offset of the member in the archive, or 0 for a line of a list.
    pub offset: u64,
    /// The modification time of the member, in seconds since 1970.
    pub modified: i64,
    /// The digests of a regular file, or the target of a link.
    pub content: FileContent,
    kind: u8,
}

impl File {
    pub(super) fn header(&self) -> FileHeader {
        FileHeader { size: self.size, offset: self.offset, modified: self.modified }
    }
}

/// Describes the content of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileContent {
    /// A symbolic link. It has the content of the file that is at this path once everything is extracted.
    Symlink(Bytes),
    /// A hard link. It has the content of the file that is at this path when the link is extracted.
    HardLink(Bytes),
    /// A directory, device or pipe, which has permissions but no content.
    Nothing { mode: u32 },
    /// A regular file with these digests.
    Digests(PackedDigests),
}

/// A sequence of digests. Each is preceded by one byte, the index of its algorithm in [`ChecksumAlgorithm::ALL`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackedDigests(Bytes);

impl FileTable {
    /// The amount that counts towards the limit `checksum-bytes`. It does not depend on the order of the rows.
    pub fn held_bytes(&self) -> usize {
        if Row::new(self.blocks.len(), BLOCK_BYTES).is_none() {
            return usize::MAX;
        }
        let spooled_bytes = self.row_bytes.saturating_sub(FULLY_CHARGED_BYTES);
        let charged = self.row_bytes.min(FULLY_CHARGED_BYTES).saturating_add(spooled_bytes / SPOOLED_DIVISOR);
        charged.max(self.unwritten_bytes)
    }

    /// Adds a file whose time does not matter.
    pub fn add<'d>(
        &mut self,
        path: &[u8],
        size: Option<u64>,
        offset: u64,
        digests: impl IntoIterator<Item = (ChecksumAlgorithm, &'d [u8])>,
    ) {
        self.add_member(path, FileHeader { size, offset, modified: 0 }, digests);
    }

    /// Adds a regular file with its digests.
    pub(super) fn add_member<'d>(
        &mut self,
        path: &[u8],
        header: FileHeader,
        digests: impl IntoIterator<Item = (ChecksumAlgorithm, &'d [u8])>,
    ) {
        self.add_row(REGULAR, path, header, |block| {
            for (algorithm, digest) in digests {
                let number = ChecksumAlgorithm::ALL.iter().position(|known| *known == algorithm);
                block.push(number.and_then(|number| u8::try_from(number).ok()).unwrap_or(u8::MAX));
                block.extend_from_slice(digest);
            }
        });
    }

    /// Adds a regular file whose digests may be computed later.
    pub(super) fn add_unhashed(&mut self, path: &[u8], header: FileHeader) {
        self.add_row(UNHASHED, path, header, |_| {});
    }

    /// Removes and returns the files that [`Self::add_unhashed`] has added.
    pub(super) fn take_unhashed(&mut self) -> impl Iterator<Item = File> + use<> {
        let all = std::mem::replace(self, self.without_rows());
        for file in all.iter().filter(|file| file.kind != UNHASHED) {
            self.add_row(file.kind, &file.path, file.header(), |block| match &file.content {
                FileContent::Symlink(target) | FileContent::HardLink(target) => block.extend_from_slice(target),
                FileContent::Digests(PackedDigests(digests)) => block.extend_from_slice(digests),
                FileContent::Nothing { mode } => block.extend_from_slice(&mode.to_le_bytes()),
            });
        }
        let rows = (0..=all.blocks.len()).flat_map(move |index| all.rows_of_block(index));
        rows.map(|(_, file)| file).filter(|file| file.kind == UNHASHED)
    }

    /// Returns an empty table that shares the spool, so that it also shows a read error of this one.
    fn without_rows(&self) -> Self {
        Self { spool: self.spool.clone(), ..Self::default() }
    }

    /// Adds a member without content of its own. `target` is the path that a link leads to, if it is in the archive.
    pub fn add_other(&mut self, path: &[u8], entry: &Entry<'_>, target: Option<&[u8]>) {
        let mode = entry.mode.to_le_bytes();
        let (kind, content) = match (entry.kind, target) {
            (EntryKind::Hardlink, Some(target)) => (HARD_LINK, target),
            (EntryKind::Symlink, Some(target)) => (SYMLINK, target),
            _ => (OTHER, &mode[..]),
        };
        let header = FileHeader { size: None, ..FileHeader::of(entry) };
        self.add_row(kind, path, header, |block| block.extend_from_slice(content));
    }

    fn add_row(&mut self, kind: u8, path: &[u8], header: FileHeader, write_content: impl FnOnce(&mut Vec<u8>)) {
        let block = &mut self.last_block;
        let start = block.len();
        block.push(kind);
        block.extend_from_slice(&header.size.unwrap_or(UNKNOWN_SIZE).to_le_bytes());
        block.extend_from_slice(&header.offset.to_le_bytes());
        block.extend_from_slice(&header.modified.to_le_bytes());
        write_field(block, |block| block.extend_from_slice(path));
        write_field(block, write_content);
        self.row_bytes = self.row_bytes.saturating_add(block.len().saturating_sub(start));
        self.len = self.len.saturating_add(1);

        if block.len() >= BLOCK_BYTES {
            let spool = &self.spool.get_or_insert_default().spool;
            self.blocks.push(spool.append(&lz4_flex::compress_prepend_size(block)));
            self.unwritten_bytes = spool.memory_bytes();
            block.clear();
        }
    }

    /// Returns the rows of a block. After an error, it has none, and [`Self::has_read_error`] is true.
    pub(super) fn block(&self, index: usize) -> Bytes {
        let Some((piece, blocks)) = self.blocks.get(index).zip(self.spool.as_ref()) else {
            return Bytes::copy_from_slice(&self.last_block);
        };
        let rows = blocks.spool.read(piece).ok().and_then(|packed| lz4_flex::decompress_size_prepended(&packed).ok());
        blocks.has_read_error.fetch_or(rows.is_none(), Ordering::Relaxed);
        rows.unwrap_or_default().into()
    }

    /// Whether files were left out of a result, because the temporary file could not be read.
    pub(super) fn has_read_error(&self) -> bool {
        self.spool.as_ref().is_some_and(|blocks| blocks.has_read_error.load(Ordering::Relaxed))
    }

    /// All files, in the order they were added.
    pub fn iter(&self) -> impl Iterator<Item = File> {
        self.rows().map(|(_, file)| file)
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = (Row, File)> {
        (0..=self.blocks.len()).flat_map(|index| self.rows_of_block(index))
    }

    fn rows_of_block(&self, index: usize) -> impl Iterator<Item = (Row, File)> + use<> {
        let mut rest = self.block(index);
        let block_bytes = rest.len();
        std::iter::from_fn(move || Row::new(index, block_bytes.saturating_sub(rest.len())).zip(read_row(&mut rest)))
    }

    /// Copies the regular files for which `new_path` returns a path, and stores them under that path.
    pub(super) fn renamed(&self, new_path: impl Fn(&[u8]) -> Option<Vec<u8>>) -> Self {
        let mut files = self.without_rows();
        for file in self.iter() {
            if let (Some(path), FileContent::Digests(digests)) = (new_path(&file.path), &file.content) {
                files.add(&path, file.size, 0, digests.iter());
            }
        }
        files
    }

    /// The number of files.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no file.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

impl PartialEq for FileTable {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for FileTable {}

/// Appends whatever `write` appends, preceded by its length.
fn write_field(block: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = block.len();
    block.extend_from_slice(&0_u32.to_le_bytes());
    write(block);
    if let Some((length, field)) = block.get_mut(start..).and_then(<[u8]>::split_first_chunk_mut) {
        *length = u32::try_from(field.len()).unwrap_or(u32::MAX).to_le_bytes();
    }
}

fn take(rest: &mut Bytes, length: usize) -> Option<Bytes> {
    (length <= rest.len()).then(|| rest.split_to(length))
}

fn read_field(rest: &mut Bytes) -> Option<Bytes> {
    let length = rest.try_get_u32_le().ok()?;
    take(rest, length.try_into().ok()?)
}

fn read_row(rest: &mut Bytes) -> Option<File> {
    let kind = rest.try_get_u8().ok()?;
    let size = known_size(rest.try_get_u64_le().ok()?);
    let offset = rest.try_get_u64_le().ok()?;
    let modified = rest.try_get_i64_le().ok()?;
    let path = read_field(rest)?;
    let mut field = read_field(rest)?;
    let content = match kind {
        REGULAR | UNHASHED => FileContent::Digests(PackedDigests(field)),
        HARD_LINK => FileContent::HardLink(field),
        SYMLINK => FileContent::Symlink(field),
        _ => FileContent::Nothing { mode: field.try_get_u32_le().ok()? },
    };
    Some(File { path, size, offset, modified, content, kind })
}

impl PackedDigests {
    /// Each digest with its algorithm.
    pub fn iter(&self) -> impl Iterator<Item = (ChecksumAlgorithm, &[u8])> {
        let mut rest = &self.0[..];
        std::iter::from_fn(move || {
            let (number, after) = rest.split_first()?;
            let algorithm = *ChecksumAlgorithm::ALL.get(usize::from(*number))?;
            let (digest, after) = after.split_at_checked(algorithm.digest_bytes())?;
            rest = after;
            Some((algorithm, digest))
        })
    }
}
