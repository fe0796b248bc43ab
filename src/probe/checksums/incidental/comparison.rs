//! Compares located lists with the files of the archive, and decides how serious each difference is.

use std::collections::HashSet;

use veritar_core::code::{self, Severity};
use veritar_core::{escaped_short, hex, to_usize};

use super::location::{LocatedList, digests};
use super::times::TimeIndex;
use crate::checksums::disk::{Disk, RestoredFile};
use crate::checksums::{ArchiveFiles, Faults, File, FileContent};

/// Holds what is known about the whole archive while its lists are compared.
pub(super) struct Comparison<'c, 'a> {
    disk: &'c Disk<'a>,
    times: TimeIndex,
    /// This is false if `disk` lacks some files of the archive.
    has_all_files: bool,
    are_most_files_listed: bool,
    /// The offset of each reported file with the code of its fault, because several lists can name the same file.
    reported: HashSet<(u64, &'static str)>,
}

impl<'c, 'a> Comparison<'c, 'a> {
    pub(super) fn new(archive: &ArchiveFiles, disk: &'c Disk<'a>, lists: &[LocatedList<'_>], times: TimeIndex) -> Self {
        Self {
            disk,
            times,
            has_all_files: archive.skipped() == 0 && !archive.is_full(),
            are_most_files_listed: are_most_files_listed(lists, disk, archive.skipped()),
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
        for (severity, message) in self.describe_gaps(list, &not_found) {
            faults.add_not_compared(&list.path, list.offset, severity, message);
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

    /// Returns one message for each reason why parts of a list were not compared.
    fn describe_gaps(&self, located: &LocatedList<'_>, not_found: &[&[u8]]) -> Vec<(Severity, String)> {
        let LocatedList { source, list, .. } = located;
        let mut gaps = Vec::new();
        if let Some(first) = not_found.first() {
            let listed_count = list.files.len().saturating_add(list.absolute.len());
            let (count, first) = (not_found.len(), escaped_short(first));
            let reason = match self.has_all_files {
                true => "they were not found in the archive",
                false => "veritar kept no digests for them; use a rule file with `[[checksums]]` to compare them",
            };
            let may_be_lost = self.has_all_files && self.are_most_files_listed;
            let severity = if may_be_lost { Severity::Warning } else { Severity::Info };
            let message =
                format!("{count} of {listed_count} listed files, such as {first}, were not compared: {reason}");
            gaps.push((severity, message));
        }
        if list.outside > 0 {
            let count = list.outside;
            let message = format!("{count} listed files were not compared: their paths point outside the archive");
            gaps.push((Severity::Info, message));
        }
        if let Some(fault) = source.result.faults().first() {
            let reason = &fault.message;
            let message = format!("the member is named like a checksum list, but could not be fully used: {reason}");
            gaps.push((Severity::Info, message));
        }
        gaps
    }
}

/// Whether the lists together name more than half of the other regular files. `disk` lacks `skipped` of these files.
fn are_most_files_listed(lists: &[LocatedList<'_>], disk: &Disk<'_>, skipped: u64) -> bool {
    let list_paths: HashSet<&[u8]> = lists.iter().map(|list| &*list.path).collect();
    let found = lists.iter().flat_map(LocatedList::files).filter_map(|listed| disk.file(listed.path));
    let listed_paths: HashSet<&[u8]> = found.map(|found| found.file.path).collect();

    let mut listed = 0_usize;
    let mut unlisted = to_usize(skipped);
    for RestoredFile { file, .. } in disk.below(b"") {
        if !matches!(file.content, FileContent::Digests(_)) || list_paths.contains(file.path) {
            continue;
        }
        let count = if listed_paths.contains(file.path) { &mut listed } else { &mut unlisted };
        *count = count.saturating_add(1);
    }
    listed > unlisted
}
