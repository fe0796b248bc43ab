//! Defines what an audit knows about its directories, apart from the records of the archives.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_io::ArchivePath;

#[derive(Debug, Default)]
pub(crate) struct Observations {
    /// The directories that were searched.
    pub(crate) directories: Vec<String>,
    /// The files that were found but not verified. Each may be what a failed backup has left.
    pub(crate) skipped: Vec<SkippedFile>,
    /// The paths of the skipped files whose layers were verified, and hold no backup in a known format.
    pub(crate) with_intact_layers: BTreeSet<String>,
    /// The files that the user has excluded. They still exist, so no skipped file has replaced them.
    pub(crate) excluded: Vec<SkippedFile>,
    /// The paths of the archives that are symbolic links.
    pub(crate) links: BTreeSet<String>,
    /// The names of the deleted and the rejected archives whose series the user has ended.
    pub(crate) ended: BTreeSet<String>,
    /// With `--before`, the paths of the archives whose series has later backups before that time, which were left out.
    pub(crate) with_omitted_successors: BTreeSet<String>,
    /// Whether the records include the deleted archives that earlier audits have seen.
    pub(crate) has_history: bool,
}

/// A file that was not verified, because `veritar backup` has rejected it or because it does not look like a backup.
#[derive(Debug, Clone)]
pub(crate) struct SkippedFile {
    /// The name of the file, spelled like the `source` of a record.
    pub(crate) path: String,
    pub(crate) modified: Option<Timestamp>,
    pub(crate) bytes: u64,
}

impl SkippedFile {
    /// Looks up the time and the size of a file.
    pub(crate) fn at(path: &ArchivePath) -> Self {
        Self {
            path: path.name(),
            modified: path.modified().and_then(|time| Timestamp::try_from(time).ok()),
            bytes: path.bytes().unwrap_or_default(),
        }
    }
}
