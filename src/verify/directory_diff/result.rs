//! Collects and presents the results of comparing a directory with its backup.

use veritar_core::{EntryKind, to_u64};

use super::archived::ArchivedTree;
use super::prefix::Alignment;
use super::start::BackupStart;
use crate::compare::members::{ComparedMember, MemberTable, Property, TooManyMembers};

/// The result for a file or directory that is not simply the same as its member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileState {
    /// It was there before the backup, and the archive lacks it.
    Missing,
    /// It has not changed since the backup began, but the member has another type, content or link target.
    Different,
    /// The directory is a copy of the archive, and lacks this member.
    Lost,
    /// The archive lacks it or has another version, and it may have changed after the backup began.
    Uncertain,
    /// It could not be compared, for example because it is unreadable.
    Unchecked,
    /// It was created, changed or moved after the backup began.
    Newer,
    /// Only its mode, owner or modification time differs.
    Metadata,
}

impl FileState {
    /// Returns the name of the state in all output formats.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Different => "different",
            Self::Lost => "lost",
            Self::Uncertain => "uncertain",
            Self::Unchecked => "unchecked",
            Self::Newer => "newer",
            Self::Metadata => "metadata",
        }
    }
}

/// The totals of a comparison. Links, pipes and devices count as files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DirectoryCounts {
    /// Files that are [`FileState::Missing`].
    pub missing: u64,
    /// Missing directories, without those inside other missing directories.
    pub missing_directories: u64,
    /// Files that are [`FileState::Different`].
    pub different: u64,
    /// Files and empty directories that are [`FileState::Lost`].
    pub lost: u64,
    /// Files that are [`FileState::Uncertain`].
    pub uncertain: u64,
    /// Uncertain directories, without those inside other directories that the archive lacks.
    pub uncertain_directories: u64,
    /// Files and directories that are [`FileState::Unchecked`].
    pub unchecked: u64,
    /// Files that are [`FileState::Newer`].
    pub newer: u64,
    /// Files that only the archive has, unless they are lost.
    pub deleted: u64,
    /// Files that the archive has with the same content.
    pub same: u64,
    /// Files and directories that are [`FileState::Metadata`]. The files are also counted in `same`.
    pub metadata: u64,
}

impl DirectoryCounts {
    /// Whether the backup provably lacks something, or a copy of it does.
    pub fn has_faults(&self) -> bool {
        self.missing + self.missing_directories + self.different + self.lost > 0
    }

    /// Whether there are mismatches that may or may not be faults of the backup.
    pub fn has_uncertain(&self) -> bool {
        self.uncertain + self.uncertain_directories > 0
    }

    /// Whether the comparison is enough to call a backup without faults complete.
    pub fn is_conclusive(&self) -> bool {
        !self.has_uncertain() && self.unchecked == 0 && self.same > 0
    }

    fn add(&mut self, state: FileState, is_directory: bool) {
        let count = match state {
            FileState::Missing if is_directory => &mut self.missing_directories,
            FileState::Missing => &mut self.missing,
            FileState::Different => &mut self.different,
            FileState::Lost => &mut self.lost,
            FileState::Uncertain if is_directory => &mut self.uncertain_directories,
            FileState::Uncertain => &mut self.uncertain,
            FileState::Unchecked => &mut self.unchecked,
            FileState::Newer => &mut self.newer,
            FileState::Metadata => &mut self.metadata,
        };
        *count += 1;
    }
}

/// The number of files in each state below a directory that the archive lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AbsentFiles {
    /// Files that are [`FileState::Missing`].
    pub missing: u64,
    /// Files that are [`FileState::Uncertain`].
    pub uncertain: u64,
    /// Files that are [`FileState::Newer`].
    pub newer: u64,
}

/// The details that a report gives about a file or directory, in addition to its state.
#[derive(Debug)]
pub(super) enum Detail {
    /// The archive has nothing at this path.
    Absent,
    /// The archive also lacks a directory above this file.
    InAbsentDirectory,
    /// The archive lacks this directory, which contains these files.
    AbsentDirectory(AbsentFiles),
    /// The index of the member at this path.
    Member(u32),
    /// The reason why it could not be compared.
    Reason(String),
}

#[derive(Debug)]
struct StoredDifference {
    /// The index in [`Results::files`].
    file: u32,
    state: FileState,
    detail: Detail,
}

/// The results of a walk. Files that are the same as their members are only counted.
#[derive(Debug)]
pub(super) struct Results {
    pub(super) counts: DirectoryCounts,
    /// The properties that are not compared.
    ignored: Vec<Property>,
    files: MemberTable,
    differences: Vec<StoredDifference>,
    /// The memory in use apart from `files`.
    other_bytes: usize,
    max_bytes: u64,
}

