//! Finds the directories that an archive has, but without any file. An unmounted disk leaves such a directory, whereas
//! one that was removed on purpose is gone.

use std::collections::BTreeSet;

use crate::census::items::Census;
use crate::census::place::Place;
use crate::census::selection::MAX_NAME_BYTES;

/// A census lists at most this many empty directories and tables. The loss of a further one is only a warning.
pub(in crate::census) const MAX_EMPTY_ITEMS: usize = 16_384;

/// Collects the directories that no member of their own follows.
#[derive(Debug, Default)]
pub(super) struct EmptyDirectories {
    /// The normalised path of the previous member, if that is a directory.
    open: Option<Vec<u8>>,
    candidates: Vec<Vec<u8>>,
}

impl EmptyDirectories {
    pub(super) fn add_directory(&mut self, path: &[u8]) {
        self.add_member(path);
        self.open = (!path.is_empty() && path.len() <= MAX_NAME_BYTES).then(|| path.to_vec());
    }

    pub(super) fn add_member(&mut self, path: &[u8]) {
        let Some(open) = self.open.take() else { return };
        let is_inside = matches!(path.strip_prefix(open.as_slice()), Some([b'/', ..]));
        if !is_inside && self.candidates.len() < MAX_EMPTY_ITEMS {
            self.candidates.push(open);
        }
    }

    /// Returns their names as items. The files of a directory can also come later, so the `census` has the last word.
    pub(super) fn names(mut self, place: &mut Place, census: &Census) -> BTreeSet<String> {
        self.add_member(b"");
        let mut names = BTreeSet::new();
        for path in self.candidates {
            place.move_to(&path);
            if !place.innermost().is_volatile() && !census.items.contains_key(place.name()) {
                names.insert(place.name().to_owned());
            }
        }
        names
    }
}
