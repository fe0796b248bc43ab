//! Caches the names of the PAR2 files in a directory.
//!
//! A directory is listed once for all damaged archives in it, and again when it changes.
//!
//! PAR2 files hold recovery data for other files, which they are said to *cover*. PAR2 files with the same base name,
//! such as `BASE.par2` and `BASE.vol0+1.par2`, form a *group*.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use veritar_io::ArchivePath;

use super::names::par2_base;

/// How long the listing of a directory in an object store is cached. Such a directory has no modification time that
/// would show a change.
const MAX_AGE: Duration = Duration::from_mins(1);

/// The maximum number of cached directories. The search for the PAR2 files of one archive visits up to four.
const MAX_DIRECTORIES: usize = 16;

/// The PAR2 files in one directory.
pub(crate) struct Par2Files {
    /// The names of all files in the directory, sorted.
    names: Vec<String>,
    /// The names of the PAR2 files, by the base name that they share.
    pub(crate) groups: BTreeMap<String, Vec<String>>,
    /// Maps a property of a file, such as its size, to the base names of the groups that cover such a file.
    /// It is built when it is first needed.
    pub(crate) index: OnceLock<HashMap<CoveredProperty, Vec<String>>>,
}

/// A property of a file that PAR2 files cover.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum CoveredProperty {
    FileName(Vec<u8>),
    Size(u64),
    /// The MD5 of the first 16 KiB of the file.
    HeadMd5([u8; 16]),
    /// The file is not in the directory.
    Missing,
}

impl Par2Files {
    pub(crate) fn new(mut names: Vec<String>) -> Self {
        names.sort_unstable();
        let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for name in &names {
            if let Some(base) = par2_base(name) {
                groups.entry(base.to_owned()).or_default().push(name.clone());
            }
        }
        Self { names, groups, index: OnceLock::new() }
    }

    /// Whether the directory has a file with this name.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.names.binary_search_by(|known| known.as_str().cmp(name)).is_ok()
    }
}

/// The cached directories, with the most recently used first.
#[derive(Default)]
pub(super) struct Par2Directories(Mutex<Vec<ListedDirectory>>);

struct ListedDirectory {
    name: String,
    /// The modification time of the directory, if the storage provides one.
    modified: Option<SystemTime>,
    listed: Instant,
    files: Arc<Par2Files>,
}

impl Par2Directories {
    /// Returns the PAR2 files in the directory of `file`.
    pub(super) fn in_directory_of(&self, file: &ArchivePath) -> io::Result<Arc<Par2Files>> {
        // Replacing the file name by `x` gives the same key for all files in a directory.
        let name = file.with_file_name("x").map(|sibling| sibling.name()).unwrap_or_default();
        let modified = file.file().and_then(|path| path.with_file_name(".").metadata().ok()?.modified().ok());

        // The lock is held while the directory is listed, so that only one thread lists it.
        let mut directories = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = directories.iter().position(|known| known.name == name).map(|index| directories.remove(index));
        let is_current = |known: &ListedDirectory| {
            let has_expired = modified.is_none() && known.listed.elapsed() >= MAX_AGE;
            known.modified == modified && !has_expired
        };
        let directory = match known.filter(is_current) {
            Some(directory) => directory,
            None => {
                let files = Arc::new(Par2Files::new(file.sibling_names()?));
                ListedDirectory { name, modified, listed: Instant::now(), files }
            }
        };

        let files = Arc::clone(&directory.files);
        directories.insert(0, directory);
        directories.truncate(MAX_DIRECTORIES);
        Ok(files)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_listed_once_until_it_changes() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let directories = Par2Directories::default();
        let list = |name: &str| {
            directories.in_directory_of(&ArchivePath::from(&*directory.path().join(name))).expect("a list")
        };
        assert!(Arc::ptr_eq(&list("a.tar"), &list("b.tar")));

        // The time is set explicitly, because the clock of the file system is too coarse to show the change.
        std::fs::write(directory.path().join("a.tar.par2"), "").expect("a new file");
        std::fs::File::open(directory.path())
            .and_then(|opened| opened.set_modified(SystemTime::UNIX_EPOCH))
            .expect("a time");
        assert!(list("a.tar").groups.contains_key("a.tar"));
    }
}
