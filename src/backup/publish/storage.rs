//! Defines [`Storage`], an open target together with the receipts that were read from it.

use std::ops::Deref;
use std::sync::Arc;

use veritar_io::store::{Dir, Files, ObjectDirectory, PublishError, Target};
use veritar_verify::Archive;

use super::receipt_cache::ReceiptCache;

/// An open target. Its clones share one cache of receipts.
#[derive(Debug, Clone)]
pub(super) struct Storage {
    pub(super) directory: Directory,
    receipts: Arc<ReceiptCache>,
}

#[derive(Debug, Clone)]
pub(super) enum Directory {
    Disk(Arc<Dir>),
    Objects(Arc<ObjectDirectory>),
}

impl From<Dir> for Directory {
    fn from(directory: Dir) -> Self {
        Self::Disk(Arc::new(directory))
    }
}

impl From<ObjectDirectory> for Directory {
    fn from(directory: ObjectDirectory) -> Self {
        Self::Objects(Arc::new(directory))
    }
}

impl Storage {
    pub(super) fn new(directory: impl Into<Directory>) -> Self {
        Self { directory: directory.into(), receipts: Arc::default() }
    }

    /// Opens the target without locking it.
    pub(super) fn open(target: &Target) -> Result<Self, PublishError> {
        Ok(match target {
            Target::Directory(path) => Self::new(Dir::open(path)?),
            Target::Objects(url) => Self::new(ObjectDirectory::open(url)?),
        })
    }

    pub(super) fn receipts(&self) -> &ReceiptCache {
        &self.receipts
    }
}

impl Deref for Storage {
    type Target = dyn Files;

    fn deref(&self) -> &Self::Target {
        match &self.directory {
            Directory::Disk(directory) => &**directory,
            Directory::Objects(directory) => &**directory,
        }
    }
}

/// Returns the archive called `name` in `target`, or `None` if the name cannot be part of a URL.
pub(crate) fn archive_in(target: &Target, name: &str) -> Option<Archive> {
    match target {
        Target::Directory(path) => Some(Archive::at(&path.join(name))),
        Target::Objects(url) => url.folder().with_file_name(name).as_ref().map(Archive::at_url),
    }
}
