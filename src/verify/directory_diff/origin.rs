//! Looks in the archive for evidence that a file was renamed or moved after the backup had read it.
//!
//! The timestamps of a renamed file look like those of an excluded file that is still in use. The difference is in the
//! archive: it has the content of a renamed file, or the beginning of that content, at a path that the file has left.

use std::cmp::Ordering;
use std::ffi::OsStr;
use std::io::ErrorKind;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;

use veritar_archive::{DiskDirectory, FileStatus};
use veritar_core::{EntryKind, base_name, parent_path};

use super::DirectoryOptions;
use super::age::{Age, Timeline};
use super::archived::{ArchivedTree, has_same_header};
use super::hashing::{BUFFER_BYTES, hash_beginning};
use super::prefix::{Alignment, joined};
use crate::compare::members::{ComparedMember, Property};

/// The most members that are tried as the beginning of one file. Each attempt may have to read the file.
const MAX_CANDIDATES: usize = 32;

/// The characters with which programs attach a number, a date or flags to the name of a file.
const NAME_SEPARATORS: &[u8] = b".-_:,~";

/// A file on the disk whose origin is searched for.
pub(super) struct Stray<'a> {
    pub(super) file: &'a ComparedMember<'a>,
    pub(super) status: &'a FileStatus,
    /// The directory that contains the file under `name`.
    pub(super) directory: &'a DiskDirectory,
    pub(super) name: &'a [u8],
}

/// Finds the members that files on the disk have come from. The lists are empty until the first search.
pub(super) struct Origins<'a> {
    archive: &'a ArchivedTree,
    alignment: &'a Alignment,
    options: &'a DirectoryOptions<'a>,
    timeline: Timeline,
    /// The indices of all members, sorted by [`header`] and then by digest.
    by_header: Vec<u32>,
    /// Whether each element of `by_header` was tried. One member cannot be the origin of two files.
    is_tried: Vec<bool>,
    /// The indices of all members, sorted by the last name in their paths.
    by_name: Vec<u32>,
    buffer: Vec<u8>,
}

impl<'a> Origins<'a> {
    pub(super) fn new(
        archive: &'a ArchivedTree,
        alignment: &'a Alignment,
        options: &'a DirectoryOptions<'a>,
        timeline: Timeline,
    ) -> Self {
        let (by_header, is_tried, by_name, buffer) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        Self { archive, alignment, options, timeline, by_header, is_tried, by_name, buffer }
    }

    /// Whether the archive has this file, unchanged, at a path that it has left.
    pub(super) fn is_moved_file(&mut self, stray: &Stray<'_>) -> bool {
        let archive = self.archive;
        let mut positions = self.with_header_of(stray.file);

        let last = self.by_header[positions.clone()].last().and_then(|index| archive.get(*index));
        if last.is_some_and(|member| self.digest_of(&member).is_some()) {
            let Some(digest) = self.hash(stray, stray.file.size) else { return false };
            let order = |index| archive.get(index).and_then(|member| member.sha256).cmp(&Some(digest));
            let equal = equal_range(&self.by_header[positions.clone()], order);
            positions = positions.start + equal.start..positions.start + equal.end;
        }

        // In a rotation, each old path is taken by another old file.
        let timeline = self.timeline;
        self.take_vacated(positions, |member, occupant| {
            timeline.last_change(occupant) == Age::After || !has_same_header(occupant, member)
        })
    }

    /// Whether the archive has a directory with the same modification time, at a path that it has left.
    pub(super) fn is_moved_directory(&mut self, directory: &ComparedMember<'_>) -> bool {
        let positions = self.with_header_of(directory);
        self.take_vacated(positions, |_, _| false)
    }

    /// Whether the archive has the beginning of this file under a related name, at a path that the file has left. That
    /// is what remains of a log that has grown and was then rotated.
    pub(super) fn is_grown_and_moved(&mut self, stray: &Stray<'_>) -> bool {
        // If the file grew before the backup began, the archive should have all of it.
        if stray.file.kind != EntryKind::File || self.timeline.age(stray.status.modified) == Age::Before {
            return false;
        }
        self.prepare();

        let archive = self.archive;
        let names = earlier_names(stray.name);
        let beside = names.iter().filter_map(|name| self.index_at(&joined(parent_path(&stray.file.path), name)));
        let anywhere = names.iter().flat_map(|name| self.named(name)).copied();
        let candidates: Vec<u32> = beside.chain(anywhere).take(MAX_CANDIDATES).collect();
        candidates.into_iter().filter_map(|index| archive.get(index)).any(|member| self.is_beginning(&member, stray))
    }

    fn is_beginning(&mut self, member: &ComparedMember<'_>, stray: &Stray<'_>) -> bool {
        let Stray { file, status, .. } = stray;
        let may_have_grown =
            member.kind == EntryKind::File && member.size <= file.size && member.mtime.seconds <= file.mtime.seconds;
        if !may_have_grown || !self.is_vacated(member, |_| false) {
            return false;
        }
        if let Some(digest) = self.digest_of(member) {
            return self.hash(stray, member.size) == Some(digest);
        }

        // There is no content to compare, so the place and the time must fit.
        let old_path = self.alignment.disk_path(&member.path);
        let is_beside = old_path.is_some_and(|path| parent_path(&path) == parent_path(&file.path));
        is_beside && status.born.is_some_and(|born| born.seconds <= member.mtime.seconds)
    }

