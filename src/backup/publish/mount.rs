//! Checks that the disk for the archives is mounted. Without the mount, `/mnt/backups` is an ordinary directory, and
//! the archives would fill the root file system.

use std::fs;
use std::path::{Path, PathBuf};

use veritar_core::escaped_path;
use veritar_io::store::Dir;
use veritar_io::{MOUNT_TABLE, Mount, decode_mount_path};

use super::PublishError;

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

    let actual_mount_point = mount_point_of(&directory).map_err(PublishError::io("read", MOUNT_TABLE.into()))?;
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
        let mut fields = line.split(u8::is_ascii_whitespace).filter(|field| !field.is_empty());
        if let (Some(source), Some(mount_point)) = (fields.next(), fields.next())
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
    let mounts = Mount::all()?.into_iter().filter(|mount| mount.file_system != "autofs");
    let mount_points = mounts.map(|mount| mount.mount_point);
    let above = mount_points.filter(|mount_point| directory.starts_with(mount_point));
    Ok(above.max_by_key(|mount_point| mount_point.components().count()).unwrap_or_default())
}

fn real_path(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}
