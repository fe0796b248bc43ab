//! Compares the files of an archive with all checksum lists in it, and reports missing, changed and unlisted files.
//!
//! There are three kinds of lists:
//!
//! - General lists, such as `SHA256SUMS`.
//! - The *manifest* of a PostgreSQL base backup, which is a copy of a server's data directory. A restore also needs the
//!   *WAL* (write-ahead log) that the manifest names.
//! - The *table of contents* of a dump by `pg_dump`, which names the data files but has no checksums.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{
    Limits, SkippedCheck, base_name, escaped_short, hex, is_attribute_file, normalized, parent_path, split_path,
    to_u64, to_usize,
};

use super::disk::{Disk, RestoredFile};
use super::index::FileSet;
use super::packed_backups::without_packed_backups;
use super::relocation::{below as path_relative_to, relocated};
use super::{ArchiveFiles, ChecksumList, DigestNeed, File, FileContent, FileTable, resolve};
use crate::evidence::{ComparedFault, Evidence, MemberEvidence};
use crate::postgres::{self, DataDirectories, WalSegment, check_wal};
use crate::restored::no_rows;
use crate::result::ProbeResult;

/// A comparison keeps at most this many faults of each code and severity. More would tell the user nothing new.
const MAX_FAULTS: usize = 1_000;

/// A *complete* list must name every file in its directory, so the comparison looks up all those files. To bound that
/// work, all lists share one budget of lookups: the number of files in the archive times this factor.
const LOOKUPS_PER_FILE: usize = 64;

/// Collects lists in any order, and compares all files of the archive with them.
pub struct ChecksumComparison {
    /// The members that provide evidence: checksum lists, inner archives and files of PostgreSQL.
    sources: Vec<MemberEvidence>,
    held_bytes: usize,
    max_bytes: usize,
}

/// The result of a [`ChecksumComparison`].
#[derive(Default)]
pub struct ChecksumReport {
    /// The differences, and the reasons why single files could not be compared.
    pub faults: Vec<ComparedFault>,
    /// The probe results whose lists were compared with the archive. A list that was skipped causes no faults either,
    /// so the absence of faults says nothing about any other list.
    pub compared_lists: Vec<Arc<ProbeResult>>,
}

impl ChecksumComparison {
    /// Creates a comparison without any lists.
    pub fn new(limits: &Limits) -> Self {
        let max_bytes = to_usize(limits.checksum_bytes);
        Self { sources: Vec::new(), held_bytes: 0, max_bytes }
    }

    /// Adds the result of a probe that reads lists, inner archives or WAL.
    pub fn add_source(&mut self, path: &[u8], offset: u64, result: &Arc<ProbeResult>) {
        let held_bytes = |evidence: &Evidence| match evidence {
            Evidence::Checksums(list) => list.held_bytes(),
            Evidence::Files(files) => files.held_bytes(),
            Evidence::DataFile { file, .. } => file.held_bytes(),
            _ => size_of::<WalSegment>(),
        };
        if result.evidence.is_empty() {
            return;
        }
        let bytes = result.evidence.iter().map(held_bytes).fold(path.len(), usize::saturating_add);
        self.held_bytes = self.held_bytes.saturating_add(bytes);
        if self.held_bytes <= self.max_bytes {
            self.sources.push(MemberEvidence { path: path.to_vec(), offset, result: Arc::clone(result) });
        }
    }