    /// Sorts the members, unless that was done before.
    fn prepare(&mut self) {
        if !self.buffer.is_empty() {
            return;
        }
        let archive = self.archive;
        self.buffer = vec![0; BUFFER_BYTES];
        self.by_name = archive.below(b"").to_vec();
        self.by_name.sort_unstable_by_key(|index| base_name(archive.path(*index)));
        self.by_header = archive.below(b"").to_vec();
        self.by_header.sort_unstable_by(|first, second| {
            let (first, second) = (archive.get(*first), archive.get(*second));
            let first_key = first.as_ref().map(|member| (header(member), member.sha256));
            let second_key = second.as_ref().map(|member| (header(member), member.sha256));
            first_key.cmp(&second_key)
        });
        self.is_tried = vec![false; self.by_header.len()];
    }

    /// Returns the positions in `by_header` of the members that have the same [`header`] as `file`.
    fn with_header_of(&mut self, file: &ComparedMember<'_>) -> Range<usize> {
        self.prepare();
        equal_range(&self.by_header, |index| {
            let member = self.archive.get(index);
            member.as_ref().map(header).cmp(&Some(header(file)))
        })
    }

    /// Returns the indices of the members with this name, in any directory.
    fn named(&self, name: &[u8]) -> &[u32] {
        &self.by_name[equal_range(&self.by_name, |index| base_name(self.archive.path(index)).cmp(name))]
    }

    /// Returns the index of the member that corresponds to a path on the disk.
    fn index_at(&self, path: &[u8]) -> Option<u32> {
        self.archive.find(&self.alignment.member_path(path)?).map(|(index, _)| index)
    }

    /// Uses up the first member at these `positions` in `by_header` whose path is vacated, if there is one.
    fn take_vacated(
        &mut self,
        positions: Range<usize>,
        is_other_file: impl Fn(&ComparedMember<'_>, &FileStatus) -> bool,
    ) -> bool {
        let archive = self.archive;
        // Equal members are tried in order, so that thousands of equal files do not take quadratic time.
        let first = positions.start + self.is_tried[positions.clone()].partition_point(|is_tried| *is_tried);
        (first..positions.end).any(|position| {
            self.is_tried[position] = true;
            let member = archive.get(self.by_header[position]);
            member.is_some_and(|member| self.is_vacated(&member, |occupant| is_other_file(&member, occupant)))
        })
    }

    /// Whether the path of `member` is gone, or holds a file that was born after the start or that `is_other_file`.
    fn is_vacated(&self, member: &ComparedMember<'_>, is_other_file: impl FnOnce(&FileStatus) -> bool) -> bool {
        let Some(path) = self.alignment.disk_path(&member.path) else { return false };
        if self.options.filter.excludes(&path) {
            return false;
        }
        match FileStatus::at(&self.options.directory.join(OsStr::from_bytes(&path))) {
            Ok(occupant) => self.timeline.is_born_later(&occupant) || is_other_file(&occupant),
            Err(error) => matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
        }
    }

    /// Returns the digest of `member` if it has content, and content is compared.
    fn digest_of(&self, member: &ComparedMember<'_>) -> Option<[u8; 32]> {
        member.sha256.filter(|_| member.size > 0 && !self.options.ignored.contains(&Property::Content))
    }

    /// Hashes the first `bytes` of a file. An unreadable file has no digest, and so offers no evidence.
    fn hash(&mut self, stray: &Stray<'_>, bytes: u64) -> Option<[u8; 32]> {
        let mut content = stray.directory.open_file(stray.name).ok()?;
        hash_beginning(&mut content, bytes, &mut self.buffer, self.options.progress).ok()
    }
}

/// Returns the properties that a move preserves, apart from the content. Many archives store only whole seconds.
fn header<'a>(member: &'a ComparedMember<'_>) -> (EntryKind, u64, i64, &'a [u8]) {
    (member.kind, member.size, member.mtime.seconds, member.target.as_ref())
}

/// Returns the positions in the sorted `indices` for which `order` returns [`Ordering::Equal`].
fn equal_range(indices: &[u32], order: impl Fn(u32) -> Ordering) -> Range<usize> {
    let start = indices.partition_point(|index| order(*index).is_lt());
    let end = indices.partition_point(|index| order(*index).is_le());
    start..end
}

/// Returns the names that a file may have had before a move or a rotation. For both `app.log.1` and `app-1.log`, they
/// include `app.log`.
fn earlier_names(name: &[u8]) -> Vec<Vec<u8>> {
    let dot = name.iter().rposition(|byte| *byte == b'.').unwrap_or(name.len());
    let mut names = vec![name.to_vec()];
    for end in (1..name.len()).rev().filter(|end| NAME_SEPARATORS.contains(&name[*end])) {
        names.push(name[..end].to_vec());
        if end < dot && dot < name.len() {
            names.push([&name[..end], &name[dot..]].concat());
        }
    }
    names
}
