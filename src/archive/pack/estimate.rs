//! Estimates the size of an archive from the file sizes, to check the free space before packing.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::Ordering;

use veritar_core::{Limits, escaped_path};

use super::{PackOptions, sparse};

/// Size of a tar header; content is padded to a multiple of it.
const BLOCK_BYTES: u64 = 512;
/// Unit of [`Metadata::blocks`](std::os::unix::fs::MetadataExt::blocks).
const STAT_BLOCK_BYTES: u64 = 512;
/// The member's header, and a pax header with its payload, which every file needs for its nanoseconds.
const HEADER_BLOCKS: u64 = 3;
/// From this size on, holes are searched for: the logs of a swarm are 64 MB of which most are zeros. In smaller files, a search would cost more
/// than it tells.
const LOG_BYTES: u64 = 32 << 20;
/// The end-of-archive marker, padded to a record.
const RECORD_BLOCKS: u64 = 20;

/// The size of a file without its holes; `None` if it is stored with them.
fn without_holes(path: &Path, size: u64) -> Option<u64> {
    let regions = sparse::regions(&File::open(path).ok()?, size, Limits::default().sparse_regions).ok()??;
    Some(regions.iter().map(|region| region.bytes).sum())
}

/// Estimates the size of the archive of `root`: rather too high than too low, and without holes.
///
/// # Errors
/// A directory could not be read, or [`stop`](PackOptions::stop) was set.
pub fn estimate_size(root: &Path, options: &PackOptions<'_>) -> io::Result<u64> {
    let with_path = |path: &Path| {
        let path = escaped_path(path).to_string();
        move |error: io::Error| io::Error::new(error.kind(), format!("{path}: {error}"))
    };
    let device = std::fs::metadata(root).map_err(with_path(root))?.dev();
    let mut bytes = (HEADER_BLOCKS + RECORD_BLOCKS) * BLOCK_BYTES;
    let mut directories = vec![root.to_path_buf()];
    while let Some(directory) = directories.pop() {
        if options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed)) {
            return Err(io::Error::other("interrupted"));
        }
        let entries = match std::fs::read_dir(&directory) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(with_path(&directory)(error)),
        };
        for entry in entries {
            let entry = entry.map_err(with_path(&directory))?;
            let metadata = match entry.metadata() {
                Ok(metadata) => metadata,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(with_path(&entry.path())(error)),
            };
            if options.exclude.contains(&(metadata.dev(), metadata.ino())) {
                continue;
            }
            bytes = bytes.saturating_add(HEADER_BLOCKS * BLOCK_BYTES);
            if metadata.is_dir() && (!options.one_file_system || metadata.dev() == device) {
                directories.push(entry.path());
            } else if metadata.is_file() {
                let allocated = metadata.blocks().saturating_mul(STAT_BLOCK_BYTES).max(STAT_BLOCK_BYTES);
                let stored =
                    if metadata.len() < LOG_BYTES { None } else { without_holes(&entry.path(), metadata.len()) };
                let stored = stored.unwrap_or(metadata.len()).min(allocated);
                bytes = bytes.saturating_add(stored.next_multiple_of(BLOCK_BYTES));
            }
        }
    }
    Ok(bytes)
}
