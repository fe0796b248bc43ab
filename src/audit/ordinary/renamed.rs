//! Recognises files that belong to a series although their names differ from those of its archives.
//!
//! A job may write `shop.sql.gz.tmp` before it renames the file.
//! Ransomware turns `shop.sql.gz` into `shop.sql.gz.locked`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use veritar_archive::FileName;
use veritar_core::base_name_str;
use veritar_history::document::{ArchiveRecord, is_much_smaller};
use veritar_history::{final_path, words_of};
use veritar_io::ArchivePath;
use veritar_verify::FoundArchives;

use super::SkippedFile;
use super::grouping::File;

/// The suffixes of logs, listings, checksums, signatures and other files that only describe an archive.
const DESCRIBING_SUFFIXES: [&str; 26] = [
    "asc",
    "b3",
    "err",
    "hold",
    "idx",
    "index",
    "json",
    "list",
    "lock",
    "log",
    "lst",
    "manifest",
    "md5",
    "md5sum",
    "meta",
    "minisig",
    "par2",
    "sha1",
    "sha1sum",
    "sha256",
    "sha256sum",
    "sha512",
    "sha512sum",
    "sig",
    "toc",
    "txt",
];

/// A file that has changed within this time may still be open for writing.
const WRITING_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Whether a file was modified so recently that its job may still be running.
fn may_be_open(modified: Option<Timestamp>, now: Timestamp) -> bool {
    modified.is_some_and(|modified| now.duration_since(modified).abs() < WRITING_TIME)
}

/// The properties of an existing archive that are known without reading it.
pub(super) struct StoredArchive<'a> {
    path: &'a str,
    modified: Option<Timestamp>,
    bytes: u64,
}

impl<'a> From<&'a ArchiveRecord> for StoredArchive<'a> {
    fn from(record: &'a ArchiveRecord) -> Self {
        Self { path: &record.source, modified: record.modified, bytes: record.bytes }
    }
}

impl<'a> From<&'a SkippedFile> for StoredArchive<'a> {
    fn from(file: &'a SkippedFile) -> Self {
        Self { path: &file.path, modified: file.modified, bytes: file.bytes }
    }
}

/// Adds the skipped files that have replaced an archive to the backups of a search, so that they get a verdict.
pub fn include_replaced_archives(found: &mut FoundArchives) {
    let names = found.other_files.iter().filter(|name| backup_name_in(name).is_some());
    let candidates: Vec<SkippedFile> =
        names.map(|name| SkippedFile::at(&ArchivePath::from_report_source(name))).collect();
    if candidates.is_empty() {
        return;
    }

    let files: Vec<SkippedFile> = found.paths.iter().chain(&found.excluded).map(SkippedFile::at).collect();
    let archives: Vec<StoredArchive<'_>> = files.iter().map(StoredArchive::from).collect();
    let replaced = replaced_archives(&archives, &candidates);
    found.other_files.retain(|name| !replaced.contains_key(name.as_str()));
    found.paths.extend(replaced.into_keys().map(ArchivePath::from_report_source));
}

/// Finds the files that have replaced an archive, and are named like it with a further suffix. Returns the path of each
/// such file, with the path of the archive.
///
/// A log can also have such a name, and can outlive its archive. It is told apart by its size and its time. If no
/// archive of the series is left to compare with, only its suffix can show that a file is harmless.
pub(super) fn replaced_archives<'a>(
    archives: &[StoredArchive<'_>],
    skipped: &'a [SkippedFile],
) -> BTreeMap<&'a str, &'a str> {
    if skipped.is_empty() {
        return BTreeMap::new();
    }
    let paths: BTreeSet<&str> = archives.iter().map(|archive| archive.path).collect();
    let mut last_written = BTreeMap::<(String, &str), &StoredArchive<'_>>::new();
    for archive in archives {
        let last = last_written.entry(pattern(archive.path)).or_insert(archive);
        if archive.modified > last.modified {
            *last = archive;
        }
    }

    let mut replaced = BTreeMap::new();
    for file in skipped {
        if without_suffixes(&file.path).any(|path| paths.contains(path)) {
            continue;
        }
        let with_last = |path: &'a str| Some((path, last_written.get(&pattern(path))?));
        let original = match without_suffixes(&file.path).find_map(with_last) {
            Some((path, last)) => {
                let continues_series = file.modified >= last.modified && !is_much_smaller(file.bytes, last.bytes);
                continues_series.then_some(path)
            }
            None if file.path.rsplit('.').next().is_some_and(is_describing_suffix) => None,
            None => backup_name_in(&file.path),
        };
        replaced.extend(original.map(|original| (&*file.path, original)));
    }
    replaced
}

/// Returns `shop.sql.gz` for `shop.sql.gz.locked`.
fn backup_name_in(path: &str) -> Option<&str> {
    without_suffixes(path).find(|path| FileName::new(path.as_bytes()).promise().is_backup())
}

pub(super) fn is_describing_suffix(suffix: &str) -> bool {
    DESCRIBING_SUFFIXES.iter().any(|known| known.eq_ignore_ascii_case(suffix))
}

/// Returns the words of a path and its last extension, which [`words_of`] removes from the name of a tar.
fn pattern(path: &str) -> (String, &str) {
    (words_of(path), base_name_str(path).rsplit('.').next().unwrap_or_default())
}

/// Returns `b/shop.sql.gz`, `b/shop.sql` and `b/shop` for `b/shop.sql.gz.locked`.
fn without_suffixes(path: &str) -> impl Iterator<Item = &str> {
    let name_start = path.len() - base_name_str(path).len();
    path.rmatch_indices('.').take_while(move |(dot, _)| *dot > name_start).filter_map(|(dot, _)| path.get(..dot))
}

/// Whether a file is the temporary file of a job that may still be running.
pub(super) fn is_being_written(file: File<'_>, now: Timestamp) -> bool {
    final_path(file.path()).is_some() && may_be_open(file.modified(), now)
}
