//! Compares two backups by which of their dumps and databases have data.
//!
//! An empty database causes no warning, because many applications have one. It only suggests a loss if an earlier
//! backup had data in its place.

use std::collections::BTreeMap;

use veritar_core::escaped_short;

use crate::document::{Database, DatabaseKind};
use crate::undated_path::UndatedPath;

/// The dumps and databases of one backup.
#[derive(Debug, Clone, Default)]
pub(super) struct DatabaseStates {
    /// The dumps that have data.
    dumps: MembersByPath,
    /// The SQLite databases that have data. They are counted separately, because applications often delete such files.
    live_files: MembersByPath,
    /// The members that have no data, although their name or their format is that of a backup or a database.
    empty: MembersByPath,
    /// Whether the receipt may have left out dumps or databases that have data.
    may_have_more_with_data: bool,
    /// Whether the receipt may have left out empty dumps or databases.
    pub(super) may_have_more_empty: bool,
    /// Whether these are only the dumps and databases that have changed since an unknown full backup.
    pub(super) lacks_base: bool,
}

impl DatabaseStates {
    pub(super) fn new(listed: &[Database]) -> Self {
        let mut states = Self::default();
        for database in listed {
            let (members, may_have_more) = match (database.is_empty, database.kind) {
                (true, _) => (&mut states.empty, &mut states.may_have_more_empty),
                (false, DatabaseKind::Sqlite) => (&mut states.live_files, &mut states.may_have_more_with_data),
                (false, _) => (&mut states.dumps, &mut states.may_have_more_with_data),
            };
            members.add(database.member.as_bytes());
            *may_have_more |= database.is_at_limit(listed);
        }
        states
    }

    /// Adds the dumps and databases that have data in an incremental backup.
    pub(super) fn add_data_of(&mut self, increment: Self) {
        self.dumps.merge(increment.dumps);
        self.live_files.merge(increment.live_files);
        self.may_have_more_with_data |= increment.may_have_more_with_data;
    }

    /// Adds a member that is too empty to be recognised as a database, such as a file of 0 bytes.
    pub(super) fn add_empty_member(&mut self, path: &[u8]) {
        self.empty.add(path);
    }

    /// Removes the members that `is_ignored` selects by their paths.
    pub(super) fn ignore(&mut self, is_ignored: &dyn Fn(&[u8]) -> bool) {
        for MembersByPath(by_path) in [&mut self.dumps, &mut self.live_files, &mut self.empty] {
            by_path.retain(|_, members| !is_ignored(&members.last));
        }
    }

    /// Describes data that `earlier` has, and that this backup may lack.
    pub(super) fn loss_since(&self, earlier: &Self) -> Option<String> {
        for (path, member) in self.new_empty_members(earlier) {
            // If dated dumps accumulate, a new empty one has not replaced any data.
            if self.count_with_data(path) < earlier.count_with_data(path) {
                return Some(format!("{member} is now empty"));
            }
            let was_always_empty = earlier.empty.count(path) > 0 && earlier.count_with_data(path) == 0;
            if earlier.may_have_more_with_data && !was_always_empty {
                return Some(format!("{member} is empty, and may have had data before"));
            }
        }
        self.vanished_member(earlier).map(|member| format!("{member} is missing, or is no longer a dump or database"))
    }

    /// Returns the undated and the escaped paths of the members that are empty, but were not in `earlier`.
    fn new_empty_members<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = (&'a UndatedPath, String)> {
        let is_new = |(path, members): &(&UndatedPath, &Members)| members.count > earlier.empty.count(path);
        self.empty.0.iter().filter(is_new).map(|(path, members)| (path, escaped_short(&members.last)))
    }

    /// Returns the escaped path of a member of `earlier` that this backup lacks. Only the numbers of names are
    /// compared, so that a renamed dump, or one with a random name, is not reported.
    fn vanished_member(&self, earlier: &Self) -> Option<String> {
        let has_fewer_dumps = self.dumps.0.len() < earlier.dumps.0.len() && !self.may_have_more_with_data;
        // Without the base, a further name may be that of an unchanged dump, and so does not suggest a rename.
        if (has_fewer_dumps || earlier.lacks_base)
            && let Some(member) = earlier.dumps.first_absent_from(&self.dumps)
        {
            return Some(member);
        }
        let has_no_data = self.live_files.0.is_empty() && self.dumps.0.is_empty();
        if has_no_data { earlier.live_files.first_absent_from(&self.live_files) } else { None }
    }

    fn count_with_data(&self, path: &UndatedPath) -> usize {
        self.dumps.count(path).saturating_add(self.live_files.count(path))
    }
}

#[derive(Debug, Clone, Default)]
struct MembersByPath(BTreeMap<UndatedPath, Members>);

/// The members that have the same undated path.
#[derive(Debug, Clone, Default)]
struct Members {
    count: usize,
    /// The path of the last one.
    last: Vec<u8>,
}

impl MembersByPath {
    fn add(&mut self, path: &[u8]) {
        let members = self.0.entry(UndatedPath::of(path)).or_default();
        members.count = members.count.saturating_add(1);
        path.clone_into(&mut members.last);
    }

    /// Keeps the larger number of members for each path, because a later member may have replaced an earlier one.
    fn merge(&mut self, later: Self) {
        for (path, members) in later.0 {
            if members.count >= self.count(&path) {
                self.0.insert(path, members);
            }
        }
    }

    fn count(&self, path: &UndatedPath) -> usize {
        self.0.get(path).map_or(0, |members| members.count)
    }

    fn first_absent_from(&self, other: &Self) -> Option<String> {
        self.0.iter().find(|(path, _)| other.count(path) == 0).map(|(_, members)| escaped_short(&members.last))
    }
}
