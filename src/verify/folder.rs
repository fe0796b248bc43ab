//! Verifies a folder that is one backup, such as the data folder of a program: it is packed, and read while it is written.
//!
//! ```text
//! folder ──► [[folder]] of a rule set ──► pack ──► pipe ──► read like an archive ──► "in use" if a program writes to the folder
//! ```

use std::fs::{File, TryLockError};
use std::io::{self, PipeWriter};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use veritar_archive::{ChangedFile, PackError, PackOptions, PackSummary, pack_all};
use veritar_core::code::{self};
use veritar_core::{Finding, Location, escaped, normalized};
use veritar_io::{ArchivePath, Child};
use veritar_rule::{BackupFolder, RuleSet, built_in_rules};

use crate::archive::Archive;
use crate::conclusion::ReadArchive;
use crate::error::Error;
use crate::members::MemberDigest;
use crate::objects::pack_objects;
use crate::records::{self, FolderChecksums};
use crate::search::Exclusions;
use crate::search::{FileKind, kind_of};
use crate::settle::ComparedRecords;
use veritar_archive::PathSelector;

/// A folder that is judged by the rules for backups of it.
pub(crate) struct PackedFolder {
    path: ArchivePath,
    /// Path of the folder in the layout that the rules expect.
    prefix: Vec<u8>,
    /// Backups in it that do not belong to it.
    others: Vec<ArchivePath>,
    /// Whether there may be checksums of its files.
    has_records: bool,
}

/// Files this deep in the folder are compared with the checksums beside them, as they are where each is a backup of its own.
const MAX_RECORD_DEPTH: usize = 2;

impl PackedFolder {
    /// Recognises the folder by the names in it, also with `own_rules`. Folders below it are not searched, unless there is nothing else in it.
    pub(crate) fn at(path: &ArchivePath, own_rules: &[Arc<RuleSet>]) -> io::Result<Option<Self>> {
        if !path.is_folder() {
            return Ok(None);
        }
        let children = path.children()?;
        let found = BackupFolder::find(built_in_rules().iter().chain(own_rules), &children);
        if let Some(folder) = found
            && let Some(prefix) = folder.path_in_archives()
        {
            let is_other = |child: &&Child| {
                let is_backup = || kind_of(&child.path).is_ok_and(|kind| kind == FileKind::Backup);
                !child.is_folder && !folder.has_part(&child.name) && is_backup()
            };
            let others = children.iter().filter(is_other).map(|child| child.path.clone()).collect();
            let is_record = |child: &Child| !child.is_folder && records::is_record(&child.path);
            let has_records = children.iter().any(|child| {
                is_record(child)
                    || child.is_folder && child.path.children().is_ok_and(|files| files.iter().any(is_record))
            });
            return Ok(Some(Self { path: path.clone(), prefix, others, has_records }));
        }
        match children.as_slice() {
            [Child { path, is_folder: true, .. }] => Self::at(path, own_rules),
            _ => Ok(None),
        }
    }

    /// Packs it, and passes it to `read`, with whether the digests of its members are needed.
    pub(crate) fn read(
        self,
        lists: &FolderChecksums,
        exclusions: &Exclusions,
        read: impl FnOnce(Archive, bool) -> Result<ReadArchive, Error>,
    ) -> Result<ReadArchive, Error> {
        let name = self.path.name();
        let input_error = |error| Error::Input { archive: name.clone(), error };
        let is_engine_running = self.path.file().is_some_and(is_engine_running);
        let excluded =
            ExcludedPaths { exclusions, directory: exclusions.relative_path(&self.path), prefix: &self.prefix };
        let (reader, writer) = io::pipe().map_err(input_error)?;
        let archive = Archive::of_folder(&name, reader);
        let (packed, archive) = std::thread::scope(|scope| {
            let packer = scope.spawn(|| self.pack(&excluded, writer));
            let archive = read(archive, self.has_records);
            (packer.join(), archive)
        });
        let packed = packed.map_err(|_| input_error(io::Error::other("packing panicked; please report this")))?;
        let change = match packed {
            Ok(PackSummary { changed, .. }) => changed.first().map(describe),
            Err(error @ PackError::Shrank { .. }) => Some(error.to_string()),
            // The reader ended early, and has the reason.
            Err(PackError::Write(_)) => None,
            Err(error) => return Err(input_error(io::Error::other(error))),
        };
        let in_use = if is_engine_running {
            let message =
                "docker is running and writes to this folder; stop docker and verify it again, or verify a backup";
            Some(message.to_owned())
        } else {
            change.map(|change| format!("{change}; stop the program that writes to this folder, and verify it again"))
        };
        let mut archive = archive?;
        let members = archive.verified.iter().flat_map(|verified| &verified.members);
        archive.beside = members.flat_map(|member| self.compare(member, lists)).collect();
        Ok(ReadArchive { in_use, excluded: exclusions.patterns().map(str::to_owned).collect(), ..archive })
    }

