//! Notices whether a command has written to a path.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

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
        let mut paths = vec![path.to_owned()];
        while let Some(path) = paths.pop() {
            let Ok(metadata) = std::fs::symlink_metadata(&path) else { continue };
            state.entries = state.entries.saturating_add(1);
            state.bytes = state.bytes.saturating_add(metadata.len());
            state.changed = state.changed.max((metadata.ctime(), metadata.ctime_nsec()));
            if metadata.is_dir()
                && let Ok(entries) = std::fs::read_dir(&path)
            {
                paths.extend(entries.flatten().map(|entry| entry.path()));
            }
        }
        Some(state)
    }
}
