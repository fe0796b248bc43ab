//! Collects the paths that the user may have meant, in case the archive has no member with the typed path.

use veritar_core::{MAX_PATH_BYTES, base_name, normalized};
use veritar_report::listed_name;

use crate::cli::terminal::output;

/// The most paths that are suggested.
const MAX_SHOWN: usize = 5;

/// The first few paths that resemble a typed one. The case of ASCII letters is ignored.
pub(super) struct SimilarPaths {
    /// The last component of the typed path, in lower case.
    name: Vec<u8>,
    with_same_name: Vec<Vec<u8>>,
    containing_name: Vec<Vec<u8>>,
    /// The number of similar paths, including those that were not kept.
    count: usize,
}

impl SimilarPaths {
    pub(super) fn new(typed: &[u8]) -> Self {
        let name = base_name(&normalized(typed)).to_ascii_lowercase();
        Self { name, with_same_name: Vec::new(), containing_name: Vec::new(), count: 0 }
    }

    /// Remembers `path` if it is similar.
    pub(super) fn consider(&mut self, path: &[u8]) {
        if self.name.is_empty() || path.len() > MAX_PATH_BYTES {
            return;
        }
        let paths = if base_name(path).eq_ignore_ascii_case(&self.name) {
            &mut self.with_same_name
        } else if path.windows(self.name.len()).any(|part| part.eq_ignore_ascii_case(&self.name)) {
            &mut self.containing_name
        } else {
            return;
        };

        self.count += 1;
        if paths.len() < MAX_SHOWN {
            paths.push(path.to_vec());
        }
    }

    /// Prints the paths on standard error, starting with those that have the same file name.
    pub(super) fn print(&self) {
        if self.count == 0 {
            return;
        }
        output::print_note("these members have similar paths:");
        for path in self.with_same_name.iter().chain(&self.containing_name).take(MAX_SHOWN) {
            output::print_message(&format!("  {}", listed_name(path)));
        }
        if self.count > MAX_SHOWN {
            output::print_message(&format!("  and {} more", self.count - MAX_SHOWN));
        }
    }
}
