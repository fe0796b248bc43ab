//! Walks a directory on the disk, and compares each file with the member at the corresponding path.

use std::borrow::Cow;
use std::io;

use veritar_archive::{DiskDirectory, FileStatus};
use veritar_core::{Entry, EntryKind, Place, to_usize};

use super::DirectoryOptions;
use super::age::{Age, Placement, Timeline};
use super::archived::{ArchivedTree, has_same_header};
use super::hashing::{FileHasher, Hashed};
use super::origin::{Origins, Stray};
use super::own_files::OwnFiles;
use super::prefix::{Alignment, joined};
use super::result::{AbsentFiles, Detail, FileState, Results, is_content};
use super::start::BackupStart;
use crate::compare::members::{ComparedMember, Property, TooManyMembers};

const NO_DIGEST: &str = "the listing has no digest of this member; write the listing with `--hash sha256`";
const UNREAD_MEMBER: &str = "the member is truncated or could not be read; check the archive with `veritar verify`";
const FOLLOWED_LINK: &str = "the archive has a copy of the target of this link, as `tar --dereference` stores it";

/// Compares everything below `root`, which has the given `status`.
pub(super) fn walk(
    archive: &ArchivedTree,
    alignment: &Alignment,
    start: &BackupStart,
    root: DiskDirectory,
    status: &FileStatus,
    options: &DirectoryOptions<'_>,
) -> Result<Results, TooManyMembers> {
    options.progress.start_walking();
    // No file of a copy is too new to compare, whatever the clock of its file server says.
    let never = super::start::TimeRange { earliest: jiff::Timestamp::MAX, latest: jiff::Timestamp::MAX };
    let timeline = Timeline::new(if options.is_copy { never } else { start.range }, options.clues.now);
    let mut walker = Walker {
        archive,
        alignment,
        options,
        own_files: OwnFiles::new(options.archive_paths),
        origins: Origins::new(archive, alignment, options, timeline),
        file_system: status.file_system,
        is_accounted_for: vec![false; archive.index_count()],
        absent: None,
        results: Results::new(options.ignored, archive.free_bytes()),
    };

    let root = walker.enter_root(root, status, timeline)?;
    walker.walk_tree(root, FileHasher::new(options.threads, options.progress))?;
    walker.add_deleted()?;
    Ok(walker.results)
}

/// A file or subdirectory in the listing of a directory.
struct Child {
    name: Vec<u8>,
    status: FileStatus,
}

impl Child {
    fn held_bytes(&self) -> usize {
        size_of::<Self>() + self.name.len()
    }
}

/// A directory whose children are being compared.
struct Level {
    /// The path relative to the compared directory.
    path: Vec<u8>,
    status: FileStatus,
    /// It is `None` if the directory could not be opened, and then there are no children.
    directory: Option<DiskDirectory>,
    /// The children that are still to be compared.
    children: Vec<Child>,
    timeline: Timeline,
    placement: Placement,
    /// Whether the archive has this directory or one of its children unchanged.
    is_recognised: bool,
}

/// The topmost directory above the current file that the archive lacks. It is reported when the walk leaves it.
struct AbsentDirectory {
    path: Vec<u8>,
    files: AbsentFiles,
    /// Whether the archive has one of the files in another directory.
    has_moved_files: bool,
    /// Whether the archive itself is stored below this directory.
    holds_archive: bool,
}

/// A file and the index of its member. `age` says when the file last changed or moved.
struct Pair {
    file: ComparedMember<'static>,
    member: u32,
    age: Age,
}

struct Walker<'a> {
    archive: &'a ArchivedTree,
    alignment: &'a Alignment,
    options: &'a DirectoryOptions<'a>,
    own_files: OwnFiles,
    origins: Origins<'a>,
    /// The file system of the compared directory.
    file_system: u64,
    /// Whether each member, by its index, is on the disk or in a place that was not examined.
    is_accounted_for: Vec<bool>,
    absent: Option<AbsentDirectory>,
    results: Results,
}

