//! Matches the patterns of `--require` with the matcher of the rules.
//!
//! Unlike in a rule file, a name without a slash matches in any directory, and a directory includes its content.

use veritar_core::composed;

use crate::content_index::is_attribute_file;
use crate::matcher::Matcher;
use crate::pattern::{Pattern, Target};

/// A pattern that must match a file with content.
#[derive(Debug, Clone)]
pub struct RequiredPattern {
    typed: String,
    pattern: Pattern,
}

impl RequiredPattern {
    /// Parses a pattern as the user has typed it.
    ///
    /// # Errors
    /// Returns a message if the pattern is invalid.
    pub fn new(typed: &str) -> Result<Self, String> {
        let components: Vec<String> = typed.split('/').map(with_single_stars).collect();
        let pattern = Pattern::parse(typed.to_owned()).or_else(|_| Pattern::parse(components.join("/")));
        let pattern = pattern.map_err(|error| {
            let help = error.help.map(|help| format!("; {help}")).unwrap_or_default();
            format!("invalid pattern {typed:?}: {}{help}", error.message)
        })?;
        let is_name = !typed.trim_end_matches('/').contains('/');
        let pattern = if is_name { pattern.at_any_depth() } else { pattern };
        Ok(Self { typed: typed.to_owned(), pattern: pattern.with_descendants() })
    }

    /// Returns the pattern as it was typed.
    pub fn as_str(&self) -> &str {
        &self.typed
    }

    /// Whether the content of a matching file counts. The attributes that macOS stores only do if they were asked for.
    pub fn accepts_content_of(&self, path: &[u8]) -> bool {
        !is_attribute_file(path) || self.typed.contains("._")
    }
}

/// Options accept `a**` for `a*`, which a rule file refuses.
fn with_single_stars(component: &str) -> String {
    let mut text = component.to_owned();
    while component != "**" && text.contains("**") {
        text = text.replace("**", "*");
    }
    text
}

/// Matches paths against several required patterns at once.
pub struct RequiredMatcher(Matcher);

impl RequiredMatcher {
    /// Prepares to match `patterns`.
    pub fn new(patterns: &[RequiredPattern]) -> Self {
        Self(Matcher::from_patterns(patterns.iter().map(|required| required.pattern.clone()).enumerate()))
    }

    /// Returns the indexes of the patterns that match a normalised path.
    pub fn matches(&mut self, path: &[u8]) -> Vec<usize> {
        let mut indexes = Vec::new();
        for matched in self.0.matches(&composed(path)).patterns {
            if let Target::Rule(index) = matched.target
                && indexes.last() != Some(&index)
            {
                indexes.push(index);
            }
        }
        indexes
    }
}
