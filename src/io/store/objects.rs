//! Implements [`Files`] for a prefix in an object store.

use std::collections::BTreeMap;
use std::io::{self, Read, Seek as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::PublishError;
use super::files::{FileState, Files, WriteContent};
use crate::source::{CHUNK_BYTES, ObjectInfo, ObjectLock, ObjectUrl, ReadAt, SourceReader};

/// An upload must be written from start to end, but the writer of a file may need to seek. `write_large` therefore
/// collects the whole file first: in memory up to this size, and in a temporary file beyond it.
const MAX_SPOOLED_BYTES: usize = 128 << 20;

/// The objects under one prefix, treated as a directory.
#[derive(Debug)]
pub struct ObjectDirectory {
    url: ObjectUrl,
    path: PathBuf,
    /// The name and size of each object, from the last listing.
    listed: Mutex<BTreeMap<String, u64>>,
}

impl ObjectDirectory {
    /// Sends no request.
    pub fn new(url: &ObjectUrl) -> Self {
        let url = url.folder();
        Self { path: url.to_string().into(), url, listed: Mutex::default() }
    }

    /// Opens the directory and lists it once, so that a store that cannot be used causes an error now.
    pub fn open(url: &ObjectUrl) -> Result<Self, PublishError> {
        let directory = Self::new(url);
        directory.list()?;
        Ok(directory)
    }

    /// Lists the objects now.
    pub fn list(&self) -> Result<Vec<(String, ObjectInfo)>, PublishError> {
        let found = self.url.files_in_folder().map_err(PublishError::io("list", self.path.clone()))?;
        *lock(&self.listed) = found.iter().map(|(name, info)| (name.clone(), info.bytes)).collect();
        Ok(found)
    }

    /// Returns the URL of the object with this name.
    pub fn url_of(&self, name: &str) -> io::Result<ObjectUrl> {
        self.url
            .with_file_name(name)
            .ok_or_else(|| io::Error::other("a URL with a query refers to one object, not to a directory"))
    }

    /// Fails if there is an object with this name now.
    pub fn check_free(&self, name: &str) -> Result<(), PublishError> {
        match self.url_of(name).and_then(|url| url.object()) {
            Ok(_) => Err(PublishError::Exists { path: self.path_of(name) }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(PublishError::io("find", self.path_of(name))(error)),
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Files for ObjectDirectory {
    fn path(&self) -> &Path {
        &self.path
    }

    fn names(&self) -> Result<Vec<String>, PublishError> {
        self.list()?;
        Ok(lock(&self.listed).keys().cloned().collect())
    }

    fn state(&self, name: &str) -> io::Result<FileState> {
        Ok(lock(&self.listed).get(name).map_or(FileState::Missing, |bytes| FileState::File(*bytes)))
    }

    fn read(&self, name: &str, limit: u64) -> io::Result<Vec<u8>> {
        self.url_of(name)?.read_up_to(limit)
    }

    fn read_at(&self, name: &str) -> io::Result<Box<dyn ReadAt>> {
        Ok(Box::new(Arc::new(self.url_of(name)?.object()?)))
    }

    fn read_from_storage(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        Ok(Box::new(SourceReader(self.url_of(name)?.object()?.open().source)))
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        Ok(None)
    }

    fn write_large(&self, name: &str, write: WriteContent<'_>) -> Result<(), PublishError> {
        let mut spool = tempfile::spooled_tempfile(MAX_SPOOLED_BYTES);
        write(&mut spool).map_err(|error| {
            // An error with an OS error code comes from the temporary file, because errors of the store have none.
            let error = match error.raw_os_error() {
                Some(_) => io::Error::other(format!("temporary file: {error}; set TMPDIR to use another directory")),
                None => error,
            };
            PublishError::io("write", self.path_of(name))(error)
        })?;
        self.check_free(name)?;
        let mut upload = || {
            let url = self.url_of(name)?;
            let size = spool.seek(io::SeekFrom::End(0))?;
            let mut upload = url.upload(size)?;
            spool.rewind()?;
            io::copy(&mut io::BufReader::with_capacity(CHUNK_BYTES, &mut spool), &mut upload)?;
            upload.finish()
        };
        upload().map_err(PublishError::io("write", self.path_of(name)))
    }

    fn protect(&self, name: &str, lock: ObjectLock) -> io::Result<()> {
        self.url_of(name)?.lock(lock).map(drop)
    }

    fn write_new(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError> {
        let write = || {
            let url = self.url_of(name)?;
            let was_created = url.put_new(bytes.to_vec())?;
            // If an answer is lost, the request is retried and finds the object of its own first attempt. The content
            // shows whether that is what happened.
            Ok(was_created || url.read_up_to(bytes.len() as u64 + 1)? == bytes)
        };
        let is_ours = write().map_err(PublishError::io("write", self.path_of(name)))?;
        if is_ours { Ok(()) } else { Err(PublishError::Exists { path: self.path_of(name) }) }
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError> {
        let written = self.url_of(name).and_then(|url| url.put(bytes.to_vec()));
        written.map_err(PublishError::io("write", self.path_of(name)))?;
        lock(&self.listed).insert(name.to_owned(), bytes.len() as u64);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.url_of(name)?.remove()?;
        lock(&self.listed).remove(name);
        Ok(())
    }

    /// Does nothing, because a store only answers a request after the change is durable.
    fn sync(&self) -> Result<(), PublishError> {
        Ok(())
    }

    /// Always returns `false`. The bucket's policy decides who can write, and the credentials of a backup cannot read
    /// that policy.
    fn is_writable_by_all(&self) -> io::Result<bool> {
        Ok(false)
    }
}
