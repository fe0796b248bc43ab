//! Why an archive could not be published.

use std::io;
use std::path::PathBuf;

use thiserror::Error;
use veritar_core::{escaped_path, escaped_short};

/// Why an archive could not be published, or its folder not be used.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PublishError {
    /// The name of the archive is invalid.
    #[error("invalid archive name \"{}\": {reason}", escaped_short(.name.as_bytes()))]
    Name {
        /// The name.
        name: String,
        /// The rule that it violates.
        reason: &'static str,
    },
    /// Another run has locked the folder.
    #[error("another run is using this folder: {} is locked by {holder}; wait for it to end, or set --retry-lock", escaped_path(.lock))]
    Locked {
        /// The lock file.
        lock: PathBuf,
        /// What the lock file says about its holder.
        holder: String,
    },
    /// The disk for the archives is not mounted.
    #[error("{} {problem}", escaped_path(.mount_point))]
    NotMounted {
        /// Where it should be mounted.
        mount_point: PathBuf,
        /// The problem and the next step, to follow the path.
        problem: String,
    },
    /// A file exists, and is not overwritten.
    #[error("{} exists already; choose another name or move it away", escaped_path(.path))]
    Exists {
        /// The existing file.
        path: PathBuf,
    },
    /// Not enough free space.
    #[error(
        "not enough space in {}: {free} bytes free, {required} needed; free some space or choose another folder",
        escaped_path(.folder)
    )]
    NoSpace {
        /// The target folder.
        folder: PathBuf,
        /// Free bytes.
        free: u64,
        /// Required bytes.
        required: u64,
    },
    /// The file system lacks a feature.
    #[error(
        "the file system of {} {problem} ({error}); write to another folder and copy the archive",
        escaped_path(.folder)
    )]
    UnsupportedFileSystem {
        /// The target folder.
        folder: PathBuf,
        /// The missing feature.
        problem: &'static str,
        /// The system's error.
        #[source]
        error: io::Error,
    },
    /// The file does not match what was written, or its receipt.
    #[error("{} was not published: {reason}", escaped_path(.path))]
    Rejected {
        /// The archive.
        path: PathBuf,
        /// The mismatch.
        reason: String,
    },
    /// Publishing failed after the archive got its name, and the name could not be taken back.
    #[error("{cause}; {} could not be withdrawn ({error}): do not use it, move it away", escaped_path(.path))]
    NotWithdrawn {
        /// The archive.
        path: PathBuf,
        /// Why publishing failed.
        #[source]
        cause: Box<PublishError>,
        /// Why the archive could not be renamed back.
        error: io::Error,
    },
    /// A system call failed.
    #[error("failed to {operation} {}: {error}{}", escaped_path(.path), next_step(.error))]
    Io {
        /// The operation, as an imperative.
        operation: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The system's error.
        #[source]
        error: io::Error,
    },
}

impl PublishError {
    /// For `map_err`: `operation` failed on `path`.
    pub(super) fn io(operation: &'static str, path: PathBuf) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Io { operation, path, error }
    }

    /// Whether the disk is full or the quota exceeded.
    pub(crate) fn is_out_of_space(&self) -> bool {
        matches!(self, Self::NoSpace { .. })
            || matches!(self.kind(), Some(io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded))
    }

    /// The system's error, for messages that name the operation and the file themselves.
    pub fn into_source(self) -> io::Error {
        match self {
            Self::Io { error, .. } | Self::UnsupportedFileSystem { error, .. } => error,
            other => io::Error::other(other.to_string()),
        }
    }

    /// The kind of the system's error, if there is one.
    pub fn kind(&self) -> Option<io::ErrorKind> {
        match self {
            Self::UnsupportedFileSystem { error, .. } | Self::NotWithdrawn { error, .. } | Self::Io { error, .. } => {
                Some(error.kind())
            }
            _ => None,
        }
    }
}

impl From<PublishError> for io::Error {
    /// For implementations of [`io::Write`]; [`io::Error::downcast`] returns the original.
    fn from(error: PublishError) -> Self {
        Self::new(error.kind().unwrap_or(io::ErrorKind::Other), error)
    }
}

/// What to do about an I/O error, with a leading `; `, or nothing.
fn next_step(error: &io::Error) -> &'static str {
    // An object store's error has its own next step.
    let Some(code) = error.raw_os_error() else { return "" };
    // EIO has no `ErrorKind`.
    if code == rustix::io::Errno::IO.raw_os_error() {
        return "; the disk may be failing: see the system log, and use another one";
    }
    match error.kind() {
        io::ErrorKind::StorageFull => "; free some space or choose another folder",
        io::ErrorKind::QuotaExceeded => "; free some of the quota or choose another folder",
        io::ErrorKind::FileTooLarge => "; raise the file size limit (ulimit -f) or choose another file system",
        io::ErrorKind::PermissionDenied => "; run as a user with write access, or choose another folder",
        io::ErrorKind::ReadOnlyFilesystem => "; remount it read-write or choose another folder",
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => {
            "; the folder must exist until the run has ended: is its disk mounted?"
        }
        _ => "",
    }
}
