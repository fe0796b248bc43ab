//! Names the values of `Segment::kind` that a repair depends on.
//!
//! The field is a string in the library, so these constants must match the strings that the walks of
//! `veritar_archive` report.

pub(super) const MEMBER_HEADER: &str = "member header";
pub(super) const LINK_HEADER: &str = "link header";
pub(super) const PAX_HEADER: &str = "pax header";
pub(super) const GLOBAL_PAX_HEADER: &str = "global pax header";
pub(super) const GNU_LONG_NAME: &str = "GNU long name";
pub(super) const GNU_LONG_LINK: &str = "GNU long link";
pub(super) const SPARSE_MAP: &str = "sparse map";

/// The content of a member.
pub(super) const PAYLOAD: &str = "payload";

/// The zero blocks that end a tar.
pub(super) const END_MARKER: &str = "end marker";

/// The special member that ends a cpio archive.
pub(super) const TRAILER: &str = "trailer";

/// Bytes that were skipped in the search for the next valid header.
pub(super) const LOST: &str = "lost";
