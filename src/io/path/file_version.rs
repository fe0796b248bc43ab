//! Identifies the version of a file by its size and timestamps, so that a change is detected without reading the file.

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use blake3::Hasher;
use walkdir::WalkDir;

/// Adds the size and timestamps of a file to `hasher`. For a directory, such as the data directory of a Docker engine,
/// it adds those of all files below it.
pub fn hash_file_times(hasher: &mut Hasher, path: &Path, file: &Metadata) -> io::Result<()> {
    if !file.is_dir() {
        hash_times(hasher, file);
        return Ok(());
    }
    for entry in WalkDir::new(path).min_depth(1).sort_by_file_name() {
        let entry = entry?;
        if !entry.file_type().is_dir() {
            hash_times(hasher, &entry.metadata()?);
        }
    }
    Ok(())
}

fn hash_times(hasher: &mut Hasher, file: &Metadata) {
    // A program can set the modification time, but only the kernel sets the change time (ctime).
    let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
    hasher.update(format!("{} {times:?} ", file.len()).as_bytes());
}

/// Like [`hash_file_times`], for a file that may be missing. Its absence also changes the digest.
pub fn hash_file_times_if_exists(hasher: &mut Hasher, path: &Path) {
    let file = std::fs::metadata(path).ok().filter(Metadata::is_file);
    if file.is_none_or(|file| hash_file_times(hasher, path, &file).is_err()) {
        hash_absent_file(hasher);
    }
}

/// Like [`hash_file_times_if_exists`], for a file that is known to be missing.
pub fn hash_absent_file(hasher: &mut Hasher) {
    hasher.update(b"none ");
}

/// Returns a string that changes whenever the file at `path` is written or replaced. The string reveals nothing about
/// the content, which may be secret.
pub fn file_version(path: &Path) -> String {
    let mut hasher = Hasher::new();
    hasher.update(path.as_os_str().as_encoded_bytes());
    hash_file_times_if_exists(&mut hasher, path);
    hasher.finalize().to_string()
}
