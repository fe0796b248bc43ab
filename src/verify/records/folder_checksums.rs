//! `SHA256SUMS`, which lists all archives of a folder. It is read once for all of them, and again when it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use veritar_io::{ArchivePath, file_version};

use crate::compare::{ChecksumList, ChecksumScope};
use crate::records::names::{RECORD_BYTES, UnusualNames};

/// A list in a store is read again after this time, because only a request could tell whether it has changed. Archives that were replaced
/// meanwhile do not depend on it: for them, the list is always read again.
const MAX_AGE: Duration = Duration::from_mins(1);

/// Lists that are kept. Archives come in the order of their folders.
const MAX_LISTS: usize = 64;

/// What was read last.
#[derive(Default)]
pub struct FolderChecksums {
    /// Lists by the name of the file.
    lists: Mutex<BTreeMap<String, ReadList>>,
    names: Mutex<Option<FolderNames>>,
    #[cfg(feature = "parity")]
    par2: super::par2_files::Par2Directories,
}

/// The checksum files with unusual names in a folder.
struct FolderNames {
    folder: PathBuf,
    /// When a file was added to the folder or removed, if its system says so.
    modified: Option<SystemTime>,
    read: Instant,
    names: UnusualNames,
}

#[derive(Clone)]
struct ReadList {
    /// Changes with the file.
    version: String,
    read: Instant,
    list: DatedList,
}

/// A list, and when it was written.
pub(super) type DatedList = (Option<SystemTime>, Arc<ChecksumList>);

impl FolderChecksums {
    /// The PAR2 files in the directory of `file`.
    #[cfg(feature = "parity")]
    pub(crate) fn par2_files(&self, file: &ArchivePath) -> io::Result<Arc<super::Par2Files>> {
        self.par2.beside(file)
    }

    /// The list at `path`, if there is one.
    #[doc(hidden)]
    pub fn read(&self, path: &ArchivePath) -> io::Result<Option<DatedList>> {
        let (version, max_age) = match path {
            ArchivePath::File(file) => (Some(file_version(file)), Duration::MAX),
            ArchivePath::Object(object) => (object.info.as_ref().map(|info| format!("{info:?}")), MAX_AGE),
            ArchivePath::StandardInput => (None, Duration::ZERO),
        };
        // Held while the list is read, so that other threads do not read it, too.
        let mut lists = self.lists.lock().unwrap_or_else(PoisonError::into_inner);
        let known = lists.get(&path.name()).filter(|known| Some(&known.version) == version.as_ref());
        if let Some(known) = known.filter(|known| known.read.elapsed() < max_age) {
            return Ok(Some(known.list.clone()));
        }
        let Some((modified, text)) = path.read_if_there(RECORD_BYTES + 1)? else { return Ok(None) };
        if text.len() as u64 > RECORD_BYTES {
            return Err(io::Error::other(format!("larger than {RECORD_BYTES} bytes")));
        }
        let list = (modified, Arc::new(ChecksumList::parse(&text)));
        if let Some(version) = version {
            if lists.len() >= MAX_LISTS {
                lists.clear();
            }
            lists.insert(path.name(), ReadList { version, read: Instant::now(), list: list.clone() });
        }
        Ok(Some(list))
    }

    /// The checksum files with unusual names that may list `archive`. In a store they are only known from a list of the folder.
    #[doc(hidden)]
    pub fn unusual_names(&self, archive: &ArchivePath) -> Vec<(String, ChecksumScope)> {
        let Some(name) = archive.file_name() else { return Vec::new() };
        // The same folder can be given as a relative and as an absolute path.
        let folder = archive.file().and_then(|path| folder_of(path).canonicalize().ok());
        let folder = folder.or_else(|| Some(archive.with_file_name("x")?.name().into())).unwrap_or_default();
        let modified = match archive {
            ArchivePath::File(path) => std::fs::metadata(folder_of(path)).and_then(|folder| folder.modified()).ok(),
            ArchivePath::Object(object) if object.is_listed() => None,
            _ => return Vec::new(),
        };
        let mut last = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        let known = last.as_ref().filter(|known| {
            known.folder == folder
                && known.modified == modified
                && (modified.is_some() || known.read.elapsed() < MAX_AGE)
        });
        if let Some(known) = known {
            return known.names.of(name);
        }
        let files = match archive {
            ArchivePath::File(path) => files_in(folder_of(path)),
            _ => archive.names_in_folder().unwrap_or_default().into_iter().collect(),
        };
        let names = UnusualNames::new(&files);
        let own = names.of(name);
        *last = Some(FolderNames { folder, modified, read: Instant::now(), names });
        own
    }
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The names of all files in a folder. Folders can have the names of lists, too.
fn files_in(folder: &Path) -> BTreeSet<String> {
    let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let files = files.filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_dir()));
    files.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}
