//! Predicts what extracting an archive would do, without extracting it.
//!
//! A harmless path may be written through a symbolic link that comes before it, and a unique name may collide with
//! another one on macOS or Windows. Each member is therefore compared with all earlier ones:
//!
//! ```text
//! entry ──► names, members   its own path, type, mode and time
//!       ──► path_index       duplicates, conflicting types and collisions     15 bytes per path
//!       ──► symlinks         where it is written, and where links point       limited memory and time
//! ```
//!
//! It is an error if an extractor that follows links, as the operating system does, could write outside the extraction
//! directory. That directory is assumed to start empty. The limits `unique-paths` and `symlink-bytes` bound the memory,
//! and a finding reports when one is reached.
//!
//! In this module, a *place* is a path inside the extraction directory after links have been resolved. Extractors
//! differ when a member has the path of an earlier link: some replace the link, and others follow or keep it. One path
//! can therefore resolve to several places.
//!
//! # Severities
//! - **Written outside**: error. A member that goes through a link to the outside overwrites unrelated files. CPython
//!   (CVE-2025-4517), node-tar and GNU tar (CVE-2025-45582) have all had such vulnerabilities. Even a directory is
//!   harmful, because creating it over a link changes the target's mode.
//! - **Symbolic link to the outside**, with nothing written through it: warning. System backups are full of absolute
//!   links, but a second archive extracted to the same directory would follow them.
//! - **Hard link** to a missing member, a directory or a later member: error, because it cannot be created.
//! - **Hard link to a symbolic link**: warning, because systems disagree on whether to follow it. It is an error if the
//!   symbolic link leads outside.
//! - **Written over another member** through a link: reported like any duplicate path. If all extractors would
//!   overwrite that member, an error is added, because the restored file is then not the member with that path.
//! - **Two types at one path**: error for a file and a directory, because no reader extracts both; warning for a link.
//! - **Collisions**: warning. Where the backup was made, both paths existed, but on macOS and Windows one is lost, or a
//!   link is taken for a directory (CVE-2026-23950).
//! - **Devices, set-user-ID and world-writable files, control characters, future times**: warning, because product
//!   backups do not have them. FIFOs, whiteouts, leading dashes, names reserved on Windows and times before 1970 are
//!   common: info.

mod findings;
mod hard_links;
mod members;
mod names;
mod path_index;
mod path_watch;
mod symlinks;

pub use findings::{FindingGroup, FindingTopic};
pub use path_watch::PathWatch;

use veritar_core::code::{self, Severity};
use veritar_core::{
    Depth, Entry, EntryKind, Finding, Limits, Location, base_name, escaped_short, normalized, parent_path, split_path,
    to_u64,
};

use findings::{FindingCollector, MemberTally};
use hard_links::UnresolvedLink;
use members::MemberChecks;
use names::unsafe_reason;
use path_index::{Collision, PathIndex, PathKind, Previous};
use symlinks::{ExtractedPath, FinalLink, Resolution, SymlinkTable};

/// Checks the members of an archive, which must be passed in archive order. [`Self::finish`] returns the findings.
#[derive(Debug)]
pub struct ExtractionCheck {
    paths: PathIndex,
    symlinks: SymlinkTable,
    members: MemberChecks,
    findings: FindingCollector,
    max_findings: u64,
    /// If a path is longer than `max_path_bytes` or deeper than `max_path_depth`, its parent directories are not
    /// checked.
    max_path_bytes: u64,
    max_path_depth: u64,
    /// The longest prefix of the previous member's directory that is *plain*, which means free of symbolic links. The
    /// next member is probably in the same directory, and its parents then need no check.
    plain_directory: ExtractedPath,
    /// The hard links whose target had not been seen when they were read.
    unresolved: Vec<UnresolvedLink>,
    /// The number of unresolved hard links that were not kept because `unresolved` had `max_findings` items.
    unresolved_dropped: u64,
    written_through_links: MemberTally,
    links_outside: MemberTally,
    endless_links: MemberTally,
    collisions: MemberTally,
}

