//! Checks the keys `owner` and `group` of an `[[entry]]`, and says when a backup does not store what they ask for.

use std::fmt;

use veritar_core::{Entry, escaped_short};

use crate::kind::EntryRule;
use crate::set_state::ViolationKind;

/// The metadata that the members of a backup have.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StoredMetadata {
    /// Each member has a mode, and the numbers of its owner and group. That is so in tar and cpio.
    #[default]
    Complete,
    /// The number 0 without a name means that the owner is not stored, as in most zip files.
    OptionalOwners,
    /// There is no mode and no owner, as for an object in a store.
    Absent,
}

/// A user or a group, as a rule names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Account {
    Name(String),
    Id(u64),
}

impl fmt::Display for Account {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => out.write_str(&escaped_short(name.as_bytes())),
            Self::Id(id) => write!(out, "{id}"),
        }
    }
}

impl Account {
    /// Compares the `name` and `id` of a member's owner or group, which `key` says, with this account.
    fn violation(&self, key: &str, name: &[u8], id: u64, stored: StoredMetadata) -> Option<ViolationKind> {
        let has_id = stored == StoredMetadata::Complete || id != 0 || !name.is_empty();
        let found = match self {
            _ if !has_id => return Some(ViolationKind::UnknownOwner(format!("the {key} is not stored"))),
            Self::Name(_) if name.is_empty() => {
                let message = format!("the {key} is stored only as the number {id}, but the rule names {self}");
                return Some(ViolationKind::UnknownOwner(message));
            }
            Self::Name(_) => Self::Name(String::from_utf8_lossy(name).into_owned()),
            Self::Id(_) => Self::Id(id),
        };
        (found != *self).then(|| ViolationKind::Owner(format!("{key} is {found}, expected {self}")))
    }
}

impl EntryRule {
    pub(crate) fn checks_ownership(&self) -> bool {
        self.owner.is_some() || self.group.is_some()
    }

    /// Returns the problems with the owner and the group of a member.
    pub(crate) fn ownership_violations(&self, entry: &Entry<'_>, stored: StoredMetadata) -> [Option<ViolationKind>; 2] {
        [
            self.owner.as_ref().and_then(|owner| owner.violation("owner", entry.uname, entry.uid, stored)),
            self.group.as_ref().and_then(|group| group.violation("group", entry.gname, entry.gid, stored)),
        ]
    }
}
