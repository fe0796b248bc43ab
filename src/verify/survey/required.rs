//! Checks that patterns match files with content.

use std::collections::HashSet;

use veritar_core::{
    ArchiveCondition, Entry, EntryKind, Finding, Location, Place, clipped_path, code, escaped, escaped_short,
    normalized,
};
use veritar_history::{RequiredFiles, RequiredMatches, advice_for_required, stable_path};
use veritar_rule::{RequiredMatcher, RequiredPattern};

use super::inner_required::{InnerMatch, Presence};

/// With more empty files than this, no hard link counts as content.
const MAX_EMPTY_FILES: usize = 1 << 20;

struct Requirement {
    pattern: RequiredPattern,
    matches: RequiredMatches,
    first_match: Option<String>,
    /// The pattern for the first match with content, with its directory.
    whole_pattern: Option<String>,
    /// How many of the members that the pattern leads into are named like archives, and how many of those were opened.
    inner_archives: u64,
    opened_archives: u64,
}

pub(super) struct RequiredPaths {
    requirements: Vec<Requirement>,
    matcher: RequiredMatcher,
    /// The hashes of the paths of members without content.
    empty: HashSet<u64>,
}

impl RequiredPaths {
    pub(super) fn new(patterns: Vec<RequiredPattern>) -> Self {
        let matcher = RequiredMatcher::new(&patterns);
        let requirement = |pattern| Requirement {
            pattern,
            matches: RequiredMatches::default(),
            first_match: None,
            whole_pattern: None,
            inner_archives: 0,
            opened_archives: 0,
        };
        Self { requirements: patterns.into_iter().map(requirement).collect(), matcher, empty: HashSet::new() }
    }

    pub(super) fn add_entry(&mut self, path: &[u8], entry: &Entry<'_>) {
        if !entry.kind.is_file() {
            let has_content = entry.kind == EntryKind::Hardlink
                && self.empty.len() < MAX_EMPTY_FILES
                && !self.empty.contains(&self.hash(&normalized(entry.link)));
            self.add_file(path, has_content);
        }
    }

    fn hash(&self, path: &[u8]) -> u64 {
        std::hash::BuildHasher::hash_one(self.empty.hasher(), path)
    }

    pub(super) fn add_file(&mut self, path: &[u8], has_content: bool) {
        if self.requirements.is_empty() {
            return;
        }
        if !has_content && self.empty.len() < MAX_EMPTY_FILES {
            self.empty.insert(self.hash(path));
        }
        // An inner archive stands for the files in it, so it only has content once those are found.
        for index in self.matcher.matches_of_archive(path) {
            let Some(requirement) = self.requirements.get_mut(index) else { continue };
            requirement.matches.add(clipped_path(path), false);
            requirement.inner_archives += u64::from(has_content && is_named_like_archive(path));
        }
        for index in self.matcher.matches(path) {
            let Some(requirement) = self.requirements.get_mut(index) else { continue };
            let path = clipped_path(path);
            requirement.first_match.get_or_insert_with(|| escaped_short(path));
            requirement.matches.add(path, has_content && requirement.pattern.accepts_content_of(path));
            if has_content {
                requirement.whole_pattern.get_or_insert_with(|| with_directory(requirement.pattern.as_str(), path));
            }
        }
    }

    pub(super) fn add_inner(&mut self, path: &[u8], inner: &InnerMatch) {
        for requirement in self.requirements.iter_mut().filter(|own| own.pattern.as_str() == inner.pattern) {
            let is_named = requirement.pattern.inside(path).is_some();
            requirement.opened_archives += u64::from(is_named && is_named_like_archive(path));
            match &inner.presence {
                Presence::Present(pattern) => {
                    requirement.matches.add(path, true);
                    requirement.whole_pattern = Some(pattern.clone());
                }
                Presence::Deeper(pattern) => requirement.matches.inner_pattern = Some(pattern.clone()),
                Presence::Absent => {}
                Presence::Unknown => requirement.matches.is_unknown = true,
            }
        }
    }

    pub(super) fn add_unread(&mut self, path: &[u8]) {
        for requirement in self.requirements.iter_mut().filter(|own| own.pattern.inside(path).is_some()) {
            requirement.matches.is_unknown = true;
        }
    }

