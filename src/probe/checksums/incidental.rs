//! Compares the files of an archive with its *incidental* checksum lists, which are those that no rule asks for.
//!
//! Such a list is the only evidence for the content of a plain tar, so it must not be ignored. However, veritar does
//! not know whether the list was written for this backup. It may be an old one that was archived like any other file. A
//! difference is therefore a warning, and a listed file that is absent is a note.

use std::borrow::Cow;
use std::sync::Arc;

use veritar_core::code::{self, Severity};
use veritar_core::{ChecksumAlgorithm, Limits, escaped_short, hex, normalized, to_usize};

use super::disk::{Disk, RestoredFile};
use super::relocation::relocated;
use super::{ArchiveFiles, ChecksumList, Faults, File, FileContent, FileTable};
use crate::evidence::{ComparedFault, Evidence, MemberEvidence};
use crate::kind::ProbeSettings;
use crate::runner::ProbeSpec;

/// The usual ends of the names of SHA-256 lists. Lists with other algorithms need a rule, because only SHA-256 is
/// computed for every member anyway.
const NAME_SUFFIXES: [&[u8]; 6] =
    [b"sha256sums", b"sha256sums.txt", b"sha256sum.txt", b".sha256", b".sha256sum", b"manifest-sha256.txt"];

/// The memory that a list needs in addition to its path and its files.
const LIST_OVERHEAD_BYTES: usize = 1 << 10;

/// Collects the members that are named like checksum lists. The caller attaches a tag of type `T` to each, with which
/// it decides at the end of the archive whether a rule has taken care of the list.
pub struct IncidentalLists<T> {
    probe: Arc<ProbeSpec>,
    lists: Vec<(T, MemberEvidence)>,
    held_bytes: usize,
    max_bytes: usize,
    /// The number of lists that did not fit into `max_bytes`.
    omitted: u64,
}

impl<T> IncidentalLists<T> {
    /// Creates an empty collection.
    pub fn new(limits: &Limits) -> Self {
        let probe = ProbeSpec { kind: &super::KIND, settings: ProbeSettings::new(), max_severity: None };
        let max_bytes = to_usize(limits.checksum_bytes);
        Self { probe: Arc::new(probe), lists: Vec::new(), held_bytes: 0, max_bytes, omitted: 0 }
    }

    /// Returns the probe that reads the file at `path`, if that file is named like a list.
    pub fn probe_for(&self, path: &[u8]) -> Option<&Arc<ProbeSpec>> {
        let has_suffix = |suffix: &&[u8]| {
            let end = path.len().checked_sub(suffix.len()).and_then(|start| path.get(start..));
            end.is_some_and(|end| end.eq_ignore_ascii_case(suffix))
        };
        NAME_SUFFIXES.iter().any(has_suffix).then_some(&self.probe)
    }

    /// Adds a member with the result of the probe.
    pub fn add(&mut self, tag: T, member: MemberEvidence) {
        // The probe only returns no list if the list exceeds the limit.
        let list_bytes = list_in(&member).map_or(usize::MAX, ChecksumList::held_bytes);
        let parts = [list_bytes, member.path.len(), LIST_OVERHEAD_BYTES];
        let held_bytes = parts.into_iter().fold(self.held_bytes, usize::saturating_add);
        if held_bytes > self.max_bytes {
            self.omitted = self.omitted.saturating_add(1);
            return;
        }
        self.held_bytes = held_bytes;
        self.lists.push((tag, member));
    }

    /// Compares the lists for whose tags `is_incidental` returns true with the files of the archive.
    pub fn compare(self, archive: &ArchiveFiles, is_incidental: impl Fn(&T) -> bool) -> Vec<ComparedFault> {
        let mut faults = Faults::default();
        let members: Vec<MemberEvidence> =
            self.lists.into_iter().filter(|(tag, _)| is_incidental(tag)).map(|(_, member)| member).collect();
        if !members.is_empty() {
            let disk = Disk::new(archive, &[]);
            let has_all_files = archive.skipped() == 0 && !archive.is_full();
            for member in &members {
                compare_list(member, &disk, has_all_files, &mut faults);
            }
        }

        let mut faults = faults.into_kept();
        if self.omitted > 0 {
            let message = format!("{} checksum lists were not compared; raise --limit checksum-bytes=N", self.omitted);
            let mut note = ComparedFault::new(&code::CHECKSUM_NOT_COMPARED, message);
            note.fault.severity = Some(Severity::Info);
            faults.push(note);
        }
        faults
    }
}

