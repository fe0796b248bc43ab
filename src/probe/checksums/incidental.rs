//! Compares the files of an archive with its *incidental* checksum lists, which are those that no rule asks for.
//!
//! Such a list is the only evidence for the content of a plain tar, so it must not be ignored. However, veritar does
//! not know whether the list was written for this backup. It may be an old one that was archived like any other file. A
//! difference is therefore a warning, and a listed file that is absent is a note.

use std::sync::Arc;

use veritar_core::code::{self, Severity};
use veritar_core::{ChecksumAlgorithm, Limits, escaped_short, hex, normalized, to_u64, to_usize};

use super::disk::Disk;
use super::relocation::relocated;
use super::{ArchiveFiles, ChecksumList, Faults, File, FileContent};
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

    /// Adds a member with the result of the probe. Its faults are ignored, because the member may not be a list at all.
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

/// Compares one list with the files. `has_all_files` is false if `disk` lacks some files of the archive.
fn compare_list(member: &MemberEvidence, disk: &Disk<'_>, has_all_files: bool, faults: &mut Faults) {
    let Some(list) = list_in(member) else { return };
    let list_path = normalized(&member.path);
    let relocated = relocated(&list_path, list, disk);
    let relative_files = relocated.as_ref().unwrap_or(&list.files);

    let mut not_found = list.outside;
    for listed in relative_files.iter().chain(list.absolute.iter()) {
        let Some(found) = disk.file(listed.path) else {
            not_found = not_found.saturating_add(1);
            continue;
        };
        // `sha256sum * > SHA256SUMS` can list its own output, with the digest of a half-written file.
        if found.file.path == &*list_path {
            continue;
        }
        if let (Some(expected), Some(actual)) = (sha256_of(listed), sha256_of(found.file))
            && expected != actual
        {
            let (actual, expected, name) = (hex(actual), hex(expected), escaped_short(&member.path));
            let message = format!("the SHA-256 is {actual}, but the checksum list {name} states {expected}");
            faults.add(&code::CHECKSUM_DIFFERS, Some(found.member()), message);
        }
    }

    if not_found > 0 {
        let listed = to_u64(relative_files.len().saturating_add(list.absolute.len())).saturating_add(list.outside);
        let reason = match has_all_files {
            true => "they are not in the archive",
            false => "veritar kept no digests for them; use a rule file with `[[checksums]]` to compare them",
        };
        let message = format!("{not_found} of {listed} listed files were not compared, because {reason}");
        faults.add_with_severity(member, &code::CHECKSUM_NOT_COMPARED, Some(Severity::Info), message);
    }
}
