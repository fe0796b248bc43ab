//! Gives an extracted tree its final name only when it is complete.
//!
//! The tree is written into a hidden *staging directory* that only the user can enter:
//!
//! ```text
//! .veritar-extract-RANDOM/lock      locked while the extraction runs
//!                         tree/     becomes the target
//!                         linked/   originals of hard links that were not selected themselves
//!                         journal   lists the entries of tree/ before they are moved into an existing directory
//! ```
//! If the target does not exist, the staging directory is created next to it, and `tree` is renamed in one step. If the
//! target is an empty directory, such as a mount point, the staging directory is created inside it, and the entries are
//! moved one by one. A visible marker file then says that the target is incomplete until the last one has been moved.
//!
//! Empty directories in the target may be further mount points. Each is therefore an *inner target* with its own
//! staging directory.

mod journal;
mod private_directory;

use std::ffi::{CStr, CString, OsStr};
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::fs::{AtFlags, CWD, Mode, OFlags, RenameFlags};
use rustix::io::Errno;
use veritar_core::{escaped_short, to_u64};
use veritar_io::platform;

use super::metadata::FileHandle;
use super::paths::{self, OPEN_DIRECTORY, names_in, remove_tree};
use super::problems::{Problems, Rejection, UnpackError};
use super::{UnpackOptions, Unpacked, Unpacker};
use private_directory::{Found, PrivateDirectory};

/// The name of the file that marks a target as incomplete.
pub const INCOMPLETE_MARKER: &CStr = c"VERITAR-INCOMPLETE.txt";

const MARKER_TEXT: &str = "This directory is incomplete. `veritar extract` is still writing to it, or was interrupted.
Do not use its content. To start again, repeat the command.
";

const TREE: &CStr = c"tree";
const LINKED: &CStr = c"linked";
/// `mkfs` creates this directory, so a new file system is not quite empty.
const LOST_AND_FOUND: &CStr = c"lost+found";

/// The number of attempts to remove the staging directory. An attempt can fail while other threads are still writing.
const REMOVAL_ATTEMPTS: usize = 5;

/// A target may contain this many empty directories. Each keeps up to four files open.
const MAX_INNER_TARGETS: usize = 64;

/// The reason why nothing can be extracted to a target.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The target cannot be used. The text completes a sentence that begins with the path of the target.
    #[error("{0}")]
    Unusable(String),
    /// The target or its parent cannot be read or written.
    #[error(transparent)]
    System(#[from] io::Error),
}

impl From<Errno> for TargetError {
    fn from(error: Errno) -> Self {
        Self::System(error.into())
    }
}

/// The place where a tree is written before it becomes the target. Dropping it removes an unpublished tree.
#[derive(Debug)]
pub struct Staging {
    target: PathBuf,
    /// The directory that holds the staging directory: the target, or its nearest ancestor that exists.
    parent: OwnedFd,
    parent_path: PathBuf,
    /// The components of the target below `parent`. There are none if the target exists.
    missing: Vec<Vec<u8>>,
    directory: PrivateDirectory,
    /// The path of the staging directory from the root of the unpacker, with a final slash unless it is empty.
    prefix: Vec<u8>,
    inner_targets: Vec<(CString, Staging)>,
    state: Mutex<StagingState>,
    is_private: AtomicBool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StagingState {
    /// The tree is being written. A target that exists has the marker.
    Open,
    /// Some entries have been moved into the target and could not be moved back. The next run removes them.
    PartlyMoved,
    Published,
    Discarded,
}

impl Staging {
    /// Prepares to extract to `target`, and removes what interrupted extractions have left there.
    ///
    /// # Errors
    /// Fails if `target` exists and is not an empty directory, or if nothing can be written there.
    pub fn create(target: &Path) -> Result<Self, TargetError> {
        Self::create_below(target, b"")
    }

