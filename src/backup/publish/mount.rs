//! Checks that the disk for the archives is mounted. Without it, they would fill the disk below the mount point.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use veritar_core::escaped_path;

use super::PublishError;
use super::dir::Dir;

/// The mounts that this process sees.
const MOUNTS: &str = "/proc/self/mountinfo";

/// Checks that `folder` is not below a mount point that `fstab` lists and that is not mounted. `required` must be mounted too,
/// and hold the folder.
///
/// # Errors
/// The disk is not mounted, or the mounts cannot be read.
pub fn check_mounted(folder: &Path, fstab: &Path, required: Option<&Path>) -> Result<(), PublishError> {
    // Opening the folder makes autofs mount it.
    let _open = Dir::open(folder)?;
    let folder = real_path(folder);
    // Without an fstab, as in most containers, nothing is listed.
    let fstab_bytes = fs::read(fstab).unwrap_or_default();
    let listed = fstab_bytes.split(|byte| *byte == b'\n').filter_map(|line| {
        let [source, mount_point, ..] = fields(line)[..] else { return None };
        (!source.starts_with(b"#")).then(|| decode_mount_path(mount_point))
    });
    let listed = listed.filter(|listed| *listed != Path::new("/") && folder.starts_with(real_path(listed)));
    let listed = listed.map(|listed| (listed, format!("although {} lists it", escaped_path(fstab))));
    let required = required.map(|required| (required.to_owned(), "but required".to_owned()));
    let mut expected = listed.chain(required).peekable();
    if expected.peek().is_none() {
        return Ok(());
    }
    let mounted = mount_point_of(&folder).map_err(PublishError::io("read", MOUNTS.into()))?;
    for (mount_point, reason) in expected {
        let real = real_path(&mount_point);
        let problem = if !folder.starts_with(&real) {
            format!("does not hold {}: name the mount point above it", escaped_path(&folder))
        } else if !mounted.starts_with(&real) {
            format!("is not mounted, {reason}: mount it first")
        } else {
            continue;
        };
        return Err(PublishError::NotMounted { mount_point, problem });
    }
    Ok(())
}

/// The mount point of the file system that `folder` is on. Those of autofs do not count, because they are placeholders.
fn mount_point_of(folder: &Path) -> std::io::Result<PathBuf> {
    let mounts = fs::read(MOUNTS)?;
    let lines = mounts.split(|byte| *byte == b'\n').map(fields);
    let mount_point = |fields: Vec<&[u8]>| {
        let type_index = fields.iter().position(|field| *field == b"-")? + 1;
        let is_placeholder = fields.get(type_index).is_none_or(|name| *name == b"autofs");
        fields.get(4).filter(|_| !is_placeholder).map(|field| decode_mount_path(field))
    };
    let above = lines.filter_map(mount_point).filter(|mount_point| folder.starts_with(mount_point));
    Ok(above.max_by_key(|mount_point| mount_point.components().count()).unwrap_or_default())
}

fn fields(line: &[u8]) -> Vec<&[u8]> {
    line.split(u8::is_ascii_whitespace).filter(|field| !field.is_empty()).collect()
}

/// Decodes a path, in which spaces and some other characters are written as `\040`.
pub(crate) fn decode_mount_path(mut field: &[u8]) -> PathBuf {
    let mut bytes = Vec::new();
    while let Some((first, rest)) = field.split_first() {
        let code = rest.first_chunk::<3>().and_then(|digits| std::str::from_utf8(digits).ok());
        let code = code.filter(|_| *first == b'\\').and_then(|digits| u8::from_str_radix(digits, 8).ok());
        bytes.push(code.unwrap_or(*first));
        field = rest.get(if code.is_some() { 3 } else { 0 }..).unwrap_or_default();
    }
    OsString::from_vec(bytes).into()
}

fn real_path(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}
