//! Reads the sidecar files that record the digest of an archive: its receipt, checksum files and detached signatures.
//!
//! Each such file becomes a [`Record`]. The archive is compared with its records while it is read.
//!
//! A *sidecar file* is a separate file next to the archive.

mod directory_cache;
mod free_lists;
mod lists_above;
mod names;
mod par2_files;
mod shared_files;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use veritar_core::data_key_name;
use veritar_history::document::{RECEIPT_SUFFIX, Receipt};
use veritar_io::{ArchivePath, directory_of, map_in_parallel};
use veritar_probe::BackupPart;

use crate::compare::{ChecksumList, ChecksumScope, Record};
use crate::records::names::{DIRECTORY_CHECKSUMS, RecordKind, SUFFIXES, classify_name, rotated_archive};

pub use directory_cache::FolderChecksums;
pub use names::{HOLD_SUFFIX, RECORD_BYTES, par2_base};
pub(crate) use names::{checksum_file_subject, split_generation};
pub(crate) use par2_files::{CoveredProperty, Par2Files};
pub(crate) use shared_files::{CheckedSidecar, Ownership};

/// Maximum size of a signature file. A larger `NAME.asc` may be a copy of the archive in ASCII armor.
const SIGNATURE_BYTES: u64 = 1 << 20;

/// A file that only begins with the name of the archive is searched for its checksum up to this size.
const POSSIBLE_LIST_BYTES: u64 = 64 << 10;

/// The name of the file that lists the members of the archives of a PostgreSQL backup.
pub(crate) const POSTGRES_MANIFEST: &str = "backup_manifest";

/// Returns the paths of the sidecar files that `archive` may have, except the lists that cover its entire directory.
pub(crate) fn sidecar_paths(
    archive: &ArchivePath,
    lists: &FolderChecksums,
) -> impl Iterator<Item = ArchivePath> + use<> {
    let files = possible_records(archive, Some(lists))
        .into_iter()
        .filter(|(_, kind)| *kind != RecordKind::Checksums(ChecksumScope::Directory));
    // SQLite keeps changes to a database in files with these suffixes.
    let logs: Vec<_> = ["-wal", "-journal"].into_iter().filter_map(|suffix| archive.with_suffix(suffix)).collect();
    files.map(|(path, _)| path).chain(manifest_path(archive)).chain(data_key_path(archive)).chain(logs)
}

/// Returns the path of the file that may have the data key of `archive`.
pub(crate) fn data_key_path(archive: &ArchivePath) -> Option<ArchivePath> {
    archive.with_file_name(&data_key_name(archive.file_name()?)?)
}

/// Reads the digests of `archive` from the checksum lists that cover its entire directory.
pub(crate) fn records_in_shared_lists(archive: &ArchivePath, lists: &FolderChecksums) -> Vec<Record> {
    read_files(archive, &[], Some(lists), |kind| kind == RecordKind::Checksums(ChecksumScope::Directory))
}

/// Returns the path of the `backup_manifest`, if `archive` is named like an archive of `pg_basebackup --format tar`.
pub(crate) fn manifest_path(archive: &ArchivePath) -> Option<ArchivePath> {
    BackupPart::from_file_name(archive.file_name()?)?;
    archive.with_file_name(POSTGRES_MANIFEST)
}

/// Returns the paths at which `archive` may have a receipt, checksum files or signatures. The files need not exist.
fn possible_records(archive: &ArchivePath, lists: Option<&FolderChecksums>) -> Vec<(ArchivePath, RecordKind)> {
    let mut candidates = Vec::new();
    for (suffix, kind) in SUFFIXES {
        candidates.push((archive.with_suffix(suffix), kind));
    }
    candidates.push((failure_report(archive), RecordKind::Receipt));
    candidates.push((archive.with_file_name(DIRECTORY_CHECKSUMS), RecordKind::Checksums(ChecksumScope::Directory)));
    if let Some(lists) = lists {
        for (name, scope) in lists.unusual_names(archive) {
            // No file has the joined name of a split archive, so its usual checksum file also counts as unusual.
            let path = archive.with_file_name(&name);
            if candidates.iter().all(|(known, _)| *known != path) {
                candidates.push((path, RecordKind::Checksums(scope)));
            }
        }
    }
    candidates.into_iter().filter_map(|(path, kind)| Some((path?, kind))).collect()
}