    /// `path_from_outermost` leads to an inner target, and ends with a slash.
    fn create_below(target: &Path, path_from_outermost: &[u8]) -> Result<Self, TargetError> {
        let mut inner_names = Vec::new();
        let (parent_path, missing) = nearest_existing_directory(target)?;
        let parent = rustix::fs::openat(CWD, &parent_path, OPEN_DIRECTORY & !OFlags::NOFOLLOW, Mode::empty())?;
        // Cleaning up comes first, because the leftovers may have filled the disk.
        if missing.is_empty() {
            inner_names = clear_existing_target(&parent)?;
        } else if !has_marker(&parent) {
            // The leftovers of other extractions do not keep this one from working, so errors are ignored.
            for name in names_in(&parent).unwrap_or_default() {
                if let Found::Abandoned(directory) = PrivateDirectory::find(&parent, &name) {
                    let _ = directory.remove(&parent);
                }
            }
        }

        let directory = PrivateDirectory::create(&parent)?;
        if missing.is_empty()
            && let Err(error) = create_marker(&parent, &directory)
        {
            let _ = directory.remove(&parent);
            return Err(error);
        }
        let state = Mutex::new(StagingState::Open);
        let prefix = match inner_names.is_empty() && path_from_outermost.is_empty() {
            true => Vec::new(),
            false => [path_from_outermost, directory.name().to_bytes(), b"/"].concat(),
        };
        let inner_targets = Vec::new();
        let mut staging = Self {
            target: target.to_owned(),
            parent,
            parent_path,
            missing,
            directory,
            prefix,
            inner_targets,
            state,
            is_private: AtomicBool::new(false),
        };
        for name in inner_names {
            let path = [path_from_outermost, name.as_bytes(), b"/"].concat();
            let inner = Self::create_below(&target.join(OsStr::from_bytes(name.as_bytes())), &path)?;
            staging.inner_targets.push((name, inner));
        }
        Ok(staging)
    }

    /// Lets only its owner enter the target, unless that exists already. Call this for files that were encrypted.
    pub fn keep_private(&self) {
        self.is_private.store(true, Ordering::Relaxed);
    }

    /// Returns the path of the target, as it was given.
    #[must_use]
    pub fn target(&self) -> &Path {
        &self.target
    }

    /// Returns the path of the staging directory, which can hold temporary files.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.parent_path.join(self.directory.path())
    }

    /// Returns the path to give to the [`Unpacker`] for `path` in the target.
    #[must_use]
    pub fn path_in_tree(&self, path: &[u8]) -> Vec<u8> {
        for (name, inner) in &self.inner_targets {
            if let Some(rest @ [] | [b'/', rest @ ..]) = path.strip_prefix(name.as_bytes()) {
                return inner.path_in_tree(rest);
            }
        }
        let mut joined = Vec::with_capacity(self.prefix.len() + path.len() + TREE.count_bytes() + 1);
        joined.extend_from_slice(&self.prefix);
        joined.extend_from_slice(TREE.to_bytes());
        let missing_below_tree = self.missing.iter().skip(1).map(Vec::as_slice);
        for part in missing_below_tree.chain([path]).filter(|part| !part.is_empty()) {
            joined.push(b'/');
            joined.extend_from_slice(part);
        }
        joined
    }

    /// Returns the path to give to the [`Unpacker`] for a file that is only needed as the original of hard links.
    #[must_use]
    pub fn path_outside_tree(&self, number: usize) -> Vec<u8> {
        [&self.prefix, LINKED.to_bytes(), format!("/{number}").as_bytes()].concat()
    }

    /// Begins a new tree. A tree from an earlier call is removed.
    ///
    /// # Errors
    /// Fails if the staging directory cannot be written.
    pub fn unpacker(&self, options: UnpackOptions<'_>) -> Result<Unpacker, UnpackError> {
        let root = if self.prefix.is_empty() { self.directory.handle() } else { &self.parent };
        let mut unpacker = Unpacker::new(rustix::io::fcntl_dupfd_cloexec(root, 0).map_err(staging_error)?, options);
        self.begin_tree(&mut unpacker)?;
        Ok(unpacker)
    }

    fn begin_tree(&self, unpacker: &mut Unpacker) -> Result<(), UnpackError> {
        for name in [TREE, LINKED] {
            remove_tree(self.directory.handle(), name).map_err(staging_error)?;
        }
        let tree = self.path_in_tree(b"");
        unpacker.reserve_directory(&tree, unpacker.metadata.implied_directory_mode().as_raw_mode() as _)?;
        if self.missing.is_empty() {
            unpacker.held_back_directories.push(tree);
        }
        self.inner_targets.iter().try_for_each(|(_, inner)| inner.begin_tree(unpacker))
    }

