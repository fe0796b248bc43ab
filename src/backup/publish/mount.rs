//! Checks that the disk for the archives is mounted. Without the mount, `/mnt/backups` is an ordinary directory, and
//! the archives would fill the root file system.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use veritar_core::escaped_path;
use veritar_io::store::Dir;

use super::PublishError;

/// The mounts that this process sees.
const MOUNTS: &str = "/proc/self/mountinfo";

/// Checks that every mount point at or above `directory` that `fstab` lists is mounted. If `required` is given, it must
/// also be mounted and must contain the directory.
///
/// # Errors
/// Fails if the disk is not mounted, or the mounts cannot be read.
pub fn check_mounted(directory: &Path, fstab: &Path, required: Option<&Path>) -> Result<(), PublishError> {
    // With an automounter (autofs), the disk is only mounted when someone opens the directory.
    let _open = Dir::open(directory)?;
    let directory = real_path(directory);

    // Each mount point that must be mounted comes with the reason, for the error message.
    let mut expected = Vec::new();
    for listed in fstab_mount_points(fstab) {
        if listed != Path::new("/") && directory.starts_with(real_path(&listed)) {
            expected.push((listed, format!("although {} lists it", escaped_path(fstab))));
        }
    }
    if let Some(required) = required {
        expected.push((required.to_owned(), "although --require-mount requires it".to_owned()));
    }
    if expected.is_empty() {
        return Ok(());
    }

    let actual_mount_point = mount_point_of(&directory).map_err(PublishError::io("read", MOUNTS.into()))?;
    for (mount_point, reason) in expected {
        let real = real_path(&mount_point);
        let problem = if !directory.starts_with(&real) {
            format!("does not contain {}; give the mount point above that directory", escaped_path(&directory))
        } else if !actual_mount_point.starts_with(&real) {
            // The directory is on a file system that is mounted higher up, such as `/` instead of `/mnt/backups`.
            format!("is not mounted, {reason}; mount it first")
        } else {
            continue;
        };
        return Err(PublishError::NotMounted { mount_point, problem });
    }
    Ok(())
}

/// Returns the mount points that `fstab` lists. Most containers have no fstab, and then the list is empty.
fn fstab_mount_points(fstab: &Path) -> Vec<PathBuf> {
    let content = fs::read(fstab).unwrap_or_default();
    let mut mount_points = Vec::new();
    for line in content.split(|byte| *byte == b'\n') {
        if let [source, mount_point, ..] = fields(line)[..]
            && !source.starts_with(b"#")
        {
            mount_points.push(decode_mount_path(mount_point));
        }
    }
    mount_points
}

/// Returns the mount point of the file system that `directory` is on. Mounts of type autofs are ignored, because they
/// are only placeholders.
fn mount_point_of(directory: &Path) -> std::io::Result<PathBuf> {
    let mounts = fs::read(MOUNTS)?;
    let mount_points = mounts.split(|byte| *byte == b'\n').filter_map(parse_mount_point);
    let above = mount_points.filter(|mount_point| directory.starts_with(mount_point));
    Ok(above.max_by_key(|mount_point| mount_point.components().count()).unwrap_or_default())
}

/// Parses a line of the form `ID PARENT DEVICE ROOT MOUNT_POINT … - TYPE …`. Returns `None` for an autofs mount.
fn parse_mount_point(line: &[u8]) -> Option<PathBuf> {
    const MOUNT_POINT_INDEX: usize = 4;

    let fields = fields(line);
    let separator_index = fields.iter().position(|field| *field == b"-")?;
    let file_system_type = *fields.get(separator_index + 1)?;
    if file_system_type == b"autofs" {
        return None;
    }
    Some(decode_mount_path(fields.get(MOUNT_POINT_INDEX)?))
}

fn fields(line: &[u8]) -> Vec<&[u8]> {
    line.split(u8::is_ascii_whitespace).filter(|field| !field.is_empty()).collect()
}

/// Decodes a path from fstab or mountinfo, where spaces and some other characters are written as octal escapes such as
/// `\040`.
pub(crate) fn decode_mount_path(mut field: &[u8]) -> PathBuf {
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

fn real_path(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}
