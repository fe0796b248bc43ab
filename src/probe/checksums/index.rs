//! Finds the rows of several [`FileTable`]s by their paths, with 24 bytes of memory for each.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, RandomState};
use std::ops::{Bound, Range};

use bytes::Bytes;
use veritar_core::{split_path, to_u64, to_usize};

use super::table::Row;
use super::{ArchiveFiles, File, FileContent, FileTable};

/// The unpacked blocks take about 8 MiB.
const CACHED_BLOCKS: usize = 1024;

/// The memory for a directory or a hard link, apart from its path.
const DIRECTORY_BYTES: usize = 64;
const HARD_LINK_BYTES: usize = 32;

/// The time at which a file is extracted. All members of the archive come before the files of inner archives, which
/// are ordered by their table, and then by their row.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn(u64);

impl Turn {
    const FIRST_TABLE: u64 = 1 << 63;

    fn of(file: &File, table: usize, archive: &ArchiveFiles) -> Self {
        match table {
            0 => Self(archive.extraction_order(file.offset).min(Self::FIRST_TABLE)),
            _ => Self(Self::FIRST_TABLE.saturating_add(to_u64(table))),
        }
    }

    fn table(self) -> usize {
        to_usize(self.0.saturating_sub(Self::FIRST_TABLE))
    }
}

/// One row. The rows of one path are adjacent, in the order of their extraction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    directory: u32,
    /// The hash of the file name. Its seed is random, so nobody can craft a collision.
    name: u64,
    turn: Turn,
    row: Row,
}

impl Slot {
    fn key(&self) -> (u32, u64) {
        (self.directory, self.name)
    }
}

/// The number of a file in a [`FileIndex`].
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct FileId(usize);

/// A set of the files in an index.
#[derive(Default)]
pub(super) struct FileSet(Vec<bool>);

impl FileSet {
    /// Returns whether the file is new.
    pub(super) fn insert(&mut self, FileId(index): FileId) -> bool {
        self.0.resize(self.0.len().max(index.saturating_add(1)), false);
        self.0.get_mut(index).is_some_and(|is_present| !std::mem::replace(is_present, true))
    }

    pub(super) fn contains(&self, FileId(index): FileId) -> bool {
        self.0.get(index) == Some(&true)
    }
}

/// The index would exceed the limit `checksum-bytes`.
pub(super) struct TooManyFiles;

pub(super) struct FileIndex<'a> {
    archive: &'a ArchiveFiles,
    /// The members of the archive, followed by the files of each inner archive.
    tables: Vec<&'a FileTable>,
    directories: BTreeMap<Box<[u8]>, u32>,
    slots: Vec<Slot>,
    seed: RandomState,
    /// The file with the content of each hard link.
    link_targets: HashMap<FileId, FileId>,
    /// Unpacked blocks, by the numbers of their table and block.
    cache: RefCell<HashMap<(usize, usize), Bytes>>,
    held_bytes: usize,
}

impl<'a> FileIndex<'a> {
    pub(super) fn new(archive: &'a ArchiveFiles) -> Result<Self, TooManyFiles> {
        if archive.is_full() {
            return Err(TooManyFiles);
        }
        let mut index = Self {
            archive,
            tables: Vec::new(),
            directories: BTreeMap::new(),
            slots: Vec::new(),
            seed: RandomState::new(),
            link_targets: HashMap::new(),
            cache: RefCell::default(),
            held_bytes: 0,
        };
        index.extend([archive.members()])?;
        Ok(index)
    }

    /// Adds tables. Earlier [`FileId`]s become invalid.
    pub(super) fn extend(&mut self, tables: impl IntoIterator<Item = &'a FileTable>) -> Result<(), TooManyFiles> {
        let mut has_hard_links = !self.link_targets.is_empty();
        for table in tables {
            self.charge(table.len().saturating_mul(size_of::<Slot>()))?;
            self.slots.reserve_exact(table.len());
            for (row, file) in table.rows() {
                if matches!(file.content, FileContent::HardLink(_)) {
                    has_hard_links = true;
                    self.charge(HARD_LINK_BYTES)?;
                }
                let (directory, name) = split_path(&file.path);
                let directory = self.add_directory(directory)?;
                let turn = Turn::of(&file, self.tables.len(), self.archive);
                self.slots.push(Slot { directory, name: self.seed.hash_one(name), turn, row });
            }
            self.tables.push(table);
        }
        self.slots.sort_unstable();
        if has_hard_links {
            self.link_targets = self.resolve_hard_links();
        }
        Ok(())
    }

    fn charge(&mut self, bytes: usize) -> Result<(), TooManyFiles> {
        self.held_bytes = self.held_bytes.saturating_add(bytes);
        if self.held_bytes > self.archive.max_bytes() { Err(TooManyFiles) } else { Ok(()) }
    }

