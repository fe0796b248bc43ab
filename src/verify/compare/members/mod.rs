//! Compares the members of two archives or listings.
//!
//! All members of the old side are kept in memory, but only those members of the new side that differ. Memory therefore
//! grows with the size of the old side and with the number of differences.

mod member;
mod path_filter;
mod printed_name;
mod table;

use std::cmp::Ordering;
use std::collections::HashSet;

use veritar_core::{ArchiveCondition, ClusterStore, EntryKind, Place, inner_archive_splits, normalized, to_u64};

pub(crate) use table::MemberTable;

pub use member::{ComparedMember, Owner, Property};
pub use path_filter::{InvalidPattern, PathFilter};
pub use printed_name::NamePattern;

/// Compares the members of an *old side* and a *new side*, each of which is an archive or a listing. Pass in all old
/// members first, and then the new ones.
#[derive(Debug, Default)]
pub struct MemberComparison {
    old: MemberTable,
    /// The new members that have no equal on the old side, because their path is new or one of their properties
    /// differs.
    new: MemberTable,
    /// The state of each old member, by its index in `old`. Members beyond the end of this list are `Different`.
    states: Vec<MatchState>,
    /// The inner archives whose members the old side has. Only a nested listing has any.
    opened_by_old: HashSet<Vec<u8>>,
    opened_by_new: HashSet<Vec<u8>>,
    ignored: Vec<Property>,
    max_bytes: u64,
    are_objects: bool,
}

/// What the other side says about a member that it has not passed in.
enum Unseen {
    Absent,
    /// The member is in an inner archive that is the same on both sides.
    Same,
    Unknown,
}

/// Says how an old member compares with the new member at the same path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum MatchState {
    /// There is no new member at the path, or it differs and is stored in `new`.
    #[default]
    Different,
    /// The new member is equal.
    Same,
    /// Both are files of the same size, but at least one has no digest.
    Undecided,
    /// The new side lists the member as unchanged, but does not contain it.
    OnlyListed,
}

/// The members need more memory than allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooManyMembers;

impl MemberComparison {
    /// Creates a comparison that ignores the given properties and uses at most `max_bytes` of memory.
    pub fn new(ignored: Vec<Property>, max_bytes: u64) -> Self {
        Self { ignored, max_bytes, ..Self::default() }
    }

    /// Says that the members are objects of a cluster. Two of those with the same content are still different objects,
    /// and the differences show only the digests that are [public](ClusterStore::has_public_digest).
    #[must_use]
    pub fn of_objects(self) -> Self {
        Self { are_objects: true, ..self }
    }

    /// Takes the next member of the old side.
    ///
    /// # Errors
    /// Fails if the memory limit is exceeded.
    pub fn add_old(&mut self, mut member: ComparedMember<'_>) -> Result<(), TooManyMembers> {
        let target = self.old.find(&normalized(&member.target)).and_then(|index| self.old.get(index));
        resolve_hard_link(&mut member, target);
        let opened = inner_archives(&member.path).filter(|archive| self.old.find(archive).is_some());
        self.opened_by_old.extend(opened.map(<[u8]>::to_vec));
        let is_stored = self.old.insert(&member);
        self.check_memory(is_stored)
    }

    /// Takes the next member of the new side, and compares it with the old member at the same path.
    ///
    /// # Errors
    /// Fails if the memory limit is exceeded.
    pub fn add_new(&mut self, mut member: ComparedMember<'_>) -> Result<(), TooManyMembers> {
        let target = self.find_new(&normalized(&member.target));
        resolve_hard_link(&mut member, target);

        let opened = Vec::from_iter(inner_archives(&member.path).filter(|archive| self.find_new(archive).is_some()));
        self.opened_by_new.extend(opened.into_iter().map(<[u8]>::to_vec));

        let old = self.old.find(&member.path);
        let state = match old.and_then(|index| self.old.get(index)) {
            Some(old) => self.compare(&old, &member),
            None => MatchState::Different,
        };
        let is_stored = match old {
            Some(index) if state != MatchState::Different => {
                // An archive can have the same path twice, and then the last member counts. If an earlier member at
                // this path was stored as a difference, that difference no longer exists.
                self.new.remove(&member.path);
                self.set_state(index, state);
                true
            }
            _ => self.new.insert(&member),
        };
        self.check_memory(is_stored)
    }

    /// Adds a file that the new side only lists, because GNU tar has found it unchanged.
    pub fn add_unchanged(&mut self, path: &[u8]) {
        if let Some(index) = self.old.find(path) {
            self.set_state(index, MatchState::OnlyListed);
        }
    }

