//! Reads and writes the result files of an audit, in a directory or an object store.
//!
//! Requests to an object store are slow, so its list of files is cached.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::fs::{Mode, OFlags};
use tempfile::SpooledTempFile;
use veritar_core::escaped_path;
use veritar_io::store::{Files, PublishError, Readers, Target, is_partial_name};
use veritar_io::{ArchivePath, ReadAt};

use crate::error::AuditError;

/// The size limit of a result file.
const MAX_BYTES: u64 = 256 << 20;

/// A listing of an object store is reused for at least this long.
const MIN_LIST_AGE: Duration = Duration::from_secs(1);
/// A slow listing is reused for this multiple of the time that it took, so one that took 3 seconds lasts a minute.
const LIST_REUSE_FACTOR: u32 = 20;

/// The bit of a directory's mode that lets all users create files in it.
const WRITABLE_BY_ALL: u32 = 0o002;
/// The mode of a directory that only its owner can use.
const PRIVATE_DIRECTORY_MODE: u32 = 0o700;

/// A partial file is abandoned if it has not changed for this long.
const MAX_IDLE_TIME: Duration = Duration::from_secs(24 * 60 * 60);

/// Keeps the first of the errors that do not stop a run.
#[derive(Default)]
pub(super) struct FirstError(Mutex<Option<io::Error>>);

impl FirstError {
    /// Returns the value of `result`, or keeps its error.
    pub(super) fn check<T>(&self, result: io::Result<T>) -> Option<T> {
        result.map_err(|error| _ = self.0.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error)).ok()
    }

    pub(super) fn is_set(&self) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    pub(super) fn take(&self) -> Option<io::Error> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// A set of named files that several machines may read and write at once. Each file is written atomically.
pub(super) struct ResultStorage {
    target: Target,
    files: Box<dyn Files>,
    /// Whether a test has shown that this user can write to the directory.
    is_writable: AtomicBool,
    /// The cache for the listing of an object store. The inner value is `None` until the store has been listed.
    ///
    /// A directory has no cache, because opening a file is just as fast, and the listing of a network disk may be
    /// stale.
    listing: Option<Mutex<Option<Listing>>>,
}

/// The names of all results in an object store. The listing saves one request for each archive without a result.
pub(super) struct Listing {
    /// The names in the first listing after [`ResultStorage::refresh`].
    initial: BTreeSet<String>,
    /// The names in the most recent listing.
    latest: BTreeSet<String>,
    /// The time at which the most recent listing began.
    started: Instant,
    /// The time that the most recent listing took.
    duration: Duration,
}

/// The state of a file according to the cached listing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    /// The file was not in the most recent listing.
    Missing,
    /// The file has appeared since [`ResultStorage::refresh`].
    New,
    /// The file was already in the first listing, or there is no listing. It has to be read to learn more.
    Unknown,
}

/// Returns an ancestor of `directory` in which another user could have substituted their own directory. Such an
/// ancestor is writable by all, and its child on the path belongs to neither root nor the current user.
fn unsafe_ancestor(directory: &Path) -> Option<PathBuf> {
    let mut inner = directory.canonicalize().ok()?;
    while let Some(parent) = inner.parent().map(Path::to_owned) {
        let mode = std::fs::metadata(&parent).ok()?.mode();
        let owner = std::fs::symlink_metadata(&inner).ok()?.uid();
        let is_trusted_owner = owner == 0 || owner == rustix::process::geteuid().as_raw();
        if mode & WRITABLE_BY_ALL != 0 && !is_trusted_owner {
            return Some(parent);
        }
        inner = parent;
    }
    None
}

/// Creates `directory` for its owner alone, because results name tables and files. Its parents get the usual mode.
fn create_private(directory: &Path) -> io::Result<()> {
    if let Some(parent) = directory.parent() {
        std::fs::create_dir_all(parent)?;
    }
    std::fs::DirBuilder::new().recursive(true).mode(PRIVATE_DIRECTORY_MODE).create(directory)
}

