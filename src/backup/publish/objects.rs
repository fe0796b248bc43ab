//! Archives in an object store. An upload is no object before it is finished, so it needs no hidden name.
//!
//! A store has no locks, and a finished upload replaces what has its name. So a small object reserves the name first, which only one run can
//! write. The receipt is written last.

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
use super::writer::Output;
use super::{
    ArchiveWriter, Leftover, PendingArchive, PublishError, PublishedArchive, ReadBack, Unpublished, WrittenArchive,
    check_receipt, compare, keep_report, names,
};

/// After this time, the run that reserved a name has ended.
const MAX_UPLOAD_SECONDS: i64 = 7 * 86_400;

/// A larger file that is written in any order waits for its upload in a temporary file.
const MAX_SPOOLED_BYTES: usize = 128 << 20;

/// A folder of objects.
#[derive(Debug)]
pub(super) struct ObjectFolder {
    url: ObjectUrl,
    path: PathBuf,
    /// Name and size of each object, as last listed.
    listed: Mutex<BTreeMap<String, u64>>,
    /// Receipts that were read. They do not change, several steps need them, and each costs a request.
    receipts: Mutex<BTreeMap<String, Vec<u8>>>,
}

impl ObjectFolder {
    pub(super) fn new(url: &ObjectUrl) -> Self {
        let url = url.folder();
        Self { path: url.to_string().into(), url, listed: Mutex::default(), receipts: Mutex::default() }
    }

    /// Lists the folder, which shows whether the store can be used.
    pub(super) fn open(url: &ObjectUrl) -> Result<Self, PublishError> {
        let folder = Self::new(url);
        folder.list()?;
        Ok(folder)
    }

    /// Removes the reservations of crashed runs. The parts of their uploads cannot be listed: a rule of the bucket removes them.
    pub(super) fn remove_leftovers(&self) -> Result<Vec<Leftover>, PublishError> {
        let now = Timestamp::now().as_second();
        let is_old =
            |info: &ObjectInfo| info.modified.is_some_and(|time| now.saturating_sub(time) > MAX_UPLOAD_SECONDS);
        let found = self.list()?.into_iter().filter(|(name, info)| names::is_reservation(name) && is_old(info));
        let remove = |(name, info): (String, ObjectInfo)| {
            let kept = self.remove(&name).is_err().then_some("it cannot be removed");
            Leftover { path: self.path_of(&name), bytes: info.bytes, kept }
        };
        Ok(found.map(remove).collect())
    }

    fn list(&self) -> Result<Vec<(String, ObjectInfo)>, PublishError> {
        let found = self.url.files_in_folder().map_err(PublishError::io("list", self.path.clone()))?;
        *lock(&self.listed) = found.iter().map(|(name, info)| (name.clone(), info.bytes)).collect();
        Ok(found)
    }

    fn url_of(&self, name: &str) -> io::Result<ObjectUrl> {
        self.url
            .with_file_name(name)
            .ok_or_else(|| io::Error::other("an address with a query is one object, not a folder"))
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

impl Files for ObjectFolder {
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
        if let Some(bytes) = lock(&self.receipts).get(name) {
            return Ok(bytes.clone());
        }
        let bytes = self.url_of(name)?.read_up_to(limit)?;
        if names::archive_of(name).is_some() {
            lock(&self.receipts).insert(name.to_owned(), bytes.clone());
        }
        Ok(bytes)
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
            // Errors of the store have no number.
            let error = match error.raw_os_error() {
                Some(_) => io::Error::other(format!("temporary file: {error}; TMPDIR names the folder for it")),
                None => error,
            };
            PublishError::io("write", self.path_of(name))(error)
        })?;
        self.check_free(name)?;
        let mut upload = || {
            let mut upload = self.url_of(name)?.upload(spool.seek(io::SeekFrom::End(0))?)?;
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
            // If the answer to the first attempt was lost, a second one finds what the first has written.
            Ok(url.put_new(bytes.to_vec())? || url.read_up_to(bytes.len() as u64 + 1)? == bytes)
        };
        match write().map_err(PublishError::io("write", self.path_of(name)))? {
            true => Ok(()),
            false => Err(PublishError::Exists { path: self.path_of(name) }),
        }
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

    /// A store answers after the change is durable.
    fn sync(&self) -> Result<(), PublishError> {
        Ok(())
    }

    /// Who can write is decided by the rules of the bucket, which cannot be read with the rights of a backup.
    fn is_writable_by_all(&self) -> io::Result<bool> {
        Ok(false)
    }