    /// Runs all comparisons. Call it after the archive was read to its end.
    pub fn finish(&self, archive: &ArchiveFiles) -> ChecksumReport {
        let mut faults = Faults::default();
        let has_room = self.held_bytes.saturating_add(archive.members().held_bytes()) <= self.max_bytes;
        let Some(Ok(disk)) = has_room.then(|| Disk::new(archive, &self.sources)) else {
            let message =
                "checksums not compared because there are too many files; raise --limit checksum-bytes=N".to_owned();
            faults.add(&code::LIMIT_REACHED, None, message);
            return ChecksumReport { faults: faults.kept, compared_lists: Vec::new() };
        };

        let sources = without_packed_backups(&self.sources, &disk, &mut faults);
        let directories = DataDirectories::new(&sources);
        directories.check(&disk, archive, &mut faults);

        // The archive of a tablespace starts with a directory `PG_VERSION_DATE`, and `pg_wal.tar` contains WAL. Neither
        // can be restored without `base.tar`.
        let is_part_of_backup = || disk.has_prefix(b"PG_") || !disk.wal(b"").is_empty();
        let is_base_missing = archive.has_sibling("base") == Some(false) && !directories.are_known();
        if is_base_missing && is_part_of_backup() {
            let message = "this archive is only one part of the backup, and there is no base.tar next to it".to_owned();
            faults.add(&code::CHECKSUM_MISSING, None, message);
        }

        let mut compared_lists = Vec::new();
        let mut searched_parents = HashSet::new();
        let mut has_read_error = false;
        let mut lookups_left = disk.len().saturating_add(1).saturating_mul(LOOKUPS_PER_FILE);
        for source in sources.iter() {
            for evidence in &source.result.evidence {
                let Evidence::Checksums(list) = evidence else { continue };

                // A base backup is taken from a running server. If the directory shows a stopped server instead,
                // someone has started a server on the backup. That has changed the files, so the manifest is outdated.
                let is_manifest = list.digests == DigestNeed::Recommended;
                if is_manifest
                    && list.complete_directory.as_ref().is_some_and(|directory| directories.is_stopped(directory))
                {
                    continue;
                }

                let comparison = ListComparison {
                    source,
                    list,
                    disk: &disk,
                    directories: &directories,
                    has_unhashed_sparse_file: archive.has_unhashed_sparse_file(),
                    searched_parents: &mut searched_parents,
                    faults: &mut faults,
                };
                let lookups = comparison.lookups();
                if lookups > lookups_left {
                    let message = "checksums not compared because too many lists cover the same files".to_owned();
                    faults.add_for(source, &code::LIMIT_REACHED, message);
                    return ChecksumReport { faults: faults.kept, compared_lists };
                }
                lookups_left = lookups_left.saturating_sub(lookups);
                comparison.compare();
                compared_lists.push(Arc::clone(&source.result));
                has_read_error |= list.has_read_error();
            }
        }
        if has_read_error || disk.has_read_error() {
            return ChecksumReport { faults: vec![unreadable_spool()], compared_lists: Vec::new() };
        }
        ChecksumReport { faults: faults.kept, compared_lists }
    }
}

/// Returns the fault that replaces all others if files were lost on their way through the temporary file.
pub(super) fn unreadable_spool() -> ComparedFault {
    let message = "checksums not compared because a temporary file could not be read; set TMPDIR to another disk";
    ComparedFault::new(&code::CHECKSUM_NOT_COMPARED, message.to_owned())
}

/// Compares one checksum list with the files of the archive.
struct ListComparison<'a, 'f> {
    source: &'a MemberEvidence,
    list: &'a ChecksumList,
    disk: &'a Disk<'a>,
    directories: &'a DataDirectories<'a>,
    has_unhashed_sparse_file: bool,
    /// The directories that were searched for dumps without a table of contents.
    searched_parents: &'f mut HashSet<Vec<u8>>,
    faults: &'f mut Faults,
}

/// The extent to which a listed file could be compared.
#[derive(PartialEq, Eq)]
enum Compared {
    /// The file was compared, and any mismatch was reported.
    Yes,
    /// The list has no checksum for the file.
    WithoutChecksum,
    /// The list uses only algorithms that were not computed for the file.
    NotComputed,
}

/// Counts the listed files by the outcome of their comparison.
#[derive(Default)]
struct Counts {
    compared: u64,
    not_computed: u64,
    without_checksum: u64,
    /// The files whose paths lead out of the archive.
    outside: u64,
}