impl ExtractionCheck {
    /// Creates a check for an empty extraction directory. `now` is in seconds since 1970. Without it, modification
    /// times in the future are not reported.
    pub fn new(limits: &Limits, now: Option<i64>) -> Self {
        Self {
            paths: PathIndex::new(limits),
            symlinks: SymlinkTable::new(limits),
            members: MemberChecks::new(now),
            findings: FindingCollector::new(limits.findings_per_code),
            max_findings: limits.findings_per_code.max(1),
            max_path_bytes: limits.path_bytes_warn,
            max_path_depth: limits.path_depth,
            plain_directory: ExtractedPath::default(),
            unresolved: Vec::new(),
            unresolved_dropped: 0,
            written_through_links: MemberTally::default(),
            links_outside: MemberTally::default(),
            endless_links: MemberTally::default(),
            collisions: MemberTally::default(),
        }
    }

    /// Sets the current time, in seconds since 1970.
    pub fn set_now(&mut self, now: i64) {
        self.members.set_now(now);
    }

    /// Checks the next member.
    pub fn entry(&mut self, entry: &Entry<'_>) {
        self.entry_at(entry, &normalized(entry.path));
    }

    /// Checks the next member, for callers that have already computed its [`normalized`] path.
    pub fn entry_at(&mut self, entry: &Entry<'_>, path: &[u8]) {
        let unsafe_reason = unsafe_reason(entry.path);
        if let Some(reason) = unsafe_reason {
            self.report(FindingTopic::UnsafePath, &code::ENTRY_UNSAFE_PATH, entry, reason);
        }

        let kind = match entry.kind {
            EntryKind::Directory => PathKind::Directory,
            EntryKind::Symlink => PathKind::Symlink,
            EntryKind::Character | EntryKind::Block | EntryKind::Fifo => PathKind::Special,
            _ => PathKind::File,
        };
        let (parent, name) = split_path(path);
        self.members.check(entry, name);
        let previous = self.paths.add_member(self.paths.hash(path), kind);
        self.check_duplicate(entry, path, kind, previous);
        // Each path is checked for collisions once. A path that was only written through a link has not been checked.
        if matches!(previous, Previous::Nothing | Previous::Kind(PathKind::LinkedFile)) {
            self.check_collision(entry, path);
        }
        if path.is_empty() {
            return;
        }

        let has_plain_parent = unsafe_reason.is_none() && self.check_parents(entry, parent);
        let follows_links = self.place_member(entry, path, name, previous, has_plain_parent);
        if !follows_links && let Previous::Kind(previous) = previous {
            self.check_kind(entry, previous, kind);
        }

        // Update the cached plain directory. The members after a directory are probably inside it.
        if kind != PathKind::Directory {
            self.leave_plain_directory(path);
        } else if has_plain_parent && !follows_links {
            self.symlinks.move_without_links(&mut self.plain_directory, path);
        }
    }

    /// Reports a member whose path is already taken. Repeated directories and hard links to themselves are harmless.
    fn check_duplicate(&mut self, entry: &Entry<'_>, path: &[u8], kind: PathKind, previous: Previous) {
        let message = match previous {
            Previous::Kind(PathKind::Directory) if kind == PathKind::Directory => return,
            Previous::Kind(PathKind::LinkedFile) => "an earlier member was written to the same path through a link",
            Previous::Kind(previous) if previous.is_member() => "an earlier member has the same path",
            _ => return,
        };
        if !entry.is_link_to_itself(path) {
            self.report(FindingTopic::Duplicate, &code::ENTRY_DUPLICATE, entry, message);
        }
    }

