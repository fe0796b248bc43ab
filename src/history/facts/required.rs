//! Records which files of an archive match the patterns of `require`, so that a chain can be checked from its records.
//!
//! Records are stored in plain text, so patterns and paths are hashed.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::base_name;

use super::Facts;

/// A list has at most this many files. Those with the smallest hashes are kept, so all archives list the same ones.
const MAX_FILES: usize = 16;

/// The hashes of the name and of the path of a file.
type FileHash = (u32, u32);

/// The matches of each required pattern, by a hash of the pattern.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RequiredFiles(BTreeMap<String, RequiredMatches>);

/// The members that match one required pattern.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RequiredMatches {
    /// The files with content.
    pub present: FileHashes,
    /// The members without content.
    pub empty: FileHashes,
    /// The files that an incremental archive only lists.
    pub unchanged: FileHashes,
    /// The pattern that would match the file in an inner archive. If names are confidential, it has only `*!` for each
    /// level.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inner_pattern: Option<String>,
    /// Whether the pattern leads into an inner archive that was not read completely.
    #[serde(rename = "unknown", skip_serializing_if = "std::ops::Not::not")]
    pub is_unknown: bool,
}

/// A sample of files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct FileHashes {
    /// The hashes of the name and of the path of each file.
    hashes: BTreeSet<FileHash>,
    /// Whether files with greater hashes were left out.
    #[serde(rename = "partial", skip_serializing_if = "std::ops::Not::not")]
    is_partial: bool,
}

fn hash_of(path: &[u8]) -> FileHash {
    let short = |bytes| (crate::census::long_hash(0, bytes) >> u32::BITS) as u32;
    (short(base_name(path)), short(path))
}

fn key_of(pattern: &str) -> String {
    format!("{:016x}", crate::census::long_hash(0, pattern.as_bytes()))
}

impl FileHashes {
    /// Adds the file at a normalised path.
    pub fn add(&mut self, path: &[u8]) {
        self.hashes.insert(hash_of(path));
        if self.hashes.len() > MAX_FILES {
            self.hashes.pop_last();
            self.is_partial = true;
        }
    }

    /// Whether no file is known.
    pub fn is_empty(&self) -> bool {
        self.hashes.is_empty()
    }

    /// Only names are compared, because an increment can rename a directory.
    fn may_have_name(&self, name: u32) -> bool {
        let is_beyond_sample = self.is_partial && self.hashes.last().is_some_and(|(last, _)| name > *last);
        is_beyond_sample || self.hashes.iter().any(|(own, _)| *own == name)
    }
}

/// Returns the advice for a `pattern` without a match, if inner archives may be the reason.
pub fn advice_for_required(pattern: &str, inner_pattern: Option<&str>) -> Option<String> {
    let Some(inner) = inner_pattern else {
        let advice = "With `--nested`, `veritar list` shows the paths in inner archives.";
        return pattern.contains('!').then(|| advice.to_owned());
    };
    let file = if inner.ends_with('!') { pattern.rsplit('!').next().unwrap_or(pattern) } else { "" };
    Some(format!(
        "An inner archive has it, but may be an old copy. If that is the right place, require '{inner}{file}'."
    ))
}

impl RequiredMatches {
    /// Removes the names of inner archives and directories.
    pub fn forget_names(&mut self) {
        self.inner_pattern = self.inner_pattern.as_ref().map(|pattern| "*!".repeat(pattern.matches('!').count()));
    }

    /// Adds a member, which replaces any earlier one with its path.
    pub fn add(&mut self, path: &[u8], has_content: bool) {
        let (own, other) =
            if has_content { (&mut self.present, &mut self.empty) } else { (&mut self.empty, &mut self.present) };
        own.add(path);
        other.hashes.remove(&hash_of(path));
    }
}

impl RequiredFiles {
    /// Sets the matches of a pattern.
    pub fn insert(&mut self, pattern: &str, matches: RequiredMatches) {
        self.0.insert(key_of(pattern), matches);
    }

    /// Returns the pattern that would match in an inner archive, in place of `pattern`.
    pub fn inner_pattern(&self, pattern: &str) -> Option<&str> {
        self.0.get(&key_of(pattern))?.inner_pattern.as_deref()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a full backup and its increments restore a file with content that matches `pattern`. Returns `None` if
    /// one of them was verified without that pattern, or if the file may be in an inner archive that was not read.
    pub fn is_restored_by(chain: &[Facts], pattern: &str) -> Option<bool> {
        let key = key_of(pattern);
        let links = chain.iter().map(|facts| Some((facts.required.0.get(&key)?, facts.listing.is_some())));
        let links: Vec<(&RequiredMatches, bool)> = links.collect::<Option<_>>()?;
        let (newest, _) = links.last()?;

        for (position, (link, _)) in links.iter().enumerate().rev() {
            // An increment without listings deletes nothing.
            let survives = |file: &FileHash| {
                links[position + 1..].iter().all(|(later, has_listings)| {
                    !later.empty.hashes.contains(file) && (!has_listings || later.unchanged.may_have_name(file.0))
                })
            };
            let listed = newest.unchanged.hashes.iter().filter(|(name, _)| link.present.may_have_name(*name));
            if link.present.hashes.iter().chain(listed).any(survives) {
                return Some(true);
            }
        }
        links.iter().all(|(link, _)| !link.is_unknown).then_some(false)
    }
}
