//! All files of an archive with their digests, to compare them with lists that may come later.

use veritar_core::{ChecksumAlgorithm, Entry, EntryKind, Limits, parent_path, to_usize};

use super::{BackupPart, Content, FileTable, resolve};
use crate::evidence::Evidence;
use crate::result::ProbeResult;

/// Memory for the files of an archive that no rule set recognises yet. Few archives have checksums.
const MAX_EARLY_BYTES: usize = 16 << 20;

/// Collects the members of an archive up to a limit of memory.
#[derive(Debug, Default)]
pub struct ArchiveFiles {
    members: FileTable,
    /// Files that were not added, because nothing needed them then.
    skipped: u64,
    max_bytes: usize,
    is_full: bool,
    /// The archives of the same PostgreSQL backup beside this one, by the start of their names. `None` if that is not known.
    beside: Option<Vec<String>>,
}

impl ArchiveFiles {
    /// Starts without files.
    pub fn new(limits: &Limits) -> Self {
        let max_bytes = to_usize(limits.checksum_bytes);
        Self { max_bytes, ..Self::default() }
    }

    /// Adds a file with its digests.
    pub fn add_file(&mut self, offset: u64, result: &ProbeResult) {
        let sha256 = result.sha256.as_ref().map(|digest| (ChecksumAlgorithm::Sha256, digest.as_slice()));
        for evidence in &result.evidence {
            let Evidence::Files(files) = evidence else { continue };
            for file in files.iter().filter(|_| !self.is_full) {
                let Content::Digests(digests) = file.content else { continue };
                self.members.add(file.path, file.size, offset, digests.iter().chain(sha256));
            }
        }
        self.limit();
    }

    /// Adds a member whose content is not compared: an archive that is read as a folder, a link, a directory. It replaces what was at
    /// its path.
    pub fn add_other(&mut self, path: &[u8], entry: &Entry<'_>) {
        let target = match entry.kind {
            // The target of a hard link is relative to the archive.
            EntryKind::Hardlink => resolve(&[], entry.link),
            EntryKind::Symlink => resolve(parent_path(path), entry.link),
            _ => None,
        };
        if !self.is_full {
            self.members.add_other(path, entry, target.as_deref());
            self.limit();
        }
    }

    /// Whether there is room for more files while no rule set recognises the archive.
    pub fn has_early_room(&self) -> bool {
        self.members.held_bytes() < MAX_EARLY_BYTES
    }

    /// Whether there is room for more directories and links while no rule set recognises the archive. They are far fewer
    /// than the files, and a server does not start without some of them.
    pub fn has_early_room_for_directories(&self) -> bool {
        self.members.held_bytes() < MAX_EARLY_BYTES.saturating_mul(2)
    }

    /// States which parts of a PostgreSQL backup are in archives beside this one.
    pub fn set_beside(&mut self, parts: &[BackupPart]) {
        self.beside = Some(parts.iter().map(|part| part.stem().to_owned()).collect());
    }

    /// Whether the archive `STEM.tar` is beside this one; `None` if that is not known.
    pub(super) fn is_beside(&self, stem: &str) -> Option<bool> {
        self.beside.as_ref().map(|beside| beside.iter().any(|known| known == stem))
    }

    /// Counts a file that is not added.
    pub fn skip_file(&mut self) {
        self.skipped = self.skipped.saturating_add(1);
    }

    /// Frees the memory at the limit. Nothing can be compared then.
    fn limit(&mut self) {
        if self.members.held_bytes() > self.max_bytes {
            self.is_full = true;
            self.members = FileTable::default();
        }
    }

    pub(super) fn members(&self) -> &FileTable {
        &self.members
    }

    pub(super) fn skipped(&self) -> u64 {
        self.skipped
    }

    /// Whether there were too many files.
    pub(super) fn is_full(&self) -> bool {
        self.is_full
    }
}