/// Removes from `paths` the sidecar files that belong to archives in `paths`. A shell pattern such as `DIRECTORY/*`
/// matches receipts, checksum files and PAR2 files as well as the archives.
pub(crate) fn without_records(paths: &[ArchivePath]) -> impl Iterator<Item = &ArchivePath> {
    // An `ArchivePath` always names a file. To compare directories, each file name is therefore replaced by `x`.
    let directory = |path: &ArchivePath| path.with_file_name("x");
    let is_par2 = |path: &ArchivePath| path.file_name().and_then(par2_base).is_some();
    let is_archive = |path: &ArchivePath| !is_record(path) && !is_par2(path);
    // A single path is always kept, so it need not be examined.
    let has_several_paths = paths.len() > 1;
    let archives: BTreeSet<&ArchivePath> = paths.iter().filter(|path| has_several_paths && is_archive(path)).collect();
    let directories: BTreeSet<Option<ArchivePath>> = archives.iter().map(|archive| directory(archive)).collect();

    let data_keys: BTreeSet<ArchivePath> = paths.iter().filter_map(data_key_path).collect();

    paths.iter().filter(move |path| match path.file_name().and_then(classify_name) {
        // A checksum file is dropped if any archive is in its directory.
        Some((RecordKind::Checksums(_), _)) => !directories.contains(&directory(path)),
        // A receipt or signature is dropped if its own archive is among the paths.
        Some((_, archive_name)) => {
            let is_archive_given = path.with_file_name(archive_name).is_some_and(|archive| archives.contains(&archive));
            !is_archive_given
        }
        None if data_keys.contains(path) => false,
        // A PAR2 file is treated like a checksum file.
        None if is_par2(path) => !directories.contains(&directory(path)),
        None => {
            let archive = path.file_name().and_then(rotated_archive).and_then(|name| path.with_file_name(&name));
            !archive.is_some_and(|archive| archives.contains(&archive))
        }
    })
}

/// Returns the archive that the sidecar file at `path` describes, going only by its name.
///
/// Returns `None` if the name is not that of a receipt, checksum file or signature, and `Some(None)` for a list that
/// covers all archives in its directory.
pub fn described_archive(path: &Path) -> Option<Option<PathBuf>> {
    let (_, archive) = classify_name(path.file_name()?.to_str()?)?;
    Some((!archive.is_empty()).then(|| path.with_file_name(archive)))
}

/// Whether `path` is named like a receipt, checksum file or signature. `NAME.sig` and `NAME.asc` are only
/// signatures if `NAME` exists. `NAME.asc` alone is an archive in ASCII armor.
pub(crate) fn is_record(path: &ArchivePath) -> bool {
    path.file_name().and_then(classify_name).is_some_and(|(kind, archive)| {
        kind != RecordKind::Signatures || path.with_file_name(archive).is_some_and(|archive| archive.exists())
    })
}

/// Whether `name` is that of a receipt, checksum file, signature or PAR2 file.
pub(crate) fn has_sidecar_name(name: &str) -> bool {
    classify_name(name).is_some() || par2_base(name).is_some()
}

/// Whether the content of the file at `path` is a detached signature. The answer is false if the file cannot be read.
pub(crate) fn is_detached_signature(path: &ArchivePath) -> bool {
    // Opening a pipe could block, and a large file need not be read to know the answer.
    let is_too_large = path.bytes().is_some_and(|bytes| bytes > SIGNATURE_BYTES);
    if is_too_large || !path.can_be_read_again() {
        return false;
    }
    read_record(path, RecordKind::Signatures, &[], &[]).is_some_and(|(_, record)| record.unreadable_reason().is_none())
}

