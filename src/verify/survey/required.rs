//! Checks that patterns match files with content.

use std::collections::HashSet;
use std::sync::Arc;

use veritar_core::{Entry, EntryKind, Finding, Location, clipped_path, code, escaped_short, normalized};
use veritar_history::{RequiredFiles, RequiredMatches};

use crate::compare::members::PathFilter;

/// With more empty files than this, no hard link counts as content.
const MAX_EMPTY_FILES: usize = 1 << 20;

struct Requirement {
    pattern: String,
    filter: Arc<PathFilter>,
    matches: RequiredMatches,
    first_match: Option<String>,
}

/// A pattern as typed and compiled.
pub type RequiredPattern = (String, Arc<PathFilter>);

pub(super) struct RequiredPaths {
    requirements: Vec<Requirement>,
    /// The hashes of the paths of members without content.
    empty: HashSet<u64>,
}

impl RequiredPaths {
    pub(super) fn new(patterns: Vec<RequiredPattern>) -> Self {
        let requirement =
            |(pattern, filter)| Requirement { pattern, filter, matches: RequiredMatches::default(), first_match: None };
        Self { requirements: patterns.into_iter().map(requirement).collect(), empty: HashSet::new() }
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
        if !has_content && !self.requirements.is_empty() && self.empty.len() < MAX_EMPTY_FILES {
            self.empty.insert(self.hash(path));
        }
        for requirement in self.requirements.iter_mut().filter(|requirement| requirement.filter.matches(path)) {
            let path = clipped_path(path);
            requirement.first_match.get_or_insert_with(|| escaped_short(path));
            requirement.matches.add(path, has_content);
        }
    }

    pub(super) fn add_unchanged(&mut self, path: &[u8]) {
        for requirement in self.requirements.iter_mut().filter(|requirement| requirement.filter.matches(path)) {
            requirement.matches.unchanged.add(clipped_path(path));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.requirements.is_empty()
    }

    /// Forgets all members so far.
    pub(super) fn clear(&mut self) {
        *self = Self::new(self.requirements.drain(..).map(|own| (own.pattern, own.filter)).collect());
    }

    pub(super) fn matches(&self) -> RequiredFiles {
        let mut files = RequiredFiles::default();
        for requirement in &self.requirements {
            files.insert(&requirement.pattern, requirement.matches.clone());
        }
        files
    }

    pub(super) fn check(&self) -> (usize, Vec<Finding>) {
        let unmet = self.requirements.iter().filter(|requirement| requirement.matches.present.is_empty());
        (self.requirements.len(), unmet.map(Requirement::finding).collect())
    }
}

impl Requirement {
    fn finding(&self) -> Finding {
        let pattern = escaped_short(self.pattern.as_bytes());
        let message = match &self.first_match {
            Some(path) => format!("--require {pattern} matches {path}, but no file with content"),
            None => format!("--require {pattern} matches no member"),
        };
        let mut fix = "Check what the backup job packs. `veritar list` shows the paths in the archive.".to_owned();
        if self.first_match.is_none() && pattern.trim_end_matches('/').contains('/') && !pattern.starts_with("**") {
            fix += " A pattern with a slash starts at the top of the archive, unless it begins with `**/`.";
        }
        let mut finding = Finding::new(&code::RULE_MISSING, Location::whole(), message);
        finding.fix = Some(fix);
        finding
    }
}
