//! Holds the symbolic links and the metadata of directories until all files have been written.
//!
//! A symbolic link could redirect later members. A directory's time would change with each new file in it, and its mode
//! might forbid writing.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::Arc;

use rustix::fs::{AtFlags, Mode};
use veritar_core::split_path;

use super::metadata::{FileHandle, Metadata};
use super::paths::{OPEN_DIRECTORY, open_without_links};
use super::problems::{Problems, RefusalReason, Rejection, UnpackError};

#[derive(Default)]
pub(super) struct Deferred {
    /// All directories that have been created.
    pub(super) directories: HashMap<Vec<u8>, Directory>,
    /// The metadata of the directories that are not selected, but may be needed for members that are.
    pub(super) possible_parents: HashMap<Vec<u8>, Metadata>,
    /// The symbolic links to create. Paths that share a value are hard links to one symbolic link.
    pub(super) symlinks: HashMap<Vec<u8>, Arc<Symlink>>,
}

#[derive(Default)]
pub(super) struct Directory {
    /// It is `None` if the archive has no member for the directory.
    pub(super) metadata: Option<Metadata>,
    /// Whether a member belongs in the directory, even one that has not been created yet.
    pub(super) has_children: bool,
}

pub(super) struct Symlink {
    pub(super) target: Vec<u8>,
    pub(super) metadata: Metadata,
}

impl Deferred {
    pub(super) fn finish(self, root: &OwnedFd, problems: &Problems) -> Result<(), UnpackError> {
        let mut parents = Parents { root, last: None };

        let mut symlinks: Vec<_> = self.symlinks.iter().collect();
        symlinks.sort_unstable_by_key(|(path, _)| *path);
        let mut first_paths: HashMap<*const Symlink, &[u8]> = HashMap::new();
        for (path, symlink) in symlinks {
            let created = match first_paths.entry(Arc::as_ptr(symlink)) {
                Entry::Occupied(first) => link_to_symlink(&mut parents, path, first.get()),
                Entry::Vacant(first) => create_symlink(&mut parents, path, symlink, problems).map(|()| {
                    first.insert(path);
                }),
            };
            created.or_else(|rejection| problems.reject(rejection, &symlink.metadata.member))?;
        }

        // In descending order, every directory comes before its parent, whose mode might deny access to it.
        let mut directories: Vec<_> = self.directories.iter().collect();
        directories.sort_unstable_by(|(left, _), (right, _)| right.cmp(left));
        for (path, directory) in directories {
            if let Some(metadata) = directory.metadata.as_ref().or(self.possible_parents.get(path)) {
                let applied = finish_directory(&mut parents, path, metadata, problems);
                applied.or_else(|rejection| problems.reject(rejection, &metadata.member))?;
            }
        }
        Ok(())
    }
}

fn create_symlink(
    parents: &mut Parents<'_>,
    path: &[u8],
    symlink: &Symlink,
    problems: &Problems,
) -> Result<(), Rejection> {
    if symlink.target.is_empty() {
        return Err(RefusalReason::InvalidName.into());
    }
    let (parent, name) = parents.open(path)?;
    rustix::fs::symlinkat(&*symlink.target, parent, name).map_err(Rejection::of_link)?;
    Ok(symlink.metadata.apply(FileHandle::Named(parent.as_fd(), name), problems)?)
}

fn link_to_symlink(parents: &mut Parents<'_>, path: &[u8], original: &[u8]) -> Result<(), Rejection> {
    let (original_parent, original_name) = split_path(original);
    let original_parent = open_without_links(parents.root, original_parent)?;
    let (parent, name) = parents.open(path)?;
    rustix::fs::linkat(original_parent, original_name, parent, name, AtFlags::empty()).map_err(Rejection::of_link)
}

fn finish_directory(
    parents: &mut Parents<'_>,
    path: &[u8],
    metadata: &Metadata,
    problems: &Problems,
) -> Result<(), Rejection> {
    let (parent, name) = parents.open(path)?;
    let directory = rustix::fs::openat(parent, name, OPEN_DIRECTORY, Mode::empty())?;
    Ok(metadata.apply(FileHandle::Open(directory.as_fd()), problems)?)
}

/// Opens the parents of paths without following links. It keeps the last one open, because sorted paths often share it.
struct Parents<'a> {
    root: &'a OwnedFd,
    last: Option<(Vec<u8>, OwnedFd)>,
}

impl Parents<'_> {
    /// Returns the parent of `path`, and the last component.
    fn open<'p>(&mut self, path: &'p [u8]) -> rustix::io::Result<(&OwnedFd, &'p [u8])> {
        let (parent, name) = split_path(path);
        let opened = match self.last.take() {
            Some(last) if last.0 == parent => last,
            _ => (parent.to_vec(), open_without_links(self.root, parent)?),
        };
        let (_, directory) = self.last.insert(opened);
        Ok((directory, name))
    }
}
