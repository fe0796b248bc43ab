//! Samples the files of an archive by the hashes of their paths, so that two archives sample the same files.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};

/// A share that is estimated from this many files is typically off by six percentage points.
const MAX_FILES: usize = 64;

/// The files with the lowest hashes, in that order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Sample(Vec<SampledFile>);

/// One version of a file. Two values are equal if the file has not changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SampledFile {
    pub(crate) path: u32,
    /// The low bits of the size.
    pub(crate) bytes: u32,
    modified: u32,
}

/// Counts what has become of the files of one archive in another.
#[derive(Debug, Clone, Copy, Default)]
pub struct Overlap {
    /// The files with the same size and time.
    pub unchanged: usize,
    /// The files with another size or time.
    pub changed: usize,
    /// The files that the other archive lacks.
    pub missing: usize,
}

impl Overlap {
    /// Returns the number of files that both archives have.
    pub fn shared(self) -> usize {
        self.unchanged + self.changed
    }
}

impl SampledFile {
    pub(super) fn new(path: u32, bytes: u64, modified: i64) -> Self {
        Self { path, bytes: bytes as u32, modified: u32::try_from(modified.max(0)).unwrap_or(u32::MAX) }
    }

    /// Returns the modification time, in seconds since 1970.
    pub fn modified(self) -> i64 {
        self.modified.into()
    }

    pub(super) fn encoded(self) -> [[u8; 4]; 3] {
        [self.path, self.bytes, self.modified].map(u32::to_le_bytes)
    }
}

impl Sample {
    pub(super) fn add(&mut self, file: SampledFile) {
        if !self.would_have(file) {
            return;
        }
        match self.0.binary_search_by_key(&file.path, |known| known.path) {
            // Directories that differ only in a date have one name, and their order in the archive must not matter.
            Ok(position) if self.0[position].modified < file.modified => self.0[position] = file,
            Ok(_) => {}
            Err(position) => self.0.insert(position, file),
        }
        self.0.truncate(MAX_FILES);
    }

    /// Returns the sampled files.
    pub fn files(&self) -> impl ExactSizeIterator<Item = SampledFile> {
        self.0.iter().copied()
    }

    /// Returns the files that were modified after `time`, in seconds since 1970.
    #[must_use]
    pub fn newer_than(&self, time: i64) -> Self {
        Self(self.files().filter(|file| file.modified() > time).collect())
    }

    /// Whether the sample has all files of its archive.
    pub fn is_complete(&self) -> bool {
        self.0.len() < MAX_FILES
    }

    /// Returns this archive's version of a file, if it is in the sample.
    pub fn version_of(&self, file: SampledFile) -> Option<SampledFile> {
        let position = self.0.binary_search_by_key(&file.path, |known| known.path).ok()?;
        self.0.get(position).copied()
    }

    /// Whether the file would be in the sample if it were in the archive.
    fn would_have(&self, file: SampledFile) -> bool {
        self.is_complete() || self.0.last().is_some_and(|last| file.path <= last.path)
    }

    /// Looks up these files in `other`, as far as its sample can show them.
    pub fn overlap_with(&self, other: &Self) -> Overlap {
        let mut overlap = Overlap::default();
        for file in self.files().filter(|file| other.would_have(*file)) {
            match other.version_of(file) {
                Some(version) if version == file => overlap.unchanged += 1,
                Some(_) => overlap.changed += 1,
                None => overlap.missing += 1,
            }
        }
        overlap
    }

    /// Whether more than half of the files were last modified before `time`, in seconds since 1970.
    pub fn is_mostly_older_than(&self, time: i64) -> bool {
        self.files().filter(|file| file.modified() < time).count() * 2 > self.0.len()
    }
}

impl From<Sample> for String {
    fn from(sample: Sample) -> Self {
        let bytes: Vec<u8> = sample.files().flat_map(SampledFile::encoded).flatten().collect();
        BASE64_STANDARD.encode(bytes)
    }
}

impl From<String> for Sample {
    fn from(text: String) -> Self {
        let bytes = BASE64_STANDARD.decode(text).unwrap_or_default();
        let mut sample = Self::default();
        for numbers in bytes.as_chunks::<4>().0.as_chunks::<3>().0 {
            let [path, bytes, modified] = numbers.map(u32::from_le_bytes);
            sample.add(SampledFile { path, bytes, modified });
        }
        sample
    }
}
