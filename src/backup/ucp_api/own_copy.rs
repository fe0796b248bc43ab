//! Removes or reports the file that UCP wrote. Once veritar has published the archive, that file is a needless second
//! copy of all the cluster's keys.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker. It writes each backup to a file on one of
//! its nodes. That file is called its *own copy*.

use std::path::PathBuf;

use veritar_core::escaped_path;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::product::ProductReport;
use crate::product_file::{self, FileId};

/// The file that UCP wrote, as seen through the local mount.
pub(super) struct OwnCopy {
    pub(super) path: PathBuf,
    /// The identity of the file that was read, so that no other file is removed.
    pub(super) id: FileId,
    /// A description for messages, of the form `NODE at PATH`. It also says if the file is unencrypted.
    pub(super) location: String,
}

impl OwnCopy {
    /// Returns the warning for a copy that is not removed.
    pub(super) fn remaining_warning(&self) -> String {
        format!("UCP's own copy remains on {}; remove it there when you no longer need it", self.location)
    }

    /// Removes the file. It is not an error if the file no longer exists.
    pub(super) fn remove(&self, context: &BackupContext) -> ProductReport {
        let path = escaped_path(&self.path);
        let mut report = ProductReport::default();
        match product_file::remove(&self.path, self.id) {
            Ok(()) => report.facts.push(("removed", format!("UCP's own copy, {path}"))),
            Err(error) => context.add_error(BackupError::Refused(format!(
                "failed to remove {path}: {error}; UCP's own copy remains on {}, so remove it there, and \
                 either mount the directory writable or accept such copies with --keep-ucp-copy",
                self.location
            ))),
        }
        report
    }
}
