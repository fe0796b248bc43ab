//! Notices when stripping gives two members the same place, and one of them would be lost or lose its protection.

use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};

use veritar_core::code::Severity;
use veritar_core::{Entry, EntryKind, Finding, Location, clipped_path, code, escaped_short, normalized};

use super::ExtractOptions;

/// The memory that is charged for remembering which member has a place.
const OCCUPANT_BYTES: usize = 80;

/// The permissions of the group and of others, and the sticky bit.
const SHARING_BITS: u32 = 0o1077;
const READABLE_BY_ALL: u32 = 0o055;
const WRITABLE_BY_ALL: u32 = 0o002;

/// The attributes that hold an access control list, in binary and as text.
const ACL_NAMES: [&[u8]; 2] = [b"system.posix_acl_access", b"SCHILY.acl.access"];

/// Says who can reach the files in a directory.
#[derive(Clone, Copy)]
struct Access {
    mode: u32,
    uid: u64,
    gid: u64,
    acl_digest: Option<u64>,
}

impl Access {
    fn is_public(self) -> bool {
        self.mode & (READABLE_BY_ALL | WRITABLE_BY_ALL) == READABLE_BY_ALL
    }

    /// Only root restores owners. They count for every user, so that a trial has the result of the real restore.
    fn admits_same_users(self, other: Self) -> bool {
        let has_same_mode = self.mode & SHARING_BITS == other.mode & SHARING_BITS;
        // A mode such as 0705, or an access control list, can shut out the group and admit all others.
        let has_same_group = self.gid == other.gid;
        let has_same_owners = self.uid == other.uid && (has_same_group || self.mode & SHARING_BITS == 0);
        let are_public = self.is_public() && other.is_public() && (has_same_group || self.acl_digest.is_none());
        self.acl_digest == other.acl_digest && (are_public || (has_same_mode && has_same_owners))
    }
}

impl fmt::Display for Access {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let acl = if self.acl_digest.is_some() { ", access control list" } else { "" };
        write!(formatter, "mode {:04o}, owner {}:{}{acl}", self.mode, self.uid, self.gid)
    }
}

#[derive(Clone, Copy)]
struct Occupant {
    path_digest: u64,
    /// Only a directory has one.
    access: Option<Access>,
}

/// Two directories that admit different users, and have the same place.
struct Merge {
    earlier: Access,
    later: Access,
    later_path: Vec<u8>,
}

#[derive(Default)]
pub(super) struct Collisions {
    /// The last member at each place, by the digest of that place.
    occupants: HashMap<u64, Occupant>,
    hasher: RandomState,
    /// The path of the first member that has replaced one with another path.
    first_replacement: Option<Vec<u8>>,
    first_merge: Option<Merge>,
}

impl Collisions {
    /// Records that `entry`, which has this `path` before stripping, gets `place`. Returns the memory that this takes.
    pub(super) fn occupy(&mut self, place: &[u8], path: &[u8], entry: &Entry<'_>) -> usize {
        let access = (entry.kind == EntryKind::Directory).then(|| self.access(entry));
        let occupant = Occupant { path_digest: self.hasher.hash_one(normalized(path)), access };
        let Some(earlier) = self.occupants.insert(self.hasher.hash_one(place), occupant) else { return OCCUPANT_BYTES };
        if earlier.path_digest == occupant.path_digest {
            return 0;
        }

        match (earlier.access, access) {
            (Some(earlier), Some(later)) if earlier.admits_same_users(later) => {}
            (Some(earlier), Some(later)) => {
                let merge = || Merge { earlier, later, later_path: clipped_path(path).to_vec() };
                self.first_merge.get_or_insert_with(merge);
            }
            _ => {
                self.first_replacement.get_or_insert_with(|| clipped_path(path).to_vec());
            }
        }
        0
    }

    fn access(&self, directory: &Entry<'_>) -> Access {
        let acl = directory.attributes.iter().rfind(|attribute| ACL_NAMES.contains(&attribute.name.as_slice()));
        let acl_digest = acl.map(|attribute| self.hasher.hash_one(&attribute.value));
        Access { mode: directory.mode, uid: directory.uid, gid: directory.gid, acl_digest }
    }

    /// Whether the tree must not be published, even if the user salvages what is there.
    pub(super) fn exposes_files(&self, options: &ExtractOptions) -> bool {
        self.first_merge.is_some() && severity(options) == Severity::Error
    }

    /// Reports the first collision of each kind.
    pub(super) fn findings(&self, options: &ExtractOptions) -> impl Iterator<Item = Finding> {
        let replacement = self.first_replacement.as_ref().map(|path| {
            let problem = format!("gives {} the path of another member", escaped_short(path));
            finding(options, &problem, "keep only the last of such members")
        });
        let merge = self.first_merge.as_ref().map(|Merge { earlier, later, later_path }| {
            let problem = format!("merges {} ({later}) with another directory ({earlier})", escaped_short(later_path));
            finding(options, &problem, "merge them anyway")
                .with_why("They differ in mode, owner or access control list, so other users could reach their files.")
        });
        replacement.into_iter().chain(merge)
    }
}

fn severity(options: &ExtractOptions) -> Severity {
    options.severities.get(&code::EXTRACT_LEFT_OUT).unwrap_or(Severity::Error)
}

/// `alternative` is what happens if the user accepts the `problem`.
fn finding(options: &ExtractOptions, problem: &str, alternative: &str) -> Finding {
    let message = format!("--strip-components {} {problem}", options.strip_components);
    let severity = severity(options);
    let advice = "Strip fewer components, or select one of the directories.";
    let fix = if severity == Severity::Error {
        format!("{advice} To {alternative}, add `--severity extract/left-out=warning`.")
    } else {
        advice.to_owned()
    };
    Finding::new(&code::EXTRACT_LEFT_OUT, Location::whole(), message).with_severity(severity).with_fix(fix)
}
