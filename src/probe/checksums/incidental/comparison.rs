//! Compares located lists with the files of the archive, and decides how serious each difference is.

use std::collections::HashSet;

use veritar_core::{code, escaped_short, hex, to_usize};

use super::location::{LocatedList, digests};
use super::times::TimeIndex;
use crate::checksums::disk::{Disk, RestoredFile};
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
        if archive.skipped() > 0 || archive.is_full() {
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
    times: TimeIndex,
    absence: Absence,
    are_most_files_listed: bool,
    /// The offset of each reported file with the code of its fault, because several lists can name the same file.
    reported: HashSet<(u64, &'static str)>,
}

impl<'c, 'a> Comparison<'c, 'a> {
    pub(super) fn new(
        archive: &ArchiveFiles,
        disk: &'c Disk<'a>,
        lists: &[LocatedList<'_>],
        times: TimeIndex,
        absence: Absence,
    ) -> Self {
        Self {
            disk,
            times,
            absence,
            are_most_files_listed: are_most_files_listed(lists, disk, archive.skipped(), absence),
            reported: HashSet::new(),
        }
    }

    pub(super) fn compare(&mut self, list: &LocatedList<'_>, faults: &mut Faults) {
        let mut not_found = Vec::new();
        for listed in list.files() {
            match self.disk.file(listed.path) {
                Some(found) => self.compare_file(list, listed, found, faults),
                None => not_found.push(listed.path),
            }
        }
        self.report_not_found(list, &not_found, faults);
        for message in describe_unused_parts(list) {
            faults.add_not_compared(&list.path, list.offset, message);
        }
    }

    fn compare_file(&mut self, list: &LocatedList<'_>, listed: File<'_>, found: RestoredFile<'_>, faults: &mut Faults) {
        let Some((expected, actual)) = digests(listed, found) else { return };
        // `sha256sum * > SHA256SUMS` can list its own output, with the digest of a half-written file.
        let is_list_itself = found.file.path == &*list.path;
        if expected == actual || is_list_itself {
            return;
        }

        let is_damaged = self.are_most_files_listed && self.times.is_older(found.file.offset, list.offset);
        let (code, subject) = match is_damaged {
            true => (&code::CHECKSUM_MISMATCH, "the newer checksum list"),
            false => (&code::CHECKSUM_DIFFERS, "the checksum list"),
        };
        if self.reported.insert((found.file.offset, code.id)) {
            let (actual, expected, name) = (hex(actual), hex(expected), escaped_short(&list.path));
            let message = format!("the SHA-256 is {actual}, but {subject} {name} states {expected}");
            faults.add(code, Some(found.member()), message);
        }
    }

    fn report_not_found(&self, located: &LocatedList<'_>, not_found: &[&[u8]], faults: &mut Faults) {
        let Some(first) = not_found.first() else { return };
        let listed_count = located.list.files.len().saturating_add(located.list.absolute.len());
        // Earlier releases read the number of absent files from these words.
        let subject = format!("{} of {listed_count} listed files, such as {},", not_found.len(), escaped_short(first));

        let reason = match self.absence {
            Absence::Unexplained if self.are_most_files_listed => {
                let message = format!("{subject} are not in the archive");
                faults.add_possibly_lost(&located.path, located.offset, not_found.len(), message);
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
    let found = lists.iter().flat_map(LocatedList::files).filter_map(|listed| disk.file(listed.path));
    let listed_paths: HashSet<&[u8]> = found.map(|found| found.file.path).collect();

    let mut listed = 0_usize;
    let mut unlisted = to_usize(skipped);
    if let Absence::Unselected(unselected) = absence {
        let not_found = lists.iter().flat_map(LocatedList::files).filter(|listed| disk.file(listed.path).is_none());
        listed = not_found.count().min(unselected);
        unlisted = unlisted.saturating_add(unselected.saturating_sub(listed));
    }
    for RestoredFile { file, .. } in disk.below(b"") {
        if !matches!(file.content, FileContent::Digests(_)) || list_paths.contains(file.path) {
            continue;
        }
        let count = if listed_paths.contains(file.path) { &mut listed } else { &mut unlisted };
        *count = count.saturating_add(1);
    }
    // An archive that has lost every listed file contains nothing but its lists.
    unlisted == 0 || listed > unlisted
}
