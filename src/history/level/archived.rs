//! Collects the paths of a new backup, and finds those of an earlier backup that it lacks.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{Entry, EntryKind, base_name, known_size, normalized, parent_path};

use super::DAY;
use super::members::{MemberHashes, PathHash, path_hash};
use super::sample::{PathSample, SampledPath, short_hash};
use crate::census::is_archive_name;
use crate::undated_path::UndatedPath;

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
    /// The short hashes of the paths with dates, without those dates.
    undated: BTreeSet<u32>,
    /// The short hashes of the paths that the mails in `cur` had before they were read.
    read_mail: BTreeSet<u32>,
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

/// Returns `mail/new/NAME` for `mail/cur/NAME:2,FLAGS`, which is how a Maildir marks a mail as read.
fn path_before_reading(path: &[u8]) -> Option<Vec<u8>> {
    let mailbox = parent_path(path).strip_suffix(b"cur")?;
    let name = base_name(path).split(|byte| *byte == b':').next()?;
    Some([mailbox, b"new/", name].concat())
}

impl ArchivedFiles {
    /// Adds a member.
    pub fn add(&mut self, entry: &Entry<'_>) {
        let path = normalized(entry.path);
        let (hash, modified) = (path_hash(&path), entry.mtime.seconds);
        let mut undated = None;
        if entry.kind.is_file() || entry.kind == EntryKind::Hardlink {
            let without_dates = UndatedPath::of(&path);
            undated = (*without_dates.as_bytes() != *path).then(|| short_hash(path_hash(without_dates.as_bytes())));
            self.sample.add_file(&path, known_size(entry.size).unwrap_or_default(), modified, undated);
            if self.sample.newest_archive < Some(modified) && Self::is_named_like_archive(&path) {
                self.sample.newest_archive = Some(modified);
            }
        }
        if self.held_bytes > MAX_HELD_BYTES {
            return;
        }

        self.undated.extend(undated);
        self.read_mail.extend(path_before_reading(&path).map(|path| short_hash(path_hash(&path))));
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
        self.undated.extend(&other.undated);
        self.read_mail.extend(&other.read_mail);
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

    /// Whether old files of the backup at `time` are missing, and either no old file or no unchanged file is left.
    /// Names that differ only by their dates are the same file.
    pub fn has_only_changes_since(&self, earlier: &PathSample, time: i64) -> bool {
        let is_renamed =
            |file: &SampledPath| earlier.undated_hash(*file).is_some_and(|hash| self.undated.contains(&hash));
        let missing = self.missing_files(earlier).filter(|file| !is_renamed(file));
        let Some(oldest_missing) = missing.map(SampledPath::modified).min() else { return false };
        let oldest_present = self.sample.oldest.unwrap_or(i64::MAX);
        let has_fewer_files = self.sample.files < earlier.files;
        let has_unchanged_file = earlier.paths().any(|file| self.sample.version_of(file) == Some(file));

        // A file that has not outlived a run may belong to a job that packs other files each time.
        let old_before = earlier.previous_backup.unwrap_or(time - DAY);
        let lacks_old_file = oldest_missing < old_before;
        // After the first backup of a young tree, only the number of files tells such a job from an incremental one.
        let has_lost_young_files =
            earlier.previous_backup.is_none() && oldest_missing <= time && time <= oldest_present;
        // Imported files keep their old dates, so an old file only counts if the earlier backup had it too.
        let has_read_mail = earlier.paths().any(|file| self.read_mail.contains(&file.hash));
        let may_have_old_file = oldest_present < old_before && (has_unchanged_file || has_read_mail);
        let has_lost_old_files = lacks_old_file && !may_have_old_file;
        match (has_fewer_files, has_unchanged_file) {
            (true, false) => has_lost_old_files || has_lost_young_files,
            (false, false) | (true, true) => has_lost_old_files,
            (false, true) => false,
        }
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
