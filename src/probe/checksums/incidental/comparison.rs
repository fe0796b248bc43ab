//! Compares located lists with the files of the archive, and decides how serious each difference is.

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::collections::{HashMap, HashSet};

use veritar_core::code::Severity;
use veritar_core::{SkippedCheck, code, counted, escaped_short, hex, to_usize};

use super::location::{LocatedList, sha256_of};
use crate::checksums::disk::{Disk, RestoredFile};
use crate::checksums::index::FileSet;
use crate::checksums::{ArchiveFiles, Faults, File, FileContent};

/// What it means if a listed file is not found.
#[derive(Clone, Copy)]
pub(super) enum Absence {
    /// The file is not in the archive, and nothing explains why.
    Unexplained,
    /// The archive is incremental, so the file may be in an earlier archive.
    Incremental,
    /// The file may be in the archive, because not all files were recorded.
    NotRecorded,
    /// The file may be among this many that the user has not selected.
    Unselected(usize),
}

impl Absence {
    pub(super) fn of(archive: &ArchiveFiles, is_incremental: bool) -> Self {
        if archive.skipped() > 0 {
            Self::NotRecorded
        } else if is_incremental {
            Self::Incremental
        } else {
            Self::Unexplained
        }
    }
}

/// Holds what is known about the whole archive while its lists are compared.
pub(super) struct Comparison<'c, 'a> {
    disk: &'c Disk<'a>,
    lists: &'c [LocatedList<'a>],
    skipped: u64,
    absence: Absence,
    are_most_files_listed: OnceCell<bool>,
    /// The reported files by the code of their fault, because several lists can name the same file.
    reported: HashMap<&'static str, FileSet>,
}

/// The number of some files, and the escaped path of the first.
#[derive(Default)]
struct Tally {
    count: usize,
    first: Option<String>,
}

impl Tally {
    fn add(&mut self, file: &File) {
        self.count = self.count.saturating_add(1);
        self.first.get_or_insert_with(|| escaped_short(&file.path));
    }
}

