//! Notices when stripping gives two members the same place, and one of them would be lost or lose its protection.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};

use veritar_core::code::Severity;
use veritar_core::{Entry, EntryKind, Finding, Location, clipped_path, code, escaped_short, normalized};

use super::ExtractOptions;

/// The memory that is charged for remembering which member has a place.
const OCCUPANT_BYTES: usize = 64;

/// The permissions of the group and of others, and the sticky bit.
const SHARING_BITS: u32 = 0o1077;
const GROUP_BITS: u32 = 0o070;
const READABLE_BY_ALL: u32 = 0o055;
const WRITABLE_BY_ALL: u32 = 0o002;

/// The attributes that hold an access control list, in binary and as text.
const ACL_NAMES: [&[u8]; 2] = [b"system.posix_acl_access", b"SCHILY.acl.access"];

/// Says who can reach the files in a directory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    /// Everybody can read the directory, and not everybody can change it.
    Public,
    /// The digest of the mode, the owners and the access control list.
    Special(u64),
}

#[derive(Clone, Copy)]
struct Occupant {
    path_digest: u64,
    /// Only a directory has one.
    access: Option<Access>,
}

enum Collision {
    /// The member with this path has replaced another one.
    Replacement(Vec<u8>),
    /// The directory with this path was merged with one that admits other users.
    Merge(Vec<u8>),
}

#[derive(Default)]
pub(super) struct Collisions {
    /// The last member at each place, by the digest of that place.
    occupants: HashMap<u64, Occupant>,
    hasher: RandomState,
    first: Option<Collision>,
}

impl Collisions {
    /// Records that `entry`, which has this `path` before stripping, gets `place`. Returns the memory that this takes.
    pub(super) fn occupy(&mut self, place: &[u8], path: &[u8], entry: &Entry<'_>) -> usize {
        let access = (entry.kind == EntryKind::Directory).then(|| self.access(entry));
        let occupant = Occupant { path_digest: self.hasher.hash_one(normalized(path)), access };
        let Some(earlier) = self.occupants.insert(self.hasher.hash_one(place), occupant) else { return OCCUPANT_BYTES };

        if self.first.is_none() && earlier.path_digest != occupant.path_digest {
            self.first = match (earlier.access, access) {
                (Some(earlier), Some(later)) if earlier == later => None,
                (Some(_), Some(_)) => Some(Collision::Merge(clipped_path(path).to_vec())),
                _ => Some(Collision::Replacement(clipped_path(path).to_vec())),
            };
        }
        0
    }

    fn access(&self, directory: &Entry<'_>) -> Access {
        if directory.mode & (READABLE_BY_ALL | WRITABLE_BY_ALL) == READABLE_BY_ALL {
            return Access::Public;
        }
        // Only root restores owners. They count for every user, so that a trial has the result of the real restore.
        let group = (directory.mode & GROUP_BITS != 0).then_some(directory.gid);
        let acl = directory.attributes.iter().rfind(|attribute| ACL_NAMES.contains(&attribute.name.as_slice()));
        let acl = acl.map(|attribute| &attribute.value);
        Access::Special(self.hasher.hash_one((directory.mode & SHARING_BITS, directory.uid, group, acl)))
    }

    /// Reports the first collision.
    pub(super) fn finding(&self, options: &ExtractOptions) -> Option<Finding> {
        let (problem, alternative) = match self.first.as_ref()? {
            Collision::Replacement(path) => (
                format!("gives {} the path of another member", escaped_short(path)),
                "keep only the last of such members",
            ),
            Collision::Merge(path) => (
                format!("merges {} with a directory that has other permissions or owners", escaped_short(path)),
                "merge them with the permissions and owners of one",
            ),
        };
        let message = format!("--strip-components {} {problem}", options.strip_components);
        let fix = format!(
            "Strip fewer components, or select one of the directories. To {alternative}, \
            add `--severity extract/left-out=warning`."
        );
        let severity = options.severities.get(&code::EXTRACT_LEFT_OUT).unwrap_or(Severity::Error);
        Some(Finding::new(&code::EXTRACT_LEFT_OUT, Location::whole(), message).with_severity(severity).with_fix(fix))
    }
}
