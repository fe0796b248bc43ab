//! Wraps an open directory. All operations are relative to its file descriptor, so they affect the same directory even
//! if its path changes.
//!
//! These operations never overwrite a file or follow a symbolic link. Other users can never read a new file.

use std::fs::File;
use std::io;
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, FileType, Mode, OFlags, RenameFlags, Stat};
use rustix::io::Errno;

use super::files::Files as _;
use super::lock::{self, DirectoryLock};
use super::{PublishError, Readers};

/// A directory on a disk.
#[derive(Debug)]
pub struct Dir {
    pub(super) path: PathBuf,
    pub(super) file: File,
    /// The lock of the directory. It is `None` unless the directory was opened for writing archives.
    pub(super) lock: Option<DirectoryLock>,
    /// Who may read new files.
    pub(super) readers: Readers,
    /// Whether changes are synced to the disk.
    pub(super) is_synced: bool,
}

impl Dir {
    /// Opens the directory without locking it.
    pub fn open(path: &Path) -> Result<Self, PublishError> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let opened = rustix::fs::open(path, flags, Mode::empty());
        let file = opened.map_err(io::Error::from).map_err(PublishError::io("open directory", path.to_owned()))?;
        Ok(Self {
            path: path.to_owned(),
            file: File::from(file),
            lock: None,
            readers: Readers::Writer,
            is_synced: true,
        })
    }

    /// Opens the directory for a run that writes archives.
    pub fn lock(path: &Path) -> Result<Self, PublishError> {
        let mut dir = Self::open(path)?;
        dir.lock = Some(lock::take(&dir)?);
        // This sync only tests that fsync is supported, so that the problem does not first appear at the end of a long
        // run.
        dir.sync()?;
        Ok(dir)
    }

    /// Returns whether the path still leads to this directory.
    pub fn is_at_path(&self) -> io::Result<bool> {
        Ok(is_same_inode(&rustix::fs::fstat(&self.file)?, &rustix::fs::stat(&self.path)?))
    }

    /// Creates a file for reading and writing. Fails if it already exists.
    pub(super) fn create(&self, name: &str) -> io::Result<File> {
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::openat(&self.file, name, flags, Mode::RUSR | Mode::WUSR)?);
        if self.readers == Readers::UsersOfDirectory {
            self.share(&file)?;
        }
        Ok(file)
    }

    /// Gives `file` to the users who can write to this directory, whatever the umask is.
    fn share(&self, file: &File) -> io::Result<()> {
        let directory = self.file.metadata()?;
        // Only root can give a file away, and some file systems have neither owners nor modes.
        let has_group = fchown(file, Some(directory.uid()), Some(directory.gid()))
            .or_else(|_| fchown(file, None, Some(directory.gid())))
            .is_ok();
        if has_group && Mode::from_raw_mode(directory.mode() as _).contains(Mode::WGRP) {
            let _ = rustix::fs::fchmod(file, Mode::RUSR | Mode::WUSR | Mode::RGRP);
        }
        Ok(())
    }

    pub(super) fn open_or_create(&self, name: &str) -> io::Result<File> {
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(File::from(rustix::fs::openat(&self.file, name, flags, Mode::RUSR | Mode::WUSR)?))
    }

    /// Opens a file for reading, without blocking if it is a named pipe.
    pub fn open_file(&self, name: &str) -> io::Result<File> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        Ok(File::from(rustix::fs::openat(&self.file, name, flags, Mode::empty())?))
    }

    /// Returns the metadata of a file, or `None` if it does not exist.
    pub(super) fn stat(&self, name: &str) -> io::Result<Option<Stat>> {
        match rustix::fs::statat(&self.file, name, AtFlags::SYMLINK_NOFOLLOW) {
            Ok(stat) => Ok(Some(stat)),
            Err(Errno::NOENT) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns whether `name` refers to the open `file`.
    pub fn is_same_file(&self, name: &str, file: &File) -> io::Result<bool> {
        let open = rustix::fs::fstat(file)?;
        Ok(self.stat(name)?.is_some_and(|named| is_same_inode(&open, &named)))
    }

    /// Renames a file atomically. `to` must not exist.
    pub fn rename_new(&self, from: &str, to: &str) -> Result<(), PublishError> {
        match rustix::fs::renameat_with(&self.file, from, &self.file, to, RenameFlags::NOREPLACE) {
            Ok(()) => Ok(()),
            Err(Errno::EXIST) => Err(PublishError::Exists { path: self.path_of(to) }),
            Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => self.rename_by_link(from, to),
            Err(error) => Err(PublishError::io("rename a file to", self.path_of(to))(error.into())),
        }
    }

    /// Renames a file by linking and unlinking it, for file systems without `RENAME_NOREPLACE`, such as NFS.
    fn rename_by_link(&self, from: &str, to: &str) -> Result<(), PublishError> {
        match rustix::fs::linkat(&self.file, from, &self.file, to, AtFlags::empty()) {
            Ok(()) => {}
            // If the answer of an NFS server is lost, the client repeats the request. The second request then fails,
            // because the first one has already created the link.
            Err(Errno::EXIST) if self.are_same_file(from, to) => {}
            Err(Errno::EXIST) => return Err(PublishError::Exists { path: self.path_of(to) }),
            Err(error @ (Errno::PERM | Errno::NOSYS | Errno::OPNOTSUPP | Errno::MLINK)) => {
                let problem = "supports neither RENAME_NOREPLACE nor hard links";
                return Err(PublishError::UnsupportedFileSystem {
                    folder: self.path.clone(),
                    problem,
                    error: error.into(),
                });
            }
            Err(error) => return Err(PublishError::io("rename a file to", self.path_of(to))(error.into())),
        }
        // If the old name cannot be removed, the rename is undone.
        self.remove(from).map_err(|error| {
            let cause = PublishError::io("remove", self.path_of(from))(error);
            match self.remove(to) {
                Ok(()) => cause,
                Err(error) => PublishError::NotWithdrawn { path: self.path_of(to), cause: Box::new(cause), error },
            }
        })
    }

    fn are_same_file(&self, first: &str, second: &str) -> bool {
        match (self.stat(first), self.stat(second)) {
            (Ok(Some(first)), Ok(Some(second))) => is_same_inode(&first, &second),
            _ => false,
        }
    }
}

pub(super) fn is_regular_file(stat: &Stat) -> bool {
    FileType::from_raw_mode(stat.st_mode) == FileType::RegularFile
}

pub(super) fn size(stat: &Stat) -> u64 {
    u64::try_from(stat.st_size).unwrap_or(0)
}

/// Returns the modification time in seconds since 1970.
pub(super) fn modified(stat: &Stat) -> i64 {
    stat.st_mtime
}

fn is_same_inode(first: &Stat, second: &Stat) -> bool {
    (first.st_dev, first.st_ino) == (second.st_dev, second.st_ino)
}
