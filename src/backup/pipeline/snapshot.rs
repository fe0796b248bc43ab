//! Watches tar's snapshot file during a backup.

use std::path::{Path, PathBuf};

use crate::error::BackupError;
use crate::level::SnapshotChange;
use crate::product_file;

/// The number of hexadecimal digits of a digest.
const DIGEST_DIGITS: usize = 32;

/// A snapshot file before the run.
#[derive(Debug)]
pub(super) struct SnapshotFile {
    path: PathBuf,
    before: Option<String>,
}

impl SnapshotFile {
    /// Reads the file. Returns `None` if it exists but cannot be read.
    pub(super) fn before_run(path: &Path) -> Option<Self> {
        Some(Self { path: path.to_owned(), before: digest(path).ok()? })
    }

    /// Reads the file again. tar writes the time of each run into it, so an unchanged file is not the one that tar has
    /// used. The command may have run tar in another directory, or on another machine.
    pub(super) fn after_run(&self) -> Option<SnapshotChange> {
        let after = digest(&self.path).ok()??;
        (self.before.as_ref() != Some(&after)).then(|| SnapshotChange { before: self.before.clone(), after })
    }
}

/// Returns the digest of the file, or `None` if it is missing or empty.
fn digest(path: &Path) -> Result<Option<String>, BackupError> {
    let Some(file) = product_file::open(path)? else { return Ok(None) };
    let mut hasher = blake3::Hasher::new();
    hasher.update_reader(file).map_err(|error| BackupError::Refused(error.to_string()))?;
    Ok((hasher.count() > 0).then(|| hasher.finalize().to_hex().chars().take(DIGEST_DIGITS).collect()))
}