/// Reads all records of `archive`. If it is a symbolic link, the records of its target are included.
pub(crate) fn sidecar_records(archive: &ArchivePath, certificates: &[Vec<u8>], lists: &FolderChecksums) -> Vec<Record> {
    let mut records = read_files(archive, certificates, Some(lists), |_| true);
    let missing_report = failure_report(archive).filter(|report| !report.exists());
    records.extend(missing_report.as_ref().and_then(ArchivePath::file_name).map(Record::of_missing_report));
    records
}

/// Returns the path of the report that a rejected archive has in place of a receipt.
fn failure_report(archive: &ArchivePath) -> Option<ArchivePath> {
    veritar_history::name_before_rejection(archive.file_name()?)?;
    archive.with_suffix(".json")
}

/// Returns the receipt of `archive`, if it has one that can be read.
pub fn sidecar_receipt(archive: &ArchivePath) -> Option<Receipt> {
    load_sidecar_receipt(archive)?.ok()
}

/// Like [`sidecar_receipt`], with the reason why a receipt cannot be parsed.
pub fn load_sidecar_receipt(archive: &ArchivePath) -> Option<Result<Receipt, veritar_history::LoadError>> {
    let path =
        failure_report(archive).or_else(|| archive.with_suffix(RECEIPT_SUFFIX)).filter(|path| !path.is_missing())?;
    let (_, json) = path.read_if_exists(RECORD_BYTES).ok()??;
    Some(veritar_history::load(&json))
}

/// Returns the first bytes of an encrypted archive, as recorded in its receipt. See [`Receipt::encryption_header`].
pub fn recorded_start(archive: &ArchivePath) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(sidecar_receipt(archive)?.encryption_header?).ok()
}

/// Reads only the detached signatures.
pub(crate) fn detached_signatures(archive: &ArchivePath, certificates: &[Vec<u8>]) -> Vec<Record> {
    read_files(archive, certificates, None, |kind| kind == RecordKind::Signatures)
}

/// Reads the records of `archive` whose kind is wanted. Without `lists`, no directory-wide lists are read.
fn read_files(
    archive: &ArchivePath,
    certificates: &[Vec<u8>],
    lists: Option<&FolderChecksums>,
    is_wanted: impl Fn(RecordKind) -> bool,
) -> Vec<Record> {
    let paths = paths_in_checksum_lists(archive);
    let mut found = possible_records(archive, lists);
    if let Some(file) = archive.file() {
        // The file need not exist, because the parts of a split archive may stand for it.
        if file.exists() && !file.is_file() {
            return Vec::new();
        }
        // The last of `paths` has all symbolic links resolved. The target of a link may have sidecar files of its own.
        if let Some(target) = paths.last() {
            found.extend(possible_records(&ArchivePath::from(target.as_path()), lists));
        }
        found.retain(|(_, kind)| is_wanted(*kind));
        // If the archive is not a link, `target` is the archive itself, and each of its sidecar files is now listed
        // twice.
        remove_duplicate_files(&mut found);
    }
    found.retain(|(path, kind)| is_wanted(*kind) && !path.is_missing());

    let read = |(path, kind): &(ArchivePath, RecordKind)| {
        let record = match kind {
            RecordKind::Checksums(ChecksumScope::Directory) => read_list(path, &paths, lists?),
            RecordKind::Checksums(ChecksumScope::PossibleList) => read_possible_list(path, &paths),
            RecordKind::Checksums(ChecksumScope::OtherArchive) => {
                read_record(path, *kind, &paths, certificates).filter(|(_, record)| record.has_digest())
            }
            kind if path.file_name().and_then(rotated_archive).is_some() => {
                read_record(path, *kind, &with_unrotated_paths(&paths), certificates)
            }
            kind => read_record(path, *kind, &paths, certificates),
        };
        record.map(|record| dated(record, archive))
    };
    let is_possible_list =
        |(_, kind): &mut (_, RecordKind)| *kind == RecordKind::Checksums(ChecksumScope::PossibleList);
    let possible_lists: Vec<_> = found.extract_if(.., is_possible_list).collect();
    let mut records: Vec<Record> = if archive.file().is_some() || found.len() < 2 {
        found.iter().filter_map(read).collect()
    } else {
        // Each request to an object store takes time, even for an object that does not exist.
        map_in_parallel(&found, found.len(), read).into_iter().flatten().collect()
    };

    if let Some(lists) = lists.filter(|_| is_wanted(RecordKind::Checksums(ChecksumScope::Directory))) {
        for (list, relative) in lists.above.of(archive) {
            let spellings = [std::slice::from_ref(&relative), &paths].concat();
            records.extend(read_list_above(&list, &spellings, lists).map(|record| dated(record, archive)));
        }
    }

    // Such a file may also be an old log, or a saved copy of an earlier checksum file.
    if !records.iter().any(Record::has_digest) {
        records.extend(possible_lists.iter().filter_map(read));
    }
    remove_needless_algorithms(&mut records);
    records
}

