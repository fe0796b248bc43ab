//! `veritar list --only`: selects members by patterns, and reports the patterns that select nothing.

use std::ffi::OsString;

use veritar_core::{Charset, clipped_path, escaped_message, normalized};
use veritar_verify::NamePattern;

use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

/// The patterns of `--only`. If there are none, all members are selected.
#[derive(Default)]
pub(super) struct Selection(Vec<Pattern>);

struct Pattern {
    typed: OsString,
    compiled: NamePattern,
    has_matched: bool,
}

impl Selection {
    pub(super) fn new(typed_patterns: &[OsString]) -> Result<Self, CliError> {
        let mut patterns = Vec::new();
        for typed in typed_patterns {
            let compiled = NamePattern::new(typed.as_encoded_bytes(), false)
                .map_err(|invalid| CliError::Usage(format!("--only: {invalid}")))?;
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

    /// Adds the matches of the same patterns in another archive.
    pub(super) fn merge(&mut self, other: &Self) {
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            own.has_matched |= other.has_matched;
        }
    }

    /// Prints an error for each pattern that matched no member, and returns the exit code for them.
    pub(super) fn report_unmatched(&self) -> Exit {
        let mut exit = Exit::Pass;
        for pattern in self.0.iter().filter(|pattern| !pattern.has_matched) {
            let typed = escaped_message(&pattern.typed.to_string_lossy());
            output::print_error(&format!(
                "--only {typed} matches no member; give a complete name or path, or use wildcards as in `'*word*'`"
            ));
            exit = Exit::Fail;
        }
        exit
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
