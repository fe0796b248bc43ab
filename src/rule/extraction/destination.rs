//! Works out where a member is written if its path may go through symbolic links, and reports the consequences.
//!
//! A *place* is a path inside the extraction directory after links have been resolved. With `lib -> usr/lib`, the
//! member `lib/x` has the place `usr/lib/x`. A member can have several places, because extractors treat links
//! differently. The *path index* holds the paths and types of everything that has been extracted so far.

use veritar_core::code::{self, Severity};
use veritar_core::{Entry, EntryKind, KeyHash, base_name, escaped_short, parent_path, to_u64};

use super::ExtractionCheck;
use super::findings::FindingTopic;
use super::path_index::{PathKind, Previous};
use super::symlinks::{ExtractedPath, FinalLink, Resolution};

/// How an extractor gets from the path of a member to the place where it writes the member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    Direct,
    /// The path goes through a symbolic link, or could not be resolved to its end.
    ThroughLink,
}

/// The places where a member may be written.
struct Destination {
    /// The result for an extractor that replaces a link if one already exists at the member's path.
    created: Resolution,
    /// The result for an extractor that keeps such a link and writes to its target. `None` if there is no such link.
    redirected: Option<Resolution>,
}

impl Destination {
    /// Returns the result for an extractor that follows every link.
    fn with_all_links_followed(&self) -> &Resolution {
        self.redirected.as_ref().unwrap_or(&self.created)
    }

    fn route(&self) -> Route {
        let resolution = self.with_all_links_followed();
        if resolution.has_link || resolution.is_endless { Route::ThroughLink } else { Route::Direct }
    }

    /// Returns each place once.
    fn places(&self) -> impl Iterator<Item = &ExtractedPath> {
        let is_additional =
            move |place: &&ExtractedPath| self.created.inside.iter().all(|known| known.path() != place.path());
        let redirected = self.redirected.iter().flat_map(|resolution| &resolution.inside);
        self.created.inside.iter().chain(redirected.filter(is_additional))
    }

    /// Returns whether the path goes through a link, and all extractors arrive at the same place.
    fn is_single_linked_place(&self) -> bool {
        let has_single_place = self.redirected.is_none() && self.created.inside.len() == 1;
        self.created.has_link && has_single_place
    }
}

impl ExtractionCheck {
    /// Resolves the path of a member, reports problems with its destination, and records its effect on later members.
    /// `previous` is what the path index held at `path` before this member.
    pub(super) fn check_destination(&mut self, entry: &Entry<'_>, path: &[u8], previous: Previous) -> Route {
        let destination = self.resolve_member(entry.kind, path);
        let route = destination.route();
        // This must come first, because the next step adds the member's own directories to the path index.
        if route == Route::ThroughLink {
            self.report_written_through_link(entry, path, &destination);
        }
        self.check_overwritten(entry, path, &destination);

        // A new link changes how later paths resolve, and so does a directory that replaces a link.
        let places = &destination.created.inside;
        match entry.kind {
            EntryKind::Symlink => self.add_symlink(entry, places, previous),
            EntryKind::Hardlink => self.add_hard_link(entry, path, places, previous),
            EntryKind::Directory => places.iter().for_each(|place| self.symlinks.mark_replaced(place)),
            _ => {}
        }
        route
    }

    fn resolve_member(&mut self, kind: EntryKind, path: &[u8]) -> Destination {
        let top = ExtractedPath::default();
        let created = self.symlinks.resolve(&top, path, FinalLink::Keep);
        // Creating a symbolic link never follows an earlier link with the same path.
        let may_be_redirected =
            kind != EntryKind::Symlink && created.inside.iter().any(|place| self.symlinks.is_link(place));
        let redirected = may_be_redirected.then(|| self.symlinks.resolve(&top, path, FinalLink::Follow));
        Destination { created, redirected }
    }

