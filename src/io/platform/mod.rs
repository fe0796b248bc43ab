//! The system calls that only Linux has, and their substitutes on macOS.
//!
//! Where there is no substitute, a hint does nothing, and any other call fails.

#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(target_os = "macos", path = "macos.rs")]
mod system;

use std::os::fd::AsFd;

use rustix::fs::{Dev, FileType, Mode, RawMode};
use rustix::io::Errno;

pub use system::*;

/// Makes the new names in a directory survive a crash. Does nothing on a file system that cannot sync a directory.
pub fn sync_directory(directory: impl AsFd) -> rustix::io::Result<()> {
    match rustix::fs::fsync(directory) {
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP | Errno::BADF) => Ok(()),
        result => result,
    }
}

/// Returns the permissions in a mode, which has 16 bits on macOS.
pub fn permissions(mode: u32) -> Mode {
    Mode::from_raw_mode(mode as RawMode)
}

/// Returns the type of file in a mode.
pub fn file_type(mode: u32) -> FileType {
    FileType::from_raw_mode(mode as RawMode)
}

/// Splits the number of a device into its major and minor number.
pub fn split_device(device: u64) -> (u64, u64) {
    (rustix::fs::major(device as Dev).into(), rustix::fs::minor(device as Dev).into())
}