impl<'a> ListComparison<'a, '_> {
    /// The number of files that the comparison examines in addition to the listed ones.
    fn lookups(&self) -> usize {
        let directory = self.list.complete_directory.as_deref().map_or(0, |directory| self.disk.count_below(directory));
        let wal = if self.list.wal_ranges.is_empty() { 0 } else { self.disk.len() };
        directory.saturating_add(wal)
    }

    fn compare(mut self) {
        // Only a list that a person made, such as `SHA256SUMS`, has `DigestNeed::Required`. It may have been made in
        // any working directory, so its paths may need a correction. PostgreSQL's lists always have the right paths.
        let may_be_relocated = self.list.digests == DigestNeed::Required;
        let list_path = normalized(&self.source.path);
        let [files, absolute] = [&self.list.files, &self.list.absolute].map(|listed| {
            let relocated = may_be_relocated.then(|| relocated(&list_path, listed, self.disk)).flatten();
            relocated.map_or(Cow::Borrowed(listed), |relocated| Cow::Owned(relocated.files))
        });
        let files = &*files;

        let mut counts = Counts { outside: self.list.outside, ..Counts::default() };
        self.compare_relative_paths(files, &mut counts);
        self.compare_absolute_paths(&absolute, &mut counts);
        self.report_not_compared(&counts);
        self.find_unlisted(files.iter().chain(absolute.iter()));

        // Only the table of contents of a PostgreSQL dump is an ordered list.
        if self.list.is_ordered {
            self.check_order();
            self.find_dumps_without_table_of_contents();
            self.check_has_rows(files);
        }
        if !self.list.wal_ranges.is_empty() {
            self.check_wal_ranges();
        }
    }

    /// Finds a listed file, either under its listed path or with one of the list's optional suffixes.
    fn find_file(&self, path: &[u8]) -> Option<RestoredFile<'a>> {
        let with_suffix = |suffix: &&str| self.disk.file(&[path, suffix.as_bytes()].concat());
        self.disk.file(path).or_else(|| self.list.optional_suffixes.iter().find_map(with_suffix))
    }

    fn compare_relative_paths(&mut self, files: &FileTable, counts: &mut Counts) {
        for listed in files.iter() {
            let count = match self.find_file(&listed.path) {
                Some(found) => match self.compare_file(&listed, &found) {
                    Compared::Yes => &mut counts.compared,
                    Compared::WithoutChecksum => &mut counts.without_checksum,
                    Compared::NotComputed => &mut counts.not_computed,
                },
                None => {
                    let path_exists = self.disk.at(&listed.path).is_some();
                    let state = if path_exists { "not a regular file after a restore" } else { "missing" };
                    let message = format!("{} is listed, but {state}", escaped_short(&listed.path));
                    self.add_to_list(&code::CHECKSUM_MISSING, message);
                    continue;
                }
            };
            *count = count.saturating_add(1);
        }
    }

    /// Compares the files that are listed with absolute paths. Such a file is not reported as missing, because the
    /// archive need not start at the root directory.
    fn compare_absolute_paths(&mut self, files: &FileTable, counts: &mut Counts) {
        for listed in files.iter() {
            let result = self.disk.file(&listed.path).map(|found| self.compare_file(&listed, &found));
            let count = match result {
                Some(Compared::Yes) => &mut counts.compared,
                Some(Compared::WithoutChecksum) => &mut counts.without_checksum,
                Some(Compared::NotComputed) => &mut counts.not_computed,
                None => &mut counts.outside,
            };
            *count = count.saturating_add(1);
        }
    }

    /// Adds one fault for each reason why listed files were not compared.
    fn report_not_compared(&mut self, counts: &Counts) {
        let reason = match self.has_unhashed_sparse_file {
            false => {
                "the list is stored after them and uses an algorithm that is not computed by default; put the list \
                 first in the archive"
            }
            true => "they were read before the archive was recognised; select the rule set with --rules",
        };
        self.add_not_compared(counts.not_computed, reason, Severity::Error);

        if self.list.digests == DigestNeed::Required {
            let reason = "the list has no checksums for them; write it again with checksums";
            self.add_not_compared(counts.without_checksum, reason, Severity::Error);
        } else {
            let reason = "the manifest has no checksums; run `pg_basebackup` without --manifest-checksums=NONE";
            self.add_not_compared(counts.without_checksum, reason, Severity::Warning);
        }

        // The remaining reasons are errors only if the list verified nothing at all.
        let severity = if counts.compared == 0 { Severity::Error } else { Severity::Warning };
        self.add_not_compared(self.list.unsupported, "unknown algorithm", severity);
        self.add_not_compared(counts.outside, "their paths point outside the archive", severity);
    }

    fn add_not_compared(&mut self, count: u64, reason: &str, severity: Severity) {
        if count > 0 {
            let message = format!("{count} listed files not compared: {reason}");
            self.faults.add_with_severity(self.source, &code::CHECKSUM_NOT_COMPARED, Some(severity), message);
        }
    }

    /// Reports a PostgreSQL dump in which the data files of all tables are empty.
    fn check_has_rows(&mut self, files: &FileTable) {
        let mut tables = 0_u64;
        for listed in files.iter() {
            let Some(found) = self.find_file(&listed.path) else { continue };
            // A file of unknown size is assumed to have rows.
            let size = found.file.size.unwrap_or(u64::MAX);
            match postgres::has_rows(base_name(&found.file.path), size) {
                Some(true) => return,
                Some(false) => tables = tables.saturating_add(1),
                None => {}
            }
        }
        if tables > 0 {
            self.add_to_list(&code::DUMP_NO_ROWS, no_rows(tables));
        }
    }

    /// Checks the WAL that a backup manifest requires. Missing WAL is only a warning if the server has a WAL archive,
    /// because a restore can fetch it from there.
    fn check_wal_ranges(&mut self) {
        let directory = self.list.complete_directory.as_deref().unwrap_or_default();
        for (code, message) in check_wal(&self.list.wal_ranges, self.disk.wal(directory)) {
            let may_be_archived = code == &code::POSTGRES_WAL_MISSING && self.directories.has_wal_archive(directory);
            self.faults.add_with_severity(self.source, code, may_be_archived.then_some(Severity::Warning), message);
        }
    }

    /// Adds a fault that is located at the list itself.
    fn add_to_list(&mut self, code: &'static Code, message: String) {
        self.faults.add_for(self.source, code, message);
    }

    fn compare_file(&mut self, listed: &File, found: &RestoredFile<'_>) -> Compared {
        let list = || escaped_short(&self.source.path);
        if let (Some(expected), Some(size)) = (listed.size, found.file.size)
            && expected != size
        {
            let message = format!("{}size is {size} bytes, but {} states {expected}", found.subject(), list());
            self.faults.add(&code::CHECKSUM_MISMATCH, Some(found.member()), message);
            return Compared::Yes;
        }

        let (FileContent::Digests(expected), FileContent::Digests(actual)) = (&listed.content, &found.file.content)
        else {
            return Compared::Yes;
        };
        if expected.iter().next().is_none() {
            // A table of contents never has checksums, so it is satisfied if the file exists.
            return if self.list.digests == DigestNeed::None { Compared::Yes } else { Compared::WithoutChecksum };
        }

        let mut result = Compared::NotComputed;
        for (algorithm, expected) in expected.iter() {
            let Some((_, actual)) = actual.iter().find(|(known, _)| *known == algorithm) else { continue };
            result = Compared::Yes;
            // A big-endian PostgreSQL server writes the four bytes of a CRC in reverse order.
            let is_reversed = expected.len() == 4 && expected.iter().eq(actual.iter().rev());
            if expected != actual && !is_reversed {
                let (name, actual, expected) = (algorithm.as_str(), hex(actual), hex(expected));
                let message = format!("{}{name} is {actual}, but {} states {expected}", found.subject(), list());
                self.faults.add(&code::CHECKSUM_MISMATCH, Some(found.member()), message);
                break;
            }
        }
        result
    }

    /// Reports a PostgreSQL dump that was extracted and packed again. pg_restore cannot read such a tar, because it
    /// compares names literally and never seeks backwards.
    ///
    /// This only concerns `pg_dump --format tar`, which is recognised by its `restore.sql`. A dump in directory format
    /// is extracted before it is restored, so its order does not matter.
    fn check_order(&mut self) {
        let script = resolve(parent_path(&self.source.path), b"restore.sql");
        if script.and_then(|script| self.disk.at(&script)).is_none() {
            return;
        }

        let mut problem = None;
        if *normalized(&self.source.path) != *self.source.path {
            let path = escaped_short(&self.source.path);
            problem = Some(format!("its table of contents is stored under the name {path}"));
        }

        let mut previous_offset = self.source.offset;
        // Only the data files of tables are checked. The files of large objects follow a different order.
        for listed in self.list.files.iter().filter(|file| file.path.ends_with(b".dat")) {
            let Some(found) = self.disk.file(&listed.path) else { continue };
            if found.file.offset < previous_offset {
                let name = escaped_short(&listed.path);
                problem.get_or_insert_with(|| format!("{name} is stored earlier than the table of contents requires"));
            }
            previous_offset = found.file.offset;
        }
        if let Some(problem) = problem {
            let message = format!("the dump was repacked, and pg_restore cannot read it: {problem}");
            self.add_to_list(&code::POSTGRES_ORDER, message);
        }
    }

    /// Reports sibling directories that have the data files of a dump, but no table of contents. Names such as
    /// `1234.dat` prove little by themselves, so this is only checked next to a dump that has its table of contents.
    fn find_dumps_without_table_of_contents(&mut self) {
        let list_path = normalized(&self.source.path);
        let (list_directory, name) = split_path(&list_path);
        let parent = parent_path(list_directory);
        if !self.searched_parents.insert(parent.to_vec()) {
            return;
        }
        let mut directories = BTreeSet::new();
        for found in self.disk.below(parent) {
            let directory = parent_path(&found.file.path);
            let is_sibling = directory != list_directory && !directory.is_empty() && parent_path(directory) == parent;
            let is_sibling_data = is_sibling && is_table_data_name(base_name(&found.file.path));
            if is_sibling_data {
                directories.insert(directory.to_vec());
            }
        }

        for directory in directories {
            let table_of_contents = [&directory[..], b"/", name].concat();
            if self.disk.at(&table_of_contents).is_none() {
                let message =
                    format!("{} is missing, so pg_restore cannot read this dump", escaped_short(&table_of_contents));
                self.faults.add(&code::CHECKSUM_MISSING, None, message);
            }
        }
    }

    /// Reports files that a complete list does not name.
    fn find_unlisted(&mut self, files: impl Iterator<Item = File>) {
        let Some(directory) = &self.list.complete_directory else { return };
        // A listed path can lead through a symbolic link, as it does for a tablespace.
        let mut listed = FileSet::default();
        for found in files.filter_map(|file| self.disk.at(&file.path).or_else(|| self.disk.file(&file.path))) {
            listed.insert(found.id);
        }

        for found in self.disk.below(directory) {
            let path = &*found.file.path;
            if !matches!(found.file.content, FileContent::Digests(_)) {
                continue;
            }
            let Some(relative_path) = path_relative_to(path, directory) else { continue };

            if listed.contains(found.id) || self.may_be_unlisted(path, relative_path) {
                continue;
            }
            let message = format!("{}not listed in {}", found.subject(), escaped_short(&self.source.path));
            self.faults.add(&code::CHECKSUM_UNLISTED, Some(found.member()), message);
        }
    }

    /// Whether even a complete list may omit the file at `path`. `relative_path` is its path in the list's directory.
    fn may_be_unlisted(&self, path: &[u8], relative_path: &[u8]) -> bool {
        let is_at_or_below = |name: &&str| {
            relative_path == name.as_bytes() || path_relative_to(relative_path, name.as_bytes()).is_some()
        };
        let is_exempt = self.list.unlisted.iter().any(is_at_or_below);
        // macOS adds `._` files while it packs an archive.
        let is_added_by_macos = is_attribute_file(path);
        // A list names neither itself nor its signature.
        is_exempt || is_added_by_macos || self.disk.is_source(path)
    }
}