    /// Returns all findings, sorted by topic. `depth` identifies the layer that member offsets refer to.
    pub fn finish(mut self, depth: Depth) -> Vec<FindingGroup> {
        self.report_unresolved();
        let Self { mut findings, members, paths, symlinks, .. } = self;
        for (topic, tally, code, singular, plural) in [
            (
                FindingTopic::LinkTarget,
                self.links_outside,
                &code::ENTRY_LINK_OUTSIDE,
                "symbolic link points outside the extraction directory",
                "symbolic links point outside the extraction directory",
            ),
            (
                FindingTopic::Other,
                self.endless_links,
                &code::ENTRY_LINK_LOOP,
                "symbolic link is part of a loop or of too long a chain",
                "symbolic links are part of a loop or of too long a chain",
            ),
            (
                FindingTopic::Other,
                self.written_through_links,
                &code::ENTRY_THROUGH_LINK,
                "member is written through a symbolic link",
                "members are written through symbolic links",
            ),
            (
                FindingTopic::Other,
                self.collisions,
                &code::ENTRY_COLLISION,
                "path collides with another one on macOS or Windows",
                "paths collide with others on macOS or Windows",
            ),
        ] {
            if let Some(finding) = tally.into_finding(code, Severity::Warning, singular, plural) {
                findings.add_finding(topic, finding);
            }
        }
        members.finish(&mut findings);

        if paths.untracked > 0 {
            let message = format!(
                "only {} paths were checked for duplicates, {} were not; raise --limit unique-paths",
                paths.len(),
                paths.untracked
            );
            let finding = Finding::new(&code::LIMIT_REACHED, Location::whole(), message);
            findings.add_finding(FindingTopic::Duplicate, finding);
        }
        if symlinks.untracked > 0 {
            let message = format!(
                "{} symbolic links were not tracked; members may be written through them; raise --limit symlink-bytes",
                symlinks.untracked
            );
            findings.add_finding(FindingTopic::Other, Finding::new(&code::LIMIT_REACHED, Location::whole(), message));
        }

        let mut groups = findings.finish(depth);
        // Within a topic, a reached limit comes first, because it means that the other findings may be incomplete.
        let is_limit = |group: &FindingGroup| {
            group.code_and_severity().is_some_and(|(code, _)| std::ptr::eq(code, &code::LIMIT_REACHED))
        };
        groups.sort_by_key(|group| (group.topic, !is_limit(group)));
        groups
    }

    /// Adds a finding with the severity of its code.
    fn report(&mut self, topic: FindingTopic, code: &'static code::Code, entry: &Entry<'_>, message: &str) {
        self.findings.add(topic, code, code.severity, entry, || message.to_owned());
    }

    /// Reports a member that is written, or linked, outside the extraction directory.
    fn report_outside(&mut self, entry: &Entry<'_>, message: &str) {
        self.report(FindingTopic::Destination, &code::ENTRY_WRITTEN_OUTSIDE, entry, message);
    }

    /// Reports a member whose destination cannot be resolved. `subject` is the start of the message.
    fn report_endless(&mut self, entry: &Entry<'_>, subject: &str) {
        let message = || format!("{subject} a loop or too long a chain of symbolic links; raise --limit symlink-steps");
        self.findings.add(FindingTopic::Destination, &code::ENTRY_LINK_LOOP, Severity::Error, entry, message);
    }

    /// Registers the parent directories of a member, and reports a parent that is a file. Returns whether the path
    /// `parent` is free of symbolic links.
    fn check_parents(&mut self, entry: &Entry<'_>, parent: &[u8]) -> bool {
        if parent.is_empty() || contains(parent, self.plain_directory.path()) {
            return true;
        }

        let mut non_directory_parent = None;
        // Hashing each parent takes quadratic time, so only paths within the limits are checked.
        let depth = to_u64(parent.split(|byte| *byte == b'/').count());
        let is_checked = to_u64(parent.len()) <= self.max_path_bytes && depth <= self.max_path_depth;
        let mut directory = if is_checked { parent } else { &[] };
        // Walk up to the first parent that is already known. Its own parents were checked when it was added.
        while !directory.is_empty() {
            match self.paths.add_implied(self.paths.hash(directory), PathKind::ImpliedDirectory) {
                Previous::Nothing => {
                    self.check_collision(entry, directory);
                    let name = base_name(directory);
                    self.members.check_name(entry, name);
                }
                Previous::Unknown => {}
                Previous::Kind(PathKind::File | PathKind::Special) => {
                    non_directory_parent = Some(directory);
                    break;
                }
                Previous::Kind(_) => break,
            }
            directory = parent_path(directory);
        }

        let is_plain = self.symlinks.move_without_links(&mut self.plain_directory, parent);
        if is_plain && let Some(path) = non_directory_parent {
            let message = || format!("parent {} is an earlier member, but not a directory", escaped_short(path));
            self.findings.add(FindingTopic::Other, &code::ENTRY_KIND_CHANGED, Severity::Error, entry, message);
        }
        is_plain
    }