fn list_in(member: &MemberEvidence) -> Option<&ChecksumList> {
    member.result.evidence.iter().find_map(|evidence| match evidence {
        Evidence::Checksums(list) => Some(&**list),
        _ => None,
    })
}

fn sha256_of(file: File<'_>) -> Option<&[u8]> {
    let FileContent::Digests(digests) = file.content else { return None };
    let (_, digest) = digests.iter().find(|(algorithm, _)| *algorithm == ChecksumAlgorithm::Sha256)?;
    Some(digest)
}

/// Returns the expected and the actual SHA-256 of a listed file, if both are known.
fn digests<'f>(listed: File<'f>, found: RestoredFile<'f>) -> Option<(&'f [u8], &'f [u8])> {
    sha256_of(listed).zip(sha256_of(found.file))
}

/// Returns `files` with the paths that they have in the archive.
///
/// If no file is where the list says, its files are searched in other directories. An unrelated file there may have the
/// same name, so other paths are only accepted if at least one of these files matches its digest.
fn located<'l>(files: &'l FileTable, list_path: &[u8], disk: &Disk<'_>) -> Cow<'l, FileTable> {
    let is_confirmed = |listed: File<'_>| {
        let pair = disk.file(listed.path).and_then(|found| digests(listed, found));
        pair.is_some_and(|(expected, actual)| expected == actual)
    };
    match relocated(list_path, files, disk) {
        Some(relocated) if relocated.iter().any(is_confirmed) => Cow::Owned(relocated),
        _ => Cow::Borrowed(files),
    }
}

/// Compares one list with the files. `has_all_files` is false if `disk` lacks some files of the archive.
fn compare_list(member: &MemberEvidence, disk: &Disk<'_>, has_all_files: bool, faults: &mut Faults) {
    let Some(list) = list_in(member) else { return };
    let list_path = normalized(&member.path);
    // `tar --append` can replace a list together with its files.
    let is_replaced = disk.at(&list_path).is_some_and(|last| last.file.offset > member.offset);
    if is_replaced {
        return;
    }

    let tables = [&list.files, &list.absolute].map(|files| located(files, &list_path, disk));
    let mut not_found = Vec::new();
    for listed in tables.iter().flat_map(|files| files.iter()) {
        let Some(found) = disk.file(listed.path) else {
            not_found.push(listed.path);
            continue;
        };
        // `sha256sum * > SHA256SUMS` can list its own output, with the digest of a half-written file.
        let is_list_itself = found.file.path == &*list_path;
        if let Some((expected, actual)) = digests(listed, found)
            && expected != actual
            && !is_list_itself
        {
            let (actual, expected, name) = (hex(actual), hex(expected), escaped_short(&member.path));
            let message = format!("the SHA-256 is {actual}, but the checksum list {name} states {expected}");
            faults.add(&code::CHECKSUM_DIFFERS, Some(found.member()), message);
        }
    }

    let mut add_note =
        |message: String| faults.add_with_severity(member, &code::CHECKSUM_NOT_COMPARED, Some(Severity::Info), message);
    if let Some(first) = not_found.first() {
        let listed_count = list.files.len().saturating_add(list.absolute.len());
        let (count, first) = (not_found.len(), escaped_short(first));
        let reason = match has_all_files {
            true => "they were not found in the archive",
            false => "veritar kept no digests for them; use a rule file with `[[checksums]]` to compare them",
        };
        add_note(format!("{count} of {listed_count} listed files, such as {first}, were not compared: {reason}"));
    }
    if list.outside > 0 {
        add_note(format!("{} listed files were not compared: their paths point outside the archive", list.outside));
    }
    if let Some(fault) = member.result.faults().first() {
        add_note(format!("the member is named like a checksum list, but could not be fully used: {}", fault.message));
    }
}