impl Results {
    pub(super) fn new(ignored: &[Property], max_bytes: u64) -> Self {
        // Each tar program stores other attributes, in its own notation, and most store none unless they are asked to.
        let ignored = [ignored, &[Property::Attributes]].concat();
        let counts = DirectoryCounts::default();
        Self { counts, ignored, files: MemberTable::default(), differences: Vec::new(), other_bytes: 0, max_bytes }
    }

    pub(super) fn add(
        &mut self,
        file: &ComparedMember<'_>,
        state: FileState,
        detail: Detail,
    ) -> Result<(), TooManyMembers> {
        let index = u32::try_from(self.differences.len()).map_err(|_| TooManyMembers)?;
        if !self.files.insert(file) {
            return Err(TooManyMembers);
        }
        let reason_bytes = if let Detail::Reason(reason) = &detail { reason.len() } else { 0 };
        self.differences.push(StoredDifference { file: index, state, detail });
        self.counts.add(state, file.kind == EntryKind::Directory);
        self.reserve(size_of::<StoredDifference>() + reason_bytes)
    }

    /// Charges `bytes` to the memory limit.
    pub(super) fn reserve(&mut self, bytes: usize) -> Result<(), TooManyMembers> {
        self.other_bytes += bytes;
        if to_u64(self.other_bytes + self.files.held_bytes()) <= self.max_bytes { Ok(()) } else { Err(TooManyMembers) }
    }

    pub(super) fn release(&mut self, bytes: usize) {
        self.other_bytes = self.other_bytes.saturating_sub(bytes);
    }

    /// Returns the properties in which a file differs from its member. If the content differs, the metadata is left
    /// out, because it does not matter then.
    pub(super) fn properties(&self, member: &ComparedMember<'_>, file: &ComparedMember<'_>) -> Vec<Property> {
        let mut properties = member.differences(file, &self.ignored);
        if file.kind == EntryKind::Directory {
            properties.retain(|property| *property != Property::Mtime);
        }
        if properties.iter().any(is_content) {
            properties.retain(is_content);
        }
        properties
    }
}

/// Whether a difference in this property means that the archive lacks data.
pub(super) fn is_content(property: &Property) -> bool {
    matches!(property, Property::Kind | Property::Content | Property::Size | Property::Target)
}

/// A file or directory that is not simply the same as its member.
#[derive(Debug)]
pub struct FileDifference<'a> {
    /// The result for this file or directory.
    pub state: FileState,
    /// The file on the disk, or the member if it is lost. Its path is relative to the compared directory.
    pub file: ComparedMember<'a>,
    /// The member at the corresponding path. It is also `None` if the state is [`FileState::Unchecked`].
    pub member: Option<ComparedMember<'a>>,
    /// The properties in which the file and the member are known to differ.
    pub properties: Vec<Property>,
    /// The files below this directory, if the archive lacks it.
    pub files: Option<AbsentFiles>,
    /// Whether the archive also lacks a directory above this file. That directory then has a difference of its own,
    /// unless this file is newer.
    pub is_in_absent_directory: bool,
    /// The reason for [`FileState::Unchecked`].
    pub reason: Option<&'a str>,
}

/// The result of comparing a directory with its backup.
#[derive(Debug)]
pub struct DirectoryDiff {
    /// Which paths in the archive were compared with which paths on the disk.
    pub alignment: Alignment,
    /// When the backup began.
    pub start: BackupStart,
    archive: ArchivedTree,
    results: Results,
}

impl DirectoryDiff {
    pub(super) fn new(archive: ArchivedTree, alignment: Alignment, start: BackupStart, mut results: Results) -> Self {
        // The threads finish in any order. A stable sort keeps the order of two results for one directory.
        let Results { files, differences, .. } = &mut results;
        differences.sort_by_key(|difference| files.path(difference.file));
        Self { alignment, start, archive, results }
    }

    /// Returns the totals.
    pub fn counts(&self) -> &DirectoryCounts {
        &self.results.counts
    }

    /// Returns all differences, sorted by path.
    pub fn iter(&self) -> impl Iterator<Item = FileDifference<'_>> {
        self.results.differences.iter().filter_map(|stored| self.difference(stored))
    }

    fn difference<'a>(&'a self, stored: &'a StoredDifference) -> Option<FileDifference<'a>> {
        let file = self.results.files.get(stored.file)?;
        let member = if let Detail::Member(index) = stored.detail { self.archive.get(index) } else { None };
        Some(FileDifference {
            state: stored.state,
            properties: member.as_ref().map(|member| self.results.properties(member, &file)).unwrap_or_default(),
            file,
            member,
            files: if let Detail::AbsentDirectory(files) = stored.detail { Some(files) } else { None },
            is_in_absent_directory: matches!(stored.detail, Detail::InAbsentDirectory),
            reason: if let Detail::Reason(reason) = &stored.detail { Some(reason) } else { None },
        })
    }
}
