//! Finds out whether a member is overwritten by a later member of the same archive.
//!
//! `--inside` reads the first member with a given path, but a restore ends up with whatever was written there last,
//! directly or through links. The outer archive is often unsigned, so anyone could append a member that replaces the
//! verified one. If the outcome is uncertain, the member therefore counts as replaced.
//!
//! The *places* of a member are the paths at which an extractor may write it, after following earlier symbolic links.

use veritar_core::{Entry, EntryKind, Limits, composed, normalized};

use super::contains;
use super::symlinks::{ExtractedPath, FinalLink, Resolution, SymlinkTable};

/// Watches a path, and all other paths that lead to the same file.
#[derive(Debug)]
pub struct PathWatch {
    symlinks: SymlinkTable,
    /// The watched path, followed by its aliases: the places where its member was written, and hard links to it.
    paths: Vec<Vec<u8>>,
}

impl PathWatch {
    /// Watches `path`, which must be [`normalized`] and [`composed`].
    pub fn new(path: &[u8], limits: &Limits) -> Self {
        Self { symlinks: SymlinkTable::new(limits), paths: vec![path.to_vec()] }
    }

    /// Processes the next member, and returns whether it may change the file at the watched path.
    pub fn entry(&mut self, entry: &Entry<'_>) -> bool {
        // The watched path is in Unicode composed form, so member paths and link targets must be in that form as well.
        let path = normalized(entry.path);
        let path = composed(&path);
        let is_link = matches!(entry.kind, EntryKind::Symlink | EntryKind::Hardlink);
        let needs_resolution = is_link || !self.symlinks.is_empty() || after_last_dot_dot(&path).is_some();
        if !needs_resolution {
            return self.is_changed_at(&path, entry.kind);
        }

        let places = self.destinations(&path, entry.kind);
        // The member's places become aliases if it is the watched member itself, or a hard link to it.
        let is_alias = match entry.kind {
            EntryKind::Symlink => {
                self.add_symlink(&places.inside, &composed(entry.link));
                false
            }
            EntryKind::Hardlink => {
                let targets = self.resolve(&composed(&normalized(entry.link)), FinalLink::Keep).inside;
                self.copy_symlinks(&targets, &places.inside);
                targets.iter().any(|target| self.is_watched(target.path()))
            }
            _ => self.paths.first().is_some_and(|watched| **watched == *path),
        };

        // This must be decided before the member's places are watched. Otherwise, a new hard link to the watched file
        // would count as a change of that file.
        let is_uncertain = places.is_endless || self.symlinks.untracked > 0;
        // The member's own path is tested as well, because it can be missing from `places`. For example, resolution
        // takes the `c:` of `c:backup.tar` for a drive letter and returns no place, but Unix extracts that file.
        let is_changed = is_uncertain
            || self.is_changed_at(&path, entry.kind)
            || places.inside.iter().any(|place| self.is_changed_at(place.path(), entry.kind));

        if is_alias {
            self.watch_aliases(&places.inside);
        }
        is_changed
    }

    /// Returns all places that extracting a member may write to. If a symbolic link is already at `path`, an extractor
    /// may replace the link or write through it.
    fn destinations(&mut self, path: &[u8], kind: EntryKind) -> Resolution {
        let mut places = self.resolve(path, FinalLink::Keep);
        if kind != EntryKind::Symlink {
            let through_link = self.resolve(path, FinalLink::Follow);
            places.is_endless |= through_link.is_endless;
            places.inside.extend(through_link.inside);
        }
        places
    }

    /// Records a symbolic link to `target` at each of `places`.
    fn add_symlink(&mut self, places: &[ExtractedPath], target: &[u8]) {
        // This watch does not track other members with the same path. It assumes that any link may have been replaced,
        // so that later paths are resolved both with and without the link.
        let may_be_replaced = true;
        for place in places {
            self.symlinks.add(place, target, may_be_replaced);
        }
    }

    /// Records each symbolic link among `originals` again at `places`. On some systems, a hard link to a symbolic link
    /// becomes another symbolic link.
    fn copy_symlinks(&mut self, originals: &[ExtractedPath], places: &[ExtractedPath]) {
        let targets: Vec<_> = originals.iter().flat_map(|original| self.symlinks.targets(original)).collect();
        for target in targets {
            self.add_symlink(places, &target);
        }
    }

    /// Watches `places` as further names of the watched file.
    fn watch_aliases(&mut self, places: &[ExtractedPath]) {
        for place in places {
            if !self.is_watched(place.path()) {
                self.paths.push(place.path().to_vec());
            }
        }
    }

    /// Returns the places where a member with this path may be written.
    fn resolve(&mut self, path: &[u8], final_link: FinalLink) -> Resolution {
        let base = ExtractedPath::default();
        let mut places = self.symlinks.resolve(&base, path, final_link);
        // A link such as `/restore/data` seems to lead outside, but leads back in if the archive is extracted to
        // `/restore`. The member could then be written anywhere, so its path is marked as unresolvable.
        places.is_endless |= places.leads_outside && places.has_link;
        // GNU tar removes everything up to the last `..`, so it extracts `a/b/../c` as `c`.
        if let Some(rest) = after_last_dot_dot(path) {
            places.inside.extend(self.symlinks.resolve(&base, rest, final_link).inside);
        }
        places
    }

    fn is_watched(&self, path: &[u8]) -> bool {
        self.paths.iter().any(|watched| **watched == *path)
    }

    /// Returns whether a member at `place` replaces the watched file, or replaces one of its parents with a
    /// non-directory.
    fn is_changed_at(&self, place: &[u8], kind: EntryKind) -> bool {
        let replaces_parent = |watched: &Vec<u8>| kind != EntryKind::Directory && contains(place, watched);
        self.is_watched(place) || self.paths.iter().any(replaces_parent)
    }
}

/// Returns the part of a path after its last `..` component, or `None` if it has no such component.
fn after_last_dot_dot(path: &[u8]) -> Option<&[u8]> {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &str) -> Entry<'_> {
        Entry::new(path.as_bytes(), EntryKind::File)
    }

    fn link<'a>(kind: EntryKind, path: &'a str, target: &'a str) -> Entry<'a> {
        Entry { link: target.as_bytes(), ..Entry::new(path.as_bytes(), kind) }
    }

    #[test]
    fn decomposed_names_and_link_targets_match_the_composed_path() {
        let decomposed = "cafe\u{301}.tar";
        for kind in [EntryKind::Symlink, EntryKind::Hardlink] {
            let mut watch = PathWatch::new("caf\u{e9}.tar".as_bytes(), &Limits::default());
            watch.entry(&file(decomposed));
            assert!(watch.entry(&file(decomposed)));

            assert!(!watch.entry(&link(kind, "alias", decomposed)));
            assert!(watch.entry(&file("alias")));
            assert!(!watch.entry(&file("cafe.tar")));
        }
    }

    #[test]
    fn a_member_with_the_watched_path_is_a_change_even_if_it_resolves_to_no_place() {
        let mut watch = PathWatch::new(b"c:backup.tar", &Limits::default());
        watch.entry(&file("c:backup.tar"));
        assert!(!watch.entry(&link(EntryKind::Symlink, "link", "elsewhere")));

        assert!(!watch.entry(&file("c:other.tar")));
        assert!(watch.entry(&file("c:backup.tar")));
    }
}