    /// Writes the tree to the disk, and makes it the target. Warnings about the target's own metadata are added to
    /// `unpacked`.
    ///
    /// # Errors
    /// Fails if the tree cannot be written or moved, or if it has been discarded. If only the final sync fails, the
    /// target is complete, and the error says so.
    pub fn publish(&self, unpacked: &mut Unpacked) -> io::Result<()> {
        let mut changed = Vec::new();
        self.move_to_target(unpacked, &mut changed)?;
        changed.iter().try_for_each(platform::sync_directory).map_err(|error| {
            let message = format!(
                "the final sync failed: {error}; the files are in place but may not survive a crash, so check the disk"
            );
            io::Error::new(error.kind(), message)
        })
    }

    /// Makes the tree the target, and adds the directories that still need a sync to `changed`.
    fn move_to_target(&self, unpacked: &mut Unpacked, changed: &mut Vec<OwnedFd>) -> io::Result<()> {
        let staging = self.directory.handle();
        // Removing a name changes the times of a file with hard links, so this must precede the journal.
        remove_tree(staging, LINKED)?;
        if self.missing.is_empty() {
            journal::write(staging, &self.open_tree()?)?;
        } else if self.is_private.load(Ordering::Relaxed) {
            // Some file systems have no modes.
            let _ = rustix::fs::chmodat(staging, self.path_in_tree(b"").as_slice(), Mode::RWXU, AtFlags::empty());
        }
        platform::sync_file_system(staging)?;

        let mut state = self.lock();
        if *state != StagingState::Open {
            return Err(io::ErrorKind::Interrupted.into());
        }
        if self.missing.is_empty() {
            changed.push(self.parent.try_clone()?);
            self.fill_existing_target(unpacked, &mut state, changed)?;
        } else {
            changed.push(self.create_target()?);
        }
        *state = StagingState::Published;

        // The target is complete now. If the empty staging directory remains, the next run removes it.
        let _ = self.directory.remove(&self.parent);
        if let Some(metadata) = unpacked.target_metadata.get(&self.path_in_tree(b"")) {
            let problems = Problems::new(0);
            let _ = metadata.apply(FileHandle::Open(self.parent.as_fd()), &problems);
            for (warning, count) in problems.take_result().warnings {
                unpacked.warnings.entry(warning).and_modify(|known| known.members += 1).or_insert(count);
            }
        }
        Ok(())
    }

    /// Removes the tree, unless it has been published. Returns false in that case. Any thread may call this.
    pub fn discard(&self) -> bool {
        let mut state = self.lock();
        if *state == StagingState::Open {
            *state = StagingState::Discarded;
            for (_, inner) in &self.inner_targets {
                inner.discard();
            }
            let is_removed = (0..REMOVAL_ATTEMPTS).any(|_| self.directory.remove(&self.parent).is_ok());
            if is_removed && self.missing.is_empty() {
                let _ = rustix::fs::unlinkat(&self.parent, INCOMPLETE_MARKER, AtFlags::empty());
            }
        }
        *state != StagingState::Published
    }

    /// Returns whether the tree has become the target.
    #[must_use]
    pub fn is_published(&self) -> bool {
        *self.lock() == StagingState::Published
    }

