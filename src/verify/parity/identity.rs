//! Decides which file of a recovery set is the archive.
//!
//! The name alone is not enough, because the archive may have been renamed or moved since the set was created. In this
//! file, `level` is the number of directories from the archive up to the PAR2 files.
//!
//! A *recovery set* consists of the files that PAR2 files protect together. It names each of them by its path from one
//! *base directory*.

use std::cell::OnceCell;

use md5::{Digest as _, Md5};
use veritar_core::to_usize;
use veritar_io::ArchivePath;

use super::packet::Hash;
use super::set::{FileDescription, HEAD_BYTES};
use crate::records::CoveredProperty;

/// The reason to believe that a file of a set is the archive. The variants are ordered from strongest to weakest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Match {
    /// The path of the file leads to the archive.
    Path,
    /// The file has the name of the archive, in a directory that has since been renamed.
    FileName,
    /// No file exists under the name in the set, and its size and its first bytes match the archive.
    Renamed,
    /// The file has the size and the first bytes of the archive, but still exists under its own name.
    Content,
    /// No file exists under the name in the set, and either its size or its first bytes match the archive.
    MissingAndSimilar,
    /// The file is the only one that is missing. Only its blocks can show whether it is the archive.
    Missing,
}

impl Match {
    /// Whether the set has the file name of the archive.
    pub(super) fn is_by_name(self) -> bool {
        self < Self::Renamed
    }

    /// Whether neither the name nor the content clearly identifies the archive.
    pub(super) fn is_weak(self) -> bool {
        self > Self::Content
    }
}

/// The properties by which an archive is recognised in recovery sets.
pub(super) struct Identity<'a> {
    archive: &'a ArchivePath,
    /// The components of the absolute path of the archive.
    path: Vec<String>,
    head_md5: OnceCell<Option<Hash>>,
}

impl<'a> Identity<'a> {
    pub(super) fn new(archive: &'a ArchivePath) -> Self {
        let mut path: Vec<String> = parts(&archive.absolute_name()).map(str::to_owned).collect();
        path.pop();
        path.extend(archive.file_name().map(str::to_owned));
        Self { archive, path, head_md5: OnceCell::new() }
    }

    /// The properties by which the archive may be recognised, whatever its name in a set.
    pub(super) fn properties(&self) -> Vec<CoveredProperty> {
        let mut properties = Vec::new();
        properties.extend(self.archive.file_name().map(|name| CoveredProperty::FileName(name.into())));
        properties.extend(self.archive.bytes().map(CoveredProperty::Size));
        properties.extend(self.head_md5().map(CoveredProperty::HeadMd5));
        properties.push(CoveredProperty::Missing);
        properties
    }

    /// Returns the index of the archive among the `files` of a set, and the reason for choosing that file.
    pub(super) fn find(&self, files: &[FileDescription], level: usize) -> Option<(usize, Match)> {
        let by_name = files.iter().enumerate().filter_map(|(index, file)| Some((index, self.by_name(file, level)?)));
        if let Some(found) = by_name.min_by_key(|(_, reason)| *reason) {
            return Some(found);
        }

        let by_content =
            files.iter().enumerate().filter_map(|(index, file)| Some((index, self.by_content(file, level)?)));
        let candidates: Vec<(usize, Match)> = by_content.collect();
        let (index, reason) = candidates.iter().copied().min_by_key(|(_, reason)| *reason)?;
        // `Match::Missing` is only a guess that the archive is the missing file under a new name. The guess needs a
        // single candidate, and PAR2 files in the directory of the archive.
        let is_only_candidate = candidates.len() == 1 && level == 0;
        if reason == Match::Missing && !is_only_candidate {
            return None;
        }
        Some((index, reason))
    }

    fn by_name(&self, file: &FileDescription, level: usize) -> Option<Match> {
        let name = String::from_utf8_lossy(&file.name);
        let name: Vec<String> = parts(&name).map(str::to_owned).collect();
        // The base directory is that of the PAR2 files, or one above. Suppose that the PAR2 files are two levels above
        // the archive. The set must then call the archive `a/b/ARCHIVE` or something longer, and a plain `ARCHIVE` in
        // the set is another file.
        if name.len() > level && self.path.ends_with(&name) {
            return Some(Match::Path);
        }
        let has_file_name = level == 0 && name.last() == self.path.last();
        (has_file_name && self.is_missing(file, level)).then_some(Match::FileName)
    }

    fn by_content(&self, file: &FileDescription, level: usize) -> Option<Match> {
        let has_size = self.archive.bytes() == Some(file.bytes);
        let has_head = self.head_md5() == Some(file.head_md5);
        if has_size && has_head {
            return Some(if self.is_missing(file, level) { Match::Renamed } else { Match::Content });
        }
        let reason = if has_size || has_head {
            Match::MissingAndSimilar
        } else if level == 0 {
            Match::Missing
        } else {
            return None;
        };
        self.is_missing(file, level).then_some(reason)
    }

    fn is_missing(&self, file: &FileDescription, level: usize) -> bool {
        file_in_set(self.archive, level, &file.name).is_none_or(|path| !path.exists())
    }

    fn head_md5(&self) -> Option<Hash> {
        *self.head_md5.get_or_init(|| {
            let file = self.archive.read_at().ok()?;
            let mut head = vec![0; to_usize(file.size().min(HEAD_BYTES))];
            file.read_padded(0, u64::MAX, &mut head).ok()?;
            Some(Md5::digest(head).into())
        })
    }
}

/// The number of directories in the name of a file.
pub(super) fn directory_count(name: &[u8]) -> usize {
    parts(&String::from_utf8_lossy(name)).count().saturating_sub(1)
}

/// Returns the path of the file `name` in a set whose base directory is `level` directories above the archive.
///
/// Returns `None` for a name that leads out of the base directory. Parent directories are only supported on a disk.
pub(super) fn file_in_set(archive: &ArchivePath, level: usize, name: &[u8]) -> Option<ArchivePath> {
    let name = str::from_utf8(name).ok()?;
    let leaves_base = name.split('/').any(|part| matches!(part, "" | ".."));
    let is_reachable = level == 0 || archive.file().is_some();
    if leaves_base || !is_reachable {
        return None;
    }
    archive.with_file_name(&format!("{}{name}", "../".repeat(level)))
}

fn parts(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|part| !matches!(*part, "" | "."))
}
