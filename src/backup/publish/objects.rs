//! Implements [`Files`] and publishing for an object store. An upload is invisible until it is finished, so it needs no
//! hidden name.
//!
//! A store cannot lock a directory, and finishing an upload replaces any object of the same name. A run therefore first
//! reserves the name of its archive by creating a small object, the *reservation*. The store lets only one run create
//! that object. The receipt is written last.

use std::collections::BTreeMap;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher as _;
use std::io::{self, Read, Seek as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;
use veritar_core::escaped_path;
use veritar_io::{CHUNK_BYTES, ObjectInfo, ObjectLock, ObjectUrl, ReadAt, SourceReader, Upload};
use veritar_verify::HashAlgorithms;

use super::files::{FileState, Files, WriteContent};
use super::receipt_cache::ReceiptCache;
use super::writer::Output;
use super::{
    ArchiveWriter, Leftover, PendingArchive, PublishError, PublishedArchive, ReadBack, Unpublished, WrittenArchive,
    check_receipt, compare_read_back, keep_report, names,
};

/// A reservation that is older than this is assumed to belong to a run that has ended.
const MAX_UPLOAD_SECONDS: i64 = 7 * 86_400;

/// An upload must be written from start to end, but the writer of a file may need to seek. `write_large` therefore
/// collects the whole file first: in memory up to this size, and in a temporary file beyond it.
const MAX_SPOOLED_BYTES: usize = 128 << 20;

/// The objects under one prefix, treated as a directory.
#[derive(Debug)]
pub(super) struct ObjectDirectory {
    url: ObjectUrl,
    path: PathBuf,
    /// The name and size of each object, from the last listing.
    listed: Mutex<BTreeMap<String, u64>>,
    receipts: ReceiptCache,
}

impl ObjectDirectory {
    pub(super) fn new(url: &ObjectUrl) -> Self {
        let url = url.folder();
        Self { path: url.to_string().into(), url, listed: Mutex::default(), receipts: ReceiptCache::default() }
    }

    /// Opens the directory and lists it once, so that a store that cannot be used causes an error now.
    pub(super) fn open(url: &ObjectUrl) -> Result<Self, PublishError> {
        let directory = Self::new(url);
        directory.list()?;
        Ok(directory)
    }

    /// Removes the reservations of crashed runs. veritar cannot list the parts of their uploads, so a lifecycle rule of
    /// the bucket must remove those.
    pub(super) fn remove_leftovers(&self) -> Result<Vec<Leftover>, PublishError> {
        let now = Timestamp::now().as_second();
        let is_old =
            |info: &ObjectInfo| info.modified.is_some_and(|time| now.saturating_sub(time) > MAX_UPLOAD_SECONDS);

        let mut leftovers = Vec::new();
        for (name, info) in self.list()? {
            if names::is_reservation(&name) && is_old(&info) {
                let kept = if self.remove(&name).is_ok() { None } else { Some("it cannot be removed") };
                leftovers.push(Leftover { path: self.path_of(&name), bytes: info.bytes, kept });
            }
        }
        Ok(leftovers)
    }

    fn list(&self) -> Result<Vec<(String, ObjectInfo)>, PublishError> {
        let found = self.url.files_in_folder().map_err(PublishError::io("list", self.path.clone()))?;
        *lock(&self.listed) = found.iter().map(|(name, info)| (name.clone(), info.bytes)).collect();
        Ok(found)
    }

    fn url_of(&self, name: &str) -> io::Result<ObjectUrl> {
        self.url
            .with_file_name(name)
            .ok_or_else(|| io::Error::other("a URL with a query refers to one object, not to a directory"))
    }

    /// Fails if there is an object with this name now.
    fn check_free(&self, name: &str) -> Result<(), PublishError> {
        match self.url_of(name).and_then(|url| url.object()) {
            Ok(_) => Err(PublishError::Exists { path: self.path_of(name) }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(PublishError::io("find", self.path_of(name))(error)),
        }
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Files for ObjectDirectory {
    fn path(&self) -> &Path {
        &self.path
    }

    fn receipts(&self) -> &ReceiptCache {
        &self.receipts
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

    fn create_archive(
        self: Arc<Self>,
        name: &str,
        expected_bytes: Option<u64>,
        hashes: HashAlgorithms,
    ) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
        let unique_content = format!("{} {:016x}\n", Timestamp::now(), RandomState::new().hash_one(name));
        let reservation = names::reservation(name);
        self.write_new(&reservation, unique_content.as_bytes()).map_err(|error| match error {
            PublishError::Exists { path } => PublishError::Rejected {
                path: self.path_of(name),
                reason: format!(
                    "another run is writing it, or was killed; if none is active, delete {}",
                    escaped_path(&path)
                ),
            },
            error => error,
        })?;

        let upload = SharedUpload::default();
        // From here on, an error drops `pending`, which removes the reservation.
        let pending = PendingUpload { directory: self, name: name.to_owned(), upload: upload.clone() };
        for name in [name, &names::receipt(name)] {
            pending.directory.check_free(name)?;
        }

        let started = pending.directory.url_of(name).and_then(|url| url.upload(expected_bytes.unwrap_or_default()));
        *lock(&upload) = Some(started.map_err(PublishError::io("write", pending.partial_path()))?);
        let writer = ArchiveWriter::new(Output::Store(upload), pending.partial_path(), hashes);
        Ok((Box::new(pending), writer))
    }
}

/// An upload that is shared between the [`ArchiveWriter`], which fills it, and the [`PendingUpload`], which finishes or
/// aborts it.
pub(super) type SharedUpload = Arc<Mutex<Option<Upload>>>;

/// An archive that is being uploaded. Dropping this removes its parts, and releases its name.
#[derive(Debug)]
pub(super) struct PendingUpload {
    directory: Arc<ObjectDirectory>,
    name: String,
    upload: SharedUpload,
}

impl PendingUpload {
    /// Undoes the publication after the error `cause`, by removing the finished object. Returns the error to report.
    fn withdraw(&self, cause: PublishError) -> PublishError {
        match self.directory.remove(&self.name) {
            Ok(()) => cause,
            Err(error) => PublishError::NotWithdrawn { path: self.partial_path(), cause: Box::new(cause), error },
        }
    }

    /// Handles an upload that was not confirmed, and whose object could not be looked up either. Returns the error to
    /// report.
    ///
    /// Unless the store has answered that there is no such object, it may have completed the upload. The object is
    /// then removed, in case it exists.
    fn withdraw_unconfirmed(&self, upload_error: io::Error, lookup_error: &io::Error) -> PublishError {
        let is_absent = |error: &io::Error| error.kind() == io::ErrorKind::NotFound;
        let cause = PublishError::io("write", self.partial_path())(upload_error);
        if is_absent(lookup_error) {
            return cause;
        }
        match self.directory.remove(&self.name) {
            Err(error) if !is_absent(&error) => {
                let error = io::Error::new(error.kind(), format!("it may have been stored anyway; {error}"));
                PublishError::NotWithdrawn { path: self.partial_path(), cause: Box::new(cause), error }
            }
            _ => cause,
        }
    }
}

impl Unpublished for PendingUpload {
    fn partial_path(&self) -> PathBuf {
        self.directory.path_of(&self.name)
    }

    fn publish(
        &mut self,
        written: WrittenArchive,
        receipt: &[u8],
        read_back: ReadBack<'_>,
    ) -> Result<PublishedArchive, PublishError> {
        let rejected = |reason: &str| PublishError::Rejected { path: self.partial_path(), reason: reason.to_owned() };
        let parsed_receipt = check_receipt(&*self.directory, &self.name, receipt, &written)?;
        self.directory.check_free(&self.name)?;

        let upload = lock(&self.upload).take().ok_or_else(|| rejected("it was already published"))?;
        let finished = upload.finish();
        let stored = self.directory.url_of(&self.name).and_then(|url| url.object());
        let object = match (finished, stored) {
            // An object of the right size is accepted even after an error, because the upload may have succeeded and
            // only its confirmation was lost.
            (_, Ok(object)) if object.info().bytes == written.bytes() => object,
            (Err(error), Err(lookup_error)) => return Err(self.withdraw_unconfirmed(error, &lookup_error)),
            // The upload has failed, so this object of another size is not known to be ours, and is left alone.
            (Err(error), Ok(_)) => return Err(PublishError::io("write", self.partial_path())(error)),
            (Ok(()), Ok(_)) => {
                return Err(self.withdraw(rejected(
                    "the size of the stored object differs from the number of bytes that were sent",
                )));
            }
            (Ok(()), Err(error)) => return Err(self.withdraw(PublishError::io("find", self.partial_path())(error))),
        };
        let receipt_name = names::receipt(&self.name);

        let checked = if matches!(read_back, ReadBack::No) {
            Ok(())
        } else {
            let read = compare_read_back(SourceReader(object.open().source), &written, &parsed_receipt);
            read.map_err(PublishError::io("read back", self.partial_path())).and_then(|same| same.map_err(rejected))
        };
        if let Err(error) = checked.and_then(|()| self.directory.write_new(&receipt_name, receipt)) {
            return Err(self.withdraw(error));
        }
        Ok(written.published(&*self.directory, &self.name))
    }

    fn lock(&self, lock: ObjectLock, receipt: &mut dyn FnMut(Timestamp) -> Vec<u8>) -> Result<(), PublishError> {
        let receipt_name = names::receipt(&self.name);
        let locked = self.directory.url_of(&self.name).and_then(|archive| archive.lock(lock));
        let end = locked.map_err(PublishError::io("lock", self.partial_path()))?;
        let written = self.directory.url_of(&receipt_name).and_then(|url| {
            url.put(receipt(end))?;
            url.lock(lock)
        });
        written.map(drop).map_err(PublishError::io("lock", self.directory.path_of(&receipt_name)))
    }

    /// Aborts the upload, which removes its parts, and writes the report.
    fn keep_report(self: Box<Self>, report: &[u8]) -> Result<PathBuf, PublishError> {
        let _ = lock(&self.upload).take();
        keep_report(&*self.directory, &self.name, report)
    }
}

impl Drop for PendingUpload {
    fn drop(&mut self) {
        let _ = lock(&self.upload).take();
        // If this fails, a later run removes the reservation.
        let _ = self.directory.remove(&names::reservation(&self.name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_that_may_have_completed_is_reported() {
        // No object can be addressed below a URL with a query, so the removal fails without sending a request.
        let url = ObjectUrl::parse("https://store.invalid/backups?signature").unwrap().unwrap();
        let directory = Arc::new(ObjectDirectory::new(&url));
        assert!(directory.url_of("a.tar").is_err());
        let pending = PendingUpload { directory, name: "a.tar".to_owned(), upload: SharedUpload::default() };
        let error_after =
            |lookup: io::ErrorKind| pending.withdraw_unconfirmed(io::ErrorKind::TimedOut.into(), &lookup.into());

        assert!(matches!(error_after(io::ErrorKind::TimedOut), PublishError::NotWithdrawn { .. }));
        assert!(matches!(error_after(io::ErrorKind::NotFound), PublishError::Io { .. }));
    }
}
