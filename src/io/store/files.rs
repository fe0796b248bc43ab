//! Defines [`Files`], the operations on a directory that publishing, retention and stored audit results need. It is
//! implemented for disks and for object stores.

use std::fmt::Debug;
use std::io::{self, Read, Seek, Write};
use std::path::{Path, PathBuf};

use super::PublishError;
use crate::source::{ObjectLock, ReadAt};

/// The result of looking up a name in the directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileState {
    /// Nothing has this name.
    Missing,
    /// A regular file or an object of this size.
    File(u64),
    /// Anything else, such as a directory or a symbolic link.
    Other,
}

/// A file whose parts can be written in any order.
pub trait SeekableWrite: Write + Seek + Send {}

impl<T: Write + Seek + Send> SeekableWrite for T {}

/// A callback that writes the content of a file.
pub type WriteContent<'a> = &'a mut dyn FnMut(&mut dyn SeekableWrite) -> io::Result<()>;

/// The files in one directory, on a disk or in an object store.
pub trait Files: Debug + Send + Sync {
    /// Returns the path or URL of the directory.
    fn path(&self) -> &Path;

    /// Returns the path or URL of a file, for messages.
    fn path_of(&self, name: &str) -> PathBuf {
        self.path().join(name)
    }

    /// Returns the sorted names in the directory. Names that are not UTF-8 are skipped, because veritar never creates
    /// them.
    fn names(&self) -> Result<Vec<String>, PublishError>;

    /// Looks up a name without following symbolic links.
    fn state(&self, name: &str) -> io::Result<FileState>;

    /// Returns whether anything in the directory has this name.
    fn exists(&self, name: &str) -> Result<bool, PublishError> {
        let state = self.state(name).map_err(PublishError::io("stat", self.path_of(name)))?;
        Ok(state != FileState::Missing)
    }

    /// Reads at most `limit` bytes from the start of a file.
    fn read(&self, name: &str, limit: u64) -> io::Result<Vec<u8>>;

    /// Opens a file of any size for random access.
    fn read_at(&self, name: &str) -> io::Result<Box<dyn ReadAt>>;

    /// Opens a file to read it from start to end, from the disk or store itself and not from a cache.
    fn read_from_storage(&self, name: &str) -> io::Result<Box<dyn Read + Send>>;

    /// Returns the space that is available to this user, or `None` if the storage has no fixed size.
    fn free_bytes(&self) -> io::Result<Option<u64>>;

    /// Creates a new file of any size. The file gets its name only if `write` succeeds.
    fn write_large(&self, name: &str, write: WriteContent<'_>) -> Result<(), PublishError>;

    /// Locks an object against deletion. A disk has no such locks.
    fn protect(&self, _name: &str, _lock: ObjectLock) -> io::Result<()> {
        Ok(())
    }

    /// Creates a new small file. Its content must be unique to this run. A retried request to an object store may find
    /// that the file exists. The content then shows whether this run's first attempt created the file.
    fn write_new(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError>;

    /// Writes a small file atomically, and replaces any existing one.
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError>;

    /// Deletes a file.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes creations, renames and removals durable.
    fn sync(&self) -> Result<(), PublishError>;

    /// Returns whether users other than the owner and the group can create files.
    fn is_writable_by_all(&self) -> io::Result<bool>;
}
