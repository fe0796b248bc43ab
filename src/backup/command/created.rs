//! Proves that a command created a file or directory, and deletes it.
//!
//! ```text
//! AbsentPath::observe ──► the command runs ──► AbsentPath::prove_created ──► CreatedPath::remove
//! ```
//! A path that did not exist before the command is not necessarily new data. The command may have mounted, moved or
//! linked existing data there. Only a [`CreatedPath`] can be deleted, and the only way to get one is to pass the checks
//! of [`AbsentPath::prove_created`].

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::{AtFlags, CWD, Mode, OFlags};
use thiserror::Error;
use veritar_core::escaped_path;
use veritar_io::platform;

use super::file_clock;
use veritar_io::{MOUNT_TABLE, Mount};

use super::mounts;

/// These flags open a directory entry of any type without reading it and without following a symbolic link.
const OPEN_ENTRY: OFlags = platform::OPEN_HANDLE;

/// A reason to doubt that the command created a path. Such a path must not be deleted.
#[derive(Debug, Error)]
pub(super) enum Doubt {
    #[error("a file system was mounted or unmounted at {} during the run", escaped_path(.0))]
    Mount(PathBuf),
    #[error("{} was not created during the run", escaped_path(.0))]
    Older(PathBuf),
    #[error("{} has other hard links, and its file system does not record when it was created", escaped_path(.0))]
    Linked(PathBuf),
    #[error("it now resolves to {}", escaped_path(.0))]
    Redirected(PathBuf),
    #[error("{}: {}", escaped_path(.0), .1)]
    Io(PathBuf, io::Error),
}

impl Doubt {
    fn io<E: Into<io::Error>>(path: &Path) -> impl Fn(E) -> Self {
        move |error| Self::Io(path.to_owned(), error.into())
    }
}

/// A path that did not exist before the command started, and the state of its surroundings at that time.
#[derive(Debug)]
pub(super) struct AbsentPath {
    /// The absolute path as the user gave it.
    given: PathBuf,
    /// The same path, with the symbolic links in its existing part resolved.
    resolved: PathBuf,
    mounts: BTreeSet<Mount>,
    /// A time just before the start of the command. Every file that existed then has this creation time or an earlier
    /// one.
    start: SystemTime,
}

impl AbsentPath {
    /// Records the mounts and the time for a later proof. Call this right before the command starts, with an absolute
    /// path that does not exist.
    pub(super) fn observe(path: &Path) -> Result<Self, Doubt> {
        let existing = path.ancestors().find(|ancestor| ancestor.is_dir()).unwrap_or(Path::new("/"));
        let missing = path.strip_prefix(existing).unwrap_or(path);
        let existing = existing.canonicalize().map_err(Doubt::io(existing))?;
        let resolved: PathBuf = existing.components().chain(missing.components()).collect();

        let start = file_clock::boundary(&existing);
        let mounts = mounts::around(&resolved).map_err(Doubt::io(Path::new(MOUNT_TABLE)))?;

        match resolved.symlink_metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(Doubt::Io(resolved, error)),
            Ok(_) => return Err(Doubt::Older(resolved)),
        }
        Ok(Self { given: path.to_owned(), resolved, mounts, start })
    }

    /// Checks that no mount has changed around the path, and that every entry in it was created since
    /// [`Self::observe`].
    pub(super) fn prove_created(self) -> Result<CreatedPath, Doubt> {
        let (Some(parent_path), Some(name)) = (self.given.parent(), self.given.file_name()) else {
            // A path without a file name is `/` or ends in `..`. It may name a directory that existed before the run.
            return Err(Doubt::Older(self.given));
        };
        let parent_path = parent_path.canonicalize().map_err(Doubt::io(parent_path))?;
        let path = parent_path.join(name);
        if path != self.resolved {
            return Err(Doubt::Redirected(path));
        }

        // The parent is opened before the mounts are compared. If something is mounted on it afterwards, the
        // descriptor still refers to the directory that was checked.
        let parent = rustix::fs::openat(CWD, &parent_path, OPEN_ENTRY | OFlags::DIRECTORY, Mode::empty());
        let parent = File::from(parent.map_err(Doubt::io(&parent_path))?);
        let mounts = mounts::around(&path).map_err(Doubt::io(Path::new(MOUNT_TABLE)))?;
        if let Some(mount) = mounts.symmetric_difference(&self.mounts).next() {
            return Err(Doubt::Mount(mount.mount_point.clone()));
        }

        let tree = Tree {
            mount_id: mounts::id_of(&parent).map_err(Doubt::io(&parent_path))?,
            start: self.start,
            end: file_clock::now(&parent_path),
            name: name.to_owned(),
            parent,
            parent_path,
        };
        let content = tree.check_all_entries()?;
        Ok(CreatedPath { tree, content })
    }
}

