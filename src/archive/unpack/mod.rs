//! Writes members into a private directory, without trusting their names.
//!
//! ```text
//! member ──► check its path ──► create its parents ──┬─► file ──────────► writer threads
//!                                                    ├─► directory ─────► created now, metadata at the end
//!                                                    └─► symbolic link ─► created at the end
//! ```
//! Two rules keep every write inside the directory. A path with `..` is refused. And no symbolic link exists while any
//! other member is being written, so no path can lead through one. The final steps, which create these links and set
//! the metadata of directories, open each component of a path without following links.
//!
//! A [`Staging`] directory gives the result its final name.

mod acl;
mod deferred;
mod metadata;
mod paths;
mod problems;
mod staging;
mod writers;

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use rustix::fs::{AtFlags, FileType, Mode};
use rustix::io::Errno;
use veritar_core::{Entry, EntryKind, Limits, base_name, escaped_short, known_size, parent_path, to_u64};
use veritar_io::platform;

use deferred::{Deferred, Directory, Symlink};
use metadata::{FileHandle, Metadata, MetadataReader};
use paths::with_parent;
use problems::{MemberName, Problems, Rejection};
use writers::{NewFile, Writers};

pub use acl::acl_to_binary;
pub use metadata::{MetadataPolicy, OwnerSource, needs_privileges};
pub use problems::{RefusalReason, RefusedMember, UnpackError, UnpackWarning, WarningCount};
pub use staging::{INCOMPLETE_MARKER, Staging, TargetError};

/// The memory that is charged for each file, which is remembered by the hash of its path.
const FILE_BYTES: usize = 32;

/// The memory that is charged for each directory and symbolic link, in addition to its paths and attributes.
const DEFERRED_BYTES: usize = 256;

/// The options of an [`Unpacker`].
#[derive(Debug, Clone, Copy)]
pub struct UnpackOptions<'a> {
    /// The limits on the number of members, their size, and the memory for them.
    pub limits: &'a Limits,
    /// The number of threads that write files. With 1, the caller's thread writes them.
    pub threads: usize,
    /// Says which metadata is restored.
    pub metadata: MetadataPolicy,
    /// With `None`, owners are restored by number, with a warning if their names have other numbers here.
    pub owners: Option<OwnerSource>,
    /// Whether blocks of zeros become holes in every file, and not only where the archive records a hole.
    pub makes_holes: bool,
}

/// Writes members below a directory that no other user can access.
///
/// For each member, call [`add`](Self::add), then [`write`](Self::write) and [`hole`](Self::hole) for its content, and
/// then [`end`](Self::end). As with tar, a member replaces an earlier one with the same path.
pub struct Unpacker {
    root: Arc<OwnedFd>,
    limits: Limits,
    metadata: MetadataReader,
    writers: Writers,
    problems: Arc<Problems>,
    deferred: Deferred,
    /// The hashes of the paths of all files so far. The value is the [`Writers::generation`] at which each was queued.
    files: HashMap<u64, u64>,
    /// The hashes of the paths of skipped members, such as devices. Hard links to them are skipped for the same reason.
    skipped: HashMap<u64, UnpackWarning>,
    path_hasher: RandomState,
    /// The directories whose metadata belongs to targets that already exist.
    held_back_directories: Vec<Vec<u8>>,
    /// Whether a trial has shown that the file system has symbolic links.
    has_symlinks: bool,
    members: u64,
    content_bytes: u64,
    held_bytes: u64,
    /// Whether the content of the current member is being written.
    is_writing: bool,
}

/// The result of unpacking.
#[derive(Debug, Default)]
pub struct Unpacked {
    /// The first members that were not written, in the order of the archive.
    pub refused: Vec<RefusedMember>,
    /// The number of members that were not written.
    pub refused_count: u64,
    /// The number of files that [`Unpacker::add`] accepted, but that the file system then refused.
    pub unwritten_files: u64,
    /// The ways in which the result differs from the archive.
    pub warnings: problems::Warnings,
    /// The metadata for target directories that already exist, by the paths of their trees.
    target_metadata: HashMap<Vec<u8>, Metadata>,
}

