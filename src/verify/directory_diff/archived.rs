//! Holds the members of an archive as the tree that an extraction would create.

use std::borrow::Cow;

use veritar_archive::FileStatus;
use veritar_core::{EntryKind, Timestamp, normalized, to_u64};

use super::age::nanoseconds;
use crate::compare::members::{ComparedMember, MemberTable, TooManyMembers};

/// The memory for each member in addition to the table: its places in three sorted lists, and two flags.
const EXTRA_MEMBER_BYTES: usize = 14;

/// Collects the members of an archive or listing for [`compare_directory`](super::compare_directory).
#[derive(Debug)]
pub struct ArchivedMembers {
    table: MemberTable,
    count: usize,
    has_directories: bool,
    max_bytes: u64,
}

impl ArchivedMembers {
    /// Creates an empty collection. The entire comparison may use `max_bytes` of memory.
    pub fn new(max_bytes: u64) -> Self {
        Self { table: MemberTable::default(), count: 0, has_directories: false, max_bytes }
    }

    /// Takes the next member.
    ///
    /// # Errors
    /// Fails if the memory limit is exceeded.
    pub fn add(&mut self, mut member: ComparedMember<'_>) -> Result<(), TooManyMembers> {
        self.resolve_hard_link(&mut member);
        // The directories of an incremental archive have a size, because they contain a list of names.
        if member.kind != EntryKind::File {
            member.size = 0;
        }

        self.has_directories |= member.kind == EntryKind::Directory;
        self.count += 1;
        let is_stored = self.table.insert(&member);
        if is_stored && self.held_bytes() <= self.max_bytes { Ok(()) } else { Err(TooManyMembers) }
    }

    /// Turns a hard link into a copy of its target. On a disk, all names of a file look the same, whatever its type.
    fn resolve_hard_link(&self, member: &mut ComparedMember<'_>) {
        if member.kind != EntryKind::Hardlink {
            return;
        }
        let target = self.table.find(&normalized(&member.target)).and_then(|index| self.table.get(index));
        if let Some(target) = target.filter(|target| target.kind != EntryKind::Directory) {
            member.kind = target.kind;
            member.size = target.size;
            member.sha256 = target.sha256;
            member.target = Cow::Owned(target.target.into_owned());
        }
    }

    fn held_bytes(&self) -> u64 {
        to_u64(self.table.held_bytes() + self.count * EXTRA_MEMBER_BYTES)
    }
}

/// All members of an archive. Each has an index below [`Self::index_count`].
#[derive(Debug)]
pub(super) struct ArchivedTree {
    members: ArchivedMembers,
    /// The indices of the members, sorted by path. The members below one directory are therefore adjacent.
    sorted: Vec<u32>,
}

impl ArchivedTree {
    pub(super) fn new(members: ArchivedMembers) -> Self {
        let mut sorted: Vec<u32> = members.table.indexes().collect();
        sorted.sort_unstable_by_key(|index| members.table.path(*index));
        Self { members, sorted }
    }

    pub(super) fn index_count(&self) -> usize {
        self.members.count
    }

    /// Returns the memory that is left for the rest of the comparison.
    pub(super) fn free_bytes(&self) -> u64 {
        self.members.max_bytes.saturating_sub(self.members.held_bytes())
    }

    pub(super) fn get(&self, index: u32) -> Option<ComparedMember<'_>> {
        self.members.table.get(index)
    }

    pub(super) fn path(&self, index: u32) -> &[u8] {
        self.members.table.path(index)
    }

    /// Returns the member at `path` with its index.
    pub(super) fn find(&self, path: &[u8]) -> Option<(u32, ComparedMember<'_>)> {
        let index = self.members.table.find(path)?;
        Some((index, self.get(index)?))
    }

    /// Returns the indices of all members below `directory`, at any depth.
    pub(super) fn below(&self, directory: &[u8]) -> &[u32] {
        if directory.is_empty() {
            return &self.sorted;
        }
        let prefix = [directory, b"/"].concat();
        let first = self.sorted.partition_point(|index| self.path(*index) < prefix.as_slice());
        let rest = &self.sorted[first..];
        &rest[..rest.partition_point(|index| self.path(*index).starts_with(&prefix))]
    }

    /// Whether an extraction creates the directory `path`, either from its own member or for the members below it.
    pub(super) fn has_directory(&self, path: &[u8]) -> bool {
        match self.find(path) {
            _ if path.is_empty() => true,
            Some((_, member)) => member.kind == EntryKind::Directory,
            None => !self.below(path).is_empty(),
        }
    }

    /// Whether directories have members of their own. They do not in the output of `find -type f | tar -T -`.
    pub(super) fn stores_directories(&self) -> bool {
        self.members.has_directories
    }

    /// Returns the latest modification time of any member. Times after `now` are wrong, and are ignored.
    pub(super) fn newest_time(&self, now: jiff::Timestamp) -> Option<jiff::Timestamp> {
        let times = self.sorted.iter().filter_map(|index| self.get(*index)).map(|member| nanoseconds(member.mtime));
        let newest = times.filter(|time| (0..=now.as_nanosecond()).contains(time)).max()?;
        jiff::Timestamp::from_nanosecond(newest).ok()
    }
}

/// Whether a file has the type, the size and the modification time of `member`.
pub(super) fn has_same_header(file: &FileStatus, member: &ComparedMember<'_>) -> bool {
    let whole_seconds = Timestamp { nanoseconds: 0, ..file.modified };
    let has_same_time = member.mtime == file.modified || member.mtime == whole_seconds;
    file.kind == Some(member.kind) && file.size == member.size && has_same_time
}
