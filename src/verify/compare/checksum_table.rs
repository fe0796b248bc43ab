//! Stores the lines of a checksum file in less memory than the file has, and finds them by their file names.

use std::ffi::OsStr;
use std::hash::{DefaultHasher, Hasher as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use veritar_core::{ChecksumAlgorithm, to_usize};

/// A line with a digest.
#[derive(Clone, Copy)]
pub(super) struct Line<'a> {
    /// The digest, or `None` if its algorithm is not supported.
    pub(super) checksum: Option<(ChecksumAlgorithm, &'a [u8])>,
    /// The file name, or `None` if the line has only a digest.
    pub(super) name: Option<&'a Path>,
    /// Whether this is a second spelling of the previous line. A name with backslashes is stored twice: first with
    /// slashes, as a path from Windows, and then unchanged, because on Unix a backslash can be part of a file name.
    /// So is a name whose first letter may be the mode of `shasum`.
    pub(super) is_second_spelling: bool,
    pub(super) is_algorithm_assumed: bool,
}

/// The numbers have 32 bits, because no checksum file may have anywhere near 4 GiB.
struct Row {
    /// Where the digest begins in [`ChecksumTable::bytes`]. The name follows it, and ends where the next row begins.
    start: u32,
    algorithm: Option<ChecksumAlgorithm>,
    is_second_spelling: bool,
    is_algorithm_assumed: bool,
}

#[derive(Default)]
pub(super) struct ChecksumTable {
    bytes: Vec<u8>,
    rows: Vec<Row>,
    /// The hash of each lower-case file name, with the index of its row.
    by_file_name: Vec<(u32, u32)>,
}

impl ChecksumTable {
    /// Adds a line. Call [`Self::sort`] after the last one.
    pub(super) fn push(&mut self, line: Line<'_>) {
        let (Ok(start), Ok(index)) = (self.bytes.len().try_into(), self.rows.len().try_into()) else { return };
        let Line { checksum, name, is_second_spelling, is_algorithm_assumed } = line;
        let (algorithm, digest) = checksum.unzip();
        self.rows.push(Row { start, algorithm, is_second_spelling, is_algorithm_assumed });
        self.bytes.extend_from_slice(digest.unwrap_or_default());
        self.bytes.extend_from_slice(name.map_or(&[], |name| name.as_os_str().as_bytes()));
        if let Some(file_name) = name.and_then(Path::file_name) {
            self.by_file_name.push((name_hash(file_name), index));
        }
    }

    pub(super) fn sort(&mut self) {
        self.by_file_name.sort_unstable();
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn get(&self, index: usize) -> Option<Line<'_>> {
        let row = self.rows.get(index)?;
        let end = self.rows.get(index + 1).map_or(self.bytes.len(), |next| to_usize(next.start));
        let digest_bytes = row.algorithm.map_or(0, ChecksumAlgorithm::digest_bytes);
        let (digest, name) = self.bytes.get(to_usize(row.start)..end)?.split_at_checked(digest_bytes)?;
        Some(Line {
            checksum: row.algorithm.map(|algorithm| (algorithm, digest)),
            name: (!name.is_empty()).then(|| Path::new(OsStr::from_bytes(name))),
            is_second_spelling: row.is_second_spelling,
            is_algorithm_assumed: row.is_algorithm_assumed,
        })
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Line<'_>> {
        (0..self.len()).filter_map(|index| self.get(index))
    }

    /// Returns the indices of the lines that have this file name, ignoring case.
    pub(super) fn with_file_name(&self, name: &OsStr) -> impl Iterator<Item = usize> {
        let hash = name_hash(name);
        let first = self.by_file_name.partition_point(|(other, _)| *other < hash);
        let same_hash = self.by_file_name[first..].iter().take_while(move |(other, _)| *other == hash);
        same_hash.map(|(_, index)| to_usize(*index)).filter(|index| {
            let own = self.get(*index).and_then(|line| line.name?.file_name());
            own.is_some_and(|own| own.eq_ignore_ascii_case(&*name))
        })
    }
}

fn name_hash(name: &OsStr) -> u32 {
    let mut hasher = DefaultHasher::new();
    hasher.write(name.to_ascii_lowercase().as_bytes());
    u32::try_from(hasher.finish() >> u32::BITS).unwrap_or_default()
}
