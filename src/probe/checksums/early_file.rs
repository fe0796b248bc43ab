//! Computes the checksum of a file that is only recorded as a precaution, before any rule set has asked for it.
//!
//! [`member_probe`](super::member_probe) gives the same result. Most files of most archives are such files, though, and
//! running a probe for each would take longer than all other work for a small file.

use veritar_core::{Entry, normalized};

use super::table::FileHeader;
use crate::crc32c;

/// A file whose CRC-32C is being computed.
#[derive(Debug, Default)]
pub struct EarlyFile {
    pub(super) path: Vec<u8>,
    pub(super) header: FileHeader,
    pub(super) crc32c: u32,
}

impl EarlyFile {
    /// Returns the normalised path.
    pub fn path(&self) -> &[u8] {
        &self.path
    }

    /// Begins the file `entry`, and reuses the memory of the previous one.
    pub fn begin(&mut self, entry: &Entry<'_>) {
        normalized(entry.path).as_ref().clone_into(&mut self.path);
        self.header = FileHeader::of(entry);
        self.crc32c = 0;
    }

    /// Returns the offset of its member.
    pub fn offset(&self) -> u64 {
        self.header.offset
    }

    /// Whether `entry` has the same offset, path and size.
    pub fn is(&self, entry: &Entry<'_>) -> bool {
        let FileHeader { offset, size, .. } = FileHeader::of(entry);
        (offset, size) == (self.header.offset, self.header.size) && *normalized(entry.path) == self.path
    }

    /// Takes the next piece of the content.
    pub fn update(&mut self, bytes: &[u8]) {
        self.crc32c = crc32c::append(self.crc32c, bytes);
    }
}