impl<'a> Walker<'a> {
    fn walk_tree(&mut self, root: Level, mut hasher: FileHasher<Pair>) -> Result<(), TooManyMembers> {
        let mut levels = vec![root];
        while let Some(level) = levels.last_mut() {
            if let Some(child) = level.children.pop() {
                self.results.release(child.held_bytes());
                let subdirectory = self.visit(level, &child, &mut hasher)?;
                levels.extend(subdirectory);
            } else {
                self.leave(level)?;
                levels.pop();
            }
            while let Some((pair, hashed)) = hasher.ready() {
                self.conclude_hashed(pair, hashed)?;
            }
        }
        hasher.finish().try_for_each(|(pair, hashed)| self.conclude_hashed(pair, hashed))
    }

    /// Compares one child. A directory is returned, so that its own children are compared next.
    fn visit(
        &mut self,
        parent: &Level,
        child: &Child,
        hasher: &mut FileHasher<Pair>,
    ) -> Result<Option<Level>, TooManyMembers> {
        let Some(directory) = &parent.directory else { return Ok(None) };
        let path = joined(&parent.path, &child.name).into_owned();
        self.options.progress.add_member(&path);

        let is_on_other_file_system = self.options.one_file_system && child.status.file_system != self.file_system;
        if is_on_other_file_system {
            self.account_for_tree(&path);
        } else if child.status.kind == Some(EntryKind::Directory) {
            return self.enter(parent, directory.open_directory(&child.name), child.status, path).map(Some);
        } else if child.status.kind.is_some() && self.options.filter.matches(&path) {
            self.compare_file(parent, directory, child, &path, hasher)?;
        }
        Ok(None)
    }

    fn enter_root(
        &mut self,
        root: DiskDirectory,
        status: &FileStatus,
        timeline: Timeline,
    ) -> Result<Level, TooManyMembers> {
        let parent = root.status_of(b"..").unwrap_or(*status);
        let mut level = self.list(Ok(root), *status, Vec::new(), timeline)?;

        // The user has named this directory as the one that was backed up, so only signs of a move count against it.
        level.placement = match timeline.placement(status, &parent, level.is_recognised) {
            Placement::Unconfirmed => Placement::Old,
            placement => placement,
        };
        // A link such as `current` may have pointed to another release. `components` removes a slash at its end.
        let named = FileStatus::at(self.options.directory.components().as_path());
        if named.is_ok_and(|link| link.kind == Some(EntryKind::Symlink) && timeline.last_change(&link) != Age::Before) {
            level.placement = level.placement.max(Placement::Doubtful);
        }
        Ok(level)
    }

    fn enter(
        &mut self,
        parent: &Level,
        directory: io::Result<DiskDirectory>,
        status: FileStatus,
        path: Vec<u8>,
    ) -> Result<Level, TooManyMembers> {
        let mut level = self.list(directory, status, path, parent.timeline)?;
        let placement = parent.timeline.placement(&status, &parent.status, level.is_recognised);
        level.placement = placement.below(parent.placement, level.is_recognised);
        if let Some((index, _)) = self.member_at(&level.path).filter(|(_, member)| member.kind == EntryKind::Directory)
        {
            self.is_accounted_for[to_usize(index)] = true;
        }
        if self.absent.is_some() {
            return Ok(level);
        }

        let path = &level.path;
        let is_archived = self.alignment.member_path(path).is_some_and(|path| self.archive.has_directory(&path));
        if !is_archived && !self.alignment.leads_to_archive(path) {
            let files = AbsentFiles::default();
            self.absent =
                Some(AbsentDirectory { path: path.clone(), files, has_moved_files: false, holds_archive: false });
            return Ok(level);
        }

        let is_unchanged = level.placement == Placement::Old && parent.timeline.last_change(&status) == Age::Before;
        if is_unchanged
            && self.options.filter.matches(path)
            && let Some((index, member)) = self.member_at(path)
        {
            let directory = describe(path, &status, b"");
            if !self.results.properties(&member, &directory).is_empty() {
                self.results.add(&directory, FileState::Metadata, Detail::Member(index))?;
            }
        }
        Ok(level)
    }

