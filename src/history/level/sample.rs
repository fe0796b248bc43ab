//! Samples the exact paths of an archive. Two archives sample the same paths, because the lowest hashes are kept.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::{BTreeSet, HashMap};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{base_name, normalized, parent_path};

use crate::census::{Profile, is_archive_name, is_volatile_path, long_hash};

/// With this many paths, the absence of one file in 200 is noticed 99 times out of 100.
const MAX_PATHS: usize = 1024;

/// This many directories are remembered while an archive is read.
const MAX_DIRECTORIES: usize = 100_000;

/// Their paths may take this much memory.
const MAX_DIRECTORY_BYTES: usize = 16 << 20;

/// Only the remainder of a size is stored, because a receipt is not encrypted.
const SIZE_MODULUS: u64 = 251;

/// The stored size of a [`SampledPath`].
const RECORD_BYTES: usize = 14;

/// A sample of the files of a tar.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct PathSample {
    /// The number of all files.
    pub(super) files: u64,
    /// The modification time of the oldest file, in seconds since 1970.
    pub(super) oldest: Option<i64>,
    /// The same for the newest member that is named like an archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newest_archive: Option<i64>,
    /// The time of the job's previous backup, in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous_backup: Option<i64>,
    /// Whether the sample leaves out some files.
    #[serde(rename = "partial")]
    pub(super) is_partial: bool,
    /// The hashed paths and the times, in base64.
    #[schemars(with = "String")]
    paths: SortedPaths,
    /// The directories, by their hashes. Only the newest backup needs them.
    #[serde(skip)]
    directories: HashMap<u32, Directory>,
    /// The total length of their paths.
    #[serde(skip)]
    directory_bytes: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Directory {
    path: Box<[u8]>,
    modified: i64,
}

/// One version of a file. Two values are equal if the file has not changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SampledPath {
    hash: u32,
    directory: u32,
    modified: u32,
    size_remainder: u8,
    pub(super) is_volatile: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
struct SortedPaths(Vec<SampledPath>);

impl SampledPath {
    fn new(hash: u32, bytes: u64, modified: i64, is_volatile: bool) -> Self {
        let modified = u32::try_from(modified.max(0)).unwrap_or(u32::MAX);
        Self { hash, directory: 0, modified, size_remainder: (bytes % SIZE_MODULUS) as u8, is_volatile }
    }

    pub(super) fn modified(self) -> i64 {
        self.modified.into()
    }
}

impl PathSample {
    /// Adds a file that was modified at this time, in seconds since 1970.
    pub fn add_file(&mut self, path: &[u8], bytes: u64, modified: i64) {
        let path = normalized(path);
        self.files = self.files.saturating_add(1);
        self.oldest = Some(self.oldest.map_or(modified, |oldest| oldest.min(modified)));
        if self.newest_archive < Some(modified) && is_archive_name(&String::from_utf8_lossy(base_name(&path))) {
            self.newest_archive = Some(modified);
        }

        let hash = hash_of(&path);
        if self.would_have(hash)
            && let Err(position) = self.position_of(hash)
        {
            let SortedPaths(paths) = &mut self.paths;
            let file = SampledPath::new(hash, bytes, modified, is_volatile_path(&path));
            paths.insert(position, SampledPath { directory: hash_of(parent_path(&path)), ..file });
            self.is_partial |= paths.len() > MAX_PATHS;
            paths.truncate(MAX_PATHS);
        }
    }

    /// Adds a directory that was modified at this time, in seconds since 1970.
    pub fn add_directory(&mut self, path: &[u8], modified: i64) {
        if self.directories.len() < MAX_DIRECTORIES && self.directory_bytes < MAX_DIRECTORY_BYTES {
            let path = normalized(path);
            self.directory_bytes += path.len();
            self.directories.insert(hash_of(&path), Directory { path: path.into(), modified });
        }
    }

