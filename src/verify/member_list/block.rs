//! Writes and reads the compressed columns of a list.
//!
//! A column is its decoded size and its stored size, each in four bytes with the lowest first, and one zstd frame.

use std::io::{self, Read, Write};

use veritar_core::{to_u64, to_usize};
use zstd_safe::{CCtx, DCtx};

pub(super) const BLOCK_TAG: u8 = 1;
pub(super) const SUMMARY_TAG: u8 = 2;

/// No column is larger, so a damaged size cannot exhaust the memory.
pub(super) const MAX_COLUMN_BYTES: usize = 64 << 20;

/// Every audit pays for the compression, and higher levels save less than a byte for each member.
const LEVEL: i32 = 1;

/// The columns of a block, in the order in which they are stored.
#[derive(Default)]
pub(super) struct Columns<T> {
    /// The paths of the members.
    pub(super) names: T,
    /// The findings and directory listings, which few members have.
    pub(super) notes: T,
    /// The other metadata of each member.
    pub(super) fields: T,
    /// The SHA-256 of each member that has content.
    pub(super) digests: T,
}

impl<T> Columns<T> {
    pub(super) fn all(&self) -> [&T; 4] {
        [&self.names, &self.notes, &self.fields, &self.digests]
    }

    pub(super) fn all_mut(&mut self) -> [&mut T; 4] {
        [&mut self.names, &mut self.notes, &mut self.fields, &mut self.digests]
    }
}

pub(super) fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "its stored list is malformed; run the command without --results")
}

/// Compresses columns.
#[derive(Default)]
pub(super) struct ColumnWriter {
    context: CCtx<'static>,
    frame: Vec<u8>,
}

impl ColumnWriter {
    pub(super) fn write(&mut self, out: &mut dyn Write, column: &[u8]) -> io::Result<()> {
        if column.len() > MAX_COLUMN_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let frame = first_bytes(&mut self.frame, zstd_safe::compress_bound(column.len()));
        let compressed = self.context.compress(frame, column, LEVEL);
        let stored_bytes = compressed.map_err(|code| io::Error::other(zstd_safe::get_error_name(code)))?;
        for size in [column.len(), stored_bytes] {
            out.write_all(&u32::try_from(size).map_err(io::Error::other)?.to_le_bytes())?;
        }
        out.write_all(first_bytes(&mut self.frame, stored_bytes))
    }
}

/// A column that has been read, and is only decoded on demand. Its buffers are reused for the next block.
#[derive(Default)]
pub(super) struct StoredColumn {
    frame: Vec<u8>,
    frame_bytes: usize,
    decoded: Vec<u8>,
    decoded_bytes: usize,
}

impl StoredColumn {
    pub(super) fn read(&mut self, input: &mut dyn Read) -> io::Result<()> {
        let mut read_size = |max_bytes: usize| {
            let mut bytes = [0; 4];
            input.read_exact(&mut bytes)?;
            let size = u64::from(u32::from_le_bytes(bytes));
            if size <= to_u64(max_bytes) { Ok(to_usize(size)) } else { Err(malformed()) }
        };
        self.decoded_bytes = read_size(MAX_COLUMN_BYTES)?;
        self.frame_bytes = read_size(zstd_safe::compress_bound(self.decoded_bytes))?;
        input.read_exact(first_bytes(&mut self.frame, self.frame_bytes))
    }

    pub(super) fn decode(&mut self, context: &mut DCtx<'_>) -> io::Result<&[u8]> {
        let decoded = first_bytes(&mut self.decoded, self.decoded_bytes);
        let frame = first_bytes(&mut self.frame, self.frame_bytes);
        if context.decompress(decoded, frame) == Ok(self.decoded_bytes) { Ok(decoded) } else { Err(malformed()) }
    }
}

/// Returns the start of a buffer, which grows if necessary. It never shrinks, so it is not zeroed again.
fn first_bytes(buffer: &mut Vec<u8>, length: usize) -> &mut [u8] {
    if buffer.len() < length {
        buffer.resize(length, 0);
    }
    buffer.get_mut(..length).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_that_could_not_be_read_back_is_not_written() {
        let written = ColumnWriter::default().write(&mut io::sink(), &vec![0; MAX_COLUMN_BYTES + 1]);
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }
}