    fn lock(&self) -> MutexGuard<'_, StagingState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn open_tree(&self) -> rustix::io::Result<OwnedFd> {
        rustix::fs::openat(self.directory.handle(), TREE, OPEN_DIRECTORY, Mode::empty())
    }

    /// Renames the tree to the first component of the target that does not exist, and returns its new parent.
    ///
    /// Missing parents of the target may have appeared meanwhile, such as those of another extraction next to this one.
    fn create_target(&self) -> io::Result<OwnedFd> {
        let mut from = self.directory.handle().try_clone()?;
        let mut to = self.parent.try_clone()?;
        for (depth, component) in self.missing.iter().enumerate() {
            let new_name = CString::new(component.as_slice())?;
            let name = if depth == 0 { TREE } else { &new_name };
            match move_entry(&from, name, &to, &new_name) {
                Ok(()) => return Ok(to),
                Err(Errno::EXIST) if depth + 1 < self.missing.len() => {}
                Err(Errno::EXIST) => break,
                Err(error) => return Err(error.into()),
            }
            from = rustix::fs::openat(&from, name, OPEN_DIRECTORY, Mode::empty())?;
            to = rustix::fs::openat(&to, &*new_name, OPEN_DIRECTORY, Mode::empty())?;
        }
        let problem = "another program has created it meanwhile; give a new or empty directory";
        Err(io::Error::new(io::ErrorKind::AlreadyExists, problem))
    }

    /// Moves the entries of the tree into the target, and removes the marker. After an error, they are moved back.
    fn fill_existing_target(
        &self,
        unpacked: &mut Unpacked,
        state: &mut StagingState,
        changed: &mut Vec<OwnedFd>,
    ) -> io::Result<()> {
        let (tree, target) = (self.open_tree()?, &self.parent);
        // The mode of the directory may be all that protects the files in it, so it is set before they arrive. Its
        // warnings are reported when it is set for the second time.
        if let Some(metadata) = unpacked.target_metadata.get(&self.path_in_tree(b"")) {
            metadata.writable().apply(FileHandle::Open(target.as_fd()), &Problems::new(0))?;
        }

        for (_, inner) in &self.inner_targets {
            inner.move_to_target(unpacked, changed)?;
            *state = StagingState::PartlyMoved;
        }

        let had_lost_and_found = paths::is_directory(target, LOST_AND_FOUND);
        let mut moved = Vec::new();
        let mut move_all = || -> io::Result<()> {
            if had_lost_and_found {
                keep_one_lost_and_found(&tree, target)?;
            }
            for name in names_in(&tree)?.into_iter().filter(|name| **name != *INCOMPLETE_MARKER) {
                move_entry(&tree, &name, target, &name)?;
                moved.push(name);
            }
            platform::sync_directory(target)?;
            Ok(remove_marker(&tree, target)?)
        };
        let result = move_all();

        if result.is_err() {
            if moved.iter().any(|name| move_entry(target, name, &tree, name).is_err()) {
                *state = StagingState::PartlyMoved;
            } else if had_lost_and_found {
                let _ = rustix::fs::mkdirat(target, LOST_AND_FOUND, Mode::RWXU);
            }
        }
        result
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        self.discard();
    }
}

fn staging_error(error: Errno) -> UnpackError {
    Rejection::System(error.into()).into_error(b"the staging directory")
}

/// Whether `directory` has a marker, and not merely something with the same name.
fn has_marker(directory: &OwnedFd) -> bool {
    let text = paths::read_start(directory, INCOMPLETE_MARKER, to_u64(MARKER_TEXT.len() + 1));
    text.is_ok_and(|text| MARKER_TEXT.as_bytes().starts_with(&text))
}

/// Removes the marker of `target`. If the tree has an entry with the same name, that takes its place in one step.
fn remove_marker(tree: &OwnedFd, target: &OwnedFd) -> rustix::io::Result<()> {
    match paths::status(tree, INCOMPLETE_MARKER) {
        Err(Errno::NOENT) => rustix::fs::unlinkat(target, INCOMPLETE_MARKER, AtFlags::empty()),
        Err(error) => Err(error),
        // A directory cannot replace a file.
        Ok(status) if paths::has_directory_type(&status) => {
            rustix::fs::renameat_with(tree, INCOMPLETE_MARKER, target, INCOMPLETE_MARKER, RenameFlags::EXCHANGE)
        }
        Ok(_) => rustix::fs::renameat(tree, INCOMPLETE_MARKER, target, INCOMPLETE_MARKER),
    }
}

/// Splits `target` into a directory that exists and the components below it.
fn nearest_existing_directory(target: &Path) -> Result<(PathBuf, Vec<Vec<u8>>), TargetError> {
    let unusable = |problem: &str| TargetError::Unusable(problem.to_owned());
    let mut missing = Vec::new();
    let mut existing = target;
    loop {
        match existing.symlink_metadata() {
            Ok(_) if existing.is_dir() => return Ok((existing.to_owned(), missing)),
            Ok(_) if missing.is_empty() => return Err(unusable("exists and is not a directory")),
            Ok(_) => return Err(unusable("lies below something that is not a directory")),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {}
            Err(error) => return Err(error.into()),
        }
        let name =
            existing.file_name().ok_or_else(|| unusable("is not the path of a directory that can be created"))?;
        missing.insert(0, name.as_bytes().to_vec());
        existing = existing.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    }
}

