//! Selects members by the glob patterns that users give on the command line.
//!
//! As in `.gitignore`, a pattern without a slash matches a name in any directory, and a pattern with a slash is
//! relative to the root of the archive.

use std::fmt;

use globset::{Candidate, GlobBuilder, GlobSet, GlobSetBuilder};
use veritar_core::{composed, composed_text};

/// Selects the paths of members by glob patterns.
#[derive(Debug, Clone, Default)]
pub struct PathFilter {
    /// The globs that select paths. If there are none, all paths are selected.
    only: Globs,
    excluded: Globs,
    excluded_patterns: Vec<String>,
    /// The globs only ignore the case of ASCII, so other letters are folded in both the pattern and the path.
    folds_case: bool,
}

/// Compiled globs with their texts, which a [`GlobSet`] does not reveal.
#[derive(Debug, Clone, Default)]
struct Globs {
    set: GlobSet,
    texts: Vec<String>,
}

/// A pattern that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct InvalidPattern {
    /// The pattern.
    pub pattern: String,
    /// Why the pattern is invalid.
    pub reason: String,
}

impl fmt::Display for InvalidPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid pattern {:?}: {}", self.pattern, self.reason)
    }
}

impl PathFilter {
    /// Selects the paths that match any pattern in `only` and none in `excluded`. An empty `only` selects all paths. A
    /// pattern that matches a directory also matches everything below it.
    ///
    /// # Errors
    /// Fails if a pattern is invalid.
    pub fn new(only: &[String], excluded: &[String]) -> Result<Self, InvalidPattern> {
        let excluded_patterns = excluded.to_vec();
        let only = globs(only, Descendants::Included, false)?;
        let excluded = globs(excluded, Descendants::Included, false)?;
        Ok(Self { only, excluded, excluded_patterns, folds_case: false })
    }

    /// Returns the patterns that exclude paths.
    pub fn excluded(&self) -> &[String] {
        &self.excluded_patterns
    }

    /// Returns the globs that the patterns were expanded to: those that select paths, and those that exclude paths.
    #[doc(hidden)]
    pub fn globs(&self) -> (&[String], &[String]) {
        let Self { only, excluded, excluded_patterns: _, folds_case: _ } = self;
        (&only.texts, &excluded.texts)
    }

    /// Selects paths that match `pattern`, and nothing below them.
    ///
    /// # Errors
    /// Fails if the pattern is invalid.
    pub fn exactly(pattern: &str, ignore_case: bool) -> Result<Self, InvalidPattern> {
        let pattern =
            if ignore_case { composed_text(pattern).chars().map(folded).collect() } else { pattern.to_owned() };
        let only = globs(&[pattern], Descendants::NotIncluded, ignore_case)?;
        Ok(Self { only, folds_case: ignore_case, ..Self::default() })
    }

    /// Whether a normalised path is excluded. Nothing below such a path is selected either.
    pub(crate) fn excludes(&self, path: &[u8]) -> bool {
        !self.excluded.set.is_empty() && self.excluded.set.is_match_candidate(&Candidate::from_bytes(&*composed(path)))
    }

    /// Whether a normalised path is selected.
    pub fn matches(&self, path: &[u8]) -> bool {
        if self.only.set.is_empty() && self.excluded.set.is_empty() {
            return true;
        }
        let mut path = composed(path);
        if self.folds_case && !path.is_ascii() {
            let mut bytes = Vec::with_capacity(path.len());
            for chunk in path.utf8_chunks() {
                bytes.extend(chunk.valid().chars().map(folded).collect::<String>().bytes());
                bytes.extend(chunk.invalid());
            }
            path = bytes.into();
        }
        let path = Candidate::from_bytes(&*path);
        let is_included = self.only.set.is_empty() || self.only.set.is_match_candidate(&path);
        is_included && !self.excluded.set.is_match_candidate(&path)
    }
}

/// Returns the same letter for all cases of a letter outside ASCII. The detour through upper case joins `ς` and `σ`.
fn folded(letter: char) -> char {
    fn only(mut letters: impl Iterator<Item = char>) -> Option<char> {
        letters.next().filter(|letter| !letter.is_ascii() && letters.next().is_none())
    }
    let upper = only(letter.to_uppercase()).unwrap_or(letter);
    only(upper.to_lowercase()).unwrap_or(letter)
}

