//! The calls on Linux.

use std::ffi::CStr;
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};

use rustix::fs::{Advice, Dev, FallocateFlags, FileType, Mode, OFlags};
use rustix::io::{Errno, Result};
use rustix::process::{Pid, PidfdFlags};
use rustix::thread::CapabilitySet;

/// Opens an entry of any type without following it, and without side effects.
pub const OPEN_HANDLE: OFlags = OFlags::PATH.union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// The error for an extended attribute that does not exist.
pub const NO_ATTRIBUTE: Errno = Errno::NODATA;

/// Hints that a file will be read from its start to its end.
pub fn expect_sequential_reads(file: impl AsFd) {
    let _ = rustix::fs::fadvise(file, 0, None, Advice::Sequential);
}

/// Drops the cached pages of a file, so that the next read comes from the disk.
pub fn drop_cached_pages(file: impl AsFd) -> Result<()> {
    rustix::fs::fadvise(file, 0, None, Advice::DontNeed)
}

/// Reserves disk space without changing the size of the file.
pub fn reserve_space(file: impl AsFd, bytes: u64) -> Result<()> {
    rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, 0, bytes)
}

/// Writes all changes on the file system of `directory` to the disk.
pub fn sync_file_system(directory: impl AsFd) -> Result<()> {
    rustix::fs::syncfs(directory)
}

/// Returns the magic number of the file system of `directory`.
pub fn file_system_magic(directory: impl AsFd) -> Option<u32> {
    // The type of this field depends on the architecture, and only its low 32 bits are used.
    rustix::fs::fstatfs(directory).map(|status| status.f_type as u32).ok()
}

/// Creates a FIFO or a device that only its owner can use.
pub fn create_node(parent: impl AsFd, name: &[u8], kind: FileType, device: Dev) -> Result<()> {
    rustix::fs::mknodat(parent, name, kind, Mode::RUSR | Mode::WUSR, device)
}

/// Returns a path for an open file, for calls that take no descriptor.
pub fn path_of(file: impl AsFd) -> Result<Vec<u8>> {
    Ok(format!("/proc/self/fd/{}", file.as_fd().as_raw_fd()).into_bytes())
}

/// Returns a descriptor that becomes readable when the process ends. Old kernels have none.
pub fn watch_process(process: Pid) -> Option<OwnedFd> {
    rustix::process::pidfd_open(process, PidfdFlags::empty()).ok()
}

/// Asks for a larger pipe. An unprivileged user may not get it.
pub fn enlarge_pipe(pipe: impl AsFd, bytes: usize) {
    let _ = rustix::pipe::fcntl_setpipe_size(pipe, bytes);
}

/// Sets the name that `ps` and `killall` see for this thread.
pub fn name_thread(name: &CStr) {
    let _ = rustix::thread::set_name(name);
}

/// Whether programs that this thread starts cannot gain privileges.
pub fn has_no_new_privileges() -> bool {
    rustix::thread::no_new_privs().unwrap_or_default()
}

/// Whether this thread has an effective capability, such as `CAP_SYS_ADMIN`.
pub fn has_capability(name: &str) -> bool {
    let wanted = name.strip_prefix("CAP_").and_then(CapabilitySet::from_name);
    wanted.is_some_and(|wanted| rustix::thread::capabilities(None).is_ok_and(|sets| sets.effective.contains(wanted)))
}