/// Checks that `target` is empty, apart from the leftovers of interrupted extractions, and removes those.
/// Returns the names of the inner targets.
fn clear_existing_target(target: &OwnedFd) -> Result<Vec<CString>, TargetError> {
    let mut abandoned = Vec::new();
    let mut others = Vec::new();
    let is_marked = has_marker(target);
    for name in names_in(target)? {
        match PrivateDirectory::find(target, &name) {
            Found::Abandoned(directory) => abandoned.push(directory),
            Found::InUse => return Err(in_use()),
            Found::Other if *name == *INCOMPLETE_MARKER && is_marked => {}
            Found::Other if *name == *LOST_AND_FOUND && paths::is_directory(target, LOST_AND_FOUND) => {}
            Found::Other => others.push(name),
        }
    }

    // The interrupted extraction may have brought this directory from its archive.
    let lost_and_found = [LOST_AND_FOUND.to_owned()];
    if is_marked && abandoned.iter().any(|staging| journal::covers(staging.handle(), target, &lost_and_found)) {
        others.extend(lost_and_found);
    }

    let mut allowed_targets = MAX_INNER_TARGETS;
    let is_inner = |name: &mut CString| {
        let was_moved =
            |staging: &PrivateDirectory| journal::covers(staging.handle(), target, std::slice::from_ref(name));
        is_inner_target(target, name, &mut allowed_targets) && !abandoned.iter().any(was_moved)
    };
    let inner_targets = others.extract_if(.., is_inner).collect();

    if is_marked && !others.is_empty() {
        let is_origin = |staging: &&PrivateDirectory| journal::covers(staging.handle(), target, &others);
        let Some(staging) = abandoned.iter().find(is_origin) else {
            let problem = "holds an incomplete extraction, and files that were added or changed afterwards";
            return Err(TargetError::Unusable(problem.to_owned()));
        };
        let tree = rustix::fs::openat(staging.handle(), TREE, OPEN_DIRECTORY, Mode::empty())?;
        for name in std::mem::take(&mut others) {
            move_entry(target, &name, &tree, &name)?;
        }
    }
    for staging in abandoned {
        staging.remove(target)?;
    }
    if let Some(name) = others.iter().min() {
        return Err(TargetError::Unusable(format!(
            "is not empty, because it contains {}",
            escaped_short(name.as_bytes())
        )));
    }
    Ok(inner_targets)
}

/// Whether `name` is a directory without any files of the user below it.
///
/// The unpacker reaches an inner target by its path, so no other user may be able to rename a component of that path.
fn is_inner_target(parent: &OwnedFd, name: &CStr, allowed_targets: &mut usize) -> bool {
    let is_protected = |directory: &OwnedFd| {
        rustix::fs::fstat(directory).is_ok_and(|status| {
            let mode = Mode::from_raw_mode(status.st_mode);
            let is_shared = mode.intersects(Mode::WGRP | Mode::WOTH) && !mode.contains(Mode::SVTX);
            [0, rustix::process::geteuid().as_raw()].contains(&status.st_uid) && !is_shared
        })
    };
    let Ok(directory) = rustix::fs::openat(parent, name, OPEN_DIRECTORY, Mode::empty()) else { return false };
    if *allowed_targets == 0
        || name.to_bytes().starts_with(b".")
        || name == INCOMPLETE_MARKER
        || !is_protected(parent)
        || !is_protected(&directory)
    {
        return false;
    }
    *allowed_targets -= 1;
    let is_harmless = |name: &CString| {
        **name == *LOST_AND_FOUND
            || (**name == *INCOMPLETE_MARKER && has_marker(&directory))
            || PrivateDirectory::has_name(name)
            || is_inner_target(&directory, name, allowed_targets)
    };
    names_in(&directory).is_ok_and(|names| names.iter().all(is_harmless))
}

fn in_use() -> TargetError {
    TargetError::Unusable("is in use by another extraction".to_owned())
}

