//! Remembers which paths lead to content, so that a rule can tell whether a directory is empty or a link dangles.

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::sync::Arc;

use veritar_core::code::Severity;
use veritar_core::{Entry, EntryKind, is_attribute_file, normalized, parent_path};
use veritar_probe::{ProbeSettings, ProbeSpec};

use crate::deeper_matches::DeeperMatches;
use crate::set::RuleSet;

/// The number of paths that are remembered before any rule has asked for them, which takes about 35 MB. Paths that a
/// rule has asked for may take as much again.
const MAX_PATHS: usize = 1_800_000;

/// The memory for the paths and targets of symbolic links.
const MAX_LINK_BYTES: usize = 16 << 20;

/// The memory that a link needs in addition to its path and target.
const LINK_OVERHEAD_BYTES: usize = 96;

/// Linux follows this many links in one path.
const MAX_LINKS_IN_PATH: usize = 40;

/// Whether a member is a file with data.
pub(crate) fn is_file_with_content(entry: &Entry<'_>) -> bool {
    entry.kind.is_file() && entry.size > 0 && !is_attribute_file(entry.path)
}

/// A statement about a path.
#[derive(Clone, Copy, Hash)]
enum Property<'p> {
    HasContent,
    WasProbedBy(&'static str, &'p ProbeSettings, Option<Severity>),
}

impl<'p> Property<'p> {
    fn probed_by(probe: &'p ProbeSpec) -> Self {
        Self::WasProbedBy(probe.kind.name, &probe.settings, probe.max_severity)
    }
}

#[derive(Default)]
pub(crate) struct ContentIndex {
    /// Whether a path has a property, by the hash of both. `false` reserves the place.
    properties: HashMap<u64, bool>,
    symlinks: HashMap<Vec<u8>, Vec<u8>>,
    link_bytes: usize,
    /// Whether a limit has kept something out, so that a path may have content after all.
    pub(crate) is_incomplete: bool,
    pub(crate) deeper_matches: DeeperMatches,
}

impl ContentIndex {
    /// Returns `None` unless one of `sets` has an `[[entry]]` that the user wrote.
    pub(crate) fn for_own_rules(sets: &[Arc<RuleSet>]) -> Option<Self> {
        let entries = sets.iter().filter(|set| set.is_from_user()).flat_map(|set| set.entries());
        let mut index: Option<Self> = None;
        for pattern in entries.filter(|(_, rule, _)| rule.is_own).flat_map(|(.., entry)| &entry.paths) {
            index.get_or_insert_default().deeper_matches.watch(pattern);
        }
        index
    }

    /// Adds a member with its normalised `path`.
    pub(crate) fn add(&mut self, entry: &Entry<'_>, path: &[u8]) {
        self.deeper_matches.add(path);
        let has_content = match entry.kind {
            EntryKind::Symlink => return self.add_symlink(path, entry.link),
            EntryKind::Directory => false,
            EntryKind::Hardlink => self.has_content(&normalized(entry.link)),
            kind if kind.is_file() => is_file_with_content(entry),
            // The header is all that a device or pipe has.
            _ => true,
        };
        if has_content {
            self.add_content(path);
        }
    }

    fn add_symlink(&mut self, path: &[u8], target: &[u8]) {
        self.link_bytes = self.link_bytes.saturating_add(path.len() + target.len() + LINK_OVERHEAD_BYTES);
        if self.link_bytes > MAX_LINK_BYTES {
            self.is_incomplete = true;
        } else {
            self.symlinks.insert(path.to_vec(), target.to_vec());
        }
    }

    /// Marks a path and the directories above it.
    fn add_content(&mut self, mut path: &[u8]) {
        while !path.is_empty() && !self.has(path, Property::HasContent) {
            self.set(path, Property::HasContent);
            path = parent_path(path);
        }
    }

    /// Says that a rule will ask for `path`, so that its content is noticed in an archive of any size.
    pub(crate) fn watch(&mut self, path: &[u8]) {
        if self.properties.len() < 2 * MAX_PATHS
            && let Some(path) = self.resolve(path)
        {
            self.properties.entry(self.key(&path, Property::HasContent)).or_insert(false);
        }
    }

    pub(crate) fn add_probed(&mut self, path: &[u8], probe: &ProbeSpec) {
        self.set(path, Property::probed_by(probe));
    }

    /// Counts the links that lead to content for the directories that hold them. Call it after the last member.
    pub(crate) fn finish(&mut self) {
        let links: Vec<Vec<u8>> = self.symlinks.keys().filter(|link| self.has_content(link)).cloned().collect();
        for link in links {
            self.add_content(&link);
        }
    }

    /// Whether `path` leads to a file with data, or to a directory with such a file.
    pub(crate) fn has_content(&self, path: &[u8]) -> bool {
        self.resolve(path).is_some_and(|target| self.has(&target, Property::HasContent))
    }

    /// Whether `path` leads to a file that `probe` has checked.
    pub(crate) fn was_probed(&self, path: &[u8], probe: &ProbeSpec) -> bool {
        self.resolve(path).is_some_and(|target| self.has(&target, Property::probed_by(probe)))
    }

    /// Follows the symbolic links in `path`, as if the archive were extracted at `/`. Returns `None` for a loop, and
    /// for a path that leaves the archive.
    fn resolve(&self, path: &[u8]) -> Option<Vec<u8>> {
        let mut remaining: Vec<&[u8]> = path.rsplit(|byte| *byte == b'/').collect();
        let mut resolved = Vec::new();
        let mut links_left = MAX_LINKS_IN_PATH;
        while let Some(name) = remaining.pop() {
            match name {
                b"" | b"." => {}
                b".." if resolved.is_empty() => return None,
                b".." => resolved.truncate(parent_path(&resolved).len()),
                _ => {
                    let directory_length = resolved.len();
                    if directory_length > 0 {
                        resolved.push(b'/');
                    }
                    resolved.extend_from_slice(name);
                    if let Some(target) = self.symlinks.get(&resolved) {
                        links_left = links_left.checked_sub(1)?;
                        resolved.truncate(if target.starts_with(b"/") { 0 } else { directory_length });
                        remaining.extend(target.rsplit(|byte| *byte == b'/'));
                    }
                }
            }
        }
        Some(resolved)
    }

    fn key(&self, path: &[u8], property: Property<'_>) -> u64 {
        self.properties.hasher().hash_one((path, property))
    }

    fn has(&self, path: &[u8], property: Property<'_>) -> bool {
        self.properties.get(&self.key(path, property)) == Some(&true)
    }

    fn set(&mut self, path: &[u8], property: Property<'_>) {
        let key = self.key(path, property);
        if self.properties.len() < MAX_PATHS || self.properties.contains_key(&key) {
            self.properties.insert(key, true);
        } else {
            self.is_incomplete = true;
        }
    }
}
