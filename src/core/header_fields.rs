//! The description of a member that the tar writer accepts.
//!
//! These types belong to the tar writer, but Rust allows the blanket implementation of [`ToHeaderFields`] only in the
//! crate that defines [`Entry`].

use std::ops::Deref;

use crate::entry::{Attribute, Entry, EntryKind, Timestamp};

/// A region of a sparse file that is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Region {
    /// The offset of the region in the file.
    pub offset: u64,
    /// The length of the region.
    pub bytes: u64,
}

/// The description of a member to write. Unlike an [`Entry`], it includes the regions of a sparse file.
#[derive(Debug, Clone, Copy)]
pub struct HeaderFields<'a> {
    /// The path. Only the path of a directory may end in a slash.
    pub path: &'a [u8],
    /// The type of the member.
    pub kind: EntryKind,
    /// The size of the content, including holes. It is 0 for anything but a file.
    pub size: u64,
    /// The 12 permission bits.
    pub mode: u32,
    /// The ID of the owner.
    pub uid: u64,
    /// The ID of the group.
    pub gid: u64,
    /// The name of the owner, which may be empty.
    pub uname: &'a [u8],
    /// The name of the group, which may be empty.
    pub gname: &'a [u8],
    /// The modification time.
    pub mtime: Timestamp,
    /// The target of a link. It is empty for other members.
    pub link: &'a [u8],
    /// The major and minor number of a device.
    pub device: Option<(u64, u64)>,
    /// Extended attributes and access control lists.
    pub attributes: &'a [Attribute],
    /// The stored regions of an [`EntryKind::Sparse`] file, in order. Other members have none.
    pub regions: &'a [Region],
}

impl<'a> HeaderFields<'a> {
    /// Describes an empty member that belongs to root, with mode 0 and the time 0.
    #[must_use]
    pub fn new(path: &'a [u8], kind: EntryKind) -> Self {
        Self::from_entry(&Entry::new(path, kind))
    }

    fn from_entry(entry: &Entry<'a>) -> Self {
        let Entry { path, kind, size, mode, uid, gid, uname, gname, mtime, link, device, attributes, .. } = *entry;
        Self { path, kind, size, mode, uid, gid, uname, gname, mtime, link, device, attributes, regions: &[] }
    }

    /// Returns the same member as an entry, which leaves out the regions.
    #[doc(hidden)]
    pub fn to_entry(self) -> Entry<'a> {
        let Self { path, kind, size, mode, uid, gid, uname, gname, mtime, link, device, attributes, regions: _ } = self;
        Entry { path, kind, size, mode, uid, gid, uname, gname, mtime, link, device, attributes, ..Entry::default() }
    }
}

/// A value that describes a member to write: an [`Entry`], [`HeaderFields`], or anything that dereferences to one of
/// them, such as a parsed `tar::Member`.
pub trait ToHeaderFields {
    /// Returns the fields that go into the member's headers.
    fn to_header_fields(&self) -> HeaderFields<'_>;
}

impl ToHeaderFields for HeaderFields<'_> {
    fn to_header_fields(&self) -> HeaderFields<'_> {
        *self
    }
}

impl ToHeaderFields for Entry<'_> {
    fn to_header_fields(&self) -> HeaderFields<'_> {
        HeaderFields::from_entry(self)
    }
}

// Rust does not apply deref coercion to a generic argument. Without this implementation, `write_header(&member, out)`
// would not compile for a `Member`, a `Box<Entry>` or an `&Entry`.
impl<T: Deref<Target: ToHeaderFields>> ToHeaderFields for T {
    fn to_header_fields(&self) -> HeaderFields<'_> {
        self.deref().to_header_fields()
    }
}
