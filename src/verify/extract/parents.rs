//! Keeps the directories that are not selected, because those above a selected member give the target their metadata.
//!
//! They are told apart by their paths in the archive. Stripping can give several of them the same place in the target,
//! and a directory can come before or after its members.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};

use veritar_core::{Attribute, Entry};

/// The memory that is charged for each digest in a set.
const DIGEST_BYTES: usize = 24;

/// The digest of the empty path, which is the top of the archive.
const TOP_DIGEST: u64 = 0;

/// An [`Entry`] that owns its names and attributes.
struct Directory {
    path_digest: u64,
    place: Vec<u8>,
    numbers: Entry<'static>,
    path: Vec<u8>,
    uname: Vec<u8>,
    gname: Vec<u8>,
    attributes: Vec<Attribute>,
}

#[derive(Default)]
pub(super) struct Parents {
    unselected: Vec<Directory>,
    /// The digests of the normalised paths that have a selected member below them.
    in_use: HashSet<u64>,
    path_hasher: RandomState,
}

impl Parents {
    /// Keeps an unselected directory with this normalised `path`. Returns the memory that it takes.
    pub(super) fn keep(&mut self, entry: &Entry<'_>, path: &[u8], place: Vec<u8>) -> usize {
        let of_attribute =
            |attribute: &Attribute| size_of::<Attribute>() + attribute.name.len() + attribute.value.len();
        let attribute_bytes: usize = entry.attributes.iter().map(of_attribute).sum();
        let name_bytes = place.len() + entry.path.len() + entry.uname.len() + entry.gname.len();
        let path_digest = components(path).fold(TOP_DIGEST, |parent, name| self.digest_of_child(parent, name));
        self.unselected.push(Directory {
            path_digest,
            place,
            numbers: Entry { path: b"", uname: b"", gname: b"", link: b"", attributes: &[], ..*entry },
            path: entry.path.to_vec(),
            uname: entry.uname.to_vec(),
            gname: entry.gname.to_vec(),
            attributes: entry.attributes.to_vec(),
        });
        size_of::<Directory>() + name_bytes + attribute_bytes
    }

    /// Records the directories above a selected member with this normalised `path`. Returns the memory that this takes.
    pub(super) fn use_above(&mut self, path: &[u8]) -> usize {
        let known = self.in_use.len();
        let mut directory = TOP_DIGEST;
        for name in components(path) {
            self.in_use.insert(directory);
            directory = self.digest_of_child(directory, name);
        }
        (self.in_use.len() - known) * DIGEST_BYTES
    }

    /// Hashing each prefix as a whole would take quadratic time, and the depth of a path is only checked later.
    fn digest_of_child(&self, parent: u64, name: &[u8]) -> u64 {
        self.path_hasher.hash_one((parent, name))
    }

    /// Returns the directories that have a selected member below them, each with its place.
    pub(super) fn in_use(&self) -> impl Iterator<Item = (Entry<'_>, &[u8])> {
        self.unselected.iter().filter(|directory| self.in_use.contains(&directory.path_digest)).map(|directory| {
            let Directory { place, numbers, path, uname, gname, attributes, .. } = directory;
            (Entry { path, uname, gname, attributes, ..*numbers }, place.as_slice())
        })
    }
}

fn components(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    path.split(|byte| *byte == b'/').filter(|name| !name.is_empty())
}