/// Whether `name` is the name of a table's data file in a PostgreSQL dump, such as `1234.dat`.
fn is_table_data_name(name: &[u8]) -> bool {
    // `has_rows` returns `None` for every other name, whatever the size is.
    postgres::has_rows(name, 0).is_some()
}

/// The faults of a comparison. The limit applies to each code and severity, so that warnings cannot displace an error.
#[derive(Default)]
pub(crate) struct Faults {
    kept: Vec<ComparedFault>,
    /// The positions in `kept` for each code and severity.
    positions: BTreeMap<(&'static str, Option<Severity>), Vec<usize>>,
}

impl Faults {
    /// Adds a fault that is located at the member `source`.
    pub(crate) fn add_for(&mut self, source: &MemberEvidence, code: &'static Code, message: String) {
        self.push(source.fault(code, message));
    }

    /// Like [`Self::add_for`], but replaces the severity of the code if `severity` is set.
    pub(crate) fn add_with_severity(
        &mut self,
        source: &MemberEvidence,
        code: &'static Code,
        severity: Option<Severity>,
        message: String,
    ) {
        let mut fault = source.fault(code, message);
        fault.fault.severity = severity;
        self.push(fault);
    }

    pub(crate) fn add(&mut self, code: &'static Code, member: Option<(Vec<u8>, Option<u64>)>, message: String) {
        self.push(ComparedFault { member, ..ComparedFault::new(code, message) });
    }

