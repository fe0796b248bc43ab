//! A folder of files with names, on a disk or in an object store: all that publishing, retention and the results of audits need of it.

use std::fmt::Debug;
use std::io::{self, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use veritar_io::{ObjectLock, ReadAt};
use veritar_verify::HashAlgorithms;

use super::{ArchiveWriter, PendingArchive, PublishError};

/// What has a name in the folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileState {
    Missing,
    /// A regular file with this size, or an object.
    File(u64),
    /// A directory, a link or the like.
    Other,
}

/// A file that is written in any order.
pub trait SeekableWrite: Write + Seek + Send {}

impl<T: Write + Seek + Send> SeekableWrite for T {}

/// Writes the content of a file.
pub(crate) type WriteContent<'a> = &'a mut dyn FnMut(&mut dyn SeekableWrite) -> io::Result<()>;

/// The files in one directory, on a disk or in an object store.
pub trait Files: Debug + Send + Sync {
    /// The path or URL of the folder.
    fn path(&self) -> &Path;

    /// The path or URL of a file, for messages.
    fn path_of(&self, name: &str) -> PathBuf {
        self.path().join(name)
    }

    /// All names that are UTF-8, sorted. veritar creates no others.
    fn names(&self) -> Result<Vec<String>, PublishError>;

    /// What has this name.
    fn state(&self, name: &str) -> io::Result<FileState>;

    /// Whether anything has this name.
    fn exists(&self, name: &str) -> Result<bool, PublishError> {
        let state = self.state(name).map_err(PublishError::io("stat", self.path_of(name)))?;
        Ok(state != FileState::Missing)
    }

    /// The first `limit` bytes of a file.
    fn read(&self, name: &str, limit: u64) -> io::Result<Vec<u8>>;

    /// Opens a file of any size.
    fn read_at(&self, name: &str) -> io::Result<Box<dyn ReadAt>>;

    /// Opens a file to read it from start to end, from the disk or store itself and not from a cache.
    fn read_from_storage(&self, name: &str) -> io::Result<Box<dyn Read + Send>>;

    /// The free space for this user, if the storage has a size.
    fn free_bytes(&self) -> io::Result<Option<u64>>;

    /// Writes a file of any size that does not exist yet. It gets its name only if `write` succeeds.
    fn write_large(&self, name: &str, write: WriteContent<'_>) -> Result<(), PublishError>;

    /// Locks an object against deletion. A disk has no such locks.
    fn protect(&self, _name: &str, _lock: ObjectLock) -> io::Result<()> {
        Ok(())
    }

    /// Writes a small file that does not exist yet. Its content is unlike that of any other run.
    fn write_new(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError>;

    /// Writes a small file, or replaces it as a whole.
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError>;

    /// Deletes a file.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes creations, renames and removals durable.
    fn sync(&self) -> Result<(), PublishError>;

    /// Whether users other than the owner and the group can create files.
    fn is_writable_by_all(&self) -> io::Result<bool>;

    /// See [`TargetFolder::create_archive`](super::TargetFolder::create_archive).
    fn create_archive(
        self: Arc<Self>,
        name: &str,
        expected_bytes: Option<u64>,
        hashes: HashAlgorithms,
    ) -> Result<(PendingArchive, ArchiveWriter), PublishError>;
}
