//! Finds out which mounts affect a path.
//!
//! Comparing device numbers would miss some mounts. After `mount --bind /data /tmp/out` on a single disk, for example,
//! `/tmp/out` has the same device number as its parent.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::Path;

use veritar_io::Mount;

/// Returns the mounts at, above and below `path`, which must be absolute and free of symbolic links. Their options are
/// left out, because a remount can change them.
pub(super) fn around(path: &Path) -> io::Result<BTreeSet<Mount>> {
    let is_around = |mount: &Mount| path.starts_with(&mount.mount_point) || mount.mount_point.starts_with(path);
    Ok(Mount::all()?.into_iter().filter(is_around).map(|mount| Mount { options: Vec::new(), ..mount }).collect())
}

/// Returns the ID of the mount that an open file is on. It is read from `/proc`, because `statx` only reports it since
/// Linux 5.8.
pub(super) fn id_of(file: &File) -> io::Result<u64> {
    let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd()))?;
    let id = info.lines().find_map(|line| line.strip_prefix("mnt_id:")?.trim().parse().ok());
    id.ok_or_else(|| io::Error::other("the kernel does not report mount IDs"))
}
