//! Publishes archives on a disk. An archive is written to a hidden file, which is renamed once everything else has
//! succeeded.
//!
//! *Publishing* gives an archive its final name, and writes its receipt.

use std::fs::File;
use std::io::{self, Seek as _};
use std::path::PathBuf;
use std::sync::Arc;

use veritar_history::document::Receipt;
use veritar_io::platform;
use veritar_io::store::{Dir, Files as _, PartialFile, create_partial, partial_name};
use veritar_verify::HashAlgorithms;

use super::storage::Storage;
use super::writeback::Writeback;
use super::writer::Output;
use super::{
    ArchiveWriter, MAX_FAILED_ARCHIVES, PendingArchive, PublishError, PublishedArchive, RESERVE_BYTES, ReadBack,
    Unpublished, WrittenArchive, check_receipt, compare_read_back, keep_report, names,
};

/// Starts writing the archive `name` to `dir`, which is the directory of `storage`.
pub(super) fn create_archive(
    storage: &Storage,
    dir: &Arc<Dir>,
    name: &str,
    expected_bytes: Option<u64>,
    hashes: HashAlgorithms,
) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
    for file in [name, &names::receipt(name)] {
        if dir.exists(file)? {
            return Err(PublishError::Exists { path: dir.path_of(file) });
        }
    }

    let required = expected_bytes.unwrap_or(0).saturating_add(RESERVE_BYTES);
    let free = dir.free_bytes().map_err(PublishError::io("get the free space of", dir.path().to_owned()))?;
    if let Some(free) = free
        && free < required
    {
        return Err(PublishError::NoSpace { folder: dir.path().to_owned(), free, required });
    }

    let (partial, file) = create_partial(dir, name)?;
    let output = file.try_clone();
    let locked = file.try_lock();
    // The two results are checked only after `archive` exists, so that an error drops it and removes the file.
    let mut archive = HiddenArchive {
        storage: storage.clone(),
        dir: Arc::clone(dir),
        name: name.to_owned(),
        partial,
        file: Some(file),
    };
    let output = output.map_err(PublishError::io("open", archive.partial_path()))?;
    locked.map_err(|error| PublishError::io("lock", archive.partial_path())(error.into()))?;

    // This rename only tests that the file system can rename without overwriting, so that the problem does not
    // first appear at the end of a long run.
    let renamed = partial_name(name);
    archive.dir.rename_new(&archive.partial, &renamed)?;
    archive.partial = renamed;

    let path = archive.partial_path();
    let output = Output::File { writeback: Writeback::new(&output), file: output };
    Ok((Box::new(archive), ArchiveWriter::new(output, path, hashes)))
}

/// The hidden file of an archive. Dropping this removes it.
#[derive(Debug)]
struct HiddenArchive {
    storage: Storage,
    dir: Arc<Dir>,
    name: String,
    /// The name of the hidden file.
    partial: String,
    /// The open hidden file. It is `None` once the file has been renamed or removed, and `drop` then has nothing to do.
    file: Option<File>,
}

impl HiddenArchive {
    /// Undoes the publication after the error `cause`, by renaming the archive back to its hidden name. Returns the
    /// error to report.
    fn withdraw(&mut self, cause: PublishError) -> PublishError {
        match self.dir.rename_new(&self.name, &self.partial) {
            Ok(()) => cause,
            Err(error) => {
                self.file = None;
                let path = self.dir.path_of(&self.name);
                PublishError::NotWithdrawn { path, cause: Box::new(cause), error: error.into_source() }
            }
        }
    }

    fn rejected<T>(&self, reason: &str) -> Result<T, PublishError> {
        Err(PublishError::Rejected { path: self.dir.path_of(&self.name), reason: reason.to_owned() })
    }

    /// Checks that the hidden file is the one that was written, and that the receipt describes it.
    fn check(&self, written: &WrittenArchive, receipt: &[u8]) -> Result<Receipt, PublishError> {
        let dir = &self.dir;
        let io_error = || PublishError::io("stat", self.partial_path());
        if !dir.is_at_path().map_err(PublishError::io("stat", dir.path().to_owned()))? {
            return self.rejected("the directory was moved or hidden by a mount during the run");
        }
        let Some(file) = &self.file else {
            return self.rejected("it was already published or removed");
        };
        if !dir.is_same_file(&self.partial, file).map_err(io_error())? {
            return self.rejected("its partial file was removed or replaced by another program");
        }
        let length = file.metadata().map_err(io_error())?.len();
        if length != written.bytes() {
            return self.rejected(&format!("{} bytes were written, but the file has {length}", written.bytes()));
        }
        check_receipt(&self.storage, &self.name, receipt, written)
    }