    pub(super) fn add_about_member(
        &mut self,
        code: &'static Code,
        severity: Severity,
        member: (Vec<u8>, Option<u64>),
        message: String,
    ) {
        let mut compared = ComparedFault { member: Some(member), ..ComparedFault::new(code, message) };
        compared.fault.severity = Some(severity);
        self.push(compared);
    }

    /// Adds a warning, and the note that users raise to an error if every listed file must be compared.
    pub(super) fn add_skipped(&mut self, list: Option<(Vec<u8>, Option<u64>)>, skipped: &SkippedCheck) {
        let mut note = ComparedFault::new(&code::CHECKSUM_NOT_COMPARED, skipped.message());
        (note.member, note.fault.severity) = (list.clone(), Some(Severity::Info));
        self.push(note);
        self.add(skipped.code, list, skipped.message());
    }

    /// Adds a note that says why files of the list at `path` and `offset` were not compared.
    pub(super) fn add_not_compared(&mut self, path: &[u8], offset: u64, message: String) {
        self.push(Self::fault_at(&code::CHECKSUM_NOT_COMPARED, Severity::Info, path, offset, message));
    }

    /// Adds one warning that this many `files` of the list at `path` and `offset` are not in the archive.
    pub(super) fn add_possibly_lost(&mut self, path: &[u8], offset: u64, files: usize, message: String) {
        let fault = Self::fault_at(&code::CHECKSUM_MISSING, Severity::Warning, path, offset, message);
        self.push(ComparedFault { further: to_u64(files).saturating_sub(1), ..fault });
    }

