//! Remembers the names in recent directories. A hundred names can belong to an archive, as its parts or sidecar files,
//! and asking a network file system for each takes longer than listing the directory once.

use std::collections::{HashSet, VecDeque};
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

const MAX_DIRECTORIES: usize = 16;

/// A listing is used for this long, and for [`REUSE_FACTOR`] times as long as it took to read.
const MIN_LIFETIME: Duration = Duration::from_secs(1);
const REUSE_FACTOR: u32 = 20;

static LISTINGS: OnceLock<Mutex<VecDeque<Listing>>> = OnceLock::new();

struct Listing {
    directory: PathBuf,
    resolved: Option<PathBuf>,
    /// The names in lower case, because some file systems ignore case. It is `None` if they cannot be read.
    names: Option<HashSet<Vec<u8>>>,
    expires: Instant,
}

/// Lets [`ArchivePath::is_known_to_lack`](super::ArchivePath::is_known_to_lack) use listings from now on. Only a
/// process that creates no files next to archives may call this.
pub fn remember_directories() {
    LISTINGS.get_or_init(Mutex::default);
}

/// Whether `sibling` was absent from the directory of `file`, at a recent time when `file` was there.
pub(super) fn lacks(file: &Path, sibling: &Path) -> bool {
    let (Some(own_name), Some(name)) = (file.file_name(), sibling.file_name()) else { return false };
    // File systems differ in which other characters they treat as equal.
    if file.parent() != sibling.parent() || !name.is_ascii() {
        return false;
    }
    let has = |names: &HashSet<Vec<u8>>, name: &OsStr| names.contains(&name.as_encoded_bytes().to_ascii_lowercase());
    let lacks_name = |listing: &Listing| listing.names.as_ref().map(|names| has(names, own_name) && !has(names, name));
    with_listing(crate::directory_of(file), lacks_name).unwrap_or(false)
}

/// Returns the absolute path of `directory` without symbolic links, or `None` if it does not exist.
pub fn resolved_directory(directory: &Path) -> Option<PathBuf> {
    with_listing(directory, |listing| listing.resolved.clone()).or_else(|| directory.canonicalize().ok())
}

/// Returns `None` unless listings are remembered.
fn with_listing<T>(directory: &Path, answer: impl FnOnce(&Listing) -> Option<T>) -> Option<T> {
    let mut listings = LISTINGS.get()?.lock().unwrap_or_else(PoisonError::into_inner);
    let known = listings.iter().position(|listing| listing.directory == directory);
    let current = known.and_then(|index| listings.remove(index)).filter(|listing| Instant::now() < listing.expires);
    let listing = current.unwrap_or_else(|| Listing::read(directory));
    let answer = answer(&listing);
    listings.push_front(listing);
    listings.truncate(MAX_DIRECTORIES);
    answer
}

impl Listing {
    fn read(directory: &Path) -> Self {
        let start = Instant::now();
        let names: io::Result<HashSet<Vec<u8>>> = std::fs::read_dir(directory).and_then(|entries| {
            entries.map(|entry| Ok(entry?.file_name().as_encoded_bytes().to_ascii_lowercase())).collect()
        });
        let expires = Instant::now() + MIN_LIFETIME + start.elapsed() * REUSE_FACTOR;
        Self { directory: directory.to_owned(), resolved: directory.canonicalize().ok(), names: names.ok(), expires }
    }
}