    fn create_archive(
        self: Arc<Self>,
        name: &str,
        expected_bytes: Option<u64>,
        hashes: HashAlgorithms,
    ) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
        let run = format!("{} {:016x}\n", Timestamp::now(), RandomState::new().hash_one(name));
        let reservation = names::reservation(name);
        self.write_new(&reservation, run.as_bytes()).map_err(|error| match error {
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
        let pending = PendingUpload { folder: self, name: name.to_owned(), upload: upload.clone() };
        for name in [name, &names::receipt(name)] {
            pending.folder.check_free(name)?;
        }
        let started = pending.folder.url_of(name).and_then(|url| url.upload(expected_bytes.unwrap_or_default()));
        *lock(&upload) = Some(started.map_err(PublishError::io("write", pending.partial_path()))?);
        let writer = ArchiveWriter::new(Output::Store(upload), pending.partial_path(), hashes);
        Ok((Box::new(pending), writer))
    }
}

/// An upload that the writer fills, and that is finished or removed later.
pub(super) type SharedUpload = Arc<Mutex<Option<Upload>>>;

/// An archive that is being uploaded. Dropping this removes its parts, and releases its name.
#[derive(Debug)]
pub(super) struct PendingUpload {
    folder: Arc<ObjectFolder>,
    name: String,
    upload: SharedUpload,
}

impl PendingUpload {
    /// Removes the finished archive, because of `cause`.
    fn withdraw(&self, cause: PublishError) -> PublishError {
        match self.folder.remove(&self.name) {
            Ok(()) => cause,
            Err(error) => PublishError::NotWithdrawn { path: self.partial_path(), cause: Box::new(cause), error },
        }
    }
}

impl Unpublished for PendingUpload {
    fn partial_path(&self) -> PathBuf {
        self.folder.path_of(&self.name)
    }

    fn publish(
        &mut self,
        written: WrittenArchive,
        receipt: &[u8],
        read_back: ReadBack<'_>,
    ) -> Result<PublishedArchive, PublishError> {
        let rejected = |reason: &str| PublishError::Rejected { path: self.partial_path(), reason: reason.to_owned() };
        let data = check_receipt(&*self.folder, &self.name, receipt, &written)?;
        self.folder.check_free(&self.name)?;
        let upload = lock(&self.upload).take().ok_or_else(|| rejected("it was published already"))?;
        let finished = upload.finish();
        let object = match (finished, self.folder.url_of(&self.name).and_then(|url| url.object())) {
            // Also if only the answer to the last request was lost.
            (_, Ok(object)) if object.info().bytes == written.bytes() => object,
            (Err(error), _) => return Err(PublishError::io("write", self.partial_path())(error)),
            (Ok(()), Ok(_)) => {
                return Err(self.withdraw(rejected("the store has another number of bytes than were sent")));
            }
            (Ok(()), Err(error)) => return Err(self.withdraw(PublishError::io("find", self.partial_path())(error))),
        };
        let receipt_name = names::receipt(&self.name);
        let checked = if matches!(read_back, ReadBack::No) {
            Ok(())
        } else {
            let read = compare(SourceReader(object.open().source), &written, &data);
            read.map_err(PublishError::io("read back", self.partial_path())).and_then(|same| same.map_err(rejected))
        };
        if let Err(error) = checked.and_then(|()| self.folder.write_new(&receipt_name, receipt)) {
            return Err(self.withdraw(error));
        }
        Ok(written.published(&*self.folder, &self.name))
    }

    fn lock(&self, lock: ObjectLock, receipt: &mut dyn FnMut(Timestamp) -> Vec<u8>) -> Result<(), PublishError> {
        let receipt_name = names::receipt(&self.name);
        let locked = self.folder.url_of(&self.name).and_then(|archive| archive.lock(lock));
        let end = locked.map_err(PublishError::io("lock", self.partial_path()))?;
        let written = self.folder.url_of(&receipt_name).and_then(|url| {
            url.put(receipt(end))?;
            url.lock(lock)
        });
        written.map(drop).map_err(PublishError::io("lock", self.folder.path_of(&receipt_name)))
    }

    /// Removes the parts, which are no object.
    fn keep_report(self: Box<Self>, report: &[u8]) -> Result<PathBuf, PublishError> {
        let _ = lock(&self.upload).take();
        keep_report(&*self.folder, &self.name, report)
    }
}

impl Drop for PendingUpload {
    fn drop(&mut self) {
        let _ = lock(&self.upload).take();
        // If this fails, a later run removes it.
        let _ = self.folder.remove(&names::reservation(&self.name));
    }
}
