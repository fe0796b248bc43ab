//! Reads the table of the mounts that this process sees. Its format is described in `proc_pid_mountinfo(5)`.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;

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
