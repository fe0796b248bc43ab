//! Converts a POSIX access control list from the text in a pax header to the binary form that Linux stores.
//!
//! GNU tar separates entries with newlines, and names users. star and bsdtar use commas, and append the numeric ID, as
//! in `user:alice:rw-:1000`.

use crate::pack::OwnerIds;

/// The version of the binary format in `linux/posix_acl_xattr.h`.
const VERSION: u32 = 2;
/// An entry in the binary format consists of a tag, permissions and an ID.
const ENTRY_BYTES: usize = 8;
/// The ID of an entry that names no user or group.
const NO_ID: u32 = u32::MAX;

/// The kind of an entry, with its tag in the binary format. Linux requires the entries in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tag {
    Owner = 0x01,
    User = 0x02,
    OwningGroup = 0x04,
    Group = 0x08,
    Mask = 0x10,
    Other = 0x20,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct AclEntry {
    tag: Tag,
    id: u32,
    permissions: u16,
}

/// Returns the binary form of `text`, or `None` if it is invalid or names an unknown user or group.
///
/// If `text` has no entry for the owner, the owning group or others, their permissions are taken from `mode`.
pub(super) fn to_binary(text: &[u8], mode: u32, ids: &OwnerIds) -> Option<Vec<u8>> {
    let mut entries: Vec<AclEntry> = entry_texts(text)?.map(|entry| parse_entry(entry, ids)).collect::<Option<_>>()?;
    let has = |entries: &[AclEntry], tag: Tag| entries.iter().any(|entry| entry.tag == tag);
    for (tag, shift) in [(Tag::Owner, 6), (Tag::OwningGroup, 3), (Tag::Other, 0)] {
        if !has(&entries, tag) {
            entries.push(AclEntry { tag, id: NO_ID, permissions: u16::try_from((mode >> shift) & 0o7).ok()? });
        }
    }
    let has_named_entries = has(&entries, Tag::User) || has(&entries, Tag::Group);
    if has_named_entries && !has(&entries, Tag::Mask) {
        let masked = entries.iter().filter(|entry| matches!(entry.tag, Tag::User | Tag::OwningGroup | Tag::Group));
        let permissions = masked.fold(0, |all, entry| all | entry.permissions);
        entries.push(AclEntry { tag: Tag::Mask, id: NO_ID, permissions });
    }

    entries.sort_unstable();
    let mut binary = VERSION.to_le_bytes().to_vec();
    for AclEntry { tag, id, permissions } in entries {
        binary.extend((tag as u16).to_le_bytes());
        binary.extend(permissions.to_le_bytes());
        binary.extend(id.to_le_bytes());
    }
    Some(binary)
}

/// Converts an access control list from the text in a pax header to the binary form that Linux stores. Returns `None`
/// if it is invalid, or gives no number for a user or group.
#[must_use]
pub fn acl_to_binary(text: &[u8], mode: u32) -> Option<Vec<u8>> {
    to_binary(text, mode, &OwnerIds::default())
}

/// Returns the permissions that `text` gives to the owning group. They are empty if it has no such entry.
pub(super) fn owning_group_permissions(text: &[u8]) -> u32 {
    let entries = entry_texts(text).into_iter().flatten().filter_map(|entry| parse_entry(entry, &OwnerIds::default()));
    entries.filter(|entry| entry.tag == Tag::OwningGroup).map(|entry| u32::from(entry.permissions)).next().unwrap_or(0)
}

/// Like [`owning_group_permissions`], for the binary form.
pub(super) fn owning_group_permissions_in_binary(binary: &[u8]) -> u32 {
    let (entries, _) = binary.get(size_of_val(&VERSION)..).unwrap_or_default().as_chunks::<ENTRY_BYTES>();
    let entry = entries.iter().find(|entry| entry.starts_with(&(Tag::OwningGroup as u16).to_le_bytes()));
    entry.map_or(0, |[_, _, permissions, ..]| u32::from(permissions & 0o7))
}

/// Splits `text` into entries, without comments.
fn entry_texts(text: &[u8]) -> Option<impl Iterator<Item = &str>> {
    let lines = str::from_utf8(text).ok()?.lines().map(|line| line.split('#').next().unwrap_or_default());
    Some(lines.flat_map(|line| line.split(',')).map(str::trim).filter(|entry| !entry.is_empty()))
}

fn parse_entry(text: &str, ids: &OwnerIds) -> Option<AclEntry> {
    let fields: Vec<&str> = text.split(':').map(str::trim).collect();
    let (kind, name, permissions, number) = match fields[..] {
        // Solaris writes `mask:rw-` and `other:r--`.
        [kind, permissions] => (kind, "", permissions, None),
        [kind, name, permissions] => (kind, name, permissions, None),
        [kind, name, permissions, number] => (kind, name, permissions, Some(number)),
        _ => return None,
    };
    // The number is preferred, because owners are also restored by number.
    let number = number.unwrap_or(name).parse::<u32>().ok();
    let (tag, id) = match (kind, name) {
        ("user" | "u", "") => (Tag::Owner, NO_ID),
        ("user" | "u", _) => (Tag::User, number.or_else(|| ids.user(name.as_bytes()))?),
        ("group" | "g", "") => (Tag::OwningGroup, NO_ID),
        ("group" | "g", _) => (Tag::Group, number.or_else(|| ids.group(name.as_bytes()))?),
        ("mask" | "m", "") => (Tag::Mask, NO_ID),
        ("other" | "o", "") => (Tag::Other, NO_ID),
        _ => return None,
    };
    Some(AclEntry { tag, id, permissions: parse_permissions(permissions)? })
}

fn parse_permissions(text: &str) -> Option<u16> {
    text.bytes().try_fold(0, |permissions, letter| match letter {
        b'r' => Some(permissions | 4),
        b'w' => Some(permissions | 2),
        b'x' => Some(permissions | 1),
        b'-' => Some(permissions),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binary(entries: &[(u16, u16, u32)]) -> Option<Vec<u8>> {
        let mut bytes = vec![2, 0, 0, 0];
        for (tag, permissions, id) in entries {
            bytes.extend([&tag.to_le_bytes()[..], &permissions.to_le_bytes(), &id.to_le_bytes()].concat());
        }
        Some(bytes)
    }

    #[test]
    fn the_spellings_of_all_programs_give_the_same_list() {
        let expected = binary(&[(1, 6, NO_ID), (2, 5, 1000), (4, 4, NO_ID), (0x10, 5, NO_ID), (0x20, 0, NO_ID)]);
        for text in [
            "user::rw-\nuser:1000:r-x\t#effective:r-x\ngroup::r--\nmask::r-x\nother::---\n",
            "user::rw-,group::r--,other::---,user:alice:r-x:1000,mask::r-x",
            "user::rw-,user:1000:r-x,group::r--,mask:r-x,other:---",
            "u:1000:rx",
        ] {
            assert_eq!(to_binary(text.as_bytes(), 0o640, &OwnerIds::default()), expected, "{text}");
        }
    }

    #[test]
    fn a_list_that_cannot_be_restored_exactly_is_rejected() {
        for text in ["user:alice:rw-", "user::rwz", "owner@:rw-p--aARWcCos:-------:allow", "mask:7:rw-", "user"] {
            assert_eq!(to_binary(text.as_bytes(), 0o640, &OwnerIds::default()), None, "{text}");
        }
        assert_eq!(owning_group_permissions(b"user:alice:rw-,group::r--,mask::rw-"), 4);
    }
}