    fn set_state(&mut self, index: u32, state: MatchState) {
        let index = index as usize;
        if self.states.len() <= index {
            self.states.resize(index.saturating_add(1), MatchState::default());
        }
        if let Some(known) = self.states.get_mut(index) {
            *known = state;
        }
    }

    /// Returns the member that the new side has at `path`. A new member that equals the old one is not stored, so the
    /// old one is returned in its place.
    fn find_new(&self, path: &[u8]) -> Option<ComparedMember<'_>> {
        if let Some(member) = self.new.find(path).and_then(|index| self.new.get(index)) {
            return Some(member);
        }
        let index = self.old.find(path)?;
        let old = self.old.get(index)?;
        match self.state(index) {
            MatchState::Different => None,
            MatchState::Same => Some(old),
            // The contents were not compared, so the old digest says nothing about the new member.
            MatchState::Undecided | MatchState::OnlyListed => Some(ComparedMember { sha256: None, ..old }),
        }
    }

    fn compare(&self, old: &ComparedMember<'_>, new: &ComparedMember<'_>) -> MatchState {
        if !old.differences(new, &self.ignored).is_empty() {
            return MatchState::Different;
        }
        let is_decided = (old.is_comparable() && new.is_comparable()) || self.ignored.contains(&Property::Content);
        if is_decided { MatchState::Same } else { MatchState::Undecided }
    }

    fn state(&self, index: u32) -> MatchState {
        self.states.get(index as usize).copied().unwrap_or_default()
    }

    /// Fails if the tables exceed the memory limit, or if a full table has refused the last member (`is_stored` is
    /// false).
    fn check_memory(&self, is_stored: bool) -> Result<(), TooManyMembers> {
        let bytes = self.old.held_bytes().saturating_add(self.new.held_bytes()).saturating_add(self.states.len());
        let fits = u64::try_from(bytes).is_ok_and(|bytes| bytes <= self.max_bytes);
        if is_stored && fits { Ok(()) } else { Err(TooManyMembers) }
    }

    /// Decides about a `path` that only one side has. `own` and `other` are the inner archives that the sides have
    /// opened, and `condition` is that of the other side.
    fn unseen(&self, path: &[u8], [own, other]: [&HashSet<Vec<u8>>; 2], condition: ArchiveCondition) -> Unseen {
        let unopened = inner_archives(path).find(|archive| own.contains(*archive) && !other.contains(*archive));
        // If only one side has the inner archive, it takes its members with it.
        let on_both_sides = unopened.filter(|archive| self.find_new(archive).is_some());
        let place = match on_both_sides.and_then(|archive| self.old.find(archive)) {
            Some(archive) if self.state(archive) == MatchState::Same => return Unseen::Same,
            Some(_) => Place::Inner { is_read: false },
            None => Place::Top,
        };
        if condition.proves_absence(place) { Unseen::Absent } else { Unseen::Unknown }
    }

    /// Returns the differences between the members whose paths match `filter`. The conditions are those of the old and
    /// the new side.
    pub fn finish(self, filter: &PathFilter, [old_condition, new_condition]: [ArchiveCondition; 2]) -> Differences {
        let mut unknown = Vec::new();
        let mut counts = DifferenceCounts::default();
        let mut removed = Vec::new();
        let mut pairs = Vec::new();
        for old in self.old.indexes() {
            let path = self.old.path(old);
            match (self.new.find(path), self.state(old)) {
                (Some(new), _) => pairs.push(Pair { old: Some(old), new: Some(new) }),
                (None, MatchState::Different) => {
                    match self.unseen(path, [&self.opened_by_old, &self.opened_by_new], new_condition) {
                        Unseen::Absent => removed.push(old),
                        Unseen::Unknown if filter.matches(path) => unknown.push(Pair { old: Some(old), new: None }),
                        Unseen::Same | Unseen::Unknown => {}
                    }
                }
                (None, _) if !filter.matches(path) => {}
                (None, MatchState::Same) => counts.same = counts.same.saturating_add(1),
                (None, state) => {
                    counts.undecided = counts.undecided.saturating_add(1);
                    counts.only_listed = counts.only_listed.saturating_add((state == MatchState::OnlyListed).into());
                }
            }
        }
        let mut added = Vec::new();
        for new in self.new.indexes().filter(|new| self.old.find(self.new.path(*new)).is_none()) {
            let path = self.new.path(new);
            match self.unseen(path, [&self.opened_by_new, &self.opened_by_old], old_condition) {
                Unseen::Absent => added.push(new),
                Unseen::Unknown if filter.matches(path) => unknown.push(Pair { old: None, new: Some(new) }),
                Unseen::Same | Unseen::Unknown => {}
            }
        }
        counts.unknown = to_u64(unknown.len());
        if self.are_objects {
            pairs.extend(removed.into_iter().map(|old| Pair { old: Some(old), new: None }));
            pairs.extend(added.into_iter().map(|new| Pair { old: None, new: Some(new) }));
        } else {
            self.pair_moved_files(removed, added, &mut pairs);
        }

        let Self { old, new, ignored, are_objects, .. } = self;
        let mut differences = Differences { old, new, ignored, are_objects, pairs, unknown, counts };
        differences.retain_and_count(filter);
        differences
    }

    /// Appends to `pairs` the members that only the old side has (`removed`), and those that only the new side has
    /// (`added`). A removed and an added file with the same content form one pair, which is a move. Both lists are
    /// sorted by content and then merged.
    fn pair_moved_files(&self, mut removed: Vec<u32>, mut added: Vec<u32>, pairs: &mut Vec<Pair>) {
        sort_by_content(&self.old, &mut removed);
        sort_by_content(&self.new, &mut added);

        let mut removed = removed.into_iter().peekable();
        let mut added = added.into_iter().peekable();
        loop {
            let order = match (removed.peek(), added.peek()) {
                (None, None) => break,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(old), Some(new)) => match (content_key(&self.old, *old), content_key(&self.new, *new)) {
                    // Members without a key are never paired.
                    (None, None) => Ordering::Less,
                    (old, new) => old.cmp(&new),
                },
            };
            pairs.push(match order {
                Ordering::Less => Pair { old: removed.next(), new: None },
                Ordering::Greater => Pair { old: None, new: added.next() },
                Ordering::Equal => Pair { old: removed.next(), new: added.next() },
            });
        }
    }
}