    /// Determines where a member is written, and reports problems with that destination. It also records the member's
    /// effect on later paths: a link is registered, and a directory may replace an earlier link. Returns whether the
    /// member is written through a link.
    fn place_member(
        &mut self,
        entry: &Entry<'_>,
        path: &[u8],
        name: &[u8],
        previous: Previous,
        has_plain_parent: bool,
    ) -> bool {
        let is_link = matches!(entry.kind, EntryKind::Symlink | EntryKind::Hardlink);
        // Most members are neither links nor behind a link, and need no resolution.
        if has_plain_parent && !is_link {
            if self.symlinks.is_empty() {
                return false;
            }
            let depth = path.iter().filter(|byte| **byte == b'/').count();
            if !self.symlinks.may_contain(&self.plain_directory, depth, name) {
                return false;
            }
        }

        // `created` is where the member itself is created. If a link is already there and the extractor keeps it, the
        // content and mode go to the link's target instead, which is `redirected`.
        let created = self.symlinks.resolve(&ExtractedPath::default(), path, FinalLink::Keep);
        let is_on_link =
            entry.kind != EntryKind::Symlink && created.inside.iter().any(|place| self.symlinks.is_link(place));
        let redirected = is_on_link.then(|| self.symlinks.resolve(&ExtractedPath::default(), path, FinalLink::Follow));
        let destination = redirected.as_ref().unwrap_or(&created);
        let follows_links = destination.follows_links || destination.is_endless;

        // A path that leads outside without any link, such as `../x`, has already been reported as unsafe.
        if destination.leads_outside && follows_links {
            self.report_outside(entry, "written through a symbolic link that leads outside the extraction directory");
        } else if destination.is_endless {
            self.report_endless(entry, "written through");
        } else if follows_links && entry.kind.is_file() && !self.has_linked_directory(path, destination) {
            let message = || "written through a symbolic link to a directory that no earlier member makes".to_owned();
            self.findings.add(FindingTopic::Other, &code::ENTRY_THROUGH_LINK, Severity::Error, entry, message);
        } else if follows_links {
            let place = match destination.inside.first() {
                Some(place) => format!(" to {}", escaped_short(place.path())),
                None => String::new(),
            };
            self.written_through_links.add(entry, || format!("{}{place}", escaped_short(path)));
        }

        // The destination is certain if all extractors resolve the path to the same single place.
        let is_certain = redirected.is_none() && created.follows_links && created.inside.len() == 1;
        let additional_places = redirected
            .iter()
            .flat_map(|resolution| &resolution.inside)
            .filter(|place| created.inside.iter().all(|known| known.path() != place.path()));
        self.check_overwritten(entry, path, created.inside.iter().chain(additional_places), is_certain);

        match entry.kind {
            EntryKind::Symlink => self.add_symlink(entry, &created.inside, previous),
            EntryKind::Hardlink => self.add_hard_link(entry, path, &created.inside, previous),
            EntryKind::Directory => created.inside.iter().for_each(|place| self.symlinks.mark_replaced(place)),
            _ => {}
        }
        follows_links
    }

