//! Where the results of audits are stored: in a folder or an object store.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use veritar_backup::{Files, PublishError, Target};
use veritar_core::escaped_path;
use veritar_io::ArchivePath;

use crate::error::AuditError;

/// Larger files are no results.
const MAX_BYTES: u64 = 256 << 20;

/// A list of names is made again after this time, or after so many times as long as it took.
const MIN_LIST_AGE: Duration = Duration::from_secs(1);
const MIN_LIST_TIMES: u32 = 20;

/// The bit of a folder's mode that lets all users create files in it.
const WRITABLE_BY_ALL: u32 = 0o002;

/// Files with a name each, which several machines may read and write at the same time. A file is always complete.
pub(super) struct ResultStorage {
    files: Box<dyn Files>,
    /// Only for a store. On a disk, one file is found as fast as in a list, and a shared disk may show an old one.
    names: Option<Mutex<Option<Names>>>,
}

/// The names of all results in a store. With them, an archive without a result needs no request.
pub(super) struct Names {
    /// Those of the first list after [`ResultStorage::refresh`].
    first: BTreeSet<String>,
    last: BTreeSet<String>,
    listed: Instant,
    /// How long that took.
    time: Duration,
}

/// What is known about a file without reading it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    /// There was none a moment ago.
    Missing,
    /// It was written since [`ResultStorage::refresh`].
    New,
    /// Only reading it tells.
    Unknown,
}

/// The folder above `folder` in which another user could have put this one, in place of the right one.
fn replaceable_in(folder: &Path) -> Option<PathBuf> {
    let mut inner = folder.canonicalize().ok()?;
    while let Some(parent) = inner.parent().map(Path::to_owned) {
        let mode = std::fs::metadata(&parent).ok()?.mode();
        let owner = std::fs::symlink_metadata(&inner).ok()?.uid();
        let is_own = owner == 0 || owner == rustix::process::geteuid().as_raw();
        if mode & WRITABLE_BY_ALL != 0 && !is_own {
            return Some(parent);
        }
        inner = parent;
    }
    None
}

impl ResultStorage {
    /// The storage at `place`. A folder is created if it does not exist.
    pub(super) fn open(place: &ArchivePath) -> Result<Self, AuditError> {
        let target = match place {
            ArchivePath::File(folder) => {
                let shown = escaped_path(folder);
                let created = std::fs::create_dir_all(folder).and_then(|()| std::fs::metadata(folder));
                let mode = created.map(|folder| folder.permissions().mode()).map_err(|error| {
                    AuditError::Usage(format!("failed to create the folder for results {shown}: {error}"))
                })?;
                if mode & WRITABLE_BY_ALL != 0 {
                    return Err(AuditError::Usage(format!(
                        "all users can write to the folder for results {shown}, and could forge a verdict; run `chmod o-w` on it, and \
                         delete the files in it"
                    )));
                }
                if let Some(parent) = replaceable_in(folder) {
                    return Err(AuditError::Usage(format!(
                        "another user may have put the folder for results {shown} into {}, to forge a verdict; use another folder",
                        escaped_path(&parent)
                    )));
                }
                Target::Folder(folder.clone())
            }
            ArchivePath::Object(object) if !object.url.is_web() => Target::Objects(object.url.clone()),
            _ => {
                return Err(AuditError::Usage(format!(
                    "results cannot be stored at {place}; give a folder or a URL like s3://BUCKET/FOLDER"
                )));
            }
        };
        Ok(Self { files: target.shared_files()?, names: target.folder().is_none().then(Mutex::default) })
    }

    /// Fails if this user must not write to the folder. A store says so later.
    pub(super) fn check_writable(&self) -> Result<(), AuditError> {
        if self.names.is_some() {
            return Ok(());
        }
        tempfile::tempfile_in(self.files.path()).map(drop).map_err(|error| {
            let folder = escaped_path(self.files.path());
            let message = format!("failed to write to the folder for results {folder}: {error}");
            match error.kind() {
                io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => AuditError::Usage(message),
                _ => AuditError::InputOutput(message),
            }
        })
    }

    /// Looks for a file in the list of names, and makes that again if it is old.
    pub(super) fn presence(&self, name: &str) -> io::Result<Presence> {
        let Some(names) = &self.names else { return Ok(Presence::Unknown) };
        let mut names = names.lock().unwrap_or_else(PoisonError::into_inner);
        let is_old = |names: &Names| names.listed.elapsed() > MIN_LIST_AGE.max(names.time * MIN_LIST_TIMES);
        if names.as_ref().is_none_or(is_old) {
            let listed = Instant::now();
            let last: BTreeSet<String> = self.names()?.into_iter().collect();
            let first = names.take().map_or_else(|| last.clone(), |names| names.first);
            *names = Some(Names { first, last, listed, time: listed.elapsed() });
        }
        let is_in =
            |select: fn(&Names) -> &BTreeSet<String>| names.as_ref().is_some_and(|names| select(names).contains(name));
        Ok(match (is_in(|names| &names.first), is_in(|names| &names.last)) {
            (true, _) => Presence::Unknown,
            (false, true) => Presence::New,
            (false, false) => Presence::Missing,
        })
    }

    /// Forgets the list of names.
    pub(super) fn refresh(&self) {
        if let Some(names) = &self.names {
            *names.lock().unwrap_or_else(PoisonError::into_inner) = None;
        }
    }

    /// The content of a file, if it exists.
    pub(super) fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match self.files.read(name, MAX_BYTES) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some),
        }
    }

    /// Writes a new file with content that no other run writes. Returns whether there was none yet.
    pub(super) fn create(&self, name: &str, bytes: &[u8]) -> io::Result<bool> {
        match self.files.write_new(name, bytes) {
            // A server of a shared disk repeats a request whose answer was lost, and then finds the file that it wrote.
            Err(PublishError::Exists { .. }) => Ok(self.read(name)?.is_some_and(|written| written == bytes)),
            written => written.map(|()| true).map_err(PublishError::into_source),
        }
    }

    /// Writes a file, in place of an earlier one.
    pub(super) fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.files.write(name, bytes).map_err(PublishError::into_source)
    }

    /// The names of all files, sorted.
    pub(super) fn names(&self) -> io::Result<Vec<String>> {
        let mut names = self.files.names().map_err(PublishError::into_source)?;
        names.retain(|name| !name.starts_with('.'));
        Ok(names)
    }
}
