//! Estimates the size of an archive from the file sizes, to check the free space before packing.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::Ordering;

use veritar_core::escaped_path;
use walkdir::WalkDir;

use super::{PackOptions, sparse};

/// The size of a tar header. Content is padded to a multiple of this size.
const BLOCK_BYTES: u64 = 512;
/// Unit of [`Metadata::blocks`](std::os::unix::fs::MetadataExt::blocks).
const STAT_BLOCK_BYTES: u64 = 512;
/// The number of blocks before the content of a member: a pax header, its payload with the nanoseconds of the
/// modification time, and the member header.
const HEADER_BLOCKS: u64 = 3;
/// Files of at least this size are searched for holes. For example, the logs of Docker Swarm take 64 MB and consist
/// mostly of zeros. For smaller files, the search is not worth its cost.
const MIN_HOLE_SEARCH_BYTES: u64 = 32 << 20;
/// The end-of-archive marker, padded to a record.
const RECORD_BLOCKS: u64 = 20;

/// Returns the size of a file without its holes, or `None` if it would not be stored as a sparse file.
fn without_holes(path: &Path, size: u64) -> Option<u64> {
    let file = File::open(path).ok()?;
    let Ok(Some(regions)) = sparse::regions(&file, size, crate::tar::MAX_WRITTEN_REGIONS) else { return None };
    Some(regions.iter().map(|region| region.bytes).sum())
}

/// Estimates the bytes that the content of a regular file takes in the archive.
fn stored_bytes(path: &Path, metadata: &Metadata) -> u64 {
    let mut stored = metadata.len();
    if stored >= MIN_HOLE_SEARCH_BYTES
        && let Some(data_bytes) = without_holes(path, stored)
    {
        stored = data_bytes;
    }
    let allocated = metadata.blocks().saturating_mul(STAT_BLOCK_BYTES).max(STAT_BLOCK_BYTES);
    stored.min(allocated).next_multiple_of(BLOCK_BYTES)
}

/// Estimates the size of the archive of `root`. The estimate excludes holes, and errs on the high side.
///
/// # Errors
/// A directory could not be read, or [`stop`](PackOptions::stop) was set.
pub fn estimate_size(root: &Path, options: &PackOptions<'_>) -> io::Result<u64> {
    let with_path =
        |path: &Path, error: &io::Error| io::Error::new(error.kind(), format!("{}: {error}", escaped_path(path)));
    let device = std::fs::metadata(root).map_err(|error| with_path(root, &error))?.dev();
    let mut bytes = (HEADER_BLOCKS + RECORD_BLOCKS) * BLOCK_BYTES;
    let mut walk = WalkDir::new(root).min_depth(1).into_iter();
    while let Some(entry) = walk.next() {
        if options.stop.is_some_and(|stop| stop.load(Ordering::Relaxed)) {
            return Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted"));
        }
        if let Ok(entry) = &entry
            && is_excluded_by_path(entry.path(), root, options)
        {
            if entry.file_type().is_dir() {
                walk.skip_current_dir();
            }
            continue;
        }
        let (metadata, entry) = match entry.and_then(|entry| Ok((entry.metadata()?, entry))) {
            Ok(found) => found,
            Err(error) => match error.io_error().filter(|cause| cause.kind() != io::ErrorKind::NotFound) {
                Some(cause) => return Err(with_path(error.path().unwrap_or(root), cause)),
                None => continue,
            },
        };

        let is_excluded = options.exclude.contains(&(metadata.dev(), metadata.ino()));
        if entry.file_type().is_dir() && (is_excluded || (options.one_file_system && metadata.dev() != device)) {
            walk.skip_current_dir();
        }
        if !is_excluded {
            let content_bytes = if metadata.is_file() { stored_bytes(entry.path(), &metadata) } else { 0 };
            bytes = bytes.saturating_add(HEADER_BLOCKS * BLOCK_BYTES).saturating_add(content_bytes);
        }
    }
    Ok(bytes)
}

fn is_excluded_by_path(path: &Path, root: &Path, options: &PackOptions<'_>) -> bool {
    options.exclude_paths.is_some_and(|excluded| {
        let below_root = path.strip_prefix(root).unwrap_or(root).as_os_str().as_encoded_bytes();
        excluded.selects(&[&options.prefix, below_root].join(&b'/'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_can_be_interrupted() {
        let (top, stop) = (tempfile::tempdir().unwrap(), true.into());
        std::fs::write(top.path().join("file"), "").unwrap();
        let options = PackOptions { stop: Some(&stop), ..PackOptions::default() };
        assert_eq!(estimate_size(top.path(), &options).unwrap_err().to_string(), "interrupted");
    }
}
