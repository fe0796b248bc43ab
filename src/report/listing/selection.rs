//! `veritar list --only`: selects members by patterns, and remembers which patterns have matched.

use std::ffi::{OsStr, OsString};

use veritar_core::{Charset, clipped_path, inner_archive_splits, normalized};
use veritar_verify::{InvalidPattern, NamePattern};

/// The patterns of `--only`. If there are none, all members are selected.
#[derive(Default)]
pub struct ListingSelection(Vec<Pattern>);

struct Pattern {
    typed: OsString,
    compiled: NamePattern,
    has_matched: bool,
}

impl ListingSelection {
    /// Compiles the patterns as the user typed them.
    pub fn new(typed_patterns: &[OsString]) -> Result<Self, InvalidPattern> {
        let mut patterns = Vec::new();
        for typed in typed_patterns {
            let compiled = NamePattern::new(typed.as_encoded_bytes(), false)?;
            patterns.push(Pattern { typed: typed.clone(), compiled, has_matched: false });
        }
        Ok(Self(patterns))
    }

    /// Returns whether the member at `path` is selected, and remembers which patterns have matched.
    pub(super) fn select(&mut self, path: &[u8], charset: Option<Charset>) -> bool {
        if self.0.is_empty() {
            return true;
        }
        let path = normalized(path);
        let decoded = charset.and_then(|charset| charset.decode(&path));

        let mut is_selected = false;
        for pattern in &mut self.0 {
            if pattern.selects(&path) || decoded.as_ref().is_some_and(|path| pattern.selects(path.as_bytes())) {
                pattern.has_matched = true;
                is_selected = true;
            }
        }
        is_selected
    }

    /// Like [`Self::select`], for a path such as `inner.tar!file`. A pattern can also match either part.
    pub(super) fn select_inner(&mut self, path: &[u8], charset: Option<Charset>) -> bool {
        let mut is_selected = self.select(path, charset);
        for (archive, member) in inner_archive_splits(path) {
            is_selected |= self.select(archive, charset) | self.select(member, charset);
        }
        is_selected
    }

    /// Whether a pattern can only be meant for a member of an inner archive.
    pub fn names_inner_archive(&self) -> bool {
        self.0.iter().any(|pattern| pattern.compiled.names_inner_archive())
    }

    pub(super) fn leads_into(&self, path: &[u8]) -> bool {
        self.0.iter().any(|pattern| pattern.compiled.leads_into(&normalized(path)))
    }

    /// Adds the matches of the same patterns in another archive.
    pub fn merge(&mut self, other: &Self) {
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            own.has_matched |= other.has_matched;
        }
    }

    /// Returns the patterns that have matched no member.
    pub fn unmatched(&self) -> impl Iterator<Item = &OsStr> {
        self.0.iter().filter(|pattern| !pattern.has_matched).map(|pattern| pattern.typed.as_os_str())
    }
}

impl Pattern {
    /// Whether the pattern matches `path` or one of the directories above it.
    fn selects(&self, path: &[u8]) -> bool {
        // The path is clipped so that an absurdly deep one cannot demand any number of comparisons.
        let slashes = clipped_path(path).iter().enumerate().filter(|(_, byte)| **byte == b'/');
        let mut directories = slashes.filter_map(|(offset, _)| path.get(..offset));
        self.compiled.matches(path) || directories.any(|directory| self.compiled.matches(directory))
    }
}
