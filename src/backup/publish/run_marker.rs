//! Records in the target that a run of an incremental job has begun.
//!
//! tar updates its snapshot file even if the archive is never published. The next increment then lacks the changes of
//! that run. A killed run leaves no report, so the marker is written before the command starts. It is named after the
//! last good archive, and is removed once the next one is published.

use super::{PublishError, TargetDirectory};

const MARKER_PREFIX: &str = ".veritar-run-after-";
const NAME_DIGITS: usize = 16;

impl TargetDirectory {
    /// Records that a run begins after `archive`. Returns whether an earlier run has done so, and has not finished.
    pub(crate) fn mark_run_after(&self, archive: &str) -> Result<bool, PublishError> {
        let name = marker_name(archive);
        let is_marked = self.files.exists(&name)?;
        if !is_marked {
            self.files.write(&name, format!("{archive}\n").as_bytes())?;
        }
        Ok(is_marked)
    }

    /// Removes the marker. If that fails, it is harmless, because `archive` is no longer the last one.
    pub(crate) fn unmark_run_after(&self, archive: &str) {
        let _ = self.files.remove(&marker_name(archive));
    }
}

fn marker_name(archive: &str) -> String {
    let digits: String = blake3::hash(archive.as_bytes()).to_hex().chars().take(NAME_DIGITS).collect();
    format!("{MARKER_PREFIX}{digits}")
}
