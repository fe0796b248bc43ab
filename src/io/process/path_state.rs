//! Notices whether a command has written to a path.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use walkdir::WalkDir;

/// A summary of everything at and below a path. If two summaries differ, something was written in between.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PathState {
    entries: u64,
    bytes: u64,
    /// The latest ctime, in seconds and nanoseconds.
    changed: (i64, i64),
}

impl PathState {
    /// Summarises `path`, and skips entries that cannot be read. Returns `None` if the path does not exist.
    pub fn at(path: &Path) -> Option<Self> {
        std::fs::symlink_metadata(path).ok()?;
        let mut state = Self::default();
        for entry in WalkDir::new(path).follow_root_links(false).into_iter().flatten() {
            let Ok(metadata) = entry.path().symlink_metadata() else { continue };
            state.entries = state.entries.saturating_add(1);
            state.bytes = state.bytes.saturating_add(metadata.len());
            state.changed = state.changed.max((metadata.ctime(), metadata.ctime_nsec()));
        }
        Some(state)
    }
}