    /// Reports the most serious consequence of writing a member through a link.
    fn report_written_through_link(&mut self, entry: &Entry<'_>, path: &[u8], destination: &Destination) {
        // Only a file is written through a link that has its own path. Other members replace such a link, so only the
        // links among their parents must lead to a directory.
        let written = if entry.kind.is_file() { destination.with_all_links_followed() } else { &destination.created };
        let destination = destination.with_all_links_followed();
        if destination.leads_outside {
            self.report_outside(entry, "written through a symbolic link that leads outside the extraction directory");
        } else if destination.is_endless {
            self.report_endless(entry, "written through");
        } else if written.has_link && !self.has_linked_directory(path, written) {
            let message = || "written through a symbolic link to a directory that no earlier member creates".to_owned();
            self.findings.add(FindingTopic::Other, &code::ENTRY_THROUGH_LINK, Severity::Error, entry, message);
        } else {
            let place = match destination.inside.first() {
                Some(place) => format!(" to {}", escaped_short(place.path())),
                None => String::new(),
            };
            self.written_through_links.add(entry, || format!("{}{place}", escaped_short(path)));
        }
    }

    /// The member at `path` is written through a link. Returns whether the directory that the link leads to exists.
    /// Extractors create missing parents of a member, but not the missing target of a link. For `link/a` with
    /// `link -> data`, an earlier member must therefore have created `data`.
    ///
    /// If `destination` has several places, it is enough that the directory exists for one of them.
    fn has_linked_directory(&self, path: &[u8], destination: &Resolution) -> bool {
        if self.paths.untracked > 0 {
            // The path index is incomplete, and the directory may be among the paths that it lacks.
            return true;
        }
        let after_link = path.get(path.len().saturating_sub(destination.bytes_after_link)..).unwrap_or_default();
        destination.inside.iter().any(|place| {
            let directory = linked_directory(place.path(), after_link);
            let is_extraction_directory = directory.is_empty();
            is_extraction_directory || self.paths.kind(KeyHash::of(directory)).is_some()
        })
    }

    /// Adds the places of a member to the path index, and reports an earlier member that is overwritten at one of them.
    fn check_overwritten(&mut self, entry: &Entry<'_>, path: &[u8], destination: &Destination) {
        let mut first_overwritten = None;
        // The member's own path is already in the index, and has been checked for duplicates.
        for place in destination.places().filter(|place| place.path() != path) {
            let is_overwritten = self.add_linked_place(place, entry.kind);
            if is_overwritten && first_overwritten.is_none() {
                first_overwritten = Some(place);
            }
        }
        let Some(place) = first_overwritten else { return };

        let message = format!("replaces the earlier member {}", escaped_short(place.path()));
        // If all extractors write to this place, the earlier member is lost in every restore, which is an error.
        if destination.is_single_linked_place() {
            let (topic, code) = (FindingTopic::Destination, &code::ENTRY_THROUGH_LINK);
            self.findings.add(topic, code, Severity::Error, entry, || format!("{message}, through a symbolic link"));
        }
        self.report(FindingTopic::Duplicate, &code::ENTRY_DUPLICATE, entry, &message);
    }

    /// Adds `place` and its parents to the path index, for a member that is written there through a link. Returns
    /// whether something other than a directory was already at `place`.
    fn add_linked_place(&mut self, place: &ExtractedPath, kind: EntryKind) -> bool {
        let path = place.path();
        let kind = if kind == EntryKind::Directory { PathKind::ImpliedDirectory } else { PathKind::LinkedFile };
        let previous = self.paths.add_implied(KeyHash::of(path), kind);
        let is_replaced = matches!(previous, Previous::Kind(previous) if !previous.is_directory());
        // Hashing all parents takes time that is quadratic in the length of the path, so long paths are skipped.
        let is_short = to_u64(path.len()) <= self.max_path_bytes;
        if previous == Previous::Nothing && is_short {
            self.add_implied_parents(path);
        }
        is_replaced
    }

    /// Adds the parents of `path` to the path index, from the innermost one up to the first that is already known.
    fn add_implied_parents(&mut self, path: &[u8]) {
        let mut parent = parent_path(path);
        while !parent.is_empty() {
            let previous = self.paths.add_implied(KeyHash::of(parent), PathKind::ImpliedDirectory);
            if previous != Previous::Nothing {
                break;
            }
            parent = parent_path(parent);
        }
    }
}

