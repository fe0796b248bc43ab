//! Reaches files below an open directory, however long or deep their paths are.

use std::ffi::{CStr, CString};
use std::fs::File;
use std::io::{self, Read as _};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, Stat};
use rustix::io::{Errno, Result};

/// Longer paths are opened in several steps, because Linux accepts at most 4,095 bytes in one call.
const MAX_DIRECT_PATH_BYTES: usize = 4000;

pub(super) const OPEN_DIRECTORY: OFlags =
    OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// Calls `action` with a directory and a path in it that together stand for `path`.
///
/// The call may follow symbolic links, so it must only be used while there are none below `root`.
pub(super) fn with_parent<T>(
    root: &OwnedFd,
    path: &[u8],
    action: impl FnOnce(BorrowedFd<'_>, &[u8]) -> Result<T>,
) -> Result<T> {
    let mut directory = None;
    let mut rest = path;
    while rest.len() > MAX_DIRECT_PATH_BYTES {
        let end = memchr::memrchr(b'/', &rest[..MAX_DIRECT_PATH_BYTES]).ok_or(Errno::NAMETOOLONG)?;
        let parent = directory.as_ref().unwrap_or(root);
        directory = Some(rustix::fs::openat(parent, &rest[..end], OPEN_DIRECTORY, Mode::empty())?);
        rest = &rest[end + 1..];
    }
    action(directory.as_ref().unwrap_or(root).as_fd(), rest)
}

/// Opens the directory `path`, and fails if any of its components is a symbolic link.
pub(super) fn open_without_links(root: &OwnedFd, path: &[u8]) -> Result<OwnedFd> {
    let mut directory = rustix::io::fcntl_dupfd_cloexec(root, 0)?;
    for name in path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()) {
        directory = rustix::fs::openat(&directory, name, OPEN_DIRECTORY, Mode::empty())?;
    }
    Ok(directory)
}

pub(super) fn status(parent: impl AsFd, name: impl rustix::path::Arg) -> Result<Stat> {
    rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)
}

pub(super) fn has_directory_type(status: &Stat) -> bool {
    FileType::from_raw_mode(status.st_mode) == FileType::Directory
}

pub(super) fn is_directory(parent: impl AsFd, name: impl rustix::path::Arg) -> bool {
    status(parent, name).is_ok_and(|status| has_directory_type(&status))
}

/// Reads at most `max_bytes` from the start of `name`, which must be a regular file.
pub(super) fn read_start(parent: &OwnedFd, name: &CStr, max_bytes: u64) -> io::Result<Vec<u8>> {
    // Merely opening a device can have effects.
    if FileType::from_raw_mode(status(parent, name)?.st_mode) != FileType::RegularFile {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::openat(parent, name, flags, Mode::empty())?);
    let mut content = Vec::new();
    file.take(max_bytes).read_to_end(&mut content)?;
    Ok(content)
}

/// Lists a directory, without `.` and `..`.
pub(super) fn names_in(directory: impl AsFd) -> Result<Vec<CString>> {
    let mut names = Vec::new();
    for entry in Dir::read_from(directory)? {
        let name = entry?.file_name().to_owned();
        if !matches!(name.as_bytes(), b"." | b"..") {
            names.push(name);
        }
    }
    Ok(names)
}

/// A step of [`visit_tree`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Visit {
    /// The content of this directory comes next.
    BeforeContent,
    /// This file, or this directory with all its content, is done.
    Done,
}

/// Visits `name` and everything below it, without following links or entering other file systems.
///
/// Only one directory is open at a time, so the depth of the tree does not matter.
pub(super) fn visit_tree(
    parent: &OwnedFd,
    name: &CStr,
    mut visit: impl FnMut(Visit, &OwnedFd, &CStr, &Stat) -> Result<()>,
) -> Result<()> {
    /// A directory that has been entered.
    struct Level {
        name: CString,
        status: Stat,
        parent_status: Stat,
        /// The names in the parent that are still to be visited.
        siblings: Vec<CString>,
    }

    let mut directory = rustix::io::fcntl_dupfd_cloexec(parent, 0)?;
    let mut names = vec![name.to_owned()];
    let mut levels: Vec<Level> = Vec::new();
    loop {
        if let Some(name) = names.pop() {
            let status = status(&directory, &*name)?;
            if !has_directory_type(&status) {
                visit(Visit::Done, &directory, &name, &status)?;
                continue;
            }
            let parent_status = rustix::fs::fstat(&directory)?;
            if status.st_dev != parent_status.st_dev {
                return Err(Errno::XDEV);
            }
            visit(Visit::BeforeContent, &directory, &name, &status)?;
            directory = rustix::fs::openat(&directory, &*name, OPEN_DIRECTORY, Mode::empty())?;
            let siblings = std::mem::replace(&mut names, names_in(&directory)?);
            levels.push(Level { name, status, parent_status, siblings });
        } else if let Some(level) = levels.pop() {
            directory = rustix::fs::openat(&directory, c"..", OPEN_DIRECTORY, Mode::empty())?;
            // If someone has moved the directory meanwhile, `..` leads out of the tree.
            if rustix::fs::fstat(&directory)?.st_ino != level.parent_status.st_ino {
                return Err(Errno::STALE);
            }
            visit(Visit::Done, &directory, &level.name, &level.status)?;
            names = level.siblings;
        } else {
            return Ok(());
        }
    }
}

/// Removes `name` and everything below it, including read-only directories. It is no error if `name` does not exist.
pub(super) fn remove_tree(parent: &OwnedFd, name: &CStr) -> Result<()> {
    if matches!(status(parent, name), Err(Errno::NOENT)) {
        return Ok(());
    }
    visit_tree(parent, name, |visit, parent, name, status| match visit {
        Visit::BeforeContent if Mode::from_raw_mode(status.st_mode).contains(Mode::RWXU) => Ok(()),
        Visit::BeforeContent => rustix::fs::chmodat(parent, name, Mode::RWXU, AtFlags::empty()),
        Visit::Done if has_directory_type(status) => rustix::fs::unlinkat(parent, name, AtFlags::REMOVEDIR),
        Visit::Done => rustix::fs::unlinkat(parent, name, AtFlags::empty()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_walk_does_not_cross_a_mount_point() {
        let root = File::open("/").unwrap().into();
        assert_eq!(visit_tree(&root, c"dev", |_, _, _, _| Err(Errno::CANCELED)), Err(Errno::XDEV));
    }

    #[test]
    fn a_walk_does_not_follow_a_directory_that_is_moved_away() {
        let top = tempfile::tempdir().unwrap();
        let path = |name: &str| top.path().join(name);
        std::fs::create_dir_all(path("tree/inner")).unwrap();
        std::fs::write(path("tree/inner/file"), "").unwrap();
        let walked = visit_tree(&File::open(&top).unwrap().into(), c"tree", |_, _, name, _| {
            if name == c"file" {
                std::fs::rename(path("tree/inner"), path("inner")).unwrap();
            }
            Ok(())
        });
        assert_eq!(walked, Err(Errno::STALE));
    }

    #[test]
    fn a_device_is_not_opened() {
        let devices = File::open("/dev").unwrap().into();
        assert_eq!(read_start(&devices, c"zero", 1).unwrap_err().kind(), io::ErrorKind::InvalidInput);
    }
}
