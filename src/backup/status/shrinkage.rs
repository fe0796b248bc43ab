//! Detects that the last good backup holds much less data than earlier ones. This is reported for as long as a receipt
//! or a kept archive still shows the larger size.
//!
//! A receipt remembers the content sizes of earlier backups, so a comparison is possible after those were deleted.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use veritar_core::human_bytes;

use super::receipts::FoundRun;

/// The last good backup holds less than half as much data as earlier ones.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(super) struct Shrinkage {
    /// Size of the content of the last good backup.
    content_bytes: u64,
    /// The size that it is compared with. This is the size of `archive` if there is one, and otherwise the usual size.
    earlier_content_bytes: u64,
    /// The newest archive that still holds the larger data.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<String>,
}

impl Shrinkage {
    /// Compares the last of the good `runs` with the others, and with the sizes that its receipt remembers.
    pub(super) fn find(runs: &[&FoundRun]) -> Option<Self> {
        let (last, earlier) = runs.split_last()?;
        let size = last.receipt.size()?;
        // If the size of this backup normally varies a lot, a small backup is no sign of a problem.
        if !last.receipt.has_steady_size() {
            return None;
        }

        let is_accepted =
            |run: &FoundRun| last.receipt.accepted_shrinkage.is_some_and(|time| run.receipt.created < time);
        for run in earlier.iter().rev().filter(|run| !is_accepted(run)) {
            let Some(earlier_size) = run.receipt.size() else { continue };
            if let Some((content_bytes, earlier_content_bytes)) = size.change_since(earlier_size).shrinkage() {
                return Some(Self { content_bytes, earlier_content_bytes, archive: Some(run.run.archive.clone()) });
            }
        }
        let (content_bytes, earlier_content_bytes) = last.receipt.shrinkage()?;
        Some(Self { content_bytes, earlier_content_bytes, archive: None })
    }
}

impl fmt::Display for Shrinkage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let now = human_bytes(self.content_bytes);
        let before = human_bytes(self.earlier_content_bytes);
        write!(out, "the data shrank from {before} to {now}")?;
        match &self.archive {
            Some(archive) => write!(out, "; {archive} still has the larger data"),
            None => Ok(()),
        }
    }
}