/// Returns the directory into which a link leads a file. `place` is where the file is written, and `after_link` is the
/// part of the member's path that comes after the link.
///
/// For example, `link/a/b` with `link -> data` has the place `data/a/b`. Removing `a/b` leaves `data`.
fn linked_directory<'p>(mut place: &'p [u8], mut after_link: &[u8]) -> &'p [u8] {
    if after_link.is_empty() {
        // The file has the path of the link itself. Writing it creates the link's target, so only the parent of that
        // target has to exist.
        return parent_path(place);
    }
    while !after_link.is_empty() && base_name(after_link) == base_name(place) {
        after_link = parent_path(after_link);
        place = parent_path(place);
    }
    place
}

#[cfg(test)]
mod tests {
    use veritar_core::{Depth, Limits};

    use super::*;
    use crate::extraction::FindingGroup;

    /// Returns the highest severity of `entry/through-link`. The members are written as `directory/`, `link -> target`
    /// or `file`.
    fn through_link_severity(members: &[&str]) -> Option<Severity> {
        let mut check = ExtractionCheck::new(&Limits::default(), None);
        for member in members {
            let (path, kind, link) = match member.split_once(" -> ") {
                Some((path, target)) => (path, EntryKind::Symlink, target),
                None if member.ends_with('/') => (*member, EntryKind::Directory, ""),
                None => (*member, EntryKind::File, ""),
            };
            check.entry(&Entry { link: link.as_bytes(), ..Entry::new(path.as_bytes(), kind) });
        }
        let findings = check.finish(Depth::default()).into_iter().flat_map(FindingGroup::into_findings);
        findings.filter(|finding| finding.code == &code::ENTRY_THROUGH_LINK).map(|finding| finding.severity).max()
    }

    /// In each case, `open` with `O_CREAT` fails for the last member, even after `mkdir -p` on its parent.
    #[test]
    fn a_file_behind_a_link_to_a_missing_directory_is_an_error() {
        let cases: [&[&str]; 6] = [
            &["usr/", "a/other -> ../usr/lib", "a/other/x"],
            &["usr/", "a/lib -> ../usr/lib", "a/lib/x"],
            &["usr/", "a/lib -> ../usr/lib", "a/lib/sub/x"],
            &["d/", "first -> d", "second -> first/missing", "second/x"],
            &["d/", "e/", "first -> d", "d/second -> ../e/second", "first/second/x"],
            &["link -> missing/x", "link"],
        ];
        for members in cases {
            assert_eq!(through_link_severity(members), Some(Severity::Error), "{members:?}");
        }
    }

    #[test]
    fn other_members_behind_a_link_to_a_missing_directory_are_errors() {
        assert_eq!(through_link_severity(&["l -> d", "l/s/", "l/s/x"]), Some(Severity::Error));
        assert_eq!(through_link_severity(&["l -> d", "l/s -> x"]), Some(Severity::Error));
        assert_eq!(through_link_severity(&["d/", "l -> d", "l/s/", "l/s/x"]), Some(Severity::Warning));
        assert_eq!(through_link_severity(&["l -> missing/d", "l/"]), Some(Severity::Warning));
    }

    #[test]
    fn a_file_behind_a_link_to_an_existing_directory_is_a_warning() {
        let cases: [&[&str]; 6] = [
            &["usr/lib/", "a/lib -> ../usr/lib", "a/lib/x"],
            &["usr/lib/", "a/lib -> ../usr/lib", "a/lib/sub/x"],
            &["d/sub/", "first -> d", "second -> first/sub", "second/x"],
            &["link -> .", "link/sub/x"],
            &["b/", "a/x -> ../b/x", "a/x"],
            &["link -> x", "link"],
        ];
        for members in cases {
            assert_eq!(through_link_severity(members), Some(Severity::Warning), "{members:?}");
        }
    }
}
