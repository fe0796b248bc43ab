//! Reads the files and directories that products write, and detects whether a product has written anything new.
//!
//! Symbolic links are not followed, and a file that changes while it is read is an error.
//!
//! A *product* is a program whose data veritar backs up, such as the cluster manager UCP.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

use veritar_archive::PackError;
use veritar_core::escaped_path;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::publish;

const BUFFER_BYTES: usize = 256 << 10;

/// Returns whether anything exists at `path`, even a broken symbolic link.
pub(crate) fn exists(path: &Path) -> bool {
    std::fs::symlink_metadata(path).is_ok()
}

/// Checks that a directory exists and can be read.
pub(crate) fn check_directory(path: &Path) -> Result<(), BackupError> {
    std::fs::read_dir(path).map(drop).map_err(|error| {
        BackupError::Usage(format!(
            "failed to read directory {}: {error}; give the directory that UCP writes to, as mounted here",
            escaped_path(path)
        ))
    })
}

/// Opens a regular file. Returns `None` if it does not exist.
pub(crate) fn open(path: &Path) -> Result<Option<File>, BackupError> {
    let failed = |reason: &str| Err(BackupError::Refused(format!("failed to open {}: {reason}", escaped_path(path))));
    // Without O_NONBLOCK, opening a named pipe would wait for a writer.
    let opened = OpenOptions::new().read(true).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path);
    let file = match opened {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            return failed(&format!("{error}; only its owner can read it, so run veritar as that user or as root"));
        }
        Err(error) if error.raw_os_error() == Some(libc::ELOOP) => {
            return failed("it is a symbolic link; check who else writes to this directory");
        }
        Err(error) => return failed(&format!("{error}; check the directory and its file system")),
    };
    match file.metadata() {
        Ok(metadata) if metadata.is_file() => Ok(Some(file)),
        Ok(_) => failed("it is not a regular file; check who else writes to this directory"),
        Err(error) => failed(&format!("{error}; check the directory and its file system")),
    }
}

/// Checks that the archive will not be written into the directory that is packed.
pub(crate) fn check_target(target: Option<&Path>, directory: &Path) -> Result<(), BackupError> {
    let Some(target) = target else { return Ok(()) };
    let (Ok(real_target), Ok(real_directory)) = (target.canonicalize(), directory.canonicalize()) else {
        return Ok(());
    };
    // A bind mount gives a directory a second path.
    if !real_target.starts_with(&real_directory) && id_at(target) != id_at(directory) {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "target directory {} is inside {}, which is being backed up; choose a different target, \
         preferably on another disk",
        escaped_path(target),
        escaped_path(directory)
    )))
}

/// The device and inode number, which together identify a file.
pub(crate) type FileId = (u64, u64);

pub(crate) fn id_at(path: &Path) -> Option<FileId> {
    path.metadata().map(|metadata| (metadata.dev(), metadata.ino())).ok()
}

pub(crate) fn id(file: &File) -> io::Result<FileId> {
    file.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
}

/// Removes the file with this `id`. Fails if `path` now names another file. A missing file is not an error.
pub(crate) fn remove(path: &Path, id: FileId) -> io::Result<()> {
    let removed = std::fs::symlink_metadata(path).and_then(|found| {
        if (found.dev(), found.ino()) == id {
            std::fs::remove_file(path)
        } else {
            Err(io::Error::other("another program replaced it"))
        }
    });
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns whether the first byte of the file rules out an OpenPGP message. Returns `false` for an empty or unreadable
/// file. The caller notices those problems when it copies the file.
pub(crate) fn is_unencrypted(file: &File) -> bool {
    let mut first = [0];
    let read = file.read_at(&mut first, 0);
    read.is_ok_and(|count| count == 1) && begins_unencrypted(first[0])
}

/// Returns whether this first byte rules out an OpenPGP message. A binary message begins with a byte whose high bit is
/// set, and an ASCII-armored one begins with a dash.
pub(crate) fn begins_unencrypted(first: u8) -> bool {
    first < 0x80 && first != b'-'
}

/// The metadata that changes when a file is written. The times are in seconds and nanoseconds.
#[derive(PartialEq, Eq)]
struct FileVersion {
    bytes: u64,
    mtime: (i64, i64),
    ctime: (i64, i64),
}

impl FileVersion {
    fn of(file: &File) -> io::Result<Self> {
        let metadata = file.metadata()?;
        Ok(Self {
            bytes: metadata.len(),
            mtime: (metadata.mtime(), metadata.mtime_nsec()),
            ctime: (metadata.ctime(), metadata.ctime_nsec()),
        })
    }
}

/// Copies the complete file and returns its size.
pub(crate) fn copy(
    path: &Path,
    mut file: &File,
    context: &BackupContext,
    out: &mut dyn Write,
) -> Result<u64, BackupError> {
    let read_error = |error: io::Error| {
        BackupError::Refused(format!("failed to read {}: {error}; check the disk or network share", escaped_path(path)))
    };
    let changed_error = || {
        BackupError::Refused(format!(
            "{} changed while it was read; check who else writes to it, then retry",
            escaped_path(path)
        ))
    };
    let before = FileVersion::of(file).map_err(read_error)?;
    let expected_bytes = before.bytes;

    let mut buffer = vec![0; BUFFER_BYTES];
    let mut bytes = 0;
    loop {
        context.check_stop()?;
        let count = match file.read(&mut buffer) {
            Ok(0) => break,
            Ok(count) => count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(read_error(error)),
        };
        bytes += count as u64;
        // Without this check, a file that keeps growing would be read forever.
        if bytes > expected_bytes {
            return Err(changed_error());
        }
        out.write_all(buffer.get(..count).unwrap_or_default()).map_err(|error| write_error(error, context))?;
    }
    let is_unchanged = bytes == expected_bytes && FileVersion::of(file).map_err(read_error)? == before;
    if is_unchanged { Ok(bytes) } else { Err(changed_error()) }
}

/// Converts an error from writing to the archive, and recovers the real cause: a failure of the target, or a stop
/// request.
pub(crate) fn write_error(error: io::Error, context: &BackupContext) -> BackupError {
    match error.downcast::<publish::PublishError>() {
        Ok(error) => error.into(),
        Err(_) if context.check_stop().is_err() => BackupError::Stopped,
        Err(error) => PackError::Write(error).into(),
    }
}