/// Marks `target` as incomplete. The marker of an interrupted extraction is kept.
fn create_marker(target: &OwnedFd, own: &PrivateDirectory) -> Result<(), TargetError> {
    // Two extractions that start at the same time both find the target empty. At least one of them sees the other now.
    let is_other_staging = |name: &CString| **name != *own.name() && PrivateDirectory::has_name(name);
    if names_in(target)?.iter().any(is_other_staging) {
        return Err(in_use());
    }

    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
    match rustix::fs::openat(target, INCOMPLETE_MARKER, flags, Mode::from_raw_mode(0o644)) {
        // The name says enough if the disk has no room for the text.
        Ok(marker) => drop(std::fs::File::from(marker).write_all(MARKER_TEXT.as_bytes())),
        Err(Errno::EXIST) => {}
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

/// Handles an archive of a file system that is extracted into a new file system, so that both have `lost+found`.
/// One of the two must be empty, and is removed.
fn keep_one_lost_and_found(tree: &OwnedFd, target: &OwnedFd) -> io::Result<()> {
    let remove_from = |directory| rustix::fs::unlinkat(directory, LOST_AND_FOUND, AtFlags::REMOVEDIR);
    // The existing directory is preferred, because `mkfs` has reserved space in it.
    match remove_from(tree) {
        Ok(()) | Err(Errno::NOENT) => return Ok(()),
        Err(Errno::NOTEMPTY | Errno::EXIST | Errno::NOTDIR) => {}
        Err(error) => return Err(error.into()),
    }
    remove_from(target).map_err(|error| match error {
        Errno::NOTEMPTY | Errno::EXIST => {
            let problem = "both it and the archive have files in lost+found; move the existing ones elsewhere";
            io::Error::new(io::ErrorKind::DirectoryNotEmpty, problem)
        }
        other => other.into(),
    })
}

/// Moves a file or directory without replacing anything.
fn move_entry(from: &OwnedFd, name: &CStr, to: &OwnedFd, new_name: &CStr) -> rustix::io::Result<()> {
    match rename_without_replacing(from, name, to, new_name) {
        // Moving a directory rewrites its entry `..`, for which users other than root need write permission.
        Err(Errno::ACCESS) if paths::is_directory(from, name) => {
            let mode = Mode::from_raw_mode(paths::status(from, name)?.st_mode);
            rustix::fs::chmodat(from, name, mode | Mode::RWXU, AtFlags::empty())?;
            let directory = rustix::fs::openat(from, name, OPEN_DIRECTORY, Mode::empty())?;
            let moved = rename_without_replacing(from, name, to, new_name);
            let restored = rustix::fs::fchmod(directory, mode);
            // After an error, callers rely on the directory being in its old place.
            if moved.is_ok() && restored.is_err() && rename_without_replacing(to, new_name, from, name).is_err() {
                return Ok(());
            }
            moved.and(restored)
        }
        moved => moved,
    }
}

fn rename_without_replacing(from: &OwnedFd, name: &CStr, to: &OwnedFd, new_name: &CStr) -> rustix::io::Result<()> {
    match rustix::fs::renameat_with(from, name, to, new_name, RenameFlags::NOREPLACE) {
        // NFS and old kernels do not support the flag.
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => match paths::status(to, new_name) {
            Err(Errno::NOENT) => rustix::fs::renameat(from, name, to, new_name),
            Ok(_) => Err(Errno::EXIST),
            Err(error) => Err(error),
        },
        renamed => renamed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_discarded_tree_is_not_published() {
        let top = tempfile::tempdir().unwrap();
        let staging = Staging::create(&top.path().join("new")).unwrap();
        staging.discard();
        assert_eq!(staging.publish(&mut Unpacked::default()).unwrap_err().kind(), io::ErrorKind::Interrupted);
        assert!(!staging.target().exists());
    }

    #[test]
    fn two_extractions_that_start_together_do_not_share_a_target() {
        let top = tempfile::tempdir().unwrap();
        let target = std::fs::File::open(&top).unwrap().into();
        let [own, _other] = [(); 2].map(|()| PrivateDirectory::create(&target).unwrap());
        assert!(create_marker(&target, &own).unwrap_err().to_string().contains("in use"));
    }
}