    fn add_directory(&mut self, path: &[u8]) -> Result<u32, TooManyFiles> {
        if let Some(number) = self.directories.get(path) {
            return Ok(*number);
        }
        self.charge(path.len().saturating_add(DIRECTORY_BYTES))?;
        let number = u32::try_from(self.directories.len()).map_err(|_| TooManyFiles)?;
        self.directories.insert(path.into(), number);
        Ok(number)
    }

    /// Finds the content that the target of each hard link had when the link was extracted.
    fn resolve_hard_links(&self) -> HashMap<FileId, FileId> {
        let mut targets = HashMap::new();
        for (number, table) in self.tables.iter().enumerate() {
            for (row, file) in table.rows() {
                let FileContent::HardLink(target) = &file.content else { continue };
                let time = (Turn::of(&file, number, self.archive), row);
                let link = self.last_with(&file.path, |slot| (slot.turn, slot.row) <= time);
                let target = self.last_with(target, |slot| (slot.turn, slot.row) < time);
                if let Some((link, target)) = link.zip(target) {
                    targets.insert(link, targets.get(&target).copied().unwrap_or(target));
                }
            }
        }
        targets
    }

    /// Returns the file that is extracted last to `path`.
    pub(super) fn find(&self, path: &[u8]) -> Option<FileId> {
        self.last_with(path, |_| true)
    }

    fn last_with(&self, path: &[u8], is_early_enough: impl Fn(&Slot) -> bool) -> Option<FileId> {
        let (directory, name) = split_path(path);
        let key = (*self.directories.get(directory)?, self.seed.hash_one(name));
        let end = self.slots.partition_point(|slot| slot.key() < key || (slot.key() == key && is_early_enough(slot)));
        let last = end.checked_sub(1)?;
        (self.slots.get(last)?.key() == key).then_some(FileId(last))
    }

    /// Returns a file, and the number of its table.
    pub(super) fn read(&self, FileId(index): FileId) -> Option<(File, usize)> {
        let Slot { turn, row, .. } = *self.slots.get(index)?;
        let table = self.tables.get(turn.table())?;
        let mut cache = self.cache.borrow_mut();
        if cache.len() > CACHED_BLOCKS {
            cache.clear();
        }
        let block = cache.entry((turn.table(), row.block())).or_insert_with(|| table.block(row.block()));
        Some((row.read(block)?, turn.table()))
    }

    pub(super) fn link_target(&self, link: FileId) -> Option<FileId> {
        self.link_targets.get(&link).copied()
    }

    pub(super) fn has_hard_links(&self) -> bool {
        !self.link_targets.is_empty()
    }

    pub(super) fn has_read_error(&self) -> bool {
        self.tables.iter().any(|table| table.has_read_error())
    }

    /// Returns the number of all rows.
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the directories with files whose paths begin with `start`, in sorted order.
    pub(super) fn directories_from(&self, start: Vec<u8>) -> impl Iterator<Item = &[u8]> {
        let later = self.directories.range::<[u8], _>((Bound::Included(&start[..]), Bound::Unbounded));
        later.map(|(path, _)| &**path).take_while(move |path| path.starts_with(&start))
    }

    /// Returns `directory` and its subdirectories, as far as they have files.
    pub(super) fn tree(&self, directory: &[u8]) -> impl Iterator<Item = &[u8]> + use<'_, 'a> {
        if directory.is_empty() {
            return None.into_iter().chain(self.directories_from(Vec::new()));
        }
        let itself = self.directories.get_key_value(directory).map(|(path, _)| &**path);
        itself.into_iter().chain(self.directories_from([directory, b"/"].concat()))
    }

    /// Returns the positions of all rows that are directly in `directory`.
    pub(super) fn rows_in(&self, directory: &[u8]) -> Range<usize> {
        let Some(number) = self.directories.get(directory) else { return 0..0 };
        let start = self.slots.partition_point(|slot| slot.directory < *number);
        start..self.slots.partition_point(|slot| slot.directory <= *number)
    }

    /// Returns the last file of each path that is directly in `directory`, in the order of their extraction.
    pub(super) fn files_in(&self, directory: &[u8]) -> Vec<FileId> {
        let key_at = |index: usize| self.slots.get(index).map(Slot::key);
        let last_rows = self.rows_in(directory).filter(|index| key_at(*index) != key_at(index.saturating_add(1)));
        let mut files: Vec<FileId> = last_rows.map(FileId).collect();
        files.sort_unstable_by_key(|FileId(index)| self.slots.get(*index).map(|slot| (slot.turn, slot.row)));
        files
    }
}
