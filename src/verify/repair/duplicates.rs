//! Gives each name in a salvaged archive to its best copy.
//!
//! When a name occurs twice, tar lets the later member overwrite the earlier one. After damage, the later one may be
//! truncated, or left over from an older backup. So every copy but the best gets a new name that says what it is.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use veritar_core::{Condition, EntryKind, normalized, parent_path, to_usize};

use super::assessment::AssessedMember;
use super::survey::{Comparison, Follower, MemberFacts};

/// The longest file name that Linux allows, less the space for a suffix.
const MAX_STEM_BYTES: usize = 255 - 32;

/// The names that a member gets in the new archive, where they differ from the old ones.
#[derive(Debug, Clone, Default)]
pub(super) struct Renaming {
    pub(super) path: Option<Vec<u8>>,
    /// The new name of the target of a hard link.
    pub(super) link: Option<Vec<u8>>,
}

/// Sets the new names of `members`, whose content is in `input`.
pub(super) fn resolve_duplicates(members: &mut [AssessedMember], input: &[u8]) {
    let mut copies: BTreeMap<Vec<u8>, Vec<usize>> = BTreeMap::new();
    // For each member, the one with its content: the target of a hard link, and otherwise the member itself.
    let mut sources: Vec<Option<usize>> = Vec::with_capacity(members.len());
    for (index, AssessedMember { facts, .. }) in members.iter().enumerate() {
        let target = || copies.get(&*normalized(&facts.link))?.last().and_then(|target| sources[*target]);
        sources.push(if facts.kind == EntryKind::Hardlink { target() } else { Some(index) });
        copies.entry(normalized(&facts.path).into_owned()).or_default().push(index);
    }

    let duplicates = Duplicates { sources, input };
    let mut taken: BTreeSet<Vec<u8>> = copies.keys().cloned().collect();
    for (path, indices) in copies.iter().filter(|(_, indices)| indices.len() > 1) {
        duplicates.doubt_repeated_headers(members, indices);
        duplicates.rename_worse_copies(members, path, indices, &mut taken);
    }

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

struct Duplicates<'a> {
    sources: Vec<Option<usize>>,
    input: &'a [u8],
}

impl Duplicates<'_> {
    /// If a range of an archive is repeated, a member at its end can be completed with the bytes at its start, and
    /// pass every check. The next copy then has the same header but other content.
    fn doubt_repeated_headers(&self, members: &mut [AssessedMember], indices: &[usize]) {
        for pair in indices.windows(2) {
            let (earlier, later) = (&members[pair[0]].facts, &members[pair[1]].facts);
            let has_same_header = self.bytes(earlier, &earlier.header) == self.bytes(later, &later.header);
            let is_repeated = has_same_header
                && later.is_complete
                && earlier.comparison != Comparison::Match
                && members[pair[1]].condition <= members[pair[0]].condition
                && !self.is_same_content(earlier, later)
                && members[pair[0]..pair[1]].iter().all(|member| member.facts.follower != Follower::Zeros);
            if is_repeated {
                members[pair[0]].condition = members[pair[0]].condition.max(Condition::Suspect);
            }
        }
    }

    fn rename_worse_copies(
        &self,
        members: &mut [AssessedMember],
        path: &[u8],
        indices: &[usize],
        taken: &mut BTreeSet<Vec<u8>>,
    ) {
        // A directory always keeps its name, because other members are inside it.
        let rank = |index: &usize| {
            let source = self.sources[*index].map(|source| &members[source]);
            let quality =
                source.map(|source| (source.condition, !source.facts.is_complete, Reverse(source.facts.mtime)));
            (members[*index].facts.kind != EntryKind::Directory, source.is_none(), quality, Reverse(*index))
        };
        let Some(best) = indices.iter().copied().min_by_key(rank) else { return };
        let Some(best_source) = self.sources[best].map(|source| members[source].clone()) else { return };

        let mut number = 1;
        for index in indices.iter().copied().filter(|index| *index != best) {
            let source = self.sources[index].map(|source| &members[source]);
            if source.is_some_and(|source| self.is_same_content(&source.facts, &best_source.facts)) {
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

    fn is_same_content(&self, one: &MemberFacts, other: &MemberFacts) -> bool {
        let is_comparable = |member: &MemberFacts| member.is_complete && !member.is_in_compressed_part;
        let has_same_bytes = self.bytes(one, &one.content) == self.bytes(other, &other.content);
        match one.kind {
            kind if kind != other.kind => false,
            // The map of the holes may be in the headers.
            EntryKind::Sparse if self.bytes(one, &one.header) != self.bytes(other, &other.header) => false,
            kind if kind.is_file() => is_comparable(one) && is_comparable(other) && has_same_bytes,
            _ => one.link == other.link,
        }
    }

    fn bytes(&self, member: &MemberFacts, range: &Range<u64>) -> Option<&[u8]> {
        self.input.get(to_usize(range.start)..to_usize(range.end)).filter(|_| !member.is_in_compressed_part)
    }
}

/// A name such as `PATH.older-copy` or `PATH.older-copy-2` that is not `taken` yet. `number` is the first to try.
fn free_name(path: &[u8], word: &str, number: &mut u64, taken: &mut BTreeSet<Vec<u8>>) -> Vec<u8> {
    let stem = &path[..path.len().min(parent_path(path).len() + MAX_STEM_BYTES)];
    let mut name = [stem, format!(".{word}-copy").as_bytes()].concat();
    while !taken.insert(name.clone()) {
        *number += 1;
        name = [stem, format!(".{word}-copy-{number}").as_bytes()].concat();
    }
    name
}
