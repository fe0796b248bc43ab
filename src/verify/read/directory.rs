//! Verifies a directory that is a backup in itself, such as a copy of the data directory of a program.
//!
//! A `[[folder]]` section of a rule set recognises the directory. One thread then packs it as a tar into a pipe, and
//! the other end is read like any archive. If a program writes to the directory meanwhile, it is reported as in use.
//!
//! A *record* is a file with the digest or signature of another file, such as `SHA256SUMS`.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::io::{self, PipeWriter};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use veritar_archive::{ChangedFile, PackError, PackOptions, PackSummary, PathSelector, pack_all};
use veritar_core::{Finding, Location, code, escaped, normalized};
use veritar_history::VerifiedSets;
use veritar_io::{ArchivePath, Child};
use veritar_rule::{BackupDirectory, RuleSet, built_in_rules};

use crate::archive::Archive;
use crate::compare::Record;
use crate::duplicity::Chains;
use crate::error::Error;
use crate::exclusions::Exclusions;
use crate::query::members::MemberDigest;
use crate::read::objects::pack_objects;
use crate::read::settle::ComparedRecords;
use crate::records::{self, FolderChecksums};
use crate::search::may_be_backup;
use crate::sidecar::attach::compare_file;
use crate::verdict::conclusion::ReadArchive;

/// A directory that is checked with the same rules as an archive of that directory.
pub(crate) struct PackedDirectory {
    path: ArchivePath,
    /// The path that the rules expect the directory to have in an archive.
    prefix: Vec<u8>,
    /// Separate backups that are stored in the directory. They are not packed with it.
    separate_backups: Vec<ArchivePath>,
    /// Whether the directory or one of its direct subdirectories has checksum files, receipts or signatures.
    has_records: bool,
}

/// A file is only compared with its records if its path within the directory has at most this many components, as
/// `base/1.tar` has.
const MAX_RECORD_DEPTH: usize = 2;

impl PackedDirectory {
    /// Recognises a directory by the names in it, using the built-in rules and `user_rules`. If the directory is not
    /// recognised and contains nothing but one subdirectory, that subdirectory is tried instead.
    pub(crate) fn at(path: &ArchivePath, user_rules: &[Arc<RuleSet>]) -> io::Result<Option<Self>> {
        if !path.is_directory() {
            return Ok(None);
        }
        let children = path.children()?;
        let found = BackupDirectory::find(built_in_rules().iter().chain(user_rules), &children);
        if let Some(directory) = found
            && let Some(prefix) = directory.path_in_archives()
        {
            let is_separate_backup = |child: &&Child| {
                let is_unrelated_file = !child.is_directory && !directory.has_part(&child.name);
                is_unrelated_file && may_be_backup(&child.path)
            };
            let separate_backups = children.iter().filter(is_separate_backup).map(|child| child.path.clone()).collect();
            let has_records = has_records(&children);
            return Ok(Some(Self { path: path.clone(), prefix, separate_backups, has_records }));
        }
        match children.as_slice() {
            [Child { path, is_directory: true, .. }] => Self::at(path, user_rules),
            _ => Ok(None),
        }
    }

