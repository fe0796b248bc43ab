//! Describes a member for comparisons, independently of the archive format and of the spelling of its path.

use std::borrow::Cow;

use veritar_core::{Entry, EntryKind, Timestamp, normalized};

use crate::digest::{DigestHasher, HashAlgorithms};

/// A member of an archive or listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ComparedMember<'a> {
    /// The [normalised](normalized) path.
    pub path: Cow<'a, [u8]>,
    /// The type of the member. Sparse and contiguous files count as regular files.
    pub kind: EntryKind,
    /// The size of the content.
    pub size: u64,
    /// The SHA-256 of the content, if it was computed.
    pub sha256: Option<[u8; 32]>,
    /// The permission bits, including setuid, setgid and sticky.
    pub mode: u32,
    /// The user and group that own the member.
    pub owner: Owner<'a>,
    /// The modification time.
    pub mtime: Timestamp,
    /// The target of a link. For a device, this is its major and minor number, separated by a comma.
    pub target: Cow<'a, [u8]>,
    /// A digest of the extended attributes and access control lists, or 0 if there are none.
    pub attributes: u64,
}

/// The owner and group of a member.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Owner<'a> {
    /// The numeric ID of the user.
    pub uid: u64,
    /// The numeric ID of the group.
    pub gid: u64,
    /// The name of the user. It is empty if the archive does not store it.
    pub uname: Cow<'a, [u8]>,
    /// The name of the group. It is empty if the archive does not store it.
    pub gname: Cow<'a, [u8]>,
}

impl Owner<'_> {
    /// Whether both owners are the same. Names are only compared if both archives store them.
    fn is_same(&self, other: &Self) -> bool {
        let is_same_name = |first: &[u8], other: &[u8]| first.is_empty() || other.is_empty() || first == other;
        (self.uid, self.gid) == (other.uid, other.gid)
            && is_same_name(&self.uname, &other.uname)
            && is_same_name(&self.gname, &other.gname)
    }
}

/// A property in which two members can differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Property {
    /// The type of the member, such as file or directory.
    Kind,
    /// The bytes of the content.
    Content,
    /// The size of the content.
    Size,
    /// The target of a link, or the number of a device.
    Target,
    /// Permission bits.
    Mode,
    /// Owner or group.
    Owner,
    /// Modification time.
    Mtime,
    /// Extended attributes or access control lists.
    Attributes,
}

impl Property {
    /// Returns the name of the property in all output formats.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Kind => "kind",
            Self::Content => "content",
            Self::Size => "size",
            Self::Target => "target",
            Self::Mode => "mode",
            Self::Owner => "owner",
            Self::Mtime => "mtime",
            Self::Attributes => "attributes",
        }
    }
}

impl ComparedMember<'_> {
    /// Describes `entry`, whose content has the digest `sha256`.
    pub fn of(entry: &Entry<'_>, sha256: Option<[u8; 32]>) -> ComparedMember<'static> {
        let owned = |bytes: &[u8]| Cow::Owned(bytes.to_vec());
        let target = match entry.device {
            Some((major, minor)) => Cow::Owned(format!("{major},{minor}").into_bytes()),
            None => owned(entry.link),
        };
        ComparedMember {
            path: owned(&normalized(entry.path)),
            kind: if entry.kind.is_file() { EntryKind::File } else { entry.kind },
            size: entry.size,
            sha256,
            mode: entry.mode,
            owner: Owner { uid: entry.uid, gid: entry.gid, uname: owned(entry.uname), gname: owned(entry.gname) },
            mtime: entry.mtime,
            target,
            attributes: attributes_digest(entry),
        }
    }

    /// Whether the content can be compared, because the member either has a digest or has no content.
    pub fn is_comparable(&self) -> bool {
        self.sha256.is_some() || self.size == 0 || self.kind != EntryKind::File
    }

    /// Returns the properties in which `other` differs, except the `ignored` ones. If a digest is missing, the contents
    /// are only compared by their size.
    pub fn differences(&self, other: &Self, ignored: &[Property]) -> Vec<Property> {
        if self.kind != other.kind {
            return vec![Property::Kind];
        }
        let is_other_content = self.sha256.zip(other.sha256).is_some_and(|(first, other)| first != other);
        // Many systems have no mode for symbolic links, and tar programs write different ones.
        let has_mode = self.kind != EntryKind::Symlink;
        let (time, other_time) = (self.mtime, other.mtime);
        // Old formats store only whole seconds, so a fraction of 0 may just be unknown, and matches any other fraction.
        let is_same_fraction =
            time.nanoseconds == other_time.nanoseconds || time.nanoseconds == 0 || other_time.nanoseconds == 0;
        let checks = [
            (Property::Content, is_other_content),
            (Property::Size, self.size != other.size),
            (Property::Target, self.target != other.target),
            (Property::Mode, has_mode && self.mode != other.mode),
            (Property::Owner, !self.owner.is_same(&other.owner)),
            (Property::Mtime, time.seconds != other_time.seconds || !is_same_fraction),
            (Property::Attributes, self.attributes != other.attributes),
        ];
        let differing = checks.into_iter().filter(|(property, differs)| *differs && !ignored.contains(property));
        differing.map(|(property, _)| property).collect()
    }
}

