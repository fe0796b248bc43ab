//! Provides random access to content, from several threads and without a memory map.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use veritar_core::{to_u64, to_usize};

/// The unit in which a failing disk loses data.
const SECTOR_BYTES: usize = 4096;

/// Content of a known size that can be read at any offset.
pub trait ReadAt: Sync {
    /// Returns the size in bytes.
    fn size(&self) -> u64;

    /// Fills `buffer` from `offset`. The range must lie within the content.
    ///
    /// # Errors
    /// The content could not be read.
    fn read_inside(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Fills `buffer` from `offset`. Bytes at or beyond `end`, or beyond the end of the content, are set to zero.
    ///
    /// # Errors
    /// The content could not be read.
    fn read_padded(&self, offset: u64, end: u64, buffer: &mut [u8]) -> io::Result<()> {
        let inside = to_usize(end.min(self.size()).saturating_sub(offset)).min(buffer.len());
        let (inside, padding) = buffer.split_at_mut(inside);
        padding.fill(0);
        if inside.is_empty() { Ok(()) } else { self.read_inside(offset, inside) }
    }
}

impl ReadAt for &[u8] {
    fn size(&self) -> u64 {
        to_u64(self.len())
    }

    fn read_inside(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let bytes = self.get(to_usize(offset)..).and_then(|rest| rest.get(..buffer.len()));
        buffer.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }
}

/// A regular file, with the size that it had when it was opened.
pub struct SizedFile {
    file: File,
    bytes: u64,
    /// Whether unreadable sectors are read as zeros instead of causing an error.
    is_tolerant: bool,
}

impl SizedFile {
    /// Wraps an open file, and records its current size.
    ///
    /// # Errors
    /// The size cannot be determined.
    pub fn new(file: File) -> io::Result<Self> {
        Ok(Self { bytes: file.metadata()?.len(), file, is_tolerant: false })
    }

    /// Opens a file so that unreadable sectors are read as zeros. The caller must verify the content with checksums.
    ///
    /// # Errors
    /// The file cannot be opened, or is not a regular file.
    pub fn tolerant(path: &Path) -> io::Result<Self> {
        // Opening a pipe could block.
        if !std::fs::metadata(path)?.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        Ok(Self { is_tolerant: true, ..Self::new(File::open(path)?)? })
    }
}

impl ReadAt for SizedFile {
    fn size(&self) -> u64 {
        self.bytes
    }

    fn read_inside(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let read = |offset, buffer: &mut [u8]| self.file.read_exact_at(buffer, offset);
        if self.is_tolerant { read_sectors(offset, buffer, &read) } else { read(offset, buffer) }
    }
}

/// Reads a range, and fills its unreadable sectors with zeros. After an I/O error, the range is bisected until the bad
/// sectors are isolated.
fn read_sectors(offset: u64, buffer: &mut [u8], read: &dyn Fn(u64, &mut [u8]) -> io::Result<()>) -> io::Result<()> {
    match read(offset, buffer) {
        Err(error) if error.raw_os_error() == Some(libc::EIO) => {}
        result => return result,
    }
    let first_sector_bytes = SECTOR_BYTES - to_usize(offset % to_u64(SECTOR_BYTES));
    if buffer.len() <= first_sector_bytes {
        buffer.fill(0);
        return Ok(());
    }

    // Split near the middle, at a sector boundary.
    let further_sectors = (buffer.len() - first_sector_bytes) / SECTOR_BYTES;
    let middle = first_sector_bytes + further_sectors / 2 * SECTOR_BYTES;
    let (first, second) = buffer.split_at_mut(middle);
    read_sectors(offset, first, read)?;
    read_sectors(offset + to_u64(middle), second, read)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_unreadable_sector_is_lost() {
        let disk = |offset: u64, buffer: &mut [u8]| {
            buffer.fill(1);
            let is_bad = offset < 12_288 && offset + to_u64(buffer.len()) > 8192;
            if is_bad { Err(io::Error::from_raw_os_error(libc::EIO)) } else { Ok(()) }
        };
        let mut buffer = vec![2; 30_000];
        read_sectors(100, &mut buffer, &disk).unwrap();
        assert!(buffer == [vec![1; 8092], vec![0; 4096], vec![1; 17_812]].concat());
    }
}
