//! Lists the files and directories of this machine that a sandbox shows.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use super::HOME;

/// The system's programs and libraries. The rest of `/usr` is left out, because `/usr/local` often has configuration
/// and data.
const SYSTEM: [&str; 14] = [
    "/usr/bin",
    "/usr/sbin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/share",
    "/usr/local/lib",
    "/usr/local/lib64",
    "/bin",
    "/sbin",
    "/lib",
    "/lib64",
    "/etc/alternatives",
    "/etc/ld.so.cache",
];
const DEVICES: [&str; 4] = ["/dev/null", "/dev/zero", "/dev/random", "/dev/urandom"];

/// A user namespace cannot lift a restriction of the original mount. So these options are as strict as possible.
const READ_ONLY: &str = "ro,nosuid,nodev";
const READ_ONLY_DATA: &str = "ro,nosuid,nodev,noexec";
const WRITABLE: &str = "rw,nosuid,nodev,noexec";
const DEVICE: &str = "rw,nosuid,noexec";
/// With this word in place of the options, `confine.sh` creates a symbolic link.
const LINK: &str = "link";

pub(super) struct Mount {
    source: PathBuf,
    target: PathBuf,
    options: &'static str,
}

impl Mount {
    fn at_same_path(path: &Path, options: &'static str) -> Self {
        Self { source: path.to_owned(), target: path.to_owned(), options }
    }

    pub(super) fn readable_path(&self) -> Option<&Path> {
        (self.options != LINK).then_some(&self.source)
    }

    pub(super) fn writable_path(&self) -> Option<&Path> {
        matches!(self.options, WRITABLE | DEVICE).then_some(&self.source)
    }

    /// Returns the arguments for `confine.sh`.
    pub(super) fn arguments(&self) -> [OsString; 3] {
        [self.source.clone().into(), self.target.clone().into(), self.options.into()]
    }
}

/// Lists the mounts of a sandbox that shows `installation`, and whose writable directory is `home`.
pub(super) fn list(installation: &[PathBuf], home: &Path) -> Vec<Mount> {
    let mut mounts: Vec<Mount> = Vec::new();
    for path in SYSTEM.map(Path::new).into_iter().chain(installation.iter().map(PathBuf::as_path)) {
        if !path.exists() || mounts.iter().any(|mount| path.starts_with(&mount.target)) {
            continue;
        }
        mounts.push(match std::fs::read_link(path) {
            // On most systems, `/bin` and `/lib` are links into `/usr`.
            Ok(source) if path.parent() == Some(Path::new("/")) => {
                Mount { source, target: path.to_owned(), options: LINK }
            }
            _ => Mount::at_same_path(path, READ_ONLY),
        });
    }

    let nested = nested_mounts(&mounts, &std::fs::read("/proc/self/mounts").unwrap_or_default());
    mounts.extend(nested);
    mounts.extend(DEVICES.map(|device| Mount::at_same_path(Path::new(device), DEVICE)));
    mounts.push(Mount { source: home.to_owned(), target: HOME.into(), options: WRITABLE });
    mounts
}

/// Returns a read-only mount for each file system that is mounted below one of `mounts`, because such a file system
/// would otherwise stay writable. `table` is the content of `/proc/self/mounts`.
fn nested_mounts(mounts: &[Mount], table: &[u8]) -> Vec<Mount> {
    let directories: Vec<(PathBuf, &Path)> = mounts
        .iter()
        .filter(|mount| mount.options != LINK)
        .map(|mount| (mount.source.canonicalize().unwrap_or_else(|_| mount.source.clone()), mount.target.as_path()))
        .collect();

    let mut nested = Vec::new();
    for line in table.split(|byte| *byte == b'\n') {
        let fields: Vec<&[u8]> = line.split(|byte| *byte == b' ').collect();
        let [_, point, _, options, ..] = fields[..] else { continue };
        let source = unescaped_mount_point(point);
        let is_data = options.split(|byte| *byte == b',').any(|option| option == b"noexec");
        let options = if is_data { READ_ONLY_DATA } else { READ_ONLY };
        for (directory, target) in &directories {
            if let Ok(below) = source.strip_prefix(directory)
                && source != *directory
            {
                nested.push(Mount { source: source.clone(), target: target.join(below), options });
            }
        }
    }
    nested
}

/// The kernel writes a space in a mount point as `\040`, and escapes tabs, line feeds and backslashes in the same way.
fn unescaped_mount_point(mut escaped: &[u8]) -> PathBuf {
    let octal = |digits: &[u8]| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 8).ok();
    let mut path = Vec::new();
    while let Some((byte, rest)) = escaped.split_first() {
        escaped = rest;
        match rest.split_at_checked(3).and_then(|(digits, after)| Some((octal(digits)?, after))) {
            Some((value, after)) if *byte == b'\\' => {
                path.push(value);
                escaped = after;
            }
            _ => path.push(*byte),
        }
    }
    OsString::from_vec(path).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_systems_below_a_shown_directory_become_read_only() {
        let table = b"a /shown ext4 rw 0 0\nb /shown/my\\0401 tmpfs rw,noexec 0 0\nc /shown2/other ext4 rw 0 0\n";
        let nested = nested_mounts(&[Mount::at_same_path(Path::new("/shown"), READ_ONLY)], table);
        let arguments: Vec<_> = nested.iter().flat_map(Mount::arguments).collect();
        assert_eq!(arguments, ["/shown/my 1", "/shown/my 1", READ_ONLY_DATA]);
    }
}
