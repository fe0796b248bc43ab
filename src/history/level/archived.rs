//! Collects the paths of a new backup, and finds those of an earlier backup that it lacks.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{Entry, EntryKind, base_name, known_size, normalized, parent_path};

use super::members::{MemberHashes, PathHash, path_hash};
use super::sample::{PathSample, SampledPath, short_hash};
use crate::census::is_archive_name;

/// The memory for the members and directories of one archive. It suffices for about three million members.
const MAX_HELD_BYTES: usize = 64 << 20;
const BYTES_PER_MEMBER: usize = 12;
const BYTES_PER_DIRECTORY: usize = 128;

/// The most space that the members may take in a receipt. That is about 400,000 of them.
const MAX_STORED_BYTES: usize = 4 << 20;

/// The paths of the tar that a backup is writing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ArchivedFiles {
    sample: PathSample,
    members: MemberHashes,
    directories: BTreeMap<PathHash, DirectoryTime>,
    held_bytes: usize,
    /// Whether a member may be an increment whose files are unknown.
    pub has_unread_archive: bool,
}

/// A directory that has members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryTime {
    /// Its normalised path.
    pub path: Box<[u8]>,
    /// When it was last modified, in seconds since 1970. That is unknown unless it is a member itself.
    pub modified: Option<i64>,
}

/// The members of one directory that an earlier backup had, and that the new one lacks.
pub struct Absence<'a> {
    /// The directory, unless the new backup has no trace of it.
    pub directory: Option<&'a DirectoryTime>,
    members: BTreeSet<u32>,
}

impl Absence<'_> {
    /// Whether the member with this normalised path is one of them.
    pub fn includes(&self, path: &[u8]) -> bool {
        self.members.contains(&short_hash(path_hash(path)))
    }
}

impl ArchivedFiles {
    /// Adds a member.
    pub fn add(&mut self, entry: &Entry<'_>) {
        let path = normalized(entry.path);
        let (hash, modified) = (path_hash(&path), entry.mtime.seconds);
        if entry.kind.is_file() || entry.kind == EntryKind::Hardlink {
            self.sample.add_file(&path, known_size(entry.size).unwrap_or_default(), modified);
        }
        if self.held_bytes > MAX_HELD_BYTES {
            return;
        }

        if entry.kind == EntryKind::Directory {
            self.directory(hash, &path).modified = Some(modified);
        }
        if !path.is_empty() {
            let parent = path_hash(parent_path(&path));
            self.directory(parent, parent_path(&path));
            self.members.0.entry(parent).or_default().push(hash);
            self.held_bytes += BYTES_PER_MEMBER;
        }
    }

    fn directory(&mut self, hash: PathHash, path: &[u8]) -> &mut DirectoryTime {
        self.directories.entry(hash).or_insert_with(|| {
            self.held_bytes += path.len() + BYTES_PER_DIRECTORY;
            DirectoryTime { path: path.into(), modified: None }
        })
    }

    /// Whether a member with this path may be an inner archive.
    pub fn is_named_like_archive(path: &[u8]) -> bool {
        is_archive_name(&String::from_utf8_lossy(base_name(path)))
    }

    /// Adds the paths of another tar of the same backup.
    pub fn merge(&mut self, other: &Self) {
        self.sample.merge(&other.sample);
        self.held_bytes = self.held_bytes.saturating_add(other.held_bytes);
        if self.held_bytes > MAX_HELD_BYTES {
            return;
        }

        for (hash, members) in &other.members.0 {
            self.members.0.entry(*hash).or_default().extend(members);
        }
        for (hash, directory) in &other.directories {
            // Two tars may have different directories under one name.
            self.directories.entry(*hash).and_modify(|own| own.modified = None).or_insert_with(|| directory.clone());
        }
    }

    /// Returns the sample of the files.
    pub fn sample(&self) -> &PathSample {
        &self.sample
    }

    /// Returns all members, unless some are unknown.
    pub fn members(&self) -> Option<&MemberHashes> {
        (self.held_bytes <= MAX_HELD_BYTES && !self.has_unread_archive).then_some(&self.members)
    }

    /// Returns all members, if they fit into a receipt.
    pub fn members_to_store(&self) -> Option<MemberHashes> {
        self.members().filter(|members| members.stored_bytes() <= MAX_STORED_BYTES).cloned()
    }

    /// Returns the directories that are members or have any.
    pub fn directories(&self) -> impl Iterator<Item = &DirectoryTime> {
        self.directories.values()
    }

    /// Returns all members of an `earlier` archive that this one lacks. A missing directory stands for its content.
    pub fn absent_members(&self, earlier: &MemberHashes) -> Vec<Absence<'_>> {
        let (own, theirs) = (self.members.sorted(), earlier.sorted());
        let mut absences = Vec::new();
        for (hash, members) in &earlier.0 {
            let missing = members.iter().filter(|member| own.binary_search(member).is_err());
            let members: BTreeSet<u32> = missing.copied().map(short_hash).collect();
            let directory = self.directories.get(hash);
            let is_missing_itself = directory.is_none() && theirs.binary_search(hash).is_ok();
            if !members.is_empty() && !is_missing_itself {
                absences.push(Absence { directory, members });
            }
        }
        absences
    }

    /// Returns the files of an `earlier` sample that this archive lacks, although it has their directories.
    pub fn absent_samples(&self, earlier: &PathSample) -> Vec<Absence<'_>> {
        let mut missing: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
        for file in self.missing_files(earlier) {
            missing.entry(file.directory).or_default().insert(file.hash);
        }
        let mut absences = Vec::new();
        for (hash, directory) in &self.directories {
            if let Some(members) = missing.remove(&short_hash(*hash)) {
                absences.push(Absence { directory: Some(directory), members });
            }
        }
        absences
    }

    /// Whether most files of an `earlier` sample are here unchanged.
    pub fn repeats_most_of(&self, earlier: &PathSample) -> bool {
        let unchanged = earlier.paths().filter(|file| self.sample.version_of(*file) == Some(*file));
        unchanged.count() * 2 > earlier.paths().len()
    }

    /// A cleared cache says nothing about the level, unless the backup has nothing else.
    fn missing_files(&self, earlier: &PathSample) -> impl Iterator<Item = SampledPath> {
        let has_only_volatile_files = earlier.paths().all(|file| file.is_volatile);
        earlier.paths().filter(move |file| (has_only_volatile_files || !file.is_volatile) && self.sample.lacks(*file))
    }
}
