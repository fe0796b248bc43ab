//! Computes the checksum of a file that is only recorded as a precaution, before any rule set has asked for it.
//!
//! [`member_probe`](super::member_probe) gives the same result. Most files of most archives are such files, though, and
//! running a probe for each would take longer than all other work for a small file.

use crate::crc32c;

/// A file whose CRC-32C is being computed.
#[derive(Debug, Default)]
pub struct EarlyFile {
    /// The place of the file in the table. An incomplete file has none.
    pub row: Option<FileRow>,
    pub(super) crc32c: u32,
}

/// The position of a file in [`ArchiveFiles`](super::ArchiveFiles).
#[derive(Debug, Clone, Copy)]
pub struct FileRow(pub(super) usize);

impl EarlyFile {
    /// Begins a file that is already in the table.
    pub fn at(row: FileRow) -> Self {
        Self { row: Some(row), crc32c: 0 }
    }

    /// Takes the next piece of the content.
    pub fn update(&mut self, bytes: &[u8]) {
        self.crc32c = crc32c::append(self.crc32c, bytes);
    }
}

/// A recorded file that has no digests yet.
#[derive(Debug, Clone, Copy)]
pub struct UnhashedFile<'t> {
    /// The place of the file in the table.
    pub row: FileRow,
    /// The offset of its member.
    pub offset: u64,
    /// Its normalised path.
    pub path: &'t [u8],
    /// Its size, if the header states it.
    pub size: Option<u64>,
}
