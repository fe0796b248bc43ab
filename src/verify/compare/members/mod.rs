//! Compares the members of two archives or listings.
//!
//! All members of the old side are kept, but of the new side only those that differ. So memory grows with the old side and with the
//! differences.

mod member;
mod path_filter;
mod printed_name;
mod table;

use std::cmp::Ordering;

use veritar_core::{EntryKind, normalized};

use table::MemberTable;

pub use member::{ComparedMember, Owner, Property};
pub use path_filter::{InvalidPattern, PathFilter};
pub use printed_name::NamePattern;

/// Compares members while they are added: first all old ones, then the new ones.
#[derive(Debug)]
pub struct MemberComparison {
    old: MemberTable,
    /// New members that are not the same as the old one with their path.
    new: MemberTable,
    /// What the new side has at the path of each old member.
    states: Vec<State>,
    ignored: Vec<Property>,
    max_bytes: u64,
}

/// What the new side has at the path of an old member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum State {
    /// Nothing, or a different member, which is in `new`.
    #[default]
    Different,
    /// The same member.
    Same,
    /// A file with the same size, but one of them has no digest.
    Undecided,
}

/// The members need more memory than allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooManyMembers;

impl MemberComparison {
    /// A comparison that ignores some properties and takes up to `max_bytes` of memory.
    pub fn new(ignored: Vec<Property>, max_bytes: u64) -> Self {
        Self { old: MemberTable::default(), new: MemberTable::default(), states: Vec::new(), ignored, max_bytes }
    }

    /// Adds a member of the old side.
    ///
    /// # Errors
    /// [`TooManyMembers`].
    pub fn add_old(&mut self, mut member: ComparedMember<'_>) -> Result<(), TooManyMembers> {
        let target = self.old.find(&normalized(&member.target)).and_then(|index| self.old.get(index));
        resolve_hard_link(&mut member, target);
        let is_added = self.old.insert(&member);
        self.check(is_added)
    }

    /// Adds a member of the new side.
    ///
    /// # Errors
    /// [`TooManyMembers`].
    pub fn add_new(&mut self, mut member: ComparedMember<'_>) -> Result<(), TooManyMembers> {
        let path = normalized(&member.target);
        let target = self.new.find(&path).and_then(|index| self.new.get(index)).or_else(|| {
            let index = self.old.find(&path)?;
            self.old.get(index).filter(|_| self.state(index) != State::Different)
        });
        resolve_hard_link(&mut member, target);
        let old = self.old.find(&member.path);
        let state =
            old.and_then(|index| self.old.get(index)).map_or(State::Different, |old| self.compare(&old, &member));
        let is_added = match old {
            Some(index) if state != State::Different => {
                // An earlier member with this path may differ.
                self.new.remove(&member.path);
                let index = index as usize;
                if self.states.len() <= index {
                    self.states.resize(index.saturating_add(1), State::default());
                }
                self.states.get_mut(index).into_iter().for_each(|known| *known = state);
                true
            }
            _ => self.new.insert(&member),
        };
        self.check(is_added)
    }

    fn compare(&self, old: &ComparedMember<'_>, new: &ComparedMember<'_>) -> State {
        if !old.differences(new, &self.ignored).is_empty() {
            return State::Different;
        }
        let is_decided = old.is_comparable() && new.is_comparable() || self.ignored.contains(&Property::Content);
        if is_decided { State::Same } else { State::Undecided }
    }

    fn state(&self, index: u32) -> State {
        self.states.get(index as usize).copied().unwrap_or_default()
    }

    fn check(&self, is_added: bool) -> Result<(), TooManyMembers> {
        let bytes = self.old.held_bytes().saturating_add(self.new.held_bytes()).saturating_add(self.states.len());
        let fits = u64::try_from(bytes).is_ok_and(|bytes| bytes <= self.max_bytes);
        if is_added && fits { Ok(()) } else { Err(TooManyMembers) }
    }

