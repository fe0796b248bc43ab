//! Records the members whose format or key is unknown, although they are named like databases or archives.
//!
//! Several members can have the name of one item. Older dumps must not stand in for an unreadable new one, but an
//! encrypted copy does not hide its original. Only the end of the archive shows which is the case.

use std::collections::BTreeMap;

use veritar_core::normalized;

use super::{CensusTaker, MAX_COPIES, split_path};
use crate::census::items::{Census, Item, ItemKind, Unreadable};
use crate::census::names::{may_hold_items, stable_file_name, without_layers};
use crate::census::place::joined;
use crate::census::selection::MAX_NAME_BYTES;

/// A job may encrypt the previous dump within this time after it has written a new one.
const SAME_RUN_SECONDS: i64 = 3600;

/// A member that is this much newer than its namesake is no copy of it.
const NEXT_RUN_SECONDS: i64 = 12 * 3600;

/// An unreadable member. The order is that of the age.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UnreadableMember {
    modified: i64,
    file_name: String,
    directory: Vec<u8>,
    bytes: u64,
    reason: Unreadable,
}

impl UnreadableMember {
    /// Whether this member is from a later run than the readable one with this time and file name.
    fn succeeds(&self, (modified, file_name): &(i64, String)) -> bool {
        let (own_name, other_name) = (without_layers(&self.file_name), without_layers(file_name));
        // The time of an unchanged or skipped member is unknown.
        match self.modified.checked_sub(*modified).filter(|_| *modified != i64::MIN) {
            Some(..0) => false,
            Some(SAME_RUN_SECONDS..) if own_name != other_name => true,
            Some(NEXT_RUN_SECONDS..) => true,
            _ => own_name > other_name,
        }
    }
}

impl CensusTaker {
    /// Says that veritar has tried to read a file, but does not know its format or its key.
    pub fn add_unreadable(&mut self, path: &[u8], modified: i64, bytes: u64, reason: Unreadable) {
        if self.unreadable.len() >= MAX_COPIES || path.len() > 2 * MAX_NAME_BYTES {
            return self.add_unread(path);
        }
        let path = normalized(path);
        if let Some(shadowed) = self.named.as_mut().and_then(|named| named.shadowed_for(&path)) {
            shadowed.add_unreadable(&path, modified, bytes, reason);
        }
        let (directory, file_name) = split_path(&path);
        let file_name = String::from_utf8_lossy(file_name).into_owned();
        if !may_hold_items(&file_name) {
            return;
        }

        self.place.move_to(directory);
        let name = joined(self.place.name(), &stable_file_name(&file_name));
        let member = UnreadableMember { modified, file_name, directory: directory.to_vec(), bytes, reason };
        if self.unreadable.get(&name).is_none_or(|newest| *newest < member) {
            self.unreadable.insert(name, member);
        }
    }

    /// Adds an item for each unreadable member that is the newest of its name. It has the stored size.
    pub(super) fn add_unreadable_items(&mut self) {
        for (name, member) in std::mem::take(&mut self.unreadable) {
            let readable = self.copies.get(&name);
            if readable.is_some_and(|readable| !member.succeeds(readable)) {
                continue;
            }
            // If the list of copies is full, it may lack a readable one.
            let is_certain = readable.is_some() || self.copies.len() < MAX_COPIES;
            self.place.move_to(&member.directory);
            // Archives among uploads, caches or packages come and go, like those that can be read.
            let is_watched = self.place.innermost().role.is_none() || self.place.name().ends_with("tmp");
            let item = Item {
                kind: ItemKind::Unread,
                bytes: if is_watched { member.bytes } else { 0 },
                unreadable: is_certain.then_some(member.reason),
                ..Item::default()
            };
            let census = Census { items: BTreeMap::from([(String::new(), item)]), ..Census::default() };
            self.add_below(&member.file_name, i64::MAX, &census);
        }
    }
}
