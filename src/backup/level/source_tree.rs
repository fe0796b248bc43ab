//! Looks on this machine for the files that an archive lacks.
//!
//! After `chmod -R`, an increment of `tar --newer` can have nearly all old files. The archive alone cannot always show
//! whether the others were deleted or left out.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::DirEntry;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use veritar_history::{Absence, ArchivedFiles, DirectoryTime};

/// The directories to which the paths in the archive of a command may be relative.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceTree {
    roots: BTreeSet<PathBuf>,
    /// The time before the command ran, in seconds since 1970.
    started: i64,
}

/// The reason why an archive lacks files of an earlier one. A later variant overrules the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MissingFiles {
    /// It lacks none, or they are all gone from the source.
    Deleted,
    /// The directory of a missing file was not found on this machine.
    Unexplained,
    /// A missing file still exists.
    LeftOut,
}

/// The files that a command has read.
pub trait Source {
    /// Says what has become of the files that the `newest` archive lacks in one directory.
    fn explain(&self, newest: &ArchivedFiles, absence: &Absence<'_>) -> MissingFiles;

    /// Whether the source has a file that is older than all files of the `newest` archive.
    /// Returns `None` if the source was not found.
    fn has_older_file(&self, newest: &ArchivedFiles) -> Option<bool>;
}

impl SourceTree {
    /// Takes each word and quoted text that names a directory, because it may be meant for `cd` or for `tar -C`.
    pub(super) fn of_words<'a>(words: impl Iterator<Item = &'a str>) -> Self {
        let texts = words.flat_map(|word| word.split(['"', '\'']));
        let values = texts.map(|text| text.split_once('=').map_or(text.trim_start_matches("-C"), |(_, value)| value));
        let roots = values.chain(["/", "."]).filter_map(expanded).filter(|path| path.is_dir()).collect();
        Self { roots, started: jiff::Timestamp::now().as_second() }
    }

    /// Whether there is a command, and so a place to look.
    pub(crate) fn is_known(&self) -> bool {
        !self.roots.is_empty()
    }

    /// Returns the directories on this machine that have the name and the time of an archived one. A name alone proves
    /// nothing, because tar may have run on another machine.
    fn places(&self, directory: &DirectoryTime) -> Vec<PathBuf> {
        let roots = self.roots.iter().filter(|root| is_unchanged(root, directory));
        roots.map(|root| root.join(OsStr::from_bytes(&directory.path))).collect()
    }

    /// Returns the places of a directory that has changed since tar has read it. Its neighbours identify them.
    fn changed_places(&self, directory: &DirectoryTime, newest: &ArchivedFiles) -> Vec<PathBuf> {
        let mut places = Vec::new();
        for root in self.roots.iter().filter(|root| newest.directories().any(|other| is_unchanged(root, other))) {
            let place = root.join(OsStr::from_bytes(&directory.path));
            if directory.modified.is_some() && place.metadata().is_ok_and(|now| now.mtime() >= self.started) {
                places.push(place);
            }
        }
        places
    }
}

impl Source for SourceTree {
    fn explain(&self, newest: &ArchivedFiles, absence: &Absence<'_>) -> MissingFiles {
        let Some(directory) = absence.directory else { return MissingFiles::Unexplained };
        let mut places = self.places(directory);
        if places.is_empty() && directory.modified.is_some() {
            places = self.changed_places(directory, newest);
        }
        let results = places.iter().map(|place| match children(place, directory) {
            Ok(children) if children.iter().any(|(member, _)| absence.includes(member)) => MissingFiles::LeftOut,
            Ok(_) => MissingFiles::Deleted,
            Err(_) => MissingFiles::Unexplained,
        });
        results.max().unwrap_or(MissingFiles::Unexplained)
    }

    fn has_older_file(&self, newest: &ArchivedFiles) -> Option<bool> {
        let oldest_archived = newest.sample().oldest.unwrap_or(i64::MAX);
        let mut has_older_file = None;
        for directory in newest.directories() {
            for (_, child) in self.places(directory).iter().flat_map(|place| children(place, directory)).flatten() {
                if child.metadata().is_ok_and(|file| file.is_file() && file.mtime() < oldest_archived) {
                    return Some(true);
                }
                has_older_file = Some(false);
            }
        }
        has_older_file
    }
}

/// Lists a `place`, with the path that each file would have in the archive.
fn children(place: &Path, directory: &DirectoryTime) -> io::Result<Vec<(Vec<u8>, DirEntry)>> {
    let mut children = Vec::new();
    for child in std::fs::read_dir(place)? {
        let child = child?;
        let member = Path::new(OsStr::from_bytes(&directory.path)).join(child.file_name());
        children.push((member.into_os_string().into_encoded_bytes(), child));
    }
    Ok(children)
}

/// Replaces an environment variable at the start of a path.
fn expanded(path: &str) -> Option<PathBuf> {
    let Some(rest) = path.strip_prefix('$') else { return Some(path.into()) };
    let (name, below) = rest.split_once('/').unwrap_or((rest, ""));
    let value = std::env::var_os(name.trim_matches(['{', '}']))?;
    Some(Path::new(&value).join(below))
}

fn is_unchanged(root: &Path, directory: &DirectoryTime) -> bool {
    let place = root.join(OsStr::from_bytes(&directory.path));
    place.metadata().is_ok_and(|metadata| Some(metadata.mtime()) == directory.modified)
}
