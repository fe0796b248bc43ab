//! Reads the receipt, checksum files and detached signatures beside an archive. The archive is compared with them while it is
//! read.

mod folder_checksums;
mod names;
#[cfg(feature = "parity")]
mod par2_files;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use veritar_io::{ArchivePath, map_in_parallel};
use veritar_probe::BackupPart;

use crate::compare::{ChecksumList, ChecksumScope, Record};
use crate::document::{RECEIPT_SUFFIX, Receipt};
use crate::records::names::{FOLDER_CHECKSUMS, RecordKind, SUFFIXES, described};

pub use folder_checksums::FolderChecksums;
pub use names::{RECORD_BYTES, par2_base};
#[cfg(feature = "parity")]
pub(crate) use par2_files::{CoveredProperty, Par2Files};

/// Maximum size of a signature file. A larger `NAME.asc` may be a copy of the archive in ASCII armor.
const SIGNATURE_BYTES: u64 = 1 << 20;

/// Lists the files in the archives of a PostgreSQL backup.
pub(crate) const POSTGRES_MANIFEST: &str = "backup_manifest";

/// The names of the files beside `archive` that describe only this one.
pub fn sidecar_paths(archive: &ArchivePath, lists: &FolderChecksums) -> impl Iterator<Item = ArchivePath> + use<> {
    let files = files(archive, Some(lists))
        .into_iter()
        .filter(|(_, kind)| *kind != RecordKind::Checksums(ChecksumScope::Folder));
    let logs: Vec<_> = ["-wal", "-journal"].into_iter().filter_map(|suffix| archive.with_suffix(suffix)).collect();
    files.map(|(path, _)| path).chain(manifest_path(archive)).chain(logs)
}

/// What the lists of checksums in the folder of `archive` say about it.
pub fn records_in_shared_lists(archive: &ArchivePath, lists: &FolderChecksums) -> Vec<Record> {
    read_files(archive, &[], Some(lists), |kind| kind == RecordKind::Checksums(ChecksumScope::Folder))
}

/// The path of the `backup_manifest` beside an archive by `pg_basebackup --format tar`.
pub(crate) fn manifest_path(archive: &ArchivePath) -> Option<ArchivePath> {
    BackupPart::from_file_name(archive.file_name()?)?;
    archive.with_file_name(POSTGRES_MANIFEST)
}

/// The receipt, checksum files and signatures that `archive` may have.
fn files(archive: &ArchivePath, lists: Option<&FolderChecksums>) -> Vec<(ArchivePath, RecordKind)> {
    let suffixes = SUFFIXES.into_iter().map(|(suffix, kind)| (archive.with_suffix(suffix), kind));
    let folder = (archive.with_file_name(FOLDER_CHECKSUMS), RecordKind::Checksums(ChecksumScope::Folder));
    let unusual = lists.map(|lists| lists.unusual_names(archive)).unwrap_or_default().into_iter();
    let unusual = unusual.map(|(name, scope)| (archive.with_file_name(&name), RecordKind::Checksums(scope)));
    suffixes.chain([folder]).chain(unusual).filter_map(|(path, kind)| Some((path?, kind))).collect()
}

/// The paths without the receipts, checksum files and PAR2 files of others among them, which `FOLDER/*` stands for, too.
pub(crate) fn without_records(paths: &[ArchivePath]) -> impl Iterator<Item = &ArchivePath> {
    let folder = |path: &ArchivePath| path.with_file_name("x");
    let is_par2 = |path: &ArchivePath| path.file_name().and_then(par2_base).is_some();
    let archives: BTreeSet<&ArchivePath> =
        paths.iter().filter(|path| paths.len() > 1 && !is_record(path) && !is_par2(path)).collect();
    let folders: BTreeSet<Option<ArchivePath>> = archives.iter().map(|archive| folder(archive)).collect();
    paths.iter().filter(move |path| match path.file_name().and_then(described) {
        Some((RecordKind::Checksums(_), _)) => !folders.contains(&folder(path)),
        Some((_, archive)) => !path.with_file_name(archive).is_some_and(|archive| archives.contains(&archive)),
        None => !is_par2(path) || !folders.contains(&folder(path)),
    })
}

/// The archive that a file with the name of `path` would be a record of: `Some(None)` stands for all in its folder.
pub fn described_archive(path: &Path) -> Option<Option<PathBuf>> {
    let (_, archive) = described(path.file_name()?.to_str()?)?;
    Some((!archive.is_empty()).then(|| path.with_file_name(archive)))
}

/// Whether `path` has the name of a record. `NAME.asc` without `NAME` is an archive in ASCII armor.
pub(crate) fn is_record(path: &ArchivePath) -> bool {
    path.file_name().and_then(described).is_some_and(|(kind, archive)| {
        kind != RecordKind::Signatures || path.with_file_name(archive).is_some_and(|archive| archive.exists())
    })
}

/// Reads all records beside `archive` and, if it is a symbolic link, beside its target.
pub fn sidecar_records(archive: &ArchivePath, certificates: &[Vec<u8>], lists: &FolderChecksums) -> Vec<Record> {
    read_files(archive, certificates, Some(lists), |_| true)
}

