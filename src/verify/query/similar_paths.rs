//! Collects the paths that the user may have meant, in case the archive has no member with the typed path.

use veritar_core::{MAX_PATH_BYTES, base_name, normalized};
use veritar_rule::closest;

/// The most paths that are suggested.
const MAX_SHOWN: usize = 5;

/// The first few paths that resemble a typed one. The case of ASCII letters is ignored.
pub struct SimilarPaths {
    /// The last component of the typed path, in lower case.
    name: Vec<u8>,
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
            name,
            with_same_name: Vec::new(),
            containing_name: Vec::new(),
            with_other_spelling: Vec::new(),
            count: 0,
        }
    }

    /// Remembers `path` if it is similar.
    pub fn consider(&mut self, path: &[u8]) {
        if self.name.is_empty() || path.len() > MAX_PATH_BYTES {
            return;
        }
        let paths = if base_name(path).eq_ignore_ascii_case(&self.name) {
            &mut self.with_same_name
        } else if self.is_name_in(path) {
            &mut self.containing_name
        } else if self.may_be_misspelling_of(base_name(path)) {
            &mut self.with_other_spelling
        } else {
            return;
        };

        self.count += 1;
        if paths.len() < MAX_SHOWN {
            paths.push(path.to_vec());
        }
    }

    fn is_name_in(&self, path: &[u8]) -> bool {
        let Some(first) = self.name.first() else { return false };
        let mut starts = memchr::memchr2_iter(*first, first.to_ascii_uppercase(), path);
        starts.any(|start| {
            path.get(start..start + self.name.len()).is_some_and(|part| part.eq_ignore_ascii_case(&self.name))
        })
    }

    fn may_be_misspelling_of(&self, name: &[u8]) -> bool {
        // These tests are much faster than the edit distance, and rule out nearly all names.
        let is_same_letter = |typed: Option<&u8>, real: Option<&u8>| typed.copied() == real.map(u8::to_ascii_lowercase);
        if name.len().abs_diff(self.name.len()) > 1 || !is_same_letter(self.name.first(), name.first()) {
            return false;
        }
        let (typed, name) = (String::from_utf8_lossy(&self.name), String::from_utf8_lossy(name).to_ascii_lowercase());
        closest(&typed, &[&name]).is_some()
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
