//! Matches the patterns of `--require` with the matcher of the rules.
//!
//! Unlike in a rule file, a name without a slash matches in any directory, and a directory includes its content.

use veritar_core::{composed, inner_archive_splits, is_attribute_file, normalized, unescaped};

use crate::matcher::Matcher;
use crate::pattern::{Component, Pattern, Target};

/// A pattern that must match a file with content.
#[derive(Debug, Clone)]
pub struct RequiredPattern {
    typed: String,
    pattern: Pattern,
    /// Its readings as `ARCHIVE!MEMBER`.
    inner: Vec<(Pattern, RequiredPattern)>,
}

impl RequiredPattern {
    /// Parses a pattern as the user has typed it.
    ///
    /// # Errors
    /// Returns a message if the pattern is invalid.
    pub fn new(typed: &str) -> Result<Self, String> {
        let parse_parts = |(archive, member)| {
            Some((parse(str::from_utf8(archive).ok()?).ok()?, Self::new(str::from_utf8(member).ok()?).ok()?))
        };
        let inner = inner_archive_splits(typed.as_bytes()).filter_map(parse_parts).collect();
        Ok(Self { typed: typed.to_owned(), pattern: parse(typed)?.with_descendants(), inner })
    }

    /// Returns the rest of the pattern, if it names the inner archive at a normalised path.
    pub fn inside(&self, path: &[u8]) -> Option<&Self> {
        if self.inner.is_empty() {
            return None;
        }
        let mut matcher = Matcher::from_patterns(self.inner.iter().map(|(archive, _)| archive.clone()).enumerate());
        let (_, rest) = self.inner.get(*matching(&mut matcher, path).first()?)?;
        Some(rest)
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

/// Parses a glob, which may also be a path as `veritar list` prints it.
fn parse(typed: &str) -> Result<Pattern, String> {
    let components: Vec<String> = typed.split('/').map(with_single_stars).collect();
    let printed = if typed.contains(['\\', '[', '{']) { unescaped(typed.as_bytes()) } else { None };
    let mut pattern = match Pattern::parse(typed.to_owned()).or_else(|_| Pattern::parse(components.join("/"))) {
        Ok(pattern) => pattern,
        Err(_) if printed.is_some() && (typed.contains('\\') || typed.contains(']')) && !typed.contains('*') => {
            Pattern { text: typed.to_owned(), alternatives: Vec::new(), at_top: Vec::new() }
        }
        Err(error) => {
            let help = error.help.map(|help| format!("; {help}")).unwrap_or_default();
            return Err(format!("invalid pattern {typed:?}: {}{help}", error.message));
        }
    };
    if let Some(path) = printed {
        let path = composed(&normalized(&path)).into_owned();
        pattern
            .alternatives
            .push(path.split(|byte| *byte == b'/').map(|name| Component::Literal(name.into())).collect());
    }
    let is_name = !typed.trim_end_matches('/').contains('/');
    Ok(if is_name { pattern.at_any_depth() } else { pattern })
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
pub struct RequiredMatcher {
    files: Matcher,
    archives: Option<Matcher>,
}

impl RequiredMatcher {
    /// Prepares to match `patterns`.
    pub fn new(patterns: &[RequiredPattern]) -> Self {
        let mut archives = Vec::new();
        for (index, required) in patterns.iter().enumerate() {
            archives.extend(required.inner.iter().map(|(archive, _)| (index, archive.clone())));
        }
        Self {
            files: Matcher::from_patterns(patterns.iter().map(|required| required.pattern.clone()).enumerate()),
            archives: (!archives.is_empty()).then(|| Matcher::from_patterns(archives.into_iter())),
        }
    }

    /// Returns the indexes of the patterns that match a normalised path.
    pub fn matches(&mut self, path: &[u8]) -> Vec<usize> {
        matching(&mut self.files, path)
    }

    /// Returns the indexes of the patterns that name the inner archive at a normalised path.
    pub fn matches_of_archive(&mut self, path: &[u8]) -> Vec<usize> {
        self.archives.as_mut().map(|archives| matching(archives, path)).unwrap_or_default()
    }
}

fn matching(matcher: &mut Matcher, path: &[u8]) -> Vec<usize> {
    let mut indexes = Vec::new();
    for matched in matcher.matches(&composed(path)).patterns {
        if let Target::Rule(index) = matched.target
            && indexes.last() != Some(&index)
        {
            indexes.push(index);
        }
    }
    indexes
}