    /// Reads the file back from the disk and compares it.
    fn read_back(
        &self,
        written: &WrittenArchive,
        receipt: &Receipt,
        read_back: ReadBack<'_>,
    ) -> Result<(), PublishError> {
        if matches!(read_back, ReadBack::No) {
            return Ok(());
        }
        let io_error = || PublishError::io("read back", self.partial_path());
        let mut file = self.dir.open_file(&self.partial).map_err(io_error())?;

        // The cached pages are dropped, so that the data really comes from the disk.
        platform::drop_cached_pages(&file).map_err(io::Error::from).map_err(io_error())?;
        if let Err(reason) = compare_read_back(&mut file, written, receipt).map_err(io_error())? {
            return self.rejected(reason);
        }
        if let ReadBack::With(inspect) = read_back {
            file.rewind().map_err(io_error())?;
            inspect(&file).map_err(io_error())?;
        }
        Ok(())
    }

    fn remove(&mut self) -> Result<(), PublishError> {
        if let Some(file) = self.file.take() {
            // A removed file keeps its space while any process has it open. A child process has a copy of every
            // descriptor between `fork` and `exec`, so the file is truncated to free the space at once.
            let _ = file.set_len(0);
            drop(file);
            self.dir.remove(&self.partial).map_err(PublishError::io("remove", self.partial_path()))?;
        }
        Ok(())
    }
}

impl Unpublished for HiddenArchive {
    fn partial_path(&self) -> PathBuf {
        self.dir.path_of(&self.partial)
    }

    fn publish(
        &mut self,
        written: WrittenArchive,
        receipt: &[u8],
        read_back: ReadBack<'_>,
    ) -> Result<PublishedArchive, PublishError> {
        let dir = Arc::clone(&self.dir);
        let parsed_receipt = self.check(&written, receipt)?;
        if let Some(file) = &self.file {
            file.sync_all().map_err(PublishError::io("fsync", self.partial_path()))?;
        }
        self.read_back(&written, &parsed_receipt, read_back)?;

        let receipt_name = names::receipt(&self.name);
        let receipt_file = PartialFile::write(&dir, &receipt_name, receipt)?;
        // The check is repeated, because reading back can take a long time.
        self.check(&written, receipt)?;
        dir.rename_new(&self.partial, &self.name)?;
        if let Err(error) = publish_receipt(&dir, &receipt_file, &receipt_name) {
            return Err(self.withdraw(error));
        }

        self.file = None;
        Ok(written.published(&self.storage, &self.name))
    }

    fn keep_failed(mut self: Box<Self>, report: &[u8]) -> Result<Option<PathBuf>, PublishError> {
        if self.file.is_none() {
            return Ok(None);
        }
        let dir = Arc::clone(&self.dir);
        for number in 1..=MAX_FAILED_ARCHIVES {
            let archive = names::failed(&self.name, number);
            let report_name = names::failed_report(&self.name, number);
            if dir.exists(&report_name)? {
                continue;
            }

            // The report is written before the archive is renamed, so that a full disk cannot leave a failed archive
            // without a report.
            let report_file = match PartialFile::write(&dir, &report_name, report) {
                Err(error) if error.is_out_of_space() => return self.keep_report(report).map(Some),
                file => file?,
            };
            match dir.rename_new(&self.partial, &archive) {
                Ok(()) => {}
                Err(PublishError::Exists { .. }) => continue,
                Err(error) => return Err(error),
            }
            self.file = None;
            report_file.publish()?;
            dir.sync()?;
            return Ok(Some(dir.path_of(&archive)));
        }
        Err(PublishError::Exists { path: dir.path_of(&names::failed(&self.name, MAX_FAILED_ARCHIVES)) })
    }

    fn keep_report(mut self: Box<Self>, report: &[u8]) -> Result<PathBuf, PublishError> {
        self.remove()?;
        keep_report(&self.storage, &self.name, report)
    }

    fn discard(mut self: Box<Self>) -> Result<(), PublishError> {
        self.remove()
    }
}

/// Makes the new name of an archive durable, and then gives its receipt its final name.
fn publish_receipt(dir: &Dir, receipt: &PartialFile<'_>, name: &str) -> Result<(), PublishError> {
    dir.sync()?;
    receipt.publish()?;
    if let Err(error) = dir.sync() {
        // The caller withdraws the archive, so its receipt must not remain.
        let _ = dir.remove(name);
        return Err(error);
    }
    Ok(())
}

impl Drop for HiddenArchive {
    fn drop(&mut self) {
        if self.file.is_some() {
            // If this fails, the next run removes the file.
            let _ = self.dir.remove(&self.partial);
        }
    }
}
