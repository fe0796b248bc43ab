//! Finds the files that take the place of a backup in its series, although a search does not take them for backups.
//!
//! A job that fails can leave a short script under the name of a dump. Ransomware turns `shop.sql.gz` into
//! `shop.sql.gz.locked`. In both cases, the older backups must not make the directory pass.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_archive::FileName;
use veritar_core::base_name_str;
use veritar_history::document::ArchiveRecord;
use veritar_history::{Grouping, intended_path, is_much_smaller, split_suffix, words_of};
use veritar_io::ArchivePath;
use veritar_verify::FoundArchives;

use crate::observations::SkippedFile;
use crate::receipts::in_series;

/// The suffixes of logs, listings, checksums, signatures and other files that only describe an archive.
const DESCRIBING_SUFFIXES: [&str; 28] = [
    "asc",
    "b2",
    "b2sum",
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

/// What a skipped file must have in common with a backup to belong to its series. An empty `2026-12-02/db.sql` belongs
/// to `2026-12-01/db.sql`, but `shop.tar.lst` does not belong to `shop.tar`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NameKind {
    /// The words of the path, or the name of the series that the user has defined.
    words: String,
    last_suffix: Option<String>,
    /// Whether the file is named like a compressed log or list, which a pattern of `--group` may also match.
    is_describing: bool,
}

impl NameKind {
    pub(super) fn of(path: &str, grouping: &Grouping) -> Self {
        let name = base_name_str(intended_path(path));
        let last_suffix = split_suffix(name).1.rsplit('.').find(|suffix| suffix.starts_with(char::is_alphabetic));
        Self {
            words: grouping.stated_name(path).map_or_else(|| words_of(path), str::to_owned),
            last_suffix: last_suffix.map(str::to_owned),
            is_describing: FileName::new(name.as_bytes()).has_inner_suffix(&DESCRIBING_SUFFIXES),
        }
    }
}

/// Adds the skipped files that take the place of a backup to the backups of a search, so that they get a verdict.
pub fn include_failed_backups(found: &mut FoundArchives, grouping: &Grouping) {
    include_replaced_archives(found);

    let newest = skipped_newest_files(found, grouping);
    found.other_files.retain(|name| !newest.contains(name));
    found.suspects.retain(|path| !newest.contains(&path.name()));
    found.paths.extend(newest.iter().map(|name| ArchivePath::from_report_source(name)));
}

/// Returns each skipped file that is the newest of a series of backups.
fn skipped_newest_files(found: &FoundArchives, grouping: &Grouping) -> BTreeSet<String> {
    if found.other_files.is_empty() {
        return BTreeSet::new();
    }
    let kinds = found.paths.iter().map(|path| NameKind::of(&path.name(), grouping));
    let kinds: BTreeSet<NameKind> = kinds.filter(|kind| !kind.is_describing).collect();
    // A temporary or rejected file does not claim to be a backup.
    let is_candidate = |name: &&String| intended_path(name) == *name && kinds.contains(&NameKind::of(name, grouping));
    let candidates = found.other_files.iter().filter(is_candidate).map(|name| ArchivePath::from_report_source(name));
    // Opening a pipe could block.
    let candidates: BTreeSet<ArchivePath> =
        candidates.filter(|path| path.file().is_none_or(|file| file.is_file())).collect();
    if candidates.is_empty() {
        return BTreeSet::new();
    }

    let files: Vec<ArchivePath> = found.paths.iter().chain(&candidates).cloned().collect();
    let mut all_series = in_series(&files, grouping, |_| None);
    all_series.retain(|series| series.iter().any(|member| !candidates.contains(member.archive)));
    let newest = all_series.iter().filter_map(|series| Some(series.last()?.archive));
    newest.filter(|path| candidates.contains(path)).map(ArchivePath::name).collect()
}

fn include_replaced_archives(found: &mut FoundArchives) {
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
