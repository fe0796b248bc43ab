//! Implements [`Files`] for a directory on a disk.

use std::io::{self, Read};
use std::path::Path;

use rustix::fs::{AtFlags, Mode};

use super::PublishError;
use super::dir::{self, Dir};
use super::files::{FileState, Files, WriteContent};
use super::partial::PartialFile;
use crate::platform;
use crate::source::{ReadAt, SizedFile};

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
        list().map_err(PublishError::io("list directory", self.path.clone()))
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
        // This asks the kernel to drop the cached pages. It is only advice, and some file systems ignore it.
        let _ = platform::drop_cached_pages(&file);
        Ok(Box::new(file))
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        let stat = rustix::fs::fstatvfs(&self.file)?;
        // Some file systems have no size, and report zero blocks.
        if stat.f_blocks == 0 {
            return Ok(None);
        }
        Ok(Some(stat.f_bavail.saturating_mul(stat.f_frsize)))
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

    /// A failed fsync is never retried. The kernel may have dropped the unwritten pages, so a second call would succeed
    /// although the data is lost.
    fn sync(&self) -> Result<(), PublishError> {
        if !self.is_synced {
            return Ok(());
        }
        self.file.sync_all().map_err(PublishError::io("fsync directory", self.path.clone()))
    }

    fn is_writable_by_all(&self) -> io::Result<bool> {
        Ok(Mode::from_raw_mode(rustix::fs::fstat(&self.file)?.st_mode).contains(Mode::WOTH))
    }
}
