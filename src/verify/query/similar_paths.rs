//! Collects the paths that the user may have meant, in case the archive has no member with the typed path.

use memchr::memmem::Finder;
use veritar_core::{MAX_PATH_BYTES, base_name, normalized};
use veritar_rule::closest;

/// The most paths that are suggested.
const MAX_SHOWN: usize = 5;

/// The first few paths that resemble a typed one. The case of ASCII letters is ignored.
pub struct SimilarPaths {
    /// Searches for the last component of the typed path, in lower case.
    name: Box<Finder<'static>>,
    /// The latest path in lower case. The buffer is reused.
    lower_case: Vec<u8>,
    with_same_name: Vec<Vec<u8>>,
    containing_name: Vec<Vec<u8>>,
    with_other_spelling: Vec<Vec<u8>>,
    /// The number of similar paths, including those that were not kept.
    count: usize,
}

impl SimilarPaths {
    /// Prepares to collect the paths that resemble `typed`.
    pub fn new(typed: &[u8]) -> Self {
        let name = base_name(&normalized(typed)).to_ascii_lowercase();
        Self {
            name: Box::new(Finder::new(&name).into_owned()),
            lower_case: Vec::new(),
            with_same_name: Vec::new(),
            containing_name: Vec::new(),
            with_other_spelling: Vec::new(),
            count: 0,
        }
    }

    /// Remembers `path` if it is similar.
    pub fn consider(&mut self, path: &[u8]) {
        if self.name.needle().is_empty() || path.len() > MAX_PATH_BYTES {
            return;
        }
        self.lower_case.clear();
        self.lower_case.extend(path.iter().map(u8::to_ascii_lowercase));
        let name = base_name(&self.lower_case);
        let paths = if name == self.name.needle() {
            &mut self.with_same_name
        } else if self.name.find(&self.lower_case).is_some() {
            &mut self.containing_name
        } else if self.may_be_misspelling_of(name) {
            &mut self.with_other_spelling
        } else {
            return;
        };

        self.count += 1;
        if paths.len() < MAX_SHOWN {
            paths.push(path.to_vec());
        }
    }

    /// `name` is in lower case.
    fn may_be_misspelling_of(&self, name: &[u8]) -> bool {
        let typed = self.name.needle();
        // These tests are much faster than the edit distance, and rule out nearly all names.
        if name.len().abs_diff(typed.len()) > 1 || typed.first() != name.first() {
            return false;
        }
        closest(&String::from_utf8_lossy(typed), &[&String::from_utf8_lossy(name)]).is_some()
    }

    /// Whether no path is similar.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns the first few paths, starting with those that have the same file name.
    pub fn best(&self) -> impl Iterator<Item = &[u8]> {
        let paths = self.with_same_name.iter().chain(&self.containing_name).chain(&self.with_other_spelling);
        paths.take(MAX_SHOWN).map(Vec::as_slice)
    }

    /// Returns the number of similar paths that [`Self::best`] leaves out.
    pub fn omitted(&self) -> usize {
        self.count.saturating_sub(MAX_SHOWN)
    }
}
