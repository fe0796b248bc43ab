//! Manages the directory that UCP writes its archive into. veritar reads the file from there, and then removes it.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use veritar_core::escaped_path;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::product_file;

/// The user and group ID of `nobody:nogroup`, which UCP may use to write the file.
const NOBODY: u32 = 65534;

/// File names are `veritar-<nanoseconds>.tar`.
const PREFIX: &str = "veritar-";
const SUFFIX: &str = ".tar";

/// A directory that UCP writes into.
#[derive(Debug, Clone)]
pub(super) struct OutputDir {
    path: PathBuf,
}

impl OutputDir {
    /// Checks the directory at `path`, and returns it together with any warnings.
    pub(super) fn open(path: &Path) -> Result<(Self, Vec<String>), BackupError> {
        let display = escaped_path(path);
        let resolved = fs::canonicalize(path).and_then(|path| Ok((fs::metadata(&path)?, path)));
        let (metadata, path) = match resolved {
            Ok((metadata, path)) if metadata.is_dir() => (metadata, path),
            Ok(_) => {
                return Err(BackupError::Usage(format!(
                    "{display} is not a directory; give one that UCP can write to"
                )));
            }
            Err(error) => {
                return Err(BackupError::Usage(format!(
                    "failed to open directory {display}: {error}; create it and run `chown nobody:nogroup` on it"
                )));
            }
        };
        if path.as_os_str().as_encoded_bytes().contains(&b':') {
            return Err(BackupError::Usage(format!(
                "the path of {display} contains a colon, which the Docker client does not accept in a volume; use \
                 another directory"
            )));
        }

        let mut warnings = Vec::new();
        if !can_user_nobody_write(&metadata) {
            warnings.push(format!(
                "nobody:nogroup cannot write to {display}; if UCP does not run as root, run `chown \
                 nobody:nogroup {display}`"
            ));
        }

        let leftovers = find_leftovers(&path).map_err(|error| {
            BackupError::Usage(format!("failed to list directory {display}: {error}; check its permissions"))
        })?;
        warnings.extend(leftovers.iter().map(|file| {
            format!(
                "{} was left by a killed run and contains a complete backup; remove it unless another run is active",
                escaped_path(file)
            )
        }));
        Ok((Self { path }, warnings))
    }

    /// Returns a new file name for this run.
    pub(super) fn file_name(context: &BackupContext) -> String {
        format!("{PREFIX}{}{SUFFIX}", context.now.timestamp().as_nanosecond())
    }

    /// Returns the argument for `docker run -v` that mounts the directory as `/backup`.
    pub(super) fn volume_argument(&self) -> OsString {
        let mut argument = self.path.clone().into_os_string();
        argument.push(":/backup");
        argument
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the path of `name` after checking that it does not exist yet. UCP would append to an existing file, or
    /// overwrite it.
    pub(super) fn unused_path(&self, name: &str) -> Result<PathBuf, BackupError> {
        let path = self.path.join(name);
        match fs::symlink_metadata(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(path),
            Ok(_) => Err(BackupError::Refused(format!(
                "{} already exists, and UCP would modify it; remove it, then retry",
                escaped_path(&path)
            ))),
            Err(error) => Err(BackupError::Refused(format!(
                "failed to check whether {} exists: {error}; check the permissions of the directory",
                escaped_path(&path)
            ))),
        }
    }
}

/// A file that UCP is going to write. It is removed when dropped.
#[derive(Debug)]
pub(super) struct OutputFile {
    path: PathBuf,
    is_removed: bool,
}

impl OutputFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, is_removed: false }
    }

    pub(super) fn copy_to(&self, context: &BackupContext, out: &mut dyn Write) -> Result<u64, BackupError> {
        let file = product_file::open(&self.path)?.ok_or_else(|| {
            BackupError::Refused(format!(
                "UCP succeeded, but {} does not exist; run veritar on the host of the engine that the Docker client \
                 uses",
                escaped_path(&self.path)
            ))
        })?;
        product_file::copy(&self.path, &file, context, out)
    }

    /// Removes the file. Dropping this value would also remove it, but would ignore any error.
    pub(super) fn remove(mut self) -> Result<(), BackupError> {
        self.is_removed = true;
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(BackupError::Refused(format!(
                "failed to remove {}: {error}; it contains the complete backup, so remove it manually",
                escaped_path(&self.path)
            ))),
            _ => Ok(()),
        }
    }
}

impl Drop for OutputFile {
    fn drop(&mut self) {
        if !self.is_removed {
            // The error is ignored, because the caller is already returning another one.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Returns whether the user `nobody` can create files in a directory, which needs both write and search permission.
fn can_user_nobody_write(directory: &fs::Metadata) -> bool {
    let has_permissions = |bits: u32| directory.mode() & bits == bits;
    let as_owner = directory.uid() == NOBODY && has_permissions(0o300);
    let as_group = directory.gid() == NOBODY && has_permissions(0o030);
    let as_other = has_permissions(0o003);
    as_owner || as_group || as_other
}

/// Returns the archive files that other runs created in `directory`.
fn find_leftovers(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut leftovers = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name();
        let digits = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX));
        if digits.is_some_and(|digits| !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit())) {
            leftovers.push(directory.join(name));
        }
    }
    leftovers.sort_unstable();
    Ok(leftovers)
}
