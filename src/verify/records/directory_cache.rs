//! Caches checksum lists such as `SHA256SUMS`, which cover all archives in a directory.
//!
//! A list is read once for all archives, and again when it changes. The names of the checksum files in a directory are
//! cached in the same way. Those names are only needed to find files with *unusual names*, such as `hashes.txt`,
//! because the usual ones (`NAME.sha256` and `SHA256SUMS`) can be tried without listing the directory.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use veritar_io::{ArchivePath, directory_of, file_version, resolved_directory};

use crate::compare::{ChecksumList, ChecksumScope};
use crate::records::free_lists::{FreeLists, KnownLists};
use crate::records::names::{RECORD_BYTES, UnusualNames};

/// A list in an object store is read again after this time, because only a request could tell whether it has changed.
/// For an archive that was replaced in the meantime, the list is always read again.
pub(super) const MAX_AGE: Duration = Duration::from_mins(1);

/// The maximum number of cached lists. Few are needed, because archives are verified directory by directory.
const MAX_LISTS: usize = 64;

/// A cache of the checksum lists and directory listings that were read most recently.
#[derive(Default)]
pub struct FolderChecksums {
    /// The cached lists, by the name of their file.
    lists: Mutex<BTreeMap<String, CachedList>>,
    names: Mutex<Option<DirectoryNames>>,
    free_lists: Mutex<KnownLists>,
    par2: super::par2_files::Par2Directories,
    siblings: Mutex<Option<Siblings>>,
    pub(crate) above: super::lists_above::ListsAbove,
    pub(crate) shared_files: super::shared_files::SharedFiles,
}

/// The listing of a directory in an object store, in which the user named only single objects.
struct Siblings {
    directory: PathBuf,
    read: Instant,
    /// An object that has the listing, or `None` if the store refused it.
    listed: Option<ArchivePath>,
}

/// The checksum files with unusual names in one directory.
struct DirectoryNames {
    directory: PathBuf,
    /// The modification time of the directory, if the storage provides one.
    modified: Option<SystemTime>,
    read: Instant,
    names: UnusualNames,
    free_lists: FreeLists,
}

impl DirectoryNames {
    fn for_archive(&self, archive: &ArchivePath, name: &str) -> Vec<(String, ChecksumScope)> {
        let mut files = self.names.for_archive(name);
        files.extend(self.free_lists.about(archive).into_iter().map(|list| (list, ChecksumScope::Directory)));
        files
    }

    /// Whether the names are still valid for a directory that now has the time `modified`. Without such a time, they
    /// expire after [`MAX_AGE`].
    fn is_current(&self, modified: Option<SystemTime>) -> bool {
        match modified {
            Some(_) => self.modified == modified,
            None => self.modified.is_none() && self.read.elapsed() < MAX_AGE,
        }
    }
}

#[derive(Clone)]
struct CachedList {
    /// A value that changes whenever the file changes.
    version: String,
    read: Instant,
    list: DatedList,
}

/// The modification time of a list, and its content.
pub(super) type DatedList = (Option<SystemTime>, Arc<ChecksumList>);

impl FolderChecksums {
    /// Also uses the lists in the directories above an archive, up to the `named` ones. Only the first call counts.
    #[doc(hidden)]
    pub fn search_up_to(&self, named: &[ArchivePath]) {
        self.above.named.get_or_init(|| named.iter().filter(|path| path.is_directory()).cloned().collect());
    }

    /// Returns the PAR2 files in the directory of `file`.
    pub(crate) fn par2_files(&self, file: &ArchivePath) -> io::Result<Arc<super::Par2Files>> {
        self.par2.in_directory_of(file)
    }

    /// Lists the directory of an object, and returns a path from which all its sidecar files can be found. Returns
    /// `None` if they can be found from `file` itself, or if the directory cannot be listed.
    pub(crate) fn with_siblings(&self, file: &ArchivePath) -> Option<ArchivePath> {
        let ArchivePath::Object(object) = file else { return None };
        if object.is_listed() || object.url.is_web() {
            return None;
        }
        let directory = directory_key(file);
        let mut last = self.siblings.lock().unwrap_or_else(PoisonError::into_inner);
        let is_current = last.as_ref().is_some_and(|last| last.directory == directory && last.read.elapsed() < MAX_AGE);
        if !is_current {
            let listed = object.with_siblings().ok().map(ArchivePath::Object);
            *last = Some(Siblings { directory, read: Instant::now(), listed });
        }
        last.as_ref()?.listed.as_ref()?.with_file_name(file.file_name()?)
    }