/// Returns the paths of the inner archives that may hold `path`, outermost first.
fn inner_archives(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    inner_archive_splits(path).map(|(archive, _)| archive)
}

/// Returns the digest by which a file can be recognised under another path. Empty files have none, because they would
/// all match each other.
fn content_key(table: &MemberTable, index: u32) -> Option<[u8; 32]> {
    let member = table.get(index)?;
    if member.kind == EntryKind::File && member.size > 0 { member.sha256 } else { None }
}

/// Sorts by content, and then by path. If a renamed directory has several identical files, the order by path lets each
/// be paired with its own new path.
fn sort_by_content(table: &MemberTable, indexes: &mut [u32]) {
    indexes.sort_by_cached_key(|index| content_key(table, *index));
    for same in indexes.chunk_by_mut(|left, right| content_key(table, *left) == content_key(table, *right)) {
        same.sort_by(|left, right| table.path(*left).cmp(table.path(*right)));
    }
}

/// Turns a hard link into a copy of its target file. Two archives of the same files can differ in which name they
/// store as the link, because that depends on the order of packing.
fn resolve_hard_link(member: &mut ComparedMember<'_>, target: Option<ComparedMember<'_>>) {
    if member.kind == EntryKind::Hardlink
        && let Some(file) = target
        && file.kind == EntryKind::File
    {
        member.kind = file.kind;
        member.size = file.size;
        member.sha256 = file.sha256;
        member.target = (&[][..]).into();
    }
}

/// The indices of an old and a new member that correspond. One is `None` for an added or removed member.
#[derive(Debug, Clone, Copy)]
struct Pair {
    old: Option<u32>,
    new: Option<u32>,
}

/// The number of members in each category of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DifferenceCounts {
    /// Members that only the new side has.
    pub added: u64,
    /// Members that only the old side has.
    pub removed: u64,
    /// Files that have the same content at another path.
    pub moved: u64,
    /// Members that have the same path but differ.
    pub changed: u64,
    /// Members that are equal on both sides.
    pub same: u64,
    /// Files with the same size on both sides, but no digest on one of them.
    pub undecided: u64,
    /// The number of undecided members that an incremental archive lists as unchanged.
    pub only_listed: u64,
    /// Members that one side has, in a place that the other side has not read completely.
    pub unknown: u64,
}

impl DifferenceCounts {
    /// Whether nothing differs.
    pub fn is_same(&self) -> bool {
        (self.added, self.removed, self.moved, self.changed) == (0, 0, 0, 0)
    }
}

/// All differences between two sides.
#[derive(Debug)]
pub struct Differences {
    old: MemberTable,
    new: MemberTable,
    ignored: Vec<Property>,
    are_objects: bool,
    /// The members that differ, sorted by path.
    pairs: Vec<Pair>,
    /// The members that may or may not be on the other side, sorted by path.
    unknown: Vec<Pair>,
    counts: DifferenceCounts,
}

