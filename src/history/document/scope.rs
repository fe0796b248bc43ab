//! Defines the scope of a backup: what the user has asked it to include and to leave out.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{escaped_short, parent_path_str};
use veritar_io::process::MaskedCommand;

use crate::text_or_bytes::TextOrBytes;

/// A description names at most this many differences between two scopes.
const MAX_DESCRIBED: usize = 3;

const COMMAND_DIGITS: usize = 8;

/// The paths and exclusions that the user has given to a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Scope {
    /// The absolute paths that the user named. The list is empty if a command chooses the files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    paths: Vec<TextOrBytes<'static>>,
    /// The patterns that leave something out, with `*` for dates and versions.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    exclusions: BTreeSet<String>,
    /// Whether other file systems were left out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    one_file_system: bool,
    /// A digest of the command without its dates and passwords, which helps to tell the jobs of two databases apart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) command: Option<String>,
    /// The digest that earlier releases gave to a command with passwords. Storing it would let anyone test guesses.
    #[serde(skip)]
    pub(super) unmasked_command: Option<String>,
}

impl Scope {
    /// Adds an absolute path that the user has named.
    pub fn add_path(&mut self, path: &[u8]) {
        self.paths.push(TextOrBytes::of(path).into_owned());
    }

    /// Adds a pattern that leaves something out.
    pub fn add_exclusion(&mut self, pattern: &[u8]) {
        let root = if pattern.starts_with(b"/") { "/" } else { "" };
        self.exclusions.insert(format!("{root}{}", scope_path(pattern)));
    }

    /// Records the command that writes the backup.
    pub fn set_command(&mut self, command: &str) {
        let masked = MaskedCommand::of(command).line;
        self.command = Some(command_digest(&masked));
        self.unmasked_command = (masked != command).then(|| command_digest(command));
    }

    /// Records that other file systems are left out.
    pub fn set_one_file_system(&mut self) {
        self.one_file_system = true;
    }

    /// Whether a backup with this scope has all that one with the `other` scope would have.
    pub fn covers(&self, other: &Self) -> bool {
        let excludes_no_more =
            self.exclusions.is_subset(&other.exclusions) && (other.one_file_system || !self.one_file_system);
        excludes_no_more && self.left_out_paths(other).is_empty()
    }

    /// Whether an exclusion has a wildcard. Such a pattern cannot be matched with the hashed names of a baseline.
    pub fn excludes_by_glob(&self) -> bool {
        self.exclusions.iter().any(|pattern| pattern.contains(['*', '?', '[']))
    }

    /// Whether both scopes leave out the same, whatever their paths.
    pub(super) fn has_same_options(&self, other: &Self) -> bool {
        self.exclusions == other.exclusions && self.one_file_system == other.one_file_system
    }

    /// Returns the paths of `other` that this scope does not include.
    pub(super) fn left_out_paths(&self, other: &Self) -> Vec<Vec<u8>> {
        if self.paths.is_empty() || self.paths == other.paths {
            return Vec::new();
        }
        let own = self.stable_paths();
        let is_included = |path: &Vec<u8>| {
            let path = scope_path(path);
            let mut parents = crate::census::ancestors(&path);
            // A path below one of ours may be on another file system.
            own.contains(&path) || (!self.one_file_system && parents.any(|parent| own.contains(parent)))
        };
        other.paths().filter(|path| !is_included(path)).collect()
    }

    /// Returns the number of paths and options that only one of the two scopes has.
    pub(super) fn distance(&self, other: &Self) -> usize {
        let paths = self.stable_paths().symmetric_difference(&other.stable_paths()).count();
        let exclusions = self.exclusions.symmetric_difference(&other.exclusions).count();
        paths + exclusions + usize::from(self.one_file_system != other.one_file_system)
    }

    /// Returns the patterns and paths that only this scope leaves out, with `*` for dates.
    pub(super) fn omissions(&self, other: &Self) -> Vec<String> {
        let paths = self.left_out_paths(other).into_iter().map(|path| scope_path(&path));
        self.exclusions.difference(&other.exclusions).cloned().chain(paths).collect()
    }

