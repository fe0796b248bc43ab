//! Lists the files and directories of this machine that a sandbox shows.

use std::ffi::OsString;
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

    let nested = nested_mounts(&mounts, &veritar_io::Mount::all().unwrap_or_default());
    mounts.extend(nested);
    mounts.extend(DEVICES.map(|device| Mount::at_same_path(Path::new(device), DEVICE)));
    mounts.push(Mount { source: home.to_owned(), target: HOME.into(), options: WRITABLE });
    mounts
}

/// Returns a read-only mount for each file system that is mounted below one of `mounts`, because such a file system
/// would otherwise stay writable. `table` has the mounts of this machine.
fn nested_mounts(mounts: &[Mount], table: &[veritar_io::Mount]) -> Vec<Mount> {
    let directories: Vec<(PathBuf, &Path)> = mounts
        .iter()
        .filter(|mount| mount.options != LINK)
        .map(|mount| (mount.source.canonicalize().unwrap_or_else(|_| mount.source.clone()), mount.target.as_path()))
        .collect();

    let mut nested = Vec::new();
    for veritar_io::Mount { mount_point: source, options, .. } in table {
        let is_data = options.iter().any(|option| option == "noexec");
        let options = if is_data { READ_ONLY_DATA } else { READ_ONLY };
        for (directory, target) in &directories {
            if let Ok(below) = source.strip_prefix(directory)
                && source != directory
            {
                nested.push(Mount { source: source.clone(), target: target.join(below), options });
            }
        }
    }
    nested
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_systems_below_a_shown_directory_become_read_only() {
        let table = b"1 0 8:1 / /shown rw - ext4 a rw\n2 1 0:9 / /shown/my\\0401 rw,noexec shared:1 - tmpfs b rw\n\
            3 0 8:2 / /shown2/other rw - ext4 c rw\n";
        let nested =
            nested_mounts(&[Mount::at_same_path(Path::new("/shown"), READ_ONLY)], &veritar_io::Mount::in_table(table));
        let arguments: Vec<_> = nested.iter().flat_map(Mount::arguments).collect();
        assert_eq!(arguments, ["/shown/my 1", "/shown/my 1", READ_ONLY_DATA]);
    }
}
