//! Applies the patterns of `--exclude-path` to the paths that a directory search finds.

use veritar_io::ArchivePath;

use crate::compare::members::{InvalidPattern, PathFilter};

/// Excludes paths below the directories that the user named.
#[derive(Debug, Clone, Default)]
pub struct Exclusions {
    /// Each pattern, and a filter that matches what it excludes.
    patterns: Vec<(String, PathFilter)>,
    /// The names of the directories that the patterns are relative to.
    roots: Vec<String>,
}

impl Exclusions {
    /// Compiles the patterns. They are relative to the directory that is verified or searched.
    ///
    /// # Errors
    /// Fails if a pattern is invalid.
    pub fn new(patterns: &[String]) -> Result<Self, InvalidPattern> {
        let compile = |pattern: &String| Ok((pattern.clone(), PathFilter::new(std::slice::from_ref(pattern), &[])?));
        let patterns = patterns.iter().map(compile).collect::<Result<_, _>>()?;
        Ok(Self { patterns, roots: Vec::new() })
    }

    /// Makes the patterns relative to the `named` directories, also for a backup further down.
    #[doc(hidden)]
    #[must_use]
    pub fn below(self, named: &[ArchivePath]) -> Self {
        Self { roots: named.iter().map(ArchivePath::name).collect(), ..self }
    }

    /// Returns the patterns as the user gave them.
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        self.patterns.iter().map(|(pattern, _)| pattern.as_str())
    }

    /// Returns the patterns that match `path`, which is relative to a directory that the user named.
    pub(crate) fn matching<'a>(&'a self, path: &'a [u8]) -> impl Iterator<Item = &'a str> {
        self.patterns.iter().filter(|(_, filter)| filter.matches(path)).map(|(pattern, _)| pattern.as_str())
    }

    /// Returns the path of `directory` relative to the named directory that contains it. The path is empty or ends
    /// with a slash.
    pub(crate) fn relative_path(&self, directory: &ArchivePath) -> Vec<u8> {
        let name = format!("{}/", directory.name().trim_end_matches('/'));
        let below = |root: &String| name.strip_prefix(root.trim_end_matches('/'))?.strip_prefix('/');
        self.roots.iter().find_map(below).unwrap_or_default().as_bytes().to_vec()
    }
}
