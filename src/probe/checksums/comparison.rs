//! Compares the files of an archive with all lists of checksums in it.

use std::sync::Arc;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Limits, escaped_short, hex, last_name, normalized, parent_path, split_path, to_usize};

use super::data_directory::DataDirectories;
use super::disk::{Disk, Found};
use super::relocation::{below, relocated};
use super::{ArchiveFiles, ChecksumList, Content, DigestNeed, File, FileTable, resolve};
use crate::evidence::{ComparedFault, Evidence, MemberEvidence};
use crate::postgres::{self, WalSegment, check_wal};
use crate::restored::no_rows;
use crate::result::ProbeResult;

/// Faults of one code that are kept. More say nothing new.
const MAX_FAULTS: usize = 1_000;

/// Complete lists that may name a file, on average. More are a waste of time.
const MAX_LISTS_OF_A_FILE: usize = 64;

/// Collects lists in any order, and compares all files of the archive with them.
pub struct ChecksumComparison {
    /// Lists, inner archives and WAL.
    sources: Vec<MemberEvidence>,
    held_bytes: usize,
    max_bytes: usize,
}

impl ChecksumComparison {
    /// Starts without lists.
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

    /// Compares everything, once the archive was read to its end.
    pub fn finish(&self, archive: &ArchiveFiles) -> Vec<ComparedFault> {
        let mut faults = Faults::default();
        if archive.is_full() || self.held_bytes.saturating_add(archive.members().held_bytes()) > self.max_bytes {
            let message = "checksums not compared: too many files (--limit checksum-bytes=N)".to_owned();
            faults.add(&code::LIMIT_REACHED, None, message);
            return faults.0;
        }
        let disk = Disk::new(archive, &self.sources);
        let directories = DataDirectories::new(&self.sources);
        directories.check(&disk, archive, &mut faults);
        let is_part = disk.has_start(b"PG_") || !disk.wal(b"").is_empty();
        if archive.is_beside("base") == Some(false) && is_part && !directories.are_known() {
            let message = "base.tar is missing beside this archive, which has only a part of the backup".to_owned();
            faults.add(&code::CHECKSUM_MISSING, None, message);
        }
        let mut max_lookups = disk.len().saturating_add(1).saturating_mul(MAX_LISTS_OF_A_FILE);
        for source in &self.sources {
            for evidence in &source.result.evidence {
                let Evidence::Checksums(list) = evidence else { continue };
                let is_manifest = list.digests == DigestNeed::Recommended;
                if is_manifest && list.complete_folder.as_ref().is_some_and(|folder| directories.is_stopped(folder)) {
                    continue;
                }
                let comparison = ListComparison {
                    source,
                    list,
                    disk: &disk,
                    directories: &directories,
                    skipped: archive.skipped(),
                    faults: &mut faults,
                };
                let lookups = comparison.lookups();
                if lookups > max_lookups {
                    let message = "checksums not compared: too many lists for the same files".to_owned();
                    faults.add(&code::LIMIT_REACHED, Some((source.path.clone(), Some(source.offset))), message);
                    return faults.0;
                }
                max_lookups = max_lookups.saturating_sub(lookups);
                comparison.compare();
            }
        }
        faults.0
    }
}

/// One list and all files.
struct ListComparison<'a, 'f> {
    source: &'a MemberEvidence,
    list: &'a ChecksumList,
    disk: &'a Disk<'a>,
    directories: &'a DataDirectories<'a>,
    /// Files that were not kept.
    skipped: u64,
    faults: &'f mut Faults,
}

/// How a file was compared.
#[derive(PartialEq, Eq)]
enum Compared {
    Yes,
    /// The list has no checksum of it.
    WithoutChecksum,
    /// The list has only checksums that were not computed.
    No,
}

