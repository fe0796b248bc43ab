//! A folder on a disk. The hidden file of an archive gets its name once everything else has succeeded.

use std::fs::File;
use std::io::{self, Read, Seek as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{AtFlags, Mode};
use veritar_io::{ReadAt, SizedFile};
use veritar_verify::HashAlgorithms;
use veritar_verify::document::Receipt;

use super::dir::{self, Dir};
use super::files::{FileState, Files, WriteContent};
use super::partial::{PartialFile, create_partial, partial_name};
use super::writeback::Writeback;
use super::writer::Output;
use super::{
    ArchiveWriter, MAX_FAILED_ARCHIVES, PendingArchive, PublishError, PublishedArchive, RESERVE_BYTES, ReadBack,
    Unpublished, WrittenArchive, check_receipt, compare, keep_report, names,
};

impl Files for Dir {
    fn path(&self) -> &Path {
        &self.path
    }

    fn names(&self) -> Result<Vec<String>, PublishError> {
        let list = || -> io::Result<Vec<String>> {
            let mut names = Vec::new();
            for entry in rustix::fs::Dir::read_from(&self.file)? {
                names.extend(entry?.file_name().to_str().map(str::to_owned));
            }
            names.sort_unstable();
            Ok(names)
        };
        list().map_err(PublishError::io("list folder", self.path.clone()))
    }

    fn state(&self, name: &str) -> io::Result<FileState> {
        Ok(match self.stat(name)? {
            None => FileState::Missing,
            Some(stat) if dir::is_regular_file(&stat) => FileState::File(dir::size(&stat)),
            Some(_) => FileState::Other,
        })
    }

    fn read(&self, name: &str, limit: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.open_file(name)?.take(limit).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn read_at(&self, name: &str) -> io::Result<Box<dyn ReadAt>> {
        Ok(Box::new(SizedFile::new(self.open_file(name)?)?))
    }

    fn read_from_storage(&self, name: &str) -> io::Result<Box<dyn Read + Send>> {
        let file = self.open_file(name)?;
        // Dropping the cached pages is only advice, which some file systems do not take.
        let _ = rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed);
        Ok(Box::new(file))
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        let stat = rustix::fs::fstatvfs(&self.file)?;
        Ok((stat.f_blocks > 0).then(|| stat.f_bavail.saturating_mul(stat.f_frsize)))
    }

    fn write_large(&self, name: &str, write: WriteContent<'_>) -> Result<(), PublishError> {
        PartialFile::write_with(self, name, write)?.publish()?;
        self.sync()
    }

    fn write_new(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError> {
        PartialFile::write(self, name, bytes)?.publish()?;
        self.sync()
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), PublishError> {
        let write = || -> io::Result<()> {
            let file = PartialFile::write(self, name, bytes).map_err(PublishError::into_source)?;
            Ok(rustix::fs::renameat(&self.file, &*file.partial, &self.file, name)?)
        };
        write().map_err(PublishError::io("write", self.path_of(name)))?;
        self.sync()
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        Ok(rustix::fs::unlinkat(&self.file, name, AtFlags::empty())?)
    }

    /// Never retried: after a failed fsync the kernel may have dropped the pages, and the next call succeeds all the same.
    fn sync(&self) -> Result<(), PublishError> {
        let synced = if self.is_shared { Ok(()) } else { self.file.sync_all() };
        synced.map_err(PublishError::io("fsync folder", self.path.clone()))
    }

    fn is_writable_by_all(&self) -> io::Result<bool> {
        Ok(Mode::from_raw_mode(rustix::fs::fstat(&self.file)?.st_mode).contains(Mode::WOTH))
    }

    fn create_archive(
        self: Arc<Self>,
        name: &str,
        expected_bytes: Option<u64>,
        hashes: HashAlgorithms,
    ) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
        for file in [name, &names::receipt(name)] {
            if self.exists(file)? {
                return Err(PublishError::Exists { path: self.path_of(file) });
            }
        }
        let required = expected_bytes.unwrap_or(0).saturating_add(RESERVE_BYTES);
        match self.free_bytes().map_err(PublishError::io("get the free space of", self.path().to_owned()))? {
            Some(free) if free < required => {
                return Err(PublishError::NoSpace { folder: self.path().to_owned(), free, required });
            }
            _ => {}
        }
        let (partial, file) = create_partial(&self, name)?;
        let output = file.try_clone();
        let locked = file.try_lock();
        let mut archive = HiddenArchive { dir: self, name: name.to_owned(), partial, file: Some(file) };
        let output = output.map_err(PublishError::io("open", archive.partial_path()))?;
        locked.map_err(|error| PublishError::io("lock", archive.partial_path())(error.into()))?;
        // Only a test, as above: can this file system rename without overwriting?
        let renamed = partial_name(name);
        archive.dir.rename_new(&archive.partial, &renamed)?;
        archive.partial = renamed;
        let path = archive.partial_path();
        let output = Output::File { writeback: Writeback::new(&output), file: output };
        Ok((Box::new(archive), ArchiveWriter::new(output, path, hashes)))
    }
}

/// The hidden file of an archive. Dropping this removes it.
#[derive(Debug)]
struct HiddenArchive {
    dir: Arc<Dir>,
    name: String,
    /// Name of the hidden file.
    partial: String,
    /// The same file, opened when it was created; `None` once it has another name or was removed, because an open file keeps its space.
    file: Option<File>,
}

impl HiddenArchive {
    /// Renames the archive back to its hidden name, because of `cause`.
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
            return self.rejected("the folder was moved or covered by a mount meanwhile");
        }
        let Some(file) = &self.file else {
            return self.rejected("it was published or removed already");
        };
        if !dir.is_same_file(&self.partial, file).map_err(io_error())? {
            return self.rejected("its partial file was removed or replaced by another program");
        }
        let length = file.metadata().map_err(io_error())?.len();
        if length != written.bytes() {
            return self.rejected(&format!("{} bytes were written, but the file has {length}", written.bytes()));
        }
        check_receipt(&**dir, &self.name, receipt, written)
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
        let is_ours = self.file.as_ref().map(|file| self.dir.is_same_file(&self.partial, file));
        if !is_ours.transpose().map_err(io_error())?.unwrap_or(false) {
            return self.rejected("its partial file was replaced by another program");
        }
        // Drops the page cache, so that the data comes from the disk.
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed)
            .map_err(io::Error::from)
            .map_err(io_error())?;
        if let Err(reason) = compare(&mut file, written, receipt).map_err(io_error())? {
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
            // A child process that is just starting has a copy of the open file, which would keep its space.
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
        let data = self.check(&written, receipt)?;
        let sync = self.file.as_ref().map_or(Ok(()), File::sync_all);
        sync.map_err(PublishError::io("fsync", self.partial_path()))?;
        self.read_back(&written, &data, read_back)?;
        let sidecar_name = names::receipt(&self.name);
        let sidecar_file = PartialFile::write(&dir, &sidecar_name, receipt)?;
        // Again, because reading back takes long.
        self.check(&written, receipt)?;
        dir.rename_new(&self.partial, &self.name)?;
        let published = dir.sync().and_then(|()| sidecar_file.publish()).and_then(|()| {
            dir.sync().inspect_err(|_| {
                // The archive loses its name next.
                let _ = dir.remove(&sidecar_name);
            })
        });
        published.map_err(|error| self.withdraw(error))?;
        self.file = None;
        Ok(written.published(&*dir, &self.name))
    }

    fn keep_failed(mut self: Box<Self>, report: &[u8]) -> Result<Option<PathBuf>, PublishError> {
        if self.file.is_none() {
            return Ok(None);
        }
        let dir = Arc::clone(&self.dir);
        for number in 1..=MAX_FAILED_ARCHIVES {
            let (archive, report_name) = (names::failed(&self.name, number), names::failed_report(&self.name, number));
            if dir.exists(&report_name)? {
                continue;
            }
            // Before the archive is renamed, so that there is never a failed archive without a report.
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
        keep_report(&*self.dir, &self.name, report)
    }

    fn discard(mut self: Box<Self>) -> Result<(), PublishError> {
        self.remove()
    }
}

impl Drop for HiddenArchive {
    fn drop(&mut self) {
        if self.file.is_some() {
            // If this fails, the next run removes it.
            let _ = self.dir.remove(&self.partial);
        }
    }
}
