//! Finds out which mounts affect a path.
//!
//! Comparing device numbers would miss some mounts. After `mount --bind /data /tmp/out` on a single disk, for example,
//! `/tmp/out` has the same device number as its parent.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use crate::publish::decode_mount_path;

/// One line of `/proc/self/mountinfo`, without the options, which a remount can change.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mount {
    pub(super) mount_point: PathBuf,
    /// The first four fields: the mount ID, the parent's ID, the device and the mounted directory. The mount ID alone
    /// is not enough, because the kernel reuses IDs.
    identity: Vec<Vec<u8>>,
}

/// Returns the mounts at, above and below `path`, which must be absolute and free of symbolic links.
pub(super) fn around(path: &Path) -> io::Result<BTreeSet<Mount>> {
    let table = fs::read("/proc/self/mountinfo")?;
    let mounts = table.split(|byte| *byte == b'\n').filter_map(parse_line);
    Ok(mounts.filter(|mount| path.starts_with(&mount.mount_point) || mount.mount_point.starts_with(path)).collect())
}

fn parse_line(line: &[u8]) -> Option<Mount> {
    let mut fields = line.split(|byte| *byte == b' ');
    let identity = fields.by_ref().take(4).map(<[u8]>::to_vec).collect();
    Some(Mount { identity, mount_point: decode_mount_path(fields.next()?) })
}

/// Returns the ID of the mount that an open file is on. It is read from `/proc`, because `statx` only reports it since
/// Linux 5.8.
pub(super) fn id_of(file: &File) -> io::Result<u64> {
    let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd()))?;
    let id = info.lines().find_map(|line| line.strip_prefix("mnt_id:")?.trim().parse().ok());
    id.ok_or_else(|| io::Error::other("the kernel does not report mount IDs"))
}
