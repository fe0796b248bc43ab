//! Opens files by name: regular files are mapped, everything else is read as a stream.
//!
//! If a file is truncated or modified while it is read, [`Source::check_unchanged`] returns an error. The process never
//! crashes.

use std::cell::Cell;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use veritar_core::to_usize;

use super::guarded_map::GuardedMap;
use super::page_prefetcher::PagePrefetcher;
use super::{BufferedSource, Chunk, ChunkStream, MemorySource, ReaderStream, Source};

/// An opened file.
pub struct OpenFile {
    /// The content of the file.
    pub source: Box<dyn Source>,
    /// The size of the file, if it is known in advance.
    pub bytes: Option<u64>,
}

/// Returns the modification time of the regular file at `path`, in seconds since 1970.
pub fn modified_time(path: &Path) -> Option<i64> {
    std::fs::metadata(path).ok().filter(Metadata::is_file).map(|file| file.mtime())
}

/// Opens `path`. A regular file is mapped into memory, and a pipe or device is read as a stream.
///
/// # Errors
/// The path is a directory, does not exist, or is not readable.
pub fn open_file(path: &Path) -> io::Result<OpenFile> {
    let file = File::open(path)?;
    let metadata = file.metadata()?;
    if metadata.is_dir() {
        return Err(io::Error::new(
            io::ErrorKind::IsADirectory,
            "is a directory, not an archive; `veritar audit` searches directories",
        ));
    }
    // Files in /proc report a size of 0 although they have content, so they are read as streams.
    if metadata.is_file() && metadata.len() > 0 {
        let bytes = Some(metadata.len());
        let opened = FileState::of(&metadata, path);
        let source: Box<dyn Source> = match MappedFile::new(&file, &opened) {
            Some(mapped) => Box::new(mapped),
            None => Box::new(ReadFile::open(file, opened)?),
        };
        return Ok(OpenFile { source, bytes });
    }
    Ok(OpenFile { source: Box::new(BufferedSource::new(ReaderStream::new(file))), bytes: None })
}

/// A mapped regular file.
pub struct MappedFile {
    file: File,
    bytes: Bytes,
    view: MemorySource,
    map: Arc<GuardedMap>,
    prefetcher: Option<PagePrefetcher>,
    /// The offset up to which pages have been released.
    released: usize,
    /// Whether another thread reads the whole file. In that case, no pages are released.
    is_shared: Cell<bool>,
    opened: FileState,
}

/// Pages stay mapped for this many bytes behind the reader. That is more than the queues of the hashing and decrypting
/// threads can hold.
const KEPT_BYTES: usize = 32 << 20;

/// The minimum number of bytes to release at a time. Unmapping a large file only at the end would keep one thread busy
/// while the others are idle.
const RELEASED_BYTES: usize = 16 << 20;

/// Workers that lag behind the reader map released pages again, so this many bytes are released repeatedly.
const LAGGING_BYTES: usize = 320 << 20;

/// Metadata that shows whether a file was changed or replaced.
#[derive(PartialEq, Eq, Debug, Clone)]
struct FileState {
    bytes: u64,
    modified: (i64, i64),
    /// The time of the last change of content or attributes. Unlike the modification time, programs cannot set it.
    changed: (i64, i64),
    /// Device and inode number.
    id: (u64, u64),
    path: PathBuf,
}

impl FileState {
    fn of(metadata: &Metadata, path: &Path) -> Self {
        Self {
            bytes: metadata.len(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
            id: (metadata.dev(), metadata.ino()),
            path: path.to_owned(),
        }
    }

    /// Fails if the file was changed or replaced after this state was recorded.
    fn check_unchanged(&self, file: &File) -> io::Result<()> {
        let now = Self::of(&file.metadata()?, &self.path);
        if now.bytes < self.bytes {
            let message = format!(
                "the file was truncated from {} to {} bytes while it was read; verify it again after it has been \
                 written",
                self.bytes, now.bytes
            );
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message));
        }
        if (now.bytes, now.modified) != (self.bytes, self.modified) {
            return Err(io::Error::other(
                "the file was modified while it was read; verify it again after it has been written",
            ));
        }
        // A path that no longer exists is not an error here, because a parent directory may have been renamed. Removing
        // or renaming the file itself changes its ctime, which the last check detects.
        let is_replaced = std::fs::metadata(&self.path).is_ok_and(|current| (current.dev(), current.ino()) != self.id);
        if is_replaced {
            return Err(io::Error::other("the file was replaced while it was read; verify it again"));
        }
        if now != *self {
            return Err(io::Error::other(
                "the file's content, name, links or permissions were changed while it was read; verify it again",
            ));
        }
        Ok(())
    }
}

