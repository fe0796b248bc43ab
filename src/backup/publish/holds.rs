//! Reads and writes holds, which protect archives from deletion.
//!
//! A hold is the file `ARCHIVE.hold`, which contains the reason. The file is not hidden, so that it is copied together
//! with the archive. The hold is also listed in the series decisions, which protects the base of a held increment
//! after the increment has been moved away.
//!
//! The *series decisions* are a JSON file in the target directory, which stores what the user has decided with `veritar
//! series`.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use veritar_core::decode_text;

use super::receipts::{StoredReceipts, read_file};
use super::storage::Storage;
use super::{PublishError, Target, TargetDirectory, names};

impl StoredReceipts {
    /// Returns whether the archive has a hold file, or a hold in the series decisions.
    pub fn is_held(&self, archive: &str) -> bool {
        self.decisions.held.contains_key(archive) || self.has_file(&names::hold(archive))
    }
}

impl TargetDirectory {
    /// Writes the hold file of an archive.
    ///
    /// # Errors
    /// Fails if the directory cannot be written.
    pub fn write_hold(&self, archive: &str, reason: &str) -> Result<(), PublishError> {
        write_hold(&self.files, archive, reason)
    }

    /// Removes the hold file of an archive, if there is one.
    ///
    /// # Errors
    /// Fails if the file cannot be removed.
    pub fn remove_hold(&self, archive: &str) -> Result<(), PublishError> {
        let name = names::hold(archive);
        if self.files.exists(&name)? {
            self.files.remove(&name).map_err(PublishError::io("remove", self.files.path_of(&name)))?;
        }
        Ok(())
    }
}

/// Returns the held archives in `target`, each with the reason for its hold.
///
/// # Errors
/// Fails if the directory cannot be read.
pub fn held_archives(target: &Target) -> Result<BTreeMap<String, String>, PublishError> {
    let files = Storage::open(target)?;
    let history = StoredReceipts::of(&files)?;
    let mut held = history.decisions.held.clone();
    for name in &history.names {
        let Some(archive) = names::held_archive_of(name) else { continue };
        let reason = read_file(&files, name).ok().flatten().unwrap_or_default();
        held.insert(archive.to_owned(), String::from_utf8_lossy(&decode_text(&reason)).trim().to_owned());
    }
    Ok(held)
}

/// Returns whether an archive has a hold file now. Unlike [`Files::exists`](veritar_io::store::Files::exists), this
/// does not rely on an earlier listing.
pub(super) fn has_hold_file(files: &Storage, archive: &str) -> Result<bool, PublishError> {
    let name = names::hold(archive);
    match files.read(&name, 1) {
        Ok(_) => Ok(true),
        // S3 denies access to a missing object if the credentials may list only a part of the bucket.
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => files.exists(&name),
        Err(error) => Err(PublishError::io("read", files.path_of(&name))(error)),
    }
}

/// Writes a hold file for each hold that an earlier release recorded only in the series decisions.
pub(super) fn add_missing_files(files: &Storage, history: &StoredReceipts) {
    for (archive, reason) in &history.decisions.held {
        if history.has_file(archive) && !history.has_file(&names::hold(archive)) {
            // If this fails, the decisions still protect the archive, and the next run tries again.
            let _ = write_hold(files, archive, reason);
        }
    }
}

fn write_hold(files: &Storage, archive: &str, reason: &str) -> Result<(), PublishError> {
    files.write(&names::hold(archive), format!("{reason}\n").as_bytes())
}