/// A file or directory in which everything was created during the run.
#[derive(Debug)]
pub(super) struct CreatedPath {
    tree: Tree,
    content: Content,
}

impl CreatedPath {
    pub(super) fn content(&self) -> Content {
        self.content
    }

    /// Deletes the path. Each entry is checked again first, because other programs may still change the directory.
    pub(super) fn remove(self) -> Result<(), Doubt> {
        self.tree.walk(&mut |entry| {
            let flags = if entry.is_directory { AtFlags::REMOVEDIR } else { AtFlags::empty() };
            Ok(rustix::fs::unlinkat(entry.parent, entry.name, flags)?)
        })
    }
}

/// An entry that has passed the checks.
struct CheckedEntry<'a> {
    parent: &'a File,
    name: &'a OsStr,
    is_directory: bool,
    modified: Option<SystemTime>,
    bytes: u64,
}

type Visitor<'v> = dyn FnMut(CheckedEntry<'_>) -> io::Result<()> + 'v;

/// The file or directory `name` in `parent` with everything below it, and the conditions that every entry must meet.
#[derive(Debug)]
struct Tree {
    parent: File,
    parent_path: PathBuf,
    name: OsString,
    /// The mount that every entry must be on.
    mount_id: u64,
    /// See [`AbsentPath::start`].
    start: SystemTime,
    /// A time after the end of the command. An entry with a later creation time is rejected. If the clock was once
    /// ahead, an old entry can have a time in the future, and would otherwise look new.
    end: SystemTime,
}

/// A directory whose entries are being visited.
struct OpenDirectory {
    file: File,
    name: OsString,
    path: PathBuf,
    unvisited: Vec<OsString>,
}

/// The data in a tree, according to the sizes and the modification times of its files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Content {
    /// It has at most empty files, which were modified during the run.
    Empty,
    /// Every file was modified during the run.
    New,
    /// At least one file has an earlier or unknown modification time. It was either copied, or moved from another file
    /// system. The two cases cannot be told apart, so the file may be the only copy of its data.
    MayBeOlder,
}

impl Tree {
    /// Proves that every entry is on the expected mount and was created during the run. [`Self::walk`] performs these
    /// checks, and fails if any entry does not pass. The same walk also finds out how old the data in the files is.
    fn check_all_entries(&self) -> Result<Content, Doubt> {
        let mut content = Content::Empty;
        self.walk(&mut |entry| {
            if !entry.is_directory && entry.modified.is_none_or(|time| time <= self.start) {
                content = Content::MayBeOlder;
            } else if entry.bytes > 0 {
                content = content.max(Content::New);
            }
            Ok(())
        })?;
        Ok(content)
    }

    /// Checks each entry and passes it to `visit`. A directory is visited after its content. The walk stops at the
    /// first entry that fails a check.
    fn walk(&self, visit: &mut Visitor<'_>) -> Result<(), Doubt> {
        let mut open_directories: Vec<OpenDirectory> = Vec::new();
        open_directories.extend(self.enter(&self.parent, &self.parent_path, &self.name, visit)?);

        while let Some(mut directory) = open_directories.pop() {
            if let Some(name) = directory.unvisited.pop() {
                let subdirectory = self.enter(&directory.file, &directory.path, &name, visit)?;
                open_directories.push(directory);
                open_directories.extend(subdirectory);
            } else {
                let parent = open_directories.last().map_or(&self.parent, |parent| &parent.file);
                let entry =
                    CheckedEntry { parent, name: &directory.name, is_directory: true, modified: None, bytes: 0 };
                visit(entry).map_err(Doubt::io(&directory.path))?;
            }
        }
        Ok(())
    }

