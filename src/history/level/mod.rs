//! Compares the files of a tar with those of earlier backups, because `tar --newer` leaves no sign in an archive.
//!
//! A [`PathSample`] can only show that files are missing. That none is missing takes the [`MemberHashes`] of every
//! archive in the chain. An audit deletes nothing, so it may guess instead ([`looks_full`]).

mod archived;
mod guess;
mod members;
mod sample;

pub use archived::{Absence, ArchivedFiles, DirectoryTime};
pub use guess::looks_full;
pub use members::MemberHashes;
pub use sample::PathSample;

/// A file is *old* in a backup from this age on. `tar --newer` is often given a date without a time.
const DAY: i64 = 24 * 60 * 60;
