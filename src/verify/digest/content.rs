//! Computes the content digest of an archive.
//!
//! The content digest is one SHA-256 over the kind, path, size, link target and digests of each member, in order. It
//! does not depend on compression, encryption, owners, modes or times.

use std::io::Write as _;

use sha2::{Digest as _, Sha256};
use veritar_core::{Entry, EntryKind};

use super::Digests;

/// Computes the content digest. Members without content, such as directories, are included.
#[derive(Debug, Clone, Default)]
pub struct ContentHasher(Sha256);

impl ContentHasher {
    /// Encodes the metadata of a member for hashing: its kind, path, size and link target, each followed by NUL.
    #[must_use]
    pub fn record(entry: &Entry<'_>) -> Vec<u8> {
        let mut record = Vec::with_capacity(entry.path.len() + entry.link.len() + 32);
        let kind = if entry.kind == EntryKind::Contiguous { EntryKind::File } else { entry.kind };
        for field in [kind.as_str().as_bytes(), b"\0", entry.path, b"\0"] {
            record.extend_from_slice(field);
        }
        // Writing to memory cannot fail.
        let _ = write!(record, "{}", entry.size);
        for field in [&b"\0"[..], entry.link, b"\0"] {
            record.extend_from_slice(field);
        }
        record
    }

    /// Adds a member by its [record](Self::record) and digests.
    pub fn add(&mut self, record: &[u8], digests: Option<&Digests>) {
        self.0.update(record);
        for (name, value) in digests.into_iter().flat_map(Digests::named) {
            self.0.update(name);
            self.0.update(b"=");
            self.0.update(value);
        }
        self.0.update(b"\n");
    }

    /// Returns the content digest of all members that were added.
    #[must_use]
    pub fn finish(self) -> [u8; 32] {
        self.0.finalize().into()
    }
}