impl<'a> ListComparison<'a, '_> {
    /// Files to look at besides those in the list.
    fn lookups(&self) -> usize {
        let folder = self.list.complete_folder.as_deref().map_or(0, |folder| self.disk.below(folder).len());
        let wal = if self.list.wal_ranges.is_empty() { 0 } else { self.disk.len() };
        folder.saturating_add(wal)
    }

    fn compare(mut self) {
        let (mut compared, mut not_computed, mut without_checksum) = (0_u64, 0_u64, 0_u64);
        let (mut tables, mut has_rows) = (0_u64, false);
        let is_by_people = self.list.digests == DigestNeed::Required;
        let relocated =
            if is_by_people { relocated(&normalized(&self.source.path), self.list, self.disk) } else { None };
        let files = relocated.as_ref().unwrap_or(&self.list.files);
        for listed in files.iter() {
            let with_suffix = |suffix: &&str| self.disk.file(&[listed.path, suffix.as_bytes()].concat());
            let found =
                self.disk.file(listed.path).or_else(|| self.list.optional_suffixes.iter().find_map(with_suffix));
            let name = |found: Found<'a>| last_name(found.file.path);
            if let Some(found) = found.filter(|_| self.list.is_ordered)
                && let Some(is_filled) = postgres::has_rows(name(found), found.file.size.unwrap_or(u64::MAX))
            {
                tables = tables.saturating_add(1);
                has_rows |= is_filled;
            }
            let count = match found {
                Some(found) => match self.compare_file(listed, found) {
                    Compared::Yes => &mut compared,
                    Compared::WithoutChecksum => &mut without_checksum,
                    Compared::No => &mut not_computed,
                },
                None if self.skipped > 0 => &mut not_computed,
                None => {
                    let is_other = self.disk.at(listed.path).is_some();
                    let state = if is_other { "not a regular file after a restore" } else { "missing" };
                    let message = format!("{} is listed, but {state}", escaped_short(listed.path));
                    self.add_to_list(&code::CHECKSUM_MISSING, message);
                    continue;
                }
            };
            *count = count.saturating_add(1);
        }
        let mut elsewhere = self.list.outside;
        for listed in self.list.absolute.iter() {
            let result = self.disk.file(listed.path).map(|found| self.compare_file(listed, found));
            let count = match result {
                Some(Compared::Yes) => &mut compared,
                Some(Compared::WithoutChecksum) => &mut without_checksum,
                _ => &mut elsewhere,
            };
            *count = count.saturating_add(1);
        }
        let skipped = match self.skipped {
            0 => "the list comes after them, and has digests that are not computed by default; pack the list first",
            _ => "they came before the archive was recognised; name the rule set with --rules",
        };
        let (is_required, without) = match self.list.digests {
            DigestNeed::Required => (true, "the list has no checksums of them; write it again with checksums"),
            _ => (false, "the manifest has no checksums; run pg_basebackup without --manifest-checksums=NONE"),
        };
        for (count, reason, is_error) in [
            (not_computed, skipped, true),
            (without_checksum, without, is_required),
            (self.list.unsupported, "unknown algorithm", compared == 0),
            (elsewhere, "their names lead out of the archive", compared == 0),
        ] {
            if count > 0 {
                let severity = if is_error { Severity::Error } else { Severity::Warning };
                let message = format!("{count} listed files not compared: {reason}");
                self.add_to_list(&code::CHECKSUM_NOT_COMPARED, message);
                self.faults.set_last_severity(severity);
            }
        }
        self.find_unlisted(files);
        if self.list.is_ordered {
            self.check_order();
            self.find_dumps_without_contents();
            if tables > 0 && !has_rows {
                self.add_to_list(&code::DUMP_NO_ROWS, no_rows(tables));
            }
        }
        if !self.list.wal_ranges.is_empty() {
            let folder = self.list.complete_folder.as_deref().unwrap_or_default();
            for (code, message) in check_wal(&self.list.wal_ranges, self.disk.wal(folder)) {
                self.add_to_list(code, message);
                if code == &code::POSTGRES_WAL_MISSING && self.directories.has_wal_archive(folder) {
                    self.faults.set_last_severity(Severity::Warning);
                }
            }
        }
    }

    fn add_to_list(&mut self, code: &'static Code, message: String) {
        self.faults.add(code, Some((self.source.path.clone(), Some(self.source.offset))), message);
    }

    fn compare_file(&mut self, listed: File<'_>, found: Found<'_>) -> Compared {
        let list = escaped_short(&self.source.path);
        if let (Some(expected), Some(size)) = (listed.size, found.file.size)
            && expected != size
        {
            let message = format!("{}size is {size} bytes, but {list} states {expected}", found.subject());
            self.faults.add(&code::CHECKSUM_MISMATCH, Some(found.member()), message);
            return Compared::Yes;
        }
        let (Content::Digests(expected), Content::Digests(actual)) = (listed.content, found.file.content) else {
            return Compared::Yes;
        };
        if expected.iter().next().is_none() {
            return if self.list.digests == DigestNeed::None { Compared::Yes } else { Compared::WithoutChecksum };
        }
        let mut result = Compared::No;
        for (algorithm, expected) in expected.iter() {
            let Some((_, actual)) = actual.iter().find(|(known, _)| *known == algorithm) else { continue };
            result = Compared::Yes;
            // A PostgreSQL server with big-endian numbers writes its CRC the other way round.
            let is_reversed = expected.len() == 4 && expected.iter().eq(actual.iter().rev());
            if expected != actual && !is_reversed {
                let (name, actual, expected) = (algorithm.as_str(), hex(actual), hex(expected));
                let message = format!("{}{name} is {actual}, but {list} states {expected}", found.subject());
                self.faults.add(&code::CHECKSUM_MISMATCH, Some(found.member()), message);
                break;
            }
        }
        result
    }

    /// Reports a dump that was packed again. pg_restore takes names as they are, and does not go back. Only `--format tar` writes a script;
    /// dumps in a directory are extracted first.
    fn check_order(&mut self) {
        let script = resolve(parent_path(&self.source.path), b"restore.sql");
        if script.and_then(|script| self.disk.at(&script)).is_none() {
            return;
        }
        let (path, mut last) = (escaped_short(&self.source.path), self.source.offset);
        let mut problem = (*normalized(&self.source.path) != *self.source.path)
            .then(|| format!("its table of contents has the name {path}"));
        // The files of large objects have an order of their own.
        for listed in self.list.files.iter().filter(|file| file.path.ends_with(b".dat")) {
            let Some(found) = self.disk.file(listed.path) else { continue };
            if found.file.offset < last {
                let name = escaped_short(listed.path);
                problem.get_or_insert_with(|| format!("{name} comes earlier than its table of contents says"));
            }
            last = found.file.offset;
        }
        if let Some(problem) = problem {
            let message = format!("dump was packed again, and pg_restore cannot read it: {problem}");
            self.add_to_list(&code::POSTGRES_ORDER, message);
        }
    }

    /// Reports dumps in a directory beside this one whose table of contents is missing. Only the files beside a complete one tell what they are.
    fn find_dumps_without_contents(&mut self) {
        let own = normalized(&self.source.path);
        let (own, name) = split_path(&own);
        let is_data = |name: &[u8]| postgres::has_rows(name, 0).is_some();
        let parent = parent_path(own);
        let mut folders: Vec<&[u8]> = Vec::new();
        for found in self.disk.below(parent) {
            let folder = parent_path(found.file.path);
            let is_beside = folder != own && !folder.is_empty() && parent_path(folder) == parent;
            if is_beside && folders.last() != Some(&folder) && below(found.file.path, folder).is_some_and(is_data) {
                folders.push(folder);
            }
        }
        for folder in folders {
            let contents = [folder, b"/", name].concat();
            if self.disk.at(&contents).is_none() {
                let message = format!("{} is missing, so pg_restore cannot read this dump", escaped_short(&contents));
                self.faults.add(&code::CHECKSUM_MISSING, None, message);
            }
        }
    }

    /// Reports files that a complete list does not name.
    fn find_unlisted(&mut self, files: &FileTable) {
        let Some(folder) = &self.list.complete_folder else { return };
        // A tablespace may be behind a link.
        let path = |file: File<'_>| {
            let found = self.disk.at(file.path).or_else(|| self.disk.file(file.path));
            found.map(|found| found.file.path)
        };
        let mut listed: Vec<&[u8]> = files.iter().filter_map(path).collect();
        listed.sort_unstable();
        for found in self.disk.below(folder) {
            let path = found.file.path;
            let Some(inside) = below(path, folder).filter(|_| matches!(found.file.content, Content::Digests(_))) else {
                continue;
            };
            let is_exempt = |name: &&str| inside == name.as_bytes() || below(inside, name.as_bytes()).is_some();
            let name = last_name(path);
            // Lists are not in themselves, and neither are their signatures. macOS adds `._` files.
            if name.starts_with(b"._")
                || listed.binary_search(&path).is_ok()
                || self.list.unlisted.iter().any(is_exempt)
                || self.disk.is_source(path)
            {
                continue;
            }
            let message = format!("{}not listed in {}", found.subject(), escaped_short(&self.source.path));
            self.faults.add(&code::CHECKSUM_UNLISTED, Some(found.member()), message);
        }
    }
}

#[derive(Default)]
pub(super) struct Faults(Vec<ComparedFault>);

impl Faults {
    /// Adds one about the file `source`.
    pub(super) fn add_for(&mut self, source: &MemberEvidence, code: &'static Code, message: String) {
        self.add(code, Some((source.path.clone(), Some(source.offset))), message);
    }

    pub(super) fn add(&mut self, code: &'static Code, member: Option<(Vec<u8>, Option<u64>)>, message: String) {
        if self.0.len() < MAX_FAULTS {
            self.0.push(ComparedFault { member, ..ComparedFault::new(code, message) });
        }
    }

    pub(super) fn set_last_severity(&mut self, severity: Severity) {
        if let Some(last) = self.0.last_mut() {
            last.fault.severity = Some(severity);
        }
    }
}
