//! The system calls that only Linux has, and their substitutes on macOS.
//!
//! Where there is no substitute, a hint does nothing, and any other call fails.

#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(target_os = "macos", path = "macos.rs")]
mod system;

use rustix::fs::{Dev, FileType, Mode, RawMode};

pub use system::*;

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