    /// Returns the list at `path`, or `None` if there is no such file.
    #[doc(hidden)]
    pub fn read(&self, path: &ArchivePath) -> io::Result<Option<DatedList>> {
        let version = list_version(path);
        let max_age = if path.file().is_some() { Duration::MAX } else { MAX_AGE };

        // The lock is held while the list is read, so that only one thread reads it.
        let mut lists = self.lists.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = lists.get(&path.name())
            && Some(&known.version) == version.as_ref()
            && known.read.elapsed() < max_age
        {
            return Ok(Some(known.list.clone()));
        }

        let Some(list) = read_list(path)? else { return Ok(None) };
        if let Some(version) = version {
            if lists.len() >= MAX_LISTS {
                lists.clear();
            }
            lists.insert(path.name(), CachedList { version, read: Instant::now(), list: list.clone() });
        }
        Ok(Some(list))
    }

    /// Returns the checksum files with unusual names that may list `archive`. In an object store, they are only
    /// searched for if the directory of the archive has been listed.
    #[doc(hidden)]
    pub fn unusual_names(&self, archive: &ArchivePath) -> Vec<(String, ChecksumScope)> {
        let Some(name) = archive.file_name() else { return Vec::new() };
        let directory = directory_key(archive);
        let is_listed =
            archive.file().is_some() || matches!(archive, ArchivePath::Object(object) if object.is_listed());
        if !is_listed {
            return Vec::new();
        }
        let modified = directory_time(archive);

        let mut last = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = last.as_ref()
            && known.directory == directory
            && known.is_current(modified)
        {
            return known.for_archive(archive, name);
        }

        let files = match archive {
            ArchivePath::File(path) => files_in(directory_of(path)),
            _ => archive.sibling_names().unwrap_or_default().into_iter().collect(),
        };
        let names = UnusualNames::new(&files);
        let mut known_lists = self.free_lists.lock().unwrap_or_else(PoisonError::into_inner);
        let free_lists = known_lists.beside(archive, &names.free_lists);
        let read = Instant::now();
        last.insert(DirectoryNames { directory, modified, read, names, free_lists }).for_archive(archive, name)
    }
}

/// Returns a value that changes whenever the file changes.
pub(super) fn list_version(path: &ArchivePath) -> Option<String> {
    match path {
        ArchivePath::File(file) => Some(file_version(file)),
        ArchivePath::Object(object) => object.info.as_ref().map(|info| format!("{info:?}")),
        ArchivePath::StandardInput => None,
    }
}

/// Returns the list at `path`, or `None` if there is no such file.
pub(super) fn read_list(path: &ArchivePath) -> io::Result<Option<DatedList>> {
    let Some((modified, text)) = path.read_if_exists(RECORD_BYTES + 1)? else { return Ok(None) };
    if text.len() as u64 > RECORD_BYTES {
        return Err(io::Error::other(format!("larger than {RECORD_BYTES} bytes")));
    }
    Ok(Some((modified, Arc::new(ChecksumList::parse(&text)))))
}

/// Returns the modification time of the directory of `archive`, if it is local.
pub(super) fn directory_time(archive: &ArchivePath) -> Option<SystemTime> {
    std::fs::metadata(directory_of(archive.file()?)).and_then(|directory| directory.modified()).ok()
}

/// Returns a value that identifies the directory of `archive`.
pub(super) fn directory_key(archive: &ArchivePath) -> PathBuf {
    // The same directory can be given as a relative and as an absolute path.
    if let Some(path) = archive.file()
        && let Some(directory) = resolved_directory(directory_of(path))
    {
        return directory;
    }
    // Replacing the file name by `x` gives the same key for all files in a directory.
    archive.with_file_name("x").map(|sibling| sibling.name().into()).unwrap_or_default()
}

/// Returns the names of the files in a directory. Subdirectories are omitted, because one could be named like a list.
fn files_in(directory: &Path) -> BTreeSet<String> {
    let files = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let files = files.filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_dir()));
    files.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}
