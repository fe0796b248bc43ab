//! The substitutes on macOS. `linux.rs` says what each call is for.

use std::ffi::CStr;
use std::os::fd::{AsFd, OwnedFd};

use rustix::fs::{Dev, FileType, OFlags};
use rustix::io::{Errno, Result};
use rustix::process::Pid;

/// Opens an entry without following it.
pub const OPEN_HANDLE: OFlags =
    OFlags::from_bits_retain((libc::O_SYMLINK | libc::O_EVTONLY | libc::O_NONBLOCK | libc::O_CLOEXEC).cast_unsigned());

/// macOS has an error of its own for a missing attribute.
pub const NO_ATTRIBUTE: Errno = Errno::NOATTR;

/// Does nothing.
pub fn expect_sequential_reads(_file: impl AsFd) {}

/// Always fails.
pub fn drop_cached_pages(_file: impl AsFd) -> Result<()> {
    Err(Errno::NOSYS)
}

/// Always fails.
pub fn reserve_space(_file: impl AsFd, _bytes: u64) -> Result<()> {
    Err(Errno::NOSYS)
}

/// Syncs all file systems, and then flushes the drive's own cache where that is supported.
pub fn sync_file_system(directory: impl AsFd) -> Result<()> {
    rustix::fs::sync();
    rustix::fs::fcntl_fullfsync(&directory).or_else(|_| rustix::fs::fsync(&directory))
}

/// Returns `None`, because the numbers of macOS are not stable.
pub fn file_system_magic(_directory: impl AsFd) -> Option<u32> {
    None
}

/// Always fails.
pub fn create_node(_parent: impl AsFd, _name: &[u8], _kind: FileType, _device: Dev) -> Result<()> {
    Err(Errno::NOSYS)
}

/// Returns the current path of an open file.
pub fn path_of(file: impl AsFd) -> Result<Vec<u8>> {
    Ok(rustix::fs::getpath(file)?.into_bytes())
}

/// Returns `None`, so the caller has to poll.
pub fn watch_process(_process: Pid) -> Option<OwnedFd> {
    None
}

/// Does nothing.
pub fn enlarge_pipe(_pipe: impl AsFd, _bytes: usize) {}

/// Does nothing.
pub fn name_thread(_name: &CStr) {}

/// Returns false.
pub fn has_no_new_privileges() -> bool {
    false
}

/// Returns false.
pub fn has_capability(_name: &str) -> bool {
    false
}