    /// Returns the chains of duplicity, unless the directory must be read as a whole. A checksum list covers them all.
    pub(crate) fn chains<'k>(&self, known: &'k VerifiedSets, exclusions: &Exclusions) -> Option<Chains<'k>> {
        let (mut children, directory) = (self.path.children().ok()?, exclusions.relative_path(&self.path));
        children.retain(|child| {
            !child.name.ends_with(b".par2")
                && exclusions.matching(&[&directory[..], &child.name].concat()).next().is_none()
        });
        Chains::of(&children, known).filter(|_| !has_records(&children))
    }

    /// Returns the path that the file with this `name` has in the tar.
    pub(crate) fn member_path(&self, name: &[u8]) -> Vec<u8> {
        if self.prefix.is_empty() { name.to_vec() } else { [&self.prefix, name].join(&b'/') }
    }

    /// Packs the directory without the `omitted` files, and passes the tar to `read`. The second argument of `read`
    /// says whether the digests of the members are needed.
    pub(crate) fn read(
        &self,
        lists: &FolderChecksums,
        exclusions: &Exclusions,
        omitted: &BTreeSet<Vec<u8>>,
        read: impl FnOnce(Archive, bool) -> Result<ReadArchive, Error>,
    ) -> Result<ReadArchive, Error> {
        let name = self.path.name();
        let input_error = |error| Error::Input { archive: name.clone(), error };
        let is_engine_running = self.path.file().is_some_and(is_engine_running);
        let excluded = ExcludedPaths {
            exclusions,
            omitted,
            directory: exclusions.relative_path(&self.path),
            prefix: &self.prefix,
        };

        let (reader, writer) = io::pipe().map_err(input_error)?;
        let archive = Archive::of_folder(&name, reader);
        let (packed, archive) = std::thread::scope(|scope| {
            let packer = scope.spawn(|| self.pack(&excluded, writer));
            let archive = read(archive, self.has_records);
            (packer.join(), archive)
        });

        let packed = packed.map_err(|_| input_error(io::Error::other("packing panicked; please report this")))?;
        let change = match packed {
            Ok(PackSummary { changed, .. }) => changed.first().map(describe_change),
            Err(error @ PackError::Shrank { .. }) => Some(error.to_string()),
            // The reader closed the pipe early, and reports the reason itself.
            Err(PackError::Write(_)) => None,
            Err(error) => return Err(input_error(io::Error::other(error))),
        };
        let in_use = if is_engine_running {
            let message =
                "Docker is running and writes to this directory; stop Docker and verify it again, or verify a backup";
            Some(message.to_owned())
        } else {
            change
                .map(|change| format!("{change}; stop the program that writes to this directory, and verify it again"))
        };

        let mut archive = archive?;
        for member in archive.verified.iter().flat_map(|verified| &verified.members) {
            archive.sidecar_findings.extend(self.compare(member, lists)?);
        }
        Ok(ReadArchive { in_use, excluded: exclusions.patterns().map(str::to_owned).collect(), ..archive })
    }

    /// Compares a file with the checksums in its sidecar files, and returns a finding for each mismatch.
    fn compare(&self, member: &MemberDigest, lists: &FolderChecksums) -> Result<Vec<Finding>, Error> {
        let path = normalized(&member.path);
        let Some(file) = self.file_to_compare(&path) else { return Ok(Vec::new()) };
        let Some(digests) = member.digests else { return Ok(Vec::new()) };

        let records = records::sidecar_records(&file, &[], lists);
        let compared = if records.iter().any(Record::has_other_algorithm) {
            compare_file(&file, &records, 1)?
        } else {
            ComparedRecords::of(&records, |record| record.compare(&digests, member.size, &[]))
        };
        let is_mismatch = |finding: &Finding| [&code::SOURCE_DIGEST, &code::SOURCE_DIFFERS].contains(&finding.code);
        let mismatches = compared.findings.into_iter().filter(is_mismatch);
        let at_member = |mut finding: Finding| {
            finding.location = Location::whole().of_entry(&path);
            finding
        };
        Ok(mismatches.map(at_member).collect())
    }

    /// Returns the file that the member at `path` was packed from, if that file may have sidecar checksums.
    fn file_to_compare(&self, path: &[u8]) -> Option<ArchivePath> {
        let relative = path.strip_prefix(self.prefix.as_slice())?;
        let relative = std::str::from_utf8(relative.strip_prefix(b"/").unwrap_or(relative)).ok()?;
        if !self.has_records || relative.split('/').count() > MAX_RECORD_DEPTH {
            return None;
        }
        self.path.join(relative)
    }

    fn pack(&self, excluded: &ExcludedPaths<'_>, mut out: PipeWriter) -> Result<PackSummary, PackError> {
        match &self.path {
            ArchivePath::Object(directory) => {
                pack_objects(directory, &self.prefix, &self.separate_backups, excluded, &mut out)
            }
            path => {
                let separate_backups =
                    self.separate_backups.iter().filter_map(|path| path.file()?.symlink_metadata().ok());
                let exclude = separate_backups.map(|file| (file.dev(), file.ino())).collect();
                let options = PackOptions { exclude, exclude_paths: Some(excluded), ..PackOptions::default() };
                let directory = path.file().unwrap_or(Path::new("."));
                let mut directories = vec![(directory.to_owned(), self.prefix.clone())];
                directories.extend(linked_parts(directory));
                pack_all(&directories, &options, &mut out)
            }
        }
    }
}

/// Whether a checksum file, receipt or signature is among the `children` of a directory, or one level below them.
fn has_records(children: &[Child]) -> bool {
    let is_record = |child: &Child| !child.is_directory && records::is_record(&child.path);
    let contains_record =
        |child: &Child| child.is_directory && child.path.children().is_ok_and(|files| files.iter().any(is_record));
    children.iter().any(|child| is_record(child) || contains_record(child))
}

/// Applies the user's exclusions to the paths in a packed directory.
#[derive(Debug)]
pub(crate) struct ExcludedPaths<'a> {
    exclusions: &'a Exclusions,
    omitted: &'a BTreeSet<Vec<u8>>,
    /// The path of the packed directory, relative to the directory that the user named. The patterns are relative to
    /// the latter.
    directory: Vec<u8>,
    /// The path of the directory in the archive.
    prefix: &'a [u8],
}

impl ExcludedPaths<'_> {
    /// Whether the path `below`, which is relative to the packed directory, is excluded.
    pub(crate) fn contains(&self, below: &[u8]) -> bool {
        self.omitted.contains(below) || self.exclusions.matching(&[&self.directory, below].concat()).next().is_some()
    }
}

impl PathSelector for ExcludedPaths<'_> {
    fn selects(&self, path: &[u8]) -> bool {
        let path = normalized(path);
        path.strip_prefix(self.prefix).is_some_and(|below| self.contains(below.strip_prefix(b"/").unwrap_or(below)))
    }
}

/// Finds the parts of a PostgreSQL data directory that are stored elsewhere, behind symbolic links. These are the
/// tablespaces, and perhaps the write-ahead log.
///
/// Returns the target of each link, and the path that the target gets in the tar. For `/mnt/space`, that path is
/// `mnt/space`, just as if the user had run tar on it.
fn linked_parts(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let tablespaces = std::fs::read_dir(directory.join("pg_tblspc")).into_iter().flatten().flatten();
    let links = tablespaces.map(|link| link.path()).chain([directory.join("pg_wal")]);
    let targets = links.filter(|link| link.is_symlink() && link.is_dir()).filter_map(|link| {
        let target = link.parent()?.join(std::fs::read_link(&link).ok()?).canonicalize().ok()?;
        let prefix = target.as_os_str().as_bytes().strip_prefix(b"/")?.to_vec();
        Some((target, prefix))
    });
    // A target inside the directory is already packed with it.
    let canonical = directory.canonicalize().unwrap_or_default();
    targets.filter(|(target, _)| !target.starts_with(&canonical)).collect()
}

/// Whether `directory` holds the state of a Docker Swarm node whose engine is running. Such an engine keeps its task
/// database locked.
fn is_engine_running(directory: &Path) -> bool {
    let tasks = File::open(directory.join("worker/tasks.db"));
    tasks.is_ok_and(|tasks| matches!(tasks.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

fn describe_change(file: &ChangedFile) -> String {
    format!("{} {}", escaped(&file.path), file.change)
}
