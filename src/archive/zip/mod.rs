//! Parses the records of zip archives, as described in PKWARE's APPNOTE.TXT. Nothing here performs input or output.
//!
//! ```text
//! local header, data, [descriptor] … │ central entry … │ [zip64 end, locator] end, comment
//! ```
//! A zip archive describes each member twice: in the *local header* before its data, and in the *central directory*.
//! Some programs read only the first list and others only the second, so the walk requires that they agree.

#![deny(clippy::as_conversions, clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::panic)]

mod comparison;
mod directory;
mod metadata;
mod records;
mod remains;

pub(crate) use comparison::ReadMembers;
pub(crate) use directory::{Directory, EntryPlace, MAX_END_BYTES};
pub(crate) use metadata::Metadata;
pub(crate) use records::{
    CentralEntry, Descriptor, End, LocalHeader, Record, Sums, WRAP, first_snapshot, is_zip_start, without_split_marker,
};
pub(crate) use remains::Remains;
pub use remains::is_damaged_or_intact_zip;