impl Unpacker {
    /// Prepares to write into the empty directory `root`.
    #[must_use]
    pub fn new(root: OwnedFd, options: UnpackOptions<'_>) -> Self {
        let root = Arc::new(root);
        let problems = Arc::new(Problems::new(options.limits.findings_per_code));
        Self {
            writers: Writers::new(&root, &problems, options),
            root,
            limits: options.limits.clone(),
            metadata: MetadataReader::new(options.metadata, options.owners),
            problems,
            deferred: Deferred::default(),
            files: HashMap::new(),
            skipped: HashMap::new(),
            path_hasher: RandomState::new(),
            held_back_directories: Vec::new(),
            has_symlinks: false,
            members: 0,
            content_bytes: 0,
            held_bytes: 0,
            is_writing: false,
        }
    }

    /// Creates `entry` at `path`, which is relative to the root. Returns false if the member is refused or skipped.
    ///
    /// For a symbolic link, `link` is its target. For a hard link, it is the path at which the original was added.
    ///
    /// # Errors
    /// Fails if a limit is reached, or if this member or an earlier one could not be written.
    pub fn add(&mut self, entry: &Entry<'_>, path: &[u8], link: &[u8]) -> Result<bool, UnpackError> {
        self.is_writing = false;
        self.problems.take_error()?;
        self.members = self.members.saturating_add(1);
        if self.members > self.limits.extracted_members {
            let limit = self.limits.extracted_members;
            let message = format!("more than {limit} members to extract; raise --limit extracted-members=N");
            return Err(UnpackError::Limit(message));
        }
        check_depth(entry.path, &self.limits)?;

        let member = MemberName::of(entry);
        let Err(rejection) = self.create(entry, &member, path, link) else { return Ok(true) };
        if let Rejection::Skipped(reason) = &rejection {
            self.hold(FILE_BYTES)?;
            self.skipped.insert(self.path_hasher.hash_one(path), reason.clone());
        }
        self.problems.reject(rejection, &member)?;
        Ok(false)
    }

    /// Remembers the metadata of a directory that is not selected. It is applied if `path` is created as the parent of
    /// other members, so that a private directory stays private.
    ///
    /// # Errors
    /// Fails if the memory limit is reached.
    pub fn add_possible_parent(&mut self, entry: &Entry<'_>, path: &[u8]) -> Result<(), UnpackError> {
        if self.held_back_directories.iter().any(|held| held == path) {
            return Ok(());
        }
        // Most of these directories are never created, so the warnings from reading their metadata are dropped.
        let metadata = self.metadata.read(entry, &MemberName::of(entry), &Problems::new(0));
        self.hold(DEFERRED_BYTES + path.len() + metadata.held_bytes())?;
        self.deferred.possible_parents.insert(path.to_vec(), metadata);
        Ok(())
    }

    /// Appends `bytes` to the current file.
    ///
    /// # Errors
    /// Fails if a limit is reached, or if this file or an earlier one could not be written.
    pub fn write(&mut self, bytes: &Bytes) -> Result<(), UnpackError> {
        if !self.is_writing {
            return Ok(());
        }
        self.count_content(to_u64(bytes.len()))?;
        self.writers.write(bytes);
        self.problems.take_error()
    }

    /// Appends a hole to the current file.
    ///
    /// # Errors
    /// Fails if a limit is reached.
    pub fn hole(&mut self, bytes: u64) -> Result<(), UnpackError> {
        if self.is_writing {
            self.count_content(bytes)?;
            self.writers.hole(bytes);
        }
        Ok(())
    }

    /// Ends the current member.
    pub fn end(&mut self) {
        if std::mem::take(&mut self.is_writing) {
            self.writers.close();
        }
    }

