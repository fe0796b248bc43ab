//! Renames duplicate members of a salvaged archive, so that the best copy keeps the original path.
//!
//! When a name occurs twice, tar lets the later member overwrite the earlier one. After damage, the later one may be
//! truncated, or left over from an older backup. Every other copy therefore gets a suffix such as `.truncated-copy`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use veritar_core::{Condition, EntryKind, Timestamp, normalized, parent_path, to_usize};

use super::assessment::AssessedMember;
use super::survey::{Follower, ListComparison, MemberFacts};

/// The longest file name that Linux allows, minus 32 bytes for the suffix.
const MAX_STEM_BYTES: usize = 255 - 32;

/// The names that a member gets in the new archive, where they differ from the old ones.
#[derive(Debug, Clone, Default)]
pub(super) struct Renaming {
    pub(super) path: Option<Vec<u8>>,
    /// The new name of the target of a hard link.
    pub(super) link: Option<Vec<u8>>,
}

/// Fills in the [`Renaming`] of each member. `input` is the salvaged archive that contains the `members`.
pub(super) fn resolve_duplicates(members: &mut [AssessedMember], input: &[u8]) {
    // `copies` maps each path to the indices of the members that have it. `sources` is described in `Duplicates`.
    let mut copies: BTreeMap<Vec<u8>, Vec<usize>> = BTreeMap::new();
    let mut sources: Vec<Option<usize>> = Vec::with_capacity(members.len());
    for (index, AssessedMember { facts, .. }) in members.iter().enumerate() {
        let source = if facts.kind == EntryKind::Hardlink {
            let target = copies.get(&*normalized(&facts.link)).and_then(|targets| targets.last());
            target.and_then(|target| sources[*target])
        } else {
            Some(index)
        };
        sources.push(source);
        copies.entry(normalized(&facts.path).into_owned()).or_default().push(index);
    }

    let duplicates = Duplicates { sources, input };
    let mut taken: BTreeSet<Vec<u8>> = copies.keys().cloned().collect();
    for (path, indices) in copies.iter().filter(|(_, indices)| indices.len() > 1) {
        duplicates.doubt_repeated_headers(members, indices);
        duplicates.rename_worse_copies(members, path, indices, &mut taken);
    }

    // A hard link must keep pointing to the same copy of its target, even if that copy was renamed.
    for (index, source) in duplicates.sources.iter().enumerate() {
        let Some(source) = source.filter(|source| *source != index) else { continue };
        let target = &members[source];
        let target_path = target.renaming.path.as_ref().unwrap_or(&target.facts.path).clone();
        let has_copies = copies.get(&*normalized(&members[index].facts.link)).is_some_and(|copies| copies.len() > 1);
        if has_copies && target_path != members[index].facts.link {
            members[index].renaming.link = Some(target_path);
        }
    }
}

/// The key that sorts the copies of one path, with the best one first. The fields are compared from first to last, and
/// `false` sorts before `true`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// A directory always wins, because other members are inside it.
    is_not_directory: bool,
    /// A hard link whose target is missing has no content, and therefore no `condition` or time below.
    lacks_link_target: bool,
    condition: Option<Condition>,
    is_truncated: bool,
    newest_first: Option<Reverse<Timestamp>>,
    last_first: Reverse<usize>,
}

struct Duplicates<'a> {
    /// For each member, the index of the member that holds its content. This is the member itself, or the target of a
    /// hard link. It is `None` if that target is missing.
    sources: Vec<Option<usize>>,
    input: &'a [u8],
}