    fn fault_at(code: &'static Code, severity: Severity, path: &[u8], offset: u64, message: String) -> ComparedFault {
        let mut fault = ComparedFault::new(code, message);
        fault.member = Some((path.to_vec(), Some(offset)));
        fault.fault.severity = Some(severity);
        fault
    }

    pub(super) fn into_kept(self) -> Vec<ComparedFault> {
        self.kept
    }

    fn push(&mut self, fault: ComparedFault) {
        let alike = self.positions.entry((fault.fault.code.id, fault.fault.severity)).or_default();
        if alike.len() < MAX_FAULTS {
            alike.push(self.kept.len());
            self.kept.push(fault);
        } else if let Some(last) = alike.last().and_then(|last| self.kept.get_mut(*last)) {
            last.further = last.further.saturating_add(fault.further).saturating_add(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_neither_displace_nor_lower_an_error() {
        let source = MemberEvidence { path: b"SHA256SUMS".to_vec(), offset: 0, result: Arc::default() };
        for error_position in [0, MAX_FAULTS - 1, MAX_FAULTS, 2 * MAX_FAULTS] {
            let mut faults = Faults::default();
            for position in 0..=2 * MAX_FAULTS {
                let severity = if position == error_position { Severity::Error } else { Severity::Warning };
                faults.add_with_severity(&source, &code::CHECKSUM_NOT_COMPARED, Some(severity), String::new());
            }
            let errors = faults.kept.iter().filter(|fault| fault.fault.severity == Some(Severity::Error));
            assert_eq!((errors.count(), faults.kept.len()), (1, MAX_FAULTS + 1), "{error_position}");
        }
    }
}
