//! Computes the checksum of a file that is only recorded as a precaution, before any rule set has asked for it.
//!
//! [`member_probe`](super::member_probe) gives the same result. Most files of most archives are such files, though, and
//! running a probe for each would take longer than all other work for a small file.

use crate::crc32c;

/// A file whose CRC-32C is being computed.
#[derive(Debug)]
pub struct EarlyFile {
    pub(super) path: Vec<u8>,
    pub(super) size: u64,
    pub(super) offset: u64,
    pub(super) crc32c: u32,
}

impl EarlyFile {
    /// Begins the member at `offset`. `path` must be normalised.
    pub fn new(path: Vec<u8>, size: u64, offset: u64) -> Self {
        Self { path, size, offset, crc32c: 0 }
    }

    /// Takes the next piece of the content.
    pub fn update(&mut self, bytes: &[u8]) {
        self.crc32c = crc32c::append(self.crc32c, bytes);
    }
}