    /// Lists a directory, and gathers what the archive proves about it. The caller must set the placement.
    fn list(
        &mut self,
        directory: io::Result<DiskDirectory>,
        status: FileStatus,
        path: Vec<u8>,
        timeline: Timeline,
    ) -> Result<Level, TooManyMembers> {
        let placement = Placement::Unconfirmed;
        let mut level =
            Level { path, status, directory: None, children: Vec::new(), timeline, placement, is_recognised: false };
        self.results.reserve(level.path.len())?;

        let listed = match directory {
            Ok(directory) => {
                let listed = self.read_children(&directory, &mut level)?;
                level.directory = Some(directory);
                listed
            }
            Err(error) => Err(error),
        };
        // A directory that was removed during the walk has no files that the archive could lack.
        if let Err(error) = listed
            && error.kind() != io::ErrorKind::NotFound
        {
            self.account_for_tree(&level.path);
            self.add_unchecked(&describe(&level.path, &status, b""), error.to_string())?;
        }

        self.recognise(&mut level);
        Ok(level)
    }

    /// Reads the children that are not excluded. The inner result has the first error, which does not stop the listing.
    fn read_children(
        &mut self,
        directory: &DiskDirectory,
        level: &mut Level,
    ) -> Result<io::Result<()>, TooManyMembers> {
        let names = match directory.names() {
            Ok(names) => names,
            Err(error) => return Ok(Err(error)),
        };
        let mut listed = Ok(());
        for name in names {
            let name = match name {
                Ok(name) => name,
                Err(error) => return Ok(Err(error)),
            };
            if self.options.filter.excludes(&joined(&level.path, &name)) {
                continue;
            }
            match directory.status_of(&name) {
                Ok(status) => {
                    let child = Child { name, status };
                    self.results.reserve(child.held_bytes())?;
                    level.children.push(child);
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => listed = listed.and(Err(error)),
            }
        }
        Ok(listed)
    }

    /// Looks for unchanged parts of a directory in the archive. They show that the backup saw this very directory, and
    /// their times show when it did so at the earliest.
    fn recognise(&self, level: &mut Level) {
        if let Some((_, member)) = self.member_at(&level.path) {
            level.is_recognised = has_same_header(&level.status, &member);
            // `tar --mtime` can store a time that the directory has never had.
            if member.mtime <= level.status.modified {
                level.timeline = level.timeline.having_seen(member.mtime);
            }
        }

        for Child { name, status } in &level.children {
            let member = self.member_at(&joined(&level.path, name));
            let is_archived = member.is_some_and(|(_, member)| has_same_header(status, &member));
            if !is_archived || level.timeline.last_change(status) == Age::After {
                continue;
            }
            level.is_recognised = true;
            // A file with a later ctime may be a copy that has replaced the archived one, so its birth proves nothing.
            if let Some(born) = status.born
                && status.changed == status.modified
            {
                level.timeline = level.timeline.having_seen(born);
            }
        }
    }

    /// Reports the directory of `level` if it is the topmost one that the archive lacks.
    fn leave(&mut self, level: &Level) -> Result<(), TooManyMembers> {
        self.results.release(level.path.len());
        let Some(absent) = self.absent.take_if(|absent| absent.path == level.path) else { return Ok(()) };

        if !self.options.condition.proves_absence(Place::Top) {
            return Ok(());
        }

        let has_old_files = absent.files.missing + absent.files.uncertain > 0;
        let is_expected_in_archive =
            self.archive.stores_directories() && !absent.holds_archive && self.options.filter.matches(&level.path);
        let directory = describe(&level.path, &level.status, b"");
        let may_be_left_out = is_expected_in_archive && !absent.has_moved_files;
        let state = match level.placement.age() {
            Age::Before if has_old_files || is_expected_in_archive => FileState::Missing,
            _ if has_old_files => FileState::Uncertain,
            Age::Uncertain if may_be_left_out && !self.origins.is_moved_directory(&directory) => FileState::Uncertain,
            _ => return Ok(()),
        };
        self.results.add(&directory, state, Detail::AbsentDirectory(absent.files))
    }

    /// Compares anything that is not a directory.
    fn compare_file(
        &mut self,
        parent: &Level,
        directory: &DiskDirectory,
        child: &Child,
        path: &[u8],
        hasher: &mut FileHasher<Pair>,
    ) -> Result<(), TooManyMembers> {
        let Child { name, status } = child;
        let found = self.member_at(path);
        if let Some((index, _)) = found {
            self.is_accounted_for[to_usize(index)] = true;
        }
        let is_sidecar = found.is_none() && self.own_files.is_sidecar(&parent.status, name);
        if is_sidecar || self.own_files.is_archive(&parent.status, name) {
            if let Some(absent) = &mut self.absent {
                absent.holds_archive = true;
            }
            return Ok(());
        }

        let link = if status.kind == Some(EntryKind::Symlink) { directory.read_link(name) } else { Ok(Vec::new()) };
        let file = describe(path, status, link.as_deref().unwrap_or_default());
        let stray = Stray { file: &file, status, directory, name };
        let Some((index, member)) = found else { return self.add_absent(parent, &stray) };
        let age = parent.timeline.last_change(status).max(parent.placement.age());
        // One archived directory may have taken the place of another, as in a rotation of snapshots.
        let is_other_version = (member.size, member.mtime.seconds) != (file.size, file.mtime.seconds);
        let may_be_moved = parent.placement.age() == Age::Uncertain && is_other_version;
        if age == Age::After || (may_be_moved && self.origins.is_moved_file(&stray)) {
            return self.results.add(&file, FileState::Newer, Detail::Member(index));
        }
        if let Err(error) = link {
            return self.add_unreadable(&file, index, &error);
        }
        if file.kind == EntryKind::Symlink && matches!(member.kind, EntryKind::File | EntryKind::Directory) {
            self.account_for_tree(path);
            return self.add_unchecked(&file, FOLLOWED_LINK.to_owned());
        }

        let has_same_size = member.kind == EntryKind::File && file.kind == EntryKind::File && member.size == file.size;
        let needs_digest = has_same_size && file.size > 0 && !self.options.ignored.contains(&Property::Content);
        let pair = Pair { file, member: index, age };
        if !needs_digest {
            return self.conclude(&pair);
        }
        if member.sha256.is_none() {
            let reason = if self.options.is_listing { NO_DIGEST } else { UNREAD_MEMBER };
            return self.add_unchecked(&pair.file, reason.to_owned());
        }
        match directory.open_file(name) {
            Ok(content) => hasher.submit(content, *status, pair),
            Err(error) => self.add_unreadable(&pair.file, index, &error)?,
        }
        Ok(())
    }

    /// Records a file that has no member. A late change does not make it newer, because the backup may have left out a
    /// file that is still in use.
    fn add_absent(&mut self, parent: &Level, stray: &Stray<'_>) -> Result<(), TooManyMembers> {
        let (file, status) = (stray.file, stray.status);
        if self.is_disposable_database_file(file) {
            return Ok(());
        }

        let age = parent.timeline.last_naming(status, &parent.status).max(parent.placement.age());
        let (state, is_moved) = if age == Age::Before {
            (FileState::Missing, false)
        } else if parent.timeline.is_born_later(status) {
            (FileState::Newer, false)
        } else if self.origins.is_moved_file(stray) || self.origins.is_grown_and_moved(stray) {
            (FileState::Newer, true)
        } else {
            (FileState::Uncertain, false)
        };
        if state != FileState::Newer && !self.options.condition.proves_absence(Place::Top) {
            return self.add_unchecked(file, "it may be in the part of the archive that could not be read".to_owned());
        }

        let Some(absent) = &mut self.absent else { return self.results.add(file, state, Detail::Absent) };
        absent.has_moved_files |= is_moved;
        match state {
            FileState::Missing => absent.files.missing += 1,
            FileState::Uncertain => absent.files.uncertain += 1,
            _ => absent.files.newer += 1,
        }
        self.results.add(file, state, Detail::InAbsentDirectory)
    }

    /// Whether `file` belongs to an archived SQLite database, but has no data that a restore needs. `veritar backup`
    /// leaves such files out.
    fn is_disposable_database_file(&self, file: &ComparedMember<'_>) -> bool {
        let suffixes: &[&[u8]] = if file.size == 0 { &[b"-shm", b"-wal", b"-journal"] } else { &[b"-shm"] };
        let mut databases = suffixes.iter().filter_map(|suffix| file.path.strip_suffix(*suffix));
        databases.any(|database| self.member_at(database).is_some_and(|(_, member)| member.kind == EntryKind::File))
    }

    fn conclude_hashed(&mut self, mut pair: Pair, hashed: Hashed) -> Result<(), TooManyMembers> {
        match hashed {
            Hashed::Sha256(digest) => {
                pair.file.sha256 = Some(digest);
                self.conclude(&pair)
            }
            Hashed::Changed => self.results.add(&pair.file, FileState::Newer, Detail::Member(pair.member)),
            Hashed::Unreadable(error) => self.add_unreadable(&pair.file, pair.member, &error),
        }
    }

    /// Records the result for a file that has a member and is not newer.
    fn conclude(&mut self, Pair { file, member: index, age }: &Pair) -> Result<(), TooManyMembers> {
        let Some(member) = self.archive.get(*index) else { return Ok(()) };
        let properties = self.results.properties(&member, file);
        if properties.iter().any(is_content) {
            let state = if *age == Age::Before { FileState::Different } else { FileState::Uncertain };
            return self.results.add(file, state, Detail::Member(*index));
        }

        self.results.counts.same += 1;
        if properties.is_empty() { Ok(()) } else { self.results.add(file, FileState::Metadata, Detail::Member(*index)) }
    }

    fn add_unreadable(
        &mut self,
        file: &ComparedMember<'_>,
        member: u32,
        error: &io::Error,
    ) -> Result<(), TooManyMembers> {
        // The file was removed during the walk.
        if error.kind() == io::ErrorKind::NotFound {
            return self.results.add(file, FileState::Newer, Detail::Member(member));
        }
        self.add_unchecked(file, error.to_string())
    }

    fn add_unchecked(&mut self, file: &ComparedMember<'_>, reason: String) -> Result<(), TooManyMembers> {
        self.results.add(file, FileState::Unchecked, Detail::Reason(reason))
    }

    /// Returns the member that corresponds to a path on the disk, with its index.
    fn member_at(&self, path: &[u8]) -> Option<(u32, ComparedMember<'a>)> {
        self.archive.find(&self.alignment.member_path(path)?)
    }

    /// Notes that `path` and everything below it is not examined, so that its members do not count as deleted.
    fn account_for_tree(&mut self, path: &[u8]) {
        let member_path = match self.alignment.member_path(path) {
            Some(member_path) => member_path,
            None if self.alignment.leads_to_archive(path) => Cow::Borrowed(&[][..]),
            None => return,
        };
        let own = self.archive.find(&member_path).map(|(index, _)| index);
        for index in self.archive.below(&member_path).iter().chain(&own) {
            self.is_accounted_for[to_usize(*index)] = true;
        }
    }

    /// Counts the files that only the archive has. If the directory is a copy, they are faults, and are named.
    fn add_deleted(&mut self) -> Result<(), TooManyMembers> {
        let archive = self.archive;
        for index in archive.below(&self.alignment.prefix) {
            if self.is_accounted_for[to_usize(*index)] {
                continue;
            }
            let Some(member) = archive.get(*index) else { continue };
            let Some(path) = self.alignment.disk_path(&member.path) else { continue };
            let is_reported = match member.kind {
                // The members below a directory already stand for it.
                EntryKind::Directory => self.options.is_copy && archive.below(&member.path).is_empty(),
                EntryKind::Other => false,
                _ => true,
            };
            if !is_reported || !self.options.filter.matches(&path) {
                continue;
            }

            if self.options.is_copy {
                let lost = ComparedMember { path, ..member.clone() };
                self.results.add(&lost, FileState::Lost, Detail::Member(*index))?;
            } else {
                self.results.counts.deleted += 1;
            }
        }
        Ok(())
    }
}

/// Describes a file on the disk like a member. `link` is the target of a symbolic link.
fn describe(path: &[u8], status: &FileStatus, link: &[u8]) -> ComparedMember<'static> {
    let entry = Entry {
        size: status.size,
        mode: status.mode,
        uid: status.uid.into(),
        gid: status.gid.into(),
        mtime: status.modified,
        link,
        device: status.device,
        ..Entry::new(path, status.kind.unwrap_or(EntryKind::Other))
    };
    ComparedMember::of(&entry, None)
}
