//! Finds the holes of a file.
//!
//! Comparing a file's size with its allocated blocks is not enough, because a preallocated log has all its blocks even
//! if they were never written. The holes are therefore requested from the file system with `SEEK_HOLE`. Linux reports a
//! preallocated range as data while its pages are cached, so the end of the file is also searched for zeros.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

use crate::tar::Region;

/// The smallest saving that justifies a sparse member. Such a member costs a pax header and a block for the map, and
/// verifying the archive reports it.
const MIN_SAVED_BYTES: u64 = 64 << 10;

/// Holes start and end at multiples of this.
const PAGE_BYTES: u64 = 4 << 10;

/// Bytes read at once when searching for zeros from the end.
const SEARCH_BYTES: usize = 64 << 10;

/// Returns the data regions of a file of `size` bytes, or `None` if it should be stored as an ordinary file. There are
/// always fewer than `max_regions`.
pub(super) fn regions(file: &File, size: u64, max_regions: u64) -> io::Result<Option<Vec<Region>>> {
    if size < 2 * MIN_SAVED_BYTES {
        return Ok(None);
    }

    let mut regions = data_regions(file, size)?;
    if let Some(last) = regions.last_mut() {
        last.bytes = without_trailing_zeros(file, *last)?;
    }
    regions.retain(|region| region.bytes > 0);

    let stored: u64 = regions.iter().map(|region| region.bytes).sum();
    if size - stored < MIN_SAVED_BYTES {
        return Ok(None);
    }

    // If there are too many regions, the smallest holes are stored as data.
    let mut max_gap = PAGE_BYTES;
    while regions.len() as u64 >= max_regions {
        regions = merged(&regions, max_gap);
        max_gap *= 2;
    }
    Ok(Some(regions))
}

/// Returns the regions that the file system reports as data, or the whole file if it does not support `SEEK_HOLE`.
fn data_regions(file: &File, size: u64) -> Result<Vec<Region>, Errno> {
    let whole_file = vec![Region { offset: 0, bytes: size }];
    // Most files have no hole, and need only this one call.
    match seek(file, SeekFrom::Hole(0)) {
        Ok(hole) if hole >= size => return Ok(whole_file),
        Ok(_) => {}
        // `NXIO` means that the file has been truncated to 0 bytes in the meantime.
        Err(Errno::INVAL | Errno::OPNOTSUPP | Errno::NOSYS | Errno::NXIO) => return Ok(whole_file),
        Err(error) => return Err(error),
    }

    let mut regions = Vec::new();
    let mut offset = 0;
    while offset < size {
        let start = match seek(file, SeekFrom::Data(offset)) {
            Ok(start) if start < size => start,
            // The rest is a hole.
            Ok(_) | Err(Errno::NXIO) => break,
            Err(error) => return Err(error),
        };
        // The file may have grown; only `size` bytes are stored.
        let end = seek(file, SeekFrom::Hole(start))?.min(size);
        if end <= start {
            break;
        }
        regions.push(Region { offset: start, bytes: end - start });
        offset = end;
    }
    Ok(regions)
}

/// Returns the length of a region without the zero pages at its end. The region is read backwards. The first read is
/// small, because most files do not end in zeros.
fn without_trailing_zeros(file: &File, region: Region) -> io::Result<u64> {
    let mut buffer = vec![0; 512];
    let mut bytes = region.bytes;
    while bytes > 0 {
        let length = bytes.min(buffer.len() as u64);
        let part = &mut buffer[..usize::try_from(length).unwrap_or_default()];
        let read = file.read_at(part, region.offset + bytes - length)?;
        // The file shrank, which is reported when its content is read.
        if read < part.len() {
            break;
        }
        // The compiler vectorises `fold`, but would not vectorise `any`.
        let has_data = part.iter().fold(0, |bits, byte| bits | byte) != 0;
        if has_data {
            let data_bytes = part.iter().rposition(|byte| *byte != 0).map_or(0, |last| last as u64 + 1);
            bytes = bytes - length + data_bytes;
            break;
        }
        bytes -= length;
        buffer.resize(SEARCH_BYTES, 0);
    }
    Ok(bytes.next_multiple_of(PAGE_BYTES).min(region.bytes))
}

/// Merges regions with at most `max_gap` bytes between them.
fn merged(regions: &[Region], max_gap: u64) -> Vec<Region> {
    let mut merged: Vec<Region> = Vec::new();
    for region in regions {
        match merged.last_mut() {
            Some(last) if region.offset - (last.offset + last.bytes) <= max_gap => {
                last.bytes = region.offset + region.bytes - last.offset;
            }
            _ => merged.push(*region),
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regions_with_small_gaps_are_merged() {
        let region = |offset, bytes| Region { offset, bytes };
        let regions = [region(0, 10), region(20, 10), region(100, 1)];
        assert_eq!(merged(&regions, 10), [region(0, 30), region(100, 1)]);
        assert_eq!(merged(&regions, 70), [region(0, 101)]);
        assert_eq!(merged(&regions, 9), regions);
    }
}
