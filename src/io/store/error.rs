//! Defines [`PublishError`], and the advice that its messages give for common I/O errors.
//!
//! *Publishing* gives a verified archive its final name, and writes its receipt.

use std::io;
use std::path::PathBuf;

use thiserror::Error;
use veritar_core::{escaped_path, escaped_short};

/// The reason why an archive could not be published, or its directory could not be used.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PublishError {
    /// The name of the archive is invalid.
    #[error("invalid archive name \"{}\": {reason}", escaped_short(.name.as_bytes()))]
    Name {
        /// The invalid name.
        name: String,
        /// The rule that the name violates.
        reason: &'static str,
    },
    /// Another run has locked the directory.
    #[error("another run is using this directory ({} is locked by {holder}); wait for it to finish, or \
        set --retry-lock", escaped_path(.lock))]
    Locked {
        /// The lock file.
        lock: PathBuf,
        /// The lock file's description of the process that holds it.
        holder: String,
    },
    /// The disk for the archives is not mounted.
    #[error("{} {problem}", escaped_path(.mount_point))]
    NotMounted {
        /// The place where the disk should be mounted.
        mount_point: PathBuf,
        /// The rest of the message after the path, which states the problem and gives advice.
        problem: String,
    },
    /// A file already exists, and veritar does not overwrite it.
    #[error("{} already exists; choose another name or move the file away", escaped_path(.path))]
    Exists {
        /// The existing file.
        path: PathBuf,
    },
    /// The target has too little free space.
    #[error(
        "not enough space in {}: {free} bytes free, {required} needed; free some space or choose \
         another directory",
        escaped_path(.folder)
    )]
    NoSpace {
        /// The target directory.
        folder: PathBuf,
        /// The number of free bytes.
        free: u64,
        /// The number of bytes that are needed.
        required: u64,
    },
    /// The file system lacks a feature.
    #[error(
        "the file system of {} {problem} ({error}); write to another directory and copy the archive",
        escaped_path(.folder)
    )]
    UnsupportedFileSystem {
        /// The target directory.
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
    /// Publishing failed after the archive got its final name, and the rename could not be undone.
    #[error("{cause}; {} could not be withdrawn ({error}), so move it away and do not use it", escaped_path(.path))]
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
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        #[source]
        error: io::Error,
    },
}

impl PublishError {
    /// Returns a function for `map_err` that reports a failure of `operation` on `path`.
    pub fn io(operation: &'static str, path: PathBuf) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Io { operation, path, error }
    }

    /// Returns whether the disk is full or the quota is exceeded.
    pub fn is_out_of_space(&self) -> bool {
        matches!(self, Self::NoSpace { .. })
            || matches!(self.kind(), Some(io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded))
    }

    /// Returns the underlying I/O error, for messages that already name the operation and the file.
    pub fn into_source(self) -> io::Error {
        match self {
            Self::Io { error, .. } | Self::UnsupportedFileSystem { error, .. } => error,
            other => io::Error::other(other.to_string()),
        }
    }

    /// Returns the kind of the underlying I/O error, if there is one.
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
    /// Wraps the error for implementations of [`io::Write`]. [`io::Error::downcast`] recovers it.
    fn from(error: PublishError) -> Self {
        Self::new(error.kind().unwrap_or(io::ErrorKind::Other), error)
    }
}

/// Returns advice for an I/O error with a leading `; `, or an empty string if there is none.
fn next_step(error: &io::Error) -> &'static str {
    // Errors of an object store have no OS error code, and already contain advice.
    let Some(code) = error.raw_os_error() else { return "" };
    // EIO has no `ErrorKind`.
    if code == rustix::io::Errno::IO.raw_os_error() {
        return "; the disk may be failing, so check the system log and use another disk";
    }
    match error.kind() {
        io::ErrorKind::StorageFull => "; free some space or choose another directory",
        io::ErrorKind::QuotaExceeded => "; free some of the quota or choose another directory",
        io::ErrorKind::FileTooLarge => "; raise the file size limit (`ulimit -f`) or choose another file system",
        io::ErrorKind::PermissionDenied => "; run as a user with write access, or choose another directory",
        io::ErrorKind::ReadOnlyFilesystem => "; remount it read-write or choose another directory",
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => {
            "; check that the directory exists and that its disk is mounted during the entire run"
        }
        _ => "",
    }
}
