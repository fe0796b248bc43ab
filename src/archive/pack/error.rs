//! The errors of packing, and the descriptions of files that were skipped or that changed while they were read.

use std::path::PathBuf;
use std::{fmt, io};

use thiserror::Error;
use veritar_core::{escaped, escaped_path};

use crate::tar::write::HeaderError;

/// A file that is missing from the archive, or that is stored without some of its attributes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedFile {
    /// Path in the archive.
    pub path: Vec<u8>,
    /// The reason why the file or attribute was skipped.
    pub reason: SkipReason,
}

/// Why a file or an attribute is not in the archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SkipReason {
    /// The file is a socket, which tar cannot store. The program that listens on it creates it again.
    Socket,
    /// The file is a mount point, and [`one_file_system`](super::PackOptions::one_file_system) is set.
    OtherFileSystem,
    /// The file matches [`exclude`](super::PackOptions::exclude) or
    /// [`exclude_paths`](super::PackOptions::exclude_paths).
    Excluded,
    /// The file is in the archive, but one attribute is missing. The fields are its name and the error.
    Attribute(Vec<u8>, String),
    /// All attributes are missing, because they could not be listed. The file is in the archive.
    Attributes(String),
}

impl fmt::Display for SkipReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket => f.write_str("skipped, because tar cannot store sockets"),
            Self::OtherFileSystem => f.write_str("skipped, because it is on another file system"),
            Self::Excluded => f.write_str("skipped as requested"),
            Self::Attribute(name, error) => write!(f, "attribute {} not stored: {error}", escaped(name)),
            Self::Attributes(error) => write!(f, "attributes not stored: {error}"),
        }
    }
}

/// A file that changed while it was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangedFile {
    /// Path in the archive.
    pub path: Vec<u8>,
    /// The kind of change.
    pub change: FileChange,
}

/// A change to a file while it was read. It is displayed as a verb phrase that follows the path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileChange {
    /// The file disappeared between listing and opening, or kept changing its type. It is not in the archive.
    Gone,
    /// The file was deleted after it was opened. It is in the archive.
    Removed,
    /// The file only grew. The archive has the bytes that it had when it was opened.
    Size {
        /// The size when the file was opened.
        before: u64,
        /// The size after the file was read.
        after: u64,
    },
    /// Its times or other metadata changed, but the archive has its content.
    Touched,
    /// The content that was read has changed, so the archive may have a mixture of the old and the new file.
    Rewritten,
    /// Entries were added to the directory or removed from it.
    Entries,
}

impl fmt::Display for FileChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gone => f.write_str("disappeared before it could be read"),
            Self::Removed => f.write_str("was removed while it was read"),
            Self::Size { before, after } => {
                write!(
                    f,
                    "changed from {before} to {after} bytes while it was read; the archive has the first {before}"
                )
            }
            Self::Touched => f.write_str("got new metadata while it was read"),
            Self::Rewritten => f.write_str("was rewritten while it was read"),
            Self::Entries => f.write_str("had files added or removed while it was read"),
        }
    }
}

/// Why a directory could not be packed. What was written so far is not a valid archive.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PackError {
    /// The root directory cannot be opened.
    #[error("failed to open directory {}: {error}; check the path", escaped_path(.path))]
    Root {
        /// The path of the directory.
        path: PathBuf,
        /// The system's error.
        #[source]
        error: io::Error,
    },
    /// The prefix is absolute, or contains `..` or NUL.
    #[error("invalid prefix {}: use a relative path without \"..\"", escaped(.0))]
    Prefix(Vec<u8>),
    /// A file below the root cannot be read.
    #[error("failed to {operation} {}: {error}; {}", escaped(.path), read_hint(.error))]
    Read {
        /// Path in the archive.
        path: Vec<u8>,
        /// The operation that failed, as an imperative.
        operation: &'static str,
        /// The system's error.
        #[source]
        error: io::Error,
    },
    /// A file became shorter than the size in its header, which has already been written.
    #[error(
        "{} shrank from {expected} to {actual} bytes while it was read; stop the program that writes it, or pack a snapshot",
        escaped(.path)
    )]
    Shrank {
        /// Path in the archive.
        path: Vec<u8>,
        /// Size in the header.
        expected: u64,
        /// Bytes that could be read.
        actual: u64,
    },
    /// An SQLite database and its log could not be read in a consistent state.
    #[error(
        "the SQLite database {} kept changing while it was read, so a copy could be corrupt; back it up with \
         `sqlite3 DATABASE \".backup FILE\"`, or stop the program that writes it",
        escaped(.path)
    )]
    DatabaseInUse {
        /// Path of the database.
        path: Vec<u8>,
    },
    /// A file cannot be represented in tar.
    #[error("cannot store {} in a tar: {error}; rename or move it", escaped(.path))]
    Header {
        /// Path in the archive.
        path: Vec<u8>,
        /// The reason why no header can be written.
        #[source]
        error: HeaderError,
    },
    /// The archive could not be written.
    #[error("failed to write the archive: {0}")]
    Write(#[source] io::Error),
    /// The stop flag was set.
    #[error("packing was interrupted")]
    Stopped,
}

impl PackError {
    pub(super) fn read(path: &[u8], operation: &'static str, error: impl Into<io::Error>) -> Self {
        Self::Read { path: path.to_vec(), operation, error: error.into() }
    }
}

fn read_hint(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied => "run as a user who can read all files there, such as root",
        _ => "check the disk and the system log",
    }
}
