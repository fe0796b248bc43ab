//! Defines [`Target`], the path or URL of a directory that veritar writes to.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use super::PublishError;
use super::dir::Dir;
use super::files::Files;
use super::objects::ObjectDirectory;
use crate::source::{ObjectLock, ObjectUrl};

/// The place that archives or results are written to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// An existing directory in the file system.
    Directory(PathBuf),
    /// A prefix in an object store, such as `s3://bucket/backups/`. It does not need to contain any objects yet.
    Objects(ObjectUrl),
}

impl Target {
    /// Parses a path or URL.
    ///
    /// # Errors
    /// Fails if the URL is invalid, or this build does not support object stores.
    pub fn parse(text: OsString) -> Result<Self, String> {
        match text.to_str().and_then(ObjectUrl::parse_folder) {
            Some(url) => Ok(Self::Objects(url?)),
            None => Ok(Self::Directory(text.into())),
        }
    }

    /// Returns the path or the URL, for messages.
    pub fn path(&self) -> PathBuf {
        match self {
            Self::Directory(path) => path.clone(),
            Self::Objects(url) => url.to_string().into(),
        }
    }

    /// Returns the directory, or `None` if the target is an object store.
    pub fn directory(&self) -> Option<&Path> {
        if let Self::Directory(path) = self { Some(path) } else { None }
    }

    /// Checks that the target supports this object lock. A directory on a disk ignores object locks, and always passes.
    ///
    /// # Errors
    /// Fails if the bucket does not support object locks, or the store does not answer.
    pub fn check_object_lock(&self, lock: ObjectLock) -> Result<(), PublishError> {
        let Self::Objects(url) = self else { return Ok(()) };
        url.check_accepts_lock(lock).map_err(PublishError::io("use an object lock in", self.path()))
    }

    /// Opens the target for storing results. The files are not synced, because a result that a crash destroys can be
    /// computed again.
    pub fn result_files(&self, readers: Readers) -> Result<Box<dyn Files>, PublishError> {
        Ok(match self {
            Self::Directory(path) => Box::new(Dir { readers, is_synced: false, ..Dir::open(path)? }),
            Self::Objects(url) => Box::new(ObjectDirectory::new(url)),
        })
    }
}

/// Who may read new files on a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    /// Only the user who writes them.
    Writer,
    /// The owner of the directory, and its group if that can write to it.
    UsersOfDirectory,
}

impl From<&Path> for Target {
    fn from(path: &Path) -> Self {
        Self::Directory(path.to_owned())
    }
}