/// Keeps the map alive as long as any chunk of it.
struct SharedMap(Arc<GuardedMap>);

impl AsRef<[u8]> for SharedMap {
    fn as_ref(&self) -> &[u8] {
        (*self.0).as_ref()
    }
}

impl MappedFile {
    /// Maps the regular file at `path`. Returns `None` if that is impossible, and [`open_file`] is needed.
    pub fn open(path: &Path) -> Option<Self> {
        // Opening a pipe would disturb its writer.
        if !path.is_file() {
            return None;
        }
        let file = File::open(path).ok()?;
        let metadata = file.metadata().ok()?;
        if metadata.is_file() && metadata.len() > 0 { Self::new(&file, &FileState::of(&metadata, path)) } else { None }
    }

    /// Returns another reader at the start of the same map. Both notice any change since the file was opened.
    ///
    /// # Errors
    /// The process has too many open files.
    pub fn another_reader(&self) -> io::Result<Self> {
        Self::with_map(&self.file, &self.opened, Arc::clone(&self.map))
    }

    fn new(file: &File, opened: &FileState) -> Option<Self> {
        let map = Arc::new(GuardedMap::new(file, usize::try_from(opened.bytes).ok()?)?);
        Self::with_map(file, opened, map).ok()
    }

    fn with_map(file: &File, opened: &FileState, map: Arc<GuardedMap>) -> io::Result<Self> {
        let bytes = Bytes::from_owner(SharedMap(Arc::clone(&map)));
        Ok(Self {
            file: file.try_clone()?,
            view: MemorySource::new(bytes.clone()),
            bytes,
            map,
            prefetcher: None,
            released: 0,
            is_shared: Cell::new(false),
            opened: opened.clone(),
        })
    }

    /// Releases the pages that are far behind the reader.
    fn release_pages(&mut self) {
        let position = usize::try_from(self.view.position()).unwrap_or_default();
        let end = position.saturating_sub(KEPT_BYTES);
        if end.saturating_sub(self.released) >= RELEASED_BYTES && !self.is_shared.get() {
            self.map.release(self.released.saturating_sub(LAGGING_BYTES)..end);
            self.released = end;
        }
    }
}

impl Source for MappedFile {
    fn position(&self) -> u64 {
        self.view.position()
    }

    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        self.view.peek(wanted)
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        if self.map.was_truncated() {
            self.check_unchanged()?;
        }
        self.release_pages();
        self.view.take(at_most)
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        self.release_pages();
        self.view.skip(count)
    }

    fn remaining(&self) -> Option<u64> {
        self.view.remaining()
    }

    fn is_in_memory(&self) -> bool {
        true
    }

    fn shared_bytes(&self) -> Option<Bytes> {
        self.is_shared.set(true);
        Some(self.bytes.clone())
    }

    fn prefetch_pages(&mut self) {
        let position = to_usize(self.view.position());
        if self.prefetcher.is_none() {
            self.prefetcher = PagePrefetcher::start(&self.map, position);
        }
        if let Some(prefetcher) = &self.prefetcher {
            prefetcher.report(position);
        }
    }

    fn check_unchanged(&mut self) -> io::Result<()> {
        self.prefetcher = None;
        self.opened.check_unchanged(&self.file)?;
        if self.map.was_truncated() {
            return Err(io::Error::other(
                "part of the file could not be read; check the kernel log, because the disk may be failing",
            ));
        }
        Ok(())
    }
}

/// A regular file that could not be mapped and is read as a stream.
struct ReadFile {
    file: File,
    stream: ReaderStream<File>,
    opened: FileState,
}

impl ReadFile {
    fn open(file: File, opened: FileState) -> io::Result<BufferedSource<Self>> {
        let stream = ReaderStream::new(file.try_clone()?);
        Ok(BufferedSource::new(Self { file, stream, opened }))
    }
}

