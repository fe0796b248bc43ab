//! Defines [`ArchivePath`], which lets other crates treat local files, objects in a store and standard input alike.

mod file_version;
mod known_names;
mod spellings;
mod stored_object;

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use veritar_core::{PrintedCommand, escaped_path_text, path_from_text, path_text};

use crate::source::{ObjectUrl, ReadAt, SizedFile, SourceReader};

pub use file_version::{file_version, hash_absent_file, hash_file_times, hash_file_times_if_exists};
pub use known_names::{remember_directories, resolved_directory};
pub use spellings::absolute_spellings;
pub use stored_object::StoredObject;

/// The location of an archive, or of a directory of archives.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArchivePath {
    /// Standard input, which can be read only once.
    StandardInput,
    /// A file or directory in the local file system.
    File(PathBuf),
    /// An object or directory in an object store, or a file on a web server.
    Object(StoredObject),
}

/// A file or subdirectory that [`ArchivePath::children`] has found.
#[derive(Debug, Clone)]
pub struct Child {
    /// The name within the parent directory.
    pub name: Vec<u8>,
    /// The full path.
    pub path: ArchivePath,
    /// Whether the child is a directory or a symbolic link to one.
    pub is_directory: bool,
}

/// Reads at most `limit` bytes from the start of a file.
///
/// # Errors
/// The file cannot be read.
pub fn read_up_to(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    // The capacity is enough for a key, because a growing buffer would leave copies of secrets in memory.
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

    /// Turns the `source` field of a report back into a path. Text that cannot be parsed is treated as a file name.
    pub fn from_report_source(source: &str) -> Self {
        Self::parse(path_from_text(source).into()).unwrap_or_else(|_| Self::File(path_from_text(source)))
    }

    /// Whether this is standard input.
    pub fn is_standard_input(&self) -> bool {
        *self == Self::StandardInput
    }

    /// Returns the local path, or `None` for standard input and objects.
    pub fn file(&self) -> Option<&Path> {
        if let Self::File(path) = self { Some(path) } else { None }
    }

    /// Returns the name that reports use. Unlike the `Display` text, it is not escaped.
    pub fn name(&self) -> String {
        match self {
            Self::StandardInput => "standard input".to_owned(),
            Self::File(path) => path_text(path),
            Self::Object(object) => object.url.to_string(),
        }
    }

    /// Adds this archive to a command that the user will run.
    pub fn add_to(&self, command: PrintedCommand) -> PrintedCommand {
        match self {
            Self::Object(object) if object.url.has_secret() => command.url_without_secret(&self.name()),
            Self::Object(_) => command.path(self.name()),
            Self::File(path) if !path.exists() || path.is_file() || path.is_dir() => command.path(path),
            Self::File(path) if path.starts_with("/dev") && !path.starts_with("/dev/fd") => command.path(path),
            Self::File(_) | Self::StandardInput => command.standard_input(),
        }
    }

    /// Like [`Self::name`], but makes the path of a local file absolute.
    pub fn absolute_name(&self) -> String {
        match self.file().map(std::path::absolute) {
            Some(Ok(absolute)) => path_text(absolute),
            Some(Err(_)) | None => self.name(),
        }
    }

    /// Returns the last component of the path, if there is one and it is valid UTF-8.
    pub fn file_name(&self) -> Option<&str> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => path.file_name().and_then(OsStr::to_str),
            Self::Object(object) => Some(object.url.file_name()),
        }
    }

    /// Returns the size, if it is known without a network request.
    pub fn bytes(&self) -> Option<u64> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => std::fs::metadata(path).ok().filter(Metadata::is_file).map(|file| file.len()),
            Self::Object(object) => Some(object.info.as_ref()?.bytes),
        }
    }

    /// Returns the modification time, if it is known without a network request.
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

    /// Whether the path is a local directory, or the URL of a directory in an object store.
    pub fn is_directory(&self) -> bool {
        match self {
            Self::StandardInput => false,
            Self::File(path) => path.is_dir(),
            Self::Object(object) => object.url.is_folder(),
        }
    }

    /// Whether the path yields the same content each time it is opened, which a pipe does not.
    pub fn can_be_read_again(&self) -> bool {
        match self {
            Self::StandardInput => false,
            Self::File(path) => path.is_file(),
            Self::Object(..) => true,
        }
    }

    /// Opens the content for sequential reading.
    pub fn reader(&self) -> io::Result<Box<dyn Read + Send>> {
        Ok(match self {
            Self::StandardInput => Box::new(io::stdin()),
            Self::File(path) => Box::new(File::open(path)?),
            Self::Object(object) => Box::new(SourceReader(object.url.object()?.open().source)),
        })
    }

    /// Opens the content for random access. Unreadable sectors of a local file are read as zeros.
    pub fn read_at(&self) -> io::Result<Box<dyn ReadAt>> {
        Ok(match self {
            Self::StandardInput => return Err(io::Error::other("standard input can be read only once")),
            Self::File(path) => Box::new(SizedFile::tolerant(path)?),
            Self::Object(object) => Box::new(Arc::new(object.url.object()?)),
        })
    }

    /// Reads at most `limit` bytes from the start. Fails for standard input.
    pub fn read_up_to(&self, limit: u64) -> io::Result<Vec<u8>> {
        match self {
            Self::StandardInput => Err(io::Error::other("standard input can be read only once")),
            Self::File(path) => read_up_to(path, limit),
            Self::Object(object) => object.read_up_to(limit),
        }
    }

    /// Reads an optional file, such as a sidecar file. Returns its modification time and at most `limit` bytes from its
    /// start, or `None` if the file does not exist.
    pub fn read_if_exists(&self, limit: u64) -> io::Result<Option<(Option<SystemTime>, Vec<u8>)>> {
        match self.read_regular_file(limit) {
            Ok(bytes) => Ok(Some((self.modified(), bytes))),
            // A name that is too long for the file system cannot exist either.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidFilename) => Ok(None),
            // S3 denies access to a missing object if the credentials do not allow listing the bucket.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied && self.file().is_none() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Like [`Self::read_up_to`], but refuses pipes and devices, because opening a pipe could block.
    fn read_regular_file(&self, limit: u64) -> io::Result<Vec<u8>> {
        if let Some(path) = self.file()
            && !std::fs::metadata(path)?.is_file()
        {
            return Err(io::Error::other("not a regular file"));
        }
        self.read_up_to(limit)
    }

    /// Appends the relative `path` to this directory. Returns `None` for standard input and for a URL with a query.
    pub fn join(&self, path: &str) -> Option<Self> {
        match self {
            Self::StandardInput => None,
            Self::File(directory) => Some(Self::File(directory.join(path))),
            Self::Object(directory) => Some(Self::Object(directory.with_file_name(path)?)),
        }
    }

    /// Returns the path of the file `name` in the same directory. Returns `None` for standard input, for a local path
    /// without a file name, and for a URL with a query.
    pub fn with_file_name(&self, name: &str) -> Option<Self> {
        match self {
            Self::StandardInput => None,
            Self::File(path) if path.file_name().is_none() => None,
            Self::File(path) => Some(Self::File(path.with_file_name(name))),
            Self::Object(object) => Some(Self::Object(object.with_file_name(name)?)),
        }
    }

    /// Returns the directory of this file as if it were a file too, so that [`Self::with_file_name`] leads to the files
    /// one level up.
    pub fn directory_as_file(&self) -> Option<Self> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => Some(Self::File(path.parent()?.to_owned())),
            Self::Object(object) => Some(Self::Object(object.directory_as_file()?)),
        }
    }

    /// Returns the number of names in the path from `directory` to this file, if it is below that directory.
    pub fn depth_below(&self, directory: &Self) -> Option<usize> {
        match (self, directory) {
            (Self::File(path), Self::File(directory)) => Some(path.strip_prefix(directory).ok()?.components().count()),
            (Self::Object(object), Self::Object(directory)) => {
                Some(object.url.below(&directory.url)?.trim_start_matches('/').split('/').count())
            }
            _ => None,
        }
    }

    /// Appends `suffix` to the file name. Returns `None` in the same cases as [`Self::with_file_name`].
    pub fn with_suffix(&self, suffix: &str) -> Option<Self> {
        if let Self::File(path) = self {
            let mut name = path.file_name()?.to_owned();
            name.push(suffix);
            return Some(Self::File(path.with_file_name(name)));
        }
        self.with_file_name(&format!("{}{suffix}", self.file_name()?))
    }

    /// Whether the file or object exists. For an object, this may need a network request.
    pub fn exists(&self) -> bool {
        match self {
            Self::StandardInput => true,
            Self::File(path) => path.exists(),
            Self::Object(object) => object.find().is_some(),
        }
    }

    /// Whether a cached listing shows that the object does not exist. This never makes a request, and is always false
    /// for local files.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Object(object) if object.is_missing())
    }

    /// Whether a recent listing shows this local file without `sibling`. See [`remember_directories`].
    pub fn is_known_to_lack(&self, sibling: &Self) -> bool {
        self.file().zip(sibling.file()).is_some_and(|(file, sibling)| known_names::lacks(file, sibling))
    }

    /// Lists the files and subdirectories of this directory, sorted by name. Hidden files are left out.
    ///
    /// # Errors
    /// The path is not a directory, or cannot be read.
    pub fn children(&self) -> io::Result<Vec<Child>> {
        let directory = match self {
            Self::StandardInput => return Err(io::ErrorKind::NotADirectory.into()),
            Self::Object(directory) => return directory.children(),
            Self::File(directory) => directory,
        };
        let mut children = Vec::new();
        for entry in std::fs::read_dir(directory)? {
            let entry = entry?;
            if entry.file_name().as_encoded_bytes().starts_with(b".") {
                continue;
            }
            let path = entry.path();
            let file_type = entry.file_type()?;
            let is_folder = file_type.is_dir() || (file_type.is_symlink() && path.is_dir());
            let name = entry.file_name().into_encoded_bytes();
            children.push(Child { name, path: Self::File(path), is_directory: is_folder });
        }
        children.sort_unstable_by(|left, right| left.name.cmp(&right.name));
        Ok(children)
    }

    /// Returns the names of all files in the directory that contains this file.
    pub fn sibling_names(&self) -> io::Result<Vec<String>> {
        match self {
            Self::StandardInput => Ok(Vec::new()),
            Self::File(path) => {
                let directory = crate::directory_of(path);
                std::fs::read_dir(directory)?.map(|file| Ok(file?.file_name().to_string_lossy().into_owned())).collect()
            }
            Self::Object(object) => object.sibling_names(),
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

/// Shows the name with control characters escaped, for use in messages.
impl fmt::Display for ArchivePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&escaped_path_text(&self.name()), f)
    }
}