impl<'c, 'a> Comparison<'c, 'a> {
    pub(super) fn new(
        archive: &ArchiveFiles,
        disk: &'c Disk<'a>,
        lists: &'c [LocatedList<'a>],
        absence: Absence,
    ) -> Self {
        let skipped = archive.skipped();
        Self { disk, lists, skipped, absence, are_most_files_listed: OnceCell::new(), reported: HashMap::new() }
    }

    fn are_most_files_listed(&self) -> bool {
        let decide = || are_most_files_listed(self.lists, self.disk, self.skipped, self.absence);
        *self.are_most_files_listed.get_or_init(decide)
    }

    pub(super) fn compare(&mut self, list: &LocatedList<'_>, faults: &mut Faults) {
        let (mut not_found, mut unhashed) = (Tally::default(), Tally::default());
        for listed in list.files() {
            match self.disk.file(&listed.path) {
                Some(found) if sha256_of(&found.file).is_none() => unhashed.add(&listed),
                Some(found) => self.compare_file(list, &listed, &found, faults),
                None => not_found.add(&listed),
            }
        }
        self.report_not_found(list, &not_found, faults);
        if let Some(first) = unhashed.first {
            let check = format!("the checksums of {}, such as {first}", counted(unhashed.count, "listed file"));
            let skipped = SkippedCheck::new(check, "sparse files are only hashed for a rule file with `[[checksums]]`");
            faults.add_skipped(Some((list.path.to_vec(), Some(list.offset))), &skipped);
        }
        for message in describe_unused_parts(list) {
            faults.add_not_compared(&list.path, list.offset, message);
        }
    }

    fn compare_file(&mut self, list: &LocatedList<'_>, listed: &File, found: &RestoredFile<'_>, faults: &mut Faults) {
        let Some((expected, actual)) = sha256_of(listed).zip(sha256_of(&found.file)) else { return };
        // `sha256sum * > SHA256SUMS` can list its own output, with the digest of a half-written file.
        let is_list_itself = found.file.path == *list.path;
        if expected == actual || is_list_itself {
            return;
        }

        // A job writes its list right after its files, so the same second is no sign of a later edit.
        let (code, severity, subject) = match list.age_of(&found.file) {
            Some(Ordering::Less) if self.are_most_files_listed() => {
                (&code::CHECKSUM_MISMATCH, Severity::Error, "the newer checksum list")
            }
            Some(Ordering::Equal) if self.are_most_files_listed() => {
                (&code::CHECKSUM_DIFFERS, Severity::Error, "the checksum list")
            }
            _ => (&code::CHECKSUM_DIFFERS, Severity::Warning, "the checksum list"),
        };
        if self.reported.entry(code.id).or_default().insert(found.id) {
            let (actual, expected, name) = (hex(actual), hex(expected), escaped_short(&list.path));
            let message = format!("the SHA-256 is {actual}, but {subject} {name} states {expected}");
            faults.add_about_member(code, severity, found.member(), message);
        }
    }

    fn report_not_found(&self, located: &LocatedList<'_>, not_found: &Tally, faults: &mut Faults) {
        let Some(first) = &not_found.first else { return };
        let listed_count = located.list.files.len().saturating_add(located.list.absolute.len());
        let subject = format!("{} of {listed_count} listed files, such as {first},", not_found.count);

        let reason = match self.absence {
            Absence::Unexplained if self.are_most_files_listed() => {
                let message = format!("{subject} are not in the archive");
                faults.add_possibly_lost(&located.path, located.offset, not_found.count, message);
                return;
            }
            Absence::Unexplained => "they were not found in the archive",
            Absence::Unselected(_) => "they were not selected",
            Absence::Incremental => "they are not in this incremental archive",
            Absence::NotRecorded => {
                "veritar kept no digests for them; use a rule file with `[[checksums]]` to compare them"
            }
        };
        faults.add_not_compared(&located.path, located.offset, format!("{subject} were not compared: {reason}"));
    }
}

/// Returns one message for each reason why lines of a list could not be used.
fn describe_unused_parts(located: &LocatedList<'_>) -> Vec<String> {
    let mut messages = Vec::new();
    if located.list.outside > 0 {
        let count = located.list.outside;
        messages.push(format!("{count} listed files were not compared: their paths point outside the archive"));
    }
    if let Some(fault) = located.source.result.faults().first() {
        let reason = &fault.message;
        messages.push(format!("the member is named like a checksum list, but could not be fully used: {reason}"));
    }
    messages
}

/// Whether the lists together name all other regular files, or more than half of them. `disk` lacks `skipped` of these
/// files.
fn are_most_files_listed(lists: &[LocatedList<'_>], disk: &Disk<'_>, skipped: u64, absence: Absence) -> bool {
    let list_paths: HashSet<&[u8]> = lists.iter().map(|list| &*list.path).collect();
    let mut listed_files = FileSet::default();
    for found in lists.iter().flat_map(LocatedList::files).filter_map(|listed| disk.file(&listed.path)) {
        listed_files.insert(found.id);
    }

    let mut listed = 0_usize;
    let mut unlisted = to_usize(skipped);
    if let Absence::Unselected(unselected) = absence {
        let not_found = lists.iter().flat_map(LocatedList::files).filter(|listed| disk.file(&listed.path).is_none());
        listed = not_found.count().min(unselected);
        unlisted = unlisted.saturating_add(unselected.saturating_sub(listed));
    }
    for RestoredFile { file, id, .. } in disk.below(b"") {
        if !matches!(file.content, FileContent::Digests(_)) || list_paths.contains(&*file.path) {
            continue;
        }
        let count = if listed_files.contains(id) { &mut listed } else { &mut unlisted };
        *count = count.saturating_add(1);
    }
    // An archive that has lost every listed file contains nothing but its lists.
    unlisted == 0 || listed > unlisted
}