    /// Checks one entry. A directory is listed and returned, and anything else is visited at once.
    fn enter(
        &self,
        parent: &File,
        parent_path: &Path,
        name: &OsStr,
        visit: &mut Visitor<'_>,
    ) -> Result<Option<OpenDirectory>, Doubt> {
        let path = parent_path.join(name);
        let file = File::from(rustix::fs::openat(parent, name, OPEN_ENTRY, Mode::empty()).map_err(Doubt::io(&path))?);
        let metadata = file.metadata().map_err(Doubt::io(&path))?;

        if mounts::id_of(&file).map_err(Doubt::io(&path))? != self.mount_id {
            return Err(Doubt::Mount(path));
        }
        self.check_age(&path, &metadata)?;

        if !metadata.is_dir() {
            let (modified, bytes) = (metadata.modified().ok(), metadata.len());
            let entry = CheckedEntry { parent, name, is_directory: false, modified, bytes };
            visit(entry).map_err(Doubt::io(&path))?;
            return Ok(None);
        }
        let unvisited = list(&file).map_err(Doubt::io(&path))?;
        Ok(Some(OpenDirectory { file, name: name.to_owned(), path, unvisited }))
    }

    /// Checks that an entry was created between `start` and `end`.
    fn check_age(&self, path: &Path, metadata: &Metadata) -> Result<(), Doubt> {
        let created = file_clock::creation_time(metadata);
        if created <= self.start || created > self.end {
            return Err(Doubt::Older(path.to_owned()));
        }

        // Without a birth time, `created` is the ctime. Creating a hard link updates the ctime, so an old file would
        // look new.
        let has_other_links = !metadata.is_dir() && metadata.nlink() > 1;
        if has_other_links && file_clock::birth_time(metadata).is_none() {
            return Err(Doubt::Linked(path.to_owned()));
        }
        Ok(())
    }
}

fn list(directory: &File) -> io::Result<Vec<OsString>> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let readable = rustix::fs::openat(directory, c".", flags, Mode::empty())?;

    let mut names = Vec::new();
    for entry in rustix::fs::Dir::new(readable)? {
        let entry = entry?;
        let name = entry.file_name().to_bytes();
        if !matches!(name, b"." | b"..") {
            names.push(OsStr::from_bytes(name).to_owned());
        }
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_that_is_mounted_after_the_proof_is_not_deleted() {
        let top = tempfile::tempdir().unwrap();
        let path = top.path().join("dump");
        let absent = AbsentPath::observe(&path).unwrap();
        std::fs::write(&path, "rows").unwrap();
        let mut created = absent.prove_created().unwrap();
        created.tree.mount_id += 1;
        assert!(matches!(created.remove(), Err(Doubt::Mount(_))) && path.exists());
    }

    #[test]
    fn the_parent_of_a_new_directory_is_not_new() {
        let top = tempfile::tempdir().unwrap();
        let absent = AbsentPath::observe(&top.path().join("new/..")).unwrap();
        std::fs::create_dir(top.path().join("new")).unwrap();
        assert!(matches!(absent.prove_created(), Err(Doubt::Older(_))));
    }

    #[test]
    fn a_path_that_a_new_link_redirects_is_not_deleted() {
        let top = tempfile::tempdir().unwrap();
        let absent = AbsentPath::observe(&top.path().join("link/dump")).unwrap();
        std::os::unix::fs::symlink(".", top.path().join("link")).unwrap();
        std::fs::write(top.path().join("dump"), "rows").unwrap();
        assert!(matches!(absent.prove_created(), Err(Doubt::Redirected(_))));
    }
}