/// Creates a subdirectory for the same users as its parent. Otherwise, one command that root runs could lock out the
/// user of the nightly audit.
fn create_like_parent(parent: &Path, name: &str) -> io::Result<()> {
    let (path, metadata) = (parent.join(name), std::fs::metadata(parent)?);
    match std::fs::create_dir(&path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(()),
        created => created?,
    }
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let directory = rustix::fs::open(&path, flags, Mode::empty())?;
    // Only root can give a directory away, and some file systems have neither owners nor modes.
    let _ = std::os::unix::fs::fchown(&directory, Some(metadata.uid()), Some(metadata.gid()))
        .or_else(|_| std::os::unix::fs::fchown(&directory, None, Some(metadata.gid())));
    let _ = rustix::fs::fstat(rustix::fs::open(parent, flags - OFlags::NOFOLLOW, Mode::empty())?)
        .and_then(|parent| rustix::fs::fchmod(&directory, Mode::from_raw_mode(parent.st_mode)));
    Ok(())
}

impl ResultStorage {
    /// Opens the storage at `place`. A directory is created if it does not exist.
    pub(super) fn open(place: &ArchivePath) -> Result<Self, AuditError> {
        let target = match place {
            ArchivePath::File(directory) => {
                let shown = escaped_path(directory);
                let created = create_private(directory).and_then(|()| std::fs::metadata(directory));
                let mode = created.map(|directory| directory.permissions().mode()).map_err(|error| {
                    AuditError::Usage(format!("failed to create the results directory {shown}: {error}"))
                })?;

                if mode & WRITABLE_BY_ALL != 0 {
                    return Err(AuditError::Usage(format!(
                        "all users can write to the results directory {shown}, and could forge a verdict; \
                         run `chmod o-w` on it or mount it with `dir_mode=0770`, and delete the files in it"
                    )));
                }
                if let Some(parent) = unsafe_ancestor(directory) {
                    return Err(AuditError::Usage(format!(
                        "another user may have put the results directory {shown} into {}, to forge a verdict; use \
                         another directory, or `chown` it to this user if you have created it",
                        escaped_path(&parent)
                    )));
                }
                Target::Directory(directory.clone())
            }
            ArchivePath::Object(object) if !object.url.is_web() => Target::Objects(object.url.clone()),
            _ => {
                return Err(AuditError::Usage(format!(
                    "results cannot be stored at {place}; give a directory or a URL such as s3://BUCKET/DIRECTORY"
                )));
            }
        };
        Ok(Self::at(target, Readers::UsersOfDirectory)?)
    }

    /// Opens a subdirectory, and creates it if necessary.
    pub(super) fn subdirectory(&self, name: &str, readers: Readers) -> io::Result<Self> {
        let target = match &self.target {
            Target::Directory(parent) => {
                create_like_parent(parent, name)?;
                Target::Directory(parent.join(name))
            }
            Target::Objects(url) => {
                Target::Objects(url.folder().with_file_name(name).ok_or(io::ErrorKind::InvalidInput)?)
            }
        };
        Self::at(target, readers).map_err(PublishError::into_source)
    }

    fn at(target: Target, readers: Readers) -> Result<Self, PublishError> {
        let listing = target.directory().is_none().then(Mutex::default);
        Ok(Self { files: target.result_files(readers)?, listing, target, is_writable: AtomicBool::new(false) })
    }

    /// Returns a temporary file that holds up to `max_bytes` in memory. The container of a job can write only to the
    /// results, so the file is there if possible.
    pub(super) fn spool(&self, max_bytes: usize) -> SpooledTempFile {
        match self.target.directory() {
            Some(directory) => SpooledTempFile::new_in(max_bytes, directory),
            None => SpooledTempFile::new(max_bytes),
        }
    }

    /// Whether a directory certainly has nothing with this name.
    pub(super) fn lacks(&self, name: &str) -> bool {
        self.target.directory().is_some() && self.files.exists(name).is_ok_and(|exists| !exists)
    }

    /// Returns the path or URL of a file, for messages.
    pub(super) fn path_of(&self, name: &str) -> String {
        self.files.path_of(name).to_string_lossy().into_owned()
    }

