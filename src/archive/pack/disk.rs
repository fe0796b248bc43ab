//! Gives access to a directory tree for callers that examine files without packing them.
//!
//! As in the packer, every file is opened relative to its open parent directory, and links are not followed.

use std::ffi::CString;
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::UNIX_EPOCH;

use rustix::fs::{CWD, Dir, FileType, Mode, OFlags};
use veritar_core::{EntryKind, Timestamp};
use veritar_io::platform;

use super::{OPEN_DIRECTORY, OPEN_FILE, OPEN_PATH};

/// The metadata of a file, directory or link on a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileStatus {
    /// The type. It is `None` for a socket, which archives cannot store.
    pub kind: Option<EntryKind>,
    /// The size of a regular file, and 0 for all other types.
    pub size: u64,
    /// The permission bits, including setuid, setgid and sticky.
    pub mode: u32,
    /// The numeric ID of the owner.
    pub uid: u32,
    /// The numeric ID of the group.
    pub gid: u32,
    /// The modification time, which programs can set to any value.
    pub modified: Timestamp,
    /// The ctime, which the kernel sets whenever the content, the metadata or the name changes.
    pub changed: Timestamp,
    /// The time at which the file was created, if the file system stores it.
    pub born: Option<Timestamp>,
    /// The major and minor number of a device.
    pub device: Option<(u64, u64)>,
    /// Identifies the file system that contains the file.
    pub file_system: u64,
    /// Identifies the file within its file system.
    pub inode: u64,
}

impl FileStatus {
    /// Returns the status of `path`. If that is a symbolic link, the status describes the link.
    ///
    /// # Errors
    /// The path does not exist or cannot be reached.
    pub fn at(path: &Path) -> io::Result<Self> {
        Ok(Self::of(&path.symlink_metadata()?))
    }

    /// Whether both describe the same file.
    pub fn is_same_file(&self, other: &Self) -> bool {
        (self.file_system, self.inode) == (other.file_system, other.inode)
    }

    fn of(metadata: &Metadata) -> Self {
        let kind = match platform::file_type(metadata.mode()) {
            FileType::RegularFile => Some(EntryKind::File),
            FileType::Directory => Some(EntryKind::Directory),
            FileType::Symlink => Some(EntryKind::Symlink),
            FileType::Fifo => Some(EntryKind::Fifo),
            FileType::CharacterDevice => Some(EntryKind::Character),
            FileType::BlockDevice => Some(EntryKind::Block),
            FileType::Socket | FileType::Unknown => None,
        };
        let is_device = matches!(kind, Some(EntryKind::Character | EntryKind::Block));
        let device = platform::split_device(metadata.rdev());
        let time =
            |seconds, nanoseconds: i64| Timestamp { seconds, nanoseconds: nanoseconds.try_into().unwrap_or_default() };
        Self {
            kind,
            size: if metadata.is_file() { metadata.size() } else { 0 },
            mode: metadata.mode() & 0o7777,
            uid: metadata.uid(),
            gid: metadata.gid(),
            modified: time(metadata.mtime(), metadata.mtime_nsec()),
            changed: time(metadata.ctime(), metadata.ctime_nsec()),
            born: birth_time(metadata),
            device: is_device.then_some(device),
            file_system: metadata.dev(),
            inode: metadata.ino(),
        }
    }
}

/// Returns the time at which a file was created. Some file systems report 0 if they do not know it.
fn birth_time(metadata: &Metadata) -> Option<Timestamp> {
    let since_epoch = metadata.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
    let time = Timestamp { seconds: since_epoch.as_secs().try_into().ok()?, nanoseconds: since_epoch.subsec_nanos() };
    (time.seconds > 0).then_some(time)
}

/// An open directory. All its methods fail if the operating system refuses the access.
#[derive(Debug)]
pub struct DiskDirectory(File);

impl DiskDirectory {
    /// Opens the directory at `path`, which may be a symbolic link.
    pub fn open(path: &Path) -> io::Result<Self> {
        Ok(Self(rustix::fs::openat(CWD, path, OPEN_DIRECTORY & !OFlags::NOFOLLOW, Mode::empty())?.into()))
    }

    /// Returns the status of this directory.
    pub fn status(&self) -> io::Result<FileStatus> {
        Ok(FileStatus::of(&self.0.metadata()?))
    }

    /// Lists the names in this directory, in no particular order.
    pub fn names(&self) -> io::Result<impl Iterator<Item = io::Result<Vec<u8>>> + use<>> {
        let names = Dir::read_from(&self.0)?.map(|entry| Ok(entry?.file_name().to_bytes().to_vec()));
        Ok(names.filter(|name: &io::Result<Vec<u8>>| !matches!(name.as_deref(), Ok(b"." | b".."))))
    }

    /// Returns the status of `name`. This needs no permission to read that file.
    pub fn status_of(&self, name: &[u8]) -> io::Result<FileStatus> {
        Ok(FileStatus::of(&self.open_with(name, OPEN_PATH)?.metadata()?))
    }

    /// Opens the subdirectory `name`.
    pub fn open_directory(&self, name: &[u8]) -> io::Result<Self> {
        self.open_with(name, OPEN_DIRECTORY).map(Self)
    }

    /// Opens the file `name` for reading. This does not block if a pipe has replaced the file.
    pub fn open_file(&self, name: &[u8]) -> io::Result<DiskFile> {
        self.open_with(name, OPEN_FILE).map(DiskFile)
    }

    /// Returns the target of the symbolic link `name`.
    pub fn read_link(&self, name: &[u8]) -> io::Result<Vec<u8>> {
        Ok(rustix::fs::readlinkat(&self.0, name, Vec::new()).map(CString::into_bytes)?)
    }

    fn open_with(&self, name: &[u8], flags: OFlags) -> io::Result<File> {
        Ok(rustix::fs::openat(&self.0, name, flags, Mode::empty())?.into())
    }
}

/// A file that is open for reading.
#[derive(Debug)]
pub struct DiskFile(File);

impl DiskFile {
    /// Returns the current status of the file.
    ///
    /// # Errors
    /// The file system does not answer.
    pub fn status(&self) -> io::Result<FileStatus> {
        Ok(FileStatus::of(&self.0.metadata()?))
    }
}

impl Read for DiskFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}
