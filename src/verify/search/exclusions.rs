//! The patterns of `--exclude`.

use veritar_io::ArchivePath;

use crate::compare::members::{InvalidPattern, PathFilter};

/// Excludes paths below the directories that the user named.
#[derive(Debug, Default)]
pub struct Exclusions {
    /// Each pattern, and a filter that matches what it excludes.
    patterns: Vec<(String, PathFilter)>,
    /// The names of the directories that the patterns are relative to.
    roots: Vec<String>,
}

impl Exclusions {
    /// Compiles the patterns.
    ///
    /// # Errors
    /// One of them is invalid.
    pub fn new(patterns: &[String], named: &[ArchivePath]) -> Result<Self, InvalidPattern> {
        let compile = |pattern: &String| Ok((pattern.clone(), PathFilter::new(std::slice::from_ref(pattern), &[])?));
        let patterns = patterns.iter().map(compile).collect::<Result<_, _>>()?;
        Ok(Self { patterns, roots: named.iter().map(ArchivePath::name).collect() })
    }

    /// All patterns.
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        self.patterns.iter().map(|(pattern, _)| pattern.as_str())
    }

    /// The patterns that match a path, which is relative to a named directory.
    pub(crate) fn matching<'a>(&'a self, path: &'a [u8]) -> impl Iterator<Item = &'a str> {
        self.patterns.iter().filter(|(_, filter)| filter.matches(path)).map(|(pattern, _)| pattern.as_str())
    }

    /// The path of a directory relative to the named one that it is in. It ends with a slash, unless it is empty.
    pub(crate) fn relative_path(&self, directory: &ArchivePath) -> Vec<u8> {
        let name = format!("{}/", directory.name().trim_end_matches('/'));
        let below = |root: &String| name.strip_prefix(root.trim_end_matches('/'))?.strip_prefix('/');
        self.roots.iter().find_map(below).unwrap_or_default().as_bytes().to_vec()
    }
}
