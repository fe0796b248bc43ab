//! Says what a backup is, and how it compares with the earlier backups of the same thing. It performs no input or
//! output.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! # Terms
//!
//! - A *record* ([`document::ArchiveRecord`]) is the stored result of verifying one archive.
//! - A *receipt* ([`document::Receipt`]) is the JSON file that `veritar backup` writes next to each archive. It
//!   describes the run, and contains the record.
//! - The [`Facts`] of a record say what was found, whatever the wording and the severities of its findings.
//! - A *series* consists of the successive backups of one source, such as the nightly dumps of one database.

pub mod document;
mod facts;
mod loss;
mod order;
mod text_or_bytes;

pub use facts::{ChainLink, Facts, Listing, ListingReader, LossSigns, suggests_data_loss};
pub use loss::LossEvidence;
pub use order::{CLOCK_TOLERANCE, SeriesPosition, in_order, longest_ascent, plausible_times};
