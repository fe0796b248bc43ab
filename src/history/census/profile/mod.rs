//! Describes the single files of a backup in bounded space, where a census only has totals.
//!
//! A *profile* shows whether two archives hold the same files, whether one has only the changes since the other, and
//! which keys and settings it has. It uses sizes and times instead of digests, because it is stored in plain text, and
//! the digest of a small file would help to guess its content.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

mod essentials;
mod sample;
mod taker;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(super) use essentials::may_be_own_key;
pub use essentials::{EssentialFile, Essentials, FileVersion, HashedPath};
pub use sample::{Overlap, Sample, SampledFile};
pub use taker::ProfileTaker;

/// A summary of the files of a backup, apart from caches and logs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Profile {
    /// The number of files.
    pub files: u64,
    /// A number that changes if any file gets another path, size or time.
    pub state: u32,
    /// The hashed paths, the sizes and the times of some files, in base64.
    #[schemars(with = "String")]
    pub sample: Sample,
    /// The volume label of a tar, if it is the name of an archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// Whether the volume label begins with a level, such as `level 2` or `incremental`.
    #[serde(rename = "incremental_label", skip_serializing_if = "std::ops::Not::not")]
    pub has_incremental_label: bool,
    /// The directories that are nearest to the top.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub directories: Vec<ProfileDirectory>,
    /// The first links that point out of the archive, if the archive has hardly any files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bare_links: Vec<ProfileLink>,
    /// The private keys, the settings and the watched files.
    pub essentials: Essentials,
}

/// A directory that is a member of an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProfileDirectory {
    /// A hash of its path.
    path: u32,
    /// Its modification time, in seconds since 1970.
    pub modified: i64,
    /// Whether no member inside it follows.
    #[serde(default, rename = "empty", skip_serializing_if = "std::ops::Not::not")]
    pub is_empty: bool,
}

/// A symbolic link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProfileLink {
    /// The path of the member.
    pub path: String,
    /// The path that it points to.
    pub target: String,
}

impl Profile {
    /// Returns the directory that has this name in a census.
    pub fn directory(&self, name: &str) -> Option<&ProfileDirectory> {
        let path = hash(0, name.as_bytes());
        self.directories.iter().find(|directory| directory.path == path)
    }
}

/// Hashes `bytes`, starting from the hash of what precedes them. Stored profiles contain the results.
fn hash(seed: u32, bytes: &[u8]) -> u32 {
    (super::sketch::long_hash(seed.into(), bytes) >> u32::BITS) as u32
}
