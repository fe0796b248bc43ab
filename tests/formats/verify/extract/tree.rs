//! Records everything about a directory tree that an extraction can restore, so that trees can be compared.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs::{self, File, Metadata};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::fs::SeekFrom;

const BLOCK_BYTES: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// The type and the permissions.
    Mode,
    Owner,
    Seconds,
    Nanoseconds,
    /// The content of a file, the target of a symbolic link, or the numbers of a device.
    Content,
    /// The parts of a file that are not holes.
    Extents,
    /// The number of hard links, and the first path of the same file.
    Links,
    /// The extended attributes, which include access control lists and capabilities.
    Attributes,
    /// The time of the last change of any kind. Only [`Tree::with_change_times`] records it.
    Changed,
}

/// The properties of each path. The path of the root is `.`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tree(BTreeMap<(String, Property), String>);

impl Tree {
    pub fn of(root: &Path) -> Self {
        Self::with_change_times(root).without(|_, property| property == Property::Changed)
    }

    pub fn with_change_times(root: &Path) -> Self {
        let mut properties = BTreeMap::new();
        let mut first_names = HashMap::new();
        for (name, path, metadata) in walk(root) {
            let mut add = |property, value: String| properties.insert((name.clone(), property), value);
            add(Property::Mode, format!("{:o}", metadata.mode()));
            add(Property::Owner, format!("{}:{}", metadata.uid(), metadata.gid()));
            add(Property::Seconds, metadata.mtime().to_string());
            add(Property::Nanoseconds, metadata.mtime_nsec().to_string());
            add(Property::Changed, format!("{}.{:09}", metadata.ctime(), metadata.ctime_nsec()));
            add(Property::Attributes, attributes(&path));
            if metadata.is_dir() {
                continue;
            }

            let first_name = first_names.entry(metadata.ino()).or_insert_with(|| name.clone());
            add(Property::Links, format!("{} of {first_name}", metadata.nlink()));
            if metadata.is_file() {
                let file = File::open(&path).unwrap();
                let extents = extents(&file);
                add(Property::Content, format!("{} bytes, {}", metadata.len(), digest(&file, &extents)));
                add(Property::Extents, format!("{extents:?}"));
            } else if metadata.is_symlink() {
                add(Property::Content, escaped(&fs::read_link(&path).unwrap()));
            } else {
                add(Property::Content, format!("device {:x}", metadata.rdev()));
            }
        }
        Self(properties)
    }

    pub fn without(mut self, is_ignored: impl Fn(&str, Property) -> bool) -> Self {
        self.0.retain(|(path, property), _| !is_ignored(path, *property));
        self
    }

    /// Leaves out the modification times from `start` until `end`. Directories without a member get such a time.
    pub fn without_times_between(self, start: i64, end: i64) -> Self {
        let is_recent = |seconds: &str| (start..=end).contains(&seconds.parse().unwrap());
        let times = self.0.iter().filter(|((_, property), _)| *property == Property::Seconds);
        let recent: BTreeSet<String> =
            times.filter(|(_, seconds)| is_recent(seconds)).map(|((path, _), _)| path.clone()).collect();
        self.without(|path, property| is_time(property) && recent.contains(path))
    }

    pub fn get(&self, path: &str, property: Property) -> Option<&str> {
        self.0.get(&(path.to_owned(), property)).map(String::as_str)
    }

    /// Describes how this tree differs from `first` and `second`, where those two agree.
    pub fn differences_from_both(&self, first: &Self, second: &Self) -> Vec<String> {
        let keys: BTreeSet<_> = self.0.keys().chain(first.0.keys()).collect();
        let agreed = keys.into_iter().filter(|key| first.0.get(key) == second.0.get(key));
        let differing = agreed.filter(|key| self.0.get(key) != first.0.get(key));
        differing.map(|key| format!("{key:?} is {:?}, expected {:?}", self.0.get(key), first.0.get(key))).collect()
    }

    #[track_caller]
    pub fn assert_equals(&self, expected: &Self, case: &str) {
        let differences = self.differences_from_both(expected, expected);
        assert!(differences.is_empty(), "{case}:\n{}", differences.join("\n"));
    }
}

pub fn is_time(property: Property) -> bool {
    matches!(property, Property::Seconds | Property::Nanoseconds | Property::Changed)
}

/// The current time in seconds.
pub fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs().cast_signed()
}

fn escaped(path: &Path) -> String {
    path.as_os_str().as_bytes().escape_ascii().to_string()
}

/// Returns the name in the tree, the path and the metadata of everything in `root`, sorted by name.
fn walk(root: &Path) -> Vec<(String, PathBuf, Metadata)> {
    let mut found = Vec::new();
    let mut pending = vec![root.to_owned()];
    while let Some(path) = pending.pop() {
        let metadata = path.symlink_metadata().unwrap();
        if metadata.is_dir() {
            pending.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        }
        let below_root = &path.as_os_str().as_bytes()[root.as_os_str().len()..];
        let name = below_root.get(1..).map_or_else(|| ".".to_owned(), |name| name.escape_ascii().to_string());
        found.push((name, path, metadata));
    }
    found.sort_by(|left, right| left.0.cmp(&right.0));
    found
}

fn attributes(path: &Path) -> String {
    let mut buffer = vec![0; 64 << 10];
    let length = rustix::fs::llistxattr(path, &mut buffer[..]).unwrap_or_default();
    let list = buffer[..length].to_vec();
    let mut attributes = Vec::new();
    for name in list.split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
        let length = rustix::fs::lgetxattr(path, name, &mut buffer[..]).unwrap();
        attributes.push(format!("{}={}", name.escape_ascii(), buffer[..length].escape_ascii()));
    }
    attributes.sort();
    attributes.join(" ")
}

/// Returns the start and end of each part of `file` that is not a hole.
fn extents(file: &File) -> Vec<(u64, u64)> {
    let mut extents = Vec::new();
    let mut end = 0;
    while let Ok(start) = rustix::fs::seek(file, SeekFrom::Data(end)) {
        end = rustix::fs::seek(file, SeekFrom::Hole(start)).unwrap();
        extents.push((start, end));
    }
    extents
}

/// Hashes the blocks that are not zero, with their offsets. So holes cost no time, and do not change the result.
fn digest(file: &File, extents: &[(u64, u64)]) -> String {
    let mut hasher = blake3::Hasher::new();
    for &(start, end) in extents {
        for offset in (start..end).step_by(BLOCK_BYTES) {
            let mut block = [0; BLOCK_BYTES];
            let length = BLOCK_BYTES.min((end - offset) as usize);
            file.read_exact_at(&mut block[..length], offset).unwrap();
            if block != [0; BLOCK_BYTES] {
                hasher.update(&offset.to_le_bytes()).update(&block);
            }
        }
    }
    hasher.finalize().to_string()
}