/// Notes in a record whether its file is older than `archive`.
fn dated((modified, record): DatedRecord, archive: &ArchivePath) -> Record {
    let is_older = matches!((modified, archive.modified()), (Some(file), Some(archive)) if file < archive);
    record.older_than_archive(is_older)
}

/// Looks up the archive, whose whole path is one of `paths`, in a list in a directory above it.
fn read_list_above(path: &ArchivePath, paths: &[PathBuf], lists: &FolderChecksums) -> Option<DatedRecord> {
    let origin = path.name();
    match lists.read(path) {
        Ok(found) => {
            let (modified, list) = found?;
            let record = Record::from_checksums(&origin, &list, paths, ChecksumScope::DirectoryAbove);
            record.has_digest().then_some((modified, record))
        }
        Err(error) => Some((None, Record::unreadable(&origin, error.to_string()))),
    }
}

/// Adds the paths that a rotated archive had when its checksum was written.
fn with_unrotated_paths(paths: &[PathBuf]) -> Vec<PathBuf> {
    let unrotated = |path: &PathBuf| Some(path.with_file_name(split_generation(path.file_name()?.to_str()?)?.0));
    paths.iter().cloned().chain(paths.iter().filter_map(unrotated)).collect()
}

/// Removes the checksums of slower algorithms if there is a SHA-256. However, a list for the whole directory does not
/// replace the archive's own checksum file, because the list may be outdated, or newer than the damage.
fn remove_needless_algorithms(records: &mut Vec<Record>) {
    let with_digest = || records.iter().filter(|record| record.hashes().any());
    let has_digest = with_digest().next().is_some();
    let has_own_digest = with_digest().any(|record| !record.may_be_outdated());
    records.retain(|record| {
        let is_replaced = if record.may_be_outdated() { has_digest } else { has_own_digest };
        !(record.has_other_algorithm() && is_replaced)
    });
}

/// Keeps only the first of several paths that lead to the same file.
fn remove_duplicate_files(files: &mut Vec<(ArchivePath, RecordKind)>) {
    let mut seen = Vec::new();
    files.retain(|(path, _)| {
        let file = path.file().map(|path| resolved_file(path).unwrap_or_else(|| path.to_owned()));
        let is_new = !seen.contains(&file);
        seen.push(file);
        is_new
    });
}

/// Resolves the symbolic links in the directory part of `path`. The file itself need not exist.
pub fn resolved_path(path: &Path) -> Option<PathBuf> {
    Some(veritar_io::resolved_directory(directory_of(path))?.join(path.file_name()?))
}

/// Resolves all symbolic links in the path of an existing file.
fn resolved_file(path: &Path) -> Option<PathBuf> {
    if path.symlink_metadata().ok()?.is_file() { resolved_path(path) } else { path.canonicalize().ok() }
}

