//! Checks that a directory is the storage of a registry, and detects how it names its blobs (the files with image
//! data).

use std::io;
use std::path::Path;

use veritar_core::escaped_path;

use crate::error::BackupError;

/// The directory that contains a registry's blobs and repositories, relative to the root of its storage.
const REGISTRY_DIR: &str = "docker/registry/v2";

/// Returns a description of how the storage in `root` names its blobs, for the receipt.
///
/// # Errors
/// Fails if the directory is unreadable, empty, or not the storage of a registry.
pub(super) fn detect(root: &Path) -> Result<&'static str, BackupError> {
    let registry = root.join(REGISTRY_DIR);
    match registry.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => {}
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Err(read_error(&registry, &error)),
        _ => return Err(no_registry(root)),
    }

    let has_blobs_by_id = registry.join("blobs/id").is_dir();
    let has_blobs_by_digest = registry.join("blobs/sha256").is_dir();
    match (has_blobs_by_id, has_blobs_by_digest) {
        (true, true) => Ok("blobs by id, and by digest"),
        (true, false) => Ok("blobs by id"),
        (false, true) => Ok("blobs by digest"),
        (false, false) => Err(BackupError::Refused(format!(
            "{} contains no blobs; either nothing was pushed yet, or the registry stores its images elsewhere (see its \
             storage settings)",
            escaped_path(&registry)
        ))),
    }
}

pub(super) fn read_error(path: &Path, error: &io::Error) -> BackupError {
    let next_step = match error.kind() {
        io::ErrorKind::PermissionDenied => "run veritar as root or as another user with access",
        _ => "check the disk, the mount and the system log",
    };
    BackupError::Refused(format!("failed to read directory {}: {error}; {next_step}", escaped_path(path)))
}

fn no_registry(root: &Path) -> BackupError {
    let reason = match root.metadata() {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return read_error(root, &error),
        Err(_) => "does not exist; check the path, and run veritar on the machine that has it",
        Ok(metadata) if !metadata.is_dir() => "is not a directory; give the directory that contains docker/registry/v2",
        Ok(_) => {
            "contains no docker/registry/v2; either nothing was pushed yet, or the images are elsewhere, such as in \
             cloud storage or on a share that is not mounted"
        }
    };
    BackupError::Refused(format!("{} {reason}", escaped_path(root)))
}
