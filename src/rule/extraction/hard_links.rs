//! Checks the targets of hard links. A hard link can only be extracted if its target is an earlier member that is not a
//! directory.
//!
//! The *places* of a member are the paths at which an extractor may create it, after following earlier symbolic links.
//! The *path index* holds the paths and types of all members so far.

use std::borrow::Cow;

use veritar_core::code::{self, Severity};
use veritar_core::{Entry, Finding, KeyHash, Location, escaped_short, normalized, to_u64};

use super::ExtractionCheck;
use super::findings::{FindingTopic, location};
use super::names::unsafe_reason;
use super::path_index::{PathKind, Previous};
use super::symlinks::{ExtractedPath, FinalLink};

/// A hard link whose target is missing or comes later in the archive.
#[derive(Debug)]
pub(super) struct UnresolvedLink {
    target: KeyHash,
    target_name: String,
    location: Location,
}

impl ExtractionCheck {
    /// Resolves the target of a hard link, and reports a target that is unsafe, empty or unresolvable. Any other target
    /// is passed on to [`Self::link_to_symlink`] if it is a symbolic link, or else to [`Self::check_hard_link_target`].
    pub(super) fn add_hard_link(
        &mut self,
        entry: &Entry<'_>,
        path: &[u8],
        places: &[ExtractedPath],
        previous: Previous,
    ) {
        // In an archive with absolute paths, a link from `/b` to `/a` just names the member `/a`. An absolute target is
        // only suspicious if the link's own path is relative.
        let is_unexpectedly_absolute = entry.link.starts_with(b"/") && !entry.path.starts_with(b"/");
        let is_unsafe_path = unsafe_reason(entry.link).is_some();
        if is_unexpectedly_absolute || is_unsafe_path {
            let message = "hard link to a target outside the extraction directory";
            self.report(FindingTopic::UnsafePath, &code::ENTRY_UNSAFE_PATH, entry, message);
        }
        // The check continues for a target that is merely absolute, because extractors remove the leading slash and
        // look for the target in the archive.
        if is_unsafe_path {
            return;
        }

        let target = normalized(entry.link);
        if target.is_empty() {
            return self.report(FindingTopic::Other, &code::ENTRY_HARDLINK, entry, "hard link without a target");
        }

        let mut target_paths = vec![Cow::Borrowed(&*target)];
        if !self.symlinks.is_empty() {
            let resolved = self.symlinks.resolve(&ExtractedPath::default(), &target, FinalLink::Keep);
            if resolved.leads_outside {
                let message = "hard link to a target outside the extraction directory, through a symbolic link";
                return self.report_outside(entry, message);
            }
            if resolved.is_endless {
                return self.report_endless(entry, "hard link whose target path goes through");
            }
            let symlink_targets: Vec<Box<[u8]>> =
                resolved.inside.iter().flat_map(|place| self.symlinks.targets(place)).collect();
            if !symlink_targets.is_empty() {
                return self.link_to_symlink(entry, &target, &symlink_targets, places);
            }
            target_paths.extend(resolved.inside.into_iter().map(|place| Cow::Owned(place.path().to_vec())));
        }

        // A link from `a` to `a` needs an earlier member `a`. A look-up in the index cannot tell whether there is one,
        // because the link itself has already been added. `previous` holds the state from before that.
        let has_earlier_member = matches!(previous, Previous::Kind(kind) if kind.is_member());
        let is_own_target = *target == *path && !has_earlier_member;
        if is_own_target {
            self.add_unresolved(entry, &target);
        } else {
            self.check_hard_link_target(entry, &target, &target_paths);
        }
    }

    /// Checks that the target of a hard link is already in the index, and is not a directory. `target_paths` are the
    /// paths at which `target` may be found.
    fn check_hard_link_target(&mut self, entry: &Entry<'_>, target: &[u8], target_paths: &[Cow<'_, [u8]>]) {
        let kinds: Vec<PathKind> = target_paths.iter().filter_map(|path| self.paths.kind(KeyHash::of(path))).collect();
        let is_missing = kinds.is_empty();
        if is_missing {
            self.add_unresolved(entry, target);
        } else if kinds.iter().any(|kind| kind.is_directory()) {
            let message = format!(
                "hard link to the directory {}; hard links to directories cannot be extracted",
                escaped_short(entry.link)
            );
            self.report(FindingTopic::Other, &code::ENTRY_HARDLINK, entry, &message);
        }
    }

    /// Remembers a hard link whose target has not been seen, for [`Self::report_unresolved`].
    fn add_unresolved(&mut self, entry: &Entry<'_>, target: &[u8]) {
        // If the path index is full, the target may be an earlier member that did not fit. Nothing is reported then.
        if self.paths.untracked > 0 {
            return;
        }
        if to_u64(self.unresolved.len()) < self.max_findings {
            let target_name = escaped_short(entry.link);
            let link = UnresolvedLink { target: KeyHash::of(target), target_name, location: location(entry) };
            self.unresolved.push(link);
        } else {
            self.unresolved_dropped = self.unresolved_dropped.saturating_add(1);
        }
    }

    /// Adds a hard link to a symbolic link. Some systems link to the symbolic link itself, others to its target.
    fn link_to_symlink(
        &mut self,
        entry: &Entry<'_>,
        target: &[u8],
        symlink_targets: &[Box<[u8]>],
        places: &[ExtractedPath],
    ) {
        let mut leads_outside =
            self.symlinks.resolve(&ExtractedPath::default(), target, FinalLink::Follow).leads_outside;
        for place in places {
            // If the system links to the symbolic link itself, `place` becomes a symbolic link with the same target.
            // A relative target then starts from another directory, and may lead outside from there.
            for symlink_target in symlink_targets {
                self.symlinks.add(place, symlink_target, false);
                leads_outside |= self.resolve_link(place, symlink_target).leads_outside;
            }
            self.leave_plain_directory(place.path());
        }
        if leads_outside {
            self.report_outside(entry, "hard link to a symbolic link that leads outside the extraction directory");
        } else {
            let message = || {
                format!(
                    "hard link to the symbolic link {}; some systems link to that link's target instead",
                    escaped_short(entry.link)
                )
            };
            self.findings.add(FindingTopic::Other, &code::ENTRY_HARDLINK, Severity::Warning, entry, message);
        }
    }

    /// Reports hard links whose target did not come before them.
    pub(super) fn report_unresolved(&mut self) {
        let (topic, code) = (FindingTopic::Other, &code::ENTRY_HARDLINK);
        for UnresolvedLink { target, target_name: name, location } in std::mem::take(&mut self.unresolved) {
            let message = if self.paths.kind(target).is_some_and(PathKind::is_member) {
                format!("hard link to {name}, which comes later in the archive")
            } else {
                format!("hard link to {name}, which is not in the archive")
            };
            self.findings.add_finding(topic, Finding::new(code, location, message));
        }
        self.findings.add_dropped(topic, code, code.severity, self.unresolved_dropped);
    }
}