/// Returns the absolute paths of a file: as typed, with its directory resolved, and with all links resolved.
pub fn absolute_paths(file: &Path) -> Vec<PathBuf> {
    [std::path::absolute(file).ok(), resolved_path(file), resolved_file(file)].into_iter().flatten().collect()
}

/// Returns the file that `file` leads to, if it is a symbolic link.
pub(crate) fn link_target(file: &ArchivePath) -> Option<ArchivePath> {
    let link = file.file().filter(|path| path.is_symlink())?;
    link.canonicalize().ok().map(ArchivePath::File)
}

/// Returns the paths under which a checksum list may name the archive.
pub(crate) fn paths_in_checksum_lists(archive: &ArchivePath) -> Vec<PathBuf> {
    match archive {
        ArchivePath::StandardInput => Vec::new(),
        ArchivePath::File(path) => absolute_paths(path),
        ArchivePath::Object(object) => vec![object.url.path().into()],
    }
}

/// The modification time of a sidecar file, and the record that was read from it.
type DatedRecord = (Option<SystemTime>, Record);

/// Looks up the archive, which is known by `paths`, in the directory-wide checksum list at `path`.
fn read_list(path: &ArchivePath, paths: &[PathBuf], lists: &FolderChecksums) -> Option<DatedRecord> {
    let origin = path.name();
    let (modified, list) = match lists.read(path) {
        Ok(found) => found?,
        Err(error) => return Some((None, Record::unreadable(&origin, error.to_string()))),
    };

    // If all names in the list begin with a subdirectory that does not exist, that prefix is assumed to be an earlier
    // name of the list's own directory.
    let is_renamed = |directory| path.file().is_some_and(|path| !path.with_file_name(directory).exists());
    let scope = if list.common_directory().is_some_and(is_renamed) {
        ChecksumScope::RenamedDirectory
    } else {
        ChecksumScope::Directory
    };
    let record = Record::from_checksums(&origin, &list, paths, scope);

    // A file with an unusual name may be unrelated, so it is ignored unless it lists the archive.
    let is_usual = path.file_name() == Some(DIRECTORY_CHECKSUMS);
    let may_list_archive = !list.is_empty() && record.has_record();
    if is_usual || may_list_archive { Some((modified, record)) } else { None }
}

/// Reads a file that may be anything, so it is ignored unless it has a digest of the archive.
fn read_possible_list(path: &ArchivePath, paths: &[PathBuf]) -> Option<DatedRecord> {
    if path.bytes().is_some_and(|bytes| bytes > POSSIBLE_LIST_BYTES) {
        return None;
    }
    let (modified, bytes) = path.read_if_exists(POSSIBLE_LIST_BYTES).ok()??;
    let list = ChecksumList::parse(&zeroize::Zeroizing::new(bytes));
    let record = Record::from_checksums(&path.name(), &list, paths, ChecksumScope::PossibleList);
    record.has_digest().then_some((modified, record))
}

/// Reads a sidecar file that describes only one archive, which is known by `paths`.
fn read_record(
    path: &ArchivePath,
    kind: RecordKind,
    paths: &[PathBuf],
    certificates: &[Vec<u8>],
) -> Option<DatedRecord> {
    let origin = path.name();
    let limit = if kind == RecordKind::Signatures { SIGNATURE_BYTES } else { RECORD_BYTES };
    let (modified, bytes) = match path.read_if_exists(limit + 1) {
        Ok(found) => found?,
        Err(error) => return Some((None, Record::unreadable(&origin, error.to_string()))),
    };
    let is_too_large = bytes.len() as u64 > limit;
    let record = match kind {
        RecordKind::Signatures if is_too_large => return None,
        RecordKind::Signatures => Record::from_signatures(&origin, &bytes, certificates)?,
        _ if is_too_large => Record::unreadable(&origin, format!("larger than {limit} bytes")),
        RecordKind::Receipt => Record::from_receipt(&origin, &bytes),
        RecordKind::Checksums(scope) => Record::from_checksums(&origin, &ChecksumList::parse(&bytes), paths, scope),
    };
    Some((modified, record))
}