impl ChunkStream for ReadFile {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        self.stream.next()
    }

    fn check_unchanged(&mut self) -> io::Result<()> {
        self.opened.check_unchanged(&self.file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    fn temporary_file(bytes: usize) -> (tempfile::NamedTempFile, File, FileState) {
        let mut temporary = tempfile::NamedTempFile::new().unwrap();
        temporary.write_all(&vec![7; bytes]).unwrap();
        let file = File::open(temporary.path()).unwrap();
        let opened = FileState::of(&file.metadata().unwrap(), temporary.path());
        (temporary, file, opened)
    }

    fn drain(source: &mut dyn Source) -> u64 {
        let mut bytes = 0;
        while let Some(chunk) = source.take(4096).unwrap() {
            // The sum touches every byte, as a real reader would.
            bytes += chunk.bytes.iter().map(|byte| u64::from(*byte != 1)).sum::<u64>();
        }
        bytes
    }

    #[test]
    fn truncating_a_mapped_file_is_an_error_and_no_crash() {
        let (temporary, file, opened) = temporary_file(64 << 10);
        let mut mapped = MappedFile::new(&file, &opened).unwrap();
        assert_eq!(mapped.take(4096).unwrap().unwrap().bytes[0], 7);
        temporary.as_file().set_len(4096).unwrap();
        assert_eq!(mapped.take(4096).unwrap().unwrap().bytes[0], 0);
        assert!(mapped.take(4096).is_err(), "nothing is read after the first fault");
        let error = mapped.check_unchanged().unwrap_err();
        assert!(error.to_string().contains("truncated from 65536 to 4096"), "{error}");
    }

    #[test]
    fn a_change_is_noticed_whatever_its_times_say() {
        let change_and_restore_mtime = |path: &Path, change: &dyn Fn()| {
            let before = std::fs::metadata(path).unwrap();
            // The kernel takes the ctime from a coarse clock, which must advance first.
            std::thread::sleep(std::time::Duration::from_millis(20));
            change();
            if let Ok(file) = File::options().write(true).open(path) {
                file.set_modified(before.modified().unwrap()).unwrap();
            }
        };
        let write = |path: &Path| {
            std::os::unix::fs::FileExt::write_at(&File::options().write(true).open(path).unwrap(), b"x", 9)
        };
        for is_mapped in [true, false] {
            for (change, expected) in
                [("write", "were changed"), ("replace", "was replaced"), ("remove", "were changed")]
            {
                let (temporary, file, opened) = temporary_file(64 << 10);
                let path = temporary.path().to_owned();
                let mut source: Box<dyn Source> = if is_mapped {
                    Box::new(MappedFile::new(&file, &opened).unwrap())
                } else {
                    Box::new(ReadFile::open(file, opened).unwrap())
                };
                drain(&mut source);
                source.check_unchanged().unwrap();
                change_and_restore_mtime(&path, &|| match change {
                    "write" => assert_eq!(write(&path).unwrap(), 1),
                    "remove" => std::fs::remove_file(&path).unwrap(),
                    _ => {
                        let other = path.with_extension("other");
                        std::fs::copy(&path, &other).unwrap();
                        std::fs::rename(&other, &path).unwrap();
                    }
                });
                let error = source.check_unchanged().unwrap_err().to_string();
                assert!(error.contains(expected), "{change}, mapped {is_mapped}: {error}");
            }
        }
    }

    #[test]
    fn truncating_a_streamed_file_is_an_error() {
        let (temporary, file, opened) = temporary_file(64 << 10);
        let mut read = ReadFile::open(file, opened).unwrap();
        assert_eq!(drain(&mut read), 64 << 10);
        read.check_unchanged().unwrap();
        temporary.as_file().set_len(4096).unwrap();
        assert!(read.check_unchanged().unwrap_err().to_string().contains("truncated"));
    }

    #[test]
    fn prefetched_and_released_pages_keep_the_content_of_the_file() {
        let (temporary, file, opened) = temporary_file(24 << 20);
        let mut mapped = MappedFile::new(&file, &opened).unwrap();
        for _ in 0..16 {
            assert!(mapped.peek(1).unwrap().iter().step_by(512).take(2048).all(|byte| *byte == 7));
            mapped.skip(1 << 20).unwrap();
            mapped.prefetch_pages();
        }
        assert!(mapped.prefetcher.is_some());
        // Released pages are mapped again when they are read. After a truncation, the prefetcher must not crash.
        assert!(mapped.shared_bytes().unwrap().iter().all(|byte| *byte == 7));
        mapped.check_unchanged().unwrap();
        temporary.as_file().set_len(20 << 20).unwrap();
        mapped.prefetch_pages();
        mapped.skip(7 << 20).unwrap();
        assert!(mapped.peek(1).unwrap().iter().step_by(4096).all(|byte| *byte == 0));
        assert!(mapped.check_unchanged().unwrap_err().to_string().contains("truncated"));
    }

    #[test]
    fn slots_are_reused() {
        let (_kept, file, opened) = temporary_file(8192);
        for _ in 0..200 {
            assert!(MappedFile::new(&file, &opened).is_some());
        }
    }
}
