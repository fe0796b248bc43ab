//! Defines the state of one part in a backup set.

use veritar_core::base_name_str;
use veritar_history::cluster::PartKind;

/// A part of a set.
#[derive(Debug, Clone)]
pub struct Part {
    /// The part of the cluster that the archive backs up.
    pub kind: PartKind,
    /// Whether the part can be restored.
    pub status: PartStatus,
    /// The record index of the archive, or `None` if the part is missing.
    pub archive: Option<usize>,
}

/// Whether a part can be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PartStatus {
    /// The archive passed.
    Present,
    /// There is no archive.
    Missing,
    /// The part's newest archive is older than the other parts by more than [`crate::AuditOptions::max_distance`].
    Stale,
    /// The archive failed.
    Damaged,
    /// The archive could not be verified, for example without its passphrase.
    Undecided,
}

impl PartStatus {
    /// Returns the name used in text and JSON reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Present => "present",
            Self::Missing => "missing",
            Self::Stale => "stale",
            Self::Damaged => "damaged",
            Self::Undecided => "undecided",
        }
    }
}

/// Whether a file is named like a backup of Swarm, UCP or DTR. If no rules recognise such an archive, it has the wrong
/// content, and must not pass as a backup of ordinary files.
pub fn is_named_like_cluster_backup(path: &str) -> bool {
    PartKind::is_product_in(base_name_str(path))
}
