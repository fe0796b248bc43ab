//! Implements the key `in-each`, with which an `[[entry]]` applies to every directory that matches a pattern.
//!
//! The table becomes two rules with one identifier. An ordinary `[[entry]]` checks the members themselves, and an
//! [`EachDirectory`] counts them by directory. An archive need not have members for its directories, so any member
//! below a directory shows that it exists.

use std::collections::BTreeMap;

use veritar_core::{Entry, EntryKind, composed, normalized};

use crate::content_index::is_file_with_content;
use crate::pattern::Pattern;
use crate::set::Bounds;

/// The memory for the directories of one rule. It suffices for about 200,000 of them.
const MAX_HELD_BYTES: usize = 32 << 20;
const BYTES_PER_DIRECTORY: usize = 96;

/// The part of an `[[entry]]` with `in-each` that counts members.
#[derive(Debug, Clone)]
pub(crate) struct EachDirectory {
    /// The pattern of the directories, and one for everything below them.
    pub(crate) paths: [Pattern; 2],
    /// The patterns of the members, relative to such a directory.
    pub(crate) members: Vec<Pattern>,
    pub(crate) count: Bounds,
    pub(crate) needs_content: bool,
}

/// The number of matching members in each directory.
#[derive(Debug, Default)]
pub(crate) struct DirectoryCounts {
    pub(crate) counts: BTreeMap<Vec<u8>, u64>,
    held_bytes: usize,
    /// Whether some directories were left out for lack of memory.
    pub(crate) is_truncated: bool,
}

impl DirectoryCounts {
    /// Adds a member of the backup in the directory `root`.
    pub(crate) fn add(&mut self, rule: &EachDirectory, root: &[u8], entry: &Entry<'_>) {
        let normalized = normalized(entry.path);
        let path = composed(&normalized);
        let names: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
        let root_depth = if root.is_empty() { 0 } else { root.split(|byte| *byte == b'/').count() };
        let below_root = names.get(root_depth..).unwrap_or_default();
        let has_content = entry.kind == EntryKind::Hardlink || is_file_with_content(entry);

        let [directories, _] = &rule.paths;
        for depth in directories.matching_depths(below_root) {
            let rest = &below_root[depth..];
            if rest.is_empty() && entry.kind != EntryKind::Directory {
                continue;
            }
            let is_match = rule.members.iter().any(|pattern| pattern.matching_depths(rest).contains(&rest.len()));
            self.count(names[..root_depth + depth].join(&b'/'), is_match && (has_content || !rule.needs_content));
        }
    }

    fn count(&mut self, directory: Vec<u8>, is_match: bool) {
        if let Some(count) = self.counts.get_mut(&directory) {
            *count += u64::from(is_match);
        } else if self.held_bytes < MAX_HELD_BYTES {
            self.held_bytes += directory.len() + BYTES_PER_DIRECTORY;
            self.counts.insert(directory, u64::from(is_match));
        } else {
            self.is_truncated = true;
        }
    }
}