    /// Whether the scopes name different paths, of which some are in the same directory apart from dates.
    pub(super) fn has_neighbours_of(&self, other: &Self) -> bool {
        let parents = |scope: &Self| -> BTreeSet<String> {
            scope.stable_paths().iter().map(|path| parent_path_str(path).to_owned()).collect()
        };
        self.paths != other.paths && !parents(self).is_disjoint(&parents(other))
    }

    /// Names what a backup with this scope lacks of the `other` scope, as in `media, /srv/mail`. The text is escaped.
    pub fn describe_omissions(&self, other: &Self) -> String {
        let exclusions = self.exclusions.difference(&other.exclusions).map(|pattern| pattern.as_bytes().to_vec());
        let mut omissions: Vec<String> =
            exclusions.chain(self.left_out_paths(other)).map(|name| escaped_short(&name)).collect();
        if self.one_file_system && !other.one_file_system {
            omissions.push("other file systems".to_owned());
        }
        if omissions.len() > MAX_DESCRIBED {
            let more = omissions.split_off(MAX_DESCRIBED).len();
            omissions.push(format!("{more} more"));
        }
        omissions.join(", ")
    }

    /// Returns a text that is equal for scopes with [the same options](Self::has_same_options).
    pub(super) fn describe_options(&self) -> String {
        serde_json::json!([self.exclusions, self.one_file_system]).to_string()
    }

    fn paths(&self) -> impl Iterator<Item = Vec<u8>> {
        self.paths.iter().filter_map(|path| path.clone().into_bytes().ok())
    }

    fn stable_paths(&self) -> BTreeSet<String> {
        self.paths().map(|path| scope_path(&path)).collect()
    }
}

fn command_digest(command: &str) -> String {
    let words: Vec<String> = command.split_whitespace().map(|word| scope_path(word.as_bytes())).collect();
    blake3::hash(words.join(" ").as_bytes()).to_hex().chars().take(COMMAND_DIGITS).collect()
}

/// Returns a path or pattern with `*` for its dates, and for the random suffixes that `mktemp` makes.
fn scope_path(path: &[u8]) -> String {
    /// `mktemp` is normally given at least this many places.
    const MIN_RANDOM_CHARS: usize = 6;
    let without_random_suffix = |name: &str| {
        let (stem, suffix) = name.rsplit_once('.')?;
        let is_random = suffix.len() >= MIN_RANDOM_CHARS && suffix.bytes().all(|byte| byte.is_ascii_alphanumeric());
        (is_random && (stem.ends_with("tmp") || stem.ends_with("temp"))).then(|| format!("{stem}.*"))
    };
    let path = String::from_utf8_lossy(path);
    let names: Vec<String> =
        path.split('/').map(|name| without_random_suffix(name).unwrap_or_else(|| name.to_owned())).collect();
    crate::census::stable_path(names.join("/").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scope(paths: &[&str], exclusions: &[&str]) -> Scope {
        let mut scope = Scope::default();
        for path in paths.iter() {
            scope.add_path(path.as_bytes());
        }
        for pattern in exclusions.iter() {
            scope.add_exclusion(pattern.as_bytes());
        }
        scope
    }

    #[test]
    fn a_scope_covers_those_that_include_no_more() {
        let whole = scope(&["/srv"], &[]);
        for narrower in [scope(&["/srv"], &["media"]), scope(&["/srv/a", "/srv/b"], &[])] {
            assert!(whole.covers(&narrower) && !narrower.covers(&whole), "{narrower:?}");
        }
        assert!(!whole.covers(&scope(&["/srv2"], &[])));
        assert!(scope(&["/"], &[]).covers(&whole));

        let mut one_file_system = whole.clone();
        one_file_system.set_one_file_system();
        assert!(whole.covers(&one_file_system) && !one_file_system.covers(&whole));
    }

    #[test]
    fn dates_and_spellings_are_no_change() {
        let monday = scope(&["/dumps/2026/12/21", "/shop-2026-12-21.sql"], &["./log-20261221/", "tmp.Zq81xk"]);
        let tuesday = scope(&["/dumps/2026/12/22", "/shop-2026-12-22.sql"], &["log-20261222", "tmp.a0PPbc"]);
        assert_eq!(monday.distance(&tuesday), 0);
        assert!(tuesday.covers(&monday));
        assert!(!scope(&["/tenant_1"], &[]).covers(&scope(&["/tenant_2"], &[])));
    }
}