    pub(super) fn presences(&self) -> impl Iterator<Item = Presence> {
        self.requirements.iter().map(|own| match (&own.whole_pattern, &own.matches.inner_pattern) {
            (Some(pattern), _) if !own.matches.present.is_empty() => Presence::Present(pattern.clone()),
            _ if !own.has_read_inner_archives() => Presence::Unknown,
            (_, Some(pattern)) => Presence::Deeper(pattern.clone()),
            _ => Presence::Absent,
        })
    }

    pub(super) fn add_unchanged(&mut self, path: &[u8]) {
        for index in [self.matcher.matches(path), self.matcher.matches_of_archive(path)].concat() {
            let Some(requirement) = self.requirements.get_mut(index) else { continue };
            requirement.matches.unchanged.add(clipped_path(path));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.requirements.is_empty()
    }

    /// Forgets all members so far.
    pub(super) fn clear(&mut self) {
        *self = Self::new(self.requirements.drain(..).map(|own| own.pattern).collect());
    }

    /// Returns what a record keeps. It has no names if they are confidential.
    pub(super) fn matches(&self, is_confidential: bool) -> RequiredFiles {
        let mut files = RequiredFiles::default();
        for requirement in &self.requirements {
            let mut matches = requirement.matches.clone();
            matches.is_unknown = matches.present.is_empty() && !requirement.has_read_inner_archives();
            if !matches.present.is_empty() {
                matches.inner_pattern = None;
            } else if is_confidential {
                matches.forget_names();
            }
            files.insert(requirement.pattern.as_str(), matches);
        }
        files
    }

    pub(super) fn check(&self, condition: ArchiveCondition) -> (usize, Vec<Finding>) {
        let unmet = self.requirements.iter().filter(|requirement| requirement.matches.present.is_empty());
        (self.requirements.len(), unmet.map(|requirement| requirement.finding(condition)).collect())
    }
}

/// Returns `etc/ssl` for the pattern `ssl` and the path `etc/ssl/key.pem`. Any other kind of pattern stays as it is.
fn with_directory(pattern: &str, path: &[u8]) -> String {
    let path = escaped(stable_path(path).as_bytes()).to_string();
    let components: Vec<&str> = path.split('/').collect();
    match components.iter().position(|component| *component == pattern) {
        Some(position) => components[..=position].join("/"),
        None => pattern.to_owned(),
    }
}

fn is_named_like_archive(path: &[u8]) -> bool {
    crate::has_archive_suffix(&String::from_utf8_lossy(path))
}

impl Requirement {
    /// Whether all inner archives that the pattern leads into were read completely.
    fn has_read_inner_archives(&self) -> bool {
        !self.matches.is_unknown && self.opened_archives >= self.inner_archives
    }

    fn finding(&self, condition: ArchiveCondition) -> Finding {
        let pattern = escaped_short(self.pattern.as_str().as_bytes());
        if !condition.proves_absence(Place::Inner { is_read: self.has_read_inner_archives() }) {
            let place = if condition.proves_absence(Place::Top) { "an inner archive" } else { "the archive" };
            let message = format!("--require {pattern} cannot be decided, because {place} was not read completely");
            return Finding::new(&code::AUDIT_REQUIRED_UNKNOWN, Location::whole(), message);
        }
        let message = match &self.first_match {
            Some(path) => format!("--require {pattern} matches {path}, but no file with content"),
            None => format!("--require {pattern} matches no member"),
        };
        let mut fix = "Check what the backup job packs. `veritar list` shows the paths in the archive.".to_owned();
        if let Some(advice) = advice_for_required(self.pattern.as_str(), self.matches.inner_pattern.as_deref()) {
            fix = advice;
        } else if self.first_match.is_none()
            && pattern.trim_end_matches('/').contains('/')
            && !pattern.starts_with("**")
        {
            fix += " A pattern with a slash starts at the top of the archive, unless it begins with `**/`.";
        }
        let mut finding = Finding::new(&code::RULE_MISSING, Location::whole(), message);
        finding.fix = Some(fix);
        finding
    }
}