    /// Writes a file that does not come from the archive, such as a report. Only the user can read it.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn add_own_file(&mut self, path: &[u8], content: &Bytes) -> Result<(), UnpackError> {
        self.end();
        self.create_parents(path).map_err(|rejection| rejection.into_error(path))?;
        let metadata = Metadata::private(MemberName::of(&Entry::new(base_name(path), EntryKind::File)));
        self.writers.create(NewFile { path: path.to_vec(), metadata }, 0);
        self.writers.write(content);
        self.writers.close();
        Ok(())
    }

    /// Waits until all content so far has been written. Content from a mapped archive is only read when it is written,
    /// so call this before checking that the archive has not changed.
    pub fn flush(&mut self) {
        self.writers.wait();
    }

    /// Whether the file system has refused a member so far.
    pub fn has_unfit_member(&self) -> bool {
        self.problems.has_unfit_member.load(Ordering::Relaxed)
    }

    /// Counts memory that is held until the end.
    ///
    /// # Errors
    /// Fails if the total exceeds the limit `deferred-bytes`.
    pub fn hold(&mut self, bytes: usize) -> Result<(), UnpackError> {
        self.held_bytes = self.held_bytes.saturating_add(to_u64(bytes));
        let limit = self.limits.deferred_bytes;
        if self.held_bytes > limit {
            let message = format!("the members need more than {limit} bytes of memory; raise --limit deferred-bytes=N");
            return Err(UnpackError::Limit(message));
        }
        Ok(())
    }

    /// Creates the symbolic links, and sets the metadata of the directories.
    ///
    /// # Errors
    /// Fails if anything could not be written.
    pub fn finish(mut self) -> Result<Unpacked, UnpackError> {
        self.end();
        self.writers.wait();
        self.problems.take_error()?;

        let with_metadata = |path| self.deferred.directories.remove(&path)?.metadata.map(|metadata| (path, metadata));
        let target_metadata = self.held_back_directories.into_iter().filter_map(with_metadata).collect();
        self.deferred.finish(&self.root, &self.problems)?;
        Ok(Unpacked { target_metadata, ..self.problems.take_result() })
    }

    /// Creates the directory `path` with the permissions in `mode`, and keeps members from replacing it.
    ///
    /// # Errors
    /// Fails if the directory cannot be created.
    pub fn reserve_directory(&mut self, path: &[u8], mode: u32) -> Result<(), UnpackError> {
        let created = self.create_parents(path).and_then(|()| self.create_directory(path, platform::permissions(mode)));
        match created {
            Ok(directory) => {
                directory.has_children = true;
                Ok(())
            }
            Err(rejection) => Err(rejection.into_error(path)),
        }
    }

    fn count_content(&mut self, bytes: u64) -> Result<(), UnpackError> {
        self.content_bytes = self.content_bytes.saturating_add(bytes);
        check_extracted_bytes(self.content_bytes, &self.limits)
    }

    fn create(&mut self, entry: &Entry<'_>, member: &MemberName, path: &[u8], link: &[u8]) -> Result<(), Rejection> {
        if let Some(reason) = self.metadata.reason_to_skip(entry) {
            return Err(Rejection::Skipped(reason));
        }
        check_path(path)?;
        if entry.kind == EntryKind::Hardlink {
            return self.create_hard_link(member, path, link);
        }
        self.create_parents(path)?;
        let metadata = self.metadata.read(entry, member, &self.problems);
        if entry.kind == EntryKind::Directory {
            if !self.deferred.directories.contains_key(path) {
                self.remove_earlier(path, member)?;
            }
            self.hold(metadata.held_bytes())?;
            // The owner needs full access until the end, whatever mode the archive records.
            self.create_directory(path, Mode::RWXU)?.metadata = Some(metadata);
            return Ok(());
        }

        self.remove_earlier(path, member)?;
        match entry.kind {
            EntryKind::Symlink => {
                self.try_symlink(path)?;
                self.hold(metadata.held_bytes().saturating_add(link.len()))?;
                self.add_symlink(path, Arc::new(Symlink { target: link.to_vec(), metadata }))
            }
            EntryKind::Fifo => self.create_special_file(path, FileType::Fifo, (0, 0), &metadata),
            EntryKind::Character | EntryKind::Block => {
                let file_type =
                    if entry.kind == EntryKind::Block { FileType::BlockDevice } else { FileType::CharacterDevice };
                self.create_special_file(path, file_type, entry.device.unwrap_or_default(), &metadata)
            }
            _ => {
                // The size is checked in advance, so that a file that is too large is not written at all.
                let size = known_size(entry.size);
                check_extracted_bytes(self.content_bytes.saturating_add(size.unwrap_or_default()), &self.limits)?;
                self.add_file(path)?;
                self.writers.create(NewFile { path: path.to_vec(), metadata }, entry.stored_size);
                self.is_writing = true;
                Ok(())
            }
        }
    }

    /// Creates the directories that lead to `path`.
    fn create_parents(&mut self, path: &[u8]) -> Result<(), Rejection> {
        let parent = parent_path(path);
        if parent.is_empty() {
            return Ok(());
        }
        if let Some(directory) = self.deferred.directories.get_mut(parent) {
            directory.has_children = true;
            return Ok(());
        }

        for end in memchr::memchr_iter(b'/', path) {
            let ancestor = &path[..end];
            if self.deferred.symlinks.contains_key(ancestor) {
                return Err(RefusalReason::ThroughLink.into());
            }
            if self.files.contains_key(&self.path_hasher.hash_one(ancestor)) {
                return Err(RefusalReason::BelowFile.into());
            }
            self.create_directory(ancestor, self.metadata.implied_directory_mode())?.has_children = true;
        }
        Ok(())
    }

    /// Creates a directory unless it exists. Its parent must exist.
    fn create_directory(&mut self, path: &[u8], mode: Mode) -> Result<&mut Directory, Rejection> {
        if !self.deferred.directories.contains_key(path) {
            self.hold(DEFERRED_BYTES.saturating_add(path.len()))?;
            with_parent(&self.root, path, |parent, name| match rustix::fs::mkdirat(parent, name, mode) {
                // On a file system that ignores case, the directory may exist under another spelling.
                Err(Errno::EXIST) if paths::is_directory(parent, name) => {
                    if self.members > 0 {
                        let directory = MemberName::of(&Entry::new(base_name(path), EntryKind::Directory));
                        self.problems.warn(UnpackWarning::DirectoryMerged, &directory);
                    }
                    Ok(())
                }
                created => created,
            })?;
        }
        Ok(self.deferred.directories.entry(path.to_vec()).or_default())
    }

    /// Removes what an earlier member has created at `path`.
    fn remove_earlier(&mut self, path: &[u8], member: &MemberName) -> Result<(), Rejection> {
        let hash = self.path_hasher.hash_one(path);
        if let Some(directory) = self.deferred.directories.get(path) {
            if directory.has_children {
                return Err(RefusalReason::ReplacesDirectory.into());
            }
            with_parent(&self.root, path, |parent, name| rustix::fs::unlinkat(parent, name, AtFlags::REMOVEDIR))?;
            self.deferred.directories.remove(path);
        } else if let Some(generation) = self.files.remove(&hash) {
            self.wait_for_file(generation);
            match with_parent(&self.root, path, |parent, name| rustix::fs::unlinkat(parent, name, AtFlags::empty())) {
                // The file system may have refused the earlier file.
                Ok(()) | Err(Errno::NOENT) => {}
                Err(error) => return Err(error.into()),
            }
        } else if self.deferred.symlinks.remove(path).is_none() {
            return Ok(());
        }
        self.problems.warn(UnpackWarning::Replaced, member);
        Ok(())
    }

    /// Waits for the writers if a file of this `generation` may still be in their queues.
    fn wait_for_file(&mut self, generation: u64) {
        if generation == self.writers.generation() {
            self.writers.wait();
        }
    }

    fn add_file(&mut self, path: &[u8]) -> Result<(), Rejection> {
        self.hold(FILE_BYTES)?;
        self.files.insert(self.path_hasher.hash_one(path), self.writers.generation());
        Ok(())
    }

    /// Learns at the first symbolic link whether the file system has any, instead of at the end. The trial link points
    /// to its own directory, so no path can leave the tree through it.
    fn try_symlink(&mut self, path: &[u8]) -> Result<(), Rejection> {
        if !self.has_symlinks {
            self.writers.wait();
            with_parent(&self.root, path, |parent, name| rustix::fs::symlinkat(".", parent, name))
                .map_err(Rejection::of_link)?;
            let removed =
                with_parent(&self.root, path, |parent, name| rustix::fs::unlinkat(parent, name, AtFlags::empty()));
            removed.map_err(|error| Rejection::System(error.into()))?;
            self.has_symlinks = true;
        }
        Ok(())
    }

    fn add_symlink(&mut self, path: &[u8], symlink: Arc<Symlink>) -> Result<(), Rejection> {
        self.hold(DEFERRED_BYTES.saturating_add(path.len()))?;
        self.deferred.symlinks.insert(path.to_vec(), symlink);
        Ok(())
    }

    fn create_hard_link(&mut self, member: &MemberName, path: &[u8], original: &[u8]) -> Result<(), Rejection> {
        check_path(original).map_err(|_| RefusalReason::LinkOutside)?;
        let symlink = self.deferred.symlinks.get(original).cloned();
        let hash = self.path_hasher.hash_one(original);
        let generation = self.files.get(&hash).copied();
        if symlink.is_none() && generation.is_none() {
            return Err(match self.skipped.get(&hash) {
                Some(reason) => Rejection::Skipped(reason.clone()),
                None => RefusalReason::LinkWithoutOriginal.into(),
            });
        }
        if original == path {
            return Ok(());
        }

        self.create_parents(path)?;
        self.remove_earlier(path, member)?;
        if let Some(symlink) = symlink {
            return self.add_symlink(path, symlink);
        }
        if let Some(generation) = generation {
            self.wait_for_file(generation);
        }
        let linked = with_parent(&self.root, original, |original_parent, original_name| {
            with_parent(&self.root, path, |parent, name| {
                rustix::fs::linkat(original_parent, original_name, parent, name, AtFlags::empty())
            })
        });
        match linked {
            Ok(()) => self.add_file(path),
            // The file system has refused the original.
            Err(Errno::NOENT) => Err(RefusalReason::LinkWithoutOriginal.into()),
            Err(error) => Err(Rejection::of_link(error)),
        }
    }

    fn create_special_file(
        &mut self,
        path: &[u8],
        file_type: FileType,
        (major, minor): (u64, u64),
        metadata: &Metadata,
    ) -> Result<(), Rejection> {
        let created = with_parent(&self.root, path, |parent, name| {
            let major = u32::try_from(major).map_err(|_| Errno::OVERFLOW)?;
            let minor = u32::try_from(minor).map_err(|_| Errno::OVERFLOW)?;
            match platform::create_node(parent, name, file_type, rustix::fs::makedev(major, minor)) {
                // The FUSE driver of exFAT creates a regular file instead, which the kernel reports as an I/O error.
                Err(Errno::IO) if rustix::fs::unlinkat(parent, name, AtFlags::empty()).is_ok() => {
                    return Err(Errno::OPNOTSUPP);
                }
                created => created?,
            }
            metadata.apply(FileHandle::Named(parent, name), &self.problems)
        });
        match created {
            Ok(()) => self.add_file(path),
            // Such a file has no content, so no data is lost without it.
            Err(error @ (Errno::PERM | Errno::ACCESS | Errno::OPNOTSUPP | Errno::NOSYS | Errno::OVERFLOW)) => {
                Err(Rejection::Skipped(UnpackWarning::SpecialFileFailed(error.raw_os_error())))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Fails if writing `total` bytes in all would exceed the limit `extracted-bytes`.
///
/// # Errors
/// The error is always [`UnpackError::Limit`].
pub fn check_extracted_bytes(total: u64, limits: &Limits) -> Result<(), UnpackError> {
    let limit = limits.extracted_bytes;
    if limit > 0 && total > limit {
        return Err(UnpackError::Limit(format!("more than {limit} bytes to extract; raise --limit extracted-bytes=N")));
    }
    Ok(())
}

/// Fails if `path` exceeds the limit `path-depth`. A parser only stops after such a member, and the time for creating
/// its parents grows with the square of its depth.
fn check_depth(path: &[u8], limits: &Limits) -> Result<(), UnpackError> {
    let depth = to_u64(path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).count());
    if depth > limits.path_depth {
        let (path, limit) = (escaped_short(path), limits.path_depth);
        let message = format!("the path {path} has more than {limit} components; raise --limit path-depth={depth}");
        return Err(UnpackError::Limit(message));
    }
    Ok(())
}

/// Accepts only a relative path in which every component names a child of the previous one.
fn check_path(path: &[u8]) -> Result<(), RefusalReason> {
    let is_plain = path.split(|byte| *byte == b'/').all(|name| !matches!(name, b"" | b"." | b".."));
    if is_plain { Ok(()) } else { Err(RefusalReason::Outside) }
}
