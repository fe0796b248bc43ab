//! The file that UCP wrote: once veritar has published the archive, it is a second copy of all keys.

use std::path::PathBuf;

use veritar_core::escaped_path;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::product::ProductReport;
use crate::product_file::{self, FileId};

/// The file, as mounted here.
pub(super) struct OwnCopy {
    pub(super) path: PathBuf,
    /// The file that was read.
    pub(super) id: FileId,
    /// `NODE at PATH`, and whether it is encrypted.
    pub(super) location: String,
}

impl OwnCopy {
    /// The warning for a copy that is not removed.
    pub(super) fn remains(&self) -> String {
        format!("UCP's own copy remains on {}; remove it there when you no longer need it", self.location)
    }

    /// Removes the file. A file that does not exist any more is no error.
    pub(super) fn remove(&self, context: &BackupContext) -> ProductReport {
        let path = escaped_path(&self.path);
        let mut report = ProductReport::default();
        match product_file::remove(&self.path, self.id) {
            Ok(()) => report.facts.push(("removed", format!("UCP's own copy, {path}"))),
            Err(error) => context.add_error(BackupError::Refused(format!(
                "failed to remove {path}: {error}; UCP's own copy remains on {}: remove it there, and mount the directory \
                 writable, or accept such copies with --keep-ucp-copy",
                self.location
            ))),
        }
        report
    }
}