/// Hashes the attributes of `entry` in the order of their names. The result is 0 only if there are none.
fn attributes_digest(entry: &Entry<'_>) -> u64 {
    if entry.attributes.is_empty() {
        return 0;
    }
    let mut attributes: Vec<_> = entry.attributes.iter().collect();
    attributes.sort_by(|first, other| first.name.cmp(&other.name));
    let mut hasher = DigestHasher::new(HashAlgorithms::SHA256);
    for part in attributes.iter().flat_map(|attribute| [&attribute.name, &attribute.value]) {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    let digest = hasher.finish().sha256.unwrap_or_default();
    // The first eight bytes are enough. 0 is avoided, because it stands for no attributes.
    digest.first_chunk().copied().map_or(1, u64::from_le_bytes).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use veritar_core::Attribute;

    fn member(change: impl FnOnce(&mut ComparedMember<'static>)) -> ComparedMember<'static> {
        let mut member = ComparedMember::of(&Entry { size: 3, ..Entry::new(b"./a", EntryKind::File) }, Some([1; 32]));
        change(&mut member);
        member
    }

    #[test]
    fn every_property_is_compared() {
        type Change = fn(&mut ComparedMember<'static>);
        let changes: [(Property, Change); 8] = [
            (Property::Kind, |member| member.kind = EntryKind::Fifo),
            (Property::Content, |member| member.sha256 = Some([2; 32])),
            (Property::Size, |member| member.size = 4),
            (Property::Target, |member| member.target = b"x".into()),
            (Property::Mode, |member| member.mode = 0o4755),
            (Property::Owner, |member| member.owner.gid = 7),
            (Property::Mtime, |member| member.mtime.seconds = 1),
            (Property::Attributes, |member| member.attributes = 1),
        ];
        for (property, change) in changes {
            let (first, other) = (member(|_| ()), member(change));
            assert_eq!(first.differences(&other, &[]), [property]);
            let is_ignored = first.differences(&other, &[property]).is_empty();
            assert_eq!(is_ignored, property != Property::Kind);
        }
    }

    #[test]
    fn values_that_a_format_cannot_store_are_not_differences() {
        let named = member(|member| member.owner.uname = b"root".into());
        assert_eq!(named.differences(&member(|_| ()), &[]), []);
        assert_eq!(named.differences(&member(|member| member.owner.uname = b"admin".into()), &[]), [Property::Owner]);
        let exact = member(|member| member.mtime.nanoseconds = 5);
        assert_eq!(exact.differences(&member(|_| ()), &[]), []);
        assert_eq!(exact.differences(&member(|member| member.mtime.nanoseconds = 6), &[]), [Property::Mtime]);
        let unhashed = member(|member| member.sha256 = None);
        assert_eq!(unhashed.differences(&member(|_| ()), &[]), []);
        assert!(!unhashed.is_comparable());
    }

    #[test]
    fn the_order_of_attributes_does_not_matter() {
        let attribute = |name: &[u8]| Attribute { name: name.to_vec(), value: b"v".to_vec() };
        let digest = |attributes: &[Attribute]| {
            ComparedMember::of(&Entry { attributes, ..Entry::new(b"a", EntryKind::File) }, None).attributes
        };
        assert_eq!(digest(&[attribute(b"a"), attribute(b"b")]), digest(&[attribute(b"b"), attribute(b"a")]));
        assert_ne!(digest(&[attribute(b"a")]), digest(&[attribute(b"b")]));
        assert_eq!(digest(&[]), 0);
    }
}
