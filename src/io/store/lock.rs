//! Locks the target directory, so that only one run uses it at a time.
//!
//! The system releases the lock when the process ends, even after a crash.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;

use veritar_core::escaped_message;

use super::PublishError;
use super::dir::Dir;
use super::files::Files as _;

/// The name of the directory's lock file.
const LOCK: &str = ".veritar.lock";

/// The maximum number of bytes that are read from the lock file.
const MAX_HOLDER_BYTES: u64 = 512;

/// The number of attempts to take the lock if another process keeps replacing the lock file.
const MAX_ATTEMPTS: usize = 8;

/// The lock of a target directory, which is released when this value is dropped.
#[derive(Debug)]
pub(super) struct DirectoryLock(File);

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        // Closing the file only releases the lock if no copy of the descriptor exists. A child process has such a
        // copy between `fork` and `exec`.
        let _ = self.0.unlock();
    }
}

/// Takes the lock without waiting.
pub(super) fn take(dir: &Dir) -> Result<DirectoryLock, PublishError> {
    let path = dir.path_of(LOCK);
    let io_error = |operation| PublishError::io(operation, path.clone());
    for _ in 0..MAX_ATTEMPTS {
        let mut file = dir.open_or_create(LOCK).map_err(io_error("open lock file"))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(PublishError::Locked { lock: path, holder: read_holder(&file) });
            }
            Err(TryLockError::Error(error)) if is_unsupported(&error) => {
                return Err(PublishError::UnsupportedFileSystem {
                    folder: dir.path().to_owned(),
                    problem: "does not support file locks",
                    error,
                });
            }
            Err(TryLockError::Error(error)) => return Err(io_error("lock")(error)),
        }
        // If the file was replaced before it was locked, another run may have locked the new one.
        if dir.is_same_file(LOCK, &file).map_err(io_error("stat"))? {
            write_holder(&mut file).map_err(io_error("write"))?;
            return Ok(DirectoryLock(file));
        }
    }
    Err(PublishError::Locked { lock: path, holder: "a process that keeps replacing it".to_owned() })
}

fn is_unsupported(error: &io::Error) -> bool {
    let code = error.raw_os_error();
    [rustix::io::Errno::NOLCK, rustix::io::Errno::OPNOTSUPP, rustix::io::Errno::NOSYS]
        .into_iter()
        .any(|unsupported| code == Some(unsupported.raw_os_error()))
}

/// Writes who holds the lock, for the error message of another run.
fn write_holder(file: &mut File) -> io::Result<()> {
    // If others can write to the directory, the lock file may be a hard link to a file that must not be overwritten.
    if file.metadata()?.nlink() > 1 {
        return Ok(());
    }
    let system = rustix::system::uname();
    let pid = rustix::process::getpid();
    let host = system.nodename().to_string_lossy();
    let since = jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ");
    file.set_len(0)?;
    file.write_all(format!("process {pid} on {host} since {since}\n").as_bytes())
}

fn read_holder(file: &File) -> String {
    let mut text = Vec::new();
    // The text is only used in a message, so a read error does not matter.
    let _ = file.take(MAX_HOLDER_BYTES).read_to_end(&mut text);
    match String::from_utf8_lossy(&text).trim() {
        "" => "an unknown process".to_owned(),
        text => escaped_message(text),
    }
}
