//! Content that is read in any order, by several threads, without a map.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use veritar_core::{to_u64, to_usize};

/// A disk loses this much at a time.
const SECTOR_BYTES: usize = 4096;

/// Content of a known size.
pub trait ReadAt: Sync {
    /// Its size.
    fn size(&self) -> u64;

    /// Fills `buffer` from `offset`. The caller stays inside the content.
    ///
    /// # Errors
    /// It could not be read.
    fn read_inside(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Fills `buffer` from `offset`, with zeros from `end` or the end of the content on.
    ///
    /// # Errors
    /// It could not be read.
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

/// A regular file.
pub struct SizedFile {
    file: File,
    bytes: u64,
    is_tolerant: bool,
}

impl SizedFile {
    /// The file with the size that it has now.
    ///
    /// # Errors
    /// Its size is unknown.
    pub fn new(file: File) -> io::Result<Self> {
        Ok(Self { bytes: file.metadata()?.len(), file, is_tolerant: false })
    }

    /// Opens a file whose unreadable sectors read as zeros: for callers that check what they read by checksums.
    ///
    /// # Errors
    /// It cannot be opened, or is no regular file.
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

/// Halves a range that cannot be read, down to its sectors.
fn read_sectors(offset: u64, buffer: &mut [u8], read: &dyn Fn(u64, &mut [u8]) -> io::Result<()>) -> io::Result<()> {
    match read(offset, buffer) {
        Err(error) if error.raw_os_error() == Some(libc::EIO) => {}
        result => return result,
    }
    let in_first = SECTOR_BYTES - to_usize(offset % to_u64(SECTOR_BYTES));
    if buffer.len() <= in_first {
        buffer.fill(0);
        return Ok(());
    }
    let middle = in_first + (buffer.len() - in_first) / 2 / SECTOR_BYTES * SECTOR_BYTES;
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