/// Says whether a pattern that matches a directory also matches the paths below it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Descendants {
    Included,
    NotIncluded,
}

fn globs(patterns: &[String], descendants: Descendants, ignore_case: bool) -> Result<Globs, InvalidPattern> {
    let mut set = GlobSetBuilder::new();
    let mut texts = Vec::new();
    for pattern in patterns {
        let invalid = |reason: String| InvalidPattern { pattern: pattern.clone(), reason };
        let pattern = &*composed_text(pattern);
        let typed = pattern.strip_prefix("./").unwrap_or(pattern);
        let trimmed = typed.trim_matches('/');
        if trimmed.is_empty() || trimmed == "." {
            return Err(invalid("it is empty; `**` matches every path".to_owned()));
        }

        // A name without a slash can be in any directory, unless `./` anchors it at the root.
        let has_dot_prefix = typed.len() != pattern.len();
        let is_name = !typed.trim_end_matches('/').contains('/') && !has_dot_prefix;
        let exact = if is_name { format!("**/{trimmed}") } else { trimmed.to_owned() };
        let below = (descendants == Descendants::Included).then(|| format!("{exact}/**"));
        for text in std::iter::once(exact).chain(below) {
            let glob = GlobBuilder::new(&text)
                .literal_separator(true)
                .backslash_escape(true)
                .empty_alternates(true)
                .case_insensitive(ignore_case)
                .build();
            set.add(glob.map_err(|error| invalid(error.kind().to_string()))?);
            texts.push(text);
        }
    }
    let set = set
        .build()
        .map_err(|error| InvalidPattern { pattern: patterns.join(" "), reason: error.kind().to_string() })?;
    Ok(Globs { set, texts })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_in_every_directory_and_paths_from_the_root() {
        let filter = |pattern: &str| PathFilter::exactly(pattern, false).unwrap();
        for (pattern, matching, others) in [
            ("hosts", &["hosts", "etc/hosts", "a/b/hosts"][..], &["hosts/x", "etc/hosts2"][..]),
            ("etc/hosts", &["etc/hosts"], &["a/etc/hosts"]),
            ("/hosts", &["hosts"], &["etc/hosts"]),
            ("./hosts", &["hosts"], &["etc/hosts"]),
            ("etc/", &["etc", "a/etc"], &["etc/hosts"]),
            ("*.pem", &["a.pem", "x/y/b.pem"], &["a.pem/c"]),
            ("etc/*", &["etc/a"], &["etc/a/b"]),
            ("etc/**", &["etc/a", "etc/a/b"], &["x/etc/a"]),
            ("{a,b}.txt", &["a.txt", "x/b.txt"], &["c.txt"]),
        ] {
            for path in matching {
                assert!(filter(pattern).matches(path.as_bytes()), "{pattern} {path}");
            }
            for path in others {
                assert!(!filter(pattern).matches(path.as_bytes()), "{pattern} {path}");
            }
        }
        assert!(filter("a*z").matches(b"a\xff\xfez"));
        // macOS stores an accent as a separate combining character.
        for (pattern, path) in [("caf\u{e9}", "x/cafe\u{301}"), ("cafe\u{301}", "x/caf\u{e9}")] {
            assert!(filter(pattern).matches(path.as_bytes()), "{pattern}");
        }
        assert!(!filter("HOSTS").matches(b"hosts") && PathFilter::exactly("HOSTS", true).unwrap().matches(b"hosts"));
        for invalid in ["", "/", "./", "[", "{a"] {
            assert!(PathFilter::exactly(invalid, false).is_err(), "{invalid}");
        }
    }

    #[test]
    fn directories_match_their_content() {
        let filter = PathFilter::new(&["etc".to_owned()], &["*.log".to_owned()]).unwrap();
        for (path, is_selected) in
            [("etc", true), ("etc/a/b", true), ("var/x", false), ("etc/x.log", false), ("etc/x.log/y", false)]
        {
            assert_eq!(filter.matches(path.as_bytes()), is_selected, "{path}");
        }
    }
}