    /// Compares a file with the checksums beside it.
    fn compare(&self, member: &MemberDigest, lists: &FolderChecksums) -> Vec<Finding> {
        let path = normalized(&member.path);
        let below = path.strip_prefix(self.prefix.as_slice()).map(|path| path.strip_prefix(b"/").unwrap_or(path));
        let below = below.and_then(|path| std::str::from_utf8(path).ok());
        let file = below.filter(|path| self.has_records && path.split('/').count() <= MAX_RECORD_DEPTH);
        let Some((file, digests)) = file.and_then(|path| self.path.join(path)).zip(member.digests) else {
            return Vec::new();
        };
        let records = records::sidecar_records(&file, &[], lists);
        let compared = ComparedRecords::of(&records, |record| record.compare(&digests, member.size, &[]));
        let mismatches = compared.findings.into_iter().filter(|finding| finding.code == &code::SOURCE_DIGEST);
        mismatches.map(|finding| Finding { location: Location::whole().of_entry(&path), ..finding }).collect()
    }

    fn pack(&self, excluded: &ExcludedPaths<'_>, mut out: PipeWriter) -> Result<PackSummary, PackError> {
        match &self.path {
            ArchivePath::Object(folder) => pack_objects(folder, &self.prefix, &self.others, excluded, &mut out),
            path => {
                let others = self.others.iter().filter_map(|path| path.file()?.symlink_metadata().ok());
                let exclude = others.map(|file| (file.dev(), file.ino())).collect();
                let options = PackOptions { exclude, exclude_paths: Some(excluded), ..PackOptions::default() };
                let folder = path.file().unwrap_or(Path::new("."));
                let mut folders = vec![(folder.to_owned(), self.prefix.clone())];
                folders.extend(linked_parts(folder));
                pack_all(&folders, &options, &mut out)
            }
        }
    }
}

/// Applies the user's exclusions to the paths in a packed directory.
#[derive(Debug)]
pub(crate) struct ExcludedPaths<'a> {
    exclusions: &'a Exclusions,
    /// The path of the directory, as the patterns see it.
    directory: Vec<u8>,
    /// The path of the directory in the archive.
    prefix: &'a [u8],
}

impl ExcludedPaths<'_> {
    /// Whether a path is excluded that is relative to the packed directory.
    pub(crate) fn contains(&self, below: &[u8]) -> bool {
        self.exclusions.matching(&[&self.directory, below].concat()).next().is_some()
    }
}

impl PathSelector for ExcludedPaths<'_> {
    fn selects(&self, path: &[u8]) -> bool {
        let path = normalized(path);
        path.strip_prefix(self.prefix).is_some_and(|below| self.contains(below.strip_prefix(b"/").unwrap_or(below)))
    }
}

/// The folders of a PostgreSQL server that are behind links: tablespaces, and perhaps the WAL. Each is packed under its own path, as people do
/// who back them up.
fn linked_parts(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let tablespaces = std::fs::read_dir(folder.join("pg_tblspc")).into_iter().flatten().flatten();
    let links = tablespaces.map(|link| link.path()).chain([folder.join("pg_wal")]);
    let targets = links.filter(|link| link.is_symlink() && link.is_dir()).filter_map(|link| {
        let target = link.parent()?.join(std::fs::read_link(&link).ok()?).canonicalize().ok()?;
        let prefix = target.as_os_str().as_bytes().strip_prefix(b"/")?.to_vec();
        Some((target, prefix))
    });
    // Some are in the folder itself.
    let own = folder.canonicalize().unwrap_or_default();
    targets.filter(|(target, _)| !target.starts_with(&own)).collect()
}

/// A running engine locks the database of its tasks.
fn is_engine_running(folder: &Path) -> bool {
    let tasks = File::open(folder.join("worker/tasks.db"));
    tasks.is_ok_and(|tasks| matches!(tasks.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

fn describe(file: &ChangedFile) -> String {
    format!("{} {}", escaped(&file.path), file.change)
}
