//! Defines the signs that GNU tar has written an archive, or an inner one, with `--listed-incremental`.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ChainLink, Facts};
use crate::census::Census;

/// This many inner archives are examined. Each takes about 80 bytes.
const MAX_EXAMINED: usize = 1 << 18;

/// The facts list this many inner archives. Increments without their full backup come first, and then the newest.
const MAX_LISTED: usize = 16;

/// An archive that tar has written with a snapshot file. It can be a full backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct SnapshotArchive {
    /// The files that are in no directory listing, because tar was given their names. An increment leaves out such a
    /// file without a trace.
    pub unlisted_files: u64,
    /// The modification time of the oldest file, in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest_file: Option<i64>,
}

impl SnapshotArchive {
    /// Returns `None` unless a tar with these members has signs of a snapshot file. `listed` is the number of files
    /// that its directory listings mark as archived. If tar was only given files, the access times are the only sign.
    pub fn of(non_directories: u64, directories: u64, listed: Option<u64>, has_access_times: bool) -> Option<Self> {
        let listed = listed.or((has_access_times && directories == 0).then_some(0))?;
        Some(Self { unlisted_files: non_directories.saturating_sub(listed), oldest_file: None })
    }
}

/// A member that tar has written with a snapshot file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct InnerSnapshotArchive {
    /// The modification time of the member, in seconds since 1970.
    pub modified: i64,
    /// The size of the member.
    pub bytes: u64,
    /// Whether it is an increment, and no other member is a full backup of the same directory.
    pub lacks_full_backup: bool,
    /// The signs of the snapshot file inside the member.
    pub content: SnapshotArchive,
}

/// Collects the [`InnerSnapshotArchive`]s of an archive.
#[derive(Debug, Default)]
pub struct InnerSnapshotArchives {
    /// Each archive with a digest of the directory that it backs up.
    found: Vec<(InnerSnapshotArchive, blake3::Hash)>,
}

impl InnerSnapshotArchives {
    /// Adds a member with these `facts`, if it is such an archive or contains one.
    pub fn add(&mut self, modified: i64, bytes: u64, facts: &Facts) {
        let lacks_full_backup = facts.link != ChainLink::Full;
        let own =
            facts.snapshot_archive.map(|content| InnerSnapshotArchive { modified, bytes, lacks_full_backup, content });
        for archive in own.iter().chain(&facts.inner_snapshot_archives) {
            // A forgotten full backup can only keep more archives, but an increment must not be overlooked.
            if self.found.len() >= MAX_EXAMINED {
                if !archive.lacks_full_backup {
                    continue;
                }
                self.found.pop();
            }
            let source = facts.census.as_deref().map(Census::common_directory).unwrap_or_default();
            self.found.push((*archive, blake3::hash(source.as_bytes())));
        }
    }

    /// Returns the archives for the facts.
    pub fn finish(self) -> Vec<InnerSnapshotArchive> {
        let full_backups = self.found.iter().filter(|(archive, _)| !archive.lacks_full_backup);
        let with_full_backup: BTreeSet<&[u8; 32]> = full_backups.map(|(_, source)| source.as_bytes()).collect();
        let complete = |(archive, source): &(InnerSnapshotArchive, blake3::Hash)| InnerSnapshotArchive {
            lacks_full_backup: !with_full_backup.contains(source.as_bytes()),
            ..*archive
        };
        let mut archives: Vec<InnerSnapshotArchive> = self.found.iter().map(complete).collect();
        archives.sort_by_key(|archive| std::cmp::Reverse((archive.lacks_full_backup, archive.modified, archive.bytes)));
        archives.truncate(MAX_LISTED);
        archives
    }
}
