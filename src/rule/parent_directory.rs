//! Finds the parent directory with which a backup of UCP or DTR was packed.
//!
//! The first file shows where such a backup would begin. The rules of both products then see each member twice: by its
//! whole path, and by its path in that directory. The second view counts only if the archive turns out to hold nothing
//! else. A copy of a host has other files, and one of Docker's `volumes` has a `_data` directory in each volume.

use veritar_core::{Entry, EntryKind, base_name, clipped_path, is_attribute_file};

/// At most this many directories wait for the first file. A whole backup has fewer.
const MAX_WAITING: usize = 256;

/// A directory that precedes the first file.
pub(crate) struct WaitingDirectory {
    pub(crate) path: Vec<u8>,
    pub(crate) mode: u32,
    pub(crate) offset: u64,
}

pub(crate) enum ParentDirectory {
    /// No file has been seen yet.
    Unknown(Vec<WaitingDirectory>),
    /// All members so far fit a backup in this directory.
    Possible {
        path: Vec<u8>,
        has_sign_of_product: bool,
    },
    Absent,
}

impl ParentDirectory {
    /// Looks for the parent. If this member reveals it, returns the directories that came before.
    pub(crate) fn search(&mut self, entry: &Entry<'_>, path: &[u8]) -> Vec<WaitingDirectory> {
        let Self::Unknown(waiting) = self else { return Vec::new() };
        if is_left_by_macos(path) {
            return Vec::new();
        }
        if entry.kind == EntryKind::Directory && waiting.len() < MAX_WAITING {
            waiting.push(WaitingDirectory {
                path: clipped_path(path).to_vec(),
                mode: entry.mode,
                offset: entry.offset,
            });
            return Vec::new();
        }

        let waiting = std::mem::take(waiting);
        // The innermost match counts, because the parent may well be called `ucp-backup` too.
        let mut slashes = path.iter().enumerate().rev().filter(|(_, byte)| **byte == b'/');
        let parent = slashes.find_map(|(slash, _)| {
            let (parent, rest) = (path.get(..slash)?, path.get(slash + 1..)?);
            is_part_of_backup(rest, entry.kind).then_some(parent)
        });
        *self = parent.map_or(Self::Absent, |path| Self::Possible { path: path.to_vec(), has_sign_of_product: false });
        waiting
    }

    /// Divides the path of a member into the parent and the rest. A member that does not fit rules out the parent.
    pub(crate) fn split<'p>(&mut self, path: &'p [u8], kind: EntryKind) -> Option<(&'p [u8], &'p [u8])> {
        let Self::Possible { path: parent, has_sign_of_product } = self else { return None };
        let leads_to_parent = kind == EntryKind::Directory && (path == parent || below(parent, path).is_some());
        if leads_to_parent || is_left_by_macos(path) {
            return None;
        }
        let Some(rest) = below(path, parent).filter(|rest| is_part_of_backup(rest, kind)) else {
            *self = Self::Absent;
            return None;
        };
        *has_sign_of_product |= is_sign_of_product(rest);
        Some((path.get(..parent.len())?, rest))
    }

    /// Returns the directory that holds all members so far, if they look like a backup.
    pub(crate) fn path(&self) -> Option<&[u8]> {
        match self {
            Self::Possible { path, has_sign_of_product: true } => Some(path),
            _ => None,
        }
    }
}

fn below<'p>(path: &'p [u8], directory: &[u8]) -> Option<&'p [u8]> {
    path.strip_prefix(directory)?.strip_prefix(b"/")
}

fn is_left_by_macos(path: &[u8]) -> bool {
    is_attribute_file(path) || base_name(path) == b".DS_Store"
}

fn first_names(path: &[u8]) -> (&[u8], Option<&[u8]>) {
    let mut names = path.split(|byte| *byte == b'/');
    (names.next().unwrap_or_default(), names.next())
}

/// Whether UCP or DTR could have written a member with this path.
fn is_part_of_backup(path: &[u8], kind: EntryKind) -> bool {
    match first_names(path) {
        (_, Some(b"_data")) => false,
        (name, None) if kind != EntryKind::Directory => name.starts_with(b"ucp-") && name.ends_with(b".json"),
        (name, _) => [&b"ucp-"[..], b"dtr-backup", b"msr-"].iter().any(|start| name.starts_with(start)),
    }
}

/// Whether a path is more than a name that people also give to their own files, such as `ucp-backup/monday.tar`.
fn is_sign_of_product(path: &[u8]) -> bool {
    match first_names(path) {
        (b"ucp-controller.json" | b"ucp-kv", _) | (_, Some(b"rethink")) => true,
        (name, _) => name.ends_with(b"-root-ca") || name.ends_with(b"-certs") || path.ends_with(b"/etcd.backup.db"),
    }
}