/// One difference.
#[derive(Debug)]
pub enum Difference<'a> {
    /// A member that only the new side has.
    Added(ComparedMember<'a>),
    /// A member that only the old side has.
    Removed(ComparedMember<'a>),
    /// The old and the new member for a file that has moved, and the other properties that differ.
    Moved(ComparedMember<'a>, ComparedMember<'a>, Vec<Property>),
    /// The old and the new member at the same path, and the properties that differ.
    Changed(ComparedMember<'a>, ComparedMember<'a>, Vec<Property>),
}

impl Differences {
    /// Returns the number of members in each category.
    pub fn counts(&self) -> &DifferenceCounts {
        &self.counts
    }

    /// Returns all differences, sorted by path.
    pub fn iter(&self) -> impl Iterator<Item = Difference<'_>> {
        self.pairs.iter().filter_map(|pair| self.difference(*pair))
    }

    /// Returns the members that may or may not be on the other side, as the differences that they would be if not.
    pub fn unknown(&self) -> impl Iterator<Item = Difference<'_>> {
        self.unknown.iter().filter_map(|pair| self.difference(*pair))
    }

    fn difference(&self, Pair { old, new }: Pair) -> Option<Difference<'_>> {
        let mut old = old.and_then(|index| self.old.get(index));
        let mut new = new.and_then(|index| self.new.get(index));
        let properties = old.as_ref().zip(new.as_ref()).map(|(old, new)| old.differences(new, &self.ignored));
        for member in old.iter_mut().chain(&mut new) {
            member.sha256.take_if(|_| self.are_objects && !ClusterStore::has_public_digest(&member.path));
        }

        Some(match (old, new) {
            (Some(old), Some(new)) => {
                let properties = properties.unwrap_or_default();
                let is_moved = old.path != new.path;
                if is_moved {
                    Difference::Moved(old, new, properties)
                } else {
                    Difference::Changed(old, new, properties)
                }
            }
            (Some(old), None) => Difference::Removed(old),
            (None, Some(new)) => Difference::Added(new),
            (None, None) => return None,
        })
    }

    /// Sorts and counts the differences that match `filter`, and drops the others.
    fn retain_and_count(&mut self, filter: &PathFilter) {
        let Self { old, new, pairs, unknown, counts, .. } = self;
        pairs.retain(|pair| {
            let paths = [pair.old.map(|index| old.path(index)), pair.new.map(|index| new.path(index))];
            let is_kept = paths.iter().flatten().any(|path| filter.matches(path));
            let count = match paths {
                [Some(old), Some(new)] if old == new => &mut counts.changed,
                [Some(_), Some(_)] => &mut counts.moved,
                [Some(_), None] => &mut counts.removed,
                _ => &mut counts.added,
            };
            *count = count.saturating_add(u64::from(is_kept));
            is_kept
        });
        let path = |pair: &Pair| match (pair.old, pair.new) {
            (Some(index), _) => old.path(index),
            (None, index) => index.map_or(&[][..], |index| new.path(index)),
        };
        pairs.sort_by(|left, right| path(left).cmp(path(right)));
        unknown.sort_by(|left, right| path(left).cmp(path(right)));
    }
}

#[cfg(test)]
mod tests {
    use veritar_core::Entry;

    use super::*;

    /// Compares two sides that each have a file and a hard link to it. The old file has the digest `[1; 32]`.
    fn counts(new_digest: Option<[u8; 32]>) -> DifferenceCounts {
        let file = Entry { size: 3, ..Entry::new(b"file", EntryKind::File) };
        let link = Entry { link: b"file", ..Entry::new(b"link", EntryKind::Hardlink) };
        let mut comparison = MemberComparison::new(Vec::new(), u64::MAX);
        comparison.add_old(ComparedMember::of(&file, Some([1; 32]))).unwrap();
        comparison.add_old(ComparedMember::of(&link, None)).unwrap();
        comparison.add_new(ComparedMember::of(&file, new_digest)).unwrap();
        comparison.add_new(ComparedMember::of(&link, None)).unwrap();
        *comparison.finish(&PathFilter::default(), Default::default()).counts()
    }

    #[test]
    fn a_hard_link_compares_like_its_target() {
        let none = DifferenceCounts::default();
        assert_eq!(counts(Some([1; 32])), DifferenceCounts { same: 2, ..none });
        assert_eq!(counts(Some([2; 32])), DifferenceCounts { changed: 2, ..none });
        assert_eq!(counts(None), DifferenceCounts { undecided: 2, ..none });
    }
}