    /// The differences between members whose paths match `filter`.
    pub fn finish(self, filter: &PathFilter) -> Differences {
        let mut counts = DifferenceCounts::default();
        let (mut removed, mut added, mut pairs) = (Vec::new(), Vec::new(), Vec::new());
        for old in self.old.indexes() {
            let path = self.old.path(old);
            let count = match (self.new.find(path), self.state(old)) {
                (Some(new), _) => {
                    pairs.push(Pair { old: Some(old), new: Some(new) });
                    continue;
                }
                (None, State::Different) => {
                    removed.push(old);
                    continue;
                }
                (None, State::Same) => &mut counts.same,
                (None, State::Undecided) => &mut counts.undecided,
            };
            *count = count.saturating_add(u64::from(filter.matches(path)));
        }
        added.extend(self.new.indexes().filter(|new| self.old.find(self.new.path(*new)).is_none()));
        // Only contents with a digest can be recognised under another name. Empty files are all the same.
        let has_content = |member: &ComparedMember<'_>| member.kind == EntryKind::File && member.size > 0;
        let content = |table: &MemberTable, index| table.get(index).filter(has_content).and_then(|file| file.sha256);
        for (table, indexes) in [(&self.old, &mut removed), (&self.new, &mut added)] {
            indexes.sort_by_cached_key(|index| content(table, *index));
            // The order of the paths pairs the files of a renamed folder.
            for same in indexes.chunk_by_mut(|one, other| content(table, *one) == content(table, *other)) {
                same.sort_by(|one, other| table.path(*one).cmp(table.path(*other)));
            }
        }
        let (mut removed, mut added) = (removed.into_iter().peekable(), added.into_iter().peekable());
        loop {
            let order = match (removed.peek(), added.peek()) {
                (None, None) => break,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(old), Some(new)) => {
                    let (old, new) = (content(&self.old, *old), content(&self.new, *new));
                    old.cmp(&new).then(if old.is_none() { Ordering::Less } else { Ordering::Equal })
                }
            };
            pairs.push(Pair {
                old: if order == Ordering::Greater { None } else { removed.next() },
                new: if order == Ordering::Less { None } else { added.next() },
            });
        }
        let mut differences = Differences { old: self.old, new: self.new, ignored: self.ignored, pairs, counts };
        differences.keep(filter);
        differences
    }
}

/// Makes a hard link the file that it is: which of its names an archive stores as the link depends on their order.
fn resolve_hard_link(member: &mut ComparedMember<'_>, target: Option<ComparedMember<'_>>) {
    if let Some(file) = target.filter(|target| member.kind == EntryKind::Hardlink && target.kind == EntryKind::File) {
        (member.kind, member.size, member.sha256) = (file.kind, file.size, file.sha256);
        member.target = (&[][..]).into();
    }
}

/// Two members that belong together, or one without a counterpart.
#[derive(Debug, Clone, Copy)]
struct Pair {
    old: Option<u32>,
    new: Option<u32>,
}

/// Numbers of members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DifferenceCounts {
    /// Only on the new side.
    pub added: u64,
    /// Only on the old side.
    pub removed: u64,
    /// The same content at another path.
    pub moved: u64,
    /// Different at the same path.
    pub changed: u64,
    /// The same on both sides.
    pub same: u64,
    /// Files with the same size on both sides, but no digest on one of them.
    pub undecided: u64,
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
    /// Sorted by path.
    pairs: Vec<Pair>,
    counts: DifferenceCounts,
}

/// One difference.
#[derive(Debug)]
pub enum Difference<'a> {
    /// A member that only the new side has.
    Added(ComparedMember<'a>),
    /// A member that only the old side has.
    Removed(ComparedMember<'a>),
    /// A file with the same content at another path, and what else differs.
    Moved(ComparedMember<'a>, ComparedMember<'a>, Vec<Property>),
    /// A member at the same path, and what differs.
    Changed(ComparedMember<'a>, ComparedMember<'a>, Vec<Property>),
}

impl Differences {
    /// How many members are different.
    pub fn counts(&self) -> &DifferenceCounts {
        &self.counts
    }

    /// All differences, sorted by path.
    pub fn iter(&self) -> impl Iterator<Item = Difference<'_>> {
        self.pairs.iter().filter_map(|pair| self.difference(*pair))
    }

    fn difference(&self, Pair { old, new }: Pair) -> Option<Difference<'_>> {
        let old = old.and_then(|index| self.old.get(index));
        let new = new.and_then(|index| self.new.get(index));
        Some(match (old, new) {
            (Some(old), Some(new)) => {
                let properties = old.differences(&new, &self.ignored);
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
    fn keep(&mut self, filter: &PathFilter) {
        let Self { old, new, pairs, counts, .. } = self;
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
        pairs.sort_by(|one, other| path(one).cmp(path(other)));
    }
}
