//! The lock of the target folder, which allows only one run at a time.
//!
//! The system releases it when the process ends, even after a crash.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;

use veritar_core::escaped_message;

use super::dir::Dir;
use super::files::Files as _;
use super::{PublishError, names};

/// Limit for the text in the lock file.
const MAX_HOLDER_BYTES: u64 = 512;

/// Attempts when the lock file is replaced at the same time.
const MAX_ATTEMPTS: usize = 8;

/// The lock. Dropping it releases it.
#[derive(Debug)]
pub(super) struct FolderLock(File);

impl Drop for FolderLock {
    fn drop(&mut self) {
        // Closing the file is not enough: a child process that is just starting still has a copy.
        let _ = self.0.unlock();
    }
}

/// Takes the lock.
pub(super) fn take(dir: &Dir) -> Result<FolderLock, PublishError> {
    let path = dir.path_of(names::LOCK);
    let io_error = |operation| PublishError::io(operation, path.clone());
    for _ in 0..MAX_ATTEMPTS {
        let mut file = dir.open_or_create(names::LOCK).map_err(io_error("open lock file"))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(PublishError::Locked { lock: path, holder: read_holder(&file) });
            }
            Err(TryLockError::Error(error)) if is_unsupported(&error) => {
                let (folder, problem) = (dir.path().to_owned(), "does not support file locks");
                return Err(PublishError::UnsupportedFileSystem { folder, problem, error });
            }
            Err(TryLockError::Error(error)) => return Err(io_error("lock")(error)),
        }
        // If the file was replaced before it was locked, another run may have locked the new one.
        if dir.is_same_file(names::LOCK, &file).map_err(io_error("stat"))? {
            write_holder(&mut file).map_err(io_error("write"))?;
            return Ok(FolderLock(file));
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
    // In a folder that others can write to, the lock may be a link to another file.
    if file.metadata()?.nlink() > 1 {
        return Ok(());
    }
    let system = rustix::system::uname();
    let (pid, host) = (rustix::process::getpid(), system.nodename().to_string_lossy());
    let since = jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ");
    file.set_len(0)?;
    file.write_all(format!("process {pid} on {host} since {since}\n").as_bytes())
}

fn read_holder(file: &File) -> String {
    let mut text = Vec::new();
    // Only for a message, so a read error does not matter.
    let _ = file.take(MAX_HOLDER_BYTES).read_to_end(&mut text);
    match String::from_utf8_lossy(&text).trim() {
        "" => "an unknown process".to_owned(),
        text => escaped_message(text),
    }
}