    /// Returns the directories of this archive in which files of an `earlier` one are missing, each with its time.
    pub fn directories_with_missing_files(&self, earlier: &Self) -> BTreeSet<(&[u8], i64)> {
        let missing = earlier.paths().filter(|file| self.lacks(*file));
        let directories = missing.filter_map(|file| self.directories.get(&file.directory));
        directories.map(|directory| (&*directory.path, directory.modified)).collect()
    }

    /// Returns the modification time of the file at `path`, if it is in the sample.
    pub fn time_of(&self, path: &[u8]) -> Option<i64> {
        self.file_at(path).map(SampledPath::modified)
    }

    /// Returns the modification time of the file at `path` in an `earlier` archive, if this one lacks that file.
    pub fn time_of_missing_file(&self, earlier: &Self, path: &[u8]) -> Option<i64> {
        earlier.file_at(path).filter(|file| self.lacks(*file)).map(SampledPath::modified)
    }

    fn file_at(&self, path: &[u8]) -> Option<SampledPath> {
        self.paths().nth(self.position_of(hash_of(&normalized(path))).ok()?)
    }

    /// Returns when the directory of an earlier archive's `file` was last modified, if this archive has it.
    pub(super) fn directory_time(&self, file: SampledPath) -> Option<i64> {
        self.directories.get(&file.directory).map(|directory| directory.modified)
    }

    /// Whether the sample shows that the archive has no file with this path.
    pub(super) fn lacks(&self, file: SampledPath) -> bool {
        self.would_have(file.hash) && self.position_of(file.hash).is_err()
    }

    pub(super) fn paths(&self) -> impl ExactSizeIterator<Item = SampledPath> {
        self.paths.0.iter().copied()
    }

    /// Pairs each file with its version in `later`, as far as that sample can show it.
    pub(super) fn looked_up_in(&self, later: &Self) -> impl Iterator<Item = (SampledPath, Option<SampledPath>)> {
        let version = |hash| later.paths.0.get(later.position_of(hash).ok()?).copied();
        self.paths().filter(|file| later.would_have(file.hash)).map(move |file| (file, version(file.hash)))
    }

    fn position_of(&self, hash: u32) -> Result<usize, usize> {
        self.paths.0.binary_search_by_key(&hash, |file| file.hash)
    }

    fn would_have(&self, hash: u32) -> bool {
        !self.is_partial || self.paths.0.last().is_some_and(|last| hash <= last.hash)
    }
}

fn hash_of(path: &[u8]) -> u32 {
    (long_hash(0, path) >> u32::BITS) as u32
}

/// The sample of a profile is smaller and has other hashes, so it can only be compared with that of another profile.
impl From<&Profile> for PathSample {
    fn from(profile: &Profile) -> Self {
        let files = || profile.sample.files();
        let paths = files().map(|file| SampledPath::new(file.path, file.bytes.into(), file.modified(), false));
        Self {
            files: profile.files,
            oldest: files().map(|file| file.modified()).min(),
            is_partial: !profile.sample.is_complete(),
            paths: SortedPaths(paths.collect()),
            ..Self::default()
        }
    }
}

impl From<SortedPaths> for String {
    fn from(SortedPaths(paths): SortedPaths) -> Self {
        let mut bytes = Vec::new();
        for file in paths {
            bytes.extend([file.hash, file.directory, file.modified].map(u32::to_le_bytes).as_flattened());
            bytes.extend([file.size_remainder, file.is_volatile.into()]);
        }
        BASE64_STANDARD.encode(bytes)
    }
}

impl From<String> for SortedPaths {
    fn from(text: String) -> Self {
        let decode = |record: &[u8; RECORD_BYTES]| {
            let (&[hash, directory, modified], &[size_remainder, volatile]) = record.as_chunks() else { return None };
            let [hash, directory, modified] = [hash, directory, modified].map(u32::from_le_bytes);
            Some(SampledPath { hash, directory, modified, size_remainder, is_volatile: volatile != 0 })
        };
        let bytes = BASE64_STANDARD.decode(text).unwrap_or_default();
        Self(bytes.as_chunks().0.iter().take(MAX_PATHS).filter_map(decode).collect())
    }
}