/// The receipt beside `archive`, if there is one that can be read.
pub fn sidecar_receipt(archive: &ArchivePath) -> Option<Receipt> {
    let path = archive.with_suffix(RECEIPT_SUFFIX).filter(|path| !path.is_missing())?;
    let (_, json) = path.read_if_there(RECORD_BYTES).ok()??;
    Receipt::parse(&json).ok()
}

/// The first bytes of an encrypted archive, from the receipt beside it: see [`Receipt::encryption_header`].
pub fn recorded_start(archive: &ArchivePath) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(sidecar_receipt(archive)?.encryption_header?).ok()
}

/// Reads only the detached signatures.
pub fn detached_signatures(archive: &ArchivePath, certificates: &[Vec<u8>]) -> Vec<Record> {
    read_files(archive, certificates, None, |kind| kind == RecordKind::Signatures)
}

fn read_files(
    archive: &ArchivePath,
    certificates: &[Vec<u8>],
    lists: Option<&FolderChecksums>,
    is_wanted: impl Fn(RecordKind) -> bool,
) -> Vec<Record> {
    let paths = paths_in_checksum_lists(archive);
    let mut found = files(archive, lists);
    if let Some(file) = archive.file() {
        if !file.is_file() {
            return Vec::new();
        }
        found.extend(paths.last().into_iter().flat_map(|target| files(&ArchivePath::from(target.as_path()), lists)));
        found.retain(|(_, kind)| is_wanted(*kind));
        // Without a link, these are the same files under an absolute name.
        let mut seen = Vec::new();
        found.retain(|(path, _)| {
            let file = path.file().map(|path| path.canonicalize().unwrap_or_else(|_| path.to_owned()));
            let is_new = !seen.contains(&file);
            seen.push(file);
            is_new
        });
    }
    found.retain(|(path, kind)| is_wanted(*kind) && !path.is_missing());
    let read = |(path, kind): &(ArchivePath, RecordKind)| {
        let record = match kind {
            RecordKind::Checksums(ChecksumScope::Folder) => read_list(path, &paths, lists?),
            kind => read(path, *kind, &paths, certificates),
        };
        let (modified, record) = record?;
        let is_older = matches!((modified, archive.modified()), (Some(file), Some(archive)) if file < archive);
        Some(record.older_than_archive(is_older))
    };
    let mut records: Vec<Record> = if archive.file().is_some() || found.len() < 2 {
        found.iter().filter_map(read).collect()
    } else {
        // A store takes its time for each, also for those that are not there.
        map_in_parallel(&found, found.len(), read).into_iter().flatten().collect()
    };
    // One digest is enough.
    if records.iter().any(|record| !record.digests().is_empty()) {
        records.retain(|record| !record.has_other_algorithm());
    }
    records
}

/// The path of a file that may not exist, with the links to its folder followed.
pub fn resolved_path(path: &Path) -> Option<PathBuf> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    Some(folder.canonicalize().ok()?.join(path.file_name()?))
}

/// The absolute path of a file as typed, and with all links followed.
pub fn absolute_paths(file: &Path) -> Vec<PathBuf> {
    [std::path::absolute(file).ok(), resolved_path(file), file.canonicalize().ok()].into_iter().flatten().collect()
}

/// The paths that lists of checksums can name an archive by.
pub fn paths_in_checksum_lists(archive: &ArchivePath) -> Vec<PathBuf> {
    match archive {
        ArchivePath::StandardInput => Vec::new(),
        ArchivePath::File(path) => absolute_paths(path),
        ArchivePath::Object(object) => vec![object.url.path().into()],
    }
}

/// A record, and when it was written.
type DatedRecord = (Option<SystemTime>, Record);

fn read_list(path: &ArchivePath, paths: &[PathBuf], lists: &FolderChecksums) -> Option<DatedRecord> {
    let origin = path.name();
    Some(match lists.read(path) {
        Ok(found) => {
            let (modified, list) = found?;
            // The folder that all names begin with is this one if there is no such folder in it.
            let is_renamed = |folder| path.file().is_some_and(|path| !path.with_file_name(folder).exists());
            let scope = if list.common_folder().is_some_and(is_renamed) {
                ChecksumScope::RenamedFolder
            } else {
                ChecksumScope::Folder
            };
            let record = Record::from_checksums(&origin, &list, paths, scope);
            let is_usual = path.file_name() == Some(FOLDER_CHECKSUMS);
            // A text with another name may be about anything.
            if !is_usual && (list.is_empty() || !record.has_record()) {
                return None;
            }
            (modified, record)
        }
        Err(error) => (None, Record::unreadable(&origin, error.to_string())),
    })
}

fn read(path: &ArchivePath, kind: RecordKind, paths: &[PathBuf], certificates: &[Vec<u8>]) -> Option<DatedRecord> {
    let origin = path.name();
    let limit = if kind == RecordKind::Signatures { SIGNATURE_BYTES } else { RECORD_BYTES };
    let (modified, bytes) = match path.read_if_there(limit + 1) {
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