    /// Fails if the current user cannot write to the directory. For an object store, only the first write reveals that.
    pub(super) fn try_writing(&self) -> io::Result<()> {
        if let Some(directory) = self.target.directory()
            && !self.is_writable.load(Ordering::Relaxed)
        {
            tempfile::tempfile_in(directory).map_err(|error| {
                let message = format!("failed to write to the results directory {}: {error}", escaped_path(directory));
                io::Error::new(error.kind(), message)
            })?;
            self.is_writable.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Like [`Self::try_writing`], for a run that cannot work without writing.
    pub(super) fn check_writable(&self) -> Result<(), AuditError> {
        self.try_writing().map_err(|error| match error.kind() {
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => AuditError::Usage(error.to_string()),
            _ => AuditError::InputOutput(error.to_string()),
        })
    }

    /// Looks up a file in the cached listing, which is renewed first if it is too old.
    pub(super) fn presence(&self, name: &str) -> io::Result<Presence> {
        let Some(cache) = &self.listing else { return Ok(Presence::Unknown) };
        let mut cache = cache.lock().unwrap_or_else(PoisonError::into_inner);
        let is_old =
            |listing: &Listing| listing.started.elapsed() > MIN_LIST_AGE.max(listing.duration * LIST_REUSE_FACTOR);
        if cache.as_ref().is_none_or(is_old) {
            let started = Instant::now();
            let latest: BTreeSet<String> = self.names()?.into_iter().collect();
            let initial = match cache.take() {
                Some(previous) => previous.initial,
                None => latest.clone(),
            };
            *cache = Some(Listing { initial, latest, started, duration: started.elapsed() });
        }

        Ok(match cache.as_ref() {
            Some(listing) if listing.initial.contains(name) => Presence::Unknown,
            Some(listing) if listing.latest.contains(name) => Presence::New,
            _ => Presence::Missing,
        })
    }

    /// Discards the cached listing.
    pub(super) fn refresh(&self) {
        if let Some(cache) = &self.listing {
            *cache.lock().unwrap_or_else(PoisonError::into_inner) = None;
        }
    }

    /// Returns the content of a file, or `None` if it does not exist.
    pub(super) fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match self.files.read(name, MAX_BYTES) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some),
        }
    }

    /// Creates a file unless it exists, and returns whether this call created it. No other run may write the same
    /// `bytes`, because the content is used to recognise this run's own file.
    pub(super) fn create(&self, name: &str, bytes: &[u8]) -> io::Result<bool> {
        match self.files.write_new(name, bytes) {
            // On a network disk, a request whose reply was lost is repeated, and then finds the file that it has just
            // written. The content shows whether that happened.
            Err(PublishError::Exists { .. }) => Ok(self.read(name)?.is_some_and(|written| written == bytes)),
            written => written.map(|()| true).map_err(PublishError::into_source),
        }
    }

    /// Writes a file, replacing any earlier version.
    pub(super) fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.files.write(name, bytes).map_err(PublishError::into_source)
    }

    /// Opens a file of any size, or returns `None` if it does not exist.
    pub(super) fn open_file(&self, name: &str) -> io::Result<Option<Box<dyn ReadAt>>> {
        match self.files.read_at(name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => {
                Err(io::Error::new(error.kind(), format!("{}: {error}", escaped_path(&self.files.path_of(name)))))
            }
            Ok(file) => Ok(Some(file)),
        }
    }

    /// Like [`Self::replace`], for a file of any size. The file is missing for a moment, and another run may be faster.
    pub(super) fn replace_large(
        &self,
        name: &str,
        write: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        self.remove(name)?;
        match self.files.write_large(name, &mut |out| write(out)) {
            Err(PublishError::Exists { .. }) => Ok(()),
            written => written.map_err(PublishError::into_source),
        }
    }

    /// Removes a file if it exists.
    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        match self.files.remove(name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// Removes the partial files that killed runs have left in a directory.
    pub(super) fn remove_abandoned_files(&self) {
        let Some(Ok(entries)) = self.target.directory().map(std::fs::read_dir) else { return };
        for entry in entries.flatten().filter(|entry| entry.file_name().to_str().is_some_and(is_partial_name)) {
            let idle_time = entry.metadata().and_then(|file| file.modified()).ok().and_then(|time| time.elapsed().ok());
            if idle_time.is_some_and(|time| time > MAX_IDLE_TIME) {
                let _ = std::fs::remove_file(entry.path());
            }
        }
    }

    /// Returns the sorted names of all files, except hidden ones.
    pub(super) fn names(&self) -> io::Result<Vec<String>> {
        let mut names = self.files.names().map_err(PublishError::into_source)?;
        names.retain(|name| !name.starts_with('.'));
        Ok(names)
    }
}
