//! Compares the files of an archive with its *incidental* checksum lists, which are those that no rule asks for.
//!
//! Such a list is the only evidence for the content of a plain tar, so it must not be ignored. However, the list may
//! have been archived like any other file. It may then be outdated, or it may have come with a download. A difference
//! is therefore an error only if two facts show that the list describes this backup:
//!
//! - The lists name most files of the archive. A list in a directory of downloads does not.
//! - The file is older than its list, so nobody has edited it since the list was written.
//!
//! Any other difference is a warning. So is a listed file that is absent, if the lists name most files of the archive.

mod comparison;
mod location;

use std::collections::HashMap;
use std::sync::Arc;

use veritar_core::{Limits, SkippedCheck, counted, to_usize};

use self::comparison::{Absence, Comparison};
use self::location::LocatedList;
use super::comparison::unreadable_spool;
use super::{ArchiveFiles, ChecksumList, Disk, Faults};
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
    is_incremental: bool,
    /// The number of files in the archive that were not checked, because the user has selected others.
    pub unselected: usize,
}

impl<T> IncidentalLists<T> {
    /// Creates an empty collection.
    pub fn new(limits: &Limits) -> Self {
        let probe = ProbeSpec { kind: &super::KIND, settings: ProbeSettings::new(), max_severity: None };
        let max_bytes = to_usize(limits.checksum_bytes);
        Self {
            probe: Arc::new(probe),
            lists: Vec::new(),
            held_bytes: 0,
            max_bytes,
            omitted: 0,
            is_incremental: false,
            unselected: 0,
        }
    }

    /// Declares that the archive is incremental, so that it lacks the listed files that have not changed.
    pub fn set_incremental(&mut self) {
        self.is_incremental = true;
    }

    /// Returns the probe that reads the file at `path`, if that file is named like a list.
    pub fn probe_for(&self, path: &[u8]) -> Option<&Arc<ProbeSpec>> {
        is_named_like_list(path).then_some(&self.probe)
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
        let mut omitted = self.omitted;
        if self.lists.iter().any(|(tag, _)| is_incidental(tag)) {
            let Ok(disk) = Disk::new(archive, &[]) else {
                faults.add_skipped(None, &skipped_lists("the checksum lists", "the archive has too many files"));
                return faults.into_kept();
            };
            let members = self.lists.iter().filter(|(tag, _)| is_incidental(tag)).map(|(_, member)| member);
            let mut lists: Vec<LocatedList<'_>> =
                members.filter_map(|member| LocatedList::new(member, list_in(member)?, &disk)).collect();
            let omitted_links = self.add_linked_lists(&disk, &is_incidental, &mut lists, &mut faults);
            omitted = omitted.saturating_add(omitted_links);

            let absence = if self.unselected > 0 {
                Absence::Unselected(self.unselected)
            } else {
                Absence::of(archive, self.is_incremental)
            };
            let mut comparison = Comparison::new(archive, &disk, &lists, absence);
            for list in &lists {
                comparison.compare(list, &mut faults);
            }
            if disk.has_read_error() || lists.iter().any(|located| located.list.has_read_error()) {
                return vec![unreadable_spool()];
            }
        }

        if omitted > 0 {
            faults.add_skipped(None, &skipped_lists(&counted(omitted, "checksum list"), "too many files are listed"));
        }
        faults.into_kept()
    }

    /// Adds the lists that the archive stores as hard links. Returns how many of them exceed the memory limit.
    fn add_linked_lists<'l>(
        &'l self,
        disk: &Disk<'l>,
        is_incidental: impl Fn(&T) -> bool,
        lists: &mut Vec<LocatedList<'l>>,
        faults: &mut Faults,
    ) -> u64 {
        if !disk.has_hard_links() {
            return 0;
        }
        let by_offset: HashMap<u64, &(T, MemberEvidence)> =
            self.lists.iter().map(|tagged| (tagged.1.offset, tagged)).collect();
        let mut held_bytes = self.held_bytes;
        let mut omitted = 0_u64;
        for link in disk.below(b"").filter(|found| is_named_like_list(&found.file.path)) {
            let Some(target_offset) = link.hard_link_target() else { continue };
            let Some((tag, source)) = by_offset.get(&target_offset) else {
                let message = "the member is a hard link to a file that was not read as a checksum list".to_owned();
                faults.add_not_compared(&link.file.path, link.file.offset, message);
                continue;
            };
            if !is_incidental(tag) {
                continue;
            }
            let Some(list) = list_in(source) else { continue };
            if held_bytes > self.max_bytes {
                omitted = omitted.saturating_add(1);
                continue;
            }

            let located = LocatedList::for_link(&link.file, source, list, disk);
            held_bytes = held_bytes.saturating_add(located.held_bytes()).saturating_add(LIST_OVERHEAD_BYTES);
            lists.push(located);
        }
        omitted
    }
}

fn skipped_lists(lists: &str, reason: &str) -> SkippedCheck {
    SkippedCheck::new(format!("the comparison with {lists}"), reason).with_limit("checksum-bytes")
}

/// Whether a member is read as a checksum list, even if no rule asks for it.
#[must_use]
pub fn is_named_like_list(path: &[u8]) -> bool {
    let has_suffix = |suffix: &&[u8]| {
        let end = path.len().checked_sub(suffix.len()).and_then(|start| path.get(start..));
        // Nearly every name already differs in its last letter.
        path.last().map(u8::to_ascii_lowercase).as_ref() == suffix.last()
            && end.is_some_and(|end| end.eq_ignore_ascii_case(suffix))
    };
    NAME_SUFFIXES.iter().any(has_suffix)
}

fn list_in(member: &MemberEvidence) -> Option<&ChecksumList> {
    member.result.evidence.iter().find_map(|evidence| match evidence {
        Evidence::Checksums(list) => Some(&**list),
        _ => None,
    })
}
