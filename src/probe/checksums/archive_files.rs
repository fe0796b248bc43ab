//! Records the files of an archive with their digests, because the checksum list that names them may come later.
//!
//! Only some rule sets compare checksums, and it can take many members until a rule set recognises the archive. Members
//! before that point are called *early*. They are recorded just in case.

use std::collections::{HashMap, VecDeque};

use veritar_core::{ChecksumAlgorithm, Entry, EntryKind, Limits, parent_path, to_usize};

use super::table::FileHeader;
use super::{BackupPart, EarlyFile, FileContent, FileTable, resolve};
use crate::evidence::Evidence;
use crate::result::ProbeResult;

/// Collects the members of an archive, up to the limit `checksum-bytes`.
#[derive(Debug, Default)]
pub struct ArchiveFiles {
    members: FileTable,
    /// Whether an early file was left to a second pass.
    has_unhashed_files: bool,
    /// The files whose probes have not finished, in the order of the archive.
    probed: VecDeque<FileHeader>,
    /// The highest offset of any member so far.
    last_offset: u64,
    /// For the offset of each hard link that was held back, the offset of the member after which it was delivered. In
    /// cpio, a hard link can precede the member with its content, and is only created together with that member.
    delayed_links: HashMap<u64, u64>,
    /// The number of files that were not recorded, because no rule needed them when they were read.
    skipped: u64,
    /// Whether a sparse file was recorded without digests.
    has_unhashed_sparse_file: bool,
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

    /// Notes that [`member_probe`](super::member_probe) has begun to read a file.
    pub fn begin_probed_file(&mut self, entry: &Entry<'_>) {
        self.probed.push_back(FileHeader::of(entry));
    }

    /// Adds the member at `offset`. `result` comes from [`member_probe`](super::member_probe), and has its digests.
    pub fn add_file(&mut self, offset: u64, result: &ProbeResult) {
        // The probe of an incomplete file has no result.
        let header = std::iter::from_fn(|| self.probed.pop_front()).find(|header| header.offset == offset);
        let modified = header.map_or(0, |header| header.modified);
        let sha256 = result.sha256.as_ref().map(|digest| (ChecksumAlgorithm::Sha256, digest.as_slice()));
        for evidence in &result.evidence {
            let Evidence::Files(files) = evidence else { continue };
            if self.is_full {
                break;
            }
            for file in files.iter() {
                let FileContent::Digests(digests) = file.content else { continue };
                let header = FileHeader { size: file.size, offset, modified };
                self.members.add_member(&file.path, header, digests.iter().chain(sha256));
            }
        }
        self.enforce_limit();
    }

    /// Adds a complete early file.
    pub fn add_early_file(&mut self, file: &EarlyFile, sha256: &[u8; 32]) {
        if !self.is_full {
            let crc32c = file.crc32c.to_le_bytes();
            let digests = [(ChecksumAlgorithm::Crc32c, &crc32c[..]), (ChecksumAlgorithm::Sha256, sha256)];
            self.members.add_member(&file.path, file.header, digests);
            self.enforce_limit();
        }
    }

    /// Adds a sparse file without its digests.
    pub fn add_sparse_file(&mut self, path: &[u8], entry: &Entry<'_>) {
        self.has_unhashed_sparse_file = true;
        self.members.add_member(path, FileHeader::of(entry), []);
        self.enforce_limit();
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

    /// Adds a complete early file whose digests are left to a second pass.
    pub fn add_unhashed_file(&mut self, file: &EarlyFile) {
        if !self.is_full {
            self.has_unhashed_files = true;
            self.members.add_unhashed(&file.path, file.header);
            self.enforce_limit();
        }
    }

    /// Whether a checksum list may need digests that have not been computed.
    pub fn lacks_needed_digests(&self) -> bool {
        self.has_list && self.has_unhashed_files && !self.is_full
    }

    /// Removes the files without digests, and returns them in the order of the archive. The caller must add each again.
    pub fn take_unhashed_files(&mut self) -> impl Iterator<Item = EarlyFile> + use<> {
        self.has_unhashed_files = false;
        let files = self.members.take_unhashed();
        files.map(|file| EarlyFile { path: file.path.to_vec(), header: file.header(), crc32c: 0 })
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
    pub(super) fn extraction_order(&self, offset: u64) -> u64 {
        // No member is as short as one byte.
        self.delayed_links.get(&offset).map_or(offset, |predecessor| predecessor.saturating_add(1))
    }

    pub(super) fn skipped(&self) -> u64 {
        self.skipped
    }

    pub(super) fn has_unhashed_sparse_file(&self) -> bool {
        self.has_unhashed_sparse_file
    }

    pub(super) fn max_bytes(&self) -> usize {
        self.max_bytes
    }

    /// Whether there were too many files.
    pub(super) fn is_full(&self) -> bool {
        self.is_full
    }
}
