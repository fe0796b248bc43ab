//! Watches one path, to find out whether later members replace the one that was read from it.
//!
//! `--inside` reads the first member with a path, but a restore leaves what was written there last, directly or through links.
//! All doubt counts as replaced, because often nobody signed the archive around a backup.

use veritar_core::{Entry, EntryKind, Limits, normalized};

use super::contains;
use super::symlinks::{ExtractedPath, Resolution, SymlinkTable};

/// A path, and all others that lead to the same file.
#[derive(Debug)]
pub struct PathWatch {
    symlinks: SymlinkTable,
    /// The path itself, then where its member was written, and hard links to it.
    paths: Vec<Vec<u8>>,
}

impl PathWatch {
    /// Watches `path`, which must be [`normalized`].
    pub fn new(path: &[u8], limits: &Limits) -> Self {
        Self { symlinks: SymlinkTable::new(limits), paths: vec![path.to_vec()] }
    }

    /// Takes the next entry. Returns whether it may change what is at the path.
    pub fn entry(&mut self, entry: &Entry<'_>) -> bool {
        let path = normalized(entry.path);
        let is_link = matches!(entry.kind, EntryKind::Symlink | EntryKind::Hardlink);
        if self.symlinks.is_empty() && !is_link && last_up(&path).is_none() {
            return self.is_changed_at(&path, entry.kind);
        }
        let mut places = self.resolve(&path, false);
        if entry.kind != EntryKind::Symlink {
            let written = self.resolve(&path, true);
            places.is_endless |= written.is_endless;
            places.inside.extend(written.inside);
        }
        let is_alias = match entry.kind {
            EntryKind::Symlink => {
                // Another member may replace the link, or the link another member.
                places.inside.iter().for_each(|place| self.symlinks.add(place, entry.link, true));
                false
            }
            EntryKind::Hardlink => {
                let targets = self.resolve(&normalized(entry.link), false).inside;
                // Systems that link to a symbolic link itself create another one.
                for link in targets.iter().flat_map(|target| self.symlinks.targets(target)).collect::<Vec<_>>() {
                    places.inside.iter().for_each(|place| self.symlinks.add(place, &link, true));
                }
                targets.iter().any(|target| self.is_watched(target.path()))
            }
            _ => self.paths.first().is_some_and(|watched| **watched == *path),
        };
        let is_changed = places.is_endless
            || self.symlinks.untracked > 0
            || places.inside.iter().any(|place| self.is_changed_at(place.path(), entry.kind));
        for place in places.inside.iter().filter(|_| is_alias) {
            if !self.is_watched(place.path()) {
                self.paths.push(place.path().to_vec());
            }
        }
        is_changed
    }

    /// Where a member with this path may be written; endless also where a link leads outside, perhaps to the same directory.
    fn resolve(&mut self, path: &[u8], follow_last: bool) -> Resolution {
        let base = ExtractedPath::default();
        let mut places = self.symlinks.resolve(&base, path, follow_last);
        places.is_endless |= places.leads_outside && places.follows_links;
        // GNU tar removes everything up to the last `..`.
        if let Some(rest) = last_up(path) {
            places.inside.extend(self.symlinks.resolve(&base, rest, follow_last).inside);
        }
        places
    }

    fn is_watched(&self, path: &[u8]) -> bool {
        self.paths.iter().any(|watched| **watched == *path)
    }

    /// Whether a member at `place` changes the file. If it is a parent, something else than a directory hides the file.
    fn is_changed_at(&self, place: &[u8], kind: EntryKind) -> bool {
        let is_parent = |watched: &Vec<u8>| kind != EntryKind::Directory && contains(place, watched);
        self.is_watched(place) || self.paths.iter().any(is_parent)
    }
}

/// What follows the last `..` of a path, if it has one.
fn last_up(path: &[u8]) -> Option<&[u8]> {
    let mut found = None;
    let mut left = Some(path);
    while let Some(path) = left {
        let end = path.iter().position(|byte| *byte == b'/').unwrap_or(path.len());
        let (component, after) = path.split_at_checked(end).unwrap_or((path, &[]));
        left = after.strip_prefix(b"/");
        if component == b".." {
            found = Some(left.unwrap_or_default());
        }
    }
    found
}
