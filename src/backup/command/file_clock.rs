//! Reads the clock that the file system uses for the timestamps of files in a directory.
//!
//! That clock differs from the system time. The kernel advances it only every few milliseconds, some file systems round
//! it to seconds, and a file server has its own.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

/// The longest wait for the clock to advance. FAT, the coarsest file system, counts in steps of two seconds.
const MAX_STEP: Duration = Duration::from_millis(2_100);

/// The kernel advances its clock at least this often.
const KERNEL_STEP: Duration = Duration::from_millis(10);

/// Returns the creation time that a new file in `directory` gets, or the system time if no file can be created there.
pub(super) fn now(directory: &Path) -> SystemTime {
    match tempfile::tempfile_in(directory).and_then(|file| file.metadata()) {
        Ok(metadata) => creation_time(&metadata),
        Err(_) => SystemTime::now(),
    }
}

/// Returns a time that separates old files from new ones. Every file that exists now has this creation time or an
/// earlier one. The function waits until the clock has advanced, so that files created afterwards get a later time.
pub(super) fn boundary(directory: &Path) -> SystemTime {
    // The kernel stamps most files with a coarse clock, but some with the exact time, which can be ahead of that clock.
    // This pause lets the coarse clock catch up with any such file.
    std::thread::sleep(KERNEL_STEP);
    let boundary = now(directory);

    let begin = Instant::now();
    loop {
        std::thread::sleep(KERNEL_STEP);
        if now(directory) > boundary || begin.elapsed() >= MAX_STEP {
            return boundary;
        }
    }
}

/// Returns the time at which the file was created, if the file system stores it. A time of zero also means "unknown".
pub(super) fn birth_time(metadata: &Metadata) -> Option<SystemTime> {
    metadata.created().ok().filter(|time| *time > SystemTime::UNIX_EPOCH)
}

/// Returns the birth time, or else the ctime (the last change of the inode). The modification time is of no use,
/// because a new copy made with `cp -a` has the modification time of the original.
pub(super) fn creation_time(metadata: &Metadata) -> SystemTime {
    birth_time(metadata).unwrap_or_else(|| {
        let seconds = u64::try_from(metadata.ctime()).unwrap_or_default();
        let nanoseconds = u32::try_from(metadata.ctime_nsec()).unwrap_or_default();
        let since_epoch = Duration::new(seconds, nanoseconds);
        SystemTime::UNIX_EPOCH.checked_add(since_epoch).unwrap_or(SystemTime::UNIX_EPOCH)
    })
}
