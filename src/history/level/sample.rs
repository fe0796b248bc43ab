//! Samples the exact paths of an archive. Two archives sample the same paths, because the lowest hashes are kept.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::parent_path;

use super::members::{MemberHashes, PathHash, path_hash};
use crate::census::is_volatile_path;

/// With this many paths, the absence of one file in 200 is noticed 99 times out of 100.
const MAX_PATHS: usize = 1024;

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
    pub oldest: Option<i64>,
    /// Whether the sample leaves out some files.
    #[serde(rename = "partial")]
    pub(super) is_partial: bool,
    /// The hashed paths and the times, in base64.
    #[schemars(with = "String")]
    paths: SortedPaths,
    /// The hashed paths of all members in base64, if only a comparison can show the level of later backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub members: Option<MemberHashes>,
}

/// One version of a file. Two values are equal if the file has not changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SampledPath {
    pub(super) hash: u32,
    pub(super) directory: u32,
    modified: u32,
    size_remainder: u8,
    pub(super) is_volatile: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
struct SortedPaths(Vec<SampledPath>);

impl PathSample {
    /// Adds a file by its normalised path.
    pub(super) fn add_file(&mut self, path: &[u8], bytes: u64, modified: i64) {
        self.files = self.files.saturating_add(1);
        self.oldest = Some(self.oldest.map_or(modified, |oldest| oldest.min(modified)));
        let hash = short_hash(path_hash(path));
        if self.would_have(hash) {
            let file = SampledPath {
                hash,
                directory: short_hash(path_hash(parent_path(path))),
                modified: u32::try_from(modified.max(0)).unwrap_or(u32::MAX),
                size_remainder: (bytes % SIZE_MODULUS) as u8,
                is_volatile: is_volatile_path(path),
            };
            self.insert(file);
        }
    }

    fn insert(&mut self, file: SampledPath) {
        let Err(position) = self.position_of(file.hash) else { return };
        let SortedPaths(paths) = &mut self.paths;
        paths.insert(position, file);
        if paths.len() > MAX_PATHS {
            paths.pop();
            self.is_partial = true;
        }
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.files = self.files.saturating_add(other.files);
        self.oldest = self.oldest.into_iter().chain(other.oldest).min();

        self.is_partial |= other.is_partial;
        for file in other.paths() {
            self.insert(file);
        }
    }

    /// Whether the sample shows that the archive has no file with this path.
    pub(super) fn lacks(&self, file: SampledPath) -> bool {
        self.would_have(file.hash) && self.position_of(file.hash).is_err()
    }

    pub(super) fn paths(&self) -> impl ExactSizeIterator<Item = SampledPath> {
        self.paths.0.iter().copied()
    }

    pub(super) fn version_of(&self, file: SampledPath) -> Option<SampledPath> {
        self.paths.0.get(self.position_of(file.hash).ok()?).copied()
    }

    fn position_of(&self, hash: u32) -> Result<usize, usize> {
        self.paths.0.binary_search_by_key(&hash, |file| file.hash)
    }

    fn would_have(&self, hash: u32) -> bool {
        !self.is_partial || self.paths.0.last().is_some_and(|last| hash <= last.hash)
    }
}

/// A sample stores only this part of each hash.
pub(super) fn short_hash([start @ .., _, _]: PathHash) -> u32 {
    u32::from_be_bytes(start)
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
