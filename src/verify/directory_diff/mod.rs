//! Compares a directory with its backup, to find the files that the backup should have but lacks.
//!
//! ```text
//! members of the archive ──► start of the backup ──► matching directory ──► walk of the disk ──► DirectoryDiff
//!       archived.rs               start.rs               prefix.rs          walk.rs, age.rs        result.rs
//! ```
//! The directory has usually changed since the backup. A file is therefore only a fault of the backup if it was
//! provably there, in its present state, when the backup began. If it provably changed later, it is *newer*. For a file
//! that the archive lacks, that takes a later birth time, or the evidence of a move that `origin.rs` looks for. All
//! other mismatches are *uncertain*.
//!
//! The members are kept in memory, and the directory is walked afterwards. A file is only read if the archive has a
//! member of the same size at its path, or a member that the file may have been before a move.

mod age;
mod archived;
mod hashing;
mod origin;
mod own_files;
mod prefix;
mod result;
mod start;
mod walk;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use veritar_archive::DiskDirectory;
use veritar_core::ArchiveCondition;

use crate::compare::members::{PathFilter, Property, TooManyMembers};
use crate::options::Progress;

use archived::ArchivedTree;

pub use archived::ArchivedMembers;
pub use prefix::Alignment;
pub use result::{AbsentFiles, DirectoryCounts, DirectoryDiff, FileDifference, FileState};
pub use start::{BackupStart, NamedTime, StartClues, StartSource, TimeRange};

/// Says which directory [`compare_directory`] compares, and how.
#[derive(Debug)]
pub struct DirectoryOptions<'a> {
    /// The directory on the disk.
    pub directory: &'a Path,
    /// The directory inside the archive that corresponds to it. If it is `None`, it is searched for.
    pub prefix: Option<&'a [u8]>,
    /// The sources for the start time of the backup.
    pub clues: StartClues<'a>,
    /// Whether `directory` is a copy of the archive, such as a restored one, and so must have every member.
    pub is_copy: bool,
    /// Whether the members come from a listing instead of an archive.
    pub is_listing: bool,
    /// The condition of the archive, which decides whether a file without a member is missing.
    pub condition: ArchiveCondition,
    /// Selects files by their paths relative to `directory`.
    pub filter: &'a PathFilter,
    /// The properties that are not compared.
    pub ignored: &'a [Property],
    /// Whether to skip everything that is on another file system than `directory`.
    pub one_file_system: bool,
    /// The absolute paths of the archive. The archive and its sidecar files are skipped if they are in `directory`.
    pub archive_paths: &'a [PathBuf],
    /// The number of threads that hash files. With 1, all work is done in the caller's thread.
    pub threads: usize,
    /// Receives the number of files that were examined, and of bytes that were read.
    pub progress: &'a Arc<Progress>,
}

/// The reason why a directory could not be compared.
#[derive(Debug)]
pub enum DirectoryError {
    /// The directory itself cannot be opened.
    Unreadable(io::Error),
    /// The archive has no directory at the given prefix. The list has the alignments that would match, best first.
    UnknownPrefix(Vec<Alignment>),
    /// No directory in the archive resembles the one on the disk.
    NoMatch,
    /// Several alignments match about equally well. The best ones are listed.
    Ambiguous(Vec<Alignment>),
    /// The members and the differences need more memory than allowed.
    TooManyMembers,
}

impl From<TooManyMembers> for DirectoryError {
    fn from(_: TooManyMembers) -> Self {
        Self::TooManyMembers
    }
}

/// Compares a directory with the `members` of its backup.
///
/// # Errors
/// Fails if the directory cannot be opened, if it cannot be found in the archive, or if the memory limit is exceeded.
/// Unreadable files inside the directory are part of the result.
pub fn compare_directory(
    members: ArchivedMembers,
    options: &DirectoryOptions<'_>,
) -> Result<DirectoryDiff, DirectoryError> {
    let archive = ArchivedTree::new(members);
    let start = BackupStart::from_clues(&options.clues, archive.newest_time(options.clues.now));

    let root = DiskDirectory::open(options.directory).map_err(DirectoryError::Unreadable)?;
    let status = root.status().map_err(DirectoryError::Unreadable)?;
    let alignment = prefix::align(&archive, &root, &status, options)?;

    let results = walk::walk(&archive, &alignment, &start, root, &status, options)?;
    Ok(DirectoryDiff::new(archive, alignment, start, results))
}
