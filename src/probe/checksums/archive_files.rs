//! Records the files of an archive with their digests, because the checksum list that names them may come later.
//!
//! Only some rule sets compare checksums, and it can take many members until a rule set recognises the archive. Members
//! before that point are called *early*. They are recorded just in case, but get less memory.

use std::collections::HashMap;

use veritar_core::{ChecksumAlgorithm, Entry, EntryKind, Limits, known_size, parent_path, to_usize};

use super::{BackupPart, EarlyFile, FileContent, FileRow, FileTable, UnhashedFile, resolve};
use crate::evidence::Evidence;
use crate::result::ProbeResult;

/// The memory that files may use before any rule set has recognised the archive. It is small, because most archives
/// turn out to have no checksum list.
const MAX_EARLY_BYTES: usize = 16 << 20;

/// Collects the members of an archive, up to a memory limit.
#[derive(Debug, Default)]
pub struct ArchiveFiles {
    members: FileTable,
    /// The highest offset of any member so far.
    last_offset: u64,
    /// For the offset of each hard link that was held back, the offset of the member after which it was delivered. In
    /// cpio, a hard link can precede the member with its content, and is only created together with that member.
    delayed_links: HashMap<u64, u64>,
    /// The number of files that were not recorded, because no rule needed them when they were read.
    skipped: u64,
    max_bytes: usize,
    is_full: bool,
    has_list: bool,
    /// The other archives of the same PostgreSQL backup that are in the same directory, each by its
    /// [`BackupPart::stem`]. This is `None` if the other archives are unknown.
    sibling_archives: Option<Vec<String>>,
}

impl ArchiveFiles {
    /// Creates an empty collection.
    pub fn new(limits: &Limits) -> Self {
        let max_bytes = to_usize(limits.checksum_bytes);
        Self { max_bytes, ..Self::default() }
    }

    /// Notes that a member begins. Call it for every member, in the order in which the members are extracted.
    pub fn begin_member(&mut self, entry: &Entry<'_>) {
        self.last_offset = self.last_offset.max(entry.offset);
    }

    /// Adds the member at `offset`. `result` comes from [`member_probe`](super::member_probe), and has its digests.
    pub fn add_file(&mut self, offset: u64, result: &ProbeResult) {
        let sha256 = result.sha256.as_ref().map(|digest| (ChecksumAlgorithm::Sha256, digest.as_slice()));
        for evidence in &result.evidence {
            let Evidence::Files(files) = evidence else { continue };
            if self.is_full {
                break;
            }
            for file in files.iter() {
                let FileContent::Digests(digests) = file.content else { continue };
                self.members.add(file.path, file.size, offset, digests.iter().chain(sha256));
            }
        }
        self.enforce_limit();
    }

    /// Adds a complete file without its digests, unless there are too many. `path` must be normalised.
    ///
    /// The space for the digests is reserved at once. The limits therefore apply to the same files, whether the digests
    /// arrive soon, late or never.
    pub fn add_early_file(&mut self, path: &[u8], size: u64, offset: u64) -> Option<FileRow> {
        if self.is_full {
            return None;
        }
        let index = self.members.add_unhashed(path, known_size(size), offset);
        self.enforce_limit();
        Some(FileRow(index))
    }

    /// Stores the digests of an early file.
    pub fn set_digests(&mut self, file: &EarlyFile, sha256: &[u8; 32]) {
        if let Some(FileRow(index)) = file.row {
            self.members.set_digests(index, file.crc32c, sha256);
        }
    }

    /// Notes the checksum lists in the result of a probe.
    pub fn note_lists(&mut self, result: &ProbeResult) {
        for evidence in &result.evidence {
            if let Evidence::Checksums(list) = evidence {
                self.has_list |= !list.algorithms.is_empty();
            }
        }
    }

    /// Whether a list with checksums has turned up.
    pub fn has_list(&self) -> bool {
        self.has_list
    }

    /// Whether a checksum list may need digests that have not been computed.
    pub fn lacks_needed_digests(&self) -> bool {
        self.has_list && self.unhashed_after(None).is_some()
    }

    /// Returns the next early file that has no digests, in the order of the archive.
    pub fn unhashed_after(&self, previous: Option<FileRow>) -> Option<UnhashedFile<'_>> {
        let start = previous.map_or(0, |FileRow(index)| index.saturating_add(1));
        let (index, file) = self.members.next_unhashed(start)?;
        Some(UnhashedFile { row: FileRow(index), offset: file.offset, path: file.path, size: file.size })
    }

    /// Adds a member whose content is not compared, such as a link, a directory, or an inner archive that is treated as
    /// a directory. It replaces any earlier member with the same path.
    pub fn add_other(&mut self, path: &[u8], entry: &Entry<'_>) {
        let target = match entry.kind {
            // The target of a hard link is relative to the archive.
            EntryKind::Hardlink => resolve(&[], entry.link),
            EntryKind::Symlink => resolve(parent_path(path), entry.link),
            _ => None,
        };
        if !self.is_full {
            if entry.kind == EntryKind::Hardlink && entry.offset < self.last_offset {
                self.delayed_links.insert(entry.offset, self.last_offset);
            }
            self.members.add_other(path, entry, target.as_deref());
            self.enforce_limit();
        }
    }

    /// Whether there is room for more files while no rule set recognises the archive.
    pub fn has_early_room(&self) -> bool {
        self.members.held_bytes() < MAX_EARLY_BYTES
    }

    /// Like [`Self::has_early_room`], but for directories and links. They get extra room, because there are few of them
    /// and a PostgreSQL server needs some of them to start.
    pub fn has_early_room_for_directories(&self) -> bool {
        self.members.held_bytes() < MAX_EARLY_BYTES.saturating_mul(2)
    }

    /// Records which other archives of a PostgreSQL backup are in the same directory as this one.
    pub fn set_sibling_archives(&mut self, parts: &[BackupPart]) {
        self.sibling_archives = Some(parts.iter().map(|part| part.stem().to_owned()).collect());
    }

    /// Whether `STEM.tar` is in the same directory as this archive. Returns `None` if that is unknown.
    pub(crate) fn has_sibling(&self, stem: &str) -> Option<bool> {
        self.sibling_archives.as_ref().map(|sibling_archives| sibling_archives.iter().any(|known| known == stem))
    }

    /// Counts a file that is not recorded, because no rule needs it at this point.
    pub fn skip_file(&mut self) {
        self.skipped = self.skipped.saturating_add(1);
    }

    /// Drops all files once they exceed the memory limit. No comparison is possible after that.
    fn enforce_limit(&mut self) {
        if self.members.held_bytes() > self.max_bytes {
            self.is_full = true;
            self.members = FileTable::default();
        }
    }

    pub(super) fn members(&self) -> &FileTable {
        &self.members
    }

    /// Returns a key that sorts members, given by their offsets, in the order in which they are extracted.
    pub(super) fn extraction_order(&self, offset: u64) -> (u64, Option<u64>) {
        match self.delayed_links.get(&offset) {
            Some(&predecessor) => (predecessor, Some(offset)),
            None => (offset, None),
        }
    }

    pub(crate) fn skipped(&self) -> u64 {
        self.skipped
    }

    /// Whether there were too many files.
    pub(super) fn is_full(&self) -> bool {
        self.is_full
    }
}
