//! Publishes archives in an object store. An upload is invisible until it is finished, so it needs no hidden name.
//!
//! A store cannot lock a directory, and finishing an upload replaces any object of the same name. A run therefore first
//! reserves the name of its archive by creating a small object, the *reservation*. The store lets only one run create
//! that object. The receipt is written last.

use std::collections::hash_map::RandomState;
use std::hash::BuildHasher as _;
use std::io::{self};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;
use veritar_core::escaped_path;
use veritar_io::store::{Files as _, ObjectDirectory};
use veritar_io::{ObjectInfo, ObjectLock, SourceReader, Upload};
use veritar_verify::HashAlgorithms;

use super::storage::Storage;
use super::writer::Output;
use super::{
    ArchiveWriter, Leftover, PendingArchive, PublishError, PublishedArchive, ReadBack, Unpublished, WrittenArchive,
    check_receipt, compare_read_back, keep_report, names,
};

/// A reservation that is older than this is assumed to belong to a run that has ended.
const MAX_UPLOAD_SECONDS: i64 = 7 * 86_400;

/// Removes the reservations of crashed runs. veritar cannot list the parts of their uploads, so a lifecycle rule of
/// the bucket must remove those.
pub(super) fn remove_leftovers(directory: &ObjectDirectory) -> Result<Vec<Leftover>, PublishError> {
    let now = Timestamp::now().as_second();
    let is_old = |info: &ObjectInfo| info.modified.is_some_and(|time| now.saturating_sub(time) > MAX_UPLOAD_SECONDS);

    let mut leftovers = Vec::new();
    for (name, info) in directory.list()? {
        if names::is_reservation(&name) && is_old(&info) {
            let kept = if directory.remove(&name).is_ok() { None } else { Some("it cannot be removed") };
            leftovers.push(Leftover { path: directory.path_of(&name), bytes: info.bytes, kept });
        }
    }
    Ok(leftovers)
}

/// Starts uploading the archive `name` to `directory`, which is the directory of `storage`.
pub(super) fn create_archive(
    storage: &Storage,
    directory: &Arc<ObjectDirectory>,
    name: &str,
    expected_bytes: Option<u64>,
    hashes: HashAlgorithms,
) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
    let unique_content = format!("{} {:016x}\n", Timestamp::now(), RandomState::new().hash_one(name));
    let reservation = names::reservation(name);
    directory.write_new(&reservation, unique_content.as_bytes()).map_err(|error| match error {
        PublishError::Exists { path } => PublishError::Rejected {
            path: directory.path_of(name),
            reason: format!(
                "another run is writing it, or was killed; if none is active, delete {}",
                escaped_path(&path)
            ),
        },
        error => error,
    })?;

    let upload = SharedUpload::default();
    // From here on, an error drops `pending`, which removes the reservation.
    let pending = PendingUpload {
        storage: storage.clone(),
        directory: Arc::clone(directory),
        name: name.to_owned(),
        upload: upload.clone(),
    };
    for name in [name, &names::receipt(name)] {
        pending.directory.check_free(name)?;
    }

    let started = pending.directory.url_of(name).and_then(|url| url.upload(expected_bytes.unwrap_or_default()));
    *lock(&upload) = Some(started.map_err(PublishError::io("write", pending.partial_path()))?);
    let writer = ArchiveWriter::new(Output::Store(upload), pending.partial_path(), hashes);
    Ok((Box::new(pending), writer))
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An upload that is shared between the [`ArchiveWriter`], which fills it, and the [`PendingUpload`], which finishes or
/// aborts it.
pub(super) type SharedUpload = Arc<Mutex<Option<Upload>>>;

/// An archive that is being uploaded. Dropping this removes its parts, and releases its name.
#[derive(Debug)]
pub(super) struct PendingUpload {
    storage: Storage,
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
        let parsed_receipt = check_receipt(&self.storage, &self.name, receipt, &written)?;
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
        Ok(written.published(&self.storage, &self.name))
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
        keep_report(&self.storage, &self.name, report)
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
    use veritar_io::ObjectUrl;

    use super::*;

    #[test]
    fn an_upload_that_may_have_completed_is_reported() {
        // No object can be addressed below a URL with a query, so the removal fails without sending a request.
        let url = ObjectUrl::parse("https://store.invalid/backups?signature").unwrap().unwrap();
        let directory = Arc::new(ObjectDirectory::new(&url));
        assert!(directory.url_of("a.tar").is_err());
        let storage = Storage::new(ObjectDirectory::new(&url));
        let pending = PendingUpload { storage, directory, name: "a.tar".to_owned(), upload: SharedUpload::default() };
        let error_after =
            |lookup: io::ErrorKind| pending.withdraw_unconfirmed(io::ErrorKind::TimedOut.into(), &lookup.into());

        assert!(matches!(error_after(io::ErrorKind::TimedOut), PublishError::NotWithdrawn { .. }));
        assert!(matches!(error_after(io::ErrorKind::NotFound), PublishError::Io { .. }));
    }
}