    /// Returns whether the directory exists into which a link leads the file at `path`. Extractors create missing
    /// parents of a member, but not the missing target of a link. For `link/a` with `link -> data`, an earlier member
    /// must therefore have created `data`.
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
            is_extraction_directory || self.paths.kind(self.paths.hash(directory)).is_some()
        })
    }

    /// Adds `places` to the path index. They are the destinations of a member that is written through links. If an
    /// earlier member is at one of them, reports that it is overwritten. `is_certain` says that all extractors would
    /// overwrite it, which adds an error.
    fn check_overwritten<'p>(
        &mut self,
        entry: &Entry<'_>,
        path: &[u8],
        places: impl Iterator<Item = &'p ExtractedPath>,
        is_certain: bool,
    ) {
        let mut overwritten = None;
        for place in places.filter(|place| place.path() != path) {
            if self.add_linked(place, entry.kind) {
                overwritten = overwritten.or(Some(place));
            }
        }
        let Some(place) = overwritten else { return };
        let message = format!("replaces the earlier member {}", escaped_short(place.path()));
        if is_certain {
            let (topic, code) = (FindingTopic::Destination, &code::ENTRY_THROUGH_LINK);
            self.findings.add(topic, code, Severity::Error, entry, || format!("{message}, through a symbolic link"));
        }
        self.report(FindingTopic::Duplicate, &code::ENTRY_DUPLICATE, entry, &message);
    }

    /// Adds `place` and its parents to the path index, for a member that is written there through a link. Returns
    /// whether something other than a directory was already at `place`.
    fn add_linked(&mut self, place: &ExtractedPath, kind: EntryKind) -> bool {
        let path = place.path();
        let kind = if kind == EntryKind::Directory { PathKind::ImpliedDirectory } else { PathKind::LinkedFile };
        let previous = self.paths.add_implied(self.paths.hash(path), kind);
        let is_replaced = matches!(previous, Previous::Kind(previous) if !previous.is_directory());
        // Hashing each parent takes quadratic time, as in `check_parents`.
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
            let previous = self.paths.add_implied(self.paths.hash(parent), PathKind::ImpliedDirectory);
            if previous != Previous::Nothing {
                break;
            }
            parent = parent_path(parent);
        }
    }

    /// Forgets the cached plain directory if it is at or below `path`, which is no longer a directory.
    fn leave_plain_directory(&mut self, path: &[u8]) {
        if contains(path, self.plain_directory.path()) {
            self.plain_directory.clear();
        }
    }

    /// Adds a symbolic link at its places, and checks where it points.
    fn add_symlink(&mut self, entry: &Entry<'_>, places: &[ExtractedPath], previous: Previous) {
        let (mut leads_outside, mut is_endless) = (false, false);
        for place in places {
            // Systems may refuse to replace an earlier file or directory by a link, so the link may not exist there.
            let is_not_symlink = |kind| kind != PathKind::Symlink;
            let is_occupied = matches!(previous, Previous::Kind(kind) if is_not_symlink(kind))
                || self.paths.kind(self.paths.hash(place.path())).is_some_and(is_not_symlink);
            self.symlinks.add(place, entry.link, is_occupied);
            self.leave_plain_directory(place.path());
            let target = self.resolve_link(place, entry.link);
            leads_outside |= target.leads_outside;
            is_endless |= target.is_endless;
        }
        let example = || format!("{} -> {}", escaped_short(entry.path), escaped_short(entry.link));
        if leads_outside {
            self.links_outside.add(entry, example);
        } else if is_endless {
            self.endless_links.add(entry, example);
        }
    }

    /// Resolves the target of a symbolic link at `place`.
    fn resolve_link(&mut self, place: &ExtractedPath, target: &[u8]) -> Resolution {
        let mut directory = place.clone();
        directory.pop();
        self.symlinks.resolve(&directory, target, FinalLink::Follow)
    }

    /// Checks whether macOS or Windows would treat a new path as equal to an earlier one.
    fn check_collision(&mut self, entry: &Entry<'_>, path: &[u8]) {
        if let Some(collision) = self.paths.find_collision(path) {
            self.collisions.add(entry, || match collision {
                Collision::With(other) => format!("{} with {}", escaped_short(path), escaped_short(&other)),
                Collision::WithUnnamed => format!("{} with an earlier one", escaped_short(path)),
            });
        }
    }

    /// Checks a member's type against what was at its path before.
    fn check_kind(&mut self, entry: &Entry<'_>, previous: PathKind, kind: PathKind) {
        let previous_name = match previous {
            PathKind::LinkedFile => return,
            PathKind::ImpliedDirectory if kind == PathKind::Directory => return,
            _ if previous == kind => return,
            PathKind::ImpliedDirectory => "the directory of earlier members",
            PathKind::Directory => "an earlier directory",
            PathKind::Symlink => "an earlier symbolic link",
            PathKind::Special => "an earlier device or FIFO",
            PathKind::File => "an earlier file",
        };
        // A directory and a non-directory cannot both be extracted. An earlier link is the exception, because a
        // directory can replace it or be created at its target.
        let is_conflict = previous.is_directory() != kind.is_directory() && previous != PathKind::Symlink;
        let severity = if is_conflict { Severity::Error } else { Severity::Warning };
        let message = || format!("{} has the path of {previous_name}", entry.kind.as_str());
        self.findings.add(FindingTopic::Other, &code::ENTRY_KIND_CHANGED, severity, entry, message);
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

/// Whether `path` is `directory` or below it.
fn contains(directory: &[u8], path: &[u8]) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with(b"/"))
}

#[cfg(test)]
mod tests {
    use super::*;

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
