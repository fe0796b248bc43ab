//! Describes the mounts that this process sees, and their disks. The format of the table is described in
//! `proc_pid_mountinfo(5)`.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

/// The file that has the table.
pub const MOUNT_TABLE: &str = "/proc/self/mountinfo";

/// A file system, or a directory of one, that is mounted somewhere.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mount {
    /// The place at which it appears.
    pub mount_point: PathBuf,
    /// The mounted directory within its file system. It is `/` unless this is a bind mount.
    pub root: PathBuf,
    /// The IDs of the mount and of its parent, and the number of the device. The kernel reuses each of them.
    pub ids: [String; 3],
    /// The options of this mount, such as `noexec`.
    pub options: Vec<String>,
    /// The type of the file system, such as `ext4`.
    pub file_system: String,
    /// The device, or `SERVER:EXPORT` for NFS.
    pub source: PathBuf,
}

impl Mount {
    /// Returns the current mounts.
    ///
    /// # Errors
    /// The table cannot be read, for example because `/proc` is not mounted.
    pub fn all() -> io::Result<Vec<Self>> {
        std::fs::read(MOUNT_TABLE).map(|table| Self::in_table(&table))
    }

    /// Parses the lines of a table.
    #[must_use]
    pub fn in_table(table: &[u8]) -> Vec<Self> {
        table.split(|byte| *byte == b'\n').filter_map(Self::parse).collect()
    }

    fn parse(line: &[u8]) -> Option<Self> {
        let fields: Vec<&[u8]> = line.split(|byte| *byte == b' ').collect();
        let [id, parent, device, root, mount_point, options, ref rest @ ..] = fields[..] else { return None };
        // A dash ends the optional fields.
        let mut rest = rest.iter().skip_while(|field| **field != b"-").skip(1);
        let text = |field: &[u8]| String::from_utf8_lossy(field).into_owned();
        Some(Self {
            mount_point: decode_mount_path(mount_point),
            root: decode_mount_path(root),
            ids: [id, parent, device].map(text),
            options: options.split(|byte| *byte == b',').map(text).collect(),
            file_system: text(rest.next()?),
            source: decode_mount_path(rest.next()?),
        })
    }
}

/// Decodes a path from the table or from fstab. Both write a space as `\040`, and some other characters likewise.
#[must_use]
pub fn decode_mount_path(mut field: &[u8]) -> PathBuf {
    let mut bytes = Vec::new();
    while let Some((first, rest)) = field.split_first() {
        if *first == b'\\'
            && let Some((digits, after_escape)) = rest.split_first_chunk::<3>()
            && let Ok(digits) = std::str::from_utf8(digits)
            && let Ok(byte) = u8::from_str_radix(digits, 8)
        {
            bytes.push(byte);
            field = after_escape;
        } else {
            bytes.push(*first);
            field = rest;
        }
    }
    OsString::from_vec(bytes).into()
}

/// Whether `file` is known to be on a disk that slows down if it alternates between files. Only Linux says so.
pub fn is_on_spinning_disk(file: &Path) -> bool {
    let Ok(metadata) = std::fs::metadata(file) else { return false };
    let (major, minor) = crate::platform::split_device(std::os::unix::fs::MetadataExt::dev(&metadata));
    std::fs::canonicalize(format!("/sys/dev/block/{major}:{minor}")).is_ok_and(|device| is_spinning(&device))
}

/// Reads the directory of a disk or a partition in sysfs.
fn is_spinning(device: &Path) -> bool {
    // The driver of virtual disks calls them all rotational.
    let is_virtio = device.iter().any(|name| name.as_encoded_bytes().starts_with(b"virtio"));
    let flag = device.ancestors().take(2).find_map(|disk| std::fs::read(disk.join("queue/rotational")).ok());
    !is_virtio && flag.is_some_and(|flag| flag.starts_with(b"1"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_spins_if_its_disk_does() {
        let sysfs = tempfile::tempdir().unwrap();
        for (disk, flag, expected) in
            [("ata1/sda", "1\n", true), ("nvme/n1", "0\n", false), ("virtio2/vda", "1\n", false)]
        {
            let disk = sysfs.path().join(disk);
            std::fs::create_dir_all(disk.join("queue")).unwrap();
            std::fs::write(disk.join("queue/rotational"), flag).unwrap();
            assert_eq!([is_spinning(&disk), is_spinning(&disk.join("part1"))], [expected; 2]);
        }
    }
}
