//! The path of an archive or directory: on a disk, in an object store, or standard input.

mod file_version;
mod stored_object;

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use veritar_core::escaped;

use crate::source::{ObjectUrl, ReadAt, SizedFile, SourceReader};

pub use file_version::{add_times, add_times_if_there, file_version};
pub use stored_object::StoredObject;

/// Where an archive is, or a folder of archives.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArchivePath {
    /// Read once, from a pipe.
    StandardInput,
    /// In the file system.
    File(PathBuf),
    /// In an object store, or on a web server.
    Object(StoredObject),
}

/// What a folder contains.
#[derive(Debug, Clone)]
pub struct Child {
    /// Its name in the folder.
    pub name: Vec<u8>,
    /// Its own path.
    pub path: ArchivePath,
    /// Whether it is a folder, or a link to one.
    pub is_folder: bool,
}

/// The first `limit` bytes of a file.
///
/// # Errors
/// It cannot be read.
pub fn read_up_to(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    // Large enough for a key: a growing buffer would leave copies of secrets in memory.
    let mut bytes = Vec::with_capacity(64 << 10);
    File::open(path)?.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

impl ArchivePath {
    /// Parses a path as a user types it: `-` for standard input, a URL, or the name of a file.
    ///
    /// # Errors
    /// The path is empty, or the URL is invalid.
    pub fn parse(typed: OsString) -> Result<Self, String> {
        if typed == "-" {
            return Ok(Self::StandardInput);
        }
        if typed.is_empty() {
            return Err("the path is empty; perhaps a variable is not set".to_owned());
        }
        match typed.to_str().and_then(ObjectUrl::parse) {
            Some(url) => Ok(Self::Object(StoredObject::new(url?, None))),
            None => Ok(Self::File(typed.into())),
        }
    }

    /// The archive that a report calls `source`.
    pub fn reported_as(source: &str) -> Self {
        Self::parse(source.into()).unwrap_or_else(|_| Self::File(source.into()))
    }

    /// Whether this is standard input.
    pub fn is_standard_input(&self) -> bool {
        *self == Self::StandardInput
    }

    /// The path, if it is in the file system.
    pub fn file(&self) -> Option<&Path> {
        if let Self::File(path) = self { Some(path) } else { None }
    }

    /// The name in reports.
    pub fn name(&self) -> String {
        match self {
            Self::StandardInput => "standard input".to_owned(),
            Self::File(path) => path.to_string_lossy().into_owned(),
            Self::Object(object) => object.url.to_string(),
        }
    }

    /// The name, with the absolute path of a file.
    pub fn absolute_name(&self) -> String {
        let absolute = self.file().and_then(|path| std::path::absolute(path).ok());
        absolute.map_or_else(|| self.name(), |path| path.to_string_lossy().into_owned())
    }

    /// The last part of the path.
    pub fn file_name(&self) -> Option<&str> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => path.file_name().and_then(OsStr::to_str),
            Self::Object(object) => Some(object.url.file_name()),
        }
    }

    /// The size, if it is known without a request.
    pub fn bytes(&self) -> Option<u64> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => std::fs::metadata(path).ok().filter(Metadata::is_file).map(|file| file.len()),
            Self::Object(object) => Some(object.info.as_ref()?.bytes),
        }
    }

    /// When it was last modified, if that is known without a request.
    pub fn modified(&self) -> Option<SystemTime> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => path.metadata().and_then(|file| file.modified()).ok(),
            Self::Object(object) => {
                let seconds = u64::try_from(object.info.as_ref()?.modified?).ok()?;
                Some(UNIX_EPOCH + Duration::from_secs(seconds))
            }
        }
    }

    /// Whether it is known to be a folder.
    pub fn is_folder(&self) -> bool {
        match self {
            Self::StandardInput => false,
            Self::File(path) => path.is_dir(),
            Self::Object(object) => object.url.is_folder(),
        }
    }

    /// Whether it has the same content each time it is opened, unlike a pipe.
    pub fn can_be_read_again(&self) -> bool {
        match self {
            Self::StandardInput => false,
            Self::File(path) => path.is_file(),
            Self::Object(..) => true,
        }
    }

    /// All of the content.
    pub fn reader(&self) -> io::Result<Box<dyn Read + Send>> {
        Ok(match self {
            Self::StandardInput => Box::new(io::stdin()),
            Self::File(path) => Box::new(File::open(path)?),
            Self::Object(object) => Box::new(SourceReader(object.url.object()?.open().source)),
        })
    }

    /// All of the content, to be read in any order. Unreadable sectors of a file read as zeros.
    pub fn read_at(&self) -> io::Result<Box<dyn ReadAt>> {
        Ok(match self {
            Self::StandardInput => return Err(io::Error::other("standard input can be read only once")),
            Self::File(path) => Box::new(SizedFile::tolerant(path)?),
            Self::Object(object) => Box::new(Arc::new(object.url.object()?)),
        })
    }

    /// The first `limit` bytes.
    pub fn read_up_to(&self, limit: u64) -> io::Result<Vec<u8>> {
        match self {
            Self::StandardInput => Err(io::Error::other("standard input can be read only once")),
            Self::File(path) => read_up_to(path, limit),
            Self::Object(object) => object.read_up_to(limit),
        }
    }

    /// The time and the first `limit` bytes of a file that may not exist.
    pub fn read_if_there(&self, limit: u64) -> io::Result<Option<(Option<SystemTime>, Vec<u8>)>> {
        let is_regular = |path: &Path| -> io::Result<()> {
            // Opening a pipe could block.
            if std::fs::metadata(path)?.is_file() { Ok(()) } else { Err(io::Error::other("not a regular file")) }
        };
        match self.file().map_or(Ok(()), is_regular).and_then(|()| self.read_up_to(limit)) {
            Ok(bytes) => Ok(Some((self.modified(), bytes))),
            // The name may also be too long to exist.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidFilename) => Ok(None),
            // S3 answers so for missing objects if the credentials do not allow lists.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied && self.file().is_none() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// What is at `path` in this folder, if there can be anything.
    pub fn join(&self, path: &str) -> Option<Self> {
        match self {
            Self::StandardInput => None,
            Self::File(folder) => Some(Self::File(folder.join(path))),
            Self::Object(folder) => Some(Self::Object(folder.with_file_name(path)?)),
        }
    }

    /// The file `name` in the same folder, if there can be one.
    pub fn with_file_name(&self, name: &str) -> Option<Self> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => path.file_name().map(|_| Self::File(path.with_file_name(name))),
            Self::Object(object) => Some(Self::Object(object.with_file_name(name)?)),
        }
    }

    /// The file with `suffix` added to its name, if there can be one.
    pub fn with_suffix(&self, suffix: &str) -> Option<Self> {
        if let Self::File(path) = self {
            let mut name = path.file_name()?.to_owned();
            name.push(suffix);
            return Some(Self::File(path.with_file_name(name)));
        }
        self.with_file_name(&format!("{}{suffix}", self.file_name()?))
    }

    /// Whether it is there.
    pub fn exists(&self) -> bool {
        match self {
            Self::StandardInput => true,
            Self::File(path) => path.exists(),
            Self::Object(object) => object.find().is_some(),
        }
    }

    /// Whether it is known without a request that it is not there.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Object(object) if object.is_missing())
    }

    /// What is directly in this folder, sorted by name, without hidden files.
    ///
    /// # Errors
    /// It is no folder, or cannot be read.
    pub fn children(&self) -> io::Result<Vec<Child>> {
        let folder = match self {
            Self::StandardInput => return Err(io::ErrorKind::NotADirectory.into()),
            Self::Object(folder) => return folder.children(),
            Self::File(folder) => folder,
        };
        let mut children = Vec::new();
        for entry in std::fs::read_dir(folder)? {
            let entry = entry?;
            if !entry.file_name().as_encoded_bytes().starts_with(b".") {
                let (path, kind) = (entry.path(), entry.file_type()?);
                let is_folder = kind.is_dir() || kind.is_symlink() && path.is_dir();
                let name = entry.file_name().into_encoded_bytes();
                children.push(Child { name, path: Self::File(path), is_folder });
            }
        }
        children.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        Ok(children)
    }

    /// The names of all files in its folder.
    pub fn names_in_folder(&self) -> io::Result<Vec<String>> {
        match self {
            Self::StandardInput => Ok(Vec::new()),
            Self::File(path) => {
                let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
                std::fs::read_dir(folder)?.map(|file| Ok(file?.file_name().to_string_lossy().into_owned())).collect()
            }
            Self::Object(object) => object.names_in_folder(),
        }
    }
}

impl From<StoredObject> for ArchivePath {
    fn from(object: StoredObject) -> Self {
        Self::Object(object)
    }
}

impl From<ObjectUrl> for ArchivePath {
    fn from(url: ObjectUrl) -> Self {
        Self::Object(StoredObject::new(url, None))
    }
}

impl From<&Path> for ArchivePath {
    fn from(path: &Path) -> Self {
        Self::File(path.to_owned())
    }
}

/// The name for messages.
impl fmt::Display for ArchivePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&escaped(self.name().as_bytes()), f)
    }
}