impl Duplicates<'_> {
    /// Marks a member as suspect if the next member with its path has the same header but different content. `indices`
    /// are the positions of all members with one path.
    ///
    /// Such a pair arises if a faulty transfer jumps back and sends a range of the archive twice. The member that was
    /// being sent at the jump begins correctly, but continues with earlier bytes. It can still pass every other check,
    /// and its correct copy follows later.
    fn doubt_repeated_headers(&self, members: &mut [AssessedMember], indices: &[usize]) {
        for pair in indices.windows(2) {
            let (earlier, later) = (&members[pair[0]], &members[pair[1]]);
            let earlier_header = self.bytes(&earlier.facts, &earlier.facts.header);
            let later_header = self.bytes(&later.facts, &later.facts.header);
            // If an end marker lies between the copies, they come from two concatenated archives instead.
            let are_in_same_archive =
                || members[pair[0]..pair[1]].iter().all(|member| member.facts.follower != Follower::Zeros);
            // A smaller `Condition` is a better one.
            let is_later_as_good = later.facts.is_complete && later.condition <= earlier.condition;
            let is_earlier_confirmed = earlier.facts.comparison == ListComparison::Match;
            let may_earlier_be_wrong = is_later_as_good && !is_earlier_confirmed;
            let is_repeated = earlier_header == later_header
                && may_earlier_be_wrong
                && !self.is_same_content(&earlier.facts, &later.facts)
                && are_in_same_archive();
            if is_repeated {
                let earlier = &mut members[pair[0]];
                earlier.condition = earlier.condition.max(Condition::Suspect);
            }
        }
    }

    /// Renames the members at `indices`, which all have `path`, except the best one and those identical to it.
    fn rename_worse_copies(
        &self,
        members: &mut [AssessedMember],
        path: &[u8],
        indices: &[usize],
        taken: &mut BTreeSet<Vec<u8>>,
    ) {
        let rank = |index: &usize| {
            let source = self.sources[*index].map(|source| &members[source]);
            Rank {
                is_not_directory: members[*index].facts.kind != EntryKind::Directory,
                lacks_link_target: source.is_none(),
                condition: source.map(|source| source.condition),
                is_truncated: source.is_some_and(|source| !source.facts.is_complete),
                newest_first: source.map(|source| Reverse(source.facts.mtime)),
                last_first: Reverse(*index),
            }
        };
        let Some(best) = indices.iter().copied().min_by_key(rank) else { return };
        let Some(best_source) = self.sources[best].map(|source| members[source].clone()) else { return };

        let mut number = 1;
        for index in indices.iter().copied().filter(|index| *index != best) {
            let source = self.sources[index].map(|source| &members[source]);
            if source.is_some_and(|source| self.is_same_content(&source.facts, &best_source.facts)) {
                // An identical copy keeps its name, and the evidence for the best copy also applies to it.
                members[index].condition = members[best].condition;
                continue;
            }
            let word = match source {
                Some(source) if !source.facts.is_complete => "truncated",
                Some(source) if source.condition >= Condition::Suspect => "damaged",
                Some(source) if source.facts.kind.is_file() != best_source.facts.kind.is_file() => "other",
                Some(source) if source.condition > best_source.condition => "unproved",
                Some(_) => "older",
                None => "damaged",
            };
            members[index].renaming.path = Some(free_name(path, word, &mut number, taken));
        }
    }

    fn is_same_content(&self, first: &MemberFacts, second: &MemberFacts) -> bool {
        let is_comparable = |member: &MemberFacts| member.is_complete && !member.is_in_compressed_part;
        let has_same_bytes = self.bytes(first, &first.content) == self.bytes(second, &second.content);
        match first.kind {
            kind if kind != second.kind => false,
            // Sparse files with equal data can still differ in the positions of their holes, which the header states.
            EntryKind::Sparse if self.bytes(first, &first.header) != self.bytes(second, &second.header) => false,
            kind if kind.is_file() => is_comparable(first) && is_comparable(second) && has_same_bytes,
            _ => first.link == second.link,
        }
    }

    /// Returns a range of the archive. Returns `None` for a member in a compressed part of an initramfs (a Linux boot
    /// image), because the offsets of such a member do not refer to `input`.
    fn bytes(&self, member: &MemberFacts, range: &Range<u64>) -> Option<&[u8]> {
        if member.is_in_compressed_part {
            return None;
        }
        self.input.get(to_usize(range.start)..to_usize(range.end))
    }
}

/// Returns an unused name such as `PATH.older-copy` or `PATH.older-copy-2`, and adds it to `taken`.
///
/// `number` is the last number that was used for this path. It is increased until the name is unused.
fn free_name(path: &[u8], word: &str, number: &mut u64, taken: &mut BTreeSet<Vec<u8>>) -> Vec<u8> {
    let stem = &path[..path.len().min(parent_path(path).len() + MAX_STEM_BYTES)];
    let mut name = [stem, format!(".{word}-copy").as_bytes()].concat();
    while !taken.insert(name.clone()) {
        *number += 1;
        name = [stem, format!(".{word}-copy-{number}").as_bytes()].concat();
    }
    name
}
